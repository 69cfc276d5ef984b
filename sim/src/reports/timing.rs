//! The latency of calls and the stalls of writes, as text and as JSON.

use serde_json::{Value, json};

use super::lines::{Lines, counted};
use crate::history::{Times, Timing};

/// Adds a line for each measurement that has values.
pub(super) fn add(lines: &mut Lines, timing: &Timing) {
    add_latency(lines, timing);
    add_stalls(lines, timing);
    if !timing.has_real_settings && timing.latencies.count() + timing.stalls_of_runs.count() > 0 {
        lines.add(
            "",
            "these times follow from drawn settings and faults; --real-servers measures real ones",
        );
    }
}

fn add_latency(lines: &mut Lines, Timing { latencies, .. }: &Timing) {
    if latencies.count() > 0 {
        let calls = counted(latencies.count(), "successful call");
        lines.add("latency", format_args!("{}, of {calls}", spread(latencies, 99)));
    }
}

fn add_stalls(lines: &mut Lines, Timing { stalls_of_runs, stalls_of_faults, .. }: &Timing) {
    let Some(longest) = stalls_of_runs.percentile(100) else { return };
    let mut text = format!("at most {} without a successful write", time(longest));
    if stalls_of_faults.count() > 0 {
        let faults = counted(stalls_of_faults.count(), "fault");
        text += &format!("\nduring each of {faults}: {}", spread(stalls_of_faults, 90));
    } else if stalls_of_runs.count() > 1 {
        text += &format!("\nthe longest stall of each run: {}", spread(stalls_of_runs, 90));
    }
    lines.add("stall", text);
}

pub(super) fn json(timing: &Timing) -> Value {
    let of = |times: &Times| {
        json!({
            "count": times.count(),
            "median": times.percentile(50),
            "p90": times.percentile(90),
            "p99": times.percentile(99),
            "longest": times.percentile(100),
        })
    };
    json!({
        "latency": of(&timing.latencies),
        "stall_of_run": of(&timing.stalls_of_runs),
        "stall_of_fault": of(&timing.stalls_of_faults),
    })
}

fn spread(times: &Times, percent: u64) -> String {
    let [median, most, longest] =
        [50, percent, 100].map(|percent| time(times.percentile(percent).unwrap_or(0)));
    format!("median {median}, {percent} % within {most}, longest {longest}")
}

fn time(micros: u64) -> String {
    if micros < 1_000_000 {
        format!("{} ms", micros as f64 / 1e3)
    } else {
        format!("{} s", micros as f64 / 1e6)
    }
}
