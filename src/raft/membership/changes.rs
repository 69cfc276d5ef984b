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
use crate::raft::roles::{AdminRequester, Leader};
use crate::raft::state::Core;
use crate::types::{Configuration, Identity, MemberChange, MemberRole, Peer};
use crate::wire::{AdminOutcome, AdminRefusal};

impl Leader {
    /// Starts a requested change. Returns the outcome if it is known at once.
    pub(in crate::raft) fn begin_requested_change(
        &mut self,
        core: &mut Core,
        requester: AdminRequester,
        changes: &[MemberChange],
    ) -> Option<AdminOutcome> {
        if !self.may_begin_change(core) {
            return Some(AdminOutcome::Later);
        }
        match core.configurations.configuration().changed(changes) {
            Err(reason) => Some(AdminOutcome::Refused(AdminRefusal::Change(reason))),
            Ok(target) if target == **core.configurations.configuration() => {
                Some(AdminOutcome::Done(core.configurations.index()))
            }
            Ok(target) if !self.has_responsive_majority(core, &target) => {
                Some(AdminOutcome::Refused(AdminRefusal::NoResponsiveMajority))
            }
            Ok(target) => {
                self.append_configuration(core, target);
                self.change_requester = Some(requester);
                None
            }
        }
    }

    /// Takes the next step of a change once the last one is committed: leaves a joint
    /// configuration, promotes learners, or raises the versions.
    pub(crate) fn advance_membership_change(&mut self, core: &mut Core) {
        if !self.may_change_members(core) {
            return;
        }
        self.notify_removed_members(core);
        let is_changing = core.configurations.is_changing();
        let configuration = core.configurations.configuration();
        if is_changing && configuration.is_joint() {
            if self.has_asked_successor() {
                return;
            }
            // Raft §6: once the joint configuration is committed, the new one can be appended.
            let new = configuration.leave_joint();
            return self.append_configuration(core, new);
        }
        self.answer_change_requester(core);
        if self.has_asked_successor() {
            return;
        }
        if is_changing && let Some(promoted) = self.promotion(core) {
            return self.append_configuration(core, promoted);
        }
        if let Some(raised) = self.with_raised_versions(core) {
            self.append_configuration(core, raised);
        }
    }

    /// Whether this leader has committed the last change and an entry of its term.
    pub(super) fn may_change_members(&self, core: &Core) -> bool {
        core.commit_index >= self.first_index && core.commit_index >= core.configurations.index()
    }

    /// Whether no other change of the members or the leader is in progress.
    pub(super) fn may_begin_change(&self, core: &Core) -> bool {
        self.may_change_members(core)
            && !core.configurations.configuration().is_joint()
            && !self.has_asked_successor()
    }

    /// Whether the target of a transfer may campaign. It would lack a further entry, and lose its election.
    fn has_asked_successor(&self) -> bool {
        self.transfer.as_ref().is_some_and(|transfer| transfer.timeout_now_round.is_some())
    }

    /// Appends a configuration. It is in force at once (Raft §6).
    pub(super) fn append_configuration(&mut self, core: &mut Core, configuration: Configuration) {
        core.counters.changes_started += 1;
        let others = core.configurations.others();
        let removed_members: Vec<Identity> = others
            .iter()
            .filter(|&&peer| !configuration.contains(peer))
            .filter_map(|&peer| core.peers.latest_life(peer))
            .collect();
        self.removed_members.extend(removed_members);
        let id = self.append_entry(core, Payload::Members(Box::new(configuration)));
        let entry = core.log.entry(id.index).expect("the entry was just appended").clone();
        core.configurations.on_append(&[entry]);
        core.on_members_changed();
        self.update_followers(core);
    }

    /// Makes a leader track the progress of exactly the other members.
    fn update_followers(&mut self, core: &Core) {
        let (last, now) = (core.log.last().index, core.clock.elapsed);
        let others = core.configurations.others();
        self.progress.retain(|peer, _| others.contains(peer));
        for &peer in others.iter() {
            if !self.progress.contains_key(&peer) {
                self.progress.insert(peer, Progress::new(last, now));
                self.owners.departed.retain(|owner, _| owner.peer != peer);
            }
        }
    }

    /// Whether a majority of the voters after a change is responsive. Otherwise the change could
    /// neither be completed nor reverted.
    pub(super) fn has_responsive_majority(&self, core: &Core, target: &Configuration) -> bool {
        let (responsive, all) = target.new_voters().fold((0, 0), |(responsive, all), peer| {
            let is_responsive = peer == core.me.peer || self.is_responsive(core, peer);
            (responsive + u64::from(is_responsive), all + 1)
        });
        responsive > all / 2
    }

    fn answer_change_requester(&mut self, core: &mut Core) {
        let index = core.configurations.index();
        if let Some(requester) = self.change_requester.take() {
            core.answer_admin(requester, AdminOutcome::Done(index));
        }
    }

    /// Returns the configuration in which all learners that wait for promotion and have caught up
    /// are voters, or `None` if there are none.
    fn promotion(&mut self, core: &mut Core) -> Option<Configuration> {
        let configuration = core.configurations.configuration();
        if !configuration.has_pending_promotion() {
            return None;
        }
        let has_caught_up = |peer: &Peer| {
            self.progress.get(peer).is_some_and(|progress| {
                progress.is_replicating()
                    && progress.active
                    && progress.match_index() >= self.round_commit.max(self.first_index)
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
        let promoted = self.take_free_seats(core, promoted, &ready)?;
        core.counters.promotions += ready.len() as u64;
        Some(promoted)
    }

    /// Returns the configuration with the latest versions that all members support, or `None` if it
    /// has them.
    fn with_raised_versions(&self, core: &Core) -> Option<Configuration> {
        let configuration = core.configurations.configuration();
        let current = configuration.versions();
        let mut supported = core.config.versions();
        supported.unsupported_by(current)?;
        for peer in core.configurations.others().iter() {
            // The next process of a silent member may support less.
            if !self.is_responsive(core, *peer) {
                return None;
            }
            supported = supported.min(self.progress.get(peer)?.capabilities?.versions);
        }
        let raised = supported.max(current);
        (raised != current).then(|| configuration.with_versions(raised))
    }
}

impl Core {
    /// Handles that another configuration is in force.
    pub(crate) fn on_members_changed(&mut self) {
        self.peers.retain_members(self.configurations.configuration());
        self.seats.changed_at = self.clock.elapsed;
        self.record_admission_of_voter();
        let configuration = Arc::clone(self.configurations.configuration());
        self.emit(Event::MembersChanged { configuration });
    }
}
