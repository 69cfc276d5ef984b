//! Adds up what waits at a leader whenever it refuses a call as *busy*.

use hamok::embedding::{Envelope, Input, Stored};
use hamok::internal::{Entry, SortedMap};
use hamok::operating::Role;

use crate::checkers::steps::{envelopes, replies, stays_leader};
use crate::observation::{NodeState, Step};

/// What has waited at a leader, by the number of its step.
#[derive(Debug, Default)]
pub(crate) struct Queues(SortedMap<u64, Waiting>);

/// Upper bounds for any moment within a step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Waiting {
    /// The size of the entries that are not committed, or not on the leader's disk.
    pub(super) bytes: u64,
    pub(super) reads: u64,
}

impl Queues {
    pub(crate) fn update(&mut self, step: &Step<'_>, node: &NodeState) {
        let Step { before, after, .. } = step;
        let leads = before.role == Role::Leader || after.role == Role::Leader;
        if !leads || !may_refuse(step) {
            return;
        }

        let (old, new) = (&before.load, &after.load);
        let is_overloaded =
            old.log_bytes.max(new.log_bytes) > node.config.max_log_bytes.saturating_mul(3);
        let bytes = match stays_leader(step) && !is_overloaded {
            true => waiting_bytes(step, &node.issued, step.replaced),
            false => None,
        };

        let is_new = |it: &Input| matches!(it, Input::Receive(_) | Input::Request(..));
        // The calls of a node also wait for its first entry, and for the switch of an old group.
        let applies_first = before.applied.get() == 0 && after.applied.get() > 0;
        let ends_wait = applies_first || before.version != after.version;
        let repeats = ends_wait || !stays_leader(step) || !step.inputs.iter().all(is_new);
        let own = u64::from(repeats) * (old.pending_requests + old.pending_remote_requests);
        let reads = old.pending_reads + own + step.inputs.len() as u64;

        self.0.insert(step.moment.step, Waiting { bytes: bytes.unwrap_or(u64::MAX), reads });
    }

    pub(super) fn at(&self, step: u64) -> Option<Waiting> {
        self.0.get(&step).copied()
    }
}

/// Returns whether a reply to a proposal or a read says that the leader is busy.
pub(super) fn is_busy(envelope: &Envelope) -> bool {
    envelope.to_string().ends_with("busy")
}

fn may_refuse(step: &Step<'_>) -> bool {
    let is_refusal =
        |it: &Envelope| matches!(it.kind(), "ProposeReply" | "ReadIndexReply") && is_busy(it);
    let has_counted = step.after.counters.refused_busy > step.before.counters.refused_busy;
    has_counted && replies(step).next().is_some() || envelopes(step).any(is_refusal)
}

/// Adds up the entries that have waited before the step, and the new ones. `None` if a snapshot has replaced one.
fn waiting_bytes(step: &Step<'_>, log: &Stored, replaced: Option<&Stored>) -> Option<u64> {
    let mut bytes = 0;
    let mut index = step.before.committed.min(step.before.durable);
    while index < step.after.last.index {
        index = index.next();
        bytes += size_of_entry(log.entry(index).or_else(|| replaced?.entry(index))?);
    }
    Some(bytes)
}

/// Returns the size of an entry, as the limits count it.
fn size_of_entry(entry: &Entry) -> u64 {
    let mut bytes = ENTRY_BYTES + entry.command().map_or(0, <[u8]>::len) as u64;
    if let Some(configuration) = entry.configuration() {
        for (_, member) in configuration.members() {
            bytes += MEMBER_BYTES + member.metadata.len() as u64;
        }
        bytes += MEMBER_BYTES * configuration.absent().count() as u64;
    }
    bytes
}

/// What each entry counts besides its content.
pub(super) const ENTRY_BYTES: u64 = 64;
const MEMBER_BYTES: u64 = 64;
