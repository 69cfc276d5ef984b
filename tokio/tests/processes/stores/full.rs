//! A full store fails the changes that add data, so that the deletions behind them can help.

use std::sync::{Arc, Mutex};

use hamok_tokio::hamok::stores::{RemoteAction, RemoteCall, RemoteOutcome, RemoteResult};

use super::clients::MAP;
use super::group::{Group, call_until_answered};
use super::servers::{Perform, Server};

#[test]
fn a_full_redis_fails_additions_and_serves_all_else() {
    let Some(mut server) = Server::redis() else { return };
    server.start();
    let admin = Mutex::new(server.redis_client());
    fails_only_additions(server, "maxmemory", |is_full| {
        let mut limit = redis::cmd("CONFIG");
        limit.arg(&["SET", "maxmemory"]).arg(u8::from(is_full));
        limit.exec(&mut *admin.lock().unwrap()).expect("the server answers");
    });
}

/// A trigger raises the error of a table that cannot grow.
#[test]
fn a_full_postgres_fails_additions_and_serves_all_else() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let admin = super::Sql::connect(&server.url()).expect("the server answers");
    fails_only_additions(server, "No space left", |is_full| {
        admin.execute(if is_full {
            "CREATE OR REPLACE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql
                AS $$ BEGIN RAISE disk_full USING MESSAGE = 'No space left on device'; END $$;
            CREATE TRIGGER fail AFTER INSERT OR UPDATE ON hamok_entries FOR EACH ROW EXECUTE FUNCTION fail()"
        } else {
            "DROP TRIGGER fail ON hamok_entries"
        });
    });
}

fn fails_only_additions(server: Server, reason: &str, set_full: impl Fn(bool)) {
    let (mut late, last) = (server.connect(), Arc::new(Mutex::new(None)));
    let recorded = Arc::clone(&last);
    let mut group = Group::with_batches(move || twice(server.connect(), Arc::clone(&recorded)));
    group.call_once(MAP.set_all(["a", "b", "c", "d"].map(|key| (key.to_owned(), 1))));

    set_full(true);
    let error = group.try_call(MAP.set_all([("a".to_owned(), 2), ("e".to_owned(), 2)]));
    assert!(error.expect_err("it is full").as_str().contains(reason));
    assert!(group.try_call(MAP.insert("e", 2)).is_err());
    assert!(group.try_call(MAP.update_if("a", 2, 1)).is_err());
    assert_eq!(group.call_once(MAP.insert("a", 2)), Some(1));
    assert!(!group.call_once(MAP.remove_if("a", 7)));
    group.call_once(MAP.adopt());
    assert_eq!(group.call_once(MAP.remove("b")), Some(1));
    assert!(group.call_once(MAP.delete("c")));
    assert_eq!([group.call(MAP.read("a")), group.call(MAP.get("e"))], [Some(1), None]);
    assert_eq!(group.call(MAP.read_len()), 2);
    assert_eq!(group.call_once(MAP.clear()), 2);

    set_full(false);
    group.call_once(MAP.set_all(["a", "b"].map(|key| (key.to_owned(), 1))));
    set_full(true);
    // The first call keeps the store busy while the others are queued. Then a removal is the first write of a batch.
    let batch =
        [MAP.insert("a", 2), MAP.remove("a"), MAP.set("a", 2), MAP.insert("e", 2), MAP.remove("b")];
    let results: Vec<_> = group.call_together(batch).into_iter().map(Result::ok).collect();
    assert_eq!(results, [Some(Some(1)), Some(Some(1)), None, None, Some(Some(1))]);
    let action = last.lock().unwrap().as_ref().map(|call| call.action().clone());
    assert!(matches!(action, Some(RemoteAction::ExecuteBatch { .. })), "{action:?}");
    assert_eq!(group.call(MAP.read_len()), 0);

    // A copy of a failed change arrives when there is room again.
    assert!(group.try_call(MAP.set("late", 1)).is_err());
    set_full(false);
    let copy = last.lock().unwrap().take().expect("there was a change");
    let result = call_until_answered(&mut late, &copy);
    assert!(matches!(result, RemoteResult::Completed(RemoteOutcome::Failed(_))), "{result}");
    assert_eq!(group.call_once(MAP.set("e", 3)), None);
    assert!(matches!(call_until_answered(&mut late, &copy), RemoteResult::Refused(_)));
    assert_eq!(group.call(MAP.read("late")), None);
}

/// Performs each change twice, as after a lost response, and keeps the last one.
fn twice(mut perform: Perform, last: Arc<Mutex<Option<RemoteCall>>>) -> Perform {
    Box::new(move |call| {
        if !matches!(call.action(), RemoteAction::Read(_)) {
            *last.lock().unwrap() = Some(call.clone());
            perform(call);
        }
        perform(call)
    })
}
