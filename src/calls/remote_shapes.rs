//! Whether a read of an external store may decode what it finds.
//!
//! The group records the shape of a remote map, and the store has the entries. So the store may return entries whose
//! shape this node has not applied yet, or that another group has written.

use super::pending::{PendingRemoteRead, RemoteReadStage, RequestKey};
use super::table::PendingCalls;
use crate::collections::shapes::check_stated;
use crate::commands::{Refusal, RemoteAnswer, RemoteOutcome, RemoteResult};
use crate::interface::Outcome;
use crate::replica::ReplicatedState;
use crate::tables::CollectionRef;
use crate::types::{GroupId, Index};

/// Why a read cannot return the result of its call.
pub(super) enum Doubt {
    /// The read must apply what was committed until now, and then begin again.
    MayLag,
    Refused(Refusal),
}

impl PendingRemoteRead {
    /// Returns why the read cannot use its map.
    pub(super) fn check_shape(&self, map: Option<CollectionRef<'_>>) -> Result<(), Refusal> {
        let Some(stated) = &self.shape else { return Ok(()) };
        let is_recorded = map.is_some_and(|map| map.shape().is_some());
        if self.has_found_entries && stated.is_default() && !is_recorded {
            return Err(Refusal::OtherShape);
        }
        map.map_or(Ok(()), |map| check_stated(map, stated))
    }

    pub(super) fn doubt(
        &self,
        result: &RemoteResult,
        group: Option<GroupId>,
        state: &ReplicatedState,
    ) -> Option<Doubt> {
        let is_default = self.shape.as_ref()?.is_default();
        let (row, outcome) = if let RemoteResult::Read { row, outcome } = result {
            (*row, outcome)
        } else if let RemoteResult::PlainRead(outcome) = result {
            (None, outcome)
        } else {
            return None;
        };

        // The first change may have been applied while the store was called.
        let map = state.collection(self.read.map.as_str());
        if let Err(reason) = self.check_shape(map) {
            return Some(Doubt::Refused(reason));
        }
        if map.is_some_and(|map| map.progress().executed > Index::ZERO) || !has_entries(outcome) {
            return None;
        }

        // Another group has written the entries, or a map that was dropped before the first waiting change.
        let first_queued = state.first_queued_index(&self.read.map);
        let is_foreign = |(owner, last): (GroupId, Index)| {
            group.is_some_and(|group| owner != group)
                || first_queued.is_some_and(|first| last < first)
        };
        if row.is_some_and(is_foreign) {
            return is_default.then_some(Doubt::Refused(Refusal::OtherShape));
        }
        let is_recorded = map.is_some_and(|map| map.shape().is_some());
        let may_lag = !is_recorded && !self.has_found_entries && (is_default || row.is_some());
        may_lag.then_some(Doubt::MayLag)
    }
}

impl PendingCalls {
    pub(super) fn on_doubt(&mut self, key: RequestKey, doubt: Doubt) {
        if let Doubt::Refused(reason) = doubt {
            self.finish(key, Outcome::Refused { index: self.applied, reason });
        } else if let Some(remote) = self.pending.get_mut(&key).and_then(|it| it.remote_read_mut())
        {
            remote.has_found_entries = true;
            remote.stage = RemoteReadStage::ReadIndex { number: None };
            self.due.push(key);
        }
    }
}

fn has_entries(outcome: &RemoteOutcome) -> bool {
    let RemoteOutcome::Done(answer) = outcome else { return false };
    match answer {
        RemoteAnswer::Values(values) => values.iter().any(Option::is_some),
        RemoteAnswer::Keys { keys, .. } => !keys.is_empty(),
        RemoteAnswer::Entries { entries, .. } => !entries.is_empty(),
        RemoteAnswer::Nothing
        | RemoteAnswer::Flags(_)
        | RemoteAnswer::Count(_)
        | RemoteAnswer::TooLarge { .. }
        | RemoteAnswer::Uncertain(_) => false,
    }
}
