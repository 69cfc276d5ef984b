//! Detects and explains runs that depend on more than their seed.

use super::case::{Case, outcome};
use crate::reports::{Picture, labelled};
use crate::simulation::{Report, RunVerdict, Simulation};

/// Returns whether two runs are equal. The text of a panic may differ, since it can contain an address.
pub(super) fn is_same_run(first: &Report, second: &Report) -> bool {
    let rule = |report: &Report| report.verdict.violation().map(|violation| violation.invariant);
    first.trace_hash == second.trace_hash && rule(first) == rule(second)
}

/// Describes a case for which `simulation` gave different runs. `others` are the runs after `first`, with labels.
pub(super) fn explain_difference(
    case: &Case<'_>,
    simulation: &Simulation,
    first: &Report,
    others: &[(&str, &Report)],
) -> String {
    let mut lines = vec![("first run", outcome(first))];
    for (label, report) in others {
        lines.push((label, outcome(report)));
    }

    let record = || case.run_after(first, simulation.clone().record_steps());
    lines.push(("difference", find_difference(&record)));
    lines.push(("look for", USUAL_CAUSES.to_owned()));
    lines.push(("try again", case.command()));

    let cause = "the test depends on something outside the run";
    format!("{} cannot be repeated: {cause}\n\n{}", case.origin, labelled(&lines))
}

/// Records runs until two differ, and describes where they do.
fn find_difference(record: &dyn Fn() -> Report) -> String {
    let one = record();
    for _ in 1..RECORDINGS {
        let other = record();
        if !is_same_run(&one, &other) {
            return first_difference(&transcript(one), &transcript(other));
        }
    }
    format!("none in {RECORDINGS} further runs; an earlier run has probably changed a static")
}

fn transcript(mut report: Report) -> String {
    // The marks of the causes would differ before the runs do.
    report.verdict = RunVerdict::Passed;
    Picture { report: &report, command: "" }.to_string()
}

fn first_difference(one: &str, other: &str) -> String {
    let mut one = one.lines().map(words);
    let mut other = other.lines().map(words);
    let mut place = "the start".to_owned();

    loop {
        match (one.next(), other.next()) {
            (None, None) => return "in data that the transcript does not show".to_owned(),
            (Some(left), Some(right)) if left == right => {
                // A line of the story has its own time. The parts of a step follow its heading.
                if left.starts_with("step ") || !place.starts_with("step ") {
                    place = left;
                }
            }
            (left, right) => {
                let [left, right] =
                    [left, right].map(|line| line.unwrap_or("(the end)".to_owned()));
                return format!("after: {place}\none:   {left}\nother: {right}");
            }
        }
    }
}

/// Removes the padding and the mark of a line, which depend on later lines.
fn words(line: &str) -> String {
    Vec::from_iter(line.split_whitespace().skip_while(|word| *word == "*")).join(" ")
}

/// If a run has two equally likely forms, so many runs show both in 99 % of all cases.
const RECORDINGS: usize = 8;

const USUAL_CAUSES: &str = "\
the order of a HashMap or a HashSet: use a SortedMap or a SortedSet
a real clock, such as Instant or SystemTime: use the time of the simulator
a static, or other state that runs share: create it in the function that `check` calls
random numbers or UUIDs: take them from the simulator
threads, files or sockets
tokio's tasks and timers, or a `select!` that is not biased";
