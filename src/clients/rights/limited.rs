//! The rights and the limits of a limited client, as its connection stores them.

use alloc::vec::Vec;

use super::check::Check;
use super::grant::Grant;
use crate::clients::limits::{FRAME_BYTES, MAX_FRAME_BYTES, MAX_PREFIX_BYTES};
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
        self.limits == other.limits && self.has_grants_of(other) && other.has_grants_of(self)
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
        Check::new(&self.grants, node, lease.map(Identity::of_client))
    }
}

/// The limits of a user on one member. They count all connections of the user, and outlast them.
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
        let for_calls = FRAME_BYTES as u64 + 4 * u64::from(self.call_bytes);
        let for_follows = 2 * MAX_PREFIX_BYTES as u64 * u64::from(self.follows);
        let bytes = usize::try_from(for_calls.max(for_follows)).unwrap_or(usize::MAX);
        // Adapters recognize a trusted client by the full size.
        bytes.min(MAX_FRAME_BYTES - 1)
    }
}
