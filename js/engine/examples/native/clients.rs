//! Records the clients of a group with faults, for `js/test/client/replay.test.ts`.
//!
//! Each client is its length in 32 bits, followed by values: its seed, and then
//! `[now, inputs, outputs, next step, end of its certainty, local reads]` for each step.

use std::collections::VecDeque;
use std::io::Write as _;
use std::ops::Range;
use std::time::Duration;

use hamok::clients::{
    AtMost, Client, ClientEvent, ClientInput, ClientOutput, Gateway, GatewayInput, GatewayOutput,
    GatewaySettings, MAX_TOKEN_BYTES, Rights,
};
use hamok::embedding::{Bootstrap, Incarnation, Input, Outcome, Output, RequestId, Stored};
use hamok::events::Event;
use hamok::{Config, Node, NodeId, Ticks};
use hamok_js::{Value, list};

use crate::client_calls::{self, EMITTER, JOBS, MAP, QUEUE};

const TICK: Duration = Duration::from_millis(50);
const ROUNDS_PER_TICK: u32 = 5;
const ROUNDS: u32 = 4000;
const MEMBERS: usize = 3;
/// Those of the members. A client is configured with the first two.
const ADDRESSES: [&str; MEMBERS] = ["a:1", "b:1", "c:1"];
/// In some runs, all tokens are refused during these seconds.
const REFUSING: Range<u64> = 8..24;
/// The time for one byte on a slow link.
const BYTE_TIME: Duration = Duration::from_micros(15);

#[derive(Default)]
struct World {
    now: Duration,
    seed: u64,
    random: u64,
    members: Vec<Member>,
    processes: Vec<Process>,
    links: Vec<Link>,
    requests: u64,
}

struct Member {
    config: Config,
    node: Node,
    gateway: Gateway,
    inputs: Vec<Input>,
    disk: Stored,
    isolated_until: Duration,
}

struct Process {
    client: Client,
    /// Is part of its token.
    user: u64,
    link: Option<usize>,
    /// Each with its description.
    inputs: Vec<(Value, ClientInput)>,
    next_step: Duration,
    paused_until: Duration,
    recording: Vec<u8>,
}

#[derive(Default)]
struct Link {
    /// The client's number for the connection.
    number: u64,
    member: usize,
    is_slow: bool,
    /// Whether the gateway only gets the offer of version 1.
    is_old: bool,
    to_gateway: VecDeque<GatewayInput>,
    to_client: VecDeque<ClientInput>,
    /// For each of the two directions.
    held_until: [Duration; 2],
}

pub(crate) fn run(seed: u64) {
    let mut world = World { seed, random: seed, ..World::default() };
    let peers: Vec<_> = (0..MEMBERS as u64).map(NodeId::new).collect();
    for id in &peers {
        let bootstrap = Bootstrap::Discover { peers: peers.clone() };
        let mut config = Config::latest(*id, Incarnation::new(7), bootstrap);
        config.max_entry_bytes = 60_000;
        if seed % 2 == 1 {
            (config.sessions.window, config.sessions.lifetime_entries) = (4, 6);
            config.max_pending_requests = 4;
        }
        world.members.push(Member::start(config, None));
    }
    world.processes.extend([2 * seed, 2 * seed + 1].map(Process::start));
    for round in 0..ROUNDS {
        // The opening of a session ends those that have expired.
        if seed % 2 == 1 && round % 50 == 0 {
            world.processes.truncate(2);
            world.processes.push(Process::start(round.into()));
        }
        world.now += TICK / ROUNDS_PER_TICK;
        world.add_fault();
        (0..world.processes.len()).for_each(|it| world.step_client(it));
        for number in (0..3).flat_map(|_| 0..MEMBERS) {
            world.step_member(number);
        }
        if round % ROUNDS_PER_TICK == 0 {
            world.members.iter_mut().for_each(|it| it.inputs.push(Input::Tick(Ticks::new(1))));
        }
    }
    for Process { recording, .. } in world.processes.drain(..2) {
        let length = u32::try_from(recording.len()).expect("a run is short").to_le_bytes();
        std::io::stdout().write_all(&[&length, &recording[..]].concat()).expect("the test reads");
    }
}

impl Process {
    fn start(seed: u64) -> Self {
        let (link, inputs, next_step, paused_until, mut recording) = Default::default();
        Value::from(seed).write(&mut recording);
        let client = Client::with_addresses(addresses(2), seed);
        Self { client, user: 0, link, inputs, next_step, paused_until, recording }
    }
}

impl Member {
    fn start(config: Config, disk: Option<Stored>) -> Self {
        let mut node = match disk.clone() {
            Some(disk) => {
                let mut config = config.clone();
                config.incarnation = Incarnation::new(!config.incarnation.get());
                Node::restore(config, disk).expect("the disk is intact")
            }
            None => Node::new(config.clone()).expect("the settings are valid"),
        };
        node.keep_history(10_000);
        let mut settings = GatewaySettings::default();
        settings.lease_time = Duration::from_secs(3);
        let mut gateway = Gateway::new(settings, &config, TICK);
        gateway.accept(Duration::ZERO, GatewayInput::Advertise(addresses(MEMBERS)));
        let (inputs, isolated_until) = Default::default();
        Self { config, node, gateway, inputs, disk: disk.unwrap_or_default(), isolated_until }
    }
}

impl World {
    fn draw(&mut self, bound: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.random >> 33) % bound
    }

    fn add_fault(&mut self) {
        let until = self.now + Duration::from_millis(10 << self.draw(10));
        let (member, process) = (self.draw(MEMBERS as u64) as usize, self.draw(2) as usize);
        let (fault, link) = (self.draw(700), self.processes[process].link);
        match (fault, link.map(|it| &mut self.links[it])) {
            (0 | 1, Some(link)) => {
                link.to_client.push_front(ClientInput::Closed(link.number, "lost".into()));
            }
            (2..=5, Some(link)) => link.held_until[fault as usize % 2] = until,
            (6, Some(link)) => {
                link.to_client.push_back(ClientInput::Received(link.number, vec![0x82].into()))
            }
            (7, _) => self.processes[process].paused_until = until,
            (8, _) => self.processes[process].inputs.push((list!["resumed"], ClientInput::Resumed)),
            (9, _) => self.members[member].isolated_until = until,
            (10, _) => {
                let Member { config, disk, .. } = &self.members[member];
                if disk.peer().is_some() {
                    self.members[member] = Member::start(config.clone(), Some(disk.clone()));
                }
            }
            (15 | 16, _) => {
                let advertised = addresses(self.draw(6) as usize);
                self.members[member].gateway.accept(self.now, GatewayInput::Advertise(advertised));
            }
            (17, _) if member == 0 => self.processes[process].user += 1,
            (11..=14, _) => {
                let metadata = "x".repeat(process);
                let call = match fault {
                    11 => EMITTER.unsubscribe("event"),
                    12 => EMITTER.update_metadata("event", "y", metadata),
                    _ => EMITTER.subscribe("event", metadata),
                };
                self.requests += 1;
                let request = call.into_parts().expect("it is valid").0;
                self.members[member]
                    .inputs
                    .push(Input::Request(RequestId::new(self.requests), request));
            }
            _ => {}
        }
    }

    fn add_inputs(&mut self, number: usize) {
        if let Some(id) = self.processes[number].link
            && self.links[id].held_until[1] <= self.now
        {
            for input in std::mem::take(&mut self.links[id].to_client) {
                let described = match &input {
                    ClientInput::Opened(_, token) => list!["opened", token.as_str()],
                    ClientInput::Received(_, frame) => list!["received", frame],
                    ClientInput::Token(_, token) => list!["token", token.as_str()],
                    _ => list!["closed"],
                };
                if let ClientInput::Received(_, frame) = &input
                    && self.links[id].is_slow
                {
                    self.links[id].held_until[1] = self.now + BYTE_TIME * frame.len() as u32;
                }

                let gateway = &mut self.members[self.links[id].member].gateway;
                gateway.accept(self.now, GatewayInput::Sent(id as u64));
                self.processes[number].inputs.push((described, input));
            }
        }
        for _ in 0..[8, 1, 1, 1, 1].get(self.draw(50) as usize).map_or(0, |it| *it) {
            let view = self.processes[number].client.view(self.now);
            let (call, mut request) = client_calls::choose(&view, &mut |bound| self.draw(bound));
            let timeout = [2, 40, 400, 400].get(self.draw(5) as usize).copied().map(Ticks::new);
            if let Some(timeout) = timeout {
                request = request.with_timeout(timeout);
            }

            self.requests += 1;
            let input = ClientInput::Request(RequestId::new(self.requests), request);
            self.processes[number]
                .inputs
                .push((list!["request", self.requests, timeout, call], input));
        }
    }

    fn step_client(&mut self, number: usize) {
        if self.processes[number].paused_until > self.now {
            return;
        }
        self.add_inputs(number);
        let (process, mut outputs) = (&mut self.processes[number], Vec::new());
        if process.inputs.is_empty() && process.next_step > self.now {
            return;
        }
        let (described, inputs): (Vec<_>, Vec<_>) = process.inputs.drain(..).unzip();
        process.next_step = process.client.step(self.now, inputs, &mut outputs);
        let milliseconds = |time: Duration| Value::Number(time.as_nanos() as f64 / 1e6);
        let step = list![
            milliseconds(self.now),
            described,
            Value::list(outputs.iter().filter_map(describe)),
            milliseconds(process.next_step),
            milliseconds(process.client.locks_confirmed_until()),
            client_calls::describe(&process.client.view(self.now)),
        ];
        step.write(&mut process.recording);
        outputs.into_iter().for_each(|output| self.carry_out(number, output));
    }

    fn carry_out(&mut self, process: usize, output: ClientOutput) {
        match (output, self.processes[process].link) {
            (ClientOutput::Connect { connection: number, address: member }, _) => {
                let id = *self.processes[process].link.insert(self.links.len());
                let link = Link {
                    number,
                    member,
                    is_slow: self.draw(3) == 0,
                    is_old: self.draw(5) == 0,
                    to_gateway: [GatewayInput::Opened(id as u64)].into(),
                    to_client: [ClientInput::Opened(number, self.token(process))].into(),
                    ..Link::default()
                };
                self.links.push(link);
            }
            (ClientOutput::TokenNeeded(number), Some(id)) => {
                let token = self.token(process);
                self.links[id].to_client.push_back(ClientInput::Token(number, token));
            }
            (ClientOutput::Send(mut frame), Some(id)) => {
                if self.links[id].is_old
                    && let Some(token) = frame.strip_prefix(b"\x83\x65Hello\x82\x01\x02")
                {
                    frame = [b"\x83\x65Hello\x81\x01", token].concat().into();
                }
                self.links[id].to_gateway.push_back(GatewayInput::Received(id as u64, frame));
            }
            (ClientOutput::Close(_), Some(id)) => {
                self.links[id].to_gateway.push_back(GatewayInput::Closed(id as u64));
                self.processes[process].link = None;
            }
            _ => {}
        }
    }

    fn token(&mut self, process: usize) -> String {
        // In every other run, one client is limited.
        let is_limited = process == 1 && self.seed.is_multiple_of(2);
        let role = if is_limited { "guest" } else { "trusted" };

        match self.draw(40) {
            0 => "x".repeat(MAX_TOKEN_BYTES + 1),
            1 | 2 => "wrong".into(),
            _ => format!("{role} {}", self.processes[process].user),
        }
    }

    fn step_member(&mut self, number: usize) {
        let Member { node, gateway, inputs, disk, isolated_until, .. } = &mut self.members[number];
        for link in
            self.links.iter_mut().filter(|it| it.member == number && it.held_until[0] <= self.now)
        {
            link.to_gateway.drain(..).for_each(|input| gateway.accept(self.now, input));
        }
        let (mut outputs, mut frames, mut envelopes) = (Vec::new(), Vec::new(), Vec::new());
        gateway.requests(node, &mut |request| inputs.push(request));
        inputs.extend((node.idle_ticks() == Ticks::ZERO).then_some(Input::Tick(Ticks::ZERO)));
        node.step_all(inputs.drain(..), &mut outputs);
        for output in outputs.into_iter().filter_map(|it| gateway.observe(it)) {
            if let Output::Persist(write) = output {
                disk.apply(&write).expect("the writes are in order");
                inputs.push(Input::Persisted(write.id()));
            } else if let Output::Send(envelope) = output {
                envelopes.extend((*isolated_until <= self.now).then_some(envelope));
            }
        }
        gateway.flush(self.now, node, &mut frames);
        for envelope in envelopes {
            let receiver = &mut self.members[envelope.to().get() as usize];
            receiver
                .inputs
                .extend((receiver.isolated_until <= self.now).then_some(Input::Receive(envelope)));
        }
        frames.into_iter().for_each(|output| self.on_gateway(output));
    }

    fn on_gateway(&mut self, output: GatewayOutput) {
        if let GatewayOutput::Send(id, frame) = output {
            let link = &mut self.links[id as usize];
            link.to_client.push_back(ClientInput::Received(link.number, frame));
        } else if let GatewayOutput::Close(id, _) = output {
            let link = &mut self.links[id as usize];
            link.to_client.push_back(ClientInput::Closed(link.number, "closed".into()));
        } else if let GatewayOutput::Authenticate(id, token) = output {
            let rights = self.rights(&token);
            self.links[id as usize].to_gateway.push_back(GatewayInput::Authenticated(id, rights));
        }
    }

    /// The rights of a guest differ between connections, so that some of its follows end.
    fn rights(&mut self, token: &str) -> Option<Rights> {
        let is_refusing = self.seed % 5 == 4 && REFUSING.contains(&self.now.as_secs());
        if is_refusing || token == "wrong" {
            return None;
        }

        // A short time does not extend the former rights, so its token is not presented again.
        let validity = Duration::from_secs([2, 5, 5, 25][self.draw(4) as usize]);
        if token.starts_with("trusted") {
            let rights = Rights::trusted(token);
            return Some(if self.draw(2) == 0 { rights } else { rights.valid_for(validity) });
        }

        let prefix = MAP.prefix(u8::from(self.draw(4) == 0)).expect("it is a number");
        let rights = Rights::user(token).write(&prefix, AtMost(2)).read(&QUEUE);
        Some(rights.push(&JOBS, AtMost(100)).valid_for(validity))
    }
}

fn addresses(count: usize) -> Vec<String> {
    ADDRESSES.into_iter().take(count).map(String::from).collect()
}

fn describe(output: &ClientOutput) -> Option<Value> {
    Some(match output {
        ClientOutput::Connect { address, .. } => list!["connect", ADDRESSES[*address]],
        ClientOutput::Send(frame) => list!["send", frame],
        ClientOutput::Close(reason) => list!["close", variant(&format!("{reason:?}"))],
        ClientOutput::Ready => list!["ready"],
        ClientOutput::TokenNeeded(_) => list!["token needed"],
        // TypeScript reports the others with `Close`, `Unfollowed` and the reply.
        ClientOutput::Report(
            event @ (ClientEvent::Reconnected
            | ClientEvent::LeaseLost
            | ClientEvent::Refused(_)
            | ClientEvent::UserChanged),
        ) => list!["report", variant(&format!("{event:?}"))],
        ClientOutput::Reply(reply) => {
            let (kind, reason) = match reply.outcome() {
                Outcome::Refused { reason, .. } => ("Refused", format!("{reason:?}")),
                Outcome::NotExecuted(reason) => ("NotExecuted", format!("{reason:?}")),
                Outcome::Unknown(reason) => ("Unknown", format!("{reason:?}")),
                Outcome::Done { .. } | Outcome::Partial { .. } => ("Done", String::new()),
            };
            list!["reply", reply.id().get(), kind, variant(&reason)]
        }
        ClientOutput::Event(Event::Changed(change)) => {
            let text = format!("{change:?}");
            let (kind, rest) = text.split_once("kind: ")?.1.split_once('(')?;
            list!["changed", change.collection(), kind, variant(rest)]
        }
        ClientOutput::Event(Event::Restored { .. }) => list!["restored"],
        ClientOutput::Event(Event::Emitted(emission)) => list!["emitted", emission.emitter()],
        _ => return None,
    })
}

/// Returns the name with which the debug text of an enum begins.
fn variant(text: &str) -> &str {
    text.split(|letter: char| !letter.is_ascii_alphabetic()).next().unwrap_or_default()
}
