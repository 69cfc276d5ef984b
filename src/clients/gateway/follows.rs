//! Begins, resumes and ends the follows of a connection.
//!
//! All this happens while an update is sealed. The connection is then not in the table of the gateway.

use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::Gateway;
use super::access::Access;
use super::connection::{Connection, FollowCall};
use super::contents::Contents;
use super::routes::Routes;
use super::users::{BURST, DEBT_TO_RESUME};
use super::work::HISTORY_ITEM_BYTES;
use crate::clients::ids::ConnectionId;
use crate::commands::{Answer, AnswerData, CollectionKind, Refusal};
use crate::interface::{Denial, Follow, NotExecuted, Outcome};
use crate::node::Serving;
use crate::protocol::{Lenient, ToClient};
use crate::tables::CollectionRef;
use crate::types::Bytes;

impl Gateway {
    /// Continues the lease and the follows that a client has named. Returns the work in bytes.
    pub(super) fn resume(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        node: &Serving<'_>,
    ) -> usize {
        let is_trusted = matches!(connection.access, Access::Trusted);
        if !is_trusted && let Some(lease) = connection.lease {
            if connection.access.keeps_lease(lease, node, &mut self.work) {
                self.replace_lease(id, None, Some(lease));
            } else {
                connection.lease = None;
            }
        }

        for follow in take(&mut connection.reloads) {
            self.work.entries += 1;
            if !is_trusted && connection.follows.contains(&follow) {
                continue;
            }
            if connection.access.may_read(&follow) && connection.may_add_follow(&follow) {
                self.routes.add(&follow, id);
                connection.follows.push(follow);
            } else {
                self.deny_follow(id, connection, follow);
            }
        }

        let work = self.add_missed(id, connection, node);
        if let Some(rights) = connection.access.limited() {
            self.users.get(&rights.user).count(self.now, 0, work as u64);
        }
        work
    }

    /// Adds the contents that a connection needs again, and answers its calls that begin or end a follow.
    pub(super) fn update_follows(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        node: &Serving<'_>,
    ) {
        for follow in take(&mut connection.reloads) {
            let added = self.add_contents(connection, &follow, 2 * DEBT_TO_RESUME, node);
            if added.is_err() {
                self.deny_follow(id, connection, follow);
            }
        }

        for FollowCall { id: call, follow, kind, is_wanted } in take(&mut connection.follow_calls) {
            let outcome = if is_wanted {
                self.follow(id, connection, follow, kind, node)
            } else {
                self.unfollow(id, connection, follow, node)
            };
            connection.queue.reply(&ToClient::Reply(call.0, Lenient(Some(outcome))));
        }
    }

    /// Adds the changes that a client has missed. If the history lacks some, or they are too many, it gets the
    /// contents instead. Returns the work in bytes.
    fn add_missed(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        node: &Serving<'_>,
    ) -> usize {
        if connection.follows.is_empty() {
            return 0;
        }
        let Some(items) = node.history.after(connection.resumes_at) else {
            self.reload_all(connection);
            return 0;
        };

        let mut own_routes = Routes::default();
        for follow in &connection.follows {
            own_routes.add(follow, id);
        }
        let max_waiting = connection.max_waiting_bytes(self.settings.max_waiting_bytes);
        // Above either limit, the connection would end at each attempt to resume. The limit for all clients also
        // counts the overhead of each message.
        let max_share = self.settings.max_total_waiting_bytes / 2;
        let max_bytes = max_waiting.min(max_share).min(MAX_MISSED_BYTES) / 2;

        let mut missed = Vec::new();
        let mut keys = Vec::new();
        let mut bytes = 0;
        let mut work = 0;
        for item in items {
            let (key, message) = node.history.read(item);
            work += ITEM_WORK;
            self.work.bytes += HISTORY_ITEM_BYTES;
            if own_routes.find(&item.name, key).is_empty() {
                continue;
            }

            if message.is_empty() {
                connection.reload(&item.name);
            } else if connection.access.sees(&item.name, item.kind) {
                bytes += message.len();
                missed.push(message);
                keys.extend(key.map(|key| (&item.name, key)));
            }
            if bytes as u64 > max_bytes {
                self.reload_all(connection);
                return work + bytes;
            }
        }

        self.work.bytes += bytes as u64;
        for message in missed {
            connection.queue.push(Bytes::copy_from(message), 1);
        }
        connection.resume_details(&keys, node);
        work + bytes
    }

    fn reload_all(&mut self, connection: &mut Connection) {
        connection.reloads = connection.follows.clone();
        self.status.reloads += 1;
    }

    fn follow(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        follow: Follow,
        kind: CollectionKind,
        node: &Serving<'_>,
    ) -> Outcome {
        if let Some(actual) = node.state.collection(follow.name.as_str()).map(CollectionRef::kind)
            && actual != kind
        {
            return Outcome::Refused { index: node.applied, reason: Refusal::WrongKind { actual } };
        }
        // A client only gets the events that its member receives.
        if kind == CollectionKind::Emitter
            && !follow.prefix.is_empty()
            && !node.state.subscribers(&follow.name, &follow.prefix).any(|peer| peer == node.me)
        {
            return Outcome::NotExecuted(NotExecuted::NotForClients);
        }

        let is_new = !connection.follows.contains(&follow);
        if is_new {
            let added = if connection.may_add_follow(&follow) {
                self.add_contents(connection, &follow, BURST, node)
            } else {
                Err(Denial::TooMany.into())
            };
            if let Err(reason) = added {
                self.status.denied += 1;
                return Outcome::NotExecuted(reason);
            }

            self.routes.add(&follow, id);
            connection.follows.push(follow);
        }
        Outcome::Done { index: node.applied, answer: Answer(AnswerData::Flag(is_new)) }
    }

    fn unfollow(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        follow: Follow,
        node: &Serving<'_>,
    ) -> Outcome {
        let was_followed = connection.follows.contains(&follow);
        if was_followed {
            self.end_follow(id, connection, follow);
        }
        Outcome::Done { index: node.applied, answer: Answer(AnswerData::Flag(was_followed)) }
    }

    fn add_contents(
        &mut self,
        connection: &mut Connection,
        follow: &Follow,
        max_debt: Duration,
        node: &Serving<'_>,
    ) -> Result<(), NotExecuted> {
        match &connection.access {
            Access::Unauthenticated => return Err(Denial::NoRight.into()),
            Access::Limited(rights) => self.check_contents(rights, follow, max_debt, node)?,
            Access::Trusted => {}
        }

        connection.queue.push_contents(Contents::new(follow.clone(), node.state.directory()));
        connection.add_details(follow, node);
        Ok(())
    }

    /// Ends a follow that the client still wants. Empty contents come first, so that its streams report a gap.
    fn deny_follow(&mut self, id: ConnectionId, connection: &mut Connection, follow: Follow) {
        connection.queue.push(self.encode(&ToClient::Contents(follow.clone(), None)), 1);
        self.end_follow(id, connection, follow);
    }

    fn end_follow(&mut self, id: ConnectionId, connection: &mut Connection, follow: Follow) {
        self.routes.remove(&follow, id);
        connection.follows.retain(|other| *other != follow);
        connection.queue.push(self.encode(&ToClient::Unfollowed(follow)), 1);
    }
}

/// The work for one item of the history.
const ITEM_WORK: usize = 16;

/// Limits the work for one client that resumes.
const MAX_MISSED_BYTES: u64 = 16 << 20;
