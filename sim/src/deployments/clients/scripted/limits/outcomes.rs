//! A client makes calls of each class, and its gateway answers them in any order, with any outcome.
//!
//! The test predicts the outcome of each call and its moment. It also checks that each copy is sent when the
//! protocol permits it, and no later.

use std::collections::BTreeMap;
use std::mem::take;
use std::time::Duration;

use hamok::clients::{ClientInput, ClientOutput};
use hamok::embedding::{RequestId, Sequence, SessionId};
use hamok::operating::Index;
use hamok::results::LockRequest;
use hamok::{Call, Collection, Emitter, Lease, Leases, Lock, Map, Ticks, Transaction};

use super::bench::GatewayBench;
use super::mock::{Mock, TICK, TIMEOUT, summary};
use crate::deployments::clients::protocol::{Item, field};
use crate::deployments::scripted::runner::tests;
use crate::setup::Rng;

tests! {
    seeds: 3;
    random_calls,
}

struct Outcomes {
    mock: Mock,
    /// By the ids of their requests. Each call uses the collection `#id`.
    calls: BTreeMap<u64, Pending>,
    last_id: u64,
    /// The replies of this step.
    expected: BTreeMap<u64, String>,
    session: Option<u64>,
    last_sequence: u64,
    is_session_lost: bool,
    /// Whether the test makes calls that need a lease.
    owns: bool,
    paused_until: Duration,
    /// The rounds of temporary failures since a command has last got its result.
    failed_rounds: u32,
    renewed_lease: Lease,
}

#[derive(Debug)]
struct Pending {
    class: Class,
    needs_lease: bool,
    deadline: Duration,
    sequence: Option<u64>,
    is_sent: bool,
    may_have_run: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    Command,
    InSession,
    Publish,
    Read,
    Renewal,
    Follow,
}

fn random_calls(rng: &mut Rng) {
    let mut outcomes = Outcomes {
        mock: Mock::new(2, rng),
        calls: BTreeMap::new(),
        last_id: 0,
        expected: BTreeMap::new(),
        session: None,
        last_sequence: 0,
        is_session_lost: false,
        owns: rng.chance(500_000),
        paused_until: Duration::ZERO,
        failed_rounds: 0,
        renewed_lease: GatewayBench::new()
            .on_member(Leases::<u8>::new("leases").open(0, Ticks::new(100))),
    };
    outcomes.mock.window = *rng.pick(&[2, 3, 100]);
    outcomes.mock.connect();

    for _ in 0..400 {
        match rng.below(30) {
            0..8 if outcomes.calls.len() < 8 => outcomes.request(rng),
            8 => outcomes.cancel(rng),
            9 => outcomes.mock.reset(),
            10..15 => outcomes.mock.wait(Duration::from_millis(rng.magnitude(3, 300))),
            15 => {
                outcomes.mock.lease = None;
                outcomes.mock.serve();
            }
            _ if !outcomes.mock.unanswered.is_empty() => outcomes.answer(rng),
            _ => outcomes.mock.serve(),
        }
        outcomes.check_step();
    }
}

impl Outcomes {
    fn request(&mut self, rng: &mut Rng) {
        self.last_id += 1;
        let name = format!("#{}", self.last_id);
        let map = Map::<u8, u8>::named(name.clone()).expect("it is short");
        let lock = Lock::<u8>::named(name.clone()).expect("it is short");
        let emitter = Emitter::<u8>::named(name.clone()).expect("it is short");
        let leases = Leases::<u8>::named(name.clone()).expect("it is short");
        let timeout = rng.chance(400_000).then(|| rng.magnitude(1, 30));
        let owns = self.owns && rng.chance(500_000);
        let set = if owns { map.clone().owned().set(1, 1) } else { map.set(1, 1) };

        match rng.below(12) {
            0..3 => self.add(Class::Command, owns, timeout, set),
            3 => {
                let mut transaction = Transaction::new();
                transaction.add(map.delete(2));
                transaction.add(set);
                self.add(Class::Command, owns, timeout, transaction.commit());
            }
            4 if owns => self.add(Class::Command, true, timeout, lock.acquire(1)),
            4 => self.add(
                Class::Command,
                false,
                timeout,
                lock.release(LockRequest::at(Index::new(1))),
            ),
            5 => {
                let number = Sequence::new(rng.between(1, 3));
                let call = set.in_session(SessionId::new(Index::new(1)), number, number);
                self.add(Class::InSession, owns, timeout, call);
            }
            6 => self.add(Class::Publish, false, timeout, emitter.publish("event", 1)),
            7 => self.add(Class::Renewal, false, timeout, leases.renew(self.renewed_lease)),
            8 => self.add(Class::Follow, false, timeout, map.follow()),
            9 => self.add(Class::Follow, false, timeout, emitter.subscribe("event", ())),
            _ => self.add(Class::Read, false, timeout, map.read(1)),
        }
    }

    fn add<R>(&mut self, class: Class, needs_lease: bool, timeout: Option<u64>, call: Call<R>) {
        let (mut request, _) = call.into_parts().expect("the call is valid");
        if let Some(ticks) = timeout {
            request = request.with_timeout(Ticks::new(ticks));
        }

        let ticks = request.demand().timeout.map_or(TIMEOUT, Ticks::get);
        let deadline = self.mock.now + TICK * ticks as u32;
        let pending = Pending {
            class,
            needs_lease,
            deadline,
            sequence: None,
            is_sent: false,
            may_have_run: false,
        };
        self.calls.insert(self.last_id, pending);
        self.mock.step(vec![ClientInput::Request(RequestId::new(self.last_id), request)]);
    }

    fn cancel(&mut self, rng: &mut Rng) {
        let id = self.last_id.saturating_sub(rng.between(0, 3));
        self.give_up(id, "Cancelled");

        self.last_id += 1;
        self.expected.insert(self.last_id, "Done".into());
        let (request, _) =
            hamok::embedding::cancel(RequestId::new(id)).into_parts().expect("the call is valid");
        self.mock.step(vec![ClientInput::Request(RequestId::new(self.last_id), request)]);
    }

    fn answer(&mut self, rng: &mut Rng) {
        let position = rng.below(self.mock.unanswered.len());
        let Some(id) = request_of(&self.mock.unanswered[position]) else {
            return self.answer_opening(position, rng);
        };
        let choice = if rng.chance(400_000) { ANSWERS.len() - 1 } else { rng.below(ANSWERS.len()) };
        let [sent, reported] = ANSWERS[choice];

        if let Some(call) = self.calls.get_mut(&id) {
            let is_expired = sent.contains("SessionExpired");
            let is_temporary = choice < TEMPORARY || is_expired;
            if call.class == Class::Command && !is_temporary {
                self.failed_rounds = 0;
            }

            if call.class == Class::Command && is_temporary {
                call.is_sent = false;
                call.may_have_run |= reported == UNKNOWN;
                self.is_session_lost |= is_expired;
                self.back_off();
            } else if call.may_have_run && reported.starts_with("NotExecuted") {
                self.end(id, UNKNOWN);
            } else {
                self.end(id, reported);
            }
        }
        self.mock.reply(position, sent);
    }

    /// The first held command begins a round. The pause doubles in each of the first five.
    fn back_off(&mut self) {
        let held = self.calls.values().filter(|call| call.sequence.is_some() && !call.is_sent);
        self.failed_rounds += u32::from(held.count() == 1);
        self.paused_until = self.mock.now + PAUSE * 2_u32.pow(self.failed_rounds.clamp(1, 5) - 1);
    }

    fn answer_opening(&mut self, position: usize, rng: &mut Rng) {
        self.mock.index += 1;
        let index = self.mock.index;
        if rng.chance(250_000) {
            self.paused_until = self.mock.now + PAUSE;
            let [sent, _] = ANSWERS[rng.below(TEMPORARY + 1)];
            self.mock.reply(position, sent);
        } else if self.mock.unanswered[position][field::CALL_METHOD].name() == "OpenOwnLease" {
            self.mock.lease = Some(index);
            self.mock.reply(position, &format!("[Done {index} [Index {index}]]"));
        } else {
            self.session = Some(index);
            self.last_sequence = 0;
            self.mock.reply(position, &format!("[Done {index} [Session {index}]]"));
        }
    }

    fn check_step(&mut self) {
        let is_closed =
            self.mock.outputs.iter().any(|output| matches!(output, ClientOutput::Close(_)));
        for id in self.ids() {
            let call = self.calls.get_mut(&id).expect("it is pending");
            let is_cut_off = is_closed && take(&mut call.is_sent);
            call.may_have_run |= is_cut_off && call.has_effect();
            if (is_cut_off && call.class == Class::Publish) || call.ends_at() <= self.mock.now {
                self.give_up(id, "TimedOut");
            }
        }
        if self.is_session_lost
            && self.mock.model.is_ready()
            && self.commands().all(|call| !call.is_sent)
        {
            self.leave_session();
        }

        let replies = self.mock.replies().map(|reply| (reply.id().get(), summary(reply)));
        assert_eq!(BTreeMap::from_iter(replies), take(&mut self.expected), "the replies");
        let status = self.mock.client.view(self.mock.now).status();
        let openings = status.load.pending_requests.wrapping_sub(self.calls.len() as u64);
        assert!(openings <= 1, "{:?} with {} calls", status.load, self.calls.len());

        for copy in take(&mut self.mock.sent) {
            self.check_copy(&copy);
        }
        self.check_waiting_calls();
    }

    fn leave_session(&mut self) {
        self.session = None;
        self.is_session_lost = false;
        for id in self.ids() {
            let call = self.calls.get_mut(&id).expect("it is pending");
            if call.sequence.take().is_some() && call.may_have_run {
                self.end(id, "Unknown(SessionExpired)");
            }
        }
    }

    fn check_copy(&mut self, copy: &Item) {
        let Some(id) = request_of(copy) else {
            let is_needed = match copy[field::CALL_METHOD].name() {
                "OpenOwnLease" => self.owns && self.mock.lease.is_none(),
                _ => self.session.is_none(),
            };
            assert!(
                is_needed && !self.is_paused() && copy[field::CALL_TIMEOUT] == Item::Null,
                "it sends {copy:?}"
            );
            return;
        };
        assert!(
            self.has_turn(id) && !self.lacks_opening(id),
            "it sends {copy:?} among {:?}",
            self.calls
        );

        let first = self.first_sequence();
        let call = self.calls.get_mut(&id).expect("it has its turn");
        call.is_sent = true;
        if call.class == Class::Command {
            let sequence = *call.sequence.get_or_insert(self.last_sequence + 1);
            self.last_sequence = self.last_sequence.max(sequence);
            let session = self.session.expect("it lacks no opening");
            assert_eq!(copy[field::CALL_SESSION], &*format!("[{session} {sequence} {first}]"));
        } else {
            let ticks = (call.deadline - self.mock.now).as_nanos() / TICK.as_nanos();
            assert_eq!(
                copy[field::CALL_TIMEOUT].optional(),
                Some(ticks as u64),
                "the timeout of {copy:?}"
            );
        }
    }

    fn check_waiting_calls(&self) {
        let is_opening = self.mock.unanswered.iter().any(|call| request_of(call).is_none());
        assert!(
            !self.is_paused() || self.mock.next <= self.paused_until,
            "it misses the end of a pause"
        );

        for (&id, call) in &self.calls {
            assert!(self.mock.next <= call.ends_at(), "it misses the deadline of {call:?}");

            // Held commands are sent again once the first one is held.
            let is_behind = call.sequence.is_some_and(|sequence| sequence > self.first_sequence());
            let awaits_opening = self.lacks_opening(id) && (is_opening || self.is_paused());
            assert!(
                !self.has_turn(id) || is_behind || awaits_opening,
                "call {id} waits without a cause among {:?}",
                self.calls
            );
        }
    }

    /// Returns whether the order of the calls permits a copy of this one.
    fn has_turn(&self, id: u64) -> bool {
        let call = &self.calls[&id];
        let mut earlier = self.calls.range(..id).map(|(_, call)| call);
        let is_in_order = match call.class {
            Class::Command => {
                let sequence = call.sequence.unwrap_or(self.last_sequence + 1);
                sequence < self.first_sequence() + self.mock.window
                    && !self.is_paused()
                    && !self.is_session_lost
                    && earlier.all(|other| other.class != Class::Command || other.is_sent)
            }
            Class::Renewal => !self.is_paused(),
            Class::InSession | Class::Publish | Class::Read | Class::Follow => {
                earlier.all(|other| {
                    other.class == Class::Renewal
                        || (other.class != Class::Command && other.is_sent)
                })
            }
        };
        is_in_order && !call.is_sent && self.mock.model.is_ready()
    }

    fn lacks_opening(&self, id: u64) -> bool {
        let call = &self.calls[&id];
        (call.class == Class::Command && self.session.is_none())
            || (call.needs_lease && self.mock.lease.is_none())
    }

    fn give_up(&mut self, id: u64, reason: &str) {
        let Some(call) = self.calls.get(&id) else { return };
        let may_run = call.may_have_run || (call.is_sent && call.has_effect());
        self.end(id, &format!("{}({reason})", if may_run { "Unknown" } else { "NotExecuted" }));
    }

    fn end(&mut self, id: u64, outcome: &str) {
        self.calls.remove(&id);
        self.expected.insert(id, outcome.into());
    }

    fn first_sequence(&self) -> u64 {
        self.commands().find_map(|call| call.sequence).unwrap_or(self.last_sequence + 1)
    }

    fn commands(&self) -> impl Iterator<Item = &Pending> {
        self.calls.values().filter(|call| call.class == Class::Command)
    }

    fn ids(&self) -> Vec<u64> {
        self.calls.keys().copied().collect()
    }

    fn is_paused(&self) -> bool {
        self.mock.now < self.paused_until
    }
}

impl Pending {
    fn has_effect(&self) -> bool {
        matches!(self.class, Class::Command | Class::InSession | Class::Publish)
    }

    fn ends_at(&self) -> Duration {
        let awaits_reply = self.is_sent && matches!(self.class, Class::Publish | Class::Follow);
        if awaits_reply { Duration::MAX } else { self.deadline }
    }
}

/// Returns the id in the name of the collection of a call. An opening has none.
fn request_of(item: &Item) -> Option<u64> {
    if let Item::Text(text) = item {
        return text.strip_prefix('#')?.parse().ok();
    }
    item.items().iter().find_map(request_of)
}

const PAUSE: Duration = Duration::from_millis(20);
const UNKNOWN: &str = "Unknown(TimedOut)";

/// The number of temporary failures, with which [`ANSWERS`] begins.
const TEMPORARY: usize = 5;

/// Each outcome in a frame, and in the reply to the program.
const ANSWERS: [[&str; 2]; 10] = [
    ["[NotExecuted [Busy]]", "NotExecuted(Busy)"],
    ["[NotExecuted [NoGroup]]", "NotExecuted(NoGroup)"],
    ["[NotExecuted [NoLeader]]", "NotExecuted(NoLeader)"],
    ["[NotExecuted [TimedOut]]", "NotExecuted(TimedOut)"],
    ["[Unknown [TimedOut]]", UNKNOWN],
    ["[OfLaterRelease]", "Unknown(ResultUnavailable)"],
    ["[Unknown [SessionExpired]]", "Unknown(SessionExpired)"],
    ["[NotExecuted [Denied [NoRight]]]", "NotExecuted(Denied(NoRight))"],
    ["[Refused 1 [NoIndex]]", "Refused"],
    ["[Done 1 [Flag true]]", "Done"],
];
