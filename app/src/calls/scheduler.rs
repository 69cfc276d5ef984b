//! The calls of a process: they wait for their turn, go to the node, and are [repeated](crate::calls::retry).
//!
//! None of this needs the task of the caller. So a caller whose thread is blocked delays no other.

use std::sync::Arc;
use std::time::Duration;
use std::{iter, mem};

use hamok::embedding::{Outcome, Reply, Request, RequestId, cancel};
use hamok::internal::{RecentMap, SortedMap};
use hamok::{Failure, NotExecuted, Ticks, Unknown};

use super::inbox::{Origin, Submitted};
use super::interruption::Interruption;
use super::lane::Lane;
use super::pending::{EVENT_LANE, GROUP_LANE, HELD_LANE, Pending};
use super::retry::{Persistence, delay, is_temporary};
use crate::shared::Shared;

pub(crate) struct Calls {
    pub(super) shared: Arc<Shared>,
    pub(super) now: Duration,
    /// A copy of that of the process, which saves a lock for each call.
    pub(crate) is_client: bool,
    pub(super) lanes: [Lane; 8],
    /// The requests for the next step of the node.
    pub(crate) outgoing: Vec<(RequestId, Request)>,
    sent: RecentMap<RequestId, Pending>,
    /// By the time of the next attempt.
    paused: SortedMap<(Duration, u64), Pending>,
    /// When to look for waiting calls that have timed out.
    next_check: Option<Duration>,
    /// When to look for commands without a timeout that must be cancelled.
    next_review: Option<Duration>,
    /// When to look for withdrawn calls. One search serves all callers that give up at about the same time.
    next_withdrawal: Option<Duration>,
    last_id: u64,
    /// When the latest pop has arrived that a shutdown waits for.
    last_pop: Option<Duration>,
}

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Calls {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self {
            now: Duration::ZERO,
            is_client: false,
            lanes: Lane::all(&shared.settings.config),
            outgoing: Vec::new(),
            sent: RecentMap::new(),
            paused: SortedMap::new(),
            next_check: None,
            next_review: None,
            next_withdrawal: None,
            last_id: 0,
            last_pop: None,
            shared,
        }
    }

    /// Adds new calls, and sends all whose time or turn has come.
    pub(crate) fn advance(&mut self, now: Duration, new: impl Iterator<Item = Submitted>) {
        self.now = now;
        self.resume_pops();
        let mut new = new.peekable();
        let may_hold =
            new.peek().is_some() && (self.holds_commands() || self.shared.updates.has_lines());
        for call in new {
            self.add(call, may_hold);
        }
        while let Some((_, pending)) = self.paused.pop_first_if(|(end, _)| *end <= now) {
            if pending.caller.is_canceled() {
                self.finish(pending, Err(Failure::Unknown(Unknown::TimedOut)));
            } else if pending.retries_store() {
                self.queue_again(pending);
            } else {
                self.send(pending);
            }
        }
        if self.next_review.take_if(|at| *at <= now).is_some() {
            self.review();
        }
        if self.next_withdrawal.take_if(|at| *at <= now).is_some() {
            self.withdraw();
        }
        let must_check = self.next_check.take_if(|at| *at <= now).is_some();
        if must_check {
            self.check_timeouts();
        }
        self.release(must_check);
        self.send_admitted();

        #[cfg(debug_assertions)]
        self.assert_sums();
    }

    fn check_timeouts(&mut self) {
        if self.is_connected_client() {
            // The group answers its pings, so the earlier calls only wait for a slow link or for their rate.
            self.lanes[GROUP_LANE].progress = self.now;
        }
        self.excuse_held_calls();
        for lane in 0..self.lanes.len() {
            self.end_late(lane);
        }
    }

    fn send_admitted(&mut self) {
        let now = self.now;
        if !self.is_client {
            self.lanes[EVENT_LANE].open_for_events(&self.shared.settings.config);
        }

        for lane in 0..self.lanes.len() {
            while let Some(mut pending) = self.lanes[lane].admit() {
                // The search for dropped calls may not have reached it.
                if now >= pending.since + CHECK_INTERVAL && pending.is_unwanted() {
                    self.finish(pending, Err(Failure::NotExecuted(NotExecuted::TimedOut)));
                    continue;
                }

                let begin = || self.shared.calls.acquisitions.get().begin_call();
                pending.acquisition = pending.demand.acquires.then(begin);
                self.send(pending);
            }
            if !self.lanes[lane].waiting.is_empty() {
                self.next_check.get_or_insert(now + CHECK_INTERVAL);
            }
        }

        if !self.is_client && !self.lanes[EVENT_LANE].waiting.is_empty() {
            self.shared.wake_backend();
        }
    }

    /// Checks that each counter equals the sum of what it counts.
    #[cfg(debug_assertions)]
    fn assert_sums(&self) {
        // A check of a long backlog in each step would take quadratic time.
        const MOST_CHECKED: usize = 64;
        let waiting = self.lanes.iter().flat_map(|lane| lane.waiting.iter());
        let admitted = || self.sent.iter().map(|(_, call)| call).chain(self.paused.values());
        if waiting.chain(admitted()).nth(MOST_CHECKED).is_some() {
            return;
        }

        for (number, lane) in self.lanes.iter().enumerate() {
            let own = || admitted().filter(|call| call.lane() == number);
            let waiting_bytes: u64 = lane.waiting.iter().map(|call| call.waiting_bytes()).sum();
            assert_eq!(lane.calls, own().count() as u64);
            assert_eq!(lane.bytes, own().map(|call| call.demand.bytes).sum::<u64>());
            assert_eq!(lane.waiting.bytes, waiting_bytes);
        }

        let acquiring = admitted().filter(|call| call.demand.acquires).count();
        self.shared.assert_tables(acquiring);
    }

    pub(crate) fn next_timer(&self) -> Option<Duration> {
        let paused = self.paused.keys().next().map(|(at, _)| *at);
        [paused, self.next_check, self.next_review, self.next_withdrawal]
            .into_iter()
            .flatten()
            .min()
    }

    fn add(&mut self, call: Submitted, may_hold: bool) {
        let is_ordered = call.is_ordered();
        let is_ordered_command = call.barrier().is_some();
        let Submitted { request, demand, origin, persistence, caller, updates_before } = call;
        let Origin { permit, is_result, withdrawal, .. } = origin;
        if permit.is_some() {
            self.last_pop = Some(self.now);
        }

        let timeout = demand.timeout.filter(|_| persistence == Persistence::Once);
        let mut pending = Pending {
            demand,
            deadline: timeout.map(|it| self.now.saturating_add(self.shared.settings.duration(it))),
            permit,
            is_result,
            withdrawal,
            request: Some(request),
            persistence,
            caller,
            since: self.now,
            review_at: None,
            cancelled_for: None,
            pauses: 0,
            is_repeated_read: false,
            may_have_run: false,
            acquisition: None,
            is_ordered_command,
            held: None,
        };
        if may_hold && is_ordered && pending.lane() != HELD_LANE {
            pending.held = self.hold(&pending, updates_before);
        }

        let Lane { waiting, max_bytes, bytes, .. } = &self.lanes[pending.lane()];
        let is_urgent = is_result || pending.persistence == Persistence::Always;
        // Those for which the node has room do not wait.
        let limit =
            self.shared.settings.waiting_bytes.saturating_add(max_bytes.saturating_sub(*bytes));
        if !is_urgent && waiting.bytes > 0 && waiting.bytes + pending.waiting_bytes() > limit {
            return drop(pending.caller.send(Err(Failure::NotExecuted(NotExecuted::Busy))));
        }
        self.enqueue(pending);
    }

    pub(super) fn enqueue(&mut self, pending: Pending) {
        if pending.is_ordered_command && pending.held.is_none() {
            self.shared.updates.count_command();
        }
        self.lanes[pending.lane()].waiting.push(pending);
    }

    /// Lets the read of a remote map wait for another turn. Its key may fail for good, so such reads have their own lane.
    fn queue_again(&mut self, mut pending: Pending) {
        let lane = &mut self.lanes[pending.lane()];
        lane.calls -= 1;
        lane.bytes -= pending.demand.bytes;

        pending.is_repeated_read = true;
        self.lanes[pending.lane()].waiting.push(pending);
    }

    /// Lets the held pops continue if the node has not stopped after all.
    fn resume_pops(&mut self) {
        while !self.lanes[HELD_LANE].waiting.is_empty()
            && let Some(permit) = self.shared.pop_permit()
        {
            let mut pending = self.lanes[HELD_LANE].waiting.pop().expect("it is not empty");
            pending.permit = Some(permit);
            self.last_pop = Some(self.now);
            self.lanes[pending.lane()].waiting.push(pending);
        }
    }

    /// Ends the waiting calls that have timed out, or that no caller awaits.
    fn end_late(&mut self, lane: usize) {
        let mut waiting = mem::take(&mut self.lanes[lane].waiting);
        let is_late = |pending: &Pending| self.time_left(pending) == Some(Ticks::ZERO);
        while let Some(late) = waiting.pop_late(self.now, is_late) {
            drop(late.caller.send(Err(Failure::NotExecuted(NotExecuted::TimedOut))));
        }

        waiting.remove_dropped();
        self.lanes[lane].waiting = waiting;
    }

    /// Returns the time until a call times out. The default timeout does not pass while the calls before
    /// it succeed.
    fn time_left(&self, pending: &Pending) -> Option<Ticks> {
        let settings = &self.shared.settings;
        let progress = self.lanes[pending.lane()].progress;
        let (timeout, since) = match pending.demand.timeout {
            Some(timeout) => (timeout, pending.since),
            None => (settings.config.request_timeout, pending.since.max(progress)),
        };
        let passed = settings.ticks(self.now.saturating_sub(since));
        let left = Ticks::new(timeout.get().saturating_sub(passed.get()));
        (pending.persistence == Persistence::Once).then_some(left)
    }

    fn send(&mut self, mut pending: Pending) {
        let is_command = pending.demand.is_command;
        let request = if is_command { pending.request.take() } else { pending.request.clone() };
        let mut request = request.expect("a command is not repeated");
        if self.waits_in_node(&pending) {
            request = request.with_waiting_events(self.shared.settings.waiting_bytes);
        }
        let id = self.request(match self.time_left(&pending) {
            Some(left) if self.keeps_default_timeout(&pending, left) => request.while_busy(),
            Some(left) => request.with_timeout(left).while_busy(),
            None if pending.is_repeated_read => {
                request.with_timeout(pending.read_timeout(&self.shared))
            }
            None => request.until_known(),
        });
        if is_command && pending.persistence != Persistence::Once {
            let at = self.now + pending.review_interval(&self.shared);
            pending.review_at = Some(at);
            self.next_review = Some(self.next_review.map_or(at, |next| next.min(at)));
        }
        self.sent.insert(id, pending);
    }

    /// Returns whether a call is an event, for which [the node](Lane::open_for_events) has the queue.
    fn waits_in_node(&self, pending: &Pending) -> bool {
        !self.is_client && pending.lane() == EVENT_LANE
    }

    /// Returns whether a request gets no timeout. Only the default one is extended: by a client during a slow transfer, and by a
    /// member for an event.
    fn keeps_default_timeout(&self, pending: &Pending, left: Ticks) -> bool {
        let has_waited = left < self.shared.settings.config.request_timeout;
        let is_extended = self.is_client && (!has_waited || self.is_connected_client());
        pending.demand.timeout.is_none() && (is_extended || self.waits_in_node(pending))
    }

    fn is_connected_client(&self) -> bool {
        self.is_client && self.shared.host.status().ready
    }

    /// Cancels the commands that have waited for a timeout, if their caller is gone or the node cannot
    /// complete them. Until then, a dropped call may take effect, and a removed node may be added again.
    ///
    /// It only visits the calls that the node has got, which the limits of the lanes bound.
    fn review(&mut self) {
        let (mut cancelled, mut next) = (Vec::new(), None::<Duration>);
        let mut obstacles = None;
        let is_refused = self.shared.refusal().is_some();
        for (id, pending) in self.sent.iter_mut() {
            if pending.review_at.take_if(|at| *at <= self.now).is_some() {
                let (is_halted, is_removed) = *obstacles.get_or_insert_with(|| {
                    (self.shared.inspect(|node| node.status().halted), self.shared.is_removed())
                });
                pending.cancelled_for = if is_halted {
                    Some(NotExecuted::Halted)
                } else if is_removed && pending.persistence == Persistence::Retry {
                    Some(NotExecuted::Removed)
                } else if is_refused && pending.persistence == Persistence::Retry {
                    Some(NotExecuted::NoGroup)
                } else {
                    pending.caller.is_canceled().then_some(NotExecuted::TimedOut)
                };
                cancelled.extend(pending.cancelled_for.map(|_| id));
                pending.review_at = Some(self.now + pending.review_interval(&self.shared));
            }
            next = next.into_iter().chain(pending.review_at).min();
        }
        self.next_review = next.map(|next| next.max(self.now + CHECK_INTERVAL));
        for id in cancelled {
            self.request(cancel(id).into_parts().expect("it encodes nothing").0);
        }
    }

    /// Call it when a caller has withdrawn its call.
    pub(crate) fn on_withdrawal(&mut self, now: Duration) {
        self.next_withdrawal.get_or_insert(now + CHECK_INTERVAL);
    }

    /// Takes the withdrawn calls back from the node, unless it has sent them.
    fn withdraw(&mut self) {
        let mut withdrawn = Vec::new();
        for (id, pending) in self.sent.iter_mut() {
            if pending.is_withdrawn() {
                pending.withdrawal = None;
                withdrawn.push(id);
            }
        }

        for id in withdrawn {
            self.request(Request::withdrawal_of(id));
        }
    }

    fn request(&mut self, request: Request) -> RequestId {
        self.last_id += 1;
        let id = RequestId::new(self.last_id);
        self.outgoing.push((id, request));
        id
    }

    /// Handles the reply to a request, or its loss.
    pub(crate) fn on_reply(&mut self, id: RequestId, reply: Option<Reply>) {
        if let Some(pending) = self.sent.remove(&id) {
            self.on_attempt(pending, reply);
        }
        if self.next_check.is_some() || !self.outgoing.is_empty() {
            self.shared.wake_backend();
        }
    }

    pub(crate) fn on_not_sent(&mut self, id: RequestId) {
        if let Some(pending) = self.sent.remove(&id) {
            self.on_not_executed(pending, NotExecuted::Stopped);
        }
    }

    fn on_attempt(&mut self, mut pending: Pending, reply: Option<Reply>) {
        let timed_out = Failure::Unknown(Unknown::TimedOut);
        let is_repeated = pending.persistence != Persistence::Once;
        let failure = match reply.as_ref().map(Reply::outcome) {
            // The ticket of the call knows the remedy.
            Some(Outcome::NotExecuted(NotExecuted::GroupTooOld { .. }))
                if !pending.may_have_run =>
            {
                return self.finish(pending, reply.ok_or(timed_out));
            }
            Some(Outcome::NotExecuted(reason)) => {
                let cancelled = pending.cancelled_for.filter(|_| *reason == NotExecuted::Cancelled);
                return self.on_not_executed(pending, cancelled.unwrap_or(*reason));
            }
            None | Some(Outcome::Unknown(Unknown::TimedOut))
                if is_repeated && pending.request.is_some() =>
            {
                pending.may_have_run = true;
                return self.pause(pending);
            }
            None if is_repeated => Failure::Unknown(Unknown::ResultUnavailable),
            Some(Outcome::Unknown(Unknown::Cancelled)) => timed_out,
            None | Some(_) => return self.finish(pending, reply.ok_or(timed_out)),
        };
        self.finish(pending, Err(failure));
    }

    fn on_not_executed(&mut self, pending: Pending, reason: NotExecuted) {
        let is_temporary = is_temporary(reason);
        if is_temporary
            && pending.persistence == Persistence::Retry
            && let Some(refusal) = self.shared.refusal()
        {
            return self.fail(pending, refusal);
        }

        let is_late = matches!(reason, NotExecuted::NoLeader | NotExecuted::TimedOut);
        let is_removed = is_temporary && reason != NotExecuted::Busy && self.shared.is_removed();
        let pause = self.shared.settings.ticks(delay(pending.pauses));
        let repeats = match pending.persistence {
            _ if reason == NotExecuted::Busy && self.waits_in_node(&pending) => false,
            Persistence::Once => {
                reason == NotExecuted::Busy && self.time_left(&pending) > Some(pause)
            }
            Persistence::Retry => is_temporary && !is_removed,
            Persistence::Always => is_temporary,
        };
        if repeats && pending.request.is_some() {
            return self.pause(pending);
        }
        let reason = if is_removed && is_late { NotExecuted::Removed } else { reason };
        self.fail(pending, Failure::NotExecuted(reason));
    }

    /// Ends a call whose last attempt has not run.
    fn fail(&mut self, pending: Pending, mut failure: Failure) {
        if pending.may_have_run {
            let timed_out = Failure::Unknown(Unknown::TimedOut);
            failure = Interruption::of_failure(&failure).map_or(timed_out, Interruption::unknown);
        }
        self.finish(pending, Err(failure));
    }

    fn pause(&mut self, mut pending: Pending) {
        let end = self.now + delay(pending.pauses);
        pending.pauses = pending.pauses.saturating_add(1);
        self.last_id += 1;
        self.paused.insert((end, self.last_id), pending);
    }

    fn finish(&mut self, pending: Pending, result: Result<Reply, Failure>) {
        let lane = &mut self.lanes[pending.lane()];
        lane.calls -= 1;
        lane.bytes -= pending.demand.bytes;
        let mut executed_at = None;
        if let Ok(Outcome::Done { index, .. }) = result.as_ref().map(Reply::outcome) {
            (lane.progress, executed_at) = (self.now, Some(*index));
            if Some(pending.since) <= self.last_pop {
                self.shared.calls.pops.wake();
            }
        }
        if let Some(call) = pending.acquisition {
            self.shared.calls.acquisitions.update(|all| all.end_call(call, executed_at));
        }
        // The caller may have stopped waiting.
        drop(pending.caller.send(result));
    }

    /// Ends the calls that the client has not got. It replies to the others itself.
    pub(crate) fn interrupt(&mut self, interruption: Interruption, new: Vec<Submitted>) {
        for pending in mem::take(&mut self.paused).into_values() {
            self.fail(pending, interruption.not_executed());
        }

        for lane in &mut self.lanes {
            while let Some(pending) = lane.waiting.pop() {
                drop(pending.caller.send(Err(interruption.not_executed())));
            }
        }
        for call in new {
            drop(call.caller.send(Err(interruption.not_executed())));
        }
    }

    /// Ends all calls. A caller without a result reports an unknown outcome.
    pub(crate) fn stop(&mut self, new: Vec<Submitted>) {
        let ended = mem::replace(self, Self::new(Arc::clone(&self.shared)));
        let waiting =
            ended.lanes.into_iter().flat_map(|mut lane| iter::from_fn(move || lane.waiting.pop()));
        let unsent = waiting.chain(ended.paused.into_values()).filter(|it| !it.may_have_run);
        for caller in unsent.map(|it| it.caller).chain(new.into_iter().map(|it| it.caller)) {
            drop(caller.send(Err(Failure::NotExecuted(NotExecuted::Stopped))));
        }
    }
}
