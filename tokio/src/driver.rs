//! The task that runs the [`Server`] of a node: it passes what has arrived, and carries out the outputs.

use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::thread;
use std::time::Duration;

use hamok_app::internal::panics::contain;
use hamok_server::os::Disk;
use hamok_server::{Error, Input, Output, Platform as _, Server};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::yield_now;
use tokio::time::{Instant, Sleep, sleep_until};

use crate::admin::{Admin, server as operators};
use crate::error::StopError;
use crate::health::group::GroupStatus;
use crate::health::monitor::Monitor;
use crate::inbox::Inbox;
use crate::measure;
use crate::platform::Platform;
use crate::report::{self, Report};
use crate::sockets::{OperatorVisit, Sockets};
use crate::stores::AnyStore;
use crate::tls::Tls;

/// How a node has ended, or `None` while it runs.
pub(crate) type Ending = Option<Result<(), StopError>>;
pub(crate) type Started = thread::Result<Result<(hamok_server::Handle, Admin), Error>>;

pub(crate) struct Driver {
    pub(crate) server: Server,
    pub(crate) platform: Arc<Platform>,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) sockets: Sockets,
    #[cfg(feature = "clients")]
    pub(crate) clients: Option<crate::clients::Port>,
    pub(crate) disk: Option<Disk>,
    /// With the runtime for its calls.
    pub(crate) remote_store: Option<(AnyStore, Handle)>,
    pub(crate) cluster: String,
    /// `None` once the node has stopped.
    pub(crate) operators: Option<mpsc::Sender<OperatorVisit>>,
    /// `None` once the node has started.
    pub(crate) start: Option<Start>,
    /// The runtime that has started the node. It provides the signs of life.
    pub(crate) caller: Option<Handle>,
    pub(crate) ending: watch::Sender<Ending>,
    /// Dropped once the address and the folder are free.
    pub(crate) closing: Option<std::sync::mpsc::Sender<()>>,
    pub(crate) work: Work,
}

/// What is needed when the node starts.
pub(crate) struct Start {
    pub(crate) started: oneshot::Sender<Started>,
    pub(crate) address: String,
    pub(crate) folder: Option<PathBuf>,
    pub(crate) tls: Option<Tls>,
    pub(crate) visits: mpsc::Receiver<OperatorVisit>,
}

#[derive(Default)]
pub(crate) struct Work {
    inputs: Vec<Input>,
    /// With whether it belongs to the runtime of a test.
    alarm: Option<(Pin<Box<Sleep>>, bool)>,
    /// Set while the node runs.
    observers: Option<(Report, Monitor)>,
    /// Whether a test has waited in vain for the disk.
    is_hung: bool,
}

/// The most operators that wait until their requests are served. Further ones are disconnected.
pub(crate) const MAX_OPERATORS: usize = 128;
/// How long the paused time of a test waits for the disk.
const MAX_DISK_TIME: Duration = Duration::from_secs(5);

impl Driver {
    /// Runs the node, and returns when it has stopped and its last handle is dropped.
    pub(crate) async fn run(mut self) {
        let mut outputs = Vec::new();
        let mut has_deferred = false;
        loop {
            self.sockets.poll(&mut self.work.inputs);
            self.inbox.move_inputs(&mut self.work.inputs);
            let step = AssertUnwindSafe(|| self.server.step(&mut self.work.inputs, &mut outputs));
            let mut wait = match catch_unwind(step) {
                Ok(wait) => wait,
                Err(panic) => return drop(self.start.map(|start| start.started.send(Err(panic)))),
            };
            outputs.drain(..).for_each(|output| self.carry_out(output));

            // The replies of a step often cause the next calls at once. The messages of both steps then share one
            // system call for each connection, and wake their receiver only once. But they wait for no long work.
            if !has_deferred && !wait.is_zero() {
                has_deferred = self.inbox.clear_wakeup();
                if has_deferred {
                    continue;
                }
            }
            has_deferred = false;
            self.sockets.flush(&mut self.work.inputs);

            if self.server.is_finished() {
                return;
            }
            if let Some((_, monitor)) = &mut self.work.observers {
                wait = wait.min(monitor.poll(&mut self.server, self.platform.now()));
            }
            if self.platform.test().is_some() {
                self.block_for_disk();
            }
            self.wait(wait).await;
        }
    }

    /// Waits for a wakeup, at most for this time. The runtime checks the sockets in any case.
    async fn wait(&mut self, time: Duration) {
        if time.is_zero() || self.inbox.is_woken() {
            yield_now().await;
        }
        let (deadline, is_test) = (Instant::now() + time, self.platform.test().is_some());
        self.work.alarm.take_if(|(_, is_of_test)| *is_of_test != is_test);
        let (alarm, _) =
            self.work.alarm.get_or_insert_with(|| (Box::pin(sleep_until(deadline)), is_test));
        // An early step costs less than to move the timer after each one.
        if !time.is_zero() && (alarm.is_elapsed() || deadline < alarm.deadline()) {
            alarm.as_mut().reset(deadline);
        }
        poll_fn(|context| match self.inbox.take_wakeup(context.waker()) || time.is_zero() {
            true => Poll::Ready(()),
            false => alarm.as_mut().poll(context),
        })
        .await;
    }

    /// Lets no paused time pass while the disk works.
    fn block_for_disk(&mut self) {
        let begun = std::time::Instant::now();
        while self.server.awaits_disk() && !self.inbox.has_disk_result() {
            self.work.is_hung |= begun.elapsed() > MAX_DISK_TIME;
            if self.work.is_hung {
                return;
            }
            thread::sleep(Duration::from_micros(50));
        }
        self.work.is_hung = false;
    }

    fn carry_out(&mut self, output: Output) {
        match output {
            Output::Send(id, bytes) => self.sockets.send(id, bytes),
            Output::Disk(job) => self.disk.as_ref().expect("the settings name a disk").submit(job),
            Output::Event(event) => {
                if let Some((report, _)) = &mut self.work.observers {
                    contain(|| report.on_event(&event, &self.server));
                }
            }
            Output::Resolve(lookup, address) => self.sockets.resolve(lookup, address),
            Output::Connect { connection, address, target } => {
                self.sockets.connect(connection, address, target);
            }
            Output::Close(id) => self.sockets.close(id),
            Output::Operator(id, request) => {
                let visit = self.sockets.take_operator(id, request).zip(self.operators.as_ref());
                drop(visit.map(|(visit, operators)| operators.try_send(visit)));
            }
            Output::Remote(call) => {
                let (store, runtime) = self.remote_store.as_ref().expect("the settings name it");
                let runtime = self.platform.test().unwrap_or(runtime);
                store.perform(call, runtime, Arc::clone(&self.inbox));
            }
            Output::Notice(level, text) => report::log(level, &text, None),
            Output::Problem(level, it) => report::log(level, &it, Some(it.kind().name())),
            Output::MessageDropped => contain(measure::dropped_message),
            Output::Surveyed(members) => {
                let status = self.server.runner().expect("it runs").backend().caller().status();
                self.inbox.on_surveyed(GroupStatus::new(&self.server, &status, &members));
            }
            Output::Started(handle) => self.on_started(handle),
            Output::Stopped(result) => self.on_stopped(result),
            #[cfg(feature = "clients")]
            Output::Client(output) => {
                if let Some(port) = &mut self.clients {
                    port.carry_out(output);
                }
            }
            _ => {}
        }
    }

    fn on_started(&mut self, handle: hamok_server::Handle) {
        let Some(runner) = self.server.runner() else { return };
        let (settings, backend) = (runner.settings(), runner.backend());
        if let Some((caller, limit)) = self.caller.as_ref().zip(settings.stuck_after) {
            crate::platform::show_life(caller, backend, limit);
        }
        let admin = Admin { caller: backend.caller(), driver: Arc::clone(&self.inbox) };
        let Some(start) = self.start.take() else {
            // A recovery has replaced the node. Its caller has the handle.
            let (sender, visits) = mpsc::channel(MAX_OPERATORS);
            self.operators = Some(sender);
            return drop(tokio::spawn(operators::run(admin, self.cluster.clone(), visits)));
        };
        #[cfg(feature = "clients")]
        let client_tls = self.clients.as_ref().and_then(crate::clients::Port::validities);
        #[cfg(not(feature = "clients"))]
        let client_tls = None;
        let monitor = Monitor::new(start.address, start.folder, start.tls, client_tls);
        self.work.observers = Some((Report::new(&self.server), monitor));
        tokio::spawn(operators::run(admin.clone(), self.cluster.clone(), start.visits));
        // Without a handle, the node stops.
        drop(start.started.send(Ok(Ok((handle, admin)))));
    }

    fn on_stopped(&mut self, result: Result<(), Error>) {
        self.sockets.flush(&mut self.work.inputs);
        self.sockets.close_all();
        #[cfg(feature = "clients")]
        contain(|| drop(self.clients.take()));
        self.inbox.close();
        contain(|| self.remote_store = None);
        (self.operators, self.disk, self.work.observers) = Default::default();
        match (self.start.take(), result) {
            (Some(start), Err(error)) => drop(start.started.send(Ok(Err(error)))),
            (_, result) => {
                let result = result.map_err(StopError::of);
                if let Err(error) = &result {
                    contain(|| tracing::error!(%error, "the node has stopped"));
                }
                self.ending.send_replace(Some(result));
            }
        }
        self.closing = None;
    }
}
