//! The players of a lobby that this one reaches through [trunks](super::trunks), and who has dialed whom.

use hamok::NodeId;
use hamok::internal::{SortedMap, SortedSet};
use serde::{Deserialize, Serialize};

/// It is empty outside a lobby.
#[derive(Debug, Default)]
pub(crate) struct Players {
    /// The processes that respond, including this one.
    present: SortedMap<u64, Presence>,
    /// Those of them with which this one has a trunk.
    pub(super) neighbours: SortedSet<u64>,
    /// The addresses at which other players have replied to the last survey without being present.
    pub(super) surveyed: SortedSet<String>,
    /// What remains of each player after it has become silent.
    known: SortedMap<NodeId, Known>,
    /// It rises with each change of who is present, or has dialed whom.
    pub(crate) version: u64,
}

/// How a process describes its place in the network. Further fields must follow at its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Presence {
    pub(super) process: u64,
    pub(super) id: NodeId,
    /// The first one is that of its card.
    pub(super) addresses: Vec<String>,
    /// The processes to which it has opened a trunk that responds.
    pub(super) dialed: SortedSet<u64>,
    /// The players that have opened such a trunk to it.
    pub(super) dialed_by: SortedSet<NodeId>,
    /// The players that it reaches only through a relay.
    pub(super) distant: SortedSet<NodeId>,
}

#[derive(Debug)]
struct Known {
    process: u64,
    addresses: Vec<String>,
    /// Where this player has last dialed that process. Its other addresses may belong to another home.
    reached_at: Option<String>,
    /// The same for an earlier process with the same addresses.
    formerly_at: Option<String>,
}

/// The most players that are remembered without being present or members.
const MAX_KNOWN: usize = 256;

impl Players {
    pub(crate) fn contains(&self, id: NodeId) -> bool {
        self.in_seat(id).next().is_some()
    }

    /// Whether one player has opened a connection to another one, and that connection responds.
    pub(super) fn has_dialed(&self, from: NodeId, to: NodeId) -> bool {
        self.dialed_by(from).any(|id| id == to)
    }

    /// Returns the players to which one has opened a connection that responds.
    pub(crate) fn dialed_by(&self, id: NodeId) -> impl Iterator<Item = NodeId> {
        let processes = self.in_seat(id).flat_map(|presence| &presence.dialed);
        processes.filter_map(|process| Some(self.get(*process)?.id))
    }

    /// Returns the players that `leader` reaches and this one does not, and that have not dialed `target`.
    pub(crate) fn hidden_without_way_to(
        &self,
        target: NodeId,
        leader: NodeId,
    ) -> impl Iterator<Item = NodeId> {
        let seen =
            self.in_seat(leader).flat_map(|leader| leader.distant.iter().chain(&leader.dialed_by));
        seen.copied().filter(move |id| {
            !self.contains(*id) && !self.in_seat(target).any(|target| target.dialed_by.contains(id))
        })
    }

    pub(super) fn present(&self) -> impl Iterator<Item = &Presence> {
        self.present.values()
    }

    pub(super) fn get(&self, process: u64) -> Option<&Presence> {
        self.present.get(&process)
    }

    /// Returns the processes with an id. There are two for a moment after a restart, or if a folder was copied.
    pub(super) fn in_seat(&self, id: NodeId) -> impl Iterator<Item = &Presence> {
        self.present().filter(move |presence| presence.id == id)
    }

    /// Returns all addresses of the player whose card has this one.
    pub(super) fn addresses<'a>(&'a self, id: NodeId, address: &'a str) -> Vec<&'a str> {
        match self.known_at(id, address) {
            Some(known) => known.addresses.iter().map(String::as_str).collect(),
            None => vec![address],
        }
    }

    /// Returns where this player has last dialed the one whose card has this address.
    pub(super) fn reached_at(&self, id: NodeId, address: &str) -> Option<&str> {
        self.known_at(id, address)?.reached_at.as_deref()
    }

    /// Returns where this player has dialed an earlier process of that one. It may be none of its addresses.
    pub(super) fn formerly_at(&self, id: NodeId, address: &str) -> Option<&str> {
        self.known_at(id, address)?.formerly_at.as_deref()
    }

    /// Whether a player is or was present.
    pub(super) fn has_met(&self, id: NodeId) -> bool {
        self.known.contains_key(&id)
    }

    /// Whether a refusal at the address of a node concerns that node. A router refuses connections, too, and a private
    /// address may lead to another computer in this home.
    pub(super) fn trusts_refusal(&self, id: NodeId) -> bool {
        !self.contains(id) && self.known.get(&id).is_none_or(|known| known.reached_at.is_some())
    }

    /// Replaces the processes that respond.
    pub(super) fn set_present(
        &mut self,
        present: SortedMap<u64, Presence>,
        is_member: impl Fn(NodeId) -> bool,
    ) {
        if self.known.len() > MAX_KNOWN {
            self.known.retain(|id, _| is_member(*id));
        }

        for Presence { process, id, addresses, .. } in present.values() {
            if self.known.get(id).is_none_or(|known| !present.contains_key(&known.process)) {
                let former = self.known.remove(id).filter(|former| former.addresses == *addresses);
                let known = Known {
                    process: *process,
                    addresses: addresses.clone(),
                    reached_at: None,
                    formerly_at: former.and_then(|former| former.reached_at.or(former.formerly_at)),
                };
                self.known.insert(*id, known);
            }
        }

        if present != self.present {
            self.present = present;
            self.version += 1;
        }
    }

    pub(super) fn on_reached(&mut self, presence: &Presence, address: &str) {
        if let Some(known) = self.known.get_mut(&presence.id)
            && known.process == presence.process
        {
            known.reached_at = Some(address.to_owned());
        }
    }

    fn known_at(&self, id: NodeId, address: &str) -> Option<&Known> {
        let known = self.known.get(&id)?;
        (known.addresses.first()? == address).then_some(known)
    }
}

impl Presence {
    /// Whether the two have a trunk.
    pub(super) fn is_next_to(&self, other: &Self) -> bool {
        self.dialed.contains(&other.process) || other.dialed.contains(&self.process)
    }
}
