//! The task that owns the time and the order of a node.
//!
//! It collects everything that has arrived, passes it to the core node at once, and carries out the
//! outputs. So the changes of many callers share one write, one sync and one message per member.

use std::mem;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Wake, Waker};
use std::time::Duration;

use futures_util::FutureExt;
use hamok::{Event, Input, NodeId, Output, RemoteResult, Role, Ticks};
use hamok_app::{Backend, Host as _};
use tokio::runtime::Handle;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;
use crate::error::StopError;
use crate::host::Host;
use crate::identity::seats::Vacancies;
use crate::message::Message;
use crate::network::Network;
use crate::report::Report;
use crate::storage::Storage;
use crate::stores::AnyStore;

/// How a node has ended, or `None` while it runs.
pub(crate) type Ending = Option<Result<(), StopError>>;

/// Runs a node. See the [module](self).
#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) host: Arc<Host>,
    pub(crate) application: Application,
    pub(crate) messages: mpsc::Receiver<Message>,
    pub(crate) storage: Storage,
    /// With the runtime for its calls.
    pub(crate) remote_store: Option<(AnyStore, Handle)>,
    pub(crate) network: Network,
    pub(crate) clock: Clock,
    pub(crate) stop: CancellationToken,
    pub(crate) vacancies: Vacancies,
    /// Whether the program expects silent members to return. Replaced ones rarely do, and their
    /// addresses belong to others, so a leader does not contact them.
    pub(crate) greets_absent: bool,
    pub(crate) report: Report,
    pub(crate) work: Work,
}

/// Reused buffers.
#[derive(Debug, Default)]
pub(crate) struct Work {
    /// The former members that this leader does not greet.
    replaced: Vec<NodeId>,
    inputs: Vec<Input>,
    outputs: Vec<Output>,
}

/// The capacity of the driver's queue. Connections wait while it is full.
pub(crate) const MAX_MESSAGES: usize = 1024;

/// Timers stand still while the machine sleeps, so those of the application are checked this often.
const TIMER_INTERVAL: Duration = Duration::from_millis(100);

/// The backend of the application layer. Its timers outlast the node.
#[derive(Debug)]
pub(crate) struct Application {
    pub(crate) backend: Backend,
    pub(crate) waker: Waker,
    wakeup: Arc<Wakeup>,
}

#[derive(Debug, Default)]
struct Wakeup(Notify);

impl Wake for Wakeup {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}

impl Application {
    pub(crate) fn new(backend: Backend) -> Self {
        let wakeup = Arc::<Wakeup>::default();
        Self { backend, waker: Arc::clone(&wakeup).into(), wakeup }
    }

    fn alarm(&self, host: &Host) -> Option<Instant> {
        let wait = self.backend.next_timer()?.saturating_sub(host.now());
        Some(Instant::now() + wait.min(TIMER_INTERVAL))
    }

    async fn run_timers(mut self, host: &Host) {
        loop {
            drop(self.backend.advance(&self.waker));
            let woken = self.wakeup.0.notified();
            match self.alarm(host) {
                _ if self.backend.is_unused() => return,
                Some(alarm) => drop(timeout_at(alarm, woken).await),
                None => woken.await,
            }
        }
    }
}

impl Driver {
    /// Runs the node, reports how it has ended, and returns when its last handle is dropped.
    pub(crate) async fn run(mut self, report: impl FnOnce(Result<(), StopError>)) {
        let result = AssertUnwindSafe(self.run_until_stopped()).catch_unwind().await;
        self.messages.close();
        // This ends all guards. The next process may start as soon as this one has closed the folder.
        self.application.backend.stop();
        let has_left = self.network.context().has_left.load(Ordering::Relaxed);
        self.network.close().await;
        drop(self.remote_store);
        let result =
            result.unwrap_or(Err(StopError::Panicked)).and(self.storage.close(has_left).await);
        if let Err(error) = &result {
            tracing::error!(%error, "the node has stopped");
        }
        report(result);
        self.application.run_timers(&self.host).await;
    }

    async fn run_until_stopped(&mut self) -> Result<(), StopError> {
        let mut messages = Vec::with_capacity(MAX_MESSAGES);
        // The first step of a node requests its first write.
        let mut idle = Ticks::ZERO;
        while !self.stop.is_cancelled() && !self.application.backend.is_unused() {
            let has_inputs = !self.work.inputs.is_empty();
            self.wait(&mut messages, if has_inputs { Ticks::ZERO } else { idle }).await;
            let ticks = self.clock.elapsed();
            if ticks.is_none() {
                self.work.inputs.push(Input::Resumed);
                self.storage.restart_timeout(None);
            }
            let ticks = ticks.unwrap_or(Ticks::ZERO);
            if ticks > Ticks::ZERO || idle == Ticks::ZERO {
                self.work.inputs.push(Input::Tick(ticks));
            }
            for message in messages.drain(..) {
                self.accept(message)?;
            }
            self.check_disk()?;
            idle = self.step();
            self.carry_out()?;
            self.host.context.disk_wait().update(self.storage.waits_since());
        }
        Ok(())
    }

    /// Fails if the disk of a leader does not respond, and no other node could take over: the group
    /// would reject all changes. The disk of another node may take longer, for example to write a
    /// large snapshot.
    fn check_disk(&self) -> Result<(), StopError> {
        match self.storage.timeout_error() {
            Some(error) if self.host.shared.lock().node.status().role == Role::Leader => Err(error),
            Some(_) | None => Ok(()),
        }
    }

    /// Waits for messages, for the time at which the node has work, or until it is stopped.
    async fn wait(&mut self, messages: &mut Vec<Message>, idle: Ticks) {
        let alarm = self.clock.plan(idle);
        if idle == Ticks::ZERO {
            // There is more to do, but other tasks must run, too.
            tokio::task::yield_now().await;
            while messages.len() < MAX_MESSAGES
                && let Ok(message) = self.messages.try_recv()
            {
                messages.push(message);
            }
            return;
        }
        let alarm = self.application.alarm(&self.host).map_or(alarm, |timer| timer.min(alarm));
        // Other threads may make calls without a pause.
        tokio::task::consume_budget().await;
        tokio::select! {
            biased;
            () = self.stop.cancelled() => {}
            _ = self.messages.recv_many(messages, MAX_MESSAGES) => {}
            () = self.application.wakeup.0.notified() => {}
            () = sleep_until(alarm) => {}
        }
    }

    fn accept(&mut self, message: Message) -> Result<(), StopError> {
        let work = &mut self.work;
        match message {
            Message::Receive(envelopes, _permit) => {
                work.inputs.extend(envelopes.into_iter().map(Input::Receive))
            }
            Message::Persisted(id) => {
                self.storage.restart_timeout(Some(id));
                work.inputs.push(Input::Persisted(id));
            }
            Message::Remote(call, result) => work.inputs.push(Input::Remote(call, result)),
            Message::StorageFailed { path, error } => {
                return Err(StopError::Storage { path, error: Arc::new(error) });
            }
            Message::PeerEnded(id) => {
                work.inputs.push(Input::PeerEnded(id));
                self.vacancies
                    .on_peer_ended(id, &self.host.shared.lock().node.status().configuration);
                self.update_seats();
            }
            Message::Surveyed { contacts } => {
                contacts.into_iter().for_each(|id| self.network.connect(id));
                self.update_seats();
            }
        }
        Ok(())
    }

    /// Passes the inputs and the calls to the core node. Returns its idle time.
    fn step(&mut self) -> Ticks {
        let Work { inputs, outputs, .. } = &mut self.work;
        let Application { backend, waker, .. } = &mut self.application;
        inputs.extend(backend.advance(waker).map(|(id, request)| Input::Request(id, request)));
        let mut replica = self.host.shared.lock();
        let node = replica.for_step();
        self.network.context().links.before_step(node);
        node.step_all(inputs.drain(..), outputs);
        replica.locks_until = self.clock.after(node.locks_confirmed_for());
        replica.node.idle_ticks()
    }

    fn carry_out(&mut self) -> Result<(), StopError> {
        let mut outputs = mem::take(&mut self.work.outputs);
        for output in outputs.drain(..) {
            match output {
                Output::Persist(write) => {
                    let durable = self.storage.persist(write, self.host.test.get().is_some());
                    self.work.inputs.extend(durable.map(Input::Persisted));
                }
                Output::Send(envelope) => {
                    if envelope.receiver().is_some() || !self.work.replaced.contains(&envelope.to())
                    {
                        self.network.send(&envelope);
                    }
                }
                Output::Reply(reply) => self.application.backend.on_reply(reply.id(), Some(reply)),
                Output::Event(event) => self.on_event(&event)?,
                Output::Remote(call) => match &self.remote_store {
                    Some((store, runtime)) => {
                        let runtime = self.host.test.get().unwrap_or(runtime);
                        store.perform(call, runtime, self.network.context().driver.clone());
                    }
                    None => {
                        self.work.inputs.push(Input::Remote(call.id(), RemoteResult::Unanswered));
                    }
                },
            }
        }
        self.network.flush();
        self.work.outputs = outputs;
        Ok(())
    }

    fn on_event(&mut self, event: &Event) -> Result<(), StopError> {
        let context = self.network.context();
        self.application.backend.on_event(event);
        self.report.on_event(event, context);
        if let Event::GroupFounded { group } | Event::GroupJoined { group } = event {
            context.own().profile.group = Some(*group);
        } else if let Event::LeaderChanged { leader, .. } = event {
            context.own().on_leader_changed(leader.is_some());
            self.update_seats();
        } else if let Event::MembersChanged { configuration } = event {
            context.addresses().members_changed(configuration);
            self.update_seats();
        } else if let Event::StorageLost { .. } | Event::StorageOutdated { .. } = event {
            return Err(StopError::DataLost);
        }
        Ok(())
    }

    /// Marks the members whose seats are free when they are silent: those without a disk, and those
    /// whose address belongs to another member.
    fn update_seats(&mut self) {
        let (context, status) = (self.network.context(), self.host.shared.lock().node.status());
        let (members, voters) = (&status.configuration, status.configuration.voters().count());
        // Servers of the first release do not report it. All usually run the same program.
        let usual = context.own().profile.has_disk;
        let replaceable = members.peers().filter_map(|peer| {
            let addresses = context.addresses();
            let has_disk = addresses.has_disk(peer.id).unwrap_or(usual);
            let expiry = self.vacancies.expiry(peer, has_disk, voters);
            (!has_disk || addresses.is_displaced(peer.id)).then_some((peer, expiry))
        });
        let replaceable: Vec<_> = replaceable.collect();
        self.host.shared.lock().node.set_replaceable(replaceable);
        self.work.replaced.clear();
        if status.role == Role::Leader && !self.greets_absent {
            let is_gone = |id: &NodeId| members.incarnations(*id).next().is_none();
            self.work.replaced.extend(members.absent().map(|peer| peer.id).filter(is_gone));
        }
    }
}
