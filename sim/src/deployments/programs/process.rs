//! The handle that the functions of an application get.

use std::fmt;
use std::ops::{Deref, Range};
use std::panic::Location;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{self, Poll};
use std::time::Duration;

use hamok_app::{AppNode, Platform};
use hamok_server::Handle;

use super::context::Context;
use super::journal::Kind;
use super::machine::Machine;
use super::rounds::Round;

/// A simulated server or client, as the functions of an [`Application`](crate::Application) use it.
///
/// It dereferences to [`AppNode`], as a real server or client does. Cloning is cheap.
///
/// # The date
///
/// A run begins half a minute before the year 2030 in UTC. The [date](AppNode::system_time) of each machine is wrong by
/// up to a second, and its timers may run a little too fast or too slow. Once a machine has read its date,
/// `Fault::ClockJump` moves that date forward or back by up to two hours, and later corrects it. A
/// [`Script`](crate::Script) has `move_date_forward` and `move_date_back`.
#[derive(Clone)]
pub struct Process {
    pub(super) node: AppNode,
    pub(super) server: Option<Handle>,
    pub(super) context: Rc<Context>,
}

/// The result of a [spawned](Process::spawn) task. The task continues if this is dropped.
///
/// The result is `None` if an [expected panic](crate::Application::expect_panic) or a shutdown has ended the task.
#[derive(Debug)]
pub struct Task<T>(hamok_app::Task<T>);

impl<T> Future for Task<T> {
    type Output = Option<T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut task::Context<'_>) -> Poll<Option<T>> {
        Pin::new(&mut self.0).poll(context)
    }
}

impl Process {
    /// Returns the machine on which it runs.
    #[must_use]
    pub fn machine(&self) -> Machine {
        self.context.machine
    }

    /// Returns the number of its machine among the servers, or among the clients. The first is 0.
    #[must_use]
    pub fn number(&self) -> usize {
        self.machine().number()
    }

    /// Returns the handle that has `leave`, `recover` and `invitation`. A client has none.
    #[must_use]
    pub fn server(&self) -> Option<&Handle> {
        self.server.as_ref()
    }

    /// Calls `round` again and again, at random times, until the faults end. Use it for the requests of users.
    ///
    /// Each round gets a number that is unique in the run. It begins after the previous round of this loop has
    /// ended, and often together with rounds of other loops. A round that never ends fails the run. The search for
    /// a smaller run omits the rounds that a failure does not need.
    ///
    /// A loop runs one round at a time, so a slow network causes fewer rounds. For rounds that overlap in one process,
    /// spawn several loops.
    #[track_caller]
    pub fn repeat(&self, mut round: impl AsyncFnMut(u64)) -> impl Future<Output = ()> {
        let place = Location::caller();
        async move {
            let rounds = self.context.loops.add(place);
            while !self.faults_have_ended()
                && let Some(Round { number, mut dice }) = rounds.next().await
            {
                // Some rounds begin at the same moment, and others in the middle of those.
                if dice.rng.chance(500_000) {
                    self.sleep(Duration::from_micros(dice.rng.magnitude(500, 100_000))).await;
                }

                *self.context.dice() = dice;
                self.context.log(Kind::Round, format!("begins round {number}"));
                round(number).await;
                self.context.run.journal.end_round();
                self.context.dice().choices = None;
            }
        }
    }

    /// Like [`AppNode::spawn`], but the task gets this `Process`, and need not be `Send`.
    pub fn spawn<T: 'static>(
        &self,
        name: &str,
        task: impl AsyncFnOnce(Self) -> T + 'static,
    ) -> Task<T> {
        let process = self.clone();
        let (result, run) = hamok_app::Task::of(async move { task(process).await });
        self.context.spawn(name, run);
        Task(result)
    }

    /// Returns a random number that only depends on the seed.
    ///
    /// # Panics
    /// If the range is empty.
    #[must_use]
    #[track_caller]
    pub fn random(&self, range: Range<u64>) -> u64 {
        self.node.random(range)
    }

    /// Returns the time on the clock of its machine, which `sleep` and `timeout` use.
    ///
    /// All clocks begin at 0 with the run, and are up to 5 % too fast or too slow. Real machines have no
    /// such common origin, so a service uses [`uptime`](AppNode::uptime).
    #[must_use]
    pub fn now(&self) -> Duration {
        self.context.clock.now()
    }

    /// Returns the true time since the start of the run, as reports show it. It is the same in all processes.
    #[must_use]
    pub fn true_time(&self) -> Duration {
        self.context.clock.world_time()
    }

    /// Returns whether the random faults or the [script](crate::Application::script) have ended.
    #[must_use]
    pub fn faults_have_ended(&self) -> bool {
        self.context.run.faults_have_ended.get()
    }

    /// Simulates a computation that blocks all tasks of this process. Its node continues.
    pub async fn block(&self, time: Duration) {
        let end = self.true_time().saturating_add(self.context.clock.real(time));
        self.context.blocked_until.update(|until| until.max(end));
        self.sleep(time).await;
    }

    /// Adds a line to the report and the picture.
    pub fn note(&self, text: impl Into<String>) {
        self.context.log(Kind::Note, text);
    }

    /// Records that a situation has occurred.
    ///
    /// # Panics
    /// If the test has not stated it with [`sometimes`](crate::Application::sometimes).
    #[track_caller]
    pub fn reached(&self, situation: &str) {
        let mut situations = self.context.run.situations.borrow_mut();
        let Some(is_reached) = situations.get_mut(situation) else {
            panic!("unknown situation; add `.sometimes({situation:?})` to the application");
        };
        *is_reached = true;
    }

    /// Shuts the server or client down, and then ends the process. Its machine starts a new one.
    pub async fn shutdown(&self) {
        if let Some(server) = &self.server {
            // The simulator judges the result, which the server also reports.
            drop(server.shutdown().await);
        } else {
            let _wound_down = self.wind_down(CLIENT_SHUTDOWN_TIME).await;
            self.context.has_exited.set(true);
        }
    }
}

impl Deref for Process {
    type Target = AppNode;

    fn deref(&self) -> &AppNode {
        &self.node
    }
}

impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Process").field(&self.machine()).finish()
    }
}

/// As in `hamok-tokio`.
const CLIENT_SHUTDOWN_TIME: Duration = Duration::from_secs(5);
