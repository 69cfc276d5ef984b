//! Connects the [`Player`] of a lobby to the node and the network: builds its view, and carries out its actions.

use std::mem;
use std::time::Duration;

use hamok::embedding::{Input, Outcome, Peer, Reply, RequestId, Stored};
use hamok::internal::{LobbyPolicy, SortedMap};
use hamok::operating::{Index, MemberRole, Problem, Status};
use hamok::{Config, Failure, Ticks, Unknown};

use super::identity::card::Card;
use super::identity::history::{Fork, History};
use super::identity::own::Own;
use super::identity::seats::is_replaced;
use super::identity::survey::Survey;
use super::io::Output;
use super::lobby::{
    Action, CallFailure, Counter, Event, Member, Player, Recovery, RequestNumber, Role, Rules,
    Shelf, Sighting, Timeouts, View, cost, group_to_join, last_entry_of, ranked_entry,
};
use super::network::Network;
use super::slot::Slot;
use super::stepper::Stepper;
use super::survey_problem::SurveyProblem;
use crate::address::NO_ADDRESS;
use crate::lobby::{LobbyError, LobbyPhase, LobbyStatus, MatchId, RecoverError};
use crate::settings::Settings;

/// What a server has for one node of a lobby.
pub(crate) struct PlayerDriver {
    pub(crate) player: Player,
    /// What has arrived in this step. The timeouts of calls begin after its ticks.
    pub(crate) events: Vec<Event>,
    pub(crate) status: LobbyStatus,
    /// Whether `ready` need not wait for a promotion.
    pub(crate) gets_no_vote: bool,
    /// How the server continues after this step, if the node ends.
    pub(crate) recovery: Option<Recovery>,
    /// The kept match that the program wants to continue, and its data once the disk has read it.
    pub(crate) wanted_match: Option<(MatchId, Option<Box<Stored>>)>,
    /// That setting, until the server is about to stop.
    pub(crate) follows_recovery: bool,
    /// Whether it has joined another group, and its folder still has the former match. The press can fail until then.
    is_storing: bool,
    /// `None` if the player keeps no matches.
    shelf: Option<Shelf>,
    counter: Counter,
    /// Why this node continues with the match of the former one.
    recovery_failure: Option<RecoverError>,
    election_timeout: Duration,
    /// Whether no member has replied to the last survey, and no leader since then.
    has_no_reply: bool,
    /// What the player has decided after a survey in this step.
    actions: Vec<Action>,
    /// Its rows take long to build, so they are only built for a review.
    view: View,
    /// The version of the connections in the view, and the entry up to which its rules were read.
    connections: u64,
    applied: Option<Index>,
    /// The rules in the settings of a host. They hold until others are stored.
    first_rules: Rules,
    /// The requests of the player that have had no reply yet.
    requests: SortedMap<RequestId, RequestNumber>,
    /// The policy that the node has.
    policy: Option<LobbyPolicy>,
}

/// How the node of a player replaces its former one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Succession {
    pub(crate) recovery: Recovery,
    /// What a founder stores about its match, unless that is unknown.
    pub(crate) fork: Option<Fork>,
}

impl PlayerDriver {
    /// Returns the driver of a node that starts now, perhaps in a `succession`. Its server has looked for the lobby since `begun`.
    pub(crate) fn new(
        me: Peer,
        config: &Config,
        settings: &Settings,
        stepper: &mut Stepper,
        succession: Option<Succession>,
        begun: Duration,
        now: Duration,
    ) -> Self {
        let mut first_rules = Rules::of_host(settings);
        first_rules.forks.extend(succession.and_then(|succession| succession.fork));
        let recovery = succession.map(|succession| succession.recovery);
        let mut recovery_failure = None;
        match recovery {
            Some(Recovery::Found { cut, .. }) => first_rules.cuts.push(cut),
            Some(Recovery::Return { reason, .. }) => recovery_failure = Some(reason),
            Some(Recovery::Join(_)) | None => {}
        }
        for request in first_rules.requests() {
            stepper.own_request(request.until_known());
        }

        let timeouts = Timeouts {
            election: settings.duration(config.election_timeout),
            lock: settings.duration(config.lock_timeout),
            request: config.request_timeout,
        };
        Self {
            player: Player::new(timeouts, begun, now).after(recovery),
            events: Vec::new(),
            status: LobbyStatus::default(),
            gets_no_vote: false,
            recovery: None,
            wanted_match: None,
            is_storing: settings.has_disk && matches!(recovery, Some(Recovery::Join(_))),
            shelf: None,
            counter: Counter::default(),
            recovery_failure,
            follows_recovery: settings.follows_recovery,
            election_timeout: timeouts.election,
            has_no_reply: false,
            actions: Vec::new(),
            view: View::new(me),
            connections: 0,
            applied: None,
            first_rules,
            requests: SortedMap::new(),
            policy: None,
        }
    }

    /// Steps the player. Call it before the first step of the node, and after each.
    pub(crate) fn poll(
        &mut self,
        slot: &mut impl Slot,
        network: &mut Network,
        stepper: &mut Stepper,
        problem: &mut SurveyProblem,
    ) {
        let mut status = slot.status();
        self.view.uptime = stepper.uptime;
        self.update_view(slot, &status, network);
        for reply in mem::take(&mut stepper.own_replies) {
            if let Some(number) = self.requests.remove(&reply.id()) {
                self.events.push(Event::Reply(number, result_of(&reply)));
            }
        }

        let events = mem::take(&mut self.events);
        self.actions.extend(self.player.step(network.context.now, &self.view, &events));
        for action in mem::take(&mut self.actions) {
            match action {
                Action::Request { number, request, timeout } => {
                    self.requests.insert(stepper.own_request(request.encode(timeout)), number);
                }
                Action::Reply(id, result) => {
                    let result =
                        result.map_err(|failure| LobbyError::Failed(Failure::from(failure)));
                    network.context.outputs.push(Output::LobbyReply(id, result));
                }
                Action::WakeAt(time) => network.context.wake_at(time),
                Action::SetPolicy(policy) => self.set_policy(slot, stepper, policy),
                Action::SetStatus { status: of_player, gets_no_vote } => {
                    network.own.history = self.history(&status);
                    self.status = self.with_matches(of_player, &network.own);
                    self.gets_no_vote = gets_no_vote && !self.is_storing;
                }
                Action::SetReach(reach) => {
                    network.own.profile.last_entry = Some(ranked_entry(&status, reach));
                    network.own.profile.log_end = Some(last_entry_of(&status));
                    network.own.profile.cuts.clone_from(&self.view.rules.cuts);
                }
                Action::SetProblem(found) => *problem = SurveyProblem(found),
                Action::Diagnose(_) => unreachable!("`on_survey` returns it"),
                Action::Recover(recovery) => self.recovery = Some(recovery),
                Action::RefusePress(error) => {
                    network.context.outputs.push(Output::RecoveryRefused(error))
                }
            }
        }

        problem.complete(&mut status);
        self.status.phase = self.player.phase_for_game(&status);
        if self.is_storing && self.status.phase == LobbyPhase::Playing {
            self.status.phase = LobbyPhase::Joining;
        }
        self.has_no_reply &= status.leader.is_none();
        self.status.has_no_reply = self.has_no_reply;
    }

    /// Steps the player with a survey, and returns the problem of its group. The next poll carries out the rest.
    pub(crate) fn on_survey(
        &mut self,
        slot: &impl Slot,
        network: &Network,
        me: &Card,
        survey: &Survey,
    ) -> Option<Problem> {
        self.has_no_reply = !survey.cards().any(|card| card.has_group);

        let status = slot.status();
        self.player.next_review = network.context.now;
        self.update_view(slot, &status, network);

        let event = if let Some(group) = self.player.joins() {
            Event::Sought { is_led: group_to_join(me, survey, Some(group)).is_ok() }
        } else {
            let history = self.history(&status).filter(|_| me.has_group)?;
            let seen = Sighting::new(me, &status, survey, self.election_timeout, history);
            Event::Surveyed(Box::new(seen))
        };

        // A press that was withdrawn in this step must not take effect.
        let mut events: Vec<Event> =
            self.events.extract_if(.., |it| matches!(it, Event::Pressed(_))).collect();
        events.push(event);

        let mut problem = None;
        for action in self.player.step(network.context.now, &self.view, &events) {
            if let Action::Diagnose(found) = action {
                problem = found;
            } else {
                self.actions.push(action);
            }
        }
        problem
    }

    /// Returns the match of its node, if that has a group.
    pub(crate) fn history(&self, status: &Status) -> Option<History> {
        self.counter.history(status, &self.view.rules)
    }

    pub(crate) fn with_shelf(mut self, shelf: Option<Shelf>) -> Self {
        self.set_shelf(shelf);
        self
    }

    /// Takes the kept matches after each change.
    pub(crate) fn set_shelf(&mut self, shelf: Option<Shelf>) {
        self.shelf = shelf;
        self.events.push(Event::ViewChanged);
    }

    /// Call it when the disk has confirmed a write.
    pub(crate) fn on_persisted(&mut self) {
        if mem::take(&mut self.is_storing) {
            self.events.push(Event::ViewChanged);
        }
    }

    /// Whether the player has decided in this step to end its node.
    pub(crate) fn ends_node(&self) -> bool {
        self.actions.iter().any(|action| matches!(action, Action::Recover(_)))
    }

    pub(crate) fn gives_up_at(&self) -> Option<Duration> {
        self.player.gives_up_at(&self.view)
    }

    /// Adds what the player cannot know. The costs use the present log, since the last survey may be seconds old.
    fn with_matches(&self, status: LobbyStatus, own: &Own) -> LobbyStatus {
        let history = own.history.as_ref();
        let cost_of = |source| cost(history, source, &own.survey);
        LobbyStatus {
            recovery_cost: self.player.source_of_recovery(own.id).map(cost_of),
            switch_cost: self.player.source_of_switch().map(cost_of),
            keeps_matches: self.shelf.is_some(),
            kept_matches: self.shelf.as_ref().map(|shelf| shelf.list(history)).unwrap_or_default(),
            recovery_failure: self.recovery_failure,
            ..status
        }
    }

    fn update_view(&mut self, slot: &impl Slot, status: &Status, network: &Network) {
        let mut has_other_cost = false;
        if self.counter.is_outdated(status) {
            self.counter.update(&slot.node());
            has_other_cost = self.status.recovery_cost.or(self.status.switch_cost).is_some();
        }

        let view = &mut self.view;
        let mut has_changed = has_other_cost
            || self.connections != network.players.version
            || view.members_index != status.configuration_index
            || view.leader != status.leader;
        if self.applied.replace(status.applied) != Some(status.applied) {
            let rules = Rules::read(&slot.node(), &self.first_rules);
            has_changed |= rules != view.rules;
            view.rules = rules;
        }

        self.connections = network.players.version;
        view.has_address = network.address != NO_ADDRESS;
        view.is_shelf_full = self.shelf.as_ref().is_some_and(Shelf::is_full);
        view.follows_recovery = self.follows_recovery
            && self.wanted_match.is_none()
            && !matches!(self.status.phase, LobbyPhase::Refused(_) | LobbyPhase::Leaving);
        view.membership = status.membership;
        view.is_ready = status.ready;
        view.leader = status.leader;
        view.leads_with_latest_rules = status.fence.is_some_and(|it| it.index() <= status.applied);
        view.members_index = status.configuration_index;
        view.are_members_committed = status.configuration_index <= status.committed;

        if has_changed {
            self.events.push(Event::ViewChanged);
        }
        if has_changed || network.context.now >= self.player.next_review {
            view.members = members(status, network);
            view.absent = status.configuration.absent().map(|peer| peer.id).collect();
        }
    }

    fn set_policy(&mut self, slot: &mut impl Slot, stepper: &mut Stepper, policy: LobbyPolicy) {
        if self.policy.as_ref() == Some(&policy) {
            return;
        }
        slot.node_mut().set_lobby_policy(policy.clone());

        // A leader only begins a change in a step.
        if !policy.promotable.is_empty() {
            stepper.push(Input::Tick(Ticks::ZERO));
        }
        self.policy = Some(policy);
    }
}

fn members(status: &Status, network: &Network) -> Vec<Member> {
    let players = &network.players;
    let configuration = &status.configuration;

    let mut members = Vec::new();
    for (peer, member) in configuration.members() {
        let is_replaced = is_replaced(peer, configuration);
        let responds = peer == status.identity.peer || players.contains(peer.id) && !is_replaced;

        let is_missed_by_hidden_member = status.leader.is_some_and(|leader| {
            let mut hidden = players.hidden_without_way_to(peer.id, leader);
            hidden.any(|id| configuration.incarnations(id).next().is_some())
        });
        members.push(Member {
            peer,
            role: role_of(member.role),
            responds,
            is_replaced,
            dialed: players.dialed_by(peer.id).collect(),
            is_missed_by_hidden_member,
        });
    }
    members
}

fn role_of(role: MemberRole) -> Role {
    match role {
        MemberRole::Voter | MemberRole::Incoming => Role::Voter,
        MemberRole::Outgoing { .. } => Role::Outgoing,
        MemberRole::Learner { promote, .. } => Role::Learner { wants_vote: promote },
        _ => unreachable!("the core has no other role"),
    }
}

fn result_of(reply: &Reply) -> Result<(), CallFailure> {
    match reply.outcome() {
        Outcome::Done { .. } => Ok(()),
        Outcome::Refused { reason, .. } => Err(CallFailure::Refused(*reason)),
        Outcome::NotExecuted(reason) => Err(CallFailure::NotExecuted(*reason)),
        Outcome::Unknown(reason) => Err(CallFailure::Unknown(*reason)),
        // Only bulk calls and remote maps have other outcomes.
        _ => Err(CallFailure::Unknown(Unknown::ResultUnavailable)),
    }
}
