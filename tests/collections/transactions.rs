//! Transactions over several collections.

use hamok::embedding::{Sequence, open_session};
use hamok::results::{ConditionFailed, Results};
use hamok::{
    Call, Cluster, EncodeError, Failure, Jobs, Lock, Map, Queue, Refusal, RemoteMap, Ticks,
    Transaction,
};

const SEATS: Map<u64, String> = Map::new("seats");
const FREE: Map<String, i64> = Map::new("free");
const LETTERS: Queue<String> = Queue::new("letters");
const JOBS: Jobs<String> = Jobs::new("jobs");
const MATCH: Lock<String> = Lock::new("match");

type Commit = Call<Result<Results, ConditionFailed>>;

fn transaction(build: impl FnOnce(&mut Transaction)) -> Commit {
    let mut transaction = Transaction::new();
    build(&mut transaction);
    transaction.commit()
}

#[test]
fn all_calls_are_executed_or_none() {
    let mut cluster = Cluster::new(3).expect("valid");
    cluster.call(FREE.set("room", 1)).expect("executed");
    let take = |seat: u64, who: &str| {
        transaction(|parts| {
            parts.require(FREE.is_within("room", 1..=i64::MAX));
            parts.require(SEATS.lacks(seat));
            parts.add(SEATS.set(seat, who));
            parts.add(FREE.add("room", -1));
            parts.add(LETTERS.push(format!("{who} has seat {seat}")));
        })
    };
    assert!(cluster.call_on(1, take(7, "ada")).expect("executed").is_ok());
    let failed = cluster.call_on(2, take(8, "bob")).expect("executed").expect_err("none is free");
    assert_eq!(failed.position, 0);
    cluster.call(FREE.set("room", 1)).expect("executed");
    let failed = cluster.call_on(2, take(7, "bob")).expect("executed").expect_err("it is taken");
    assert_eq!(failed.position, 1);
    let node = cluster.node(3);
    assert_eq!(node.map(&SEATS).get(7), Ok(Some("ada".to_owned())));
    assert_eq!((node.map(&SEATS).len(), node.queue(&LETTERS).len()), (1, 1));
}

#[test]
fn a_transaction_that_is_sent_twice_is_executed_once() {
    let mut cluster = Cluster::new(3).expect("valid");
    let session = cluster.call(open_session()).expect("executed");
    let commit = transaction(|parts| drop(parts.add(FREE.add("room", 1))));
    let (request, ticket) = commit.into_parts().expect("it can be encoded");
    let request = request.in_session(session, Sequence::new(1), Sequence::new(1));
    for node in [1, 2] {
        let reply = cluster.request(node, request.clone());
        assert!(ticket.clone().redeem(reply).expect("executed").is_ok(), "n{node}");
    }
    assert_eq!(cluster.node(3).map(&FREE).get("room"), Ok(Some(1)));
}

#[test]
fn a_transaction_with_a_wrong_kind_changes_nothing() {
    let mut cluster = Cluster::new(1).expect("valid");
    cluster.call(SEATS.set(7, "ada")).expect("executed");
    let wrong: Queue<String> = Queue::new("seats");
    let created_twice: Queue<String> = Queue::new("new");
    let new: Map<u64, String> = Map::new("new");
    for commit in [
        transaction(|parts| {
            parts.add(SEATS.delete(7));
            parts.add(wrong.push("value"));
        }),
        transaction(|parts| {
            parts.add(SEATS.delete(7));
            parts.add(new.set(1, "value"));
            parts.add(created_twice.push("value"));
        }),
    ] {
        let result = cluster.call(commit).expect_err("the kinds differ");
        assert!(matches!(result, Failure::Refused(Refusal::WrongKind { .. })), "{result:?}");
        assert_eq!(cluster.node(1).map(&SEATS).len(), 1);
        assert_eq!(cluster.node(1).collection_kind("new"), None);
    }
}

/// The process may have lost the lock or the job before the transaction is executed.
#[test]
fn locks_and_jobs_protect_a_transaction() {
    let mut cluster = Cluster::new(3).expect("valid");
    cluster.call(JOBS.push("resize")).expect("executed");
    let lock = cluster.call_on(1, MATCH.acquire("n1")).expect("executed");
    let claim = cluster.call_on(1, JOBS.claim(1, Ticks::new(1000))).expect("executed");
    let job = cluster.node(1).jobs(&JOBS).claimed(claim).next().expect("there was a job");
    let finish = || {
        transaction(|parts| {
            parts.require(MATCH.is_held_by(lock));
            parts.require(JOBS.is_valid(job.receipt));
            parts.add(JOBS.complete(job.receipt));
            parts.add(SEATS.set(1, "resized"));
        })
    };
    assert!(cluster.call_on(2, finish()).expect("executed").is_ok());
    let failed = cluster.call_on(2, finish()).expect("executed").expect_err("the job is done");
    assert_eq!(failed.position, 1);
    cluster.call_on(1, MATCH.release(lock)).expect("executed");
    let failed = cluster.call_on(2, finish()).expect("executed").expect_err("the lock is free");
    assert_eq!(failed.position, 0);
}

#[test]
fn results_have_the_types_of_the_calls() {
    let mut cluster = Cluster::new(1).expect("valid");
    cluster.call(LETTERS.push_all(["a", "b"])).expect("executed");
    let mut parts = Transaction::new();
    let first = parts.add(LETTERS.pop());
    let before = parts.add(SEATS.set(1, "ada"));
    let sum = parts.add(FREE.add("room", 5));
    let results = cluster.call(parts.commit()).expect("executed").expect("no conditions");
    assert_eq!(results.get(first), Ok(Some("a".to_owned())));
    assert_eq!(results.get(before), Ok(None));
    assert_eq!(results.get(sum), Ok(Some(5)));

    let mut other = Transaction::new();
    (0..5).for_each(|_| drop(other.add(SEATS.clear())));
    let fifth = other.add(SEATS.clear());
    assert_eq!(results.get(fifth), Err(Failure::WrongReply), "it belongs to another transaction");
}

#[test]
fn calls_that_cannot_be_part_of_a_transaction_are_not_made() {
    fn error<R>(calls: impl IntoIterator<Item = Call<R>>) -> Option<EncodeError> {
        let mut transaction = Transaction::new();
        calls.into_iter().for_each(|call| drop(transaction.add(call)));
        transaction.commit().into_parts().err()
    }
    let remote: RemoteMap<u64, u64> = RemoteMap::new("users");
    let refused = Some(EncodeError::NotTransactional);
    assert_eq!(error([SEATS.read(7)]), refused);
    assert_eq!(error([MATCH.acquire("n1")]), refused);
    assert_eq!(error([JOBS.claim(1, Ticks::new(9))]), refused);
    assert_eq!(error([remote.set(1, 1)]), refused);
    assert_eq!(error([hamok::sync()]), refused);
    assert_eq!(error([LETTERS.pop_many(1023), LETTERS.pop_many(1)]), None);
    assert_eq!(
        error([LETTERS.pop_many(1023), LETTERS.pop_many(2)]),
        Some(EncodeError::TooManySteps)
    );
}
