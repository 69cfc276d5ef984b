//! Problems of a deployment, which an administrator may have to solve.

use alloc::borrow::Cow;
use alloc::format;
use core::fmt;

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
/// The core node detects `Removed` and `SnapshotTooLarge`. `hamok-tokio` detects the others.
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
    /// The node has a group, and a seed belongs to another one. Both may accept changes.
    SecondGroup,
    /// The voters that still have their data are not a majority.
    MajorityLost,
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
