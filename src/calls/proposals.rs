//! Keeps track of the proposals of a command, to decide whether it can still be committed.

use super::pending::{Proposals, Proposed, RequestKey};
use super::table::{OwnSession, PendingCalls};
use crate::interface::NotExecuted;
use crate::raft::Raft;
use crate::types::{EntryId, Index};
use crate::wire::{ProposeOutcome, ProposeRefusal};

impl PendingCalls {
    pub(super) fn on_propose_reply(
        &mut self,
        key: RequestKey,
        number: u64,
        outcome: ProposeOutcome,
        raft: &Raft,
        now: u64,
    ) {
        let Some(proposals) = self.proposals_mut(key) else { return };
        if proposals.last.take_if(|last| *last == Proposed::Sent { number }).is_none() {
            return;
        }
        match outcome {
            ProposeOutcome::Appended(id) => self.on_appended(key, id, raft, now),
            ProposeOutcome::Refused(reason) => self.on_refused(key, reason, now),
        }
    }

    /// Handles a proposal that was appended to a leader's log.
    ///
    /// A leader never removes entries, so another proposal to the same one would only add load.
    #[inline(always)]
    pub(super) fn on_appended(&mut self, key: RequestKey, id: EntryId, raft: &Raft, now: u64) {
        self.add_proposal(key, Proposed::Appended(id));
        if id.term == raft.term() {
            self.set_retry(key, None);
        } else {
            self.retry_later(key, now);
        }
    }

    /// Handles a proposal that the leader has refused and will never append.
    pub(super) fn on_refused(&mut self, key: RequestKey, reason: ProposeRefusal, now: u64) {
        let has_other = self.proposals_mut(key).is_none_or(|others| !others.is_empty());
        let reason = match reason {
            ProposeRefusal::Busy => NotExecuted::Busy,
            ProposeRefusal::TooLarge { bytes, limit } => NotExecuted::TooLarge { bytes, limit },
            ProposeRefusal::Transferring => return self.retry_later(key, now),
        };
        if has_other || key == RequestKey::SESSION {
            self.retry_later(key, now);
        } else if reason == NotExecuted::Busy {
            self.on_busy(key, now);
        } else {
            self.finish_refused(key, reason);
        }
    }

    /// Removes the proposals that another entry has replaced, now that `entry` is committed and
    /// applied.
    #[inline]
    pub(super) fn remove_replaced(&mut self, entry: EntryId) {
        self.applied = entry.index;
        while let Some((_, key)) = self.appended.pop_first_if(|(index, _)| *index <= entry.index) {
            self.remove_appended(key, |id| id.index == entry.index && id.term != entry.term);
        }
    }

    /// Removes a proposal up to `index` after a snapshot has shown that it was not executed.
    pub(super) fn remove_appended_up_to(&mut self, key: RequestKey, index: Index) {
        self.remove_appended(key, |id| id.index <= index);
    }

    /// Removes the last proposal of a command if its entry was lost. Another one is then due.
    #[inline(always)]
    fn remove_appended(&mut self, key: RequestKey, is_lost: impl Fn(EntryId) -> bool) {
        let Some(proposals) = self.proposals_mut(key) else { return };
        let is_lost = |last: &mut Proposed| matches!(*last, Proposed::Appended(id) if is_lost(id));
        if proposals.last.take_if(is_lost).is_some() {
            self.due.push(key);
        }
    }

    /// Makes the fate of all proposals unknown, if there are any.
    pub(super) fn lose_track(&mut self, key: RequestKey) {
        if self.proposals_mut(key).is_some_and(|proposals| !proposals.is_empty()) {
            self.forget_proposals(key);
            if let Some(proposals) = self.proposals_mut(key) {
                proposals.has_earlier = true;
            }
            self.due.push(key);
        }
    }

    #[inline(always)]
    pub(super) fn add_proposal(&mut self, key: RequestKey, proposal: Proposed) {
        if matches!(proposal, Proposed::Appended(id) if id.index <= self.applied) {
            // Another entry was applied at this index. Otherwise the command would have been
            // answered.
            self.due.push(key);
            return;
        }
        let Some(proposals) = self.proposals_mut(key) else { return };
        let before = proposals.last.replace(proposal);
        proposals.has_earlier |= before.is_some();
        if before.is_some() {
            self.forget(key, before);
        }
        match proposal {
            Proposed::Appended(id) => {
                self.appended.insert((id.index, key), ());
            }
            Proposed::Sent { number } => {
                self.by_message.insert(number, key);
            }
        }
    }

    pub(super) fn forget_proposals(&mut self, key: RequestKey) {
        let Some(proposals) = self.proposals_mut(key) else { return };
        let last = core::mem::take(proposals).last;
        self.forget(key, last);
        self.set_retry(key, None);
    }

    /// Removes a proposal from the indexes.
    #[inline(always)]
    pub(super) fn forget(&mut self, key: RequestKey, proposal: Option<Proposed>) {
        match proposal {
            Some(Proposed::Appended(id)) => {
                self.appended.remove(&(id.index, key));
            }
            Some(Proposed::Sent { number }) => {
                self.by_message.remove(&number);
            }
            None => {}
        }
    }

    #[inline]
    pub(super) fn proposals_mut(&mut self, key: RequestKey) -> Option<&mut Proposals> {
        if key == RequestKey::SESSION {
            return match &mut self.session {
                OwnSession::Opening { proposals, .. } => Some(proposals),
                OwnSession::Closed | OwnSession::Open { .. } => None,
            };
        }
        let command = self.pending.get_mut(&key)?.command_mut()?;
        Some(&mut command.proposals)
    }
}
