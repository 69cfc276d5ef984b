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
    RecordQuery, RemoteQuery,
};
use crate::interface::{Denial, RemoteRead};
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
    /// The rights that the commands of the call use, each with the number of items that they add.
    used: Vec<(&'a Grant, u64)>,
}

impl<'a> Check<'a> {
    pub(super) fn new(grants: &'a [Grant], node: &'a Serving<'a>, owner: Option<Identity>) -> Self {
        Self { grants, node, owner, used: Vec::new() }
    }

    /// Checks a call, and inserts the options that the rights determine.
    pub(crate) fn method(&mut self, method: &mut Method) -> Verdict {
        match method {
            Method::Command(name, command) => self.command(name, command),
            Method::Transaction(transaction) => {
                transaction.conditions.iter().try_for_each(|it| self.condition(it))?;
                transaction.commands.iter_mut().try_for_each(|(name, it)| self.command(name, it))
            }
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
            Method::Publish(it) => {
                let grant = self.grant(&it.emitter, Emitter, &[], |it| *it == Right::Publish)?;
                typed(
                    core::str::from_utf8(&it.event).is_ok() && (grant.types.is_value)(&it.payload),
                )
            }
            Method::Follow { follow, kind, is_wanted: true } => {
                self.reads(&follow.name, *kind, &follow.prefix)
            }
            Method::OpenOwnLease => permitted(self.grants.iter().any(|it| it.right.owns())),
            Method::Follow { is_wanted: false, .. }
            | Method::Process(_)
            | Method::OpenOwnSession
            | Method::CloseOwnSession => Ok(()),
            Method::Submit(_) | Method::OpenSession => Err(Denial::NoRight),
        }
    }

    /// Returns the shapes that the checked commands must state.
    pub(crate) fn shapes(&self) -> impl Iterator<Item = (&Name, Shape)> {
        self.used.iter().filter_map(|(grant, _)| {
            let stored = self.node.state.shape(&grant.name);
            let types = HandleTypes::new(grant.types.shape);
            let shape = match stored {
                Some(stored) => types.unless(stored).unwrap_or_else(|| stored.clone()),
                None => (types.shape)()?,
            };
            Some((&grant.name, shape))
        })
    }

    /// Returns whether the rights permit everything that the client owns.
    pub(crate) fn permits_holdings(&self, owner: Identity) -> bool {
        // A lease owns itself.
        let mut holdings =
            self.node.state.owned_by(owner.into()).filter(|(name, _)| **name != CLIENT_LEASES);
        holdings.all(|(name, found)| {
            found
                .owned_by(owner.into())
                .all(|entry| self.grant(name, found.kind(), entry.key(), Right::owns).is_ok())
        })
    }

    fn command(&mut self, name: &Name, command: &mut CollectionCommand) -> Verdict {
        use CollectionCommand as Command;
        match command {
            Command::Map(command) => self.map(name, command, None),
            Command::ExpiringMap { expiry, command } => self.map(name, command, Some(*expiry)),
            Command::Prefix(PrefixCommand::Delete { prefix, .. }) => self.removal(name, prefix),
            Command::Queue(QueueCommand::Push(values)) => {
                let grant = self.grant(name, Queue, &[], |it| matches!(it, Right::Push(_)))?;
                values.iter().try_for_each(|it| typed((grant.types.is_value)(it)))?;
                self.add(grant, values.len() as u64, self.len_of(name))
            }
            Command::Queue(QueueCommand::Pop(_)) => {
                self.add(self.grant(name, Queue, &[], |it| *it == Right::Pop)?, 0, 0)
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
        let writes = |it: &Right| matches!(it, Right::Write(own) if expires_like(expiry, *own));
        match command {
            // Without a key, it would still create the map.
            MapCommand::Set(entries) | MapCommand::Insert(entries) => {
                permitted(!entries.is_empty())?;
                entries.iter().try_for_each(|entry| self.write(name, entry, writes))
            }
            MapCommand::UpdateIf { entry, .. } | MapCommand::UpdateIfVersion { entry, .. } => {
                self.write(name, entry, writes)
            }
            MapCommand::Remove(keys) | MapCommand::Delete(keys) => {
                permitted(!keys.is_empty())?;
                keys.iter().try_for_each(|key| self.removal(name, key))
            }
            MapCommand::RemoveIf(entry) => self.removal(name, entry.key()),
            MapCommand::Renew(key) => self.add(self.grant(name, Map, key, writes)?, 0, 0),
            MapCommand::Add { key, .. } | MapCommand::AddCbor { key, .. } => {
                let is_cbor = matches!(command, MapCommand::AddCbor { .. });
                let grant =
                    self.grant(name, Map, key, |it| *it == Right::Add { expiry, is_cbor })?;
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
        self.add(self.grant(name, Map, prefix, |it| matches!(it, Right::Write(_)))?, 0, 0)
    }

    fn lock(&mut self, name: &Name, command: &mut LockCommand) -> Verdict {
        let grant = self.grant(name, Lock, &[], |it| matches!(it, Right::Lock(_)))?;
        // The group releases only the requests of their owner.
        let (LockCommand::Acquire { value, permits, .. }, &Right::Lock(own)) =
            (command, &grant.right)
        else {
            return Ok(());
        };
        *permits = own;
        typed((grant.types.is_value)(value))?;
        self.add(grant, 1, self.owned_in(name))
    }

    fn jobs(&mut self, name: &Name, command: &mut JobsCommand) -> Verdict {
        let works = self.grant(name, Jobs, &[], |it| *it == Right::Work);
        match command {
            JobsCommand::Push { value, options } => {
                let grant = self.grant(name, Jobs, &[], |it| matches!(it, Right::Push(_)))?;
                if let Right::Push(Some(own)) = &grant.right {
                    options.clone_from(own);
                }
                typed((grant.types.is_value)(value))?;
                self.add(grant, 1, self.len_of(name))
            }
            JobsCommand::Claim { limit, .. } => {
                *limit = works?.at_most.min(*limit);
                self.add(works?, 1, self.owned_in(name))
            }
            JobsCommand::Release(claim) => self.attempt(works?, *claim),
            JobsCommand::Complete(receipt)
            | JobsCommand::Retry { receipt, .. }
            | JobsCommand::Extend { receipt, .. } => self.attempt(works?, receipt.claim),
            JobsCommand::Remove(_) | JobsCommand::RetryFailed(_) => Err(Denial::NoRight),
        }
    }

    /// Receipts can be guessed, and the group does not compare their owner. A claim that has ended never returns.
    fn attempt(&mut self, grant: &'a Grant, claim: JobClaim) -> Verdict {
        let owner = self.collection(&grant.name).and_then(|jobs| owner_of(jobs, claim));
        permitted(claim.0 <= self.node.applied && (owner.is_none() || owner == self.owner))?;
        self.add(grant, 0, 0)
    }

    fn condition(&self, NamedCondition { name, kind, condition }: &NamedCondition) -> Verdict {
        let (key, right): (&[u8], fn(&Right) -> bool) = match condition {
            ConditionKind::Contains(entry) | ConditionKind::ContainsEither { entry, .. } => {
                (entry.key(), |_| false)
            }
            ConditionKind::Lacks(key)
            | ConditionKind::HasKey(key)
            | ConditionKind::Within { key, .. } => (key, |_| false),
            ConditionKind::Exists(_) | ConditionKind::HasContents => (&[], |_| false),
            ConditionKind::Held(_) => (&[], |it| matches!(it, Right::Lock(_))),
            ConditionKind::Claimed(_) => (&[], |it| *it == Right::Work),
        };
        self.reads(name, *kind, key).or_else(|_| self.grant(name, *kind, key, right).map(drop))
    }

    fn query(&self, query: &Query) -> Verdict {
        match query {
            Query::Nothing => Ok(()),
            Query::Usable { name, kind } => {
                permitted(self.grants.iter().any(|it| it.name == *name && it.kind == *kind))
            }
            Query::Map { name, query: MapQuery::Get(keys) } => {
                permitted(!keys.is_empty())?;
                keys.iter().try_for_each(|key| self.reads(name, Map, key))
            }
            Query::Map { name, query: MapQuery::Range(it) } => {
                self.reads(name, Map, it.range.common_prefix())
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
        permitted(self.grants.iter().any(|it| it.kind == kind && it.reads(name, prefix)))
    }

    fn grant(
        &self,
        name: &Name,
        kind: CollectionKind,
        key: &[u8],
        is_right: impl Fn(&Right) -> bool,
    ) -> Result<&'a Grant, Denial> {
        let covers =
            |it: &&Grant| it.name == *name && it.kind == kind && key.starts_with(&it.prefix);
        self.grants.iter().filter(covers).find(|it| is_right(&it.right)).ok_or(Denial::NoRight)
    }

    fn add_key(&mut self, grant: &'a Grant, key: &[u8]) -> Verdict {
        typed((grant.types.is_key)(key))?;
        let map = self.collection(&grant.name);
        if grant.at_most == u64::MAX || map.is_some_and(|it| it.entry(key).is_some()) {
            return self.add(grant, 0, 0);
        }
        let len = match grant.prefix.is_empty() {
            true => self.len_of(&grant.name),
            false => with_prefix(map, &grant.prefix)?.len() as u64,
        };
        self.add(grant, 1, len)
    }

    /// Counts `new` items of the call against a right, under which `existing` ones are applied.
    fn add(&mut self, grant: &'a Grant, new: u64, existing: u64) -> Verdict {
        let position = self.used.iter().position(|(used, _)| core::ptr::eq(*used, grant));
        let position = position.unwrap_or(self.used.len());
        self.used.extend((position == self.used.len()).then_some((grant, 0)));
        self.used[position].1 += new;
        let has_room = new == 0 || existing + self.used[position].1 <= grant.at_most;
        has_room.then_some(()).ok_or(Denial::Full { limit: grant.at_most })
    }

    fn collection(&self, name: &Name) -> Option<CollectionRef<'a>> {
        self.node.state.collection(name.as_str())
    }

    fn len_of(&self, name: &Name) -> u64 {
        self.collection(name).map_or(0, |it| len(it, self.node.state.members()))
    }

    fn owned_in(&self, name: &Name) -> u64 {
        let found = self.collection(name).zip(self.owner);
        found.map_or(0, |(found, owner)| found.owned_by(owner.into()).count() as u64)
    }
}

/// Returns the entries with a prefix. Without an index, each call would read the whole map.
pub(crate) fn with_prefix<'a>(
    map: Option<CollectionRef<'a>>,
    prefix: &Bytes,
) -> Result<IndexedRange<'a>, Denial> {
    let map = map.filter(|it| it.has_complete_index()).ok_or(Denial::NoIndex)?;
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
    is_permitted.then_some(()).ok_or(Denial::NoRight)
}

fn typed(has_type: bool) -> Verdict {
    has_type.then_some(()).ok_or(Denial::WrongType)
}
