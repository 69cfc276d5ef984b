//! The phases of a run, and what they find out.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use hamok::NodeId;
use hamok::operating::{Index, Term};

use crate::setup::SimTime;

/// A phase of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Phase {
    /// Faults are injected. No invariant may be violated.
    Safety,
    /// All faults have ended. The group must recover.
    Liveness,
    /// The group has recovered: all nodes agree, and it has served a write and a read. Workloads
    /// should only send what must succeed now.
    Settled,
    /// One follower is cut off from a healthy group.
    Isolation,
    /// The follower is connected again.
    Return,
    /// Leadership of a healthy group under load is transferred.
    Transfer,
    /// A follower that was cut off catches up with a healthy group under load.
    CatchUp,
}

/// The result of the liveness phase.
#[derive(Clone, Debug)]
pub struct LivenessResult {
    /// The time when the last fault ended.
    pub began: SimTime,
    /// The time by which the group must have recovered.
    pub deadline: SimTime,
    /// The nodes that run during this phase. They contain a majority of the group, or all founders
    /// if the group was not founded yet.
    pub healthy: BTreeSet<NodeId>,
    /// The time when the group first completed a write of this phase.
    pub write_served: Option<SimTime>,
    /// The time when the group first completed a linearizable read of this phase.
    pub read_served: Option<SimTime>,
    /// The time since when the healthy nodes agree without interruption: on one leader, the
    /// configuration, the applied index and the state. `None` if they do not agree.
    pub agreed: Option<SimTime>,
    /// The latest reason why the nodes do not agree. Empty if they agree.
    pub disagreement: String,
}

/// The effect of a node that was isolated and returned to a healthy group.
#[derive(Clone, Debug)]
pub struct RejoinResult {
    /// The isolated node. It was a follower.
    pub isolated: NodeId,
    /// The leader at the start of the isolation.
    pub leader_before: NodeId,
    /// The leader's term at the start of the isolation.
    pub term_before: Term,
    /// The start of the isolation.
    pub cut: SimTime,
    /// The end of the isolation.
    pub returned: SimTime,
    /// Whether the node returned with an old copy of its disk.
    pub has_old_copy: bool,
    /// Whether the node was out of service at the end of the phase.
    pub is_out_of_service: bool,
    /// The highest term of any node at the end of the phase.
    pub term_after: Term,
    /// The leader that each healthy node follows at the end of the phase.
    pub leaders_after: BTreeMap<NodeId, Option<NodeId>>,
}

/// The transfer of leadership in a healthy group, while all members get writes without pauses.
#[derive(Clone, Debug)]
pub struct TransferResult {
    /// The next leader. `None` if the old leader had to choose it.
    pub to: Option<NodeId>,
    /// A follower that was cut off before the request, and stays so.
    pub cut_off: Option<NodeId>,
    /// The time of the request.
    pub requested: SimTime,
    /// The time by which the transfer must be complete. No write may take longer than from the
    /// request until then.
    pub deadline: SimTime,
    /// The time when the next leader led.
    pub led: Option<SimTime>,
    /// The writes since the request. The time before it does not count.
    pub load: LoadResult,
}

/// A follower that was cut off until it needed a snapshot, and returned with slow links, while the
/// other members got writes without pauses.
#[derive(Clone, Debug)]
pub struct CatchUpResult {
    /// The follower.
    pub follower: NodeId,
    /// The time of its return.
    pub returned: SimTime,
    /// The time by which it must have caught up.
    pub deadline: SimTime,
    /// The last index that was committed at the deadline.
    pub committed: Index,
    /// The end of the phase, some time after the deadline.
    pub ended: SimTime,
    /// The last index that the follower had applied at the end.
    pub applied: Index,
    /// The number of snapshots that the follower installed between the deadline and the end. A
    /// follower that has caught up needs none.
    pub snapshots: u64,
    /// The writes.
    pub load: LoadResult,
}

/// The results of writes that were sent without pauses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LoadResult {
    /// The number of completed writes.
    pub completed: u64,
    /// The longest time that a write took, in microseconds. Includes those without a reply.
    pub longest: u64,
    /// The first write that failed, and its outcome.
    pub failure: Option<String>,
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Safety => "safety",
            Self::Liveness => "liveness",
            Self::Settled => "settled",
            Self::Isolation => "isolation",
            Self::Return => "return",
            Self::Transfer => "transfer",
            Self::CatchUp => "catch-up",
        })
    }
}
