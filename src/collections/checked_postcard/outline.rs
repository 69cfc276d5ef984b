//! What an encoding means to the type that writes or reads it.

use xxhash_rust::xxh3::xxh3_64;

/// What a type takes the bytes of an encoding for. It consists of digests, so it needs no memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outline {
    /// The positions and kinds of simple values.
    pub(crate) kinds: u64,
    /// The positions and names of fields and elements of tuples.
    pub(super) parts: u64,
}

/// Types of the same kind give the same bytes the same meaning, such as `u32` and `u64`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Unsigned,
    Signed,
    SignedByte,
    Float,
    Option,
    /// A length, which text, bytes or elements follow.
    Length,
}

impl Outline {
    #[inline]
    pub(super) fn add_value(&mut self, start: usize, end: usize, kind: Kind) {
        // Single bytes do not count, so a type may write a string of bytes and read a list of them.
        if kind != Kind::Unsigned || end - start > 1 {
            self.kinds = mixed(mixed(self.kinds, start as u64 + 1), kind as u64);
        }
    }

    /// Adds a field, or an element of a tuple, whose name is empty.
    #[inline]
    pub(super) fn add_part(&mut self, start: usize, end: usize, name: &str) {
        if start < end {
            self.parts = mixed(mixed(self.parts, end as u64), xxh3_64(name.as_bytes()));
        }
    }
}

#[inline]
fn mixed(digest: u64, next: u64) -> u64 {
    (digest.rotate_left(23) ^ next).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
