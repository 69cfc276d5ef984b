//! Stores that keep failing: the problem, `give_up`, and keys that cannot be read.

use hamok::codecs::Bytes;
use hamok::operating::{GroupId, Index, ProblemKind, Term, take_snapshot};
use hamok::stores::{RemoteQuery, RemoteRefusal};

use super::batches::group_with;
use super::*;

const LOST: Failure = Failure::Unknown(Unknown::ResultUnavailable);
/// With the default settings, a wait is a problem before this time.
const STALL: u64 = 120;

impl Group {
    /// Lets time pass. The store executes each call for which `fault` has no result.
    fn run_store(
        &mut self,
        ticks: u64,
        mut fault: impl FnMut(&RemoteCall) -> Option<RemoteResult>,
    ) {
        for _ in 0..ticks {
            while let Some((at, call)) = self.calls.pop_front() {
                let result = fault(&call).unwrap_or_else(|| self.store.perform(&call));
                self.answer(at, &call, result);
            }
            self.run(1);
        }
    }

    fn store_problem(&self, id: u64) -> Option<String> {
        let problem = self.status(id).problem?;
        assert_eq!(problem.kind(), ProblemKind::StoreFailing);
        Some(problem.to_string())
    }

    fn gaps(&self, id: u64) -> usize {
        self.events
            .iter()
            .filter(|(at, it)| *at == id && matches!(it, Event::Unreported { .. }))
            .count()
    }
}

fn unavailable(error: &str) -> Option<RemoteResult> {
    Some(RemoteResult::Unavailable(StoreError::new(error)))
}

fn unreadable() -> RemoteResult {
    RemoteResult::Unreadable(StoreError::new("a zero byte"))
}

fn has_bad_key(call: &RemoteCall) -> bool {
    let keys: Vec<Bytes> = match call.action() {
        RemoteAction::Execute { operation, .. } => operation.keys(),
        RemoteAction::ExecuteBatch { batch, .. } => {
            batch.operations().iter().flat_map(|(_, operation)| operation.keys()).collect()
        }
        RemoteAction::Read(RemoteQuery::Get(keys)) => keys.clone(),
        RemoteAction::Read(_) | RemoteAction::Fail { .. } | _ => Vec::new(),
    };
    keys.iter().any(|key| key.starts_with(b"bad"))
}

fn refuses_bad_keys(call: &RemoteCall) -> Option<RemoteResult> {
    unavailable("a foreign key").filter(|_| has_bad_key(call))
}

#[test]
fn all_members_name_the_error_until_the_store_returns_and_the_log_hardly_grows() {
    let mut group = group_with(|config| config.request_timeout = Ticks::new(5000));
    let follower = group.follower();
    let sets: Vec<_> =
        (0..50).map(|key| group.submit(follower, set(&key.to_string(), "1"))).collect();
    let fails =
        |call: &RemoteCall| unavailable(&format!("redis://:secret@db denies {}", call.id()));

    group.run_store(50, fails);
    assert_eq!(group.store_problem(follower), None, "a short fault is no problem");
    group.run_store(STALL - 50, fails);
    for id in 1..=3 {
        let problem = group.store_problem(id).expect("calls may wait on any member");
        assert!(
            problem.contains("\"users\"") && problem.contains("redis://…@db denies"),
            "{problem}"
        );
    }

    let before = group.status(follower).last.index;
    group.run_store(3000, fails);
    assert!(group.status(follower).last.index.get() <= before.get() + 3);

    group.run_store(STALL, |_| None);
    assert!(sets.iter().all(|set| group.redeem(set) == Some(Ok(None))));
    assert_eq!([1, 2, 3].map(|id| group.store_problem(id)), [None, None, None]);
}

#[test]
fn each_cause_has_its_remedy_and_only_an_error_of_the_store_advises_to_give_up() {
    let refused = |reason| Some(RemoteResult::Refused(reason));
    for (result, remedy) in [
        (unavailable("a foreign key"), "`give_up`"),
        (refused(RemoteRefusal::OtherGroup { group: GroupId::new(7) }), "call `adopt`"),
        (refused(RemoteRefusal::OutOfOrder { last: Index::ZERO }), "current primary"),
        (refused(RemoteRefusal::StaleTerm { highest: Term::new(99) }), "restore a backup"),
        (Some(RemoteResult::PlainRead(RemoteOutcome::Failed(StoreError::new("")))), "adapter"),
        (unavailable(StoreError::NO_STORE), "start it with the store"),
        (unavailable("it has not called createRemoteMap"), "each node that can lead"),
    ] {
        let mut group = group_with(|_| {});
        group.submit(group.follower(), set("a", "1"));
        group.run_store(STALL, |_| result.clone());

        for id in 1..=3 {
            let problem = group.store_problem(id).expect("the change waits");
            assert!(problem.contains(remedy), "{problem}");
            assert_eq!(problem.contains("give_up"), remedy == "`give_up`", "{problem}");
        }
    }
}

#[test]
fn a_read_of_the_entries_of_another_group_advises_to_adopt_them() {
    let mut group = group_with(|_| {});
    let follower = group.follower();
    group.store.change_group("users");

    group.submit(follower, USERS.read(text("a")));
    group.run_store(STALL, |_| None);
    assert!(group.store_problem(follower).is_some_and(|text| text.contains("call `adopt`")));
}

#[test]
fn a_read_that_keeps_failing_is_a_problem_of_its_member_for_a_while() {
    let mut group = group_with(|_| {});
    let follower = group.follower();
    group.submit(follower, USERS.get(text("a")));
    group.run_store(STALL, |_| unavailable("wrong password"));
    assert!(group.store_problem(follower).is_some_and(|text| text.contains("wrong password")));
    assert_eq!(group.store_problem(group.leader()), None);

    group.run_store(2 * STALL, |_| None);
    assert_eq!(group.store_problem(follower), None);
}

#[test]
fn only_a_stalled_change_is_given_up_and_its_late_copy_has_no_effect() {
    // The waiting calls leave no room for another one.
    let mut group = group_with(|config| config.max_pending_requests = 2);
    let follower = group.follower();
    let bad = group.submit(follower, set("bad", "1"));
    let good = group.submit(follower, set("good", "1"));
    let (_, hanging) = group.only_call();
    assert_eq!(group.call(follower, USERS.give_up()), Ok(false));
    assert_eq!(group.call(follower, OTHERS.give_up()), Ok(false));

    group.run(STALL);
    assert!(group.store_problem(follower).is_some_and(|text| text.contains("not responded")));
    for id in 1..=3 {
        assert_eq!(group.call(id, USERS.give_up()), Ok(true));
    }
    group.run_until(|group| !group.calls.is_empty());
    assert!(!group.is_answered(&bad), "the row has not recorded it");

    group.execute_next();
    group.store.perform(&hanging);
    group.run_store(5, |_| None);
    assert_eq!((group.redeem(&bad), group.redeem(&good)), (Some(Err(LOST)), Some(Ok(None))));
    assert_eq!(group.store.text("users"), "first=1 good=1");
    assert_eq!([1, 2, 3].map(|id| group.gaps(id)), [1; 3]);
    assert_eq!(group.call(follower, USERS.give_up()), Ok(false));
}

#[test]
fn a_change_that_ran_before_it_was_given_up_keeps_its_result() {
    let mut group = group_with(|_| {});
    let pending = group.submit(1, set("first", "2"));
    let (_, late) = group.only_call();
    group.run(STALL);
    assert_eq!(group.call(1, USERS.give_up()), Ok(true));

    group.store.perform(&late);
    group.run_store(30, |_| None);
    assert_eq!((group.redeem(&pending), group.gaps(1)), (Some(Ok(Some(text("1")))), 0));
}

#[test]
fn a_leader_from_a_snapshot_completes_what_the_last_one_has_given_up() {
    let mut group = group_with(|_| {});
    group.submit(1, set("bad", "1"));
    group.submit(1, set("good", "1"));
    group.run_store(STALL, refuses_bad_keys);
    assert_eq!(group.call(1, USERS.give_up()), Ok(true));
    group.run_until(|group| !group.calls.is_empty());
    let (_, recorded) = group.only_call();
    group.store.perform(&recorded);

    for id in 1..=3 {
        group.call(id, take_snapshot()).unwrap();
    }
    group.run(5);
    assert_eq!(group.status(1).snapshot.index, group.status(1).applied);
    (1..=3).for_each(|id| group.kill(id));
    (1..=3).for_each(|id| group.restore(id));

    group.run_store(60, refuses_bad_keys);
    assert_eq!(group.store.text("users"), "first=1 good=1");
}

#[test]
fn a_hundred_unreadable_keys_fail_quickly_and_the_changes_between_them_keep_their_order() {
    let mut group = group_with(|_| {});
    let mut calls = Vec::new();
    for number in 0..100_u32 {
        let bad = group.submit(1, set(&format!("bad {number}"), "1"));
        calls.push((number, bad, group.submit(1, set("good", &number.to_string()))));
    }
    let (_, late) = group.calls[0].clone();

    group.run_store(50, |call| has_bad_key(call).then(unreadable));
    group.store.perform(&late);
    for (number, bad, good) in calls {
        assert_eq!(group.redeem(&bad), Some(Err(Failure::Store(StoreError::new("a zero byte")))));
        assert_eq!(group.redeem(&good), Some(Ok(number.checked_sub(1).map(|it| it.to_string()))));
    }
    assert_eq!((group.store.text("users"), group.gaps(1)), (text("first=1 good=99"), 0));
}

#[test]
fn a_change_outlasts_a_short_fault_of_its_key_and_a_long_one_of_all_reads() {
    let mut group = group_with(|_| {});
    let pending = group.submit(1, set("bad", "1"));
    group.run_store(20, |call| has_bad_key(call).then(unreadable));
    group.run_store(300, |_| Some(unreadable()));
    group.run_store(STALL, |_| None);
    assert_eq!(group.redeem(&pending), Some(Ok(None)));
}

#[test]
fn an_uncertain_write_ends_as_unknown_with_a_gap() {
    let mut group = group_with(|_| {});
    let pending = group.submit(1, set("a", "1"));
    let uncertain = RemoteOutcome::Done(RemoteAnswer::Uncertain(StoreError::new("timeout")));
    group.run_store(3, |_| Some(RemoteResult::PlainCompleted(uncertain.clone())));

    let (ticket, reply) = group.reply(pending);
    assert!(reply.uncertain_store_error().is_some());
    assert_eq!((ticket.redeem(reply), group.gaps(2)), (Err(LOST), 1));
}

#[test]
fn an_adoption_finds_room_beside_waiting_calls_and_causes_a_gap() {
    let mut group = group_with(|config| config.max_pending_requests = 1);
    group.store = Default::default();
    let waiting = group.submit(1, set("a", "1"));
    group.run_store(STALL, |_| None);
    assert!(group.store_problem(1).is_some_and(|text| text.contains("adopt")));

    let adopted = group.submit(1, USERS.adopt());
    group.run_store(STALL, |_| None);
    assert_eq!((group.redeem(&waiting), group.redeem(&adopted)), (Some(Ok(None)), Some(Ok(()))));
    assert_eq!([1, 2, 3].map(|id| group.gaps(id)), [1; 3]);
}

#[test]
fn a_bad_key_does_not_shorten_the_patience_for_another_error() {
    let mut group = group_with(|_| {});
    let bad = group.submit(1, set("bad", "1"));
    group.run_store(50, |call| has_bad_key(call).then(unreadable));
    assert!(group.is_answered(&bad));

    let pending = group.submit(1, set("bad luck", "1"));
    let throttled = || RemoteResult::Unreadable(StoreError::new("throttled"));
    group.run_store(10, |call| has_bad_key(call).then(throttled));
    group.run_store(30, |_| None);
    assert_eq!(group.redeem(&pending), Some(Ok(None)));
}

#[test]
fn a_change_outlasts_a_store_in_which_every_second_call_fails() {
    let mut group = group_with(|_| {});
    let pending = group.submit(1, set("a", "1"));
    let mut fails = [true, false].into_iter().cycle();
    group.run_store(50, |_| fails.next().unwrap().then(unreadable));
    assert_eq!(group.redeem(&pending), Some(Ok(None)));
}

#[test]
fn a_bad_key_fails_although_the_last_good_one_has_become_bad() {
    let mut group = group_with(|_| {});
    group.submit(1, set("bad later", "1"));
    group.execute_next();
    group.submit(1, set("bad", "1"));
    let good = group.submit(1, set("good", "1"));
    group.run_store(50, |call| has_bad_key(call).then(unreadable));
    assert_eq!(group.redeem(&good), Some(Ok(None)));
}

#[test]
fn giving_up_again_and_again_ends_only_the_bad_change_of_a_slow_batch() {
    let mut group = group_with(|config| config.request_timeout = Ticks::new(5000));
    let sets = ["a", "b", "c", "d", "bad"].map(|key| group.submit(1, set(key, "1")));
    let mut refusals = 0;
    while !group.is_answered(&sets[4]) {
        group.run_until(|group| !group.calls.is_empty());
        if has_bad_key(&group.calls[0].1) {
            let (at, call) = group.only_call();
            group.run(STALL);
            assert!(group.store_problem(1).is_some());
            refusals += u32::from(!group.call(1, USERS.give_up()).unwrap());
            group.answer(at, &call, RemoteResult::Unanswered);
        } else {
            group.execute_next();
        }
    }
    assert_eq!((group.store.text("users"), refusals), (text("a=1 b=1 c=1 d=1 first=1"), 2));
}
