//! The node: combines consensus, the replicated state and pending requests in one state machine.
//!
//! - `step.rs` passes an input to the components in `engine.rs`. `apply.rs` applies what was committed, and
//!   `status.rs` collects the status.
//! - `locks.rs` ends silent processes and leases. `deployment.rs` takes what an embedder has detected about other
//!   nodes.
//! - `source.rs` provides the state for local reads while the node continues, `image.rs` for backups, and
//!   `observed.rs` for the simulator.
//! - For clients: `serving.rs` and `for_clients.rs` are what a gateway uses. `history.rs` keeps the latest changes,
//!   and `shared_write.rs` lets it share large values with the log.

mod apply;
mod deployment;
mod engine;
mod for_clients;
mod history;
mod image;
mod locks;
mod observed;
mod serving;
mod shared_write;
mod source;
mod status;
mod step;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Deref;

use self::engine::Engine;
pub(crate) use self::serving::Serving;
pub(crate) use self::source::Followed;
use self::source::{Captured, Source};
use self::step::Trigger;
use crate::collections::{
    Collection, Emitter, EmitterView, Jobs, JobsView, Leases, LeasesView, Lock, LockView, Map,
    MapView, Queue, QueueView, Record, RecordView, RemoteMap, RemoteMapView, Schedule,
    ScheduleView,
};
use crate::commands::CollectionKind;
use crate::config::{Config, ConfigError};
use crate::interface::{CollectionStatus, Input, Output, Status};
use crate::log::{RestoreError, Stored};
use crate::raft::Raft;
use crate::tables::{CollectionRef, Journal};
use crate::types::{NodeId, Peer, Ticks};

/// A member of a group that replicates collections.
///
/// A node is a synchronous state machine. It performs no I/O, starts no threads and has no clock.
/// The program passes messages, elapsed time and requests to [`step`](Node::step) as [`Input`]s,
/// and carries out the [`Output`]s that `step` returns. The same inputs always produce the
/// same outputs, on every platform.
///
/// The other methods read the state that this node has applied, which may lag behind the group. For
/// a linearizable read, make a request such as [`Map::read`].
///
/// # Examples
///
/// This group has a single node, without a disk or a network:
///
/// ```
/// use std::collections::VecDeque;
///
/// use hamok::{Bootstrap, Config, Incarnation, Input, Node, NodeId, Output, Ticks};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let incarnation = Incarnation::new(0x6f3a_91c2); // Use a new random number for each new node.
/// let config = Config::latest(NodeId::new(1), incarnation, Bootstrap::Found);
/// let mut node = Node::new(config)?;
///
/// let mut inputs = VecDeque::from([Input::Tick(Ticks::new(1))]);
/// while let Some(input) = inputs.pop_front() {
///     for output in node.step(input) {
///         match output {
///             // With a disk, first write `write.encode()` to it.
///             Output::Persist(write) => inputs.push_back(Input::Persisted(write.id())),
///             Output::Event(event) => println!("{event}"),
///             // With other nodes, send the messages. With requests, handle the replies.
///             Output::Send(_) | Output::Reply(_) | Output::Remote(_) => {}
///         }
///     }
/// }
/// assert_eq!(node.status().leader, Some(NodeId::new(1)));
/// # Ok(())
/// # }
/// ```
///
/// The [front page](crate#three-nodes-on-step) connects three nodes.
/// For tests and examples, [`Cluster`](crate::Cluster) runs one or more nodes in memory.
#[derive(Debug)]
pub struct Node(Source);

impl Node {
    /// Creates a node without stored state.
    ///
    /// [`Config::incarnation`] must be a new random number, even if the node existed before and has
    /// lost its disk.
    ///
    /// The first [`step`](Node::step) returns a write. The node sends and accepts no messages until
    /// that write is durable.
    ///
    /// # Errors
    ///
    /// If the configuration is invalid.
    pub fn new(config: Config) -> Result<Self, ConfigError> {
        config.validate()?;
        Ok(Self::with_raft(&config, Raft::new(config.clone())))
    }

    /// Restarts a node from its stored state.
    ///
    /// The node first loads its snapshot. When a leader confirms that the later entries are
    /// committed, the node applies them again and emits their events again. [`Status::ready`] is
    /// true when the node has caught up.
    ///
    /// The first [`step`](Node::step) returns a write that replaces the stored file. The node sends
    /// and accepts no messages until that write is durable.
    ///
    /// # Errors
    ///
    /// If the configuration is invalid, or if `stored` is empty, is inconsistent or belongs to
    /// another node. A node whose disk has lost acknowledged entries cannot be restored either:
    /// create it with [`new`](Node::new), as a new incarnation.
    pub fn restore(config: Config, mut stored: Stored) -> Result<Self, RestoreError> {
        stored.needs_image = true;
        Self::resume(config, stored)
    }

    /// Restarts a node like [`restore`](Node::restore), but continues its file instead of replacing
    /// it. So the start needs no disk space for a second file.
    ///
    /// Read `stored` with a [`FileReader`](crate::backup::FileReader). Before you append the first
    /// write:
    ///
    /// 1. Truncate the file to its [valid bytes](crate::backup::Outline::valid_bytes), since a crash
    ///    may have left a part of a write.
    /// 2. Sync the file and its directory, since a killed process may not have done so.
    ///
    /// The first write can still [replace the file](crate::Write::starts_file), for example after
    /// [`recover`](Node::recover).
    ///
    /// # Errors
    ///
    /// As for [`restore`](Node::restore).
    pub fn resume(config: Config, stored: Stored) -> Result<Self, RestoreError> {
        config.validate().map_err(RestoreError::Config)?;
        let peer = stored.peer().ok_or(RestoreError::Empty)?;
        if peer.id != config.id {
            return Err(RestoreError::WrongNode { stored: peer });
        }
        stored.validate()?;
        let life = stored.life().number().checked_add(1).ok_or(RestoreError::TooManyLives)?;
        Ok(Self::with_raft(&config, Raft::restore(config.clone(), peer, life, stored)))
    }

    /// Creates the stored state of a new group from one disk of a group that has permanently lost
    /// its majority.
    ///
    /// **This can lose changes.** The new group has exactly the state on the disk:
    ///
    /// - Changes that are not on the disk are lost, even if they were acknowledged.
    /// - Changes that are on the disk take effect, even if they were never committed.
    /// - Operations on a [`RemoteMap`] whose results are not on the disk are executed again when
    ///   the new group [adopts](RemoteMap::adopt) the map.
    ///
    /// From format version 4 on, the log and the ids of jobs continue 10¹² later, so that the new group repeats no
    /// id of a lost change. For this, the call applies the whole log, and replaces it by a snapshot.
    ///
    /// To recover a group:
    ///
    /// 1. Stop all nodes of the old group.
    /// 2. Choose the disk whose [`Stored::last`] has the highest term and, if terms are equal, the
    ///    highest index.
    /// 3. Call this method with the content of that disk. `members` must include the disk's node,
    ///    and usually includes no other. It may include new incarnations that are waiting to join.
    /// 4. Start the node with [`restore`](Node::restore) and the returned state.
    /// 5. Erase the other disks. Their nodes can join the new group as new incarnations.
    ///
    /// # Errors
    ///
    /// If `stored` cannot be restored, or if `members` does not include its node or has more than
    /// 63 members.
    pub fn recover(
        stored: Stored,
        members: impl IntoIterator<Item = Peer>,
    ) -> Result<Stored, RestoreError> {
        stored.recover(members).map(crate::backup::continue_later)
    }

    /// Processes an input and returns the outputs to carry out.
    ///
    /// Accepts any input. Invalid input is reported as an [`Event`](crate::Event) or a
    /// [`Reply`](crate::Reply). For every input other than [`Input::Tick`], at most one of the
    /// outputs is an [`Output::Persist`], and it comes first.
    ///
    /// The work of one step is limited. If [`idle_ticks`](Node::idle_ticks) returns 0, continue
    /// with `Input::Tick(Ticks::ZERO)`.
    ///
    /// # Panics
    ///
    /// If an internal invariant is violated, which is always a bug in this library.
    #[must_use]
    pub fn step(&mut self, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        self.step_all([input], &mut outputs);
        outputs
    }

    /// Processes several inputs together, and adds the outputs to carry out to `outputs`.
    ///
    /// This keeps all promises of [`step`](Node::step), and costs much less than as many steps: the
    /// inputs between two ticks cause at most one [`Output::Persist`], and their new log entries are
    /// sent together. Pass everything that has arrived since the last call. If `outputs` is reused,
    /// its memory is, too.
    ///
    /// Start to carry out the outputs in order, before the next call. Writes may finish later.
    pub fn step_all(&mut self, inputs: impl IntoIterator<Item = Input>, outputs: &mut Vec<Output>) {
        let (engine, mut has_accepted) = (self.engine(), false);
        for input in inputs {
            if let Input::Tick(ticks) = input {
                engine.tick(ticks, outputs);
                has_accepted = false;
            } else {
                engine.accept(input);
                has_accepted = true;
            }
        }
        if has_accepted {
            engine.advance(Trigger::OtherInputs, outputs);
        }
    }

    /// Returns the number of ticks until a tick can have an effect.
    ///
    /// The program can sleep for that time, or until there is another input.
    ///
    /// - 0 means that there is work left. Continue with `Input::Tick(Ticks::ZERO)`.
    /// - [`Ticks::FOREVER`] means that ticks have no effect until there is another input.
    #[must_use]
    pub fn idle_ticks(&self) -> Ticks {
        self.0.idle_ticks()
    }

    /// Returns the number of ticks that the node has processed since it was created or restored.
    #[must_use]
    pub fn uptime(&self) -> Ticks {
        self.0.uptime()
    }

    /// Reports that envelopes for the node `to` wait for a slow link, and will arrive.
    ///
    /// `since` is the [`uptime`](Node::uptime) before the step that returned the oldest of them. For
    /// one election timeout, the node does not repeat the entries, commands and events that it has
    /// sent from then on. Report the backlog before each step, as long as the link makes progress.
    ///
    /// Optional, but a transport in which envelopes [overtake](crate::Envelope::may_overtake) others
    /// sends large values many times without it. A wrong report only delays repetitions. A report does not
    /// count as a response of the peer, so it confirms no lock, read or quorum.
    pub fn report_backlog(&mut self, to: NodeId, since: Ticks) {
        self.engine().raft.on_backlog(to, since.get());
    }

    /// Returns the node's role, progress, load and counters.
    #[must_use]
    pub fn status(&self) -> Status {
        self.0.status()
    }

    /// Returns the schema version of the group, as of the last applied entry. All members can read
    /// values in the form of this version.
    ///
    /// After a restart it may be lower than before, until the node has caught up.
    /// [Changing your types](crate::manual::changing_types#schema-versions) has an example.
    #[must_use]
    pub fn schema_version(&self) -> u32 {
        self.0.schema_version()
    }

    /// Iterates over the collections, sorted by name. O(n) for *n* collections.
    pub fn collections(&self) -> impl Iterator<Item = CollectionStatus<'_>> {
        self.0.collections()
    }

    /// Returns the kind of a collection, or `None` if the collection does not exist. O(log n) for
    /// *n* collections.
    #[must_use]
    pub fn collection_kind(&self, name: &str) -> Option<CollectionKind> {
        self.0.directory().get(name).map(CollectionRef::kind)
    }

    /// Returns a view of a map in the state that this node has applied.
    #[must_use]
    pub fn map<K, V, C>(&self, map: &Map<K, V, C>) -> MapView<'_, K, V, C> {
        MapView::new(self.0.directory().get(map.name()), self.0.committed_time())
            .within(self.0.visible(map.name()))
    }

    /// Returns a view of a queue in the state that this node has applied.
    #[must_use]
    pub fn queue<T, C>(&self, queue: &Queue<T, C>) -> QueueView<'_, T, C> {
        QueueView::new(self.0.directory().get(queue.name())).within(self.0.visible(queue.name()))
    }

    /// Returns a view of a record in the state that this node has applied.
    #[must_use]
    pub fn record<T>(&self, record: &Record<T>) -> RecordView<'_, T> {
        RecordView::new(self.0.directory().get(record.name())).within(self.0.visible(record.name()))
    }

    /// Returns a view of a lock in the state that this node has applied.
    #[must_use]
    pub fn lock<T, C>(&self, lock: &Lock<T, C>) -> LockView<'_, T, C> {
        LockView::new(self.0.directory().get(lock.name()), self.0.process())
            .within(self.0.visible(lock.name()))
    }

    /// Returns a view of a job queue in the state that this node has applied.
    #[must_use]
    pub fn jobs<T, C>(&self, jobs: &Jobs<T, C>) -> JobsView<'_, T, C> {
        JobsView::new(self.0.directory().get(jobs.name()), self.0.time(), self.0.process())
    }

    /// Returns a view of a schedule in the state that this node has applied.
    #[must_use]
    pub fn schedule<K, C>(&self, schedule: &Schedule<K, C>) -> ScheduleView<'_, K, C> {
        ScheduleView::new(self.0.directory().get(schedule.name()))
            .within(self.0.visible(schedule.name()))
    }

    /// Returns a view of leases in the state that this node has applied.
    #[must_use]
    pub fn leases<T, C>(&self, leases: &Leases<T, C>) -> LeasesView<'_, T, C> {
        LeasesView::new(self.0.directory().get(leases.name())).within(self.0.visible(leases.name()))
    }

    /// Returns the number of ticks after which this process must stop using its [locks](Lock), unless
    /// the node receives another confirmation.
    ///
    /// Adapters need this to read a lock between two steps, when ticks may have passed that the node
    /// has not received.
    #[must_use]
    pub fn locks_confirmed_for(&self) -> Ticks {
        self.0.locks_confirmed_for()
    }

    /// Stops reporting the [locks](Lock) of this process as held, until the group confirms them again.
    ///
    /// This is [`Input::Resumed`] without a step; the next step emits its events. Adapters call it
    /// before a read if more time has passed than [`locks_confirmed_for`](Node::locks_confirmed_for).
    pub fn suspend_locks(&mut self) {
        self.engine().raft.on_resumed();
    }

    /// Returns a view of an emitter's subscriptions in the state that this node has applied.
    #[must_use]
    pub fn emitter<E, M, C>(&self, emitter: &Emitter<E, M, C>) -> EmitterView<'_, E, M, C> {
        EmitterView::new(self.0.directory().get(emitter.name()), self.0.members())
            .within(self.0.visible(emitter.name()))
    }

    /// Returns the progress of the operations on a remote map. The entries are in the external
    /// store.
    #[must_use]
    pub fn remote_map<K, V, C>(&self, map: &RemoteMap<K, V, C>) -> RemoteMapView {
        match self.0.followed() {
            Some(followed) => followed.remote_maps.get(map.name()).copied().unwrap_or_default(),
            None => RemoteMapView::new(self.0.directory().get(map.name())),
        }
    }

    /// Returns whether this process owns something in a collection of this kind: an entry, a request for a
    /// lock, a claim or a scheduled transaction. O(n) for *n* collections.
    #[must_use]
    pub fn owns_any(&self, kind: CollectionKind) -> bool {
        self.0.owns_any(kind)
    }

    /// Lets a panic in a codec fail one request, instead of the step.
    ///
    /// The node calls codecs to compare types, and to compare stored values with those of conditions.
    /// `guard` must call its argument, and catch a panic with `std::panic::catch_unwind`.
    pub fn guard_codecs(&mut self, guard: fn(&mut dyn FnMut())) {
        self.engine().pending.codec_guard = Some(guard);
    }

    /// Returns the current state, which other threads can read while the node continues.
    #[must_use]
    pub fn view(&self) -> NodeView {
        NodeView::new(self.0.capture())
    }

    /// Returns whether local reads have the [details](crate::manual::clients#details) of a collection, such as its jobs or
    /// its waiting lock requests. That is always true on a member.
    ///
    /// | collection | details |
    /// |---|---|
    /// | map | deadlines and owners, for `time_left`, `owner` and `export` |
    /// | jobs | all jobs with their values, their counts, and the claims of others |
    /// | lock | the waiting requests of others |
    /// | schedule | its keys |
    /// | leases | that a lease has ended, before the group has removed what it owned |
    /// | emitter | the subscriptions of members |
    /// | remote map | `executed` and `queued` |
    ///
    /// Except for those of a map, details are sent again on each connection. A job is sent whenever its state
    /// changes.
    ///
    /// Without details, reads that have no error for that case show only the client's own jobs and requests.
    /// Examples are `counts`, `waiting`, and `contains_key` of a schedule.
    #[must_use]
    pub fn has_details(&self, collection: &impl Collection) -> bool {
        self.0.followed().is_none_or(|followed| followed.detailed.contains(collection.name()))
    }

    pub(crate) fn journal_mut(&mut self) -> &mut Journal {
        self.engine().machine.journal_mut()
    }

    fn with_raft(config: &Config, raft: Raft) -> Self {
        Self(Source::Engine(Box::new(Engine::new(config, raft))))
    }

    #[inline]
    fn engine(&mut self) -> &mut Engine {
        match &mut self.0 {
            Source::Engine(engine) => engine,
            Source::Captured(_) => unreachable!("a view only lends a shared reference"),
        }
    }
}

/// The state of a [`Node`] at one moment. Returned by [`Node::view`].
///
/// It has all methods of `Node` that read, and it never changes. So a lock that it reports may have been
/// lost since.
///
/// # Memory
///
/// A view shares the memory of its node. While it exists, the node copies each page of up to 256 entries
/// before it changes one of them, without the keys and values. The first change of a collection also
/// copies its list of pages. Replaced and removed values remain in memory until the view is dropped. If
/// every entry is replaced meanwhile, the data is in memory twice.
#[derive(Clone, Debug)]
pub struct NodeView(Arc<Node>);

impl NodeView {
    fn new(captured: Captured) -> Self {
        Self(Arc::new(Node(Source::Captured(Box::new(captured)))))
    }

    /// Returns the same state, in which this process has no [fence](LockView::fence) of a lock.
    #[must_use]
    pub fn without_locks(&self) -> Self {
        Self::new(self.0.0.capture().without_locks())
    }

    /// Returns whether a clone of this view exists.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

impl Deref for NodeView {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.0
    }
}
