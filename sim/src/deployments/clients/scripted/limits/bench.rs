//! A gateway on a group of one node. Nothing takes time, so a test can predict every outcome.
//!
//! The gateway only steps after an input, or at the time that it has asked for. It sweeps at whole seconds. The clock
//! of the group only advances if a test lets it tick.

use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use hamok::clients::{
    AtMost, Gateway, GatewayInput, GatewayOutput, GatewaySettings, GatewayStatus, Goodbye, Rights,
    UserLimits,
};
use hamok::codecs::{Bytes, Codec};
use hamok::embedding::{Bootstrap, Incarnation, Input, Output, Reply, Request, RequestId};
use hamok::events::Event;
use hamok::{
    Call, Config, Emitter, EncodeError, Failure, Jobs, Lock, Map, Node, NodeId, Queue, Record,
    RemoteMap, Ticks, ValueError,
};

use super::peer::Peer;
use crate::deployments::clients::costs;
use crate::deployments::clients::protocol::{Item, field, frame};
use crate::world::ExternalStore;

pub(super) const TICK: Duration = Duration::from_millis(50);
pub(super) const SECOND: Duration = Duration::from_secs(1);
pub(super) const MANY: AtMost = AtMost(u64::MAX);

pub(super) const MAP: Map<String, String, Text> = Map::new("map");
pub(super) const QUEUE: Queue<String, Text> = Queue::new("queue");
pub(super) const JOBS: Jobs<String, Text> = Jobs::new("jobs");
pub(super) const LOCK: Lock<String, Text> = Lock::new("lock");

pub(super) const SYNC: &str = "[Read [Nothing]]";
pub(super) const POP: &str = "[Command queue [Queue [Pop 1]]]";
pub(super) const ACQUIRE: &str = "[Command lock [Lock [Acquire 'v' true 1]]]";
pub(super) const BUSY: &str = "[NotExecuted [Busy]]";
pub(super) const TOO_MANY: &str = "[NotExecuted [Denied [TooMany]]]";

pub(super) struct GatewayBench {
    pub(super) now: Duration,
    pub(super) node: Node,
    pub(super) gateway: Gateway,
    /// The position of each is its number.
    pub(super) peers: Vec<Peer>,
    /// The connections whose tokens the gateway has passed on.
    pub(super) checks: Vec<usize>,
    pub(super) events: Vec<Event>,
    /// The requests of the gateway that have not reached the node, since the test withholds them.
    pub(super) withheld: Vec<Input>,
    pub(super) withholds: bool,
    pub(super) steps: Vec<StepLoad>,
    inputs: Vec<Input>,
    reply: Option<Reply>,
    store: ExternalStore,
    due: Duration,
    last_call: u64,
    goodbyes: Vec<Goodbye>,
}

/// The work of the gateway in one step.
pub(super) struct StepLoad {
    pub(super) frames: usize,
    pub(super) waiting_bytes: u64,
    /// The [work](costs::work) of this step and all earlier ones.
    pub(super) work: u64,
}

/// A call that was sent to the gateway.
#[derive(Clone, Copy)]
pub(super) struct Posted {
    peer: usize,
    id: u64,
}

/// Encodes a text as its bytes, and states no shape.
pub(super) enum Text {}

impl GatewayBench {
    pub(super) fn new() -> Self {
        Self::with(|_, _| {})
    }

    pub(super) fn with(configure: impl FnOnce(&mut Config, &mut GatewaySettings)) -> Self {
        let mut config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut settings = GatewaySettings::default();
        settings.lease_time = 3_600 * SECOND;
        configure(&mut config, &mut settings);

        let mut bench = Self {
            // Not zero, where a wrong sum of times can be right.
            now: 100 * SECOND,
            gateway: Gateway::new(settings, &config, TICK),
            node: Node::new(config).expect("the configuration is valid"),
            peers: Vec::new(),
            checks: Vec::new(),
            events: Vec::new(),
            withheld: Vec::new(),
            withholds: false,
            steps: Vec::new(),
            inputs: Vec::new(),
            reply: None,
            store: ExternalStore::default(),
            due: Duration::ZERO,
            last_call: 0,
            goodbyes: Vec::new(),
        };
        bench.node.keep_history(HISTORY_BYTES);
        for _ in 0..25 {
            bench.tick();
        }
        bench
    }

    pub(super) fn tick(&mut self) {
        self.inputs.push(Input::Tick(Ticks::new(1)));
        self.settle();
    }

    /// Passes an input to the gateway, without a step.
    pub(super) fn accept(&mut self, input: GatewayInput) {
        if let GatewayInput::Received(number, frame) = &input {
            self.peers[*number as usize].on_sent(frame);
        }
        self.gateway.accept(self.now, input);
        self.due = self.now;
    }

    pub(super) fn open(&mut self) -> usize {
        let peer = self.peers.len();
        self.peers.push(Peer { is_open: true, ..Peer::default() });
        self.accept(GatewayInput::Opened(peer as u64));
        peer
    }

    /// Opens a connection, and presents a token.
    pub(super) fn greet(&mut self) -> usize {
        let peer = self.open();
        self.send(peer, "[Hello [1] token]");
        peer
    }

    pub(super) fn authorize(&mut self, peer: usize, rights: Option<Rights>) {
        let position = self.checks.iter().position(|checked| *checked == peer);
        self.checks.remove(position.expect("the gateway has passed on the token"));
        self.accept(GatewayInput::Authenticated(peer as u64, rights));
        self.settle();
    }

    pub(super) fn admit(&mut self, rights: &Rights) -> usize {
        let peer = self.greet();
        self.authorize(peer, Some(rights.clone()));
        peer
    }

    /// Connects a client whose `Resume` has these fields.
    #[track_caller]
    pub(super) fn resume(&mut self, rights: &Rights, fields: &str) -> usize {
        let peer = self.admit(rights);
        self.send(peer, &format!("[Resume {fields}]"));
        self.expect_open(peer);
        assert_eq!(self.peers[peer].take("End").len(), 1, "the first update comes at once");
        peer
    }

    #[track_caller]
    pub(super) fn connect(&mut self, rights: &Rights) -> usize {
        self.resume(rights, "0 [] null")
    }

    #[track_caller]
    pub(super) fn connect_with_session(&mut self, rights: &Rights) -> usize {
        let peer = self.connect(rights);
        self.peers[peer].session =
            self.answer(peer, "[OpenOwnSession]")[field::ANSWER_VALUE].number();
        peer
    }

    pub(super) fn close(&mut self, peer: usize) {
        self.peers[peer].is_open = false;
        self.accept(GatewayInput::Closed(peer as u64));
    }

    /// Confirms the frame that is under way.
    pub(super) fn confirm(&mut self, peer: usize) {
        if take(&mut self.peers[peer].is_writing) {
            self.accept(GatewayInput::Sent(peer as u64));
        }
    }

    /// Lets a connection stop reading while a frame is under way.
    pub(super) fn stall(&mut self, peer: usize) {
        self.peers[peer].is_stalled = true;
        self.send(peer, "[Ping 1]");
    }

    pub(super) fn send(&mut self, peer: usize, messages: &str) {
        self.accept(GatewayInput::Received(peer as u64, frame(messages)));
        self.settle();
    }

    /// Sends a message whose further element gives its frame this size.
    pub(super) fn send_padded(&mut self, peer: usize, elements: &str, bytes: u64) {
        let rest = frame(&format!("[{elements} 'x*100']")).len() as u64 - 100;
        self.send(peer, &format!("[{elements} 'x*{}']", bytes - rest));
    }

    /// Sends a call without a step. A command gets the next number in the session of its connection.
    pub(super) fn post(&mut self, peer: usize, method: &str) -> Posted {
        let commands = ["[Command", "[Transaction", "[Process", "[OpenSession", "[Close"];
        if !commands.iter().any(|name| method.starts_with(name)) {
            return self.post_fields(peer, &format!("null null [] {method}"));
        }

        let Peer { session, last_sequence, unanswered, .. } = &mut self.peers[peer];
        *last_sequence += 1;
        unanswered.insert(self.last_call + 1, *last_sequence);
        let first = unanswered.values().next().expect("one was just added");
        let fields = format!("[{session} {last_sequence} {first}] null [] {method}");
        self.post_fields(peer, &fields)
    }

    pub(super) fn post_many(&mut self, peer: usize, method: &str, count: u64) -> Vec<Posted> {
        (0..count).map(|_| self.post(peer, method)).collect()
    }

    /// Sends a call with these fields after its id, without a step.
    pub(super) fn post_fields(&mut self, peer: usize, fields: &str) -> Posted {
        self.last_call += 1;
        let id = self.last_call;
        self.accept(GatewayInput::Received(peer as u64, frame(&format!("[Call [{id} {fields}]]"))));
        Posted { peer, id }
    }

    /// Returns [`Item::Null`] for a call that is pending.
    pub(super) fn outcome(&mut self, call: Posted) -> Item {
        self.settle();
        self.peers[call.peer].outcomes.get(&call.id).cloned().unwrap_or_default()
    }

    pub(super) fn count_done(&mut self, calls: &[Posted]) -> u64 {
        calls.iter().filter(|call| self.outcome(**call).name() == "Done").count() as u64
    }

    pub(super) fn call(&mut self, peer: usize, method: &str) -> Item {
        let call = self.post(peer, method);
        self.outcome(call)
    }

    pub(super) fn call_fields(&mut self, peer: usize, fields: &str) -> Item {
        let call = self.post_fields(peer, fields);
        self.outcome(call)
    }

    /// Makes a call that must succeed.
    #[track_caller]
    pub(super) fn answer(&mut self, peer: usize, method: &str) -> Item {
        let outcome = self.call(peer, method);
        assert_eq!(outcome.name(), "Done", "{method} ends with {outcome:?}");
        outcome[field::DONE_ANSWER].clone()
    }

    /// Makes a call that must exceed this limit. Returns the size that the gateway reports.
    #[track_caller]
    pub(super) fn excess(&mut self, peer: usize, method: &str, limit: u64) -> u64 {
        let outcome = self.call(peer, method);
        let reason = &outcome[field::FAILURE_REASON];
        assert!(
            reason.name() == "TooLarge" && reason[field::TOO_LARGE_LIMIT].number() == limit,
            "{method} ends with {outcome:?} at a limit of {limit}"
        );
        reason[field::TOO_LARGE_BYTES].number()
    }

    pub(super) fn try_on_member<R>(&mut self, call: Call<R>) -> Result<R, Failure> {
        let (request, ticket) = call.into_parts().expect("the call is valid");
        self.inputs.push(Input::Request(RequestId::new(1), request));
        self.settle();
        ticket.redeem(self.reply.take().expect("the only voter replies at once"))
    }

    #[track_caller]
    pub(super) fn on_member<R>(&mut self, call: Call<R>) -> R {
        self.try_on_member(call).expect("the call of the member succeeds")
    }

    /// Passes requests of the member to the node in its next step, before those of the gateway.
    pub(super) fn post_on_member(&mut self, requests: Vec<Request>) {
        for (id, request) in (1..).zip(requests) {
            self.inputs.push(Input::Request(RequestId::new(id), request));
        }
    }

    /// Lets the member write a value of this size.
    pub(super) fn store(&mut self, key: &str, bytes: u64) {
        self.on_member(MAP.set(key.to_owned(), value(bytes)));
    }

    /// Lets the member write an entry that counts this much as a result, or in contents: its key, its value, their
    /// encoded lengths, and 32 bytes.
    pub(super) fn store_counting(&mut self, key: &str, bytes: u64) {
        assert!(matches!(bytes, 200..16_000 | 17_000..), "the size of the length is ambiguous");
        let lengths = if bytes < 16_000 { 3 } else { 4 };
        self.store(key, bytes - key.len() as u64 - lengths - 32);
    }

    pub(super) fn applied(&self) -> u64 {
        self.node.status().applied.get()
    }

    pub(super) fn count_withheld(&mut self) -> u64 {
        self.settle();
        self.withheld.len() as u64
    }

    /// Passes the withheld requests to the node, and later ones at once.
    pub(super) fn release(&mut self) {
        self.withholds = false;
        self.due = self.now;
        self.settle();
    }

    /// Passes a call of the member to the node, and the withheld requests in the same step.
    pub(super) fn release_behind<R>(&mut self, call: Call<R>) {
        let (request, _) = call.into_parts().expect("the call is valid");
        self.inputs.push(Input::Request(RequestId::new(1), request));
        self.inputs.append(&mut self.withheld);
        self.settle();
    }

    #[track_caller]
    pub(super) fn expect_open(&mut self, peer: usize) {
        self.settle();
        assert_eq!(self.peers[peer].goodbye, None, "a connection ends without a cause");
    }

    #[track_caller]
    pub(super) fn expect_goodbye(&mut self, peer: usize, reason: Goodbye) {
        self.settle();
        assert_eq!(self.peers[peer].goodbye.take(), Some(reason), "the end of a connection");
    }

    pub(super) fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        self.settle();
        while self.due <= end {
            self.now = self.due;
            self.settle();
        }
        self.now = end;
    }

    /// Makes steps until the next one needs time.
    pub(super) fn settle(&mut self) {
        for _ in 0..2_000 {
            if self.due > self.now && self.inputs.is_empty() {
                return;
            }
            self.step();
        }
        panic!("the gateway makes steps without end");
    }

    /// Checks the status, and that the gateway comes to rest without its clients.
    #[track_caller]
    pub(super) fn finish(mut self) {
        self.release();
        for peer in 0..self.peers.len() {
            self.expect_open(peer);
        }
        self.check_status();

        let mut outputs = Vec::new();
        self.gateway.close_all(&mut outputs);
        self.carry_out(outputs);
        assert!(self.peers.iter().all(|peer| !peer.is_open), "a connection outlasts its gateway");

        self.pass(120 * SECOND);
        let GatewayStatus { clients, leases, follows, waiting_bytes, .. } = self.gateway.status();
        assert_eq!([clients, leases, follows, waiting_bytes], [0; 4], "the load at rest");
        assert_eq!(self.due, Duration::MAX, "a gateway at rest needs no step");
    }

    #[track_caller]
    fn check_status(&self) {
        let status = self.gateway.status();
        let open = self.peers.iter().filter(|peer| peer.is_open);
        assert_eq!(status.clients, open.clone().count() as u64, "clients");
        assert_eq!(
            status.follows,
            open.map(|peer| peer.follows.len() as u64).sum::<u64>(),
            "follows"
        );

        let closed = |is_counted: fn(&Goodbye) -> bool| {
            self.goodbyes.iter().filter(|reason| is_counted(reason)).count() as u64
        };
        assert_eq!(status.too_slow, closed(|reason| *reason == Goodbye::TooSlow));
        assert_eq!(status.unauthorized, closed(|reason| *reason == Goodbye::Unauthorized));

        // An outcome does not show whether a size has exceeded the limit of a user, or another limit.
        let outcomes = self.peers.iter().flat_map(|peer| peer.outcomes.values());
        let failed = |name| {
            outcomes.clone().filter(|outcome| outcome[field::FAILURE_REASON].name() == name).count()
                as u64
        };
        let least = failed("Denied") + closed(|reason| matches!(reason, Goodbye::Denied(_)));
        let most = least + failed("TooLarge") + failed("TooManyItems");
        assert!((least..=most).contains(&status.denied), "{status:?} after {least} denials");
    }

    fn step(&mut self) {
        self.gateway.requests(&mut self.node, &mut |request| self.withheld.push(request));
        if !self.withholds {
            self.inputs.append(&mut self.withheld);
        }

        let mut of_node = Vec::new();
        self.node.step_all(take(&mut self.inputs), &mut of_node);
        for output in of_node {
            match self.gateway.observe(output) {
                Some(Output::Persist(write)) => self.inputs.push(Input::Persisted(write.id())),
                Some(Output::Remote(call)) => {
                    self.inputs.push(Input::Remote(call.id(), self.store.execute(&call, false)))
                }
                Some(Output::Reply(reply)) => self.reply = Some(reply),
                Some(Output::Event(event)) => self.events.push(event),
                Some(Output::Send(_)) | None => {}
            }
        }
        if self.node.idle_ticks() == Ticks::ZERO {
            self.inputs.push(Input::Tick(Ticks::ZERO));
        }

        let mut outputs = Vec::new();
        self.due = self.gateway.flush(self.now, &mut self.node, &mut outputs);
        let waiting_bytes = self.gateway.status().waiting_bytes;
        let work = costs::work(self.gateway.status());
        self.steps.push(StepLoad { frames: outputs.len(), waiting_bytes, work });
        self.carry_out(outputs);
    }

    fn carry_out(&mut self, outputs: Vec<GatewayOutput>) {
        for output in outputs {
            if let GatewayOutput::Send(number, frame) = output {
                let peer = number as usize;
                self.peers[peer].receive(frame);
                if !self.peers[peer].is_stalled {
                    self.confirm(peer);
                }
            } else if let GatewayOutput::Close(number, reason) = output {
                let peer = &mut self.peers[number as usize];
                assert_eq!(peer.take("Bye").len(), 1, "a client gets the reason");
                peer.is_open = false;
                peer.goodbye = Some(reason.clone());
                self.goodbyes.push(reason);
            } else if let GatewayOutput::Authenticate(number, token) = output {
                assert_eq!(token, "token");
                self.checks.push(number as usize);
            }
        }
    }
}

impl Codec<String> for Text {
    fn encode(value: &String) -> Result<Vec<u8>, EncodeError> {
        Ok(value.clone().into_bytes())
    }

    fn decode(bytes: &[u8]) -> Result<String, ValueError> {
        Ok(str::from_utf8(bytes).unwrap_or_default().into())
    }
}

pub(super) fn trusted() -> Rights {
    Rights::trusted("program")
}

/// Returns the rights of a user who may use all collections of the bench, by default at any rate.
pub(super) fn limited(user: &str, configure: impl FnOnce(&mut UserLimits)) -> Rights {
    Rights::user(user)
        .write(&MAP, MANY)
        .read(&QUEUE)
        .push(&QUEUE, MANY)
        .pop(&QUEUE)
        .read(&JOBS)
        .work(&JOBS, MANY)
        .lock(&LOCK, MANY)
        .read(&Record::<()>::new("record"))
        .read(&RemoteMap::<u8, u8>::new("remote"))
        .publish(&Emitter::<String, String, Text>::new("emitter"))
        .configure(|limits| limits.rate = 1_000_000)
        .configure(configure)
}

/// Restricts the latest right to a prefix.
pub(super) fn within(rights: Rights, prefix: &str) -> Rights {
    rights.with_types(Bytes::from(prefix.as_bytes()), Arc::new(|_| true), Arc::new(|_| true))
}

pub(super) fn value(bytes: u64) -> String {
    "x".repeat(bytes as usize)
}

pub(super) fn read(key: &str) -> String {
    format!("[Read [Map map [Get ['{key}']]]]")
}

pub(super) fn remove(key: &str) -> String {
    format!("[Command map [Map [Remove ['{key}']]]]")
}

pub(super) fn follow(prefix: &str) -> String {
    format!("[Follow [map '{prefix}'] [Map] true]")
}

const HISTORY_BYTES: u64 = 500_000;
