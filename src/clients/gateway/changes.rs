//! Passes the changes and events of the node to their followers.
//!
//! Each change is encoded once, and its followers queue a reference to it.

use alloc::vec::Vec;

use super::Gateway;
use super::connection::{Stage, Turn};
use crate::commands::CollectionKind;
use crate::interface::Emission;
use crate::node::Node;
use crate::protocol::{Goodbye, ToClient, Wire};
use crate::types::{Bytes, Name, SortedSet};

impl Gateway {
    /// Routes what the node has applied since the last call.
    pub(super) fn route_changes(&mut self, node: &mut Node) {
        let (has_gap, unread) = node.history_mut().take_unread();
        let edits = node.journal_mut().take(!self.connections.is_empty());
        for edit in &edits {
            self.edits.add(edit);
        }
        if has_gap {
            self.edits.add_gap();
            // The snapshot may also cover commands, whose replies would then claim that they have not run.
            self.close_where(Goodbye::Unavailable, &|connection| connection.stage == Stage::Open);
        }
        if self.routes.len() == 0 && self.owners.is_empty() && self.awaited.is_empty() {
            return;
        }

        let node = node.serving();
        let history = node.history;
        for item in history.last(unread) {
            let key = history.key(item);
            if item.replaces_contents() {
                self.reload_followers(&item.name);
            } else {
                self.route(&item.name, item.kind(), key, &|out| history.put_message(item, out));
            }
            if let Some(key) = key {
                self.route_lifetime(&item.name, key, &node);
            }

            if let Some(job) = item.ended_job() {
                self.on_job_ended(&item.name, job);
            }
            if let Some(lease) = item.granted_to()
                && let Some(&owner) = self.owners.get(&lease)
            {
                self.wake(owner, Turn::AtOnce);
            }
        }

        for edit in edits {
            self.route_edit(edit, &node);
        }
    }

    pub(super) fn route_emission(&mut self, emission: &Emission) {
        let write = |out: &mut Vec<u8>| ToClient::Emitted(emission.clone()).put(out);
        self.route(&emission.emitter, CollectionKind::Emitter, Some(&emission.event), &write);
    }

    /// Queues a message for the followers of a key. It is only written if there are any.
    fn route(
        &mut self,
        name: &Name,
        kind: CollectionKind,
        key: Option<&[u8]>,
        write: &dyn Fn(&mut Vec<u8>),
    ) {
        let mut followers = self.routes.find(name, key);
        if followers.is_empty() {
            return;
        }

        self.work.entries += followers.len() as u64;
        // A connection with overlapping follows is listed several times.
        followers.sort_unstable();
        followers.dedup();

        self.buffer.clear();
        write(&mut self.buffer);
        let encoded = Bytes::copy_from(&self.buffer);
        self.work.bytes += encoded.len_u64();

        for &id in &followers {
            self.add(id, Turn::WithBatch, |connection| {
                if connection.access.sees(name, kind) {
                    connection.queue.push(encoded.clone(), followers.len());
                }
            });
        }
    }

    fn reload_followers(&mut self, name: &Name) {
        let followers: SortedSet<_> = self.routes.find(name, None).into_iter().collect();
        for id in followers {
            self.add(id, Turn::WithBatch, |connection| connection.reload(name));
        }
    }
}
