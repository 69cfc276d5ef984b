//! Which members a simulated leader marks as replaceable.

use hamok::embedding::Peer;
use hamok::{Config, Ticks};

/// Returns the argument of [`set_replaceable`](hamok::Node::set_replaceable) for a member, if the leader marks it.
///
/// Where silent members are removed, half of the leaders mark most members.
#[must_use]
pub fn replaceable(leader: &Config, peer: Peer) -> Option<Ticks> {
    let (own, other) = (leader.id.get(), peer.id.get());
    let limit = leader.remove_after.filter(|_| own % 2 == 1 && (own + other) % 4 != 0)?;
    Some(if other % 3 == 0 { Ticks::new(limit.get() / 2) } else { Ticks::FOREVER })
}
