//! Predicts when a client connects, pings and disconnects, and what its status reports.
//!
//! The model has the inputs and the clock of its client. So it is exact during faults, too.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::mem::take;
use std::time::Duration;

use hamok::clients::{ClientInput, ClientOutput};
use hamok::{Node, ProblemKind};

use super::field;
use super::item::Item;
use super::sessions::Sessions;

#[derive(Default)]
pub(crate) struct ClientModel {
    follows: BTreeSet<Item>,
    /// Each back-off so far, as a fraction of its limit.
    pub(crate) back_offs: Vec<f64>,
    now: Duration,
    stage: Stage,
    /// When the stage began, or a part of a long update arrived.
    since: Duration,
    connection: u64,
    addresses: usize,
    address: Option<usize>,
    /// Whether the last connection has got its first update.
    was_open: bool,
    /// The longest wait before the next attempt.
    back_off: Duration,
    failures: usize,
    late_updates: u32,
    has_found_other_group: bool,
    terms: Option<Terms>,
    moment: Moment,
    update: Vec<Item>,
    /// When each unanswered ping was sent.
    pings: BTreeMap<u64, Duration>,
    next_ping: Duration,
    renewal: Option<Renewal>,
    sessions: Sessions,
    expected: Conduct,
    /// Whether this step has brought claims, whose jobs need a ping.
    has_claims: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    #[default]
    Waiting,
    Connecting,
    Greeting,
    Resuming,
    Open,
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
    group_time: u64,
}

/// What a client does with its connection in one step.
#[derive(Debug, Default, PartialEq)]
struct Conduct {
    greets: bool,
    resumes: bool,
    becomes_ready: bool,
    pings: bool,
    /// The names of the reasons.
    closes: Vec<String>,
}

impl ClientModel {
    /// `session_lifetime` is the number of log entries for which an unused session must last.
    pub(crate) fn new(addresses: usize, session_lifetime: u64) -> Self {
        Self { addresses, sessions: Sessions::new(session_lifetime), ..Self::default() }
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.stage == Stage::Open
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

        if self.stage != Stage::Waiting && self.deadline() <= now {
            self.close("TimedOut");
        }
        self.expected.pings = self.stage >= Stage::Resuming && self.next_ping <= now;
        Ok(())
    }

    /// Ends a step, which has returned the time `next`.
    pub(crate) fn on_outputs(
        &mut self,
        outputs: &[ClientOutput],
        next: Duration,
    ) -> Result<(), String> {
        let mut found = Conduct::default();
        for output in outputs {
            if let ClientOutput::Connect { connection, address } = output {
                self.on_connect(*connection, *address)?;
            } else if let ClientOutput::Send(frame) = output {
                let messages = Item::decode_all(frame).filter(|messages| !messages.is_empty());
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

        let mut due = self.deadline();
        if self.stage >= Stage::Resuming {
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
        let mut certain = 0;
        if let Some(Renewal { sent_at, lease_ticks, group_time }) = self.renewal {
            let ticks = |time: Duration| (time.as_nanos() / self.tick().as_nanos()) as u64;
            let passed = self.now - sent_at;
            expected.time = expected.time.max(group_time + ticks(passed));
            certain = ticks((self.tick() * (lease_ticks * 7 / 13)).saturating_sub(passed));
        }

        same("its status", found, expected)?;
        same("its readiness", status.ready, self.is_ready())?;
        same("its certainty", view.locks_confirmed_for().get(), certain)?;
        let problem = self.has_found_other_group.then_some(ProblemKind::WrongGroup);
        same("its problem", status.problem.map(|problem| problem.kind()), problem)
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others do not concern the connection")]
    fn on_input(&mut self, input: &ClientInput) -> Result<(), String> {
        let current = (self.stage != Stage::Waiting).then_some(self.connection);
        match input {
            ClientInput::Opened(id, _)
                if current == Some(*id) && self.stage == Stage::Connecting =>
            {
                self.enter(Stage::Greeting);
                self.expected.greets = true;
            }
            ClientInput::Received(id, frame) if current == Some(*id) => self.on_frame(frame)?,
            ClientInput::Closed(id, _) if current == Some(*id) => self.close("Transport"),
            ClientInput::Resumed => self.end_certainty(),
            _ => {}
        }
        Ok(())
    }

    fn on_frame(&mut self, frame: &[u8]) -> Result<(), String> {
        let Some(messages) = Item::decode_all(frame) else {
            self.close("Malformed");
            return Ok(());
        };

        let continues_update = !self.update.is_empty();
        for message in messages {
            match (self.stage, message.name()) {
                (Stage::Waiting, _) => break,
                (_, "Bye") => self.close(message[field::BYE_REASON].name()),
                (Stage::Greeting, "Welcome") => self.on_welcome(&message[field::WELCOME_TERMS]),
                (Stage::Connecting | Stage::Greeting, _) => self.close("Malformed"),
                (_, "End") => self.on_end(&message[field::END_MOMENT])?,
                _ => self.update.push(message),
            }
        }

        if continues_update || !self.update.is_empty() {
            self.since = self.now;
        }
        Ok(())
    }

    fn on_welcome(&mut self, terms: &Item) {
        let group = terms[field::TERMS_GROUP].number();
        if self.terms.is_some_and(|first| first.group != group) {
            return self.close("WrongGroup");
        }
        if terms[field::TERMS_VERSION].number() != 1 {
            return self.close("Incompatible");
        }

        let tick = Duration::from_nanos(terms[field::TERMS_TICK_NANOS].number());
        self.terms = Some(Terms {
            group,
            tick,
            lease_ticks: terms[field::TERMS_LEASE_TIME].number() as u32,
        });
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
        }
        self.moment = moment;

        for message in take(&mut self.update) {
            match message.name() {
                "Reply" => self.sessions.on_reply(&message, moment.index)?,
                "Pong" => self
                    .on_pong(message[field::PONG_NUMBER].number(), &message[field::PONG_RENEWED]),
                "Contents" => _ = self.follows.insert(message[field::CONTENTS_FOLLOW].clone()),
                "Unfollowed" => _ = self.follows.remove(&message[field::UNFOLLOWED_FOLLOW]),
                "Holdings" => self.has_claims |= message[field::HOLDINGS_HELD].name() == "Claims",
                _ => {}
            }
        }

        if self.stage == Stage::Resuming {
            self.enter(Stage::Open);
            self.failures = 0;
            self.late_updates = 0;
            self.has_found_other_group = false;
            self.expected.becomes_ready = true;
        }
        Ok(())
    }

    fn on_pong(&mut self, number: u64, renewed: &Item) {
        if let Some(&sent_at) = self.pings.get(&number)
            && self.moment.lease.is_some()
            && self.moment.lease == renewed[field::RENEWED_LEASE].optional()
        {
            let lease_ticks = renewed[field::RENEWED_TIME].number() as u32;
            self.renewal = Some(Renewal { sent_at, lease_ticks, group_time: self.moment.time });
        }
        self.pings.retain(|later, _| *later > number);
    }

    fn on_connect(&mut self, connection: u64, address: usize) -> Result<(), String> {
        let is_in_turn = match self.address {
            Some(last) if self.was_open && self.addresses > 1 => address != last,
            Some(last) => address == (last + 1) % self.addresses,
            None => true,
        };
        let is_new = self.stage == Stage::Waiting && connection > self.connection;
        if !is_new || !is_in_turn || address >= self.addresses {
            return Err(format!(
                "its connection {connection} goes to address {address}, after {:?}",
                self.address
            ));
        }

        if self.address.replace(address).is_some() {
            self.back_offs.push((self.now - self.since).div_duration_f64(self.back_off));
        }
        self.connection = connection;
        self.enter(Stage::Connecting);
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
            "Call" if self.is_ready() => self.sessions.on_call(&message[field::CALL])?,
            _ => return Err(format!("it sends {message:?} while {:?}", self.stage)),
        }
        Ok(())
    }

    /// Returns when the client must begin its next attempt, or give up its connection.
    fn deadline(&self) -> Duration {
        let patience = Duration::from_secs(2) * (1 + self.rounds()).min(4);
        match self.stage {
            Stage::Waiting => self.since + self.back_off,
            Stage::Resuming => {
                self.since + patience.max(Duration::from_secs(2 << self.late_updates.min(3)))
            }
            Stage::Open if self.update.is_empty() => match self.pings.values().next() {
                Some(sent_at) => self.since.max(*sent_at) + self.ping_interval(),
                None => Duration::MAX,
            },
            Stage::Connecting | Stage::Greeting | Stage::Open => self.since + patience,
        }
    }

    fn close(&mut self, reason: &str) {
        let longest = Duration::from_secs(if self.moment.lease.is_some() { 1 } else { 30 });
        self.back_off = Duration::from_millis(250 << self.rounds().min(10)).min(longest);
        self.failures += 1;
        self.late_updates += u32::from(self.stage == Stage::Resuming && reason == "TimedOut");
        self.has_found_other_group |= reason == "WrongGroup";
        self.was_open = self.is_ready();

        self.enter(Stage::Waiting);
        self.update.clear();
        self.forget_pings();
        self.sessions.on_disconnected();
        self.expected.greets = false;
        self.expected.resumes = false;
        self.expected.closes.push(reason.into());
    }

    fn enter(&mut self, stage: Stage) {
        self.stage = stage;
        self.since = self.now;
    }

    fn end_certainty(&mut self) {
        self.renewal = None;
        self.forget_pings();
    }

    fn forget_pings(&mut self) {
        self.pings.clear();
        self.next_ping = Duration::ZERO;
    }

    /// Returns how often all addresses have failed.
    fn rounds(&self) -> u32 {
        (self.failures / self.addresses) as u32
    }

    fn ping_interval(&self) -> Duration {
        let offered = self.terms.expect("it was welcomed").lease_ticks;
        self.tick() * self.renewal.map_or(offered, |renewal| renewal.lease_ticks.min(offered)) / 5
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
