//! What a request knows of the types of its handle.

use alloc::vec::Vec;
use core::fmt;

use super::shape::Shape;
use super::sorted_map::SortedMap;

/// The types of a handle.
#[derive(Clone, Copy)]
pub(crate) struct HandleTypes {
    /// Returns their shape, or `None` if their codec does not check it.
    pub(crate) shape: fn() -> Option<Shape>,
    pub(crate) codec: &'static CodecTraits,
}

/// How a handle treats stored values.
pub(crate) struct CodecTraits {
    /// Encodes a stored value as the handle does. Returns `None` if it cannot be read.
    pub(crate) reencode: fn(&[u8]) -> Option<Vec<u8>>,
    /// Whether all programs that may use the collection encode a value alike.
    pub(crate) has_one_form: bool,
    /// Whether the handle names no codec.
    pub(crate) is_default: bool,
}

/// The shapes of the handles that were used. To describe a type takes longer than to make a call.
///
/// The key is the address of the function that describes the types.
#[derive(Debug, Default)]
pub(crate) struct KnownShapes(SortedMap<usize, Option<Shape>>);

impl KnownShapes {
    pub(crate) fn of(&mut self, types: HandleTypes) -> Option<Shape> {
        self.0.entry(types.shape as usize).or_insert_with(types.shape).clone()
    }
}

// The address of a function differs from run to run, so it is neither compared nor shown.
impl PartialEq for HandleTypes {
    fn eq(&self, other: &Self) -> bool {
        (self.shape)() == (other.shape)()
    }
}

impl Eq for HandleTypes {}

impl fmt::Debug for HandleTypes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&(self.shape)(), f)
    }
}
