//! Begins and ends follows, without an effect on the data and the streams of the other ones.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::replace;

use super::{Loading, Mirror, Target};
use crate::clients::client::coverage::Coverage;
use crate::clients::client::io::ClientOutput;
use crate::clients::client::outbox::Outbox;
use crate::commands::{Change, ChangeKind, EntryChange, Expiry, SpanSet};
use crate::interface::{Emission, Follow};
use crate::tables::IndexedRange;
use crate::types::{Bytes, Index, Name, Shape, SortedMap, SortedSet};

impl Mirror {
    /// Returns the follows by their collections, and then in the order in which they began.
    pub(in crate::clients::client) fn follows(&self) -> Vec<Follow> {
        let mut ordered = SortedMap::<(Name, u64), Follow>::new();
        for (follow, &number) in &self.follows {
            ordered.insert((follow.name.clone(), number), follow.clone());
        }
        ordered.into_values().collect()
    }

    /// The gateway compares only the beginning of the name of an event.
    pub(super) fn follows_event(&self, emission: &Emission) -> bool {
        let follows =
            |event| self.follows.contains_key(&Follow::of_prefix(emission.emitter.clone(), event));
        follows(Bytes::default()) || follows(emission.event.clone())
    }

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
            self.edit(target, version, |map| {
                // The group may have forgotten it, while other follows keep the map.
                if shape.is_none() {
                    map.set_shape(None);
                }
                map.write(entry, Expiry::Unchanged);
            });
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

        let mut continuing = SpanSet::default();
        // Otherwise the contents replace changes that the client has missed.
        if !self.follows.contains_key(&follow) {
            self.last_follow += 1;
            self.follows.insert(follow.clone(), self.last_follow);

            let followed = Arc::make_mut(&mut self.followed);
            let all = followed.follows.entry(follow.name.clone()).or_default();
            continuing = all.clone();
            all.insert(follow.keys(), self.last_follow);
        }
        outbox.outputs.push(ClientOutput::Coverage(Coverage::restored(&follow, continuing)));
    }

    /// Removes what no other follow covers.
    pub(super) fn unfollow(&mut self, follow: Follow, outbox: &mut Outbox) {
        let empty_contents =
            self.loading.take_if(|loading| loading.follow == follow && !loading.has_items);
        self.end_contents(outbox);

        let name = &follow.name;
        let followed = Arc::make_mut(&mut self.followed);
        let mut others = followed.follows.remove(name).unwrap_or_default();
        if let Some(number) = self.follows.remove(&follow) {
            others.remove(&follow.keys(), &number);
        }

        if others.is_empty() {
            self.shapes.remove(name);
            self.remove_collection(name);
        } else {
            followed.follows.insert(name.clone(), others.clone());
            let keys = self.keys_of(&follow).filter(|key| !others.covers_key(key)).collect();
            self.remove_keys(name, keys);
        }
        if follow.is_whole() {
            self.discard_details(name);
            Arc::make_mut(&mut self.followed).detailed.remove(name);
        }

        if empty_contents.is_some() {
            outbox
                .outputs
                .push(ClientOutput::Coverage(Coverage::restored(&follow, others.clone())));
        }
        outbox.outputs.push(ClientOutput::Coverage(Coverage::ended(&follow, others)));
    }

    fn keys_of(&self, follow: &Follow) -> impl Iterator<Item = Bytes> {
        let entries = IndexedRange::new(self.map(&follow.name), &follow.keys().to_range());
        entries.map(|entry| entry.key().into())
    }

    fn remove_keys(&mut self, name: &Name, keys: SortedSet<Bytes>) {
        for key in keys {
            self.edit(Target::map(name), Index::ZERO, |map| drop(map.remove(&key)));
        }
    }
}
