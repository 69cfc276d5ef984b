//! The operations of remote maps that the leader has reported as stalled.
//!
//! Only an operation that has stalled alone can be given up. So `give_up` harms no healthy map, and if all members call it for one
//! problem, only one operation ends.

use super::snapshot_items::Stall;
use super::state::ReplicatedState;
use crate::commands::{CollectionKind, Refusal, StallStage, StoreError};
use crate::interface::Problem;
use crate::types::{Digest, Index, Name};

impl ReplicatedState {
    /// Records a stall, unless the operation has completed meanwhile.
    #[cold]
    pub(super) fn on_stall_reported(
        &mut self,
        operation: Index,
        error: &StoreError,
        stage: StallStage,
    ) {
        let first = self.queued.map_of(operation).and_then(|map| self.first_queued_index(map));
        if first == Some(operation) {
            let stage = self.stalls.get(&operation).map_or(stage, |known| known.stage.max(stage));
            self.stalls.insert(operation, Stall { error: error.clone(), stage });
        }
    }

    /// Gives up the stalled operation of a map. Returns whether it has one.
    #[cold]
    pub(super) fn give_up(&mut self, map: &Name) -> Result<bool, Refusal> {
        if let Some(found) = self.collection(map.as_str())
            && found.kind() != CollectionKind::RemoteMap
        {
            return Err(Refusal::WrongKind { actual: found.kind() });
        }

        let first = self.first_queued_index(map);
        let stall = first.and_then(|first| self.stalls.get_mut(&first));
        let Some(stall) = stall.filter(|stall| stall.stage >= StallStage::Alone) else {
            return Ok(false);
        };
        stall.stage = StallStage::GivenUp;
        Ok(true)
    }

    pub(crate) fn is_given_up(&self, operation: Index) -> bool {
        self.stalls.get(&operation).is_some_and(|stall| stall.stage == StallStage::GivenUp)
    }

    /// Returns the problem of the oldest stalled operation.
    pub(crate) fn stall_problem(&self) -> Option<Problem> {
        let (operation, stall) = self.stalls.iter().next()?;
        Some(Problem::stalled_change(
            self.queued.map_of(*operation)?,
            *operation,
            &stall.error,
            stall.stage,
        ))
    }

    /// Leaves out the errors, which decide nothing.
    pub(super) fn add_stalls(&self, mut digest: Digest) -> Digest {
        for (operation, stall) in self.stalls.iter() {
            digest = digest.number(operation.get()).number(stall.stage as u64);
        }
        digest
    }
}
