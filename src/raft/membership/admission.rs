//! Admitting nodes to the group: the leader's side. The node's side is in
//! [`joining`](super::joining).

use crate::config::Admission;
use crate::interface::{DropReason, Event};
use crate::raft::roles::{Applicant, Leader};
use crate::raft::state::{Core, Raft, Role};
use crate::types::{
    Bytes, ChangeRefusal, Identity, MAX_MEMBERS, MAX_METADATA_BYTES, MemberChange, Peer,
};
use crate::wire::{JoinRefusal, JoinRole, Message};

impl Raft {
    /// Handles a request to join, from the node itself or forwarded by a follower.
    pub(in crate::raft) fn on_join(&mut self, from: Identity, applicant: Applicant) {
        let (joiner, bytes) = (applicant.joiner, applicant.metadata.len_u64());
        if bytes > MAX_METADATA_BYTES {
            let reason = JoinRefusal::Change(ChangeRefusal::MetadataTooLong { bytes });
            return self.core.send_in(
                self.core.hard.group,
                joiner,
                Message::JoinRefused { reason },
            );
        }
        match &mut self.role {
            Role::Leader(leader) => {
                if from != joiner {
                    self.core.introduce(joiner, &applicant.metadata);
                }
                leader.verify_applicant(&mut self.core, applicant);
            }
            Role::Follower(follower) => {
                // Forwarded at most once, so that a request cannot circulate.
                let is_direct = from == joiner;
                match follower.leader.filter(|&leader| is_direct && leader.peer != joiner.peer) {
                    Some(leader) => self.core.forward_join(leader, applicant),
                    None => self.core.drop_envelope(from, DropReason::Unexpected),
                }
            }
            Role::PreCandidate(_) | Role::Candidate(_) => {
                self.core.drop_envelope(from, DropReason::Unexpected);
            }
        }
    }
}

impl Core {
    /// Forwards a request to the leader, and names the leader to the applicant. So the node can join
    /// if the transport of either of the two can start to send to the other.
    fn forward_join(&mut self, leader: Identity, applicant: Applicant) {
        let Applicant { joiner, role, metadata, capabilities, .. } = applicant;
        let join = Message::Join { joiner: joiner.into(), role, metadata, capabilities };
        self.send_in_group(leader, join);
        if let Some(member) = self.configurations.configuration().member(leader.peer) {
            let metadata = member.metadata.clone();
            self.send_in_group(joiner, Message::Redirect { leader: leader.into(), metadata });
        }
    }

    /// Passes the metadata of a node to the transport, before a message is sent to that node.
    pub(super) fn introduce(&mut self, identity: Identity, metadata: &Bytes) {
        if !metadata.is_empty() {
            self.emit(Event::PeerIntroduced { identity, metadata: metadata.clone() });
        }
    }
}

impl Leader {
    /// Sends a `Hello` to a node that asked to join.
    ///
    /// The request may be old, and the node may have restarted or have a new incarnation since. It
    /// is only admitted if this life of it replies.
    fn verify_applicant(&mut self, core: &mut Core, mut applicant: Applicant) {
        let joiner = applicant.joiner;
        // A request arrives again through each contact and in each round. If each copy had a new
        // number, then no reply would be in time on a slow link.
        let pending = self.applicants.get(&joiner.peer.id);
        let pending = pending.filter(|it| it.joiner == joiner && it.role == applicant.role);
        core.last_hello += u64::from(pending.is_none());
        let attempt = pending.map_or(core.last_hello, |it| it.hello);
        applicant.hello = attempt;
        self.applicants.insert(joiner.peer.id, applicant);
        if self.applicants.len() > MAX_MEMBERS {
            // Drops the applicant that has not replied for the longest time.
            let oldest = self.applicants.iter().min_by_key(|(_, applicant)| applicant.hello);
            let oldest = oldest.map(|(id, _)| *id);
            oldest.and_then(|id| self.applicants.remove(&id));
        }
        core.send_in(core.hard.group, joiner, Message::Hello { attempt });
    }

    /// Handles a `HelloReply`, which may come from an applicant.
    pub(super) fn on_applicant_reply(&mut self, core: &mut Core, from: Identity, attempt: u64) {
        let id = from.peer.id;
        let is_verified =
            |applicant: &Applicant| applicant.joiner == from && applicant.hello == attempt;
        if !self.applicants.get(&id).is_some_and(is_verified) {
            return;
        }
        let Some(applicant) = self.applicants.remove(&id) else { return };
        if let Err(reason) = self.admit(core, applicant) {
            core.send_in(core.hard.group, from, Message::JoinRefused { reason });
        }
    }

    /// Adds a node as a learner. Does nothing if another change is in progress, since the node
    /// retries.
    fn admit(&mut self, core: &mut Core, applicant: Applicant) -> Result<(), JoinRefusal> {
        let Applicant { joiner, role, metadata, capabilities, .. } = applicant;
        let configuration = core.configurations.configuration();
        if configuration.contains(joiner.peer) {
            if !metadata.is_empty() {
                self.update_metadata(core, joiner.peer, &metadata);
            }
            return Ok(());
        }
        if let Some(version) = configuration.versions().unsupported_by(capabilities.versions) {
            return Err(JoinRefusal::Version(version));
        }
        let absent = configuration.absent_peer(joiner.peer);
        let (voter, replaces) = match (role, absent) {
            (JoinRole::Voter, _) => (true, None),
            (JoinRole::Learner, _) => (false, None),
            (JoinRole::Former, Some(absent)) => (absent.voter, absent.replaces),
            (JoinRole::Former, None) => {
                core.notify_if_removed(core.hard.group, joiner);
                return Ok(());
            }
        };
        match &core.config.admission {
            Admission::Open => {}
            // It was admitted before, and has not been removed by an administrator since.
            Admission::Only(_) | Admission::Manual if absent.is_some() => {}
            Admission::Only(listed) if listed.contains(&joiner.peer.id) => {}
            Admission::Only(_) => return Err(JoinRefusal::NotAdmitted),
            Admission::Manual => {
                core.emit(Event::JoinRequested { identity: joiner, voter, metadata });
                return Err(JoinRefusal::NotAdmitted);
            }
        }
        if !self.may_begin_change(core) {
            return Ok(());
        }
        if let Some(policy) = core.seats.lobby() {
            if policy.index != core.configurations.index() {
                return Ok(());
            }
            if let Some(refusal) = policy.refusal
                && !configuration.has_seat(joiner.peer.id)
            {
                return Err(JoinRefusal::Change(refusal));
            }
        }
        let change = MemberChange::Add { peer: joiner.peer, metadata, voter, replaces };
        let target = configuration.changed(&[change]).map_err(JoinRefusal::Change)?;
        core.counters.admissions += 1;
        self.append_configuration(core, target);
        core.peers.record(joiner);
        Ok(())
    }

    /// Changes the metadata of a member, unless another change is in progress.
    pub(super) fn update_metadata(&mut self, core: &mut Core, peer: Peer, metadata: &Bytes) {
        if !self.may_change_members(core) || metadata.len_u64() > MAX_METADATA_BYTES {
            return;
        }
        // The next leader would lack the entry, and lose its election. The member asks again.
        if self.is_transferring() {
            return;
        }
        let updated = core.configurations.configuration().with_metadata(peer, metadata);
        if !updated.is_joint() && updated != **core.configurations.configuration() {
            self.append_configuration(core, updated);
        }
    }
}
