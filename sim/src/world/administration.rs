//! Follows the requests with which a workload administers the group, like those of the simulator's administrator.

use hamok::{AdminRequest, MemberChange, NodeId, Request, RequestId};

use super::state::World;

impl World {
    /// A request of the workload reaches a running node.
    pub(super) fn on_workload_request(&mut self, node: NodeId, id: RequestId, request: &Request) {
        let Some(request) = request.administration() else { return };
        self.machine(node).administering.insert(id);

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
