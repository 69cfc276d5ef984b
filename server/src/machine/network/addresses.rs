//! Where the other nodes are.

use std::mem;

use hamok::NodeId;
use hamok::internal::SortedMap;
use hamok::operating::Configuration;

use crate::address::{MAX_ADDRESS_BYTES, NO_ADDRESS};
use crate::machine::identity::card::Card;
use crate::machine::identity::own::Own;

/// The addresses of nodes, from handshakes and from the group's configuration.
#[derive(Debug, Default)]
pub(crate) struct Addresses {
    known: SortedMap<NodeId, String>,
    /// The members, and the addresses that they have published in the latest configuration.
    members: SortedMap<NodeId, Option<String>>,
    /// The process that was last accepted in each seat.
    processes: SortedMap<NodeId, u64>,
    /// Whether each node has a disk.
    disks: SortedMap<NodeId, bool>,
    /// What each node advertises to clients, from its own handshake.
    for_clients: SortedMap<NodeId, Option<String>>,
    /// Whether the list for clients may have changed since it was last taken.
    has_news_for_clients: bool,
    /// Whether the members or an address may have changed since they were last published.
    pub(crate) has_changed: bool,
}

/// The most addresses that are kept of nodes that are not members.
const MAX_STRANGERS: usize = 256;

impl Addresses {
    pub(crate) fn get(&self, id: NodeId) -> Option<&str> {
        self.known.get(&id).map(String::as_str)
    }

    /// Accepts a process in its seat, and records what it reports about other members.
    pub(crate) fn learn(&mut self, card: &Card) {
        self.set(card.id, card.address.clone());
        self.processes.insert(card.id, card.process());
        self.learn_for_clients(card);
        for (id, address) in &card.members {
            self.add(*id, address.clone());
        }

        let profile = &card.profile;
        self.disks.insert(card.id, profile.has_disk);
        for (id, has_disk) in &profile.disks {
            if self.known.contains_key(id) {
                self.disks.entry(*id).or_insert(*has_disk);
            }
        }
    }

    /// Records what a process advertises to clients, or that it advertises nothing.
    pub(crate) fn learn_for_clients(&mut self, card: &Card) {
        self.for_clients.insert(card.id, card.profile.client_address.clone());
        self.has_news_for_clients = true;
    }

    /// Returns the sorted addresses of the members for clients, if they may have changed since the last call.
    pub(crate) fn take_for_clients(&mut self, own: &Own) -> Option<Vec<String>> {
        if !mem::take(&mut self.has_news_for_clients) {
            return None;
        }

        let mut addresses = Vec::new();
        for id in self.members.keys() {
            if *id == own.id {
                addresses.extend(own.profile.client_address.clone());
            } else if let Some(Some(address)) = self.for_clients.get(id) {
                addresses.push(address.clone());
            }
        }

        // Servers behind a load balancer have the same address.
        addresses.sort_unstable();
        addresses.dedup();
        Some(addresses)
    }

    /// Returns the address at which another process may run in the seat of this one.
    pub(super) fn other_holder(&self, card: &Card) -> Option<String> {
        let address = self.known.get(&card.id)?;
        let is_other_process =
            self.processes.get(&card.id).is_some_and(|process| *process != card.process());

        (is_other_process || *address != card.address).then(|| address.clone())
    }

    /// Returns the process that was last accepted in a seat.
    pub(super) fn process(&self, id: NodeId) -> Option<u64> {
        self.processes.get(&id).copied()
    }

    pub(super) fn is_member(&self, id: NodeId) -> bool {
        self.members.contains_key(&id)
    }

    pub(crate) fn has_disk(&self, id: NodeId) -> Option<bool> {
        self.disks.get(&id).copied()
    }

    /// Whether another member has the address of this one.
    pub(crate) fn is_displaced(&self, id: NodeId) -> bool {
        if self.get(id) == Some(NO_ADDRESS) {
            return false;
        }
        self.members().any(|(other, address)| other != id && Some(address) == self.get(id))
    }

    /// Records the address that a node has sent itself. It is newer than any other.
    fn set(&mut self, id: NodeId, address: String) {
        self.has_changed = true;
        self.known.insert(id, address);

        if self.known.len() > self.members.len() + MAX_STRANGERS {
            let is_kept = |other: &NodeId| *other == id || self.members.contains_key(other);
            self.known.retain(|id, _| is_kept(id));
            self.processes.retain(|id, _| is_kept(id));
            self.disks.retain(|id, _| is_kept(id));
            self.for_clients.retain(|id, _| is_kept(id));
        }
        debug_assert!(self.known.contains_key(&id), "the latest address is kept");
    }

    /// Records the address of a node that another node has sent, unless there is one.
    fn add(&mut self, id: NodeId, address: String) {
        if !self.known.contains_key(&id) {
            self.set(id, address);
        }
    }

    /// Records the addresses that members have published since the last call. Those that were
    /// published before may be older than what a handshake contained.
    pub(crate) fn members_changed(&mut self, configuration: &Configuration) {
        let members: SortedMap<NodeId, Option<String>> = configuration
            .members()
            .map(|(peer, member)| (peer.id, address(&member.metadata)))
            .collect();

        for (id, address) in &members {
            if let Some(address) = address
                && self.members.get(id).and_then(Option::as_ref) != Some(address)
            {
                self.known.insert(*id, address.clone());
            }
        }

        self.members = members;
        self.has_news_for_clients = true;
        self.has_changed = true;
    }

    /// Returns the members whose addresses are known.
    pub(crate) fn members(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.members.keys().filter_map(|id| Some((*id, self.get(*id)?)))
    }
}

/// Returns the address in the metadata of a member.
fn address(metadata: &[u8]) -> Option<String> {
    if !(1..=MAX_ADDRESS_BYTES).contains(&metadata.len()) {
        return None;
    }
    String::from_utf8(metadata.to_vec()).ok()
}

#[cfg(test)]
mod tests {
    use hamok::embedding::{Bootstrap, Incarnation, Input};
    use hamok::{Config, Node, Ticks};

    use super::*;
    use crate::machine::testing::{card, id};

    /// Returns the configuration of a group of one, with this metadata.
    fn configuration(metadata: &str) -> std::sync::Arc<Configuration> {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.metadata = metadata.as_bytes().into();
        let mut node = Node::new(config).expect("a valid configuration");
        let _ = node.step(Input::Tick(Ticks::new(1)));
        node.status().configuration
    }

    #[test]
    fn the_latest_source_of_an_address_is_used() {
        let member = NodeId::new(1);
        let mut addresses = Addresses::default();
        addresses.members_changed(&configuration("old:1"));
        assert_eq!(addresses.get(member), Some("old:1"));
        // The node has restarted. The group does not know its new address yet.
        addresses.set(member, "new:1".to_owned());
        addresses.members_changed(&configuration("old:1"));
        addresses.add(member, "old:1".to_owned());
        assert_eq!(addresses.get(member), Some("new:1"));
        addresses.members_changed(&configuration("newer:1"));
        assert_eq!(addresses.get(member), Some("newer:1"));
    }

    #[test]
    fn members_without_a_published_address_are_known_from_handshakes() {
        let member = NodeId::new(1);
        let mut addresses = Addresses::default();
        addresses.members_changed(&configuration(""));
        assert_eq!(addresses.members().count(), 0);
        addresses.set(member, "a:1".to_owned());
        assert_eq!(addresses.members().collect::<Vec<_>>(), [(member, "a:1")]);
        // Strangers are limited, and members are kept.
        for stranger in 2..2000 {
            addresses.set(NodeId::new(stranger), "b:1".to_owned());
        }
        assert_eq!(addresses.get(member), Some("a:1"));
        assert!(addresses.known.len() <= MAX_STRANGERS + 1);
    }

    #[test]
    fn a_card_adds_what_is_unknown_about_the_other_members() {
        let mut addresses = Addresses::default();
        addresses.members_changed(&configuration("b"));
        addresses.learn(&card("b disk"));
        addresses.learn(&card("c members=abd diskless=bde"));

        let disks = ['b', 'c', 'd', 'e'].map(|node| addresses.has_disk(id(node)));
        assert_eq!(disks, [Some(true), Some(false), Some(false), None]);
        assert_eq!(
            ['a', 'b', 'c'].map(|node| addresses.is_displaced(id(node))),
            [false, true, false]
        );
        for (visitor, holder) in [
            ("b", None),
            ("b process=9", Some("b")),
            ("d", None),
            ("d address=x", Some("d")),
            ("e", None),
        ] {
            assert_eq!(addresses.other_holder(&card(visitor)).as_deref(), holder, "{visitor}");
        }
    }

    #[test]
    fn the_stranger_above_the_limit_replaces_all_others() {
        let mut addresses = Addresses::default();
        addresses.members_changed(&configuration("a"));
        for strangers in 1..=MAX_STRANGERS + 1 {
            addresses.learn(&Card { id: NodeId::new(1 + strangers as u64), ..card("b") });

            let kept = if strangers > MAX_STRANGERS { 1 } else { strangers };
            assert_eq!(
                [addresses.known.len() - 1, addresses.processes.len(), addresses.disks.len()],
                [kept; 3]
            );
        }
    }
}
