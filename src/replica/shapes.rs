//! Compares the shapes that a command states with those of its collections, and records them.
//!
//! If its node finds that the collections have recorded all of them, a command only names what that node has seen:
//! see [`Recorded`]. `collections/shapes.rs` has the rule for one collection.

use alloc::vec::Vec;

use super::apply::Executor;
use super::older_forms::{Expected, accept_older_form, accept_older_forms};
use super::state::ReplicatedState;
use crate::collections::record::shapes::{MAX_SHAPE_BYTES, StatedField, shape_after};
use crate::collections::shapes::{check_stated, has_data, refusal_of};
use crate::commands::{
    CollectionCommand, CollectionKind, Operation, Query, RecordQuery, Recorded, Refusal,
    RemoteCommand, Statement,
};
use crate::interface::ExpectedTypes;
use crate::tables::CollectionRef;
use crate::types::{Fit, HandleTypes, Index, KeyValue, KnownShapes, Name, Shape, SortedMap};

/// A field of a record whose value a command writes, returns or compares.
pub(super) type UsedField<'a> = (&'a Name, &'a KeyValue);

impl ReplicatedState {
    /// Returns what a command states for the types of its request. It also inserts the stored forms of compared values.
    #[inline]
    pub(crate) fn statement(
        &self,
        operation: &mut Operation,
        types: ExpectedTypes,
        known: &mut KnownShapes,
        may_be_short: bool,
    ) -> Statement {
        let may_be_short = may_be_short && self.rules().compares_all_kinds;
        let (shapes, has_unchecked_part) = match types {
            ExpectedTypes::OfHandle(types) => {
                let Some((types, Operation::Collection { name, command })) =
                    types.zip(Some(&mut *operation))
                else {
                    return Statement::NOTHING;
                };
                accept_older_form(name, command, types, |expected| self.older_form(expected));
                if may_be_short && let Some(recorded) = self.recorded_for(name, command, types) {
                    return Statement::Recorded(recorded);
                }
                let Some(shape) = known.of(types) else { return Statement::NOTHING };
                // A free lock is removed with its shape. The digest 0 suffices to record CBOR again.
                if may_be_short && command.kind() == CollectionKind::Lock && shape.is_cbor() {
                    return Statement::Recorded(Recorded::new(0, types.codec.is_default));
                }
                return Statement::Shapes([(name.clone(), shape)].into());
            }
            ExpectedTypes::Stated(shapes) => (shapes.to_vec(), false),
            ExpectedTypes::OfCollections(types) => {
                let find = &mut |expected: Expected<'_>| self.older_form(expected);
                accept_older_forms(operation, &types, find);
                let is_unchecked = |(_, types): &(Name, HandleTypes)| known.of(*types).is_none();
                let has_unchecked_part = types.handles.iter().any(is_unchecked);
                (types.shapes(known), has_unchecked_part)
            }
        };

        let is_recorded = |(name, stated): &(Name, Shape)| {
            self.shape(name).is_some_and(|recorded| recorded.fit(stated) == Fit::Same)
        };
        if may_be_short
            && !has_unchecked_part
            && !shapes.is_empty()
            && shapes.iter().all(is_recorded)
            && let Some(digest) = self.digest_of_shapes(operation)
        {
            let is_default = shapes.iter().any(|(_, shape)| shape.is_default());
            return Statement::Recorded(Recorded::new(digest, is_default));
        }
        Statement::Shapes(shapes)
    }

    #[inline]
    fn recorded_for(
        &self,
        name: &Name,
        command: &CollectionCommand,
        types: HandleTypes,
    ) -> Option<Recorded> {
        let found = self.collections.get(name).filter(|_| may_be_short(command))?;
        let is_recorded = found.shape()?.fit_of(types.shape)? == Fit::Same;
        let digest = digest_of(found).filter(|_| is_recorded)?;
        Some(Recorded::new(digest, types.codec.is_default))
    }

    /// Returns the digest of the shapes that the collections of an operation have, if it can stand for them.
    #[inline]
    pub(super) fn digest_of_shapes(&self, operation: &Operation) -> Option<u32> {
        if let Operation::Collection { name, command } = operation {
            return digest_of(self.collections.get(name).filter(|_| may_be_short(command))?);
        }
        let Operation::Transaction(transaction) = operation else { return None };
        if !transaction.commands.iter().all(|(_, command)| may_be_short(command)) {
            return None;
        }

        let mut digests =
            transaction.typed_collections().map(|(name, _)| digest_of(self.collections.get(name)?));
        let mut sum = digests.next()??;
        for digest in digests {
            let digest = digest?;
            // If a collection in CBOR were dropped, a mixed digest could not restore its shape.
            if (digest == 0) != (sum == 0) {
                return None;
            }
            sum = if digest == 0 { 0 } else { sum.wrapping_mul(31).wrapping_add(digest) | 2 };
        }
        Some(sum)
    }

    /// Returns whether an operation finds other shapes than those of its digest, rather than none.
    pub(super) fn has_other_shapes(&self, operation: &Operation) -> bool {
        if let Operation::Transaction(transaction) = operation {
            let mut shapes = transaction.typed_collections().map(|(name, _)| self.shape(name));
            let is_in_cbor = |(name, _)| self.shape(name).is_some_and(Shape::is_cbor);
            return transaction.typed_collections().any(is_in_cbor)
                || shapes.all(|it| it.is_some());
        }
        matches!(operation, Operation::Collection { name, .. } if self.shape(name).is_some())
    }

    /// Returns why a read that states this shape cannot use its collection.
    pub(crate) fn check_read(&self, query: &Query, stated: Option<&Shape>) -> Result<(), Refusal> {
        let found = query.collection().and_then(|name| self.collections.get(name));
        let Some((found, stated)) = found.zip(stated) else { return Ok(()) };
        let Query::Record { query: RecordQuery::Get(fields), .. } = query else {
            return check_stated(found, stated);
        };

        let fits = |field: &[u8]| {
            StatedField::find([stated].into_iter(), field).is_none_or(|it| it.fits(found, field))
        };
        if fields.iter().all(|field| fits(field)) { Ok(()) } else { Err(Refusal::OtherShape) }
    }

    /// Returns whether a collection has data, but no recorded codec.
    pub(crate) fn has_unrecorded_data(&self, name: &Name) -> bool {
        self.collections.get(name).is_some_and(|found| found.shape().is_none() && has_data(found))
    }

    pub(crate) fn shape(&self, name: &Name) -> Option<&Shape> {
        self.collections.get(name).and_then(CollectionRef::shape)
    }
}

impl<'a> Executor<'a> {
    /// Returns why the collections do not have what the command states.
    pub(super) fn check_shapes(&self, fields: &[UsedField<'_>]) -> Result<(), Refusal> {
        let has_parts = self.state.rules().compares_all_kinds;
        let mut first_stated = SortedMap::<&Name, &Shape>::new();
        for (name, stated) in self.shapes {
            // An earlier part of the command may determine the shape.
            let first = *first_stated.entry(name).or_insert_with(|| stated);
            let found = self.state.collections.get(name);
            if !has_parts {
                if found.and_then(CollectionRef::shape).unwrap_or(first) != stated {
                    return Err(Refusal::OtherShape);
                }
            } else if found.is_none_or(|found| found.kind() != CollectionKind::Record) {
                refusal_of(first.fit(stated))?;
                found.map_or(Ok(()), |found| check_stated(found, stated))?;
            }
        }

        for (name, field) in fields.iter().filter(|_| has_parts) {
            if let Some(record) = self.state.collections.get(*name)
                && let Some(stated) = StatedField::find(self.stated_for(name), field.key())
                && !stated.fits(record, field.key())
            {
                return Err(Refusal::OtherShape);
            }
        }
        Ok(())
    }

    /// Checks a command on one collection, unless its transaction was checked. Returns the shape to record, if it changes.
    ///
    /// Only a record has `written` and `compared` fields.
    #[inline(never)]
    pub(super) fn shape_to_record(
        &self,
        name: &Name,
        kind: CollectionKind,
        written: &[KeyValue],
        compared: &[KeyValue],
    ) -> Result<Option<Shape>, Refusal> {
        let found = self.state.collections.get(name);
        let Some(first) = self.stated_for(name).next() else { return Ok(None) };
        if found.is_some_and(|found| found.kind() != kind) {
            return Ok(None);
        }

        let recorded = found.and_then(CollectionRef::shape);
        if !self.state.rules().compares_all_kinds {
            return match recorded {
                Some(recorded) if recorded != first => Err(Refusal::OtherShape),
                Some(_) => Ok(None),
                None => Ok(Some(first.clone())),
            };
        }

        if !self.are_shapes_checked {
            let fields: Vec<_> =
                written.iter().chain(compared).map(|field| (name, field)).collect();
            self.check_shapes(&fields)?;
        }
        if kind == CollectionKind::Record {
            return Ok(shape_after(found, self.stated_for(name), written, self.index));
        }

        let mut shape = recorded.cloned().unwrap_or_else(|| first.without_parts());
        for (part, text) in self.stated_for(name).flat_map(Shape::parts) {
            let has_room = shape.as_str().len() + part.len() + text.len() <= MAX_SHAPE_BYTES;
            if has_room && shape.part(part).is_none() {
                shape = shape.with_part(part, Some(text));
            }
        }
        Ok((recorded != Some(&shape)).then_some(shape))
    }

    /// Refuses to adopt entries for a handle without a codec, unless this group has written them.
    pub(super) fn check_adoption(&self, name: &Name) -> Result<(), Refusal> {
        let found = self.state.collections.get(name);
        let has_written = found.is_some_and(|map| map.progress().executed > Index::ZERO);
        let is_other_kind = found.is_some_and(|found| found.kind() != CollectionKind::RemoteMap);
        if !has_written && !is_other_kind && self.stated_for(name).any(Shape::is_default) {
            return Err(Refusal::OtherShape);
        }
        Ok(())
    }

    /// Returns the statement for which a digest of CBOR stands.
    pub(super) fn shapes_in_cbor(operation: &Operation, is_default: bool) -> Vec<(Name, Shape)> {
        let mut kinds = SortedMap::<&Name, CollectionKind>::new();
        if let Operation::Collection { name, command } = operation {
            kinds.insert(name, command.kind());
        } else if let Operation::Transaction(transaction) = operation {
            kinds.extend(transaction.typed_collections());
        }

        let mut shapes = Vec::new();
        for (name, kind) in kinds.iter() {
            let is_map = matches!(kind, CollectionKind::Map | CollectionKind::RemoteMap);
            let shape = Shape::new(if is_map { Shape::CBOR_MAP } else { Shape::CBOR });
            shapes.push(((*name).clone(), if is_default { shape.as_default() } else { shape }));
        }
        shapes
    }

    pub(super) fn stated_for<'b>(
        &self,
        name: &'b Name,
    ) -> impl Iterator<Item = &'a Shape> + Clone + use<'a, 'b> {
        self.shapes.iter().filter(move |(other, _)| other == name).map(|(_, shape)| shape)
    }
}

/// Returns the digest of a collection's shape, unless a command must always state that shape.
#[inline]
pub(super) fn digest_of(found: CollectionRef<'_>) -> Option<u32> {
    let shape = found.shape()?;
    let is_needed = match found.kind() {
        CollectionKind::Record => shape.has_parts(),
        // It may be free when the command runs.
        CollectionKind::Lock => !shape.is_cbor(),
        CollectionKind::Map
        | CollectionKind::Queue
        | CollectionKind::Emitter
        | CollectionKind::RemoteMap
        | CollectionKind::Jobs
        | CollectionKind::Schedule
        | CollectionKind::Leases => false,
    };
    (!is_needed).then(|| shape.digest())
}

/// Returns false if a command stores its statement, has a further rule for it, or removes the recorded shape.
#[inline]
fn may_be_short(command: &CollectionCommand) -> bool {
    !matches!(
        command,
        CollectionCommand::Schedule(_)
            | CollectionCommand::RemoteMap(RemoteCommand::Adopt)
            | CollectionCommand::DropIfEmpty(_)
            | CollectionCommand::Import { .. }
    )
}
