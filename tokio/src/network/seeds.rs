//! Asks the seeds and the members who they are.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::net::lookup_host;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;

use super::context::Context;
use super::dialing::{dial, dial_at};
use super::handshake::{HandshakeError, Purpose};
use super::stopwatch::Stopwatch;
use crate::identity::card::Card;
use crate::identity::survey::Survey;

/// Returns the addresses of a seed. It may block.
pub(crate) type Resolver = Arc<dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync>;

/// How a node finds other servers.
#[derive(Clone, Default)]
pub(crate) struct Seeds {
    pub(crate) addresses: Vec<String>,
    pub(crate) resolver: Option<Resolver>,
    pub(crate) max_servers: Option<usize>,
    /// Whether the node listens at another address than it advertises, which may lead elsewhere.
    pub(crate) is_forwarded: bool,
}

/// A survey in progress.
struct Round<'a> {
    context: &'a Arc<Context>,
    seeds: &'a Seeds,
    me: Card,
    asked: BTreeSet<String>,
    steps: JoinSet<(String, Result<Step, HandshakeError>)>,
    survey: Survey,
}

enum Step {
    Resolved(Vec<SocketAddr>),
    /// A reply, and where to connect again if the address may be that of a load balancer.
    Replied(Box<Card>, Option<SocketAddr>),
}

/// The time for replies. It exceeds the time in which a member looks for a rival.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// The time for replies without which a node cannot continue anyway.
const LONG_TIMEOUT: Duration = Duration::from_secs(5);
/// Many networks drop the packets that a server sends to its own public address.
const OWN_TIMEOUT: Duration = Duration::from_millis(500);
/// The number of further connections to an address that may lead to several servers.
const SAMPLES: usize = 6;
/// The most addresses in a survey, and the most targets of each.
const MAX_ADDRESSES: usize = 256;

impl Seeds {
    /// Asks the seeds, the members, recent visitors, and the servers that those name.
    pub(crate) async fn survey(&self, context: &Arc<Context>) -> Survey {
        let survey = Survey { seeds: self.addresses.clone(), ..Survey::default() };
        let (me, asked, steps) = (context.card(), BTreeSet::new(), JoinSet::new());
        let mut round = Round { context, seeds: self, me: me.clone(), asked, steps, survey };
        if self.is_forwarded {
            round.ask(&me.address);
        } else {
            round.asked.insert(me.address.clone());
            round.survey.own.insert(me.address.clone());
        }
        self.addresses.iter().for_each(|seed| round.ask(seed));
        round.follow(&me);
        let mut time = Stopwatch::start();
        while let Some(Some(step)) = time.until(round.limit(), round.steps.join_next()).await {
            if let Ok((address, step)) = step {
                round.on_step(address, step);
            }
        }
        round.survey
    }
}

impl Round<'_> {
    fn limit(&self) -> Duration {
        let is_blocked = self.me.is_running()
            && !self.me.reports(|it| it.has_leader)
            && self.survey.silent_seeds(&self.me).any(|seed| self.survey.cause(seed).is_none())
            && !self.survey.cards().any(|card| card.has_group);
        if is_blocked { LONG_TIMEOUT } else { TIMEOUT }
    }

    fn on_step(&mut self, address: String, step: Result<Step, HandshakeError>) {
        match step {
            Ok(Step::Resolved(targets)) => {
                for target in targets.iter().take(MAX_ADDRESSES) {
                    // A load balancer has at most one address for each version of IP.
                    self.dial(&address, *target, targets.len() <= 2);
                }
            }
            Ok(Step::Replied(card, again)) => self.on_reply(address, *card, again),
            Err(error) => {
                _ = self.survey.failures.insert(address, (error.cause(), error.to_string()))
            }
        }
    }

    fn on_reply(&mut self, address: String, card: Card, again: Option<SocketAddr>) {
        let is_seed = self.seeds.addresses.contains(&address);
        if let Some(target) = again
            && (is_seed && card.address != address && card.address.parse() != Ok(target)
                || address == self.me.address && !self.me.is_running())
        {
            (0..SAMPLES).for_each(|_| self.dial(&address, target, false));
        }
        if card.is_same_process(&self.me) {
            self.survey.own.insert(address);
            return;
        }
        let is_related = is_seed || card.has_seeds_of(&self.me) || card.is_in_group_of(&self.me);
        if is_related && !card.is_foreign_to(&self.me) {
            self.follow(&card);
        }
        self.survey.record(address, card);
    }

    /// Asks the servers that a card names.
    fn follow(&mut self, card: &Card) {
        let members = card.members.iter().map(|(_, address)| address);
        let contacts = card.profile.iter().flat_map(|profile| &profile.contacts);
        members.chain(contacts).for_each(|address| self.ask(address));
    }

    fn ask(&mut self, address: &str) {
        let address = address.to_owned();
        if self.asked.len() >= MAX_ADDRESSES || !self.asked.insert(address.clone()) {
            return;
        }
        let resolver =
            self.seeds.resolver.clone().filter(|_| self.seeds.addresses.contains(&address));
        self.steps.spawn(async move {
            let targets = resolve(address.clone(), resolver).await;
            (address, targets.map(Step::Resolved).map_err(HandshakeError::Io))
        });
    }

    fn dial(&mut self, address: &str, target: SocketAddr, may_repeat: bool) {
        let (context, address) = (Arc::clone(self.context), address.to_owned());
        let limit = if address == self.me.address { OWN_TIMEOUT } else { LONG_TIMEOUT };
        self.steps.spawn(async move {
            let reply = timeout(limit, dial_at(&context, &address, target, Purpose::Search)).await;
            let reply = reply.unwrap_or_else(|late| Err(HandshakeError::Io(late.into())));
            let again = may_repeat.then_some(target);
            (address, reply.map(|(_, card)| Step::Replied(Box::new(card), again)))
        });
    }
}

/// Returns the replies of the other members, or `None` if this node has stopped.
pub(crate) async fn probe_members(context: Arc<Context>) -> Option<Vec<Card>> {
    let me = context.card();
    let mut probes = Vec::new();
    for (_, address) in me.members.iter().filter(|(id, _)| *id != me.id) {
        probes.push(timeout(2 * TIMEOUT, dial(&context, address, Purpose::Probe)));
    }
    let replies = context.ended.run_until_cancelled(join_all(probes)).await?;
    Some(replies.into_iter().flatten().flatten().map(|(_, card)| card).collect())
}

async fn resolve(address: String, resolver: Option<Resolver>) -> io::Result<Vec<SocketAddr>> {
    match (address.parse(), resolver) {
        (Ok(target), _) => Ok(vec![target]),
        (Err(_), Some(resolver)) => spawn_blocking(move || resolver(&address)).await?,
        (Err(_), None) => Ok(lookup_host(address).await?.collect()),
    }
}
