//! The plan of a run and all counts, for `--verbose`.

use super::lines::{Lines, Seconds};
use crate::coverage::{Coverage, Mark, Reached};
use crate::history::Tally;
use crate::setup::{Knobs, Plan};
use crate::simulation::{Report, SwarmReport};
use crate::world::Counts;

/// Adds the plan, the counts and the invariants of a run.
pub(super) fn run(lines: &mut Lines, report: &Report) {
    let Report { seed, plan, ended, counts, invariants, .. } = report;
    lines.add("seed", format_args!("{seed} ({seed:#x})"));
    lines.add("ended", ended);
    self::plan(lines, plan);
    self::counts(lines, counts);
    for (position, invariant) in invariants.iter().enumerate() {
        lines.add(if position == 0 { "checked" } else { "" }, invariant.name);
    }
}

/// Adds the number of operations by outcome.
pub(super) fn operations(lines: &mut Lines, tally: &Tally) {
    lines.add("operations", tally.total);
    for (operation, outcomes) in &tally.by_operation {
        lines.add("", format_args!("{operation:26} {outcomes}"));
    }
}

/// Adds the slowest runs and other details of a swarm.
pub(super) fn swarm(lines: &mut Lines, report: &SwarmReport, wall: u64) {
    let tenths = report.seeds.saturating_mul(10_000_000) / wall.max(1);
    lines.add("rate", format_args!("{}.{} seeds per second", tenths / 10, tenths % 10));
    lines.add("run twice", format_args!("{} seeds, to compare their traces", report.repeated));
    lines.add(
        "too short",
        format_args!("{} seeds, with little time or few operations", report.thin),
    );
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
    lines.add(
        "events",
        format_args!(
            "{} steps, {} starts, {} elections, {} entries applied, {} requests, {} writes, \
             {} messages sent, {} delivered, {} external calls",
            counts.steps,
            counts.starts,
            counts.elections,
            counts.applied,
            counts.requests,
            counts.writes,
            counts.sent,
            counts.delivered,
            counts.remote_calls,
        ),
    );
    lines.add(
        "snapshots",
        format_args!(
            "{} taken, {} transfers, {} transfers resumed, {} installed",
            counts.snapshots_taken,
            counts.snapshots_sent,
            counts.snapshots_resumed,
            counts.snapshots_installed
        ),
    );
    lines.add(
        "members",
        format_args!(
            "{} admitted, {} removed, {} promoted, {} demoted, {} removed for silence, \
             {} leadership transfers, {} failed, {} upgrades",
            counts.admissions,
            counts.removals,
            counts.promotions,
            counts.demotions,
            counts.silent_removals,
            counts.transfers_started,
            counts.transfers_failed,
            counts.versions_raised
        ),
    );
    let faults: Vec<String> =
        counts.faults.iter().map(|(fault, count)| format!("{fault} {count}")).collect();
    if !faults.is_empty() {
        lines.add("faults", faults.join(", "));
    }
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
    lines.add(
        "cluster",
        format_args!("{nodes} nodes, {spares} join later, {clients} clients{options}"),
    );
    lines.add(
        "times",
        format_args!(
            "election {} ticks, heartbeat {}, request {}; tick {} ms, network {}–{} µs, disk \
             {}–{} µs",
            knobs.election_timeout,
            knobs.heartbeat_interval,
            knobs.request_timeout,
            plan.tick / 1000,
            latency.0,
            latency.1,
            disk.0,
            disk.1
        ),
    );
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
