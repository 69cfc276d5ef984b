//! Takes turns at a lock, and checks that it has one holder.

use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;

use hamok::embedding::Request;
use hamok::results::LockRequest;
use hamok::{Fence, Lock, Node};

use super::ledger::{Grant, Ledger, Subject};
use super::rules::ONE_HOLDER;
use crate::observation::Violation;
use crate::setup::{Rng, request_of};

const TURN: Lock<()> = Lock::new("simulator.turn");

#[derive(Default)]
pub(super) struct Turns {
    /// The fence, if the node has reported after its last step that the process can use the lock.
    pub(super) fence: Option<Fence>,
    /// The request that holds the lock, and the end of its turn.
    turn: Option<(LockRequest, Duration)>,
}

impl Turns {
    /// Returns the next call, if one is due. The caller has no other one on the lock.
    pub(super) fn call(&mut self, node: &Node, now: Duration) -> Option<Request> {
        let Some(request) = node.lock(&TURN).own_requests().next() else {
            return Some(request_of(TURN.acquire(())));
        };
        if !self.is_over(request, now) {
            return None;
        }

        self.fence = None;
        Some(request_of(TURN.release(request)))
    }

    pub(super) fn after_step(
        &mut self,
        node: &Node,
        machine: u64,
        now: Duration,
        ledger: &mut Ledger,
        rng: &mut Rng,
    ) {
        let view = node.lock(&TURN);
        let request = view.own_requests().next().filter(|request| !self.is_over(*request, now));
        self.fence = request.and_then(|request| view.fence(request));

        if let (Some(request), Some(fence)) = (request, self.fence)
            && !ledger.grants.contains_key(&fence.index())
        {
            self.turn = Some((request, now + Duration::from_millis(rng.magnitude(500, 20_000))));
            ledger.grants.insert(fence.index(), Grant { machine, at: now });
            ledger.count(Subject::Holder);
        }
    }

    /// The node has reported its fence for this time, or for a later one.
    pub(super) fn check_use(&self, at: Duration, ledger: &Ledger) -> Result<(), Violation> {
        let Some(fence) = self.fence else { return Ok(()) };
        let mut later =
            ledger.grants.range((Excluded(fence.index()), Unbounded)).map(|(_, grant)| grant);
        let Some(next) = later.find(|grant| grant.at < at) else { return Ok(()) };

        let text = format!(
            "the node still reports that it holds the lock, {:.1?} after machine {} has got it; it has missed ticks, \
             or `Input::Resumed` after a pause",
            at - next.at,
            next.machine
        );
        Err(ONE_HOLDER.violated(None, text))
    }

    fn is_over(&self, request: LockRequest, now: Duration) -> bool {
        self.turn.is_some_and(|(holder, end)| holder == request && end <= now)
    }
}
