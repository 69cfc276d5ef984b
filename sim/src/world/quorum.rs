//! Decides which nodes can lose their disks.
//!
//! A node that lost its disk cannot vote as its earlier incarnation. The group can continue as long
//! as a majority of voters still has its data, on both sides of every configuration that may come
//! into force. A voter that was recently asked to leave can disappear at any time, so it does not
//! count.

use hamok::NodeId;
use hamok::embedding::{Peer, Stored};
use hamok::internal::SortedSet;
use hamok::operating::{Configuration, Index};

use super::state::World;
use crate::observation::NodeState;

impl World {
    /// Returns whether the group can continue if these nodes lose their disks.
    pub(crate) fn can_lose(&self, lost: &SortedSet<NodeId>) -> bool {
        let founded = self.plan.founders().all(|id| {
            let has_log = |node: &NodeState| node.confirmed.last().index > Index::ZERO;
            self.machines[id].past.wiped || has_log(&self.nodes[&id])
        });
        founded && self.keeps_majority(lost, &SortedSet::new())
    }

    /// Returns whether a majority of voters remains if some nodes lose their disks and others are
    /// asked to leave.
    pub(crate) fn keeps_majority(
        &self,
        lost: &SortedSet<NodeId>,
        removed: &SortedSet<NodeId>,
    ) -> bool {
        let mut leaving = self.group.pending_removals(self.now);
        leaving.extend(removed.iter().copied());
        let remains = |peer: &Peer| {
            let disk = self.nodes.get(&peer.id).map(|node| &node.confirmed);
            disk.is_some_and(|disk| disk.peer() == Some(*peer)) && !lost.contains(&peer.id)
        };
        let is_enough = |voters: &mut dyn Iterator<Item = Peer>, promoted: usize| {
            let voters: Vec<Peer> = voters.collect();
            let remaining = voters.iter().filter(|peer| remains(peer));
            // In the worst case all voters that leave or are demoted are among the remaining ones.
            let leaving = remaining.clone().filter(|peer| leaving.contains(&peer.id)).count();
            let knobs = &self.plan.knobs;
            let loses_silent = knobs.demote_after.or(knobs.remove_after).is_some();
            let demoted = usize::from(
                loses_silent
                    && voters.len() as u64 > self.plan.options.min_voters.unwrap_or(FEWEST_VOTERS),
            );
            let (remaining, all) = (remaining.count(), voters.len() + promoted);
            let gone = leaving + demoted;
            all == 0 || remaining.saturating_sub(gone) > all.saturating_sub(gone) / 2
        };
        let configurations = self.possible_configurations();
        !configurations.is_empty()
            && configurations.iter().all(|configuration| {
                // A leader may promote learners before it learns that they lost their disks.
                let promoted = configuration.learners().filter(|peer| !remains(peer)).count();
                is_enough(&mut configuration.old_voters(), promoted)
                    && is_enough(&mut configuration.new_voters(), promoted)
            })
    }

    /// Returns the configurations that are or may come into force: the last committed one, and all
    /// later ones in any log.
    fn possible_configurations(&self) -> Vec<&Configuration> {
        let up = || self.nodes.values().filter(|node| node.up);
        let committed = up().filter_map(|node| node.status.as_ref()).map(|it| it.committed).max();
        let committed = committed.unwrap_or_default();
        let durable = self.nodes.values().map(|node| &node.confirmed);
        let logs = durable.chain(up().map(|node| &node.issued));
        logs.flat_map(|log| configurations_since(log, committed)).collect()
    }
}

/// Returns the last committed configuration in a log, and all later ones. Returns nothing if the
/// log is too short to contain the committed one.
fn configurations_since(log: &Stored, committed: Index) -> Vec<&Configuration> {
    if log.last().index < committed {
        return Vec::new();
    }
    let snapshot = log.snapshot().map(|head| (head.configuration_index(), head.configuration()));
    let entries = log.entries().iter();
    let entries = entries.filter_map(|entry| Some((entry.id().index, entry.configuration()?)));
    let all: Vec<_> = snapshot.into_iter().chain(entries).collect();
    let first = all.iter().rposition(|(index, _)| *index <= committed).unwrap_or(0);
    all.into_iter().skip(first).map(|(_, configuration)| configuration).collect()
}

/// Removals leave at least this many voters, unless the group was founded with fewer.
pub(crate) const FEWEST_VOTERS: u64 = 3;

#[cfg(test)]
mod tests {
    use hamok::operating::MemberChange;

    use super::*;
    use crate::checkers::testing::Recording;
    use crate::setup::{Draws, Plan, Settings};
    use crate::world::members::REMOVAL_TAKES;
    use crate::world::testing::{voters, world_of};

    fn ids(numbers: &[u64]) -> SortedSet<NodeId> {
        numbers.iter().map(|&number| NodeId::new(number)).collect()
    }

    fn can_lose(world: &World, numbers: &[u64]) -> bool {
        world.can_lose(&ids(numbers))
    }

    #[test]
    fn a_group_can_lose_a_minority() {
        for (count, few, too_many) in [
            (2, &[][..], &[1][..]),
            (3, &[2], &[2, 3]),
            (4, &[4], &[1, 4]),
            (5, &[1, 5], &[1, 3, 5]),
        ] {
            let world = voters(count);
            assert!(can_lose(&world, few), "{few:?} of {count}");
            assert!(!can_lose(&world, too_many), "{too_many:?} of {count}");
        }
    }

    #[test]
    fn a_group_that_is_not_founded_cannot_lose_a_node() {
        let plan = Plan::draw(&Settings { nodes: Some(5), ..Settings::new() }, 1);
        let world = World::new(plan, Draws::new(1, &[]), Vec::new());
        assert!(!can_lose(&world, &[]) && !can_lose(&world, &[1]));
    }

    #[test]
    fn a_group_cannot_lose_a_node_before_all_founders_have_its_log() {
        let mut world = voters(5);
        let late = NodeId::new(5);
        world.node_mut(late).confirmed = hamok::embedding::Stored::new();
        assert!(!can_lose(&world, &[]) && !can_lose(&world, &[5]));
        world.machine(late).past.wiped = true;
        assert!(can_lose(&world, &[]), "the founder had the log and lost it");
    }

    #[test]
    fn lost_incarnations_count_as_lost() {
        let mut world = voters(5);
        for lost in [2, 3].map(NodeId::new) {
            world.node_mut(lost).confirmed = hamok::embedding::Stored::new();
            world.machine(lost).past.wiped = true;
        }
        assert!(can_lose(&world, &[]) && can_lose(&world, &[2, 3]));
        assert!(!can_lose(&world, &[1]));
    }

    #[test]
    fn a_majority_remains_on_both_sides_of_a_joint_configuration() {
        let removed =
            |_| vec![MemberChange::Remove(NodeId::new(4)), MemberChange::Remove(NodeId::new(5))];
        let recording = Recording::of_change(5, removed);
        let joint = world_of(recording.nodes_when(Configuration::is_joint));
        // The old side can lose two voters, the new one can lose one.
        assert!(can_lose(&joint, &[4, 5]) && can_lose(&joint, &[1, 4]));
        assert!(!can_lose(&joint, &[1, 2]), "one of three would remain on the new side");
        assert!(!can_lose(&joint, &[1, 4, 5]), "two of five would remain on the old side");
        let mut committed = world_of(recording.nodes_when(Configuration::is_joint));
        for status in committed.nodes.values_mut().filter_map(|node| node.status.as_mut()) {
            status.committed = status.configuration_index;
        }
        assert!(!can_lose(&committed, &[1, 4, 5]) && can_lose(&committed, &[4, 5]));
        let settled = world_of(recording.nodes());
        assert!(can_lose(&settled, &[1, 4, 5]) && !can_lose(&settled, &[1, 2]));
    }

    #[test]
    fn a_voter_with_a_pending_removal_does_not_count() {
        let mut world = voters(5);
        assert!(can_lose(&world, &[1, 2]));
        world.group.add_removal(world.now, NodeId::new(5));
        assert!(can_lose(&world, &[1]) && !can_lose(&world, &[1, 2]));
        // If it loses its disk itself, it counts like any other.
        assert!(can_lose(&world, &[1, 5]));
        world.now = world.now.plus(REMOVAL_TAKES + 1);
        assert!(can_lose(&world, &[1, 2]), "the request has expired");
    }

    #[test]
    fn one_more_voter_may_be_demoted_or_removed() {
        let mut five = voters(5);
        assert!(can_lose(&five, &[1, 2]));
        for (demote_after, remove_after) in [(Some(30), None), (None, Some(30))] {
            five.plan.knobs.demote_after = demote_after;
            five.plan.knobs.remove_after = remove_after;
            assert!(can_lose(&five, &[1]) && !can_lose(&five, &[1, 2]));
        }
        let mut three = voters(3);
        three.plan.knobs.demote_after = Some(30);
        assert!(can_lose(&three, &[1]), "a group of three keeps its voters");
    }

    #[test]
    fn a_lost_learner_may_be_promoted() {
        let recording = Recording::of_change(4, |_| vec![MemberChange::Demote(NodeId::new(4))]);
        let world = world_of(recording.nodes());
        assert!(can_lose(&world, &[1]), "two of three voters and a learner remain");
        assert!(can_lose(&world, &[4]), "three of four would remain");
        assert!(!can_lose(&world, &[1, 4]), "two of four would remain");
    }
}
