//! What the program can read of a server between two steps.

use hamok::NodeId;
use hamok::clients::GatewayStatus;
use hamok::operating::Status;

use super::finding::Finding;
use super::health::{Facts, Queues};
use super::lifecycle::Lifecycle;
use super::members::MemberReport;
use super::player_driver::PlayerDriver;
use super::running::{Running, member_reports};
use super::slot::Slot;
use crate::address::NO_ADDRESS;
use crate::lobby::{Invitation, Ticket};

impl<S: Slot> Lifecycle<S> {
    /// Returns the status of the node, with the problem that the last survey has found.
    pub(crate) fn status(&self) -> Option<Status> {
        Some(self.running.as_ref()?.status(&self.slot))
    }

    pub(crate) fn lobby(&self) -> Option<&PlayerDriver> {
        self.running.as_ref()?.lobby.as_ref()
    }

    pub(crate) fn ticket(&self) -> Option<Ticket> {
        Some(Ticket { lobby: self.settings.lobby?.name, player: self.running.as_ref()?.config.id })
    }

    pub(crate) fn clients(&self) -> Option<GatewayStatus> {
        self.running.as_ref()?.stepper.as_ref()?.clients()
    }

    pub(crate) fn address_of(&self, id: NodeId) -> Option<&str> {
        let network = &self.endpoint.network;
        let address =
            if id == network.own.id { &network.address } else { network.addresses.get(id)? };
        (address != NO_ADDRESS).then_some(address)
    }

    /// Returns an invitation, if this server is in a lobby.
    pub(crate) fn invitation(&self) -> Option<Invitation> {
        let lobby = self.settings.lobby?;
        Some(lobby.invitation(
            self.endpoint.network.addresses_of_lobby(),
            self.settings.lobby_key.clone(),
        ))
    }

    /// Returns the state of the members at the last regular survey.
    pub(crate) fn members(&self) -> Vec<MemberReport> {
        if self.running.is_none() {
            return Vec::new();
        }
        let network = &self.endpoint.network;
        member_reports(&self.slot, network, &self.storage, network.own.survey.cards())
    }

    pub(crate) fn findings(&self, members: &[MemberReport]) -> Vec<Finding> {
        let Some(running) = &self.running else { return Vec::new() };
        self.checks.findings(&self.facts(running), members, &self.endpoint.network)
    }

    pub(super) fn facts(&self, running: &Running) -> Facts {
        let status = running.status(&self.slot);
        let mut facts = Facts::new(status, &self.endpoint.network, &self.settings, &running.config);
        facts.queues = Queues::of(&self.slot.node());
        facts
    }
}
