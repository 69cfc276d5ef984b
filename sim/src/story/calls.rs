//! The lines of calls and local reads, with what the group has really done.

use std::time::Duration;

use hamok::embedding::Outcome;
use hamok::internal::describe::{Edit, UntypedCall};
use hamok::operating::CollectionKind::{Map, Record, RemoteMap};
use hamok::operating::Index;
use hamok::{Failure, NotExecuted, Refusal};
use hamok_app::internal::observation::{Activity, Progress};

use super::line::{Kind, RESULT_WIDTH, Suspicion, clipped, overlap, seconds};
use super::narrator::Narrator;
use super::trail::{Act, Read};

impl Narrator<'_> {
    pub(super) fn add_calls(&mut self) {
        let mut open = Vec::new();
        for act in self.trail.acts.values() {
            let Activity::Call(call) = &act.activity else { continue };
            let position = self.lines.len();
            self.add_call(act, call);
            self.add_ending(act, call);

            match (self.lines[position].index, failure_of(act)) {
                _ if !call.is_command() => {}
                (index, _) if call.is_update() => self.attribute_update(position, index),
                (Some(index), _) => self.attribute(position, index),
                (None, None | Some(Failure::Unknown(_))) => open.push(position),
                (None, Some(_)) => {}
            }
        }

        // The calls with a result have taken their log entries. Of equal calls, the last one gets the next entry.
        for position in open.into_iter().rev() {
            self.find_effect(position);
        }
    }

    pub(super) fn add_read(&mut self, read: &Read) {
        let seen = self.catalog.local_read(&read.seen);
        let later = self.effects.range(read.applied.next()..).map(|(_, effect)| effect);
        let later = later.filter(|effect| !effect.commit.is_remote());
        let mut missed = None;
        for effect in later.take_while(|effect| effect.commit.at <= read.stamp.at) {
            for change in effect.changes.iter().filter(|change| overlap(&change.keys, &seen.keys)) {
                let text = clipped(&change.text, RESULT_WIDTH);
                missed = Some(format!("stale: it misses {text} of {}", seconds(effect.commit.at)));
            }
        }

        let text = format!("reads {} locally", seen.text);
        let line = self.add(Kind::LocalRead, read.stamp, text, &seen.keys);
        line.result = clipped(&seen.result, RESULT_WIDTH);
        line.index = Some(read.applied);
        if let Some(remark) = missed {
            line.remarks.push(remark);
            line.suspect(Suspicion::StaleRead);
        }
    }

    fn add_call(&mut self, act: &Act, call: &UntypedCall) {
        let (index, answer) = match act.steps.first() {
            Some((_, Progress::Replied(Outcome::Done { index, answer }))) => Some((*index, answer)),
            _ => None,
        }
        .unzip();
        self.catalog.add_call(call);
        let description = self.catalog.call(call, answer);

        let last_seen = index.and_then(|index| self.effects.range(..=index).next_back());
        let mut at =
            last_seen.map_or(act.begun.at, |(_, effect)| effect.commit.at.max(act.begun.at));
        // An earlier operation on a remote map may complete after this call.
        if let Some((replied, _)) = act.steps.first() {
            at = at.min(replied.at);
        }
        // Otherwise its events have caused the edits.
        if index.is_some_and(|index| !self.effects.contains_key(&index)) {
            self.add_edits(at, &description);
        }

        let kind = if call.is_command() { Kind::Command } else { Kind::Query };
        let line = self.add(kind, act.begun, description.text, &description.keys);
        line.result = clipped(&description.result, RESULT_WIDTH);
        line.nature = description.nature;
        line.index = index;
        line.at = at;
    }

    /// Adds to the last line how and when its call has ended.
    fn add_ending(&mut self, act: &Act, call: &UntypedCall) {
        let line = self.lines.last_mut().expect("the call has a line");
        let failure = failure_of(act);
        if let Some(failure) = failure {
            let separator = if line.result.is_empty() { "" } else { ": " };
            line.result += &format!("{separator}{failure}");
            line.suspect(suspicion_of(failure, call.is_command()));
        } else if matches!(act.steps.last(), Some((_, Progress::Declined))) {
            line.result = "its function declines".to_owned();
        } else if act.steps.is_empty() {
            let (result, suspicion) = match (act.ended, self.trail.task_of(act).killed) {
                (Some(_), _) => ("unknown: the future is dropped", Some(Suspicion::Unknown)),
                (None, Some(_)) => ("no result: the process ends", Some(Suspicion::Interrupted)),
                (None, None) => ("no result yet", None),
            };
            line.result = result.to_owned();
            line.suspicion = suspicion;
        }

        if let Some(
            Failure::Refused(Refusal::OtherShape | Refusal::OtherKeys) | Failure::NeedsCodec(_),
        ) = failure
        {
            for (name, expected) in call.shapes() {
                if let Some(stored) =
                    self.shapes.get(name.as_str()).filter(|stored| ***stored != expected)
                {
                    line.remarks.push(format!("{name} contains {stored}"));
                    line.remarks.push(format!("the call expects {expected}"));
                }
            }
        }

        if let Some(ended) = act.ended.filter(|ended| ended.at - act.begun.at >= SLOW) {
            let done = if line.result.is_empty() { "done" } else { "" };
            line.result += &format!("{done} ({} to {})", seconds(act.begun.at), seconds(ended.at));
        }
    }

    /// Searches the log for a command whose caller has no outcome.
    fn find_effect(&mut self, position: usize) {
        let line = &mut self.lines[position];
        let mut unclaimed = Vec::from_iter(self.effects.values());
        unclaimed.retain(|effect| !effect.has_caller && effect.commit.at >= line.at);
        let Some(effect) = unclaimed
            .iter()
            .find(|effect| effect.call.as_ref().is_some_and(|call| call.text == line.text))
        else {
            // The node splits a large call, so the text of its parts differs.
            let may_have_parts = line.keys.len() > 1
                && unclaimed
                    .iter()
                    .any(|effect| effect.call.as_ref().is_some_and(|call| call.keys.len() > 1));
            if line.suspicion.is_some() && !may_have_parts {
                line.remarks.push("in fact, it changed nothing".to_owned());
                if line.suspicion == Some(Suspicion::Unknown) {
                    line.suspicion = Some(Suspicion::NotExecuted);
                }
            }
            return;
        };

        let changes = Vec::from_iter(effect.changes.iter().map(|change| change.text.as_str()));
        let changes = clipped(&changes.join("; "), RESULT_WIDTH);
        line.remarks.push(format!("in fact executed at {}: {changes}", seconds(effect.commit.at)));
        self.attribute(position, effect.commit.index);
    }

    /// Shows what the batch of an update has stored. An update never overwrites a value that it has not seen.
    fn attribute_update(&mut self, position: usize, index: Option<Index>) {
        let Some(effect) = index.and_then(|index| self.effects.get(&index)) else { return };
        let changes = Vec::from_iter(effect.changes.iter().map(|change| change.text.as_str()));
        let remark = format!("stored: {}", clipped(&changes.join("; "), RESULT_WIDTH));

        self.attribute(position, effect.commit.index);
        self.lines[position].remarks.push(remark);
        self.lines[position].assigned.clear();
    }

    /// Records that the call in a line has made the changes of a log entry.
    fn attribute(&mut self, position: usize, index: Index) {
        let Some(effect) = self.effects.get_mut(&index) else { return };
        effect.has_caller = true;

        let line = &mut self.lines[position];
        line.index = Some(index);
        for (change, description) in effect.commit.changes.iter().zip(&effect.changes) {
            line.changed.extend_from_slice(&description.keys);
            if matches!(change.kind(), Map | Record | RemoteMap)
                && matches!(description.edits[..], [Edit::Set(..)])
            {
                line.assigned.extend_from_slice(&description.keys);
            }
        }
    }
}

pub(super) fn suspicion_of(failure: &Failure, is_command: bool) -> Suspicion {
    use NotExecuted::{Busy, DiskStalled, NoGroup, NoLeader, Stopped, TimedOut};
    let is_unknown = matches!(failure, Failure::Unknown(_));
    let is_temporary = matches!(
        failure,
        Failure::NotExecuted(Busy | DiskStalled | NoGroup | NoLeader | Stopped | TimedOut)
    );

    if !is_unknown && !is_temporary {
        Suspicion::Rejected
    } else if !is_command {
        Suspicion::Warning
    } else if is_unknown {
        Suspicion::Unknown
    } else {
        Suspicion::NotExecuted
    }
}

fn failure_of(act: &Act) -> Option<&Failure> {
    let (_, Progress::Failed(failure)) = act.steps.last()? else { return None };
    Some(failure)
}

/// A call that takes this long is shown with its start and its end.
const SLOW: Duration = Duration::from_millis(500);
