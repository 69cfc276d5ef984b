//! Informs the group whether the store of this node executes batches.
//!
//! The replicated state lists the members whose stores do, so a new leader also knows it of a member that is down. A
//! node compares that list with its own setting whenever it sees a queued operation. So a group without remote maps
//! gets no such entry, and a wrong entry, such as a late one from before a restart, is corrected.
//!
//! Safety does not depend on the list. A store without batches can refuse the row of one, but never executes an
//! operation twice: the row names the last operation of the batch.

use crate::commands::Command;
use crate::config::Config;
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::wire::Proposal;

#[derive(Debug)]
pub(crate) struct StoreAnnouncer {
    executes_batches: bool,
    /// The time after which a proposal counts as lost.
    patience: u64,
    /// The earliest time of the next proposal.
    next_at: u64,
}

impl StoreAnnouncer {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            executes_batches: config.store_executes_batches,
            patience: config.election_timeout.get(),
            next_at: 0,
        }
    }

    /// Returns the proposal that corrects the list, if one is due.
    pub(crate) fn announcement(
        &mut self,
        raft: &Raft,
        state: &ReplicatedState,
        now: u64,
    ) -> Option<Proposal> {
        let member = raft.identity().peer;
        let is_listed_rightly = state.executes_batches(member) == self.executes_batches;
        if is_listed_rightly || now < self.next_at {
            return None;
        }
        if !state.accepts_calls() || !raft.is_member() {
            return None;
        }

        self.next_at = now.saturating_add(self.patience);
        let command = Command::AnnounceStore { member, executes_batches: self.executes_batches };
        Some(Proposal { needs_time: false, command: command.encode(raft.version()) })
    }
}
