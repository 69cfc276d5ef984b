//! A task beside each node that writes map entries that expire.
//!
//! However the leader changes and the clocks drift, no entry may expire before its time, and all
//! expire once the group has recovered.

use std::collections::BTreeMap;

use hamok::{Event, Map, MapEvent, NodeId, Outcome, Reply, Ticket, Ticks};

use super::context::Context;
use super::instant::Instant;
use super::pending_call::{self, PendingCall};
use super::rounds::{self, Rounds};
use crate::coverage::Mark;
use crate::history::Tally;
use crate::observation::{Invariant, Phase, Violation};
use crate::setup::{SimTime, Stream, parts_of};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Lease);
const LEASES: Map<String, String> = Map::new("leases");

/// The tasks of all nodes.
#[derive(Debug, Default)]
pub(super) struct Leases {
    tasks: BTreeMap<NodeId, Task>,
    /// When the request was sent that wrote a value.
    written: BTreeMap<String, Instant>,
    /// When the requests were sent that were executed at these log indexes, by key.
    started: BTreeMap<String, BTreeMap<u64, Instant>>,
    /// The time when the group recovered from the faults.
    settled: Option<SimTime>,
    violation: Option<Violation>,
}

#[derive(Debug, Default)]
struct Task {
    pending: PendingCall<Request>,
    /// The number of requests and pauses.
    rounds: u64,
    /// The number of entries that the node stores. Counted when the group has recovered.
    left: usize,
}

#[derive(Debug)]
struct Request {
    key: String,
    sent: Instant,
    ticket: AnyTicket,
}

#[derive(Debug)]
enum AnyTicket {
    Value(Ticket<Option<String>>),
    Flag(Ticket<bool>),
}

impl rounds::Task for Leases {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.tasks = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let Some(task) = self.tasks.get_mut(&node) else { return };
        task.pending.on_round(context, node, tally);
        task.rounds += 1;
        let round = task.rounds;
        let may_send =
            task.pending.is_none() && context.node(node).is_some() && !context.is_quiet();
        if self.settled.is_some() {
            task.left = entries_of_member(context, node);
        } else if may_send && context.happens(Stream::Lease, node.get(), round) {
            self.send(context, node, tally);
        }
        ROUNDS.pause(context, node, round);
    }

    fn on_reply(
        &mut self,
        _: &mut Context<'_>,
        (node, token): (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let Some(task) = self.tasks.get_mut(&node) else { return };
        let Some((label, request)) = task.pending.take(token) else { return };
        let Request { key, sent, ticket } = request;
        let index = match reply.outcome() {
            Outcome::Done { index, .. } => Some(index.get()),
            Outcome::Refused { .. }
            | Outcome::NotExecuted(_)
            | Outcome::Unknown(_)
            | Outcome::Partial { .. } => None,
        };
        let has_started = match ticket {
            // An insertion that found a value does not start its time again.
            AnyTicket::Value(ticket) => {
                ticket.redeem(reply).map(|found| found.is_none() || label == "lease.set")
            }
            AnyTicket::Flag(ticket) => {
                ticket.redeem(reply).map(|found| found && label == "lease.renew")
            }
        };
        if let (Ok(true), Some(index)) = (&has_started, index) {
            self.started.entry(key).or_default().insert(index, sent);
        }
        pending_call::count(label, &has_started, tally);
    }

    /// Checks that an entry has not expired before its time.
    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        let Event::Changed(change) = event else { return };
        let Some(Ok(MapEvent::Expired { key, value })) = LEASES.event(change) else { return };
        context.reached(Mark::EntryExpired);
        let index = change.index().get();
        let by_index = self.started.get(&key).into_iter().flat_map(|all| all.range(..index));
        let starts = by_index.map(|(_, start)| start).chain(self.written.get(&value));
        let Some(latest) = starts.max() else { return };
        let number = key.trim_start_matches('l').parse().unwrap_or_default();
        let lifetime = lifetime(context, number) * context.plan().tick;
        let passed = latest.longest_until(Instant::now(context), context.plan());
        if passed < lifetime {
            let text = format!("{key:?} expired after {passed} µs, and not after {lifetime} µs");
            self.violation.get_or_insert_with(|| EXPIRY.violated(Some(node), text));
        }
    }

    /// The group has recovered: all entries must expire.
    fn on_phase(&mut self, context: &Context<'_>, phase: Phase) {
        if phase != Phase::Settled {
            return;
        }
        self.settled = Some(context.now());
        for (&node, task) in &mut self.tasks {
            task.left = entries_of_member(context, node);
        }
    }

    /// Returns whether all entries have expired.
    fn is_idle(&self) -> bool {
        self.tasks.values().all(|task| task.left == 0)
    }

    fn on_end(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        let is_late = self.settled.is_some_and(|it| context.now().since(it) > EXPIRE_WITHIN);
        let late = self.tasks.iter().find(|(_, task)| is_late && task.left > 0);
        if let Some((&node, task)) = late {
            let text = format!("{} entries have not expired after the recovery", task.left);
            return Err(EXPIRY.violated(Some(node), text));
        }
        self.violation.take().map_or(Ok(()), Err)
    }
}

impl Leases {
    fn send(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let task = self.tasks.get_mut(&node).expect("each node has a task");
        let mut rng = context.rng(Stream::Lease, node.get(), task.rounds);
        let number = rng.between(0, KEYS - 1);
        let (key, value) = (format!("l{number}"), format!("{node}.{}", task.rounds));
        let map = LEASES.expires_after(Ticks::new(lifetime(context, number)));
        let of_value = |call| {
            let (request, ticket) = parts_of(call);
            (request, AnyTicket::Value(ticket))
        };
        let of_flag = |call| {
            let (request, ticket) = parts_of(call);
            (request, AnyTicket::Flag(ticket))
        };
        let (label, (request, ticket)) = match rng.between(0, 9) {
            0..=2 => ("lease.set", of_value(map.set(&key, &value))),
            3..=6 => ("lease.insert", of_value(map.insert(&key, &value))),
            7 | 8 => ("lease.renew", of_flag(map.renew(&key))),
            _ => ("lease.delete", of_flag(map.delete(&key))),
        };
        let sent = Instant::now(context);
        self.written.insert(value, sent);
        task.pending.begin(task.rounds, label, Request { key, sent, ticket }, tally);
        context.request_here(ROUNDS.client_of(node), task.rounds, node, request);
    }
}

/// Returns the number of entries that a running member stores.
fn entries_of_member(context: &Context<'_>, id: NodeId) -> usize {
    context.member(id).map_or(0, |node| node.map(&LEASES).len())
}

/// Returns the ticks after which an entry expires. They only depend on its key.
fn lifetime(context: &Context<'_>, key: u64) -> u64 {
    context.plan().knobs.election_timeout * [1, 2, 4, 8][usize::try_from(key % 4).unwrap_or(0)] / 2
}

pub(super) const EXPIRY: Invariant =
    Invariant::new("TE", "map entries expire, and never before their time has passed");
const KEYS: u64 = 4;
/// The time limit for all entries to expire after the recovery, in microseconds.
const EXPIRE_WITHIN: u64 = 60_000_000;
