//! Selects the events that lead to a violation.
//!
//! An event is a cause if it *happened before* the violation (Lamport 1978) and concerns the same
//! thing. A chain of messages and of consecutive steps connects both. What a violation concerns
//! follows from its text: the keys of the calls that it names, log entries and terms. The failure of
//! an application concerns all changes of data.
//!
//! If a violation concerns a quorum or a promotion, it may depend on what other nodes have not done yet.
//! Then every earlier event can be a cause, and all changes of the members are.
//!
//! The violation of a whole server often names none of these. Then the notices of the servers are its causes.

use hamok::internal::{SortedMap, SortedSet};

use crate::observation::{Invariant, Violation};
use crate::recording::{Line, Message, Note, Place, Positions, Recording, Row, Topic};

/// The events that lead to a violation.
#[derive(Debug)]
pub(super) struct Causes {
    subject: Subject,
    /// Whether each row is a cause.
    pub(super) rows: Vec<bool>,
    /// Whether each message is a cause.
    pub(super) messages: Vec<bool>,
    /// The row of the violation. All of it is a cause.
    violation: Option<usize>,
    /// Whether the notices of servers are causes, because the violation names nothing else.
    follows_notices: bool,
    /// Whether the causes are the lines that the story has selected.
    follows_story: bool,
}

/// What a violation concerns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Subject {
    /// As in [`Message::keys`].
    keys: SortedSet<String>,
    /// Log indexes.
    entries: SortedSet<u64>,
    /// As text, such as `t3`.
    terms: SortedSet<String>,
    /// Whether it concerns a quorum, and therefore the members.
    quorum: bool,
    /// Whether it concerns all changes of data. Their entries are in `entries`.
    data: bool,
}

impl Causes {
    /// Selects the causes of a violation. Each fault is a cause if the run only `needs` its own.
    pub(super) fn of(recording: &Recording, violation: &Violation, needs_faults: bool) -> Self {
        if recording.summary().is_some() {
            return Self::of_story(recording);
        }

        let concerns = |word| violation.invariant.name.contains(word);
        let quorum = concerns("quorum") || concerns("learner");
        let subject = match violation.invariant {
            Invariant::APPLICATION => Subject::of_application(recording),
            _ => Subject { quorum, ..Subject::of(recording, &violation.text) },
        };
        let follows_notices = subject == Subject::default()
            && recording.notes(0).any(|note| note.topic == Topic::Notices);
        let past = past(recording, quorum);
        let mut positions: SortedMap<Place, Positions> = SortedMap::new();
        let mut messages = vec![false; recording.messages.len()];
        let mut rows = vec![false; recording.rows.len()];
        for (number, row) in recording.rows.iter().enumerate() {
            let is_past = past[number];
            let is_violation = recording.violation == Some(number);
            let moved = subject.is_passed(positions.get(&row.place), row);
            let mut is_cause = moved || is_violation;
            for line in &row.lines {
                is_cause |= match line {
                    Line::Note(Note { topic: Topic::Faults, .. }) => needs_faults,
                    Line::Note(Note { topic: Topic::Notices, .. }) => follows_notices,
                    Line::Note(note) => subject.contains(note),
                    Line::Sends(sent) => {
                        let message = &recording.messages[*sent];
                        let committed = positions.get(&message.to).map_or(0, |it| it.committed);
                        // The violation may depend on a message that was never received.
                        let is_past = is_past && message.received.is_none_or(|row| past[row]);
                        messages[*sent] =
                            is_violation || is_past && subject.is_carried(message, committed);
                        messages[*sent]
                    }
                    Line::Receives(received) => messages[*received],
                };
            }
            rows[number] = is_past && is_cause;
            if let Some(state) = &row.state {
                positions.insert(row.place, state.positions);
            }
        }
        Self {
            subject,
            rows,
            messages,
            violation: recording.violation,
            follows_notices,
            follows_story: false,
        }
    }

    fn of_story(recording: &Recording) -> Self {
        let is_cause = |row: &Row| row.has(Topic::Story) || row.has(Topic::Violation);
        Self {
            subject: Subject::default(),
            rows: recording.rows.iter().map(is_cause).collect(),
            messages: vec![false; recording.messages.len()],
            violation: recording.violation,
            follows_notices: false,
            follows_story: true,
        }
    }

    /// Returns whether a note in this row is a cause. One without a subject belongs to its row.
    pub(super) fn has_note(&self, row: usize, note: &Note) -> bool {
        let has_subject = note.entry.is_some() || !note.keys.is_empty();
        let is_relevant = self.follows_story || !has_subject || self.subject.contains(note);
        self.violation == Some(row) || self.rows[row] && is_relevant
    }

    /// Describes what the violation concerns. Returns `None` if it names nothing.
    pub(super) fn subject(&self) -> Option<String> {
        let Subject { keys, entries, terms, quorum, data } = &self.subject;
        if self.follows_story {
            return Some("the story in the report".to_owned());
        }
        if *data {
            return Some("changes of data".to_owned());
        }
        if self.follows_notices {
            return Some("the notices of the servers".to_owned());
        }
        let kind = |key: &str| if key.contains('.') { "key" } else { "collection" };
        let keys: Vec<String> = keys.iter().map(|key| format!("the {} {key}", kind(key))).collect();
        // The entries of a key are many.
        let entries = entries.iter().filter(|_| keys.is_empty());
        let entries = entries.map(|entry| format!("the log entry {entry}"));
        let terms = terms.iter().map(|term| format!("the term {}", term.trim_start_matches('t')));
        let mut names: Vec<String> = keys.iter().cloned().chain(entries).chain(terms).collect();
        if *quorum && !names.is_empty() {
            names.push("the members".to_owned());
        }
        (!names.is_empty()).then(|| names.join(" or "))
    }
}

impl Subject {
    fn of_application(recording: &Recording) -> Self {
        let changes = recording.notes(0).filter(|note| note.topic == Topic::Changes);
        let entries = changes.filter_map(|note| note.entry);
        Self { entries: entries.collect(), data: true, ..Self::default() }
    }

    fn of(recording: &Recording, violation: &str) -> Self {
        let mut subject = Self::default();
        let words = violation.split(|c: char| !c.is_alphanumeric() && !matches!(c, '.' | '@'));
        let mut previous = "";
        for word in words.filter(|word| !word.is_empty()) {
            let index = word.split_once('@').map_or(word, |(index, _)| index);
            if let Some(call) = call_in(word) {
                let calls = recording.messages.iter().filter(|it| it.text.starts_with(&call));
                subject.keys.extend(calls.flat_map(|call| call.keys.iter().cloned()));
            } else if let Ok(index) = index.parse()
                && index > 0
                && (word.contains('@') || matches!(previous, "entry" | "after" | "to"))
            {
                subject.entries.insert(index);
            } else if word.strip_prefix('t').is_some_and(is_number) {
                subject.terms.insert(word.to_owned());
            }
            previous = word;
        }
        if !subject.keys.is_empty() {
            subject.entries = subject.entries_of_keys(recording);
        }
        subject
    }

    /// Returns the log entries that change the keys.
    fn entries_of_keys(&self, recording: &Recording) -> SortedSet<u64> {
        let changes = recording.notes(0).filter(|note| note.topic == Topic::Changes);
        let changes = changes.filter(|note| self.has_key(&note.keys));
        changes.filter_map(|note| note.entry).collect()
    }

    /// Returns whether one of the keys is a subject, or is the whole collection of one.
    fn has_key(&self, keys: &[String]) -> bool {
        let is_part = |own: &String, key: &String| {
            own.strip_prefix(key.as_str())
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        keys.iter().any(|key| self.keys.iter().any(|own| is_part(own, key)))
    }

    fn contains(&self, note: &Note) -> bool {
        self.has_key(&note.keys)
            || note.entry.is_some_and(|entry| self.entries.contains(&entry))
            || self.names_term(&note.text)
            || (self.quorum && note.text.starts_with("members {"))
    }

    /// Returns whether a message contains or acknowledges an entry, concerns a key or the election of
    /// a term, or confirms reads, which do not name their keys. Acknowledgements of entries that the
    /// receiver has committed are irrelevant.
    fn is_carried(&self, message: &Message, committed: u64) -> bool {
        let Message { topic, entries, acknowledged, keys, text, .. } = message;
        entries.is_some_and(|(first, last)| self.entries.range(first..=last).next().is_some())
            || acknowledged.is_some_and(|last| {
                last > committed && self.entries.range(committed + 1..=last).next().is_some()
            })
            || self.has_key(keys)
            || (*topic == Topic::Reads && !self.keys.is_empty())
            || (self.names_term(text)
                && (matches!(topic, Topic::Elections | Topic::Leaders)
                    || self.entries.is_empty() && self.keys.is_empty()))
    }

    fn names_term(&self, text: &str) -> bool {
        !self.terms.is_empty()
            && text.split(|c: char| !c.is_alphanumeric()).any(|word| self.terms.contains(word))
    }

    /// Returns whether the node adds, removes, stores, commits or applies one of the entries.
    fn is_passed(&self, before: Option<&Positions>, row: &Row) -> bool {
        let Some(after) = row.state.as_ref().map(|state| state.positions) else { return false };
        let before = before.copied().unwrap_or_default();
        let moves = [
            (before.last, after.last),
            (before.durable, after.durable),
            (before.committed, after.committed),
            (before.applied, after.applied),
        ];
        moves
            .into_iter()
            .any(|(a, b)| a != b && self.entries.range(a.min(b) + 1..=a.max(b)).next().is_some())
    }
}

/// Returns whether each row happened before the violation. If `all`, every earlier row did.
fn past(recording: &Recording, all: bool) -> Vec<bool> {
    let mut past = vec![true; recording.rows.len()];
    let Some(violation) = recording.violation else { return past };
    if all || recording.rows[violation].place == Place::Run {
        past[violation + 1..].fill(false);
        return past;
    }
    // The last row of each place that happened before it. The rows are in the order of time.
    let mut latest = SortedMap::from([(recording.rows[violation].place, violation)]);
    for (number, row) in recording.rows.iter().enumerate().rev() {
        past[number] = match row.place {
            Place::Run => number < violation,
            place @ (Place::Node(_)
            | Place::Client(_)
            | Place::Application(_)
            | Place::GatewayClient(_)) => latest.get(&place).is_some_and(|last| number <= *last),
        };
        for line in &row.lines {
            if let Line::Receives(message) = line
                && past[number]
                && let Message { from, sent: Some(sent), .. } = &recording.messages[*message]
            {
                let last = latest.entry(*from).or_default();
                *last = (*last).max(*sent);
            }
        }
    }
    past
}

/// Returns the start of the text of a call, if the word names the call or a value that it wrote:
/// `c1.7 ` for `c1.7` or `c1.7.0`.
fn call_in(word: &str) -> Option<String> {
    let mut parts = word.strip_prefix('c')?.split('.');
    let (client, number) = (parts.next()?, parts.next()?);
    (is_number(client) && is_number(number)).then(|| format!("c{client}.{number} "))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Profile, SimTime};
    use crate::simulation::Simulation;

    #[test]
    fn messages_without_the_entry_are_no_causes() {
        let run = Simulation::new(42).profile(Profile::Calm).time(SimTime::from_secs(5));
        let recording = run.record_steps().run_clients().0.recording;
        let violation = Invariant::new("XX", "").violated(None, "5@2 is missing");
        let causes = Causes::of(&recording, &violation, false);
        assert_eq!(causes.subject().as_deref(), Some("the log entry 5"));
        let messages = recording.messages.iter().zip(&causes.messages);
        let sent = messages.filter(|(message, _)| message.topic == Topic::Replication);
        let sent = sent.filter_map(|(message, is_cause)| Some((message.entries?, is_cause)));
        let (with, without): (Vec<_>, Vec<_>) =
            sent.partition(|((first, last), _)| (*first..=*last).contains(&5));
        assert!(!with.is_empty() && with.iter().all(|(_, is_cause)| **is_cause));
        assert!(!without.is_empty() && without.iter().all(|(_, is_cause)| !**is_cause));
    }

    #[test]
    fn a_violation_names_log_entries_in_several_ways() {
        let entries = |text: &str| Subject::of(&Recording::default(), text).entries;
        assert_eq!(entries("cannot truncate after 11: committed up to 15"), [11, 15].into());
        assert_eq!(entries("entry 7 is not 8@2"), [7, 8].into());
        assert!(entries("after 3.5 s, 12 of 20 nodes are in t3").is_empty());
    }

    #[test]
    fn values_name_the_call_that_wrote_them() {
        assert_eq!(call_in("c1.7").as_deref(), Some("c1.7 "));
        assert_eq!(call_in("c1.7.0").as_deref(), Some("c1.7 "));
        assert_eq!([call_in("c1"), call_in("keys.7"), call_in("c1.x")], [None, None, None]);
    }
}
