//! The calls that the simulator makes on one node, beside those of the user's application.

use std::time::Duration;

use hamok::embedding::{Outcome, Reply, Request, RequestId};
use hamok::internal::SortedMap;
use hamok::operating::{Role, Status};
use hamok::{Config, Failure, Map, Node};

use super::expiry::{Expiry, Progress};
use super::ledger::{Acknowledged, Ledger, Subject};
use super::turns::Turns;
use crate::deployments::calls::OpenCall;
use crate::deployments::checks::DURABLE;
use crate::history::CallId;
use crate::observation::Violation;
use crate::setup::{Rng, request_of};

const KEYS: Map<u64, ()> = Map::new("simulator.acknowledged");
const VALUES: Map<u64, String> = Map::new("simulator.values");

pub(crate) struct Probe {
    pub(super) turns: Turns,
    /// When the last successful write of a key, and that of a value, have begun.
    pub(crate) key_begun: Option<Duration>,
    pub(crate) value_begun: Option<Duration>,
    machine: u64,
    config: Config,
    tick: Duration,
    open: SortedMap<RequestId, Call>,
    /// When the next call of each kind may begin. It is `Duration::MAX` while one is open.
    due: [Duration; Kind::ALL.len()],
    /// The number of acknowledged keys that this node was checked for.
    verified: usize,
    expiry: Option<Expiry>,
    rng: Rng,
}

#[derive(Clone, Copy)]
enum Kind {
    /// Any call on a map, a queue or a record. Their history must be linearizable.
    Recorded,
    Key,
    Value,
    Lock,
    Expiry,
}

enum Call {
    Recorded(Box<OpenCall>),
    /// `earlier` is the number of keys that were acknowledged before it began.
    Key {
        key: u64,
        earlier: usize,
        begun: Duration,
    },
    Value {
        begun: Duration,
    },
    Lock,
    Expiry,
}

impl Probe {
    pub(super) fn new(machine: u64, config: Config, tick: Duration, rng: Rng) -> Self {
        Self {
            turns: Turns::default(),
            key_begun: None,
            value_begun: None,
            machine,
            config,
            tick,
            open: SortedMap::new(),
            due: [Duration::ZERO; Kind::ALL.len()],
            verified: 0,
            expiry: None,
            rng,
        }
    }

    pub(crate) fn owns(&self, id: RequestId) -> bool {
        self.open.contains_key(&id)
    }

    /// Returns the requests that are due.
    pub(super) fn requests(
        &mut self,
        node: &Node,
        status: &Status,
        now: Duration,
        ledger: &mut Ledger,
    ) -> Vec<(RequestId, Request)> {
        let mut requests = Vec::new();
        for kind in Kind::ALL {
            if now < self.due[kind as usize] {
                continue;
            }

            self.wait(kind, now);
            if let Some((call, request)) = self.begin(kind, node, status, now, ledger) {
                let id = RequestId::new(FIRST_ID + ledger.number());
                self.due[kind as usize] = Duration::MAX;
                self.open.insert(id, call);
                requests.push((id, request));
            }
        }
        requests
    }

    pub(super) fn on_result(
        &mut self,
        id: RequestId,
        result: Result<Reply, Failure>,
        node: &Node,
        now: Duration,
        ledger: &mut Ledger,
    ) -> Result<(), Violation> {
        let Some(call) = self.open.remove(&id) else { return Ok(()) };
        let outcome = result.as_ref().map(Reply::outcome);
        let is_done = matches!(outcome, Ok(Outcome::Done { .. }));
        self.wait(call.kind(), now);

        match call {
            Call::Recorded(call) => ledger.calls.end(*call, result),
            Call::Key { key, earlier, begun } if is_done => {
                ledger.acknowledged.push(Acknowledged { key, machine: self.machine, at: now });
                self.key_begun = Some(begun);
                return self.verify(node, &ledger.acknowledged[..earlier]);
            }
            // A small limit of the state refuses the value, but only after it has crossed the network.
            Call::Value { begun } if is_done || matches!(outcome, Ok(Outcome::Refused { .. })) => {
                self.value_begun = Some(begun);
            }
            Call::Expiry => match &mut self.expiry {
                Some(expiry) if is_done => expiry.written = Some(now),
                Some(_) | None => self.expiry = None,
            },
            Call::Key { .. } | Call::Value { .. } | Call::Lock => {}
        }
        Ok(())
    }

    pub(super) fn after_step(
        &mut self,
        node: &Node,
        status: &Status,
        now: Duration,
        ledger: &mut Ledger,
    ) -> Result<(), Violation> {
        self.turns.after_step(node, self.machine, now, ledger, &mut self.rng);

        // The faults may begin again when the run no longer waits for the entry.
        let Some(expiry) = self.expiry.as_ref().filter(|_| ledger.load.wants_expiry) else {
            return Ok(());
        };
        match expiry.check(node, status, now)? {
            Progress::Waiting => return Ok(()),
            Progress::OnTime => {
                ledger.load.wants_expiry = false;
                ledger.count(Subject::Expiry);
            }
            Progress::Disturbed => {}
        }
        self.expiry = None;
        Ok(())
    }

    fn begin(
        &mut self,
        kind: Kind,
        node: &Node,
        status: &Status,
        now: Duration,
        ledger: &mut Ledger,
    ) -> Option<(Call, Request)> {
        let group = ledger.group?;
        match kind {
            Kind::Recorded => {
                let id = CallId { client: self.machine, number: ledger.number() };
                let call = ledger.calls.begin(group, id, &mut self.rng);
                let request = call.request();
                Some((Call::Recorded(Box::new(call)), request))
            }
            Kind::Key => {
                let key = ledger.number();
                let call = Call::Key { key, earlier: ledger.acknowledged.len(), begun: now };
                Some((call, request_of(KEYS.set(key, ()))))
            }
            Kind::Value => {
                let drawn = self.rng.between(ledger.load.smallest_value, ledger.load.largest_value);
                let value = "x".repeat(drawn.min(self.config.max_entry_bytes / 2) as usize);
                let key = self.rng.between(1, VALUE_KEYS);
                Some((Call::Value { begun: now }, request_of(VALUES.set(key, value))))
            }
            Kind::Lock => Some((Call::Lock, self.turns.call(node, now)?)),
            Kind::Expiry => {
                if !ledger.load.wants_expiry || self.expiry.is_some() || status.role != Role::Leader
                {
                    return None;
                }
                let (expiry, request) =
                    Expiry::begin(ledger.number(), &self.config, self.tick, status.term, now);
                self.expiry = Some(expiry);
                Some((Call::Expiry, request))
            }
        }
    }

    fn wait(&mut self, kind: Kind, now: Duration) {
        let longest = if matches!(kind, Kind::Value) { 2_000 } else { 1_000 };
        self.due[kind as usize] = now + Duration::from_millis(self.rng.between(10, longest));
    }

    /// The node has applied a write that began after these were acknowledged.
    fn verify(&mut self, node: &Node, earlier: &[Acknowledged]) -> Result<(), Violation> {
        for Acknowledged { key, machine, at } in earlier.iter().skip(self.verified) {
            if node.map(&KEYS).contains_key(key) != Ok(true) {
                let text = format!(
                    "a write is lost that machine {machine} has acknowledged at {:.3} s; check that each write is \
                     synced before it is confirmed",
                    at.as_secs_f64()
                );
                return Err(DURABLE.violated(None, text));
            }
        }
        self.verified = self.verified.max(earlier.len());
        Ok(())
    }
}

impl Kind {
    const ALL: [Self; 5] = [Self::Recorded, Self::Key, Self::Value, Self::Lock, Self::Expiry];
}

impl Call {
    const fn kind(&self) -> Kind {
        match self {
            Self::Recorded(_) => Kind::Recorded,
            Self::Key { .. } => Kind::Key,
            Self::Value { .. } => Kind::Value,
            Self::Lock => Kind::Lock,
            Self::Expiry => Kind::Expiry,
        }
    }
}

/// An application counts its requests from 0, and a gateway from 2⁶³.
const FIRST_ID: u64 = 0x5151 << 48;
const VALUE_KEYS: u64 = 8;
