//! The state that all connections of an endpoint use.

use std::collections::BTreeSet;
use std::time::Duration;

use hamok::{Configuration, Envelope, NodeId};

use super::addresses::Addresses;
use super::routes::Routes;
use super::sockets::Sockets;
use crate::machine::context::{Context, SLICE};
use crate::machine::identity::card::{Card, Profile, Progress};
use crate::machine::identity::own::Own;

/// What the state machines of the network share.
pub(crate) struct Network {
    pub(crate) context: Context,
    pub(super) sockets: Sockets,
    pub(crate) own: Own,
    /// The address at which other servers reach this one.
    pub(crate) address: String,
    pub(crate) cluster: String,
    pub(crate) addresses: Addresses,
    pub(crate) bypass: Bypass,
    pub(super) routes: Routes,
    /// Requests the next survey early.
    pub(crate) has_news: bool,
    /// The number of completed handshakes of other servers. After each, failed links try again early.
    pub(super) arrivals: u64,
    /// When a connection without a stream was last opened, so that an outage may have ended.
    pub(super) reconnected_at: Duration,
}

/// What a server with [guests](crate::guest) does not use connections for. It is empty otherwise.
#[derive(Default)]
pub(crate) struct Bypass {
    /// The nodes that get their envelopes from the copies.
    pub(crate) local: BTreeSet<NodeId>,
    /// Receives a copy of each envelope that is sent.
    pub(crate) copies: Option<Vec<Envelope>>,
    /// The addresses that regular surveys omit.
    pub(crate) unsurveyed: BTreeSet<String>,
}

impl Network {
    pub(crate) fn new(address: String, cluster: String, random: [u8; 32]) -> Self {
        Self {
            context: Context::new(random),
            sockets: Sockets::default(),
            own: Own::new(NodeId::new(0), Profile::default()),
            address,
            cluster,
            addresses: Addresses::default(),
            bypass: Bypass::default(),
            routes: Routes::default(),
            has_news: false,
            arrivals: 0,
            reconnected_at: Duration::ZERO,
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
        Card { id: own.id, address, has_group, members, profile: Some(profile) }
    }

    /// Returns how this server describes itself in a reply.
    pub(crate) fn card_with(&self, progress: Progress) -> Card {
        let mut card = self.card();
        if let Some(profile) = &mut card.profile {
            profile.progress = Some(progress);
            profile.condition.clone_from(&self.own.condition);
        }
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

    pub(super) fn address_of(&self, id: NodeId) -> String {
        self.addresses.get(id).unwrap_or_default().to_owned()
    }
}
