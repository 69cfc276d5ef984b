//! Begins and ends follows, without an effect on the data and the streams of the other ones.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::replace;

use super::{Loading, Mirror, Target};
use crate::clients::client::coverage::Coverage;
use crate::clients::client::io::ClientOutput;
use crate::clients::client::outbox::Outbox;
use crate::commands::{Change, ChangeKind, EntryChange, Expiry, KeyRange};
use crate::interface::Follow;
use crate::tables::IndexedRange;
use crate::types::{Bytes, Index, Name, Shape, SortedSet};

impl Mirror {
    /// Removes nothing yet, since a gateway also sends empty contents before it ends a follow.
    pub(super) fn begin_contents(&mut self, follow: Follow, shape: Option<Shape>) {
        let outdated = if follow.prefix.is_empty() {
            SortedSet::new()
        } else {
            self.keys_of(&follow).collect()
        };
        self.loading = Some(Loading { follow, shape, has_items: false, outdated });
    }

    pub(super) fn load_item(&mut self, version: Index, kind: ChangeKind) {
        let Some(mut loading) = self.loading.take() else { return };
        let Loading { follow, shape, has_items, outdated } = &mut loading;
        if !replace(has_items, true) && follow.prefix.is_empty() {
            self.remove_collection(&follow.name);
        }

        if let ChangeKind::Map(EntryChange::Insert(entry)) = kind {
            // An entry that the client follows with the whole map keeps its position and its lifetime.
            outdated.remove(entry.key());
            let target = Target { shape: shape.as_ref(), ..Target::map(&follow.name) };
            self.edit(target, version, |map| drop(map.write(entry, Expiry::Unchanged)));
        } else {
            self.change(&Change {
                index: version,
                name: follow.name.clone(),
                kind,
                shape: shape.clone(),
            });
        }
        self.loading = Some(loading);
    }

    /// Completes the contents that were arriving, if any.
    pub(super) fn end_contents(&mut self, outbox: &mut Outbox) {
        let Some(Loading { follow, has_items, outdated, .. }) = self.loading.take() else { return };
        if follow.prefix.is_empty() && !has_items {
            self.remove_collection(&follow.name);
        }
        self.remove_keys(&follow.name, outdated);

        let followed = Arc::make_mut(&mut self.followed);
        let prefixes = followed.prefixes.get_or_insert_with(follow.name.clone(), Vec::new);
        let mut continuing = Vec::new();
        // Otherwise the contents replace changes that the client has missed.
        if !prefixes.contains(&follow.prefix) {
            continuing = overlapping(prefixes, &follow.prefix);
            prefixes.push(follow.prefix.clone());
        }
        outbox.outputs.push(ClientOutput::Coverage(Coverage {
            follow,
            continuing,
            has_ended: false,
        }));
    }

    /// Removes what no other follow covers.
    pub(super) fn unfollow(&mut self, follow: Follow, outbox: &mut Outbox) {
        let empty_contents =
            self.loading.take_if(|loading| loading.follow == follow && !loading.has_items);
        self.end_contents(outbox);

        let name = &follow.name;
        let followed = Arc::make_mut(&mut self.followed);
        let mut others = followed.prefixes.remove(name).unwrap_or_default();
        others.retain(|other| *other != follow.prefix);
        let continuing = overlapping(&others, &follow.prefix);

        if others.is_empty() {
            self.remove_collection(name);
        } else {
            followed.prefixes.insert(name.clone(), others);
            let is_covered = |key: &Bytes| continuing.iter().any(|other| key.starts_with(other));
            let keys = self.keys_of(&follow).filter(|key| !is_covered(key)).collect();
            self.remove_keys(name, keys);
        }
        if follow.prefix.is_empty() {
            self.discard_details(name);
            Arc::make_mut(&mut self.followed).detailed.remove(name);
        }

        let ended = Coverage { follow, continuing, has_ended: true };
        if empty_contents.is_some() {
            outbox
                .outputs
                .push(ClientOutput::Coverage(Coverage { has_ended: false, ..ended.clone() }));
        }
        outbox.outputs.push(ClientOutput::Coverage(ended));
    }

    fn keys_of(&self, follow: &Follow) -> impl Iterator<Item = Bytes> {
        let entries =
            IndexedRange::new(self.map(&follow.name), &KeyRange::with_prefix(&follow.prefix));
        entries.map(|entry| entry.key().into())
    }

    fn remove_keys(&mut self, name: &Name, keys: SortedSet<Bytes>) {
        for key in keys.into_keys() {
            self.edit(Target::map(name), Index::ZERO, |map| drop(map.remove(&key)));
        }
    }
}

/// Returns the prefixes that have keys in common with this one.
fn overlapping(prefixes: &[Bytes], prefix: &[u8]) -> Vec<Bytes> {
    let overlaps = |other: &&Bytes| other.starts_with(prefix) || prefix.starts_with(other);
    prefixes.iter().filter(overlaps).cloned().collect()
}
