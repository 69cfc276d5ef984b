//! Lets trusted processes take turns at a contested key. Otherwise the one nearest to the leader would always win.
//!
//! The turns are a lock, which only gives fairness: the compare-and-swap protects the value, with or without the lock.
//!
//! - A process requests a turn after a conflict, and keeps it until one of its batches has ended.
//! - A commit without a request requires that the lock does not exist. So the process that always wins gets a conflict, too.
//! - A process does not wait for longer than its patience, since the holder may have crashed.
//! - The last process removes the lock. If it crashes first, the next update of the key does.

use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use hamok::update_parts::Subject;
use hamok::{Collection, Lock, LockRequest};

use crate::holding::{self, End};
use crate::keeper::Held;
use crate::retry::Persistence::Retry;
use crate::shared::Shared;

pub(super) struct Turns {
    shared: Arc<Shared>,
    lock: Lock<()>,
    is_contested: bool,
    turn: Turn,
}

enum Turn {
    NotRequested,
    /// It has the turn, or has lost its patience. It keeps its place in both cases.
    Requested(Held),
    /// A process that shuts down requests no lock.
    Skipped,
}

impl Turns {
    pub(super) fn new(shared: &Arc<Shared>, subject: &Subject) -> Self {
        Self {
            shared: Arc::clone(shared),
            lock: subject.turns(),
            is_contested: false,
            turn: Turn::NotRequested,
        }
    }

    /// Returns how long one process may keep the others waiting. An election timeout exceeds the round trips of a turn.
    pub(super) fn patience(&self) -> Duration {
        self.shared.settings.duration(self.shared.settings.config.election_timeout)
    }

    pub(super) fn on_conflict(&mut self) {
        self.is_contested = true;
    }

    pub(super) fn must_yield(&self) -> bool {
        matches!(self.turn, Turn::NotRequested) && !self.shared.host.may_be_limited()
    }

    /// Returns at once unless the key is contested.
    pub(super) async fn await_turn(&mut self) {
        if self.must_yield() && (self.is_contested || self.holder().is_some()) {
            self.turn = self.request().await;
        }

        let Turn::Requested(held) = &self.turn else { return };
        let mut holder = self.holder();
        while self.shared.timeout(self.patience(), self.granted(held)).await.is_none() {
            let previous = std::mem::replace(&mut holder, self.holder());
            if holder == previous {
                return;
            }
        }
    }

    async fn request(&self) -> Turn {
        if !self.shared.process.get().is_open() {
            return Turn::Skipped;
        }

        let subject = holding::Subject::Lock(self.lock.clone(), Location::caller());
        let index = |request: LockRequest| Some(request.index());
        let held = Held::request(&self.shared, subject, self.lock.acquire(()), index).await;
        held.map_or(Turn::Skipped, Turn::Requested)
    }

    /// Also returns if the request has failed.
    async fn granted(&self, held: &Held) {
        loop {
            let changed = held.state.changed();
            let may_be_granted = held.touch();
            let index = held.state.get().index;
            let is_granted =
                |index| self.shared.inspect(|node| held.subject.is_granted(node, index));
            if !may_be_granted || index.is_some_and(is_granted) {
                return;
            }
            changed.await;
        }
    }

    /// A client sees no holder.
    fn holder(&self) -> Option<LockRequest> {
        let holder = self.shared.inspect(|node| node.lock(&self.lock).holder());
        Some(holder.ok()??.request)
    }

    pub(super) async fn end_turn(&mut self) {
        let Turn::Requested(held) = std::mem::replace(&mut self.turn, Turn::NotRequested) else {
            return;
        };
        held.end(End::Release);
        if held.removed().await.is_err() || self.holder().is_some() {
            return;
        }

        let is_removed = self.shared.call(self.lock.drop_if_empty(), Retry).await;
        self.is_contested = is_removed == Ok(false);
    }
}
