//! Problems of a deployment, which an administrator may have to solve.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use crate::types::{GroupId, NodeId};

/// What is wrong with a node or its deployment. See [`Status::problem`](crate::Status::problem).
///
/// [`Display`](fmt::Display) formats it as one line, which also contains what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    kind: ProblemKind,
    text: Cow<'static, str>,
}

/// The kind of a [`Problem`].
///
/// The core node detects `Removed`, `SnapshotTooLarge`, `SlowNetwork` and `MessageTooLarge`. It also
/// detects `Waiting` if a majority of the voters does not reply, and `SecondGroup` if that group sends
/// to it. `hamok-tokio` detects the rest. A node stops reporting a problem when it has passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ProblemKind {
    /// The node was removed from its group.
    Removed,
    /// The node cannot receive the state of the group, which exceeds its
    /// [`Config::max_snapshot_bytes`](crate::Config::max_snapshot_bytes).
    SnapshotTooLarge,
    /// The node waits for other nodes, to found a group, to join one or to elect a leader.
    Waiting,
    /// A seed may lead to any node, so founding a group requires the number of nodes.
    UnknownSize,
    /// Another process has the address of this node.
    SameAddress,
    /// Another process runs from a copy of this node's data.
    CopiedData,
    /// The node has no group, and its seeds lead to several groups or to another deployment.
    WrongGroup,
    /// The node has a group, but a seed belongs to another one, or another one has the id of this
    /// node as a member. Both groups may accept changes.
    SecondGroup,
    /// The voters that still have their data are not a majority. Or a
    /// [lobby](crate::manual::embedding#after-a-lost-majority) has had no majority for a lock timeout.
    MajorityLost,
    /// A round trip to a majority of the voters takes at least
    /// [`Config::election_timeout`](crate::Config::election_timeout), so elections fail. A lobby
    /// reports it from half of that time on.
    SlowNetwork,
    /// All copies of one large message to a node are lost, although heartbeats arrive. The message
    /// is probably too large for the link.
    MessageTooLarge,
}

impl Problem {
    /// Creates a problem that the embedder of a node has detected.
    #[must_use]
    pub fn new(kind: ProblemKind, text: impl Into<Cow<'static, str>>) -> Self {
        Self { kind, text: text.into() }
    }

    pub(crate) fn removed() -> Self {
        Self::new(ProblemKind::Removed, REMOVED)
    }

    pub(crate) fn snapshot_too_large(bytes: u64, limit: u64) -> Self {
        let text = format!(
            "the state of the group has {bytes} bytes, but `max_snapshot_bytes` is {limit}; raise \
             that limit and restart this node"
        );
        Self::new(ProblemKind::SnapshotTooLarge, text)
    }

    pub(crate) fn no_majority(silent: impl Iterator<Item = NodeId>) -> Self {
        let silent = silent.map(|id| id.to_string()).collect::<Vec<String>>().join(", ");
        let text = format!(
            "waiting for a majority of the voters: no reply from {silent}; start them or repair the \
             network, or if their data is lost, continue with `Node::recover`; `remove_after` removes \
             members that crash one by one"
        );
        Self::new(ProblemKind::Waiting, text)
    }

    pub(crate) fn slow_network(round_trip: u64, timeout: u64) -> Self {
        let text = format!(
            "a round trip to a majority of the voters takes {round_trip} ticks, but `election_timeout` \
             is {timeout}, so elections fail; on all nodes, raise it to several round trips, or use \
             longer ticks"
        );
        Self::new(ProblemKind::SlowNetwork, text)
    }

    pub(crate) fn second_group(member: NodeId, group: GroupId) -> Self {
        let text = format!(
            "{member} of the other group {group} keeps sending to the id of this node; to join that \
             group, start this node without its data and without `Bootstrap::Found`; to keep both \
             groups, remove this id from the members and contacts of that group"
        );
        Self::new(ProblemKind::SecondGroup, text)
    }

    pub(crate) fn message_too_large(to: NodeId, bytes: u64, settings: &str) -> Self {
        let text = format!(
            "a message of about {bytes} bytes to {to} is lost each time, although heartbeats arrive; \
             let the transport send large envelopes in pieces, or lower {settings} on all nodes"
        );
        Self::new(ProblemKind::MessageTooLarge, text)
    }

    /// Returns the kind of the problem.
    #[must_use]
    pub fn kind(&self) -> ProblemKind {
        self.kind
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl core::error::Error for Problem {}

pub(super) const REMOVED: &str = "this node was removed from its group; to add it again, make the \
    call `join(true)` on it, or start it without its data";
