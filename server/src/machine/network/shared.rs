//! The state that all connections of an endpoint use.

use std::time::Duration;

use hamok::NodeId;
use hamok::embedding::Envelope;
use hamok::internal::SortedSet;
use hamok::operating::Configuration;

use super::addresses::Addresses;
use super::features::PLAYER_FEATURES;
use super::players::Players;
use super::routes::Routes;
use super::sockets::{Sockets, tunnel_to};
use crate::address::{NO_ADDRESS, can_be_dialed};
use crate::machine::context::{Context, SLICE};
use crate::machine::identity::card::{Card, Profile, Progress, Release};
use crate::machine::identity::own::Own;

/// What the state machines of the network share.
pub(crate) struct Network {
    pub(crate) context: Context,
    pub(super) sockets: Sockets,
    pub(crate) own: Own,
    /// The address at which other servers reach this one.
    pub(crate) address: String,
    /// In a lobby: its other addresses, and those of the invitation with which it has started.
    pub(crate) further_addresses: Vec<String>,
    pub(crate) invited: Vec<String>,
    pub(crate) cluster: String,
    pub(crate) token_digest: Option<u32>,
    pub(crate) release: Option<Release>,
    /// The features that it sends as a player, and that it requires of other players. Only tests change them.
    pub(crate) player_features: u64,
    pub(crate) addresses: Addresses,
    pub(crate) players: Players,
    pub(crate) bypass: Bypass,
    pub(super) routes: Routes,
    /// Requests the next survey early.
    pub(crate) has_news: bool,
    /// The number of completed handshakes of other servers. After each, failed links try again early.
    pub(super) arrivals: u64,
}

/// What a server with [guests](crate::guest) does not use connections for. It is empty otherwise.
#[derive(Default)]
pub(crate) struct Bypass {
    /// The nodes that get their envelopes from the copies.
    pub(crate) local: SortedSet<NodeId>,
    /// Receives a copy of each envelope that is sent.
    pub(crate) copies: Option<Vec<Envelope>>,
    /// The addresses that regular surveys omit.
    pub(crate) unsurveyed: SortedSet<String>,
}

impl Network {
    pub(crate) fn new(address: String, cluster: String, random: [u8; 32]) -> Self {
        Self {
            context: Context::new(random),
            sockets: Sockets::default(),
            own: Own::new(NodeId::new(0), Profile::default()),
            address,
            further_addresses: Vec::new(),
            invited: Vec::new(),
            cluster,
            token_digest: None,
            release: None,
            player_features: PLAYER_FEATURES,
            addresses: Addresses::default(),
            players: Players::default(),
            bypass: Bypass::default(),
            routes: Routes::default(),
            has_news: false,
            arrivals: 0,
        }
    }

    /// Closes the connections that were dropped or have failed. Returns the time until the next step,
    /// which is at most `limit`.
    pub(crate) fn end_step(&mut self, limit: Duration) -> Duration {
        self.sockets.end_step(&mut self.context);

        let limit = if self.sockets.is_empty() { limit } else { limit.min(SLICE) };
        self.context.end_step(limit)
    }

    /// Returns how this server describes itself.
    pub(crate) fn card(&self) -> Card {
        let Self { addresses, own, .. } = self;
        let members = addresses.members().map(|(id, address)| (id, address.to_owned())).collect();
        let disks = addresses.members().filter_map(|(id, _)| Some((id, addresses.has_disk(id)?)));
        let contacts = own.visitors(self.context.now).map(|card| card.address.clone()).collect();
        let profile = Profile { contacts, disks: disks.collect(), ..own.profile.clone() };

        let address = self.address.clone();
        let has_group = profile.group.is_some();
        Card { id: own.id, address, has_group, members, profile }
    }

    /// Returns how this server describes itself in a reply.
    pub(crate) fn card_with(&self, progress: Progress) -> Card {
        let mut card = self.card();
        let profile = &mut card.profile;
        profile.progress = Some(progress);
        profile.condition.clone_from(&self.own.condition);
        profile.vacated = self.vacated();
        profile.token_digest = self.token_digest;
        profile.release.clone_from(&self.release);
        profile.history = self.own.history.clone().map(Box::new);
        card
    }

    pub(crate) fn on_members_changed(&mut self, members: &Configuration) {
        self.addresses.members_changed(members);

        // A new member sends messages only to the leader, but it has surveyed this server before it joined.
        // Clients need its address at once, since their server may be the next to leave.
        for peer in members.peers() {
            if let Some(card) = self.own.visitors(self.context.now).find(|card| card.is_of(peer))
                && card.is_running()
                && !card.is_foreign_to(&self.card())
            {
                self.addresses.learn_for_clients(card);
            }
        }
    }

    /// Returns the addresses for an invitation: those of this player, and then those of the members.
    pub(crate) fn addresses_of_lobby(&self) -> Vec<String> {
        let mut all: Vec<&str> = self.own_addresses().collect();
        for (id, address) in self.addresses.members() {
            all.extend(self.players.addresses(id, address));
        }
        // A guest that has not joined yet passes on its own invitation.
        if !all.iter().any(|address| can_be_dialed(address)) {
            all.extend(self.invited.iter().map(String::as_str));
        }

        let mut addresses: Vec<String> = Vec::new();
        for address in all {
            if can_be_dialed(address) && !addresses.iter().any(|known| known == address) {
                addresses.push(address.to_owned());
            }
        }
        addresses
    }

    pub(super) fn own_addresses(&self) -> impl Iterator<Item = &str> {
        [&self.address].into_iter().chain(&self.further_addresses).map(String::as_str)
    }

    /// Lets failed links try again, and a player without a leader survey again.
    pub(super) fn on_player_appeared(&mut self) {
        self.arrivals += 1;
        self.addresses.has_changed = true;
        self.has_news |= !self.own.profile.has_leader;
    }

    /// Returns what to dial in order to reach a node: a tunnel if a trunk leads there, or else its address.
    pub(super) fn way_to(&self, id: NodeId) -> Option<String> {
        let accepted = self.addresses.process(id);
        match self.players.in_seat(id).max_by_key(|other| Some(other.process) == accepted) {
            Some(other) => Some(tunnel_to(other.process)),
            None => self.direct_way_to(id).map(str::to_owned),
        }
    }

    /// Returns the address of a node that is most likely to lead to it.
    fn direct_way_to(&self, id: NodeId) -> Option<&str> {
        let address = self.addresses.get(id)?;
        if let Some(reached) = self.players.reached_at(id, address) {
            return Some(reached);
        }

        // Any other address of a player may be that of another home.
        Some(if self.misses_trunk(id) { NO_ADDRESS } else { address })
    }

    /// Whether a node is a player that this one has met, and no trunk leads to it now.
    pub(super) fn misses_trunk(&self, id: NodeId) -> bool {
        let has_met = self.addresses.process(id).is_some() || self.players.has_met(id);
        has_met && self.own.profile.is_in_lobby() && !self.players.contains(id)
    }

    /// Returns what to dial in order to reach another process that may run in the seat of this one.
    pub(super) fn way_to_other_holder(&self, card: &Card) -> Option<String> {
        let address = self.addresses.other_holder(card)?;
        match self.players.in_seat(card.id).find(|other| other.process != card.process()) {
            Some(other) => Some(tunnel_to(other.process)),
            None => Some(address),
        }
    }

    /// Whether a trunk leads to a node without a third player.
    pub(super) fn is_next_to(&self, id: NodeId) -> bool {
        self.players.in_seat(id).count() == 1
            && self
                .players
                .in_seat(id)
                .all(|other| self.players.neighbours.contains(&other.process))
    }

    /// See [`Profile::vacated`].
    fn vacated(&self) -> Vec<NodeId> {
        let mut vacated = Vec::new();
        if self.own.profile.is_in_lobby() {
            for (id, address) in self.addresses.members() {
                let was_there = self.players.reached_at(id, address) == Some(address);
                if was_there && !self.players.contains(id) {
                    vacated.push(id);
                }
            }
        }
        vacated
    }
}
