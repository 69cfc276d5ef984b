//! A *conflicting tail* is the end of a log that the current leader's log does not contain.
//!
//! The leader usually replaces it with its first message, so few other inputs meet it.

use hamok::{Envelope, Input, NodeId};

use super::state::World;
use crate::coverage::Mark;

impl World {
    /// Returns the node that [`Fault::ConflictingTail`](crate::Fault::ConflictingTail) affects.
    pub(crate) fn tail_victim(&self) -> Option<NodeId> {
        self.keeps_tail.filter(|_| !self.healed)
    }

    /// Returns whether a message is lost, so that its receiver keeps its tail. A snapshot may replace the tail.
    pub(super) fn protects_tail(&self, envelope: &Envelope) -> bool {
        self.tail_victim() == Some(envelope.to()) && envelope.kind() == "AppendEntries"
    }

    pub(super) fn count_input_at_tail(&mut self, id: NodeId, input: &Input) {
        let mark = if let Input::Receive(_) = input {
            Mark::MessageAtConflictingTail
        } else if let Input::Request(..) = input {
            Mark::RequestAtConflictingTail
        } else {
            return;
        };

        if self.has_conflicting_tail(id) {
            self.observer.count(mark);
        }
    }

    /// Returns false if the leader has compacted the entry that would show the conflict.
    fn has_conflicting_tail(&self, id: NodeId) -> bool {
        let Some(status) = &self.nodes[&id].status else { return false };
        let last = status.last;
        if last.index <= status.committed {
            return false;
        }

        let Some(leader) = self.leader().filter(|leader| leader.term > last.term) else {
            return false;
        };
        let log = &self.nodes[&leader.identity.peer.id].issued;
        last.index > log.start().index
            && log.entry(last.index).is_none_or(|entry| entry.id() != last)
    }
}
