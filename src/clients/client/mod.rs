//! The state machine of a client.
//!
//! `link.rs` decides when and where to connect, `calls.rs` orders and repeats the calls, `mirror.rs` has the
//! followed data, and `lease.rs` decides whether the client can use its locks and jobs.

mod calls;
mod io;
mod lease;
mod link;
mod mirror;
mod outbox;
mod pending;
mod request;
mod view;

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use self::calls::Calls;
pub use self::io::{ClientInput, ClientOutput};
use self::lease::Certainty;
use self::link::{Link, Stage};
use self::mirror::Mirror;
use self::outbox::Outbox;
use super::ids::{CallId, ConnectionId, PingId};
use super::limits::{PINGS, duration};
use crate::interface::{Event, Outcome, Request, Unknown};
use crate::protocol::{Goodbye, Items, Moment, Terms, ToClient, ToGateway, VERSION};
use crate::types::{RequestId, Ticks};

/// Uses a group through the [`Gateway`](super::Gateway) of one member at a time.
///
/// It takes the requests of the same handles as a [`Node`](crate::Node), and returns the same replies and
/// events. It reconnects by itself, continues where it was, and repeats calls so that each runs at most once.
/// The same seed, times and inputs yield the same outputs.
#[derive(Debug)]
pub struct Client {
    link: Link,
    calls: Calls,
    mirror: Mirror,
    certainty: Certainty,
    /// Those of the last gateway.
    terms: Option<Terms>,
    /// That of the last update.
    moment: Moment,
    /// The update that is arriving.
    update: Vec<ToClient>,
    outbox: Outbox,
    /// Whether the program was last informed that it can use its locks.
    is_confirmed: bool,
}

impl Client {
    /// Creates a client for a list of addresses with this length.
    ///
    /// `seed` must be random, so that clients choose different members and moments.
    pub fn new(addresses: usize, seed: u64) -> Self {
        Self {
            link: Link::new(addresses, seed),
            calls: Calls::new(),
            mirror: Mirror::new(seed),
            certainty: Certainty::default(),
            terms: None,
            moment: Moment::default(),
            update: Vec::new(),
            outbox: Outbox::default(),
            is_confirmed: false,
        }
    }

    /// Processes the inputs, and adds the outputs. Returns the time of the next step without inputs.
    ///
    /// `now` must never decrease. It must include the sleep of the machine, unless you pass
    /// [`Resumed`](ClientInput::Resumed). Accepts any input.
    pub fn step(
        &mut self,
        now: Duration,
        inputs: impl IntoIterator<Item = ClientInput>,
        outputs: &mut Vec<ClientOutput>,
    ) -> Duration {
        for input in inputs {
            self.accept(now, input);
        }
        self.advance(now, outputs)
    }

    /// Returns the length of a tick and the default timeout of the group, once a member has accepted the client.
    pub fn timing(&self) -> Option<(Duration, Ticks)> {
        self.terms.as_ref().map(|terms| (self.tick(), terms.request_timeout))
    }

    /// Returns the time at which the client must stop using its locks and jobs, unless the group confirms them
    /// again.
    pub fn locks_confirmed_until(&self) -> Duration {
        self.certainty.until
    }

    fn tick(&self) -> Duration {
        self.terms.as_ref().map_or(DEFAULT_TICK, |terms| Duration::from_nanos(terms.tick_nanos))
    }

    fn ping_interval(&self) -> Duration {
        let offered = self.terms.as_ref().map_or(Ticks::FOREVER, |terms| terms.lease_time);
        // Another gateway may have opened the lease, with a shorter time.
        let time = self.certainty.lease_time.map_or(offered, |own| own.min(offered));
        (duration(time, self.tick()) / PINGS).max(SHORTEST_INTERVAL)
    }

    fn accept(&mut self, now: Duration, input: ClientInput) {
        match input {
            ClientInput::Opened(id, token) => self.on_opened(now, ConnectionId(id), token),
            ClientInput::Received(id, frame) => self.on_received(now, ConnectionId(id), &frame),
            ClientInput::Closed(id, text) => self.on_closed(now, ConnectionId(id), text),
            ClientInput::Request(id, request) => self.on_request(now, id, request),
            ClientInput::Resumed => self.certainty.reset(),
        }
    }

    /// Does what is due after the inputs of a step. Returns the time of the next step.
    fn advance(&mut self, now: Duration, outputs: &mut Vec<ClientOutput>) -> Duration {
        // While an update is arriving, each of its frames sets the deadline instead.
        if self.link.stage == Stage::Open && self.update.is_empty() {
            self.link.deadline = self.pong_deadline();
        }
        if self.link.deadline <= now && self.link.stage != Stage::Waiting {
            self.disconnect(now, Goodbye::TimedOut);
        }
        if let Some(connect) = self.link.connect_if_due(now) {
            self.outbox.outputs.push(connect);
        }
        self.calls.end_late(now, &mut self.outbox);

        let mut next_step = self.link.deadline;
        if matches!(self.link.stage, Stage::Resuming | Stage::Open) {
            let interval = self.ping_interval();
            let next_ping = self.certainty.ping_if_due(now, interval, &mut self.outbox);
            next_step = next_step.min(next_ping);
        }
        if self.link.stage == Stage::Open {
            let terms = self.terms.as_ref().expect("an open connection has terms");
            self.calls.send(now, terms, &self.moment, &mut self.outbox);
        }

        self.report_locks(now);
        self.outbox.end_frame();
        outputs.append(&mut self.outbox.outputs);
        #[cfg(debug_assertions)]
        self.calls.assert_sums();

        if self.is_confirmed {
            next_step = next_step.min(self.certainty.until);
        }
        next_step.min(self.calls.next_timer(now))
    }

    fn pong_deadline(&self) -> Duration {
        match self.certainty.unanswered_since() {
            Some(sent_at) => sent_at.max(self.link.progress) + self.ping_interval(),
            None => Duration::MAX,
        }
    }

    fn on_opened(&mut self, now: Duration, id: ConnectionId, token: String) {
        if self.link.is_current(id) && self.link.stage == Stage::Connecting {
            self.link.enter(Stage::Greeting, now);
            self.outbox.send(&ToGateway::Hello { versions: [VERSION].into(), token });
        }
    }

    fn on_received(&mut self, now: Duration, id: ConnectionId, frame: &[u8]) {
        if !self.link.is_current(id) {
            return;
        }
        if let Err(reason) = self.receive(now, frame) {
            self.disconnect(now, reason);
        }
    }

    fn on_closed(&mut self, now: Duration, id: ConnectionId, text: String) {
        if self.link.is_current(id) {
            self.disconnect(now, Goodbye::Transport(text));
        }
    }

    fn on_request(&mut self, now: Duration, id: RequestId, request: Request) {
        let default = self.terms.as_ref().map_or(DEFAULT_TIMEOUT, |terms| terms.request_timeout);
        let deadline = now + duration(request.timeout().unwrap_or(default), self.tick());
        self.calls.add(id, request, deadline, self.moment.index, &mut self.outbox);
    }

    fn receive(&mut self, now: Duration, frame: &[u8]) -> Result<(), Goodbye> {
        let continues_update = !self.update.is_empty();

        let mut items = Items::new(frame);
        while let Some(message) = items.message().map_err(|_| Goodbye::Malformed)? {
            match (self.link.stage, message) {
                (_, ToClient::Bye(reason)) => return Err(reason),
                (Stage::Greeting, ToClient::Welcome(terms)) => self.resume(now, terms)?,
                (Stage::Resuming | Stage::Open, ToClient::End(moment)) => {
                    self.apply(now, moment)?
                }
                (Stage::Resuming | Stage::Open, message) => self.update.push(message),
                (Stage::Waiting | Stage::Connecting | Stage::Greeting, _) => {
                    return Err(Goodbye::Malformed);
                }
            }
        }

        // A long update may delay a pong. An update that fits into one frame is no excuse.
        if continues_update || !self.update.is_empty() {
            self.link.enter(self.link.stage, now);
        }
        Ok(())
    }

    fn resume(&mut self, now: Duration, terms: Terms) -> Result<(), Goodbye> {
        // The ids of sessions and leases are log indexes. In another group, they belong to somebody else.
        if self.terms.as_ref().is_some_and(|first| first.group != terms.group) {
            return Err(Goodbye::WrongGroup);
        }
        if terms.version != VERSION {
            return Err(Goodbye::Incompatible);
        }

        self.terms = Some(terms);
        self.link.enter(Stage::Resuming, now);
        let Moment { index, lease, .. } = self.moment;
        self.outbox.send(&ToGateway::Resume { index, follows: self.mirror.follows(), lease });
        Ok(())
    }

    /// Applies the update that has arrived. Emits its events, and then its replies.
    fn apply(&mut self, now: Duration, moment: Moment) -> Result<(), Goodbye> {
        if moment.index < self.moment.index {
            return Err(Goodbye::Malformed);
        }

        let is_first = self.link.stage == Stage::Resuming;
        let has_other_lease = moment.lease != self.moment.lease;
        if has_other_lease {
            self.certainty.reset();
        }
        // In both cases, the gateway sends all holdings again.
        if is_first || has_other_lease {
            self.mirror.forget_holdings();
        }
        self.moment = moment;

        let tick = self.tick();
        let mut replies = Vec::with_capacity(self.update.len().min(MOST_SPARE_MESSAGES));
        for message in self.update.drain(..) {
            if let ToClient::Reply(id, outcome) = message {
                // A later release may send an outcome that this one cannot decode.
                let outcome = outcome.0.unwrap_or(Outcome::Unknown(Unknown::ResultUnavailable));
                replies.push((CallId(id), outcome));
            } else if let ToClient::Pong(id, renewed) = message {
                self.certainty.on_pong(PingId(id), renewed, &self.moment, tick);
            } else {
                self.mirror.apply(message, self.moment.index, &mut self.outbox);
            }
        }
        self.update.shrink_to(MOST_SPARE_MESSAGES);
        self.mirror.complete(self.moment.lease, &mut self.certainty, &mut self.outbox);

        if is_first {
            self.link.enter(Stage::Open, now);
            self.outbox.outputs.push(ClientOutput::Ready);
        }
        for (id, outcome) in replies {
            self.calls.on_reply(now, self.moment.index, id, outcome, &mut self.outbox);
        }
        Ok(())
    }

    fn disconnect(&mut self, now: Duration, reason: Goodbye) {
        self.update = Vec::new();
        self.outbox.close(reason.clone());
        self.link.on_closed(now, reason, self.moment.lease.is_some());
        self.certainty.forget_pings();
        self.calls.on_disconnected(&mut self.outbox);
    }

    /// Emits an event if the program can use its locks again, or must stop using them.
    fn report_locks(&mut self, now: Duration) {
        let owns = self.mirror.owns_something();
        let is_confirmed = owns && now < self.certainty.until;
        if self.is_confirmed == is_confirmed {
            return;
        }

        self.is_confirmed = is_confirmed;
        if is_confirmed {
            self.outbox.event(Event::LocksConfirmed);
            self.mirror.report_grants(&mut self.outbox);
        } else if owns {
            self.outbox.event(Event::LocksUncertain);
        }
    }
}

/// For the timeouts of requests before the first connection.
const DEFAULT_TICK: Duration = Duration::from_millis(50);
const DEFAULT_TIMEOUT: Ticks = Ticks::new(50);

const SHORTEST_INTERVAL: Duration = Duration::from_millis(1);
const MOST_SPARE_MESSAGES: usize = 1024;
