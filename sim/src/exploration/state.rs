//! A state of the whole group, and what can happen in it.

use hamok::NodeId;

use super::bounds::Bounds;
use super::memories::MemoryId;
use super::nodes::{PacketId, StateId};

/// A state of the whole group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct State {
    /// The nodes, ordered by id.
    pub(super) nodes: Vec<StateId>,
    /// The packets in transit, ordered by link. Those on one link arrive in order.
    pub(super) network: Vec<InTransit>,
    /// Copies of packets, which can arrive at any time.
    pub(super) copies: Vec<InTransit>,
    /// What the checkers remember.
    pub(super) memory: MemoryId,
    /// What may still happen.
    pub(super) left: Bounds,
}

/// A packet in transit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct InTransit {
    pub(super) link: Link,
    pub(super) packet: PacketId,
}

/// The positions of a sender and a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Link {
    pub(super) from: u8,
    pub(super) to: u8,
}

/// What happens next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Action {
    pub(super) event: Event,
    /// Whether the disk of the node becomes slow. Its writes are then not durable until
    /// [`Event::Persist`].
    pub(super) slows_disk: bool,
}

/// An event at one node. Positions refer to the lists in [`State`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    /// A client sends a write.
    Request { node: u8 },
    /// The packet arrives.
    Deliver { position: u8 },
    /// The packet arrives, and a copy can arrive later.
    Repeat { position: u8 },
    /// The copy of a packet arrives.
    DeliverCopy { position: u8 },
    /// The packet is lost.
    Lose { position: u8 },
    /// Time passes on the node.
    TimeOut { node: u8 },
    /// All writes of the node become durable.
    Persist { node: u8 },
    /// The node restarts. The first `kept` of its unconfirmed writes are on disk.
    Crash { node: u8, kept: u8 },
}

impl State {
    pub(super) fn send(&mut self, packet: InTransit) {
        let position = self.network.partition_point(|other| other.link <= packet.link);
        self.network.insert(position, packet);
    }

    /// Returns the positions of the first packet on each link.
    pub(super) fn first_packets(&self) -> impl Iterator<Item = usize> {
        let is_first = |&at: &usize| at == 0 || self.network[at - 1].link != self.network[at].link;
        (0..self.network.len()).filter(is_first)
    }
}

/// Returns the id of the node at a position.
pub(super) fn id_of(node: u8) -> NodeId {
    NodeId::new(u64::from(node) + 1)
}
