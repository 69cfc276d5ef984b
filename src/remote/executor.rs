//! Executes the queued operations of remote maps, by calls on external stores, while this node is
//! leader.
//!
//! One log entry queues an operation, and a later one completes it with its outcome. In between,
//! the leader calls the external store, for one operation per map at a time and in log order, and
//! proposes the outcome. A call that is refused or unanswered is repeated with increasing delays.
//! It never fails, because it may have taken effect. An outcome that cannot be proposed yet is kept
//! and proposed again; the operation is not executed again.
//!
//! A leader makes calls only after it has applied the first entry of its term. It has then applied
//! all outcomes that earlier leaders committed, so it repeats at most one operation per map: the
//! one whose outcome was not committed. The external store detects the repetition by its
//! [`RemoteFence`]. A deposed leader ignores the results of its calls. They may take effect until
//! the first call of the next leader reaches the store, but not afterwards.
//!
//! Closing a map on the leader, or stopping the leader, does not stop the execution, because the
//! operations belong to the group.

use alloc::borrow::ToOwned;
use alloc::vec::Vec;

use crate::commands::{
    Calls, Command, RemoteAction, RemoteAnswer, RemoteFence, RemoteOutcome, RemoteResult,
};
use crate::config::Config;
use crate::interface::{Event, Output, move_outputs};
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::tables::CollectionRef;
use crate::types::{Bytes, Index, Name, RemoteCallId, SortedMap, SortedSet, Term};
use crate::wire::Proposal;

/// The operations of remote maps that this node executes as leader.
#[derive(Debug)]
pub(crate) struct RemoteExecutor {
    limits: Limits,
    /// The term in which this node makes calls, or `None` if it must not make any.
    term: Option<Term>,
    /// Queued operations up to this index were scanned in this term.
    scanned: Index,
    /// The first operation of each queue, by index.
    active: SortedMap<Index, ActiveOperation>,
    /// Active operations to call, and completed ones to propose, by due time.
    to_call: SortedSet<(u64, Index)>,
    to_propose: SortedSet<(u64, Index)>,
    /// Calls of any term without a result, and the active operations that wait for them.
    in_flight: SortedMap<RemoteCallId, Option<Index>>,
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
}

/// The first operation in the queue of a map.
#[derive(Debug)]
struct ActiveOperation {
    map: Name,
    stage: Stage,
    /// The delay before the next retry.
    retry_delay: u64,
}

#[derive(Debug)]
enum Stage {
    /// To be called at this time.
    ToCall {
        at: u64,
        is_retry: bool,
    },
    Called(RemoteCallId),
    /// The store has returned the outcome. The command that contains it is to be proposed at this
    /// time.
    Completed {
        command: Bytes,
        at: u64,
    },
    /// The command is in the log of this leader. It is applied unless this node loses leadership.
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
            },
            term: None,
            scanned: Index::ZERO,
            active: SortedMap::new(),
            to_call: SortedSet::new(),
            to_propose: SortedSet::new(),
            in_flight: SortedMap::new(),
            outputs: Vec::new(),
            repeated: 0,
            refused: 0,
        }
    }

    /// Makes the calls and proposes the outcomes that are due, within the step's budget. `may_call`
    /// is false while this node is halted.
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
            self.reset(term);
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
        }
    }

    /// Handles the completion of an operation. The next one of its map becomes active.
    pub(crate) fn on_completed(&mut self, operation: Index, state: &ReplicatedState, now: u64) {
        let Some(entry) = self.active.remove(&operation) else { return };
        match entry.stage {
            Stage::ToCall { at, .. } => drop(self.to_call.remove(&(at, operation))),
            Stage::Called(call) => drop(self.in_flight.get_mut(&call).map(Option::take)),
            Stage::Completed { at, .. } => drop(self.to_propose.remove(&(at, operation))),
            Stage::Proposed => {}
        }
        if let Some(next) = state.first_queued_index(&entry.map) {
            self.activate(next, entry.map, now);
        }
    }

    /// Handles the result of a call.
    pub(crate) fn on_result(
        &mut self,
        call: RemoteCallId,
        result: RemoteResult,
        raft: &Raft,
        state: &ReplicatedState,
        now: u64,
    ) {
        let Some(operation) = self.in_flight.remove(&call).flatten() else {
            return self.ignore(call);
        };
        let Some(entry) = self.active.get_mut(&operation) else { return self.ignore(call) };
        match result {
            RemoteResult::Completed(outcome) if accepts(state, &entry.map, operation, &outcome) => {
                let command =
                    self.limits.completion(&entry.map, operation, outcome, raft.version());
                entry.stage = Stage::Completed { command, at: now };
                entry.retry_delay = self.limits.retry_delay;
                self.to_propose.insert((now, operation));
                return;
            }
            RemoteResult::Refused(reason) => {
                self.refused += 1;
                let collection = entry.map.as_str().to_owned();
                let operation = Some(operation);
                let event = Event::RemoteRefused { collection, operation, reason };
                self.outputs.push(Output::Event(event));
            }
            RemoteResult::Completed(_) | RemoteResult::Read { .. } => self.ignore(call),
            RemoteResult::Unanswered => {}
        }
        if let Some(entry) = self.active.get_mut(&operation) {
            let at = entry.next_retry(now, self.limits.max_retry_delay);
            entry.stage = Stage::ToCall { at, is_retry: true };
            self.to_call.insert((at, operation));
        }
    }

    /// Returns whether another step would make progress.
    #[inline(always)]
    pub(crate) fn has_work_left(&self, state: &ReplicatedState, now: u64) -> bool {
        self.term.is_some()
            && state.queued_operations() > 0
            && state.next_queued(self.scanned).is_some()
            || self.has_alarms() && self.next_to_propose(now).or(self.next_to_call(now)).is_some()
    }

    #[inline]
    fn has_alarms(&self) -> bool {
        !self.to_call.is_empty() || !self.to_propose.is_empty()
    }

    #[inline]
    pub(crate) fn next_alarm(&self) -> u64 {
        if !self.has_alarms() {
            return u64::MAX;
        }
        let call = self.to_call.first().filter(|_| self.has_free_call());
        let alarms = call.into_iter().chain(self.to_propose.first());
        alarms.map(|(at, _)| *at).min().unwrap_or(u64::MAX)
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

    /// Starts a term as leader, or stops making calls.
    fn reset(&mut self, term: Option<Term>) {
        self.term = term;
        self.scanned = Index::ZERO;
        self.active.clear();
        self.to_call.clear();
        self.to_propose.clear();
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
                self.activate(operation, map.clone(), now);
            }
        }
    }

    /// Activates the first operation of a map, unless it is active.
    fn activate(&mut self, operation: Index, map: Name, now: u64) {
        let retry_delay = self.limits.retry_delay;
        self.active.get_or_insert_with(operation, || {
            self.to_call.insert((now, operation));
            ActiveOperation { map, stage: Stage::ToCall { at: now, is_retry: false }, retry_delay }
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
        let map = &entry.map;
        let (index, queued) = state.first_queued(map).expect("active operations are queued");
        let progress = state.collection(map.as_str()).map(CollectionRef::progress);
        let progress = progress.expect("a map with a queue exists");
        let fence = RemoteFence {
            group: raft.group().expect("a leader has a group"),
            term,
            index,
            previous: progress.executed,
            adopt: index <= progress.adopted,
        };
        *budget = budget.saturating_sub(SCAN_COST + queued.operation.size());
        let action = RemoteAction::Execute { fence, operation: queued.operation };
        let call = calls.make(map.clone(), action);
        self.repeated += u64::from(matches!(entry.stage, Stage::ToCall { is_retry: true, .. }));
        entry.stage = Stage::Called(call.id);
        self.in_flight.insert(call.id, Some(operation));
        self.outputs.push(Output::Remote(call));
    }

    fn propose(&mut self, budget: &mut u64, operation: Index, raft: &mut Raft, now: u64) {
        self.to_propose.pop_first();
        let entry = self.active.get_mut(&operation).expect("operations to propose are active");
        let Stage::Completed { command, .. } = &entry.stage else { return };
        let command = command.clone();
        *budget = budget.saturating_sub(SCAN_COST + command.len_u64());
        if raft.propose_as_leader(Proposal { needs_time: false, command: command.clone() }) {
            entry.stage = Stage::Proposed;
        } else {
            let at = entry.next_retry(now, self.limits.max_retry_delay);
            entry.stage = Stage::Completed { command, at };
            self.to_propose.insert((at, operation));
        }
    }

    fn ignore(&mut self, call: RemoteCallId) {
        self.outputs.push(Output::Event(Event::RemoteResultIgnored { call }));
    }
}

impl Limits {
    /// Returns the command that completes an operation. It omits what exceeds the maximum size of
    /// an entry.
    fn completion(
        &self,
        map: &Name,
        operation: Index,
        outcome: RemoteOutcome,
        version: u8,
    ) -> Bytes {
        let encode = |outcome: &RemoteOutcome| {
            let (name, outcome) = (map.clone(), outcome.clone());
            Command::CompleteRemote { name, operation, outcome }.encode(version)
        };
        let too_large = |bytes| encode(&RemoteOutcome::Done(RemoteAnswer::TooLarge { bytes }));
        // Checked before encoding, because the store determines the size of an answer.
        let bytes = match &outcome {
            RemoteOutcome::Done(answer) => answer.size(),
            RemoteOutcome::Failed(_) => 0,
        };
        if bytes > self.entry_bytes {
            return too_large(bytes);
        }
        let whole = encode(&outcome);
        let over = whole.len_u64().saturating_sub(self.entry_bytes);
        match outcome {
            _ if over == 0 => whole,
            RemoteOutcome::Done(_) => too_large(bytes),
            RemoteOutcome::Failed(error) => encode(&RemoteOutcome::Failed(error.shortened(over))),
        }
    }
}

impl ActiveOperation {
    /// Returns the time of the next retry, and doubles the delay.
    fn next_retry(&mut self, now: u64, max_delay: u64) -> u64 {
        let until = now.saturating_add(self.retry_delay);
        self.retry_delay = self.retry_delay.saturating_mul(2).min(max_delay);
        until
    }
}

/// Returns whether the operation is the first of its queue and can have this outcome.
fn accepts(state: &ReplicatedState, map: &Name, operation: Index, outcome: &RemoteOutcome) -> bool {
    let first = state.first_queued(map).filter(|(index, _)| *index == operation);
    first.is_some_and(|(_, queued)| match outcome {
        RemoteOutcome::Done(answer) => queued.operation.may_answer(answer),
        RemoteOutcome::Failed(_) => true,
    })
}

/// The cost of handling an operation, besides its bytes, as part of the step's budget.
const SCAN_COST: u64 = 64;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::commands::{
        CollectionCommand, Operation, RemoteCall, RemoteCommand, RemoteOperation, StoreError,
    };
    use crate::config::{Bootstrap, RemoteQueueLimits, SessionLimits};
    use crate::types::{Identity, Incarnation, Life, NodeId, Peer, Sequence, SessionId, Ticks};

    fn config() -> Config {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.remote_retry = Ticks::new(3);
        config
    }

    /// The leader of a group of one.
    fn leader() -> Raft {
        let mut raft = Raft::new(config());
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
            self.execution.on_result(call, result, &self.raft, &self.state, now);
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
        let ignored = Output::Event(Event::RemoteResultIgnored { call: first });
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
        assert_eq!((driver.execution.next_alarm(), driver.has_work_left(0)), (u64::MAX, false));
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
        assert_eq!((driver.execution.next_alarm(), driver.has_work_left(2)), (u64::MAX, false));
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
