//! Deterministic random numbers and changes of collections for tests.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::{CollectionMut, Collections, Edit};
use crate::commands::CollectionKind;
use crate::types::{Index, Name, SortedSet};

/// Random numbers that depend only on the seed (SplitMix64).
pub(crate) struct Draws(u64);

impl Draws {
    pub(crate) const fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound
    }
}

/// Changes a collection with the command of entry `index`, which is also the committed time. Returns
/// the result, and the changes as text.
pub(crate) fn edited<R>(
    collections: &mut Collections,
    (name, kind): (&str, CollectionKind),
    index: u64,
    execute: impl FnOnce(&mut CollectionMut<'_>) -> R,
) -> (R, String) {
    let mut changes = Vec::new();
    let edit = Edit {
        index: Index::new(index),
        time: index,
        ended: &SortedSet::new(),
        changes: &mut changes,
    };
    let name = Name::new(name).expect("short");
    let result = collections.edit(&name, kind, edit, execute).expect("no other kind");
    collections.check();
    let changes: Vec<String> = changes.iter().map(|change| change.kind.to_string()).collect();
    (result, changes.join("; "))
}
