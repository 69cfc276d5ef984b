//! The replies to one round of questions to the seeds and the members.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hamok::NodeId;

use super::card::Card;

#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    pub(crate) seeds: Vec<String>,
    /// The number of targets to which each address was resolved.
    pub(crate) targets: BTreeMap<String, usize>,
    /// The other processes that replied, and the addresses at which each did.
    pub(crate) replies: Vec<(Card, BTreeSet<String>)>,
    /// The duration of the handshake with each server that replied.
    pub(crate) round_trips: BTreeMap<NodeId, Duration>,
    /// The addresses at which this process replied.
    pub(crate) own: BTreeSet<String>,
    pub(crate) failures: BTreeMap<String, (Reason, String)>,
    /// The servers that have recently connected to this one.
    pub(crate) visitors: Vec<Card>,
}

/// Why there is no reply from an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    /// No process listens there.
    Closed,
    Unreachable,
    OtherCluster,
    /// It uses another protocol or other certificates.
    Incompatible,
}

impl Survey {
    pub(crate) fn record(&mut self, address: String, card: Card) {
        if let Some((_, addresses)) =
            self.replies.iter_mut().find(|(other, _)| other.is_same_process(&card))
        {
            addresses.insert(address);
            return;
        }

        self.replies.push((card, BTreeSet::from([address])));
        // Messages must not depend on who replies first.
        self.replies.sort_by(|(one, _), (other, _)| one.address.cmp(&other.address));
    }

    pub(crate) fn cards(&self) -> impl Iterator<Item = &Card> + Clone {
        self.replies.iter().map(|(card, _)| card)
    }

    /// Returns the other processes that replied at an address.
    pub(crate) fn at<'a>(&'a self, address: &'a str) -> impl Iterator<Item = &'a Card> {
        self.replies.iter().filter(move |(_, at)| at.contains(address)).map(|(card, _)| card)
    }

    /// Returns the seeds, except for the address of this server.
    pub(crate) fn other_seeds<'a>(&'a self, me: &'a Card) -> impl Iterator<Item = &'a str> {
        self.seeds.iter().map(String::as_str).filter(|seed| *seed != me.address)
    }

    /// Returns the processes to which the seeds lead.
    pub(crate) fn at_seeds<'a>(&'a self, me: &'a Card) -> impl Iterator<Item = &'a Card> {
        self.other_seeds(me).flat_map(|seed| self.at(seed))
    }

    /// Returns the processes to which the seeds lead, and the others [of this deployment](Card::is_deployed_with).
    pub(crate) fn deployment<'a>(&'a self, me: &'a Card) -> impl Iterator<Item = &'a Card> {
        self.at_seeds(me).chain(self.cards().filter(|card| card.is_deployed_with(me)))
    }

    /// Returns the visitors of this deployment that may still run, although they have not replied.
    pub(crate) fn unreached<'a>(&'a self, me: &'a Card) -> impl Iterator<Item = &'a Card> {
        let is_silent =
            |at: &str| self.count_at(at) == 0 && self.reason(at) != Some(Reason::Closed);
        self.visitors
            .iter()
            .filter(move |card| card.is_deployed_with(me) && is_silent(&card.address))
    }

    /// Returns how many processes replied at an address, including this one.
    pub(crate) fn count_at(&self, address: &str) -> usize {
        self.at(address).count() + usize::from(self.own.contains(address))
    }

    pub(crate) fn silent_seeds<'a>(&'a self, me: &'a Card) -> impl Iterator<Item = &'a str> {
        self.other_seeds(me).filter(|seed| self.count_at(seed) == 0)
    }

    pub(crate) fn reason(&self, address: &str) -> Option<Reason> {
        self.failures.get(address).map(|(reason, _)| *reason)
    }
}
