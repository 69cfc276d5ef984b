//! The plan of a run and all counts, for `--verbose`.

use super::lines::{Lines, Seconds};
use super::overview::outcomes;
use crate::checkers::{ServerGroup, omitted_for_servers};
use crate::coverage::{Coverage, Mark, Reached};
use crate::history::Tally;
use crate::observation::Invariant;
use crate::setup::servers::{ServerProfile, ServerSetup};
use crate::setup::{Knobs, Plan};
use crate::simulation::{Report, SwarmReport};
use crate::world::Counts;

/// Adds the plan, the counts and the invariants of a run.
pub(super) fn run(lines: &mut Lines, report: &Report) {
    let Report { seed, plan, ended, counts, invariants, .. } = report;
    lines.add("seed", format_args!("{seed} ({seed:#x})"));
    lines.add("ended", ended);
    match &plan.servers {
        Some(servers) => deployment(lines, servers),
        None => self::plan(lines, plan),
    }
    self::counts(lines, counts);
    for (position, invariant) in invariants.iter().enumerate() {
        lines.add(if position == 0 { "checked" } else { "" }, rule(invariant));
    }
    if let Some(servers) = plan.servers {
        // An application may have clients.
        omitted_checkers(lines, servers.scenario.unwrap_or(ServerProfile::Clients));
    }
}

/// Adds the number of operations by outcome.
pub(super) fn operations(lines: &mut Lines, tally: &Tally) {
    lines.add("operations", outcomes(tally));
    for (operation, outcomes) in &tally.by_operation {
        lines.add("", format_args!("{operation:26} {outcomes}"));
    }
}

/// Adds the slowest runs and other details of a swarm.
pub(super) fn swarm(lines: &mut Lines, report: &SwarmReport, wall: u64) {
    let tenths = report.seeds.saturating_mul(10_000_000) / wall.max(1);
    lines.add("rate", format_args!("{}.{} seeds per second", tenths / 10, tenths % 10));
    lines.add("run twice", format_args!("{} seeds, to compare their traces", report.repeated));
    let thin = report.thin;
    lines.add("too short", format_args!("{thin} seeds, with little time or few operations"));
    for slow in &report.slowest {
        lines.add("slow", format_args!("{}: {}", Seconds(slow.wall), slow.command));
    }
}

/// Adds how often each situation was reached.
pub(super) fn coverage(lines: &mut Lines, coverage: &Coverage) {
    for (position, mark) in Mark::ALL.into_iter().enumerate() {
        let Reached { seeds, times } = coverage.reached(mark);
        let label = if position == 0 { "reached" } else { "" };
        lines.add(label, format_args!("{mark:48} {seeds:6} seeds {times:8} times"));
    }
}

/// Adds the number of events of each type.
pub(super) fn counts(lines: &mut Lines, counts: &Counts) {
    let events = [
        (counts.steps, "steps"),
        (counts.starts, "starts"),
        (counts.elections, "elections"),
        (counts.applied, "entries applied"),
        (counts.follower_commits, "commits by followers"),
        (counts.requests, "requests"),
        (counts.writes, "writes"),
        (counts.sent, "messages sent"),
        (counts.delivered, "delivered"),
        (counts.remote_calls, "external calls"),
    ];
    let snapshots = [
        (counts.snapshots_taken, "taken"),
        (counts.snapshots_sent, "transfers"),
        (counts.snapshots_resumed, "transfers resumed"),
        (counts.snapshots_installed, "installed"),
    ];
    let members = [
        (counts.admissions, "admitted"),
        (counts.removals, "removed"),
        (counts.promotions, "promoted"),
        (counts.demotions, "demoted"),
        (counts.silent_removals, "removed for silence"),
        (counts.transfers_started, "leadership transfers"),
        (counts.transfers_failed, "failed"),
        (counts.versions_raised, "upgrades"),
    ];
    for (label, all) in [("events", &events[..]), ("snapshots", &snapshots), ("members", &members)]
    {
        let all = Vec::from_iter(all.iter().map(|(count, name)| format!("{count} {name}")));
        lines.add(label, all.join(", "));
    }
    let faults: Vec<String> =
        counts.faults.iter().map(|(fault, count)| format!("{fault} {count}")).collect();
    if !faults.is_empty() {
        lines.add("faults", faults.join(", "));
    }
    for (label, kinds) in
        [("faults", &counts.server_faults), ("operator", &counts.operator_actions)]
    {
        let kinds = Vec::from_iter(kinds.iter().map(|(kind, count)| format!("{kind} {count}")));
        if !kinds.is_empty() {
            lines.add(label, kinds.join(", "));
        }
    }
}

fn rule(invariant: &Invariant) -> String {
    format!("{} ({})", invariant.name, invariant.code)
}

/// Adds the checkers of nodes that do not apply to whole servers, with the reasons.
fn omitted_checkers(lines: &mut Lines, scenario: ServerProfile) {
    let has_clients = scenario.has_clients();
    let always = omitted_for_servers(ServerGroup { is_recovered: false, has_clients });
    let mut label = "not checked";
    for (invariant, reason) in &always {
        lines.add(label, format_args!("{}: {reason}", rule(invariant)));
        label = "";
    }

    // Only the profiles without clients recover groups.
    if !has_clients {
        let omitted = omitted_for_servers(ServerGroup { is_recovered: true, has_clients });
        for (invariant, reason) in omitted.iter().filter(|entry| !always.contains(entry)) {
            lines.add("", format_args!("{}, after a recovery: {reason}", rule(invariant)));
        }
    }
}

fn deployment(lines: &mut Lines, servers: &ServerSetup) {
    let plan = &servers.deployment;
    let disks = if plan.has_disks { "with disks" } else { "without disks" };
    let mut parts = vec![
        format!("{} servers {disks}, at most {}", plan.size, plan.max_servers),
        format!("seeds {:?}", plan.seeds),
    ];
    parts.extend(plan.is_game.then(|| "steps at a fixed rate".to_owned()));
    parts.extend(plan.has_short_log.then(|| "a short log".to_owned()));
    lines.add("cluster", parts.join(", "));

    let link = &plan.link;
    let times = format!("round trip {:.1?}, jitter {:.1?}", link.round_trip, link.jitter);
    lines.add("links", format!("{times}; loss {} ppm, splits {} ppm", link.loss, link.splits));
}

fn plan(lines: &mut Lines, plan: &Plan) {
    let Plan { nodes, spares, clients, latency, disk, knobs, .. } = plan;
    let mut options = Vec::new();
    options.extend(plan.diskless.then(|| "nodes without disks".to_owned()));
    options.extend(plan.last_resort.map(|id| format!("{id} has the lowest priority")));
    options.extend(plan.lockstep.then(|| "nodes in lockstep".to_owned()));
    options.extend(plan.slow_links.then(|| "slow links after the recovery".to_owned()));
    options.extend(plan.departure.then(|| "the leader leaves at the end".to_owned()));
    options.extend(plan.application.then(|| "application".to_owned()));
    options.extend(plan.leases.then(|| "entries expire".to_owned()));
    options.extend(plan.locks.then(|| "locks".to_owned()));
    options.extend(plan.jobs.then(|| "jobs".to_owned()));
    options.extend(plan.transfers.then(|| "transfers".to_owned()));
    options.extend(plan.latest_format.then(|| "latest format".to_owned()));
    options.extend(plan.upgrades.then(|| "rolling upgrade".to_owned()));
    options.extend(knobs.demote_after.map(|ticks| format!("demotion after {ticks} ticks")));
    options.extend(knobs.remove_after.map(|ticks| format!("removal after {ticks} ticks")));
    let options: String = options.iter().map(|option| format!(", {option}")).collect();
    lines.add("cluster", format!("{nodes} nodes, {spares} join later, {clients} clients{options}"));
    let Knobs { election_timeout: election, heartbeat_interval, request_timeout, .. } = knobs;
    let ticks =
        format!("{election} ticks, heartbeat {heartbeat_interval}, request {request_timeout}");
    let [network, disk] = [latency, disk].map(|(least, most)| format!("{least}–{most} µs"));
    let tick = plan.tick / 1000;
    lines.add("times", format!("election {ticks}; tick {tick} ms, network {network}, disk {disk}"));
    limits(lines, knobs);
    let rates = plan.faults.iter().filter(|&(_, &ppm)| ppm > 0);
    let rates: Vec<String> = rates.map(|(fault, ppm)| format!("{fault} {ppm}")).collect();
    let rates = if rates.is_empty() { "none".to_owned() } else { rates.join(", ") };
    lines.add("rates (ppm)", rates);
}

fn limits(lines: &mut Lines, knobs: &Knobs) {
    lines.add(
        "limits",
        format_args!(
            "message {} B; in flight {} B, {} messages; entry {} B; uncommitted {} B; pending {} \
             requests, {} B; {} reads; {} external calls; step {} B; log {} B, {} entries, {} B trailing",
            knobs.max_message_bytes,
            knobs.max_inflight_bytes,
            knobs.max_inflight_messages,
            knobs.max_entry_bytes,
            knobs.max_uncommitted_bytes,
            knobs.max_pending_requests,
            knobs.max_pending_bytes,
            knobs.max_pending_reads,
            knobs.max_remote_calls,
            knobs.step_budget_bytes,
            knobs.max_log_bytes,
            knobs.max_log_entries,
            knobs.trailing_log_bytes
        ),
    );
}
