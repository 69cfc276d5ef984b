//! The names in one folder, and which of them a power cut leaves.

use hamok::internal::SortedMap;

use crate::setup::Rng;

/// The inode of each name.
#[derive(Clone, Debug)]
pub(crate) struct Directory<N> {
    names: SortedMap<N, u64>,
    durable_names: SortedMap<N, u64>,
    /// The changes since the folder was synced.
    changes: Vec<Change<N>>,
}

/// An atomic change of names.
#[derive(Clone, Debug)]
pub(crate) struct Change<N> {
    pub(crate) removed: Option<N>,
    pub(crate) added: Option<(N, u64)>,
}

impl<N: Clone + Ord> Directory<N> {
    /// Returns the names that a process sees.
    pub(crate) fn names(&self) -> &SortedMap<N, u64> {
        &self.names
    }

    /// Returns the names at the last sync.
    #[cfg(feature = "adapters")]
    pub(crate) fn durable_names(&self) -> &SortedMap<N, u64> {
        &self.durable_names
    }

    /// Returns whether an inode has a name, now or after any power cut.
    #[cfg(feature = "adapters")]
    pub(crate) fn may_name(&self, inode: u64) -> bool {
        let mut added = self.changes.iter().filter_map(|change| change.added.as_ref());
        self.durable_names.values().any(|it| *it == inode) || added.any(|(_, it)| *it == inode)
    }

    pub(crate) fn change(&mut self, change: Change<N>) {
        change.apply(&mut self.names);
        self.changes.push(change);
    }

    pub(crate) fn sync(&mut self) {
        self.durable_names.clone_from(&self.names);
        self.changes.clear();
    }

    /// Loses each change that is not durable by chance, independently of the others.
    pub(crate) fn power_cut(&mut self, rng: &mut Rng) {
        self.names.clone_from(&self.durable_names);
        for change in &self.changes {
            if rng.chance(500_000) {
                change.apply(&mut self.names);
            }
        }
        self.sync();
    }
}

impl<N> Default for Directory<N> {
    fn default() -> Self {
        Self { names: SortedMap::new(), durable_names: SortedMap::new(), changes: Vec::new() }
    }
}

impl<N: Clone + Ord> Change<N> {
    fn apply(&self, names: &mut SortedMap<N, u64>) {
        if let Some(name) = &self.removed {
            names.remove(name);
        }
        names.extend(self.added.clone());
    }
}
