//! How the story shows each kind of call.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use hamok::codecs::Postcard;
use hamok::{
    Cbor, Emitter, Failure, Field, Jobs, Leases, Map, Queue, Record, RemoteMap, Schedule, Service,
    Ticks, Transaction,
};
use hamok_sim::{Application, Machine, Process, Simulation};
use serde::{Deserialize, Serialize};
use tracing::span::{self, Attributes, Id};
use tracing::{Event, Level, Metadata, Subscriber};

use super::transcript;

const SEATS: Map<(u8, String), Seat, Postcard> = Map::new("seats");
const HALLS: Map<i8, Hall, Cbor> = Map::new("halls");
const HALL: Record<Hall> = Record::new("hall");
const ROWS: Field<i32> = Field::new("rows");
const LINE: Queue<BTreeMap<u8, f32>> = Queue::new("line");
const MAILS: Jobs<String> = Jobs::new("mails");
const NEWS: Emitter<i64> = Emitter::new("news");
const GUESTS: Leases<String> = Leases::new("guests");
const TIMERS: Schedule<i16> = Schedule::new("timers");
const ARCHIVE: RemoteMap<i32, String> = RemoteMap::new("archive");

#[derive(Serialize, Deserialize)]
enum Seat {
    Free,
    Sold { to: Option<String> },
}

#[derive(Serialize, Deserialize)]
struct Hall {
    rows: i32,
    doors: Vec<bool>,
}

/// Counts the warnings that it receives.
#[derive(Default)]
struct Warnings(AtomicUsize);

/// Runs a task on a server, and checks that the story contains each line of `expected`.
#[track_caller]
fn assert_story(task: impl AsyncFnOnce(Process) -> Result<(), Failure> + 'static, expected: &str) {
    let application = Application::new(async |_| {})
        .time_limit(Duration::from_secs(10))
        .script(|script| script.run_on(Machine::Server(0), task).expect("there is no fault"));
    let text = transcript(&Simulation::new(1).nodes(1).record_steps().test(application));

    let (story, _) = text.split_once("STEPS OF THE NODES").expect("it has a story");
    for line in expected.lines() {
        assert!(story.contains(line.trim()), "{line}\n{story}");
    }
}

#[test]
fn maps_and_records_have_the_values_of_the_program() {
    let task = async |node: Process| {
        let key = (1, "a".to_owned());
        node.call(SEATS.build_index()).await?;
        node.call(SEATS.set(&key, Seat::Free)).await?;
        node.call(SEATS.prefix(1)?.read()).await?;
        node.call(SEATS.set(&key, Seat::Sold { to: Some("ada".into()) })).await?;
        node.call(HALLS.set(-1, Hall { rows: 9, doors: vec![true] })).await?;
        node.call(HALL.create(&Hall { rows: -2, doors: Vec::new() })).await?;
        node.call(HALL.update_if(&ROWS, 5, -2)).await?;
        node.call(ARCHIVE.set(-7, "old")).await?;
        node.call(ARCHIVE.read(-7)).await?;
        for _ in 0..3 {
            _ = node.read(|view| view.map(&HALLS).get(-1));
        }

        let mut transaction = Transaction::new();
        transaction.require(SEATS.lacks(&key));
        transaction.add(HALL.set(&ROWS, 6));
        node.call(transaction.commit()).await.map(drop)
    };
    let expected = r#"seats.range(1, ..).read() → {(1, "a"): Free}
        seats.set((1, "a"), Sold {to: Some("ada")}) → Free
        halls.set(-1, {rows: 9, doors: [true]}) → None
        hall.create({"rows": -2, "doors": []}) → true
        hall.update_if("rows", 5, -2) → true
        archive.read(-7) → "old"
        reads halls[-1] locally → {rows: 9, doors: [true]} (3 times
        transaction {require seats.lacks((1, "a")); hall.set("rows", 6)} → seats.lacks((1, "a")) does not hold"#;
    assert_story(task, expected);
}

#[test]
fn the_other_collections_have_the_values_of_the_program() {
    let task = async |node: Process| {
        node.call(LINE.push(BTreeMap::from([(1, 0.5)]))).await?;
        _ = node.read(|view| view.queue(&LINE).len());
        node.call(LINE.pop()).await?;
        node.call(GUESTS.open("ada", Ticks::new(20))).await?;

        let mut news = node.emitted(&NEWS);
        node.call(NEWS.subscribe("price", ())).await?;
        node.call(NEWS.notify("price", -3)).await?;
        news.next().await;

        let mut transaction = Transaction::new();
        transaction.add(MAILS.with_max_attempts(1).push("bob"));
        node.call(TIMERS.after(-4, Ticks::new(2), transaction)).await?;
        node.timeout(Duration::from_secs(5), node.work(&MAILS, async |_| Err("no server"))).await;
        Ok(())
    };
    let expected = r#"reads line locally → [{1: 0.5}]
        line.pop() → {1: 0.5}
        guests.open("ada", 20 ticks) → lease
        of "ada" ends
        receives news("price", -3)
        timers.after(-4, 2 ticks, transaction {mails.push("bob")})
        timers[-4] is executed
        of mails, attempt 1: "bob"
        failed: no server"#;
    assert_story(task, expected);
}

#[test]
fn results_conditions_spans_and_dates_are_readable() {
    const DESK: Service<u8, Seat, Postcard> = Service::new(Jobs::new("desk"));
    let task = async |node: Process| {
        node.spawn("desk", async |node| {
            node.serve(&DESK, async |_| Ok::<_, Failure>(Seat::Free)).await
        });
        _ = node.request(&DESK, 3).await;
        tracing::info_span!("order", id = 7).in_scope(|| tracing::info!(row = 2, "sold"));
        _ = node.system_time();

        // No other call has shown the types of this map.
        let mut transaction = Transaction::new();
        transaction.require(SEATS.has_key((1, "a".to_owned())));
        transaction.add(LINE.clear());
        node.call(transaction.commit()).await.map(drop)
    };
    let expected = r#"→ Free
        INFO order{id=7}: sold row=2
        reads the date → 18934559
        seats.has_key((1, "a")) does not hold"#;
    assert_story(task, expected);
}

#[test]
fn a_span_that_a_task_keeps_entered_does_not_reach_other_tasks() {
    let task = async |node: Process| {
        let _span = tracing::info_span!("import").entered();
        node.spawn("other", async |_| tracing::info!("beside")).await;
        tracing::info!("within");
        Ok(())
    };
    assert_story(task, "INFO beside\nINFO import: within");
}

#[test]
fn the_summary_folds_a_loop_and_the_transcript_keeps_its_values() {
    const BEATS: Map<u8, u32> = Map::new("beats");
    let application = Application::new(async |node| {
        for count in 100..160 {
            _ = node.retry(BEATS.set(0, count)).await;
        }
    })
    .script(|_| {})
    .finally(async |_| panic!("the end"));
    let text = transcript(&Simulation::new(1).nodes(1).record_steps().test(application));

    let (summary, whole) = text.split_once("WHOLE STORY").expect("it has a story");
    assert!(summary.contains("beats.set(0, 100) → None (and 59 more such lines)"), "{summary}");
    assert!(summary.contains("beats.set(0, 159)") && !summary.contains("beats.set(0, 158)"));
    assert!(whole.contains("beats.set(0, 158)"));
}

#[test]
fn a_time_limit_shows_what_each_task_waits_for() {
    let task = async |node: Process| {
        node.spawn("idle", async |node| node.work(&MAILS, async |_| Ok::<(), Failure>(())).await);
        node.spawn("reader", async |node| node.changes(&LINE).next().await);
        node.spawn("sleeper", async |node| node.sleep(Duration::from_secs(99)).await).await;
        Ok(())
    };
    let expected = r#"task "idle" waits for a job of mails
        task "reader" waits for the stream of line
        task "sleeper" waits for sleep(99s)
        task "script" waits for something outside of hamok"#;
    assert_story(task, expected);
}

#[test]
fn the_subscriber_of_the_test_still_gets_its_lines() {
    let task = async |_| {
        tracing::debug!(seat = 4, "is free");
        tracing::warn!("sold out");
        Ok(())
    };
    let warnings = Arc::new(Warnings::default());
    tracing::subscriber::with_default(Arc::clone(&warnings), || {
        assert_story(task, "DEBUG is free seat=4\nWARN sold out");
    });
    assert_eq!(warnings.0.load(Ordering::Relaxed), 1);
}

impl Subscriber for Warnings {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == Level::WARN
    }

    fn event(&self, _: &Event<'_>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}
