//! When a client connects, and how long an attempt may take.
//!
//! Before each further attempt it waits for a random time, so that the clients of a failed member do not arrive
//! together. The longest wait is short while its lease runs out, and otherwise depends on its [`Need`].
//!
//! Behind a load balancer, any attempt may reach the same frozen server again. So a client whose lease is running out
//! is in a *hurry* once a server was silent: most attempts get little more time than the successful ones have needed.

use core::time::Duration;

use super::addresses::Addresses;
use super::io::ClientOutput;
use super::random::Random;
use crate::clients::ids::ConnectionId;
use crate::protocol::Goodbye;

#[derive(Debug)]
pub(super) struct Link {
    pub(super) stage: Stage,
    /// When the next attempt begins, or when this one is given up.
    pub(super) deadline: Duration,
    /// When the stage began, or its time was restarted.
    pub(super) progress: Duration,
    /// Whether a server of another group was found since the client was last ready.
    pub(super) has_found_other_group: bool,
    pub(super) addresses: Addresses,
    /// That of the latest attempt.
    pub(super) connection: ConnectionId,
    outage: Outage,
    wait: Wait,
    /// How long it took to open the last connection.
    last_opening: Duration,
    /// The longest time from `Hello` to `Welcome` so far.
    longest_greeting: Duration,
    random: Random,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Waiting,
    Connecting,
    Greeting,
    Resuming,
    Open,
}

/// The most urgent thing for which a client needs a connection.
#[derive(Clone, Copy, Debug)]
pub(super) enum Need {
    Calls,
    Follows,
    Nothing,
}

/// What has happened since the client was last ready.
#[derive(Debug, Default)]
struct Outage {
    /// The time of the first failure, and the reason for the last one.
    begun_at: Duration,
    last_reason: Option<Goodbye>,
    /// The lost connection, and the failed attempts.
    failures: usize,
    /// Those of them in which the server was silent.
    silences: u32,
    /// Those of them whose first update did not arrive in time.
    late_updates: u32,
    /// The latest time at which the lease may still be open.
    lease_until: Duration,
}

/// The pause before the next attempt: a random part of a limit.
#[derive(Debug, Default)]
struct Wait {
    limit: Duration,
    thousandths: u32,
}

impl Link {
    pub(super) fn new(addresses: Addresses, seed: u64) -> Self {
        Self {
            stage: Stage::Waiting,
            deadline: Duration::ZERO,
            progress: Duration::ZERO,
            has_found_other_group: false,
            addresses,
            connection: ConnectionId::default(),
            outage: Outage::default(),
            wait: Wait::default(),
            last_opening: Duration::ZERO,
            longest_greeting: Duration::ZERO,
            random: Random::new(seed),
        }
    }

    pub(super) fn is_current(&self, connection: ConnectionId) -> bool {
        connection == self.connection && self.stage != Stage::Waiting
    }

    /// Returns why the last attempt has failed, if the outage is longer than a change to another server.
    pub(super) fn lasting_failure(&self, now: Duration) -> Option<&Goodbye> {
        self.outage.last_reason.as_ref().filter(|_| self.outage.begun_at + LASTING_OUTAGE <= now)
    }

    /// Ends the stage `Waiting` if its pause has passed. A new call shortens a pause that has begun.
    pub(super) fn connect_if_due(&mut self, now: Duration, need: Need) -> Option<ClientOutput> {
        debug_assert_eq!(self.stage, Stage::Waiting, "one attempt runs at a time");
        let may_have_lease = self.progress < self.outage.lease_until;
        let longest_wait =
            if may_have_lease { LONGEST_WAIT_FOR_LEASE } else { need.longest_wait() };
        let limit = self.wait.limit.min(longest_wait);
        self.deadline = self.progress + limit / 1000 * self.wait.thousandths;
        if now < self.deadline {
            return None;
        }

        let address = self.addresses.next(&mut self.random);
        self.connection = self.connection.next();
        self.enter(Stage::Connecting, now);
        Some(ClientOutput::Connect { connection: self.connection.0, address })
    }

    /// Begins the next stage of an attempt, or restarts the time for an update.
    pub(super) fn enter(&mut self, stage: Stage, now: Duration) {
        let taken = now.saturating_sub(self.progress);
        if self.stage == Stage::Connecting {
            self.last_opening = taken;
        } else if self.stage == Stage::Greeting {
            self.longest_greeting = self.longest_greeting.max(taken);
        }

        if stage == Stage::Open {
            self.outage = Outage::default();
            self.has_found_other_group = false;
            self.addresses.forget_order();
        }

        self.stage = stage;
        self.progress = now;
        self.deadline = now + self.patience(now);
    }

    /// Draws the pause before the next attempt. `lease_time` is zero for a client without a lease.
    pub(super) fn on_closed(&mut self, now: Duration, reason: &Goodbye, lease_time: Duration) {
        debug_assert_ne!(self.stage, Stage::Waiting, "only an attempt or a connection can end");

        let outage = &mut self.outage;
        if outage.failures == 0 {
            outage.begun_at = now;
        }
        outage.last_reason = Some(reason.clone());
        if self.stage == Stage::Open {
            outage.lease_until = now + lease_time;
        }
        let was_silent = *reason == Goodbye::TimedOut;
        if was_silent {
            outage.silences = outage.silences.saturating_add(1);
        }
        if was_silent && self.stage == Stage::Resuming {
            outage.late_updates = outage.late_updates.saturating_add(1);
        }
        self.has_found_other_group |= *reason == Goodbye::WrongGroup;

        // A silent server has already made the client wait.
        let doublings = if was_silent && self.is_in_hurry(now) { 0 } else { self.rounds().min(7) };
        self.wait = Wait {
            limit: FIRST_WAIT * (1 << doublings),
            thousandths: u32::try_from(1 + self.random.below(1000)).expect("it is small"),
        };
        self.stage = Stage::Waiting;
        self.progress = now;
        self.outage.failures = self.outage.failures.saturating_add(1);
    }

    /// Returns the time for the present stage.
    fn patience(&self, now: Duration) -> Duration {
        if !self.is_in_hurry(now) {
            // If all members are overloaded, short attempts would only add to that.
            return self.usual_patience().max(PATIENCE * (1 + self.rounds().min(3)));
        }

        // The client may have moved to a slower network, so one early attempt gets the usual time.
        if self.outage.silences % HURRIED_ATTEMPTS == PATIENT_ATTEMPT {
            return self.usual_patience();
        }

        let short = match self.stage {
            Stage::Connecting => SHORTEST_OPENING.max(2 * self.last_opening),
            Stage::Greeting => PATIENCE + self.longest_greeting,
            Stage::Waiting | Stage::Resuming | Stage::Open => PATIENCE,
        };
        short.min(self.usual_patience())
    }

    fn usual_patience(&self) -> Duration {
        match self.stage {
            Stage::Connecting => OPENING_PATIENCE,
            Stage::Greeting => GREETING_PATIENCE,
            // Version 1 of the protocol has no pieces, so one large value may take longer on a slow link.
            Stage::Resuming => PATIENCE * (1 << self.outage.late_updates.min(3)),
            Stage::Waiting | Stage::Open => PATIENCE,
        }
    }

    fn is_in_hurry(&self, now: Duration) -> bool {
        self.outage.silences > 0 && now < self.outage.lease_until
    }

    /// Returns how often all addresses have failed.
    fn rounds(&self) -> u32 {
        u32::try_from(self.outage.failures / self.addresses.len()).unwrap_or(u32::MAX)
    }
}

impl Need {
    fn longest_wait(self) -> Duration {
        Duration::from_secs(match self {
            Self::Calls => 2,
            Self::Follows => 5,
            Self::Nothing => 30,
        })
    }
}

/// How long the next frame of an update may take at first.
const PATIENCE: Duration = Duration::from_secs(2);
/// TCP, TLS and WebSocket take three round trips, and transfer the certificates.
const OPENING_PATIENCE: Duration = Duration::from_secs(3);
/// The longest token on a slow link, and the longest check.
const GREETING_PATIENCE: Duration = Duration::from_secs(9);

const SHORTEST_OPENING: Duration = Duration::from_millis(500);
/// In a hurry, the third of each ten attempts gets the usual time.
const HURRIED_ATTEMPTS: u32 = 10;
const PATIENT_ATTEMPT: u32 = 3;

const LASTING_OUTAGE: Duration = Duration::from_secs(5);
const FIRST_WAIT: Duration = Duration::from_millis(250);
const LONGEST_WAIT_FOR_LEASE: Duration = Duration::from_secs(1);
