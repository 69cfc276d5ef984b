//! Proposed commands: a node appends them if it leads, and forwards them to the leader if not.

use super::proposal_order::{EarlyProposals, Forwarded, MIN_KEPT_BYTES};
use super::roles::{DuplicateFilter, Leader};
use super::state::{Core, Raft, Role};
use crate::interface::DropReason;
use crate::log::Payload;
use crate::types::{EntryId, Identity, Sequence, SessionId};
use crate::wire::{Message, Proposal, ProposeOutcome, ProposeRefusal};

/// What happened to a request that only the leader can handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Forwarding<T> {
    /// This node leads and has accepted the request.
    Accepted(T),
    /// Sent to the leader, whose reply is a [`Notice`](super::Notice).
    Sent,
    NoLeader,
    Refused(ProposeRefusal),
}

pub(super) enum LeaderLocation<'a> {
    Here(&'a mut Leader),
    Remote(Identity),
    Unknown,
}

impl Raft {
    /// Proposes a command. `number` identifies this copy of it and must be unique in this life.
    #[inline(always)]
    pub(crate) fn propose(&mut self, number: u64, proposal: Proposal) -> Forwarding<EntryId> {
        match self.role.locate_leader(&self.core) {
            LeaderLocation::Here(leader) => match leader.append_command(&mut self.core, proposal) {
                Ok(id) => Forwarding::Accepted(id),
                Err(reason) => Forwarding::Refused(reason),
            },
            LeaderLocation::Remote(leader) => {
                if self.core.config.follower_commit {
                    self.core.request_announcements(leader);
                }
                let term = self.core.hard.term;
                self.core.send_in_group(leader, Message::Propose { term, number, proposal });
                Forwarding::Sent
            }
            LeaderLocation::Unknown => Forwarding::NoLeader,
        }
    }

    /// Appends a command of the library itself, and returns whether it was accepted. Only a leader
    /// can.
    ///
    /// The size limit for entries does not apply: the command that ends a queued operation cannot
    /// be shortened.
    pub(crate) fn propose_as_leader(&mut self, proposal: Proposal) -> bool {
        let Role::Leader(leader) = &mut self.role else { return false };
        leader.append_within_limits(&mut self.core, proposal).is_ok()
    }

    /// Lets a leader restore the order of the proposals in a session, after one of them was skipped.
    /// `next` is the number that the session waits for.
    #[cold]
    pub(crate) fn on_command_skipped(&mut self, session: SessionId, next: Sequence) {
        if let Role::Leader(leader) = &mut self.role {
            leader.early_proposals.entry(session).or_insert_with(|| EarlyProposals::new(next));
        }
    }

    #[cold]
    pub(crate) fn on_session_expired(&mut self, session: SessionId) {
        if let Role::Leader(leader) = &mut self.role {
            leader.early_proposals.remove(&session);
        }
    }
}

impl Leader {
    /// Handles a command that another node forwarded.
    ///
    /// A repeated copy, and one that arrives when this node does not lead, gets no reply: a refusal
    /// would be wrong if another copy was appended.
    pub(super) fn on_propose(
        &mut self,
        core: &mut Core,
        from: Identity,
        number: u64,
        proposal: Proposal,
    ) {
        let is_new = self
            .seen_proposals
            .entry(from.peer)
            .or_insert_with(|| DuplicateFilter::new(from.life))
            .insert(from.life, number);
        if !is_new {
            return core.drop_envelope(from, DropReason::Unexpected);
        }
        if let Some(progress) = self.progress.get_mut(&from.peer) {
            progress.last_proposal_at = core.clock.elapsed;
        }
        let forwarded = Forwarded { from, number, proposal };
        if !self.early_proposals.is_empty()
            && let Some((session, sequence, answered_below)) =
                core.policy.order_of(&forwarded.proposal.command)
            && let Some(mut early) = self.early_proposals.remove(&session)
        {
            let limit = core.config.max_inflight_bytes.max(MIN_KEPT_BYTES);
            early.add((sequence, answered_below), forwarded, limit, &mut |it| {
                self.append_forwarded(core, it)
            });
            self.early_proposals.insert(session, early);
        } else {
            self.append_forwarded(core, forwarded);
        }
    }

    /// Appends or refuses a proposal, and replies. Returns whether it was appended.
    #[inline]
    fn append_forwarded(&mut self, core: &mut Core, forwarded: Forwarded) -> bool {
        let Forwarded { from, number, proposal } = forwarded;
        let appended = self.append_command(core, proposal);
        if let Ok(id) = appended
            && let Some(progress) = self.progress.get_mut(&from.peer)
        {
            progress.announcing.last_command = id.index;
        }

        let outcome = appended.map_or_else(ProposeOutcome::Refused, ProposeOutcome::Appended);
        let term = core.hard.term;
        core.send_in_group(from, Message::ProposeReply { term, number, outcome });
        appended.is_ok()
    }

    fn append_command(
        &mut self,
        core: &mut Core,
        proposal: Proposal,
    ) -> Result<EntryId, ProposeRefusal> {
        let (bytes, limit) = (proposal.command.len_u64(), core.config.max_entry_bytes);
        if bytes > limit {
            return Err(ProposeRefusal::TooLarge { bytes, limit });
        }
        self.append_within_limits(core, proposal)
    }

    /// Appends a command unless a leadership transfer is in progress or too much is uncommitted.
    pub(super) fn append_within_limits(
        &mut self,
        core: &mut Core,
        proposal: Proposal,
    ) -> Result<EntryId, ProposeRefusal> {
        if self.is_transferring() {
            return Err(ProposeRefusal::Transferring);
        }
        if core.is_overloaded() {
            return Err(ProposeRefusal::Busy);
        }
        let payload = Payload::Command(proposal.command);
        let needs_time = proposal.needs_time && self.needs_time_entry(core, &payload);
        let time = if needs_time { Payload::Time(0).size() } else { 0 };
        if !self.has_room_for(core, payload.size() + time) {
            return Err(ProposeRefusal::Busy);
        }
        if needs_time {
            self.append_time(core, core.clock.elapsed);
        }
        Ok(self.append_entry(core, payload))
    }

    /// Returns whether an entry of this size may be appended. A larger one than the limit may, if it
    /// is the only one.
    pub(super) fn has_room_for(&self, core: &Core, bytes: u64) -> bool {
        // If the leader's own disk hangs, entries are committed by the other voters. The entries
        // that wait for that disk are limited, too.
        let pending = self.uncommitted_bytes.max(core.outbox.unconfirmed_bytes());
        pending == 0 || pending.saturating_add(bytes) <= core.config.max_uncommitted_bytes
    }
}

impl Role {
    /// Returns where to send a request that only the leader can handle.
    #[inline]
    pub(super) fn locate_leader(&mut self, core: &Core) -> LeaderLocation<'_> {
        if core.is_muted() {
            return LeaderLocation::Unknown;
        }
        match self {
            Self::Leader(leader) => LeaderLocation::Here(leader),
            Self::Follower(follower) => {
                follower.leader.map_or(LeaderLocation::Unknown, LeaderLocation::Remote)
            }
            Self::PreCandidate(_) | Self::Candidate(_) => LeaderLocation::Unknown,
        }
    }
}
