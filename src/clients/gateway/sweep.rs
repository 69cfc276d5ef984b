//! The periodic work of a gateway: closes the connections that are silent, slow or expired.

use alloc::vec::Vec;
use core::time::Duration;

use super::Gateway;
use super::access::Tier;
use super::connection::{Connection, Stage, Turn};
use super::tokens::GREETING_TIME;
use crate::interface::Membership;
use crate::node::Node;
use crate::protocol::Goodbye;

impl Gateway {
    pub(super) fn sweep(&mut self, node: &mut Node) {
        let now = self.now;
        self.next_sweep = now + SWEEP_INTERVAL;

        let status = node.status();
        self.is_unavailable = status.halted
            || matches!(status.membership, Membership::Removed | Membership::OutOfService);
        if self.is_unavailable {
            self.close_where(Goodbye::Unavailable, &|_| true);
        }

        self.find_abandoned_calls();
        self.reconsider_pops();
        self.sweep_awaited();

        self.close_where(Goodbye::Expired, &|connection| connection.has_expired(now));
        self.users.sweep(now);
        self.cancel_late_checks();
        self.tokens.waiting.retain(|id| self.connections.contains_key(id));
        self.queue_rechecks();

        let lease_time = self.settings.lease_time;
        self.wake_idle_connections();
        self.close_where(Goodbye::TooSlow, &|connection| is_slow(connection, now, lease_time));
        self.close_where(Goodbye::TimedOut, &|connection| is_silent(connection, now, lease_time));

        let serving = node.serving();
        self.limit_memory(&serving);
        self.sweep_relays(&serving);
    }

    fn reconsider_pops(&mut self) {
        for (_, connection) in self.connections.iter_mut() {
            connection.pop_estimate /= 2;
        }

        for tier in Tier::ALL {
            let pool = &mut self.calls.turns_mut(tier).pool;
            // A waiting pop may have timed out.
            pool.has_changed = true;
            debug_assert!(!self.connections.is_empty() || pool.used() == 0);
        }
    }

    /// A browser delays the timers of a hidden page, but not its frames. An update makes it ping.
    fn wake_idle_connections(&mut self) {
        let longest_pause = self.settings.lease_time / 4;
        let mut idle = Vec::new();
        for (&id, connection) in &self.connections {
            if connection.stage == Stage::Open && connection.sealed_at + longest_pause < self.now {
                idle.push(id);
            }
        }

        for id in idle {
            self.wake(id, Turn::WithBatch);
        }
    }
}

fn is_slow(connection: &Connection, now: Duration, lease_time: Duration) -> bool {
    let link = &connection.link;
    let window_since = link.sender.unacknowledged_since().filter(|_| link.sender.has_waiting());
    let Some(stalled_since) = window_since.or(connection.writing_since) else { return false };
    if stalled_since + lease_time < now {
        return true;
    }

    match connection.access.tier() {
        Tier::Trusted => false,
        // A limit for the whole update, since contents keep an old version of their collection in memory.
        Tier::Limited => {
            let earned = Duration::from_secs(link.update_bytes / SLOWEST_BYTES_PER_SECOND);
            connection.is_sending() && connection.sealed_at + lease_time + earned < now
        }
    }
}

fn is_silent(connection: &Connection, now: Duration, lease_time: Duration) -> bool {
    let timeout = match connection.stage {
        Stage::Anonymous | Stage::Greeted => GREETING_TIME,
        // The check has its own time, and `Welcome` follows at once.
        Stage::Authenticating | Stage::Admitted => return false,
        Stage::Welcomed | Stage::Confirming | Stage::Resuming | Stage::Open => lease_time,
    };
    connection.heard_at + timeout < now
}

/// A quarter of 64 kbit/s, since an upload or other tabs may share the link.
const SLOWEST_BYTES_PER_SECOND: u64 = 2_000;

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
