//! Checks that two logs with an entry of the same index and term are equal up to this entry, in
//! memory and on disk (Raft §5.3).

use hamok::NodeId;
use hamok::embedding::Stored;
use hamok::internal::{Entry, SortedMap};
use hamok::operating::{EntryId, GroupId, Index, Term};

use super::rule::Rule;
use super::steps::{digest_of, writes};
use crate::observation::{Cluster, Invariant, Step, Subject};

/// Remembers the content of each entry and the term of the previous one. If all entries of all logs
/// agree on these, then by induction over the index all common prefixes are equal.
///
/// Logs of different groups are unrelated. A founder that crashes before its group is durable
/// founds another one.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct LogMatching {
    entries: SortedMap<Key, Known>,
    /// The examined part of each log.
    logs: SortedMap<NodeId, ExaminedLog>,
}

/// The index comes first, since it decides most comparisons.
type Key = (Index, Term, Option<GroupId>);

#[derive(Clone, Copy, Debug, Hash)]
struct Known {
    digest: u64,
    previous: Term,
    node: NodeId,
}

/// The terms of the entries of a log after its snapshot.
#[derive(Clone, Debug, Default, Hash)]
struct ExaminedLog {
    start: EntryId,
    terms: Vec<Term>,
}

impl ExaminedLog {
    /// Removes the entries that a new snapshot covers, or all if the log did not contain its last
    /// entry.
    fn start_after(&mut self, start: EntryId) {
        let covered = start.index.get().checked_sub(self.start.index.get());
        let covered = covered.and_then(|count| usize::try_from(count).ok());
        let last = covered.and_then(|count| self.terms.get(count.checked_sub(1)?));
        match covered {
            Some(count) if last == Some(&start.term) => _ = self.terms.drain(..count),
            Some(_) | None => self.terms.clear(),
        }
        self.start = start;
    }
}

impl LogMatching {
    /// Examines the new entries of a log: at least the last `appended` ones.
    fn update(&mut self, node: NodeId, log: &Stored, appended: u64) -> Result<(), String> {
        let known = self.logs.entry(node).or_default();
        let (group, start) = (log.group(), log.start());
        if known.start != start {
            known.start_after(start);
            if !self.entries.contains_key(&(start.index, start.term, group)) {
                return Err(format!("the snapshot ends with {start}, which was in no log"));
            }
        }
        let entries = log.entries();
        let old = entries.len().saturating_sub(usize::try_from(appended).unwrap_or(usize::MAX));
        let mut same = known.terms.len().min(old);
        while same > 0 && known.terms[same - 1] != entries[same - 1].id().term {
            same -= 1;
        }
        known.terms.truncate(same);
        for entry in &entries[same..] {
            let before = known.terms.last().copied().unwrap_or(start.term);
            let expected = start.index.plus(known.terms.len() as u64).next();
            known.terms.push(entry.id().term);
            if entry.id().index != expected {
                return Err(format!("the log has {} at position {expected}", entry.id()));
            }
            Self::compare(&mut self.entries, (group, node), entry, before)?;
        }
        Ok(())
    }

    fn compare(
        known: &mut SortedMap<Key, Known>,
        (group, node): (Option<GroupId>, NodeId),
        entry: &Entry,
        previous: Term,
    ) -> Result<(), String> {
        let EntryId { index, term } = entry.id();
        let this = Known { digest: digest_of(entry), previous, node };
        let first = *known.entry((index, term, group)).or_insert(this);
        let differs = if first.digest != this.digest {
            format!("their contents differ ({:016x}, {:016x})", first.digest, this.digest)
        } else if first.previous != previous {
            format!("the previous entry has {} there and {previous} here", first.previous)
        } else {
            return Ok(());
        };
        Err(format!("{} on {} and on {node} differ: {differs}", entry.id(), first.node))
    }
}

impl Rule for LogMatching {
    const INVARIANT: Invariant =
        Invariant::new("LM", "logs with a common entry are equal up to this entry");
    const SUBJECTS: &[Subject] = &[Subject::WRITE];

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        if !writes(step) {
            return Ok(());
        }
        let (before, after) = (&step.before.counters, &step.after.counters);
        let appended = after.entries_appended.saturating_sub(before.entries_appended);
        self.update(step.node, &cluster.node(step.node).issued, appended)
    }

    fn on_recovered(&mut self, node: NodeId, stored: &Stored) {
        let origin = stored.snapshot().expect("a recovered group begins with one");
        // No log contains this entry, so nothing is compared with its content.
        let EntryId { index, term } = origin.last();
        let known = Known { digest: 0, previous: term, node };
        self.entries.insert((index, term, stored.group()), known);
    }

    /// Examines the whole log after a restart.
    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        self.logs.remove(&node);
        self.update(node, &cluster.node(node).issued, 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{RecordedEvent, Recording, assert_reports};

    #[test]
    fn an_entry_with_another_content_is_reported() {
        let other = Recording::led_next_by(NodeId::new(2)).last_image(NodeId::new(1));
        let mut recording = Recording::correct();
        let step = recording
            .find_step(|step| step.writes() && step.after.last.index >= other.last().index);
        step.node_state().issued = other;
        assert_reports::<LogMatching>(&recording, "their contents differ");
    }

    #[test]
    fn a_changed_disk_after_a_crash_is_reported() {
        let other = Recording::led_next_by(NodeId::new(2)).last_image(NodeId::new(1));
        let mut recording = Recording::correct();
        let crash = |event: &RecordedEvent| matches!(event, RecordedEvent::Crash(..));
        let crashed = recording.events.iter().position(crash).expect("a node crashes");
        let start = recording.events[crashed..].iter_mut().find_map(|event| match event {
            RecordedEvent::Start(node, nodes) => nodes.get_mut(node),
            RecordedEvent::Crash(..) | RecordedEvent::Step(_) => None,
        });
        start.expect("the node restarts").issued = other;
        assert_reports::<LogMatching>(&recording, "their contents differ");
    }

    #[test]
    fn a_different_predecessor_is_reported() {
        let image = Recording::correct().last_image(NodeId::new(1));
        let entry = image.entries().last().expect("the log is not empty");
        let mut known = SortedMap::new();
        let mut compare = |group, previous| {
            let log = (group, NodeId::new(1));
            LogMatching::compare(&mut known, log, entry, Term::new(previous))
        };
        assert_eq!(compare(image.group(), 2), Ok(()));
        assert_eq!(compare(None, 1), Ok(()), "another group");
        let violation = compare(image.group(), 1).expect_err("the previous terms differ");
        assert!(violation.contains("the previous entry has t2 there and t1 here"));
    }
}
