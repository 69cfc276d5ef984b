//! The task that owns the time and the order of a node.
//!
//! It collects everything that has arrived, passes it to the core node at once, and carries out the
//! outputs. So the changes of many callers share one write, one sync and one message per member.

use std::collections::BTreeMap;
use std::io;
use std::mem;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use hamok::{
    Envelope, Event, Input, NodeId, NotExecuted, Output, RemoteCallId, RemoteResult, Reply,
    Request, RequestId, Role, Ticks, WriteId,
};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;

use crate::clock::{Clock, Deadline};
use crate::error::StopError;
use crate::identity::seats::Vacancies;
use crate::network::Network;
use crate::replica::{Replica, Shared};
use crate::report::Report;
use crate::storage::Storage;
use crate::stores::AnyStore;

/// What the driver receives from other tasks and threads.
#[derive(Debug)]
pub(crate) enum Message {
    Request(Request, ReplyTo),
    /// A message from another node. The permit limits the memory of all that are waiting.
    Receive(Envelope, OwnedSemaphorePermit),
    /// This write and all earlier ones are durable.
    Persisted(WriteId),
    StorageFailed {
        path: PathBuf,
        error: io::Error,
    },
    /// The result of a call to the external store.
    Remote(RemoteCallId, RemoteResult),
    /// The process of another node has ended.
    PeerEnded(NodeId),
    /// A survey has ended. `contacts` are nodes that must learn the address of this one.
    Surveyed {
        contacts: Vec<NodeId>,
    },
}

pub(crate) type ReplyTo = oneshot::Sender<Result<Reply, NotExecuted>>;
/// How a node has ended, or `None` while it runs.
pub(crate) type Ending = Option<Result<(), StopError>>;

/// Runs a node. See the [module](self).
#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) shared: Arc<Shared>,
    pub(crate) messages: mpsc::Receiver<Message>,
    pub(crate) storage: Storage,
    pub(crate) remote_store: Option<AnyStore>,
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

/// The requests without a reply, and reused buffers.
#[derive(Debug, Default)]
pub(crate) struct Work {
    waiting: BTreeMap<RequestId, ReplyTo>,
    last_request: u64,
    /// The former members that this leader does not greet.
    replaced: Vec<NodeId>,
    inputs: Vec<Input>,
    outputs: Vec<Output>,
}

/// The capacity of the driver's queue. Callers and connections wait while it is full.
pub(crate) const MAX_MESSAGES: usize = 1024;

/// Runs a node in the background, and returns how it ends.
pub(crate) fn start(driver: Driver) -> watch::Receiver<Ending> {
    let (ended, ending) = watch::channel(None);
    let shared = Arc::clone(&driver.shared);
    let driver = tokio::spawn(driver.run());
    tokio::spawn(async move {
        let result = driver.await.unwrap_or(Err(StopError::Panicked));
        if let Err(error) = &result {
            tracing::error!(%error, "the node has stopped");
        }
        shared.lock().subscribers.close();
        ended.send_replace(Some(result));
    });
    ending
}

impl Driver {
    async fn run(mut self) -> Result<(), StopError> {
        let result = self.run_until_stopped().await;
        self.messages.close();
        while let Ok(message) = self.messages.try_recv() {
            if let Message::Request(_, reply) = message {
                // The caller may have stopped waiting.
                let _ = reply.send(Err(NotExecuted::Stopped));
            }
        }
        self.give_up_locks();
        let has_left = self.network.context().has_left.load(Ordering::Relaxed);
        self.network.close().await;
        result.and(self.storage.close(has_left).await)
    }

    /// The next process may start from the same folder as soon as this one has closed it.
    fn give_up_locks(&self) {
        let mut replica = self.shared.lock();
        // The outputs are no longer carried out.
        drop(replica.node.step(Input::Resumed));
        replica.locks_until = Deadline::now();
    }

    async fn run_until_stopped(&mut self) -> Result<(), StopError> {
        let mut messages = Vec::with_capacity(MAX_MESSAGES);
        // The first step of a node requests its first write.
        let mut idle = Ticks::ZERO;
        while !self.stop.is_cancelled() {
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
        }
        Ok(())
    }

    /// Fails if the disk of a leader does not respond, and no other node could take over: the group
    /// would reject all changes. The disk of another node may take longer, for example to write a
    /// large snapshot.
    fn check_disk(&self) -> Result<(), StopError> {
        match self.storage.timeout_error() {
            Some(error) if self.shared.lock().node.status().role == Role::Leader => Err(error),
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
        tokio::select! {
            biased;
            () = self.stop.cancelled() => {}
            _ = self.messages.recv_many(messages, MAX_MESSAGES) => {}
            () = sleep_until(alarm) => {}
        }
    }

    fn accept(&mut self, message: Message) -> Result<(), StopError> {
        let work = &mut self.work;
        match message {
            Message::Request(request, reply) => {
                work.last_request += 1;
                let id = RequestId::new(work.last_request);
                work.waiting.insert(id, reply);
                work.inputs.push(Input::Request(id, request));
            }
            Message::Receive(envelope, _permit) => work.inputs.push(Input::Receive(envelope)),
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
                self.vacancies.on_peer_ended(id, &self.shared.lock().node.status().configuration);
                self.update_seats();
            }
            Message::Surveyed { contacts } => {
                contacts.into_iter().for_each(|id| self.network.connect(id));
                self.update_seats();
            }
        }
        Ok(())
    }

    /// Passes the inputs to the core node and publishes its events. Returns its idle time.
    fn step(&mut self) -> Ticks {
        let Work { inputs, outputs, .. } = &mut self.work;
        let mut replica = self.shared.lock();
        let Replica { node, locks_until, subscribers } = &mut *replica;
        self.network.context().links.before_step(node);
        node.step_all(inputs.drain(..), outputs);
        *locks_until = self.clock.after(node.locks_confirmed_for());
        // While the lock is held, so that readers know which changes the state contains.
        for output in &*outputs {
            if let Output::Event(event) = output {
                subscribers.publish(event);
            }
        }
        node.idle_ticks()
    }

    fn carry_out(&mut self) -> Result<(), StopError> {
        let mut outputs = mem::take(&mut self.work.outputs);
        for output in outputs.drain(..) {
            match output {
                Output::Persist(write) => {
                    let durable = self.storage.persist(write);
                    self.work.inputs.extend(durable.map(Input::Persisted));
                }
                Output::Send(envelope) => {
                    if envelope.receiver().is_some() || !self.work.replaced.contains(&envelope.to())
                    {
                        self.network.send(&envelope);
                    }
                }
                Output::Reply(reply) => {
                    if let Some(caller) = self.work.waiting.remove(&reply.id()) {
                        // The caller may have stopped waiting.
                        let _ = caller.send(Ok(reply));
                    }
                }
                Output::Event(event) => self.on_event(&event)?,
                Output::Remote(call) => match &self.remote_store {
                    Some(store) => {
                        store.perform(call, self.network.context().driver.clone());
                    }
                    None => {
                        self.work.inputs.push(Input::Remote(call.id(), RemoteResult::Unanswered));
                    }
                },
            }
        }
        self.work.outputs = outputs;
        Ok(())
    }

    fn on_event(&mut self, event: &Event) -> Result<(), StopError> {
        let context = self.network.context();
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
        let (context, status) = (self.network.context(), self.shared.lock().node.status());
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
        self.shared.lock().node.set_replaceable(replaceable);
        self.work.replaced.clear();
        if status.role == Role::Leader && !self.greets_absent {
            let is_gone = |id: &NodeId| members.incarnations(*id).next().is_none();
            self.work.replaced.extend(members.absent().map(|peer| peer.id).filter(is_gone));
        }
    }
}
