//! Surveys the deployment while a node runs: finds its group and moved members, and reports problems.

use std::time::Duration;

use hamok::NodeId;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{Problem, ProblemKind, Status};

use super::backoff::Backoff;
use super::seeds::{Round, Seeds};
use super::shared::Network;
use crate::machine::identity::card::Card;
use crate::machine::identity::survey::{Failure, Survey};
use crate::machine::identity::{claims, diagnosis, founding, joining};
use crate::machine::io::Level;
use crate::machine::lobby::{self, Player};
use crate::machine::problems::{Problems, Stage};
use crate::machine::slot::Slot;
use crate::machine::survey_problem::{SurveyProblem, unmeasured_problem};

pub(crate) struct Watch {
    seeds: Seeds,
    pub(crate) problem: SurveyProblem,
    /// What the next survey reports if it finds nothing else.
    pub(crate) slow_steps: Option<Problem>,
    round: Option<Round>,
    /// When the last survey ended, and when to check whether the next one is needed.
    surveyed_at: Duration,
    check_at: Duration,
    backoff: Backoff,
    problems: Problems,
    /// The time before which this server publishes no founders.
    listens_until: Duration,
    /// The time since which it has published the same founders.
    founders_since: Duration,
    /// If so, this server takes no part in founding a group, however long that group is unreachable.
    pub(crate) has_begun_to_join: bool,
    /// When a survey first led to a [doubtful](joining::doubt) group.
    doubts_since: Option<Duration>,
    /// Whether the last survey has found that its group is [abandoned](founding::is_abandoned).
    pub(crate) is_abandoned: bool,
    /// If so, its group works without the servers of old releases, and they only count as missing.
    was_ready: bool,
    /// Why seeds refuse this node. Each reason is logged once.
    refusals: SortedMap<String, String>,
}

/// What follows from a survey.
#[derive(Default)]
struct Plan {
    /// The nodes that the core may contact.
    contacts: SortedSet<NodeId>,
    founders: SortedSet<NodeId>,
    may_found: bool,
    /// Whether the contacts are those of an established group that this server joins.
    joins: bool,
    problem: Option<Problem>,
}

const MIN_DELAY: Duration = Duration::from_millis(5);
/// The longest time between surveys without a leader, and the time between those with one.
const MAX_DELAY: Duration = Duration::from_secs(1);
const INTERVAL: Duration = Duration::from_secs(5);
/// How long fewer than all servers look for the others, which may have a group, before they found one.
const FOUNDING_DELAY: Duration = Duration::from_secs(3);
/// How long a server looks for another group before it joins a doubtful one.
const DOUBT_TIME: Duration = Duration::from_secs(15);
/// It exceeds the time after which a link repeats a failed attempt to connect.
const REDIAL_TIME: Duration = Duration::from_millis(250);

impl Watch {
    pub(crate) fn new(seeds: Seeds, election_timeout: Duration, now: Duration) -> Self {
        Self {
            seeds,
            problem: SurveyProblem::default(),
            slow_steps: None,
            round: None,
            surveyed_at: now,
            check_at: now,
            backoff: Backoff::new(MAX_DELAY),
            problems: Problems::default(),
            // All seeds may have lost their data, while other members run. Each of those sends a heartbeat
            // or asks for votes within two election timeouts, and so connects to the former seeds.
            listens_until: now + election_timeout.saturating_mul(2) + REDIAL_TIME,
            founders_since: now,
            has_begun_to_join: false,
            doubts_since: None,
            is_abandoned: false,
            was_ready: false,
            refusals: SortedMap::new(),
        }
    }

    /// Returns a survey that has ended, for [`on_survey`](Self::on_survey).
    pub(crate) fn poll(&mut self, network: &mut Network, slot: &impl Slot) -> Option<Survey> {
        if self.round.is_none() {
            self.begin_survey_if_needed(network, slot);
        }

        let survey = self.round.as_mut()?.poll(network)?;
        self.round = None;
        Some(survey)
    }

    /// Ends the connections of the current survey.
    pub(crate) fn stop(&mut self) {
        self.round = None;
    }

    /// Records that the deployment has a group. The node stores that for later starts.
    pub(crate) fn begin_to_join(&mut self, slot: &mut impl Slot) {
        self.has_begun_to_join = true;
        slot.node_mut().forbid_founding();
    }

    fn begin_survey_if_needed(&mut self, network: &mut Network, slot: &impl Slot) {
        let due = self.next_check(network);
        if !network.context.is_due(due) {
            return;
        }

        let is_recent = network.context.now < self.surveyed_at + INTERVAL;
        let status = slot.status();
        let is_routine = !network.has_news && is_settled(&status, &network.address);
        if is_recent && is_routine {
            return self.plan_check(network, status);
        }

        let earlier = if is_routine {
            lobby::lasting_replies(&status, &network.own.survey)
        } else {
            Vec::new()
        };
        network.has_news = false;
        self.round = Some(Round::reusing(network, &self.seeds, &earlier));
    }

    fn next_check(&self, network: &Network) -> Duration {
        if network.has_news { self.surveyed_at + MIN_DELAY } else { self.check_at }
    }

    /// Logs the problem if that is due, and sets the time of the next check.
    fn plan_check(&mut self, network: &mut Network, mut status: Status) {
        let now = network.context.now;
        self.was_ready |= status.ready;
        self.problem.complete(&mut status);
        network.context.outputs.extend(self.problems.line(unmeasured_problem(&status), now));

        self.check_at = now + MIN_DELAY + self.backoff.next(&mut network.context);
        if now < self.listens_until {
            self.check_at = self.check_at.min(self.listens_until);
        }
        network.context.wake_at(self.next_check(network));
    }

    /// Acts on a survey. Returns the nodes that need a connection from this one, to learn its address.
    ///
    /// `diagnosis` is what the player has concluded from it.
    pub(crate) fn on_survey(
        &mut self,
        network: &mut Network,
        slot: &mut impl Slot,
        player: Option<&Player>,
        diagnosis: Option<Problem>,
        survey: &Survey,
    ) -> Vec<NodeId> {
        let me = network.card();
        let now = network.context.now;
        let status = slot.status();

        let is_player = player.is_some();
        let of_player = player.and_then(Player::problem);

        let conflict = claims::conflict(&me, survey);
        let plan = if me.has_group {
            self.plan_as_member(network, &me, &status, player, survey)
        } else if conflict.is_none() {
            self.plan_without_group(network, &me, player, survey)
        } else {
            Plan::default()
        };

        if plan.joins {
            self.begin_to_join(slot);
        }
        let contacts: Vec<NodeId> = plan.contacts.into_iter().filter(|id| *id != me.id).collect();
        if !me.has_group || !contacts.is_empty() {
            slot.node_mut().set_contacts(&contacts, plan.may_found);
        }

        let old_release =
            if self.was_ready { None } else { diagnosis::of_old_release(&me, &status, survey) };
        let problem = conflict.or(old_release).or(diagnosis).or(plan.problem);
        let profile = &mut network.own.profile;
        if profile.founders != plan.founders {
            profile.founders = plan.founders;
            self.founders_since = now;
            network.has_news = true;
        }
        profile.has_lost_majority = me.has_group
            && problem.as_ref().is_some_and(|problem| problem.kind() == ProblemKind::MajorityLost);

        let is_founding = !me.has_group && contacts.is_empty();
        let stage = if is_founding { Stage::Founding } else { Stage::InContact };
        let confirmed = self.problems.confirm(problem.clone(), stage, now);
        // A lobby has already waited for a lock timeout.
        let is_certain = is_player && profile.has_lost_majority;
        let found = if is_certain { problem } else { confirmed };
        self.problem = SurveyProblem(of_player.or(found).or_else(|| self.slow_steps.clone()));

        self.log_refusals(network, survey);
        self.surveyed_at = now;
        self.plan_check(network, status);
        if me.profile.has_leader { Vec::new() } else { contacts }
    }

    fn plan_as_member(
        &mut self,
        network: &mut Network,
        me: &Card,
        status: &Status,
        player: Option<&Player>,
        survey: &Survey,
    ) -> Plan {
        let now = network.context.now;
        network.own.record_survey(me, survey, &status.configuration, now);
        let is_player = player.is_some();
        let problem = match player {
            Some(_) => None,
            None => diagnosis::of_member(me, status, survey, &network.own.claimants),
        };

        // The players of a lobby decide themselves whether to join another group.
        self.is_abandoned = !is_player && founding::is_abandoned(me, status, survey);

        // A founder enters the group with its first message from another one.
        let is_invited = |card: &Card| {
            let is_listed = |incarnation| {
                status.configuration.contains(hamok::embedding::Peer { id: card.id, incarnation })
            };
            !card.has_group && card.profile.data.is_some_and(is_listed)
        };
        let contacts = learn(network, survey, |card| card.is_in_group_of(me) || is_invited(card));
        Plan { contacts, problem, ..Plan::default() }
    }

    fn plan_without_group(
        &mut self,
        network: &mut Network,
        me: &Card,
        player: Option<&Player>,
        survey: &Survey,
    ) -> Plan {
        let plan = if let Some(player) = player {
            lobby::group_to_join(me, survey, player.joins())
                .map(|member| plan_contact(network, me, member, survey))
        } else {
            joining::group_to_join(me, survey).and_then(|member| match member {
                Some(member) => self.plan_joining(network, me, member, survey),
                None => self.plan_founding(network, me, survey),
            })
        };

        plan.unwrap_or_else(|problem| {
            let cause = diagnosis::of_founder(me, survey, &network.own.claimants);
            Plan { problem: cause.or(Some(problem)), ..Plan::default() }
        })
    }

    fn plan_joining(
        &mut self,
        network: &mut Network,
        me: &Card,
        member: &Card,
        survey: &Survey,
    ) -> Result<Plan, Problem> {
        if self.seeds.max_servers.is_some_and(|most| most > 1)
            && let Some(doubt) = joining::doubt(me, member, survey)
        {
            let now = network.context.now;
            let since = *self.doubts_since.get_or_insert(now);
            if now < since + DOUBT_TIME {
                return Err(doubt);
            }
        }

        Ok(plan_contact(network, me, member, survey))
    }

    fn plan_founding(
        &self,
        network: &mut Network,
        me: &Card,
        survey: &Survey,
    ) -> Result<Plan, Problem> {
        if self.has_begun_to_join {
            let text = "waiting for the group that this server has begun to join; start its servers, \
                or recover it; only if all its data is lost, stop all servers and start them with empty data folders";
            return Err(Problem::new(ProblemKind::Waiting, text));
        }

        let founders = founding::founders(me, survey, self.seeds.max_servers)?;
        let now = network.context.now;
        if now < self.listens_until {
            let text =
                "waiting for two election timeouts, in case members of a former group connect";
            return Err(Problem::new(ProblemKind::Waiting, text));
        }

        let agreement = founding::require_agreement(&founders, survey);
        let is_complete = self.seeds.max_servers.is_none_or(|most| founders.len() >= most);
        let may_found = agreement.is_ok()
            && me.profile.founders == founders
            && (is_complete || now - self.founders_since >= FOUNDING_DELAY);

        // The core would join any group that a contact founds with others.
        let is_contact = |card: &Card| agreement.is_ok() && founders.contains(&card.id);
        let contacts = learn(network, survey, is_contact);

        let problem = agreement.err().unwrap_or_else(|| {
            let text = format!("waiting for the founders to connect to {}", me.address);
            Problem::new(ProblemKind::Waiting, text)
        });
        Ok(Plan { contacts, founders, may_found, joins: false, problem: Some(problem) })
    }

    fn log_refusals(&mut self, network: &mut Network, survey: &Survey) {
        self.refusals.retain(|seed, _| survey.failures.contains_key(seed));

        for (seed, Failure { reason, text }) in &survey.failures {
            if reason.is_refusal()
                && survey.seeds.contains(seed)
                && self.refusals.get(seed) != Some(text)
            {
                self.refusals.insert(seed.clone(), text.clone());
                network.context.log(Level::Warn, format!("cannot connect to {seed}: {text}"));
            }
        }
    }
}

/// Returns the plan to join the group of `member`.
fn plan_contact(network: &mut Network, me: &Card, member: &Card, survey: &Survey) -> Plan {
    let mut contacts = learn(network, survey, |card| card.is_in_group_of(member));
    // The leader may not have replied in time.
    contacts.extend(member.members.iter().map(|(id, _)| *id));
    // A player that has gone to another group is still listed.
    for card in survey.cards().filter(|card| card.is_in_lobby() && card.is_foreign_to(member)) {
        contacts.remove(&card.id);
    }

    let problem = Some(diagnosis::of_applicant(me, member, survey));
    let joins = joining::is_established(member, survey);
    Plan { contacts, joins, problem, ..Plan::default() }
}

/// A node needs no contacts once it has a leader, and has published its address.
fn is_settled(status: &Status, address: &str) -> bool {
    let member = status.configuration.member(status.identity.peer);
    status.leader.is_some()
        && status.ready
        && member.is_some_and(|member| *member.metadata == *address.as_bytes())
}

/// Records the addresses of the selected servers, and returns their ids. If two claim a seat, the
/// [gate](super::gate) decides.
fn learn(
    network: &mut Network,
    survey: &Survey,
    selects: impl Fn(&Card) -> bool,
) -> SortedSet<NodeId> {
    let cards = survey.cards().filter(|card| card.is_running() && selects(card));
    for card in cards.clone().filter(|card| card.id != network.own.id) {
        if cards.clone().filter(|other| other.id == card.id).count() == 1 {
            network.addresses.learn(card);
        }
    }
    cards.map(|card| card.id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::{assert_problems, card, id, ms, network, status, survey};

    /// Returns the watch of a server that has started in the first second.
    fn watch(max_servers: Option<usize>) -> Watch {
        Watch::new(Seeds { max_servers, ..Seeds::default() }, ms(500), ms(1_000))
    }

    #[test]
    fn founders_listen_first_must_agree_and_wait_longer_if_servers_are_missing() {
        let agreed = "b founders=ab, c";
        for (me, results, most, now, contacts, may_found) in [
            ("a founders=ab", agreed, None, 2_249, 0, false),
            ("a founders=ab", agreed, None, 2_250, 1, true),
            ("a founders=ab", agreed, Some(2), 2_250, 1, true),
            ("a founders=ab", agreed, Some(3), 3_999, 1, false),
            ("a founders=ab", agreed, Some(3), 4_000, 1, true),
            ("a", agreed, None, 4_000, 1, false),
            ("a founders=ab", "b", None, 4_000, 0, false),
        ] {
            let network = &mut network(me);
            network.context.now = ms(now);
            let plan =
                watch(most).plan_without_group(network, &card(me), None, &survey("ab", results));
            assert_eq!(
                (plan.contacts.len(), plan.may_found),
                (contacts, may_found),
                "{me} at {now}"
            );
            assert_problems(plan.problem, "Waiting", results);
        }
    }

    #[test]
    fn one_of_several_servers_joins_a_doubtful_group_after_fifteen_seconds() {
        let mut survey = survey("n", "n: b group=1 led");
        survey.targets.insert("n".into(), 2);
        for (most, joins_at) in [(1, 2_000), (2, 17_000)] {
            let mut watch = watch(Some(most));
            let network = &mut network("a");
            for now in [2_000, 16_999, 17_000] {
                network.context.now = ms(now);
                let plan = watch.plan_without_group(network, &card("a"), None, &survey);
                assert_eq!([plan.joins, plan.contacts.contains(&id('b'))], [now >= joins_at; 2]);
                assert_problems(plan.problem, "Waiting", "");
            }
        }
    }

    #[test]
    fn a_member_contacts_its_group_and_its_founders_and_learns_their_certain_addresses() {
        for (results, is_contact, is_learned) in [
            ("b group=1", true, true),
            ("b", true, true),
            ("b data=99", false, false),
            ("b group=2", false, false),
            ("b group=1 starting", false, false),
            ("b group=1, b group=1 process=9 address=x", true, false),
        ] {
            let me = "a group=1 members=abc";
            let network = &mut network(me);
            let plan = watch(None).plan_as_member(
                network,
                &card(me),
                &status(None),
                None,
                &survey("", results),
            );
            assert_eq!(plan.contacts.contains(&id('b')), is_contact, "{results}");
            assert_eq!(network.addresses.get(id('b')).is_some(), is_learned, "{results}");
            assert!(plan.problem.is_some(), "it has no leader");
        }
    }

    #[test]
    fn a_node_is_settled_with_a_leader_its_data_and_a_published_address() {
        // The nodes of this status have published an empty address.
        for (leader, is_ready, address, expected) in [
            (Some('b'), true, "", true),
            (None, true, "", false),
            (Some('b'), false, "", false),
            (Some('b'), true, "a", false),
        ] {
            let mut status = status(leader);
            status.ready = is_ready;
            assert_eq!(is_settled(&status, address), expected);
        }
    }

    #[test]
    fn the_next_check_follows_a_back_off_the_end_of_listening_or_news() {
        for (now, has_news, expected) in [
            (1_000, true, 1_005..=1_005),
            (2_240, false, 2_250..=2_250),
            (2_250, false, 2_280..=2_305),
        ] {
            let mut watch = watch(None);
            let network = &mut network("a");
            network.context.now = ms(now);
            network.has_news = has_news;
            watch.plan_check(network, status(None));

            let next_step = ms(now) + network.end_step(Duration::MAX);
            assert!(expected.contains(&next_step.as_millis()), "{next_step:?}");
        }
    }

    #[test]
    fn the_refusal_of_a_seed_is_logged_when_it_begins() {
        let mut watch = watch(None);
        for (results, lines) in [
            ("b: closed, c: foreign", 0),
            ("b: foreign", 1),
            ("b: foreign", 0),
            ("b", 0),
            ("b: foreign", 1),
        ] {
            let network = &mut network("a");
            watch.log_refusals(network, &survey("ab", results));
            assert_eq!(network.context.outputs.len(), lines, "{results}");
        }
    }
}
