//! The entries of a map whose keys have a common prefix.

use hamok::events::{Event, MapEvent};
use hamok::{
    Cbor, Cluster, Collection, EncodeError, Failure, Map, Refusal, Ticks, Transaction, ViewError,
};

const SCORES: Map<(u64, u64), u64> = Map::new("scores");

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Asserts that all nodes find the same entries by prefix as by a scan.
fn assert_index_is_correct(cluster: &Cluster) -> Result {
    for (node, game) in cluster.nodes().flat_map(|node| [(node, 0), (node, 1)]) {
        let view = node.map(&SCORES);
        let mut found: Vec<_> = view.with_prefix(&SCORES.prefix(game)?)?.flatten().collect();
        let mut scanned: Vec<_> = view.iter().flatten().filter(|(key, _)| key.0 == game).collect();
        found.sort_unstable();
        scanned.sort_unstable();
        assert_eq!(found, scanned);
    }
    Ok(())
}

#[test]
fn a_prefix_consists_of_whole_elements_with_both_codecs() -> Result {
    const COMPACT: Map<(String, u64, u64), u64> = Map::new("compact");
    const NAMED: Map<(String, u64, u64), u64, Cbor> = Map::new("named");
    let mut cluster = Cluster::new(3)?;
    let keys = [("a", 1), ("a", 129), ("ab", 1), ("", 1)];
    let entries = keys.map(|(name, number)| ((name.to_owned(), number, 0), 0));
    assert!(!cluster.call(COMPACT.build_index())? && !cluster.call(NAMED.build_index())?);
    cluster.call(COMPACT.set_all(entries.clone()))?;
    cluster.call(NAMED.set_all(entries.clone()))?;
    for (reads, expected) in [
        ([COMPACT.prefix("a")?.read(), NAMED.prefix("a")?.read()], &entries[..2]),
        ([COMPACT.prefix("")?.read(), NAMED.prefix("")?.read()], &entries[3..]),
        ([COMPACT.prefix2("a", 1)?.read(), NAMED.prefix2("a", 1)?.read()], &entries[..1]),
    ] {
        for read in reads {
            assert_eq!(cluster.call_on(2, read)?.entries, expected);
        }
    }
    Ok(())
}

#[test]
fn many_entries_are_read_and_deleted_in_bounded_steps() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(SCORES.build_index())?;
    cluster.call(SCORES.set_all((0..3_300).map(|it| ((it % 3, it), 0))))?;
    let game = SCORES.prefix(1)?;
    let first = cluster.call(game.read())?;
    assert_eq!(cluster.call(game.read_after((0, 0)))?, first);
    let second = cluster.call(game.read_after(first.entries[1_023].0))?;
    assert_eq!(
        [first, second].map(|it| (it.entries.len(), it.has_more)),
        [(1_024, true), (76, false)]
    );
    assert!(cluster.call(game.delete_up_to(u64::MAX))?);
    assert!(!cluster.call(game.delete_up_to(76))?);
    assert_eq!(cluster.node(1).map(&SCORES).len(), 2_200);
    assert_index_is_correct(&cluster)
}

#[test]
fn an_index_is_built_while_the_map_changes_and_nodes_load_snapshots() -> Result {
    let mut cluster = Cluster::with_config(3, |config| config.max_log_entries = 2)?;
    let key = |number: u64| (number % 2, number);
    cluster.call(SCORES.set_all((0..2_500).map(|it| (key(it), 0))))?;
    assert!(cluster.call(SCORES.build_index())?);
    // The slot at which the index continues is removed, and then the next one is moved.
    cluster.call(SCORES.delete_all((1_470..2_490).chain(0..50).map(key)))?;
    cluster.call(SCORES.set_all([3, 100, 2_495, 3_000].map(|it| (key(it), 1))))?;
    assert_eq!(cluster.call(SCORES.prefix(1)?.read()), Err(Failure::Refused(Refusal::NoIndex)));
    for is_incomplete in [true, false, false] {
        for _ in 0..2 {
            cluster.call(hamok::embedding::submit(vec![0; 100_000]))?;
        }
        cluster.crash(3);
        cluster.restart(3);
        assert_eq!(cluster.call_on(3, SCORES.build_index())?, is_incomplete);
        assert!(cluster.take_events(3).iter().any(|it| matches!(it, Event::SnapshotLoaded { .. })));
        assert_eq!(cluster.node(3).status().digest, cluster.node(1).status().digest);
    }
    assert_index_is_correct(&cluster)
}

#[test]
fn an_index_remains_until_its_map_is_dropped() -> Result {
    let mut cluster = Cluster::new(1)?;
    let game = SCORES.prefix(1)?;
    cluster.call(SCORES.set((1, 1), 1))?;
    cluster.call(SCORES.build_index())?;
    cluster.call(SCORES.clear())?;
    assert!(!cluster.call(SCORES.drop_if_empty())?);
    cluster.call(SCORES.set((1, 2), 2))?;
    assert_eq!(cluster.call(game.drop_collection()), Err(EncodeError::NeedsWholeMap.into()));
    assert_eq!(cluster.call(game.read())?.entries, [((1, 2), 2)]);

    cluster.call(SCORES.drop_collection())?;
    cluster.call(SCORES.set((1, 3), 3))?;
    assert_eq!(cluster.node(1).map(&SCORES).with_prefix(&game).err(), Some(ViewError::NoIndex));
    let mut end = Transaction::new();
    end.add(SCORES.clear());
    end.add(game.delete_up_to(10));
    assert_eq!(cluster.call(end.commit()), Err(Failure::Refused(Refusal::NoIndex)));
    assert_eq!(cluster.node(1).map(&SCORES).len(), 1);
    Ok(())
}

#[test]
fn a_prefix_has_the_events_of_its_entries_and_of_the_whole_map() -> Result {
    let mut cluster = Cluster::new(1)?;
    cluster.call(SCORES.expires_after(Ticks::new(1)).set_all([((1, 1), 7), ((2, 1), 8)]))?;
    cluster.advance(Ticks::new(5));
    cluster.call(Map::<(u64, u64), u64>::new("other").set((1, 1), 9))?;
    cluster.call(SCORES.set((2, 2), 9))?;
    cluster.call(SCORES.clear())?;
    let (game, mut events) = (SCORES.prefix(1)?, Vec::new());
    for event in cluster.take_events(1) {
        let Event::Changed(change) = event else { continue };
        assert_eq!(game.change_filter()(&change), game.event(&change).is_some());
        events.extend(game.event(&change).transpose()?);
    }
    let (key, value) = ((1, 1), 7);
    assert_eq!(
        events,
        [MapEvent::Insert { key, value }, MapEvent::Expired { key, value }, MapEvent::Clear]
    );
    Ok(())
}
