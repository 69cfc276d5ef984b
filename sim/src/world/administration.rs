//! Follows the requests with which a workload administers the group, like those of the simulator's administrator.

use hamok::embedding::{Outcome, Peer, Reply, Request, RequestId};
use hamok::internal::AdminRequest;
use hamok::operating::{Index, MemberChange};
use hamok::stores::{RemoteCall, RemoteRefusal, RemoteResult};
use hamok::{NodeId, Refusal};

use super::state::World;

impl World {
    /// Returns whether the workload has limited the state. The simulator's own clients make room after the faults.
    pub(crate) fn has_limit_of_workload(&self) -> bool {
        !self.has_own_clients && self.statuses().any(|status| status.load.state_limit.is_some())
    }

    /// Returns whether the group has committed a write, and refused it because of that limit.
    pub(super) fn exceeds_limit_of_workload(&self, reply: &Reply) -> bool {
        matches!(reply.outcome(), Outcome::Refused { reason: Refusal::StateFull { .. }, .. })
            && self.has_limit_of_workload()
    }

    /// Returns whether a healthy group may reject writes, because of what the workload has requested.
    pub(crate) fn may_reject_writes(&self) -> bool {
        self.has_limit_of_workload() || self.machines.iter().any(|machine| machine.is_stopped)
    }

    /// Returns whether the workload has changed the members so that no majority of the voters runs. Unlike the
    /// simulator's administrator, it cannot see which nodes have just lost their disks, or stay down.
    pub(crate) fn has_workload_lost_majority(&self) -> bool {
        let latest = self.statuses().max_by_key(|status| (status.last.term, status.last.index));
        let Some(latest) = latest.filter(|_| self.workload_changes_members) else { return false };

        let runs = |peer: &&Peer| self.statuses().any(|status| status.identity.peer == **peer);
        let members = &latest.configuration;
        let sides = [Vec::from_iter(members.old_voters()), Vec::from_iter(members.new_voters())];
        sides.iter().any(|voters| {
            !voters.is_empty() && voters.iter().filter(runs).count() <= voters.len() / 2
        })
    }

    /// Detects a remote map that waits for `adopt`: it begins anew, but the store has operations from before its drop.
    pub(super) fn on_remote_result(&mut self, call: &RemoteCall, result: &RemoteResult) {
        let Some(fence) = crate::collections::fence_of(call) else { return };
        let is_out_of_order =
            matches!(result, RemoteResult::Refused(RemoteRefusal::OutOfOrder { .. }));

        if is_out_of_order && fence.previous == Index::ZERO && !self.has_own_clients {
            self.unadopted_maps.insert(call.map().to_owned());
        } else if matches!(result, RemoteResult::Completed(_)) {
            self.unadopted_maps.remove(call.map());
        }
    }

    /// A request of the workload reaches a running node.
    pub(super) fn on_workload_request(&mut self, node: NodeId, id: RequestId, request: &Request) {
        let Some(request) = request.administration() else { return };
        self.machine(node).administering.insert(id);
        self.workload_changes_members |= !self.has_own_clients
            && matches!(request, AdminRequest::Leave | AdminRequest::Change(_));

        if *request == AdminRequest::Leave {
            let status = self.nodes[&node].status.as_ref().expect("a node that runs has a status");
            self.group.add_leaver(status.identity.peer);
            self.group.add_removal(self.now, node);
            self.machine(node).rejoins = false;
        }

        if let AdminRequest::Change(changes) = request {
            for change in changes {
                if let MemberChange::Remove(member) | MemberChange::Demote(member) = *change {
                    self.group.add_removal(self.now, member);
                    self.group.on_request(node, id);
                } else if let MemberChange::Add { replaces: Some(member), .. } = *change {
                    self.group.add_open_removal(self.now, member);
                }
            }
        }
        self.group.on_request(node, id);
    }
}
