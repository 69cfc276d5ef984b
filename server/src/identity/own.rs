//! The identity of this process, and the servers that have connected to it.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use hamok::{Configuration, NodeId, Peer};

use super::card::{Card, Profile};

#[derive(Debug)]
pub(crate) struct Own {
    /// The seat. It is final once the process runs.
    pub(crate) id: NodeId,
    pub(crate) profile: Profile,
    /// The processes that have claimed this seat or address since this node last had a leader.
    pub(crate) claimants: Vec<Card>,
    /// The replies to the last survey.
    pub(crate) surveyed: Vec<Card>,
    /// The members that have not replied, and the first survey without them.
    pub(crate) missing_since: BTreeMap<Peer, Duration>,
    /// Servers that no seed may lead to, and when they last connected. The latest is first.
    visitors: VecDeque<(Card, Duration)>,
}

const MAX_VISITORS: usize = 64;
/// It exceeds the time between two surveys of a server.
const VISITOR_TIME: Duration = Duration::from_secs(8);

impl Own {
    pub(crate) fn new(id: NodeId, profile: Profile) -> Self {
        Self {
            id,
            profile,
            claimants: Vec::new(),
            surveyed: Vec::new(),
            missing_since: BTreeMap::new(),
            visitors: VecDeque::new(),
        }
    }

    pub(crate) fn record_survey(
        &mut self,
        cards: Vec<Card>,
        members: &Configuration,
        now: Duration,
    ) {
        let missing = members.peers().filter(|peer| !cards.iter().any(|card| card.is_of(*peer)));
        let since = |peer| self.missing_since.get(&peer).copied().unwrap_or(now);
        self.missing_since = missing.map(|peer| (peer, since(peer))).collect();
        self.surveyed = cards;
    }

    /// Records that a server has connected. Returns whether it is new, or has made progress towards
    /// a group.
    pub(crate) fn record_visit(&mut self, card: &Card, now: Duration) -> bool {
        let position = self.visitors.iter().position(|(other, _)| other.is_same_process(card));
        let before = position.and_then(|position| self.visitors.remove(position));
        self.visitors.push_front((card.clone(), now));
        self.visitors.truncate(MAX_VISITORS);
        let progress = |card: &Card| {
            card.profile.as_ref().map(|it| (it.is_running, it.group, it.founders.clone()))
        };
        before.is_none_or(|(before, _)| progress(&before) != progress(card))
    }

    pub(crate) fn on_leader_changed(&mut self, has_leader: bool) {
        if has_leader || self.profile.has_leader {
            self.claimants.clear();
            self.profile.has_lost_majority = false;
        }
        self.profile.has_leader = has_leader;
    }

    pub(crate) fn record_claim(&mut self, card: &Card) {
        self.claimants.retain(|other| other.address != card.address);
        self.claimants.insert(0, card.clone());
        self.claimants.truncate(MAX_VISITORS);
    }

    /// Returns the servers that have recently connected.
    pub(crate) fn visitors(&self, now: Duration) -> impl Iterator<Item = &Card> {
        let recent = self.visitors.iter().take_while(move |(_, at)| now - *at < VISITOR_TIME);
        recent.map(|(card, _)| card)
    }
}
