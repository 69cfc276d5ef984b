//! Detects a message that is too large for its link: the node sends it again and again.
//!
//! A leader repeats entries and chunks only if the reply to a later heartbeat shows their loss. A
//! follower repeats a command until its leader replies. Neither repeats what waits in a reported
//! backlog. So the repetitions of a large message show a link that carries only smaller ones.

use super::PATIENCE;
use crate::interface::Problem;
use crate::raft::state::{Core, Raft, Role};
use crate::raft::symptoms::{Kind, Part, Repetition};
use crate::types::NodeId;

impl Core {
    #[inline(never)]
    pub(in crate::raft) fn record_large_message(&mut self, to: NodeId, part: Part) {
        let (term, now) = (self.hard.term, self.clock.now);
        let memory = PATIENCE * self.config.election_timeout.get();
        let is_current = |it: &Repetition| it.term == term && now - it.last_at <= memory;
        let known = self.repetitions.get_mut(&to);
        if let Some(known) = known.filter(|it| is_current(it) && it.part.kind == part.kind) {
            let last_key = core::mem::replace(&mut known.last_key, part.key);
            if known.part.key == part.key {
                (known.part, known.copies, known.last_at) = (part, known.copies + 1, now);
                return;
            }
            let is_more_likely = match part.kind {
                // A leader goes back to the first lost message. It repeats the later ones, too,
                // although they may arrive.
                Kind::Entries | Kind::Chunk => part.key <= last_key,
                Kind::Command => part.bytes > known.part.bytes && known.copies < MIN_COPIES,
            };
            if !is_more_likely {
                return;
            }
        }
        self.repetitions.retain(|_, it| is_current(it));
        let (first_at, last_at, last_key) = (now, now, part.key);
        let new = Repetition { part, term, copies: 1, first_at, last_at, last_key };
        self.repetitions.insert(to, new);
    }
}

impl Raft {
    pub(super) fn lost_message(&self) -> Option<Problem> {
        let (core, now) = (&self.core, self.core.clock.now);
        let patience = PATIENCE * core.config.election_timeout.get();
        let (to, Repetition { part, .. }) = core.repetitions.iter().find(|(to, it)| {
            it.copies >= MIN_COPIES
                && it.last_at - it.first_at >= patience
                && now - it.last_at <= patience
                && it.term == core.hard.term
                && self.is_outstanding(**to, it.part)
        })?;
        let settings = match part.kind {
            Kind::Entries => "`max_message_bytes` and `max_entry_bytes`",
            Kind::Chunk => "`snapshot_chunk_bytes` and `max_entry_bytes`",
            Kind::Command => "`max_entry_bytes`",
        };
        Some(Problem::message_too_large(*to, part.bytes, settings))
    }

    /// Whether a node may still lack a part, although it is running and would accept it.
    fn is_outstanding(&self, to: NodeId, part: Part) -> bool {
        match &self.role {
            Role::Follower(follower) => {
                follower.live_leader(&self.core).is_some_and(|leader| leader.peer.id == to)
            }
            Role::Leader(leader) => leader.progress.iter().any(|(peer, progress)| {
                let is_missing = match part.kind {
                    Kind::Entries => progress.match_index().get() <= part.key,
                    Kind::Chunk | Kind::Command => progress.is_sending_snapshot(),
                };
                // A node that lacks the group's version drops entries when its log is full.
                peer.id == to && is_missing && progress.supports(self.configuration().versions())
            }),
            Role::PreCandidate(_) | Role::Candidate(_) => false,
        }
    }
}

/// Random loss rarely hits so many copies. A call with the default timeout is sent that often.
const MIN_COPIES: u64 = 5;
