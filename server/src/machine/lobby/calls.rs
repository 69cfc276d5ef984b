//! The calls of a player on its lobby. Each is a short sequence of requests with one deadline.
//!
//! | call | stages |
//! |---|---|
//! | `End`, `SetMaxPlayers`, `SetClosed` | `Writing`, `Settling` |
//! | `PrepareLeave`, `Leave` | `Announcing`, `Settling`, `Leaving` |
//! | the same, of a player that needs no announcement or has made it | `Confirming`, `Leaving` |
//! | the same, if that player must stop soon | `Leaving` |
//!
//! A player that cannot leave and must stop soon continues with `Writing`, to end the lobby.

use hamok::embedding::RequestId;
use hamok::operating::{AdminRefusal, ChangeRefusal, Membership};
use hamok::{NotExecuted, Ticks};

use super::io::{CallFailure, Request, RequestNumber};
use super::leaving;
use super::phase::{Exit, Phase};
use super::view::View;
use crate::machine::io::LobbyCall;

/// A call that has had no reply yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Call {
    pub(super) id: RequestId,
    pub(super) kind: LobbyCall,
    /// An uptime of the node.
    pub(super) deadline: Ticks,
    stage: Stage,
    pub(super) wait: Wait,
    /// The result if the deadline passes. Once it is `Unknown`, it remains.
    failure: CallFailure,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    /// Stores a rule.
    Writing(Request),
    /// Stores that the player [leaves](super::leaving).
    Announcing,
    /// Waits for a change of the members that has begun under the former rules.
    Settling,
    /// Confirms that the lobby has a majority.
    Confirming,
    /// Waits for a way out. A call of `Leave` then takes it.
    Leaving,
    Done(Result<(), CallFailure>),
    Removed,
}

/// What a call does before the player decides how it leaves.
#[derive(Clone, Copy, Debug)]
pub(super) enum Check {
    Announce,
    Confirm,
    /// The server stops soon, so a lost majority would change nothing.
    Skip,
}

/// What the next request of a sequence waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Wait {
    Nothing,
    Reply(RequestNumber),
    Uptime(Ticks),
}

/// What a call does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Waits,
    Requests(Request),
    /// The call ends with this result, which does not decide the phase.
    Ends(Result<(), CallFailure>),
    /// A call of `PrepareLeave` succeeds.
    Prepared(Exit),
    /// A call of `Leave` succeeds.
    Left(Exit),
}

/// What a call reads.
pub(super) struct Situation<'a> {
    pub(super) view: &'a View,
    pub(super) phase: Phase,
    /// Whether all other members have left, or have been silent for a while.
    pub(super) is_alone: bool,
    /// Whether the player ends the lobby instead of waiting for a successor.
    pub(super) may_end: bool,
    /// How long an announcement lasts.
    pub(super) announcement: Ticks,
}

/// The ticks between two attempts.
const PAUSE: u64 = 2;

impl Call {
    pub(super) fn new(id: RequestId, kind: LobbyCall, deadline: Ticks, check: Check) -> Self {
        let stage = match kind {
            LobbyCall::End => Stage::Writing(Request::End),
            LobbyCall::SetMaxPlayers(limit) => Stage::Writing(Request::SetMaxPlayers(limit)),
            LobbyCall::SetClosed(is_closed) => Stage::Writing(Request::SetClosed(is_closed)),
            LobbyCall::DiscardMatch(_) => unreachable!("it only concerns the folder"),
            LobbyCall::PrepareLeave | LobbyCall::Leave => match check {
                Check::Announce => Stage::Announcing,
                Check::Confirm => Stage::Confirming,
                Check::Skip => Stage::Leaving,
            },
        };
        let failure = CallFailure::NotExecuted(NotExecuted::TimedOut);
        Self { id, kind, deadline, stage, wait: Wait::Nothing, failure }
    }

    pub(super) fn leaves(&self) -> bool {
        matches!(self.kind, LobbyCall::PrepareLeave | LobbyCall::Leave)
    }

    /// Takes the reply to the request of this stage.
    pub(super) fn on_reply(&mut self, result: Result<(), CallFailure>, uptime: Ticks) {
        self.wait = Wait::Nothing;
        match (self.stage, result) {
            (Stage::Writing(_), Ok(())) => self.stage = Stage::Settling,
            (Stage::Writing(_), Err(failure)) => self.stage = Stage::Done(Err(failure)),
            (Stage::Settling, _) if self.leaves() => self.stage = Stage::Leaving,
            // The rule is committed, whatever this reply is.
            (Stage::Settling, _) => self.stage = Stage::Done(Ok(())),

            // An announcement removes nobody, so the outcome of the call is still known.
            (Stage::Announcing | Stage::Confirming, Err(CallFailure::Unknown(_))) => {
                self.wait = Wait::pause(uptime)
            }
            (Stage::Announcing | Stage::Confirming, Err(failure)) if lacks_majority(failure) => {
                self.retry(failure, uptime);
            }
            (Stage::Announcing, Ok(())) => self.stage = Stage::Settling,
            // A node that has halted, or whose state is full, can still leave.
            (Stage::Announcing | Stage::Confirming, _) => self.stage = Stage::Leaving,
            (Stage::Leaving, Ok(())) => self.stage = Stage::Removed,
            (Stage::Leaving, Err(failure)) => self.retry(failure, uptime),

            (Stage::Done(_) | Stage::Removed, _) => unreachable!("the call has no request"),
        }
    }

    pub(super) fn advance(&mut self, situation: &Situation<'_>) -> Progress {
        let Situation { view, phase, .. } = *situation;
        if self.stage == Stage::Removed {
            return Progress::Left(Exit::Removal);
        }
        if self.leaves() && phase.ending().is_some()
            || self.kind == LobbyCall::End && view.rules.has_ended
        {
            return Progress::Ends(Ok(()));
        }

        if self.leaves()
            && matches!(self.stage, Stage::Announcing | Stage::Settling | Stage::Confirming)
        {
            if view.membership == Membership::Removed {
                self.stage = Stage::Leaving;
                self.wait = Wait::Nothing;
            } else if let Some(reason) = phase.final_refusal() {
                return Progress::Ends(Err(CallFailure::NotAdmitted(reason)));
            }
        }

        let is_late = view.uptime >= self.deadline;
        match self.wait {
            Wait::Reply(_) => return Progress::Waits,
            Wait::Uptime(uptime) if view.uptime < uptime && !is_late => return Progress::Waits,
            Wait::Uptime(_) | Wait::Nothing => {}
        }

        match self.stage {
            Stage::Done(result) => Progress::Ends(result),
            Stage::Removed => unreachable!("the call has ended above"),
            Stage::Settling if !self.leaves() => Progress::Requests(Request::Settle),
            _ if is_late => Progress::Ends(Err(self.failure)),
            Stage::Writing(request) => Progress::Requests(request),
            Stage::Announcing => {
                Progress::Requests(Request::Announce(view.me.id, situation.announcement))
            }
            Stage::Settling => Progress::Requests(Request::Settle),
            Stage::Confirming => Progress::Requests(Request::Sync),
            Stage::Leaving => self.try_to_leave(situation),
        }
    }

    fn try_to_leave(&mut self, situation: &Situation<'_>) -> Progress {
        match leaving::way_out(situation.view, situation.phase, situation.is_alone) {
            Ok(exit) if self.kind == LobbyCall::PrepareLeave => Progress::Prepared(exit),
            Ok(Exit::Removal) => Progress::Requests(Request::Leave),
            Ok(Exit::Last) => Progress::Left(Exit::Last),
            Err(AdminRefusal::Change(ChangeRefusal::NoVoterLeft)) if situation.may_end => {
                self.stage = Stage::Writing(Request::End);
                Progress::Requests(Request::End)
            }
            Err(reason) => {
                self.record(CallFailure::NotExecuted(NotExecuted::Declined(reason)));
                Progress::Waits
            }
        }
    }

    fn retry(&mut self, failure: CallFailure, uptime: Ticks) {
        self.record(failure);
        self.wait = Wait::pause(uptime);
    }

    fn record(&mut self, failure: CallFailure) {
        if !matches!(self.failure, CallFailure::Unknown(_)) {
            self.failure = failure;
        }
    }
}

impl Wait {
    pub(super) fn pause(uptime: Ticks) -> Self {
        Self::Uptime(Ticks::new(uptime.get() + PAUSE))
    }

    pub(super) fn is_over(self, uptime: Ticks) -> bool {
        match self {
            Self::Nothing => true,
            Self::Reply(_) => false,
            Self::Uptime(end) => end <= uptime,
        }
    }
}

fn lacks_majority(failure: CallFailure) -> bool {
    use NotExecuted::{NoGroup, NoLeader, TimedOut};
    matches!(failure, CallFailure::NotExecuted(NoGroup | NoLeader | TimedOut))
}
