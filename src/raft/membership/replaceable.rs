//! The state for the rules in [`seats`](super::seats).

use crate::types::{Peer, SortedMap, Ticks};

#[derive(Debug, Default)]
pub(crate) struct Seats {
    /// The replaceable members, and the silence after which each is removed without a successor.
    pub(super) replaceable: SortedMap<Peer, Ticks>,
    /// The time of the last change of the members.
    pub(super) changed_at: u64,
}
