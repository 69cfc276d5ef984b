//! A real client, whose gateways a test plays. The [`ClientModel`] checks each step.

use std::time::Duration;

use hamok::clients::{Client, ClientInput, ClientOutput};
use hamok::embedding::{Reply, RequestId};
use hamok::{Call, Config};

use super::bench::SECOND;
use crate::deployments::clients::protocol::{ClientModel, Item, field, frame};
use crate::setup::Rng;

pub(super) struct Mock {
    pub(super) client: Client,
    pub(super) model: ClientModel,
    pub(super) now: Duration,
    /// The time that the last step has returned.
    pub(super) next: Duration,
    pub(super) awaited: Awaited,
    pub(super) connection: u64,
    pub(super) address: usize,
    /// The outputs of the last step, and the calls in them.
    pub(super) outputs: Vec<ClientOutput>,
    pub(super) sent: Vec<Item>,
    /// The calls of the connection that have no reply.
    pub(super) unanswered: Vec<Item>,
    pub(super) index: u64,
    pub(super) lease: Option<u64>,
    pub(super) lease_ticks: u64,
    pub(super) window: u64,
    /// The format version of the group.
    version: u8,
    /// The version of the protocol that the next `Welcome` has.
    pub(super) protocol: u64,
    pub(super) last_ping: u64,
    last_request: u64,
}

/// What the client needs next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Awaited {
    Time,
    Connection,
    Welcome,
    Update,
}

/// The terms differ from the defaults of a client.
pub(super) const TICK: Duration = Duration::from_millis(40);
pub(super) const TIMEOUT: u64 = 70;
pub(super) const COMMAND_BYTES: u64 = 30_000;
pub(super) const READ_BYTES: u64 = 40_000;

impl Mock {
    pub(super) fn new(addresses: usize, rng: &mut Rng) -> Self {
        Self {
            client: Client::new(addresses, rng.raw()),
            model: ClientModel::new(addresses, 0),
            now: 100 * SECOND,
            next: 100 * SECOND,
            awaited: Awaited::Time,
            connection: 0,
            address: 0,
            outputs: Vec::new(),
            sent: Vec::new(),
            unanswered: Vec::new(),
            index: 1,
            lease: None,
            lease_ticks: 3_000,
            window: 2_000,
            version: Config::LATEST_VERSION,
            protocol: 1,
            last_ping: 0,
            last_request: 0,
        }
    }

    pub(super) fn step(&mut self, inputs: Vec<ClientInput>) {
        self.outputs.clear();
        self.sent.clear();
        self.model.on_inputs(self.now, &inputs).expect("the test keeps the protocol");
        self.next = self.client.step(self.now, inputs, &mut self.outputs);
        assert_eq!(self.model.on_outputs(&self.outputs, self.next), Ok(()));
        assert_eq!(self.model.check_reports(&self.outputs), Ok(()));
        assert_eq!(self.model.check_status(&self.client.view(self.now)), Ok(()));
        assert!(self.next > self.now, "the client asks for a needless step");

        for output in self.outputs.clone() {
            if let ClientOutput::Connect { connection, address } = output {
                self.connection = connection;
                self.address = address;
                self.awaited = Awaited::Connection;
            } else if let ClientOutput::Send(frame) = output {
                self.on_frame(&frame);
            } else if let ClientOutput::Close(_) = output {
                self.awaited = Awaited::Time;
                self.unanswered.clear();
            }
        }
    }

    /// Makes a step after this time, or earlier if the client has asked for one.
    pub(super) fn wait(&mut self, most: Duration) {
        self.now = self.next.min(self.now.saturating_add(most));
        self.step(Vec::new());
    }

    /// Makes one step with what a healthy gateway sends next.
    pub(super) fn serve(&mut self) {
        match self.awaited {
            Awaited::Time => self.wait(Duration::MAX),
            Awaited::Connection => {
                self.step(vec![ClientInput::Opened(self.connection, "token".into())])
            }
            Awaited::Welcome => self.welcome(self.protocol, 42),
            Awaited::Update => self.pong(self.last_ping, self.lease),
        }
    }

    pub(super) fn connect(&mut self) {
        while !self.model.is_ready() {
            self.serve();
        }
    }

    pub(super) fn reset(&mut self) {
        self.step(vec![ClientInput::Closed(self.connection, "reset".into())]);
    }

    pub(super) fn receive(&mut self, messages: &str) {
        self.step(vec![ClientInput::Received(self.connection, frame(messages))]);
    }

    pub(super) fn welcome(&mut self, version: u64, group: u64) {
        let times = format!("{} {TIMEOUT} {}", TICK.as_nanos(), self.lease_ticks);
        let limits = format!("{} {COMMAND_BYTES} {READ_BYTES}", self.window);
        self.receive(&format!("[Welcome [{version} {group} {times} {limits}]]"));
    }

    pub(super) fn pong(&mut self, ping: u64, lease: Option<u64>) {
        self.update(&format!("[Pong {ping} {}]", self.renewed(lease)));
    }

    pub(super) fn early_pong(&mut self, ping: u64, lease: Option<u64>) {
        self.receive(&format!("[EarlyPong {ping} {}]", self.renewed(lease)));
    }

    fn renewed(&self, lease: Option<u64>) -> String {
        lease.map_or("null".into(), |lease| format!("[{lease} {}]", self.lease_ticks))
    }

    pub(super) fn update(&mut self, messages: &str) {
        let Self { index, version, .. } = *self;
        let lease = self.lease.map_or(Item::Null, Item::Number);
        let time = self.group_time();
        self.receive(&format!("{messages} [End [{index} {time} {lease:?} 1 {version} 0]]"));
    }

    pub(super) fn group_time(&self) -> u64 {
        9 * self.index
    }

    /// Answers the unanswered call at this position.
    #[track_caller]
    pub(super) fn reply(&mut self, position: usize, outcome: &str) {
        let call = self.unanswered.remove(position);
        self.update(&format!("[Reply {:?} {outcome}]", call[field::CALL_ID]));
    }

    /// Returns the input for a call. Requests are numbered from 1 on.
    pub(super) fn prepare<R>(&mut self, call: Call<R>) -> ClientInput {
        self.last_request += 1;
        let (request, _) = call.into_parts().expect("the call is valid");
        ClientInput::Request(RequestId::new(self.last_request), request)
    }

    pub(super) fn request<R>(&mut self, call: Call<R>) {
        let input = self.prepare(call);
        self.step(vec![input]);
    }

    /// Returns the replies of the last step.
    pub(super) fn replies(&self) -> impl Iterator<Item = &Reply> {
        self.outputs.iter().filter_map(|output| {
            let ClientOutput::Reply(reply) = output else { return None };
            Some(reply)
        })
    }

    fn on_frame(&mut self, frame: &[u8]) {
        for message in Item::decode_all(frame).expect("the model has decoded it") {
            match message.name() {
                "Hello" => self.awaited = Awaited::Welcome,
                "Resume" => self.awaited = Awaited::Update,
                "Ping" => self.last_ping = message[field::PING_NUMBER].number(),
                "Ack" => {}
                _ => {
                    self.sent.push(message[field::CALL].clone());
                    self.unanswered.push(message[field::CALL].clone());
                }
            }
        }
    }
}

/// Returns the outcome of a reply without its index and its result.
pub(super) fn summary(reply: &Reply) -> String {
    let text = format!("{:?}", reply.outcome());
    text.split(" { index").next().expect("a text has a first part").into()
}
