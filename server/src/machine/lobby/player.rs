//! The step of a player, and the changes of its [phase](super::phase).

use std::mem;
use std::time::Duration;

use hamok::embedding::RequestId;
use hamok::operating::{GroupId, JoinRefusal, Membership, Problem, Status};
use hamok::{NodeId, Ticks};

use super::calls::{Call, Check, Progress, Situation, Wait};
use super::connectivity::Connectivity;
use super::costs::Source;
use super::io::{Action, CallFailure, Event, Recovery, Request, RequestNumber};
use super::phase::{Ending, Exit, Phase, Step};
use super::recovery::Observer;
use super::view::View;
use super::{leaving, policy, refusals};
use crate::lobby::{LobbyPhase, LobbyStatus};
use crate::machine::io::LobbyCall;

/// The state of one node in its lobby.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Player {
    timeouts: Timeouts,
    phase: Phase,
    /// The time of [`Event::StopsAt`].
    deadline: Option<Duration>,
    calls: Vec<Call>,
    /// What the next request to withdraw an announcement waits for.
    withdrawal: Wait,
    next_request: RequestNumber,
    connectivity: Connectivity,
    observer: Observer,
    /// Whether the last policy has let the node admit and promote players.
    decides: bool,
    /// The latest time of the next review. The view must be complete then.
    pub(crate) next_review: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Timeouts {
    pub(crate) election: Duration,
    pub(crate) lock: Duration,
    pub(crate) request: Ticks,
}

const REVIEW_INTERVAL: Duration = Duration::from_millis(200);
/// The longest time between two steps while a call is pending.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// For how many request timeouts an announcement lasts: for preparing, for winding down, and for leaving.
const ANNOUNCEMENT: u64 = 3;
/// The election timeouts for which a player stays after the end. Another one may need the first to detect a silent
/// connection. Stopping can take a further one, and `Handle::end` promises three in all.
const END_TIME: f64 = 1.75;
/// The election timeouts after which a refusal that was not repeated is over. A player asks once in each.
const REFUSAL_TIME: u32 = 5;

impl Player {
    /// Returns the player of a node that starts now. Its server has looked for the lobby since `begun`.
    pub(crate) fn new(timeouts: Timeouts, begun: Duration, now: Duration) -> Self {
        Self {
            timeouts,
            phase: Phase::Joining,
            deadline: None,
            calls: Vec::new(),
            withdrawal: Wait::Nothing,
            next_request: RequestNumber::default(),
            connectivity: Connectivity::new(timeouts.election, now),
            observer: Observer::new(timeouts.lock, begun),
            decides: false,
            next_review: now,
        }
    }

    /// Tells a new player how it has replaced the former one.
    pub(crate) fn after(mut self, recovery: Option<Recovery>) -> Self {
        match recovery {
            Some(Recovery::Join(group)) => self.observer.joins = Some(group),
            Some(Recovery::Return { needs_press, .. }) => {
                self.observer.needs_press.extend(needs_press)
            }
            Some(Recovery::Found { .. }) | None => {}
        }
        self
    }

    /// Takes the events since the last step. Call it before the first step of the node, and after each.
    pub(crate) fn step(&mut self, now: Duration, view: &View, events: &[Event]) -> Vec<Action> {
        let former_phase = self.phase;
        let mut actions = Vec::new();

        self.observer.on_view(view, now);
        for event in events {
            match *event {
                Event::ViewChanged => self.next_review = now,
                Event::Call(id, call) => self.on_call(view, id, call),
                Event::Reply(number, result) => self.on_reply(view, number, result),
                Event::Refused(reason) => self.on_refused(now, reason),
                Event::StopsAt(time) => self.deadline = Some(time),
                Event::Surveyed(ref seen) => {
                    self.observer.on_survey(view, self.connectivity.reach, seen, now, &mut actions);
                    self.next_review = now;
                }
                Event::Sought { is_led } => {
                    self.observer.on_sought(is_led, self.phase, now, &mut actions);
                }
                Event::Pressed(press) => self.observer.on_press(press),
            }
        }
        if view.rules.has_ended && self.phase.ending().is_none() {
            self.end(now, Ending::Ended);
        }

        if self.phase == Phase::Joining && view.is_ready {
            self.phase = Phase::Playing;
        }

        self.advance_calls(now, view, &mut actions);
        self.withdraw_announcement(view, &mut actions);

        let decides = view.leads_with_latest_rules && !leaving::keeps_members(view, self.phase);
        if self.phase != former_phase || decides != self.decides || now >= self.next_review {
            self.decides = decides;
            self.review(now, view, &mut actions);
        }

        let problem = self.problem();
        if problem != former_phase.problem() {
            actions.push(Action::SetProblem(problem));
        }
        actions
    }

    /// Returns the only group that it may join, until its data has arrived. Its server keeps the former data meanwhile.
    pub(crate) fn joins(&self) -> Option<GroupId> {
        self.observer.joins
    }

    /// Returns whose data it would have after a call of `recover`, if that is possible.
    pub(crate) fn source_of_recovery(&self, me: NodeId) -> Option<Source> {
        let of_founder = |id| if id == me { Source::Own } else { Source::Founder(id) };
        self.observer.successor.map(Source::Group).or(self.observer.founder.map(of_founder))
    }

    /// Returns the same for `switch_group`.
    pub(crate) fn source_of_switch(&self) -> Option<Source> {
        self.observer.first_rival.map(Source::Group)
    }

    /// Whether its node must send nothing, so that it does not revive a former group.
    pub(crate) fn is_muted(&self) -> bool {
        self.observer.is_muted
    }

    /// Returns the phase that a game sees. `status` includes the problem that the server has found.
    pub(crate) fn phase_for_game(&self, status: &Status) -> LobbyPhase {
        self.phase.for_game(status, self.observer.stranded)
    }

    /// Returns why the leader refuses this player, or that the lobby has ended.
    pub(crate) fn problem(&self) -> Option<Problem> {
        self.phase.problem()
    }

    /// Whether it was removed at its own request, which is no problem.
    pub(crate) fn has_left(&self) -> bool {
        self.phase.ending() == Some(Ending::Left)
    }

    /// Returns when the server stops, if the player has left or its lobby has ended.
    pub(crate) fn stops_at(&self) -> Option<Duration> {
        let Phase::Over { stops_at, .. } = self.phase else { return None };
        Some(self.deadline.map_or(stops_at, |deadline| deadline.min(stops_at)))
    }

    /// Returns when the server stops although the player has not left. It waits while the others need its vote.
    pub(crate) fn gives_up_at(&self, view: &View) -> Option<Duration> {
        let is_leaving = matches!(self.phase, Phase::Leaving(_));
        self.deadline.filter(|_| !(is_leaving && leaving::is_needed(view)))
    }

    fn on_call(&mut self, view: &View, id: RequestId, kind: LobbyCall) {
        let deadline = view.uptime.get().saturating_add(self.timeouts.request.get());
        let has_announced = kind == LobbyCall::Leave && self.phase.exit().is_some();
        let check = if leaving::must_announce(view) && !has_announced {
            Check::Announce
        } else if self.deadline.is_none() {
            Check::Confirm
        } else {
            Check::Skip
        };
        let call = Call::new(id, kind, Ticks::new(deadline), check);

        let begins_to_leave = match self.phase {
            Phase::Joining | Phase::Playing => call.leaves(),
            Phase::Refused { .. } => call.leaves() && self.phase.final_refusal().is_none(),
            Phase::Leaving(_) => kind == LobbyCall::PrepareLeave,
            Phase::Over { .. } => false,
        };
        if begins_to_leave {
            self.phase = Phase::Leaving(Step::Checking);
        }
        self.calls.push(call);
    }

    fn on_reply(&mut self, view: &View, number: RequestNumber, result: Result<(), CallFailure>) {
        let awaited = Wait::Reply(number);
        if self.withdrawal == awaited {
            self.withdrawal = Wait::pause(view.uptime);
        } else if let Some(call) = self.calls.iter_mut().find(|call| call.wait == awaited) {
            call.on_reply(result, view.uptime);
        }
    }

    fn on_refused(&mut self, now: Duration, reason: JoinRefusal) {
        let refused = Phase::Refused { reason, at: now };
        let applies = match self.phase {
            Phase::Joining | Phase::Refused { .. } | Phase::Playing => true,
            Phase::Leaving(Step::Checking) => refused.final_refusal().is_some(),
            Phase::Leaving(Step::WindingDown { .. }) | Phase::Over { .. } => false,
        };
        if applies {
            self.phase = refused;
        }
    }

    fn advance_calls(&mut self, now: Duration, view: &View, actions: &mut Vec<Action>) {
        let is_alone = self.connectivity.observe_company(view, now);
        let announcement = Ticks::new(self.timeouts.request.get().saturating_mul(ANNOUNCEMENT));

        // The end needs an election timeout to reach the others.
        let may_end = self.deadline.is_some_and(|deadline| {
            now + self.timeouts.election >= deadline || !leaving::may_find_successor(view)
        });

        let mut has_failed_to_leave = false;
        for mut call in mem::take(&mut self.calls) {
            let situation = Situation { view, phase: self.phase, is_alone, may_end, announcement };
            let progress = call.advance(&situation);
            let Some(result) = self.follow(now, view, &mut call, progress, actions) else {
                self.calls.push(call);
                continue;
            };

            has_failed_to_leave |= call.leaves() && result.is_err();
            actions.push(Action::Reply(call.id, result));
            self.next_review = now;
        }

        let gives_up = match self.phase {
            Phase::Leaving(Step::WindingDown { until, .. }) if view.uptime >= until => true,
            Phase::Leaving(_) => has_failed_to_leave,
            Phase::Joining | Phase::Refused { .. } | Phase::Playing | Phase::Over { .. } => false,
        };
        if gives_up && !self.calls.iter().any(Call::leaves) {
            self.resume(view);
        }
        if !self.calls.is_empty() {
            actions.push(Action::WakeAt(now + POLL_INTERVAL));
        }
    }

    /// Does what a call has decided. Returns its result if it has ended.
    fn follow(
        &mut self,
        now: Duration,
        view: &View,
        call: &mut Call,
        progress: Progress,
        actions: &mut Vec<Action>,
    ) -> Option<Result<(), CallFailure>> {
        match progress {
            Progress::Waits => return None,
            Progress::Requests(request) => {
                let time_left = Ticks::new(call.deadline.get().saturating_sub(view.uptime.get()));
                call.wait = self.request(request, Some(time_left), actions);
                return None;
            }
            Progress::Ends(result) => return Some(result),
            Progress::Prepared(exit) => {
                let rest = self.timeouts.request.get().saturating_mul(ANNOUNCEMENT - 1);
                let until = Ticks::new(call.deadline.get().saturating_add(rest));
                self.phase = Phase::Leaving(Step::WindingDown { exit, until });
            }
            Progress::Left(Exit::Removal) => self.end(now, Ending::Left),
            Progress::Left(Exit::Last) => {
                self.phase = Phase::Over { ending: Ending::Ended, stops_at: now };
            }
        }
        Some(Ok(()))
    }

    /// The announcement may also be that of an earlier process.
    fn withdraw_announcement(&mut self, view: &View, actions: &mut Vec<Action>) {
        let stays = !matches!(self.phase, Phase::Leaving(_) | Phase::Over { .. });
        if stays && self.withdrawal.is_over(view.uptime) && view.rules.leaving.contains(&view.me.id)
        {
            self.withdrawal = self.request(Request::Withdraw(view.me.id), None, actions);
        }
    }

    fn request(
        &mut self,
        request: Request,
        timeout: Option<Ticks>,
        actions: &mut Vec<Action>,
    ) -> Wait {
        let number = self.next_request;
        self.next_request = number.next();
        actions.push(Action::Request { number, request, timeout });
        Wait::Reply(number)
    }

    /// Applies the rules that depend on time, and on all rows of the view.
    fn review(&mut self, now: Duration, view: &View, actions: &mut Vec<Action>) {
        self.next_review = now + REVIEW_INTERVAL;
        self.review_phase(now, view);

        let status = LobbyStatus {
            successors: policy::successors(view),
            is_closed: view.rules.is_closed,
            max_players: view.rules.max_players,
            has_ended: self.phase.has_lobby_ended(view),
            founder: self.observer.founder,
            own_founder: self.observer.own_founder,
            split: self.observer.split,
            players: view.players(),
            ..LobbyStatus::default()
        };
        let had_dial_time = self.connectivity.observe_dial_time(view, now);
        let gets_no_vote = policy::gets_no_vote(view, had_dial_time);
        self.connectivity.observe_reach(view, now);

        let reach = self.connectivity.reach;
        let mut policy = policy::policy(view, self.phase, reach, self.decides);
        // The other group decides whether there is a seat, so this refusal takes precedence.
        if self.decides && self.observer.stranded == LobbyPhase::Superseded {
            policy.refusal = Some(refusals::SUPERSEDED);
        }

        actions.push(Action::SetStatus { status, gets_no_vote });
        actions.push(Action::SetPolicy(policy));
        actions.push(Action::SetReach(reach));
    }

    fn review_phase(&mut self, now: Duration, view: &View) {
        match self.phase {
            Phase::Refused { reason, at } => {
                let has_expired = reason != JoinRefusal::Change(refusals::ENDED)
                    && now - at >= self.timeouts.election * REFUSAL_TIME;
                if view.leader.is_some() || has_expired {
                    self.resume(view);
                }
            }
            Phase::Over { ending, .. } if view.others().next().is_none() => {
                self.phase = Phase::Over { ending, stops_at: now };
            }
            Phase::Joining | Phase::Playing | Phase::Leaving(_) | Phase::Over { .. } => {}
        }
    }

    /// Continues after a refusal, or after an attempt to leave.
    fn resume(&mut self, view: &View) {
        self.phase = if self.calls.iter().any(Call::leaves) {
            Phase::Leaving(Step::Checking)
        } else if matches!(view.membership, Membership::Voter | Membership::Learner) {
            Phase::Playing
        } else {
            Phase::Joining
        };
    }

    fn end(&mut self, now: Duration, ending: Ending) {
        let stops_at = match ending {
            Ending::Left => now,
            // The others need the leader, its majority and their relays until they have applied the end.
            Ending::Ended => now + self.timeouts.election.mul_f64(END_TIME),
        };
        self.phase = Phase::Over { ending, stops_at };
    }
}
