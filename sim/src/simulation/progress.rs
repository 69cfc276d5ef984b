//! The progress of a run through its phases, as data.

use hamok::NodeId;

use crate::history::History;
use crate::observation::{CatchUpResult, EndOfRun, LivenessResult, RejoinResult, TransferResult};
use crate::setup::{Draws, SimTime, Stream};
use crate::world::{ClientGate, World};

/// The progress of a run through its phases.
#[derive(Debug, Default)]
pub(super) struct Phases {
    pub(super) stage: Stage,
    pub(super) liveness: Option<LivenessResult>,
    pub(super) rejoin: Option<RejoinResult>,
    /// Nobody sends requests until the nodes agree. Some bugs disappear with the next write.
    pub(super) recovers_silently: bool,
    /// The group has recovered once.
    pub(super) settled: bool,
    /// The end of the longest log when the faults ended.
    pub(super) earlier_entries: hamok::operating::Index,
    pub(super) transfer: Option<TransferResult>,
    pub(super) catch_up: Option<CatchUpResult>,
    pub(super) last_stage: LastStage,
    pub(super) probes: u64,
    pub(super) last_probe: SimTime,
}

/// The current phase, with its end if it is fixed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    #[default]
    Safety,
    /// The leader is asked to leave. Then this voter crashes.
    Departure {
        crashes: NodeId,
        until: SimTime,
    },
    Liveness,
    Isolation {
        until: SimTime,
    },
    Return {
        until: SimTime,
    },
    /// Writes are sent, and a transfer is requested soon.
    BeforeTransfer {
        request: TransferRequest,
        until: SimTime,
    },
    /// Another node must lead instead of this one.
    Transfer {
        leader: NodeId,
    },
    /// A follower is cut off until it needs a snapshot.
    Lag {
        follower: NodeId,
        until: SimTime,
    },
    /// The follower has returned with slow links, and must catch up.
    CatchUp {
        until: SimTime,
    },
    Service(Service),
    /// The follower must keep up.
    KeepUp {
        until: SimTime,
    },
}

/// One ordinary fault under load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Service {
    pub(super) victim: NodeId,
    pub(super) fault: OrdinaryFault,
    /// When the victim continues, unless it has done so.
    pub(super) ends: Option<SimTime>,
    /// The end of the load.
    pub(super) until: SimTime,
    /// The most elections that may be won in the whole run.
    pub(super) elections: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OrdinaryFault {
    Down,
    Pause,
    Restart,
    Upgrade,
    SlowDisk,
    SlowLinks,
    SlowNetwork,
}

impl OrdinaryFault {
    pub(super) const ALL: [Self; 7] = [
        Self::Down,
        Self::Pause,
        Self::Restart,
        Self::Upgrade,
        Self::SlowDisk,
        Self::SlowLinks,
        Self::SlowNetwork,
    ];
}

/// A request to transfer leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct TransferRequest {
    pub(super) leader: NodeId,
    pub(super) receiver: NodeId,
    pub(super) to: Option<NodeId>,
    pub(super) cut_off: Option<NodeId>,
}

/// What happens to the group after it has recovered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum LastStage {
    #[default]
    None,
    /// A follower is isolated and returns.
    Isolation,
    /// Leadership is transferred.
    Transfer,
}

impl Phases {
    pub(super) fn new(draws: &Draws) -> Self {
        let mut rng = draws.rng(Stream::Phases, 0, 0);
        let recovers_silently = rng.chance(500_000);
        let last_stage = *rng.pick(&[
            LastStage::Isolation,
            LastStage::Isolation,
            LastStage::Transfer,
            LastStage::None,
        ]);
        Self { recovers_silently, last_stage, ..Self::default() }
    }

    /// Returns what checkers need at the end of the run.
    pub(super) fn end_of_run<'a>(
        &'a mut self,
        world: &World,
        history: &'a History,
    ) -> EndOfRun<'a> {
        if let (Stage::Liveness, Some(liveness)) = (self.stage, &mut self.liveness) {
            copy_served(world, liveness);
        }
        let (liveness, rejoin) = (self.liveness.as_ref(), self.rejoin.as_ref());
        let (transfer, catch_up) = (self.transfer.as_ref(), self.catch_up.as_ref());
        EndOfRun { moment: world.moment(), history, liveness, rejoin, transfer, catch_up }
    }

    /// Returns whether clients may send requests in this phase.
    pub(super) fn client_gate(&self) -> ClientGate {
        match (self.stage, &self.liveness) {
            (Stage::Safety | Stage::Departure { .. }, _) | (Stage::Liveness, None) => {
                ClientGate::Open
            }
            (Stage::Liveness, Some(_)) if self.recovers_silently => ClientGate::Closed,
            (Stage::Liveness, Some(liveness)) => {
                let half = liveness.deadline.since(liveness.began) / 2;
                ClientGate::OpenUntil(liveness.began.plus(half))
            }
            (
                Stage::Isolation { .. }
                | Stage::Return { .. }
                | Stage::BeforeTransfer { .. }
                | Stage::Transfer { .. }
                | Stage::Lag { .. }
                | Stage::Service(_)
                | Stage::CatchUp { .. }
                | Stage::KeepUp { .. },
                _,
            ) => ClientGate::Closed,
        }
    }
}

/// Copies the times of the first served requests.
pub(super) fn copy_served(world: &World, liveness: &mut LivenessResult) {
    (liveness.write_served, liveness.read_served) = (world.served.write, world.served.read);
}
