//! A run in a few lines: what was simulated, what happened, and what was checked.

use std::cmp::Reverse;

use super::lines::{Lines, Seconds, counted};
use super::timing;
use crate::history::{Tally, words_of};
use crate::setup::servers::ServerProfile;
use crate::setup::{Knobs, Plan};
use crate::simulation::{Remark, Report};

/// Adds the overview. `wall` is the real time of the run, in microseconds.
pub(super) fn add(lines: &mut Lines, report: &Report, tally: &Tally, wall: u64) {
    let Report { plan, counts, ended, .. } = report;
    let of_nodes = counts.faults.iter().map(|(fault, count)| Kind::new(fault.name(), *count));
    let of_servers = counts.server_faults.iter().map(|(name, count)| Kind::new(name, *count));
    let faults = Vec::from_iter(of_nodes.chain(of_servers));
    let actions = counts.operator_actions.iter().map(|(name, count)| Kind::new(name, *count));

    let is_calm = faults.is_empty() && counts.operator_actions.is_empty();
    let calm = if is_calm { ", without faults" } else { "" };
    let times = format!("{} in {} of real time", Seconds(ended.at.micros()), Seconds(wall));
    lines.add("simulated", format_args!("{}{calm}; {times}", cluster(plan)));
    add_kinds(lines, "faults", faults);
    add_kinds(lines, "operator", actions.collect());
    let remarks = report.work.as_ref().map_or(&[][..], |work| &work.remarks);
    add_story(lines, remarks);

    let events = [
        counted(counts.starts, "node start"),
        counted(counts.elections, "election"),
        counted(counts.snapshots_taken, "snapshot"),
        counted(counts.sent, "message"),
    ];
    lines.add("happened", format_args!("{}, until {ended}", events.join(", ")));
    lines.add("operations", outcomes(tally));
    let pending = plan.knobs.max_pending_requests;
    if tally.reasons.contains_key("busy") && pending < Knobs::new(1).max_pending_requests {
        lines.add("", format_args!("this seed limits each node to {pending} pending requests"));
    }

    // Drawn settings make these times meaningless.
    let timing = report.timeline.timing();
    if timing.has_real_settings {
        timing::add(lines, &timing);
    }

    if let Some(verified) = verified(report) {
        lines.add("verified", verified);
    }
    lines.add("checked", checks(report));
}

/// Returns what the final check of a measurement has found.
pub(super) fn verified(report: &Report) -> Option<&str> {
    report.work.as_ref()?.verified.as_deref()
}

/// Adds the first faults of a measurement, each with what has followed.
fn add_story(lines: &mut Lines, remarks: &[Remark]) {
    let mut rows = Vec::new();
    let mut faults = 0;
    for Remark { at, text, is_fault, .. } in remarks {
        faults += u64::from(*is_fault);
        if faults <= SHOWN_FAULTS {
            let indent = if *is_fault { "" } else { "  " };
            rows.push(format!("{:5.1} s  {indent}{text}", at.as_secs_f64()));
        }
    }

    if faults > SHOWN_FAULTS {
        rows.push(format!(
            "the picture also has the other {}",
            counted(faults - SHOWN_FAULTS, "fault")
        ));
    }
    if !rows.is_empty() {
        lines.add("story", rows.join("\n"));
    }
}

/// Returns the number of operations by outcome, and the most frequent reasons why some were not executed.
pub(crate) fn outcomes(tally: &Tally) -> String {
    let kinds = tally.reasons.iter().map(|(name, count)| Kind::new(name, *count));
    let reasons = most_frequent(kinds.collect(), KINDS_PER_LINE);
    if reasons.is_empty() {
        return tally.total.to_string();
    }
    format!("{}\nwhy not executed: {}", tally.total, reasons.join(", "))
}

/// A kind of fault or action, and how often it has occurred.
struct Kind {
    name: String,
    count: u64,
}

impl Kind {
    /// Spells a name such as `LoseDisk` like the options of faults: `lose-disk`.
    fn new(words: &str, count: u64) -> Self {
        Self { name: words_of(words, '-'), count }
    }
}

fn cluster(plan: &Plan) -> String {
    let Some(servers) = &plan.servers else {
        let mut nodes = counted(plan.nodes, "node");
        if plan.spares > 0 {
            nodes.push_str(&format!(", {} more that can join,", plan.spares));
        }
        return format!("{nodes} and {}", counted(plan.clients, "client"));
    };

    let size = counted(servers.deployment.size as u64, "whole server");
    let disks = if servers.deployment.has_disks { "with disks" } else { "in memory" };
    let others = match servers.scenario {
        Some(ServerProfile::Deployments) => "an operator",
        Some(ServerProfile::Clients) => "clients",
        Some(ServerProfile::Rights) => "limited clients",
        Some(ServerProfile::Evenings) => return format!("{size}, as players behind routers"),
        None if plan.is_measurement() => "a writer on each",
        None => "an application",
    };
    format!("{size} {disks}, and {others}")
}

/// Adds the total and the most frequent kinds, if there are any.
fn add_kinds(lines: &mut Lines, label: &str, kinds: Vec<Kind>) {
    if kinds.is_empty() {
        return;
    }
    let total: u64 = kinds.iter().map(|kind| kind.count).sum();
    let parts = most_frequent(kinds, SHOWN_KINDS);

    let rows = Vec::from_iter(parts.chunks(KINDS_PER_LINE).map(|row| row.join(", ")));
    lines.add(label, format_args!("{total}: {}", rows.join(",\n")));
}

fn most_frequent(mut kinds: Vec<Kind>, shown: usize) -> Vec<String> {
    kinds.sort_by_key(|kind| Reverse(kind.count));
    let mut parts =
        Vec::from_iter(kinds.iter().map(|kind| format!("{} {}", kind.count, kind.name)));
    if parts.len() > shown {
        parts.truncate(shown - 1);
        parts.push(format!("and {} more kinds", kinds.len() - parts.len()));
    }
    parts
}

pub(super) fn checks(report: &Report) -> String {
    if report.plan.is_hostile() {
        return "only panics and resource limits, because messages are forged".to_owned();
    }

    let is_cut = report.plan.steps.is_some_and(|limit| report.ended.step >= limit);
    let is_complete = report.passed() && !is_cut;
    let mut subjects = Vec::new();
    for (code, subject) in SUBJECTS {
        let is_listed = report.invariants.iter().any(|invariant| invariant.code == code);
        if is_listed && (is_complete || code != RECOVERY) {
            subjects.push(subject);
        }
    }

    let mut text = counted(report.invariants.len() as u64, "rule");
    if !subjects.is_empty() {
        text.push_str(&format!(", such as {}", subjects.join(", ")));
    }
    text.push_str("; --verbose lists all");
    if is_cut {
        text.push_str("\nthe run ended at its step limit, so the recovery may be unchecked");
    }
    text
}

/// The codes of the best-known invariants, with short names.
const SUBJECTS: [(&str, &str); 6] = [
    ("SM", "Raft's safety"),
    ("CQ", "durability"),
    ("RL", "linearizability"),
    (RECOVERY, "recovery"),
    ("CV", "clients' views"),
    ("UC", "rights"),
];
/// The code of the invariant that is checked after the faults.
const RECOVERY: &str = "LV";
const SHOWN_FAULTS: u64 = 5;
const KINDS_PER_LINE: usize = 5;
const SHOWN_KINDS: usize = 2 * KINDS_PER_LINE;
