//! The steps of which journeys consist.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::{AtMost, ClientEvent, GatewayInput, Rights};
use hamok::{Call, Emitter, Failure, Jobs, Map, Queue};
use hamok_app::AppNode;

use super::stage::{ClientStage, SEAT, SERVERS, Server};
use crate::setup::Rng;

pub(super) const FILES: Map<u64, String> = Map::new("files");
pub(super) const TODOS: Queue<u64> = Queue::new("todos");
pub(super) const WORK: Jobs<String> = Jobs::new("work");
pub(super) const NEWS: Emitter<u64, ()> = Emitter::new("news");

pub(super) const SECOND: Duration = Duration::from_secs(1);
/// The time for a small call that first opens a session and a lease, on the worst line.
pub(super) const CALL_TIME: Duration = Duration::from_secs(4);

/// The result of a task of the application, once that has ended.
pub(super) type Slot<T> = Rc<RefCell<Option<Result<T, Failure>>>>;

impl ClientStage {
    /// Returns a stage whose client is connected to one of up to three servers.
    #[track_caller]
    pub(super) fn connected(rights: Rights, rng: &mut Rng) -> Self {
        let mut stage = Self::new(&SERVERS[..=rng.below(3)], rights, rng);
        stage.await_ready(stage.connection_time());
        stage
    }

    /// Returns the time for one back-off and one attempt.
    pub(super) fn connection_time(&self) -> Duration {
        SECOND + 10 * self.line.latency
    }

    /// Returns the time in which a client with something to do is connected again after a long failure.
    pub(super) fn return_time(&self) -> Duration {
        5 * SECOND + 2 * self.connection_time()
    }

    pub(super) fn node(&self) -> AppNode {
        self.client.node.clone().expect("the client was ready")
    }

    pub(super) fn is_ready(&self) -> bool {
        self.client.node.as_ref().is_some_and(|node| node.status().ready)
    }

    pub(super) fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        while self.advance(end) {}
    }

    /// Passes a time that is no multiple of any period.
    pub(super) fn pass_up_to(&mut self, seconds: u64, rng: &mut Rng) {
        self.pass(Duration::from_millis(rng.between(0, 1_000 * seconds)));
    }

    #[track_caller]
    pub(super) fn until(&mut self, time: Duration, what: &str, holds: &dyn Fn(&Self) -> bool) {
        let end = self.now + time;
        while !holds(self) {
            let has_time = self.advance(end);
            self.require(has_time, format_args!("{what} takes more than {time:.2?}"));
        }
    }

    #[track_caller]
    pub(super) fn await_ready(&mut self, time: Duration) {
        self.until(time, "connecting", &Self::is_ready);
    }

    pub(super) fn spawn<T: 'static>(
        &mut self,
        task: impl AsyncFnOnce(AppNode) -> Result<T, Failure> + 'static,
    ) -> Slot<T> {
        let slot = Slot::default();
        let result = Rc::clone(&slot);
        let node = self.node();
        self.client.tasks.spawn(async move { *result.borrow_mut() = Some(task(node).await) });
        self.client.run_tasks(self.now);
        slot
    }

    pub(super) fn retry<R: 'static>(&mut self, call: Call<R>) -> Slot<R> {
        self.spawn(async |node| node.retry(call).await)
    }

    #[track_caller]
    pub(super) fn result<T>(&mut self, slot: &Slot<T>, time: Duration) -> Result<T, Failure> {
        self.until(time, "waiting work", &|_| slot.borrow().is_some());
        slot.take().expect("it has ended")
    }

    /// Makes a call with the default timeout. It must succeed within this time.
    #[track_caller]
    pub(super) fn call<R: 'static>(&mut self, call: Call<R>, time: Duration) -> R {
        let slot = self.spawn(async |node| node.call(call).await);
        let result = self.result(&slot, time);
        self.require(result.is_ok(), format_args!("a call has {:?}", result.as_ref().err()));
        result.expect("it was checked")
    }

    /// Takes the lock to which the [promise](ClientStage::promise) applies.
    #[track_caller]
    pub(super) fn lock(&mut self) {
        let slot = self.spawn(async |node| node.lock(&SEAT, ()).await);
        self.guard = Some(self.result(&slot, CALL_TIME).expect("the lock is free"));
    }

    pub(super) fn set_servers(&mut self, state: Server) {
        for server in 0..SERVERS.len() {
            self.set_server(server, state);
        }
    }

    /// Resets the connection, and waits until the client has noticed that.
    #[track_caller]
    pub(super) fn reset(&mut self) {
        self.links.reset(self.now, self.client.link.expect("the client has a connection"));
        self.await_disconnection(CALL_TIME);
    }

    pub(super) fn disconnect_user(&mut self, user: &str) {
        self.link().may_end = true;
        self.member.accept(self.now, GatewayInput::Disconnect(user.into()));
    }

    #[track_caller]
    pub(super) fn await_disconnection(&mut self, time: Duration) {
        self.until(time, "disconnecting", &|stage| stage.client.link.is_none());
    }

    /// Checks that the application has received exactly these reports since the last check, in any order. Each is
    /// given by the beginning of its text.
    #[track_caller]
    pub(super) fn expect_reports(&mut self, expected: &[&str]) {
        let found = std::mem::take(&mut self.reports);
        let is_like = |report: &ClientEvent, text: &str| format!("{report:?}").starts_with(text);
        let has_all = expected.iter().all(|text| found.iter().any(|report| is_like(report, text)));
        self.require(
            has_all && found.len() == expected.len(),
            format_args!("the application gets {found:?} instead of {expected:?}"),
        );
    }

    pub(super) fn todos(&self) -> Vec<u64> {
        self.member.node.queue(&TODOS).iter().flatten().collect()
    }
}

/// Returns the rights of a user who may use all collections of journeys, within the default limits.
pub(super) fn limited(user: &str) -> Rights {
    let many = AtMost(100_000);
    Rights::user(user)
        .write(&FILES, many)
        .push(&TODOS, many)
        .work(&WORK, many)
        .lock(&SEAT, many)
        .read(&NEWS)
}

/// Returns trusted or limited rights.
pub(super) fn any_rights(user: &str, rng: &mut Rng) -> Rights {
    if rng.chance(500_000) { Rights::trusted(user) } else { limited(user) }
}
