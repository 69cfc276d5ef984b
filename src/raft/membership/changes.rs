//! Membership changes (Raft §6): how a leader starts them, leaves a joint configuration and promotes
//! learners.
//!
//! A leader starts a change only after the previous one is committed, and after an entry of its own
//! term is. Without the second condition, two leaders could each change one member and use quorums
//! that do not overlap (Raft thesis §4.1, as corrected in 2015). Once a joint configuration is
//! committed, the leader leaves it, even if an earlier leader started it.
//!
//! Removals that wait for the same change share one joint configuration. Their requests are answered
//! when the configuration after it is committed, so no later election or commit needs a removed member.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::interface::Event;
use crate::log::Payload;
use crate::raft::admin_requests::are_removals;
use crate::raft::progress::Progress;
use crate::raft::roles::{AdminRequester, Leader};
use crate::raft::state::Core;
use crate::types::{Configuration, Identity, Member, MemberChange, MemberRole, Peer};
use crate::wire::{AdminOutcome, AdminRefusal, Task};

impl Leader {
    /// Starts a requested change. Returns the outcome if there is nothing to append.
    pub(in crate::raft) fn begin_requested_change(
        &mut self,
        core: &mut Core,
        requester: AdminRequester,
        changes: Vec<MemberChange>,
    ) -> Option<AdminOutcome> {
        match self.checked_change(core, &changes) {
            Err(reason) => Some(AdminOutcome::Refused(reason)),
            Ok(target) if target == **core.configurations.configuration() => {
                Some(AdminOutcome::Done(core.configurations.index()))
            }
            Ok(target) => {
                let mut requesters = Vec::from([requester]);
                let target = self.with_waiting_removals(core, changes, target, &mut requesters);
                self.append_configuration(core, target);
                self.admin.running = requesters;
                None
            }
        }
    }

    /// Returns the configuration after these changes, or why they are refused.
    fn checked_change(
        &self,
        core: &Core,
        changes: &[MemberChange],
    ) -> Result<Configuration, AdminRefusal> {
        let current = core.configurations.configuration();
        let mut target = current.changed(changes).map_err(AdminRefusal::Change)?;
        if core.seats.lobby().is_some()
            && target.is_joint()
            && are_removals(changes)
            && !self.has_responsive_majority(core, &target)
        {
            self.demote_silent_voters(core, &mut target);
        }
        if target != **current && !self.has_responsive_majority(core, &target) {
            return Err(AdminRefusal::NoResponsiveMajority);
        }
        Ok(target)
    }

    /// Adds the waiting removals to a change that only removes members. Removals commute, so the
    /// result is that of one after the other.
    ///
    /// A removal that would be refused continues to wait: the others are not committed yet.
    fn with_waiting_removals(
        &mut self,
        core: &Core,
        mut merged: Vec<MemberChange>,
        mut target: Configuration,
        requesters: &mut Vec<AdminRequester>,
    ) -> Configuration {
        for (requester, task) in core::mem::take(&mut self.admin.waiting) {
            if let Task::Change(changes) = &task
                && let both = [merged.as_slice(), changes].concat()
                && are_removals(&merged)
                && are_removals(changes)
                && let Ok(checked) = self.checked_change(core, &both)
            {
                (merged, target) = (both, checked);
                requesters.push(requester);
            } else {
                self.admin.waiting.push((requester, task));
            }
        }
        target
    }

    /// Continues the change in progress, or begins the next one.
    #[inline]
    pub(crate) fn advance_membership_change(&mut self, core: &mut Core) {
        self.advance_configuration(core);
        if core.may_lack_first_command {
            self.append_first_command(core);
        }
        if !self.admin.is_idle() {
            self.advance_admin_requests(core);
        }
    }

    /// Takes the next step of a change once the last one is committed: leaves a joint
    /// configuration, promotes learners, or raises the versions.
    fn advance_configuration(&mut self, core: &mut Core) {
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
        self.answer_change_requesters(core);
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
    pub(in crate::raft) fn may_begin_change(&self, core: &Core) -> bool {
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
        // The previous change may have been committed in this step, and this one may undo it.
        if !core.configurations.configuration().is_joint() {
            self.answer_change_requesters(core);
        }

        core.counters.changes_started += 1;
        self.round_at_change = self.round;
        let others = core.configurations.others();
        let removed_members: Vec<Identity> = others
            .iter()
            .filter(|&&peer| !configuration.contains(peer))
            .filter_map(|&peer| core.peers.latest_life(peer))
            .collect();
        self.removed_members.extend(removed_members);
        self.record_departures(core, &configuration);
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
                let at_start = self.announcements.demand(self.round + 1);
                self.progress.insert(peer, Progress::new(last, now, at_start));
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

    /// Answers the requests that the committed configuration fulfils.
    fn answer_change_requesters(&mut self, core: &mut Core) {
        let done = AdminOutcome::Done(core.configurations.index());
        while let Some(requester) = self.admin.running.pop() {
            if requester.node.is_none() && !core.is_member() {
                self.admin.own_removal = Some((requester, done));
            } else {
                core.answer_admin(requester, done);
            }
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
                    && progress.has_caught_up()
                    && progress.match_index() >= self.first_index
                    && progress.supports(configuration.versions())
            })
        };
        let ready: Vec<Peer> = configuration
            .members()
            .filter(|(_, member)| matches!(member.role, MemberRole::Learner { promote: true, .. }))
            .map(|(peer, _)| peer)
            .filter(has_caught_up)
            .filter(|peer| self.may_promote(core, *peer))
            .collect();
        if ready.is_empty() {
            return None;
        }
        let promoted = configuration.promoted(&ready).ok()?;
        let mut promoted = self.take_free_seats(core, promoted, &ready)?;
        if let Some(voter) = core.voter_to_demote() {
            promoted.demote_if_voter(voter);
        }
        core.counters.promotions += ready.len() as u64;
        Some(promoted)
    }
}

impl Core {
    /// Whether a task is a transfer to a learner that has just joined, and is about to be promoted.
    ///
    /// The wait is measured at the leader's `next_check`, so that it ends in a tick that is announced.
    pub(in crate::raft) fn awaits_promotion(&self, task: &Task, next_check: u64) -> bool {
        let Task::Transfer(Some(to)) = task else { return false };
        let is_promoted = |(peer, member): (Peer, &Member)| {
            peer.id == *to && matches!(member.role, MemberRole::Learner { promote: true, .. })
        };
        next_check.saturating_sub(self.seats.changed_at) <= self.config.election_timeout.get()
            && self.configurations.configuration().members().any(is_promoted)
    }

    /// Handles that another configuration is in force.
    pub(crate) fn on_members_changed(&mut self) {
        self.peers.retain_members(self.configurations.configuration());
        self.seats.changed_at = self.clock.elapsed;
        self.record_admission_of_voter();

        // The entry with this node's metadata may be lost, or one of an earlier life may be late.
        if self.is_member() && !self.hard.join_requested {
            self.announce_new_metadata();
        }

        let configuration = Arc::clone(self.configurations.configuration());
        self.emit(Event::MembersChanged { configuration });
    }
}
