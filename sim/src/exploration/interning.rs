//! Numbers for values that occur many times.

use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::ops::Index;

use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;
use xxhash_rust::xxh3::Xxh3;

/// A map whose keys are digests.
///
/// With 10 million keys, the probability that two different values have the same digest is 3 in a
/// million.
pub(super) type DigestMap<V> = IndexMap<u64, V, FxBuildHasher>;

pub(super) fn digest(value: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = Xxh3::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The number of an interned value.
pub(super) trait Id: Copy {
    fn new(index: usize) -> Self;
    fn index(self) -> usize;
}

/// Defines types of ids.
macro_rules! ids {
    ($($(#[$doc:meta])* $name:ident),+) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub(super) struct $name(u32);

        impl $crate::exploration::interning::Id for $name {
            fn new(index: usize) -> Self {
                Self(u32::try_from(index).expect("memory ends before the numbers do"))
            }

            fn index(self) -> usize {
                self.0 as usize
            }
        }
    )+};
}
pub(super) use ids;

/// Different values, by id.
pub(super) struct Interner<I, T> {
    values: DigestMap<T>,
    ids: PhantomData<I>,
}

impl<I: Id, T> Interner<I, T> {
    pub(super) fn new() -> Self {
        Self { values: DigestMap::default(), ids: PhantomData }
    }

    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    pub(super) fn find(&self, digest: u64) -> Option<I> {
        self.values.get_index_of(&digest).map(I::new)
    }

    #[cfg(test)]
    pub(super) fn digest(&self, id: I) -> u64 {
        *self.values.get_index(id.index()).expect("the id belongs to a value").0
    }

    /// Returns the id of the value with this digest. If there is none, adds `value`.
    pub(super) fn add(&mut self, digest: u64, value: impl FnOnce() -> T) -> I {
        let entry = self.values.entry(digest);
        let index = entry.index();
        entry.or_insert_with(value);
        I::new(index)
    }
}

impl<I: Id, T> Index<I> for Interner<I, T> {
    type Output = T;

    fn index(&self, id: I) -> &T {
        &self.values[id.index()]
    }
}
