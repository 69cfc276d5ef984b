//! The collections that clients follow, and the tasks that change and observe them.

use hamok::events::MapEvent;
use hamok::internal::{SortedMap, SortedSet};
use hamok::{
    Call, Collection, Emitter, Field, Leases, Map, Node, Queue, Record, Ticks, Transaction,
};
use hamok_app::Missed;

use super::actor::{Actor, SEAT, WORK};
use super::rules::{CONTINUES, FRESH, ONCE};
use crate::deployments::fleet_plan::FleetPlan;
use crate::deployments::fleet_plan::LARGEST_FILE;
use crate::setup::Rng;

/// Each change adds one to a value.
pub(super) const COUNTS: Map<u64, i64> = Map::new("counts");
pub(super) const ROOMS: Map<(u64, u64), u64> = Map::new("rooms");
pub(super) const FILES: Map<u64, String> = Map::new("files");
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

/// Writes, reads and follows values that need several frames together, or alone.
pub(super) async fn write_files(mut actor: Actor) {
    drop(actor.node.retry(FILES.follow()).await);
    while actor.pause(2_000, 12_000).await {
        let key = actor.rng.between(0, 1);
        let text = "x".repeat(actor.rng.magnitude(10_000, LARGEST_FILE) as usize);
        drop(actor.node.call(FILES.set(key, text)).await);
        drop(actor.node.call(FILES.read(1 - key)).await);
    }
}

/// Checks that reads see what has completed before them, on any process.
async fn count(actor: &mut Actor) {
    let key = actor.rng.between(0, 1);
    let node = &actor.node;

    if let Ok(Some(sum)) = node.call(COUNTS.add(key, 1)).await {
        let local = node.read(|view| view.follows(&COUNTS).then(|| view.map(&COUNTS).get(key)));
        let is_visible = match &local {
            Some(Ok(value)) => *value >= Some(sum),
            Some(Err(_)) => false,
            None => true,
        };
        actor.require(
            is_visible,
            FRESH,
            format_args!("it reads {local:?} after its own sum {sum}"),
        );

        let mut book = actor.book.borrow_mut();
        let highest = book.counts.entry(key).or_insert(0);
        *highest = sum.max(*highest);
    }

    let other_key = 1 - key;
    let known = actor.book.borrow().counts.get(&other_key).copied();
    if let Ok(read) = node.call(COUNTS.read(other_key)).await {
        actor.require(
            read >= known,
            FRESH,
            format_args!("it reads {read:?} after the sum {known:?}"),
        );
    }
}

/// The results do not matter, since the views of followers are compared with those of members.
async fn change(Actor { node, rng, .. }: &mut Actor) {
    let room = rng.between(0, ROOM_COUNT - 1);
    let key = (room, rng.between(0, 2));
    let value = rng.raw();
    let field = rng.pick(&FIELDS);
    let ticks = Ticks::new(rng.magnitude(2, 100));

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
    let mut changes = actor.node.changes(&ROOMS);
    let mut last = None;
    for round in 0.. {
        while let Some(change) = changes.try_take() {
            // Each write has a new value.
            let is_repeated =
                matches!(change, Ok(MapEvent::Insert { .. })) && last.as_ref() == Some(&change);
            actor.require(!is_repeated, CONTINUES, format_args!("it has got {change:?} twice"));
            last = Some(change);
        }

        let call = draw_follow(&mut actor.rng);
        let result = actor.node.retry(call).await;
        actor.require(
            result.is_ok(),
            CONTINUES,
            format_args!("a follow has ended with {result:?}"),
        );

        // The first follows begin without a pause.
        if round > 4 && !actor.pause(100, 5_000).await {
            return;
        }
    }
}

/// Returns a call that begins or ends a follow.
fn draw_follow(rng: &mut Rng) -> Call<()> {
    fn toggle(collection: &impl Collection, is_wanted: bool) -> Call<()> {
        if is_wanted { collection.follow() } else { collection.unfollow() }
    }

    let is_wanted = rng.chance(750_000);
    let room = ROOMS.prefix(rng.between(0, ROOM_COUNT - 1)).expect("it is a number");
    match rng.between(0, 8) {
        0 => toggle(&ROOMS, is_wanted),
        1 => toggle(&LINE, is_wanted),
        2 => toggle(&PROFILE, is_wanted),
        3 => toggle(&PASSES, is_wanted),
        4 => toggle(&SEAT, is_wanted),
        5 => toggle(&WORK, is_wanted),
        _ => toggle(&room, is_wanted),
    }
}

/// Checks that a stream has each change once and in order, unless it reports a gap.
pub(super) async fn observe(actor: Actor, plan: FleetPlan) {
    let read = |view: &Node| view.map(&COUNTS).iter().flatten().collect::<SortedMap<_, _>>();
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

/// Checks that a published event arrives at most once on each connection.
pub(super) async fn listen(actor: Actor) {
    let mut events = actor.node.emitted(&NEWS).with_reconnects();
    drop(actor.node.retry(NEWS.follow()).await);

    let mut seen = SortedSet::new();
    while let Some(event) = events.next().await {
        let event = match event {
            Ok(event) => event,
            Err(missed) => {
                let is_explained = missed == Missed::Reconnected;
                actor.require(is_explained, CONTINUES, format_args!("its events have {missed:?}"));
                continue;
            }
        };

        // A client that moves may meet an event again that reaches its members at different times.
        let is_new = seen.insert((event.payload, actor.connection()));
        actor.require(is_new, ONCE, format_args!("it has got the event {} twice", event.payload));
    }
}
