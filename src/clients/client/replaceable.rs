//! Tracks which calls of `set_latest` a later call depends on.

use crate::clients::ids::CallId;
use crate::commands::{
    CollectionCommand, ConditionKind, KeySpan, MapCommand, MapQuery, NamedCondition, PrefixCommand,
    Query,
};
use crate::protocol::{Call, Method};
use crate::types::{Bytes, Name, SortedMap};

/// The pending marked calls whose keys no later call uses, by their maps and keys.
#[derive(Debug, Default)]
pub(super) struct Replaceable(SortedMap<(Name, Bytes), CallId>);

impl Replaceable {
    /// Adds a marked call. Returns the former one for its key.
    pub(super) fn insert(&mut self, call: &Call) -> Option<CallId> {
        let key = key_of_set(call).expect("only the set of one key is marked");
        self.0.insert(key, CallId(call.id))
    }

    /// Removes a call that has ended.
    pub(super) fn forget(&mut self, call: &Call) {
        if !self.0.is_empty()
            && let Some(key) = key_of_set(call)
            && self.0.get(&key) == Some(&CallId(call.id))
        {
            self.0.remove(&key);
        }
    }

    /// Prevents the replacement of the calls whose keys this later call uses.
    pub(super) fn keep_those_used_by(&mut self, call: &Call) {
        let Some(method) = call.method.0.as_ref().filter(|_| !self.0.is_empty()) else { return };
        match method {
            Method::Command(name, command) => self.on_command(name, command),
            Method::Transaction(transaction) => {
                for condition in transaction.conditions.iter() {
                    self.on_condition(condition);
                }
                for (name, command) in transaction.commands.iter() {
                    self.on_command(name, command);
                }
            }
            Method::Read(Query::Map { name, query }) => match query {
                MapQuery::Get(keys) => self.keep_all(name, keys),
                MapQuery::Range(query) => self.keep_span(name, &KeySpan::of_range(&query.range, 0)),
                MapQuery::Len | MapQuery::TimeLeft(_) => self.keep_span(name, &KeySpan::default()),
            },
            Method::Read(Query::Usable { name, .. }) => self.keep_span(name, &KeySpan::default()),
            Method::Follow { follow, .. } => self.keep_span(&follow.name, &follow.keys()),
            // A `sync` lets local reads see any key, and the end of a process removes any key.
            Method::Read(Query::Nothing) | Method::Process(_) => self.0.clear(),
            Method::Read(_)
            | Method::RemoteRead(_)
            | Method::Publish(_)
            | Method::Submit(_)
            | Method::OpenSession
            | Method::OpenOwnSession
            | Method::OpenOwnLease
            | Method::CloseOwnSession => {}
        }
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "any other command uses its whole collection"
    )]
    fn on_command(&mut self, name: &Name, command: &CollectionCommand) {
        match command {
            CollectionCommand::Map(command) | CollectionCommand::ExpiringMap { command, .. } => {
                self.on_map_command(name, command);
            }
            CollectionCommand::Prefix(PrefixCommand::Delete { prefix, .. }) => {
                self.keep_span(name, &KeySpan::of_prefix(prefix));
            }
            // A scheduled transaction and the end of a lease can change other collections.
            CollectionCommand::Schedule(_) | CollectionCommand::Lease(_) => self.0.clear(),
            _ => self.keep_span(name, &KeySpan::default()),
        }
    }

    fn on_map_command(&mut self, name: &Name, command: &MapCommand) {
        match command {
            MapCommand::Set(entries) | MapCommand::Insert(entries) => {
                for entry in entries.iter() {
                    self.keep(name, entry.key());
                }
            }
            MapCommand::Remove(keys) | MapCommand::Delete(keys) => {
                self.keep_all(name, keys);
            }
            MapCommand::UpdateIf { entry, .. }
            | MapCommand::UpdateIfVersion { entry, .. }
            | MapCommand::RemoveIf(entry) => self.keep(name, entry.key()),
            MapCommand::Renew(key)
            | MapCommand::Add { key, .. }
            | MapCommand::AddCbor { key, .. } => self.keep(name, key),
            MapCommand::Clear => self.keep_span(name, &KeySpan::default()),
        }
    }

    fn on_condition(&mut self, NamedCondition { name, condition, .. }: &NamedCondition) {
        match condition {
            ConditionKind::Contains(entry) | ConditionKind::ContainsEither { entry, .. } => {
                self.keep(name, entry.key())
            }
            ConditionKind::Lacks(key)
            | ConditionKind::HasKey(key)
            | ConditionKind::Within { key, .. }
            | ConditionKind::WithinCbor { key, .. } => self.keep(name, key),
            ConditionKind::Exists(_)
            | ConditionKind::HasContents
            | ConditionKind::Held(_)
            | ConditionKind::Claimed(_) => self.keep_span(name, &KeySpan::default()),
        }
    }

    fn keep(&mut self, name: &Name, key: &[u8]) {
        self.0.remove(&(name.clone(), key.into()));
    }

    fn keep_all(&mut self, name: &Name, keys: &[Bytes]) {
        for key in keys {
            self.keep(name, key);
        }
    }

    fn keep_span(&mut self, name: &Name, keys: &KeySpan) {
        self.0.retain(|(map, key), _| map != name || !keys.contains(key));
    }
}

/// Returns the map and the first key of a `set`.
fn key_of_set(call: &Call) -> Option<(Name, Bytes)> {
    let Some(Method::Command(name, command)) = &call.method.0 else { return None };
    let (CollectionCommand::Map(MapCommand::Set(entries))
    | CollectionCommand::ExpiringMap { command: MapCommand::Set(entries), .. }) = command
    else {
        return None;
    };
    Some((name.clone(), entries.first()?.key().into()))
}
