//! The rights and the limits of a limited client, as its connection stores them.

use alloc::vec::Vec;

use super::check::Check;
use super::grant::Grant;
use crate::clients::limits::{MAX_FRAME_BYTES, MAX_PREFIX_BYTES, frame_bytes_for};
use crate::commands::CollectionKind;
use crate::node::Serving;
use crate::types::{Bytes, Identity, Index, Name};

/// Permits only what one of its grants permits.
#[derive(Debug)]
pub(crate) struct LimitedRights {
    pub(crate) user: Bytes,
    pub(crate) limits: UserLimits,
    grants: Vec<Grant>,
}

impl LimitedRights {
    pub(super) fn new(user: Bytes, limits: UserLimits, grants: Vec<Grant>) -> Self {
        Self { user, limits, grants }
    }

    /// Returns whether both have the same limits, and the same grants in any order.
    pub(crate) fn permits_the_same(&self, other: &Self) -> bool {
        self.covers(other) && other.has_grants_of(self)
    }

    /// Returns whether it has the limits and all grants of the other rights.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        self.limits == other.limits && self.has_grants_of(other)
    }

    fn has_grants_of(&self, other: &Self) -> bool {
        other.grants.iter().all(|wanted| self.grants.iter().any(|grant| grant.is_like(wanted)))
    }

    /// Returns the kinds of collections with this name whose keys with this prefix the user can read.
    pub(crate) fn readable(
        &self,
        name: &Name,
        prefix: &[u8],
    ) -> impl Iterator<Item = CollectionKind> {
        self.grants.iter().filter(move |grant| grant.reads(name, prefix)).map(|grant| grant.kind)
    }

    /// Returns whether the user can read any key of a collection.
    pub(crate) fn reads_some(&self, name: &Name, kind: CollectionKind) -> bool {
        self.grants.iter().any(|grant| grant.kind == kind && grant.reads(name, &grant.prefix))
    }

    /// Begins the check of a call, for a client with this lease.
    pub(crate) fn check<'a>(&'a self, node: &'a Serving<'a>, lease: Option<Index>) -> Check<'a> {
        Check::new(&self.user, &self.grants, node, lease.map(Identity::of_client))
    }
}

/// The limits of a user on one member. They count all connections of the user, and outlast them.
///
/// The fields determine all of these limits:
///
/// | limit | default | setting | beyond it |
/// |---|---|---|---|
/// | connections | 16 | `connections` | the connection ends with `TooMany` |
/// | new connections, tokens, sessions and leases | a burst of 48; a rate of one per second | `3 × connections` | `TooFast` |
/// | follows of each connection | 64, each with up to 512 bytes in its prefix, key or bounds | `follows` | `TooMany` |
/// | calls, keys or values; 64 KiB of results or contents count as one, and so do 256 entries of contents | a burst of 200; a rate of 100 per second | `rate` | commands and events wait; reads and follows get `TooFast`; `TooManyItems` for one call |
/// | the bytes of commands and events | a burst of 1,000 KiB; a rate of 200 KiB per second | `rate × max(2 KiB, call_bytes / 8)` | they wait |
/// | other work: denied calls, claimed jobs, lock requests, and the checks after a reconnection | a burst of 12.5 MiB; half of that per second | `rate × 64 KiB` | calls wait, and so do first updates and those of clients with a lease |
/// | the memory of waiting calls | 8 MiB | grows with `connections` and `call_bytes` | `Busy`; the client repeats commands |
/// | messages, also denied ones; 1 KiB or 128 items of CBOR count as one, a ping as 20 | a burst of 8,000; a rate of 4,000 per second | `40 × rate` | the connection ends with `TooFast` |
/// | the size of a call | 16 KiB | `call_bytes` | `TooLarge` |
/// | the size of a frame | 128 KiB | grows with `call_bytes` and `follows` | the connection ends |
/// | the contents of a follow; a result may have half of it | 4 MiB | `waiting_bytes` | `TooLarge` |
/// | bytes that wait for a connection | 4 MiB | `waiting_bytes` | the connection ends with `TooSlow` |
/// | the time to read one update | the TTL of a lease, and 1 s for each 2 kB | | the same |
/// | bytes that wait for all its connections, while [memory is short](crate::clients::GatewaySettings::max_total_waiting_bytes) | 8 MiB | `waiting_bytes × max(connections / 8, 2)` | the same |
/// | pending commands of a connection | 16 | | the client lets further ones wait |
///
/// Waiting calls keep their order, and the connections of a user take turns. Pings do not wait, so the client keeps
/// its lease. During such a backlog and for 2 s after it, reads and follows wait for the rate, too. Guards and
/// workers repeat their own calls after `TooFast`.
///
/// A follow ends if its contents must be sent again, and have become too large or exceed 20 seconds of the user's
/// rate. A member waits at most `Config::request_timeout` for the group to answer the call of a limited client.
///
/// All limited clients together have their own table of 65,536 sessions, and their own 512 pending calls on each
/// member. They get at most 7/8 of `max_clients`, and no lease while 49,152 are open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UserLimits {
    /// The most connections. The user can open one connection, session or lease per second, after three times
    /// this number. Default: 16.
    pub connections: u32,
    /// The most follows of each connection. Default: 64.
    pub follows: u32,
    /// The calls per second, where each key or value of a call counts, and each 64 KiB of results and contents.
    /// Twice as many can come at once. Default: 100.
    ///
    /// Commands and events beyond this rate wait. So do those beyond a rate of bytes: 2 KiB for each of these calls, or
    /// an eighth of `call_bytes` if that is more.
    pub rate: u32,
    /// The size of the names, keys and values in one call. Default: 16 KiB.
    pub call_bytes: u32,
    /// The size of the contents of a follow. A connection also ends when more bytes wait for it. Default: 4 MiB.
    pub waiting_bytes: u32,
}

impl Default for UserLimits {
    fn default() -> Self {
        Self {
            connections: 16,
            follows: 64,
            rate: 100,
            call_bytes: 16 << 10,
            waiting_bytes: 4 << 20,
        }
    }
}

impl UserLimits {
    /// Returns the size of a frame with the largest calls, or of one that resumes all follows.
    pub(crate) fn max_frame_bytes(&self) -> usize {
        let for_follows = (2 * MAX_PREFIX_BYTES).saturating_mul(self.follows as usize);
        frame_bytes_for(self.call_bytes.into()).max(for_follows.min(MAX_FRAME_BYTES - 1))
    }
}
