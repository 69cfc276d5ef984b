//! Map entries that expire.

use std::error::Error;

use hamok::codecs::Postcard;
use hamok::events::{Event, MapEvent};
use hamok::operating::Export;
use hamok::{Cluster, Config, Map, Ticks};

const STAY: Map<u64, u64> = Map::new("map");
const EXPIRE: Map<u64, u64> = STAY.expires_after(Ticks::new(20));

type Result = std::result::Result<(), Box<dyn Error>>;

fn time_left(cluster: &Cluster, key: u64) -> Option<u64> {
    let left = cluster.node(1).map(&STAY).time_left(key).expect("a number can be encoded");
    left.map(Ticks::get)
}

#[test]
fn each_operation_sets_keeps_or_ends_the_time() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(EXPIRE.set_all([(1, 0), (2, 0), (3, 0), (4, 0), (5, 0)]))?;
    cluster.advance(Ticks::new(8));
    // Another command lets the group count the time that has passed.
    cluster.call(EXPIRE.set(6, 0))?;
    let left = |cluster: &Cluster| (1..=6).map(|key| time_left(cluster, key)).collect::<Vec<_>>();
    assert_eq!(left(&cluster), [12, 12, 12, 12, 12, 20].map(Some));
    cluster.call(STAY.set(1, 1))?;
    assert!(cluster.call(STAY.update_if(2, 1, 0))?);
    cluster.call(STAY.keeps_expiry().set(3, 1))?;
    assert!(cluster.call(EXPIRE.renew(4))?);
    assert!(cluster.call(STAY.renew(5))?);
    assert!(!cluster.call(EXPIRE.renew(7))?);
    assert_eq!(cluster.call(EXPIRE.insert(6, 9))?, Some(0));
    assert_eq!(left(&cluster), [None, Some(12), Some(12), Some(20), None, Some(20)]);
    cluster.advance(Ticks::new(40));
    let keys: std::result::Result<Vec<u64>, _> = cluster.node(1).map(&STAY).keys().collect();
    assert_eq!(keys?, [1, 5]);
    Ok(())
}

#[test]
fn many_entries_can_expire_at_once() -> Result {
    const COUNT: u64 = 3_000;
    let mut cluster = Cluster::with_config(3, |config: &mut Config| config.max_keys = 100)?;
    cluster.call(EXPIRE.set_all((0..COUNT).map(|key| (key, key))))?;
    cluster.take_events(2);
    cluster.advance(Ticks::new(24));
    let mut expired = Vec::new();
    for event in cluster.take_events(2) {
        let Event::Changed(change) = event else { continue };
        if let Some(MapEvent::Expired { key, value }) = STAY.event(&change).transpose()? {
            assert_eq!(key, value);
            expired.push(key);
        }
    }
    assert_eq!(expired, (0..COUNT).collect::<Vec<_>>());
    assert!(cluster.nodes().all(|node| node.map(&STAY).is_empty()));
    Ok(())
}

#[test]
fn exports_and_initial_entries_have_a_time() -> Result {
    let mut cluster = Cluster::new(1)?;
    assert!(cluster.call(EXPIRE.create([(1, 1), (2, 2)]))?);
    cluster.call(STAY.set(2, 3))?;
    cluster.advance(Ticks::new(5));
    cluster.call(EXPIRE.set(3, 3))?;
    let export = Export::decode(&cluster.node(1).map(&STAY).export()?.encode())?;
    cluster.advance(Ticks::new(50));
    assert_eq!(cluster.node(1).map(&STAY).len(), 1);
    cluster.call(STAY.import(&export, false)?)?;
    assert_eq!([1, 2, 3].map(|key| time_left(&cluster, key)), [Some(15), None, Some(20)]);
    assert_eq!(cluster.node(1).map(&STAY).export()?, export);
    Ok(())
}

#[test]
fn time_passes_in_the_log_only_while_entries_can_expire() -> Result {
    let mut cluster = Cluster::new(3)?;
    cluster.call(STAY.set(1, 1))?;
    let before = cluster.node(1).status();
    cluster.advance(Ticks::new(1_000));
    let after = cluster.node(1).status();
    assert_eq!((before.last, before.time), (after.last, after.time));
    cluster.call(EXPIRE.set(1, 1))?;
    cluster.advance(Ticks::new(1_000));
    let [last, time] = [cluster.node(1).status().last.index.get(), after.last.index.get()];
    assert!(last - time < 10, "{last} entries, {time} before the entry could expire");
    Ok(())
}

#[test]
fn a_window_begins_with_the_first_call() -> Result {
    const REQUESTS: Map<u64, i64> = Map::new("requests").expires_after(Ticks::new(1000));
    let count = || REQUESTS.add_in_window(1, 1, Ticks::new(100));
    let mut cluster = Cluster::new(3)?;
    for (server, expected) in [(1, 1), (2, 2), (3, 3), (2, 1), (3, 2), (1, 3)] {
        assert_eq!(cluster.call_on(server, count())?, Some(expected));
        cluster.advance(Ticks::new(40));
    }

    let mut transaction = hamok::Transaction::new();
    let parts = [transaction.add(count()), transaction.add(count())];
    let results = cluster.call(transaction.commit())??;
    assert_eq!(parts.map(|part| results.get(part)), [Ok(Some(1)), Ok(Some(2))]);
    cluster.advance(Ticks::new(110));
    assert!(cluster.node(1).map(&REQUESTS).is_empty());

    cluster.call(STAY.set(1, 1))?;
    let other_types = Map::<u64, i64, Postcard>::new("map").add_in_window(1, 1, Ticks::new(100));
    assert_eq!(cluster.call(other_types), Err(hamok::Failure::Refused(hamok::Refusal::OtherShape)));
    Ok(())
}

/// 20,000 election timeouts.
const DISTANT: u64 = 200_000;

/// Returns a group with an entry that expires after [`DISTANT`] ticks.
fn with_distant_deadline(nodes: u64) -> Cluster {
    let configure = |config: &mut Config| config.heartbeat_interval = Ticks::new(9);
    let mut cluster = Cluster::with_config(nodes, configure).expect("the settings are valid");
    // This time passes before the entry is written.
    cluster.advance(Ticks::new(5_000));
    cluster.call(STAY.expires_after(Ticks::new(DISTANT)).set(1, 0)).expect("the group works");
    cluster
}

fn entries_within(cluster: &mut Cluster, ticks: u64) -> u64 {
    let before = cluster.node(1).status().last.index;
    cluster.advance(Ticks::new(ticks));
    cluster.node(1).status().last.index.get() - before.get()
}

#[test]
fn a_distant_deadline_costs_few_entries_and_is_punctual() {
    let mut cluster = with_distant_deadline(3);
    assert_eq!(entries_within(&mut cluster, DISTANT / 60 - 1), 0);
    assert_eq!(time_left(&cluster, 1), Some(DISTANT));
    assert_eq!(entries_within(&mut cluster, 1), 1);
    assert_eq!(time_left(&cluster, 1), Some(DISTANT - DISTANT / 60));
    assert!(entries_within(&mut cluster, DISTANT - DISTANT / 60) < 450);
    assert!(time_left(&cluster, 1).is_some());
    cluster.advance(Ticks::new(1));
    assert_eq!(time_left(&cluster, 1), None);
}

#[test]
fn the_next_leader_counts_the_time_in_contact_but_no_outage() -> Result {
    let mut cluster = with_distant_deadline(3);
    cluster.advance(Ticks::new(3_000));
    let leader = cluster.node(1).status().leader.ok_or("no leader")?.get();
    let [survivor, other] = [leader % 3 + 1, (leader + 1) % 3 + 1];
    cluster.crash(leader);
    cluster.crash(other);
    cluster.advance(Ticks::new(20_000));
    cluster.restart(other);
    cluster.call_on(survivor, hamok::operating::transfer_leadership(Some(survivor.into())))?;
    cluster.call_on(survivor, EXPIRE.set(2, 0))?;
    let left = cluster.node(survivor).map(&STAY).time_left(1)?.ok_or("expired")?.get();
    assert!((2_990..3_100).contains(&(DISTANT - left)), "{left} ticks are left");
    Ok(())
}

#[test]
fn a_distant_deadline_comes_nearer_although_the_node_restarts_often() {
    let mut cluster = with_distant_deadline(1);
    for _ in 0..10 {
        cluster.restart(1);
        cluster.advance(Ticks::new(2_000));
    }
    assert!(time_left(&cluster, 1).is_some_and(|left| left < DISTANT - 10_000));
}
