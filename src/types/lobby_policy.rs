//! What the server of a lobby decides for its node.

use alloc::vec::Vec;

use super::ids::{Index, Peer};
use super::member_change::ChangeRefusal;

/// The argument of `Node::set_lobby_policy`. Only for `hamok-server`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LobbyPolicy {
    /// The configuration for which it was decided. In any other, the leader admits and promotes nobody.
    pub index: Index,
    /// The learners that may become voters, also together.
    pub promotable: Vec<Peer>,
    /// The reply to an applicant whose id is neither that of a member nor absent.
    pub refusal: Option<ChangeRefusal>,
    /// A voter that has a later incarnation. If it is replaceable, it is removed however few voters remain.
    pub replaced: Option<Peer>,
    /// A voter that becomes a learner, and still wants a vote. If it is the only one, that is part of a promotion.
    pub demoted: Option<Peer>,
}
