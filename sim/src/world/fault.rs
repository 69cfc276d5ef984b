//! Faults that last, as data.

use hamok::NodeId;

use super::link::Link;
use crate::setup::{Fault, Rng, SimTime};

/// A fault with its start and its end.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ScheduledFault {
    pub(crate) begins: SimTime,
    pub(crate) ends: SimTime,
    /// The kind that it is counted as. `None` for changes of the load and for upgrades.
    pub(crate) fault: Option<Fault>,
    pub(crate) effect: FaultEffect,
}

impl ScheduledFault {
    /// Returns a part of another fault, which is not counted itself.
    pub(crate) fn part(begins: SimTime, ends: SimTime, effect: FaultEffect) -> Self {
        Self { begins, ends, fault: None, effect }
    }
}

/// The effect of a fault.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FaultEffect {
    Cut(Vec<Link>),
    /// Cuts the leader at that time off from the other nodes.
    IsolateLeader,
    /// Lets a leader keep a conflicting tail. The node is selected when the fault begins.
    KeepTail(Option<NodeId>),
    Clog(Vec<Link>),
    /// Delivers older messages again: to a node, or to the leader at that time.
    Replay(Option<NodeId>),
    Crash(Vec<NodeId>),
    /// Asks a node to stop, and takes it down.
    Stop(NodeId),
    /// Takes a node down and erases its disk.
    Wipe(NodeId),
    /// Restarts a node with the next format version.
    Upgrade(NodeId),
    /// Restarts a node with its former versions.
    Rollback(NodeId),
    /// Asks the group to change its members or its leader. The generator draws the nodes when the
    /// fault begins.
    Request(GroupRequest, Rng),
    Pause {
        node: NodeId,
        kind: PauseKind,
    },
    SlowDisks(Vec<NodeId>),
    /// The disk of a follower completes no write. The node is selected when the fault begins.
    HangFollower(Option<NodeId>),
    /// The leader at that time takes a snapshot.
    Compaction,
    DiskBurst(NodeId),
    Drift {
        node: NodeId,
        rate: u64,
    },
    ClockStall(NodeId),
    ClockJump {
        node: NodeId,
        by: u64,
    },
    /// Clients send nothing.
    Quiet,
    /// Clients send without pauses.
    Burst,
}

impl FaultEffect {
    /// Returns the affected node, if it is a single one.
    pub(super) fn node(&self) -> Option<NodeId> {
        match self {
            Self::Stop(node)
            | Self::Wipe(node)
            | Self::Upgrade(node)
            | Self::Rollback(node)
            | Self::DiskBurst(node)
            | Self::ClockStall(node)
            | Self::Pause { node, .. }
            | Self::Drift { node, .. }
            | Self::ClockJump { node, .. } => Some(*node),
            Self::Crash(nodes) | Self::SlowDisks(nodes) => match nodes[..] {
                [node] => Some(node),
                _ => None,
            },
            Self::Replay(node) | Self::KeepTail(node) | Self::HangFollower(node) => *node,
            Self::Cut(_)
            | Self::IsolateLeader
            | Self::Clog(_)
            | Self::Request(..)
            | Self::Compaction
            | Self::Quiet
            | Self::Burst => None,
        }
    }
}

/// A request to change the group itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupRequest {
    Remove,
    Add,
    Transfer,
}

/// What happens to the inputs of a suspended node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PauseKind {
    /// Messages are lost. Otherwise the node gets them afterwards.
    pub(crate) loses_messages: bool,
    /// The node's clock stops, too.
    pub(crate) stops_clock: bool,
}
