//! Why the leader of a lobby refuses a player.
//!
//! The core has no codes for these reasons. So they borrow codes that an admission does not cause otherwise, except
//! that any group is full with 63 members.

use hamok::NodeId;
use hamok::operating::ChangeRefusal;

pub(super) const ENDED: ChangeRefusal = ChangeRefusal::NoVoterLeft;
pub(super) const CLOSED: ChangeRefusal = ChangeRefusal::NoSuchMember { id: NodeId::new(0) };
pub(super) const SUPERSEDED: ChangeRefusal = ChangeRefusal::NoSuchMember { id: NodeId::new(1) };
pub(super) const FULL: ChangeRefusal = ChangeRefusal::TooManyMembers;
