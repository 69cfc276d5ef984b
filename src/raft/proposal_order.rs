//! Restores the order of a node's proposals at the leader, once the network has shown that it breaks it.
//!
//! The group skips a command that overtakes an earlier one of its node, and the node repeats it. If the
//! network often reorders or loses messages, the repetitions overtake each other, too, and each round
//! completes only a few commands. So after the first skipped command of a session, the leader keeps each
//! early proposal until it has appended the lower numbers.
//!
//! No guarantee depends on this. For its node, a kept proposal is one that the network delays or loses,
//! so the node repeats it after an election timeout. The command with the lowest pending number is never
//! kept. Above a limit of bytes, the latest proposals are dropped: to append them would fill the log of a busy
//! leader with commands that are skipped.

use crate::types::{Identity, Sequence, SortedMap};
use crate::wire::Proposal;

/// The proposals of one session that have arrived too early.
#[derive(Debug)]
pub(super) struct EarlyProposals {
    /// The first number that this leader has sorted. A lower one may be a gap from before format version 4.
    first: Sequence,
    /// Each number from `first` up to this one has an entry that is not skipped, or is below the
    /// `answered_below` of such an entry.
    next: Sequence,
    kept: SortedMap<Sequence, Forwarded>,
    bytes: u64,
}

/// A proposal of another node.
#[derive(Debug)]
pub(super) struct Forwarded {
    pub(super) from: Identity,
    pub(super) number: u64,
    pub(super) proposal: Proposal,
}

impl EarlyProposals {
    pub(super) fn new(next: Sequence) -> Self {
        Self { first: next, next, kept: SortedMap::new(), bytes: 0 }
    }

    /// Passes this proposal to `append` if the group will execute it, and then those whose turn has come.
    /// `append` returns false if the leader refuses. A copy of a command in the log is dropped.
    pub(super) fn add(
        &mut self,
        (sequence, answered_below): (Sequence, Sequence),
        forwarded: Forwarded,
        max_bytes: u64,
        append: &mut dyn FnMut(Forwarded) -> bool,
    ) {
        if sequence < self.first {
            append(forwarded);
            return;
        }
        if sequence < self.next {
            return;
        }
        self.bytes += forwarded.size();
        // The node awaits only the reply to its last copy.
        self.bytes -= self.kept.insert(sequence, forwarded).map_or(0, |copy| copy.size());
        // Only an entry with this `answered_below` closes a gap below it. A kept one may have a lower bound.
        let mut turn = if sequence <= answered_below { sequence } else { self.next };
        while self.kept.first().is_some_and(|(first, _)| *first <= turn)
            && let Some((first, forwarded)) = self.kept.pop_first()
        {
            self.bytes -= forwarded.size();
            if first == turn && append(forwarded) {
                turn = Sequence::new(first.get().saturating_add(1));
                self.next = turn;
            }
        }
        while self.bytes > max_bytes
            && let Some((_, dropped)) = self.kept.pop_last()
        {
            self.bytes -= dropped.size();
        }
    }
}

impl Forwarded {
    fn size(&self) -> u64 {
        self.proposal.command.len_u64() + OVERHEAD
    }
}

/// The lowest limit for kept proposals. Without room for a few, a network that reorders messages lets about one
/// command pass per election timeout.
pub(super) const MIN_KEPT_BYTES: u64 = 1024;

/// The bytes that a kept proposal counts besides its command.
const OVERHEAD: u64 = 64;
