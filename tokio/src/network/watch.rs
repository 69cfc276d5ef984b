//! Surveys the deployment while a node runs: finds its group and moved members, and reports problems.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use hamok::{NodeId, Problem, ProblemKind};
use tokio::time::{Instant, sleep, timeout};

use super::backoff::Backoff;
use super::context::Context;
use super::seeds::Seeds;
use crate::identity::card::Card;
use crate::identity::survey::{Cause, Survey};
use crate::identity::{claims, diagnosis, founding, joining};
use crate::message::Message;
use crate::problems::Problems;
use crate::replica::Shared;

pub(crate) struct Watch {
    context: Arc<Context>,
    shared: Arc<Shared>,
    seeds: Seeds,
    problems: Problems,
    /// The time since which this node has published the same founders.
    founders_since: Instant,
    /// Why seeds refuse this node. Each reason is logged once.
    refusals: BTreeMap<String, String>,
}

/// What follows from a survey.
#[derive(Default)]
struct Plan {
    /// The nodes that the core may contact.
    contacts: BTreeSet<NodeId>,
    founders: BTreeSet<NodeId>,
    may_found: bool,
    problem: Option<Problem>,
}

const MIN_DELAY: Duration = Duration::from_millis(5);
/// The longest time between surveys without a leader, and the time between those with one.
const MAX_DELAY: Duration = Duration::from_secs(1);
const INTERVAL: Duration = Duration::from_secs(5);
/// How long fewer than all servers look for the others, which may have a group, before they found one.
const FOUNDING_DELAY: Duration = Duration::from_secs(3);

impl Watch {
    /// Acts on the survey of the start, and continues in the background.
    pub(crate) fn start(context: &Arc<Context>, shared: Arc<Shared>, seeds: Seeds, first: &Survey) {
        let mut watch = Self {
            context: Arc::clone(context),
            shared,
            seeds,
            problems: Problems::default(),
            founders_since: Instant::now(),
            refusals: BTreeMap::new(),
        };
        let contacts = watch.on_survey(first);
        context.spawn(watch.run(contacts));
    }

    async fn run(mut self, mut contacts: Vec<NodeId>) {
        let mut backoff = Backoff::new(MAX_DELAY);
        while self.context.driver.send(Message::Surveyed { contacts }).await.is_ok() {
            let last = Instant::now();
            loop {
                sleep(MIN_DELAY).await;
                let has_news = timeout(backoff.next(), self.context.news.notified()).await.is_ok();
                if has_news || !self.is_settled() || last.elapsed() >= INTERVAL {
                    break;
                }
                self.log_problem();
            }
            let survey = self.seeds.survey(&self.context).await;
            contacts = self.on_survey(&survey);
        }
    }

    /// Whether the node has a leader and has published its address, so that it needs no contacts.
    fn is_settled(&self) -> bool {
        let status = self.shared.lock().node.status();
        let member = status.configuration.member(status.identity.peer);
        status.leader.is_some()
            && member.is_some_and(|it| *it.metadata == *self.context.address.as_bytes())
    }

    /// Returns the nodes that need a connection from this one, to learn its address.
    fn on_survey(&mut self, survey: &Survey) -> Vec<NodeId> {
        let me = self.context.card();
        let conflict = claims::conflict(&me, survey);
        let plan = match &conflict {
            _ if me.has_group => self.plan_as_member(&me, survey),
            None => self.plan_without_group(&me, survey),
            Some(_) => Plan::default(),
        };
        let contacts: Vec<NodeId> = plan.contacts.into_iter().filter(|id| *id != me.id).collect();
        if !me.has_group || !contacts.is_empty() {
            self.shared.lock().node.set_contacts(&contacts, plan.may_found);
        }
        let problem = conflict.or(plan.problem);
        let is_founding = !me.has_group && contacts.is_empty();
        {
            // After `set_contacts`: the core must not found a group with a list that is withdrawn.
            let mut own = self.context.own();
            if own.profile.founders != plan.founders {
                own.profile.founders = plan.founders;
                self.founders_since = Instant::now();
                self.context.news.notify_one();
            }
            own.profile.has_lost_majority = me.has_group
                && problem.as_ref().is_some_and(|it| it.kind() == ProblemKind::MajorityLost);
            own.problem = self.problems.confirm(problem, is_founding);
        }
        self.log_refusals(survey);
        self.log_problem();
        if me.reports(|it| it.has_leader) { Vec::new() } else { contacts }
    }

    fn plan_as_member(&self, me: &Card, survey: &Survey) -> Plan {
        let status = self.shared.lock().node.status();
        let cards = survey.cards().filter(|card| !card.is_foreign_to(me)).cloned().collect();
        self.context.own().record_survey(cards, &status.configuration);
        let claimants = self.context.own().claimants.clone();
        let problem = diagnosis::of_member(me, &status, survey, &claimants);
        // A founder enters the group with its first message from another one.
        let is_invited = |card: &Card| {
            let is_listed = |incarnation| {
                status.configuration.contains(hamok::Peer { id: card.id, incarnation })
            };
            !card.has_group && card.reports(|it| it.data.is_some_and(is_listed))
        };
        let contacts = self.learn(survey, |card| card.is_in_group_of(me) || is_invited(card));
        Plan { contacts, problem, ..Plan::default() }
    }

    fn plan_without_group(&self, me: &Card, survey: &Survey) -> Plan {
        let plan = joining::group_to_join(me, survey).and_then(|member| {
            let Some(member) = member else { return self.plan_founding(me, survey) };
            let mut contacts = self.learn(survey, |card| card.is_in_group_of(member));
            // The leader may not have replied in time.
            contacts.extend(member.members.iter().map(|(id, _)| *id));
            let problem = Some(diagnosis::of_applicant(me, member, survey));
            Ok(Plan { contacts, problem, ..Plan::default() })
        });
        plan.unwrap_or_else(|problem| {
            let cause = diagnosis::of_founder(me, survey, &self.context.own().claimants);
            Plan { problem: cause.or(Some(problem)), ..Plan::default() }
        })
    }

    fn plan_founding(&self, me: &Card, survey: &Survey) -> Result<Plan, Problem> {
        let founders = founding::founders(me, survey, self.seeds.max_servers)?;
        let agreement = founding::require_agreement(&founders, survey);
        let is_complete = self.seeds.max_servers.is_none_or(|most| founders.len() >= most);
        let may_found = agreement.is_ok()
            && me.reports(|it| it.founders == founders)
            && (is_complete || self.founders_since.elapsed() >= FOUNDING_DELAY);
        // The core would join any group that a contact founds with others.
        let contacts = self.learn(survey, |card| agreement.is_ok() && founders.contains(&card.id));
        let problem = agreement.err().unwrap_or_else(|| {
            let text = format!("waiting for the founders to connect to {}", me.address);
            Problem::new(ProblemKind::Waiting, text)
        });
        Ok(Plan { contacts, founders, may_found, problem: Some(problem) })
    }

    /// Records the addresses of the selected servers, and returns their ids. If two claim a seat, the
    /// [gate](super::gate) decides.
    fn learn(&self, survey: &Survey, selects: impl Fn(&Card) -> bool) -> BTreeSet<NodeId> {
        let cards = survey.cards().filter(|card| card.is_running() && selects(card));
        let me = self.context.own().id;
        let mut addresses = self.context.addresses();
        for card in cards.clone().filter(|card| card.id != me) {
            if cards.clone().filter(|other| other.id == card.id).count() == 1 {
                addresses.learn(card);
            }
        }
        cards.map(|card| card.id).collect()
    }

    fn log_refusals(&mut self, survey: &Survey) {
        self.refusals.retain(|seed, _| survey.failures.contains_key(seed));
        for (seed, (cause, text)) in &survey.failures {
            if matches!(cause, Cause::OtherCluster | Cause::Incompatible)
                && survey.seeds.contains(seed)
                && self.refusals.insert(seed.clone(), text.clone()).as_ref() != Some(text)
            {
                tracing::warn!("cannot connect to {seed}: {text}");
            }
        }
    }

    fn log_problem(&mut self) {
        let status = self.shared.lock().node.status();
        self.problems.log(self.context.with_problem(status).problem);
    }
}
