//! Tasks that mix all calls with deadlines and owners, and a model that predicts what they do.
//!
//! The model follows the committed log. It finds each call there by its session and sequence number, so it needs
//! no search, and unknown outcomes hide nothing. It predicts every result, event and local read. To add a call,
//! [pair](draw::pair) it with its effect.
//!
//! - `task.rs` makes the calls that `draw.rs` selects from `maps.rs`, `ranges.rs`, `jobs.rs`, `owners.rs`,
//!   `transactions.rs` and `limit.rs`.
//! - `follower.rs` applies the log to the model, which is `state.rs` on `table.rs`. `removal.rs` lets time pass there.
//! - `views.rs` compares local reads, and `timing.rs` compares the time. `mistake.rs` has the invariants.

mod draw;
mod follower;
mod jobs;
mod limit;
mod maps;
mod mistake;
mod owners;
mod ranges;
mod removal;
mod state;
mod table;
mod task;
mod timing;
mod transactions;
mod views;

use hamok::embedding::Reply;
use hamok::events::Event;
use hamok::internal::{EntryContent, SortedMap};
use hamok::operating::take_snapshot;
use hamok::results::JobReceipt;
use hamok::{Jobs, NodeId};

use self::draw::{Draw, Operation};
use self::follower::{Follower, SentCall};
use self::mistake::Mistake;
pub(super) use self::mistake::{EXPIRY, JOBS_CORRECT, LEASES_LAST, LOCK_ORDERED, PREDICTED};
use self::table::Owner;
pub(super) use self::task::ROUNDS;
use self::task::{Pending, Task};
use super::context::Context;
use super::instant::Instant;
use super::rounds::{self, PAUSE_ENDS};
use crate::coverage::counted;
use crate::history::Tally;
use crate::observation::Phase;
use crate::setup::{Plan, Stream, request_of};

#[derive(Default)]
pub(super) struct Model {
    follower: Follower,
    tasks: SortedMap<NodeId, Task>,
    /// The kinds of calls in this run. With few, their rare combinations are frequent.
    kinds: Vec<Kind>,
    /// Whether the tasks rest for long times, so that the group has no deadline.
    rests: bool,
    receipts: Vec<JobReceipt>,
    /// Whether no node was compared with the latest state.
    is_changed: bool,
    phase: Option<Phase>,
    /// Whether the recovered group has yet to end something.
    awaits_ends: bool,
}

type Kind = fn(&mut Draw<'_>) -> Option<Operation>;

/// A run has all or none of a family.
const FAMILIES: [&[Kind]; 8] = [
    &[|it| it.map_write(), |it| it.map_change(), |it| it.map_read(), |it| it.range_read()],
    &[|it| it.whole_map()],
    &[|it| it.crowd(), |it| it.process_end()],
    &[|it| it.lock(), |it| it.lock(), |it| it.process_end()],
    LEASE_CALLS,
    JOB_CALLS,
    &[|it| it.transaction(), |it| it.transaction()],
    &[|it| it.schedule()],
];
const LEASE_CALLS: &[Kind] = &[|it| it.lease(), |it| it.lease()];
const JOB_CALLS: &[Kind] =
    &[|it| it.job_push(), |it| it.job_claim(), |it| it.job_attempt(), |it| it.job_change()];

impl rounds::Task for Model {
    fn on_start(&mut self, context: &mut Context<'_>) {
        let mut rng = context.rng(Stream::Model, 0, 0);
        let Plan { leases, jobs, .. } = *context.plan();
        let mut families = Vec::from_iter(leases.then_some(LEASE_CALLS));
        families.extend(jobs.then_some(JOB_CALLS));
        if families.is_empty() {
            families.extend(FAMILIES.into_iter().filter(|_| rng.chance(600_000)));
        }
        self.kinds = families.concat();
        self.kinds.push(FAMILIES[0][0]);
        self.rests = rng.chance(200_000);
        if rng.chance(250_000) {
            self.kinds.push(|it| it.job_crowd());
        }
        if context.plan().options.state_limit.is_some() {
            self.follower.state.may_be_limited = true;
            self.kinds.push(|it| it.limit());
        }
        self.tasks = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, id: NodeId, _: &mut Tally) {
        self.follow(context);
        let state = &self.follower.state;
        let is_running = |owner| match owner {
            Owner::Process(it) => context.status(it.peer.id).is_some_and(|s| s.identity == it),
            Owner::Lease(_) => false,
        };
        // Regular transactions would never let the nodes agree for long.
        let has_regular = state.schedule.0.iter().any(|slot| slot.value.0 > 0);
        let is_settled = self.phase == Some(Phase::Settled);
        self.awaits_ends = is_settled && (has_regular || !state.owners().all(is_running));
        let lifts_limit = context.is_healed() && state.has_limit_to_lift();
        let cleans_up = (lifts_limit || is_settled && has_regular) && context.member(id).is_some();
        let rests = self.rests && (context.now().micros() / REST).is_multiple_of(2);
        let Some(task) = self.tasks.get_mut(&id) else { return };
        task.rounds += 1;
        let round = task.rounds;
        // The node gets the refused number again before it has replayed its log.
        if std::mem::take(&mut task.was_refused) && context.restart(id, DOWNTIME) {
            return context.timer(ROUNDS.client_of(id), PAUSE_ENDS, DOWNTIME);
        }
        let is_active = context.node(id).is_some() && !rests && !context.is_quiet();
        let may_send = cleans_up || is_active && context.happens(Stream::Model, id.get(), round);
        if task.proceed(context, id, may_send) {
            let kinds = self.kinds.clone();
            self.send(context, id, |draw| match cleans_up {
                true if lifts_limit => draw.new_limit(None),
                true => Draw::schedule_drop(),
                false => draw.retry(|draw| draw.any(&kinds)?(draw)),
            });
        }
        if is_active && context.rng(Stream::Model, id.get(), round | 1 << 41).chance(10_000) {
            let mut uses = Vec::new();
            context.request_here(
                ROUNDS.client_of(id),
                0,
                id,
                request_of(counted!(uses, take_snapshot())),
            );
            context.used(&uses, PREDICTED);
        }
        ROUNDS.pause(context, id, round);
    }

    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (id, token): (NodeId, u64),
        reply: Reply,
        _: &mut Tally,
    ) {
        self.follow(context);
        self.note_renewals();
        let Some(task) = self.tasks.get_mut(&id) else { return };
        let result = task.on_reply((context, &mut self.follower), token, reply);
        judge(context, Some(id), result);
    }

    fn on_event(&mut self, context: &mut Context<'_>, id: NodeId, event: &Event) {
        self.follow(context);
        let mut result = Ok(());
        if let Event::Heartbeat { leader } = event {
            if leader.peer.id == id && self.phase <= Some(Phase::Settled) {
                self.note_renewals();
                result = self.follower.timing.on_heartbeat(context, &self.follower.state, id);
                self.renew_too_late(context, id);
                self.disturb_owners(context, id);
            }
        } else if (self.is_changed || matches!(event, Event::SnapshotLoaded { .. }))
            && let (Some(node), Some(status)) = (context.node(id), context.status(id))
            && status.applied == self.follower.state.now.index
        {
            self.is_changed = false;
            result = self.follower.state.compare(node, status);
        }
        judge(context, Some(id), result);
    }

    fn on_phase(&mut self, _: &Context<'_>, phase: Phase) {
        self.phase = Some(phase);
        self.awaits_ends = phase == Phase::Settled;
    }

    fn is_idle(&self) -> bool {
        // The writes of the last stage need room.
        let awaits_room =
            self.phase == Some(Phase::Settled) && self.follower.state.has_limit_to_lift();
        !self.awaits_ends && !awaits_room
    }
}

impl Model {
    fn send(
        &mut self,
        context: &mut Context<'_>,
        id: NodeId,
        operation: impl FnOnce(&mut Draw<'_>) -> Operation,
    ) {
        let (Some(node), Some(task)) = (context.node(id), self.tasks.get_mut(&id)) else { return };
        let Follower { state, leases, .. } = &self.follower;
        let jobs = node.jobs(&Jobs::<i64>::new(state::JOBS));
        self.receipts.drain(..self.receipts.len().saturating_sub(2));
        let attempts = state.claims.0.iter().flat_map(|claim| jobs.claimed(claim.key));
        self.receipts.extend(attempts.map(|job| job.receipt));
        let mut draw = Draw {
            rng: context.rng(Stream::Model, id.get(), task.rounds),
            state,
            node,
            process: context.identity(id).expect("it runs"),
            knobs: context.plan().knobs,
            leases: &leases[leases.len().saturating_sub(3)..],
            receipts: &self.receipts,
            id: ((task.rounds * 100 + id.get()) * 100).cast_signed(),
            is_scheduled: false,
            uses: Vec::new(),
            renews: None,
        };
        let Operation { call, effect } = operation(&mut draw);
        let Draw { uses, renews, .. } = draw;
        let (sent, after, answers) = (Instant::now(context), state.now.index, Vec::new());
        renews.into_iter().for_each(|lease| self.follower.timing.on_renewing(lease));
        let sent = SentCall { effect, sent, after, uses, is_excluded: false, answers };
        task.begin((context, &mut self.follower), id, call.into_request(), (sent, renews));
    }

    /// Renews a lease at the leader that has just appended its end.
    fn renew_too_late(&mut self, context: &mut Context<'_>, id: NodeId) {
        let state = &self.follower.state;
        let last = context.last_entry(id).filter(|entry| entry.id().index > state.now.index);
        if let Some(EntryContent::End { leases, .. }) = last.and_then(|entry| entry.content())
            && let Some(&lease) = leases.first().filter(|lease| state.is_open(**lease))
            && let Some(task) = self.tasks.get_mut(&id).filter(|_| !context.is_quiet())
        {
            task.rounds += 1;
            let may_send =
                context.node(id).is_some() && context.happens(Stream::Model, id.get(), task.rounds);
            if task.proceed(context, id, may_send) {
                self.send(context, id, |draw| draw.renewal(lease));
            }
        }
    }

    /// Causes faults at the moments when they matter to leases and workers.
    fn disturb_owners(&self, context: &mut Context<'_>, leader: NodeId) {
        let Follower { state, timing, .. } = &self.follower;
        let mut rng = context.rng(Stream::Model, leader.get(), context.now().micros() | 1 << 42);
        if state.leases.0.iter().any(|it| timing.ends_soon(context, it.key)) && rng.chance(300_000)
        {
            context.transfer_in_vain(leader);
        }
        // The jobs of the one worker must not go to the claim of the other one.
        let worker = |waits: bool| {
            let claims = state.claims.0.iter().filter(|it| it.value.jobs.is_empty() == waits);
            claims
                .map(|it| it.value.owner)
                .find(|it| it.peer.id != leader && context.identity(it.peer.id) == Some(*it))
        };
        if let (Some(busy), Some(waiting)) = (worker(false), worker(true))
            && busy != waiting
            && rng.chance(30_000)
            && context.restart(busy.peer.id, DOWNTIME)
        {
            context.restart(waiting.peer.id, DOWNTIME);
        }
    }

    fn note_renewals(&mut self) {
        for task in self.tasks.values() {
            if let Some(Pending::Read { renews: Some(lease), .. }) = task.pending {
                self.follower.timing.on_renewing(lease);
            }
        }
    }

    /// Applies the new entries, and evaluates the pending reads after each change.
    fn follow(&mut self, context: &mut Context<'_>) {
        while let Some(entry) = context.next_applied() {
            let result = self.follower.apply(context, entry);
            if !matches!(result, Ok(true)) {
                judge(context, None, result.map(drop));
                continue;
            }
            self.is_changed = true;
            let state = &mut self.follower.state;
            for task in self.tasks.values_mut() {
                if let Some(Pending::Read { call, .. }) = &mut task.pending {
                    call.answers.push((state.now.index, state.execute(&call.effect)));
                }
            }
        }
    }
}

fn judge(context: &mut Context<'_>, id: Option<NodeId>, result: Result<(), Mistake>) {
    if let Err(Mistake(invariant, text)) = result {
        context.judge(invariant, id, Err(text));
    }
}

const REST: u64 = 20_000_000;
const DOWNTIME: u64 = 20_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::rounds::Task as _;

    /// A task may set a limit after the faults. The group would then refuse the writes of the last stage.
    #[test]
    fn the_last_stage_waits_until_the_limit_is_lifted() {
        let mut model = Model { phase: Some(Phase::Settled), ..Model::default() };
        let state = &mut model.follower.state;
        state.may_be_limited = true;
        state.limit = Some(Some(2_000));
        assert!(!model.is_idle());

        model.follower.state.limit = Some(None);
        assert!(model.is_idle());
    }
}
