//! Checks that no leader sends a batch to the store while it knows of a member whose store is older.

use hamok::NodeId;
use hamok::embedding::Output;
use hamok::stores::RemoteAction;

use crate::observation::{Cluster, Invariant, Step, Violation};
use crate::setup::Plan;

const BATCHES: Invariant =
    Invariant::new("RM", "a map uses batches only while the stores of all members execute them");

pub(super) fn check_batches(
    plan: &Plan,
    cluster: &Cluster<'_>,
    step: &Step<'_>,
) -> Result<(), Violation> {
    if !step.outputs.iter().any(is_batch) || !plan.checks("RM") {
        return Ok(());
    }

    // Otherwise the leader may not have learned of the change yet.
    let is_always_older =
        |member: &NodeId| !(0..2).any(|start| plan.options.has_batches(*member, start));
    let older = if cluster.node(step.node).config.store_executes_batches {
        lasting_members(step).find(is_always_older)
    } else {
        Some(step.node)
    };

    let Some(older) = older else { return Ok(()) };
    Err(BATCHES.violated(Some(step.node), format!("the store of {older} is older")))
}

fn is_batch(output: &Output) -> bool {
    matches!(output, Output::Remote(call) if matches!(call.action(), RemoteAction::ExecuteBatch { .. }))
}

/// Omits a member that this step admits. A batch of the step before would still be on its way, too.
fn lasting_members(step: &Step<'_>) -> impl Iterator<Item = NodeId> {
    let members = step.after.configuration.peers();
    members.filter(|member| step.before.configuration.contains(*member)).map(|member| member.id)
}

#[cfg(test)]
mod tests {
    use hamok::codecs::Bytes;
    use hamok::embedding::{Incarnation, Peer};
    use hamok::operating::{MemberChange, Role};

    use super::*;
    use crate::checkers::testing::Recording;

    #[test]
    fn a_member_counts_from_the_step_after_its_admission() {
        let peer = Peer { id: NodeId::new(8), incarnation: Incarnation::new(8) };
        let add =
            MemberChange::Add { peer, metadata: Bytes::default(), voter: false, replaces: None };
        let recording = Recording::of_change(3, |_| vec![add]);

        let of_leader = recording.steps().filter(|step| step.after.role == Role::Leader);
        let with_member = of_leader.filter(|step| step.after.configuration.contains(peer));
        let counts =
            with_member.map(|step| lasting_members(&step.as_step()).any(|id| id == peer.id));
        assert_eq!(Vec::from_iter(counts.take(2)), [false, true]);
    }
}
