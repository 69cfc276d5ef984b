//! Draws every call.

use std::any::Any;
use std::fmt::Debug;

use futures_util::future::LocalBoxFuture;
use hamok::embedding::{RequestId, Sequence};
use hamok::operating::MemberChange;
use hamok::{
    Ascending, Call, Collection, Condition, Failure, Map, Node, NodeId, Queue, Ticks, Transaction,
};
use hamok_app::AppNode;

use crate::data::*;

pub(crate) struct Drawn {
    /// Its source code.
    pub(crate) label: &'static str,
    pub(crate) call: Box<dyn AnyCall>,
}

/// What a program knows when it draws a call.
pub(crate) struct Context<'a> {
    pub(crate) dice: &'a Dice,
    pub(crate) ids: &'a Ids,
    /// The state of the member.
    pub(crate) view: &'a Node,
}

pub(crate) trait AnyResult: Any + Debug {}

impl<R: Any + Debug> AnyResult for R {}

pub(crate) type Outcome = Result<Box<dyn AnyResult>, Failure>;

pub(crate) trait AnyCall {
    fn make(self: Box<Self>, node: &AppNode) -> LocalBoxFuture<'_, Outcome>;

    fn add_to(self: Box<Self>, transaction: &mut Transaction);
}

impl<R: AnyResult> AnyCall for Call<R> {
    fn make(self: Box<Self>, node: &AppNode) -> LocalBoxFuture<'_, Outcome> {
        Box::pin(async move { Ok(Box::new(node.call(*self).await?) as _) })
    }

    fn add_to(self: Box<Self>, transaction: &mut Transaction) {
        _ = transaction.add(*self);
    }
}

/// Evaluates one of the calls.
macro_rules! one_of {
    ($dice:expr, $($call:expr),+ $(,)?) => {
        $dice.pick::<&dyn Fn() -> Option<Drawn>>(&[
            $(&|| Some(Drawn { label: stringify!($call), call: Box::new($call) })),+
        ])()
    };
}

/// Draws one of several related calls. Returns `None` if the program lacks an argument for it.
pub(crate) type Family = fn(&Context<'_>) -> Option<Drawn>;

pub(crate) const FAMILIES: [Family; 16] = [
    map, comparison, comparison, ranks, queue, record, remote, jobs, jobs, lock, leases, atomic,
    schedule, collection, process, mistake,
];

fn map(&Context { dice, ids, view }: &Context<'_>) -> Option<Drawn> {
    let leased = dice.recent(&ids.leases).map_or(PLAYERS, |lease| PLAYERS.owned_by(lease));
    let expiring = PLAYERS.expires_after(dice.ticks());
    let map = dice.pick(&[PLAYERS, PLAYERS.owned(), PLAYERS.keeps_expiry(), expiring, leased]);
    let entries = || dice.keys().into_iter().map(|key| (key, dice.player()));
    one_of!(
        dice,
        map.set(dice.key(), dice.player()),
        map.set_latest(dice.key(), dice.player()),
        map.set_all(entries()),
        map.insert(dice.key(), dice.player()),
        map.insert_all(entries()),
        map.update_if(dice.key(), dice.player(), dice.player()),
        map.update_if_by(view.map(&map), dice.key(), dice.player(), |_| true).ok()??,
        map.remove(dice.key()),
        map.remove_all(dice.keys()),
        map.delete(dice.key()),
        map.delete_all(dice.keys()),
        map.create(entries()),
        map.import(&view.map(&map).export().ok()?, dice.one_in(2)).ok()?,
        map.renew(dice.key()),
        map.clear(),
        map.read(dice.key()),
        map.read_all(dice.keys()),
        map.read_len(),
        map.read_time_left(dice.key()),
        NO_PLAYERS.set(dice.key(), true),
    )
}

pub(crate) fn comparison(&Context { dice, .. }: &Context<'_>) -> Option<Drawn> {
    let old = OldPlayer { level: dice.below(2) };
    one_of!(
        dice,
        OLD_PLAYERS.set_all([(dice.key(), old), (dice.key(), old)]),
        PLAYERS.update_if(dice.key(), dice.player(), dice.player()),
        PLAYERS.remove_if(dice.key(), dice.player()),
        TEAM.set(&OLD_CAPTAIN, old),
        TEAM.update_if(&CAPTAIN, dice.player(), dice.player()),
    )
}

fn ranks(&Context { dice, .. }: &Context<'_>) -> Option<Drawn> {
    let key = (dice.below(2), Ascending(dice.key()));
    let number = dice.pick(&[-1, 1, 7, i64::MAX]);
    if dice.one_in(2) {
        return one_of!(
            dice,
            RANKS.add(key, number),
            RANKS.add_within(key, number, 0..=9),
            RANKS.add_in_window(key, number, dice.ticks()),
            RANKS.update_if(key, 1, number),
            RANKS.build_index(),
        );
    }

    let range = RANKS.prefix_range(key.0, dice.key()..3);
    let count = dice.pick(&[0, 1, 9]);
    one_of!(
        dice,
        league(key.0).read(),
        league(key.0).read_after(key),
        league(key.0).delete_up_to(dice.key()),
        range.rev().read(count),
        range.read_from(count, count),
        range.read_after(key, count),
        range.read_around(key, count),
        range.read_rank(key),
        range.read_len(),
        PARTS.only(dice.key()).follow(),
        PARTS.only(dice.key()).unfollow(),
    )
}

fn queue(&Context { dice, view, .. }: &Context<'_>) -> Option<Drawn> {
    one_of!(
        dice,
        QUEUE.push(dice.key()),
        QUEUE.push_all(dice.keys()),
        QUEUE.pop(),
        QUEUE.pop_many(dice.key()),
        QUEUE.create(dice.keys()),
        QUEUE.import(&view.queue(&QUEUE).export().ok()?, dice.one_in(2)).ok()?,
        QUEUE.clear(),
        QUEUE.read_front(),
        QUEUE.read_len(),
    )
}

fn record(&Context { dice, view, .. }: &Context<'_>) -> Option<Drawn> {
    let field = RECORD.field::<u64>(dice.pick(&["level", "gold"]));
    one_of!(
        dice,
        RECORD.set(&field, dice.key()),
        RECORD.insert(&field, dice.key()),
        RECORD.update_if(&field, dice.key(), dice.key()),
        RECORD.delete(&field),
        RECORD.insert_instance(&dice.player()),
        RECORD.update_instance_if(&dice.player(), &dice.player()),
        RECORD.create(&dice.player()),
        RECORD.create_encoded(&[]),
        RECORD.import(&view.record(&RECORD).export().ok()?, dice.one_in(2)).ok()?,
        RECORD.clear(),
        RECORD.read(&field),
        RECORD.read_instance(),
        RECORD.read_fields(vec![field.name().as_bytes().into()]),
    )
}

fn remote(&Context { dice, ids, .. }: &Context<'_>) -> Option<Drawn> {
    let remote = dice.pick(&[REMOTE, REMOTE.without_events()]);
    let entries = || dice.keys().into_iter().map(|key| (key, dice.key()));
    one_of!(
        dice,
        remote.set(dice.key(), dice.key()),
        remote.set_all(entries()),
        remote.insert(dice.key(), dice.key()),
        remote.insert_all(entries()),
        remote.update_if(dice.key(), dice.key(), dice.key()),
        remote.update_if_unchanged(dice.key(), dice.key(), &dice.recent(&ids.stored)?),
        remote.remove(dice.key()),
        remote.remove_all(dice.keys()),
        remote.remove_if(dice.key(), dice.key()),
        remote.delete(dice.key()),
        remote.delete_all(dice.keys()),
        remote.clear(),
        remote.adopt(),
        remote.give_up(),
        remote.sync(),
        remote.get(dice.key()),
        remote.get_all(dice.keys()),
        remote.get_stored(dice.key()),
        remote.read(dice.key()),
        remote.read_all(dice.keys()),
        remote.contains_key(dice.key()),
        remote.read_contains_key(dice.key()),
        remote.len(),
        remote.is_empty(),
        remote.read_is_empty(),
        remote.read_len(),
        remote.keys(None, 2),
        remote.read_keys(None, 2),
        remote.entries(None, 2),
        remote.read_entries(None, 2),
    )
}

pub(crate) fn news(&Context { dice, .. }: &Context<'_>) -> Option<Drawn> {
    let event = dice.pick(&["a", "ab"]);
    one_of!(
        dice,
        NEWS.subscribe(event, 0),
        NEWS.unsubscribe(event),
        TOPICS.has_subscribers(event),
        TOPICS.publish(event, 0),
        TOPICS.notify(event, 0),
        NEWS.publish(event, dice.key()),
        NEWS.notify(event, dice.key()),
    )
}

pub(crate) fn topics(&Context { dice, .. }: &Context<'_>) -> Option<Drawn> {
    let event = dice.pick(&["a", "ab", "b"]);
    one_of!(
        dice,
        TOPICS.subscribe(event, dice.key()),
        TOPICS.subscribe(event, 0),
        TOPICS.update_metadata(event, dice.key(), 0),
        TOPICS.unsubscribe(event),
        TOPICS.clear(),
    )
}

/// In a shared queue, the ids of later jobs would depend on the number of users, and all members are one user.
fn new_service(number: usize) -> hamok::Service<u64, u64> {
    hamok::Service::new(hamok::Jobs::named(format!("requests {number}")).unwrap())
}

fn jobs(&Context { dice, ids, view }: &Context<'_>) -> Option<Drawn> {
    let receipt = || Some(view.jobs(&JOBS).attempt(dice.recent(&ids.claims)?)?.0);
    one_of!(
        dice,
        JOBS.with_delay(dice.ticks()).push(dice.key()),
        JOBS.with_priority(1).with_max_attempts(1).push(dice.key()),
        JOBS.with_ordering_key("key").ok()?.push(dice.key()),
        JOBS.claim(2, LONG),
        JOBS.try_claim(1, dice.ticks()),
        JOBS.claim_for_worker(LONG),
        JOBS.read_room(hamok::internal::RoomFor::Request),
        JOBS.release(dice.recent(&ids.claims)?),
        JOBS.complete(receipt()?),
        SERVICE.ask(dice.key()),
        new_service(ids.tickets.len()).request(dice.key(), dice.ticks()),
        SERVICE.read_request(dice.recent(&ids.tickets)?, Ticks::ZERO),
        SERVICE.forget(dice.recent(&ids.tickets)?),
        SERVICE.complete(receipt()?, dice.key()),
        SERVICE.read_result(dice.recent(&ids.tickets)?, Ticks::ZERO),
        JOBS.retry(receipt()?, dice.ticks(), "failed"),
        JOBS.decline(receipt()?, "unknown"),
        JOBS.extend(receipt()?, dice.ticks()),
        JOBS.remove(dice.recent(&ids.jobs)?),
        JOBS.retry_failed(dice.recent(&ids.jobs)?),
    )
}

fn lock(&Context { dice, ids, .. }: &Context<'_>) -> Option<Drawn> {
    one_of!(
        dice,
        LOCK.acquire(dice.key()),
        LOCK.try_acquire(dice.key()),
        LOCK.release(dice.recent(&ids.requests)?),
    )
}

fn leases(&Context { dice, ids, .. }: &Context<'_>) -> Option<Drawn> {
    one_of!(
        dice,
        LEASES.open(dice.key(), LONG),
        LEASES.renew(dice.recent(&ids.leases)?),
        LEASES.end(dice.recent(&ids.leases)?),
    )
}

fn atomic(context: &Context<'_>) -> Option<Drawn> {
    one_of!(context.dice, transaction(context)?.commit())
}

fn schedule(context: &Context<'_>) -> Option<Drawn> {
    let Context { dice, ids, .. } = context;
    one_of!(
        dice,
        SCHEDULE.after(dice.key(), dice.ticks(), transaction(context)?),
        SCHEDULE.every(dice.key(), LONG, transaction(context)?),
        SCHEDULE.when_process_ends(dice.key(), transaction(context)?),
        SCHEDULE.when_lease_ends(dice.key(), dice.recent(&ids.leases)?, transaction(context)?),
        SCHEDULE.cancel(dice.key()),
    )
}

fn transaction(context: &Context<'_>) -> Option<Transaction> {
    let dice = context.dice;
    let mut transaction = Transaction::new();
    for _ in 0..dice.below(3) {
        transaction.require(condition(context)?);
    }
    for _ in 0..dice.below(4) {
        let family = dice.pick::<Family>(&[comparison, comparison, dice.pick(&FAMILIES)]);
        family(context)?.call.add_to(&mut transaction);
    }
    Some(transaction)
}

fn condition(&Context { dice, ids, view }: &Context<'_>) -> Option<Condition> {
    Some(match dice.below(16) {
        0 => PLAYERS.has_key(dice.key()),
        1 => PLAYERS.lacks(dice.key()),
        2 => RANKS.is_within((0, Ascending(dice.key())), 0..=3),
        3 => TEAM.has_field(&CAPTAIN),
        4 => TEAM.lacks(&CAPTAIN),
        5 => QUEUE.has_contents(),
        6 => QUEUE.exists(),
        7 => QUEUE.is_missing(),
        8 => LOCK.is_held_by(dice.recent(&ids.requests)?),
        9 => JOBS.is_valid(view.jobs(&JOBS).attempt(dice.recent(&ids.claims)?)?.0),
        10..13 => TEAM.has(&CAPTAIN, dice.player()),
        _ => PLAYERS.has(dice.key(), dice.player()),
    })
}

fn collection(&Context { dice, .. }: &Context<'_>) -> Option<Drawn> {
    match dice.below(9) {
        0 => manage(dice, &PLAYERS),
        1 => manage(dice, &RANKS),
        2 => manage(dice, &QUEUE),
        3 => manage(dice, &RECORD),
        4 => manage(dice, &TOPICS),
        5 => manage(dice, &JOBS),
        6 => manage(dice, &LOCK),
        7 => manage(dice, &LEASES),
        _ => manage(dice, &SCHEDULE),
    }
}

fn manage(dice: &Dice, collection: &impl Collection) -> Option<Drawn> {
    one_of!(
        dice,
        collection.ready(),
        collection.drop_collection(),
        collection.drop_if_empty(),
        hamok::operating::clear_collection(collection.name(), collection.kind()).ok()??,
    )
}

fn process(&Context { dice, ids, .. }: &Context<'_>) -> Option<Drawn> {
    let first = Sequence::new(1);
    let update = || PLAYERS.update_if(dice.key(), dice.player(), dice.player());
    one_of!(
        dice,
        hamok::sync(),
        hamok::embedding::ready(),
        hamok::embedding::submit(vec![1]),
        hamok::embedding::open_session(),
        update().in_session(dice.recent(&ids.sessions)?, Sequence::new(1 + dice.key()), first),
        hamok::embedding::remove_owned_entries(),
        hamok::embedding::end_process(),
        hamok::clients::close_session(),
        hamok::embedding::cancel(RequestId::new(1 << 40)),
    )
}

/// Uses a name with another kind or with other types.
fn mistake(&Context { dice, .. }: &Context<'_>) -> Option<Drawn> {
    let name = dice.pick(&["players", "queue", "schedule", "jobs", "lock"]);
    one_of!(
        dice,
        Map::<String, bool>::new(name).set("key", true),
        Map::<u64, bool>::new(name).read(dice.key()),
        Map::<u64, bool>::new(name).drop_collection(),
        Queue::<bool>::new(name).read_front(),
    )
}

/// Draws a call of which the manual says that it fails on a client.
pub(crate) fn for_members(&Context { dice, .. }: &Context<'_>) -> Option<Drawn> {
    one_of!(
        dice,
        hamok::operating::join(true),
        hamok::operating::leave(),
        hamok::operating::change_members([MemberChange::Remove(NodeId::new(7))]),
        hamok::operating::transfer_leadership(None),
        hamok::operating::set_state_limit(None),
        hamok::operating::take_snapshot(),
        hamok::embedding::stop(),
        QUEUE.close(),
        QUEUE.reopen(),
        NEWS.update_metadata("a", 1, 0),
        NEWS.clear(),
    )
}
