//! The texts of this crate. The simulator checks its behaviour.

use std::fmt::Debug;
use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::time::Duration;

use hamok::clients::{ClientEvent, Goodbye};
use hamok::embedding::{Bootstrap, Incarnation, Input, Output};
use hamok::results::Denial;
use hamok::{Config, Lock, Node, NodeId};
use tracing::{Event, Level, Metadata, Subscriber, field, span};

use crate::hosting::client_log::ClientLog;
use crate::support::watch::locked;
use crate::{AppNode, Missed, Pending, Platform, Runner, Settings};

const LOCK: Lock<()> = Lock::new("a");
const OTHER: Lock<()> = Lock::new("b");
const TICK: Duration = Duration::from_millis(50);

/// The platform of a program with one task, and its log.
#[derive(Default)]
struct System {
    now: Mutex<Duration>,
    warnings: Mutex<Vec<(Duration, String)>>,
}

impl Platform for System {
    fn now(&self) -> Duration {
        *locked(&self.now)
    }

    fn task(&self) -> Option<u64> {
        Some(1)
    }
}

impl Subscriber for System {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == Level::WARN
    }

    fn event(&self, event: &Event<'_>) {
        event.record(&mut |_: &field::Field, text: &dyn Debug| {
            locked(&self.warnings).push((self.now(), format!("{text:?}")));
        });
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

fn settings() -> Settings {
    Settings::new(Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found), TICK)
}

fn start(settings: Settings, system: Arc<System>) -> (Runner, AppNode) {
    let core = Node::new(settings.config.clone()).expect("it is valid");
    Runner::new(core, settings, system, Waker::noop().clone())
}

/// Runs a program for ten seconds. Returns the second and the text of its only warning.
fn warning_of<F>(settings: Settings, program: impl FnOnce(AppNode) -> F) -> (u64, String)
where
    F: Future<Output = ()> + Send + 'static,
{
    let system = Arc::new(System::default());
    let _log = tracing::subscriber::set_default(Arc::clone(&system));
    let (mut runner, node) = start(settings, Arc::clone(&system));
    let mut program = Pending::new(program(node));

    for _ in 0..1_000 {
        let mut outputs = Vec::new();
        runner.tick();
        runner.step(&mut outputs);
        for output in outputs {
            if let Output::Persist(write) = output {
                runner.push(Input::Persisted(write.id()));
            }
        }
        program.try_take();
        *locked(&system.now) += Duration::from_millis(10);
    }

    let warnings = locked(&system.warnings).clone();
    let [(time, text)] = warnings.try_into().expect("there is one warning");
    (time.as_secs(), text)
}

#[test]
fn a_task_that_waits_for_its_own_lock_is_warned_after_three_seconds() {
    let line = line!() + 3;
    let (second, text) = warning_of(settings(), async |node| {
        let _other = node.lock(&OTHER, ()).await;
        let _first = node.lock(&LOCK, ()).await;
        let _second = node.lock(&LOCK, ()).await;
    });

    assert_eq!(second, 3);
    assert!(text.contains(&format!("waits at {}:{}:", file!(), line + 1)), "{text}");
    assert!(text.contains(&format!("locked at {}:{line}:", file!())), "{text}");
}

#[test]
fn a_stuck_application_is_reported_once() {
    let mut settings = settings();
    settings.stuck_after = Some(Duration::from_secs(4));

    let (second, text) = warning_of(settings, async |node| node.sleep(Duration::MAX).await);
    assert_eq!(second, 4);
    assert!(text.contains("giving up what this process owns"), "{text}");
}

#[test]
fn a_client_logs_its_losses_and_a_bounded_number_of_refusals_and_denials() {
    let system = Arc::new(System::default());
    let _log = tracing::subscriber::set_default(Arc::clone(&system));
    let refused = ClientEvent::Refused(Goodbye::Unauthorized);
    let denied = ClientEvent::Denied {
        collection: Some("a".into()),
        reason: Denial::NoRight,
        advice: "add\nit".into(),
    };

    let mut log = ClientLog::default();
    for (second, event, events, lines, end) in [
        (0, &ClientEvent::LeaseLost, 1, 1, "has owned"),
        (0, &refused, 3, 1, "the token"),
        (0, &ClientEvent::Reconnected, 1, 0, ""),
        (0, &refused, 3, 1, "the token"),
        (0, &denied, 15, 10, "\"a\" was denied: add it"),
        (9, &denied, 1, 0, ""),
        (10, &denied, 1, 1, "6 earlier denials were left out"),
    ] {
        for _ in 0..events {
            log.on_event(Duration::from_secs(second), event);
        }
        let warnings = std::mem::take(&mut *locked(&system.warnings));
        assert_eq!(warnings.len(), lines, "{event}");
        assert!(warnings.iter().all(|(_, text)| text.ends_with(end)), "{warnings:?}");
    }
}

#[test]
fn debug_output_shows_no_data() {
    let (runner, node) = start(settings(), Arc::default());

    assert_eq!(format!("{runner:?}"), "Runner { due: Some(0ns), .. }");
    assert_eq!(format!("{:?}", runner.node()), "NodeGuard { .. }");
    assert_eq!(format!("{:?}", runner.backend()), "Backend { tasks: 0, .. }");
    assert_eq!(format!("{:?}", runner.backend().caller()), "Caller { .. }");
    assert_eq!(format!("{:?}", Pending::new(async {})), "Pending { .. }");
    let expected = format!("Shared {{ node: {:?}, .. }}", NodeId::new(1));
    assert_eq!(format!("{:?}", node.shared()), expected);
}

#[test]
fn a_gap_names_its_cause() {
    for (missed, text) in [
        (Missed::Lagged { items: 3 }, "the reader was too slow and lost 3 items"),
        (Missed::Restored, "the collection was restored, and its changes are unknown"),
        (Missed::Forgotten, "the history does not reach back to the index"),
    ] {
        assert_eq!(missed.to_string(), text);
    }
}
