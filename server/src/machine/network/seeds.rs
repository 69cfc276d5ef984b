//! Asks the seeds and the members who they are.

use std::collections::BTreeSet;
use std::mem;
use std::time::Duration;

use super::context::Context;
use super::dialing::{Attempt, Dial, take_ready};
use super::handshake::{HandshakeError, Purpose};
use super::sockets::Query;
use crate::machine::identity::card::Card;
use crate::machine::identity::survey::Survey;

/// How a server finds the others.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seeds {
    pub(crate) addresses: Vec<String>,
    pub(crate) max_servers: Option<usize>,
    /// Whether the server listens at another address than it advertises, which may lead elsewhere.
    pub(crate) is_forwarded: bool,
}

/// A survey in progress. It asks the seeds, the members, recent visitors, and the servers that those name.
pub(crate) struct Round {
    me: Card,
    begun: Duration,
    asked: BTreeSet<String>,
    lookups: Vec<(String, Query)>,
    questions: Vec<Question>,
    survey: Survey,
}

struct Question {
    address: String,
    attempt: Attempt,
    /// Whether to connect again if the address may be that of a load balancer.
    may_repeat: bool,
}

/// Asks only the members, and causes no further connections.
pub(crate) struct Probes {
    dials: Vec<Dial>,
    pub(crate) replies: Vec<Card>,
}

/// The time for replies. It exceeds the time in which a member looks for a rival.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// The time for replies without which a server cannot continue anyway.
const LONG_TIMEOUT: Duration = Duration::from_secs(5);
/// The time for replies in a lobby. It allows for three round trips of an election timeout.
const LOBBY_TIMEOUT: Duration = Duration::from_secs(3);
/// Many networks drop the packets that a server sends to its own public address.
const OWN_TIMEOUT: Duration = Duration::from_millis(500);
/// The number of further connections to an address that may lead to several servers.
const SAMPLES: usize = 6;
/// The most addresses in a survey, and the most targets of each.
const MAX_ADDRESSES: usize = 256;

impl Round {
    pub(crate) fn new(context: &mut Context, seeds: &Seeds) -> Self {
        let me = context.card();
        let mut round = Self {
            me: me.clone(),
            begun: context.io.now,
            asked: BTreeSet::new(),
            lookups: Vec::new(),
            questions: Vec::new(),
            survey: Survey { seeds: seeds.addresses.clone(), ..Survey::default() },
        };
        if seeds.is_forwarded {
            round.ask(context, &me.address);
        } else {
            round.asked.insert(me.address.clone());
            round.survey.own.insert(me.address.clone());
        }
        seeds.addresses.iter().for_each(|seed| round.ask(context, seed));
        round.follow(context, &me);
        round
    }

    pub(crate) fn poll(&mut self, context: &mut Context) -> Option<Survey> {
        while let Some(((address, _), result)) =
            take_ready(&mut self.lookups, |(_, query)| context.io.take_targets(query))
        {
            self.survey.targets.insert(address.clone(), result.as_ref().map_or(0, Vec::len));
            match result {
                // A load balancer has at most one address for each version of IP.
                Ok(targets) => targets.iter().take(MAX_ADDRESSES).for_each(|target| {
                    self.dial(context, &address, target, targets.len() <= 2);
                }),
                Err(cause) => self.on_failure(address, &cause.into()),
            }
        }
        while let Some((question, result)) =
            take_ready(&mut self.questions, |it| it.attempt.poll(context))
        {
            match result {
                Ok(greeted) => {
                    self.survey.round_trips.insert(greeted.card.id, greeted.round_trip);
                    self.on_reply(context, question, greeted.card);
                }
                Err(error) => self.on_failure(question.address, &error),
            }
        }
        let is_complete = self.lookups.is_empty() && self.questions.is_empty();
        (is_complete || context.io.is_due(self.begun + self.limit())).then(|| {
            let visitors = context.own.visitors(context.io.now).cloned().collect();
            Survey { visitors, ..mem::take(&mut self.survey) }
        })
    }

    fn limit(&self) -> Duration {
        if self.me.is_running() && self.me.is_in_lobby() {
            return LOBBY_TIMEOUT;
        }
        let is_blocked = self.me.is_running()
            && !self.me.reports(|it| it.has_leader)
            && self.survey.silent_seeds(&self.me).any(|seed| self.survey.reason(seed).is_none())
            && !self.survey.cards().any(|card| card.has_group);
        if is_blocked { LONG_TIMEOUT } else { TIMEOUT }
    }

    fn on_failure(&mut self, address: String, error: &HandshakeError) {
        self.survey.failures.insert(address, (error.reason(), error.to_string()));
    }

    fn on_reply(&mut self, context: &mut Context, question: Question, card: Card) {
        let Question { address, attempt: Attempt { target, .. }, may_repeat } = question;
        let is_seed = self.survey.seeds.contains(&address);
        if may_repeat
            && (is_seed && card.address != address && card.address != target
                || address == self.me.address && !self.me.is_running())
        {
            (0..SAMPLES).for_each(|_| self.dial(context, &address, &target, false));
        }
        if card.is_same_process(&self.me) {
            self.survey.own.insert(address);
            return;
        }
        let is_related = is_seed || card.has_seeds_of(&self.me) || card.is_in_group_of(&self.me);
        if is_related && !card.is_foreign_to(&self.me) {
            self.follow(context, &card);
        }
        self.survey.record(address, card);
    }

    /// Asks the servers that a card names.
    fn follow(&mut self, context: &mut Context, card: &Card) {
        let members = card.members.iter().map(|(_, address)| address);
        let contacts = card.profile.iter().flat_map(|profile| &profile.contacts);
        members.chain(contacts).for_each(|address| self.ask(context, address));
    }

    fn ask(&mut self, context: &mut Context, address: &String) {
        let is_asked = !context.bypass.unsurveyed.contains(address);
        if is_asked && self.asked.len() < MAX_ADDRESSES && self.asked.insert(address.clone()) {
            let query = context.io.resolve(address, self.survey.seeds.contains(address));
            self.lookups.push((address.clone(), query));
        }
    }

    fn dial(&mut self, context: &mut Context, address: &str, target: &str, may_repeat: bool) {
        let limit = if address == self.me.address { OWN_TIMEOUT } else { LONG_TIMEOUT };
        let (place, deadline) = ((address, target.to_owned()), context.io.now + limit);
        let attempt = Attempt::new(context, place, Purpose::Search, deadline);
        self.questions.push(Question { address: address.to_owned(), attempt, may_repeat });
    }
}

impl Probes {
    pub(crate) fn new(context: &mut Context) -> Self {
        let me = context.card();
        let others = me.members.iter().filter(|(id, _)| *id != me.id);
        let dials = others.map(|(_, address)| Dial::probe(context, address, 2 * TIMEOUT)).collect();
        Self { dials, replies: Vec::new() }
    }

    pub(crate) fn poll(&mut self, context: &mut Context) {
        while let Some((_, result)) = take_ready(&mut self.dials, |dial| dial.poll(context)) {
            self.replies.extend(result.map(|greeted| greeted.card));
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.dials.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::io::Output;

    fn names(count: usize) -> Vec<String> {
        (0..count).map(|number| format!("host{number}")).collect()
    }

    fn begin(seeds: usize) -> (Round, Context) {
        let mut context = Context::new("a".into(), "hamok".into(), [0; 32]);
        (Round::new(&mut context, &Seeds { addresses: names(seeds), ..Seeds::default() }), context)
    }

    #[test]
    fn a_survey_omits_the_addresses_above_the_limit() {
        // The address of this server counts, and needs no lookup.
        let most = MAX_ADDRESSES - 1;
        for (seeds, expected) in [(most - 1, most - 1), (most, most), (most + 1, most)] {
            let outputs = begin(seeds).1.io.outputs;
            assert_eq!(
                outputs.iter().filter(|it| matches!(it, Output::Resolve(..))).count(),
                expected
            );
        }
    }

    #[test]
    fn a_survey_omits_the_targets_above_the_limit() {
        let most = MAX_ADDRESSES;
        for (targets, expected) in [(most - 1, most - 1), (most, most), (most + 1, most)] {
            let (mut round, mut context) = begin(1);
            let Some(Output::Resolve(lookup, _)) = context.io.outputs.pop() else {
                panic!("no lookup")
            };
            context.io.on_resolved(lookup, Ok(names(targets)));
            round.poll(&mut context);
            let dials = context.io.outputs.iter().filter(|it| matches!(it, Output::Connect { .. }));
            assert_eq!(dials.count(), expected);
        }
    }
}
