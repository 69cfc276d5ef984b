//! What a player can read about its lobby.

use std::fmt;

use hamok::NodeId;
use serde::Serialize;

use super::error::RecoverError;
use super::matches::{KeptMatch, LobbyChanges};

/// The state of a lobby, as one player sees it. Returned by [`Handle::lobby_status`](crate::Handle::lobby_status).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LobbyStatus {
    /// Who can take over if this player leaves: the other voters that all remaining players have connected to.
    /// Only players that respond count. A player that [waits](crate::Settings::avoids_two_voters) for its vote counts
    /// for the only voter.
    pub successors: Vec<NodeId>,
    /// Whether the lobby refuses new players.
    pub is_closed: bool,
    /// The limit of its [seats](hamok::manual::lobbies#seats).
    pub max_players: Option<usize>,
    /// Whether the lobby has ended. The server then stops by itself.
    pub has_ended: bool,
    /// What this player is doing, and what it can do now.
    pub phase: LobbyPhase,
    /// Without a majority: the player whose call of [`recover`](crate::Handle::recover) founds the next group. The
    /// calls of the others wait for it.
    pub founder: Option<NodeId>,
    /// Set while another group of this lobby responds and has a leader. Show it in any phase.
    pub split: Option<LobbySplit>,
    /// Whether this player has no leader, and no member of the lobby has replied to its last attempt. While it is
    /// [`Joining`](LobbyPhase::Joining), the match has probably ended, or its host cannot be reached. It keeps trying.
    pub has_no_reply: bool,
    /// The players that have a [seat](hamok::manual::lobbies#seats), ordered by id. It is empty until this player has joined.
    pub players: Vec<LobbyPlayer>,
    /// What [`recover`](crate::Handle::recover) would cost, while that call is possible. `own` are the changes that this
    /// player would give up, and `other` those that it would get.
    ///
    /// The [`founder`](Self::founder) gives up nothing. Its `other` are the changes by which a player that responds is ahead
    /// of it, which the new group would lack. That is `None` if nobody responds. **A missing player may always be ahead.**
    pub recovery_cost: Option<LobbyChanges>,
    /// The same for [`switch_group`](crate::Handle::switch_group).
    pub switch_cost: Option<LobbyChanges>,
    /// Whether this player [keeps](hamok::manual::lobbies#kept-matches) a match that a press displaces. That needs a data
    /// folder.
    pub keeps_matches: bool,
    /// The matches in its folder besides the current one. The one that was displaced last is first.
    pub kept_matches: Vec<KeptMatch>,
    /// Set while the group of a superseded player has no majority, but can continue its own match. It names the survivor whose
    /// call of [`continue_match`](crate::Handle::continue_match) founds that group. The calls of the others wait for it.
    pub own_founder: Option<NodeId>,
    /// Set if this node continues with the former match, because a press has failed after it had ended the former node.
    pub recovery_failure: Option<RecoverError>,
}

/// A player in [`LobbyStatus::players`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub struct LobbyPlayer {
    /// It stays the same while the player keeps its seat, so a game can store it with the player's name.
    pub id: NodeId,
    /// Whether the player that reads the status reaches this one, directly or through another player. That is always true for
    /// itself. Players may disagree about it, so show it, but do not base a rule on it.
    pub is_connected: bool,
}

/// The two sides of a [split lobby](hamok::manual::lobbies#two-groups). Only the players that have replied to this one
/// count. With further groups, the other side is the one that this player would join.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub struct LobbySplit {
    /// The number of players in the group of this one, including itself.
    pub players: usize,
    /// The number of players in the other group.
    pub other_players: usize,
}

/// What a player is doing. A game chooses its screen by it.
///
/// [`Status::problem`](hamok::operating::Status::problem) has the details for a log, with addresses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize)]
pub enum LobbyPhase {
    /// It looks for its lobby, or receives the data. Wait, or quit. See [`LobbyStatus::has_no_reply`].
    #[default]
    Joining,
    /// The lobby does not admit it. Quit.
    Refused(LobbyRefusal),
    /// It has the data, and the lobby has a leader.
    Playing,
    /// It has lost contact with the leader. Wait, or quit.
    Reconnecting,
    /// The lobby has [lost its majority](hamok::manual::lobbies#after-a-lost-majority). Wait for the missing players,
    /// or quit.
    Stranded {
        /// Whether the remaining players can also continue with [`recover`](crate::Handle::recover). Let them decide.
        can_recover: bool,
    },
    /// Another group continues the lobby. Show [its cost](LobbyStatus::recovery_cost), and call
    /// [`recover`](crate::Handle::recover) to join that group, or quit. While `status().ready` is true, the player can also play on, but its group admits no
    /// new players.
    ///
    /// Of two groups with leaders, exactly one has this phase. That is the former group if the players of at least half of its
    /// seats took part in the recovery, and otherwise the recovered one.
    Superseded,
    /// A recovery has ended the node of this handle. [`recover`](crate::Handle::recover) returns the handle of the next
    /// node, unless an earlier call has done so.
    Replaced,
    /// It has begun to leave. If that fails, it continues to play.
    Leaving,
    /// It has left, the lobby [has ended](LobbyStatus::has_ended), or the server has stopped. Wait for
    /// [`stopped`](crate::Handle::stopped).
    Over,
}

/// A short English text for the screen of a player.
impl fmt::Display for LobbyPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Joining | Self::Replaced => "joining",
            Self::Refused(LobbyRefusal::Full) => "the game is full",
            Self::Refused(LobbyRefusal::Closed) => "the match has begun",
            Self::Refused(LobbyRefusal::WrongVersion) => "all players need the latest game",
            Self::Refused(LobbyRefusal::WrongInvitation) => "ask for a new invitation",
            Self::Refused(LobbyRefusal::Removed) => "you were removed",
            Self::Playing => "playing",
            Self::Reconnecting => "reconnecting",
            Self::Stranded { can_recover: true } => "players are missing; wait, recover or quit",
            Self::Stranded { can_recover: false } => "players are missing; wait or quit",
            Self::Superseded => "the game continues without you; recover to join it, or quit",
            Self::Leaving => "leaving",
            Self::Refused(LobbyRefusal::Ended) | Self::Over => "the game is over",
        })
    }
}

/// Why a lobby does not admit a player.
///
/// [`Status::problem`](hamok::operating::Status::problem) names the cause and what to do. The problems `LobbyFull`, `LobbyClosed`,
/// `LobbyEnded`, `WrongVersion` and `Incompatible` end `ready` at once, and `retry` within a request timeout. Both then
/// fail with `Failure::Problem`. The node keeps asking, and joins if the lobby admits it later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub enum LobbyRefusal {
    /// All seats are taken.
    Full,
    /// It admits no new players.
    Closed,
    /// It has ended before the player has joined. Once its players have stopped, a new player only reports `Waiting`.
    Ended,
    /// It uses a later `schema_version` or format version than this game. A player with a later version is admitted.
    ///
    /// Or only one side uses hamok 0.1.6 or earlier. [That side](hamok::manual::lobbies#format-versions) needs an update.
    WrongVersion,
    /// The addresses of the invitation lead to other lobbies, or refuse its key, the certificate or the protocol. Or only
    /// one side uses TLS.
    ///
    /// A private address may lead to the computer of a stranger. So while another address of the invitation is silent,
    /// the problem is `Waiting`, and its text contains the refusal.
    WrongInvitation,
    /// Another player has removed this one. Its problem is `Removed`, and its `leave` frees its folder.
    Removed,
}

/// How a server has stopped. Returned by [`Handle::quit`](crate::Handle::quit) and
/// [`quit_now`](crate::Handle::quit_now).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quit {
    /// It has left, or its lobby has ended. Its folder is free for the next match.
    Left,
    /// The group has not confirmed that it has left. It keeps its data, so that it can return.
    Stopped,
}
