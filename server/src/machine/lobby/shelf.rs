//! Which displaced matches a folder keeps. `disk/kept.rs` has their files.
//!
//! The *shelf* is the list of those matches.
//!
//! > A match leaves the shelf only by a call of this player: one that continues it, that discards it, or that displaces
//! > a match with changes while the shelf is full.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::disk::{Displacement, KeptLabel};
use crate::lobby::{KeptMatch, MatchId};
use crate::machine::identity::card::fnv1a;
use crate::machine::identity::history::History;

/// The kept matches of a folder.
#[derive(Clone, Debug)]
pub(crate) struct Shelf {
    lobby: u64,
    /// The latest is first.
    matches: Vec<Kept>,
}

#[derive(Clone, Debug)]
struct Kept {
    id: MatchId,
    /// `None` if it is damaged. The log of the match may still be intact.
    note: Option<Note>,
}

/// What the file of a match contains besides its log. Its encoding is fixed.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Note {
    lobby: u64,
    /// A match that was displaced later has a greater one.
    number: u64,
    /// Whether the match that replaced it had all of its changes.
    was_contained: bool,
    history: History,
}

/// The replacement of the match of a player by another one.
#[derive(Clone, Debug, Default)]
pub(crate) struct Exchange {
    /// The id for its copy, and the match. It is `None` if the player had no data, or founds a group with its data.
    pub(crate) displaced: Option<(MatchId, History)>,
    /// The new match, if it is known.
    pub(crate) next: Option<History>,
    /// The kept match that becomes the current one.
    pub(crate) continued: Option<MatchId>,
}

const MAX_KEPT: usize = 3;

impl Shelf {
    pub(crate) fn new(lobby: u64, labels: Vec<KeptLabel>) -> Self {
        let mut matches = Vec::new();
        for KeptLabel { id, note } in labels {
            matches.push(Kept { id: MatchId(id), note: Note::decode(&note) });
        }
        matches.sort_by_key(|kept| Reverse(kept.number()));
        Self { lobby, matches }
    }

    /// Whether a further match would evict one.
    pub(crate) fn is_full(&self) -> bool {
        self.matches.len() >= MAX_KEPT
    }

    pub(crate) fn history_of(&self, id: MatchId) -> Option<&History> {
        self.matches.iter().find(|kept| kept.id == id)?.history()
    }

    /// Describes the matches for a game.
    pub(crate) fn list(&self, current: Option<&History>) -> Vec<KeptMatch> {
        let evicted =
            current.map(|current| self.evicted_by(current, None, None)).unwrap_or_default();
        let describe = |kept: &Kept| KeptMatch {
            id: kept.id,
            changes: History::compare(kept.history(), current),
            is_of_this_lobby: self.is_of_this_lobby(kept),
            is_evicted_next: evicted.contains(&kept.id),
        };
        self.matches.iter().map(describe).collect()
    }

    /// Decides which copy the disk makes, and which ones it removes.
    pub(crate) fn plan(&self, Exchange { displaced, next, continued }: &Exchange) -> Displacement {
        let mut plan = Displacement {
            removed: Vec::from_iter(continued.map(|id| id.0)),
            ..Displacement::default()
        };
        let Some((id, displaced)) = displaced else { return plan };

        let evicted = self.evicted_by(displaced, next.as_ref(), *continued);
        let was_contained = is_contained(Some(displaced), next.as_ref());
        if !evicted.is_empty() && was_contained {
            return plan;
        }
        for id in evicted {
            plan.removed.extend(plan.evicted.replace(id.0));
        }

        let number = self.matches.first().map_or(0, Kept::number) + 1;
        let note = Note { lobby: self.lobby, number, was_contained, history: displaced.clone() };
        plan.copy = Some(KeptLabel { id: id.0, note: note.encode() });
        plan
    }

    /// Returns the matches that must make room for a displaced one. A crash may have left one too many.
    fn evicted_by(
        &self,
        displaced: &History,
        next: Option<&History>,
        continued: Option<MatchId>,
    ) -> Vec<MatchId> {
        let mut others =
            Vec::from_iter(self.matches.iter().filter(|kept| Some(kept.id) != continued));
        // The last one is evicted first: a match that another one contains, then one of another lobby, then the oldest.
        others.sort_by_key(|kept| {
            (self.is_redundant(kept, displaced, next), !self.is_of_this_lobby(kept))
        });
        others.iter().skip(MAX_KEPT - 1).map(|kept| kept.id).collect()
    }

    /// Whether all its changes are in the displaced match, in the next one, or in a later kept one.
    fn is_redundant(&self, kept: &Kept, displaced: &History, next: Option<&History>) -> bool {
        // The match that contained it has ended with its lobby, or is kept, too.
        if !self.is_of_this_lobby(kept) && kept.note.as_ref().is_some_and(|it| it.was_contained) {
            return true;
        }

        let later = self.matches.iter().take_while(|other| other.id != kept.id).map(Kept::history);
        later.chain([Some(displaced), next]).any(|other| is_contained(kept.history(), other))
    }

    fn is_of_this_lobby(&self, kept: &Kept) -> bool {
        kept.note.as_ref().is_none_or(|note| note.lobby == self.lobby)
    }
}

impl Kept {
    fn history(&self) -> Option<&History> {
        Some(&self.note.as_ref()?.history)
    }

    fn number(&self) -> u64 {
        self.note.as_ref().map_or(0, |note| note.number)
    }
}

impl Note {
    /// A checksum follows, since a wrong number could evict the only copy of a match.
    fn encode(&self) -> Vec<u8> {
        let mut bytes = postcard::to_vec(self).expect("it is plain data");
        bytes.extend(fnv1a(&bytes).to_be_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (note, checksum) = bytes.split_last_chunk()?;
        postcard::from_bytes(note).ok().filter(|_| fnv1a(note).to_be_bytes() == *checksum)
    }
}

/// Whether a match certainly has no change that the other one lacks.
fn is_contained(part: Option<&History>, whole: Option<&History>) -> bool {
    History::compare(part, whole).own == Some(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lobby::LobbyChanges;

    const LOBBY: u64 = 7;

    /// The id is also the number, and the group in which the match has made its only further change.
    fn label(id: u64, lobby: u64) -> KeptLabel {
        let note = Note {
            lobby,
            number: id,
            was_contained: false,
            history: History::of(&[(100, 5), (id, 1)]),
        };
        KeptLabel { id, note: note.encode() }
    }

    /// Displaces a match that has made one further change.
    fn plan(labels: Vec<KeptLabel>, continued: Option<u64>) -> Displacement {
        Shelf::new(LOBBY, labels).plan(&Exchange {
            displaced: Some((MatchId(50), History::of(&[(100, 5), (50, 1)]))),
            next: Some(History::of(&[(100, 9)])),
            continued: continued.map(MatchId),
        })
    }

    #[test]
    fn a_match_of_another_lobby_is_evicted_before_the_oldest_one() {
        let of_lobbies =
            |lobbies: [u64; 3]| (1..).zip(lobbies).map(|it| label(it.0, it.1)).collect();
        assert_eq!(plan(of_lobbies([LOBBY; 3]), None).evicted, Some(1));
        assert_eq!(plan(of_lobbies([LOBBY, 8, LOBBY]), None).evicted, Some(2));
    }

    #[test]
    fn a_continued_match_makes_room_for_the_displaced_one() {
        let plan = plan(Vec::from_iter((1..=3).map(|id| label(id, LOBBY))), Some(2));
        assert!(plan.copy.is_some());
        assert_eq!((plan.evicted, plan.removed), (None, vec![2]));
    }

    #[test]
    fn a_match_too_many_after_a_crash_is_removed_by_the_next_press() {
        let plan = plan(Vec::from_iter((1..=4).map(|id| label(id, LOBBY))), None);
        assert_eq!((plan.evicted, plan.removed), (Some(1), vec![2]));
    }

    #[test]
    fn a_match_with_a_damaged_note_is_still_offered() {
        let mut damaged = label(1, 8);
        damaged.note[3] ^= 1;
        let offers = Shelf::new(LOBBY, vec![damaged]).list(Some(&History::of(&[(100, 5)])));

        let changes = LobbyChanges::default();
        assert_eq!(
            offers,
            [KeptMatch { id: MatchId(1), changes, is_of_this_lobby: true, is_evicted_next: false }]
        );
    }

    #[test]
    fn the_encoding_of_a_note_is_fixed() {
        let history =
            [1, 100, 0, 0, 5, 1, 10, 1, 11, 2, 243, 7, 243, 7, 1, 1, 245, 7, 1, 246, 7, 0];
        let note = label(2, LOBBY).note;
        assert_eq!(note[..note.len() - 8], [&[7, 2, 0], history.as_slice()].concat());
    }
}
