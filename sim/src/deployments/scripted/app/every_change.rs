//! Each kind of stream returns every change or a gap, on a member and on its client.
//!
//! The leader makes calls of all sizes, which state the changes that they cause. Both readers are idle. So they must
//! get exactly those changes, unless the test has interrupted them, or the call has no events. A gap must then come last.

use std::cell::RefCell;
use std::rc::Rc;

use futures_util::stream::LocalBoxStream;
use futures_util::{Stream, StreamExt};
use hamok::events::Event;
use hamok::operating::take_snapshot;
use hamok::{Call, Collection};
use hamok_app::{AppNode, Missed};

use super::bench::{AppBench, POLL, SECOND, learner};
use super::executor::Spawned;
use super::writer::{Caused, OVERHEAD, Value, Writer};
use crate::setup::Rng;

/// A kind of stream, and the calls that change its collection.
pub(super) struct Source<C> {
    pub(super) collection: C,
    pub(super) open: fn(&AppNode) -> Items,
    pub(super) change: Change,
    /// Whether one call can take many values.
    pub(super) has_bulk_calls: bool,
    /// What a member calls to get published events. They are not in the log, and their publisher learns who lacks them.
    pub(super) subscription: Option<fn() -> Call<bool>>,
}

/// Each change is a number.
pub(super) type Items = LocalBoxStream<'static, Result<u64, Missed>>;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Interruption {
    None,
    /// The member closes the collection during the changes.
    Closing,
    /// The member gets the changes in a snapshot.
    Snapshot,
    /// The client does not follow the collection during the changes.
    Unfollow,
}

/// A task that reads a stream whenever it is woken.
struct Reader {
    items: Rc<RefCell<Vec<Result<u64, Missed>>>>,
    _task: Spawned<()>,
}

/// Leaves out the events for which `number` returns nothing.
pub(super) fn items<E: 'static>(
    stream: impl Stream<Item = Result<E, Missed>> + 'static,
    number: fn(E) -> Option<u64>,
) -> Items {
    stream.filter_map(move |item| std::future::ready(item.map(number).transpose())).boxed_local()
}

pub(super) fn check<C: Collection>(rng: &mut Rng, source: &Source<C>) {
    let mut settings = learner(rng);
    settings.config.max_entry_bytes = rng.magnitude(2 << 10, 1 << 20);
    settings.stream_items = rng.magnitude(8, 4_096) as usize;
    settings.stream_bytes = settings.config.max_entry_bytes * rng.magnitude(1, 64);
    let mut bench = AppBench::new(settings);
    let (member, client) = (bench.node(), bench.attach_client());

    if let Some(subscribe) = source.subscription {
        bench.execute_on(member.clone(), subscribe());
    }
    let is_logged = source.subscription.is_none();
    bench.execute_on(client.clone(), source.collection.follow());
    let on_member = Reader::start(&mut bench, (source.open)(&member));
    let on_client = Reader::start(&mut bench, (source.open)(&client));

    for round in 0..3 {
        let drawn = *rng.pick(&INTERRUPTIONS);
        // The last round shows that the streams continue.
        let is_possible = round < 2 && (is_logged || drawn == Interruption::Closing);
        let interruption = if is_possible { drawn } else { Interruption::None };
        interruption.begin(&mut bench, &client, &source.collection);
        if interruption == Interruption::Closing {
            assert_eq!(on_member.items.borrow()[..], [Err(Missed::Closed)]);
        }

        let values = draw_values(rng, &bench, round, source.has_bulk_calls);
        let caused = (source.change)(&mut Writer { bench: &mut bench, rng }, &values);
        bench.run_for(POLL);
        if is_logged && interruption != Interruption::None {
            // The readers may have read the state after an earlier gap, which then does not cover the changes.
            on_member.forget_gaps_if(interruption == Interruption::Closing);
            on_client.forget_gaps_if(interruption == Interruption::Unfollow);
        }
        interruption.end(&mut bench, &client, &source.collection);
        bench.run_for(POLL);

        let is_snapshot = interruption == Interruption::Snapshot;
        on_member.assert_complete(&caused, is_snapshot || interruption == Interruption::Closing);
        on_client.assert_complete(&caused, is_snapshot || interruption == Interruption::Unfollow);
    }
}

/// Most calls are small. Some have more values than a stream has places, or more bytes than a log entry.
fn draw_values(rng: &mut Rng, bench: &AppBench, round: u64, has_bulk_calls: bool) -> Vec<Value> {
    let entry_bytes = bench.settings().config.max_entry_bytes;
    let count = match (has_bulk_calls, rng.below(12)) {
        (false, _) => rng.between(1, 3),
        (true, 0) => rng.between(4_097, 4_500),
        (true, _) => rng.magnitude(1, 200),
    };

    let most = (3 * entry_bytes / count).clamp(1, entry_bytes - OVERHEAD);
    let bytes = if rng.chance(400_000) { most } else { rng.magnitude(1, most) };
    let numbers = round * 10_000..round * 10_000 + count;
    numbers.map(|number| Value { number, text: "x".repeat(bytes as usize) }).collect()
}

pub(super) type Change = fn(&mut Writer<'_>, &[Value]) -> Caused;

impl<C> Source<C> {
    pub(super) fn new(collection: C, open: fn(&AppNode) -> Items, change: Change) -> Self {
        Self { collection, open, change, has_bulk_calls: false, subscription: None }
    }

    pub(super) fn in_bulk(collection: C, open: fn(&AppNode) -> Items, change: Change) -> Self {
        Self { has_bulk_calls: true, ..Self::new(collection, open, change) }
    }
}

impl Interruption {
    fn begin(self, bench: &mut AppBench, client: &AppNode, collection: &impl Collection) {
        match self {
            Self::None => {}
            Self::Closing => bench.execute_on(bench.node(), collection.close()),
            Self::Snapshot => bench.is_connected = false,
            Self::Unfollow => bench.execute_on(client.clone(), collection.unfollow()),
        }
    }

    fn end(self, bench: &mut AppBench, client: &AppNode, collection: &impl Collection) {
        match self {
            Self::None => {}
            Self::Closing => bench.execute_on(bench.node(), collection.reopen()),
            Self::Unfollow => bench.execute_on(client.clone(), collection.follow()),
            Self::Snapshot => {
                bench.run_for(2 * SECOND);
                bench.execute_on(bench.leader_node(), take_snapshot());

                bench.subject.events.clear();
                bench.is_connected = true;
                let is_loaded = |event: &Event| matches!(event, Event::SnapshotLoaded { .. });
                bench.run_until(&|bench| bench.subject.events.iter().any(is_loaded));
                bench.execute_on(client.clone(), hamok::sync());
            }
        }
    }
}

impl Reader {
    fn start(bench: &mut AppBench, mut stream: Items) -> Self {
        let items = Rc::new(RefCell::new(Vec::new()));
        let read = Rc::clone(&items);
        let task = bench.start(async move {
            while let Some(item) = stream.next().await {
                read.borrow_mut().push(item);
            }
        });
        Self { items, _task: task }
    }

    fn forget_gaps_if(&self, is_interrupted: bool) {
        self.items.borrow_mut().retain(|item| item.is_ok() || !is_interrupted);
    }

    #[track_caller]
    fn assert_complete(&self, caused: &Caused, is_interrupted: bool) {
        let items = self.items.take();
        let changes = Vec::from_iter(items.iter().flatten().copied());
        let gaps = Vec::from_iter(items.iter().filter_map(|item| item.as_ref().err()));
        let text = format!("{} of {} changes, and {gaps:?}", changes.len(), caused.changes.len());

        if is_interrupted || caused.lacks_events {
            assert!(caused.changes.starts_with(&changes), "a stream has other changes: {text}");
            assert!(items.last().is_some_and(Result::is_err), "a stream skips changes: {text}");
        } else {
            assert!(changes == caused.changes && gaps.is_empty(), "an idle reader gets {text}");
        }
    }
}

const INTERRUPTIONS: [Interruption; 5] = [
    Interruption::None,
    Interruption::None,
    Interruption::Closing,
    Interruption::Snapshot,
    Interruption::Unfollow,
];
