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

use alloc::collections::VecDeque;
use core::time::Duration;

use super::outbox::Outbox;
use crate::clients::limits::{duration, ticks};
use crate::protocol::{Moment, ToGateway};
use crate::types::{Index, Ticks};

#[derive(Debug, Default)]
pub(super) struct Certainty {
    pub(super) until: Duration,
    /// As the last pong has reported it.
    pub(super) lease_time: Option<Ticks>,
    /// The number of the last ping that has renewed the lease.
    pub(super) renewed: u64,
    /// When that ping was sent, and the committed time of its pong.
    clock: Option<(Duration, Ticks)>,
    /// The unanswered pings, with the times at which they were sent.
    pings: VecDeque<(u64, Duration)>,
    last_ping: u64,
    next_ping: Duration,
}

impl Certainty {
    /// Returns when the next ping is due.
    pub(super) fn ping_if_due(
        &mut self,
        now: Duration,
        interval: Duration,
        outbox: &mut Outbox,
    ) -> Duration {
        if self.next_ping <= now {
            (self.last_ping, self.next_ping) = (self.last_ping + 1, now + interval);
            self.pings.push_back((self.last_ping, now));
            outbox.send(&ToGateway::Ping(self.last_ping));
        }
        self.next_ping
    }

    /// Makes the next ping due, and returns its number.
    pub(super) fn ping_at_once(&mut self) -> u64 {
        self.next_ping = Duration::ZERO;
        self.last_ping + 1
    }

    pub(super) fn unanswered_since(&self) -> Option<Duration> {
        self.pings.front().map(|(_, sent)| *sent)
    }

    pub(super) fn on_pong(
        &mut self,
        number: u64,
        renewed: Option<(Index, Ticks)>,
        moment: &Moment,
        tick: Duration,
    ) {
        let sent = self.pings.iter().find(|(ping, _)| *ping == number).map(|(_, sent)| *sent);
        self.pings.retain(|(ping, _)| *ping > number);
        if let (Some(sent), Some((lease, time))) = (sent, renewed)
            && moment.lease == Some(lease)
        {
            let certain = Ticks::new(time.get().saturating_mul(7) / 13);
            self.until = sent + duration(certain, tick);
            (self.lease_time, self.renewed, self.clock) =
                (Some(time), number, Some((sent, moment.time)));
        }
    }

    /// Returns the time of the group, for the deadlines of jobs. An update may have been delayed, so it also
    /// counts the time since the last renewal was asked for.
    pub(super) fn group_time(&self, now: Duration, moment: &Moment, tick: Duration) -> Ticks {
        let Some((sent, time)) = self.clock else { return moment.time };
        let passed = ticks(now.saturating_sub(sent), tick);
        Ticks::new(time.get().saturating_add(passed.get())).max(moment.time)
    }

    pub(super) fn forget_pings(&mut self) {
        self.pings.clear();
        self.ping_at_once();
    }

    /// Ends the certainty, since the lease has changed or the clock has missed time.
    pub(super) fn reset(&mut self) {
        (self.until, self.lease_time, self.clock) = (Duration::ZERO, None, None);
        self.forget_pings();
    }
}
