//! A *conflicting tail* is the end of a log that the current leader's log does not contain.
//!
//! The leader usually replaces it with its first message, so few other inputs meet it.

use hamok::NodeId;
use hamok::embedding::Envelope;

use super::state::World;

impl World {
    /// Returns the node that a fault lets keep its tail.
    pub(crate) fn tail_victim(&self) -> Option<NodeId> {
        self.keeps_tail.filter(|_| !self.healed)
    }

    /// Returns whether a message is lost, so that its receiver keeps its tail. A snapshot may replace the tail.
    pub(super) fn protects_tail(&self, envelope: &Envelope) -> bool {
        self.tail_victim() == Some(envelope.to()) && envelope.kind() == "AppendEntries"
    }

    /// Returns whether a part of a snapshot for the node with the tail must still wait.
    pub(super) fn delays_snapshot(&self, envelope: &Envelope) -> bool {
        self.now < self.snapshots_wait_until
            && self.tail_victim() == Some(envelope.to())
            && envelope.kind() == "InstallSnapshot"
    }
}
