//! The whole run at a glance, as JSON. `overview.js` draws it. Times are in microseconds.

use hamok::internal::SortedMap;
use serde_json::{Value, json};

use crate::recording::{Line, Place, Recording, Topic};
use crate::simulation::Report;

pub(super) fn of(report: &Report) -> Value {
    let end = report.ended.at.micros().max(1);
    json!({
        "end": end,
        "leaders": leaders(&report.recording, end),
        "faults": faults(&report.recording, end),
        "calls": calls(report, end),
    })
}

/// Each time as a leader is `[node, from, to]`.
fn leaders(recording: &Recording, end: u64) -> Vec<Value> {
    let mut leaders = Vec::new();
    let mut since = SortedMap::<Place, u64>::new();
    for row in &recording.rows {
        let Some(state) = &row.state else { continue };
        let at = row.moment.at.micros();
        if state.values[0] == "leader" {
            since.entry(row.place).or_insert(at);
        } else if let Some(from) = since.remove(&row.place) {
            leaders.push(json!([row.place.to_string(), from, at]));
        }
    }

    for (place, from) in since {
        leaders.push(json!([place.to_string(), from, end]));
    }
    leaders
}

/// Each fault is `[node, from, to, kind, text]`. Only one that lasts has a kind.
fn faults(recording: &Recording, end: u64) -> Vec<Value> {
    let time = |row: usize| recording.rows[row].moment.at.micros();
    let mut faults = Vec::new();
    for period in &recording.periods {
        let to = period.ends.map_or(end, time);
        let place = period.place.to_string();
        faults.push(json!([place, time(period.begins), to, period.kind.name(), period.text]));
    }

    let mut columns = SortedMap::new();
    for row in &recording.rows {
        for line in &row.lines {
            if let Line::Note(note) = line
                && note.topic == Topic::Faults
            {
                let at = row.moment.at.micros();
                let fault = || json!([row.place.to_string(), at, at, null, note.text]);
                columns.entry(column(at, end)).or_insert_with(fault);
            }
        }
    }
    faults.extend(columns.into_values());
    faults
}

/// Each call is `[start, latency, whether it has succeeded]`. Of those in one column, only the slowest are listed.
fn calls(report: &Report, end: u64) -> Vec<Value> {
    let mut slowest = SortedMap::new();
    for call in &report.timeline.calls {
        let Some(ended) = call.ended else { continue };
        let latency = slowest.entry((column(call.begun, end), call.is_done)).or_insert(0);
        *latency = (ended - call.begun).max(*latency);
    }

    let call = |((column, is_done), latency)| json!([column * end / COLUMNS, latency, is_done]);
    slowest.into_iter().map(call).collect()
}

fn column(at: u64, end: u64) -> u64 {
    at * COLUMNS / end
}

/// The resolution of the overview.
const COLUMNS: u64 = 1_000;
