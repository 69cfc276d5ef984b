//! Random schedules with several maps and small limits: few concurrent calls, a small step budget,
//! and names that change their kind.

use hamok::operating::transfer_leadership;
use hamok::stores::{RemoteAction, RemoteAnswer, RemoteCall, RemoteOutcome, RemoteResult};
use hamok::{Call, Collection, Queue, RemoteMap, Ticks};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::text;
use crate::support::Text;
use crate::support::group::Group;
use crate::support::store::Store;

const NAMES: [&str; 6] = ["m0", "m1", "m2", "m3", "m4", "m5"];
const MAX_CALLS: usize = 2;

fn map(name: usize) -> RemoteMap<String, String, Text> {
    RemoteMap::new(NAMES[name])
}

fn queue(name: usize) -> Queue<String> {
    Queue::new(NAMES[name])
}

#[derive(Clone, Debug)]
enum Action {
    Set(u64, usize),
    Read(u64, usize),
    Adopt(u64, usize),
    Drop(u64, usize),
    /// Uses the name as a queue.
    Push(u64, usize),
    DropQueue(u64, usize),
    Run(u64),
    Execute(usize),
    /// The store executes a call, but the result is lost.
    LoseResult(usize),
    /// A call is lost.
    LoseCall(usize),
    /// A call returns a result of the wrong type.
    ReturnWrongResult(usize),
    Transfer(u64),
    Kill(u64),
    Restore(u64),
    Isolate(u64),
    Heal,
}

fn action() -> impl Strategy<Value = Action> {
    let (node, call) = (1..=3_u64, 0..12_usize);
    let named = (node.clone(), 0..NAMES.len());
    prop_oneof![
        10 => named.clone().prop_map(|(at, name)| Action::Set(at, name)),
        3 => named.clone().prop_map(|(at, name)| Action::Read(at, name)),
        3 => named.clone().prop_map(|(at, name)| Action::Adopt(at, name)),
        3 => named.clone().prop_map(|(at, name)| Action::Drop(at, name)),
        2 => named.clone().prop_map(|(at, name)| Action::Push(at, name)),
        2 => named.prop_map(|(at, name)| Action::DropQueue(at, name)),
        8 => (1..12_u64).prop_map(Action::Run),
        10 => call.clone().prop_map(Action::Execute),
        2 => call.clone().prop_map(Action::LoseResult),
        3 => call.clone().prop_map(Action::LoseCall),
        2 => call.prop_map(Action::ReturnWrongResult),
        2 => node.clone().prop_map(Action::Transfer),
        1 => node.clone().prop_map(Action::Kill),
        3 => node.clone().prop_map(Action::Restore),
        1 => node.prop_map(Action::Isolate),
        2 => Just(Action::Heal),
    ]
}

struct Run {
    group: Group,
    /// Calls without a result, each with the node and the life that made it.
    calls: Vec<(u64, u64, RemoteCall)>,
}

impl Run {
    fn new(step_budget_bytes: u64) -> Self {
        let mut group = Group::settled(3, |config| {
            config.request_timeout = Ticks::new(60);
            (config.max_log_entries, config.trailing_log_bytes) = (20, 0);
            config.max_remote_retry = Ticks::new(8);
            config.max_remote_calls = MAX_CALLS as u64;
            config.step_budget_bytes = step_budget_bytes;
        });
        group.executes_calls = false;
        Self { group, calls: Vec::new() }
    }

    fn apply(&mut self, action: &Action) {
        let group = &mut self.group;
        let key = text("k");
        match *action {
            Action::Set(at, name) => self.request(at, map(name).set(&key, text("v"))),
            Action::Read(at, name) => self.request(at, map(name).read(&key)),
            Action::Adopt(at, name) => self.request(at, map(name).adopt()),
            Action::Drop(at, name) => self.request(at, map(name).drop_collection()),
            Action::Push(at, name) => self.request(at, queue(name).push(&key)),
            Action::DropQueue(at, name) => self.request(at, queue(name).drop_collection()),
            Action::Transfer(at) => self.request(at, transfer_leadership(None)),
            Action::Run(ticks) => group.run(ticks),
            Action::Execute(nth) => self.answer(nth, Store::perform),
            Action::LoseResult(nth) => self.answer(nth, |store, call| {
                store.perform(call);
                RemoteResult::Unanswered
            }),
            Action::LoseCall(nth) => self.answer(nth, |_, _| RemoteResult::Unanswered),
            Action::ReturnWrongResult(nth) => self.answer(nth, |_, _| {
                RemoteResult::Completed(RemoteOutcome::Done(RemoteAnswer::Count(7)))
            }),
            Action::Kill(at) if group.is_up(at) => group.kill(at),
            Action::Restore(at) if !group.is_up(at) => group.restore(at),
            Action::Isolate(at) => group.isolate(at),
            Action::Heal => group.heal(),
            Action::Kill(_) | Action::Restore(_) => {}
        }
        self.collect();
    }

    fn request<R>(&mut self, at: u64, call: Call<R>) {
        if self.group.is_up(at) {
            self.group.submit(at, call);
        }
    }

    /// Removes a call and returns the result to its node, if that life of the node is still
    /// running.
    fn answer(&mut self, nth: usize, result: impl FnOnce(&mut Store, &RemoteCall) -> RemoteResult) {
        if nth < self.calls.len() {
            let (at, life, call) = self.calls.remove(nth);
            let result = result(&mut self.group.store, &call);
            if self.group.is_up(at) && self.group.life(at) == life {
                self.group.answer(at, &call, result);
            }
        }
    }

    /// Collects new calls and checks that no node exceeds its limit.
    fn collect(&mut self) {
        for (at, call) in std::mem::take(&mut self.group.calls) {
            self.calls.push((at, self.group.life(at), call));
        }
        for at in (1..=3).filter(|&at| self.group.is_up(at)) {
            let life = self.group.life(at);
            let own_calls = || self.calls.iter().filter(|call| (call.0, call.1) == (at, life));
            let executes = |call: &&(u64, u64, RemoteCall)| {
                matches!(call.2.action(), RemoteAction::Execute { .. })
            };
            assert!(own_calls().filter(executes).count() <= MAX_CALLS);
            assert_eq!(self.group.status(at).load.remote_calls, own_calls().count() as u64);
        }
    }

    /// Ends all faults and completes all operations. Operations on a map that was dropped and
    /// created again first need an adoption.
    fn recover(&mut self) {
        self.group.heal();
        for at in 1..=3 {
            self.apply(&Action::Restore(at));
        }
        for round in 0..300 {
            if round == 50 {
                (0..NAMES.len()).for_each(|name| self.apply(&Action::Adopt(1, name)));
            }
            self.collect();
            while !self.calls.is_empty() {
                self.apply(&Action::Execute(0));
            }
            self.group.run(2);
        }
        self.collect();
    }
}

proptest! {
    // The seed is fixed. For other schedules, change it or increase `cases`.
    #![proptest_config(ProptestConfig {
        cases: 150,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn operations_of_many_maps_take_effect_once_with_small_limits(
        actions in prop::collection::vec(action(), 1..160),
        step_budget_bytes in prop::sample::select(vec![1_u64, 64, 300, 100_000]),
    ) {
        let mut run = Run::new(step_budget_bytes);
        actions.iter().for_each(|action| run.apply(action));
        run.recover();
        for at in 1..=3 {
            let status = run.group.status(at);
            let load = status.load;
            prop_assert_eq!((load.queued_operations, load.pending_requests, load.remote_calls), (0, 0, 0));
            prop_assert!(status.idle_ticks > Ticks::ZERO);
        }
        prop_assert!(run.group.store.executed.values().all(|times| *times == 1));
    }
}
