//! Invariants and their violations.

use std::fmt;

use hamok::NodeId;

/// A rule that every run must obey.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Invariant {
    /// A short identifier, for programs and file formats.
    pub code: &'static str,
    /// The rule in words.
    pub name: &'static str,
}

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The invariant.
    pub invariant: Invariant,
    /// The node that violated it, if it was a single one.
    pub node: Option<NodeId>,
    /// What contradicts the invariant, with the values.
    pub text: String,
}

impl Invariant {
    /// No input makes a node panic.
    pub const NO_PANIC: Self = Self::new("NP", "nodes do not panic and accept valid inputs");
    /// What a crash leaves on disk is readable, and a node can start from it.
    pub const DISK_READABLE: Self =
        Self::new("FD", "a node can start from anything that a crash leaves on disk");
    /// [`Node::idle_ticks`](hamok::Node::idle_ticks) is correct.
    pub const IDLE_TICKS: Self =
        Self::new("IT", "a node has no output before the tick that `idle_ticks` announces");
    /// The application under test has reported a failure, or has panicked.
    pub const APPLICATION: Self = Self::new("AP", "the assertions of the application hold");
    /// Equal inputs have equal outputs.
    pub const DETERMINISM: Self = Self::new("DT", "equal inputs have equal outputs");

    pub(crate) const SERVICE: Self = Self::new(
        "SV",
        "during one ordinary fault, calls complete in time and no election is needless",
    );

    /// Returns an invariant.
    #[must_use]
    pub const fn new(code: &'static str, name: &'static str) -> Self {
        Self { code, name }
    }

    /// Returns a violation of this invariant.
    #[must_use]
    pub fn violated(self, node: Option<NodeId>, text: impl Into<String>) -> Violation {
        Violation { invariant: self, node, text: text.into() }
    }
}

impl Violation {
    /// Returns the violation for a panic of a node.
    #[must_use]
    pub fn panic(node: NodeId, message: &str) -> Self {
        Invariant::NO_PANIC.violated(Some(node), format!("panic: {message}"))
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { invariant, node, text } = self;
        write!(f, "violation of {:?}", invariant.name)?;
        if let Some(node) = node {
            write!(f, " on {node}")?;
        }
        write!(f, ": {text}")
    }
}

impl std::error::Error for Violation {}
