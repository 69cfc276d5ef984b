//! How a client knows that it still has its lease, and with it its locks and jobs.
//!
//! **The rule.** A client is certain for 7/13 of the lease's time *T*, from when it *sent* a ping whose pong
//! reports its present lease as open.
//!
//! **Proof.** Let the ping be sent at the real time *s*. The gateway starts the renewal after *s*. By
//! `raft/leases.rs`, each committed end by silence is either visible to that read, or was appended more than *T*
//! of the leader's time after *s*. Clocks deviate by at most 30 %, so that is after *s* + *T*/1.3. The client's
//! certainty ends by *s* + 7*T*/(13 × 0.7), which is the same moment. Otherwise only the client's own calls
//! remove its requests.
//!
//! The proof needs no update, so it also holds for an *early* pong, which overtakes one. But an attempt of a job can
//! end while its lease continues. Only the ordinary pong proves that the holdings are as recent as its ping.
//!
//! **New jobs.** A delayed update may contain an attempt that has expired, so a new job waits for the next pong. A
//! *long* attempt need not wait while the last ordinary pong gives certainty. That pong's ping was sent at *s*, before
//! the update was sealed. So an attempt with the time *L* left in that update lasts until *s* + *L*/1.3. A worker begins
//! within 7*T*/13 on its clock, and stops after *L*/2. For *L* ≥ 14*T*, that is before *s* + *L*/1.3.

use alloc::collections::VecDeque;
use core::time::Duration;

use super::outbox::Outbox;
use crate::clients::ids::PingId;
use crate::clients::limits::{duration, ticks};
use crate::protocol::{Moment, ToGateway};
use crate::types::{Index, Ticks};

#[derive(Debug, Default)]
pub(super) struct Certainty {
    pub(super) until: Duration,
    /// As the last pong has reported it.
    pub(super) lease_time: Option<Ticks>,
    /// The last ping whose ordinary pong has renewed the lease.
    pub(super) renewed: PingId,
    clock: Option<ClockReading>,
    /// The pings without an ordinary pong.
    unanswered: VecDeque<SentPing>,
    /// The last ping that has got an early pong.
    answered_early: PingId,
    last_ping: PingId,
    next_ping_at: Duration,
}

#[derive(Clone, Copy, Debug)]
struct SentPing {
    id: PingId,
    sent_at: Duration,
}

/// Relates the clock of the client to that of the group, as of the last renewal.
#[derive(Clone, Copy, Debug)]
struct ClockReading {
    /// When its ping was sent.
    sent_at: Duration,
    /// The committed time of its pong.
    group_time: Ticks,
}

/// The time that a long attempt has left, in times of the lease.
const LONG_ATTEMPT: u64 = 20;

impl Certainty {
    /// Returns when the next ping is due.
    pub(super) fn ping_if_due(
        &mut self,
        now: Duration,
        interval: Duration,
        outbox: &mut Outbox,
    ) -> Duration {
        if self.next_ping_at <= now {
            self.last_ping = self.last_ping.next();
            self.next_ping_at = now + interval;
            self.unanswered.push_back(SentPing { id: self.last_ping, sent_at: now });
            outbox.overtake(&ToGateway::Ping(self.last_ping.0));
        }
        self.next_ping_at
    }

    /// Makes the next ping due, and returns its id.
    pub(super) fn ping_at_once(&mut self) -> PingId {
        self.next_ping_at = Duration::ZERO;
        self.last_ping.next()
    }

    /// Returns the earliest deadline with which a new job in the update of `moment` needs no further pong.
    pub(super) fn safe_deadline(
        &self,
        now: Duration,
        moment: &Moment,
        tick: Duration,
    ) -> Option<u64> {
        let lease_time = self.lease_time?;
        let is_recent = now < self.clock?.sent_at + certain_for(lease_time, tick);
        let long = lease_time.get().saturating_mul(LONG_ATTEMPT);
        is_recent.then_some(moment.time.get().saturating_add(long))
    }

    pub(super) fn unanswered_since(&self) -> Option<Duration> {
        let oldest = self.unanswered.iter().find(|ping| ping.id > self.answered_early)?;
        Some(oldest.sent_at)
    }

    /// Handles a pong that has overtaken its update. `moment` is that of an earlier one.
    pub(super) fn on_early_pong(
        &mut self,
        id: PingId,
        renewed: Option<(Index, Ticks)>,
        moment: &Moment,
        tick: Duration,
    ) {
        let Some(&ping) = self.unanswered.iter().find(|ping| ping.id == id) else { return };
        self.answered_early = self.answered_early.max(id);

        if let Some((lease, time)) = renewed
            && moment.lease == Some(lease)
        {
            self.extend(ping.sent_at, time, tick);
        }
    }

    /// Handles a pong. `renewed` has the lease that its ping has renewed, and the time of that lease.
    pub(super) fn on_pong(
        &mut self,
        id: PingId,
        renewed: Option<(Index, Ticks)>,
        moment: &Moment,
        tick: Duration,
    ) {
        // A gateway answers only the newest ping that it has, so the earlier ones get no pong.
        let ping = self.unanswered.iter().find(|ping| ping.id == id).copied();
        self.unanswered.retain(|ping| ping.id > id);

        if let Some(SentPing { sent_at, .. }) = ping
            && let Some((lease, time)) = renewed
            && moment.lease == Some(lease)
        {
            debug_assert!(id > self.renewed, "unanswered pings are later than answered ones");
            self.extend(sent_at, time, tick);
            self.renewed = id;
            self.clock = Some(ClockReading { sent_at, group_time: moment.time });
        }
    }

    /// The early pong of a later ping may have arrived first.
    fn extend(&mut self, sent_at: Duration, time: Ticks, tick: Duration) {
        self.until = self.until.max(sent_at + certain_for(time, tick));
        self.lease_time = Some(time);
    }

    /// Returns the time of the group, for the deadlines of jobs. An update may have been delayed, so it also
    /// counts the time since the last renewal was asked for.
    pub(super) fn group_time(&self, now: Duration, moment: &Moment, tick: Duration) -> Ticks {
        let Some(clock) = self.clock else { return moment.time };
        let passed = ticks(now.saturating_sub(clock.sent_at), tick);
        Ticks::new(clock.group_time.get().saturating_add(passed.get())).max(moment.time)
    }

    pub(super) fn forget_pings(&mut self) {
        self.unanswered.clear();
        self.ping_at_once();
    }

    /// Ends the certainty, since the lease has changed or the clock has missed time.
    pub(super) fn reset(&mut self) {
        self.until = Duration::ZERO;
        self.lease_time = None;
        self.clock = None;
        self.forget_pings();
    }
}

fn certain_for(time: Ticks, tick: Duration) -> Duration {
    duration(Ticks::new(time.get().saturating_mul(7) / 13), tick)
}
