//! The map for lookups in every step.

use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// A hash map whose order depends only on its insertions and removals, so it is the same in every run.
pub(crate) type FastMap<K, V> = IndexMap<K, V, FxBuildHasher>;
