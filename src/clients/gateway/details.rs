//! Sends trusted clients the details of the collections that they follow as a whole.
//!
//! The lifetime of a map's entry follows each change of that entry. The other details come from the journal of the
//! tables. The history has none of those, so each connection gets them anew.

use alloc::vec::Vec;

use super::Gateway;
use super::access::Access;
use super::connection::{Connection, Turn};
use super::contents::Contents;
use crate::commands::CollectionKind;
use crate::interface::Follow;
use crate::node::Serving;
use crate::protocol::{Detail, ToClient, Wire};
use crate::tables::{Edited, TableEdit};
use crate::types::{Name, SortedSet};

impl Gateway {
    /// Routes an edit. All changes up to the state of `node` must be routed.
    pub(super) fn route_edit(&mut self, Edited { name, kind, edit }: Edited, node: &Serving<'_>) {
        self.route_detail(&name, &|| {
            // A collection of another kind may have the name by now, and its followers have its changes.
            let found = node.state.collection(name.as_str()).filter(|found| found.kind() == kind);
            match (&edit, found) {
                (TableEdit::Emptied, _) | (_, None) => Some(Detail::Emptied(kind)),
                (TableEdit::Written(entry, lifetime), Some(found)) => {
                    Detail::of_slot(found, entry, Some(*lifetime))
                }
                (TableEdit::Removed(entry), Some(found)) => Detail::of_slot(found, entry, None),
                (TableEdit::Progressed, Some(found)) => Some(Detail::of_progress(found)),
            }
        });
    }

    /// Routes the current lifetime of a key, after a change of it.
    pub(super) fn route_lifetime(&mut self, name: &Name, key: &[u8], node: &Serving<'_>) {
        if let Some(map) = node.state.collection(name.as_str())
            && map.kind() == CollectionKind::Map
            && map.has_lifetimes()
        {
            self.route_detail(name, &|| Detail::of_key(map, key));
        }
    }

    fn route_detail(&mut self, name: &Name, describe: &dyn Fn() -> Option<Detail>) {
        let mut followers = self.routes.of_whole(name);
        followers.retain(|id| {
            self.connections.get(id).is_some_and(|connection| connection.gets_details())
        });
        if followers.is_empty() {
            return;
        }

        let Some(detail) = describe() else { return };
        let encoded = self.encode(&ToClient::Detail(name.clone(), detail));
        self.work.entries += followers.len() as u64;
        self.work.bytes += encoded.len_u64();

        for &id in &followers {
            self.add(id, Turn::WithBatch, |connection| {
                connection.queue.push(encoded.clone(), followers.len())
            });
        }
    }
}

impl Connection {
    /// Adds all details of a follow, after its contents.
    pub(super) fn add_details(&mut self, follow: &Follow, node: &Serving<'_>) {
        if self.gets_details() && follow.is_whole() {
            self.queue.push_contents(Contents::details(follow.clone(), node.state));
        }
    }

    /// Adds the details of the follows that have got their missed changes. `missed` has the keys that those concern.
    pub(super) fn resume_details(&mut self, missed: &[(&Name, &[u8])], node: &Serving<'_>) {
        if !self.gets_details() {
            return;
        }

        let mut with_lifetimes = SortedSet::new();
        for follow in self.follows.clone() {
            if !follow.is_whole() || self.reloads.contains(&follow) {
                continue;
            }
            match node.state.collection(follow.name.as_str()) {
                Some(map) if map.kind() == CollectionKind::Map && map.has_lifetimes() => {
                    self.push_detail(&follow.name, Detail::Continued);
                    with_lifetimes.insert(follow.name);
                }
                Some(_) | None => self.add_details(&follow, node),
            }
        }

        for &(name, key) in missed {
            if with_lifetimes.contains(name)
                && let Some(map) = node.state.collection(name.as_str())
                && let Some(lifetime) = Detail::of_key(map, key)
            {
                self.push_detail(name, lifetime);
            }
        }
    }

    fn push_detail(&mut self, name: &Name, detail: Detail) {
        let mut encoded = Vec::new();
        ToClient::Detail(name.clone(), detail).put(&mut encoded);
        self.queue.push(encoded.into(), 1);
    }

    fn gets_details(&self) -> bool {
        match self.access {
            Access::Trusted => self.link.is_extended(),
            Access::Unauthenticated | Access::Limited(_) => false,
        }
    }
}
