//! The limits of each user, which outlast its connections.

use core::time::Duration;

use crate::clients::rights::UserLimits;
use crate::interface::Denial;
use crate::types::{Bytes, SortedMap};

#[derive(Debug, Default)]
pub(super) struct Users {
    by_name: SortedMap<Bytes, User>,
    /// The number of their connections.
    connections: usize,
}

#[derive(Debug, Default)]
pub(super) struct User {
    limits: UserLimits,
    connections: u32,
    /// Keys, values, results and contents. Beyond this rate, calls are denied.
    items: Rate,
    /// All that arrives, also if it is denied. Beyond this rate, the connection ends.
    messages: Rate,
    /// Connections, sessions and leases.
    openings: Rate,
}

/// A token bucket, stored as the time at which it is full again.
#[derive(Debug, Default)]
struct Rate {
    full_at: Duration,
}

impl Users {
    pub(super) fn connections(&self) -> usize {
        self.connections
    }

    #[cfg(debug_assertions)]
    pub(super) fn connections_by_user(&self) -> impl Iterator<Item = (&Bytes, u32)> {
        self.by_name.iter().map(|(name, user)| (name, user.connections))
    }

    /// Counts a new connection of a user, whose limits replace the former ones.
    pub(super) fn admit(
        &mut self,
        now: Duration,
        name: &Bytes,
        limits: UserLimits,
    ) -> Result<(), Denial> {
        let user = self.by_name.get_or_insert_with(name.clone(), User::default);
        user.limits = limits;

        if user.connections >= limits.connections {
            return Err(Denial::TooMany);
        }
        user.check_debt(now, DEBT_TO_RESUME)?;
        user.open(now)?;

        user.connections += 1;
        self.connections += 1;
        Ok(())
    }

    pub(super) fn leave(&mut self, name: &Bytes) {
        self.get(name).connections -= 1;
        self.connections -= 1;
    }

    pub(super) fn get(&mut self, name: &Bytes) -> &mut User {
        self.by_name.get_mut(name).expect("a user with a connection is stored")
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Forgets the users that have their whole allowance again, and no connection.
    pub(super) fn sweep(&mut self, now: Duration) {
        self.by_name.retain(|_, user| user.connections > 0 || !user.has_whole_allowance(now));
    }
}

impl User {
    /// Counts a new connection, session or lease.
    pub(super) fn open(&mut self, now: Duration) -> Result<(), Denial> {
        let burst = SECOND * self.limits.connections * 3;
        self.openings.take(now, SECOND, burst)
    }

    /// Returns the most items of one call.
    pub(super) fn burst(&self) -> u64 {
        BURST.as_secs() * u64::from(self.limits.rate)
    }

    pub(super) fn has_items(&self, now: Duration, items: u64) -> Result<(), Denial> {
        self.items.check(now, self.cost(items), BURST)
    }

    /// Fails if it takes more than this time until the user has its whole allowance again.
    pub(super) fn check_debt(&self, now: Duration, most: Duration) -> Result<(), Denial> {
        if self.items.full_at > now + most { Err(Denial::TooFast) } else { Ok(()) }
    }

    /// Counts work, even beyond the allowance. Later calls are denied until it is paid for.
    pub(super) fn count(&mut self, now: Duration, items: u64, bytes: u64) {
        let cost = self.cost(items) + self.cost(bytes) / ITEM_BYTES;
        self.items.full_at = self.items.full_at.max(now).saturating_add(cost);
    }

    pub(super) fn receive(&mut self, now: Duration, messages: u64) -> Result<(), Denial> {
        self.messages.take(now, self.cost(messages) / MESSAGES_PER_ITEM, BURST)
    }

    fn has_whole_allowance(&self, now: Duration) -> bool {
        self.items.is_full(now) && self.messages.is_full(now) && self.openings.is_full(now)
    }

    /// Returns the time in which the allowance grows by this many items.
    fn cost(&self, items: u64) -> Duration {
        let per_second = u64::from(self.limits.rate.max(1));
        Duration::from_nanos(items.saturating_mul(1_000_000_000) / per_second)
    }
}

impl Rate {
    fn is_full(&self, now: Duration) -> bool {
        self.full_at <= now
    }

    fn check(&self, now: Duration, cost: Duration, burst: Duration) -> Result<(), Denial> {
        // A full bucket lets one frame pass, however low the rate.
        if !self.is_full(now) && self.full_at + cost > now + burst {
            return Err(Denial::TooFast);
        }
        Ok(())
    }

    fn take(&mut self, now: Duration, cost: Duration, burst: Duration) -> Result<(), Denial> {
        self.check(now, cost, burst)?;
        self.full_at = self.full_at.max(now) + cost;
        Ok(())
    }
}

const SECOND: Duration = Duration::from_secs(1);
pub(super) const BURST: Duration = Duration::from_secs(2);
/// A client that resumes needs the contents of all its follows at once. It begins within this debt, and loses the
/// follows beyond twice of it.
pub(super) const DEBT_TO_RESUME: Duration = Duration::from_secs(10);
/// The size of results and contents that counts as one item.
const ITEM_BYTES: u32 = 64 << 10;
/// So a user at ten times its rate gets denials, and stays connected.
const MESSAGES_PER_ITEM: u32 = 40;
