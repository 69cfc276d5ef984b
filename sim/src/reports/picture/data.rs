//! What the page shows, as JSON.
//!
//! A long run has thousands of rows and messages. They are arrays, and refer to places, topics and
//! keys by position. `model.js` reads them.

use std::collections::BTreeMap;

use hamok::internal::describe::Edit;
use hamok::internal::{SortedMap, SortedSet};
use serde_json::{Value, json};

use super::causes::Causes;
use super::overview;
use crate::recording::{
    FIELDS, Line, Message, Period, Place, Recording, Story, Summary, TimedEdit, Topic,
};
use crate::reports::overview as summary;
use crate::simulation::{Report, RunVerdict};

/// Returns the data of the page. `recording` may be a part of the one in the report.
pub(super) fn of(
    report: &Report,
    recording: &Recording,
    command: &str,
    causes: Option<&Causes>,
) -> Value {
    let first = recording.rows.len().saturating_sub(MOST_ROWS);
    let (verdict, violation, reason) = match &report.verdict {
        RunVerdict::Passed => ("passed", None, None),
        RunVerdict::Violated(violation) => ("failed", Some(violation), None),
        RunVerdict::Unknown(reason) => ("unknown", None, Some(reason)),
    };
    let tables = Tables::of(recording, first, causes);
    let places: Vec<String> = tables.places.iter().map(ToString::to_string).collect();
    let violation = violation.map(|violation| {
        json!({
            "rule": violation.invariant.name,
            "node": violation.node.map(|node| recording.names.apply(&node.to_string())),
            "text": recording.names.apply(&violation.text),
            "row": recording.violation.map(|row| row - first),
            "about": causes.and_then(Causes::subject),
        })
    });
    json!({
        "verdict": verdict,
        "violation": violation,
        "reason": reason,
        "seed": report.seed,
        "ended": report.ended.to_string(),
        "command": command,
        "omitted": first,
        "isThinned": recording.rows.len() != report.recording.rows.len(),
        "firstTopics": first_topics(report, recording),
        "verified": summary::verified(report),
        "checked": report.passed().then(|| summary::checks(report)),
        "edits": recording.story.as_ref().map(edits),
        "overview": overview::of(report),
        "places": places,
        "topics": Topic::NAMES.map(|(_, name)| name),
        "fields": FIELDS,
        "keys": tables.keys,
        "rows": rows(&tables),
        "messages": messages(&tables),
        "periods": periods(&tables),
    })
}

/// Returns the topics with which the page opens. None stands for all, which a violation in hamok itself needs.
fn first_topics(report: &Report, recording: &Recording) -> Vec<u8> {
    let topics = if recording.summary().is_some() || report.passed() && recording.story.is_some() {
        vec![Topic::Story, Topic::Application]
    } else if report.passed() {
        vec![Topic::Phases, Topic::Faults, Topic::Leaders]
    } else {
        return Vec::new();
    };
    topics.into_iter().map(|topic| topic as u8).collect()
}

/// What is shown, and its places and keys, to refer to them by position.
struct Tables<'a> {
    recording: &'a Recording,
    /// The first row that is shown.
    first: usize,
    causes: Option<&'a Causes>,
    places: Vec<Place>,
    keys: Vec<String>,
    /// The keys that each log entry concerns.
    entries: SortedMap<u64, SortedSet<usize>>,
}

impl<'a> Tables<'a> {
    fn of(recording: &'a Recording, first: usize, causes: Option<&'a Causes>) -> Self {
        let rows = &recording.rows[first..];
        let places: SortedSet<Place> =
            rows.iter().map(|row| row.place).filter(|place| *place != Place::Run).collect();
        let notes = || recording.notes(first);
        let of_messages = recording.messages.iter().flat_map(|message| &message.keys);
        let keys: SortedSet<&String> =
            notes().flat_map(|note| &note.keys).chain(of_messages).collect();
        let (places, keys) = (Vec::from_iter(places), keys.into_iter().cloned().collect());
        let mut tables = Self { recording, first, causes, places, keys, entries: SortedMap::new() };
        for note in notes() {
            if let Some(entry) = note.entry {
                let keys = tables.keys(&note.keys);
                tables.entries.entry(entry).or_default().extend(keys);
            }
        }
        tables
    }

    /// Returns the position of a place, or `None` if it has no lane.
    fn place(&self, place: Place) -> Option<usize> {
        self.places.binary_search(&place).ok()
    }

    fn keys(&self, keys: &[String]) -> Vec<usize> {
        keys.iter().filter_map(|key| self.keys.binary_search(key).ok()).collect()
    }

    /// Returns the keys of a message, including those of the log entries in it.
    fn keys_of(&self, message: &Message) -> Vec<usize> {
        match message.entries {
            Some((from, to)) if message.topic == Topic::Replication => {
                let keys: SortedSet<usize> =
                    self.entries.range(from..=to).flat_map(|(_, keys)| keys).copied().collect();
                keys.into_iter().collect()
            }
            Some(_) | None => self.keys(&message.keys),
        }
    }
}

/// Each row is `[microseconds, step, place, lines, changed fields, whether it is a cause]`.
///
/// A line is the number of the message that is sent, or -1 minus the number of the one that is
/// received, or `[topic, text, keys, whether it is a cause]`.
fn rows(tables @ &Tables { recording, first, causes, .. }: &Tables<'_>) -> Vec<Value> {
    let mut states: SortedMap<Place, &Summary> = SortedMap::new();
    let mut shown = Vec::new();
    for (number, row) in recording.rows.iter().enumerate() {
        let lines = row.lines.iter().map(|line| match line {
            Line::Sends(message) => json!(message),
            Line::Receives(message) => json!(-1 - i64::try_from(*message).unwrap_or(i64::MAX)),
            Line::Note(note) => {
                let is_cause = causes.is_some_and(|causes| causes.has_note(number, note));
                json!([note.topic as u8, note.text, tables.keys(&note.keys), u8::from(is_cause)])
            }
        });
        // The first row of a node that is shown contains its complete state.
        let before = states.get(&row.place).copied();
        if let Some(state) = &row.state {
            states.insert(row.place, state);
        }
        if number < first {
            continue;
        }
        let changed = row.state.as_ref().map(|state| changes(before, state)).unwrap_or_default();
        shown.push(json!([
            row.moment.at.micros(),
            row.moment.step,
            tables.place(row.place),
            lines.collect::<Vec<_>>(),
            changed,
            u8::from(causes.is_some_and(|causes| causes.rows[number])),
        ]));
    }
    shown
}

/// Returns the values that differ, by the position of their field.
fn changes<'a>(before: Option<&Summary>, after: &'a Summary) -> BTreeMap<usize, &'a str> {
    let values = after.values.iter().enumerate();
    let is_new = |(position, value): &(usize, &String)| {
        before.is_none_or(|before| before.values[*position] != **value)
    };
    values.filter(is_new).map(|(position, value)| (position, value.as_str())).collect()
}

/// Each message is `[from, to, topic, text, row that sends it, row that receives it, whether it is
/// lost, whether it is a cause, keys]`.
fn messages(tables @ &Tables { recording, first, causes, .. }: &Tables<'_>) -> Vec<Value> {
    let place = |row: Option<usize>| row.and_then(|row| row.checked_sub(first));
    let message = |(number, message): (usize, &Message)| {
        let (sent, received) = (place(message.sent), place(message.received));
        if sent.is_none() && received.is_none() {
            // Keeps the numbers of the others.
            return json!(0);
        }
        json!([
            tables.place(message.from),
            tables.place(message.to),
            message.topic as u8,
            message.text,
            sent,
            received,
            u8::from(recording.is_lost(message)),
            u8::from(causes.is_some_and(|causes| causes.messages[number])),
            tables.keys_of(message),
        ])
    };
    recording.messages.iter().enumerate().map(message).collect()
}

/// Each period is `[place, kind, text, first row, last row]`.
fn periods(tables @ &Tables { recording, first, .. }: &Tables<'_>) -> Vec<Value> {
    let visible = recording.periods.iter().filter(|it| it.ends.is_none_or(|end| end >= first));
    let visible = visible.filter_map(|it| Some((tables.place(it.place)?, it)));
    let period = |(place, it): (usize, &Period)| {
        let ends = it.ends.map(|end| end - first);
        json!([place, it.kind.name(), it.text, it.begins.saturating_sub(first), ends])
    };
    visible.map(period).collect()
}

/// Each edit is `[microseconds, collection, kind, key, value]`. Its kind may need no key or value.
fn edits(story: &Story) -> Vec<Value> {
    let short = |text: &str| match text.char_indices().nth(LONGEST_VALUE) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    };

    let mut shown = Vec::new();
    for TimedEdit { at, collection, edit } in &story.edits {
        let at = at.as_micros() as u64;
        shown.push(match edit {
            Edit::Set(key, value) => json!([at, collection, "set", key, short(value)]),
            Edit::Mark(key, state) => json!([at, collection, "mark", key, state]),
            Edit::Remove(key) => json!([at, collection, "remove", key]),
            Edit::Push(value) => json!([at, collection, "push", "", short(value)]),
            Edit::Pop => json!([at, collection, "pop"]),
            Edit::Clear => json!([at, collection, "clear"]),
        });
    }
    shown
}

const LONGEST_VALUE: usize = 300;
/// The page shows at most this many rows: those before the end.
pub(super) const MOST_ROWS: usize = 20_000;
