//! Writes an entry with a TTL on the leader, and checks when it expires. No fault occurs meanwhile.

use std::time::Duration;

use hamok::embedding::Request;
use hamok::operating::{Status, Term};
use hamok::{Config, Map, Node, Ticks};

use super::rules::EXPIRES;
use super::ticks::{generous, length};
use crate::observation::Violation;
use crate::setup::request_of;

pub(super) struct Expiry {
    map: Map<u64, ()>,
    key: u64,
    term: Term,
    ttl: Duration,
    /// The time that the group may need to commit the end.
    slack: Duration,
    begun: Duration,
    /// When the write was acknowledged.
    pub(super) written: Option<Duration>,
}

pub(super) enum Progress {
    Waiting,
    OnTime,
    /// Another leader may delay the end.
    Disturbed,
}

impl Expiry {
    pub(super) fn begin(
        key: u64,
        config: &Config,
        tick: Duration,
        term: Term,
        now: Duration,
    ) -> (Self, Request) {
        let ticks = Ticks::new(8 * config.election_timeout.get());
        let map = Map::new("simulator.expiring").expires_after(ticks);
        let request = request_of(map.set(key, ()));
        let ttl = length(ticks, tick);
        (Self { map, key, term, ttl, slack: ttl / 4, begun: now, written: None }, request)
    }

    pub(super) fn check(
        &self,
        node: &Node,
        status: &Status,
        now: Duration,
    ) -> Result<Progress, Violation> {
        let Some(written) = self.written else { return Ok(Progress::Waiting) };
        if status.term != self.term || status.leader != Some(status.identity.peer.id) {
            return Ok(Progress::Disturbed);
        }

        let Self { ttl, slack, begun, .. } = *self;
        let exists = node.map(&self.map).contains_key(self.key) == Ok(true);
        let text = match exists {
            true if now - written <= generous(ttl) + slack => return Ok(Progress::Waiting),
            true => {
                format!("an entry with a TTL of {ttl:.1?} still exists after {:.1?}", now - written)
            }
            false if generous(now - begun) >= ttl => return Ok(Progress::OnTime),
            false => {
                format!("an entry with a TTL of {ttl:.1?} has expired after {:.1?}", now - begun)
            }
        };
        let hint = "the leader's ticks do not follow the clock; for a bare node, `Adapter::tick` states their length";
        Err(EXPIRES.violated(None, format!("{text}\n{hint}")))
    }
}
