//! Lists that mostly have one element.

/// A list that needs no allocation for a single element.
pub(crate) type List<T> = smallvec::SmallVec<[T; 1]>;
