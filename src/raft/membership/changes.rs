//! Membership changes (Raft §6): how a leader starts them, leaves a joint configuration and promotes
//! learners.
//!
//! A leader starts a change only after the previous one is committed, and after an entry of its own
//! term is. Without the second condition, two leaders could each change one member and use quorums
//! that do not overlap (Raft thesis §4.1, as corrected in 2015). Once a joint configuration is
//! committed, the leader leaves it, even if an earlier leader started it.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::interface::Event;
use crate::log::Payload;
use crate::raft::progress::Progress;
use crate::raft::roles::AdminRequester;
use crate::raft::state::{Raft, Role};
use crate::types::{Configuration, Identity, MemberChange, MemberRole, Peer};
use crate::wire::{AdminOutcome, AdminRefusal};

impl Raft {
    /// Starts a requested change. Returns the outcome if it is known at once.
    pub(in crate::raft) fn begin_requested_change(
        &mut self,
        requester: AdminRequester,
        changes: &[MemberChange],
    ) -> Option<AdminOutcome> {
        if !self.may_begin_change() {
            return Some(AdminOutcome::Later);
        }
        match self.configurations.configuration().changed(changes) {
            Err(reason) => Some(AdminOutcome::Refused(AdminRefusal::Change(reason))),
            Ok(target) if target == **self.configurations.configuration() => {
                Some(AdminOutcome::Done(self.configurations.index()))
            }
            Ok(target) if !self.has_responsive_majority(&target) => {
                Some(AdminOutcome::Refused(AdminRefusal::NoResponsiveMajority))
            }
            Ok(target) => {
                self.append_configuration(target);
                if let Role::Leader(leader) = &mut self.role {
                    leader.change_requester = Some(requester);
                }
                None
            }
        }
    }

    /// Takes the next step of a change once the last one is committed: leaves a joint
    /// configuration, promotes learners, or raises the versions.
    pub(crate) fn advance_membership_change(&mut self) {
        if !self.may_change_members() {
            return;
        }
        self.notify_removed_members();
        let is_changing = self.configurations.is_changing();
        let configuration = self.configurations.configuration();
        if is_changing && configuration.is_joint() {
            if self.has_asked_successor() {
                return;
            }
            // Raft §6: once the joint configuration is committed, the new one can be appended.
            let new = configuration.leave_joint();
            return self.append_configuration(new);
        }
        self.answer_change_requester();
        if self.has_asked_successor() {
            return;
        }
        if is_changing && let Some(promoted) = self.promotion() {
            return self.append_configuration(promoted);
        }
        if let Some(raised) = self.with_raised_versions() {
            self.append_configuration(raised);
        }
    }

    /// Whether this node leads, and has committed the last change and an entry of its term.
    pub(super) fn may_change_members(&self) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        self.commit_index >= leader.first_index && self.commit_index >= self.configurations.index()
    }

    /// Whether no other change of the members or the leader is in progress.
    pub(super) fn may_begin_change(&self) -> bool {
        self.may_change_members()
            && !self.configurations.configuration().is_joint()
            && !self.has_asked_successor()
    }

    /// Whether the target of a transfer may campaign. It would lack a further entry, and lose its election.
    fn has_asked_successor(&self) -> bool {
        let Role::Leader(leader) = &self.role else { return false };
        leader.transfer.as_ref().is_some_and(|transfer| transfer.timeout_now_round.is_some())
    }

    /// Appends a configuration. It is in force at once (Raft §6).
    pub(super) fn append_configuration(&mut self, configuration: Configuration) {
        self.counters.changes_started += 1;
        let others = self.configurations.others();
        let removed_members: Vec<Identity> = others
            .iter()
            .filter(|&&peer| !configuration.contains(peer))
            .filter_map(|&peer| self.peers.latest_life(peer))
            .collect();
        if let Role::Leader(leader) = &mut self.role {
            leader.removed_members.extend(removed_members);
        }
        let id = self.append_entry(Payload::Members(Box::new(configuration)));
        let entry = self.log.entry(id.index).expect("the entry was just appended").clone();
        self.configurations.on_append(&[entry]);
        self.on_members_changed();
    }

    /// Handles that another configuration is in force.
    pub(crate) fn on_members_changed(&mut self) {
        self.peers.retain_members(self.configurations.configuration());
        self.seats.changed_at = self.elapsed;
        self.record_admission_of_voter();
        self.update_followers();
        let configuration = Arc::clone(self.configurations.configuration());
        self.emit(Event::MembersChanged { configuration });
    }

    /// Makes a leader track the progress of exactly the other members.
    fn update_followers(&mut self) {
        let (last, now) = (self.log.last().index, self.elapsed);
        let others = self.configurations.others();
        let Role::Leader(leader) = &mut self.role else { return };
        leader.progress.retain(|peer, _| others.contains(&peer));
        for &peer in others.iter() {
            if !leader.progress.contains_key(&peer) {
                leader.progress.insert(peer, Progress::new(last, now));
                leader.owners.departed.retain(|owner, _| owner.peer != peer);
            }
        }
    }

    /// Whether a majority of the voters after a change is responsive. Otherwise the change could
    /// neither be completed nor reverted.
    pub(super) fn has_responsive_majority(&self, target: &Configuration) -> bool {
        let (responsive, all) = target.new_voters().fold((0, 0), |(responsive, all), peer| {
            let is_responsive = peer == self.me.peer || self.is_responsive(peer);
            (responsive + u64::from(is_responsive), all + 1)
        });
        responsive > all / 2
    }

    fn answer_change_requester(&mut self) {
        let index = self.configurations.index();
        let Role::Leader(leader) = &mut self.role else { return };
        if let Some(requester) = leader.change_requester.take() {
            self.answer_admin(requester, AdminOutcome::Done(index));
        }
    }

    /// Returns the configuration in which all learners that wait for promotion and have caught up
    /// are voters, or `None` if there are none.
    fn promotion(&mut self) -> Option<Configuration> {
        let configuration = self.configurations.configuration();
        if !configuration.has_pending_promotion() {
            return None;
        }
        let Role::Leader(leader) = &self.role else { return None };
        let has_caught_up = |peer: &Peer| {
            leader.progress.get(peer).is_some_and(|progress| {
                progress.is_replicating()
                    && progress.active
                    && progress.match_index() >= leader.round_commit.max(leader.first_index)
                    && progress.supports(configuration.versions())
            })
        };
        let ready: Vec<Peer> = configuration
            .members()
            .filter(|(_, member)| matches!(member.role, MemberRole::Learner { promote: true, .. }))
            .map(|(peer, _)| peer)
            .filter(has_caught_up)
            .collect();
        if ready.is_empty() {
            return None;
        }
        let promoted = configuration.promoted(&ready).ok()?;
        let promoted = self.take_free_seats(promoted, &ready)?;
        self.counters.promotions += ready.len() as u64;
        Some(promoted)
    }

    /// Returns the configuration with the latest versions that all members support, or `None` if it
    /// has them.
    fn with_raised_versions(&self) -> Option<Configuration> {
        let configuration = self.configurations.configuration();
        let current = configuration.versions();
        let mut supported = self.config.versions();
        supported.unsupported_by(current)?;
        let Role::Leader(leader) = &self.role else { return None };
        for peer in self.configurations.others().iter() {
            // The next process of a silent member may support less.
            if !self.is_responsive(*peer) {
                return None;
            }
            supported = supported.min(leader.progress.get(peer)?.capabilities?.versions);
        }
        let raised = supported.max(current);
        (raised != current).then(|| configuration.with_versions(raised))
    }
}
