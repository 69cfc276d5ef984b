//! The limits of each user, which outlast its connections.

use alloc::collections::VecDeque;
use core::time::Duration;

use crate::clients::ids::ConnectionId;
use crate::clients::limits::USER_WINDOW;
use crate::clients::rights::UserLimits;
use crate::interface::Denial;
use crate::types::{Bytes, SortedMap};

#[derive(Debug, Default)]
pub(super) struct Users {
    by_name: SortedMap<Bytes, User>,
    /// The number of their connections.
    connections: usize,
    /// The users with a backlog.
    turns: SortedMap<UserTurn, Bytes>,
    last_turn: u64,
}

/// When the next call of a user is checked. The number orders equal times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct UserTurn {
    at: Duration,
    number: u64,
}

#[derive(Debug, Default)]
pub(super) struct User {
    limits: UserLimits,
    pub(super) connections: u32,
    /// Keys, values, results and contents. Beyond this rate, commands and events wait, and other calls are denied.
    items: Rate,
    /// All that arrives, also if it is denied. Beyond this rate, the connection ends.
    messages: Rate,
    /// Connections, sessions and leases.
    openings: Rate,
    /// The size of commands and events, which every follower has to read. Beyond this rate, they wait.
    written: Rate,
    /// The work that `items` omits: failed checks, claims and holdings. Beyond this rate, calls and holdings wait.
    overhead: Rate,
    /// Until then, a backlog has used up the allowance. Reads and follows then wait like commands.
    catches_up_until: Duration,
    /// Its connections with a backlog, which take turns. Closed ones may be listed.
    pub(super) callers: VecDeque<ConnectionId>,
    /// The memory of their backlogs.
    pub(super) backlog_bytes: u64,
    /// The place of its last frame among the [`Arrivals`](super::arrivals::Arrivals).
    pub(super) last_arrival: u64,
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
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Bytes, &User)> {
        self.by_name.iter()
    }

    /// Counts a new connection of a user, whose limits replace the former ones.
    pub(super) fn admit(
        &mut self,
        now: Duration,
        name: &Bytes,
        limits: UserLimits,
    ) -> Result<(), Denial> {
        let user = self.by_name.entry(name.clone()).or_default();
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

    pub(super) fn leave(&mut self, name: &Bytes, backlog_bytes: u64) {
        let user = self.get(name);
        user.backlog_bytes -= backlog_bytes;
        user.connections -= 1;
        self.connections -= 1;
    }

    pub(super) fn get(&mut self, name: &Bytes) -> &mut User {
        self.by_name.get_mut(name).expect("a user with a connection is stored")
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// Lists a connection whose backlog was empty.
    pub(super) fn add_caller(&mut self, now: Duration, name: &Bytes, id: ConnectionId) {
        let callers = &mut self.get(name).callers;
        callers.push_back(id);
        if callers.len() == 1 {
            self.add_turn(name.clone(), now);
        }
    }

    /// Gives a user its next turn, if it has a backlog.
    pub(super) fn add_turn(&mut self, name: Bytes, at: Duration) {
        if !self.get(&name).callers.is_empty() {
            self.last_turn += 1;
            self.turns.insert(UserTurn { at, number: self.last_turn }, name);
        }
    }

    pub(super) fn next_turn(&self) -> Duration {
        self.turns.first().map_or(Duration::MAX, |(turn, _)| turn.at)
    }

    pub(super) fn take_turn(&mut self, now: Duration) -> Option<Bytes> {
        if self.next_turn() > now {
            return None;
        }
        self.turns.pop_first().map(|(_, name)| name)
    }

    /// Forgets the users that have their whole allowance again, and no connection.
    pub(super) fn sweep(&mut self, now: Duration) {
        self.by_name.retain(|_, user| {
            user.connections > 0 || !user.callers.is_empty() || !user.has_whole_allowance(now)
        });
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

    /// Fails if it takes more than this time until the user has its whole allowance again.
    pub(super) fn check_debt(&self, now: Duration, most: Duration) -> Result<(), Denial> {
        if self.items.full_at > now + most { Err(Denial::TooFast) } else { Ok(()) }
    }

    /// Counts work, even beyond the allowance. Later calls wait or are denied until it is paid for.
    pub(super) fn count(&mut self, now: Duration, items: u64, bytes: u64) {
        let cost = self.cost(items) + self.cost(bytes) / ITEM_BYTES;
        self.items.add(now, cost);
    }

    pub(super) fn count_written(&mut self, now: Duration, bytes: u64) {
        let per_item = WRITTEN_PER_ITEM.max(self.limits.call_bytes / 8);
        self.written.add(now, self.cost(bytes) / per_item);
    }

    pub(super) fn count_overhead(&mut self, now: Duration, work: u64) {
        self.overhead.add(now, self.cost(work) / ITEM_BYTES);
    }

    /// Returns from when the rate permits this many items, which fit into a burst.
    pub(super) fn has_items_at(&self, items: u64) -> Duration {
        self.items.full_at.saturating_sub(BURST.saturating_sub(self.cost(items)))
    }

    pub(super) fn may_write_at(&self) -> Duration {
        self.written.full_at.saturating_sub(WRITTEN_BURST)
    }

    pub(super) fn overhead_paid_at(&self) -> Duration {
        self.overhead.full_at.saturating_sub(BURST)
    }

    pub(super) fn on_delayed(&mut self, until: Duration) {
        self.catches_up_until = until + BURST;
    }

    pub(super) fn is_catching_up(&self, now: Duration) -> bool {
        now < self.catches_up_until
    }

    /// The backlogs have room for twice the pending commands of all connections.
    pub(super) fn is_backlog_full(&self) -> bool {
        let commands = 2 * USER_WINDOW * u64::from(self.limits.connections);
        let limit = commands.saturating_mul(self.limits.call_bytes.into());
        self.backlog_bytes > limit.max(MIN_BACKLOG_BYTES)
    }

    pub(super) fn receive(&mut self, now: Duration, messages: u64) -> Result<(), Denial> {
        self.messages.take(now, self.cost(messages) / MESSAGES_PER_ITEM, BURST)
    }

    fn has_whole_allowance(&self, now: Duration) -> bool {
        self.items.is_full(now)
            && self.messages.is_full(now)
            && self.openings.is_full(now)
            && self.written.is_full(now)
            && self.overhead.is_full(now)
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
        self.add(now, cost);
        Ok(())
    }

    fn add(&mut self, now: Duration, cost: Duration) {
        self.full_at = self.full_at.max(now).saturating_add(cost);
    }
}

const SECOND: Duration = Duration::from_secs(1);
pub(super) const BURST: Duration = Duration::from_secs(2);
/// A client that resumes needs the contents of all its follows at once. It begins within this debt, and loses the
/// follows beyond twice of it.
pub(super) const DEBT_TO_RESUME: Duration = Duration::from_secs(10);
/// The size of results and contents that counts as one item.
const ITEM_BYTES: u32 = 64 << 10;
/// A follower gets the old and the new value. So at the default rate, one user sends it up to 3.3 Mbit/s.
const WRITTEN_PER_ITEM: u32 = 2 << 10;
/// At the default rate, the changes of a burst fill half of what may wait for a follower.
const WRITTEN_BURST: Duration = Duration::from_secs(5);
const MIN_BACKLOG_BYTES: u64 = 4 << 20;
/// So a user at ten times its rate gets denials, and stays connected.
const MESSAGES_PER_ITEM: u32 = 40;
