//! What the nodes of a lobby do, without messages. A change takes effect in one move, if the lobby has a majority.

use hamok::NotExecuted;
use hamok::operating::{AdminRefusal, ChangeRefusal};

use crate::machine::lobby::io::{CallFailure, Request};
use crate::machine::lobby::{Role, Rules};

/// The committed state of a lobby. A player is a position in the lists.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Log {
    /// `None` for a player that is no member.
    pub(super) roles: Vec<Option<Role>>,
    pub(super) processes: Vec<Process>,
    pub(super) rules: Rules,
    pub(super) leader: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Process {
    NotStarted,
    Running,
    /// It has crashed, and the others have not detected that yet.
    Crashed,
    /// They have detected it. It may return.
    Silent,
    Stopped,
}

pub(super) const LEARNER: Role = Role::Learner { wants_vote: true };

impl Log {
    pub(super) fn runs(&self, player: usize) -> bool {
        self.processes[player] == Process::Running
    }

    pub(super) fn with_role(&self, role: Role) -> impl Iterator<Item = usize> {
        (0..self.roles.len()).filter(move |player| self.roles[*player] == Some(role))
    }

    pub(super) fn has_majority(&self) -> bool {
        let running = self.with_role(Role::Voter).filter(|voter| self.runs(*voter)).count();
        running > self.with_role(Role::Voter).count() / 2
    }

    pub(super) fn can_commit(&self) -> bool {
        self.leader.is_some() && self.has_majority()
    }

    /// Whether the leader would answer a request now. A removal waits until each voter has replied or is silent.
    pub(super) fn can_execute(&self, request: Request) -> bool {
        let is_uncertain = |voter: usize| self.processes[voter] == Process::Crashed;
        self.can_commit()
            && (request != Request::Leave || !self.with_role(Role::Voter).any(is_uncertain))
    }

    pub(super) fn execute(&mut self, player: usize, request: Request) -> Result<(), CallFailure> {
        match request {
            Request::Sync | Request::Settle => {}
            Request::Leave => {
                let declined = |reason| CallFailure::NotExecuted(NotExecuted::Declined(reason));
                self.remove(player).map_err(declined)?;
            }
            Request::End => self.rules.has_ended = true,
            Request::SetMaxPlayers(limit) => self.rules.max_players = limit,
            Request::SetClosed(is_closed) => self.rules.is_closed = is_closed,
            Request::Announce(id, _) if self.rules.leaving.contains(&id) => {}
            Request::Announce(id, _) => self.rules.leaving.push(id),
            Request::Withdraw(id) => self.rules.leaving.retain(|other| *other != id),
        }
        Ok(())
    }

    pub(super) fn end_process(&mut self, player: usize, process: Process) {
        self.processes[player] = process;
        self.leader.take_if(|leader| *leader == player);
    }

    /// Removes a member. If the remaining voters have no majority, the same change demotes the silent ones.
    fn remove(&mut self, player: usize) -> Result<(), AdminRefusal> {
        let mut target = self.clone();
        target.roles[player] = None;
        target.leader.take_if(|leader| *leader == player);
        if target.with_role(Role::Voter).next().is_none() {
            return Err(AdminRefusal::Change(ChangeRefusal::NoVoterLeft));
        }

        if !target.has_majority() {
            for voter in self.with_role(Role::Voter).filter(|voter| !self.runs(*voter)) {
                target.roles[voter] = Some(LEARNER);
            }
        }
        if !target.has_majority() {
            return Err(AdminRefusal::NoResponsiveMajority);
        }

        *self = target;
        Ok(())
    }
}
