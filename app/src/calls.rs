//! The calls of a process: they wait for their turn, go to the node, and are [repeated](crate::retry).
//!
//! None of this needs the task of the caller. So a caller whose thread is blocked delays no other.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use hamok::{
    Demand, Failure, NotExecuted, Outcome, Reply, Request, RequestId, SessionId, Ticket, Ticks,
    Unknown, WaitsFor, open_session,
};

use crate::inbox::Submitted;
use crate::retry::{Number, Persistence, Sessions, Verdict, delay};
use crate::shared::Shared;

pub(crate) struct Calls {
    shared: Arc<Shared>,
    now: Duration,
    lanes: [Lane; 4],
    /// The requests for the next step of the node.
    pub(crate) outgoing: Vec<(RequestId, Request)>,
    sent: BTreeMap<RequestId, Box<Pending>>,
    /// By the time of the next attempt.
    paused: BTreeMap<(Duration, u64), Box<Pending>>,
    sessions: Sessions,
    opening: Option<(RequestId, Ticket<SessionId>)>,
    without_session: VecDeque<Box<Pending>>,
    /// When to look for waiting calls that have timed out.
    next_check: Option<Duration>,
    last_id: u64,
}

/// The calls that wait for the same party. If it does not respond, the other lanes continue.
#[derive(Default)]
struct Lane {
    waiting: VecDeque<Box<Pending>>,
    /// The number and the size of the calls whose turn it is.
    calls: u64,
    bytes: u64,
    max_calls: u64,
    max_bytes: u64,
    /// When a call last succeeded.
    progress: Duration,
}

struct Pending {
    call: Submitted,
    demand: Demand,
    since: Duration,
    number: Option<Number>,
    pauses: u32,
    may_have_run: bool,
    /// Identifies it among the [acquisitions](crate::acquisitions).
    acquisition: Option<u64>,
}

const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Pending {
    fn lane(&self) -> usize {
        match self.demand.waits_for {
            Some(WaitsFor::Group) => 0,
            Some(WaitsFor::ExternalStore) => 1,
            Some(WaitsFor::Subscribers) => 2,
            None => 3,
        }
    }
}

impl Lane {
    /// Returns the first call if the node has room for it.
    fn admit(&mut self) -> Option<Box<Pending>> {
        let bytes = self.bytes + self.waiting.front()?.demand.bytes;
        if self.calls >= self.max_calls || self.calls > 0 && bytes > self.max_bytes {
            return None;
        }
        (self.calls, self.bytes) = (self.calls + 1, bytes);
        self.waiting.pop_front()
    }
}

impl Calls {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        let config = &shared.settings.config;
        let requests = (config.max_pending_requests, config.max_pending_bytes);
        let events = (config.max_pending_events, config.max_pending_event_bytes);
        let limits = [requests, requests, events, (u64::MAX, u64::MAX)];
        Self {
            now: Duration::ZERO,
            lanes: limits.map(|(max_calls, max_bytes)| Lane {
                max_calls,
                max_bytes,
                ..Lane::default()
            }),
            outgoing: Vec::new(),
            sent: BTreeMap::new(),
            paused: BTreeMap::new(),
            sessions: Sessions::default(),
            opening: None,
            without_session: VecDeque::new(),
            next_check: None,
            last_id: 0,
            shared,
        }
    }

    /// Adds new calls, and sends all whose time or turn has come.
    pub(crate) fn advance(&mut self, now: Duration, new: impl Iterator<Item = Submitted>) {
        self.now = now;
        new.for_each(|call| self.add(call));
        while let Some(due) = self.paused.first_entry().filter(|it| it.key().0 <= now) {
            let pending = due.remove();
            if pending.call.caller.is_canceled() {
                self.finish(*pending, Err(Failure::Unknown(Unknown::TimedOut)));
            } else {
                self.send(pending);
            }
        }
        let must_check = self.next_check.take_if(|at| *at <= now).is_some();
        for lane in 0..self.lanes.len() {
            if must_check {
                self.end_late(lane);
            }
            while let Some(mut pending) = self.lanes[lane].admit() {
                let begin = || self.shared.acquisitions.get().begin_call();
                pending.acquisition = pending.demand.acquires.then(begin);
                self.send(pending);
            }
            if !self.lanes[lane].waiting.is_empty() {
                self.next_check.get_or_insert(now + CHECK_INTERVAL);
            }
        }
    }

    pub(crate) fn next_timer(&self) -> Option<Duration> {
        self.paused.keys().next().map(|(at, _)| *at).into_iter().chain(self.next_check).min()
    }

    fn add(&mut self, call: Submitted) {
        let pending = Box::new(Pending {
            demand: call.request.demand(),
            call,
            since: self.now,
            number: None,
            pauses: 0,
            may_have_run: false,
            acquisition: None,
        });
        let waiting = &mut self.lanes[pending.lane()].waiting;
        if pending.call.persistence == Persistence::Always {
            let urgent = waiting.partition_point(|it| it.call.persistence == Persistence::Always);
            waiting.insert(urgent, pending);
        } else {
            waiting.push_back(pending);
        }
    }

    /// Ends the waiting calls that have timed out, or that no caller awaits.
    fn end_late(&mut self, lane: usize) {
        for pending in mem::take(&mut self.lanes[lane].waiting) {
            if self.time_left(&pending) == Some(Ticks::ZERO) || pending.call.caller.is_canceled() {
                drop(pending.call.caller.send(Err(Failure::NotExecuted(NotExecuted::TimedOut))));
            } else {
                self.lanes[lane].waiting.push_back(pending);
            }
        }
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
        (pending.call.persistence == Persistence::Once).then_some(left)
    }

    fn send(&mut self, mut pending: Box<Pending>) {
        let mut request = pending.call.request.clone();
        if let Some(left) = self.time_left(&pending) {
            request = request.with_timeout(left);
        } else if pending.demand.is_command {
            pending.number = pending.number.or_else(|| self.sessions.next(self.now));
            let Some(number) = pending.number else { return self.await_session(pending) };
            request = self.sessions.place(request, number);
        }
        let id = self.request(request);
        self.sent.insert(id, pending);
    }

    fn await_session(&mut self, pending: Box<Pending>) {
        self.without_session.push_back(pending);
        if self.opening.is_none() {
            let (request, ticket) = open_session().into_parts().expect("it has no arguments");
            self.opening = Some((self.request(request), ticket));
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
        if let Some((_, ticket)) = self.opening.take_if(|(opening, _)| *opening == id) {
            self.on_opened(reply.map(|reply| ticket.redeem(reply)));
        } else if let Some(pending) = self.sent.remove(&id) {
            self.on_attempt(pending, reply);
        }
        if self.next_check.is_some() || !self.outgoing.is_empty() {
            self.shared.wake_backend();
        }
    }

    fn on_opened(&mut self, opened: Option<Result<SessionId, Failure>>) {
        if let Some(Ok(session)) = opened {
            self.sessions.on_opened(session, self.now);
        }
        for pending in mem::take(&mut self.without_session) {
            match opened {
                Some(Ok(_)) => self.send(pending),
                Some(Err(Failure::NotExecuted(reason))) => self.on_not_executed(pending, reason),
                // A session that is not used expires, so another one may be opened.
                Some(Err(_)) | None => self.pause(pending),
            }
        }
    }

    fn on_attempt(&mut self, mut pending: Box<Pending>, reply: Option<Reply>) {
        let lost = Outcome::Unknown(Unknown::TimedOut);
        let outcome = reply.as_ref().map_or(&lost, Reply::outcome);
        if let Outcome::NotExecuted(reason) = outcome {
            return self.on_not_executed(pending, *reason);
        }
        let is_repeated = pending.call.persistence != Persistence::Once;
        let verdict = if is_repeated { Verdict::of(outcome) } else { Verdict::Final };
        let has_expired = matches!(outcome, Outcome::Unknown(Unknown::SessionExpired));
        let is_unusable = has_expired || verdict == Verdict::OtherSession;
        if let Some(number) = pending.number.take_if(|_| is_unusable) {
            self.sessions.end(number);
            self.sessions.abandon(number.0);
        }
        pending.may_have_run = verdict != Verdict::OtherSession;
        match verdict {
            Verdict::Final => {
                self.finish(*pending, reply.ok_or(Failure::Unknown(Unknown::TimedOut)))
            }
            Verdict::Temporary => self.pause(pending),
            Verdict::OtherSession => self.send(pending),
        }
    }

    fn on_not_executed(&mut self, pending: Box<Pending>, reason: NotExecuted) {
        let is_temporary = Verdict::of(&Outcome::NotExecuted(reason)) == Verdict::Temporary;
        let is_late = matches!(reason, NotExecuted::NoLeader | NotExecuted::TimedOut);
        let is_removed = is_temporary && reason != NotExecuted::Busy && self.shared.is_removed();
        let pause = self.shared.settings.ticks(delay(pending.pauses));
        let repeats = match pending.call.persistence {
            Persistence::Once => {
                reason == NotExecuted::Busy && self.time_left(&pending) > Some(pause)
            }
            Persistence::Retry => is_temporary && !is_removed,
            Persistence::Always => is_temporary,
        };
        if repeats {
            return self.pause(pending);
        }
        let reason = if is_removed && is_late { NotExecuted::Removed } else { reason };
        let failure = if pending.may_have_run {
            Failure::Unknown(Unknown::TimedOut)
        } else {
            Failure::NotExecuted(reason)
        };
        self.finish(*pending, Err(failure));
    }

    fn pause(&mut self, mut pending: Box<Pending>) {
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
        }
        if let Some(number) = pending.number {
            self.sessions.end(number);
        }
        if let Some(call) = pending.acquisition {
            self.shared.acquisitions.update(|all| all.end_call(call, executed_at));
        }
        // The caller may have stopped waiting.
        drop(pending.call.caller.send(result));
    }

    /// Ends all calls. A caller without a result reports an unknown outcome.
    pub(crate) fn stop(&mut self, new: Vec<Submitted>) {
        let ended = mem::replace(self, Self::new(Arc::clone(&self.shared)));
        let waiting = ended.lanes.into_iter().flat_map(|lane| lane.waiting);
        let unsent = waiting.chain(ended.without_session).chain(ended.paused.into_values());
        for call in unsent.filter(|it| !it.may_have_run).map(|it| it.call).chain(new) {
            drop(call.caller.send(Err(Failure::NotExecuted(NotExecuted::Stopped))));
        }
    }
}
