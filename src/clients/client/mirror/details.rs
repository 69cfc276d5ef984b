//! Stores the details of collections (`protocol/details.rs`).

use alloc::sync::Arc;
use core::mem::take;

use super::{Mirror, Target};
use crate::collections::RemoteMapView;
use crate::collections::emitter::state as emitter;
use crate::collections::jobs::details as jobs;
use crate::collections::lease::state as lease;
use crate::commands::{CollectionKind, EmitterChange, Expiry, SubscriptionChange};
use crate::protocol::{Detail, Moment};
use crate::types::Shape;
use crate::types::{Configuration, Identity, Index, KeyValue, Lease, Name, Owner};

impl Mirror {
    /// Prepares an update. `is_first` is whether it is the first one of its connection.
    pub(in crate::clients::client) fn begin(&mut self, moment: &Moment, is_first: bool) {
        if self.followed.time != moment.time.get() {
            Arc::make_mut(&mut self.followed).time = moment.time.get();
        }

        if let Some(me) = moment.lease.map(Identity::of_client)
            && self.identities.front() != Some(&me)
        {
            self.identities.push_front(me);
            self.identities.truncate(KEPT_IDENTITIES);
        }

        // This gateway may send no details, which would leave the former ones outdated.
        if is_first {
            let followed = Arc::make_mut(&mut self.followed);
            followed.subscribers = Arc::default();
            let detailed = take(&mut followed.detailed);
            for name in detailed.iter() {
                self.discard_details(name);
            }
            self.was_detailed = detailed;
        }
    }

    pub(super) fn apply_detail(&mut self, name: &Name, detail: Detail) {
        let target = |kind| Target { name, kind, shape: None };
        match detail {
            Detail::Continued if !self.was_detailed.contains(name) => {}
            Detail::Begin | Detail::Continued => {
                self.discard_details(name);
                Arc::make_mut(&mut self.followed).detailed.insert(name.clone());
            }
            Detail::Emptied(kind) => self.discard_details_of(name, kind),
            Detail::Job(id, job) => {
                let shape = job.as_ref().and_then(|job| job.shape.clone());
                let target = Target { name, kind: CollectionKind::Jobs, shape: shape.as_ref() };
                self.edit(target, Index::ZERO, |queue| {
                    jobs::store_job(queue, id, job.map(|job| *job))
                });
            }
            // Only its holdings decide whether the client can use its own claims.
            Detail::Claim(_, Some(owner), _) if self.identities.contains(&owner) => {}
            Detail::Claim(claim, owner, jobs) => {
                self.edit(target(CollectionKind::Jobs), claim.0, |queue| {
                    jobs::store_claim(queue, claim, owner, jobs)
                });
            }
            Detail::Request(request, owner) => self.change_requests(name, request, owner),
            Detail::Scheduled { key, exists, shape } => {
                self.change_schedule(name, &key, exists, shape.as_ref())
            }
            Detail::LeaseEnded(ended) => {
                self.edit(target(CollectionKind::Leases), Index::ZERO, |leases| {
                    lease::remove(leases, ended)
                });
            }
            Detail::Subscription(event, subscriber, metadata) => {
                let change = EmitterChange::Subscribed { event, subscriber, metadata };
                self.change_subscriptions(name, change);
            }
            Detail::Progress(executed, queued) => {
                let followed = Arc::make_mut(&mut self.followed);
                followed.remote_maps.insert(name.clone(), RemoteMapView { executed, queued });
            }
            Detail::Expires(key, deadline) => self.set_expiry(name, &key, Expiry::After(deadline)),
            Detail::Owned(key, process) => {
                let owner = process.map_or(Owner::Lease(SOME_LEASE), Owner::from);
                self.set_expiry(name, &key, Expiry::WithOwner(Some(owner)));
            }
        }
    }

    pub(super) fn change_subscriptions(&mut self, name: &Name, change: EmitterChange) {
        if !self.followed.detailed.contains(name) {
            return;
        }

        let (subscriber, change) = match change {
            EmitterChange::Subscribed { event, subscriber, metadata }
            | EmitterChange::MetadataUpdated { event, subscriber, new: metadata, .. } => {
                (subscriber, SubscriptionChange::Subscribe { event, metadata })
            }
            EmitterChange::Unsubscribed { event, subscriber, .. } => {
                (subscriber, SubscriptionChange::Unsubscribe { event })
            }
        };

        // The view of an emitter only shows the subscriptions of members.
        if !self.followed.subscribers.contains(subscriber) {
            let all =
                Configuration::from_voters(self.followed.subscribers.peers().chain([subscriber]));
            Arc::make_mut(&mut self.followed).subscribers = Arc::new(all);
        }
        let target = Target { name, kind: CollectionKind::Emitter, shape: None };
        self.edit(target, Index::ZERO, |all| drop(emitter::apply(all, subscriber, &change)));
    }

    pub(super) fn remove_own_claims(&mut self, name: &Name) {
        let identities = self.identities.clone();
        self.edit(Target { name, kind: CollectionKind::Jobs, shape: None }, Index::ZERO, |queue| {
            for identity in identities {
                while queue.remove_owned(identity.into()).is_some() {}
            }
        });
    }

    pub(super) fn discard_details(&mut self, name: &Name) {
        use CollectionKind::{Emitter, Jobs, Lock, RemoteMap, Schedule};
        for kind in [Emitter, Jobs, Lock, RemoteMap, Schedule] {
            self.discard_details_of(name, kind);
        }
    }

    fn discard_details_of(&mut self, name: &Name, kind: CollectionKind) {
        match kind {
            CollectionKind::Emitter | CollectionKind::Jobs | CollectionKind::Schedule => {
                if self.collections.get(name).is_some_and(|stored| stored.kind() == kind) {
                    self.collections.drop_collection(name);
                }
            }
            CollectionKind::Lock => {
                self.requests.remove(name);
            }
            CollectionKind::RemoteMap => {
                Arc::make_mut(&mut self.followed).remote_maps.remove(name);
            }
            CollectionKind::Map
            | CollectionKind::Queue
            | CollectionKind::Record
            | CollectionKind::Leases => {}
        }
        // What the client owns in it is written again.
        self.changed.insert(name.clone());
    }

    fn change_requests(&mut self, name: &Name, request: Index, owner: Option<Identity>) {
        let requests = self.requests.entry(name.clone()).or_default();
        match owner {
            Some(owner) => requests.insert(request, owner),
            None => requests.remove(&request),
        };
        self.touch(name, request);
    }

    fn change_schedule(&mut self, name: &Name, key: &[u8], exists: bool, shape: Option<&Shape>) {
        let target = Target { name, kind: CollectionKind::Schedule, shape };
        self.edit(target, Index::ZERO, |schedule| {
            if exists {
                schedule.write(KeyValue::new(key, &[]), Expiry::Never);
            } else {
                schedule.remove(key);
            }
        });
    }

    fn set_expiry(&mut self, name: &Name, key: &[u8], expiry: Expiry) {
        let Some(slot) = self.map(name).and_then(|map| map.get(key)) else { return };
        let entry = self.entry(name, key).expect("it has a slot").clone();
        self.edit(Target::map(name), slot.version, |map| drop(map.write(entry, expiry)));
    }
}

/// The group removes the claims of an ended lease long before the client has opened this many further ones.
const KEPT_IDENTITIES: usize = 8;

/// Stands for each lease of a program, since no local read shows which one owns an entry.
const SOME_LEASE: Lease = Lease { opened_at: Index::ZERO, mark: 0 };
