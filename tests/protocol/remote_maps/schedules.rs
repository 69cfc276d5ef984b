//! Random schedules with lost, late and repeated calls, crashes and changes of the leader.

use std::collections::BTreeSet;

use hamok::operating::Index;
use hamok::stores::{RemoteAction, RemoteCall, RemoteResult};
use hamok::{Failure, NotExecuted, Ticks, Unknown};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{USERS, fence, set, text};
use crate::support::group::{Group, Pending};

#[derive(Clone, Debug)]
enum Action {
    /// Sets the key to a unique value.
    Set(u64),
    Read(u64),
    Run(u64),
    /// The store executes a call, and its node receives the result.
    Execute(usize),
    /// The store executes a call, but the result is lost.
    LoseResult(usize),
    /// A call is lost.
    LoseCall(usize),
    /// A node gives up on a call, which is still in flight.
    DelayCall(usize),
    /// A delayed call reaches the store.
    ReleaseCall(usize),
    Adopt(u64),
    Kill(u64),
    Restore(u64),
    Isolate(u64),
    Heal,
}

fn action() -> impl Strategy<Value = Action> {
    let node = || 1..=3_u64;
    let call = || 0..8_usize;
    prop_oneof![
        6 => node().prop_map(Action::Set),
        2 => node().prop_map(Action::Read),
        8 => (1..12_u64).prop_map(Action::Run),
        6 => call().prop_map(Action::Execute),
        2 => call().prop_map(Action::LoseResult),
        2 => call().prop_map(Action::LoseCall),
        3 => call().prop_map(Action::DelayCall),
        3 => call().prop_map(Action::ReleaseCall),
        4 => node().prop_map(Action::Adopt),
        1 => node().prop_map(Action::Kill),
        3 => node().prop_map(Action::Restore),
        1 => node().prop_map(Action::Isolate),
        2 => Just(Action::Heal),
    ]
}

/// A running schedule.
struct Run {
    group: Group,
    /// Calls without a result, each with the node and the life that made it.
    calls: Vec<(u64, u64, RemoteCall)>,
    /// Calls that their nodes have given up on.
    delayed: Vec<RemoteCall>,
    sets: Vec<(String, Pending<Option<String>>)>,
    reads: Vec<Pending<Option<String>>>,
}

impl Run {
    fn new(has_batches: bool) -> Self {
        let mut group = Group::settled(3, |config| {
            config.store_executes_batches = has_batches;
            config.request_timeout = Ticks::new(40);
            (config.max_log_entries, config.trailing_log_bytes) = (20, 0);
            config.max_remote_retry = Ticks::new(8);
        });
        group.executes_calls = false;
        Self { group, calls: Vec::new(), delayed: Vec::new(), sets: Vec::new(), reads: Vec::new() }
    }

    fn apply(&mut self, action: &Action) {
        let group = &mut self.group;
        match *action {
            Action::Set(at) if group.is_up(at) => {
                let value = self.sets.len().to_string();
                let pending = group.submit(at, set("k", &value));
                self.sets.push((value, pending));
            }
            Action::Read(at) if group.is_up(at) => {
                let pending = group.submit(at, USERS.read(text("k")));
                self.reads.push(pending);
            }
            Action::Run(ticks) => group.run(ticks),
            Action::Execute(nth) => self.with_call(nth, |run, at, life, call| {
                let result = run.group.store.perform(&call);
                run.answer(at, life, &call, result);
            }),
            Action::LoseResult(nth) => self.with_call(nth, |run, at, life, call| {
                run.group.store.perform(&call);
                run.answer(at, life, &call, RemoteResult::Unanswered);
            }),
            Action::LoseCall(nth) => self.with_call(nth, |run, at, life, call| {
                run.answer(at, life, &call, RemoteResult::Unanswered);
            }),
            Action::DelayCall(nth) => self.with_call(nth, |run, at, life, call| {
                run.answer(at, life, &call, RemoteResult::Unanswered);
                run.delayed.push(call);
            }),
            Action::ReleaseCall(nth) if nth < self.delayed.len() => {
                group.store.perform(&self.delayed.remove(nth));
            }
            Action::Adopt(at) if group.is_up(at) => drop(group.submit(at, USERS.adopt())),
            Action::Kill(at) if group.is_up(at) => group.kill(at),
            Action::Restore(at) if !group.is_up(at) => group.restore(at),
            Action::Isolate(at) => group.isolate(at),
            Action::Heal => group.heal(),
            Action::Set(_)
            | Action::Read(_)
            | Action::Kill(_)
            | Action::Restore(_)
            | Action::ReleaseCall(_)
            | Action::Adopt(_) => {}
        }
        self.collect();
    }

    fn with_call(&mut self, nth: usize, work: impl FnOnce(&mut Self, u64, u64, RemoteCall)) {
        if nth < self.calls.len() {
            let (at, life, call) = self.calls.remove(nth);
            work(self, at, life, call);
        }
    }

    /// Returns a result to its node, if that life of the node is still running.
    fn answer(&mut self, at: u64, life: u64, call: &RemoteCall, result: RemoteResult) {
        if self.group.is_up(at) && self.group.life(at) == life {
            self.group.answer(at, call, result);
        }
    }

    /// Collects new calls and checks that no node executes two operations at a time in one term.
    fn collect(&mut self) {
        for (at, call) in std::mem::take(&mut self.group.calls) {
            self.calls.push((at, self.group.life(at), call));
        }
        let terms = self.calls.iter().filter_map(|(at, life, call)| match call.action() {
            RemoteAction::Execute { fence, .. } | RemoteAction::ExecuteBatch { fence, .. } => {
                Some((*at, *life, fence.term))
            }
            RemoteAction::Read(_) | _ => None,
        });
        let terms: Vec<_> = terms.collect();
        let distinct: BTreeSet<_> = terms.iter().collect();
        assert_eq!(distinct.len(), terms.len(), "two operations at a time: {terms:?}");
        for at in (1..=3).filter(|&at| self.group.is_up(at)) {
            let life = self.group.life(at);
            let held = self.calls.iter().filter(|call| (call.0, call.1) == (at, life)).count();
            assert_eq!(self.group.status(at).load.remote_calls, held as u64);
        }
    }

    /// Ends all faults and completes all operations.
    fn recover(&mut self) {
        self.group.heal();
        for at in 1..=3 {
            if !self.group.is_up(at) {
                self.group.restore(at);
            }
        }
        for _ in 0..200 {
            self.collect();
            while !self.calls.is_empty() {
                self.apply(&Action::Execute(0));
            }
            self.group.run(2);
        }
        while !self.delayed.is_empty() {
            self.apply(&Action::ReleaseCall(0));
        }
    }
}

proptest! {
    // The seed is fixed. For other schedules, change it or increase `cases`.
    #![proptest_config(ProptestConfig {
        cases: 300,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn each_operation_takes_effect_once_and_returns_its_result(
        actions in prop::collection::vec(action(), 1..120),
        has_batches in prop::bool::weighted(0.8),
    ) {
        let mut run = Run::new(has_batches);
        actions.iter().for_each(|action| run.apply(action));
        run.recover();
        let group = &mut run.group;
        for at in 1..=3 {
            let view = group.node(at).remote_map(&USERS);
            prop_assert_eq!(view.queued(), 0);
            let last = group.store.executed.keys().last().copied().unwrap_or(Index::ZERO);
            prop_assert_eq!(view.executed(), last);
            prop_assert_eq!(group.status(at).load.remote_calls, 0);
        }
        prop_assert!(group.store.executed.values().all(|times| *times == 1));
        // Each value was overwritten by at most one other `set`.
        let mut previous = BTreeSet::new();
        for (value, pending) in &run.sets {
            match group.redeem(pending) {
                Some(Ok(before)) => {
                    prop_assert!(before.as_ref() != Some(value));
                    prop_assert!(previous.insert(before));
                }
                // The node was killed, or the outcome is not known.
                None | Some(Err(Failure::NotExecuted(_) | Failure::Unknown(_))) => {}
                Some(Err(failure)) => panic!("{failure}"),
            }
        }
        for pending in &run.reads {
            let result = group.redeem(pending);
            let unknown = matches!(result, Some(Err(Failure::Unknown(Unknown::TimedOut))));
            prop_assert!(!unknown, "a read has no effect");
            if let Some(Err(failure)) = result {
                let expected = [NotExecuted::StoreUnavailable, NotExecuted::NoLeader];
                prop_assert!(expected.map(Failure::NotExecuted).contains(&failure), "{}", failure);
            }
        }
    }

    #[test]
    fn one_long_tick_equals_many_short_ones(
        actions in prop::collection::vec((0..6_u8, 1..40_u64), 1..40),
    ) {
        let start = || Group::settled(1, |_| {});
        let mut groups = [start(), start()];
        groups.iter_mut().for_each(|group| group.executes_calls = false);
        for (what, ticks) in actions {
            for group in &mut groups {
                match what {
                    0 => drop(group.submit(1, set("k", "1"))),
                    1 => drop(group.submit(1, USERS.read_len())),
                    2 => drop(group.submit(1, USERS.len())),
                    3 if !group.calls.is_empty() => group.execute_next(),
                    4 if !group.calls.is_empty() => {
                        let (at, call) = group.calls.pop_front().expect("a call is pending");
                        group.answer(at, &call, RemoteResult::Unanswered);
                    }
                    _ => {}
                }
            }
            groups[0].tick(1, ticks);
            (0..ticks).for_each(|_| groups[1].tick(1, 1));
            let [together, one_by_one] = &groups;
            prop_assert_eq!(&together.calls, &one_by_one.calls);
            prop_assert_eq!(together.status(1), one_by_one.status(1));
            prop_assert_eq!(&together.events, &one_by_one.events);
        }
    }
}

#[test]
fn idle_ticks_end_with_the_next_retry() {
    let mut group = Group::settled(1, |config| config.remote_retry = Ticks::new(7));
    group.executes_calls = false;
    group.submit(1, USERS.len());
    let (at, call) = group.only_call();
    group.answer(at, &call, RemoteResult::Unanswered);
    let mut waited = 0;
    while group.calls.is_empty() {
        let ticks = group.node(1).idle_ticks().get();
        assert!((1..=7).contains(&ticks), "{ticks}");
        waited += ticks;
        group.tick(1, ticks);
    }
    assert_eq!(waited, 7);
    let (_, again) = group.only_call();
    assert_eq!(again.action(), call.action());
    assert!(matches!(again.action(), RemoteAction::Read(_)));
    group.submit(1, set("k", "1"));
    let (at, call) = group.only_call();
    group.answer(at, &call, RemoteResult::Unanswered);
    while group.calls.is_empty() {
        let ticks = group.node(1).idle_ticks().get();
        group.tick(1, ticks);
    }
    assert_eq!(fence(&group.calls[0].1), fence(&call));
}
