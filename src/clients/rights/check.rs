//! Checks a call of a limited client. Every call passes [`Check::method`], and each `match` lists all variants, so
//! a new command does not compile until it has a rule.
//!
//! Each key and each value needs one grant that permits it. The other grants do not matter.

use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::slice::from_ref;

use super::expiry::{expires_like, other_expiry};
use super::grant::{Grant, Right};
use super::objection::Objection::{self, Lacks, NoKeys, OnlyTrusted};
use super::quotas::Quotas;
use crate::collections::jobs::held::owner_of;
use crate::collections::jobs::service_jobs;
use crate::collections::len;
use crate::collections::lock::state as lock;
use crate::commands::CollectionKind::{self, Emitter, Jobs, Lock, Map, Queue, Record, RemoteMap};
use crate::commands::{
    CLIENT_LEASES, CollectionCommand, ConditionKind, Expiry, JobClaim, JobOptions, JobsCommand,
    KeyRange, LockCommand, MapCommand, MapQuery, NamedCondition, PrefixCommand, Pusher, Query,
    QueueCommand, RecordQuery, RemoteQuery, RoomFor, TransactionCommand,
};
use crate::interface::{Publish, RemoteRead};
use crate::node::Serving;
use crate::protocol::Method;
use crate::tables::{CollectionRef, IndexedRange};
use crate::types::{Bytes, Identity, KeyValue, Name, Shape};

pub(crate) type Verdict = Result<(), Objection>;

/// The check of one call.
pub(crate) struct Check<'a> {
    user: &'a [u8],
    grants: &'a [Grant],
    node: &'a Serving<'a>,
    /// The owner of what the client owns, while it has a lease.
    owner: Option<Identity>,
    /// The grants that the commands of the call use.
    pub(super) used: Vec<&'a Grant>,
    /// The shapes that the client has stated.
    pub(super) stated: &'a [(Name, Shape)],
    quotas: Quotas<'a>,
    /// The collection in the part of a transaction that was checked last.
    pub(crate) part: Option<Name>,
    /// How many owned entries the check has read.
    pub(crate) entries: u64,
}

/// What a command stores.
#[derive(Clone, Copy)]
enum Addition<'b> {
    /// A counter has no value.
    Entry { key: &'b [u8], value: Option<&'b [u8]> },
    /// Values, jobs, claims or lock requests, of which `existing` are applied.
    Items { values: &'b [Bytes], new: u64, existing: u64 },
}

impl<'a> Check<'a> {
    pub(super) fn new(
        user: &'a [u8],
        grants: &'a [Grant],
        node: &'a Serving<'a>,
        owner: Option<Identity>,
    ) -> Self {
        Self {
            user,
            grants,
            node,
            owner,
            used: Vec::new(),
            stated: &[],
            quotas: Quotas::default(),
            part: None,
            entries: 0,
        }
    }

    /// Checks a call, and inserts the options that the rights determine.
    pub(crate) fn method(&mut self, method: &mut Method, stated: &'a [(Name, Shape)]) -> Verdict {
        self.stated = stated;
        match method {
            Method::Command(name, command) => self.command(name, command),
            Method::Transaction(transaction) => self.transaction(transaction),
            Method::Read(query) => self.query(query),
            Method::RemoteRead(RemoteRead { map, query, .. }) => match query {
                None | Some(RemoteQuery::Get(_) | RemoteQuery::Len) => {
                    self.reads(map, RemoteMap, &[])
                }
                // The store would have to check the cursor.
                Some(RemoteQuery::Keys { .. } | RemoteQuery::Entries { .. }) => Err(OnlyTrusted),
            },
            Method::Publish(publish) => self.publish(publish),
            Method::Follow { follow, kind, is_wanted: true } => {
                self.reads(&follow.name, *kind, &follow.prefix)
            }
            Method::OpenOwnLease => permitted(
                self.grants.iter().any(|grant| grant.right.owns()),
                Objection::OwnsNothing,
            ),
            Method::Follow { is_wanted: false, .. }
            | Method::Process(_)
            | Method::OpenOwnSession
            | Method::CloseOwnSession => Ok(()),
            Method::Submit(_) | Method::OpenSession => Err(OnlyTrusted),
        }
    }

    /// Returns whether the rights permit everything that the client owns.
    pub(crate) fn permits_holdings(&mut self, owner: Identity) -> bool {
        for (name, collection) in self.node.state.owned_by(owner.into()) {
            // A lease owns itself.
            if *name == CLIENT_LEASES || self.may_own(name, collection.kind(), &[]) {
                continue;
            }
            for entry in collection.owned_by(owner.into()) {
                self.entries += 1;
                if !self.may_own(name, collection.kind(), entry.key()) {
                    return false;
                }
            }
        }
        true
    }

    fn transaction(&mut self, transaction: &mut TransactionCommand) -> Verdict {
        for condition in transaction.conditions.iter() {
            self.part = Some(condition.name.clone());
            self.condition(condition)?;
        }
        for (name, command) in transaction.commands.iter_mut() {
            self.part = Some(name.clone());
            self.command(name, command)?;
        }
        Ok(())
    }

    fn publish(&mut self, publish: &Publish) -> Verdict {
        let grants =
            self.candidates(&publish.emitter, Emitter, &[], |right| *right == Right::Publish);
        permitted(!grants.is_empty(), Lacks("publish"))?;
        permitted(core::str::from_utf8(&publish.event).is_ok(), Objection::WrongKey)?;

        let with_type = grants.iter().find(|grant| (grant.types.is_value)(&publish.payload));
        self.record(with_type.ok_or(Objection::WrongValue)?);
        Ok(())
    }

    fn command(&mut self, name: &Name, command: &mut CollectionCommand) -> Verdict {
        use CollectionCommand as Command;

        match command {
            Command::Map(command) => self.map(name, command, None),
            Command::ExpiringMap { expiry, command } => self.map(name, command, Some(*expiry)),
            Command::Prefix(PrefixCommand::Delete { prefix, .. }) => self.removal(name, prefix),
            Command::Queue(QueueCommand::Push(values)) => self.push(name, Queue, values).map(drop),
            Command::Queue(QueueCommand::Pop(_)) => {
                let grants = self.candidates(name, Queue, &[], |right| *right == Right::Pop);
                self.use_first(&grants, Lacks("pop"))
            }
            Command::Lock { command, .. } => self.lock(name, command),
            Command::Jobs(command) => self.jobs(name, command),
            // A scheduled transaction would run after the rights have ended.
            Command::Schedule(_)
            | Command::Prefix(PrefixCommand::BuildIndex)
            | Command::Queue(QueueCommand::Clear)
            | Command::Record(_)
            | Command::Emitter { .. }
            | Command::RemoteMap(_)
            | Command::Lease(_)
            | Command::Create(_)
            | Command::Import { .. }
            | Command::Drop(_)
            | Command::DropIfEmpty(_)
            | Command::ForgetShape(_)
            | Command::Clear(_) => Err(OnlyTrusted),
        }
    }

    fn map(&mut self, name: &Name, command: &MapCommand, expiry: Option<Expiry>) -> Verdict {
        match command {
            MapCommand::Set(entries) | MapCommand::Insert(entries) => {
                // Without a key, it would still create the map.
                permitted(!entries.is_empty(), NoKeys)?;
                for entry in entries.iter() {
                    self.write(name, entry, expiry)?;
                }
                Ok(())
            }
            MapCommand::UpdateIf { entry, .. } | MapCommand::UpdateIfVersion { entry, .. } => {
                self.write(name, entry, expiry)
            }
            MapCommand::Remove(keys) | MapCommand::Delete(keys) => {
                permitted(!keys.is_empty(), NoKeys)?;
                for key in keys.iter() {
                    self.removal(name, key)?;
                }
                Ok(())
            }
            MapCommand::RemoveIf(entry) => self.removal(name, entry.key()),
            MapCommand::Renew(key) => {
                let grants = self.grants_to_write(name, key, expiry)?;
                self.use_first(&grants, Lacks("write"))
            }
            MapCommand::Add { key, .. } | MapCommand::AddCbor { key, .. } => {
                let is_cbor = matches!(command, MapCommand::AddCbor { .. });
                let grants = self.grants_to_add(name, key, &Right::Add { expiry, is_cbor })?;
                self.add(&grants, Addition::Entry { key, value: None }, Lacks("add")).map(drop)
            }
            MapCommand::Clear => Err(OnlyTrusted),
        }
    }

    fn write(&mut self, name: &Name, entry: &KeyValue, expiry: Option<Expiry>) -> Verdict {
        let grants = self.grants_to_write(name, entry.key(), expiry)?;
        let addition = Addition::Entry { key: entry.key(), value: Some(entry.value()) };
        self.add(&grants, addition, Lacks("write")).map(drop)
    }

    fn removal(&mut self, name: &Name, prefix: &[u8]) -> Verdict {
        let grants = self.candidates(name, Map, prefix, |right| matches!(right, Right::Write(_)));
        self.use_first(&grants, Lacks("write"))
    }

    fn push(
        &mut self,
        name: &Name,
        kind: CollectionKind,
        values: &[Bytes],
    ) -> Result<&'a Grant, Objection> {
        let grants = self.candidates(name, kind, &[], |right| matches!(right, Right::Push(_)));
        let requests = self.collection(name).map_or(0, |queue| queue.job_totals().requests);
        let existing = self.len_of(name).saturating_sub(requests);
        let addition = Addition::Items { values, new: values.len() as u64, existing };
        self.add(&grants, addition, Lacks("push"))
    }

    fn lock(&mut self, name: &Name, command: &mut LockCommand) -> Verdict {
        let mut grants = self.candidates(name, Lock, &[], |right| matches!(right, Right::Lock(_)));
        permitted(!grants.is_empty(), Lacks("lock"))?;

        match command {
            LockCommand::Acquire { value, permits, .. } => {
                // The group refuses a request whose permits differ from those of the existing requests.
                let current = self.collection(name).and_then(lock::permits).map(Right::Lock);
                grants.sort_by_key(|grant| Some(&grant.right) != current.as_ref());

                let existing = self.owned_in(name);
                let addition = Addition::Items { values: from_ref(value), new: 1, existing };
                if let Right::Lock(own) = self.add(&grants, addition, Lacks("lock"))?.right {
                    *permits = own;
                }
                Ok(())
            }
            // The group releases only the requests of their owner.
            LockCommand::Release { .. } => Ok(()),
        }
    }

    fn jobs(&mut self, name: &Name, command: &mut JobsCommand) -> Verdict {
        match command {
            JobsCommand::Push { value, options } => self.push_job(name, value, options),
            JobsCommand::Ask { value, options, .. } => self.push_job(name, value, options),
            JobsCommand::Request { value, options, .. } => self.request(name, value, options),
            // The group removes only the requests of this user.
            JobsCommand::Forget { .. } => {
                self.use_first(&self.grants_to_request(name), Lacks("request"))
            }
            JobsCommand::Claim { limit, .. } => {
                let grants = self.grants_to_work(name);
                let most = grants.iter().map(|grant| grant.at_most).max().ok_or(Lacks("work"))?;
                *limit = most.min(*limit);

                let addition =
                    Addition::Items { values: &[], new: 1, existing: self.owned_in(name) };
                self.add(&grants, addition, Lacks("work")).map(drop)
            }
            JobsCommand::Release(claim) => self.attempt(name, *claim),
            JobsCommand::Complete(receipt)
            | JobsCommand::Retry { receipt, .. }
            | JobsCommand::Decline { receipt, .. }
            | JobsCommand::Extend { receipt, .. } => self.attempt(name, receipt.claim),
            // No right has the type of a result, so other programs might fail to decode it.
            JobsCommand::Answer { .. } => Err(OnlyTrusted),
            JobsCommand::PushAs { .. } | JobsCommand::Remove(_) | JobsCommand::RetryFailed(_) => {
                Err(OnlyTrusted)
            }
        }
    }

    fn push_job(&mut self, name: &Name, value: &Bytes, options: &mut JobOptions) -> Verdict {
        if let Right::Push(Some(own)) = &self.push(name, Jobs, from_ref(value))?.right {
            options.clone_from(own);
        }
        Ok(())
    }

    fn request(&mut self, name: &Name, value: &Bytes, options: &mut JobOptions) -> Verdict {
        let pusher = Pusher::Limited { user: String::from_utf8_lossy(self.user).into() };
        let jobs = self.collection(name).filter(|found| found.kind() == Jobs);
        let existing = jobs.map_or(0, |jobs| service_jobs::count_of(jobs, &pusher));

        let addition = Addition::Items { values: from_ref(value), new: 1, existing };
        let grant = self.add(&self.grants_to_request(name), addition, Lacks("request"))?;
        if let Right::Request(own) = &grant.right {
            options.clone_from(own);
        }
        Ok(())
    }

    /// Receipts can be guessed, and the group does not compare their owner. A claim that has ended never returns.
    fn attempt(&mut self, name: &Name, claim: JobClaim) -> Verdict {
        self.use_first(&self.grants_to_work(name), Lacks("work"))?;

        let owner = self.collection(name).and_then(|jobs| owner_of(jobs, claim));
        let is_applied = claim.0 <= self.node.applied;
        permitted(is_applied && (owner.is_none() || owner == self.owner), Objection::ForeignClaim)
    }

    /// A condition is a read. Only one about a lock or a claim is also permitted by the right to have those.
    fn condition(&self, NamedCondition { name, kind, condition }: &NamedCondition) -> Verdict {
        let reads_or_has = |is_right: fn(&Right) -> bool| {
            let has_right = self.covering(name, *kind, &[]).any(|grant| is_right(&grant.right));
            if has_right { Ok(()) } else { self.reads(name, *kind, &[]) }
        };

        match condition {
            ConditionKind::Contains(entry) | ConditionKind::ContainsEither { entry, .. } => {
                self.reads(name, *kind, entry.key())
            }
            ConditionKind::Lacks(key)
            | ConditionKind::HasKey(key)
            | ConditionKind::Within { key, .. }
            | ConditionKind::WithinCbor { key, .. } => self.reads(name, *kind, key),
            ConditionKind::Exists(_) | ConditionKind::HasContents => self.reads(name, *kind, &[]),
            ConditionKind::Held(_) => reads_or_has(|right| matches!(right, Right::Lock(_))),
            ConditionKind::Claimed(_) => reads_or_has(|right| *right == Right::Work),
        }
    }

    fn query(&self, query: &Query) -> Verdict {
        match query {
            Query::Nothing => Ok(()),
            Query::Usable { name, kind } => permitted(
                self.grants.iter().any(|grant| grant.name == *name && grant.kind == *kind),
                Lacks("read"),
            ),
            Query::Map { name, query: MapQuery::Get(keys) } => {
                permitted(!keys.is_empty(), NoKeys)?;
                for key in keys.iter() {
                    self.reads(name, Map, key)?;
                }
                Ok(())
            }
            Query::Map { name, query: MapQuery::Range(query) } => {
                self.reads(name, Map, query.range.common_prefix())
            }
            // A limited client gets no details.
            Query::Map { query: MapQuery::TimeLeft(_), .. } => Err(OnlyTrusted),
            Query::Map { name, query: MapQuery::Len } => self.reads(name, Map, &[]),
            Query::Record { name, query: RecordQuery::Get(_) } => self.reads(name, Record, &[]),
            Query::Queue { name, .. } => self.reads(name, Queue, &[]),
            Query::Emitter { name, .. } => self.reads(name, Emitter, &[]),
            Query::JobRoom { subject: RoomFor::Result { .. } | RoomFor::LongWait(_), .. } => {
                Err(OnlyTrusted)
            }
            // These reads find only the jobs of this user.
            Query::JobResult { name, .. } | Query::JobRoom { name, .. } => permitted(
                self.covering(name, Jobs, &[])
                    .any(|grant| matches!(grant.right, Right::Push(_) | Right::Request(_))),
                Lacks("push"),
            ),
            // It would renew the lease.
            Query::Lease { .. } => Err(OnlyTrusted),
        }
    }

    fn reads(&self, name: &Name, kind: CollectionKind, prefix: &[u8]) -> Verdict {
        permitted(
            self.grants.iter().any(|grant| grant.kind == kind && grant.reads(name, prefix)),
            Lacks("read"),
        )
    }

    fn may_own(&self, name: &Name, kind: CollectionKind, key: &[u8]) -> bool {
        self.covering(name, kind, key).any(|grant| grant.right.owns())
    }

    fn covering(
        &self,
        name: &Name,
        kind: CollectionKind,
        key: &[u8],
    ) -> impl Iterator<Item = &'a Grant> {
        self.grants.iter().filter(move |grant| grant.covers(name, kind, key))
    }

    /// Returns the grants that cover a key and have a suitable right, beginning with the narrowest.
    fn candidates(
        &self,
        name: &Name,
        kind: CollectionKind,
        key: &[u8],
        is_right: impl Fn(&Right) -> bool,
    ) -> Vec<&'a Grant> {
        let mut grants = Vec::from_iter(self.covering(name, kind, key));
        grants.retain(|grant| is_right(&grant.right));
        if grants.len() > 1 {
            self.rank(name, &mut grants);
        }
        grants
    }

    /// A grant with another shape than the call or the collection would let the call fail, so it comes last.
    fn rank(&self, name: &Name, grants: &mut [&'a Grant]) {
        let stated = self.stated.iter().find(|(other, _)| other == name).map(|(_, shape)| shape);
        let wanted = stated.or_else(|| self.node.state.shape(name));

        grants.sort_by_key(|grant| {
            let shapes = wanted.zip(grant.types.shape.as_ref());
            let has_other_shape = shapes.is_some_and(|(wanted, own)| wanted.fit(own).differs());
            (has_other_shape, Reverse(grant.prefix.len()))
        });
    }

    /// Fails if the rights to write this key only permit another expiry.
    fn grants_to_write(
        &self,
        name: &Name,
        key: &[u8],
        expiry: Option<Expiry>,
    ) -> Result<Vec<&'a Grant>, Objection> {
        let writes =
            |right: &Right| matches!(right, Right::Write(own) if expires_like(expiry, *own));
        let grants = self.candidates(name, Map, key, writes);
        if grants.is_empty() {
            for grant in self.covering(name, Map, key) {
                if let Right::Write(required) = grant.right {
                    return Err(other_expiry(required));
                }
            }
        }
        Ok(grants)
    }

    /// Fails if the rights to add to this key only permit another expiry.
    fn grants_to_add(
        &self,
        name: &Name,
        key: &[u8],
        needed: &Right,
    ) -> Result<Vec<&'a Grant>, Objection> {
        let grants = self.candidates(name, Map, key, |right| right == needed);
        if grants.is_empty() {
            for grant in self.covering(name, Map, key) {
                if let Right::Add { expiry: required, .. } = grant.right {
                    return Err(other_expiry(required));
                }
            }
        }
        Ok(grants)
    }

    fn grants_to_request(&self, name: &Name) -> Vec<&'a Grant> {
        self.candidates(name, Jobs, &[], |right| matches!(right, Right::Request(_)))
    }

    fn grants_to_work(&self, name: &Name) -> Vec<&'a Grant> {
        self.candidates(name, Jobs, &[], |right| *right == Right::Work)
    }

    /// Returns the first of these grants that permits an addition. Without any, it fails with `objection`.
    fn add(
        &mut self,
        grants: &[&'a Grant],
        addition: Addition<'_>,
        mut objection: Objection,
    ) -> Result<&'a Grant, Objection> {
        for &grant in grants {
            match self.check_addition(grant, addition) {
                Ok(new) => {
                    self.quotas.count(grants, grant, new);
                    self.record(grant);
                    return Ok(grant);
                }
                Err(further) => objection = objection.max(further),
            }
        }
        Err(objection)
    }

    /// Checks the types and the quota of one grant. Returns the number of new items.
    fn check_addition(
        &mut self,
        grant: &'a Grant,
        addition: Addition<'_>,
    ) -> Result<u64, Objection> {
        let is_value = &*grant.types.is_value;
        match addition {
            Addition::Items { values, new, existing } => {
                permitted(values.iter().all(|value| is_value(value)), Objection::WrongValue)?;
                self.quotas.check(grant, new, existing)?;
                Ok(new)
            }
            Addition::Entry { key, value } => {
                permitted((grant.types.is_key)(key), Objection::WrongKey)?;
                permitted(value.is_none_or(is_value), Objection::WrongValue)?;

                let map = self.collection(&grant.name);
                if grant.at_most == u64::MAX || map.is_some_and(|map| map.entry(key).is_some()) {
                    return Ok(0);
                }
                let existing = if grant.prefix.is_empty() {
                    self.len_of(&grant.name)
                } else {
                    indexed(map, &KeyRange::with_prefix(&grant.prefix))?.len() as u64
                };
                self.quotas.check(grant, 1, existing)?;
                Ok(1)
            }
        }
    }

    fn use_first(&mut self, grants: &[&'a Grant], objection: Objection) -> Verdict {
        self.record(grants.first().ok_or(objection)?);
        Ok(())
    }

    /// Records that the call uses a grant, so that it states the shape of that grant.
    fn record(&mut self, grant: &'a Grant) {
        if !self.used.iter().any(|used| core::ptr::eq(*used, grant)) {
            self.used.push(grant);
        }
    }

    fn collection(&self, name: &Name) -> Option<CollectionRef<'a>> {
        self.node.state.collection(name.as_str())
    }

    fn len_of(&self, name: &Name) -> u64 {
        self.collection(name).map_or(0, |collection| len(collection, self.node.state.members()))
    }

    /// Returns the number of lock requests or claims that the client has in a collection.
    fn owned_in(&mut self, name: &Name) -> u64 {
        let Some(collection) = self.collection(name) else { return 0 };
        let Some(owner) = self.owner else { return 0 };
        let count = collection.owned_by(owner.into()).count() as u64;
        self.entries += count;
        count
    }
}

/// Returns the entries in a range. Without an index, each call would read the whole map.
pub(crate) fn indexed<'a>(
    map: Option<CollectionRef<'a>>,
    range: &KeyRange,
) -> Result<IndexedRange<'a>, Objection> {
    let map = map.filter(|map| map.has_complete_index()).ok_or(Objection::NoIndex)?;
    Ok(IndexedRange::new(Some(map), range))
}

fn permitted(is_permitted: bool, objection: Objection) -> Verdict {
    if is_permitted { Ok(()) } else { Err(objection) }
}
