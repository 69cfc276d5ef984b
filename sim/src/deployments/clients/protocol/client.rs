//! Predicts when a client connects, pings and disconnects, and what its status reports.
//!
//! The model has the inputs and the clock of its client. So it is exact during faults, too.

use std::fmt::Debug;
use std::mem::take;
use std::time::Duration;

use hamok::Node;
use hamok::clients::{ClientInput, ClientOutput};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::ProblemKind;

use super::dialing::{Dialing, Stage};
use super::field;
use super::item::Item;
use super::pieces::Pieces;
use super::reports::Reports;
use super::sessions::Sessions;

#[derive(Default)]
pub(crate) struct ClientModel {
    follows: SortedSet<Item>,
    /// Each back-off so far, as a fraction of its limit.
    pub(crate) back_offs: Vec<f64>,
    now: Duration,
    dialing: Dialing,
    connection: u64,
    transfers: Transfers,
    reports: Reports,
    has_found_other_group: bool,
    /// When the latest outage began.
    offline_since: Option<Duration>,
    terms: Option<Terms>,
    moment: Moment,
    update: Vec<Item>,
    /// When each ping without an ordinary pong was sent.
    pings: SortedMap<u64, Duration>,
    next_ping: Duration,
    /// The last ping with an early pong.
    answered_early: u64,
    renewal: Option<Renewal>,
    /// When the last ping was sent whose ordinary pong has confirmed the lease, and the time of that update.
    group_clock: Option<(Duration, u64)>,
    sessions: Sessions,
    expected: Conduct,
    /// Whether this step has brought claims, whose jobs need a ping.
    has_claims: bool,
}

/// The pieces of one connection.
#[derive(Default)]
struct Transfers {
    /// Whether the connection has version 2.
    is_extended: bool,
    received: Pieces,
    sent: Pieces,
    /// When a transfer has last made progress.
    progress_at: Duration,
    /// The last `Ack` also was progress if further frames were waiting, which the model cannot see.
    acknowledged_at: Duration,
}

#[derive(Clone, Copy)]
struct Terms {
    group: u64,
    tick: Duration,
    lease_ticks: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Moment {
    index: u64,
    time: u64,
    lease: Option<u64>,
    leader: Option<u64>,
    version: u64,
}

/// The last ping whose pong has confirmed the lease.
#[derive(Clone, Copy)]
struct Renewal {
    sent_at: Duration,
    lease_ticks: u32,
    certain_until: Duration,
}

/// What a client does with its connection in one step.
#[derive(Debug, Default, PartialEq)]
struct Conduct {
    greets: bool,
    resumes: bool,
    becomes_ready: bool,
    pings: bool,
    acknowledges: Option<u64>,
    /// The names of the reasons.
    closes: Vec<String>,
}

impl ClientModel {
    /// `session_lifetime` is the number of log entries for which an unused session must last.
    pub(crate) fn new(addresses: usize, session_lifetime: u64) -> Self {
        Self {
            dialing: Dialing::new(addresses),
            sessions: Sessions::new(session_lifetime),
            ..Self::default()
        }
    }

    /// Returns the model of a client that learns further addresses.
    pub(crate) fn with_addresses(addresses: &[String], session_lifetime: u64) -> Self {
        let mut model = Self::new(addresses.len(), session_lifetime);
        model.dialing.texts = addresses.to_vec();
        model
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.dialing.stage == Stage::Open
    }

    /// Returns when the last confirmed ping was sent, and the TTL that it has renewed.
    pub(crate) fn last_renewal(&self) -> Option<(Duration, Duration)> {
        self.renewal.map(|renewal| (renewal.sent_at, self.tick() * renewal.lease_ticks))
    }

    /// Begins a step.
    pub(crate) fn on_inputs(
        &mut self,
        now: Duration,
        inputs: &[ClientInput],
    ) -> Result<(), String> {
        self.now = now;
        for input in inputs {
            self.on_input(input)?;
        }
        Ok(())
    }

    /// Ends a step, which has returned the time `next`.
    pub(crate) fn on_outputs(
        &mut self,
        outputs: &[ClientOutput],
        next: Duration,
    ) -> Result<(), String> {
        let closes = outputs.iter().filter(|output| matches!(output, ClientOutput::Close(_)));
        let gives_up = closes.count() > self.expected.closes.len();
        let deadline =
            if gives_up { self.deadline(self.transfers.progress_at) } else { self.last_deadline() };
        if self.dialing.stage != Stage::Waiting && deadline <= self.now {
            self.close("TimedOut");
        }
        self.expected.pings = self.dialing.stage >= Stage::Resuming && self.next_ping <= self.now;

        let mut found = Conduct::default();
        for output in outputs {
            if let ClientOutput::Connect { connection, address } = output {
                self.on_connect(*connection, *address)?;
            } else if let ClientOutput::Send(frame) = output {
                let whole = if self.transfers.is_extended {
                    self.transfers.sent.unwrap(frame)
                } else {
                    frame.to_vec()
                };
                let messages = Item::decode_all(&whole).filter(|_| !frame.is_empty());
                for message in messages.ok_or("it sends an empty or malformed frame")? {
                    self.on_sent(&message, &mut found)?;
                }
            } else if let ClientOutput::Close(reason) = output {
                found.closes.extend(format!("{reason:?}").split('(').next().map(String::from));
            }
            found.becomes_ready |= *output == ClientOutput::Ready;
        }

        let mut expected = take(&mut self.expected);
        expected.pings |= take(&mut self.has_claims) && found.pings;
        same("the step", found, expected)?;

        let mut due = self.last_deadline();
        if self.dialing.stage >= Stage::Resuming {
            due = due.min(self.next_ping);
        }
        if due <= self.now || due < next {
            return Err(format!(
                "at {:?}, it waits until {next:?} for what is due at {due:?}",
                self.now
            ));
        }
        Ok(())
    }

    /// Checks the reports of the step that has just ended.
    pub(crate) fn check_reports(&mut self, outputs: &[ClientOutput]) -> Result<(), String> {
        self.reports.check_step(outputs)
    }

    /// Checks a view that was taken at the time of the last step.
    pub(crate) fn check_status(&self, view: &Node) -> Result<(), String> {
        let status = view.status();
        let found = Moment {
            index: status.applied.get(),
            time: status.time.get(),
            lease: Some(status.identity.peer.incarnation.get()).filter(|lease| *lease > 0),
            leader: status.leader.map(|leader| leader.get()),
            version: status.version.into(),
        };

        let mut expected = self.moment;
        expected.leader = expected.leader.filter(|_| self.is_ready());
        let ticks = |time: Duration| (time.as_nanos() / self.tick().as_nanos()) as u64;
        if let Some((sent_at, group_time)) = self.group_clock {
            expected.time = expected.time.max(group_time + ticks(self.now - sent_at));
        }
        let certain =
            self.renewal.map_or(0, |renewal| ticks(renewal.certain_until.saturating_sub(self.now)));

        same("its status", found, expected)?;
        same("its readiness", status.ready, self.is_ready())?;
        same("its certainty", view.locks_confirmed_for().get(), certain)?;
        let problem = if self.has_found_other_group {
            Some(ProblemKind::WrongGroup)
        } else {
            let offline_for = self.now - self.offline_since.unwrap_or(self.now);
            let is_cut_off = !self.is_ready() && offline_for >= Duration::from_secs(5);
            (self.reports.is_refused || is_cut_off).then_some(ProblemKind::Waiting)
        };
        same("its problem", status.problem.map(|problem| problem.kind()), problem)
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others do not concern the connection")]
    fn on_input(&mut self, input: &ClientInput) -> Result<(), String> {
        let current = (self.dialing.stage != Stage::Waiting).then_some(self.connection);
        match input {
            ClientInput::Opened(id, token)
                if current == Some(*id) && self.dialing.stage == Stage::Connecting =>
            {
                if token.len() > 12_000 {
                    self.close("TokenTooLong");
                } else {
                    self.enter(Stage::Greeting);
                    self.expected.greets = true;
                }
            }
            ClientInput::Received(id, frame) if current == Some(*id) => self.on_frame(frame)?,
            ClientInput::Closed(id, _) if current == Some(*id) => self.close("Transport"),
            ClientInput::Resumed => self.end_certainty(),
            _ => {}
        }
        Ok(())
    }

    fn on_frame(&mut self, frame: &[u8]) -> Result<(), String> {
        let was_receiving = self.is_receiving();
        let pieces = self.transfers.received.count;
        let Some(messages) = Item::decode_all(&self.transfers.received.unwrap(frame)) else {
            self.close("Malformed");
            return Ok(());
        };

        if self.transfers.received.count > pieces {
            self.require_version_2("Piece")?;
            self.expected.acknowledges = Some(self.transfers.received.count);
        }
        for message in messages {
            match (self.dialing.stage, message.name()) {
                (Stage::Waiting, _) => break,
                (_, "Bye") => self.close(message[field::BYE_REASON].name()),
                (Stage::Greeting, "Welcome") => self.on_welcome(&message[field::WELCOME_TERMS]),
                (Stage::Connecting | Stage::Greeting, _) => self.close("Malformed"),
                (_, "End") => self.on_end(&message[field::END_MOMENT])?,
                (_, "Ack" | "EarlyPong" | "Admitted" | "Addresses") => {
                    self.on_overtaking(&message)?
                }
                _ => self.update.push(message),
            }
        }

        if self.dialing.stage != Stage::Waiting && (was_receiving || self.is_receiving()) {
            self.transfers.progress_at = self.now;
            if !self.transfers.is_extended
                || (self.dialing.stage == Stage::Resuming && !was_receiving)
            {
                self.enter(self.dialing.stage);
            }
        }
        Ok(())
    }

    fn on_overtaking(&mut self, message: &Item) -> Result<(), String> {
        match message.name() {
            "Ack" => {
                let transfers = &mut self.transfers;
                transfers.acknowledged_at = self.now;
                if transfers.sent.is_incomplete()
                    || message[field::ACK_COUNT].number() < transfers.sent.count
                {
                    transfers.progress_at = self.now;
                }
                if self.dialing.stage == Stage::Resuming {
                    self.enter(self.dialing.stage);
                }
            }
            "EarlyPong" => {
                let number = message[field::PONG_NUMBER].number();
                self.answered_early = self.answered_early.max(number);
                self.renew(number, &message[field::PONG_RENEWED]);
            }
            "Admitted" => self.reports.on_admitted(&message[field::ADMITTED_USER]),
            _ => {
                self.dialing.on_advertised(message[field::ADDRESSES].items().iter().map(Item::text))
            }
        }
        self.require_version_2(message.name())
    }

    fn require_version_2(&self, name: &str) -> Result<(), String> {
        if !self.transfers.is_extended {
            return Err(format!("a connection of version 1 has the message {name}"));
        }
        Ok(())
    }

    fn is_receiving(&self) -> bool {
        !self.update.is_empty() || self.transfers.received.is_incomplete()
    }

    fn on_welcome(&mut self, terms: &Item) {
        let group = terms[field::TERMS_GROUP].number();
        if self.terms.is_some_and(|first| first.group != group) {
            return self.close("WrongGroup");
        }
        let version = terms[field::TERMS_VERSION].number();
        if !matches!(version, 1 | 2) {
            return self.close("Incompatible");
        }

        let tick = Duration::from_nanos(terms[field::TERMS_TICK_NANOS].number());
        self.terms = Some(Terms {
            group,
            tick,
            lease_ticks: terms[field::TERMS_LEASE_TIME].number() as u32,
        });
        self.transfers.is_extended = version == 2;
        self.reports.on_response();
        self.enter(Stage::Resuming);
        self.expected.resumes = true;
    }

    fn on_end(&mut self, fields: &Item) -> Result<(), String> {
        let moment = Moment {
            index: fields[field::MOMENT_INDEX].number(),
            time: fields[field::MOMENT_TIME].number(),
            lease: fields[field::MOMENT_LEASE].optional(),
            leader: fields[field::MOMENT_LEADER].optional(),
            version: fields[field::MOMENT_VERSION].number(),
        };
        if moment.index < self.moment.index {
            self.close("Malformed");
            return Ok(());
        }
        if moment.lease != self.moment.lease {
            self.end_certainty();
            if self.moment.lease.is_some() {
                self.reports.on_lease_ended();
            }
        }
        self.moment = moment;

        for message in take(&mut self.update) {
            match message.name() {
                "Reply" => {
                    self.sessions.on_reply(&message, moment.index)?;
                    let reason = &message[field::REPLY_OUTCOME][field::FAILURE_REASON];
                    if self.transfers.is_extended && reason.name() == "Denied" {
                        self.reports.on_denied();
                    }
                }
                "Explanation" | "Detail" => self.require_version_2(message.name())?,
                "Pong" => self
                    .on_pong(message[field::PONG_NUMBER].number(), &message[field::PONG_RENEWED]),
                "Contents" => _ = self.follows.insert(message[field::CONTENTS_FOLLOW].clone()),
                "Unfollowed" => {
                    self.follows.remove(&message[field::UNFOLLOWED_FOLLOW]);
                    self.reports.on_unfollowed();
                }
                "Holdings" => self.has_claims |= message[field::HOLDINGS_HELD].name() == "Claims",
                _ => {}
            }
        }

        if self.dialing.stage == Stage::Resuming {
            self.enter(Stage::Open);
            self.reports.on_ready();
            self.has_found_other_group = false;
            self.expected.becomes_ready = true;
        }
        Ok(())
    }

    fn on_pong(&mut self, number: u64, renewed: &Item) {
        if let Some(sent_at) = self.renew(number, renewed) {
            self.group_clock = Some((sent_at, self.moment.time));
        }
        self.pings.retain(|later, _| *later > number);
    }

    /// Handles a pong of either kind. If it confirms the lease, returns when its ping was sent.
    fn renew(&mut self, number: u64, renewed: &Item) -> Option<Duration> {
        let sent_at = *self.pings.get(&number)?;
        if self.moment.lease? != renewed[field::RENEWED_LEASE].optional()? {
            return None;
        }

        let lease_ticks = renewed[field::RENEWED_TIME].number() as u32;
        let certain_until = sent_at + self.tick() * (lease_ticks * 7 / 13);
        let renewal = self.renewal.get_or_insert(Renewal { sent_at, lease_ticks, certain_until });
        renewal.sent_at = renewal.sent_at.max(sent_at);
        renewal.certain_until = renewal.certain_until.max(certain_until);
        renewal.lease_ticks = lease_ticks;
        Some(sent_at)
    }

    fn on_connect(&mut self, connection: u64, address: usize) -> Result<(), String> {
        if connection <= self.connection {
            return Err(format!("its connection {connection} follows {}", self.connection));
        }

        self.connection = connection;
        self.back_offs.extend(self.dialing.on_connect(self.now, address)?);
        Ok(())
    }

    fn on_sent(&mut self, message: &Item, found: &mut Conduct) -> Result<(), String> {
        match message.name() {
            "Hello" => found.greets = true,
            "Resume" => {
                found.resumes = true;
                let mut follows = message[field::RESUME_FOLLOWS].items().to_vec();
                follows.sort();
                same(
                    "the resumed index",
                    message[field::RESUME_INDEX].number(),
                    self.moment.index,
                )?;
                same("the resumed list", follows, self.follows.iter().cloned().collect())?;
                same(
                    "the resumed lease",
                    message[field::RESUME_LEASE].optional(),
                    self.moment.lease,
                )?;
            }
            "Ping" => {
                found.pings = true;
                self.pings.insert(message[field::PING_NUMBER].number(), self.now);
                self.next_ping = self.now + self.ping_interval();
            }
            "Call" if self.is_ready() => {
                self.sessions.on_call(&message[field::CALL])?;
                self.reports.on_call(&message[field::CALL]);
            }
            "Ack" => found.acknowledges = message[field::ACK_COUNT].optional(),
            "Renew" => self.require_version_2("Renew")?,
            _ => return Err(format!("it sends {message:?} while {:?}", self.dialing.stage)),
        }
        Ok(())
    }

    /// Returns when the client must begin its next attempt, or give up its connection.
    fn last_deadline(&self) -> Duration {
        self.deadline(self.transfers.progress_at.max(self.transfers.acknowledged_at))
    }

    /// A transfer that has made progress at this time excuses a pong for up to 3 s.
    fn deadline(&self, progress_at: Duration) -> Duration {
        let awaits_pongs =
            if self.is_receiving() { self.transfers.is_extended } else { self.is_ready() };
        if !awaits_pongs {
            return self.dialing.deadline();
        }

        let Some((_, sent_at)) = self.pings.range(self.answered_early + 1..).next() else {
            return Duration::MAX;
        };
        let since = self.dialing.since.max(*sent_at);
        progress_at.clamp(since, since + Duration::from_secs(3)) + self.ping_interval()
    }

    fn close(&mut self, reason: &str) {
        if self.is_ready() || self.offline_since.is_none() {
            self.offline_since = Some(self.now);
        }
        // A waiting call shortens the wait, too. The journeys check that.
        let longest_wait = match self.moment.lease {
            Some(_) => 5,
            None if !self.reports.was_ready => 2,
            None if !self.follows.is_empty() => 5,
            None => 30,
        };
        let ttl = self.moment.lease.map_or(Duration::ZERO, |_| self.ttl());
        self.reports.on_closed(self.now, reason, self.is_ready());
        self.dialing.on_closed(self.now, reason, ttl, Duration::from_secs(longest_wait));
        self.has_found_other_group |= reason == "WrongGroup";

        self.transfers = Transfers::default();
        self.expected.acknowledges = None;
        self.update.clear();
        self.forget_pings();
        self.sessions.on_disconnected();
        self.expected.greets = false;
        self.expected.resumes = false;
        self.expected.closes.push(reason.into());
    }

    fn enter(&mut self, stage: Stage) {
        self.dialing.enter(stage, self.now);
    }

    fn end_certainty(&mut self) {
        self.renewal = None;
        self.group_clock = None;
        self.forget_pings();
    }

    fn forget_pings(&mut self) {
        self.pings.clear();
        self.next_ping = Duration::ZERO;
    }

    fn ping_interval(&self) -> Duration {
        self.ttl() / 5
    }

    fn ttl(&self) -> Duration {
        let offered = self.terms.expect("it was welcomed").lease_ticks;
        self.tick() * self.renewal.map_or(offered, |renewal| renewal.lease_ticks.min(offered))
    }

    fn tick(&self) -> Duration {
        self.terms.expect("it was welcomed").tick
    }
}

fn same<T: Debug + PartialEq>(what: &str, found: T, expected: T) -> Result<(), String> {
    if found == expected {
        Ok(())
    } else {
        Err(format!("{what} is {found:?} instead of {expected:?}"))
    }
}
