//! Executes the queued operations of remote maps, by calls on external stores, while this node is
//! leader.
//!
//! One log entry queues an operation, and a later one completes it with its outcome. In between, the leader passes
//! the front of the queue to the external store, with one call per map at a time, and proposes the outcomes. A call
//! that is refused or unanswered is repeated with increasing delays. It does not just fail, because it may have taken effect.
//! An outcome that cannot be proposed yet is kept and proposed again; the operation is not executed again.
//!
//! Each operation takes effect once, for these reasons:
//!
//! - A call always begins with the first operation that the applied state has not completed. A new leader first
//!   applies all outcomes that earlier leaders committed.
//! - The row of the store has the outcomes of the last call that it executed. If the first operation of a call is
//!   among them, the store executes nothing and returns them ([`RemoteFence::judge`]). So it does not matter how long
//!   the next batch is, or how many outcomes were committed.
//! - The store only replaces the row for a call that begins after its last operation. All its outcomes are committed
//!   by then.
//!
//! An operation that is given up gets a call with the same fence that changes nothing, so the row excludes a late copy. The
//! decision is committed before that call, so each later leader can interpret the row.
//!
//! A deposed leader ignores the results of its calls. They may take effect until the first call of the next leader
//! reaches the store, but not afterwards.
//!
//! Closing a map on the leader, or stopping the leader, does not stop the execution, because the
//! operations belong to the group.

mod results;

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::bad_keys::BadKeys;
use super::batch_limit::BatchLimit;
use super::waits::Waits;
use crate::commands::{Calls, RemoteAction, RemoteBatch, RemoteFence, RemoteOperation, StoreError};
use crate::config::Config;
use crate::interface::{Output, Problem, move_outputs};
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::tables::CollectionRef;
use crate::types::{Bytes, Index, Name, RemoteCallId, SortedMap, SortedSet, Term};
use crate::wire::Proposal;

/// The operations of remote maps that this node executes as leader.
#[derive(Debug)]
pub(crate) struct RemoteExecutor {
    limits: Limits,
    store_executes_batches: bool,
    /// The term in which this node makes calls, or `None` if it must not make any.
    term: Option<Term>,
    /// The last term in which it has made calls.
    last_term: Term,
    /// The operations up to this index are older than these calls, so earlier ones may have run them.
    inherited: Index,
    /// Queued operations up to this index were scanned in this term.
    scanned: Index,
    /// The front of each queue: by its first operation until the store has executed that, and then by the last one
    /// that has an outcome.
    active: SortedMap<Index, ActiveOperation>,
    /// Active operations to call, and completed ones to propose, by due time.
    to_call: SortedSet<(u64, Index)>,
    to_propose: SortedSet<(u64, Index)>,
    /// Calls of any term without a result, and the active operations that wait for them.
    in_flight: SortedMap<RemoteCallId, Option<Index>>,
    waits: Waits,
    experiences: SortedMap<Name, Experience>,
    outputs: Vec<Output>,
    repeated: u64,
    refused: u64,
}

#[derive(Debug)]
struct Limits {
    retry_delay: u64,
    max_retry_delay: u64,
    calls: u64,
    entry_bytes: u64,
    step_bytes: u64,
    /// How long further bad keys are expected after one.
    bad_key_memory: u64,
}

/// What this node has learned about the store of a map. It outlasts an empty queue.
#[derive(Debug, Default)]
struct Experience {
    batch_limit: BatchLimit,
    bad_keys: BadKeys,
    /// A plain store executes only the first operation of a batch.
    is_plain: bool,
}

/// The front of the queue of a map.
#[derive(Debug)]
struct ActiveOperation {
    map: Name,
    stage: Stage,
    /// The delay before the next retry.
    retry_delay: u64,
    /// The most operations in the next call.
    max_operations: usize,
    /// Whether an earlier call may have run the first operation. A plain store cannot tell.
    may_have_run: bool,
    /// That of the current or the next call.
    purpose: Purpose,
    /// The probes in a row that have worked while the keys were unreadable.
    good_probes: u32,
}

#[derive(Clone, Debug, PartialEq)]
enum Purpose {
    Execute,
    /// Shows whether the store can read anything else.
    Probe,
    /// Ends an operation whose keys are unreadable.
    Fail(StoreError),
    GiveUp,
}

#[derive(Debug)]
enum Stage {
    /// To be called at this time.
    ToCall {
        at: u64,
        is_retry: bool,
    },
    Called {
        call: RemoteCallId,
        operations: usize,
    },
    /// The store has returned outcomes. The commands that contain them are to be proposed at this
    /// time.
    Completed {
        commands: VecDeque<Bytes>,
        at: u64,
    },
    /// The commands are in the log of this leader. They are applied unless this node loses leadership.
    Proposed,
}

impl RemoteExecutor {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            limits: Limits {
                retry_delay: config.remote_retry.get(),
                max_retry_delay: config.max_remote_retry.get().max(config.remote_retry.get()),
                calls: config.max_remote_calls,
                entry_bytes: config.max_entry_bytes,
                step_bytes: config.step_budget_bytes,
                bad_key_memory: 30 * config.store_patience(),
            },
            store_executes_batches: config.store_executes_batches,
            term: None,
            last_term: Term::ZERO,
            inherited: Index::ZERO,
            scanned: Index::ZERO,
            active: SortedMap::new(),
            to_call: SortedSet::new(),
            to_propose: SortedSet::new(),
            in_flight: SortedMap::new(),
            waits: Waits::new(config),
            experiences: SortedMap::new(),
            outputs: Vec::new(),
            repeated: 0,
            refused: 0,
        }
    }

    /// Makes the calls and proposes the outcomes that are due, within the step's budget. `may_call`
    /// is false while this node is halted, and before an old group has switched its version.
    #[inline(always)]
    pub(crate) fn advance(
        &mut self,
        raft: &mut Raft,
        state: &ReplicatedState,
        applied: Index,
        calls: &mut Calls,
        now: u64,
        may_call: bool,
    ) {
        let leads = raft.leadership().filter(|(_, first)| may_call && applied >= *first);
        let term = leads.map(|(term, _)| term);
        if self.term != term {
            self.reset(leads, applied);
        }
        if let Some(term) = term
            && self.has_work_left(state, now)
        {
            self.execute_due(raft, term, state, calls, now);
        }
    }

    fn execute_due(
        &mut self,
        raft: &mut Raft,
        term: Term,
        state: &ReplicatedState,
        calls: &mut Calls,
        now: u64,
    ) {
        self.scan_queues(state, now);
        self.review_waits(raft, state, now);
        let mut budget = self.limits.step_bytes;
        while budget > 0
            && let Some(operation) = self.next_to_propose(now)
        {
            self.propose(&mut budget, operation, raft, now);
        }
        let mut budget = self.limits.step_bytes;
        while budget > 0
            && let Some(operation) = self.next_to_call(now)
        {
            self.call(&mut budget, operation, raft, term, state, calls);
            let entry = self.active.get(&operation).expect("it was just called");
            self.waits.on_call(operation, entry.called_operations() > 1, now);
        }
    }

    /// Handles the completion of an operation. After the last one of a call, the next one of its map becomes active.
    pub(crate) fn on_completed(&mut self, operation: Index, state: &ReplicatedState, now: u64) {
        let Some(entry) = self.active.remove(&operation) else { return };
        self.leave_stage(operation, &entry.stage);
        self.waits.end(operation);
        if let Some(next) = state.first_queued_index(&entry.map) {
            self.activate(next, entry.map, entry.max_operations, false, now);
        }
    }

    /// Cancels the alarm of an operation, or abandons its call.
    fn leave_stage(&mut self, operation: Index, stage: &Stage) {
        match *stage {
            Stage::ToCall { at, .. } => drop(self.to_call.remove(&(at, operation))),
            Stage::Called { call, .. } => drop(self.in_flight.get_mut(&call).map(Option::take)),
            Stage::Completed { at, .. } => drop(self.to_propose.remove(&(at, operation))),
            Stage::Proposed => {}
        }
    }

    /// Reports the stalled operations, and stops waiting for those that were given up. Their calls may never return.
    fn review_waits(&mut self, raft: &mut Raft, state: &ReplicatedState, now: u64) {
        for _ in 0..self.limits.step_bytes.div_ceil(REVIEW_COST) {
            let Some(operation) = self.waits.review(raft, now) else { return };
            let entry = self.active.get_mut(&operation).expect("waiting operations are active");
            if state.is_given_up(operation) && entry.purpose != Purpose::GiveUp {
                entry.purpose = Purpose::GiveUp;
                entry.retry_delay = self.limits.retry_delay;
                let next = Stage::ToCall { at: now, is_retry: true };
                let stage = core::mem::replace(&mut entry.stage, next);
                self.leave_stage(operation, &stage);
                self.to_call.insert((now, operation));
            }
        }
    }

    pub(crate) fn problem(&self, state: &ReplicatedState, now: u64) -> Option<Problem> {
        self.waits.problem(state, now)
    }

    fn experience(&mut self, map: &Name) -> &mut Experience {
        if self.experiences.len() >= MAX_EXPERIENCES && self.experiences.get(map).is_none() {
            self.experiences.clear();
        }
        self.experiences.entry(map.clone()).or_default()
    }

    /// Returns whether another step would make progress.
    #[inline(always)]
    pub(crate) fn has_work_left(&self, state: &ReplicatedState, now: u64) -> bool {
        self.term.is_some()
            && state.queued_operations() > 0
            && state.next_queued(self.scanned).is_some()
            || !self.active.is_empty() && self.first_alarm() <= now
    }

    #[inline]
    pub(crate) fn next_alarm(&self) -> u64 {
        if self.active.is_empty() { u64::MAX } else { self.first_alarm() }
    }

    #[inline(never)]
    fn first_alarm(&self) -> u64 {
        let call = self.to_call.first().filter(|_| self.has_free_call());
        let alarms = call.into_iter().chain(self.to_propose.first());
        alarms.map(|(at, _)| *at).fold(self.waits.next_review(), u64::min)
    }

    /// Moves the outputs to `outputs`.
    #[inline]
    pub(crate) fn take_outputs(&mut self, outputs: &mut Vec<Output>) {
        move_outputs(&mut self.outputs, outputs);
    }

    /// Returns the number of calls without a result.
    pub(crate) fn len(&self) -> u64 {
        self.in_flight.len() as u64
    }

    pub(crate) fn repeated(&self) -> u64 {
        self.repeated
    }

    pub(crate) fn refused(&self) -> u64 {
        self.refused
    }

    /// Starts a term as leader, with the index of its first entry, or stops making calls.
    fn reset(&mut self, leads: Option<(Term, Index)>, applied: Index) {
        self.term = leads.map(|(term, _)| term);
        if let Some((term, first)) = leads {
            // A node that was halted continues in the same term.
            self.inherited = if term == self.last_term { applied } else { first };
            self.last_term = term;
        }

        self.scanned = Index::ZERO;
        self.active.clear();
        self.to_call.clear();
        self.to_propose.clear();
        self.waits.clear();
        self.in_flight.iter_mut().for_each(|(_, operation)| *operation = None);
    }

    /// Activates the newly queued operations that are first in their queues.
    fn scan_queues(&mut self, state: &ReplicatedState, now: u64) {
        let mut budget = self.limits.step_bytes;
        while budget > 0
            && let Some((operation, map)) = state.next_queued(self.scanned)
        {
            budget = budget.saturating_sub(SCAN_COST);
            self.scanned = operation;
            if state.first_queued_index(map) == Some(operation) {
                let may_have_run = operation <= self.inherited;
                self.activate(operation, map.clone(), FIRST_BATCH, may_have_run, now);
            }
        }
    }

    /// Activates the first operation of a map, unless it is active.
    fn activate(
        &mut self,
        operation: Index,
        map: Name,
        max_operations: usize,
        may_have_run: bool,
        now: u64,
    ) {
        let retry_delay = self.limits.retry_delay;
        self.active.entry(operation).or_insert_with(|| {
            self.to_call.insert((now, operation));
            self.waits.begin(operation, map.clone(), now);
            let stage = Stage::ToCall { at: now, is_retry: false };
            ActiveOperation {
                map,
                stage,
                retry_delay,
                max_operations,
                may_have_run,
                purpose: Purpose::Execute,
                good_probes: 0,
            }
        });
    }

    fn has_free_call(&self) -> bool {
        self.len() < self.limits.calls
    }

    #[inline]
    fn next_to_call(&self, now: u64) -> Option<Index> {
        let due = self.to_call.first().filter(|(at, _)| *at <= now && self.has_free_call());
        due.map(|(_, operation)| *operation)
    }

    #[inline]
    fn next_to_propose(&self, now: u64) -> Option<Index> {
        let due = self.to_propose.first().filter(|(at, _)| *at <= now);
        due.map(|(_, operation)| *operation)
    }

    fn call(
        &mut self,
        budget: &mut u64,
        operation: Index,
        raft: &Raft,
        term: Term,
        state: &ReplicatedState,
        calls: &mut Calls,
    ) {
        self.to_call.pop_first();
        let entry = self.active.get_mut(&operation).expect("operations to call are active");
        if state.is_given_up(operation) {
            entry.purpose = Purpose::GiveUp;
        }

        let map = entry.map.clone();
        let purpose = entry.purpose.clone();
        let most = entry.max_operations;
        let progress = state.collection(map.as_str()).map(CollectionRef::progress);
        let progress = progress.expect("a map with a queue exists");
        let fence = RemoteFence {
            group: raft.group().expect("a leader has a group"),
            term,
            index: operation,
            previous: progress.executed,
            adopt: operation <= progress.adopted,
        };

        let most = match purpose {
            Purpose::Execute if self.experience(&map).is_plain => 1,
            Purpose::Execute => most.min(self.experience(&map).batch_limit.get()),
            Purpose::Probe | Purpose::Fail(_) | Purpose::GiveUp => 1,
        };
        let mut operations = self.next_operations(budget, raft, state, &map, most);
        assert_eq!(operations.first().map(|(index, _)| *index), Some(operation));
        let count = operations.len();

        let action = match purpose {
            Purpose::Execute if count == 1 => {
                RemoteAction::Execute { fence, operation: operations.swap_remove(0).1 }
            }
            Purpose::Execute => {
                let batch = RemoteBatch { operations, budget: self.limits.step_bytes };
                RemoteAction::ExecuteBatch { fence, batch }
            }
            Purpose::Probe => {
                let later = state.queue_of(&map).skip(1).map(|(_, queued)| queued.operation);
                RemoteAction::Read(self.experience(&map).bad_keys.probe(&operations[0].1, later))
            }
            Purpose::Fail(error) => RemoteAction::Fail { fence, error },
            Purpose::GiveUp => RemoteAction::Execute { fence, operation: RemoteOperation::Adopt },
        };

        let call = calls.make(map, action);
        let entry = self.active.get_mut(&operation).expect("it was just found");
        self.repeated += u64::from(matches!(entry.stage, Stage::ToCall { is_retry: true, .. }));
        entry.stage = Stage::Called { call: call.id, operations: count };
        self.in_flight.insert(call.id, Some(operation));
        self.outputs.push(Output::Remote(call));
    }

    /// Returns the operations of the next call on a map. There is at least one.
    fn next_operations(
        &self,
        budget: &mut u64,
        raft: &Raft,
        state: &ReplicatedState,
        map: &Name,
        most: usize,
    ) -> Vec<(Index, RemoteOperation)> {
        // The configuration of the log also has the members whose admission is not applied yet.
        let may_batch = self.store_executes_batches
            && raft.configuration().peers().all(|member| state.executes_batches(member));

        let mut operations = Vec::new();
        for (index, operation) in self.front(state, map).take(most) {
            let cost = SCAN_COST + operation.size();
            let fits_batch = may_batch && operation.fits_batch();
            if !operations.is_empty() && (!fits_batch || cost > *budget) {
                break;
            }
            *budget = budget.saturating_sub(cost);
            operations.push((index, operation));
            if !fits_batch {
                break;
            }
        }
        operations
    }

    /// Returns the first operation of a map, and the following ones that were scanned. The scan could activate a later
    /// one for a second time, in the middle of its batch.
    fn front(
        &self,
        state: &ReplicatedState,
        map: &Name,
    ) -> impl Iterator<Item = (Index, RemoteOperation)> {
        let last = self.scanned.max(state.first_queued_index(map).unwrap_or_default());
        let queue = state.queue_of(map).map(|(index, queued)| (index, queued.operation));
        queue.take_while(move |(index, _)| *index <= last)
    }

    fn propose(&mut self, budget: &mut u64, operation: Index, raft: &mut Raft, now: u64) {
        self.to_propose.pop_first();
        let entry = self.active.get_mut(&operation).expect("operations to propose are active");
        let Stage::Completed { commands, .. } = &mut entry.stage else { return };
        let mut commands = core::mem::take(commands);

        let mut at = now;
        while *budget > 0
            && let Some(command) = commands.front()
        {
            *budget = budget.saturating_sub(SCAN_COST + command.len_u64());
            if !raft.propose_as_leader(Proposal { needs_time: false, command: command.clone() }) {
                at = entry.next_retry(now, self.limits.max_retry_delay);
                break;
            }
            commands.pop_front();
        }

        if commands.is_empty() {
            entry.stage = Stage::Proposed;
        } else {
            entry.stage = Stage::Completed { commands, at };
            self.to_propose.insert((at, operation));
        }
    }
}

impl ActiveOperation {
    /// Lets the next call have twice as many operations as the store has executed, or more if it has executed all.
    ///
    /// So a store that executes only the beginning of each batch does not get, and perhaps read, the whole rest again
    /// and again.
    fn adapt_to(&mut self, executed: usize) {
        let has_left_some = executed < self.called_operations();
        if has_left_some || self.max_operations < 2 * executed {
            self.max_operations = 2 * executed;
        }
    }

    fn called_operations(&self) -> usize {
        let Stage::Called { operations, .. } = self.stage else {
            unreachable!("only a call has a result")
        };
        operations
    }

    /// Handles a call whose effect is not known.
    fn abandon_call(&mut self) {
        self.may_have_run = true;
        self.good_probes = 0;
        if self.purpose != Purpose::GiveUp {
            self.purpose = Purpose::Execute;
        }
    }

    /// Returns the time of the next retry, and doubles the delay.
    fn next_retry(&mut self, now: u64, max_delay: u64) -> u64 {
        let until = now.saturating_add(self.retry_delay);
        self.retry_delay = self.retry_delay.saturating_mul(2).min(max_delay);
        until
    }
}

/// The cost of handling an operation, besides its bytes, as part of the step's budget.
const SCAN_COST: u64 = 64;
/// The most operations in the first call after the queue was empty.
const FIRST_BATCH: usize = 64;
/// The cost of a review, which may append a report.
const REVIEW_COST: u64 = 512;
/// Maps can be dropped, so the experiences need a bound. To learn one again takes a few calls.
const MAX_EXPERIENCES: usize = 1024;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::commands::{
        CollectionCommand, Command, Operation, RemoteAnswer, RemoteCall, RemoteCommand,
        RemoteOutcome, RemoteResult,
    };
    use crate::config::{Bootstrap, RemoteQueueLimits, SessionLimits};
    use crate::interface::Diagnostic;
    use crate::interface::Event;
    use crate::node::policy::NodePolicy;
    use crate::types::{Identity, Incarnation, Life, NodeId, Peer, Sequence, SessionId, Ticks};

    fn config() -> Config {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.remote_retry = Ticks::new(3);
        config
    }

    /// The leader of a group of one.
    fn leader() -> Raft {
        let mut raft = Raft::new(config(), &NodePolicy);
        for now in 0..100 {
            raft.tick(now);
            while let Some(write) = raft.flush() {
                raft.on_persisted(write.id());
            }
        }
        assert!(raft.leadership().is_some());
        raft
    }

    /// Returns a store with one queued operation per map, from index 4 on.
    fn queued(maps: &[&str]) -> ReplicatedState {
        let mut state = ReplicatedState::new(0);
        state.set_limits(SessionLimits::default(), RemoteQueueLimits::default());
        let peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };
        let owner = Identity { peer, life: Life::FIRST };
        state.applied(Index::new(3), Command::OpenSession { owner });
        for (number, map) in (1..).zip(maps) {
            let command = RemoteCommand::Run { operation: RemoteOperation::Clear, events: false };
            let name = Name::new(map).expect("short");
            let command = CollectionCommand::RemoteMap(command);
            let operation = Operation::Collection { name, command };
            let (session, sequence) = (SessionId::new(Index::new(3)), Sequence::new(number));
            let answered_below = Sequence::new(1);
            let command = Command::Execute { session, sequence, answered_below, operation };
            state.applied(Index::new(3 + number), command);
        }
        state
    }

    struct Driver {
        execution: RemoteExecutor,
        raft: Raft,
        state: ReplicatedState,
        calls: Calls,
    }

    impl Driver {
        fn new(maps: &[&str], configure: impl FnOnce(&mut Config)) -> Self {
            let mut config = config();
            configure(&mut config);
            let (execution, raft) = (RemoteExecutor::new(&config), leader());
            Self { execution, raft, state: queued(maps), calls: Calls::default() }
        }

        fn advance(&mut self, now: u64, may: bool) -> Vec<Output> {
            self.execution.advance(
                &mut self.raft,
                &self.state,
                Index::new(4),
                &mut self.calls,
                now,
                may,
            );
            self.outputs()
        }

        fn result(&mut self, call: RemoteCallId, result: RemoteResult, now: u64) -> Vec<Output> {
            self.execution.on_result(call, result, &mut self.raft, &self.state, now);
            self.outputs()
        }

        fn outputs(&mut self) -> Vec<Output> {
            let mut outputs = Vec::new();
            self.execution.take_outputs(&mut outputs);
            outputs
        }

        /// Applies the completion of an operation.
        fn complete(&mut self, index: u64, map: &str, operation: u64, now: u64) {
            let (name, operation) = (Name::new(map).expect("short"), Index::new(operation));
            let outcome = RemoteOutcome::Done(RemoteAnswer::Count(1));
            self.state
                .applied(Index::new(index), Command::CompleteRemote { name, operation, outcome });
            self.execution.on_completed(operation, &self.state, now);
        }

        fn has_work_left(&self, now: u64) -> bool {
            self.execution.has_work_left(&self.state, now)
        }
    }

    const PATIENCE: u64 = 100;
    const DONE: RemoteResult = RemoteResult::Completed(RemoteOutcome::Done(RemoteAnswer::Count(1)));

    /// Returns the maps of the calls.
    fn called(outputs: &[Output]) -> Vec<&str> {
        let maps = outputs.iter().map(|output| {
            let Output::Remote(call) = output else { panic!("{output:?}") };
            call.map()
        });
        maps.collect()
    }

    fn only(outputs: &[Output]) -> &RemoteCall {
        match outputs {
            [Output::Remote(call)] => call,
            outputs => panic!("{outputs:?}"),
        }
    }

    #[test]
    fn a_halted_node_makes_no_calls_and_ignores_results() {
        let mut driver = Driver::new(&["m"], |_| {});
        assert_eq!(driver.advance(0, false), []);
        let first = only(&driver.advance(1, true)).id;
        assert_eq!((driver.advance(2, true), driver.execution.len()), (vec![], 1));
        assert_eq!((driver.advance(3, false), driver.execution.len()), (vec![], 1));
        let ignored =
            Output::Event(Event::Diagnostic(Diagnostic::RemoteResultIgnored { call: first }));
        assert_eq!(driver.result(first, DONE, 4), vec![ignored.clone()]);
        assert_eq!((driver.result(first, DONE, 4), driver.execution.len()), (vec![ignored], 0));
        assert_ne!(only(&driver.advance(5, true)).id, first);
    }

    #[test]
    fn an_outcome_is_proposed_once() {
        let mut driver = Driver::new(&["m"], |_| {});
        let call = only(&driver.advance(0, true)).id;
        let last = driver.raft.last().index;
        let failed = RemoteResult::Completed(RemoteOutcome::Failed(StoreError::new("full")));
        assert_eq!(driver.result(call, failed, 1), []);
        assert_eq!(driver.execution.next_alarm(), 1);
        for now in 1..20 {
            assert_eq!(driver.advance(now, true), []);
            assert_eq!(driver.raft.last().index, last.next());
        }
        assert_eq!(driver.execution.next_alarm(), u64::MAX, "the outcome was proposed");
    }

    #[test]
    fn a_completed_operation_is_not_called_again() {
        let mut driver = Driver::new(&["m"], |_| {});
        let call = only(&driver.advance(0, true)).id;
        assert_eq!(driver.result(call, RemoteResult::Unanswered, 1), []);
        assert_eq!(driver.execution.next_alarm(), 4);
        driver.complete(5, "m", 4, 5);
        assert_eq!(driver.advance(9, true), []);
        assert_eq!(driver.execution.next_alarm(), u64::MAX);
    }

    #[test]
    fn operations_are_called_in_log_order_up_to_the_limit_of_calls() {
        let maps = ["d", "c", "b", "a"];
        let mut driver = Driver::new(&maps, |config| config.max_remote_calls = 2);
        let first = driver.advance(0, true);
        assert_eq!(called(&first), ["d", "c"]);
        assert_eq!((driver.execution.next_alarm(), driver.has_work_left(0)), (PATIENCE, false));
        let [Output::Remote(of_d), Output::Remote(of_c)] = &first[..] else { unreachable!() };
        // A retry comes after the operations that are due earlier.
        driver.result(of_c.id, RemoteResult::Unanswered, 1);
        assert!(driver.has_work_left(1));
        let of_b = only(&driver.advance(1, true)).clone();
        assert_eq!(of_b.map(), "b");
        driver.result(of_d.id, RemoteResult::Unanswered, 1);
        assert_eq!(called(&driver.advance(4, true)), ["a"]);
        assert_eq!((called(&driver.advance(9, true)).len(), driver.execution.len()), (0, 2));
        driver.result(of_b.id, DONE, 9);
        assert_eq!(called(&driver.advance(9, true)), ["d"], "the first to become due");
    }

    #[test]
    fn unanswered_calls_of_an_earlier_term_count_towards_the_limit() {
        let mut driver = Driver::new(&["m"], |config| config.max_remote_calls = 1);
        let first = only(&driver.advance(0, true)).id;
        assert_eq!(driver.advance(1, false), []);
        assert_eq!((driver.advance(2, true), driver.execution.len()), (vec![], 1));
        assert_eq!((driver.execution.next_alarm(), driver.has_work_left(2)), (2 + PATIENCE, false));
        driver.result(first, DONE, 3);
        assert_eq!(called(&driver.advance(3, true)), ["m"]);
    }

    #[test]
    fn each_step_scans_and_calls_within_its_budget() {
        let names: Vec<alloc::string::String> =
            (0..40).map(|at| alloc::format!("{at:02}")).collect();
        let names: Vec<&str> = names.iter().map(|name| &**name).collect();
        let mut driver = Driver::new(&names, |config| config.step_budget_bytes = 10 * SCAN_COST);
        let mut all = Vec::new();
        for step in 1..=10 {
            let outputs = driver.advance(0, true);
            assert!(outputs.len() <= 10, "{outputs:?}");
            all.extend(called(&outputs).into_iter().map(alloc::borrow::ToOwned::to_owned));
            assert_eq!(driver.has_work_left(0), all.len() < 40, "step {step}");
        }
        assert_eq!(all, names);
        // Even with the smallest budget, a step makes one call and one proposal.
        let mut driver = Driver::new(&["m", "n"], |config| config.step_budget_bytes = 1);
        let of_m = only(&driver.advance(0, true)).id;
        let last = driver.raft.last().index;
        driver.result(of_m, DONE, 0);
        assert_eq!(called(&driver.advance(0, true)), ["n"]);
        assert_eq!((driver.raft.last().index, driver.has_work_left(0)), (last.next(), false));
    }
}
