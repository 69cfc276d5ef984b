//! What a node does as time passes: election timeouts, heartbeats and the leader's checks.

use super::roles::{Follower, Leader};
use super::state::{Core, Raft, Role, draw_timeout};
use crate::config::Priority;
use crate::types::{Identity, NodeId};

impl Raft {
    /// Sets the clock to `now` and handles every timer that has expired.
    pub(crate) fn tick(&mut self, now: u64) {
        self.core.record_disk_progress(now);
        self.core.clock.now = now;
        if self.core.is_muted() {
            return;
        }
        if self.core.discovery.as_ref().is_some_and(|discovery| discovery.next_round_at() <= now) {
            self.continue_discovery();
        }
        if self.core.probes.next_at <= now {
            self.probe();
        }
        match &mut self.role {
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                // Raft §5.2: a node that gets no message from a leader in time starts an election.
                let timed_out = self.election_deadline() <= now;
                if timed_out {
                    self.core.begin_probes();
                }
                if timed_out && self.core.may_campaign() {
                    self.core.greet_contacts();
                    self.become_pre_candidate();
                } else if timed_out {
                    self.look_for_leader();
                }
            }
            Role::Leader(leader) => {
                leader.end_late_transfer(&mut self.core);
                let is_check_due = leader.next_quorum_check <= now;
                if leader.check_quorum(&mut self.core) {
                    leader.tick_leader(&mut self.core);
                    if is_check_due {
                        leader.check_round_trip(&mut self.core);
                    }
                } else {
                    self.become_follower(None);
                    self.core.record_own_removal();
                }
            }
        }
    }

    /// Returns the time at which the next timer expires.
    #[inline]
    pub(crate) fn next_tick(&self) -> u64 {
        if self.core.is_muted() {
            return u64::MAX;
        }
        let role = match &self.role {
            Role::Leader(leader) if leader.may_begin_request(&self.core) => self.core.clock.now,
            Role::Leader(leader) => leader
                .next_tick()
                .min(leader.next_free_seat(&self.core))
                .min(leader.next_chance_to_switch(&self.core)),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_)
                if self.expects_no_leader() =>
            {
                u64::MAX
            }
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {
                self.election_deadline()
            }
        };
        let next = role.min(self.core.probes.next_at);
        self.core.discovery.as_ref().map_or(next, |discovery| next.min(discovery.next_round_at()))
    }

    /// If the leader's process has ended, ends the minimum election timeout, which protects a leader from
    /// needless elections. The random part remains, so that nodes do not compete.
    pub(crate) fn on_peer_ended(&mut self, id: NodeId) {
        if let Role::Follower(follower) = &mut self.role
            && follower.leader.is_some_and(|leader| leader.peer.id == id)
        {
            follower.earliest_election = follower.earliest_election.min(self.core.clock.now);
            follower.leader_alive_until = self.core.clock.now;
        }
    }

    /// Handles an election timeout on a node that may not campaign. It sends a `Hello` to all
    /// members: if it was removed from the group, one of them replies so.
    fn look_for_leader(&mut self) {
        if self.expects_no_leader() {
            return;
        }
        self.become_follower(None);
        if self.core.hard.removed.is_some() {
            return; // A removed node contacts the group only if it asks to rejoin.
        }
        self.core.greet_members();
        self.core.greet_contacts();
    }

    /// Whether no leader sends messages to this node: it has no group, or it was removed.
    fn expects_no_leader(&self) -> bool {
        self.core.hard.group.is_none()
            || (self.core.hard.removed.is_some() && self.leader().is_none())
    }

    fn election_deadline(&self) -> u64 {
        match &self.role {
            Role::Follower(follower) => follower.deadline(),
            Role::PreCandidate(candidate) => candidate.deadline,
            Role::Candidate(candidate) => candidate.deadline,
            Role::Leader(_) => u64::MAX,
        }
    }
}

impl Leader {
    fn tick_leader(&mut self, core: &mut Core) {
        if self.next_heartbeat <= core.clock.now {
            self.send_heartbeats(core);
        }
        if self.next_check <= core.clock.now {
            self.next_check = self.next_heartbeat;
            self.owners.check_is_due = true;
            self.leases.check_is_due = true;
            self.change_silent_members(core);
            core.greet_absent_member();
            self.begin_automatic_transfer(core);
        }
    }
}

impl Core {
    /// Draws the time at which an election that starts now times out.
    pub(super) fn draw_election_deadline(&mut self) -> u64 {
        let timeout = self.draw_election_timeout();
        self.clock.now.saturating_add(timeout)
    }

    pub(super) fn new_follower(&mut self, leader: Option<Identity>) -> Follower {
        let timeout = self.draw_election_timeout();
        Follower::new(leader, self.clock.now, self.config.election_timeout, timeout)
    }

    /// Returns the end of a minimum election timeout that starts now.
    pub(super) fn earliest_election(&self) -> u64 {
        self.clock.now.saturating_add(self.config.election_timeout.get())
    }

    fn draw_election_timeout(&mut self) -> u64 {
        let timeout = draw_timeout(&mut self.rng, self.config.election_timeout);
        match self.config.priority {
            Priority::Normal => timeout,
            // Gives the other voters time for several elections.
            Priority::Low => timeout.saturating_mul(LOW_PRIORITY_FACTOR),
        }
    }
}

/// How many times longer the election timeout of a low-priority node is.
const LOW_PRIORITY_FACTOR: u64 = 4;
