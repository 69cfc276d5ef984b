//! The adapters of all servers, and the connections between them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use hamok::clients::{Client, ClientInput, ClientOutput, GatewayInput, GatewayOutput, Rights};
use hamok::embedding::{Request, RequestId};
use hamok::events::{Diagnostic, Event};
use hamok::operating::Role;
use hamok_server::machine::{Input, Machine, Output};
use hamok_server::{Access, Bytes, Cause, Connection, Error, Invitation};

use super::checked_machine::CheckedMachine;
use super::disk::Disk;
use super::setup::{ADDRESSES, Setup};
use super::trap::{Fault, Place, Trap, count_frames, opens_trunk};

/// Servers on a network that is perfect, except for its traps.
pub struct Network {
    pub hosts: Vec<Host>,
    pub traps: Vec<Trap>,
    /// All that the servers have sent, before a trap has changed it.
    pub sent: Vec<(Place, Bytes)>,
    /// Whether the group has formed, and nothing has failed or changed its members since.
    pub is_calm: bool,
    setup: Setup,
    invitation: Option<Invitation>,
    /// Where the bytes of each server and connection go.
    routes: BTreeMap<(usize, Connection), Route>,
    /// It connects to the first server, if that has a gateway.
    client: Client,
    client_connection: u64,
    client_clock: Duration,
    /// The last number of a request or of an accepted connection.
    last_number: u64,
    starts: u8,
}

/// A server and its computer.
pub struct Host {
    pub checked: CheckedMachine,
    pub clock: Duration,
    /// A step takes the inputs up to the next `Wakeup`.
    pub inbox: VecDeque<Input>,
    pub disk: Disk,
    /// Whether it makes no steps, so that its inputs wait.
    pub is_paused: bool,
    /// The wrong results of its next lookups.
    pub lookups: Vec<Result<Vec<String>, Cause>>,
}

struct Route {
    peer: usize,
    other_end: Connection,
    /// The place of the next bytes.
    place: Place,
    is_trunk: bool,
    /// The number of frames since the handshake.
    frames: u64,
}

impl Network {
    /// Creates the servers. They start in the first round.
    pub fn new(setup: Setup) -> Self {
        let mut network = Self {
            hosts: Vec::new(),
            traps: Vec::new(),
            sent: Vec::new(),
            is_calm: false,
            setup,
            invitation: None,
            routes: BTreeMap::new(),
            client: Client::new(1, 0),
            client_connection: 0,
            client_clock: Duration::ZERO,
            last_number: 0,
            starts: 0,
        };
        for server in 0..setup.servers {
            let checked = network.new_machine(server);
            network.hosts.push(Host {
                checked,
                clock: Duration::ZERO,
                inbox: VecDeque::new(),
                disk: Disk::new(),
                is_paused: false,
                lookups: Vec::new(),
            });
        }
        network
    }

    /// Runs until all servers are voters and one leads. With faults, it may give up before that.
    pub fn form_group(&mut self) {
        for _ in 0..MAX_ROUNDS_OF_START {
            if self.has_group() {
                break;
            }
            self.run_round();
        }
    }

    /// Lets one tick pass, and steps the servers until they have no work.
    pub fn run_round(&mut self) {
        for host in &mut self.hosts {
            host.clock = host.clock.saturating_add(ROUND);
        }
        self.client_clock += ROUND;
        self.step_client(None);

        for _ in 0..MAX_STEPS_IN_ROUND {
            let mut is_idle = true;
            for server in 0..self.hosts.len() {
                if self.hosts[server].poll() {
                    self.step(server);
                    is_idle = false;
                }
            }
            if is_idle {
                break;
            }
        }
    }

    /// Makes one step of a server, and carries out its outputs.
    pub fn step(&mut self, server: usize) {
        let host = &mut self.hosts[server];
        let wakeup = host.inbox.iter().position(|input| matches!(input, Input::Wakeup));
        let count = wakeup.map_or(host.inbox.len(), |position| position + 1);
        let inputs: Vec<Input> = host.inbox.drain(..count).collect();

        for output in host.checked.step(host.clock, &inputs) {
            self.carry_out(server, output);
        }
    }

    pub fn push(&mut self, server: usize, input: Input) {
        self.hosts[server].inbox.push_back(input);
    }

    pub fn request(&mut self, server: usize, request: Request) {
        let id = RequestId::new(self.next_number());
        self.push(server, Input::Request(id, request));
    }

    pub fn request_of_client(&mut self, request: Request) {
        let id = RequestId::new(self.next_number());
        self.step_client(Some(ClientInput::Request(id, request)));
    }

    /// Reports a new connection to a server. It is not open yet.
    pub fn accept(&mut self, server: usize, from: &str) -> Connection {
        let connection = Connection::accepted(self.next_number());
        self.push(server, Input::Accepted(connection, from.into()));
        connection
    }

    /// Returns the connections of a server to other servers.
    pub fn connections(&self, server: usize) -> Vec<Connection> {
        let ends = self.routes.keys().filter(|(owner, _)| *owner == server);
        ends.map(|(_, connection)| *connection).collect()
    }

    /// Cuts the power of a server, and starts it again.
    pub fn restart(&mut self, server: usize) {
        for connection in self.connections(server) {
            self.close(server, connection);
        }
        if server == 0 {
            self.step_client(Some(ClientInput::Closed(self.client_connection, String::new())));
        }

        let checked = self.new_machine(server);
        let host = &mut self.hosts[server];
        host.checked = checked;
        host.inbox.clear();
        host.disk.cut_power();
        host.is_paused = false;
    }

    pub fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    fn new_machine(&mut self, server: usize) -> CheckedMachine {
        self.starts += 1;
        let create = || {
            let settings = self.setup.settings(server, self.invitation.as_ref());
            Machine::new(settings, [self.starts; 32]).expect("the settings are valid")
        };
        let machine = create();
        let twin = self.setup.has_twins.then(create);

        if self.invitation.is_none() {
            self.invitation = machine.invitation();
        }
        CheckedMachine::new(machine, twin)
    }

    fn has_group(&self) -> bool {
        let mut has_leader = false;
        for host in &self.hosts {
            let Some(status) = host.checked.machine().status() else { return false };
            if status.configuration.voters().count() < self.hosts.len() {
                return false;
            }
            has_leader |= status.role == Role::Leader;
        }
        has_leader
    }

    fn carry_out(&mut self, server: usize, output: Output) {
        match output {
            Output::Resolve(lookup, address) => {
                let targets = self.hosts[server].lookups.pop().unwrap_or(Ok(vec![address]));
                self.push(server, Input::Resolved(lookup, targets));
            }
            Output::Connect { connection, target, .. } => self.connect(server, connection, &target),
            Output::Send(connection, bytes) => self.send(server, connection, &bytes),
            Output::Close(connection) | Output::Operator(connection, _) => {
                self.close(server, connection);
            }
            Output::Disk(job) => self.hosts[server].disk.submit(job),
            Output::Stopped(Err(error @ Error::Damaged { .. })) => {
                assert!(
                    self.hosts[server].disk.is_damaged,
                    "only power cuts precede this: {error}"
                );
            }
            Output::Event(event @ Event::Diagnostic(Diagnostic::AppendRefused { .. })) => {
                assert!(!self.is_calm, "entries have overtaken others: {event:?}");
            }
            Output::Client(output) => self.on_gateway(server, output),
            _ => {}
        }
    }

    fn connect(&mut self, server: usize, connection: Connection, target: &str) {
        let peer = ADDRESSES[..self.hosts.len()].iter().position(|address| *address == target);
        let Some(peer) = peer.filter(|peer| !self.hosts[*peer].checked.has_stopped()) else {
            return self.push(server, Input::Closed(connection, Cause::Refused("refused".into())));
        };

        let accepted = self.accept(peer, ADDRESSES[server]);
        let forth = Route {
            peer,
            other_end: accepted,
            place: Place::Introduction,
            is_trunk: false,
            frames: 0,
        };
        let back = Route { peer: server, other_end: connection, place: Place::Welcome, ..forth };
        self.routes.insert((server, connection), forth);
        self.routes.insert((peer, accepted), back);
        self.push(peer, Input::Opened(accepted, Access::Member));
        self.push(server, Input::Opened(connection, Access::Member));
    }

    fn send(&mut self, server: usize, connection: Connection, bytes: &[u8]) {
        let Some(route) = self.routes.get_mut(&(server, connection)) else { return };
        let Route { peer, other_end, place, is_trunk, frames } = *route;
        route.place = place.next();
        if route.place == place {
            route.frames += count_frames(bytes);
        }

        if opens_trunk(place, bytes) {
            for end in [(server, connection), (peer, other_end)] {
                self.routes.entry(end).and_modify(|route| route.is_trunk = true);
            }
        }

        let bytes = Bytes::copy_from_slice(bytes);
        self.sent.push((place, bytes.clone()));

        let Some(trap) = self.take_trap(place) else {
            self.push(server, Input::Sent(connection, bytes.len()));
            return self.push(peer, Input::Received(other_end, bytes));
        };

        let count = if let Fault::Miscount(count) = trap.fault { count } else { bytes.len() };
        self.push(server, Input::Sent(connection, count));

        let mut rest = Bytes::from(trap.apply(&bytes, is_trunk.then_some(frames)));
        let first = rest.split_to(trap.split.min(rest.len()));
        self.push(peer, Input::Received(other_end, first));
        self.push(peer, Input::Wakeup);
        self.push(peer, Input::Received(other_end, rest));

        if let Fault::Close(cause) = trap.fault {
            self.push(server, Input::Closed(connection, cause));
            self.close(server, connection);
        }
    }

    /// Returns the trap for the next bytes at this place, if there is one.
    fn take_trap(&mut self, place: Place) -> Option<Trap> {
        let position = self.traps.iter().position(|trap| trap.place == place)?;
        if self.traps[position].skip > 0 {
            self.traps[position].skip -= 1;
            return None;
        }
        Some(self.traps.remove(position))
    }

    fn close(&mut self, server: usize, connection: Connection) {
        if let Some(Route { peer, other_end, .. }) = self.routes.remove(&(server, connection)) {
            self.routes.remove(&(peer, other_end));
            self.push(peer, Input::Closed(other_end, Cause::Unreachable("closed".into())));
        }
    }

    fn on_gateway(&mut self, server: usize, output: GatewayOutput) {
        let for_client = match output {
            GatewayOutput::Send(connection, frame) => {
                self.push(server, Input::Client(GatewayInput::Sent(connection)));
                ClientInput::Received(connection, frame)
            }
            GatewayOutput::Close(connection, _) => ClientInput::Closed(connection, String::new()),
            GatewayOutput::Authenticate(connection, _) => {
                let verdict = GatewayInput::Authenticated(connection, Some(Rights::trusted("")));
                return self.push(server, Input::Client(verdict));
            }
            _ => return,
        };
        if server == 0 {
            self.step_client(Some(for_client));
        }
    }

    fn step_client(&mut self, input: Option<ClientInput>) {
        if !self.setup.has_gateway {
            return;
        }

        let mut outputs = Vec::new();
        self.client.step(self.client_clock, input, &mut outputs);
        for output in outputs {
            match output {
                ClientOutput::Connect { connection, .. } => {
                    self.client_connection = connection;
                    self.push(0, Input::Client(GatewayInput::Opened(connection)));
                    self.step_client(Some(ClientInput::Opened(connection, String::new())));
                }
                ClientOutput::Send(frame) => {
                    self.push(
                        0,
                        Input::Client(GatewayInput::Received(self.client_connection, frame)),
                    );
                }
                ClientOutput::Close(_) => {
                    self.push(0, Input::Client(GatewayInput::Closed(self.client_connection)));
                }
                _ => {}
            }
        }
    }
}

impl Host {
    /// Lets the disk work. Returns whether the server needs a step.
    fn poll(&mut self) -> bool {
        if self.is_paused {
            return false;
        }

        if let Some(done) = self.disk.next_done() {
            self.inbox.push_back(Input::Disk(done));
        }
        !self.inbox.is_empty() || self.checked.machine().next_step() <= self.clock
    }
}

const ROUND: Duration = Duration::from_millis(50);
const MAX_ROUNDS_OF_START: usize = 60;
/// A server whose clock has reached its maximum always needs a step.
const MAX_STEPS_IN_ROUND: usize = 12;
