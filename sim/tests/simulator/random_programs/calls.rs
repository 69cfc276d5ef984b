//! Random calls on all kinds of collections, and on the group.

use futures_util::future::LocalBoxFuture;
use hamok::embedding::{RequestId, Sequence, SessionId};
use hamok::operating::MemberChange;
use hamok::{
    Ascending, Call, Collection, Emitter, Jobs, Leases, Lock, Map, NodeId, Queue, Record,
    RemoteMap, Schedule, Ticks, Transaction,
};
use hamok_sim::AppNode;
use serde::{Deserialize, Serialize};

use super::dice::Dice;

pub(super) const MAP: Map<u64, String> = Map::new("map");
pub(super) const RANKS: Map<(u64, Ascending<u64>), i64> = Map::new("ranks");
pub(super) const QUEUE: Queue<String> = Queue::new("queue");
pub(super) const RECORD: Record<Profile> = Record::new("record");
pub(super) const REMOTE: RemoteMap<u64, String> = RemoteMap::new("remote");
pub(super) const EMITTER: Emitter<String, u64> = Emitter::new("emitter");
pub(super) const JOBS: Jobs<String> = Jobs::new("jobs");
pub(super) const LOCK: Lock<u64> = Lock::new("lock");
pub(super) const LEASES: Leases<u64> = Leases::new("leases");
pub(super) const SCHEDULE: Schedule<u64> = Schedule::new("schedule");

#[derive(Serialize, Deserialize)]
pub(super) struct Profile {
    name: String,
    level: u64,
}

/// How a call is made.
#[derive(Clone, Copy)]
pub(super) struct Manner {
    pub(super) retries: bool,
    pub(super) timeout: Option<Ticks>,
    pub(super) session: Option<(SessionId, Sequence)>,
}

/// A call with any type of result.
pub(super) trait AnyCall {
    /// Returns whether it has succeeded.
    fn make(self: Box<Self>, node: &AppNode, manner: Manner) -> LocalBoxFuture<'_, bool>;

    fn add_to(self: Box<Self>, transaction: &mut Transaction);
}

impl<R: 'static> AnyCall for Call<R> {
    fn make(self: Box<Self>, node: &AppNode, manner: Manner) -> LocalBoxFuture<'_, bool> {
        let mut call = *self;
        if let Some(timeout) = manner.timeout {
            call = call.with_timeout(timeout);
        }
        if let Some((session, sequence)) = manner.session {
            call = call.in_session(session, sequence, sequence);
        }

        Box::pin(async move {
            let result =
                if manner.retries { node.retry(call).await } else { node.call(call).await };
            result.is_ok()
        })
    }

    fn add_to(self: Box<Self>, transaction: &mut Transaction) {
        _ = transaction.add(*self);
    }
}

/// Evaluates one of the calls.
macro_rules! one_of {
    ($dice:expr, $($call:expr),+ $(,)?) => {
        $dice.pick::<&dyn Fn() -> Box<dyn $crate::random_programs::calls::AnyCall>>(&[$(&|| Box::new($call)),+])()
    };
}
pub(super) use one_of;

/// Draws one of several related calls.
pub(super) type Family = fn(&Dice) -> Box<dyn AnyCall>;

pub(super) const FAMILIES: [Family; 12] =
    [map, read, ranks, queue, record, remote, emitter, job, atomic, collection, process, mistake];

fn map(dice: &Dice) -> Box<dyn AnyCall> {
    let map =
        dice.pick(&[MAP, MAP, MAP.owned(), MAP.expires_after(dice.ticks()), MAP.keeps_expiry()]);
    one_of!(
        dice,
        map.set(dice.key(), dice.value()),
        map.set_all(dice.entries()),
        map.insert(dice.key(), dice.value()),
        map.insert_all(dice.entries()),
        map.update_if(dice.key(), dice.value(), dice.value()),
        map.remove(dice.key()),
        map.remove_all(dice.keys()),
        map.remove_if(dice.key(), dice.value()),
        map.delete(dice.key()),
        map.delete_all(dice.keys()),
        map.create(dice.entries()),
        map.renew(dice.key()),
        map.clear(),
    )
}

fn read(dice: &Dice) -> Box<dyn AnyCall> {
    one_of!(
        dice,
        MAP.read(dice.key()),
        MAP.read_all(dice.keys()),
        MAP.read_len(),
        QUEUE.read_front(),
        QUEUE.read_len(),
        RECORD.read(&RECORD.field::<u64>("level")),
        RECORD.read_instance(),
        EMITTER.has_subscribers("a"),
        hamok::sync(),
        hamok::embedding::ready(),
    )
}

fn ranks(dice: &Dice) -> Box<dyn AnyCall> {
    let key = (dice.below(2), Ascending(dice.key()));
    let number = dice.pick(&[-1, 0, 1, 7, i64::MAX]);
    let prefix = RANKS.prefix(key.0).expect("a number can be encoded");
    let range = RANKS.prefix_range(key.0, dice.key()..dice.count());
    let count = dice.count() as usize;
    one_of!(
        dice,
        RANKS.add(key, number),
        RANKS.add_within(key, number, 0..=9),
        RANKS.add_in_window(key, number, dice.ticks()),
        RANKS.build_index(),
        prefix.follow(),
        prefix.read(),
        prefix.read_after(key),
        prefix.delete_up_to(dice.count()),
        range.rev().read(count),
        range.read_from(count, count),
        range.read_after(key, count),
        range.read_around(key, count),
        range.read_rank(key),
        range.read_len(),
    )
}

fn queue(dice: &Dice) -> Box<dyn AnyCall> {
    one_of!(
        dice,
        QUEUE.push(dice.value()),
        QUEUE.push_all(dice.keys().iter().map(u64::to_string)),
        QUEUE.pop(),
        QUEUE.pop_many(dice.count()),
        QUEUE.create([dice.value()]),
        QUEUE.clear(),
    )
}

fn record(dice: &Dice) -> Box<dyn AnyCall> {
    let name = RECORD.field::<String>("name");
    let profile = || Profile { name: dice.value(), level: dice.below(2) };
    one_of!(
        dice,
        RECORD.set(&name, dice.value()),
        RECORD.insert(&name, dice.value()),
        RECORD.update_if(&name, dice.value(), dice.value()),
        RECORD.delete(&name),
        RECORD.insert_instance(&profile()),
        RECORD.update_instance_if(&profile(), &profile()),
        RECORD.create(&profile()),
        RECORD.clear(),
    )
}

fn remote(dice: &Dice) -> Box<dyn AnyCall> {
    let map = dice.pick(&[REMOTE, REMOTE.without_events()]);
    one_of!(
        dice,
        map.set(dice.key(), dice.value()),
        map.set_all(dice.entries()),
        map.insert(dice.key(), dice.value()),
        map.insert_all(dice.entries()),
        map.update_if(dice.key(), dice.value(), dice.value()),
        map.remove(dice.key()),
        map.remove_all(dice.keys()),
        map.remove_if(dice.key(), dice.value()),
        map.delete(dice.key()),
        map.delete_all(dice.keys()),
        map.clear(),
        map.adopt(),
        map.give_up(),
        map.sync(),
        map.get(dice.key()),
        map.get_stored(dice.key()),
        map.read_all(dice.keys()),
        map.read_contains_key(dice.key()),
        map.read_len(),
        map.keys(None, dice.count()),
        map.read_entries(None, dice.count()),
    )
}

fn emitter(dice: &Dice) -> Box<dyn AnyCall> {
    let event = dice.pick(&["a", "a", ""]);
    if dice.one_in(6) {
        return one_of!(dice, EMITTER.unsubscribe(event), EMITTER.clear());
    }
    one_of!(
        dice,
        EMITTER.subscribe(event, dice.key()),
        EMITTER.update_metadata(event, dice.key(), dice.key()),
        EMITTER.publish(event, dice.value()),
        EMITTER.notify(event, dice.value()),
    )
}

pub(super) fn job(dice: &Dice) -> Box<dyn AnyCall> {
    let jobs = dice.pick(&[
        JOBS.with_delay(dice.ticks()),
        JOBS.with_priority(dice.key() as u8),
        JOBS.with_max_attempts(1),
        JOBS.with_ordering_key("key").expect("the key is short"),
    ]);
    Box::new(jobs.push(dice.value()))
}

fn atomic(dice: &Dice) -> Box<dyn AnyCall> {
    if dice.one_in(2) {
        return Box::new(transaction(dice).commit());
    }
    one_of!(
        dice,
        SCHEDULE.after(dice.key(), dice.ticks(), transaction(dice)),
        SCHEDULE.every(dice.key(), dice.ticks(), transaction(dice)),
        SCHEDULE.when_process_ends(dice.key(), transaction(dice)),
        SCHEDULE.cancel(dice.key()),
    )
}

/// Draws a transaction. Some contain a call that no transaction accepts.
pub(super) fn transaction(dice: &Dice) -> Transaction {
    let mut transaction = Transaction::new();
    for _ in 0..dice.below(2) {
        transaction.require(match dice.below(7) {
            0 => MAP.has(dice.key(), dice.value()),
            1 => MAP.has_key(dice.key()),
            2 => MAP.lacks(dice.key()),
            3 => RANKS.is_within((0, Ascending(dice.key())), 0..=3),
            4 => RECORD.has_field(&RECORD.field::<u64>("level")),
            5 => QUEUE.has_contents(),
            _ => QUEUE.exists(),
        });
    }

    for _ in 0..dice.below(4) {
        let family = dice.pick::<Family>(&[map, map, queue, record, job, dice.pick(&FAMILIES)]);
        family(dice).add_to(&mut transaction);
    }
    transaction
}

fn collection(dice: &Dice) -> Box<dyn AnyCall> {
    match dice.below(9) {
        0 => manage(dice, &MAP),
        1 => manage(dice, &QUEUE),
        2 => manage(dice, &RECORD),
        3 => manage(dice, &REMOTE),
        4 => manage(dice, &EMITTER),
        5 => manage(dice, &JOBS),
        6 => manage(dice, &LOCK),
        7 => manage(dice, &LEASES),
        _ => manage(dice, &SCHEDULE),
    }
}

fn manage(dice: &Dice, collection: &impl Collection) -> Box<dyn AnyCall> {
    if dice.one_in(8)
        && let Ok(Some(clear)) =
            hamok::operating::clear_collection(collection.name(), collection.kind())
    {
        return Box::new(clear);
    }
    one_of!(
        dice,
        collection.ready(),
        collection.follow(),
        collection.unfollow(),
        if dice.one_in(2) { collection.close() } else { collection.reopen() },
        collection.reopen(),
        collection.drop_collection(),
        collection.drop_if_empty(),
    )
}

fn process(dice: &Dice) -> Box<dyn AnyCall> {
    one_of!(
        dice,
        hamok::embedding::submit(dice.value().into_bytes()),
        hamok::embedding::open_session(),
        hamok::embedding::remove_owned_entries(),
        hamok::embedding::end_process(),
        hamok::operating::take_snapshot(),
        hamok::embedding::cancel(RequestId::new(dice.below(100))),
    )
}

/// Uses a name with another kind or with other types.
fn mistake(dice: &Dice) -> Box<dyn AnyCall> {
    let name = dice.pick(&["map", "queue", "remote", "emitter", "jobs", "lock"]);
    one_of!(
        dice,
        Map::<String, bool>::new(name).set(dice.value(), true),
        Map::<u64, bool>::new(name).read(dice.key()),
        Queue::<bool>::new(name).pop(),
        Emitter::<bool>::new(name).publish("a", true),
        Map::<u64, bool>::new(name).drop_collection(),
    )
}

/// Draws a call that changes the members, the leader or the limit of the group.
pub(super) fn administration(dice: &Dice, node: &AppNode) -> Box<dyn AnyCall> {
    let mut ids = Vec::from_iter(node.status().configuration.peers().map(|peer| peer.id));
    ids.push(NodeId::new(77));
    let id = dice.pick(&ids);
    one_of!(
        dice,
        hamok::operating::leave(),
        hamok::operating::join(!dice.one_in(3)),
        hamok::operating::transfer_leadership(None),
        hamok::operating::transfer_leadership(Some(id)),
        hamok::operating::change_members([MemberChange::Remove(id)]),
        hamok::operating::change_members([MemberChange::Promote(id)]),
        hamok::operating::change_members([
            MemberChange::Demote(id),
            MemberChange::Promote(dice.pick(&ids))
        ]),
        hamok::operating::set_state_limit(dice.pick(&[None, Some(0), Some(5_000), Some(u64::MAX)])),
    )
}
