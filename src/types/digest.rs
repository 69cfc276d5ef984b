//! Digests of the replicated state.
//!
//! They detect replicas that differ because of a bug, not deliberate manipulation. The digest of
//! the state is the sum of the digests of its elements. So a change costs only the elements that it
//! affects, and the digest does not depend on the history of the state.

use alloc::vec::Vec;

use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::ids::Identity;

/// A digest of one element: of its kind and all of its fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Digest(u64);

/// The sum of the digests of all elements of a set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SetDigest(u64);

impl Digest {
    pub(crate) const fn of(kind: Element) -> Self {
        Self(kind as u64)
    }

    /// Starts the digest of a collection, by the number of its kind.
    pub(crate) const fn of_collection(kind: u64) -> Self {
        Self(kind)
    }

    // The digest so far is the seed for the next field. So the boundaries between fields matter.
    #[inline]
    pub(crate) fn bytes(self, bytes: &[u8]) -> Self {
        Self(xxh3_64_with_seed(bytes, self.0))
    }

    /// Mixes all bits of the number into all bits of the digest, like the finalizer of SplitMix64.
    #[inline]
    pub(crate) fn number(self, number: u64) -> Self {
        let mixed = (self.0 ^ number).wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        Self(mixed ^ (mixed >> 31))
    }

    pub(crate) fn identity(self, Identity { peer, life }: Identity) -> Self {
        self.number(peer.id.get())
            .number(peer.incarnation.get())
            .number(u64::from(life.number()))
            .number(u64::from(life.mark()))
    }

    /// Adds the encoding that snapshots use, because it is stable.
    pub(crate) fn encoded(self, data: &impl Serialize) -> Self {
        let bytes: Vec<u8> =
            postcard::to_vec(data).expect("serialization into memory does not fail");
        self.bytes(&bytes)
    }

    pub(crate) const fn get(self) -> u64 {
        self.0
    }
}

impl SetDigest {
    pub(crate) fn add(&mut self, element: Digest) {
        self.0 = self.0.wrapping_add(element.0);
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.0 = self.0.wrapping_add(other.0);
    }

    pub(crate) fn remove(&mut self, element: Digest) {
        self.0 = self.0.wrapping_sub(element.0);
    }

    pub(crate) const fn get(self) -> u64 {
        self.0
    }
}

/// The kind of an element. Append-only, because the position determines the digest.
#[derive(Clone, Copy)]
pub(crate) enum Element {
    State = 1,
    Answer,
    Session,
    // 6 and 9 to 99 are kinds of collections.
    Slot = 7,
    Effect,
    Lease = 100,
}
