//! Continues the lease and the follows that a client has named.
//!
//! That may take several steps. Its follows get their routes only in the last one, so each change comes either from
//! the history or from a route.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem::take;

use super::Gateway;
use super::access::Access;
use super::connection::{Connection, Turn};
use super::search::{Progress, Search};
use crate::clients::ids::ConnectionId;
use crate::clients::rights::Objection;
use crate::node::Serving;
use crate::types::Bytes;

impl Gateway {
    /// Returns whether the first update can be sealed. Otherwise the connection is woken later.
    pub(super) fn resume(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        node: &Serving<'_>,
    ) -> bool {
        let mut search = match connection.search.take() {
            Some(search) => search,
            None => {
                self.check_follows(id, connection);
                self.begin_search(connection, node)
            }
        };

        let mut progress = Progress::Incomplete;
        if !search.is_listed && !self.waits_for_relays(id, connection, node) {
            // Long searches have their own budget, so that they delay no update.
            if !search.is_long(node) {
                progress = search.advance(&connection.access, node, &mut self.work);
            }
            if progress == Progress::Incomplete {
                search.is_listed = true;
                self.searchers.push_back(id);
            }
        }

        match progress {
            Progress::Incomplete => {
                connection.search = Some(search);
                return false;
            }
            Progress::Complete => self.add_missed(connection, &search, node),
            Progress::Failed => {
                connection.reloads = connection.follows.iter().cloned().collect();
                self.status.reloads += 1;
            }
        }

        for follow in connection.follows.iter() {
            self.routes.add(follow, id);
        }
        self.check_lease(id, connection, node);
        true
    }

    /// Advances the oldest long search. If they took turns, all clients of a crowd would time out together.
    pub(super) fn continue_search(&mut self, node: &Serving<'_>) {
        while let Some(id) = self.searchers.pop_front() {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            let search = connection.search.as_mut().expect("a listed connection has a search");

            if search.advance(&connection.access, node, &mut self.work) == Progress::Incomplete {
                self.searchers.push_front(id);
            } else {
                search.is_listed = false;
                self.wake(id, Turn::AtOnce);
            }
            return;
        }
    }

    /// Keeps the named follows that the rights and the limits permit.
    fn check_follows(&mut self, id: ConnectionId, connection: &mut Connection) {
        let before = self.work.total();

        for follow in take(&mut connection.reloads) {
            self.work.entries += 1;
            if connection.follows.contains(&follow) {
                continue;
            }
            if !connection.access.may_read(&follow) {
                self.deny_follow(id, connection, follow, Objection::Lacks("read").into());
            } else if !connection.may_add_follow(&follow) {
                self.deny_follow(id, connection, follow, Objection::Follows.into());
            } else {
                connection.follows.insert(follow);
            }
        }
        self.count_overhead(connection, before);
    }

    fn check_lease(&mut self, id: ConnectionId, connection: &mut Connection, node: &Serving<'_>) {
        let Some(lease) = connection.lease else { return };
        if matches!(connection.access, Access::Trusted) {
            return;
        }

        let before = self.work.total();
        if connection.access.keeps_lease(lease, node, &mut self.work) {
            self.replace_lease(id, None, Some(lease));
        } else {
            connection.lease = None;
        }
        self.count_overhead(connection, before);
    }

    fn begin_search(&mut self, connection: &Connection, node: &Serving<'_>) -> Box<Search> {
        let max_waiting = connection.max_waiting_bytes(self.settings.max_waiting_bytes);
        // Above either limit, the connection would end at each attempt to resume. The limit for all clients also
        // counts the overhead of each message.
        let max_share = self.settings.max_total_waiting_bytes / 2;
        let max_bytes = max_waiting.min(max_share).min(MAX_MISSED_BYTES) / 2;
        let search = Search::new(connection.resumes_at, &connection.follows, max_bytes);

        if let Some(rights) = connection.access.limited() {
            self.users.get(&rights.user).count(self.now, 0, search.remaining(node) * ITEM_PRICE);
        }
        Box::new(search)
    }

    /// Adds the changes that a complete search has found.
    fn add_missed(&mut self, connection: &mut Connection, search: &Search, node: &Serving<'_>) {
        let Some(mut items) = node.history.after(connection.resumes_at) else { return };

        let mut next = 0;
        let mut bytes = 0;
        let mut keys = Vec::new();
        for &position in &search.found {
            let item = items.nth(position - next).expect("the search has found it");
            next = position + 1;

            if item.replaces_contents() {
                connection.reload(&item.name);
            } else {
                self.buffer.clear();
                node.history.put_message(item, &mut self.buffer);
                bytes += self.buffer.len() as u64;
                connection.queue.push(Bytes::copy_from(&self.buffer), 1);
                keys.extend(node.history.key(item).map(|key| (&item.name, key)));
            }
        }
        connection.resume_details(&keys, node);

        self.work.bytes += bytes;
        if let Some(rights) = connection.access.limited() {
            self.users.get(&rights.user).count(self.now, 0, bytes);
        }
    }
}

/// What a user pays for one item of the history, in bytes.
const ITEM_PRICE: u64 = 16;

/// Limits the work for one client that resumes.
const MAX_MISSED_BYTES: u64 = 16 << 20;
