//! A task beside each node that sets a key to 1, 2, 3 … and reads it, without waiting for the replies.
//!
//! The value must never decrease, and a read must see each earlier call that succeeds. The calls have
//! different timeouts, and some are cancelled, so they leave gaps. The task also checks that `sync` on a
//! remote map waits for the operations that are queued.

use std::ops::Range;

use hamok::Cbor;
use hamok::embedding::{Outcome, Reply, RequestId, Ticket, cancel};
use hamok::events::{Event, MapEvent};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::Index;
use hamok::{Collection, Failure, Map, NodeId, RemoteMap, Ticks};

use super::context::Context;
use super::rounds::{self, Rounds};
use crate::coverage::counted;
use crate::history::Tally;
use crate::observation::Invariant;
use crate::setup::{Rng, Stream, parts_of};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Order);
/// Each process run has a key: the id of its node, and the number of its start.
const POSITIONS: Map<(u64, u64), u64> = Map::new("positions");
/// Its deadline is so distant that the leader seldom appends the time.
const DISTANT: Map<(), ()> = Map::new("distant");
/// The clients write it.
const FAR: RemoteMap<String, String, Cbor> = RemoteMap::new("far-keys");

/// The tasks of all nodes.
#[derive(Debug, Default)]
pub(super) struct Order {
    rounds: SortedMap<NodeId, u64>,
    processes: SortedMap<(u64, u64), Process>,
    /// The number of the last call of any task. It is the token of the call, and the value that it sets.
    last: u64,
}

#[derive(Debug, Default)]
struct Process {
    pending: SortedMap<u64, Pending>,
    applied: SortedSet<u64>,
    succeeded: SortedSet<u64>,
    not_executed: SortedSet<u64>,
    /// For each read that has not seen all earlier calls, the calls from the first missed one to the read.
    missed: Vec<Range<u64>>,
    /// What was committed at each pending call of `sync`, and at the last one that has succeeded.
    syncs: SortedMap<u64, Index>,
    synced: Index,
}

#[derive(Debug)]
struct Pending {
    is_read: bool,
    round: u64,
    ticket: Ticket<Option<u64>>,
}

impl rounds::Task for Order {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.rounds = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, _: &mut Tally) {
        let Some(round) = self.rounds.get_mut(&node) else { return };
        *round += 1;
        let round = *round;
        let is_up = context.status(node).is_some();
        if is_up && !context.is_quiet() && context.happens(Stream::Order, node.get(), round) {
            let mut rng = context.rng(Stream::Order, node.get(), round | 1 << 41);
            self.call(context, node, round, &mut rng);
        }
        ROUNDS.pause(context, node, round);
    }

    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (node, token): (NodeId, u64),
        reply: Reply,
        _: &mut Tally,
    ) {
        let Some(process) = self.processes.get_mut(&(node.get(), context.starts(node))) else {
            return;
        };
        if let (Some(index), Outcome::Done { .. }) = (process.syncs.remove(&token), reply.outcome())
        {
            process.synced = process.synced.max(index);
        }
        let Some(Pending { is_read, ticket, .. }) = process.pending.remove(&token) else { return };
        match ticket.redeem(reply) {
            Ok(seen) if is_read => {
                let missed = seen.unwrap_or(0) + 1..token;
                process.missed.extend(Some(missed).filter(|it| !it.is_empty()));
            }
            Ok(_) => drop(process.succeeded.insert(token)),
            Err(Failure::NotExecuted(_)) => drop(process.not_executed.insert(token)),
            Err(_) => {}
        }
        context.judge(IN_ORDER, Some(node), process.check(token));
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        let Event::Changed(change) = event else { return };
        if let Some(operation) = change.operation().filter(|_| change.collection() == FAR.name()) {
            let process = self.processes.get(&(node.get(), context.starts(node)));
            let is_late = process.is_some_and(|it| operation <= it.synced);
            let text = is_late.then(|| format!("`sync` has not waited for {change}"));
            return context.judge(IN_ORDER, Some(node), text.map_or(Ok(()), Err));
        }
        let (key, old, new) = match POSITIONS.event(change) {
            Some(Ok(MapEvent::Update { key, old, new })) => (key, old, new),
            Some(Ok(MapEvent::Insert { key, value })) => (key, 0, value),
            Some(_) | None => return,
        };
        let process = self.processes.entry(key).or_default();
        process.applied.insert(new);
        let result = if new > old {
            process.check(new)
        } else {
            Err(format!("call {new} of node {} took effect after its call {old}", key.0))
        };
        context.judge(IN_ORDER, Some(node), result);
    }
}

impl Order {
    fn call(&mut self, context: &mut Context<'_>, node: NodeId, round: u64, rng: &mut Rng) {
        let (client, key) = (ROUNDS.client_of(node), (node.get(), context.starts(node)));
        let (process, mut uses) = (self.processes.entry(key).or_default(), Vec::new());
        if let Some(&(token, _)) = process.pending.last().filter(|_| rng.chance(100_000)) {
            let (request, _) = parts_of(counted!(uses, cancel(RequestId::new(token))));
            context.request_here(client, 0, node, request);
        }
        if let Some(status) = context.status(node).filter(|it| it.load.queued_operations > 0)
            && process.syncs.len() < 2
        {
            self.last += 1;
            process.syncs.insert(self.last, status.committed);
            context.request_here(client, self.last, node, parts_of(FAR.sync()).0);
        }
        if rng.chance(10_000) && !context.plan().options.model {
            let ticks = context.plan().knobs.election_timeout * rng.magnitude(100, 10_000);
            let (request, _) = parts_of(DISTANT.expires_after(Ticks::new(ticks)).set((), ()));
            context.request_here(client, 0, node, request);
        }
        // A suspended node loses requests.
        process.pending.retain(|_, it| round - it.round < LONGEST_WAIT);
        for _ in process.pending.len() as u64..rng.between(0, 5) {
            self.last += 1;
            let is_read = rng.chance(250_000);
            let call = if is_read { POSITIONS.read(key) } else { POSITIONS.set(key, self.last) };
            let (request, ticket) = parts_of(call);
            let request = match rng.between(0, 5) {
                0 => request.with_timeout(Ticks::new(rng.magnitude(1, 20))),
                1 => request.while_busy(),
                2 if process.pending.is_empty() || is_read => request.until_known(),
                _ => request,
            };
            process.pending.insert(self.last, Pending { is_read, round, ticket });
            context.request_here(client, self.last, node, request);
        }
        context.used(&uses, IN_ORDER);
    }
}

impl Process {
    /// Checks what is known after the reply to a call, or after its effect.
    fn check(&mut self, call: u64) -> Result<(), String> {
        if self.applied.contains(&call) && self.not_executed.contains(&call) {
            return Err(format!("call {call} took effect, although it was not executed"));
        }
        for missed in &self.missed {
            if let Some(call) = self.succeeded.range(missed.clone()).next() {
                return Err(format!("read {} has missed call {call}, which succeeded", missed.end));
            }
        }
        self.missed.retain(|missed| self.pending.range(missed.clone()).next().is_some());
        Ok(())
    }
}

pub(super) const IN_ORDER: Invariant =
    Invariant::new("CO", "the calls of a node take effect in their order, and its reads see them");
/// The number of rounds after which a call without a reply is forgotten.
const LONGEST_WAIT: u64 = 50;
