//! What the rights of a limited client determine, apart from the table of its calls.

use std::time::Duration;

use hamok::clients::{AtMost, GatewayInput, Goodbye, Rights};
use hamok::codecs::Codec;
use hamok::codecs::Postcard;
use hamok::embedding::{Sequence, SessionId};
use hamok::events::Event;
use hamok::results::Denial;
use hamok::{
    Cbor, Collection, EncodeError, Failure, Jobs, Lock, Map, NotExecuted, Queue, Ticks,
    Transaction, Unknown, ValueError, ViewError,
};
use serde::{Deserialize, Serialize};

use super::{LEASE, World, denied, patient};

const NOTES: Map<(String, u8), String> = Map::new("notes");
const JOBS: Jobs<u8> = Jobs::new("jobs");
const LOCK: Lock<()> = Lock::new("lock");
const TIME: Ticks = Ticks::new(1_000);

fn key(user: &str, number: u8) -> (String, u8) {
    (user.into(), number)
}

fn notes_of(user: &str) -> Rights {
    Rights::user(user).write(&NOTES.prefix(user).unwrap(), AtMost(2))
}

fn with_index() -> World {
    let mut world = World::new();
    world.on_member(0, NOTES.build_index()).unwrap();
    world
}

/// Sends any bytes, and states no shape.
pub(super) enum Raw {}

impl Codec<Vec<u8>> for Raw {
    fn encode(value: &Vec<u8>) -> Result<Vec<u8>, EncodeError> {
        Ok(value.clone())
    }

    fn decode(bytes: &[u8]) -> Result<Vec<u8>, ValueError> {
        assert_ne!(bytes, b"panic");
        Ok(bytes.into())
    }
}

/// Ignores unknown fields.
#[derive(Serialize, Deserialize)]
struct Open {}

#[derive(Serialize, Deserialize)]
enum Tree {
    Leaf,
    Branch(Box<Tree>),
    Units(Vec<()>),
}

#[test]
fn keys_and_values_must_have_the_types_of_the_right() {
    let (trees, texts) =
        (Map::<u32, Tree, Postcard>::new("trees"), Queue::<Open, Cbor>::new("any"));
    let (raw, raw_texts) =
        (Map::<Vec<u8>, Vec<u8>, Raw>::new("trees"), Queue::<Vec<u8>, Raw>::new("any"));
    let panics = Queue::<Vec<u8>, Raw>::new("panics");
    let mut world = World::new();
    world.members[1]
        .node
        .guard_codecs(|run| drop(std::panic::catch_unwind(std::panic::AssertUnwindSafe(run))));
    let rights = Rights::user("ada")
        .write(&trees, AtMost(9))
        .push(&texts, AtMost(9))
        .push(&panics, AtMost(9));
    let guest = world.guest("ada", rights);
    let nested = |level: u8, depth: usize| [vec![level; depth], vec![0]].concat();
    let field = |depth| [b"\xa1\x61x".to_vec(), nested(0x81, depth)].concat();
    let endless = [&[2][..], &[0xff; 9], &[1]].concat();
    // A key with a needless byte, an unknown variant, a rest, too many levels, and 2⁶⁴ empty parts.
    for (key, value) in [
        (vec![0x81, 0], vec![0]),
        (vec![1], vec![3]),
        (vec![1], vec![0, 0]),
        (vec![1], nested(1, 16_000)),
        (vec![1], nested(1, 65)),
        (vec![1], endless),
    ] {
        assert_eq!(world.call(guest, raw.set(key, value)), denied(Denial::WrongType));
    }
    assert_eq!(
        world.call(guest, Map::<u32, u8, Postcard>::new("trees").set(1, 0)),
        denied(Denial::WrongType)
    );
    assert_eq!(world.call(guest, raw_texts.push(field(70))), denied(Denial::WrongType));
    assert_eq!(world.call(guest, raw_texts.push(field(60))), Ok(()));
    // Rust would ignore these: a date that is a number, another tag, `undefined`, and invalid text.
    for unknown in [&b"\xc0\x01"[..], b"\xc2\x01", b"\xf7", b"\x61\xff", b"\x78\x01\xff"] {
        let value = [b"\xa1\x61x", unknown].concat();
        assert_eq!(world.call(guest, raw_texts.push(value)), denied(Denial::WrongType));
    }
    assert_eq!(
        world.call(guest, panics.push(b"panic".to_vec())),
        Err(Failure::NotExecuted(NotExecuted::CodecPanicked))
    );

    // The first write stores the shape of the right, although it states none.
    assert_eq!(world.call(guest, raw.set(vec![1], nested(1, 64))), Ok(None));
    let other = world.on_member(0, Map::<u32, u8, Postcard>::new("trees").set(2, 0));
    assert_eq!(other, Err(Failure::Refused(hamok::Refusal::OtherShape)));
}

#[test]
fn a_quota_counts_new_keys_also_within_one_call() {
    let mut world = World::new();
    let guest = world.guest("ada", notes_of("ada"));
    assert_eq!(world.call(guest, NOTES.set(key("ada", 1), "a")), denied(Denial::NoIndex));
    world.on_member(0, NOTES.build_index()).unwrap();
    world.on_member(0, NOTES.set_all([(key("adam", 1), "b"), (key("bob", 1), "b")])).unwrap();
    assert_eq!(world.call(guest, NOTES.set(key("ada", 1), "a")), Ok(None));

    let mut transaction = Transaction::new();
    transaction.add(NOTES.set(key("ada", 2), "a"));
    transaction.add(NOTES.set(key("ada", 3), "a"));
    assert_eq!(
        world.call(guest, transaction.commit()).map(drop),
        denied(Denial::Full { limit: 2 })
    );
    assert_eq!(world.call(guest, NOTES.set(key("ada", 2), "a")), Ok(None));
    assert_eq!(world.call(guest, NOTES.set(key("ada", 3), "a")), denied(Denial::Full { limit: 2 }));
    assert_eq!(world.call(guest, NOTES.set(key("ada", 2), "b")), Ok(Some("a".into())));
}

#[test]
fn a_repeated_command_gets_its_result_although_it_has_filled_the_quota() {
    let mut world = World::new();
    let guest = world.guest("ada", Rights::user("ada").push(&JOBS, AtMost(2)));
    world.call(guest, JOBS.push(1)).unwrap();
    world.held_updates.insert(world.link(guest));
    let second = world.request(guest, patient(JOBS.push(2)));
    world.move_to(guest, 2);
    assert!(world.result(second).is_ok());
    assert_eq!(world.call(guest, JOBS.push(3)), denied(Denial::Full { limit: 2 }));
}

#[test]
fn commands_after_a_denied_one_keep_their_order_and_have_clear_outcomes() {
    let mut world = World::new();
    let queue = Queue::<u8>::new("queue");
    let guest = world.guest("ada", Rights::user("ada").push(&queue, AtMost(3)));
    world.call(guest, queue.push(0)).unwrap();
    world.held_calls.insert(world.link(guest));
    let other = Queue::<u8>::new("other");
    let calls = [other.push(1), queue.push(2), other.push(3), queue.push(4), queue.push(5)];
    let pending = calls.map(|call| world.request(guest, call));
    world.held_calls.clear();
    let (no_right, full) = (|| denied(Denial::NoRight), denied(Denial::Full { limit: 3 }));
    let results = pending.map(|it| world.result(it));
    assert_eq!(results[..4], [no_right(), Ok(()), no_right(), Ok(())]);
    // It may be pending together with the one before it.
    assert!(results[4] == full || results[4].is_ok(), "{results:?}");
    assert_eq!(world.on_member(0, queue.pop_many(3)), Ok(vec![0, 2, 4]));
}

#[test]
fn the_handle_of_the_right_determines_options_permits_and_expiry() {
    let mut world = World::new();
    let seen = Map::<String, u8>::new("seen");
    let rights = Rights::user("ada").push(&JOBS.with_delay(TIME), AtMost(9)).lock(&LOCK, AtMost(2));
    let rights = rights.write_key(&seen.clone().owned(), "ada").unwrap();
    let guest = world
        .guest("ada", rights.write_key(&seen.clone().expires_after(TIME), "temporary").unwrap());
    world.call(guest, JOBS.push(1)).unwrap();
    assert_eq!(world.members[0].node.jobs(&JOBS).counts().delayed, 1);

    world.call(guest, LOCK.with_permits(9).acquire(())).unwrap();
    assert_eq!(world.call(guest, LOCK.with_permits(9).try_acquire(())), Ok(None));
    world.call(guest, LOCK.acquire(())).unwrap();
    assert_eq!(world.call(guest, LOCK.acquire(())), denied(Denial::Full { limit: 2 }));

    let expiring = |ticks| seen.clone().expires_after(Ticks::new(ticks));
    assert_eq!(world.call(guest, seen.clone().owned().set("ada", 1)), Ok(None));
    assert_eq!(world.call(guest, expiring(1_000).set("temporary", 1)), Ok(None));
    for call in [
        seen.set("ada", 1),
        expiring(1).set("ada", 1),
        expiring(1_001).set("temporary", 1),
        seen.clone().owned().set("adam", 1),
    ] {
        assert_eq!(world.call(guest, call), denied(Denial::NoRight));
    }
    assert_eq!(world.call(guest, seen.renew("ada")), denied(Denial::NoRight));
}

#[test]
fn a_worker_cannot_end_the_attempts_of_others() {
    let mut world = World::new();
    let [ada, bob] =
        ["ada", "bob"].map(|user| world.guest(user, Rights::user(user).work(&JOBS, AtMost(1))));
    (0..2).for_each(|job| drop(world.on_member(0, JOBS.push(job))));
    let claim = world.call(ada, JOBS.claim(9, TIME)).unwrap();
    let receipts =
        Vec::from_iter(world.members[0].node.jobs(&JOBS).claimed(claim).map(|it| it.receipt));
    let [receipt] = receipts[..] else { panic!("the right permits one job: {receipts:?}") };
    assert_eq!(world.call(ada, JOBS.claim(1, TIME)), denied(Denial::Full { limit: 1 }));
    let future =
        hamok::embedding::JobClaim::at(hamok::operating::Index::new(claim.index().get() + 99));
    for call in [
        JOBS.complete(receipt),
        JOBS.extend(receipt, TIME),
        JOBS.retry(receipt, TIME, ""),
        JOBS.release(claim),
        JOBS.release(future),
    ] {
        assert_eq!(world.call(bob, call), denied(Denial::NoRight));
    }
    assert_eq!(world.call(ada, JOBS.complete(receipt)), Ok(true));
}

#[test]
fn the_sessions_of_others_do_not_exist_for_a_user() {
    let mut world = with_index();
    let (ada, bob, trusted) =
        (world.guest("ada", notes_of("ada")), world.guest("bob", notes_of("bob")), world.client(0));
    for client in [ada, trusted] {
        world.call(client, NOTES.set(key("ada", 1), "secret")).unwrap();
    }
    let last = world.members[0].node.status().applied.get();
    world.restart_from_snapshots();
    for session in (1..=last).map(|it| SessionId::new(hamok::operating::Index::new(it))) {
        let call =
            NOTES.set(key("bob", 1), "").in_session(session, Sequence::new(1), Sequence::new(1));
        assert_eq!(world.call(bob, patient(call)), Err(Failure::Unknown(Unknown::SessionExpired)));
    }
    let before = world.members[0].node.status().applied.get();
    assert_eq!(world.call(ada, patient(NOTES.set(key("ada", 1), ""))), Ok(Some("secret".into())));
    assert_eq!(world.members[0].node.status().applied.get(), before + 1, "it has kept its session");
}

#[test]
fn a_lease_passes_to_new_rights_only_for_its_user_and_its_holdings() {
    for (rights, is_kept) in [
        (notes_of("ada"), true),
        (Rights::user("ada").lock(&LOCK, AtMost(1)), false),
        (Rights::user("bob").write(&NOTES, AtMost(9)), false),
    ] {
        let mut world = with_index();
        let guest = world.guest("ada", notes_of("ada"));
        world.call(guest, NOTES.owned().set(key("ada", 1), "a")).unwrap();
        world.rights.insert("ada", rights);
        world.move_to(guest, 2);
        world.advance(LEASE + 100);
        assert_eq!(world.members[0].node.map(&NOTES).len(), usize::from(is_kept));
    }
}

#[test]
fn expired_rights_are_renewed_without_a_lost_change_and_end_other_follows() {
    let mut world = with_index();
    let (own, other) = (NOTES.prefix("ada").unwrap(), NOTES.prefix("bob").unwrap());
    let guest = world.guest("ada", notes_of("ada").read(&other).valid_for(Duration::from_secs(3)));
    world.call(guest, own.follow()).unwrap();
    world.call(guest, other.follow()).unwrap();
    world.events(guest);
    world.rights.insert("ada", notes_of("ada"));
    world.until(|it| !it.goodbyes.is_empty());
    world.on_member(0, NOTES.set_all([(key("ada", 1), "a"), (key("bob", 1), "b")])).unwrap();

    let events = world.events(guest);
    assert!(
        matches!(&events[..], [Event::Restored { .. }, Event::Changed(it)] if own.is_affected_by(it)),
        "{events:?}"
    );
    assert_eq!(world.view(guest).map(&NOTES).get(key("bob", 1)), Err(ViewError::NotFollowed));
    assert_eq!(world.clients[guest].goodbyes, [Goodbye::Expired]);
}

#[test]
fn a_disconnected_user_needs_a_new_check_of_its_token() {
    let mut world = World::new();
    let [ada, bob] = ["ada", "bob"].map(|user| world.guest(user, Rights::user(user)));
    let (now, gateway) = (world.now, &mut world.members[1].gateway);
    // The check of this token is in progress.
    gateway.accept(now, GatewayInput::Opened(99));
    gateway
        .accept(now, GatewayInput::Received(99, b"\x83\x65Hello\x81\x01\x63ada".to_vec().into()));
    gateway.accept(now, GatewayInput::Disconnect("ada".into()));
    gateway.accept(now, GatewayInput::Authenticated(99, Some(Rights::user("ada"))));
    assert_eq!(gateway.status().clients, 1);
    world.links.resize(100, (ada, 0, 1));
    world.rights.remove("ada");
    world.advance(10);
    assert_eq!(world.clients[ada].goodbyes[..2], [Goodbye::Expired, Goodbye::Unauthorized]);
    assert_eq!(world.clients[bob].goodbyes, []);
}

#[test]
fn a_follower_gets_nothing_of_another_kind_with_the_same_name() {
    let mut world = World::new();
    let (map, queue) = (Map::<u8, u8>::new("name"), Queue::<u8>::new("name"));
    let guest = world.guest("ada", Rights::user("ada").read(&map));
    world.call(guest, map.follow()).unwrap();
    world.events(guest);
    world.on_member(0, queue.push(1)).unwrap();
    world.move_to(guest, 2);
    world.on_member(0, queue.push(2)).unwrap();
    assert_eq!(world.events(guest), []);
    // Now it needs the contents.
    world.clients[guest].is_paused = true;
    world.restart_from_snapshots();
    world.clients[guest].inputs.clear();
    world.clients[guest].is_paused = false;
    world.move_to(guest, 1);
    world.events(guest);
    assert!(!world.view(guest).follows(&map));
}

impl World {
    fn restart_from_snapshots(&mut self) {
        self.on_member(0, Map::<u8, u8>::new("other").set(1, 1)).unwrap();
        for member in 0..3 {
            self.on_member(member, hamok::operating::take_snapshot()).unwrap();
            self.advance(2);
            self.restart(member);
            self.advance(60);
        }
    }
}
