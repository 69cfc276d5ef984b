//! Who can reach whom, according to the routers and the outages.

use super::evening::{Evening, Present};
use crate::deployments::homes::Route;

/// Which connections count. The two differ, since a player may have learned more addresses than it needs.
#[derive(Clone, Copy)]
pub(super) enum Bound {
    Certain,
    Possible,
}

impl Evening<'_> {
    /// Returns whether any address of a player leads to it from another one.
    pub(super) fn can_dial(&self, from: usize, to: usize) -> bool {
        self.leads_to(from, &self.players[to].resident.addresses, to)
    }

    pub(super) fn can_dial_each_other(&self, one: usize, other: usize) -> bool {
        self.can_dial(one, other) && self.can_dial(other, one)
    }

    /// Returns whether a player may have dialed another one. The private address of a third player can lead there.
    pub(super) fn may_dial(&self, from: usize, to: usize) -> bool {
        let listens = !self.players[to].resident.addresses.is_empty();
        listens && self.players.iter().any(|any| self.leads_to(from, &any.resident.addresses, to))
    }

    /// Returns the players that this one reaches directly or through one relay, and itself.
    pub(super) fn reached_by(&self, player: &Present, bound: Bound) -> Vec<&Present> {
        let are_neighbours = |one: &Present, other: &Present| match bound {
            _ if one.n == other.n => true,
            Bound::Certain => self.has_way(one, other) || self.has_way(other, one),
            Bound::Possible => self.may_dial(one.n, other.n) || self.may_dial(other.n, one.n),
        };

        let mut neighbours = Vec::from_iter(&self.present);
        neighbours.retain(|other| are_neighbours(player, other));

        let mut reached = Vec::from_iter(&self.present);
        reached.retain(|other| neighbours.iter().any(|relay| are_neighbours(relay, other)));
        reached
    }

    /// Returns the players whose packets may arrive at this one now, despite the outages.
    pub(super) fn heard_by(&self, player: &Present) -> Vec<&Present> {
        let arrives = |from: &Present, to: &Present| {
            let [from, to] = [from, to].map(|it| self.players[it.n].resident.host);
            self.world.network.outage_between(from, to).is_none()
        };

        let mut heard = self.reached_by(player, Bound::Possible);
        heard.retain(|other| {
            self.present.iter().any(|relay| arrives(other, relay) && arrives(relay, player))
        });
        heard
    }

    /// Returns whether a player reaches a majority of its voters.
    pub(super) fn reaches_majority(&self, player: &Present, bound: Bound) -> bool {
        self.has_majority_among(player, bound, |_| true)
    }

    /// Returns whether a player certainly reaches a majority, without the voters that cannot help. Such a voter has a
    /// longer log, so it votes for no other, and it reaches no majority of the voters in that log.
    pub(super) fn reaches_usable_majority(&self, player: &Present) -> bool {
        let can_help = |other: &Present| {
            other.log_end() <= player.log_end() || self.reaches_majority(other, Bound::Possible)
        };
        self.has_majority_among(player, Bound::Certain, can_help)
    }

    fn has_majority_among(
        &self,
        player: &Present,
        bound: Bound,
        counts: impl Fn(&Present) -> bool,
    ) -> bool {
        let mut reached = self.reached_by(player, bound);
        reached.retain(|other| other.status.group == player.status.group && counts(other));

        let voters = &player.status.configuration;
        !voters.is_empty()
            && voters.is_quorum(|peer| reached.iter().any(|other| other.peer() == peer))
    }

    /// Returns whether a player has a working address of another one, and a reason to dial it.
    fn has_way(&self, from: &Present, to: &Present) -> bool {
        let Some(run) = &self.players[from.n].run else { return false };
        let is_member = from.status.configuration.contains(to.peer());
        if !is_member && from.status.leader.is_some() {
            return false;
        }

        // The rule about invitations checks that it learns the addresses of the members.
        let current = if is_member { self.world.node(from.pid).invitation() } else { None };
        let mut addresses = self.players[to.n].resident.addresses.clone();
        addresses.retain(|address| {
            run.start
                .invitation
                .iter()
                .chain(&current)
                .any(|known| known.addresses().contains(address))
        });
        self.leads_to(from.n, &addresses, to.n)
    }

    fn leads_to(&self, from: usize, addresses: &[String], to: usize) -> bool {
        let origin = self.players[from].resident.host;
        let target = Some(Route::Host(self.players[to].resident.host));
        addresses.iter().any(|address| self.world.network.homes.route(origin, address) == target)
    }
}
