//! Each kind of stream returns exactly the changes of its keys, or says what it has missed. It ends with its node.

use std::collections::BTreeMap;
use std::iter::from_fn;
use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use hamok::clients::Rights;
use hamok::events::{MapEvent, RecordEvent, RemoteMapEvent};
use hamok::operating::Index;
use hamok::{Ascending, Collection, Emitter, Field, Map, Record, RemoteMap};
use hamok_app::{AppNode, Changes, Missed, Observe};

use super::as_each;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::neighbours::errands::Errand;
use crate::deployments::neighbours::group::{Group, Process, Tuning};
use crate::deployments::neighbours::scene::User;
use crate::deployments::scripted::runner::tests;
use crate::deployments::scripted::samples::Shipment;
use crate::setup::Rng;

tests! {
    seeds: 4;
    streams_return_their_changes,
}

/// By their row and their number.
const SEATS: Map<Seat, u8> = Map::new("seats");
const LAST: Record<Shipment> = Record::new("last").with_extra_fields(&["is_open"]);
const IS_OPEN: Field<bool> = Field::new("is_open");
const ARCHIVE: RemoteMap<u8, u8> = RemoteMap::new("archive");
const NEWS: Emitter<u8> = Emitter::new("news");

type Seat = (u8, Ascending<u8>);
type SeatEvent = Result<MapEvent<Seat, u8>, Missed>;

/// Everything has arrived after this time.
const DELIVERY: Duration = Duration::from_millis(300);

/// A change, and the index that a stream has had after it.
struct Written {
    seat: Seat,
    event: SeatEvent,
    index: Index,
}

fn streams_return_their_changes(rng: &mut Rng) -> Checked {
    as_each(&[User::Member, User::Trusted], rng, run)
}

fn run(mut errand: Errand) -> Checked {
    // A client has no history.
    let has_history = errand.user == User::Member && errand.rng.chance(700_000);
    let history_bytes = if has_history { 1 << 20 } else { 0 };
    let mut group = errand.group(Tuning { history_bytes, ..Tuning::default() });
    let user = errand.process(&mut group, Rights::user("eve"));

    let is_member = errand.user == User::Member;
    let mut rng = errand.rng;
    group.perform(user, async move |node| {
        let written = check_keys(&node, &mut rng).await?;
        check_resumption(&node, &written, rng.below(written.len() - 1), has_history)?;
        check_other_collections(&node).await?;
        check_published(&node).await?;
        if is_member { check_closing(&node).await } else { Ok(()) }
    })?;
    check_end(&mut group, user)
}

async fn check_keys(node: &AppNode, rng: &mut Rng) -> Checked<Vec<Written>> {
    node.retry(SEATS.build_index()).await?;
    node.retry(SEATS.follow()).await?;
    let mut whole = node.changes(&SEATS);
    let mut row = node.changes(&SEATS.prefix(1)?);
    let mut front = node.changes_in(&SEATS.prefix_range(1, ..2))?;

    let mut seats = BTreeMap::new();
    let mut written = Vec::new();
    for new in 0..rng.between(2, 10) as u8 {
        let key = (rng.below(2) as u8, Ascending(rng.below(4) as u8));
        node.retry(SEATS.set(key, new)).await?;
        let event = Ok(match seats.insert(key, new) {
            Some(old) => MapEvent::Update { key, old, new },
            None => MapEvent::Insert { key, value: new },
        });

        same("the next change", StreamExt::next(&mut whole).await.as_ref(), Some(&event))?;
        written.push(Written { seat: key, event, index: whole.index() });
    }

    let events = |is_inside: fn(Seat) -> bool| {
        Vec::from_iter(written.iter().filter(|it| is_inside(it.seat)).map(|it| it.event.clone()))
    };
    same("the changes of a prefix", take_all(&mut row), events(|seat| seat.0 == 1))?;
    same(
        "the changes of a range",
        take_all(&mut front),
        events(|seat| seat.0 == 1 && seat.1.0 < 2),
    )?;
    Ok(written)
}

/// A reader has stored the index of this change, and continues after it.
fn check_resumption(
    node: &AppNode,
    written: &[Written],
    last: usize,
    has_history: bool,
) -> Checked {
    let mut resumed = node.changes_after(&SEATS, written[last].index);
    let expected = if has_history {
        written[last + 1..].iter().map(|it| it.event.clone()).collect()
    } else {
        vec![Err(Missed::Forgotten)]
    };
    same("the changes after an index", take_all(&mut resumed), expected)
}

async fn check_other_collections(node: &AppNode) -> Checked {
    node.retry(LAST.follow()).await?;
    node.retry(ARCHIVE.follow()).await?;
    let mut of_record = node.changes(&LAST);
    let mut of_store = node.changes(&ARCHIVE);

    node.retry(LAST.set(&IS_OPEN, true)).await?;
    node.retry(ARCHIVE.set(1, 2)).await?;
    node.sleep(DELIVERY).await;

    let inserted = RecordEvent::Insert {
        field: "is_open".to_owned(),
        value: hamok::codecs::Bytes::from(vec![0xf5]).into(),
    };
    same("the changes of a record", take_all(&mut of_record), vec![Ok(inserted)])?;
    let inserted = RemoteMapEvent::Insert { key: 1, value: 2 };
    same("the changes of a remote map", take_all(&mut of_store), vec![Ok(inserted)])
}

/// Only the events between `subscribe` and `unsubscribe` arrive.
async fn check_published(node: &AppNode) -> Checked {
    let mut news = node.emitted(&NEWS);
    node.call(NEWS.publish("sports", 0)).await?;
    node.retry(NEWS.subscribe("sports", ())).await?;
    node.call(NEWS.publish("sports", 1)).await?;
    let first = StreamExt::next(&mut news).await.transpose()?;
    same("the first published event", first.map(|event| event.payload), Some(1))?;

    node.retry(NEWS.unsubscribe("sports")).await?;
    node.call(NEWS.publish("sports", 2)).await?;
    node.sleep(DELIVERY).await;
    same("an event without a subscription", news.try_take(), None)
}

async fn check_closing(node: &AppNode) -> Checked {
    let mut changes = node.changes(&SEATS);
    node.retry(SEATS.close()).await?;
    same("a stream of a closed map", changes.next().await, Some(Err(Missed::Closed)))?;
    node.retry(SEATS.reopen()).await?;
    same("a stream of a reopened map", changes.next().await, Some(Err(Missed::Restored)))
}

/// A stream has only ended once its node has stopped, and it has returned its last item.
fn check_end(group: &mut Group, user: Process) -> Checked {
    let node = group.node(user).clone();
    let mut changes = node.changes(&SEATS);
    let mut news = node.emitted(&NEWS);
    let mut events = node.events();
    let key = (9, Ascending(9));
    group.retry(user, SEATS.set(key, 9))?;
    group.run_for(DELIVERY);
    require(!news.has_ended() && !events.has_ended(), "a stream has ended while its node runs")?;

    group.stop(user);
    require(!changes.has_ended(), "a stream has ended before its last item")?;
    same("the last change", take_all(&mut changes), vec![Ok(MapEvent::Insert { key, value: 9 })])?;
    while let Some(Some(_)) = StreamExt::next(&mut events).now_or_never() {}

    let have_ended = [changes.has_ended(), news.has_ended(), events.has_ended()];
    same("whether the streams of a stopped node have ended", have_ended, [true; 3])?;
    let are_empty = changes.blocking_next().is_none()
        && news.blocking_next().is_none()
        && events.blocking_next().is_none();
    require(are_empty, "a stream has an item after its end")
}

fn take_all<C: Observe>(changes: &mut Changes<C>) -> Vec<Result<C::Event, Missed>> {
    from_fn(|| changes.try_take()).collect()
}
