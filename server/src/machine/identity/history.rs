//! Which changes of a match a player holds, so that two players can compare their matches without their logs.
//!
//! Each recovery begins another group. So a match is a series of *stretches*, one for each group through which it has
//! passed. Two matches are equal up to the end of the shorter stretch of their last common group.
//!
//! ```text
//! group 0   ----+---------+      Ada's match:  0 up to move 5, then group 1
//!               |         |      Bob's match:  0 up to move 45, then group 2
//! group 1       +---      |
//! group 2                 +--
//! ```

use hamok::operating::{EntryId, GroupId};
use serde::{Deserialize, Serialize};

use crate::lobby::LobbyChanges;

/// The stretches of a match. Handshakes and kept matches contain it, so its encoding is fixed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History {
    /// The oldest is first. It lacks those before a recovery by a release up to 0.1.5.
    pub(crate) earlier: Vec<Stretch>,
    pub(crate) current: Stretch,
    /// Whether `continue_match` has founded the current group.
    pub(crate) is_chosen: bool,
}

/// The part of a match in one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Stretch {
    pub(crate) group: GroupId,
    /// The index at which the group began. It is 0 for the first known stretch.
    pub(crate) start: u64,
    /// The index after which the changes are counted. A snapshot has replaced the entries before it.
    pub(crate) counted_from: u64,
    pub(crate) changes: u64,
    /// No change follows this entry. Without counted changes, it is the entry at `counted_from`.
    pub(crate) last_change: LastEntry,
    pub(crate) end: LastEntry,
}

/// A recovery. Its founder stores it in the new group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Fork {
    /// What the founder had of the former group.
    pub(crate) parent: Stretch,
    pub(crate) child: GroupId,
    /// The index at which the new group began.
    pub(crate) start: u64,
    pub(crate) is_chosen: bool,
}

/// The end of a log. Raft §5.4.1: the log with the highest contains the committed entries of all others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct LastEntry {
    pub(crate) term: u64,
    pub(crate) index: u64,
}

/// Handshakes carry the stretches. The changes of two matches that parted before that many recoveries are unknown.
const MAX_EARLIER: usize = 8;

impl History {
    /// Returns the history that ends with this stretch, as far as these forks show it.
    pub(crate) fn new(mut current: Stretch, forks: &[Fork]) -> Self {
        let fork_to = |group| forks.iter().find(|fork| fork.child == group);
        let last_fork = fork_to(current.group);
        current.start = last_fork.map_or(0, |fork| fork.start);

        let mut earlier = Vec::new();
        let mut next = last_fork;
        while let Some(fork) = next
            && earlier.len() < MAX_EARLIER
        {
            earlier.insert(0, fork.parent);
            next = fork_to(fork.parent.group);
        }
        Self { earlier, current, is_chosen: last_fork.is_some_and(|fork| fork.is_chosen) }
    }

    /// Compares two matches, either of which may be unknown.
    pub(crate) fn compare(own: Option<&Self>, other: Option<&Self>) -> LobbyChanges {
        let Some((own, other)) = own.zip(other) else { return LobbyChanges::default() };
        LobbyChanges { own: own.changes_beyond(other), other: other.changes_beyond(own) }
    }

    /// Returns about how many changes of this match the other one lacks.
    fn changes_beyond(&self, other: &Self) -> Option<u64> {
        let mut sum: u64 = 0;
        let mut is_complete = true;
        for stretch in self.stretches().rev() {
            let shared = other.stretches().find(|it| it.group == stretch.group);
            let changes = match shared {
                Some(shared) => stretch.changes_beyond(shared),
                None => stretch.all_changes(),
            };
            sum = sum.saturating_add(changes.unwrap_or(0));
            is_complete &= changes.is_some();

            if shared.is_some() {
                return (is_complete || sum > 0).then_some(sum);
            }
        }
        None
    }

    fn stretches(&self) -> impl DoubleEndedIterator<Item = &Stretch> {
        self.earlier.iter().chain([&self.current])
    }
}

impl Stretch {
    /// Returns about how many of its changes another stretch of the same group lacks.
    fn changes_beyond(&self, other: &Self) -> Option<u64> {
        if self.last_change.is_within(other.end) {
            Some(0)
        } else if self.changes > 0 && self.counted_from == other.counted_from {
            // A later leader may have replaced changes that the other one counts.
            Some(self.changes.saturating_sub(other.changes).max(1))
        } else if other.end.index == 0 {
            // The other player awaits its data. An estimate from 0 would count the indexes that recoveries have skipped.
            None
        } else {
            self.estimate_after(other.end.index)
        }
    }

    fn all_changes(&self) -> Option<u64> {
        if self.counted_from == self.start {
            Some(self.changes)
        } else {
            self.estimate_after(self.start)
        }
    }

    /// Assumes that changes are as frequent after this index as among the counted entries.
    fn estimate_after(&self, index: u64) -> Option<u64> {
        if self.changes == 0 {
            return None;
        }

        let counted = u128::from(self.end.index.saturating_sub(self.counted_from).max(1));
        let changes_in = |entries: u64| {
            u64::try_from(u128::from(entries) * u128::from(self.changes) / counted)
                .unwrap_or(u64::MAX)
        };
        Some(match self.counted_from.checked_sub(index) {
            Some(uncounted) => self.changes.saturating_add(changes_in(uncounted)),
            None => changes_in(self.end.index.saturating_sub(index)).max(1),
        })
    }
}

impl LastEntry {
    /// Whether a log with this `end` has this entry, if the entry is committed.
    ///
    /// The index alone does not show that, since a later leader may have replaced entries of that log.
    pub(crate) fn is_within(self, end: Self) -> bool {
        self.index <= end.index && self.term <= end.term
    }
}

impl From<EntryId> for LastEntry {
    fn from(id: EntryId) -> Self {
        Self { term: id.term.get(), index: id.index.get() }
    }
}

#[cfg(test)]
impl History {
    /// Returns a match with one pair of a group and its changes for each stretch. Each change is followed by another entry.
    pub(crate) fn of(stretches: &[(u64, u64)]) -> Self {
        let mut earlier = Vec::new();
        let mut start = 0;
        for &(group, changes) in stretches {
            let end = LastEntry { term: 1, index: start + 2 * changes + 1 };
            earlier.push(Stretch {
                group: GroupId::new(group),
                start,
                counted_from: start,
                changes,
                last_change: LastEntry { index: end.index - 1, ..end },
                end,
            });
            start = end.index + 1_000;
        }
        let current = earlier.pop().expect("a match has a stretch");
        Self { earlier, current, is_chosen: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compare(own: &History, other: &History) -> [Option<u64>; 2] {
        let changes = History::compare(Some(own), Some(other));
        [changes.own, changes.other]
    }

    #[test]
    fn two_matches_differ_by_their_changes_after_the_last_common_one() {
        let bob = History::of(&[(1, 45)]);
        assert_eq!(compare(&bob, &bob), [Some(0), Some(0)]);
        assert_eq!(compare(&bob, &History::of(&[(1, 5)])), [Some(40), Some(0)]);
        assert_eq!(compare(&bob, &History::of(&[(1, 5), (2, 3), (3, 4)])), [Some(40), Some(7)]);

        let ada = History::of(&[(1, 5), (2, 9), (4, 1)]);
        assert_eq!(compare(&ada, &History::of(&[(1, 5), (2, 3), (3, 4)])), [Some(7), Some(4)]);
    }

    #[test]
    fn matches_without_a_common_group_cannot_be_compared() {
        let own = History::of(&[(1, 5)]);
        assert_eq!(compare(&own, &History::of(&[(2, 5)])), [None, None]);
        assert_eq!(History::compare(Some(&own), None), LobbyChanges::default());
    }

    #[test]
    fn a_longer_log_of_an_earlier_term_lacks_the_changes_of_a_later_one() {
        let mut own = History::of(&[(1, 5)]);
        own.current.last_change.term = 2;
        own.current.end.term = 2;
        assert_eq!(compare(&own, &History::of(&[(1, 45)])), [Some(1), Some(40)]);
    }

    #[test]
    fn the_changes_in_a_snapshot_are_estimated_and_never_count_as_none() {
        let other = History::of(&[(1, 5)]);
        let mut own = History::of(&[(1, 500)]);
        own.current.counted_from = 801;
        own.current.changes = 100;
        assert_eq!(compare(&own, &other), [Some(495), Some(0)]);

        own.current.counted_from = own.current.end.index;
        own.current.last_change = own.current.end;
        own.current.changes = 0;
        assert_eq!(compare(&own, &other), [None, Some(0)]);
    }

    #[test]
    fn the_changes_beyond_a_player_without_data_are_unknown_after_a_recovery() {
        let mut joining = History::of(&[(2, 0)]);
        joining.current.end = LastEntry { term: 0, index: 0 };
        joining.current.last_change = joining.current.end;
        assert_eq!(compare(&History::of(&[(1, 5), (2, 3)]), &joining), [None, Some(0)]);
        assert_eq!(compare(&History::of(&[(2, 3)]), &joining), [Some(3), Some(0)]);
    }

    #[test]
    fn the_figures_of_a_faulty_peer_cause_no_overflow_and_no_endless_history() {
        let mut other = History::of(&[(1, 5), (2, 1), (3, 1)]);
        other.earlier[1].changes = u64::MAX;
        other.current.changes = u64::MAX;
        other.current.counted_from = u64::MAX;
        assert_eq!(compare(&History::of(&[(1, 5)]), &other), [Some(0), Some(u64::MAX)]);

        let stretch = other.current;
        let circle = Fork { parent: stretch, child: stretch.group, start: 0, is_chosen: false };
        assert_eq!(History::new(stretch, &[circle]).earlier.len(), MAX_EARLIER);
    }
}
