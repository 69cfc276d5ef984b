//! The state for the rules in [`seats`](super::seats) and [`lobby`](super::lobby).

use super::lobby_version::Demand;
use crate::types::{LobbyPolicy, Peer, SortedMap, Ticks};

#[derive(Debug, Default)]
pub(crate) struct Seats {
    /// The replaceable members, and the silence after which each is removed without a successor.
    pub(super) replaceable: SortedMap<Peer, Ticks>,
    /// The time of the last change of the members.
    pub(super) changed_at: u64,
    /// `None` outside a lobby.
    pub(super) lobby: Option<LobbyPolicy>,
    /// The latest demand of this player for a format version.
    pub(super) demand: Option<Demand>,
}
