//! What a connection gets, and when.
//!
//! A connection has one frame under way. It gets its next update at once if a reply or a grant waits, and otherwise
//! with the next batch.
//!
//! An update is *sealed* between two steps of the node. So its changes, contents, holdings and replies all
//! describe the same moment.

use super::access::Tier;
use super::connection::{Connection, Stage, Turn};
use super::queue::NextFrame;
use super::users::DEBT_TO_RESUME;
use super::work::STEP_WORK;
use super::{Gateway, GatewayOutput};
use crate::clients::ids::ConnectionId;
use crate::clients::limits::USER_WINDOW;
use crate::interface::Denial;
use crate::node::Serving;
use crate::protocol::{FIRST_VERSION, Goodbye, Moment, Terms, ToClient, VERSION};
use crate::types::{Lease, MAX_ENTRY_BYTES, Ticks};

impl Gateway {
    pub(super) fn add_reply(&mut self, id: ConnectionId, message: &ToClient) {
        self.add(id, Turn::AtOnce, |connection| connection.queue.reply(message));
    }

    /// Lets a connection get an update, even an empty one.
    pub(super) fn wake(&mut self, id: ConnectionId, turn: Turn) {
        self.add(id, turn, |_| {});
    }

    /// Adds something for the next update of a connection, and closes the connection if too much waits for it.
    pub(super) fn add(&mut self, id: ConnectionId, turn: Turn, add: impl FnOnce(&mut Connection)) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        self.status.waiting_bytes -= connection.queue.share();
        add(connection);
        self.status.waiting_bytes += connection.queue.share();

        // Results have their own limits.
        let waiting = connection.queue.bytes().saturating_sub(connection.room.unwritten());
        if waiting > connection.max_waiting_bytes(self.settings.max_waiting_bytes) {
            self.close(id, Goodbye::TooSlow);
            return;
        }

        if turn <= connection.turn {
            return;
        }
        connection.turn = turn;
        // Otherwise `on_sent` lists it.
        if connection.writing_since.is_none() {
            self.schedule(id, turn);
        }
    }

    pub(super) fn on_sent(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.writing_since = None;
        if connection.is_sending() {
            self.due.push_back(id);
            return;
        }

        let pool = self.calls.pool_of(connection);
        connection.room.on_written(pool);
        let turn = if connection.link.has_overtaking() { Turn::AtOnce } else { connection.turn };
        self.schedule(id, turn);
    }

    pub(super) fn send_updates(&mut self, node: &Serving<'_>) {
        self.batch.release(self.now, &mut self.due);

        while let Some(&(until, id)) = self.paused.first()
            && until <= self.now
        {
            self.paused.pop_first();
            self.wake(id, Turn::AtOnce);
        }

        let end = self.work.total() + STEP_WORK;
        while self.work.total() < end
            && let Some(id) = self.due.pop_front()
        {
            self.work.bytes += CONNECTION_WORK;
            self.send_frame(id, node);
        }

        while self.status.waiting_bytes > self.total_limit()
            && let Some(id) = self.furthest_behind()
        {
            self.close(id, Goodbye::TooSlow);
        }
    }

    /// Returns how many bytes may wait for all clients.
    ///
    /// A quarter of the setting is for results that exceed their pools. If those of one connection can be larger, they get
    /// more. Otherwise a client that repeats its calls would lose each connection to their results.
    fn total_limit(&self) -> u64 {
        let total = self.settings.max_total_waiting_bytes;
        let lacking = self.settings.max_waiting_bytes.saturating_sub(total / 4);
        let results = Tier::ALL.map(|tier| self.calls.turns(tier).pool.used());
        total.saturating_add(lacking.min(results.iter().sum()))
    }

    fn schedule(&mut self, id: ConnectionId, turn: Turn) {
        match turn {
            Turn::Never => {}
            Turn::WithBatch => {
                let connection = self.connections.get(&id).expect("it has a turn");
                self.batch.add(self.now, id, &connection.link.sender);
            }
            Turn::AtOnce => self.due.push_back(id),
        }
    }

    fn furthest_behind(&self) -> Option<ConnectionId> {
        let weighted_share = |connection: &Connection| match connection.access.tier() {
            Tier::Trusted => connection.queue.share(),
            Tier::Limited => connection.queue.share() * LIMITED_WEIGHT,
        };
        let (&id, _) =
            self.connections.iter().max_by_key(|(_, connection)| weighted_share(connection))?;
        Some(id)
    }

    /// Sends the next frame of a connection, unless one is under way.
    fn send_frame(&mut self, id: ConnectionId, node: &Serving<'_>) {
        let Some(connection) = self.connections.get(&id) else { return };
        if connection.writing_since.is_some() {
            return;
        }

        if connection.has_expired(self.now) {
            self.close(id, Goodbye::Expired);
            return;
        }

        let needs_update = !connection.is_sending() && connection.turn != Turn::Never;
        if needs_update {
            self.begin_update(id, node);
        }

        // That may have closed the connection.
        let Some(connection) = self.connections.get_mut(&id) else { return };
        if needs_update {
            connection.turn = Turn::Never;
        }

        let mut cutting_work = 0;
        if !connection.link.sender.has_waiting() {
            self.status.waiting_bytes -= connection.queue.share();
            let NextFrame { frame, work } = connection.queue.next_frame(&mut self.buffer);
            self.status.waiting_bytes += connection.queue.share();
            cutting_work = work;
            if let Some(frame) = frame {
                connection.link.frame_bytes = frame.len_u64();
                connection.link.sender.push(frame);
            }
        }

        let part = connection.link.sender.next_frame(self.now);
        if needs_update && part.is_some() && !connection.is_sending() {
            connection.link.early_pong = None;
        }

        if let Some(frame) = connection.link.complete_frame(part) {
            if connection.link.is_extended() {
                // A piece is a copy, even if it is that of a shared change.
                cutting_work = cutting_work.max(frame.len());
            }
            connection.writing_since = Some(self.now);
            self.outputs.push(GatewayOutput::Send(connection.number, frame));
        } else if connection.queue.is_sending() && !connection.link.sender.has_waiting() {
            self.due.push_back(id);
        }
        self.work.bytes += cutting_work as u64;
    }

    /// Seals what a connection gets at its stage.
    fn begin_update(&mut self, id: ConnectionId, node: &Serving<'_>) {
        let connection = self.connections.get(&id).expect("it has its turn");
        match connection.stage {
            Stage::Anonymous
            | Stage::Greeted
            | Stage::Authenticating
            | Stage::Welcomed
            | Stage::Confirming => {}
            Stage::Admitted => self.welcome(id, node),
            Stage::Resuming | Stage::Open => {
                if connection.stage == Stage::Resuming
                    && connection.search.is_none()
                    && let Some(rights) = connection.access.limited()
                    && self.users.get(&rights.user).check_debt(self.now, DEBT_TO_RESUME).is_err()
                {
                    self.close(id, Goodbye::Denied(Denial::TooFast));
                } else if !self.pause_if_unpaid(id) {
                    self.try_to_seal(id, node);
                }
            }
        }
    }

    /// Lets an update that causes overhead wait until its user has paid for the earlier overhead. Returns whether it waits.
    ///
    /// It waits only once, so that the other connections of the user cannot starve it.
    fn pause_if_unpaid(&mut self, id: ConnectionId) -> bool {
        let connection = self.connections.get_mut(&id).expect("it has its turn");
        let Some(rights) = connection.access.limited() else { return false };
        if connection.stage == Stage::Open && connection.lease.is_none() {
            return false;
        }

        let paid_at = self.users.get(&rights.user).overhead_paid_at();
        let until = *connection.paused_until.get_or_insert(paid_at);
        if until > self.now {
            self.paused.insert((until, id));
        }
        until > self.now
    }

    fn welcome(&mut self, id: ConnectionId, node: &Serving<'_>) {
        // A node that has applied nothing, and so has only default limits, accepts no calls either.
        let is_ready = !self.is_unavailable && node.state.accepts_calls();
        let Some(group) = node.group.filter(|_| is_ready) else {
            self.close(id, Goodbye::Unavailable);
            return;
        };

        let mut window = node.state.session_window();
        let mut call_bytes = MAX_ENTRY_BYTES;
        let connection = self.connections.get(&id).expect("it has its turn");
        if let Some(rights) = connection.access.limited() {
            window = window.min(USER_WINDOW);
            call_bytes = rights.limits.call_bytes.into();
        }
        let terms = Terms {
            version: if connection.link.is_extended() { VERSION } else { FIRST_VERSION },
            group,
            tick_nanos: u64::try_from(self.tick.as_nanos()).unwrap_or(u64::MAX),
            request_timeout: self.request_timeout,
            lease_time: self.lease_ticks(),
            window,
            max_entry_bytes: self.max_entry_bytes.min(call_bytes),
            max_read_bytes: call_bytes,
        };

        let connection = self.connections.get_mut(&id).expect("it has its turn");
        connection.stage = Stage::Welcomed;
        connection.heard_at = self.now;
        connection.sealed_at = self.now;
        connection.link.overtake(&ToClient::Welcome(terms));
        if connection.link.is_extended() {
            let admission = connection.admission.as_ref().expect("it is admitted");
            connection.link.overtake(&admission.message(self.now, self.tick));
            connection.link.overtake(&ToClient::Addresses(self.advertised.clone()));
        }
    }

    /// Completes the next update, unless the connection cannot resume yet.
    fn try_to_seal(&mut self, id: ConnectionId, node: &Serving<'_>) {
        if let Some(lease) = self.connections.get(&id).and_then(|connection| connection.lease)
            && node.state.time_of(Lease::of_client(lease)).is_none()
        {
            self.set_lease(id, None);
        }

        // The connection leaves the table, so that it and the gateway can be changed together.
        let mut connection = self.connections.remove(&id).expect("it has its turn");
        self.status.waiting_bytes -= connection.queue.share();

        if connection.stage == Stage::Open || self.resume(id, &mut connection, node) {
            self.seal(id, &mut connection, node);
        }

        self.status.waiting_bytes += connection.queue.share();
        self.connections.insert(id, connection);
    }

    fn seal(&mut self, id: ConnectionId, connection: &mut Connection, node: &Serving<'_>) {
        self.update_follows(id, connection, node);
        if let Some(lease) = connection.lease {
            let before = self.work.total();
            connection.holdings.update(
                lease,
                &self.edits,
                &mut connection.queue,
                node,
                &mut self.work,
            );
            self.count_overhead(connection, before);
        }

        let versions = node.state.members().versions();
        let moment = Moment {
            index: node.applied,
            time: Ticks::new(node.state.time()),
            lease: connection.lease,
            leader: node.leader,
            version: versions.format,
            schema_version: versions.schema,
        };
        connection.room.on_sealed();
        connection.queue.seal(&ToClient::End(moment));
        connection.stage = Stage::Open;
        connection.sealed_at = self.now;
        connection.link.update_bytes = 0;
        connection.paused_until = None;

        // The first ping of a limited client has waited for the check of its lease.
        self.calls.on_ping(id, connection);
    }

    /// Lets the user of a limited connection pay for the work since the total was `before`.
    pub(super) fn count_overhead(&mut self, connection: &Connection, before: u64) {
        if let Some(rights) = connection.access.limited() {
            self.users.get(&rights.user).count_overhead(self.now, self.work.total() - before);
        }
    }
}

/// The least work for a frame.
const CONNECTION_WORK: u64 = 1 << 10;

/// When too many bytes wait for all clients, those for a limited one count this many times.
const LIMITED_WEIGHT: u64 = 16;
