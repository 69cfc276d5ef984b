//! Keeps the calls of this node in their order.
//!
//! The commands in the session of this node get their numbers in the order of the calls. The
//! group skips a number until each lower one has run or never will
//! (`replica/duplicates.rs`). So the order does not depend on anything else in this file, which only
//! keeps useless proposals out of the log:
//!
//! - Once a command is skipped, so are all later ones. They are *held* until the lower numbers have
//!   ended, and are then proposed again. This includes those whose skipped entries are not applied yet.
//!   Otherwise each round would leave a new gap.
//!   The leader then restores the order of this node's proposals (`raft/proposal_order.rs`).
//! - A command that must wait, for example for room in a queue, holds the later ones, too.
//!
//! A linearizable read is answered after all earlier commands have ended or been queued for a store.

use alloc::vec::Vec;

use super::pending::{Proposed, RequestKey};
use super::table::{Order, OwnSession, PendingCalls};
use crate::raft::Raft;
use crate::replica::ReplicatedState;
use crate::types::{EntryId, Sequence};

impl Order {
    #[inline]
    pub(super) fn holds_commands(&self) -> bool {
        self.held_from.is_some() || !self.unnumbered.is_empty()
    }

    fn hold_from(&mut self, sequence: Sequence) {
        self.held_from = Some(self.held_from.map_or(sequence, |from| from.min(sequence)));
    }

    /// Returns whether a command without a number is the next to get one. Otherwise it waits.
    #[cold]
    pub(super) fn take_turn(&mut self, key: RequestKey) -> bool {
        self.unnumbered.insert(key);
        self.unnumbered.first() == Some(&key) && self.unnumbered.remove(&key)
    }
}

impl PendingCalls {
    /// Holds a command whose last proposal the group has skipped. That proposal can no longer run.
    #[cold]
    pub(super) fn on_skipped(&mut self, key: RequestKey, sequence: Sequence, entry: EntryId) {
        let Some(proposals) = self.proposals_mut(key) else { return };
        if proposals.last.take_if(|last| *last == Proposed::Appended(entry)).is_some() {
            self.order.hold_from(sequence);
        }
    }

    /// Records that the numbers just below the first command have ended, perhaps without running.
    #[cold]
    pub(super) fn on_gap(&mut self) {
        let OwnSession::Open { unanswered, .. } = &self.session else { return };
        let Some(&key) = unanswered.first_key().and_then(|first| unanswered.get(&first)) else {
            return;
        };
        if self.proposals_mut(key).is_some_and(|it| matches!(it.last, Some(Proposed::Sent { .. })))
        {
            self.order.behind_gap = Some(key);
        }
    }

    /// Proposes the command behind a gap again, unless its proposal still waits for a slow link.
    ///
    /// The leader may keep its proposal until one arrives whose `answered_below` closes that gap. Without this, each gap
    /// would cost an election timeout.
    pub(super) fn close_gap(&mut self, raft: &Raft) {
        if let Some(key) = self.order.behind_gap.take()
            && !self.waits_for_link(key, raft)
        {
            self.due.push(key);
        }
    }

    /// Forwards a command again after a tick, and holds the later ones.
    #[cold]
    pub(super) fn postpone(&mut self, key: RequestKey, now: u64) {
        self.set_retry(key, Some(now.saturating_add(1)));
        let command = self.pending.get(&key).and_then(|pending| pending.command());
        match command.filter(|it| it.in_own_session).map(|it| it.command_id) {
            Some(Some(id)) => self.order.hold_from(id.sequence.next()),
            Some(None) => drop(self.order.unnumbered.insert(key)),
            None => {}
        }
    }

    /// Forwards the held commands whose turn has come.
    #[cold]
    pub(super) fn forward_held(&mut self, raft: &mut Raft, state: &ReplicatedState, now: u64) {
        while let Some(&first) = self.order.unnumbered.first()
            && !matches!(self.session, OwnSession::Opening { .. })
        {
            self.forward_request(first, raft, state, now);
            if self.order.unnumbered.first() == Some(&first) {
                break;
            }
        }

        while let OwnSession::Open { unanswered, .. } = &self.session
            && let Some(from) = self.order.held_from
            && unanswered.first_key().is_none_or(|first| first >= from)
        {
            self.order.held_from = None;
            let mut held: Vec<_> = unanswered.iter().map(|(number, key)| (*number, *key)).collect();
            held.sort_unstable();

            if self.order.has_expired {
                let portion = state.portion_within_session_lifetime();
                self.order.held_from = held.get(portion).map(|(number, _)| *number);
                self.order.has_expired = self.order.held_from.is_some();
                held.truncate(portion);
            }
            held.into_iter().for_each(|(_, key)| self.forward_request(key, raft, state, now));

            // If a whole portion has failed at once, no later input would release the next one.
            if !self.order.has_expired {
                break;
            }
        }
    }

    /// Returns whether a command before this request has neither ended nor been queued for a store.
    pub(super) fn follows_command(&self, key: RequestKey) -> bool {
        let numbered = match &self.session {
            OwnSession::Open { unanswered, .. } => {
                unanswered.first_key().and_then(|first| unanswered.get(&first))
            }
            OwnSession::Closed | OwnSession::Opening { .. } => None,
        };
        numbered.into_iter().chain(self.order.unnumbered.first()).any(|first| *first < key)
    }
}
