//! The data that a client follows, and what it owns. Both are stored in the tables of a member, so that the same
//! views read them.
//!
//! Maps, records, queues and leases are changed in place. A lock or a job queue is written anew from its known
//! holders and from the holdings of the client.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::io::ClientOutput;
use super::lease::Certainty;
use super::outbox::Outbox;
use crate::collections::jobs::held::{self as jobs, HeldClaim};
use crate::collections::lease::state as lease;
use crate::collections::lock::state::{self as lock, HeldRequest, Holder};
use crate::commands::{
    Change, ChangeKind, CollectionKind, EntryChange, Expiry, LeaseChange, LeaseCommand, LockChange,
    QueueChange,
};
use crate::interface::{Event, Follow};
use crate::node::Followed;
use crate::protocol::{Held, ToClient};
use crate::tables::{CollectionMut, Collections, Directory, Edit};
use crate::types::{Identity, Index, KeyValue, Name, Shape, SortedMap, SortedSet};

#[derive(Debug)]
pub(super) struct Mirror {
    collections: Collections,
    followed: Arc<Followed>,
    /// Of the followed locks, by their requests.
    holders: SortedMap<Name, SortedMap<Index, Holder>>,
    holdings: SortedMap<Name, Held>,
    /// The claims that have jobs, each with the ping after whose pong they show them. Without that wait, a delayed
    /// update would start an attempt that has expired.
    served: SortedMap<(Name, Index), Option<u64>>,
    /// The locks and job queues that must be written anew.
    changed: SortedSet<Name>,
    /// The collection whose contents are arriving.
    loading: Option<(Name, Option<Shape>)>,
}

impl Mirror {
    pub(super) fn new(hash_seed: u64) -> Self {
        let (followed, holders, holdings, served, changed, loading) = Default::default();
        Self {
            collections: Collections::new(hash_seed),
            followed,
            holders,
            holdings,
            served,
            changed,
            loading,
        }
    }

    pub(super) fn data(&self) -> (Directory, Arc<Followed>) {
        (self.collections.directory().clone(), Arc::clone(&self.followed))
    }

    pub(super) fn follows(&self) -> Vec<Follow> {
        let mut follows = Vec::new();
        for (name, prefixes) in &self.followed.prefixes {
            follows.extend(
                prefixes.iter().map(|it| Follow { name: name.clone(), prefix: it.clone() }),
            );
        }
        follows
    }

    pub(super) fn owns_something(&self) -> bool {
        !self.holdings.is_empty()
    }

    /// Returns the lock requests that are granted, and the claims that show their jobs.
    pub(super) fn granted(&self) -> impl Iterator<Item = Index> {
        let requests =
            self.holdings.values().flat_map(requests).filter(|it| it.granted_at.is_some());
        let claims =
            self.served.iter().filter(|(_, ping)| ping.is_none()).map(|((_, claim), _)| *claim);
        requests.map(|it| it.request).chain(claims)
    }

    pub(super) fn forget_holdings(&mut self) {
        self.changed.extend(core::mem::take(&mut self.holdings).into_iter().map(|(name, _)| name));
    }

    /// Applies a part of the update for this index.
    pub(super) fn apply(&mut self, message: ToClient, index: Index, outbox: &mut Outbox) {
        match message {
            ToClient::Change(change) => {
                self.change(&change);
                outbox.event(Event::Changed(change));
            }
            ToClient::Renewed(version, name, key) => {
                let found =
                    self.collections.get(&name).filter(|it| it.kind() == CollectionKind::Map);
                if let Some(entry) = found.and_then(|map| map.entry(&key)).cloned() {
                    self.edit(&name, (CollectionKind::Map, None), version, |map| {
                        drop(map.write(entry, Expiry::Never))
                    });
                }
            }
            ToClient::Contents(Follow { name, prefix }, shape) => {
                self.remove_keys(&name, &prefix);
                let prefixes = Arc::make_mut(&mut self.followed)
                    .prefixes
                    .get_or_insert_with(name.clone(), Vec::new);
                prefixes.extend((!prefixes.contains(&prefix)).then_some(prefix));
                outbox.event(Event::Restored { index, collection: name.as_str().into() });
                self.loading = Some((name, shape));
            }
            ToClient::Item(index, kind) => {
                if let Some((name, shape)) = self.loading.clone() {
                    self.change(&Change { index, name, kind, shape });
                }
            }
            ToClient::Unfollowed(follow) => self.unfollow(follow),
            ToClient::Emitted(emission) => {
                // The gateway compares only the beginning of the name.
                let mut events =
                    self.followed.prefixes.get(&emission.emitter).into_iter().flatten();
                if events.any(|event| event.is_empty() || *event == emission.event) {
                    outbox.event(Event::Emitted(emission));
                }
            }
            ToClient::Holdings(name, held) => {
                let granted = held.iter().flat_map(requests).filter(|it| it.granted_at.is_some());
                outbox.outputs.extend(granted.map(|it| ClientOutput::Granted(it.request)));
                match held {
                    Some(held) => drop(self.holdings.insert(name.clone(), held)),
                    None => drop(self.holdings.remove(&name)),
                }
                self.changed.insert(name);
            }
            ToClient::Welcome(_)
            | ToClient::Reply(..)
            | ToClient::Pong(..)
            | ToClient::End(_)
            | ToClient::Bye(_) => {}
        }
    }

    /// Ends an update.
    pub(super) fn complete(
        &mut self,
        lease: Option<Index>,
        certainty: &mut Certainty,
        outbox: &mut Outbox,
    ) {
        for ((name, claim), ping) in self.served.iter_mut() {
            if ping.take_if(|ping| *ping <= certainty.renewed).is_some() {
                self.changed.insert(name.clone());
                outbox.outputs.push(ClientOutput::Granted(*claim));
            }
        }
        if !self.changed.is_empty() {
            Arc::make_mut(&mut self.followed).owned = self.holdings.values().map(kind_of).collect();
        }
        let me = Identity::of_client(lease.unwrap_or(Index::ZERO));
        while let Some(name) = self.changed.pop_first() {
            let held = self.holdings.get(&name).cloned();
            if matches!(
                self.collections.get(&name).map(|it| it.kind()),
                Some(CollectionKind::Lock | CollectionKind::Jobs)
            ) {
                self.collections.drop_collection(&name);
            }
            self.write_lock(&name, me, held.as_ref().map_or(&[], requests));
            let (shape, claims) = if let Some(Held::Claims(shape, claims)) = held {
                (shape, claims)
            } else {
                Default::default()
            };
            self.write_claims(&name, me, shape, &claims, certainty);
        }
        self.loading = None;
        let mut budget = u64::MAX;
        self.collections.free_discarded(&mut budget);
    }

    /// Writes the known holders, and then the waiting requests of this client.
    fn write_lock(&mut self, name: &Name, me: Identity, own: &[HeldRequest]) {
        let mut holders = self.holders.get(name).cloned().unwrap_or_default();
        for HeldRequest { request, value, granted_at } in own.iter().cloned() {
            if let Some(granted_at) = granted_at {
                holders.insert(request, Holder { request, owner: me, value, granted_at });
            }
        }
        // With the real number of permits, a waiting request would be among the first, and so hold the lock.
        let permits = u32::try_from(holders.len()).unwrap_or(u32::MAX);
        let holding = holders.values().map(|it| (it.request, it.owner, &it.value, it.granted_at));
        let waiting = own
            .iter()
            .filter(|it| it.granted_at.is_none())
            .map(|it| (it.request, me, &it.value, it.request));
        for (request, owner, value, version) in holding.chain(waiting) {
            self.edit(name, (CollectionKind::Lock, None), version, |it| {
                lock::append(it, request, owner, value, permits)
            });
        }
    }

    fn write_claims(
        &mut self,
        name: &Name,
        me: Identity,
        shape: Option<Shape>,
        claims: &[HeldClaim],
        certainty: &mut Certainty,
    ) {
        self.served
            .retain(|(of, claim), _| of != name || claims.iter().any(|it| it.claim.0 == *claim));
        for HeldClaim { claim, jobs } in claims {
            let is_shown = !jobs.is_empty()
                && self
                    .served
                    .get_or_insert_with((name.clone(), claim.0), || Some(certainty.ping_at_once()))
                    .is_none();
            let shown = if is_shown { &jobs[..] } else { &[] };
            self.edit(name, (CollectionKind::Jobs, shape.as_ref()), claim.0, |it| {
                jobs::store(it, me, *claim, shown)
            });
        }
    }

    fn change(&mut self, change: &Change) {
        let (name, index, of) =
            (&change.name, change.index, (change.kind(), change.shape.as_ref()));
        let write = |it: &mut CollectionMut<'_>, entry: &KeyValue| {
            drop(it.write(entry.clone(), Expiry::Never))
        };
        match &change.kind {
            ChangeKind::Map(change) | ChangeKind::Record(change) => {
                self.edit(name, of, index, |it| match change {
                    EntryChange::Insert(entry) | EntryChange::Update { new: entry, .. } => {
                        write(it, entry)
                    }
                    EntryChange::Remove(entry) => drop(it.remove(entry.key())),
                    EntryChange::Clear => drop(it.clear()),
                })
            }
            ChangeKind::Expired(entry) => {
                self.edit(name, of, index, |it| drop(it.remove(entry.key())))
            }
            ChangeKind::Queue(change) => self.edit(name, of, index, |it| match change {
                QueueChange::Add { value } => it.push(value.clone()),
                QueueChange::Remove { .. } => drop(it.pop()),
                QueueChange::Clear => drop(it.clear()),
                QueueChange::NotEmpty | QueueChange::Empty => {}
            }),
            ChangeKind::Lease(LeaseChange::Opened { lease, value }) => {
                let open = LeaseCommand::Open { value: value.clone(), time: 0, mark: lease.mark };
                self.edit(name, of, lease.opened_at, |it| drop(lease::apply(it, &open)));
            }
            ChangeKind::Lease(LeaseChange::Ended { lease, .. }) => {
                self.edit(name, of, index, |it| lease::remove(it, *lease))
            }
            ChangeKind::Lock(change) => {
                let holders = self.holders.get_or_insert_with(name.clone(), SortedMap::new);
                match change.clone() {
                    LockChange::Acquired { request, owner, value } => {
                        holders.insert(request, Holder { request, owner, value, granted_at: index })
                    }
                    LockChange::Released { request, .. } => holders.remove(&request),
                };
                self.changed.insert(name.clone());
            }
            ChangeKind::Dropped(_) => self.remove_keys(name, &[]),
            ChangeKind::Emitter(_)
            | ChangeKind::RemoteMap { .. }
            | ChangeKind::RemoteFailed { .. }
            | ChangeKind::Jobs(_)
            | ChangeKind::Schedule(_) => {}
        }
    }

    fn unfollow(&mut self, Follow { name, prefix }: Follow) {
        let all = &mut Arc::make_mut(&mut self.followed).prefixes;
        let mut others = all.remove(&name).unwrap_or_default();
        others.retain(|it| *it != prefix);
        if others.is_empty() {
            return self.remove_keys(&name, &[]);
        }
        all.insert(name.clone(), others.clone());
        self.remove_entries(&name, &|key| !others.iter().any(|it| key.starts_with(it)));
    }

    /// Removes the entries with a prefix. Without one, it removes the collection.
    fn remove_keys(&mut self, name: &Name, prefix: &[u8]) {
        if prefix.is_empty() {
            self.collections.drop_collection(name);
            self.holders.remove(name);
            self.changed.insert(name.clone());
        } else {
            self.remove_entries(name, &|key| key.starts_with(prefix));
        }
    }

    fn remove_entries(&mut self, name: &Name, is_removed: &dyn Fn(&[u8]) -> bool) {
        let Some(map) = self.collections.get(name).filter(|it| it.kind() == CollectionKind::Map)
        else {
            return;
        };
        let removed: Vec<KeyValue> =
            map.entries().filter(|it| is_removed(it.key())).cloned().collect();
        self.edit(name, (CollectionKind::Map, None), Index::ZERO, |map| {
            removed.iter().for_each(|entry| drop(map.remove(entry.key())));
        });
    }

    fn edit(
        &mut self,
        name: &Name,
        (kind, shape): (CollectionKind, Option<&Shape>),
        version: Index,
        edit: impl FnOnce(&mut CollectionMut<'_>),
    ) {
        // The group drops some empty collections without an event.
        let has_other_shape =
            |stored: Option<&Shape>| stored.zip(shape).is_some_and(|(one, other)| one != other);
        if self
            .collections
            .get(name)
            .is_some_and(|it| it.kind() != kind || has_other_shape(it.shape()))
        {
            self.collections.drop_collection(name);
        }
        let context =
            Edit { index: version, time: 0, ended: &SortedSet::new(), changes: &mut Vec::new() };
        let edited = self.collections.edit(name, kind, context, |collection| {
            shape.map(|shape| collection.accepts(shape));
            if kind == CollectionKind::Map && !collection.as_ref().has_index() {
                collection.extend_index(1);
            }
            edit(collection);
        });
        edited.expect("it has this kind");
    }
}

fn requests(held: &Held) -> &[HeldRequest] {
    if let Held::Requests(requests) = held { requests } else { &[] }
}

fn kind_of(held: &Held) -> CollectionKind {
    match held {
        Held::Entries(kind) => *kind,
        Held::Requests(_) => CollectionKind::Lock,
        Held::Claims(..) => CollectionKind::Jobs,
    }
}
