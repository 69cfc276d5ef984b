//! Transactions that the group executes later.

use std::error::Error;

use hamok::events::{Event, ScheduleEvent, ScheduleFailure};
use hamok::{Cluster, EncodeError, Failure, Map, Schedule, Ticks, Transaction};

const SEATS: Map<u64, String> = Map::new("seats");
const ONLINE: Map<String, u64> = Map::new("online").owned();
const LATER: Schedule<String> = Schedule::new("later");
/// Longer than the group needs to detect that a process has ended.
const LONG: Ticks = Ticks::new(130);

type Result = std::result::Result<(), Box<dyn Error>>;

fn set(seat: u64, value: &str) -> Transaction {
    let mut transaction = Transaction::new();
    transaction.add(SEATS.set(seat, value));
    transaction
}

/// Returns what happened to the scheduled transactions since the last call.
fn events(cluster: &mut Cluster) -> Vec<ScheduleEvent<String>> {
    let changes = cluster.take_events(1).into_iter().filter_map(|event| {
        if let Event::Changed(change) = event { LATER.event(&change) } else { None }
    });
    changes.map(|event| event.expect("the key is a string")).collect()
}

#[test]
fn a_transaction_is_executed_once_after_its_time_unless_it_is_cancelled() -> Result {
    let mut cluster = Cluster::new(3)?;
    assert!(!cluster.call(LATER.after("a", Ticks::new(50), set(1, "a")))?);
    cluster.call(LATER.after("b", Ticks::new(50), set(2, "b")))?;
    cluster.call(LATER.after("c", Ticks::new(50), set(3, "c")))?;
    assert!(cluster.call(LATER.cancel("b"))?);
    assert!(!cluster.call(LATER.cancel("b"))?);
    assert!(cluster.call(LATER.after("c", Ticks::new(90), set(3, "later")))?);
    cluster.advance(Ticks::new(40));
    assert!(cluster.node(1).map(&SEATS).is_empty());
    assert_eq!(cluster.node(1).schedule(&LATER).len(), 2);

    // Its process ends before, and the leader as well.
    cluster.crash(1);
    cluster.advance(Ticks::new(60));
    cluster.restart(1);
    cluster.advance(Ticks::new(60));
    let seats: std::result::Result<Vec<_>, _> = cluster.node(1).map(&SEATS).iter().collect();
    assert_eq!(seats?, [(1, "a".to_owned()), (3, "later".to_owned())]);
    assert!(cluster.node(1).schedule(&LATER).is_empty());
    Ok(())
}

#[test]
fn a_transaction_is_executed_after_its_process_has_ended_and_its_entries_are_gone() -> Result {
    let mut cluster = Cluster::new(3)?;
    cluster.call_on(2, ONLINE.set("ada", 2))?;
    let mut replace = Transaction::new();
    replace.require(ONLINE.lacks("ada"));
    replace.add(SEATS.set(1, "free"));
    cluster.call_on(2, LATER.when_process_ends("ada", replace))?;
    cluster.advance(LONG);
    assert!(cluster.node(1).map(&SEATS).is_empty());
    cluster.crash(2);
    cluster.advance(LONG);
    assert_eq!(cluster.node(1).map(&SEATS).get(1)?, Some("free".to_owned()));
    Ok(())
}

#[test]
fn scheduled_transactions_do_not_start_others_before_time_has_passed() -> Result {
    const COUNT: Map<u64, i64> = Map::new("count");

    let mut cluster = Cluster::new(1)?;
    let mut again = Transaction::new();
    again.add(COUNT.add(0, 1));
    for _ in 0..5 {
        let mut next = Transaction::new();
        next.add(COUNT.add(0, 1));
        next.add(LATER.after("again", Ticks::ZERO, again));
        again = next;
    }
    cluster.call(LATER.after("again", Ticks::ZERO, again))?;
    let mut counts = vec![0];
    for _ in 0..10 {
        cluster.advance(Ticks::new(1));
        counts.push(cluster.node(1).map(&COUNT).get(0)?.unwrap_or_default());
    }
    assert!(counts.windows(2).all(|pair| pair[1] - pair[0] <= 1), "{counts:?}");
    assert_eq!(counts.last(), Some(&6));
    Ok(())
}

#[test]
fn a_transaction_that_fails_is_reported_and_removed() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(SEATS.set(1, "ada"))?;
    let mut conditional = set(2, "bob");
    conditional.require(SEATS.lacks(1));
    cluster.call(LATER.after("conditional", Ticks::new(5), conditional))?;
    let mut wrong = Transaction::new();
    wrong.add(hamok::Queue::<u64>::new("seats").clear());
    cluster.call(LATER.after("wrong", Ticks::new(5), wrong))?;
    cluster.call(LATER.after("right", Ticks::new(5), set(3, "eve")))?;
    events(&mut cluster);
    cluster.advance(Ticks::new(20));
    let kind = hamok::operating::CollectionKind::Map;
    let refused = ScheduleFailure::Refused(hamok::Refusal::WrongKind { actual: kind });
    let failed = |key: &str, failure| ScheduleEvent::Failed { key: key.to_owned(), failure };
    assert_eq!(
        events(&mut cluster),
        [
            failed("conditional", ScheduleFailure::Condition { position: 0 }),
            failed("wrong", refused),
            ScheduleEvent::Executed { key: "right".to_owned() },
        ]
    );
    assert!(cluster.node(1).schedule(&LATER).is_empty());

    let mut owned = Transaction::new();
    owned.add(ONLINE.set("ada", 1));
    let refused = cluster.call(LATER.after("owned", Ticks::new(5), owned));
    assert_eq!(refused, Err(Failure::Encode(EncodeError::NotTransactional)));
    Ok(())
}

#[test]
fn a_full_schedule_refuses_further_transactions() -> Result {
    const MAX: u64 = 65_536;

    let mut cluster = Cluster::new(1)?;
    let keys: Vec<u64> = (0..MAX).collect();
    for keys in keys.chunks(1024) {
        let mut fill = Transaction::new();
        for key in keys {
            fill.add(LATER.after(key.to_string(), Ticks::FOREVER, Transaction::new()));
        }
        assert!(cluster.call(fill.commit())?.is_ok());
    }
    let full = Failure::Refused(hamok::Refusal::ScheduleFull);
    let one_more = || LATER.after("more", Ticks::FOREVER, Transaction::new());
    assert_eq!(cluster.call(one_more()), Err(full.clone()));
    let mut transaction = set(1, "ada");
    transaction.add(one_more());
    assert_eq!(cluster.call(transaction.commit()), Err(full));
    assert!(cluster.node(1).map(&SEATS).is_empty());
    assert!(cluster.call(LATER.cancel("7"))?);
    assert!(!cluster.call(one_more())?);
    Ok(())
}

#[test]
fn a_repeated_transaction_keeps_its_rhythm_until_it_cancels_itself() -> Result {
    const COUNT: Map<u64, i64> = Map::new("count");
    const PERIOD: Ticks = Ticks::new(50);

    fn count(limit: i64) -> Transaction {
        let mut count = Transaction::new();
        count.require(COUNT.is_within(0, 0..=limit));
        count.add(COUNT.add(0, 1));
        count
    }

    let mut cluster = Cluster::new(3)?;
    assert!(!cluster.call(LATER.every("count", PERIOD, count(2)))?);
    for server in [2, 3, 1, 2] {
        cluster.advance(Ticks::new(30));
        assert!(cluster.call_on(server, LATER.every("count", PERIOD, count(2)))?);
    }
    assert_eq!(cluster.node(1).map(&COUNT).get(0)?, Some(2), "the other calls changed nothing");

    // The condition no longer holds after the third time, but the transaction is tried again.
    cluster.advance(Ticks::new(200));
    assert_eq!(cluster.node(1).map(&COUNT).get(0)?, Some(3));
    cluster.call(COUNT.set(0, 0))?;
    cluster.advance(PERIOD);
    assert_eq!(cluster.node(1).map(&COUNT).get(0)?, Some(1));

    let mut last = Transaction::new();
    last.add(LATER.cancel("count"));
    cluster.call(LATER.every("count", PERIOD, last))?;
    cluster.advance(PERIOD);
    cluster.advance(Ticks::new(10));
    assert!(cluster.node(1).schedule(&LATER).is_empty());
    Ok(())
}

/// Schedules a regular transaction, and replaces it by `next` after 60 of its 100 ticks. Returns whether
/// the new one has run 60 ticks later.
fn runs_in_the_former_rhythm(cluster: &mut Cluster, next: hamok::Call<bool>) -> bool {
    cluster.call(LATER.cancel("report")).unwrap();
    cluster.call(SEATS.clear()).unwrap();
    cluster.call(LATER.every("report", Ticks::new(100), set(1, "old"))).unwrap();
    cluster.advance(Ticks::new(60));
    assert_eq!(cluster.call_on(2, next), Ok(true));
    cluster.advance(Ticks::new(25));
    assert_eq!(cluster.call(SEATS.read(1)), Ok(None), "too early");
    cluster.advance(Ticks::new(35));
    let seat = cluster.call(SEATS.read(1)).unwrap();
    assert!(cluster.nodes().all(|node| node.map(&SEATS).get(1).unwrap() == seat));
    assert_ne!(seat.as_deref(), Some("old"));
    seat.is_some()
}

#[test]
fn a_regular_transaction_keeps_the_rhythm_of_one_with_the_same_period() -> Result {
    let cluster = &mut Cluster::new(3)?;
    let every = |period| LATER.every("report", Ticks::new(period), set(1, "new"));
    assert!(runs_in_the_former_rhythm(cluster, every(100)));
    assert!(!runs_in_the_former_rhythm(cluster, every(101)));
    assert!(!runs_in_the_former_rhythm(
        cluster,
        LATER.after("report", Ticks::new(100), set(1, "new"))
    ));
    Ok(())
}
