//! What a gateway needs of its node.

use crate::replica::ReplicatedState;
use crate::types::{GroupId, Index, NodeId, Peer};

/// The state of a member between two steps.
pub(crate) struct Serving<'a> {
    pub(crate) state: &'a ReplicatedState,
    pub(crate) history: &'a super::history::History,
    pub(crate) applied: Index,
    pub(crate) group: Option<GroupId>,
    pub(crate) me: Peer,
    pub(crate) leader: Option<NodeId>,
    pub(crate) pending: &'a crate::calls::PendingCalls,
}
