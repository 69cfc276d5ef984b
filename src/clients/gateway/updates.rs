//! What a connection gets, and when.
//!
//! Each change is encoded once, and its followers queue a reference to it. A connection has one frame under way.
//! It gets its next update at once if a reply or a grant waits, and otherwise with the next batch.
//!
//! An update is *sealed* between two steps of the node. So its changes, contents, holdings and replies all
//! describe the same moment.

use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use super::connection::{Connection, FollowCall, Stage, Turn};
use super::contents::Contents;
use super::limited::keeps_lease;
use super::routes::Routes;
use super::users::{BURST, DEBT_TO_RESUME};
use super::{Gateway, GatewayOutput};
use crate::clients::limits::USER_WINDOW;
use crate::collections::jobs::held as jobs;
use crate::collections::lock::state as lock;
use crate::commands::{Answer, AnswerData, CollectionKind, Refusal};
use crate::interface::{Denial, Follow, NotExecuted, Outcome};
use crate::node::{Node, Serving};
use crate::protocol::{Goodbye, Held, Lenient, Moment, Terms, ToClient, VERSION};
use crate::tables::CollectionRef;
use crate::types::{Bytes, Identity, Lease, MAX_ENTRY_BYTES, Name, Ticks};

impl Gateway {
    pub(super) fn route_changes(&mut self, node: &mut Node) {
        let (has_gap, unread) = node.history_mut().take_unread();
        if has_gap {
            // The snapshot may also cover commands, whose replies would then claim that they have not run.
            self.close_where(Goodbye::Unavailable, &|it| it.stage == Stage::Open);
        }
        if self.routes.len() == 0 && self.owners.is_empty() {
            return;
        }
        let history = &*node.history_mut();
        for item in history.last(unread) {
            match history.read(item) {
                (_, []) => self
                    .routes
                    .find(&item.name, None)
                    .into_iter()
                    .for_each(|id| self.reload(id, &item.name)),
                (key, message) => {
                    self.route((&item.name, item.kind), key, &|out| out.extend_from_slice(message))
                }
            }
            if let Some(&id) = item.granted_to.and_then(|lease| self.owners.get(&lease)) {
                self.wake(id, Turn::AtOnce);
            }
        }
    }

    pub(super) fn route(
        &mut self,
        (name, kind): (&Name, CollectionKind),
        key: Option<&[u8]>,
        write: &dyn Fn(&mut Vec<u8>),
    ) {
        let followers = self.routes.find(name, key);
        if followers.is_empty() {
            return;
        }
        self.routes.routed += 1;
        self.buffer.clear();
        write(&mut self.buffer);
        let (encoded, number) = (Bytes::copy_from(&self.buffer), self.routes.routed);
        for &id in &followers {
            self.add(id, Turn::WithBatch, |connection| {
                if core::mem::replace(&mut connection.last_routed, number) != number
                    && connection.sees(name, kind)
                {
                    connection.queue.push(encoded.clone(), followers.len());
                }
            });
        }
    }

    fn reload(&mut self, id: u64, name: &Name) {
        self.add(id, Turn::WithBatch, |Connection { follows, reloads, .. }| {
            reloads.retain(|it| it.name != *name);
            reloads.extend(follows.iter().filter(|it| it.name == *name).cloned());
        });
    }

    pub(super) fn add_reply(&mut self, id: u64, message: &ToClient) {
        self.add(id, Turn::AtOnce, |connection| connection.queue.reply(message));
    }

    pub(super) fn wake(&mut self, id: u64, turn: Turn) {
        self.add(id, turn, |_| {});
    }

    /// Adds something for the next update of a connection, and closes the connection if too much waits for it.
    fn add(&mut self, id: u64, turn: Turn, add: impl FnOnce(&mut Connection)) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        self.status.waiting_bytes -= connection.queue.share();
        add(connection);
        self.status.waiting_bytes += connection.queue.share();
        // Results have their own limits.
        let waiting = connection.queue.bytes().saturating_sub(connection.room.unwritten());
        if waiting > connection.max_waiting_bytes(self.settings.max_waiting_bytes) {
            return self.close(id, Goodbye::TooSlow);
        }
        // Otherwise `on_sent` lists it.
        if turn > connection.turn && connection.writing_since.is_none() {
            if turn == Turn::AtOnce { self.due.push_back(id) } else { self.batch.0.push(id) }
        }
        connection.turn = connection.turn.max(turn);
    }

    pub(super) fn on_sent(&mut self, id: u64) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.writing_since = None;
        if !connection.queue.is_sending() {
            let pool = self.requests.pool_of(connection);
            connection.room.on_written(pool);
        }
        if connection.queue.is_sending() || connection.turn == Turn::AtOnce {
            self.due.push_back(id);
        } else if connection.turn == Turn::WithBatch {
            self.batch.0.push(id);
        }
    }

    pub(super) fn send_updates(&mut self, now: Duration, node: &Serving<'_>) {
        self.version = node.state.members().version();
        for (id, ping, lease) in take(&mut self.requests.renewed) {
            // This gateway's own time may be longer than that of the lease.
            let time = node.state.time_of(Lease::of_client(lease));
            self.pong(id, &ToClient::Pong(ping, time.map(|time| (lease, time))));
        }
        if self.batch.1 <= now && !self.batch.0.is_empty() {
            self.due.extend(self.batch.0.drain(..));
            self.batch.1 = now + BATCH_INTERVAL;
        }
        let mut work = 0;
        while work < STEP_WORK
            && let Some(id) = self.due.pop_front()
        {
            work += CONNECTION_WORK + self.send_frame(now, id, node);
        }
        while self.status.waiting_bytes > self.settings.max_total_waiting_bytes
            && let Some((&id, _)) = self.connections.iter().max_by_key(|(_, it)| {
                it.queue.share() * if it.rights.is_some() { LIMITED_WEIGHT } else { 1 }
            })
        {
            self.close(id, Goodbye::TooSlow);
        }
    }

    /// Returns the work in bytes.
    fn send_frame(&mut self, now: Duration, id: u64, node: &Serving<'_>) -> usize {
        let Some(connection) = self.connections.get(&id).filter(|it| it.writing_since.is_none())
        else {
            return 0;
        };
        let mut work = 0;
        if !connection.queue.is_sending() && connection.turn != Turn::Never {
            match connection.stage {
                Stage::Admitted => self.welcome(now, id, node),
                Stage::Resuming
                    if connection.rights.as_ref().is_some_and(|it| {
                        self.users.get(&it.user).check_debt(now, DEBT_TO_RESUME).is_err()
                    }) =>
                {
                    self.close(id, Goodbye::Denied(Denial::TooFast));
                }
                Stage::Resuming | Stage::Open => work = self.seal(id, node),
                Stage::Anonymous | Stage::Authenticating | Stage::Welcomed | Stage::Confirming => {}
            }
        }
        let Some(connection) = self.connections.get_mut(&id) else { return work };
        connection.turn =
            if connection.stage < Stage::Open { Turn::Never } else { connection.turn };
        self.status.waiting_bytes -= connection.queue.share();
        let (frame, reading) = connection.queue.next_frame(&mut self.buffer);
        self.status.waiting_bytes += connection.queue.share();
        if let Some(frame) = frame {
            connection.writing_since = Some(now);
            self.outputs.push(GatewayOutput::Send(id, frame));
        } else if connection.queue.is_sending() {
            self.due.push_back(id);
        }
        work + reading
    }

    fn welcome(&mut self, now: Duration, id: u64, node: &Serving<'_>) {
        // A node that has applied nothing has only default limits.
        let is_ready = !self.is_unavailable && node.applied.get() > 0;
        let Some(group) = node.group.filter(|_| is_ready) else {
            return self.close(id, Goodbye::Unavailable);
        };
        let limits = self.connections.get(&id).and_then(|it| it.limits());
        let call_bytes = limits.map_or(MAX_ENTRY_BYTES, |it| it.call_bytes.into());
        let terms = Terms {
            version: VERSION,
            group,
            tick_nanos: u64::try_from(self.tick.as_nanos()).unwrap_or(u64::MAX),
            request_timeout: self.request_timeout,
            lease_time: self.lease_ticks(),
            window: node.state.session_window().min(limits.map_or(u64::MAX, |_| USER_WINDOW)),
            max_entry_bytes: self.max_entry_bytes.min(call_bytes),
            max_read_bytes: call_bytes,
        };
        self.add(id, Turn::Never, |connection| {
            (connection.stage, connection.heard_at, connection.sealed_at) =
                (Stage::Welcomed, now, now);
            connection.queue.seal(&ToClient::Welcome(terms));
        });
    }

    /// Completes the next update. Returns the work in bytes.
    fn seal(&mut self, id: u64, node: &Serving<'_>) -> usize {
        let lease = self.connections.get(&id).and_then(|it| it.lease);
        if lease.is_some_and(|it| node.state.time_of(Lease::of_client(it)).is_none()) {
            self.set_lease(id, None);
        }
        let Some(mut connection) = self.connections.remove(&id) else { return 0 };
        self.status.waiting_bytes -= connection.queue.share();
        let work = if connection.stage == Stage::Resuming {
            self.resume(id, &mut connection, node)
        } else {
            0
        };
        for follow in take(&mut connection.reloads) {
            if self.add_contents(&mut connection, &follow, 2 * DEBT_TO_RESUME, node).is_err() {
                self.end_follow(id, &mut connection, follow, true);
            }
        }
        for call in take(&mut connection.follow_calls) {
            let (number, outcome) = (call.id, self.follow(id, &mut connection, call, node));
            connection.queue.reply(&ToClient::Reply(number, Lenient(Some(outcome))));
        }
        add_holdings(&mut connection, node);
        connection.room.on_sealed();
        let versions = node.state.members().versions();
        connection.queue.seal(&ToClient::End(Moment {
            index: node.applied,
            time: Ticks::new(node.state.time()),
            lease: connection.lease,
            leader: node.leader,
            version: versions.format,
            schema_version: versions.schema,
        }));
        (connection.stage, connection.turn, connection.sealed_at) =
            (Stage::Open, Turn::Never, self.now);
        self.status.waiting_bytes += connection.queue.share();
        self.connections.insert(id, connection);
        work
    }

    /// Continues the lease and the follows that a client has named. Returns the work in bytes.
    fn resume(&mut self, id: u64, connection: &mut Connection, node: &Serving<'_>) -> usize {
        let rights = connection.rights.clone();
        if let Some(rights) = &rights {
            connection.lease = connection.lease.filter(|lease| keeps_lease(rights, *lease, node));
            self.replace_lease(id, None, connection.lease);
        }
        for follow in take(&mut connection.reloads) {
            if rights.is_some() && connection.follows.contains(&follow) {
                continue;
            }
            let may_read = rights
                .as_ref()
                .is_none_or(|it| it.readable(&follow.name, &follow.prefix).next().is_some());
            if may_read && connection.may_follow(&follow) {
                self.routes.add(&follow, id);
                connection.follows.push(follow);
            } else {
                self.end_follow(id, connection, follow, true);
            }
        }
        let work = self.add_missed(id, connection, node);
        rights.iter().for_each(|it| self.users.get(&it.user).count(self.now, 0, work as u64));
        work
    }

    /// Adds the changes that a client has missed. If the history lacks some, or they are too many, it gets the
    /// contents instead. Returns the work in bytes.
    fn add_missed(&mut self, id: u64, connection: &mut Connection, node: &Serving<'_>) -> usize {
        let most =
            connection.max_waiting_bytes(self.settings.max_waiting_bytes).min(MAX_MISSED_BYTES) / 2;
        let Connection { follows, reloads, queue, resumes_at, rights, .. } = connection;
        if follows.is_empty() {
            return 0;
        }
        let mut own = Routes::default();
        follows.iter().for_each(|follow| own.add(follow, id));
        let (mut missed, mut bytes, mut work) =
            (node.history.after(*resumes_at).map(|_| Vec::new()), 0, 0);
        for item in node.history.after(*resumes_at).into_iter().flatten() {
            let (name, (key, message)) = (&item.name, node.history.read(item));
            work += ITEM_WORK;
            if own.find(name, key).is_empty() {
                continue;
            }
            if message.is_empty() {
                reloads.retain(|it| it.name != *name);
                reloads.extend(follows.iter().filter(|it| it.name == *name).cloned());
            } else if rights.as_ref().is_none_or(|it| it.reads_some(name, item.kind)) {
                bytes += message.len();
                missed.iter_mut().for_each(|missed| missed.push(message));
            }
            if bytes as u64 > most {
                missed = None;
                break;
            }
        }
        match missed {
            Some(missed) => missed.into_iter().for_each(|it| queue.push(Bytes::copy_from(it), 1)),
            None => (*reloads, self.status.reloads) = (follows.clone(), self.status.reloads + 1),
        }
        work + bytes
    }

    fn follow(
        &mut self,
        id: u64,
        connection: &mut Connection,
        call: FollowCall,
        node: &Serving<'_>,
    ) -> Outcome {
        let (FollowCall { follow, kind, is_wanted, .. }, index) = (call, node.applied);
        let found = node.state.collection(follow.name.as_str()).map(CollectionRef::kind);
        let is_changed = connection.follows.contains(&follow) != is_wanted;
        if is_wanted && let Some(actual) = found.filter(|found| *found != kind) {
            return Outcome::Refused { index, reason: Refusal::WrongKind { actual } };
        }
        let is_received =
            || node.state.subscribers(&follow.name, &follow.prefix).any(|it| it == node.me);
        if is_wanted
            && kind == CollectionKind::Emitter
            && !follow.prefix.is_empty()
            && !is_received()
        {
            return Outcome::NotExecuted(NotExecuted::NotForClients);
        }
        if is_changed && is_wanted {
            let has_room =
                connection.may_follow(&follow).then_some(()).ok_or(Denial::TooMany.into());
            if let Err(reason) =
                has_room.and_then(|()| self.add_contents(connection, &follow, BURST, node))
            {
                self.status.denied += 1;
                return Outcome::NotExecuted(reason);
            }
            self.routes.add(&follow, id);
            connection.follows.push(follow);
        } else if is_changed {
            self.end_follow(id, connection, follow, false);
        }
        Outcome::Done { index, answer: Answer(AnswerData::Flag(is_changed)) }
    }

    fn add_contents(
        &mut self,
        connection: &mut Connection,
        follow: &Follow,
        debt: Duration,
        node: &Serving<'_>,
    ) -> Result<(), NotExecuted> {
        if let Some(rights) = &connection.rights {
            self.check_contents((self.now, debt), rights, follow, node)?;
        }
        connection.queue.push_contents(Contents::new(follow.clone(), node.state.directory()));
        Ok(())
    }

    /// If the follow `is_denied`, empty contents come first. So the streams of the client report a gap.
    fn end_follow(
        &mut self,
        id: u64,
        connection: &mut Connection,
        follow: Follow,
        is_denied: bool,
    ) {
        self.routes.remove(&follow, id);
        connection.follows.retain(|it| *it != follow);
        if is_denied {
            connection.queue.push(self.encode(&ToClient::Contents(follow.clone(), None)), 1);
        }
        connection.queue.push(self.encode(&ToClient::Unfollowed(follow)), 1);
    }
}

/// Adds the holdings that differ from those that the client has.
fn add_holdings(connection: &mut Connection, node: &Serving<'_>) {
    let Some(client) = connection.lease.map(Identity::of_client) else { return };
    let mut before = take(&mut connection.holdings);
    for (name, found) in node.state.owned_by(client.into()) {
        let held = match found.kind() {
            CollectionKind::Lock => Held::Requests(lock::held_by(found, client)),
            CollectionKind::Jobs => {
                Held::Claims(found.shape().cloned(), jobs::held_by(found, client))
            }
            kind @ (CollectionKind::Map | CollectionKind::Schedule) => Held::Entries(kind),
            CollectionKind::Queue
            | CollectionKind::Record
            | CollectionKind::Emitter
            | CollectionKind::RemoteMap
            | CollectionKind::Leases => continue,
        };
        if before.remove(name).as_ref() != Some(&held) {
            connection.queue.reply(&ToClient::Holdings(name.clone(), Some(held.clone())));
        }
        connection.holdings.insert(name.clone(), held);
    }
    before
        .into_iter()
        .for_each(|(name, _)| connection.queue.reply(&ToClient::Holdings(name, None)));
}

const BATCH_INTERVAL: Duration = Duration::from_millis(20);

/// The work after which a step sends no further frame, and the least work for one.
const STEP_WORK: usize = 1 << 20;
const CONNECTION_WORK: usize = 1 << 10;
/// The work for one item of the history.
const ITEM_WORK: usize = 16;

/// Limits the work for one client that resumes.
const MAX_MISSED_BYTES: u64 = 16 << 20;
/// When too many bytes wait for all clients, those for a limited one count this many times.
const LIMITED_WEIGHT: u64 = 16;
