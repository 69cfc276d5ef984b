//! What a player can read about its lobby.

use hamok::NodeId;
use serde::Serialize;

/// The state of a lobby, as one player sees it. Returned by [`Handle::lobby_status`](crate::Handle::lobby_status).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LobbyStatus {
    /// Who can take over if this player leaves: the other voters that all remaining players have connected to.
    /// Only players that respond count.
    pub successors: Vec<NodeId>,
    /// Whether the lobby refuses new players.
    pub is_closed: bool,
    /// The limit of its [seats](hamok::manual::lobbies#seats).
    pub max_players: Option<usize>,
    /// Whether the lobby has ended. The server then stops by itself.
    pub has_ended: bool,
}

/// How a server has stopped. Returned by [`Handle::quit`](crate::Handle::quit).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quit {
    /// It has left, or its lobby has ended. Its folder is free for the next match.
    Left,
    /// The group has not confirmed that it has left. It keeps its data, so that it can return.
    Stopped,
}
