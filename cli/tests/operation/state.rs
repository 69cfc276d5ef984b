//! The limit of the state, collections and snapshots of a running group.

use hamok::{Emitter, Failure, Queue, Refusal};
use hamok_tokio::admin::{AdminError, Client, Rejection};

use crate::support::*;

const LINES: Queue<String> = Queue::new("lines");

#[test]
fn the_limit_is_shown_and_changed() -> Result {
    let (root, [first, second]) = (TempDir::new()?, addresses());
    let node = server(&first, &[]).blocking_start()?;
    node.blocking_retry(LINES.push("x".repeat(5000)))?;
    let limit = |line: &str| hamok(&root, format!("limit {first} {line}").trim());
    assert_eq!(limit("--json").json()["state_limit"], 768 << 20);
    for (text, bytes) in [("20000", 20_000), ("2MiB", 2 << 20), ("30kb", 30_000)] {
        assert_eq!(limit(&format!("{text} --json")).ends(0, "").json()["state_limit"], bytes);
        assert_eq!(node.status().load.state_limit, Some(bytes));
    }
    for wrong in ["1.5GB", "MB", "7x", "99999999999999GiB"] {
        limit(wrong).ends(2, "expected a whole number");
    }
    limit("1GiB").ends(5, "first raise `max_snapshot_bytes`");
    limit("none").ends(5, "pass --yes");
    limit("100").ends(5, "will be refused");
    assert_eq!(node.status().load.state_limit, Some(30_000));
    limit("100 --yes").ends(0, "");
    let refused = node.blocking_retry(LINES.push("y"));
    assert_eq!(refused, Err(Failure::Refused(Refusal::StateFull { limit: 100 })));
    limit("none --yes").ends(0, "state limit     none");

    let small = server(&second, std::slice::from_ref(&first))
        .configure(|it| it.max_snapshot_bytes = 11_000);
    let small = small.blocking_start()?;
    block_on(small.ready())?;
    let refusal = block_on(node.admin().set_state_limit(Some(30_000)));
    assert_eq!(refusal, Err(Rejection::LimitTooHigh { highest: 10_000 }));
    Ok(())
}

#[test]
fn collections_are_listed_by_size_and_removed_after_a_confirmation() -> Result {
    let root = TempDir::new()?;
    let (node, address) = alone(root.path())?;
    node.blocking_retry(SCORES.set("ada", 7))?;
    node.blocking_retry(Emitter::<u8>::new("news").subscribe("all", ()))?;
    node.blocking_retry(LINES.push_all(vec!["x".repeat(100_000); 3]))?;
    // Their list is longer than a reply may be.
    for number in 0..300 {
        node.blocking_retry(Queue::<u8>::named(format!("{number:0250}"))?.push(1))?;
    }
    let ask = |line: &str| hamok(&root, &format!("collections {address} {line}"));
    let all = &ask("--json").json()["collections"];
    let largest = &hamok(&root, &format!("status {address} --json")).json()["largest_collections"];
    assert_eq!((&all[0]["collection"], &all[0]["items"]), (&json!("lines"), &json!(3)));
    assert!(largest[0] == all[0] && largest[5].is_null() && !all[302].is_null());

    ask("clear line --yes").ends(5, "no collection \"line\"");
    ask("clear news --yes").ends(5, "can only be dropped");
    ask("clear lines").ends(5, "It has 3 items").ends(5, "pass --yes");
    ask("drop scores").ends(5, "pass --yes");
    assert_eq!(ask("clear lines --yes --json").json()["removed"], 3);
    ask("drop scores --yes").ends(0, "Done");
    let again = block_on(block_on(Client::new(&address))?.drop_collection("scores"));
    assert!(matches!(again, Err(AdminError::Rejected(Rejection::NoSuchCollection(_)))));

    let log_bytes = || root.path().join("log").metadata().map_or(u64::MAX, |it| it.len());
    let (before, applied) = (log_bytes(), node.status().applied);
    hamok(&root, &format!("snapshot {address}")).ends(0, "has a snapshot up to index");
    assert!(node.status().snapshot.index >= applied);
    wait_until(|| log_bytes() < before - 250_000);
    Ok(())
}
