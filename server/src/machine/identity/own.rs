//! The identity of this process, and the servers that have connected to it.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use hamok::{Configuration, NodeId, Peer};

use super::card::{Card, Condition, Profile};
use super::survey::Survey;

#[derive(Debug)]
pub(crate) struct Own {
    /// The seat. It is final once the process runs.
    pub(crate) id: NodeId,
    pub(crate) profile: Profile,
    /// The processes that have claimed this seat or address since this node last had a leader.
    pub(crate) claimants: Vec<Card>,
    /// What it sends in its replies.
    pub(crate) condition: Option<Condition>,
    /// The last survey that it has made as a member of a group.
    pub(crate) survey: Survey,
    /// The members that have not replied, and the first survey without them.
    pub(crate) missing_since: BTreeMap<Peer, Duration>,
    /// The addresses of the servers that have replied to that survey without being members, and for how
    /// long they have done so.
    pub(crate) outsiders: BTreeMap<String, Duration>,
    surveyed_at: Duration,
    /// When the node has started, or has last lost its leader.
    pub(crate) leaderless_since: Duration,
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
            condition: None,
            survey: Survey::default(),
            missing_since: BTreeMap::new(),
            outsiders: BTreeMap::new(),
            surveyed_at: Duration::ZERO,
            leaderless_since: Duration::ZERO,
            visitors: VecDeque::new(),
        }
    }

    pub(crate) fn record_survey(
        &mut self,
        me: &Card,
        survey: &Survey,
        members: &Configuration,
        now: Duration,
    ) {
        let related = || survey.cards().filter(|card| !card.is_foreign_to(me));

        let mut missing_since = BTreeMap::new();
        for peer in members.peers() {
            if !related().any(|card| card.is_of(peer)) {
                missing_since.insert(peer, self.missing_since.get(&peer).copied().unwrap_or(now));
            }
        }
        self.missing_since = missing_since;

        let mut outsiders = BTreeMap::new();
        for card in related() {
            if card.is_running() && !members.peers().any(|peer| card.is_of(peer)) {
                let before = self.outsiders.get(&card.address);
                let age = before.map_or(Duration::ZERO, |age| *age + (now - self.surveyed_at));
                outsiders.insert(card.address.clone(), age);
            }
        }
        self.outsiders = outsiders;

        self.survey = survey.clone();
        self.surveyed_at = now;
    }

    /// Records that a server has connected. Returns whether it is new, or has made progress towards
    /// a group.
    pub(crate) fn record_visit(&mut self, card: &Card, now: Duration) -> bool {
        let position = self.visitors.iter().position(|(other, _)| other.is_same_process(card));
        let before = position.and_then(|position| self.visitors.remove(position));
        self.visitors.push_front((card.clone(), now));
        self.visitors.truncate(MAX_VISITORS);
        let progress = |card: &Card| {
            card.profile
                .as_ref()
                .map(|profile| (profile.is_running, profile.group, profile.founders.clone()))
        };
        before.is_none_or(|(before, _)| progress(&before) != progress(card))
    }

    pub(crate) fn on_leader_changed(&mut self, has_leader: bool, now: Duration) {
        if has_leader || self.profile.has_leader {
            self.claimants.clear();
            self.profile.has_lost_majority = false;
            self.leaderless_since = now;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_visitors_and_claimants_are_kept() {
        let (mut own, mut plain) = (Own::new(NodeId::new(1), Profile::default()), Vec::new());
        for step in 0..400_u64 {
            let (address, now) = ((step * step % 199).to_string(), Duration::ZERO);
            let is_new = !plain.iter().take(MAX_VISITORS).any(|it| *it == address);
            plain.retain(|it| *it != address);
            plain.insert(0, address.clone());
            let card =
                Card { id: own.id, address, has_group: false, members: Vec::new(), profile: None };
            assert_eq!(own.record_visit(&card, now), is_new);
            own.record_claim(&card);
            let latest = plain.iter().take(MAX_VISITORS);
            assert!(own.visitors(now).map(|it| &it.address).eq(latest.clone()));
            assert!(own.claimants.iter().map(|it| &it.address).eq(latest));
        }
        assert!(plain.len() > MAX_VISITORS);
        assert_eq!(own.visitors(VISITOR_TIME).count(), 0);
    }
}
