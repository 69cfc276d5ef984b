//! The calls of a player on its lobby. Each is a short sequence of requests with one deadline.
//!
//! **Leaving.** Only a member can release its entries, so a player must find out beforehand whether it can leave.
//! The last voter cannot while players without a vote remain. If there are such players, each voter first announces
//! that it leaves, and relies only on voters that have not announced it earlier. So one voter always stays.

use std::mem;
use std::time::Duration;

use hamok::{
    AdminRefusal, Call, ChangeRefusal, Config, Configuration, Failure, Membership, NotExecuted,
    Outcome, Problem, Reply, RequestId, Role, Ticks, Unknown,
};

use super::mesh::Mesh;
use super::rules::{self, Rules};
use crate::lobby::LobbyError;
use crate::machine::io::{LobbyCall, Output};
use crate::machine::stepper::Stepper;

pub(super) struct Calls {
    pending: Vec<Pending>,
    timeout: Ticks,
    /// Whether this process has begun to leave, and no such call has failed since.
    is_leaving: bool,
    /// Whether it has also found that it can leave, and so may have released its entries.
    is_prepared: bool,
    /// The request that withdraws an announcement, until its reply.
    withdrawal: Option<RequestId>,
    /// The earliest uptime for the next one.
    next_withdrawal: u64,
    /// The uptime until which a player that has prepared to leave as the last one remains that.
    is_last_until: u64,
    /// The uptime until which a player that has prepared to leave relies on there being no new learner.
    keeps_members_until: u64,
    pub(super) exit: Option<Exit>,
}

/// How a call of `leave` has succeeded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Exit {
    Removed,
    /// No other player remains, so the lobby ends.
    Last,
}

/// What the calls read.
pub(super) struct Situation<'a> {
    pub(super) mesh: Mesh<'a>,
    pub(super) rules: &'a Rules,
    /// Whether all other members have left, or have been silent for a while.
    pub(super) is_alone: bool,
    pub(super) has_ended: bool,
    pub(super) refusal: Option<&'a Problem>,
}

struct Pending {
    id: RequestId,
    call: LobbyCall,
    /// An uptime of the node.
    deadline: u64,
    stage: Stage,
    /// The request of this stage, until its reply.
    request: Option<RequestId>,
    /// The earliest uptime for the next request.
    resumes_at: u64,
    /// The result if the deadline passes. Once it is `Unknown`, it remains.
    failure: Failure,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Writes a rule, or confirms that the lobby has a majority before the player leaves.
    First,
    /// Waits for an admission that has begun under the former rule.
    Settling,
    Leaving,
    Succeeded,
    Failed,
}

/// The ticks between two attempts.
const PAUSE: u64 = 2;
/// The longest time between two steps while a call is pending.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// For how many request timeouts an announcement lasts: for preparing, for winding down, and for leaving.
const ANNOUNCEMENT: u64 = 3;

impl Calls {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            pending: Vec::new(),
            timeout: config.request_timeout,
            is_leaving: false,
            is_prepared: false,
            withdrawal: None,
            next_withdrawal: 0,
            is_last_until: 0,
            keeps_members_until: 0,
            exit: None,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty()
    }

    /// Whether the player winds down in order to end the lobby.
    pub(super) fn is_last(&self, uptime: Ticks) -> bool {
        self.is_leaving && self.exit.is_none() && uptime.get() < self.is_last_until
    }

    /// Whether the player admits and promotes nobody, since a new learner could keep it from leaving.
    ///
    /// Without learners, all other voters may be leaving unannounced. A learner that exists may become its successor.
    pub(super) fn keeps_members(&self, members: &Configuration, uptime: Ticks) -> bool {
        let winds_down =
            self.is_prepared && self.exit.is_none() && uptime.get() < self.keeps_members_until;
        self.is_last(uptime) || winds_down && members.learners().next().is_none()
    }

    pub(super) fn add(&mut self, id: RequestId, call: LobbyCall, uptime: Ticks) {
        self.is_leaving |= is_leave(call);
        self.is_prepared &= call != LobbyCall::PrepareLeave;
        self.pending.push(Pending {
            id,
            call,
            deadline: uptime.get().saturating_add(self.timeout.get()),
            stage: Stage::First,
            request: None,
            resumes_at: 0,
            failure: Failure::NotExecuted(NotExecuted::TimedOut),
        });
    }

    /// Advances all calls, and returns the replies to those that have ended.
    pub(super) fn poll(&mut self, situation: &Situation<'_>, stepper: &mut Stepper) -> Vec<Output> {
        for reply in mem::take(&mut stepper.own_replies) {
            self.on_reply(&reply, stepper.uptime.get());
        }

        let mut replies = Vec::new();
        for mut pending in mem::take(&mut self.pending) {
            self.advance(&mut pending, situation, stepper);
            match pending.stage {
                Stage::Succeeded => replies.push(Output::LobbyReply(pending.id, Ok(()))),
                Stage::Failed => {
                    self.is_leaving &= !is_leave(pending.call);
                    self.is_prepared &= self.is_leaving;
                    let error = LobbyError::Failed(pending.failure);
                    replies.push(Output::LobbyReply(pending.id, Err(error)));
                }
                Stage::First | Stage::Settling | Stage::Leaving => self.pending.push(pending),
            }
        }

        // The announcement may also be that of an earlier process.
        let me = situation.mesh.me().id;
        if !self.is_leaving
            && self.withdrawal.is_none()
            && self.next_withdrawal <= stepper.uptime.get()
            && situation.rules.leaving.contains(&me)
        {
            self.withdrawal = Some(stepper.own_request(request(rules::withdraw_leaving(me))));
        }
        replies
    }

    fn on_reply(&mut self, reply: &Reply, uptime: u64) {
        if self.withdrawal.take_if(|id| *id == reply.id()).is_some() {
            self.next_withdrawal = uptime + PAUSE;
        }
        let awaits = |pending: &&mut Pending| pending.request == Some(reply.id());
        let Some(pending) = self.pending.iter_mut().find(awaits) else { return };
        pending.request = None;

        match (pending.stage, failure_of(reply)) {
            (Stage::Leaving, None) => self.exit = Some(Exit::Removed),
            (Stage::Leaving, Some(failure)) => pending.retry(failure, uptime),
            (Stage::First, failure) if is_leave(pending.call) => match failure {
                Some(Failure::Unknown(_)) => pending.resumes_at = uptime + PAUSE,
                Some(failure) if lacks_majority(&failure) => pending.retry(failure, uptime),
                // A node that has halted, or whose state is full, can still leave.
                Some(_) | None => pending.stage = Stage::Leaving,
            },
            (Stage::First, Some(failure)) => pending.fail(failure),
            (Stage::First, None) => pending.stage = Stage::Settling,
            // The rule is committed, whatever this reply is.
            (Stage::Settling, _) => pending.stage = Stage::Succeeded,
            (Stage::Succeeded | Stage::Failed, _) => unreachable!("the call has had its reply"),
        }
    }

    fn advance(&mut self, pending: &mut Pending, situation: &Situation<'_>, stepper: &mut Stepper) {
        let uptime = stepper.uptime.get();
        let status = situation.mesh.status;
        let is_leave = is_leave(pending.call);
        if situation.has_ended && (is_leave || pending.call == LobbyCall::End)
            || is_leave && self.exit.is_some()
        {
            pending.stage = Stage::Succeeded;
        } else if is_leave && pending.stage == Stage::First {
            if status.membership == Membership::Removed {
                pending.stage = Stage::Leaving;
                pending.request = None;
            } else if let Some(refusal) = situation.refusal {
                pending.fail(Failure::Problem(Box::new(refusal.clone())));
            }
        }
        if pending.request.is_some() || uptime < pending.resumes_at.min(pending.deadline) {
            return;
        }

        let time_left = Ticks::new(pending.deadline.saturating_sub(uptime));
        let next = match pending.stage {
            Stage::Succeeded | Stage::Failed => None,
            Stage::Settling => Some(request(hamok::change_members([]))),
            Stage::First | Stage::Leaving if time_left == Ticks::ZERO => {
                pending.stage = Stage::Failed;
                None
            }
            Stage::First => Some(self.first_request(pending.call, situation.mesh)),
            Stage::Leaving => self.try_to_leave(pending, situation),
        };
        pending.request = next.map(|next| stepper.own_request(next.with_timeout(time_left)));
    }

    fn first_request(&self, call: LobbyCall, mesh: Mesh<'_>) -> hamok::Request {
        let members = &mesh.status.configuration;
        let write = match call {
            LobbyCall::End => rules::end(),
            LobbyCall::SetMaxPlayers(limit) => rules::set_max_players(limit),
            LobbyCall::SetClosed(is_closed) => rules::set_closed(is_closed),
            LobbyCall::PrepareLeave | LobbyCall::Leave => {
                if !members.is_voter(mesh.me()) || members.learners().next().is_none() {
                    return request(hamok::sync());
                }
                let time = Ticks::new(self.timeout.get().saturating_mul(ANNOUNCEMENT));
                rules::announce_leaving(mesh.me().id, time)
            }
        };
        request(write).while_busy()
    }

    /// Returns the request to leave, unless the call must wait or needs none.
    fn try_to_leave(
        &mut self,
        pending: &mut Pending,
        situation: &Situation<'_>,
    ) -> Option<hamok::Request> {
        match way_out(situation, self.is_prepared) {
            Err(reason) => pending.record(Failure::NotExecuted(NotExecuted::Declined(reason))),
            Ok(exit) if pending.call == LobbyCall::PrepareLeave => {
                self.is_prepared = true;

                let time = self.timeout.get().saturating_mul(ANNOUNCEMENT - 1);
                let until = pending.deadline.saturating_add(time);
                if exit == Exit::Last {
                    self.is_last_until = until;
                }
                self.keeps_members_until = until;
                pending.stage = Stage::Succeeded;
            }
            Ok(Exit::Removed) => return Some(request(hamok::leave())),
            Ok(Exit::Last) => {
                self.exit = Some(Exit::Last);
                pending.stage = Stage::Succeeded;
            }
        }
        None
    }
}

impl Pending {
    fn record(&mut self, failure: Failure) {
        if !matches!(self.failure, Failure::Unknown(_)) {
            self.failure = failure;
        }
    }

    fn retry(&mut self, failure: Failure, uptime: u64) {
        self.record(failure);
        self.resumes_at = uptime + PAUSE;
    }

    fn fail(&mut self, failure: Failure) {
        self.record(failure);
        self.stage = Stage::Failed;
    }
}

/// Returns how this player can leave now, or why the leader would refuse it.
fn way_out(situation: &Situation<'_>, is_prepared: bool) -> Result<Exit, AdminRefusal> {
    let Situation { mesh, rules, .. } = situation;
    let status = mesh.status;
    let members = &status.configuration;
    if status.membership != Membership::Voter || !members.new_voters().any(|peer| peer == mesh.me())
    {
        return Ok(Exit::Removed);
    }

    let is_only_voter = members.voters().count() == 1
        && status.role == Role::Leader
        && status.configuration_index <= status.committed;
    if is_only_voter && situation.is_alone {
        return Ok(Exit::Last);
    }

    // Without learners, no voter needs to stay. One that has wound down saves nothing by staying.
    let gives_way = !is_prepared && members.learners().next().is_some();
    let announced = if gives_way { &rules.leaving[..] } else { &[] };
    let earlier = announced.iter().take_while(|id| **id != mesh.me().id);
    if mesh.other_voters().all(|voter| earlier.clone().any(|id| *id == voter.id)) {
        return Err(AdminRefusal::Change(ChangeRefusal::NoVoterLeft));
    }

    // Such a leader demotes no silent voters.
    let has_old_leader = status.leader.is_some_and(|leader| mesh.is_old(leader));
    let remaining = members.new_voters().count() - 1;
    if has_old_leader && mesh.other_voters().count() <= remaining / 2 {
        return Err(AdminRefusal::NoResponsiveMajority);
    }
    Ok(Exit::Removed)
}

pub(super) fn request<R>(call: Call<R>) -> hamok::Request {
    let (request, _) = call.into_parts().expect("texts and numbers can be encoded");
    request
}

fn is_leave(call: LobbyCall) -> bool {
    matches!(call, LobbyCall::PrepareLeave | LobbyCall::Leave)
}

fn lacks_majority(failure: &Failure) -> bool {
    use NotExecuted::{NoGroup, NoLeader, TimedOut};
    matches!(failure, Failure::NotExecuted(NoGroup | NoLeader | TimedOut))
}

fn failure_of(reply: &Reply) -> Option<Failure> {
    match reply.outcome() {
        Outcome::Done { .. } => None,
        Outcome::Refused { reason, .. } => Some(Failure::Refused(*reason)),
        Outcome::NotExecuted(reason) => Some(Failure::NotExecuted(*reason)),
        Outcome::Unknown(reason) => Some(Failure::Unknown(*reason)),
        // Only bulk calls and remote maps have other outcomes.
        _ => Some(Failure::Unknown(Unknown::ResultUnavailable)),
    }
}
