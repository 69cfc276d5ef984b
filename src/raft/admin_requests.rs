//! Admin requests: membership changes and leadership transfers, which only the leader can carry
//! out.

use super::parts::Notice;
use super::proposals::{Forwarding, LeaderLocation};
use super::roles::{AdminRequester, Leader};
use super::state::{Core, Raft};
use crate::interface::DropReason;
use crate::types::Identity;
use crate::wire::{AdminOutcome, Message, Task};

impl Raft {
    /// Requests a task from the leader. The outcome is a [`Notice`].
    pub(crate) fn request_admin(&mut self, number: u64, task: Task) -> Forwarding<()> {
        match self.role.locate_leader(&self.core) {
            LeaderLocation::Here(leader) => {
                leader.execute_admin(&mut self.core, None, number, task);
                Forwarding::Accepted(())
            }
            LeaderLocation::Remote(leader) => {
                let term = self.core.hard.term;
                self.core.send_in_group(leader, Message::Admin { term, number, task });
                Forwarding::Sent
            }
            LeaderLocation::Unknown => Forwarding::NoLeader,
        }
    }
}

impl Leader {
    pub(super) fn on_admin_request(
        &mut self,
        core: &mut Core,
        from: Identity,
        number: u64,
        task: Task,
    ) {
        // A late or repeated request could undo a later one.
        let latest = self.admin_requests.entry(from.peer).or_insert((from.life, 0));
        if *latest < (from.life, number) {
            *latest = (from.life, number);
            self.execute_admin(core, Some(from), number, task);
        } else {
            core.drop_envelope(from, DropReason::Unexpected);
        }
    }

    fn execute_admin(&mut self, core: &mut Core, node: Option<Identity>, number: u64, task: Task) {
        let requester = AdminRequester { node, number };
        let outcome = match task {
            Task::Change(changes) => self.begin_requested_change(core, requester, &changes),
            Task::Transfer(to) => self.begin_requested_transfer(core, requester, to),
        };
        if let Some(outcome) = outcome {
            core.answer_admin(requester, outcome);
        }
    }
}

impl Core {
    pub(super) fn answer_admin(&mut self, requester: AdminRequester, outcome: AdminOutcome) {
        let AdminRequester { node, number } = requester;
        match node {
            None => self.outgoing.notify(Notice::AdminAnswered { number, outcome }),
            Some(node) => {
                let term = self.hard.term;
                self.send_in_group(node, Message::AdminReply { term, number, outcome });
            }
        }
    }
}
