//! Checks that a leader sends no snapshot to a follower that is only slightly behind.
//!
//! After a snapshot, a node keeps [`trailing_log_bytes`](hamok::Config::trailing_log_bytes) of the
//! entries that the snapshot covers. A follower that lacks no more than these gets the entries, with
//! few exceptions.

use hamok::NodeId;
use hamok::embedding::{Envelope, Identity, Peer};
use hamok::internal::LogPart;
use hamok::operating::{EntryId, Index};

use super::rule::Rule;
use super::steps::envelopes;
use super::waste::Waste;
use crate::observation::{Cluster, Invariant, Step, Subject, newly_committed};
use crate::setup::FastMap;

/// Measures the entries that the receivers of snapshots lack.
#[derive(Debug, Default)]
pub(super) struct NeedlessSnapshots {
    /// The bytes of all committed entries up to each of them.
    bytes: Vec<u64>,
    /// By node: the entry before the first one that it has had in memory in this process run. A
    /// snapshot from disk or from a leader comes without the entries that it covers.
    starts: FastMap<NodeId, Index>,
    /// By leader and by process run of the follower: the last snapshot that was sent.
    sent: FastMap<(NodeId, Identity), EntryId>,
    /// The number of the latest step.
    now: u64,
    /// The commit index of each node from each of these steps on.
    committed: FastMap<NodeId, Vec<(u64, Index)>>,
    /// By leader and follower: the latest step of the follower from which a reply about its log has
    /// arrived. An earlier incarnation of a node can be a member at the same time.
    seen: FastMap<(NodeId, Peer), u64>,
    waste: Waste,
}

impl NeedlessSnapshots {
    fn update(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) {
        for entry in newly_committed(cluster, step, self.bytes.len() as u64) {
            let members = if entry.configuration().is_some() { LONGEST_CONFIGURATION } else { 0 };
            let content = entry.command().map_or(members, |command| command.len() as u64);
            let before = self.bytes.last().copied().unwrap_or(0);
            self.bytes.push(before + content + OVERHEAD);
        }
        self.now = step.moment.step;
        if step.after.committed != step.before.committed {
            self.record_committed(step.node, step.moment.step, step.after.committed);
        }
        for (envelope, sent) in step.received_with_origin() {
            if is_log_reply(envelope)
                && let Some(sent) = sent
            {
                let seen = self.seen.entry((step.node, envelope.from().peer)).or_default();
                *seen = sent.max(*seen);
            }
        }
        if step.after.counters.snapshots_installed > step.before.counters.snapshots_installed {
            self.starts.insert(step.node, step.after.compacted.index);
        }
    }

    fn record_committed(&mut self, node: NodeId, step: u64, committed: Index) {
        self.committed.entry(node).or_default().push((step, committed));
    }

    /// Returns the commit index of `peer` before the step in which it sent the latest reply about its
    /// log that `node` has received. The step may have received more entries after the reply.
    fn known_committed(&self, node: NodeId, peer: Peer) -> Index {
        let seen = self.seen.get(&(node, peer)).copied().unwrap_or(0);
        let history = self.committed.get(&peer.id).map_or(&[][..], Vec::as_slice);
        let count = history.partition_point(|(step, _)| *step < seen);
        count.checked_sub(1).map_or(Index::ZERO, |last| history[last].1)
    }

    /// Returns the size of the committed entries after `from` up to `to`.
    fn between(&self, from: Index, to: Index) -> Option<u64> {
        let until = |index: Index| match usize::try_from(index.get()).ok()?.checked_sub(1) {
            None => Some(0),
            Some(place) => self.bytes.get(place).copied(),
        };
        until(to)?.checked_sub(until(from)?)
    }
}

impl Rule for NeedlessSnapshots {
    const INVARIANT: Invariant =
        Invariant::new("TX", "a follower that is slightly behind gets entries, not a snapshot");
    const SUBJECTS: &[Subject] = &[Subject::EVERYTHING];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.update(cluster, step);
        for envelope in envelopes(step) {
            let (leader, follower) = (step.node, envelope.to());
            let (Some(LogPart::SnapshotChunk { last, .. }), Some(receiver)) =
                (envelope.log_part(), envelope.receiver())
            else {
                continue;
            };
            if self.sent.insert((leader, receiver), last) == Some(last) {
                continue;
            }
            let committed = self.known_committed(leader, receiver.peer);
            let config = &cluster.node(leader).config;
            let kept = config.trailing_log_bytes.min(config.max_log_bytes);
            let had_all = self.starts.get(&leader).is_some_and(|start| *start <= committed);
            let missing = self.between(committed, last.index);
            let missing = missing.filter(|bytes| had_all && *bytes <= kept);
            if let (true, Some(missing)) = (self.waste.exceeds(missing.is_some()), missing) {
                return Err(format!(
                    "{leader} sends {follower} the snapshot up to {last}, although it only lacks \
                     the {missing} bytes of entries after {committed}; {kept} bytes are kept"
                ));
            }
        }
        Ok(())
    }

    fn on_start(&mut self, cluster: &Cluster<'_>, node: NodeId) -> Result<(), String> {
        let Some(status) = &cluster.node(node).status else { return Ok(()) };
        self.starts.insert(node, status.compacted.index);
        self.sent.retain(|(leader, _), _| *leader != node);
        self.record_committed(node, self.now + 1, status.committed);
        Ok(())
    }
}

/// Returns whether a message shows how far the log of a follower matches.
fn is_log_reply(envelope: &Envelope) -> bool {
    matches!(envelope.kind(), "AppendEntriesReply" | "HeartbeatReply" | "InstallSnapshotReply")
}

/// What an entry counts in addition to its command.
const OVERHEAD: u64 = 64;
/// More than any configuration in a run counts.
const LONGEST_CONFIGURATION: u64 = 4_096;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::{Recording, assert_violation};

    #[test]
    fn a_snapshot_instead_of_a_few_entries_is_reported() {
        let recording = Recording::of_snapshots().with_change(|step| {
            let sends = step.sends("InstallSnapshot");
            step.node_state().config.trailing_log_bytes = 1_000_000;
            sends
        });
        let mut strict = NeedlessSnapshots { waste: Waste::none(), ..NeedlessSnapshots::default() };
        assert_violation(recording.replay(&mut strict), "it only lacks the");
    }
}
