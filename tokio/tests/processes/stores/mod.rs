//! Remote maps on real servers. Servers and nodes are killed during operations. Here, the nodes
//! share a thread; in `killed.rs`, they are processes.

mod batches;
mod clients;
mod full;
mod group;
mod killed;
#[path = "../../support/log.rs"]
mod log;
mod manual;
mod passwords;
mod plain;
mod postgres_errors;
mod postgres_hosts;
mod postgres_limits;
mod postgres_setups;
#[cfg(feature = "postgres-tls")]
mod postgres_tls;
mod probe;
mod programs;
mod proxies;
mod redis_setups;
mod released;
mod renewals;
mod servers;
mod sql;
mod stalls;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use hamok_tokio::hamok::Ticks;
use hamok_tokio::hamok::stores::{
    RemoteAction, RemoteAnswer, RemoteCall, RemoteFence, RemoteOutcome, RemoteRefusal, RemoteResult,
};

use self::clients::{COUNTER, Client, MAP};
use self::group::{Group, call_until_answered};
use self::servers::Server;
use self::sql::Sql;
use crate::examples::output;
use crate::ports::reserve_address;

/// The size of a test with crashes.
struct Crashes {
    clients: u64,
    /// The number of rounds that the clients complete together between two faults.
    rounds: u64,
    faults: u64,
    /// One of this many faults kills the store. The others kill the leader.
    store_period: u64,
}

const FEW_FAULTS: Crashes = Crashes { clients: 8, rounds: 20, faults: 6, store_period: 2 };

#[test]
fn redis_executes_operations_once_despite_crashes() {
    if let Some(server) = Server::redis() {
        each_operation_takes_effect_once(server, &FEW_FAULTS);
    }
}

#[test]
fn postgres_executes_operations_once_despite_crashes() {
    if let Some(server) = Server::postgres() {
        each_operation_takes_effect_once(server, &FEW_FAULTS);
    }
}

#[test]
fn every_method_works_in_redis() {
    if let Some(server) = Server::redis() {
        every_method_works(server);
    }
}

#[test]
fn every_method_works_in_postgres() {
    if let Some(server) = Server::postgres() {
        every_method_works(server);
    }
}

#[test]
fn a_permanent_redis_error_is_a_result() {
    let Some(mut server) = Server::redis() else { return };
    server.start();
    let client = redis::Client::open(server.url()).expect("a valid address");
    let mut connection = client.get_connection().expect("the server answers");
    let entries = "hamok:{shared}:entries";
    let set: redis::RedisResult<()> = redis::cmd("SET").arg(entries).arg(1).query(&mut connection);
    set.expect("the server answers");
    let mut group = Group::new(move || server.connect());
    let call = || MAP.set("a", 1);
    let error = group.try_call(call()).expect_err("the entries are not a hash");
    assert_eq!(error.as_str(), "the entries are not a hash but a string");
    let deleted: redis::RedisResult<()> = redis::cmd("DEL").arg(entries).query(&mut connection);
    deleted.expect("the server answers");
    assert_eq!(group.call(call()), None, "the next operation is executed");
}

#[test]
fn a_permanent_postgres_error_is_a_result() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let mut group = Group::new(move || server.connect());
    // A random key cannot be compressed, so it is too long for the index.
    let mut state = 1_u64;
    let digit = |_| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        char::from_digit(u32::try_from(state >> 59).expect("five bits"), 36).expect("a digit")
    };
    let long: String = (0..20_000).map(digit).collect();
    let both = MAP.set_all([("a".to_owned(), 1), (long, 2)]);
    let error = group.try_call(both).expect_err("the second key is too long");
    assert!(error.as_str().contains("index"), "{error}");
    assert_eq!(group.call(MAP.read_len()), 0, "the failed call has no effect");
    assert_eq!(group.call(MAP.set("a", 1)), None);
}

#[test]
fn a_slow_postgres_operation_completes() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let outsider = Sql::connect(&server.url()).expect("the server answers");
    let mut group = Group::new(move || server.connect());
    assert_eq!(group.call(MAP.set("a", 1)), None);
    let slow = "
        CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
            AS $$ BEGIN PERFORM pg_sleep(6); RETURN OLD; END $$;
        CREATE TRIGGER slow BEFORE DELETE ON hamok_entries FOR EACH ROW EXECUTE FUNCTION slow();";
    outsider.execute(slow);
    assert_eq!(group.call(MAP.clear().with_timeout(Ticks::new(100_000))), 1);
}

#[test]
fn a_concurrent_postgres_insert_is_not_overwritten() {
    let Some(mut server) = Server::postgres() else { return };
    server.start();
    let outsider = Sql::connect(&server.url()).expect("the server answers");
    let mut group = Group::new(move || server.connect());
    let key = "a".to_owned();
    assert_eq!(group.call(MAP.set("b", 1)), None);
    outsider.execute(r"BEGIN; INSERT INTO hamok_entries VALUES ('shared', '\x6161', '\x09')");
    let (id, ticket) = group.request(0, MAP.insert(&key, 1));
    while group.executing().is_none() {
        group.run();
    }
    (0..50).for_each(|_| group.run());
    outsider.execute("COMMIT");
    let reply = loop {
        group.run();
        if let Some(reply) = group.reply(id) {
            break reply;
        }
    };
    assert_eq!(ticket.redeem(reply), Ok(Some(9)));
    assert_eq!(group.call(MAP.read(&key)), Some(9));
}

#[test]
fn the_example_for_redis_keeps_a_user() {
    if let Some(server) = Server::redis() {
        keeps_a_user("redis", server);
    }
}

#[test]
fn the_example_for_postgres_keeps_a_user() {
    if let Some(server) = Server::postgres() {
        keeps_a_user("postgres", server);
    }
}

fn keeps_a_user(example: &str, mut server: Server) {
    server.start();
    let output = output(example, &[server.url(), reserve_address()]);
    assert_eq!(output, "user 17 was None\nuser 17 is Some(\"Ada\")\n");
}

/// Runs clients while the server and the leader are killed in turn, each time during an operation.
/// At the end, the store has the entries that the clients expect, and no operation was executed
/// twice.
fn each_operation_takes_effect_once(mut server: Server, crashes: &Crashes) {
    server.start();
    let server = Rc::new(RefCell::new(server));
    let connect = Rc::clone(&server);
    let mut group = Group::with_batches(move || connect.borrow().connect());
    group.call(MAP.insert(COUNTER.to_owned(), 0));

    let mut clients: Vec<Client> = (0..crashes.clients).map(Client::new).collect();
    let work = |group: &mut Group, clients: &mut Vec<Client>| {
        group.run();
        clients.iter_mut().for_each(|client| client.advance(group));
    };
    let mut stale = Vec::new();
    for fault in 1..=crashes.faults {
        let enough = rounds(&clients) + crashes.rounds;
        while rounds(&clients) < enough {
            work(&mut group, &mut clients);
        }
        let leader = loop {
            match group.executing() {
                Some(leader) => break leader,
                None => work(&mut group, &mut clients),
            }
        };
        if fault % crashes.store_period == 0 {
            server.borrow_mut().kill();
            (0..30).for_each(|_| work(&mut group, &mut clients));
            server.borrow_mut().start();
        } else {
            stale.extend(group.kill(leader));
            clients.iter_mut().for_each(Client::forget_requests);
            while group.leader().is_none() {
                work(&mut group, &mut clients);
            }
            group.start(leader);
        }
    }
    clients.iter_mut().for_each(Client::stop);
    while !clients.iter().all(Client::is_done) {
        work(&mut group, &mut clients);
    }

    let counted: u64 = clients.iter().map(|client| client.counted).sum();
    let mut expected: BTreeMap<String, u64> = clients.iter().flat_map(Client::inserted).collect();
    expected.insert(COUNTER.to_owned(), counted);
    assert_eq!(contents(&mut group), expected);
    assert!(counted >= crashes.faults, "only {counted} increments succeeded");

    // The last calls of the killed leaders arrive late. Later leaders have executed these
    // operations.
    assert_eq!(stale.len() as u64, crashes.faults - crashes.faults / crashes.store_period);
    let mut perform = server.borrow().connect();
    for call in &stale {
        let result = call_until_answered(&mut perform, call);
        let passed = matches!(result, RemoteResult::Refused(RemoteRefusal::StaleTerm { highest })
            if highest > fence(call).term);
        assert!(passed, "{call} was not refused: {result}");
    }
    assert_eq!(contents(&mut group), expected, "late calls have no effect");
}

fn rounds(clients: &[Client]) -> u64 {
    clients.iter().map(Client::rounds).sum()
}

fn fence(call: &RemoteCall) -> RemoteFence {
    match call.action() {
        RemoteAction::Execute { fence, .. } | RemoteAction::ExecuteBatch { fence, .. } => *fence,
        other @ (RemoteAction::Read(_) | _) => panic!("{other:?} executes nothing"),
    }
}

/// All entries, read in pages.
fn contents(group: &mut Group) -> BTreeMap<String, u64> {
    let mut found = BTreeMap::new();
    let mut from = None;
    loop {
        let page = group.call(MAP.read_entries(from.as_ref(), 100));
        found.extend(page.items);
        from = page.next;
        if from.is_none() {
            return found;
        }
    }
}

fn every_method_works(mut server: Server) {
    server.start();
    let calls = Arc::new(Mutex::new(Vec::new()));
    let (server, record) = (Rc::new(server), Arc::clone(&calls));
    let connect = Rc::clone(&server);
    let mut group = Group::new(move || {
        let (mut perform, record) = (connect.connect(), Arc::clone(&record));
        Box::new(move |call| {
            record.lock().expect("no thread panicked").push(call.clone());
            perform(call)
        })
    });
    let group = &mut group;
    let key = |key: &str| key.to_owned();
    assert_eq!(group.call(MAP.set("a", 1)), None);
    assert_eq!(group.call(MAP.set("a", 2)), Some(1));
    let more = MAP.set_all([("a", 3), ("b", 0), ("b", 1)]);
    assert_eq!(group.call(more), [(key("a"), 2), (key("b"), 0)]);
    assert_eq!(group.call(MAP.insert("a", 9)), Some(3));
    let more = MAP.insert_all([("a", 9), ("c", 1), ("c", 9)]);
    assert_eq!(group.call(more), [(key("a"), 3), (key("c"), 1)]);
    assert!(group.call(MAP.update_if("c", 2, 1)));
    assert!(!group.call(MAP.update_if("c", 9, 1)));
    assert!(!group.call(MAP.update_if("x", 9, 1)));
    assert_eq!(group.call(MAP.read("c")), Some(2));
    assert_eq!(group.call(MAP.get("x")), None);
    let none: [String; 0] = [];
    assert_eq!(group.call(MAP.read_all(&none)), []);
    assert_eq!(group.call(MAP.remove_all(&none)), []);
    let both = [(key("c"), 2), (key("a"), 3)];
    assert_eq!(group.call(MAP.read_all(["c", "x", "a"])), both);
    assert_eq!(group.call(MAP.read_len()), 3);
    assert!(group.call(MAP.read_contains_key("b")));
    let mut keys = Vec::new();
    let mut from = None;
    loop {
        let page = group.call(MAP.read_keys(from.as_ref(), 2));
        keys.extend(page.items);
        from = page.next;
        if from.is_none() {
            break;
        }
    }
    keys.sort_unstable();
    assert_eq!(keys, ["a", "b", "c"]);
    assert_eq!(
        group.call(MAP.read_keys(None, u64::MAX)).items.len(),
        3,
        "one page contains all keys"
    );
    assert!(!group.call(MAP.remove_if("c", 9)));
    assert!(group.call(MAP.remove_if("c", 2)));
    assert_eq!(group.call(MAP.remove("a")), Some(3));
    assert_eq!(group.call(MAP.remove("a")), None);
    assert!(group.call(MAP.delete("b")));
    let quiet = MAP.clone().without_events();
    assert!(!group.call(quiet.delete("b")));
    let many = MAP.set_all((0..1000).map(|number| (number.to_string(), number)));
    // The default timeout is too short for a busy machine.
    group.call(many.with_timeout(Ticks::new(100_000)));
    let gone = group.call(quiet.delete_all(["7", "x", "8"]));
    assert_eq!(gone, ["7", "8"]);
    assert_eq!(group.call(MAP.clear()), 998);
    assert_eq!(group.call(MAP.clear()), 0);
    // Operations that are queued before an adoption adopt the entries too, if they are not pending
    // yet.
    for value in 0..3 {
        drop(group.request(0, MAP.set("a", value)));
    }
    group.call(MAP.adopt());
    group.call(MAP.sync());
    assert_eq!(group.call(MAP.clear()), 1);
    assert!(group.call(MAP.is_empty()));
    assert!(group.call(MAP.read_entries(None, 10)).items.is_empty());

    // All calls arrive a second time and have no effect.
    let mut perform = server.connect();
    let calls = calls.lock().expect("no thread panicked").clone();
    let executes = |call: &&RemoteCall| matches!(call.action(), RemoteAction::Execute { .. });
    let calls: Vec<&RemoteCall> = calls.iter().filter(executes).collect();
    assert!(
        calls.iter().filter(|call| fence(call).adopt).count() >= 2,
        "some calls adopt the entries"
    );
    let (last, earlier) = calls.split_last().expect("calls were calls");
    for call in earlier {
        let result = perform(call);
        let refused = RemoteResult::Refused(RemoteRefusal::OutOfOrder { last: fence(last).index });
        assert_eq!(result, refused, "{call}");
    }
    let one = RemoteOutcome::Done(RemoteAnswer::Count(1));
    assert_eq!(
        perform(last),
        RemoteResult::Completed(one),
        "the last call returns its recorded result"
    );
    assert!(group.call(MAP.is_empty()));
}
