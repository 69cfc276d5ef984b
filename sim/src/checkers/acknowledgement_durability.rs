//! Checks that a node only acknowledges entries that are durable, still in its log, and equal to
//! the leader's.

use hamok::internal::DurabilityClaim;
use hamok::operating::{Index, Role, Term};

use super::committed_log::CommittedLog;
use super::rule::Rule;
use super::steps::claims;
use crate::observation::{Cluster, Invariant, NodeState, Step, Subject};

/// Compares the last acknowledged entry with the disk and the log of the sender, and with the log
/// of the leader if it still leads.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct AcknowledgementDurability {
    committed_log: CommittedLog,
}

impl Rule for AcknowledgementDurability {
    const INVARIANT: Invariant = Invariant::new(
        "AK",
        "a node only acknowledges entries that are durable and match the leader's log",
    );
    const SUBJECTS: &[Subject] = &[Subject::ACKNOWLEDGEMENT, Subject::COMMIT];
    const IS_PER_GROUP: bool = true;

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), String> {
        self.committed_log.update(cluster, step);
        for (envelope, claim) in claims(step) {
            let DurabilityClaim::Matched { term, index } = claim else { continue };
            let sender = cluster.node(step.node);
            let leader = cluster.nodes.get(&envelope.to()).filter(|node| leads(node, term));
            if let Some(text) = contradiction(&self.committed_log, sender, leader, (term, index)) {
                return Err(text);
            }
        }
        Ok(())
    }
}

/// Describes the acknowledgement if something contradicts it.
fn contradiction(
    committed_log: &CommittedLog,
    sender: &NodeState,
    leader: Option<&NodeState>,
    (term, index): (Term, Index),
) -> Option<String> {
    let disk = &sender.confirmed;
    if disk.term() < term {
        let durable = disk.term();
        return Some(format!(
            "acknowledged entry {index} in {term}, but its durable term is {durable}"
        ));
    }
    if index == Index::ZERO {
        return None;
    }
    // After the acknowledgement, the same step may have replaced entries by those of a later leader.
    let is_later = sender.status.as_ref().is_some_and(|status| status.term > term);
    let log = if is_later { disk } else { &sender.issued };
    let Some(entry) = committed_log.entry_at(log, index) else {
        return Some(format!("acknowledged entry {index}, but its log ends with {}", log.last()));
    };
    if entry.term > term {
        return Some(format!("acknowledged entry {entry} to the leader of {term}"));
    }
    if !committed_log.contains(disk, entry) {
        return Some(format!("acknowledged entry {entry}, which was not durable"));
    }
    let is_missing = leader.is_some_and(|leader| !committed_log.contains(&leader.issued, entry));
    is_missing.then(|| format!("acknowledged entry {entry}, which the leader does not have"))
}

fn leads(node: &NodeState, term: Term) -> bool {
    let leads =
        |status: &hamok::operating::Status| status.role == Role::Leader && status.term == term;
    node.up && node.status.as_ref().is_some_and(leads)
}

#[cfg(test)]
mod tests {
    use hamok::NodeId;
    use hamok::embedding::Stored;

    use super::*;
    use crate::checkers::testing::{RecordedStep, Recording, assert_reports};

    /// Returns whether the step acknowledges an entry after the first few.
    fn acknowledges(step: &RecordedStep) -> bool {
        step.envelopes().any(|envelope| {
            matches!(envelope.durability_claim(), Some(DurabilityClaim::Matched { index, .. }) if index.get() > 3)
        })
    }

    /// Returns a correct recording in which the state of one node is changed when a follower
    /// acknowledges.
    fn changed(mut change: impl FnMut(&mut NodeState), of_leader: bool) -> Recording {
        let mut recording = Recording::correct();
        let step = recording.find_step(acknowledges);
        let leader = step.after.leader.expect("followers acknowledge to a leader");
        let node = if of_leader { leader } else { step.node };
        change(step.nodes.get_mut(&node).expect("the node is in the group"));
        recording
    }

    #[test]
    fn an_acknowledgement_before_durability_is_reported() {
        let no_term = changed(|node| node.confirmed = Stored::new(), false);
        assert_reports::<AcknowledgementDurability>(&no_term, "its durable term is t0");
        let whole = Recording::correct();
        let mut disks = whole.steps().map(|step| &step.nodes[&NodeId::new(2)].confirmed);
        let disk = disks.find(|disk| disk.term().get() == 2);
        let disk = disk.expect("n2 reaches term 2 before it has the entries");
        let no_entry = changed(|node| node.confirmed = disk.clone(), false);
        assert_reports::<AcknowledgementDurability>(&no_entry, "which was not durable");
    }

    #[test]
    fn an_acknowledged_entry_missing_in_the_log_is_reported() {
        let recording = changed(|node| node.issued = Stored::new(), false);
        assert_reports::<AcknowledgementDurability>(&recording, "its log ends with 0@0");
    }

    /// In seed 301916, a follower received entries of the next leader in the step in which it
    /// acknowledged those of the old one.
    #[test]
    fn acknowledged_entries_may_be_replaced_in_the_same_step() {
        let replace = |node: &mut NodeState| {
            node.issued = Stored::new();
            node.status.as_mut().expect("the node runs").term = Term::new(9);
        };
        let recording = changed(replace, false);
        assert_eq!(recording.replay(&mut AcknowledgementDurability::default()), Ok(()));
    }

    #[test]
    fn an_acknowledged_entry_missing_on_the_leader_is_reported() {
        let recording = changed(|node| node.issued = Stored::new(), true);
        assert_reports::<AcknowledgementDurability>(&recording, "which the leader does not have");
    }

    #[test]
    fn an_acknowledged_entry_of_a_later_leader_is_reported() {
        let recording = Recording::correct();
        let node = &recording.nodes()[&NodeId::new(1)];
        let last = node.issued.last().index;
        let reason = contradiction(&CommittedLog::default(), node, None, (Term::new(1), last));
        assert!(reason.expect("the entry is newer").contains("to the leader of t1"));
    }
}
