//! The collections that clients follow, and the tasks that change and observe them.

use std::collections::{BTreeMap, BTreeSet};

use hamok::{Collection, Emitter, Field, Leases, Map, MapEvent, Queue, Record, Ticks, Transaction};
use hamok_app::Missed;

use super::actor::{Actor, SEAT};
use super::rules::{CONTINUES, FRESH, ONCE};
use crate::deployments::fleet_plan::FleetPlan;

/// Each change adds one to a value.
pub(super) const COUNTS: Map<u64, i64> = Map::new("counts");
pub(super) const ROOMS: Map<(u64, u64), u64> = Map::new("rooms");
pub(super) const LINE: Queue<u64> = Queue::new("line");
pub(super) const PROFILE: Record<()> = Record::new("profile");
pub(super) const PASSES: Leases<u64> = Leases::new("passes");
pub(super) const NEWS: Emitter<u64, ()> = Emitter::new("news");
pub(super) const ROOM_COUNT: u64 = 3;

static FIELDS: [Field<u64>; 2] = [Field::new("one"), Field::new("other")];

pub(super) async fn write(mut actor: Actor) {
    while actor.pause(30, 3_000).await {
        if actor.rng.chance(350_000) { count(&mut actor).await } else { change(&mut actor).await }
    }
}

/// Checks that reads see what has completed before them, on any process.
async fn count(actor: &mut Actor) {
    let (key, node) = (actor.rng.between(0, 1), &actor.node);
    if let Ok(Some(sum)) = node.call(COUNTS.add(key, 1)).await {
        let local = node.read(|view| view.follows(&COUNTS).then(|| view.map(&COUNTS).get(key)));
        let is_visible =
            local.as_ref().is_none_or(|it| it.as_ref().is_ok_and(|it| *it >= Some(sum)));
        actor.require(
            is_visible,
            FRESH,
            format_args!("it reads {local:?} after its own sum {sum}"),
        );
        let counts = &mut actor.book.borrow_mut().counts;
        counts.insert(key, sum.max(counts.get(&key).copied().unwrap_or(0)));
    }
    let known = actor.book.borrow().counts.get(&(1 - key)).copied();
    if let Ok(read) = node.call(COUNTS.read(1 - key)).await {
        actor.require(
            read >= known,
            FRESH,
            format_args!("it reads {read:?} after the sum {known:?}"),
        );
    }
}

/// The results do not matter, since the views of followers are compared with those of members.
async fn change(Actor { node, rng, .. }: &mut Actor) {
    let (key, value) = ((rng.between(0, ROOM_COUNT - 1), rng.between(0, 2)), rng.raw());
    let (field, ticks) = (rng.pick(&FIELDS), Ticks::new(rng.magnitude(2, 100)));
    match rng.between(0, 19) {
        0..4 => drop(node.call(ROOMS.set(key, value)).await),
        4 => drop(node.call(ROOMS.remove(key)).await),
        5 => drop(node.call(ROOMS.expires_after(ticks).set(key, value)).await),
        6 => drop(node.call(ROOMS.owned().set(key, value)).await),
        7 | 8 => drop(node.call(ROOMS.expires_after(ticks).renew(key)).await),
        9 => drop(node.call(ROOMS.build_index()).await),
        10 if rng.chance(500_000) => drop(node.call(ROOMS.clear()).await),
        10 => drop(node.call(ROOMS.drop_collection()).await),
        11 => {
            if let Ok(export) = node.read(|view| view.map(&ROOMS).export()) {
                let import = ROOMS.import(&export, rng.chance(300_000)).expect("it is of this map");
                drop(node.call(import).await);
            }
        }
        12 | 13 => {
            let mut both = Transaction::new();
            both.add(ROOMS.set(key, value));
            both.add(LINE.push(value));
            drop(node.call(both.commit()).await);
        }
        14 | 15 => drop(node.call(LINE.pop()).await),
        16 => drop(node.call(PROFILE.set(field, value)).await),
        17 => drop(node.call(PROFILE.delete(field)).await),
        18 => drop(node.call(PASSES.open(value, ticks)).await),
        _ => drop(node.call(NEWS.publish("news", value)).await),
    }
}

/// Begins and ends follows, also overlapping ones. Checks that those deliver a change only once.
pub(super) async fn follow(mut actor: Actor) {
    fn toggle(collection: &impl Collection, is_wanted: bool) -> hamok::Call<()> {
        if is_wanted { collection.follow() } else { collection.unfollow() }
    }
    let (mut changes, mut last) = (actor.node.changes(&ROOMS), None);
    for round in 0.. {
        while let Some(change) = changes.try_take() {
            // Each write has a new value.
            let is_repeated =
                matches!(change, Ok(MapEvent::Insert { .. })) && last.as_ref() == Some(&change);
            actor.require(!is_repeated, CONTINUES, format_args!("it has got {change:?} twice"));
            last = Some(change);
        }
        let is_wanted = actor.rng.chance(750_000);
        let room = ROOMS.prefix(actor.rng.between(0, ROOM_COUNT - 1)).expect("it is a number");
        let call = match actor.rng.between(0, 7) {
            0 => toggle(&ROOMS, is_wanted),
            1 => toggle(&LINE, is_wanted),
            2 => toggle(&PROFILE, is_wanted),
            3 => toggle(&PASSES, is_wanted),
            4 => toggle(&SEAT, is_wanted),
            _ => toggle(&room, is_wanted),
        };
        let result = actor.node.retry(call).await;
        actor.require(
            result.is_ok(),
            CONTINUES,
            format_args!("a follow has ended with {result:?}"),
        );
        if round > 4 && !actor.pause(100, 5_000).await {
            return;
        }
    }
}

/// Checks that a stream has each change once and in order, unless it reports a gap.
pub(super) async fn observe(actor: Actor, plan: FleetPlan) {
    let read = |view: &hamok::Node| view.map(&COUNTS).iter().flatten().collect::<BTreeMap<_, _>>();
    drop(actor.node.retry(COUNTS.follow()).await);
    let mut changes = actor.node.changes(&COUNTS);
    let mut counts = changes.catch_up(read);
    while let Some(change) = changes.next().await {
        if let Ok(MapEvent::Insert { key, value } | MapEvent::Update { key, new: value, .. }) =
            change
        {
            let before = counts.insert(key, value).unwrap_or(0);
            actor.require(value == before + 1, CONTINUES, format_args!("{value} follows {before}"));
        } else {
            let is_explained = change == Err(Missed::Restored) && !plan.has_whole_history;
            actor.require(is_explained, CONTINUES, format_args!("its stream has {change:?}"));
            counts = changes.catch_up(read);
        }
    }
}

pub(super) async fn listen(actor: Actor) {
    let (mut events, mut seen) = (actor.node.emitted(&NEWS), BTreeSet::new());
    drop(actor.node.retry(NEWS.follow()).await);
    while let Some(Ok(event)) = events.next().await {
        // A client that moves may meet an event again that reaches its members at different times.
        let is_new = seen
            .insert((event.payload, actor.book.borrow().connections.get(&actor.owner).copied()));
        actor.require(is_new, ONCE, format_args!("it has got the event {} twice", event.payload));
    }
}
