//! The local reads of a node.

use super::{Node, NodeView};
use crate::collections::emitter::state::events_of;
use crate::collections::{
    Collection, Emitter, EmitterView, Jobs, JobsView, Leases, LeasesView, Lock, LockView, Map,
    MapView, Queue, QueueView, Record, RecordView, RemoteMap, RemoteMapView, Schedule,
    ScheduleView,
};
use crate::commands::CollectionKind;
use crate::delivery::RELAYS;
use crate::interface::{CollectionStatus, Status};
use crate::tables::CollectionRef;
use crate::types::Name;

/// # Read collections locally
impl Node {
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
    pub fn record<T, C>(&self, record: &Record<T, C>) -> RecordView<'_, T, C> {
        RecordView::new(self.0.directory().get(record.name())).within(self.0.visible(record.name()))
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
}

/// # Read the status
impl Node {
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

    /// Returns whether this process owns something in a collection of this kind: an entry, a request for a
    /// lock, a claim or a scheduled transaction. O(n) for *n* collections.
    #[must_use]
    pub fn owns_any(&self, kind: CollectionKind) -> bool {
        self.0.owns_any(kind)
    }

    /// Returns the emitters in which the program of this member has subscriptions. Only for `hamok-app`.
    #[doc(hidden)]
    pub fn subscribed_emitters(&self) -> impl Iterator<Item = &str> {
        let me = self.0.process().identity.peer;
        let subscribed = self.0.directory().after(None).filter(move |(_, found)| {
            found.kind() == CollectionKind::Emitter && events_of(*found, me).next().is_some()
        });
        // Its clients need their events for as long as they are connected.
        subscribed.map(|(name, _)| name).filter(|name| **name != RELAYS).map(Name::as_str)
    }
}
