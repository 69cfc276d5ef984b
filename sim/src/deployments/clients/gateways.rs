//! Each connection that a gateway ends needs a cause, and its status must match what the world has seen.

use std::mem::take;
use std::time::Duration;

use hamok::clients::{GatewayInput, GatewayStatus, Goodbye};
use hamok::internal::SortedMap;
use hamok::operating::{Index, Membership, Status};
use hamok::results::Denial;

use super::costs;
use super::links::Link;
use super::permits::POLITE;
use super::protocol::{Item, field, find};
use crate::deployments::fleet_plan::FleetPlan;
use crate::deployments::process::Process;

/// What the gateway of one process has received and sent. Times are those of the world.
#[derive(Default)]
pub(super) struct GatewayModel {
    connections: SortedMap<usize, Connection>,
    too_slow: u64,
    unauthorized: u64,
    /// The users that are revoked in this step. That also concerns the connections that open in it.
    revoked: Vec<usize>,
    /// The connections that it has ended as unavailable in this step.
    unavailable: usize,
    /// Whether its node was outside the group since the last `Welcome`. A gateway only looks once a second.
    was_outside: bool,
    /// As of its last step.
    applied: Index,
    durable: Index,
    /// When its disk was last idle, or has confirmed an entry.
    disk_worked_at: Duration,
    /// The work up to its last step.
    work: u64,
}

pub(super) struct Connection {
    opened_at: Duration,
    heard_at: Duration,
    /// Known from its `Welcome` on.
    lease_time: Option<Duration>,
    writing_since: Option<Duration>,
    /// When each piece was sent.
    pieces: Vec<Duration>,
    acknowledged: usize,
    /// The users that were revoked while it was open.
    revoked: Vec<usize>,
}

impl GatewayModel {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others change no connection")]
    pub(super) fn on_input(&mut self, now: Duration, input: &GatewayInput) {
        match *input {
            GatewayInput::Opened(id) => {
                let connection = Connection {
                    opened_at: now,
                    heard_at: now,
                    lease_time: None,
                    writing_since: None,
                    pieces: Vec::new(),
                    acknowledged: 0,
                    revoked: self.revoked.clone(),
                };
                self.connections.insert(id as usize, connection);
            }
            GatewayInput::Received(id, ref frame) => {
                if let Some(connection) = self.connections.get_mut(&(id as usize)) {
                    connection.heard_at = now;
                    if let Some(mut rest) = find(frame, b"\x82\x63Ack")
                        && let Some(Item::Number(count)) = Item::decode(&mut rest)
                    {
                        connection.acknowledged = count as usize;
                    }
                }
            }
            GatewayInput::Sent(id) => {
                if let Some(connection) = self.connections.get_mut(&(id as usize)) {
                    connection.writing_since = None;
                }
            }
            GatewayInput::Closed(id) => _ = self.connections.remove(&(id as usize)),
            _ => {}
        }
    }

    pub(super) fn on_revoked(&mut self, user: usize) {
        self.revoked.push(user);
        for connection in self.connections.values_mut() {
            connection.revoked.push(user);
        }
    }

    pub(super) fn on_frame(&mut self, now: Duration, id: usize, mut frame: &[u8]) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        connection.writing_since.get_or_insert(now);
        if find(frame, b"\x83\x65Piece").is_some() {
            connection.pieces.push(now);
        }

        if connection.lease_time.is_none()
            && let Some(message) = Item::decode(&mut frame)
            && message.name() == "Welcome"
        {
            let terms = &message[field::WELCOME_TERMS];
            connection.lease_time = Some(Duration::from_nanos(
                terms[field::TERMS_TICK_NANOS].number() * terms[field::TERMS_LEASE_TIME].number(),
            ));
            self.was_outside = false;
        }
    }

    /// Forgets a connection that the gateway has ended. Returns it, unless its client had closed it.
    pub(super) fn on_closed(&mut self, id: usize, reason: &Goodbye) -> Option<Connection> {
        self.too_slow += u64::from(*reason == Goodbye::TooSlow);
        self.unauthorized += u64::from(*reason == Goodbye::Unauthorized);
        self.unavailable += usize::from(*reason == Goodbye::Unavailable);
        self.connections.remove(&id)
    }

    /// Ends a step after which the server has no gateway.
    pub(super) fn on_step_without_gateway(&mut self) {
        self.unavailable = 0;
        self.work = 0;
    }

    pub(super) fn check_step(
        &mut self,
        now: Duration,
        node: &Status,
        found: GatewayStatus,
    ) -> Result<(), String> {
        self.was_outside |= !matches!(node.membership, Membership::Voter | Membership::Learner);
        let is_starting = self.applied == Index::ZERO;
        let has_skipped_entries = self.applied < node.snapshot.index;
        let has_hung_disk = now > self.disk_worked_at + Duration::from_secs(1);
        let is_excused = self.was_outside || is_starting || has_skipped_entries || has_hung_disk;
        if take(&mut self.unavailable) > 0 && !is_excused {
            return Err(format!(
                "is unavailable for a client, although it is a {:?} whose disk works; it has applied index {}, \
                 has {} pending requests, and has refused {} as busy",
                node.membership,
                node.applied,
                node.load.pending_requests,
                node.counters.refused_busy
            ));
        }

        if node.load.unconfirmed_writes == 0 || node.durable > self.durable {
            self.disk_worked_at = now;
        }
        self.revoked.clear();
        self.applied = node.applied;
        self.durable = node.durable;

        // Here, a step of a server may contain several of its node, and values of any size.
        let work = costs::work(found) - self.work;
        self.work += work;
        if work > 4 * costs::STEP_WORK {
            return Err(format!("has {work} bytes of work for clients in one step"));
        }

        let expected = [self.connections.len() as u64, self.too_slow, self.unauthorized];
        if [found.clients, found.too_slow, found.unauthorized] != expected {
            return Err(format!("has {expected:?} open, slow and refused clients, not {found:?}"));
        }
        Ok(())
    }
}

impl Connection {
    /// Returns whether the gateway of a process may end this connection for this reason.
    pub(super) fn may_end(
        &self,
        reason: &Goodbye,
        now: Duration,
        process: &Process,
        link: &Link,
        plan: FleetPlan,
    ) -> bool {
        let has_passed =
            |since: Duration, time: Duration| since + process.clock.real(time) <= now + ROUNDING;
        let user = link.admission.as_ref().map(|admission| admission.user);

        match (reason, self.lease_time) {
            // The end of the step checks it.
            (Goodbye::Unavailable, _) => true,
            (Goodbye::TimedOut, None) => has_passed(self.opened_at, Duration::from_secs(5)),
            (Goodbye::TimedOut, Some(time)) => has_passed(self.heard_at, time),
            (Goodbye::TooSlow, Some(time)) => {
                plan.has_small_buffers
                    || self.writing_since.is_some_and(|since| has_passed(since, time))
                    || self
                        .pieces
                        .get(self.acknowledged)
                        .is_some_and(|since| has_passed(*since, time))
            }
            (Goodbye::Expired, _) => link.admission.as_ref().is_some_and(|admission| {
                self.revoked.contains(&admission.user)
                    || process.woke_at == Some(now)
                    || admission
                        .next_permit
                        .as_ref()
                        .is_some_and(|next| next.0 != admission.permit.0)
                    || has_passed(self.opened_at, admission.validity)
            }),
            (Goodbye::Denied(Denial::TooFast | Denial::TooMany), _) => {
                user.is_some_and(|user| user != POLITE)
            }
            _ => false,
        }
    }
}

const ROUNDING: Duration = Duration::from_millis(1);
