//! A denial names its collection and what to change, for the program and for the operator.

use hamok::clients::{AtMost, ClientEvent, Rights};
use hamok::codecs::Postcard;
use hamok::{Call, Collection, Map, Queue, Transaction};

use super::World;

const CURSORS: Map<(u8, u8), u8> = Map::new("cursors");
const TODOS: Queue<u8> = Queue::new("todos");

#[track_caller]
fn assert_explains<R>(call: Call<R>, name: &str, hint: &str) {
    let mut world = World::new();
    let rights = Rights::user("ada").write(&CURSORS.owned(), AtMost(9)).push(&TODOS, AtMost(1));
    let guest = world.guest("ada", rights);
    assert!(world.call(guest, call).is_err());

    let reports = &world.clients[guest].reports;
    let [ClientEvent::Denied { collection, advice, .. }] = &reports[..] else {
        panic!("{reports:?}")
    };
    assert_eq!(collection.as_deref(), Some(name));
    assert!(advice.contains(hint), "{advice}");

    let [notice] = &world.notices[..] else { panic!("{:?}", world.notices) };
    let line = notice.to_string();
    assert!(line.contains(name) && line.contains(hint) && line.contains("ada"), "{line}");
}

#[test]
fn a_denied_call_is_explained_and_logged() {
    assert_explains(TODOS.follow(), "todos", "`read`");
    assert_explains(TODOS.pop(), "todos", "`pop`");
    assert_explains(TODOS.clear(), "todos", "on a server");
    assert_explains(TODOS.push_all([1, 2]), "todos", "quota of 1");
    assert_explains(Queue::<bool>::new("todos").push(true), "todos", "server's type");
    assert_explains(Queue::<u8, Postcard>::new("todos").push(1), "todos", "types");
    assert_explains(CURSORS.set((1, 1), 1), "cursors", "owned");
    assert_explains(CURSORS.prefix(1).unwrap().follow(), "cursors", "index");
}

#[test]
fn a_transaction_names_the_collection_of_its_denied_part() {
    let mut transaction = Transaction::new();
    transaction.add(TODOS.push(1));
    transaction.add(CURSORS.set((1, 1), 1));
    transaction.add(TODOS.push(2));
    assert_explains(transaction.commit(), "cursors", "owned");
}
