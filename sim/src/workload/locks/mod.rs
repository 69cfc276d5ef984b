//! A task beside each node that uses a lock.
//!
//! Two nodes must never both report the lock as held. The clocks of the run are at most 30 % too fast
//! or too slow, as the library requires. The answers and the events must be those of a queue.

mod model;

use std::collections::BTreeMap;

use hamok::{
    Event, Fence, FenceCheck, Lock, LockEvent, LockHolder, LockRequest, NodeId, Reply, Request,
    Ticket,
};

use super::call_log::{CallLog, index_of};
use super::context::Context;
use super::instant::Instant;
use super::pending_call::{self, PendingCall};
use super::rounds::{self, PAUSE_ENDS, Rounds};
use crate::coverage::Mark;
use crate::history::Tally;
use crate::observation::{Invariant, Phase, Violation};
use crate::setup::{SimTime, Stream, parts_of};
use model::{Answer, Operation, Queue};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Lock);
const LOCK: Lock<String> = Lock::new("lock");

/// The tasks of all nodes.
#[derive(Debug, Default)]
pub(super) struct Locks {
    tasks: BTreeMap<NodeId, Task>,
    log: CallLog<Queue>,
    /// The time when the group recovered from the faults.
    settled: Option<SimTime>,
    /// Whether since then the lock was free, or its holder reported that it holds the lock.
    usable: bool,
    /// The last fence that a holder reported.
    fence: Option<Fence>,
    violation: Option<Violation>,
}

#[derive(Debug, Default)]
struct Task {
    /// The last request for the lock, unless it was released.
    request: Option<LockRequest>,
    /// The last request that was to be released. The node no longer uses the lock by it.
    released: Option<LockRequest>,
    /// With the number of the call in the log.
    pending: PendingCall<(u64, AnyTicket)>,
    rounds: u64,
}

#[derive(Debug)]
enum AnyTicket {
    Acquire(Ticket<LockRequest>),
    TryAcquire(Ticket<Option<LockRequest>>),
    Release(Ticket<bool>),
}

impl rounds::Task for Locks {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.tasks = ROUNDS.start(context);
        context.timer(ROUNDS.client_of(NodeId::new(0)), PAUSE_ENDS, context.plan().tick);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        if node.get() == 0 {
            self.compare_holders(context);
            return context.timer(ROUNDS.client_of(node), PAUSE_ENDS, context.plan().tick);
        }
        let Some(task) = self.tasks.get_mut(&node) else { return };
        if task.pending.on_round(context, node, tally) {
            // The group releases what the former run has requested.
            (task.request, task.released) = (None, None);
        }
        task.rounds += 1;
        let round = task.rounds;
        if !context.is_quiet() && context.happens(Stream::Lock, node.get(), round) {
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
        let Some((label, (number, ticket))) = task.pending.take(token) else { return };
        let index = index_of(&reply);
        let answer = match ticket {
            AnyTicket::Acquire(ticket) => ticket.redeem(reply).map(|it| Answer::Request(Some(it))),
            AnyTicket::TryAcquire(ticket) => ticket.redeem(reply).map(Answer::Request),
            AnyTicket::Release(ticket) => ticket.redeem(reply).map(Answer::Flag),
        };
        pending_call::count(label, &answer, tally);
        if let Ok(Answer::Request(Some(request))) = answer {
            task.request = Some(request);
        }
        self.log.end(number, index, answer);
    }

    /// Counts the releases of locks whose holder still runs and has not released them.
    fn on_event(&mut self, context: &mut Context<'_>, _: NodeId, event: &Event) {
        let Event::Changed(change) = event else { return };
        let Some(Ok(event)) = LOCK.event(change) else { return };
        self.log.report(change.index().get(), event.clone(), Instant::now(context));
        let LockEvent::Released { request, owner, .. } = event else { return };
        let id = owner.peer.id;
        let runs = context.node(id).is_some_and(|node| node.status().identity == owner);
        if runs && self.tasks.get(&id).is_some_and(|task| task.released != Some(request)) {
            context.reached(Mark::OwnerEnded);
        }
    }

    fn on_phase(&mut self, context: &Context<'_>, phase: Phase) {
        if phase != Phase::Settled {
            return;
        }
        self.settled = Some(context.now());
        self.usable = self.is_usable(context);
    }

    /// Returns whether the lock can be used after the recovery.
    fn is_idle(&self) -> bool {
        self.settled.is_none() || self.usable
    }

    fn on_end(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        let is_late = self.settled.is_some_and(|it| context.now().since(it) > USABLE_WITHIN);
        if is_late && !self.usable {
            let text = "the lock still belongs to a process that has ended".to_owned();
            return Err(EXCLUSIVE.violated(None, text));
        }
        self.violation.take().map_or(Ok(()), Err)?;
        let Some(latest) = context.latest_member() else { return Ok(()) };
        let replayed = self.log.replay(Queue::default(), latest.status().applied.get());
        let result = replayed.and_then(|queue| queue.compare(latest.lock(&LOCK)));
        result.map_err(|text| ORDERED.violated(None, text))
    }
}

impl Locks {
    fn send(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let task = self.tasks.get_mut(&node).expect("each node has a task");
        let Some(running) = context.node(node).filter(|_| task.pending.is_none()) else { return };
        // The reply to an earlier request may be lost.
        let held = own_request(context, node).or(task.request);
        let mut rng = context.rng(Stream::Lock, node.get(), task.rounds);
        let value = format!("{node}.{}", task.rounds);
        let process = context.identity(node).expect("it runs");
        let holder = running.lock(&LOCK).holder().ok().flatten();
        let operation = match (held, holder) {
            (Some(request), _) if rng.chance(RELEASE) || task.released == Some(request) => {
                (task.request, task.released) = (None, Some(request));
                Operation::Release { process, request }
            }
            (Some(_), _) if !rng.chance(SECOND_REQUEST) => return,
            // The group must refuse to release the request of another process.
            (None, Some(LockHolder { request, .. })) if rng.chance(RELEASE) => {
                Operation::Release { process, request }
            }
            _ => Operation::Acquire { value, waits: !rng.chance(300_000) },
        };
        let (request, ticket) = call(&operation);
        let number = self.log.begin(operation, Instant::now(context));
        task.pending.begin(task.rounds, LABEL, (number, ticket), tally);
        context.request_here(ROUNDS.client_of(node), task.rounds, node, request);
    }

    /// Checks that at most one running node reports the lock as held.
    fn compare_holders(&mut self, context: &mut Context<'_>) {
        self.usable = self.usable || self.settled.is_some() && self.is_usable(context);
        let mut held = self.tasks.iter().filter_map(|(&id, task)| {
            let node = context.node(id).filter(|_| context.is_awake(id))?;
            let request = own_request(context, id).filter(|own| task.released != Some(*own))?;
            Some((id, node.lock(&LOCK).fence(request)?))
        });
        let Some((first, fence)) = held.next() else { return };
        if let Some((second, other)) = held.next() {
            let text = format!("{first} holds the lock with {fence}, and {second} with {other}");
            self.violation.get_or_insert_with(|| EXCLUSIVE.violated(Some(second), text));
        }
        drop(held);
        if self.fence.is_some_and(|last| fence.check(last) == FenceCheck::Stale) {
            let text = format!("{first} holds the lock with {fence}, after {:?}", self.fence);
            self.violation.get_or_insert_with(|| EXCLUSIVE.violated(Some(first), text));
        }
        if self.fence.replace(fence) != Some(fence) {
            context.isolate_holder(first, fence.index().get());
        }
    }

    /// Returns whether the lock is free for all members, or its holder reports that it holds the lock.
    fn is_usable(&self, context: &Context<'_>) -> bool {
        let mut members = self.tasks.keys().filter_map(|id| context.member(*id));
        members.all(|node| match node.lock(&LOCK).holder() {
            Ok(Some(held)) => context
                .node(held.owner.peer.id)
                .is_some_and(|holder| holder.lock(&LOCK).fence(held.request).is_some()),
            _ => true,
        })
    }
}

/// Returns the request by which a node holds the lock, as far as it has applied the log.
fn own_request(context: &Context<'_>, id: NodeId) -> Option<LockRequest> {
    let holder = context.node(id)?.lock(&LOCK).holder().ok().flatten()?;
    (holder.owner.peer.id == id && Some(holder.owner) == context.identity(id))
        .then_some(holder.request)
}

fn call(operation: &Operation) -> (Request, AnyTicket) {
    match operation {
        Operation::Acquire { value, waits: true } => {
            let (request, ticket) = parts_of(LOCK.acquire(value));
            (request, AnyTicket::Acquire(ticket))
        }
        Operation::Acquire { value, waits: false } => {
            let (request, ticket) = parts_of(LOCK.try_acquire(value));
            (request, AnyTicket::TryAcquire(ticket))
        }
        Operation::Release { request, .. } => {
            let (request, ticket) = parts_of(LOCK.release(*request));
            (request, AnyTicket::Release(ticket))
        }
    }
}

pub(super) const EXCLUSIVE: Invariant = Invariant::new(
    "MX",
    "at most one node reports a lock as held, and locks of nodes that have ended become free",
);
pub(super) const ORDERED: Invariant =
    Invariant::new("LQ", "calls on a lock return what a queue of requests returns");
const LABEL: &str = "lock";
/// The time limit for the lock to become usable after the recovery, in microseconds.
const USABLE_WITHIN: u64 = 60_000_000;
/// The chances per round, in parts per million. Most locks are held until their node is cut off.
const RELEASE: u32 = 50_000;
const SECOND_REQUEST: u32 = 20_000;
