//! Begins and ends follows, without an effect on the data and the streams of the other ones.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::replace;

use super::{Loading, Mirror, Target};
use crate::clients::client::coverage::Coverage;
use crate::clients::client::io::ClientOutput;
use crate::clients::client::outbox::Outbox;
use crate::commands::{Change, ChangeKind, EntryChange, Expiry, KeySpan};
use crate::interface::{Follow, FollowedKeys};
use crate::tables::IndexedRange;
use crate::types::{Bytes, Index, Name, Shape, SortedSet};

impl Mirror {
    /// Removes nothing yet, since a gateway also sends empty contents before it ends a follow.
    pub(super) fn begin_contents(&mut self, follow: Follow, shape: Option<Shape>) {
        let outdated =
            if follow.is_whole() { SortedSet::new() } else { self.keys_of(&follow).collect() };
        self.loading = Some(Loading { follow, shape, has_items: false, outdated });
    }

    pub(super) fn load_item(&mut self, version: Index, kind: ChangeKind) {
        let Some(mut loading) = self.loading.take() else { return };
        let Loading { follow, shape, has_items, outdated } = &mut loading;
        if !replace(has_items, true) && follow.is_whole() {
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
        if follow.is_whole() && !has_items {
            self.remove_collection(&follow.name);
        }
        self.remove_keys(&follow.name, outdated);

        let followed = Arc::make_mut(&mut self.followed);
        let others = followed.follows.get_or_insert_with(follow.name.clone(), Vec::new);
        let mut continuing = Vec::new();
        // Otherwise the contents replace changes that the client has missed.
        if !others.iter().any(|other| other.follow == follow) {
            let keys = follow.keys();
            continuing = overlapping(others, &keys);
            others.push(FollowedKeys { follow: follow.clone(), keys });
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
        let mut others = followed.follows.remove(name).unwrap_or_default();
        others.retain(|other| other.follow != follow);
        let continuing = overlapping(&others, &follow.keys());

        if others.is_empty() {
            self.remove_collection(name);
        } else {
            followed.follows.insert(name.clone(), others);
            let is_covered = |key: &Bytes| continuing.iter().any(|other| other.contains(key));
            let keys = self.keys_of(&follow).filter(|key| !is_covered(key)).collect();
            self.remove_keys(name, keys);
        }
        if follow.is_whole() {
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
        let entries = IndexedRange::new(self.map(&follow.name), &follow.keys().to_range());
        entries.map(|entry| entry.key().into())
    }

    fn remove_keys(&mut self, name: &Name, keys: SortedSet<Bytes>) {
        for key in keys.into_keys() {
            self.edit(Target::map(name), Index::ZERO, |map| drop(map.remove(&key)));
        }
    }
}

/// Returns those of these keys that other follows have.
fn overlapping(others: &[FollowedKeys], keys: &KeySpan) -> Vec<KeySpan> {
    others.iter().filter_map(|other| other.keys.intersection(keys)).collect()
}
