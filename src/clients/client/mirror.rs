//! The data that a client follows, and what it owns. Both are stored in the tables of a member, so that the same
//! views read them.
//!
//! Maps, records, queues and leases are changed as their messages arrive. Locks and the client's claims have several
//! sources, so `holdings.rs` writes them at the end of an update.

mod details;
mod follows;
mod holdings;

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::lease::Certainty;
use super::outbox::Outbox;
use crate::clients::ids::PingId;
use crate::collections::jobs::held::HeldJob;
use crate::collections::lease::state as lease;
use crate::collections::lock::state::{HeldRequest, Holder};
use crate::commands::{
    Change, ChangeKind, CollectionKind, EntryChange, Expiry, LeaseChange, LeaseCommand, LockChange,
    QueueChange,
};
use crate::interface::{Event, Follow};
use crate::node::Followed;
use crate::protocol::ToClient;
use crate::tables::{CollectionMut, CollectionRef, Collections, Directory, Edit};
use crate::types::{Bytes, Identity, Index, KeyValue, Name, Shape, SortedMap, SortedSet};

#[derive(Debug)]
pub(super) struct Mirror {
    collections: Collections,
    followed: Arc<Followed>,
    /// The follows whose contents it has, numbered in the order in which they began.
    follows: SortedMap<Follow, u64>,
    last_follow: u64,
    /// Of the followed locks and emitters, whose entries arrive without it.
    shapes: SortedMap<Name, Shape>,
    /// Of the followed locks, by their requests.
    holders: SortedMap<Name, SortedMap<Index, Holder>>,
    /// Of the locks with details: the owners of all requests.
    requests: SortedMap<Name, SortedMap<Index, Identity>>,
    /// During the first update of a connection: the collections that had details on the last one.
    was_detailed: SortedSet<Name>,
    /// Those of the latest leases of this client.
    identities: VecDeque<Identity>,
    holdings: SortedMap<Name, Holdings>,
    /// The claims whose jobs the program sees.
    shown: SortedSet<Claim>,
    /// The other claims that have jobs. Without the wait for this pong, a delayed update would start an attempt that
    /// has expired.
    after_pong: SortedMap<Claim, PingId>,
    /// The locks and job queues that must be written anew.
    changed: SortedSet<Name>,
    /// The lock requests and the claims that have changed or ended, by their collections.
    touched: SortedMap<Name, SortedSet<Index>>,
    loading: Option<Loading>,
}

/// What a client owns in one collection. Of a map or a schedule, it only knows the kind.
#[derive(Debug)]
struct Holdings {
    kind: CollectionKind,
    shape: Option<Shape>,
    /// The lock requests that hold their lock.
    granted: SortedMap<Index, HeldRequest>,
    waiting: SortedSet<Index>,
    /// The jobs of each claim.
    claims: SortedMap<Index, Vec<HeldJob>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Claim {
    queue: Name,
    index: Index,
}

/// The follow whose contents are arriving.
#[derive(Debug)]
struct Loading {
    follow: Follow,
    shape: Option<Shape>,
    has_items: bool,
    /// The former keys of a prefix or a range that no item has replaced yet.
    outdated: SortedSet<Bytes>,
}

/// The collection that an edit changes or creates.
#[derive(Clone, Copy)]
struct Target<'a> {
    name: &'a Name,
    kind: CollectionKind,
    shape: Option<&'a Shape>,
}

impl Mirror {
    pub(super) fn new(hash_seed: u64) -> Self {
        Self {
            collections: Collections::new(hash_seed),
            followed: Arc::default(),
            follows: SortedMap::new(),
            last_follow: 0,
            shapes: SortedMap::new(),
            holders: SortedMap::new(),
            requests: SortedMap::new(),
            was_detailed: SortedSet::new(),
            identities: VecDeque::new(),
            holdings: SortedMap::new(),
            shown: SortedSet::new(),
            after_pong: SortedMap::new(),
            changed: SortedSet::new(),
            touched: SortedMap::new(),
            loading: None,
        }
    }

    pub(super) fn data(&self) -> (Directory, Arc<Followed>) {
        (self.collections.directory().clone(), Arc::clone(&self.followed))
    }

    pub(super) fn follows_something(&self) -> bool {
        !self.followed.follows.is_empty()
    }

    pub(super) fn covers(&self, name: &Name, key: &[u8]) -> bool {
        self.followed.visible(name.as_str()).covers_key(key)
    }

    pub(super) fn entry(&self, name: &Name, key: &[u8]) -> Option<&KeyValue> {
        self.collections.get(name)?.entry(key)
    }

    pub(super) fn owns_something(&self) -> bool {
        !self.holdings.is_empty()
    }

    /// Applies a part of the update for this index.
    pub(super) fn apply(&mut self, message: ToClient, index: Index, outbox: &mut Outbox) {
        if !matches!(message, ToClient::Item(..) | ToClient::Unfollowed(_)) {
            self.end_contents(outbox);
        }

        match message {
            ToClient::Change(change) => {
                self.change(&change);
                outbox.event(Event::Changed(change));
            }
            ToClient::Renewed(version, name, key) => self.renew(&name, &key, version),
            ToClient::Contents { follow, main, parts } => {
                let shape = match (main, parts) {
                    (main, None) => main,
                    (main, Some(parts)) => Some(Shape::new(
                        [main.as_ref().map_or("", Shape::as_str), parts.as_str()].concat(),
                    )),
                };
                self.note_shape(&follow.name, shape.as_ref());
                outbox.event(Event::Restored { index, collection: follow.name.as_str().into() });
                self.begin_contents(follow, shape);
            }
            ToClient::Item(version, kind) => self.load_item(version, kind),
            ToClient::Unfollowed(follow) => self.unfollow(follow, outbox),
            ToClient::Detail(name, detail) => self.apply_detail(&name, detail),
            ToClient::Emitted(emission) => {
                if self.follows_event(&emission) {
                    outbox.event(Event::Emitted(emission));
                }
            }
            ToClient::Holdings { name, held, ended } => {
                self.apply_holdings(name, held, ended, outbox);
            }
            ToClient::Welcome(_)
            | ToClient::Reply(..)
            | ToClient::Pong(..)
            | ToClient::End(_)
            | ToClient::Bye(_)
            | ToClient::Piece(..)
            | ToClient::Ack(_)
            | ToClient::EarlyPong(..)
            | ToClient::Admitted(..)
            | ToClient::Addresses(_)
            | ToClient::Explanation { .. } => {}
        }
    }

    /// Only emits a change that the next one overwrites. No view shows the state within an update.
    pub(super) fn skip(&mut self, change: Change, outbox: &mut Outbox) {
        self.end_contents(outbox);
        outbox.event(Event::Changed(change));
    }

    /// Ends an update. New jobs whose deadlines are before `safe_deadline` wait for a pong.
    pub(super) fn complete(
        &mut self,
        lease: Option<Index>,
        safe_deadline: Option<u64>,
        certainty: &mut Certainty,
        outbox: &mut Outbox,
    ) {
        self.end_contents(outbox);
        self.was_detailed.clear();
        self.update_served(safe_deadline, certainty);
        self.show_jobs(certainty, outbox);
        self.write_holdings(Identity::of_client(lease.unwrap_or(Index::ZERO)));

        let mut budget = u64::MAX;
        self.collections.free_discarded(&mut budget);
    }

    /// Gives an entry a new version. Its lifetime is a detail.
    fn renew(&mut self, name: &Name, key: &[u8], version: Index) {
        let Some(entry) = self.map(name).and_then(|map| map.entry(key)).cloned() else { return };
        self.edit(Target::map(name), version, |map| {
            map.write(entry, Expiry::Never);
        });
    }

    fn change(&mut self, change: &Change) {
        let name = &change.name;
        let index = change.index;
        let target = Target { name, kind: change.kind(), shape: change.shape.as_ref() };

        match &change.kind {
            ChangeKind::Map(change) => {
                self.edit(target, index, |entries| change_entries(entries, change));
            }
            ChangeKind::Record(what) => self.edit(target, index, |record| {
                // An import may remove the shape.
                if change.shape.is_none() {
                    record.set_shape(None);
                }
                change_entries(record, what);
            }),
            ChangeKind::Expired(entry) => self.edit(target, index, |map| {
                map.remove(entry.key());
            }),
            ChangeKind::Queue(change) => {
                self.edit(target, index, |queue| change_queue(queue, change))
            }
            ChangeKind::Lease(LeaseChange::Opened { lease, value }) => {
                let open = LeaseCommand::Open { value: value.clone(), time: 0, mark: lease.mark };
                self.edit(target, lease.opened_at, |leases| drop(lease::apply(leases, &open)));
            }
            ChangeKind::Lease(LeaseChange::Ended { lease, .. }) => {
                self.edit(target, index, |leases| lease::remove(leases, *lease));
            }
            ChangeKind::Lock(what) => {
                self.note_shape(name, change.shape.as_ref());
                self.change_holders(name, what.clone(), index);
            }
            ChangeKind::Dropped(_) => self.remove_collection(name),
            ChangeKind::Emitter(what) => {
                self.note_shape(name, change.shape.as_ref());
                self.change_subscriptions(name, (**what).clone());
            }
            ChangeKind::RemoteMap { .. }
            | ChangeKind::RemoteFailed { .. }
            | ChangeKind::Jobs(_)
            | ChangeKind::Schedule(_) => {}
        }
    }

    fn note_shape(&mut self, name: &Name, shape: Option<&Shape>) {
        match shape {
            Some(shape) => self.shapes.insert(name.clone(), shape.clone()),
            None => self.shapes.remove(name),
        };
    }

    fn change_holders(&mut self, name: &Name, change: LockChange, index: Index) {
        let holders = self.holders.entry(name.clone()).or_default();
        let request = match change {
            LockChange::Acquired { request, owner, value } => {
                holders.insert(request, Holder { request, owner, value, granted_at: index });
                request
            }
            LockChange::Released { request, .. } => {
                holders.remove(&request);
                request
            }
        };
        self.touch(name, request);
    }

    fn remove_collection(&mut self, name: &Name) {
        self.discard_details(name);
        self.collections.drop_collection(name);
        self.holders.remove(name);
        // What the client owns in it is written again.
        self.changed.insert(name.clone());
    }

    fn map(&self, name: &Name) -> Option<CollectionRef<'_>> {
        self.collections.get(name).filter(|collection| collection.kind() == CollectionKind::Map)
    }

    fn edit(
        &mut self,
        target: Target<'_>,
        version: Index,
        edit: impl FnOnce(&mut CollectionMut<'_>),
    ) {
        // The group drops some empty collections without an event.
        if self.collections.get(target.name).is_some_and(|stored| target.differs_from(stored)) {
            self.collections.drop_collection(target.name);
        }

        let context =
            Edit { index: version, time: 0, ended: &SortedSet::new(), changes: &mut Vec::new() };
        let edited = self.collections.edit(target.name, target.kind, context, |collection| {
            let shape = match matches!(target.kind, CollectionKind::Lock | CollectionKind::Emitter)
            {
                true => self.shapes.get(target.name),
                false => target.shape.or(collection.as_ref().shape()),
            };
            if shape != collection.as_ref().shape() {
                let shape = shape.cloned();
                collection.set_shape(shape);
            }
            if target.kind == CollectionKind::Map && !collection.as_ref().has_index() {
                collection.extend_index(1);
            }
            edit(collection);
        });
        edited.expect("it has this kind");
    }
}

impl Holdings {
    fn new(kind: CollectionKind) -> Self {
        Self {
            kind,
            shape: None,
            granted: SortedMap::new(),
            waiting: SortedSet::new(),
            claims: SortedMap::new(),
        }
    }
}

impl<'a> Target<'a> {
    fn map(name: &'a Name) -> Self {
        Self { name, kind: CollectionKind::Map, shape: None }
    }

    fn differs_from(self, stored: CollectionRef<'_>) -> bool {
        let has_other_shape = match (stored.shape(), self.shape) {
            // A record that is replaced reports that by its changes.
            (Some(stored), Some(own)) => {
                self.kind != CollectionKind::Record && stored.main() != own.main()
            }
            (None, _) | (_, None) => false,
        };
        stored.kind() != self.kind || has_other_shape
    }
}

fn change_entries(entries: &mut CollectionMut<'_>, change: &EntryChange) {
    match change {
        EntryChange::Insert(entry) | EntryChange::Update { new: entry, .. } => {
            entries.write(entry.clone(), Expiry::Never);
        }
        EntryChange::Remove(entry) => {
            entries.remove(entry.key());
        }
        EntryChange::Clear => {
            entries.clear();
        }
    }
}

fn change_queue(queue: &mut CollectionMut<'_>, change: &QueueChange) {
    match change {
        QueueChange::Add { value } => queue.push(value.clone()),
        QueueChange::Remove { .. } => {
            queue.pop();
        }
        QueueChange::Clear => {
            queue.clear();
        }
        QueueChange::NotEmpty | QueueChange::Empty => {}
    }
}
