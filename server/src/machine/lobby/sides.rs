//! Which of two groups of one lobby counts.
//!
//! A recovery founds a new group, and the former one may continue elsewhere. One rule orders them:
//!
//! > A recovered group ranks above its parent if the players of at least half of the seats took part, and otherwise below it.
//!
//! The later group is not always the right one, since a player whose own link has failed may recover alone. And the
//! present sizes would not do, since each side counts differently, and each player that moves changes them. Nor would
//! the players that have replied last: a player whose sockets fail at once has been alone in its last survey. So the
//! founder counts the seats once, and writes the [`Rank`] into the id of its group. Every player publishes that id, also one of
//! an earlier release, and no crash separates it from the data. So both sides arrive at the same order.
//!
//! A founder may also see a group whose match is behind its own. It then [passes](Rank::passing) that group, so that
//! its player is not advised to join the earlier match.
//!
//! The rank only chooses the screen, and the group for a newcomer. It discards no data. A player gives up its data
//! without a press only for a group that [continues](Side::continues) it. `tests/splits.rs` checks that for all orders.

use std::cmp::Reverse;

use hamok::embedding::Stored;
use hamok::operating::GroupId;

use super::ranking;
use crate::machine::identity::card::{Card, Cut};
use crate::machine::identity::history::{History, LastEntry};
use crate::machine::identity::survey::Survey;

/// A group of the lobby, as far as its players have replied.
#[derive(Clone, Debug)]
pub(crate) struct Side {
    pub(super) group: GroupId,
    pub(super) players: usize,
    /// The length of the longest log.
    pub(super) index: u64,
    /// The recoveries that have led to this group, except for those by releases up to 0.1.4.
    pub(super) cuts: Vec<Cut>,
    /// The match of the player that has most of it.
    pub(super) history: Option<History>,
    /// The name of a player that has a leader.
    pub(super) led_at: Option<String>,
}

/// The place of a group among those of its lobby. Ranks are compared in the order of the fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Rank {
    /// The first group has 0. Each recovery adds or subtracts 1.
    height: i8,
    /// How many players took part in its recovery.
    survivors: u8,
}

/// The first two bytes of an id that contains a rank. A random id that begins with them also gives both sides one order.
const MARK: [u8; 2] = *b"lb";

impl Rank {
    /// Returns the rank of the group that `survivors` of the `seats` of this one recover.
    pub(super) fn of_child(self, survivors: usize, seats: usize) -> Self {
        let step = if 2 * survivors >= seats { 1 } else { -1 };
        Self {
            height: self.height.saturating_add(step),
            survivors: survivors.try_into().unwrap_or(u8::MAX),
        }
    }

    /// Returns the lowest rank from this one on that is above each of these groups whose match is behind `history`.
    pub(super) fn passing<'a>(
        self,
        history: Option<&History>,
        sides: impl Iterator<Item = &'a Side>,
    ) -> Self {
        let behind = sides.filter(|side| side.is_behind(history));
        behind.map(|side| side.rank().next()).fold(self, Self::max)
    }

    pub(super) fn next(self) -> Self {
        match self.survivors.checked_add(1) {
            Some(survivors) => Self { survivors, ..self },
            None => Self { height: self.height.saturating_add(1), survivors: 0 },
        }
    }

    /// Returns a new id with this rank.
    pub(crate) fn group_id(self, random: u64) -> GroupId {
        let mut bytes = random.to_be_bytes();
        bytes[..2].copy_from_slice(&MARK);
        bytes[2] = self.height.cast_unsigned();
        bytes[3] = self.survivors;
        GroupId::new(u64::from_be_bytes(bytes))
    }

    fn of_id(group: GroupId) -> Option<Self> {
        let bytes = group.get().to_be_bytes();
        (bytes[..2] == MARK).then_some(Self { height: bytes[2].cast_signed(), survivors: bytes[3] })
    }
}

impl Side {
    pub(super) fn new(group: GroupId) -> Self {
        Self { group, players: 0, index: 0, cuts: Vec::new(), history: None, led_at: None }
    }

    pub(super) fn rank(&self) -> Rank {
        // An earlier release has not counted, so each of its recoveries ranks above its parent.
        let height = self.recoveries().try_into().unwrap_or(i8::MAX);
        Rank::of_id(self.group).unwrap_or(Rank { height, survivors: u8::MAX })
    }

    pub(super) fn outranks(&self, other: &Self) -> bool {
        (self.rank(), self.group) > (other.rank(), other.group)
    }

    /// Returns how many recoveries have led to this group.
    pub(super) fn recoveries(&self) -> u64 {
        self.index / Stored::SKIPPED_ENTRIES
    }

    /// Whether this group descends from `former`, by a recovery after the `last_change` that a player holds of that one.
    pub(super) fn continues(&self, former: &Self, last_change: LastEntry) -> bool {
        if let Some(Cut { end, .. }) = self.cuts.iter().find(|cut| cut.group == former.group) {
            return last_change.is_within(*end);
        }

        // An earlier release stores no cut. Without the skipped entries, its log is at least as long as that.
        let skipped =
            self.recoveries().saturating_sub(former.recoveries()) * Stored::SKIPPED_ENTRIES;
        !self.stores_cut() && skipped > 0 && last_change.index <= self.index - skipped
    }

    /// Whether its match has made fewer changes than this one since they parted.
    pub(super) fn is_behind(&self, history: Option<&History>) -> bool {
        History::compare(history, self.history.as_ref()).is_ahead()
    }

    /// Whether release 0.1.5 or a later one has recovered this group.
    pub(super) fn stores_cut(&self) -> bool {
        Rank::of_id(self.group).is_some()
    }

    fn add(&mut self, card: &Card) {
        let profile = &card.profile;
        self.players += 1;
        self.index = self.index.max(profile.last_entry.map_or(0, ranking::log_length));
        self.index = self.index.max(profile.progress.map_or(0, |progress| progress.index));
        for cut in &profile.cuts {
            if !self.cuts.contains(cut) {
                self.cuts.push(*cut);
            }
        }
        if self.led_at.is_none() && has_leader(card) {
            self.led_at = Some(card.name());
        }
    }
}

/// Returns the groups of this player and of those that have replied. The highest rank is first.
pub(super) fn sides(me: &Card, survey: &Survey) -> Vec<Side> {
    let mut sides: Vec<Side> = Vec::new();
    for card in survey.cards().chain([me]) {
        let Some(group) = card.group() else { continue };
        let position = sides.iter().position(|side| side.group == group).unwrap_or_else(|| {
            let history = history_of_group(group, survey).cloned();
            sides.push(Side { history, ..Side::new(group) });
            sides.len() - 1
        });
        sides[position].add(card);
    }

    sides.sort_by_key(|side| Reverse((side.rank(), side.group)));
    sides
}

/// Returns the match of the player with the most recent log in this group, of those that have replied.
pub(crate) fn history_of_group(group: GroupId, survey: &Survey) -> Option<&History> {
    let histories = survey.cards().filter_map(Card::history).filter(|it| it.current.group == group);
    // Of equal logs, that of a player that has not restarted has the exact count.
    histories.max_by_key(|it| (it.current.end, it.earlier.len(), Reverse(it.current.counted_from)))
}

/// Returns the rank of the group that one player founds with a kept match.
///
/// It ranks below the group that the player leaves, unless it passes that group. So only a match that is ahead supersedes the others.
pub(crate) fn rank_of_kept(
    kept: Option<&History>,
    data: &Stored,
    current: Option<&History>,
    me: &Card,
    survey: &Survey,
) -> Rank {
    let mut sides = sides(me, survey);
    let Some(own) = sides.iter_mut().find(|side| Some(side.group) == me.group()) else {
        let former = Side {
            index: data.last().index.get(),
            ..Side::new(data.group().expect("it has data"))
        };
        return former.rank().of_child(1, usize::MAX);
    };

    own.history = current.cloned();
    let rank = own.rank().of_child(1, usize::MAX);
    rank.passing(kept, sides.iter())
}

pub(super) fn has_leader(card: &Card) -> bool {
    card.has_group && card.profile.has_leader
}

#[cfg(test)]
mod tests {
    use super::*;

    fn side(group: GroupId, recoveries: u64, entries: u64) -> Side {
        let index = recoveries * Stored::SKIPPED_ENTRIES + entries;
        Side { players: 1, index, ..Side::new(group) }
    }

    #[test]
    fn a_recovery_ranks_above_its_parent_from_half_of_the_players_on_and_in_an_earlier_release() {
        let first = side(GroupId::new(u64::MAX), 0, 10);
        let child = |survivors| side(first.rank().of_child(survivors, 4).group_id(7), 1, 10);
        let order = [child(1), first.clone(), child(2), child(3), side(GroupId::new(1), 1, 10)];
        for pair in order.windows(2) {
            assert!(pair[1].outranks(&pair[0]) && !pair[0].outranks(&pair[1]), "{pair:?}");
        }
        assert_eq!(child(1).group.get(), 0x6c62_ff01_0000_0007, "later releases read these ids");
    }

    #[test]
    fn a_group_continues_only_the_changes_before_its_recovery() {
        let first = side(GroupId::new(1), 0, 500);
        let mut child = side(first.rank().of_child(2, 2).group_id(7), 1, 900);
        let entry = |term, index| LastEntry { term, index };
        assert!(!child.continues(&first, entry(1, 1)), "its cut has not arrived");

        child.cuts.push(Cut { group: first.group, end: entry(3, 10) });
        let changes = [entry(3, 10), entry(3, 11), entry(4, 9)];
        assert_eq!(changes.map(|it| child.continues(&first, it)), [true, false, false]);
        assert!(!first.continues(&child, entry(1, 1)));

        let of_earlier_release = side(GroupId::new(2), 1, 20);
        assert_eq!(
            [20, 21].map(|it| of_earlier_release.continues(&first, entry(3, it))),
            [true, false]
        );
    }
}
