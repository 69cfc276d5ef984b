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
    pub(super) fn sweep(&mut self, node: &Node) {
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

        self.close_where(Goodbye::Expired, &|connection| connection.has_expired(now));
        self.users.sweep(now);
        self.tokens.waiting.retain(|token| self.connections.contains_key(&token.connection));

        let lease_time = self.settings.lease_time;
        self.wake_idle_connections();
        self.close_where(Goodbye::TooSlow, &|connection| is_slow(connection, now, lease_time));
        self.close_where(Goodbye::TimedOut, &|connection| is_silent(connection, now, lease_time));
    }

    fn reconsider_pops(&mut self) {
        for (_, connection) in self.connections.iter_mut() {
            connection.pop_estimate /= 2;
        }

        for tier in Tier::ALL {
            let pool = &mut self.requests.turns_mut(tier).pool;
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
    let Some(writing_since) = connection.writing_since else { return false };
    let since = match connection.access.tier() {
        Tier::Trusted => writing_since,
        // The limit is for the whole update, since contents keep an old version of their collection in memory.
        Tier::Limited => connection.sealed_at,
    };
    since + lease_time < now
}

fn is_silent(connection: &Connection, now: Duration, lease_time: Duration) -> bool {
    let timeout = if connection.stage < Stage::Welcomed { GREETING_TIME } else { lease_time };
    connection.heard_at + timeout < now
}

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
