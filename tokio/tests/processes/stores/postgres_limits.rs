//! What the store takes from PostgreSQL: connections, and rows that it reads.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use hamok::codecs::Postcard;
use hamok_tokio::hamok::RemoteMap;
use hamok_tokio::hamok::stores::RemoteResult;
use hamok_tokio::{PostgresStore, RemoteStore};
use tokio::runtime::Runtime;

use super::clients::MAP;
use super::group::Group;
use super::probe::Probe;
use super::servers::Server;
use crate::processes::wait_until;

const CONNECTIONS: &str = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'game'";

#[test]
fn five_members_with_20_connections_leave_the_leader_one() {
    let Some((server, url)) = start() else { return };
    let (probe, runtime) = (Probe::new(), Runtime::new().expect("a runtime starts"));
    let new = || PostgresStore::new(&url).expect("it is valid");
    let burst = |store: &PostgresStore, calls| {
        let results = runtime.block_on(join_all((0..calls).map(|_| store.perform(&probe.0))));
        assert!(results.iter().all(|it| matches!(it, RemoteResult::Completed(_))), "{results:?}");
    };
    let wait_for = |count| wait_until("connections close", || server.number(CONNECTIONS) == count);

    let followers = [(); 4].map(|()| new().idle_timeout(Duration::MAX));
    followers.iter().for_each(|store| burst(store, 5));
    probe.assert_waits(new(), "too many connections");
    drop(followers);
    wait_for(0);

    let followers = [(); 4].map(|()| new());
    followers.iter().for_each(|store| burst(store, 5));
    wait_for(4);
    probe.assert_succeeds(new());
    drop(followers);
    wait_for(0);

    let members = [(); 5].map(|()| new().max_connections(4).idle_timeout(Duration::MAX));
    members.iter().for_each(|store| burst(store, 12));
    assert_eq!(server.number(CONNECTIONS), 20);
}

#[test]
fn no_call_scans_a_map_that_the_statistics_lack() {
    let Some((server, url)) = start() else { return };
    let mut group = group_that_disconnects(&url);
    assert_eq!(group.call_once(MAP.len()), 0);
    // A session publishes its counters when it ends.
    let rows_read = || {
        let others =
            "SELECT count(*) - 1 FROM pg_stat_activity WHERE backend_type = 'client backend'";
        wait_until("all sessions have ended", || server.number(others) == 0);
        server.number(
            "SELECT pg_stat_get_tuples_returned('hamok_entries'::regclass)
                + pg_stat_get_tuples_returned('hamok_entries_pkey'::regclass)",
        )
    };

    // The first map is in a table without statistics. The statistics for the second one only have the first.
    for name in ["first", "second"] {
        server.sql(&format!(
            "INSERT INTO hamok_entries SELECT '{name}', int2send(i::int2), 'v' FROM generate_series(1, 9000) AS i"
        ));
        let (map, before) = (RemoteMap::<[u8; 2], u8, Postcard>::new(name), rows_read());
        assert_eq!(group.call_once(map.remove([0, 5])), Some(b'v'));
        assert_eq!(group.call_once(map.remove_all((0..20).map(|it| [1, it]))).len(), 20);
        assert_eq!(group.call_once(map.set_all((0..20).map(|it| ([it, 7], 1)))).len(), 19);
        assert_eq!(group.call_once(map.read_all((0..20).map(|it| [it, 5]))).len(), 18);
        assert_eq!(group.call_once(map.entries(None, 100)).items.len(), 100);
        let read = rows_read() - before;
        assert!((100..500).contains(&read), "{read} rows of {name}");
        server.sql("ANALYZE hamok_entries");
    }

    let before = rows_read();
    group.call_once(MAP.set("a", 1));
    assert_eq!([group.call_once(MAP.len()), group.call_once(MAP.clear())], [1, 1]);
    assert!(rows_read() - before < 10);
}

/// The first rows of two partitions have the same address, and those of a view have none.
#[test]
fn a_deletion_finds_its_row_in_partitions_and_views() {
    let Some((server, url)) = start() else { return };
    server.sql(
        "CREATE TABLE hamok_entries (map bytea, key bytea, value bytea, PRIMARY KEY (map, key)) PARTITION BY LIST (map);
        CREATE TABLE one PARTITION OF hamok_entries FOR VALUES IN ('shared');
        CREATE TABLE rest PARTITION OF hamok_entries DEFAULT;
        INSERT INTO hamok_entries VALUES ('other', '\\x0161', '');
        GRANT ALL ON hamok_entries TO game",
    );
    let delete = || {
        let mut group = group_that_disconnects(&url);
        group.call_once(MAP.set("a", 1));
        assert!(group.call_once(MAP.delete("a")));
        assert_eq!(["shared", "other"].map(|map| server.entries(map).len()), [0, 1]);
    };
    delete();
    server.sql(
        "TRUNCATE hamok_rows; ALTER TABLE hamok_entries RENAME TO own;
        CREATE VIEW hamok_entries AS TABLE own; GRANT ALL ON hamok_entries TO game",
    );
    delete();
}

fn start() -> Option<(Server, String)> {
    let mut server = Server::postgres()?;
    server.start_with("-c autovacuum=off -c fsync=off");
    server.sql("CREATE ROLE game LOGIN CONNECTION LIMIT 20; GRANT CREATE ON SCHEMA public TO game");
    let url = server.url().replace("hamok@", "game@");
    Some((server, url))
}

fn group_that_disconnects(url: &str) -> Group {
    let (url, runtime) = (url.to_owned(), Arc::new(Runtime::new().expect("a runtime starts")));
    Group::new(move || {
        let store = PostgresStore::new(&url).expect("it is valid").idle_timeout(Duration::ZERO);
        let runtime = Arc::clone(&runtime);
        Box::new(move |call| runtime.block_on(store.perform(call)))
    })
}
