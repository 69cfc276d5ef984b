//! What a player can read about the matches between which it chooses.

use serde::Serialize;

/// How far two matches have moved apart since they parted. Show it before a player chooses one of them.
///
/// A *change* is a call of the game that writes, such as one `set`, one transaction or one batch of `update`. Locks,
/// [owned entries](hamok::Map::owned), subscriptions and the entries of hamok itself are no changes.
///
/// `Some(0)` means that no acknowledged change is missing. Any other number is approximate: it includes calls that were refused, repeated or not yet
/// committed, and it is estimated for the entries that a snapshot has replaced. `None` means unknown, for example
/// if the other player has not replied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub struct LobbyChanges {
    /// The changes of this match that the other one lacks.
    pub own: Option<u64>,
    /// The changes of the other match that this one lacks.
    pub other: Option<u64>,
}

/// A match that a press has displaced, and that the data folder [keeps](hamok::manual::lobbies#kept-matches).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub struct KeptMatch {
    /// Pass it to [`continue_match`](crate::Handle::continue_match) or [`discard_match`](crate::Handle::discard_match).
    pub id: MatchId,
    /// `own` are the changes of the kept match that the current match lacks. Without any, a game need not offer it.
    pub changes: LobbyChanges,
    /// Whether it belongs to this lobby. To continue another one, start the player with the invitation of that lobby.
    pub is_of_this_lobby: bool,
    /// Whether the folder is full, and would evict this match to keep the current one. Show that before a press whose cost is not 0.
    pub is_evicted_next: bool,
}

/// Names a match of one player: a [kept](KeptMatch) one, or the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct MatchId(pub(crate) u64);

impl MatchId {
    /// The match that the node of the player has.
    pub const CURRENT: Self = Self(0);
}

impl LobbyChanges {
    /// Whether this match has certainly made more changes than the other one.
    pub(crate) fn is_ahead(self) -> bool {
        self.own.zip(self.other).is_some_and(|(own, other)| own > other)
    }
}
