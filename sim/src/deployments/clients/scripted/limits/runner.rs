//! The application layer of a client: its streams, the hooks of its platform, and its end.

use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Waker;
use std::time::Duration;

use futures_util::FutureExt;
use hamok::Failure;
use hamok::clients::{Client, ClientInput, ClientOutput};
use hamok::events::QueueEvent;
use hamok_app::{AppNode, ClientRunner, Missed, Platform};

use super::bench::{LOCK, QUEUE, SECOND, value};
use crate::deployments::clients::protocol::{Item, field, frame};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    streams,
    ends,
    guards,
}

struct Program {
    runner: ClientRunner,
    system: Arc<System>,
    /// The time that the last step has returned.
    next: Duration,
    last_ping: u64,
    calls: Vec<Item>,
}

#[derive(Default)]
struct System(Mutex<Hooks>);

#[derive(Default)]
struct Hooks {
    now: Duration,
    task: u64,
    /// The duration of each call.
    calls: Vec<Duration>,
    is_unused: bool,
}

/// A stream keeps 4,096 items, counts those that it drops, and ends with its client.
fn streams(rng: &mut Rng) {
    let (mut program, node) = Program::start(None);
    let change =
        |index: u64, value: &str| format!("[Change [{index} queue [Queue [Add '{value}']] null]] ");
    let added = |value: &str| Some(Ok(QueueEvent::Add { value: value.to_owned() }));
    program.update("[Contents [queue ''] null]");
    let mut changes = node.changes(&QUEUE);

    let items = 4_096 * rng.between(1, 2);
    program.update(&(change(10, "a").repeat(items as usize) + &change(11, "b")));
    assert_eq!(changes.try_take(), Some(Err(Missed::Lagged { items })));
    assert_eq!(changes.try_take(), added("b"));

    program.update(&(change(12, "c") + "[Contents [queue ''] null]"));
    assert_eq!(changes.try_take(), Some(Err(Missed::Restored)));
    assert_eq!(changes.try_take(), None);
    program.update(&change(13, "d"));
    assert_eq!(changes.catch_up(|view| view.queue(&QUEUE).len()), 1);
    assert_eq!(changes.try_take(), None);

    program.update(&change(14, "e"));
    drop(program);
    assert_eq!(changes.try_take(), added("e"));
    assert_eq!(changes.next().now_or_never(), Some(None));
}

/// A client without handles closes its session. It may stop after the reply, or after two seconds.
fn ends(rng: &mut Rng) {
    let (mut program, node) = Program::start(None);
    assert_eq!(format!("{:?}", program.runner), "ClientRunner { .. }");
    assert_eq!(node.ticks(SECOND).get(), 25);
    {
        let mut call = pin!(node.call(QUEUE.push(value(1))));
        assert_eq!(call.as_mut().now_or_never(), None);
        program.answer("OpenOwnSession", "[Session 1]");
        program.pass(SECOND);
        program.answer("Command", "[Nothing]");
        assert_eq!(call.now_or_never(), Some(Ok(())));
    }
    assert_eq!(program.system.hooks().calls, [SECOND]);

    drop(node);
    assert!(program.system.hooks().is_unused);
    program.pass(Duration::ZERO);
    program.pass(SECOND);
    let may_stop = |program: &Program| program.runner.backend().expect("it was ready").is_unused();
    assert!(!may_stop(&program));
    assert!(program.next <= program.system.now() + SECOND);

    if rng.chance(500_000) {
        program.answer("CloseOwnSession", "[Nothing]");
    } else {
        program.pass(SECOND);
    }
    assert!(may_stop(&program));
}

/// A client releases the lock of a stuck application, and that of the task that winds it down.
fn guards(rng: &mut Rng) {
    let is_stuck = rng.chance(300_000);
    let (mut program, node) = Program::start(is_stuck.then_some(SECOND));
    let mut locking = pin!(node.lock(&LOCK, value(1)));
    assert!(locking.as_mut().now_or_never().is_none());
    program.answer("OpenOwnSession", "[Session 1]");
    program.answer("Command", "[Index 9]");
    program.update("[Holdings lock [Requests [[9 'x' 9]]]]");
    let guard = locking.now_or_never().expect("it is granted").expect("it succeeds");
    assert!(guard.fence().is_some());

    let is_same_task = rng.chance(500_000);
    program.system.hooks().task = u64::from(!is_same_task);
    let mut ending = pin!(node.wind_down(10 * SECOND));
    for _ in 0..16 {
        assert!(is_stuck || ending.as_mut().now_or_never().is_none());
        program.pass(SECOND / 8);
    }

    assert_eq!(guard.fence(), None);
    let is_released = program
        .calls
        .iter()
        .any(|call| call[field::CALL_METHOD] == "[Command lock [Lock [Release 9]]]");
    assert_eq!(is_released, is_stuck || is_same_task, "{:?}", program.calls);
}

impl Program {
    fn start(stuck_after: Option<Duration>) -> (Self, AppNode) {
        let system = Arc::new(System::default());
        let runner = ClientRunner::new(
            Client::new(1, 0),
            stuck_after,
            system.clone(),
            Waker::noop().clone(),
        );
        let mut program =
            Self { runner, system, next: Duration::ZERO, last_ping: 0, calls: Vec::new() };

        program.pass(100 * SECOND);
        program.step(vec![ClientInput::Opened(1, "token".into())]);
        let welcome = frame("[Welcome [1 42 40000000 70 3000 16 9000 9000]]");
        program.step(vec![ClientInput::Received(1, welcome)]);
        assert!(program.runner.take_node().is_none());
        program.update("");

        let node = program.runner.take_node().expect("it is ready");
        (program, node)
    }

    #[track_caller]
    fn answer(&mut self, method: &str, answer: &str) {
        self.step(Vec::new());
        let call = self.calls.pop().unwrap_or_default();
        assert_eq!(call[field::CALL_METHOD].name(), method);
        self.update(&format!("[Reply {:?} [Done 9 {answer}]]", call[field::CALL_ID]));
    }

    fn update(&mut self, messages: &str) {
        let update = format!("{messages} [Pong {} [1 3000]] [End [9 0 1 1 5 0]]", self.last_ping);
        self.step(vec![ClientInput::Received(1, frame(&update))]);
        self.step(Vec::new());
    }

    fn pass(&mut self, time: Duration) {
        self.system.hooks().now += time;
        self.step(Vec::new());
    }

    fn step(&mut self, mut inputs: Vec<ClientInput>) {
        let mut outputs = Vec::new();
        self.next = self.runner.step(&mut inputs, &mut outputs);
        for output in outputs {
            let ClientOutput::Send(frame) = output else { continue };
            for message in Item::decode_all(&frame).expect("a client sends valid frames") {
                match message.name() {
                    "Ping" => self.last_ping = message[field::PING_NUMBER].number(),
                    "Call" => self.calls.push(message[field::CALL].clone()),
                    _ => {}
                }
            }
        }
    }
}

impl System {
    fn hooks(&self) -> MutexGuard<'_, Hooks> {
        // Destructors read the clock after a failed assertion, too.
        self.0.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

impl Platform for System {
    fn now(&self) -> Duration {
        self.hooks().now
    }

    fn task(&self) -> Option<u64> {
        Some(self.hooks().task)
    }

    fn on_call(&self, _: Option<&Failure>, duration: Duration) {
        self.hooks().calls.push(duration);
    }

    fn on_unused(&self) {
        self.hooks().is_unused = true;
    }
}
