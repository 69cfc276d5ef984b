//! The plain store of the manual, with a real PostgreSQL. The time of the nodes is simulated.

#[path = "../../../examples/plain_store/table.rs"]
mod table;

use hamok_tokio::hamok::{Cluster, Failure, Ticks, Unknown};
use tokio::runtime::Runtime;

use self::table::Table;
use super::clients::MAP;
use super::servers::Server;
use super::sql::Sql;

#[test]
fn the_store_of_the_manual_rejects_bad_keys_and_outlasts_a_failover() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let (runtime, table) = (Runtime::new().unwrap(), Table { url: server.url() });
    runtime.block_on(table.create()).unwrap();
    let sql = Sql::connect(&server.url()).unwrap();
    sql.execute("ALTER TABLE entries ADD CHECK (length(key) < 20)");
    let mut cluster = Cluster::new(3).unwrap();
    cluster.set_remote_store(move |call| runtime.block_on(call.run_on(&table)));

    for number in 0..100_u64 {
        let bad = cluster.call_on(1, MAP.set(format!("{number:30}"), number));
        assert!(matches!(bad, Err(Failure::Store(_))), "{bad:?}");
        assert_eq!(cluster.call_on(2, MAP.set("good", number)), Ok(number.checked_sub(1)));
    }

    sql.execute("ALTER ROLE ALL SET default_transaction_read_only = on");
    for change in [MAP.set("a", 1), MAP.remove("good"), MAP.set("a", 2)] {
        assert_eq!(cluster.call(change), Err(Failure::Unknown(Unknown::TimedOut)));
    }
    // A minute has 1,200 ticks of a server.
    cluster.advance(Ticks::new(1200));
    assert_eq!(cluster.call(MAP.get("good")), Ok(Some(99)));
    for node in cluster.nodes() {
        assert!(node.status().problem.unwrap().to_string().contains("read-only"));
    }

    sql.execute("ALTER ROLE ALL RESET default_transaction_read_only");
    cluster.advance(Ticks::new(120));
    assert_eq!(cluster.call(MAP.read_entries(None, 9)).unwrap().items, [("a".to_owned(), 2)]);
    assert_eq!((cluster.call(MAP.clear()), cluster.call(MAP.len())), (Ok(1), Ok(0)));
}
