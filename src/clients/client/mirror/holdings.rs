//! What a client owns, and how its lock requests and claims get into the tables.
//!
//! Usually, an update only writes the requests and claims that it has touched. A whole lock, or all claims of a queue,
//! are written anew when their contents are replaced.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::take;

use super::{Claim, Holdings, Mirror, Target};
use crate::clients::client::io::ClientOutput;
use crate::clients::client::lease::Certainty;
use crate::clients::client::outbox::Outbox;
use crate::collections::jobs::details::{store_claim, store_job};
use crate::collections::jobs::held::{self as jobs, HeldClaim};
use crate::collections::lock::state::{self as lock, HeldRequest, Holder};
use crate::commands::{CollectionKind, JobClaim};
use crate::protocol::Held;
use crate::tables::CollectionRef;
use crate::types::{Bytes, Identity, Index, Name, Shape, SortedMap, SortedSet};

/// A lock as far as the client knows it.
struct KnownLock<'a> {
    name: &'a Name,
    me: Identity,
    holders: SortedMap<Index, Holder>,
}

impl Mirror {
    /// Reports the lock requests that are granted, and the claims that show their jobs.
    pub(in crate::clients::client) fn report_grants(&self, outbox: &mut Outbox) {
        for holdings in self.holdings.values() {
            for request in holdings.granted.keys() {
                outbox.outputs.push(ClientOutput::Granted(*request));
            }
        }
        for claim in self.shown.iter() {
            outbox.outputs.push(ClientOutput::Granted(claim.index));
        }
    }

    pub(in crate::clients::client) fn forget_holdings(&mut self) {
        while let Some((name, _)) = self.holdings.first() {
            self.remove_holdings(&name.clone());
        }
    }

    /// Replaces the holdings in a collection. With `ended`, the others than those and those in `held` remain.
    pub(super) fn apply_holdings(
        &mut self,
        name: Name,
        held: Option<Held>,
        ended: Option<Vec<Index>>,
        outbox: &mut Outbox,
    ) {
        let Some(held) = held else { return self.remove_holdings(&name) };
        let kind = kind_of(&held);
        let has_kind = self.holdings.get(&name).is_some_and(|holdings| holdings.kind == kind);
        if ended.is_none() || !has_kind {
            self.remove_holdings(&name);
            self.holdings.insert(name.clone(), Holdings::new(kind));
            *Arc::make_mut(&mut self.followed).owned.entry(kind).or_default() += 1;
        }

        for index in ended.into_iter().flatten() {
            self.remove_holding(&name, index);
        }
        match held {
            Held::Entries(_) => {}
            Held::Requests(requests) => self.add_requests(&name, requests, outbox),
            Held::Claims(shape, claims) => self.add_claims(&name, shape, claims),
        }
    }

    fn add_requests(&mut self, name: &Name, requests: Vec<HeldRequest>, outbox: &mut Outbox) {
        for held in requests {
            let holdings = self.remove_holding(name, held.request);
            if held.granted_at.is_some() {
                outbox.outputs.push(ClientOutput::Granted(held.request));
                holdings.granted.insert(held.request, held);
            } else {
                holdings.waiting.insert(held.request);
            }
        }
    }

    fn add_claims(&mut self, name: &Name, shape: Option<Shape>, claims: Vec<HeldClaim>) {
        let holdings = self.holdings.get_mut(name).expect("the client has holdings there");
        if holdings.shape != shape {
            holdings.shape = shape;
            self.changed.insert(name.clone());
        }

        for HeldClaim { claim, jobs } in claims {
            self.remove_holding(name, claim.0).claims.insert(claim.0, jobs);
        }
    }

    fn remove_holdings(&mut self, name: &Name) {
        self.changed.insert(name.clone());
        let Some(former) = self.holdings.remove(name) else { return };

        let owned = &mut Arc::make_mut(&mut self.followed).owned;
        *owned.get_mut(&former.kind).expect("holdings are counted") -= 1;
        for claim in former.claims.keys() {
            self.touch(name, *claim);
        }
    }

    /// Forgets a request or a claim. Returns the holdings of its collection.
    fn remove_holding(&mut self, name: &Name, index: Index) -> &mut Holdings {
        self.touch(name, index);
        let holdings = self.holdings.get_mut(name).expect("the client has holdings there");
        holdings.granted.remove(&index);
        holdings.waiting.remove(&index);

        // This precedes all writes of the update, since another claim may get the jobs.
        if let Some(jobs) = holdings.claims.remove(&index)
            && !self.changed.contains(name)
        {
            // Details describe the jobs by themselves.
            let jobs = if self.followed.detailed.contains(name) { Vec::new() } else { jobs };
            self.edit(Target { name, kind: CollectionKind::Jobs, shape: None }, index, |queue| {
                store_claim(queue, JobClaim(index), None, Vec::new());
                for job in jobs {
                    store_job(queue, job.id, None);
                }
            });
        }
        self.holdings.get_mut(name).expect("it was just found")
    }

    /// Lets the end of the update write a request or a claim.
    pub(super) fn touch(&mut self, name: &Name, index: Index) {
        self.touched.entry(name.clone()).or_default().insert(index);
    }

    /// Forgets the claims that have ended, and lets those with new jobs wait for their pong.
    pub(super) fn update_served(&mut self, safe_deadline: Option<u64>, certainty: &mut Certainty) {
        for (name, indexes) in self.touched.iter() {
            for &index in indexes.iter() {
                let claim = Claim { queue: name.clone(), index };
                let Some(jobs) = self.holdings.get(name).and_then(|it| it.claims.get(&index))
                else {
                    self.after_pong.remove(&claim);
                    self.shown.remove(&claim);
                    continue;
                };

                let Some(deadline) = jobs.iter().map(|job| job.deadline).min() else { continue };
                if !self.shown.contains(&claim) && !self.after_pong.contains_key(&claim) {
                    let is_safe = safe_deadline.is_some_and(|safe| deadline >= safe);
                    let ping = if is_safe { certainty.renewed } else { certainty.ping_at_once() };
                    self.after_pong.insert(claim, ping);
                }
            }
        }
    }

    /// Shows the jobs whose pong has arrived.
    pub(super) fn show_jobs(&mut self, certainty: &Certainty, outbox: &mut Outbox) {
        let mut ready = Vec::new();
        self.after_pong.retain(|claim, ping| {
            let is_shown = *ping <= certainty.renewed;
            if is_shown {
                ready.push(claim.clone());
            }
            !is_shown
        });

        for claim in ready {
            outbox.outputs.push(ClientOutput::Granted(claim.index));
            self.touch(&claim.queue, claim.index);
            self.shown.insert(claim);
        }
    }

    /// Writes the locks and the claims that an update has changed.
    pub(super) fn write_holdings(&mut self, me: Identity) {
        for (name, indexes) in take(&mut self.touched) {
            if self.changed.contains(&name) {
                continue;
            }

            let kind = self.collections.get(&name).map(CollectionRef::kind);
            let has_claims = self.holdings.get(&name).is_some_and(|it| !it.claims.is_empty());
            if kind == Some(CollectionKind::Jobs) && has_claims {
                self.write_claims(&name, me, &indexes);
            } else if kind != Some(CollectionKind::Lock) || !self.update_lock(&name, me, &indexes) {
                self.changed.insert(name);
            }
        }

        while let Some(name) = self.changed.pop_first() {
            self.write_anew(&name, me);
        }
    }

    /// Replaces a lock, or the client's claims in a job queue.
    fn write_anew(&mut self, name: &Name, me: Identity) {
        let kind = self.collections.get(name).map(CollectionRef::kind);
        if kind == Some(CollectionKind::Jobs) && self.followed.detailed.contains(name) {
            self.remove_own_claims(name);
        } else if matches!(kind, Some(CollectionKind::Lock | CollectionKind::Jobs)) {
            self.collections.drop_collection(name);
        }

        self.write_lock(name, me);
        if let Some(holdings) = self.holdings.get(name) {
            self.write_claims(name, me, &holdings.claims.keys().copied().collect());
        }
    }

    /// Writes the known holders, and then the known requests that wait.
    fn write_lock(&mut self, name: &Name, me: Identity) {
        let known = self.known_lock(name, me);
        let mut waiting = SortedSet::new();
        if let Some(requests) = self.requests.get(name) {
            waiting.extend(requests.keys().copied());
        }
        if let Some(holdings) = self.holdings.get(name) {
            waiting.extend(holdings.waiting.iter().copied());
        }

        let waiting = waiting.into_iter().filter(|request| !known.holders.contains_key(request));
        for request in known.holders.keys().copied().chain(waiting) {
            self.write_request(&known, request);
        }
    }

    /// Writes these requests in their places. Returns false if the lock must be written anew: it is empty, or its
    /// holders are not its first requests.
    fn update_lock(&mut self, name: &Name, me: Identity, requests: &SortedSet<Index>) -> bool {
        let known = self.known_lock(name, me);
        for request in requests.iter() {
            self.write_request(&known, *request);
        }

        let stored = self.collections.get(name).into_iter().flat_map(CollectionRef::entries);
        let stored = stored.filter_map(|entry| lock::request_of(entry.key()));
        let front: Vec<Index> = stored.take(known.holders.len().max(1)).collect();
        let Some(&first) = front.first() else { return false };
        if !front.iter().take(known.holders.len()).eq(known.holders.keys()) {
            return false;
        }

        // Only the permits of the first request count.
        self.write_request(&known, first);
        true
    }

    fn known_lock<'a>(&self, name: &'a Name, me: Identity) -> KnownLock<'a> {
        let mut holders = self.holders.get(name).cloned().unwrap_or_default();
        let granted = self.holdings.get(name).into_iter().flat_map(|it| it.granted.values());
        for HeldRequest { request, value, granted_at } in granted.cloned() {
            let granted_at = granted_at.expect("it is granted");
            holders.insert(request, Holder { request, owner: me, value, granted_at });
        }
        KnownLock { name, me, holders }
    }

    /// Writes a request, or removes it if the client knows it no longer.
    fn write_request(&mut self, known: &KnownLock<'_>, request: Index) {
        let KnownLock { name, me, holders } = known;
        // With the real number of permits, a waiting request would be among the first, and so hold the lock.
        let permits = u32::try_from(holders.len()).unwrap_or(u32::MAX);
        let target = Target { name, kind: CollectionKind::Lock, shape: None };

        if let Some(Holder { owner, value, granted_at, .. }) = holders.get(&request) {
            self.edit(target, *granted_at, |all| {
                lock::append(all, request, *owner, value, permits)
            });
            return;
        }

        let is_own = self.holdings.get(*name).is_some_and(|it| it.waiting.contains(&request));
        let other = self.requests.get(*name).and_then(|owners| owners.get(&request)).copied();
        let owner = if is_own { Some(*me) } else { other };
        self.edit(target, request, |all| match owner {
            Some(owner) => lock::append(all, request, owner, &Bytes::default(), permits),
            None => drop(all.remove(&lock::key(request))),
        });
    }

    /// Writes those of these claims that the client has.
    fn write_claims(&mut self, name: &Name, me: Identity, claims: &SortedSet<Index>) {
        for &index in claims.iter() {
            let Some(holdings) = self.holdings.get(name) else { return };
            let Some(jobs) = holdings.claims.get(&index) else { continue };

            let is_shown = self.shown.contains(&Claim { queue: name.clone(), index });
            let shown = if is_shown { jobs.clone() } else { Vec::new() };
            let shape = holdings.shape.clone();
            let target = Target { name, kind: CollectionKind::Jobs, shape: shape.as_ref() };
            self.edit(target, index, |queue| jobs::store(queue, me, JobClaim(index), &shown));
        }
    }
}

fn kind_of(held: &Held) -> CollectionKind {
    match held {
        Held::Entries(kind) => *kind,
        Held::Requests(_) => CollectionKind::Lock,
        Held::Claims(..) => CollectionKind::Jobs,
    }
}
