//! Commands on a whole collection of any kind: they create, fill, empty or drop it, or remove its shape.

use alloc::vec::Vec;

use super::apply::Executor;
use super::marks::Mark;
use crate::collections;
use crate::collections::record::shapes::shape_after;
use crate::commands::{Answer, AnswerData, Change, ChangeKind, CollectionKind, Contents, Refusal};
use crate::tables::CollectionRef;
use crate::types::Name;

impl Executor<'_> {
    /// Creates a collection, unless it exists.
    pub(super) fn create(&mut self, name: &Name, contents: &Contents) -> Result<Answer, Refusal> {
        match self.state.collection(name.as_str()).map(CollectionRef::kind) {
            Some(actual) if actual != contents.kind() => Err(Refusal::WrongKind { actual }),
            Some(_) => {
                let fields: Vec<_> = contents.fields().iter().map(|field| (name, field)).collect();
                self.check_shapes(&fields)?;
                Ok(Answer(AnswerData::Flag(false)))
            }
            None => {
                self.fill(name, contents)?;
                Ok(Answer(AnswerData::Flag(true)))
            }
        }
    }

    pub(super) fn fill(&mut self, name: &Name, contents: &Contents) -> Result<(), Refusal> {
        let kind = contents.kind();
        if kind != CollectionKind::Record || !self.state.rules().compares_all_kinds {
            return self.edit(name, kind, |collection| collections::fill(collection, contents));
        }

        // No former field is left, so none of their shapes is.
        let shape = shape_after(None, self.stated_for(name), contents.fields(), self.index);
        self.edit_as(name, kind, None, |record| {
            record.set_shape(shape);
            collections::fill(record, contents);
        })
    }

    /// Returns whether the collection had a shape.
    pub(super) fn forget_shape(
        &mut self,
        name: &Name,
        kind: CollectionKind,
    ) -> Result<Answer, Refusal> {
        let Some(found) = self.state.collection(name.as_str()) else {
            return Ok(Answer(AnswerData::Flag(false)));
        };
        let had_shape = found.shape().is_some();
        self.edit_as(name, kind, None, |collection| collection.set_shape(None))?;

        // Clients get the contents again, without the shape.
        if had_shape {
            self.state.marks.add(self.index, Mark::Replaced(name.clone()));
        }
        Ok(Answer(AnswerData::Flag(had_shape)))
    }

    /// Empties a job queue or a schedule. Their users see the same event as after a drop.
    pub(super) fn clear(&mut self, name: &Name, kind: CollectionKind) -> Result<Answer, Refusal> {
        let can_clear = matches!(kind, CollectionKind::Jobs | CollectionKind::Schedule);
        let Some(found) = self.state.collection(name.as_str()).filter(|_| can_clear) else {
            return Ok(Answer(AnswerData::Count(0)));
        };
        let len = collections::len(found, &self.state.members);
        self.edit(name, kind, |collection| {
            collection.clear();
            collection.report(ChangeKind::Dropped(kind));
            Answer(AnswerData::Count(len))
        })
    }

    pub(super) fn drop_if_empty(
        &mut self,
        name: &Name,
        kind: CollectionKind,
    ) -> Result<Answer, Refusal> {
        // A remote map stores the progress of its external store.
        let is_needed = |found: CollectionRef<'_>| {
            found.len() > 0 || found.has_index() || kind == CollectionKind::RemoteMap
        };
        let found = self.state.collection(name.as_str());
        if found.is_some_and(|found| found.kind() == kind && is_needed(found)) {
            return Ok(Answer(AnswerData::Flag(false)));
        }
        self.drop_collection(name, kind)
    }

    pub(super) fn drop_collection(
        &mut self,
        name: &Name,
        kind: CollectionKind,
    ) -> Result<Answer, Refusal> {
        let Some(found) = self.state.collection(name.as_str()) else {
            return Ok(Answer(AnswerData::Flag(false)));
        };
        if found.kind() != kind {
            return Err(Refusal::WrongKind { actual: found.kind() });
        }
        if kind == CollectionKind::RemoteMap && found.len() > 0 {
            return Err(Refusal::OperationsQueued { operations: found.len() });
        }
        if kind == CollectionKind::Lock {
            return Err(Refusal::LockHeld);
        }
        if kind == CollectionKind::Leases && found.len() > 0 {
            return Err(Refusal::LeasesOpen);
        }
        self.state.collections.drop_collection(name);
        let (index, name, kind) = (self.index, name.clone(), ChangeKind::Dropped(kind));
        self.applied.changes.push(Change { index, name, kind, shape: None });
        Ok(Answer(AnswerData::Flag(true)))
    }
}
