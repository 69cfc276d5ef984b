//! Counts the changes in the log of a player, for its [`History`].

use hamok::Node;
use hamok::internal::EntryWrite;
use hamok::operating::{EntryId, Status};

use super::rules::{RULES_NAME, Rules, parse_logged_fork};
use crate::machine::identity::history::LastEntry;
use crate::machine::identity::history::{Fork, History, Stretch};

#[derive(Debug, Default)]
pub(crate) struct Counter {
    /// `None` until the log has been read.
    count: Option<Count>,
}

#[derive(Debug)]
struct Count {
    /// The entries after `from` are counted, up to `end`.
    from: EntryId,
    end: EntryId,
    changes: u64,
    last_change: EntryId,
    /// The forks in those entries. A node that has restarted applies none of them until it has a leader.
    forks: Vec<Fork>,
}

impl Counter {
    /// Whether the log has changed since the last [`update`](Self::update).
    pub(crate) fn is_outdated(&self, status: &Status) -> bool {
        self.count.as_ref().is_none_or(|count| count.end != status.last)
    }

    /// Counts the new entries. Call it after each step, so that no snapshot replaces an entry before it is counted.
    pub(crate) fn update(&mut self, node: &Node) {
        // A leader has replaced entries, or has sent a snapshot.
        self.count.take_if(|count| node.entries_after(count.end).is_none());
        let count = self.count.get_or_insert_with(|| {
            let from = node.log_start();
            Count { from, end: from, changes: 0, last_change: from, forks: Vec::new() }
        });

        for entry in node.entries_after(count.end).expect("the log has that entry") {
            count.end = entry.id();
            match entry.write(RULES_NAME) {
                Some(EntryWrite::Data) => {
                    count.changes += 1;
                    count.last_change = entry.id();
                }
                Some(EntryWrite::Reserved(key)) => count.forks.extend(parse_logged_fork(&key)),
                None => {}
            }
        }
    }

    /// Returns the history of a node that has a group.
    pub(crate) fn history(&self, status: &Status, rules: &Rules) -> Option<History> {
        let count = self.count.as_ref()?;
        let current = Stretch {
            group: status.group?,
            start: 0,
            counted_from: count.from.index.get(),
            changes: count.changes,
            last_change: LastEntry::from(count.last_change),
            end: LastEntry::from(count.end),
        };
        Some(History::new(current, &[rules.forks.as_slice(), &count.forks].concat()))
    }
}
