//! Batches on real servers: their results, their size, and their rows.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use hamok_tokio::hamok::stores::{RemoteAction, RemoteCall, RemoteOutcome, RemoteResult};
use hamok_tokio::hamok::{Call, Failure, RemoteMap};

use super::clients::MAP;
use super::contents;
use super::group::Group;
use super::servers::Server;

/// The changes that a store has performed, with their results.
type Record = Arc<Mutex<Vec<(RemoteCall, RemoteResult)>>>;

#[test]
fn redis_executes_batches() {
    if let Some(server) = Server::redis() {
        executes_batches(server);
    }
}

#[test]
fn postgres_executes_batches() {
    if let Some(server) = Server::postgres() {
        executes_batches(server);
    }
}

fn executes_batches(mut server: Server) {
    server.start();
    let (mut group, record) = recorded_group(server);
    a_mix_on_hot_keys_equals_a_map(&mut group);
    assert!(longest_batch(&record) > 50);

    record.lock().unwrap().clear();
    large_values_end_a_batch_early(&mut group);
    assert!(longest_batch(&record) <= 3);
}

/// Each change runs twice, as after a lost response, and must have the same result both times.
fn recorded_group(server: Server) -> (Group, Record) {
    let record = Record::default();
    let shared = Arc::clone(&record);
    let mut group = Group::with_batches(move || {
        let (mut perform, record) = (server.connect(), Arc::clone(&shared));
        Box::new(move |call| {
            let result = perform(call);
            if let RemoteResult::Completed(_) = result {
                let again = perform(call);
                record.lock().unwrap().push((call.clone(), result.clone()));
                return if again == result { result } else { RemoteResult::Unanswered };
            }
            result
        })
    });
    group.call_once(MAP.clear());
    (group, record)
}

fn longest_batch(record: &Record) -> usize {
    let record = record.lock().unwrap();
    assert!(
        record.iter().any(|(call, _)| matches!(call.action(), RemoteAction::ExecuteBatch { .. }))
    );
    let executed = |result: &RemoteResult| match result {
        RemoteResult::Completed(outcome) => outcome.to_batch().map_or(1, |batch| batch.len()),
        RemoteResult::Unanswered | RemoteResult::Refused(_) | RemoteResult::Read { .. } | _ => 0,
    };
    record.iter().map(|(_, result)| executed(result)).max().unwrap_or(0)
}

fn a_mix_on_hot_keys_equals_a_map(group: &mut Group) {
    let mut model = BTreeMap::new();
    let (mut calls, mut expected) = (Vec::<Call<Option<u64>>>::new(), Vec::new());
    for number in 0..300_u64 {
        let key = (number * number % 7).to_string();
        let (call, result) = match number % 5 {
            0 | 1 => (MAP.set(&key, number), model.insert(key, number)),
            2 => (MAP.remove(&key), model.remove(&key)),
            _ => {
                let existing = model.get(&key).copied();
                model.entry(key.clone()).or_insert(number);
                (MAP.insert(&key, number), existing)
            }
        };
        calls.push(call);
        expected.push(Ok(result));
    }
    assert_eq!(group.call_together(calls), expected);
    assert_eq!(contents(group), model);

    group.call_once(MAP.set("a", 0));
    let quiet = MAP.without_events();
    let conditions = [
        MAP.update_if("a", 1, 0),
        MAP.update_if("a", 2, 0),
        MAP.update_if("a", 2, 1),
        MAP.remove_if("a", 1),
        MAP.remove_if("a", 2),
        quiet.delete("a"),
    ];
    assert_eq!(group.call_together(conditions), [true, false, true, false, true, false].map(Ok));
}

/// The removals are small, but each returns a third of the budget and more.
fn large_values_end_a_batch_early(group: &mut Group) {
    let texts: RemoteMap<u8, String> = RemoteMap::new("texts");
    let text = |key: u8| key.to_string().repeat(50_000);
    for key in 0..10 {
        group.call_once(texts.set(key, text(key)));
    }
    let removed = group.call_together((0..10).map(|key| texts.remove(key)));
    assert!(removed.into_iter().eq((0..10).map(|key| Ok(Some(text(key))))));
}

#[test]
fn an_error_of_postgres_fails_only_its_operation_of_a_batch() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let admin = super::Sql::connect(&server.url()).expect("the server answers");
    let (mut group, record) = recorded_group(server);
    admin.execute(r"ALTER TABLE hamok_entries ADD CHECK (value <> '\x07')");

    let results = group.call_together((5..10).map(|value| MAP.set(value.to_string(), value)));
    let failed = results.iter().map(|result| matches!(result, Err(Failure::Store(_))));
    assert!(failed.eq([false, false, true, false, false]), "{results:?}");
    assert_eq!((longest_batch(&record), group.call(MAP.read_len())), (4, 4));
}

/// The script of earlier releases writes all fields of the row but `earlier`.
#[test]
fn redis_ignores_the_outcomes_of_a_batch_after_another_script_has_changed_its_row() {
    let Some(mut server) = Server::redis() else { return };
    server.start();
    let (mut admin, mut perform) = (server.redis_client(), server.connect());
    let (mut group, record) = recorded_group(server);
    group.call_together((0..4).map(|value| MAP.set("a", value)));
    let (batch, result) = record.lock().unwrap().pop().expect("there was a batch");
    assert!(
        matches!(&result, RemoteResult::Completed(it @ RemoteOutcome::Done(_)) if it.to_batch().is_some())
    );
    assert_eq!(perform(&batch), result);

    let later = format!("{:020}", 1000);
    redis::cmd("HSET").arg(&["hamok:{shared}:row", "last", &later]).exec(&mut admin).unwrap();
    assert!(matches!(perform(&batch), RemoteResult::Refused(_)));
}
