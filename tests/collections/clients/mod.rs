//! Clients and gateways in one process. Frames arrive at once, unless a test holds them back.

mod backlog;
mod calls;
mod connections;
mod denials;
mod events;
mod following;
mod kept_results;
mod large_pops;
mod large_reads;
mod last_calls;
mod limits;
mod many_holdings;
mod owners;
mod ranges;
mod reconnecting;
mod replacing;
mod requests;
mod rights;
mod services;
mod shares;
mod slow_link;
mod table_of_rights;
mod tokens;
mod transfers;
mod values_and_rights;
mod waiting_results;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use hamok::clients::{
    Client, ClientEvent, ClientInput, ClientOutput, Gateway, GatewayInput, GatewayOutput,
    GatewaySettings, Goodbye, Notice, Rights,
};
use hamok::embedding::{Bootstrap, Incarnation, Input, Output, Reply, RequestId, Stored, Ticket};
use hamok::events::Event;
use hamok::views::NodeView;
use hamok::{Call, Config, Failure, Node, NodeId, Ticks};

use crate::group::restarted;

const TICK: Duration = Duration::from_millis(50);

/// The ticks in the time of a lease.
const LEASE: u64 = 300;

#[derive(Default)]
struct World {
    now: Duration,
    members: Vec<Member>,
    clients: Vec<Process>,
    /// The client, its number for the connection, and the member.
    links: Vec<(usize, u64, usize)>,
    /// What waits because its connection is held, in each direction.
    to_gateways: VecDeque<(u64, GatewayInput)>,
    to_clients: VecDeque<(u64, ClientInput)>,
    held_calls: BTreeSet<u64>,
    held_updates: BTreeSet<u64>,
    replies: BTreeMap<RequestId, Reply>,
    requests: u64,
    /// Why the gateways have closed connections.
    goodbyes: Vec<Goodbye>,
    /// The most bytes that a gateway has encoded in one step.
    largest_step: u64,
    /// The tokens of limited clients.
    rights: BTreeMap<&'static str, Rights>,
    /// Whether the checks of tokens get no result.
    holds_checks: bool,
    /// Whether their result is that they are unavailable.
    checks_fail: bool,
    /// When each check of a token has begun.
    checked_at: Vec<Duration>,
    notices: Vec<Notice>,
    slow_link: Option<slow_link::SlowLink>,
}

struct Member {
    config: Config,
    node: Node,
    gateway: Gateway,
    inputs: Vec<Input>,
    disk: Stored,
    is_isolated: bool,
}

struct Process {
    client: Client,
    /// Where each of its connections leads.
    member: usize,
    token: &'static str,
    link: Option<u64>,
    is_paused: bool,
    inputs: Vec<ClientInput>,
    events: Vec<Event>,
    goodbyes: Vec<Goodbye>,
    reports: Vec<ClientEvent>,
    addresses: Vec<String>,
    /// Whether it presents its token again on an open connection.
    renews_token: bool,
}

struct Pending<R>(RequestId, Ticket<R>);

impl World {
    fn new() -> Self {
        Self::with(|_, _| {})
    }

    /// Starts three members, of which the first one leads.
    fn with(configure: impl Fn(&mut Config, &mut GatewaySettings)) -> Self {
        let (mut world, peers) = (Self::default(), Vec::from([0, 1, 2].map(NodeId::new)));
        for id in &peers {
            let mut config = Config::latest(
                *id,
                Incarnation::new(7),
                Bootstrap::Discover { peers: peers.clone() },
            );
            let mut settings = GatewaySettings::default();
            configure(&mut config, &mut settings);
            let mut node = Node::new(config.clone()).unwrap();
            node.keep_history(20_000);
            let (gateway, inputs, disk) =
                (Gateway::new(settings, &config, TICK), Vec::new(), Stored::new());
            world.members.push(Member { config, node, gateway, inputs, disk, is_isolated: false });
        }
        world.advance(60);
        world.on_member(0, hamok::operating::transfer_leadership(Some(NodeId::new(0)))).unwrap();
        world.advance(25);
        world
    }

    fn start_client(&mut self, member: usize, token: &'static str) -> usize {
        let (client, (link, is_paused, inputs, events, goodbyes)) =
            (Client::new(1, self.clients.len() as u64), Default::default());
        self.clients.push(Process {
            client,
            member,
            token,
            link,
            is_paused,
            inputs,
            events,
            goodbyes,
            reports: Vec::new(),
            addresses: Vec::new(),
            renews_token: false,
        });
        self.settle();
        self.clients.len() - 1
    }

    fn client(&mut self, member: usize) -> usize {
        self.connect(member, "token")
    }

    /// Connects a limited client to the second member.
    fn guest(&mut self, token: &'static str, rights: Rights) -> usize {
        self.rights.insert(token, rights);
        self.connect(1, token)
    }

    fn connect(&mut self, member: usize, token: &'static str) -> usize {
        let client = self.start_client(member, token);
        self.until(|it| it.view(client).status().ready);
        client
    }

    fn view(&self, client: usize) -> NodeView {
        self.clients[client].client.view(self.now)
    }

    fn link(&self, client: usize) -> u64 {
        self.clients[client].link.expect("it is connected")
    }

    /// Ends the connection of a client at its end, and lets the next one lead to this member.
    fn move_to(&mut self, client: usize, member: usize) {
        let number = self.links[self.link(client) as usize].1;
        self.clients[client].member = member;
        self.clients[client].inputs.push(ClientInput::Closed(number, "moved".into()));
        self.settle();
    }

    fn prepare<R>(&mut self, call: Call<R>) -> (Pending<R>, hamok::embedding::Request) {
        self.requests += 1;
        let (request, ticket) = call.into_parts().unwrap();
        (Pending(RequestId::new(self.requests), ticket), request)
    }

    fn request<R>(&mut self, client: usize, call: Call<R>) -> Pending<R> {
        let (pending, request) = self.prepare(call);
        self.clients[client].inputs.push(ClientInput::Request(pending.0, request));
        self.settle();
        pending
    }

    /// Makes calls that reach the gateway in the same step.
    fn request_all<R>(
        &mut self,
        client: usize,
        calls: impl IntoIterator<Item = Call<R>>,
    ) -> Vec<Pending<R>> {
        let mut all = Vec::new();
        for call in calls {
            let (pending, request) = self.prepare(call);
            self.clients[client].inputs.push(ClientInput::Request(pending.0, request));
            all.push(pending);
        }
        self.settle();
        all
    }

    fn result<R>(&mut self, Pending(id, ticket): Pending<R>) -> Result<R, Failure> {
        self.until(|it| it.replies.contains_key(&id));
        ticket.redeem(self.replies.remove(&id).unwrap())
    }

    fn call<R>(&mut self, client: usize, call: Call<R>) -> Result<R, Failure> {
        let pending = self.request(client, call);
        self.result(pending)
    }

    fn on_member<R>(&mut self, member: usize, call: Call<R>) -> Result<R, Failure> {
        let (pending, request) = self.prepare(call);
        self.members[member].inputs.push(Input::Request(pending.0, request));
        self.settle();
        self.result(pending)
    }

    /// Lets a client catch up, and returns its events since the last call.
    fn events(&mut self, client: usize) -> Vec<Event> {
        self.call(client, hamok::sync().with_timeout(Ticks::new(2_000))).unwrap();
        std::mem::take(&mut self.clients[client].events)
    }

    fn restart(&mut self, member: usize) {
        let it = &mut self.members[member];
        it.node = Node::restore(restarted(it.config.clone()), it.disk.clone()).unwrap();
        (it.gateway, it.inputs) =
            (Gateway::new(GatewaySettings::default(), &it.config, TICK), Vec::new());
    }

    fn until(&mut self, holds: impl Fn(&Self) -> bool) {
        for _ in 0..2_000 {
            if holds(self) {
                return;
            }
            self.advance(1);
        }
        panic!("it has not happened");
    }

    fn advance(&mut self, ticks: u64) {
        for _ in 0..ticks {
            self.now += TICK;
            self.members.iter_mut().for_each(|it| it.inputs.push(Input::Tick(Ticks::new(1))));
            self.settle();
        }
    }

    /// Makes steps until nothing more happens without time.
    fn settle(&mut self) {
        for _ in 0..10_000 {
            let clients = (0..self.clients.len()).filter(|it| self.step_client(*it)).count();
            let frames = self.deliver();
            if clients + frames + (0..self.members.len()).filter(|it| self.step_member(*it)).count()
                == 0
            {
                return;
            }
        }
        panic!("steps without end");
    }

    fn deliver(&mut self) -> usize {
        if self.slow_link.is_some() {
            return self.deliver_slowly();
        }

        let before = self.to_gateways.len() + self.to_clients.len();
        for (id, input) in std::mem::take(&mut self.to_gateways) {
            match self.held_calls.contains(&id) && !matches!(input, GatewayInput::Sent(_)) {
                true => self.to_gateways.push_back((id, input)),
                false => self.members[self.links[id as usize].2].gateway.accept(self.now, input),
            }
        }
        for (id, input) in std::mem::take(&mut self.to_clients) {
            let (client, _, member) = self.links[id as usize];
            if self.held_updates.contains(&id) {
                self.to_clients.push_back((id, input));
            } else {
                self.members[member].gateway.accept(self.now, GatewayInput::Sent(id));
                self.clients[client].inputs.push(input);
            }
        }
        before - self.to_gateways.len() - self.to_clients.len()
    }

    fn step_client(&mut self, number: usize) -> bool {
        let (process, mut outputs) = (&mut self.clients[number], Vec::new());
        if !process.is_paused {
            process.client.step(self.now, process.inputs.drain(..), &mut outputs);
        }
        for output in outputs.iter().cloned() {
            match (output, process.link) {
                (ClientOutput::Connect { connection, .. }, _) => {
                    let id = *process.link.insert(self.links.len() as u64);
                    self.links.push((number, connection, process.member));
                    self.to_gateways.push_back((id, GatewayInput::Opened(id)));
                    self.to_clients
                        .push_back((id, ClientInput::Opened(connection, process.token.into())));
                }
                (ClientOutput::Send(frame), Some(id)) => {
                    self.to_gateways.push_back((id, GatewayInput::Received(id, frame)))
                }
                (ClientOutput::Close(reason), Some(id)) => {
                    process.goodbyes.push(reason);
                    self.to_gateways.push_back((id, GatewayInput::Closed(id)));
                }
                (ClientOutput::Reply(reply), _) => {
                    assert!(self.replies.insert(reply.id(), reply).is_none())
                }
                (ClientOutput::Event(event), _) => process.events.push(event),
                (ClientOutput::Report(event), _) => process.reports.push(event),
                (ClientOutput::Addresses(all), _) => process.addresses = all,
                (ClientOutput::TokenNeeded(connection), _) if process.renews_token => {
                    process.inputs.push(ClientInput::Token(connection, process.token.into()));
                }
                _ => {}
            }
        }
        !outputs.is_empty()
    }

    fn step_member(&mut self, number: usize) -> bool {
        let Member { node, gateway, inputs, disk, is_isolated, .. } = &mut self.members[number];
        let (mut outputs, mut frames, mut envelopes) = (Vec::new(), Vec::new(), Vec::new());
        let waiting_before = gateway.status().waiting_bytes;
        gateway.requests(node, &mut |request| inputs.push(request));
        inputs.extend((node.idle_ticks() == Ticks::ZERO).then_some(Input::Tick(Ticks::ZERO)));
        let is_active = !inputs.is_empty();
        node.step_all(inputs.drain(..), &mut outputs);
        for output in outputs.into_iter().filter_map(|it| gateway.observe(it)) {
            match output {
                Output::Persist(write) => {
                    disk.apply(&write).unwrap();
                    inputs.push(Input::Persisted(write.id()));
                }
                Output::Send(envelope) => envelopes.extend((!*is_isolated).then_some(envelope)),
                Output::Reply(reply) => assert!(self.replies.insert(reply.id(), reply).is_none()),
                Output::Event(_) | Output::Remote(_) => {}
            }
        }
        let has_work = gateway.flush(self.now, node, &mut frames) <= self.now || !frames.is_empty();
        let mut encoded = gateway.status().waiting_bytes;
        for output in &frames {
            if let GatewayOutput::Send(_, frame) = output {
                encoded += frame.len() as u64;
            }
        }
        self.largest_step = self.largest_step.max(encoded.saturating_sub(waiting_before));
        for envelope in envelopes {
            let receiver = &mut self.members[envelope.to().get() as usize];
            receiver.inputs.extend((!receiver.is_isolated).then_some(Input::Receive(envelope)));
        }
        frames.into_iter().for_each(|output| self.carry_out(output));
        is_active || has_work
    }

    fn carry_out(&mut self, output: GatewayOutput) {
        let number = |id: u64| self.links[id as usize].1;
        if let GatewayOutput::Send(id, frame) = output {
            self.to_clients.push_back((id, ClientInput::Received(number(id), frame)));
        } else if let GatewayOutput::Close(id, reason) = output {
            self.to_clients.push_back((id, ClientInput::Closed(number(id), "closed".into())));
            self.goodbyes.push(reason);
        } else if let GatewayOutput::Notice(_, notice) = output {
            self.notices.push(notice);
        } else if let GatewayOutput::CancelCheck(id) = output
            && !self.holds_checks
        {
            self.to_gateways.push_back((id, GatewayInput::CheckUnavailable(id)));
        } else if let GatewayOutput::Authenticate(id, token) = output
            && !self.holds_checks
            && token != "hang"
        {
            self.checked_at.push(self.now);
            let trusted = (token == "token").then(|| Rights::trusted("program"));
            let rights = self.rights.get(&*token).cloned().or(trusted);
            let result = match self.checks_fail {
                true => GatewayInput::CheckUnavailable(id),
                false => GatewayInput::Authenticated(id, rights),
            };
            self.to_gateways.push_back((id, result));
        }
    }
}

/// Lets a call wait for as long as a test needs.
fn patient<R>(call: Call<R>) -> Call<R> {
    call.with_timeout(Ticks::new(1_500))
}

fn denied<R>(reason: hamok::results::Denial) -> Result<R, Failure> {
    Err(Failure::NotExecuted(hamok::NotExecuted::Denied(reason)))
}
