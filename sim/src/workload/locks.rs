//! A task beside each node that uses a lock.
//!
//! Two nodes must never both report the lock as held. The clocks of the run are at most 30 % too fast
//! or too slow, as the library requires.

use hamok::Cbor;
use hamok::embedding::Reply;
use hamok::events::{Event, LockEvent};
use hamok::internal::SortedMap;
use hamok::results::LockRequest;
use hamok::{Fence, FenceCheck, Lock, NodeId};

use super::context::Context;
use super::pending_call::{self, PendingCall, Redeem, redeemed_by};
use super::rounds::{self, PAUSE_ENDS, Rounds};
use crate::coverage::Mark;
use crate::history::Tally;
use crate::observation::{Invariant, Phase, Violation};
use crate::setup::{SimTime, Stream};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Lock);
const LOCK: Lock<(), Cbor> = Lock::new("lock");

/// The tasks of all nodes.
#[derive(Default)]
pub(super) struct Locks {
    tasks: SortedMap<NodeId, Task>,
    /// The time when the group recovered from the faults.
    settled: Option<SimTime>,
    /// Whether since then the lock was free, or its holder reported that it holds the lock.
    usable: bool,
    /// The last fence that a holder reported.
    fence: Option<Fence>,
}

#[derive(Default)]
struct Task {
    /// The last request for the lock, unless it was released.
    request: Option<LockRequest>,
    /// The last request that was to be released. The node no longer uses the lock by it.
    released: Option<LockRequest>,
    /// Its result is the new request, if any.
    pending: PendingCall<Redeem<Option<LockRequest>>>,
    rounds: u64,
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
        let Some((label, redeem)) = task.pending.take(token) else { return };
        let result = redeem(reply);
        pending_call::count(label, &result, tally);
        task.request = result.ok().flatten().or(task.request);
    }

    /// Counts the releases of locks whose holder still runs and has not released them.
    fn on_event(&mut self, context: &mut Context<'_>, _: NodeId, event: &Event) {
        let Event::Changed(change) = event else { return };
        let Some(Ok(LockEvent::Released { request, owner, .. })) = LOCK.event(change) else {
            return;
        };
        let id = owner.peer.id;
        let runs = context.status(id).is_some_and(|status| status.identity == owner);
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
        Ok(())
    }
}

impl Locks {
    fn send(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let task = self.tasks.get_mut(&node).expect("each node has a task");
        if context.node(node).is_none() || !task.pending.is_none() {
            return;
        }
        let mut rng = context.rng(Stream::Lock, node.get(), task.rounds);
        // The reply to an earlier request may be lost.
        let (request, redeem) = match own_request(context, node).or(task.request) {
            Some(request) if rng.chance(RELEASE) || task.released == Some(request) => {
                (task.request, task.released) = (None, Some(request));
                redeemed_by(LOCK.release(request), |_| None)
            }
            Some(_) if !rng.chance(SECOND_REQUEST) => return,
            _ if rng.chance(300_000) => redeemed_by(LOCK.try_acquire(()), |request| request),
            _ => redeemed_by(LOCK.acquire(()), Some),
        };
        task.pending.begin(task.rounds, "lock", redeem, tally);
        context.request_here(ROUNDS.client_of(node), task.rounds, node, request);
    }

    /// Checks that at most one running node reports the lock as held.
    fn compare_holders(&mut self, context: &mut Context<'_>) {
        self.usable = self.usable || self.settled.is_some() && self.is_usable(context);
        let mut held = self.tasks.iter().filter_map(|(&id, task)| {
            let node = context.node_for_locks(id)?;
            let request = own_request(context, id).filter(|own| task.released != Some(*own))?;
            Some((id, node.lock(&LOCK).fence(request)?))
        });
        let Some((first, fence)) = held.next() else { return };
        let second = held.next();
        drop(held);
        if let Some((second, other)) = second {
            let text = format!("{first} holds the lock with {fence}, and {second} with {other}");
            context.judge(EXCLUSIVE, Some(second), Err(text));
        }
        if self.fence.is_some_and(|last| fence.check(last) == FenceCheck::Stale) {
            let text = format!("{first} holds the lock with {fence}, after {:?}", self.fence);
            context.judge(EXCLUSIVE, Some(first), Err(text));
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

pub(super) const EXCLUSIVE: Invariant = Invariant::new(
    "MX",
    "at most one node reports a lock as held, and locks of nodes that have ended become free",
);
/// The time limit for the lock to become usable after the recovery, in microseconds.
const USABLE_WITHIN: u64 = 60_000_000;
/// The chances per round, in parts per million. Most locks are held until their node is cut off.
const RELEASE: u32 = 50_000;
const SECOND_REQUEST: u32 = 20_000;
