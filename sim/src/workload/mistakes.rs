//! A task that makes wrong calls. Each must fail with exactly its error, and leave its collection as it was.
//!
//! Its correct calls are idempotent, so it does not matter when one with an unknown outcome takes effect.

use std::collections::VecDeque;

use hamok::codecs::Postcard;
use hamok::embedding::{JobClaim, Outcome, Reply, Request, Sequence, SessionId};
use hamok::operating::{CollectionKind as Kind, Index, drop_collection};
use hamok::{
    Call, Cbor, Collection, Emitter, Jobs, Leases, Lock, Map, NodeId, NotExecuted, Queue, Refusal,
    RemoteMap, Schedule, Ticks, Transaction, Unknown,
};

use super::context::Context;
use super::rounds::{PAUSE_ENDS, Rounds, Task};
use crate::history::Tally;
use crate::observation::Invariant;
use crate::setup::{Rng, Stream, request_of};
use crate::world::FOREIGN;

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Mistake);

pub(super) const REJECTED: Invariant =
    Invariant::new("WC", "a wrong call fails with its error, and changes nothing");

#[derive(Default)]
pub(super) struct Mistakes {
    round: u64,
    /// The calls on one collection, and the failure of each wrong one.
    steps: VecDeque<(Request, Option<Outcome>)>,
    name: &'static str,
    /// The token and the round of the call that was sent, and its collection at that time.
    sent: Option<(u64, u64, Contents)>,
    tokens: u64,
    /// `None` until a write to the store of another group is sent. It waits until the map is adopted.
    is_adopted: Option<bool>,
}

/// The kind, the length and the size of a collection.
type Contents = Option<(Kind, u64, u64)>;

impl Task for Mistakes {
    fn on_start(&mut self, context: &mut Context<'_>) {
        if context.rng(Stream::Mistake, 0, 0).chance(RUNS) {
            context.timer(ROUNDS.client_of(NodeId::new(1)), PAUSE_ENDS, PAUSE);
        }
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, timer: NodeId, _: &mut Tally) {
        context.timer(ROUNDS.client_of(timer), PAUSE_ENDS, PAUSE);
        self.round += 1;
        // A node that crashes or is suspended loses the call.
        self.sent.take_if(|(_, round, _)| self.round - *round > LONGEST_WAIT || context.is_quiet());
        let mut rng = context.rng(Stream::Mistake, 1, self.round);
        let node = *rng.pick(&Vec::from_iter(context.plan().node_ids()));
        if self.sent.is_some() || context.member(node).is_none() {
        } else if self.is_adopted == Some(false) {
            context.request_here(ROUNDS.client_of(node), ADOPTION, node, request_of(STORE.adopt()));
        } else if !context.is_quiet() && context.happens(Stream::Mistake, 1, self.round) {
            (self.name, self.steps) = self.draw(context, &mut rng);
            self.send(context, node);
        }
    }

    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (node, token): (NodeId, u64),
        reply: Reply,
        _: &mut Tally,
    ) {
        let mut outcome = reply.outcome().clone();
        if token == ADOPTION && matches!(outcome, Outcome::Done { .. }) {
            self.is_adopted = Some(true);
        }
        let Some((.., before)) = self.sent.take_if(|sent| sent.0 == token) else { return };
        let Some((request, expected)) = self.steps.pop_front() else { return };
        if let Outcome::Refused { index, .. } = &mut outcome {
            *index = Index::ZERO;
        }
        let is_right = expected.map_or(matches!(outcome, Outcome::Done { .. }), |it| it == outcome);
        let after = self.contents(context, node);
        let has_changed =
            before.zip(after).is_some_and(|(old, new)| old != new) && self.name != FOREIGN;
        // Checker AN judges the failures that faults cause.
        let is_fault = matches!(outcome, Outcome::NotExecuted(_) | Outcome::Unknown(_))
            || outcome == refused(Refusal::NotAMember)
            || outcome == refused(Refusal::RemoteQueueFull { operations: queue_limit(context) });
        if is_right && !has_changed {
            self.send(context, node);
        } else if !is_fault {
            let text = format!("{outcome}, and {before:?} is now {after:?}: {request:?}");
            context.judge(REJECTED, Some(node), Err(text));
        }
    }

    fn is_idle(&self) -> bool {
        self.is_adopted != Some(false)
    }
}

impl Mistakes {
    fn send(&mut self, context: &mut Context<'_>, node: NodeId) {
        let (contents, limit) = (self.contents(context, node), queue_limit(context));
        let Some((request, expected)) = self.steps.front().filter(|_| !context.is_quiet()) else {
            return;
        };
        if self.name == FOREIGN && request.demand().is_command {
            self.is_adopted = Some(false);
            // Earlier writes may have been lost.
            if matches!(expected, Some(Outcome::Refused { .. }))
                && contents.is_none_or(|it| it.1 < limit)
            {
                return;
            }
        }
        self.tokens += 1;
        self.sent = Some((self.tokens, self.round, contents.filter(|_| expected.is_some())));
        context.request_here(ROUNDS.client_of(node), self.tokens, node, request.clone());
    }

    fn contents(&self, context: &Context<'_>, node: NodeId) -> Contents {
        let found = context.node(node)?.collections().find(|it| it.name == self.name)?;
        Some((found.kind, found.len, found.bytes))
    }

    fn draw(
        &self,
        context: &Context<'_>,
        rng: &mut Rng,
    ) -> (&'static str, VecDeque<(Request, Option<Outcome>)>) {
        if self.is_adopted.is_none() && rng.chance(100_000) {
            return (FOREIGN, foreign_store(context).into());
        } else if self.is_adopted.is_some() && rng.chance(100_000) {
            return (FOREIGN, [(request_of(STORE.read(0)), None)].into());
        }
        let (actual, name) = *rng.pick(&COLLECTIONS);
        let mut calls = calls(name);
        let creates =
            calls.iter().find(|it| it.0 == actual).expect("each kind has calls").1.clone();
        calls.retain(|it| it.0 != actual);
        let mut wrong = Vec::from_iter(
            calls.into_iter().map(|it| (it.1, refused(Refusal::WrongKind { actual }))),
        );
        if actual == Kind::Map && rng.chance(700_000) {
            wrong = on_map(name);
        }
        let (request, failure) = rng.pick(&wrong).clone();
        (name, [(creates, None), (request, Some(failure))].into())
    }
}

/// Returns calls of each kind. The first one of a kind creates a collection of it.
fn calls(name: &'static str) -> Vec<(Kind, Request)> {
    let (map, queue, jobs) =
        (Map::<(u8, u8), u8>::new(name), Queue::<u8>::new(name), Jobs::<u8>::new(name));
    let (emitter, remote) =
        (Emitter::<u8, (), Cbor>::new(name), RemoteMap::<u8, u8, Cbor>::new(name));
    let mut transaction = Transaction::new();
    transaction.add(Map::<u8, u8>::new("mistake: never created").set(1, 1));
    transaction.add(queue.push(1));
    let dropped =
        |kind| (kind, request_of(drop_collection(name, kind).expect("the name is short")));
    vec![
        (Kind::Map, request_of(map.insert((0, 0), 0))),
        (Kind::Map, request_of(map.read((0, 0)))),
        (Kind::Queue, request_of(queue.create([0]))),
        (Kind::Queue, request_of(queue.pop())),
        (Kind::Queue, request_of(transaction.commit())),
        (Kind::Jobs, request_of(jobs.release(JobClaim::at(Index::ZERO)))),
        (Kind::Jobs, request_of(jobs.push(1))),
        (Kind::Schedule, request_of(Schedule::<u8, Cbor>::new(name).cancel(0))),
        (Kind::Emitter, request_of(emitter.unsubscribe("event"))),
        (Kind::Emitter, request_of(emitter.publish("event", 1))),
        (Kind::RemoteMap, request_of(remote.set(0, 0))),
        (Kind::RemoteMap, request_of(remote.read(0))),
        (Kind::Leases, request_of(Leases::<u8, Cbor>::new(name).open(0, Ticks::new(9)))),
        (
            Kind::Lock,
            request_of(
                Lock::<u8, Cbor>::new(name).release(hamok::results::LockRequest::at(Index::ZERO)),
            ),
        ),
        dropped(Kind::Record),
        dropped(Kind::Map),
    ]
}

/// Returns wrong calls on a map without an index.
fn on_map(name: &'static str) -> Vec<(Request, Outcome)> {
    let (map, first) = (Map::<(u8, u8), u8>::new(name), Sequence::new(1));
    let prefix = map.prefix(0).expect("a number can be encoded");
    let other_codec = Map::<(u8, u8), u8, Postcard>::new(name);
    let in_no_session = map.clear().in_session(SessionId::new(Index::ZERO), first, first);
    vec![
        (request_of(other_codec.set((0, 0), 0)), refused(Refusal::OtherShape)),
        (request_of(prefix.read()), refused(Refusal::NoIndex)),
        (request_of(prefix.delete_up_to(1)), refused(Refusal::NoIndex)),
        (request_of(in_no_session), Outcome::Unknown(Unknown::SessionExpired)),
    ]
}

/// The store of another group serves no linearizable read and executes no write, so a short queue becomes full.
fn foreign_store(context: &Context<'_>) -> Vec<(Request, Option<Outcome>)> {
    let (operations, timeout) =
        (queue_limit(context), Ticks::new(context.plan().knobs.election_timeout));
    let write = |call: Call<_>| request_of(call.with_timeout(timeout));
    let unavailable = Outcome::NotExecuted(NotExecuted::StoreUnavailable);
    let mut steps =
        vec![(request_of(STORE.get(0)), None), (write(STORE.read(0)), Some(unavailable))];
    let waits = (write(STORE.set(0, 0)), Some(Outcome::Unknown(Unknown::TimedOut)));
    steps.extend((0..operations.min(3)).map(|_| waits.clone()));
    steps.push((waits.0, Some(refused(Refusal::RemoteQueueFull { operations }))));
    steps.push((
        request_of(STORE.drop_collection()),
        Some(refused(Refusal::OperationsQueued { operations })),
    ));
    steps
}

fn queue_limit(context: &Context<'_>) -> u64 {
    context.config(NodeId::new(1)).remote_queue.operations
}

fn refused(reason: Refusal) -> Outcome {
    Outcome::Refused { index: Index::ZERO, reason }
}

const STORE: RemoteMap<u8, u8, Cbor> = RemoteMap::new(FOREIGN);
const COLLECTIONS: [(Kind, &str); 5] = [
    (Kind::Map, "mistake: map"),
    (Kind::Queue, "mistake: queue"),
    (Kind::Jobs, "mistake: jobs"),
    (Kind::Schedule, "mistake: schedule"),
    (Kind::Emitter, "mistake: emitter"),
];
/// The share of runs with this task, in parts per million.
const RUNS: u32 = 300_000;
const PAUSE: u64 = 700_000;
/// The number of rounds after which a call without a reply is forgotten.
const LONGEST_WAIT: u64 = 8;
/// The token of each call of `adopt`.
const ADOPTION: u64 = 0;
