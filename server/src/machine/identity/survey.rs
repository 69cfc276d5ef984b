//! The replies to one round of questions to the seeds and the members.

use std::time::Duration;

use hamok::NodeId;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{Problem, ProblemKind};

use super::card::Card;

#[derive(Clone, Debug, Default)]
pub(crate) struct Survey {
    pub(crate) seeds: Vec<String>,
    /// The number of targets to which each address was resolved.
    pub(crate) targets: SortedMap<String, usize>,
    pub(crate) replies: Vec<Reply>,
    /// The duration of the handshake with each server that replied.
    pub(crate) round_trips: SortedMap<NodeId, Duration>,
    /// The addresses at which this process replied.
    pub(crate) own: SortedSet<String>,
    pub(crate) failures: SortedMap<String, Failure>,
    /// The servers that have recently connected to this one.
    pub(crate) visitors: Vec<Card>,
    /// In a lobby: the members at whose place this player now reaches one that has no group.
    pub(crate) displaced: SortedSet<NodeId>,
}

/// Another process that has replied.
#[derive(Clone, Debug)]
pub(crate) struct Reply {
    pub(crate) card: Card,
    /// The addresses at which it has replied.
    pub(crate) at: SortedSet<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) reason: Reason,
    pub(crate) text: String,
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
    /// It runs a release with which this one forms no group.
    OldRelease,
}

impl Survey {
    pub(crate) fn record(&mut self, address: String, card: Card) {
        if let Some(reply) = self.replies.iter_mut().find(|reply| reply.card.is_same_process(&card))
        {
            reply.at.insert(address);
            return;
        }

        self.replies.push(Reply { card, at: SortedSet::from([address]) });
        // Messages must not depend on who replies first.
        self.replies.sort_by(|one, other| one.card.address.cmp(&other.card.address));
    }

    pub(crate) fn cards(&self) -> impl Iterator<Item = &Card> + Clone {
        self.replies.iter().map(|reply| &reply.card)
    }

    /// Returns the other processes that replied at an address.
    pub(crate) fn at<'a>(&'a self, address: &'a str) -> impl Iterator<Item = &'a Card> {
        self.replies.iter().filter(move |reply| reply.at.contains(address)).map(|reply| &reply.card)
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
        let deployed = self.visitors.iter().filter(|card| card.is_deployed_with(me));
        deployed.filter(|card| self.is_silent_at(&card.address))
    }

    /// Whether no process has replied at an address, and its host has not refused the connection.
    pub(crate) fn is_silent_at(&self, address: &str) -> bool {
        self.count_at(address) == 0 && self.reason(address) != Some(Reason::Closed)
    }

    /// Returns how many processes replied at an address, including this one.
    pub(crate) fn count_at(&self, address: &str) -> usize {
        self.at(address).count() + usize::from(self.own.contains(address))
    }

    pub(crate) fn silent_seeds<'a>(&'a self, me: &'a Card) -> impl Iterator<Item = &'a str> {
        self.other_seeds(me).filter(|seed| self.count_at(seed) == 0)
    }

    pub(crate) fn reason(&self, address: &str) -> Option<Reason> {
        self.failures.get(address).map(|failure| failure.reason)
    }

    /// Returns a problem that names the first address with a release that is too old.
    pub(crate) fn old_release(&self) -> Option<Problem> {
        let (address, failure) =
            self.failures.iter().find(|(_, failure)| failure.reason == Reason::OldRelease)?;
        let text = format!("cannot form a group with {address}: {}", failure.text);
        Some(Problem::new(ProblemKind::WrongVersion, text))
    }
}

impl Reason {
    /// Whether a process has replied, and one side does not accept the other.
    pub(crate) fn is_refusal(self) -> bool {
        matches!(self, Self::OtherCluster | Self::Incompatible | Self::OldRelease)
    }
}
