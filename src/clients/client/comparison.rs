//! A command that compares values, which may be stored in an older form (`replica/older_forms.rs`).

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem::take;

use super::mirror::Mirror;
use crate::commands::{CollectionKind, MapQuery, Operation, Query, RecordQuery};
use crate::interface::{ExpectedTypes, Request, RequestKind};
use crate::replica::{Expected, accept_older_form, accept_older_forms};
use crate::types::{Bytes, KeyValue, Name, SortedMap, SortedSet};

#[derive(Debug)]
pub(super) struct Comparison {
    operation: Operation,
    types: ExpectedTypes,
    /// Until they are looked up.
    keys: Vec<ComparedKey>,
    /// By collection and key.
    stored: SortedMap<(Name, Bytes), KeyValue>,
    /// How many of its reads have not ended.
    pub(super) lookups: usize,
}

#[derive(Debug)]
struct ComparedKey {
    name: Name,
    kind: CollectionKind,
    key: Bytes,
    has_one_form: bool,
}

impl Comparison {
    /// Returns `None` if the request compares nothing. It does not change the request.
    pub(super) fn of(request: &mut Request) -> Option<Box<Self>> {
        let RequestKind::Command { operation, .. } = &mut *request.kind else { return None };

        let mut keys = Vec::new();
        replace_expected(operation, &request.types, &mut |expected| {
            keys.push(ComparedKey {
                name: expected.name.clone(),
                kind: expected.kind,
                key: expected.key.into(),
                has_one_form: expected.types.codec.has_one_form,
            });
            None
        });
        if keys.is_empty() {
            return None;
        }

        Some(Box::new(Self {
            operation: operation.clone(),
            types: request.types.clone(),
            keys,
            stored: SortedMap::new(),
            lookups: 0,
        }))
    }

    /// Takes the values that the client follows. Returns the reads for the others, one for each collection.
    pub(super) fn look_up(&mut self, mirror: &Mirror) -> Vec<Query> {
        let mut missing: SortedMap<Name, (CollectionKind, SortedSet<Bytes>)> = SortedMap::new();
        for ComparedKey { name, kind, key, has_one_form } in take(&mut self.keys) {
            if let Some(entry) = mirror.entry(&name, &key) {
                self.add_stored(&name, entry);
            } else if !has_one_form && !mirror.covers(&name, &key) {
                let (_, keys) = missing.entry(name).or_insert_with(|| (kind, SortedSet::new()));
                keys.insert(key);
            }
        }

        let mut queries = Vec::new();
        for (name, (kind, keys)) in missing {
            let keys = keys.into_iter().collect();
            queries.push(if kind == CollectionKind::Record {
                Query::Record { name, query: RecordQuery::Get(keys) }
            } else {
                Query::Map { name, query: MapQuery::Get(keys) }
            });
        }

        self.lookups = queries.len();
        queries
    }

    pub(super) fn add_stored(&mut self, name: &Name, entry: &KeyValue) {
        self.stored.insert((name.clone(), entry.key().into()), entry.clone());
    }

    /// Returns the operation with the stored forms, except for the values that will be written before it runs.
    pub(super) fn resolve(&self, will_be_written: impl Fn(Expected<'_>) -> bool) -> Operation {
        let mut operation = self.operation.clone();
        replace_expected(&mut operation, &self.types, &mut |expected| {
            let stored = self.stored.get(&(expected.name.clone(), expected.key.into()))?;
            (expected.has_other_form_in(stored) && !will_be_written(expected)).then_some(stored)
        });
        operation
    }
}

fn replace_expected<'s>(
    operation: &mut Operation,
    types: &ExpectedTypes,
    find: &mut dyn FnMut(Expected<'_>) -> Option<&'s KeyValue>,
) {
    match types {
        ExpectedTypes::OfHandle(Some(types)) => {
            if let Operation::Collection { name, command } = operation {
                accept_older_form(name, command, *types, find);
            }
        }
        ExpectedTypes::OfCollections(types) => accept_older_forms(operation, types, find),
        ExpectedTypes::OfHandle(None) | ExpectedTypes::Stated(_) => {}
    }
}
