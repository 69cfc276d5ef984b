//! What a receiver checks before it handles a message. `Message::rules` has the list.

use crate::types::Term;

/// The rules for one kind of message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rules {
    pub(crate) name: &'static str,
    pub(crate) scope: Scope,
    pub(crate) term: TermRule,
}

/// Between which nodes a message may be exchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// All nodes.
    Any,
    /// Members of one group.
    Group,
    /// Members of one group, or from a node without a group.
    FromNewcomer,
    /// Members of one group, or to a node without a group.
    ToNewcomer,
    /// Members of one group, or to a node without a group that may be a member of the sender's. If
    /// `enters` is set, the receiver then enters that group.
    Invitation { enters: bool },
}

/// How a message depends on its term (Raft §5.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TermRule {
    /// It is valid in every term.
    Any,
    /// It asks about a term that has not started.
    Future(Term),
    /// It is dropped if its term has ended.
    Current(Term),
    /// If its term has ended, it is dropped, and the sender is informed with the current term.
    Leading(Term),
    /// It remains true after its term has ended.
    Lasting(Term),
}

impl TermRule {
    pub(super) fn get(self) -> Option<Term> {
        match self {
            Self::Any => None,
            Self::Future(term)
            | Self::Current(term)
            | Self::Leading(term)
            | Self::Lasting(term) => Some(term),
        }
    }
}
