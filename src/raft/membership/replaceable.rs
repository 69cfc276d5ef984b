//! The state for the rules in [`seats`](super::seats) and [`lobby`](super::lobby).

use crate::types::{LobbyPolicy, Peer, SortedMap, Ticks};

#[derive(Debug, Default)]
pub(crate) struct Seats {
    /// The replaceable members, and the silence after which each is removed without a successor.
    pub(super) replaceable: SortedMap<Peer, Ticks>,
    /// The time of the last change of the members.
    pub(super) changed_at: u64,
    /// `None` outside a lobby.
    pub(super) lobby: Option<LobbyPolicy>,
}

impl Seats {
    /// The npm package has no lobbies, and its size is limited. So its build lets the compiler omit their code.
    #[inline(always)]
    pub(super) fn lobby(&self) -> Option<&LobbyPolicy> {
        if cfg!(hamok_npm) { None } else { self.lobby.as_ref() }
    }
}
