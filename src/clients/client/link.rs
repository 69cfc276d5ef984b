//! When and where a client connects.
//!
//! It begins at a random address, and tries the others in turn. Before each further attempt it waits for a
//! random time, so that the clients of a failed member do not arrive together.

use core::time::Duration;

use super::io::ClientOutput;
use crate::clients::ids::ConnectionId;
use crate::protocol::Goodbye;
use crate::types::{Digest, Element};

#[derive(Debug)]
pub(super) struct Link {
    pub(super) stage: Stage,
    /// When the next attempt begins, or when this one is given up.
    pub(super) deadline: Duration,
    /// When the stage began, or a part of a long update arrived.
    pub(super) progress: Duration,
    /// Whether a server of another group was found since the client was last ready.
    pub(super) has_found_other_group: bool,
    /// That of the latest attempt.
    connection: ConnectionId,
    address: usize,
    addresses: usize,
    /// The attempts since the client was last ready.
    failures: usize,
    /// Those of them whose first update did not arrive in time.
    late_updates: u32,
    random: Digest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Waiting,
    Connecting,
    Greeting,
    Resuming,
    Open,
}

impl Link {
    pub(super) fn new(addresses: usize, seed: u64) -> Self {
        let mut link = Self {
            stage: Stage::Waiting,
            deadline: Duration::ZERO,
            progress: Duration::ZERO,
            has_found_other_group: false,
            connection: ConnectionId::default(),
            address: 0,
            addresses: addresses.max(1),
            failures: 0,
            late_updates: 0,
            random: Digest::of(Element::State).number(seed),
        };
        link.address = link.draw_below(link.addresses);
        link
    }

    pub(super) fn is_current(&self, connection: ConnectionId) -> bool {
        connection == self.connection && self.stage != Stage::Waiting
    }

    pub(super) fn connect_if_due(&mut self, now: Duration) -> Option<ClientOutput> {
        if self.stage != Stage::Waiting || now < self.deadline {
            return None;
        }

        self.connection = self.connection.next();
        self.enter(Stage::Connecting, now);
        Some(ClientOutput::Connect { connection: self.connection.0, address: self.address })
    }

    /// Begins a stage of an attempt, or restarts the time for the present one.
    pub(super) fn enter(&mut self, stage: Stage, now: Duration) {
        if stage == Stage::Open {
            self.failures = 0;
            self.late_updates = 0;
            self.has_found_other_group = false;
        }

        // If all members are overloaded, short attempts would only add to that.
        let for_overload = 1 + self.rounds().min(3);
        // On a slow link, one large value may take longer.
        let for_update = if stage == Stage::Resuming { 1 << self.late_updates.min(3) } else { 1 };

        self.stage = stage;
        self.progress = now;
        self.deadline = now + PATIENCE * for_overload.max(for_update);
    }

    /// Chooses the address and the time of the next attempt.
    pub(super) fn on_closed(&mut self, now: Duration, reason: Goodbye, has_lease: bool) {
        debug_assert_ne!(self.stage, Stage::Waiting, "only an attempt or a connection can end");

        // The clients of a failed member spread over all others.
        let choices = if self.stage == Stage::Open { self.addresses - 1 } else { 1 };
        let skipped = self.draw_below(choices);
        self.address = (self.address + 1 + skipped) % self.addresses;

        if self.stage == Stage::Resuming && reason == Goodbye::TimedOut {
            self.late_updates = self.late_updates.saturating_add(1);
        }
        self.has_found_other_group |= reason == Goodbye::WrongGroup;

        let longest = if has_lease { LONGEST_WAIT_WITH_LEASE } else { LONGEST_WAIT };
        self.stage = Stage::Waiting;
        self.deadline = now + self.draw_wait(longest);
        self.failures = self.failures.saturating_add(1);
    }

    /// Returns a random wait, whose limit doubles with each round.
    fn draw_wait(&mut self, longest: Duration) -> Duration {
        let limit = (FIRST_WAIT * (1 << self.rounds().min(7))).min(longest);
        let thousandths = u32::try_from(1 + self.draw_below(1000)).expect("it is small");
        limit / 1000 * thousandths
    }

    /// Returns how often all addresses have failed.
    fn rounds(&self) -> u32 {
        u32::try_from(self.failures / self.addresses).unwrap_or(u32::MAX)
    }

    fn draw_below(&mut self, bound: usize) -> usize {
        self.random = self.random.number(1);
        usize::try_from(self.random.get() % bound.max(1) as u64).expect("it is below the bound")
    }
}

/// How long each stage of an attempt may take at first.
const PATIENCE: Duration = Duration::from_secs(2);

const FIRST_WAIT: Duration = Duration::from_millis(250);
const LONGEST_WAIT: Duration = Duration::from_secs(30);
const LONGEST_WAIT_WITH_LEASE: Duration = Duration::from_secs(1);
