//! Follows the node and the network of a player, and instructs its core while it leads.

use std::mem;
use std::time::Duration;

use hamok::{
    Config, Index, Input, JoinRefusal, LobbyPolicy, MemberRole, Membership, NodeId, Problem,
    ProblemKind, RequestId, Status, Ticks,
};

use super::admission;
use super::calls::{Calls, Exit, POLL_INTERVAL, Situation, request};
use super::mesh::Mesh;
use super::rules::{self, Rules};
use super::versions::Versions;
use crate::lobby::LobbyStatus;
use crate::machine::identity::seats::is_replaced;
use crate::machine::io::LobbyCall;
use crate::machine::lobby::{Reach, ranked_entry};
use crate::machine::network::Network;
use crate::machine::slot::Slot;
use crate::machine::stepper::Stepper;
use crate::settings::Settings;

/// What a server has for one node of a lobby.
pub(crate) struct Player {
    pub(crate) status: LobbyStatus,
    /// Whether `ready` need not wait for a promotion.
    pub(crate) gets_no_vote: bool,
    pub(crate) reach: Reach,
    /// Why the leader refuses this player, or that the lobby has ended.
    pub(crate) problem: Option<Problem>,
    /// When the server stops, since it has left or its lobby has ended.
    pub(crate) stops_at: Option<Duration>,
    /// The calls that have arrived in this step. Their timeouts begin after its ticks.
    pub(crate) arrived: Vec<(RequestId, LobbyCall)>,
    calls: Calls,
    rules: Rules,
    /// The entry up to which the rules were read.
    applied: Option<Index>,
    /// Those from the settings of a host.
    first_rules: Rules,
    versions: Versions,
    policy: Option<LobbyPolicy>,
    /// What the last review has seen, and the latest time of the next one.
    reviewed: Option<Basis>,
    next_review: Duration,
    /// Whether another player has shown how well this one is reached.
    is_reach_observed: bool,
    /// The last times at which the reach was not lower, another member responded, this player was no learner that
    /// has caught up, and the leader refused it.
    reached_at: Duration,
    accompanied_at: Duration,
    caught_up_at: Duration,
    refused_at: Duration,
    election_timeout: Duration,
}

/// A change of any field causes a review at once.
#[derive(PartialEq, Eq)]
struct Basis {
    connections: u64,
    members: Index,
    leader: Option<NodeId>,
    decides: bool,
}

const REVIEW_INTERVAL: Duration = Duration::from_millis(200);
/// The election timeouts in which players that can connect to each other have done so.
const DIAL_TIME: u32 = 3;
/// The election timeouts for which a player stays after the end. Another one may need the first to detect a silent
/// connection. Stopping can take a further one, and the manual promises three in all.
const END_TIME: f64 = 1.75;
/// The election timeouts after which a refusal that was not repeated is over. A player asks once in each.
const REFUSAL_TIME: u32 = 5;

impl Player {
    pub(crate) fn new(
        config: &Config,
        settings: &Settings,
        stepper: &mut Stepper,
        now: Duration,
    ) -> Self {
        let is_host = settings.lobby.is_some_and(|lobby| lobby.is_new);
        let first_rules = Rules {
            max_players: settings.max_players.filter(|_| is_host),
            keeps_version: settings.keeps_format_version && is_host,
            ..Rules::default()
        };
        if let limit @ Some(_) = first_rules.max_players {
            stepper.own_request(request(rules::set_max_players(limit)).until_known());
        }
        if first_rules.keeps_version {
            stepper.own_request(request(rules::keep_version()).until_known());
        }

        Self {
            status: LobbyStatus::default(),
            gets_no_vote: false,
            reach: Reach::All,
            problem: None,
            stops_at: None,
            arrived: Vec::new(),
            calls: Calls::new(config),
            rules: Rules::default(),
            applied: None,
            first_rules,
            versions: Versions::new(settings),
            policy: None,
            reviewed: None,
            next_review: now,
            is_reach_observed: false,
            reached_at: now,
            accompanied_at: now,
            caught_up_at: now,
            refused_at: now,
            election_timeout: settings.duration(config.election_timeout),
        }
    }

    /// Whether it was removed at its own request, which is no problem.
    pub(crate) fn has_left(&self) -> bool {
        self.calls.exit == Some(Exit::Removed)
    }

    pub(crate) fn on_refused(&mut self, reason: JoinRefusal, now: Duration) {
        if !self.status.has_ended {
            self.problem = Some(admission::problem(reason));
            self.refused_at = now;
        }
    }

    /// Runs before the first step of the node, and after each.
    pub(crate) fn poll(
        &mut self,
        slot: &mut impl Slot,
        network: &mut Network,
        stepper: &mut Stepper,
    ) {
        let now = network.context.now;
        let status = slot.status();
        if self.applied.replace(status.applied) != Some(status.applied) {
            let rules = Rules::read(&slot.node(), &self.first_rules);
            if rules != self.rules {
                self.rules = rules;
                self.reviewed = None;
            }
        }

        self.poll_calls(&status, network, stepper);

        // A new leader may not have applied the latest rules yet.
        let decides = status.fence.is_some_and(|fence| fence.index() <= status.applied)
            && !self.calls.keeps_members(&status.configuration, stepper.uptime);
        let basis = Some(Basis {
            connections: network.players.version,
            members: status.configuration_index,
            leader: status.leader,
            decides,
        });
        if basis == self.reviewed && now < self.next_review {
            return;
        }
        self.reviewed = basis;
        self.next_review = now + REVIEW_INTERVAL;

        let mesh = Mesh { status: &status, network };
        self.review_status(mesh, now);
        self.review_vote(mesh, now);
        self.review_reach(mesh, now);

        let policy = self.policy(mesh, decides);
        if self.policy.as_ref() != Some(&policy) {
            slot.node_mut().set_lobby_policy(policy.clone());
            if !policy.promotable.is_empty() || decides && policy.default_version > status.version {
                stepper.push(Input::Tick(Ticks::ZERO));
            }
            self.policy = Some(policy);
        }
        network.own.profile.last_entry = Some(ranked_entry(&status, self.reach));
    }

    fn poll_calls(&mut self, status: &Status, network: &mut Network, stepper: &mut Stepper) {
        let now = network.context.now;
        for (id, call) in mem::take(&mut self.arrived) {
            self.calls.add(id, call, stepper.uptime);
        }

        let mesh = Mesh { status, network };
        if mesh.others().next().is_some() {
            self.accompanied_at = now;
        }
        let situation = Situation {
            mesh,
            rules: &self.rules,
            is_alone: status.configuration.peers().count() == 1
                || self.calls.is_last(stepper.uptime)
                || now - self.accompanied_at >= self.election_timeout * 2,
            has_ended: self.rules.has_ended,
            refusal: self.problem.as_ref().filter(|problem| problem.kind().is_refusal()),
        };
        let replies = self.calls.poll(&situation, stepper);

        if !replies.is_empty() {
            self.reviewed = None;
            network.context.outputs.extend(replies);
        }
        if !self.calls.is_idle() {
            network.context.wake_at(now + POLL_INTERVAL);
        }
    }

    fn review_status(&mut self, mesh: Mesh<'_>, now: Duration) {
        self.status = LobbyStatus {
            successors: mesh.successors(),
            is_closed: self.rules.is_closed,
            max_players: self.rules.max_players,
            has_ended: self.status.has_ended
                || self.rules.has_ended
                || self.calls.exit == Some(Exit::Last),
        };

        if self.status.has_ended {
            self.problem = Some(admission::ended());
        } else if mesh.status.leader.is_some() {
            self.problem = None;
        } else if now - self.refused_at >= self.election_timeout * REFUSAL_TIME {
            self.problem.take_if(|problem| problem.kind() != ProblemKind::LobbyEnded);
        }

        if self.calls.exit.is_some() || self.status.has_ended && mesh.others().next().is_none() {
            self.stops_at = Some(now);
        } else if self.status.has_ended {
            // The others need the leader, its majority and their relays until they have applied the end.
            self.stops_at.get_or_insert(now + self.election_timeout.mul_f64(END_TIME));
        }
    }

    fn review_vote(&mut self, mesh: Mesh<'_>, now: Duration) {
        let is_learner = mesh.status.membership == Membership::Learner;
        if !is_learner || !mesh.status.ready {
            self.caught_up_at = now;
        }

        let may_be_dialed = now - self.caught_up_at < self.election_timeout * DIAL_TIME;
        self.gets_no_vote = !mesh.has_address() || !may_be_dialed && !mesh.may_vote(mesh.me().id);
    }

    /// The reach falls only after a while, and remains when the other players are gone.
    fn review_reach(&mut self, mesh: Mesh<'_>, now: Duration) {
        let observed = mesh.reach();
        self.is_reach_observed |= observed.is_some();
        let role = mesh.status.configuration.member(mesh.me()).map(|member| member.role);

        self.reach = match observed {
            _ if !mesh.has_address() => Reach::Nobody,
            Some(reach) if reach >= self.reach => reach,
            Some(reach) if now - self.reached_at >= self.election_timeout * DIAL_TIME => reach,
            Some(_) => return,
            None if self.is_reach_observed => self.reach,
            None if matches!(role, None | Some(MemberRole::Learner { promote: true, .. })) => {
                Reach::Nobody
            }
            None => Reach::All,
        };
        self.reached_at = now;
    }

    fn policy(&self, mesh: Mesh<'_>, decides: bool) -> LobbyPolicy {
        let policy = self.versions.policy(mesh, &self.rules, decides);
        if !decides {
            return policy;
        }

        // After the end, a voter that stops would make room for a learner that stops next.
        let promotable = if self.status.has_ended { Vec::new() } else { mesh.promotable() };

        let members = &mesh.status.configuration;
        LobbyPolicy {
            index: mesh.status.configuration_index,
            promotable,
            refusal: admission::refusal(&self.status, members),
            replaced: members.voters().find(|voter| is_replaced(*voter, members)),
            ..policy
        }
    }
}
