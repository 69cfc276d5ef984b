//! Checks a call of a limited client. Every call passes [`Check::method`], and each `match` lists all variants, so
//! a new command does not compile until it has a rule.

use alloc::vec::Vec;

use super::grant::{Grant, Right};
use crate::collections::jobs::held::owner_of;
use crate::collections::len;
use crate::commands::CollectionKind::{self, Emitter, Jobs, Lock, Map, Queue, Record, RemoteMap};
use crate::commands::{
    CLIENT_LEASES, CollectionCommand, ConditionKind, Expiry, JobClaim, JobsCommand, KeyRange,
    LockCommand, MapCommand, MapQuery, NamedCondition, PrefixCommand, Query, QueueCommand,
    RecordQuery, RemoteQuery, TransactionCommand,
};
use crate::interface::{Denial, Publish, RemoteRead};
use crate::node::Serving;
use crate::protocol::Method;
use crate::tables::{CollectionRef, IndexedRange};
use crate::types::{Bytes, HandleTypes, Identity, KeyValue, Name, Shape};

pub(crate) type Verdict = Result<(), Denial>;

/// The check of one call.
pub(crate) struct Check<'a> {
    grants: &'a [Grant],
    node: &'a Serving<'a>,
    /// The owner of what the client owns, while it has a lease.
    owner: Option<Identity>,
    /// The grants that the commands of the call use.
    used: Vec<Usage<'a>>,
}

struct Usage<'a> {
    grant: &'a Grant,
    /// The number of items that the commands add under it.
    added: u64,
}

impl<'a> Check<'a> {
    pub(super) fn new(grants: &'a [Grant], node: &'a Serving<'a>, owner: Option<Identity>) -> Self {
        Self { grants, node, owner, used: Vec::new() }
    }

    /// Checks a call, and inserts the options that the rights determine.
    pub(crate) fn method(&mut self, method: &mut Method) -> Verdict {
        match method {
            Method::Command(name, command) => self.command(name, command),
            Method::Transaction(transaction) => self.transaction(transaction),
            Method::Read(query) => self.query(query),
            Method::RemoteRead(RemoteRead { map, query, .. }) => match query {
                None | Some(RemoteQuery::Get(_) | RemoteQuery::Len) => {
                    self.reads(map, RemoteMap, &[])
                }
                // The store would have to check the cursor.
                Some(RemoteQuery::Keys { .. } | RemoteQuery::Entries { .. }) => {
                    Err(Denial::NoRight)
                }
            },
            Method::Publish(publish) => self.publish(publish),
            Method::Follow { follow, kind, is_wanted: true } => {
                self.reads(&follow.name, *kind, &follow.prefix)
            }
            Method::OpenOwnLease => permitted(self.grants.iter().any(|grant| grant.right.owns())),
            Method::Follow { is_wanted: false, .. }
            | Method::Process(_)
            | Method::OpenOwnSession
            | Method::CloseOwnSession => Ok(()),
            Method::Submit(_) | Method::OpenSession => Err(Denial::NoRight),
        }
    }

    /// Returns the shapes that the checked commands must state.
    pub(crate) fn shapes(&self) -> Vec<(Name, Shape)> {
        let mut shapes = Vec::new();
        for Usage { grant, .. } in &self.used {
            let types = HandleTypes::new(grant.types.shape);
            let shape = match self.node.state.shape(&grant.name) {
                Some(stored) => Some(types.unless(stored).unwrap_or_else(|| stored.clone())),
                None => (types.shape)(),
            };
            if let Some(shape) = shape {
                shapes.push((grant.name.clone(), shape));
            }
        }
        shapes
    }

    /// Returns whether the rights permit everything that the client owns.
    pub(crate) fn permits_holdings(&self, owner: Identity, entries: &mut u64) -> bool {
        for (name, collection) in self.node.state.owned_by(owner.into()) {
            // A lease owns itself.
            if *name == CLIENT_LEASES {
                continue;
            }
            for entry in collection.owned_by(owner.into()) {
                *entries += 1;
                if self.grant(name, collection.kind(), entry.key(), Right::owns).is_err() {
                    return false;
                }
            }
        }
        true
    }

    fn transaction(&mut self, transaction: &mut TransactionCommand) -> Verdict {
        for condition in transaction.conditions.iter() {
            self.condition(condition)?;
        }
        for (name, command) in transaction.commands.iter_mut() {
            self.command(name, command)?;
        }
        Ok(())
    }

    fn publish(&self, publish: &Publish) -> Verdict {
        let grant = self.grant(&publish.emitter, Emitter, &[], |right| *right == Right::Publish)?;
        typed(core::str::from_utf8(&publish.event).is_ok())?;
        typed((grant.types.is_value)(&publish.payload))
    }

    fn command(&mut self, name: &Name, command: &mut CollectionCommand) -> Verdict {
        use CollectionCommand as Command;

        match command {
            Command::Map(command) => self.map(name, command, None),
            Command::ExpiringMap { expiry, command } => self.map(name, command, Some(*expiry)),
            Command::Prefix(PrefixCommand::Delete { prefix, .. }) => self.removal(name, prefix),
            Command::Queue(QueueCommand::Push(values)) => {
                let grant =
                    self.grant(name, Queue, &[], |right| matches!(right, Right::Push(_)))?;
                for value in values.iter() {
                    typed((grant.types.is_value)(value))?;
                }
                self.add(grant, values.len() as u64, self.len_of(name))
            }
            Command::Queue(QueueCommand::Pop(_)) => {
                let grant = self.grant(name, Queue, &[], |right| *right == Right::Pop)?;
                self.record(grant);
                Ok(())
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
            | Command::Clear(_) => Err(Denial::NoRight),
        }
    }

    fn map(&mut self, name: &Name, command: &MapCommand, expiry: Option<Expiry>) -> Verdict {
        let writes =
            |right: &Right| matches!(right, Right::Write(own) if expires_like(expiry, *own));

        match command {
            MapCommand::Set(entries) | MapCommand::Insert(entries) => {
                // Without a key, it would still create the map.
                permitted(!entries.is_empty())?;
                for entry in entries.iter() {
                    self.write(name, entry, writes)?;
                }
                Ok(())
            }
            MapCommand::UpdateIf { entry, .. } | MapCommand::UpdateIfVersion { entry, .. } => {
                self.write(name, entry, writes)
            }
            MapCommand::Remove(keys) | MapCommand::Delete(keys) => {
                permitted(!keys.is_empty())?;
                for key in keys.iter() {
                    self.removal(name, key)?;
                }
                Ok(())
            }
            MapCommand::RemoveIf(entry) => self.removal(name, entry.key()),
            MapCommand::Renew(key) => {
                let grant = self.grant(name, Map, key, writes)?;
                self.record(grant);
                Ok(())
            }
            MapCommand::Add { key, .. } | MapCommand::AddCbor { key, .. } => {
                let is_cbor = matches!(command, MapCommand::AddCbor { .. });
                let needed = Right::Add { expiry, is_cbor };
                let grant = self.grant(name, Map, key, |right| *right == needed)?;
                self.add_key(grant, key)
            }
            MapCommand::Clear => Err(Denial::NoRight),
        }
    }

    fn write(&mut self, name: &Name, entry: &KeyValue, writes: impl Fn(&Right) -> bool) -> Verdict {
        let grant = self.grant(name, Map, entry.key(), writes)?;
        typed((grant.types.is_value)(entry.value()))?;
        self.add_key(grant, entry.key())
    }

    fn removal(&mut self, name: &Name, prefix: &[u8]) -> Verdict {
        let grant = self.grant(name, Map, prefix, |right| matches!(right, Right::Write(_)))?;
        self.record(grant);
        Ok(())
    }

    fn lock(&mut self, name: &Name, command: &mut LockCommand) -> Verdict {
        let grant = self.grant(name, Lock, &[], |right| matches!(right, Right::Lock(_)))?;
        let Right::Lock(own_permits) = grant.right else { unreachable!("it was selected as such") };

        match command {
            LockCommand::Acquire { value, permits, .. } => {
                *permits = own_permits;
                typed((grant.types.is_value)(value))?;
                self.add(grant, 1, self.owned_in(name))
            }
            // The group releases only the requests of their owner.
            LockCommand::Release { .. } => Ok(()),
        }
    }

    fn jobs(&mut self, name: &Name, command: &mut JobsCommand) -> Verdict {
        match command {
            JobsCommand::Push { value, options } => {
                let grant = self.grant(name, Jobs, &[], |right| matches!(right, Right::Push(_)))?;
                if let Right::Push(Some(own)) = &grant.right {
                    options.clone_from(own);
                }
                typed((grant.types.is_value)(value))?;
                self.add(grant, 1, self.len_of(name))
            }
            JobsCommand::Claim { limit, .. } => {
                let grant = self.grant_to_work(name)?;
                *limit = grant.at_most.min(*limit);
                self.add(grant, 1, self.owned_in(name))
            }
            JobsCommand::Release(claim) => self.attempt(name, *claim),
            JobsCommand::Complete(receipt)
            | JobsCommand::Retry { receipt, .. }
            | JobsCommand::Extend { receipt, .. } => self.attempt(name, receipt.claim),
            JobsCommand::Remove(_) | JobsCommand::RetryFailed(_) => Err(Denial::NoRight),
        }
    }

    /// Receipts can be guessed, and the group does not compare their owner. A claim that has ended never returns.
    fn attempt(&mut self, name: &Name, claim: JobClaim) -> Verdict {
        let grant = self.grant_to_work(name)?;
        let owner = self.collection(name).and_then(|jobs| owner_of(jobs, claim));
        let is_applied = claim.0 <= self.node.applied;
        permitted(is_applied && (owner.is_none() || owner == self.owner))?;

        self.record(grant);
        Ok(())
    }

    /// A condition is a read. Only one about a lock or a claim is also permitted by the right to have those.
    fn condition(&self, NamedCondition { name, kind, condition }: &NamedCondition) -> Verdict {
        let reads_or_has = |is_right: fn(&Right) -> bool| {
            let has_right = self.grant(name, *kind, &[], is_right).is_ok();
            if has_right { Ok(()) } else { self.reads(name, *kind, &[]) }
        };

        match condition {
            ConditionKind::Contains(entry) | ConditionKind::ContainsEither { entry, .. } => {
                self.reads(name, *kind, entry.key())
            }
            ConditionKind::Lacks(key)
            | ConditionKind::HasKey(key)
            | ConditionKind::Within { key, .. } => self.reads(name, *kind, key),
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
            ),
            Query::Map { name, query: MapQuery::Get(keys) } => {
                permitted(!keys.is_empty())?;
                for key in keys.iter() {
                    self.reads(name, Map, key)?;
                }
                Ok(())
            }
            Query::Map { name, query: MapQuery::Range(query) } => {
                self.reads(name, Map, query.range.common_prefix())
            }
            Query::Map { name, query: MapQuery::Len } => self.reads(name, Map, &[]),
            Query::Record { name, query: RecordQuery::Get(_) } => self.reads(name, Record, &[]),
            Query::Queue { name, .. } => self.reads(name, Queue, &[]),
            Query::Emitter { name, .. } => self.reads(name, Emitter, &[]),
            // It would renew the lease.
            Query::Lease { .. } => Err(Denial::NoRight),
        }
    }

    fn reads(&self, name: &Name, kind: CollectionKind, prefix: &[u8]) -> Verdict {
        permitted(self.grants.iter().any(|grant| grant.kind == kind && grant.reads(name, prefix)))
    }

    /// Returns the first grant that covers a key and has a suitable right.
    fn grant(
        &self,
        name: &Name,
        kind: CollectionKind,
        key: &[u8],
        is_right: impl Fn(&Right) -> bool,
    ) -> Result<&'a Grant, Denial> {
        self.grants
            .iter()
            .find(|grant| grant.covers(name, kind, key) && is_right(&grant.right))
            .ok_or(Denial::NoRight)
    }

    fn grant_to_work(&self, name: &Name) -> Result<&'a Grant, Denial> {
        self.grant(name, Jobs, &[], |right| *right == Right::Work)
    }

    /// Checks the type of a key that the call writes, and counts the key if it is new.
    fn add_key(&mut self, grant: &'a Grant, key: &[u8]) -> Verdict {
        typed((grant.types.is_key)(key))?;

        let map = self.collection(&grant.name);
        let is_unlimited = grant.at_most == u64::MAX;
        if is_unlimited || map.is_some_and(|map| map.entry(key).is_some()) {
            self.record(grant);
            return Ok(());
        }

        let existing = if grant.prefix.is_empty() {
            self.len_of(&grant.name)
        } else {
            with_prefix(map, &grant.prefix)?.len() as u64
        };
        self.add(grant, 1, existing)
    }

    /// Counts `new` items of the call against a grant, under which `existing` ones are applied.
    fn add(&mut self, grant: &'a Grant, new: u64, existing: u64) -> Verdict {
        let usage = self.record(grant);
        usage.added += new;

        if new > 0 && existing + usage.added > grant.at_most {
            return Err(Denial::Full { limit: grant.at_most });
        }
        Ok(())
    }

    /// Records that the call uses a grant, so that it states the shape of that grant.
    fn record(&mut self, grant: &'a Grant) -> &mut Usage<'a> {
        if let Some(position) = self.used.iter().position(|usage| core::ptr::eq(usage.grant, grant))
        {
            return &mut self.used[position];
        }
        self.used.push(Usage { grant, added: 0 });
        self.used.last_mut().expect("it was just added")
    }

    fn collection(&self, name: &Name) -> Option<CollectionRef<'a>> {
        self.node.state.collection(name.as_str())
    }

    fn len_of(&self, name: &Name) -> u64 {
        self.collection(name).map_or(0, |collection| len(collection, self.node.state.members()))
    }

    /// Returns the number of lock requests or claims that the client has in a collection.
    fn owned_in(&self, name: &Name) -> u64 {
        let Some(collection) = self.collection(name) else { return 0 };
        let Some(owner) = self.owner else { return 0 };
        collection.owned_by(owner.into()).count() as u64
    }
}

/// Returns the entries with a prefix. Without an index, each call would read the whole map.
pub(crate) fn with_prefix<'a>(
    map: Option<CollectionRef<'a>>,
    prefix: &Bytes,
) -> Result<IndexedRange<'a>, Denial> {
    let map = map.filter(|map| map.has_complete_index()).ok_or(Denial::NoIndex)?;
    Ok(IndexedRange::new(Some(map), &KeyRange::with_prefix(prefix)))
}

/// Returns whether the entries of a command end no later than those of the handle in the right.
fn expires_like(command: Option<Expiry>, right: Option<Expiry>) -> bool {
    match (command, right) {
        (Some(Expiry::After(ticks)), Some(Expiry::After(most))) => ticks <= most,
        // Otherwise a client could name the lease of another one.
        (Some(Expiry::WithOwner(Some(_))), _) | (_, Some(_)) => command == right,
        (_, None) => true,
    }
}

fn permitted(is_permitted: bool) -> Verdict {
    if is_permitted { Ok(()) } else { Err(Denial::NoRight) }
}

fn typed(has_type: bool) -> Verdict {
    if has_type { Ok(()) } else { Err(Denial::WrongType) }
}
