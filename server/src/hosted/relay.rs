//! Members that run elsewhere, and use the connections of a server: the pages of the npm package's relay.
//!
//! Released servers expect one node per address. So each page has its own listener and endpoint, and
//! appears as a server without a disk. Envelopes between a server and its pages use no connection, since
//! many networks drop the packets that a machine sends to its own public address.

use std::mem;
use std::time::Duration;

use hamok::embedding::{Envelope, Peer};
use hamok::internal::SortedMap;
use hamok::{NodeId, Ticks};
use hamok_app::Platform;

use crate::hosted::io::{Input, Output, for_adapter};
use crate::hosted::overview::Stop;
use crate::hosted::server::Server;
use crate::machine;
use crate::machine::identity::card::{Profile, Progress};
use crate::machine::identity::own::Own;
use crate::machine::network::{Endpoint, Network};

/// A server and its pages, which the adapter numbers.
pub struct Relay {
    /// Make its steps with [`Relay::step`].
    pub server: Server,
    /// Whether to emit [`GuestOutput::Copy`].
    pub copies_envelopes: bool,
    pages: SortedMap<u64, Page>,
    outputs: Vec<GuestOutput>,
    /// When the members were last checked.
    checked_at: Option<Duration>,
}

/// What the adapter of a relay must do in addition to that of a server.
#[derive(Debug)]
pub enum GuestOutput {
    /// Carry out an output for the connections of a page.
    Network(u64, Output),
    /// Pass an envelope to a page.
    Deliver(u64, Envelope),
    /// The node of the server has sent this envelope.
    Copy(Envelope),
}

struct Page {
    endpoint: Endpoint,
    progress: Progress,
    inputs: Vec<Input>,
    /// The envelopes for nodes in other processes.
    outgoing: Vec<Envelope>,
}

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Relay {
    /// Returns a relay without pages.
    #[must_use]
    pub fn new(server: Server) -> Self {
        Self {
            server,
            copies_envelopes: false,
            pages: SortedMap::new(),
            outputs: Vec::new(),
            checked_at: None,
        }
    }

    /// Adds a page, which the other servers reach at this address.
    pub fn open(&mut self, number: u64, peer: Peer, address: String) {
        let of_server = &mut self.server.machine.endpoint.network;
        let mut random = [0; 32];
        for byte in &mut random {
            *byte = of_server.context.random().to_le_bytes()[0];
        }

        let mut network = Network::new(address, of_server.cluster.clone(), random);
        let profile = Profile {
            // It is the same on each relay, so a page that moves is not taken for a copy.
            process: peer.incarnation.get(),
            pid: of_server.own.profile.pid,
            is_running: true,
            data: Some(peer.incarnation),
            starts: 1,
            // So the page never counts as a founder.
            group: of_server.own.profile.group,
            ..Profile::default()
        };
        network.own = Own::new(peer.id, profile);
        of_server.addresses.learn(&network.card());
        of_server.bypass.local.insert(peer.id);

        let page = Page {
            endpoint: Endpoint::new(network),
            progress: Progress::default(),
            inputs: Vec::new(),
            outgoing: Vec::new(),
        };
        self.pages.insert(number, page);
        self.checked_at = None;
    }

    /// Removes a page. The adapter closes its connections.
    pub fn close(&mut self, number: u64) {
        if let Some(page) = self.pages.remove(&number) {
            self.server.machine.endpoint.network.bypass.local.remove(&page.id());
        }
    }

    /// Records the last entry that a page has applied, and whether it is ready.
    pub fn set_progress(&mut self, number: u64, index: u64, is_ready: bool) {
        if let Some(page) = self.pages.get_mut(&number) {
            page.progress = Progress { index, is_ready };
        }
    }

    /// Adds an input about the connections of a page.
    pub fn push(&mut self, number: u64, input: Input) {
        if let Some(page) = self.pages.get_mut(&number) {
            page.inputs.push(input);
        }
    }

    /// Adds an input for the node of the server.
    pub fn push_to_node(&mut self, input: hamok::embedding::Input) {
        self.server.inputs.push(machine::Input::Node(input));
    }

    /// Sends an envelope of a page. The adapter has checked its sender.
    pub fn forward(&mut self, number: u64, envelope: Envelope) {
        if envelope.to() == self.server.machine.endpoint.network.own.id {
            self.push_to_node(hamok::embedding::Input::Receive(envelope));
        } else if let Some(receiver) = self.number_of(envelope.to()) {
            self.outputs.push(GuestOutput::Deliver(receiver, envelope));
        } else if let Some(page) = self.pages.get_mut(&number) {
            page.outgoing.push(envelope);
        }
    }

    /// Stops a server whose node has left its group, and moves its log aside.
    pub fn stop_after_leaving(&mut self) {
        self.server.overview().stopping.ask(Stop::Left);
    }

    /// Makes a [step](Server::step) of the server and of each page.
    pub fn step(
        &mut self,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
        for_pages: &mut Vec<GuestOutput>,
    ) -> Duration {
        let needs_copies = self.copies_envelopes || !self.pages.is_empty();
        self.server.machine.endpoint.network.bypass.copies = needs_copies.then(Vec::new);
        let mut wait = self.server.step(inputs, outputs);
        let copies = self.server.machine.endpoint.network.bypass.copies.take();

        for envelope in copies.unwrap_or_default() {
            if self.copies_envelopes {
                self.outputs.push(GuestOutput::Copy(envelope.clone()));
            }
            if let Some(number) = self.number_of(envelope.to()) {
                self.outputs.push(GuestOutput::Deliver(number, envelope));
            }
        }

        let now = self.server.overview().now();
        let servers = self.check_members(now);
        for (number, page) in self.pages.iter_mut() {
            let of_server = &mut self.server.machine.endpoint.network;
            wait = wait.min(page.step(*number, now, of_server, &servers, &mut self.outputs));
        }
        for_pages.append(&mut self.outputs);
        wait
    }

    fn number_of(&self, id: NodeId) -> Option<u64> {
        self.pages.iter().find(|(_, page)| page.id() == id).map(|(number, _)| *number)
    }

    /// Keeps surveys away from the pages of all relays, which are many. Returns the other servers if it
    /// is time for pages to connect: a page publishes no address, so each learns it from a connection.
    fn check_members(&mut self, now: Duration) -> Vec<NodeId> {
        if self.checked_at.is_some_and(|at| now < at + CHECK_INTERVAL) {
            return Vec::new();
        }
        let Some(runner) = self.server.runner() else { return Vec::new() };

        let members = runner.node().status().configuration;
        let Network { own, addresses, bypass, .. } = &mut self.server.machine.endpoint.network;
        let mut servers = Vec::new();
        bypass.unsurveyed.clear();
        for (peer, member) in members.members().filter(|(peer, _)| peer.id != own.id) {
            if str::from_utf8(&member.metadata).is_ok() {
                servers.push(peer.id);
            } else {
                bypass.unsurveyed.extend(addresses.get(peer.id).map(str::to_owned));
            }
        }

        // A server may have the port that a page had before.
        for address in servers.iter().filter_map(|id| addresses.get(*id)) {
            bypass.unsurveyed.remove(address);
        }

        self.checked_at = Some(now);
        servers
    }
}

impl Page {
    fn id(&self) -> NodeId {
        self.endpoint.network.own.id
    }

    /// Advances the connections, with the addresses of the server. Returns the time until the next step.
    fn step(
        &mut self,
        number: u64,
        now: Duration,
        of_server: &mut Network,
        servers: &[NodeId],
        outputs: &mut Vec<GuestOutput>,
    ) -> Duration {
        let Self { endpoint, progress, inputs, outgoing } = self;
        mem::swap(&mut endpoint.network.addresses, &mut of_server.addresses);
        endpoint.network.own.profile.has_leader = of_server.own.profile.has_leader;

        endpoint.network.context.begin_step(now);
        for input in inputs.drain(..) {
            endpoint.take_input(input.into());
        }
        endpoint.greet(&|| *progress);
        endpoint.receive(&mut |envelope| outputs.push(GuestOutput::Deliver(number, envelope)));

        for id in servers {
            endpoint.connect(*id);
        }
        for envelope in outgoing.drain(..) {
            endpoint.send(&envelope, Ticks::ZERO);
        }
        endpoint.flush();

        let network = &mut endpoint.network;
        mem::swap(&mut network.addresses, &mut of_server.addresses);
        let wait = network.end_step(CHECK_INTERVAL);
        for output in network.context.outputs.drain(..).filter_map(for_adapter) {
            outputs.push(GuestOutput::Network(number, output));
        }
        wait
    }
}
