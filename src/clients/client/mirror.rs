//! The data that a client follows, and what it owns. Both are stored in the tables of a member, so that the same
//! views read them.
//!
//! Maps, records, queues and leases are changed in place. A lock is written anew from its known requests and from
//! the holdings of the client, and so are the client's claims in a job queue.

mod details;
mod follows;

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::io::ClientOutput;
use super::lease::Certainty;
use super::outbox::Outbox;
use crate::clients::ids::PingId;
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
use crate::tables::{CollectionMut, CollectionRef, Collections, Directory, Edit};
use crate::types::{Bytes, Identity, Index, KeyValue, Name, Shape, SortedMap, SortedSet};

#[derive(Debug)]
pub(super) struct Mirror {
    collections: Collections,
    followed: Arc<Followed>,
    /// The follows whose contents it has, numbered in the order in which they began.
    follows: SortedMap<Follow, u64>,
    last_follow: u64,
    /// Of the followed locks, by their requests.
    holders: SortedMap<Name, SortedMap<Index, Holder>>,
    /// Of the locks with details: the owners of all requests.
    requests: SortedMap<Name, SortedMap<Index, Identity>>,
    /// During the first update of a connection: the collections that had details on the last one.
    was_detailed: SortedSet<Name>,
    /// Those of the latest leases of this client.
    identities: VecDeque<Identity>,
    holdings: SortedMap<Name, Held>,
    /// The claims whose jobs the program sees.
    shown: SortedSet<Claim>,
    /// The other claims that have jobs. Without the wait for this pong, a delayed update would start an attempt that
    /// has expired.
    after_pong: SortedMap<Claim, PingId>,
    /// The locks and job queues that must be written anew.
    changed: SortedSet<Name>,
    loading: Option<Loading>,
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
            holders: SortedMap::new(),
            requests: SortedMap::new(),
            was_detailed: SortedSet::new(),
            identities: VecDeque::new(),
            holdings: SortedMap::new(),
            shown: SortedSet::new(),
            after_pong: SortedMap::new(),
            changed: SortedSet::new(),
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

    /// Reports the lock requests that are granted, and the claims that show their jobs.
    pub(super) fn report_grants(&self, outbox: &mut Outbox) {
        for held in self.holdings.values() {
            report_granted_requests(held, outbox);
        }
        for claim in self.shown.iter() {
            outbox.outputs.push(ClientOutput::Granted(claim.index));
        }
    }

    pub(super) fn forget_holdings(&mut self) {
        while let Some((name, _)) = self.holdings.first() {
            self.set_holdings(name.clone(), None);
        }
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
            ToClient::Contents(follow, shape) => {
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
            ToClient::Holdings(name, held) => {
                if let Some(held) = &held {
                    report_granted_requests(held, outbox);
                }
                self.set_holdings(name, held);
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

        self.after_pong.retain(|claim, ping| {
            let is_shown = *ping <= certainty.renewed;
            if is_shown {
                self.shown.insert(claim.clone());
                self.changed.insert(claim.queue.clone());
                outbox.outputs.push(ClientOutput::Granted(claim.index));
            }
            !is_shown
        });

        let me = Identity::of_client(lease.unwrap_or(Index::ZERO));
        while let Some(name) = self.changed.pop_first() {
            self.write_anew(&name, me);
        }

        let mut budget = u64::MAX;
        self.collections.free_discarded(&mut budget);
    }

    /// Forgets the claims that have ended, and lets those with new jobs wait for their pong.
    fn update_served(&mut self, safe_deadline: Option<u64>, certainty: &mut Certainty) {
        for name in self.changed.iter() {
            let claims = self.holdings.get(name).map_or(&[][..], claims);
            let held: SortedSet<Index> = claims.iter().map(|held| held.claim.0).collect();
            let has_ended = |claim: &Claim| claim.queue == *name && !held.contains(&claim.index);

            self.after_pong.retain(|claim, _| !has_ended(claim));
            let first = Claim { queue: name.clone(), index: Index::ZERO };
            let shown = self.shown.iter_from(&first).take_while(|claim| claim.queue == *name);
            let ended: Vec<Claim> = shown.filter(|claim| has_ended(claim)).cloned().collect();
            for claim in ended {
                self.shown.remove(&claim);
            }

            for HeldClaim { claim, jobs } in claims {
                let Some(deadline) = jobs.iter().map(|job| job.deadline).min() else { continue };
                let key = Claim { queue: name.clone(), index: claim.0 };
                if !self.shown.contains(&key) && !self.after_pong.contains_key(&key) {
                    let is_safe = safe_deadline.is_some_and(|safe| deadline >= safe);
                    let ping = if is_safe { certainty.renewed } else { certainty.ping_at_once() };
                    self.after_pong.insert(key, ping);
                }
            }
        }
    }

    /// Replaces the holdings in a collection.
    fn set_holdings(&mut self, name: Name, held: Option<Held>) {
        let owned = &mut Arc::make_mut(&mut self.followed).owned;
        if let Some(former) = self.holdings.remove(&name) {
            *owned.get_mut(&kind_of(&former)).expect("holdings are counted") -= 1;
        }
        if let Some(held) = held {
            *owned.get_or_insert_with(kind_of(&held), || 0) += 1;
            self.holdings.insert(name.clone(), held);
        }
        self.changed.insert(name);
    }

    /// Gives an entry a new version. Its lifetime is a detail.
    fn renew(&mut self, name: &Name, key: &[u8], version: Index) {
        let Some(entry) = self.map(name).and_then(|map| map.entry(key)).cloned() else { return };
        self.edit(Target::map(name), version, |map| {
            map.write(entry, Expiry::Never);
        });
    }

    /// Replaces a lock or a job queue.
    fn write_anew(&mut self, name: &Name, me: Identity) {
        let kind = self.collections.get(name).map(CollectionRef::kind);
        if kind == Some(CollectionKind::Jobs) && self.followed.detailed.contains(name) {
            self.remove_own_claims(name);
        } else if matches!(kind, Some(CollectionKind::Lock | CollectionKind::Jobs)) {
            self.collections.drop_collection(name);
        }

        let held = self.holdings.get(name).cloned();
        self.write_lock(name, me, held.as_ref().map_or(&[], requests));
        if let Some(Held::Claims(shape, claims)) = &held {
            self.write_claims(name, me, shape.as_ref(), claims);
        }
    }

    /// Writes the known holders, and then the known requests that wait.
    fn write_lock(&mut self, name: &Name, me: Identity, own: &[HeldRequest]) {
        let mut holders = self.holders.get(name).cloned().unwrap_or_default();
        let mut waiting = self.requests.get(name).cloned().unwrap_or_default();
        for HeldRequest { request, value, granted_at } in own.iter().cloned() {
            waiting.insert(request, me);
            if let Some(granted_at) = granted_at {
                holders.insert(request, Holder { request, owner: me, value, granted_at });
            }
        }
        waiting.retain(|request, _| !holders.contains_key(request));

        // With the real number of permits, a waiting request would be among the first, and so hold the lock.
        let permits = u32::try_from(holders.len()).unwrap_or(u32::MAX);
        let target = Target { name, kind: CollectionKind::Lock, shape: None };
        let no_value = Bytes::default();
        let mut append = |request, owner, value, version| {
            self.edit(target, version, |requests| {
                lock::append(requests, request, owner, value, permits)
            });
        };

        for holder in holders.values() {
            append(holder.request, holder.owner, &holder.value, holder.granted_at);
        }
        for (request, owner) in waiting {
            append(request, owner, &no_value, request);
        }
    }

    fn write_claims(
        &mut self,
        name: &Name,
        me: Identity,
        shape: Option<&Shape>,
        claims: &[HeldClaim],
    ) {
        let target = Target { name, kind: CollectionKind::Jobs, shape };
        for HeldClaim { claim, jobs } in claims {
            let is_shown = self.shown.contains(&Claim { queue: name.clone(), index: claim.0 });
            let shown = if is_shown { &jobs[..] } else { &[] };
            self.edit(target, claim.0, |queue| jobs::store(queue, me, *claim, shown));
        }
    }

    fn change(&mut self, change: &Change) {
        let name = &change.name;
        let index = change.index;
        let target = Target { name, kind: change.kind(), shape: change.shape.as_ref() };

        match &change.kind {
            ChangeKind::Map(change) | ChangeKind::Record(change) => {
                self.edit(target, index, |entries| change_entries(entries, change));
            }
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
            ChangeKind::Lock(change) => self.change_holders(name, change.clone(), index),
            ChangeKind::Dropped(_) => self.remove_collection(name),
            ChangeKind::Emitter(change) => self.change_subscriptions(name, (**change).clone()),
            ChangeKind::RemoteMap { .. }
            | ChangeKind::RemoteFailed { .. }
            | ChangeKind::Jobs(_)
            | ChangeKind::Schedule(_) => {}
        }
    }

    fn change_holders(&mut self, name: &Name, change: LockChange, index: Index) {
        let holders = self.holders.get_or_insert_with(name.clone(), SortedMap::new);
        match change {
            LockChange::Acquired { request, owner, value } => {
                holders.insert(request, Holder { request, owner, value, granted_at: index });
            }
            LockChange::Released { request, .. } => {
                holders.remove(&request);
            }
        }
        self.changed.insert(name.clone());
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
            if let Some(shape) = target.shape {
                // A collection without a shape stores this one.
                collection.accepts(shape);
            }
            if target.kind == CollectionKind::Map && !collection.as_ref().has_index() {
                collection.extend_index(1);
            }
            edit(collection);
        });
        edited.expect("it has this kind");
    }
}

impl<'a> Target<'a> {
    fn map(name: &'a Name) -> Self {
        Self { name, kind: CollectionKind::Map, shape: None }
    }

    fn differs_from(self, stored: CollectionRef<'_>) -> bool {
        let has_other_shape = match (stored.shape(), self.shape) {
            (Some(stored), Some(own)) => stored != own,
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

fn report_granted_requests(held: &Held, outbox: &mut Outbox) {
    for request in requests(held) {
        if request.granted_at.is_some() {
            outbox.outputs.push(ClientOutput::Granted(request.request));
        }
    }
}

fn requests(held: &Held) -> &[HeldRequest] {
    if let Held::Requests(requests) = held { requests } else { &[] }
}

fn claims(held: &Held) -> &[HeldClaim] {
    if let Held::Claims(_, claims) = held { claims } else { &[] }
}

fn kind_of(held: &Held) -> CollectionKind {
    match held {
        Held::Entries(kind) => *kind,
        Held::Requests(_) => CollectionKind::Lock,
        Held::Claims(..) => CollectionKind::Jobs,
    }
}
