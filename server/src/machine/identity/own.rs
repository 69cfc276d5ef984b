//! The identity of this process, and the servers that have connected to it.

use std::collections::VecDeque;
use std::time::Duration;

use hamok::NodeId;
use hamok::embedding::Peer;
use hamok::internal::SortedMap;
use hamok::operating::Configuration;

use super::card::{Card, Condition, Profile};
use super::history::History;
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
    /// Its match, if it is a player with a group. It sends that in its replies, too.
    pub(crate) history: Option<History>,
    /// The last survey that it has made as a member of a group.
    pub(crate) survey: Survey,
    /// The members that have not replied, and the first survey without them.
    pub(crate) missing_since: SortedMap<Peer, Duration>,
    /// The addresses of the servers that have replied to that survey without being members, and for how
    /// long they have done so.
    pub(crate) outsiders: SortedMap<String, Duration>,
    surveyed_at: Duration,
    /// When the node has started, or has last lost its leader.
    pub(crate) leaderless_since: Duration,
    /// Servers that no seed may lead to. The latest is first.
    visitors: VecDeque<Visitor>,
}

#[derive(Debug)]
struct Visitor {
    card: Card,
    /// When it last connected.
    at: Duration,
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
            history: None,
            survey: Survey::default(),
            missing_since: SortedMap::new(),
            outsiders: SortedMap::new(),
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

        let mut missing_since = SortedMap::new();
        for peer in members.peers() {
            if !related().any(|card| card.is_of(peer)) {
                missing_since.insert(peer, self.missing_since.get(&peer).copied().unwrap_or(now));
            }
        }
        self.missing_since = missing_since;

        let mut outsiders = SortedMap::new();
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
        let before = self.visitors.iter().find(|visitor| visitor.card.is_same_process(card));
        let is_news = before.is_none_or(|before| has_advanced(&before.card, card));

        self.visitors.retain(|visitor| !visitor.card.is_same_process(card));
        self.visitors.push_front(Visitor { card: card.clone(), at: now });
        self.visitors.truncate(MAX_VISITORS);
        is_news
    }

    pub(crate) fn on_leader_changed(&mut self, leader: Option<NodeId>, now: Duration) {
        let has_leader = leader.is_some();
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
        let recent =
            self.visitors.iter().take_while(move |visitor| now - visitor.at < VISITOR_TIME);
        recent.map(|visitor| &visitor.card)
    }
}

/// Whether a process has made progress towards a group between two of its cards.
fn has_advanced(before: &Card, after: &Card) -> bool {
    after.is_running() != before.is_running()
        || after.group() != before.group()
        || after.profile.founders != before.profile.founders
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{card, id, ms, network, status, survey};

    #[test]
    fn the_latest_visitors_and_claimants_are_kept() {
        let mut own = Own::new(NodeId::new(1), Profile::default());
        let mut plain = Vec::new();
        for step in 0..400_u64 {
            let address = (step * step % 199).to_string();
            let now = Duration::ZERO;
            let is_new = !plain.iter().take(MAX_VISITORS).any(|known| *known == address);
            plain.retain(|known| *known != address);
            plain.insert(0, address.clone());
            let profile = Profile { process: step * step % 199, ..Profile::default() };
            let card = Card { id: own.id, address, has_group: false, members: Vec::new(), profile };
            assert_eq!(own.record_visit(&card, now), is_new);
            own.record_claim(&card);
            let latest = plain.iter().take(MAX_VISITORS);
            assert!(own.visitors(now).map(|card| &card.address).eq(latest.clone()));
            assert!(own.claimants.iter().map(|card| &card.address).eq(latest));
        }
        assert!(plain.len() > MAX_VISITORS);
        assert_eq!(own.visitors(VISITOR_TIME).count(), 0);
    }

    #[test]
    fn a_later_visit_is_news_only_with_progress_towards_a_group() {
        for (later, expected) in
            [("b led", false), ("b starting", true), ("b group=1", true), ("b founders=b", true)]
        {
            let mut own = network("a").own;
            own.record_visit(&card("b"), ms(1_000));
            assert_eq!(own.record_visit(&card(later), ms(2_000)), expected, "{later}");
            assert_eq!([9_999, 10_000].map(|now| own.visitors(ms(now)).count()), [1, 0]);
        }
    }

    #[test]
    fn surveys_measure_how_long_members_are_missing_and_others_are_outside() {
        let mut own = network("a").own;
        for (now, results) in
            [(1, "a, b, c, y"), (3, "a, b, x"), (7, "a, x"), (15, "a, b group=2, x, y, z starting")]
        {
            own.record_survey(
                &card("a group=1"),
                &survey("", results),
                &status(None).configuration,
                ms(now),
            );
        }

        assert_eq!(Vec::from_iter(own.missing_since.into_values()), [ms(7), ms(3)]);
        assert_eq!(own.outsiders, [("x".into(), ms(12)), ("y".into(), ms(0))].into());
    }

    #[test]
    fn claims_and_a_lost_majority_end_when_a_leader_comes_or_goes() {
        for (me, leader, ends) in
            [("a lost", None, false), ("a lost", Some('b'), true), ("a lost led", None, true)]
        {
            let mut own = network(me).own;
            own.record_claim(&card("x"));
            own.on_leader_changed(leader.map(id), ms(5));

            assert_eq!(own.claimants.is_empty(), ends);
            assert_eq!(own.profile.has_lost_majority, !ends);
            assert_eq!(own.leaderless_since == ms(5), ends);
        }
    }
}
