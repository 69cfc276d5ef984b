//! A simulated process whose bytes a test chooses. It has its own encoder for the protocol of the manual.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use hamok_server::{Connection, Input, Output};
use serde::Serialize;

use super::stage::ServerStage;
use crate::deployments::pid::Pid;
use crate::deployments::process::Program;
use crate::deployments::spec::Spec;

/// A process that connects to one server.
pub(super) struct Terminal {
    pub(super) pid: Pid,
    pub(super) server: Pid,
    ports: Rc<RefCell<Ports>>,
}

#[derive(Default)]
struct Ports {
    welcome: Option<Vec<u8>>,
    link: Option<Connection>,
    outputs: Vec<Output>,
    connections: BTreeMap<Connection, Port>,
}

#[derive(Default)]
struct Port {
    received: Vec<u8>,
    is_closed: bool,
}

/// The id with which a terminal introduces itself.
pub(super) const TERMINAL_ID: u64 = 77;

/// The purpose in the handshake of a link.
const FOR_MESSAGES: u8 = 0;

impl Terminal {
    /// Starts a server that is alone, and a terminal for it.
    pub(super) fn new(stage: &mut ServerStage) -> Self {
        let spec = stage.single();
        let server = stage.start(spec);
        stage.settle();
        let address = stage.world.address();
        Self::at(stage, &address, server)
    }

    pub(super) fn at(stage: &mut ServerStage, address: &str, server: Pid) -> Self {
        stage.world.host(address).is_raw = true;
        let (pid, ports) =
            stage.world.launch_program(Spec::new(address, &[]), |_| Ports::default());
        Self { pid, server, ports }
    }

    /// From now on, it gives this reply to the handshakes of links.
    pub(super) fn welcome(&self, id: u64, address: &str) {
        let card: Welcome<'_> = Ok((id, address, false, Vec::new()));
        self.ports.borrow_mut().welcome = Some(with_length(&handshake(&card)));
    }

    /// Returns the connection that has last got that reply.
    pub(super) fn link(&self) -> Connection {
        self.ports.borrow().link.expect("the server has opened a link")
    }

    pub(super) fn connect(&self, stage: &mut ServerStage) -> Connection {
        let connection = Connection::new(2 * self.ports.borrow().connections.len() as u64);
        self.ports.borrow_mut().connections.insert(connection, Port::default());
        let address = stage.address(self.server);
        self.emit(stage, Output::Connect { connection, target: address.clone(), address });
        connection
    }

    /// Sends bytes, unless the server has closed the connection.
    pub(super) fn send(&self, stage: &mut ServerStage, connection: Connection, bytes: &[u8]) {
        if !self.is_closed(connection) {
            self.emit(stage, Output::Send(connection, bytes.to_vec().into()));
        }
    }

    pub(super) fn close(&self, stage: &mut ServerStage, connection: Connection) {
        self.emit(stage, Output::Close(connection));
    }

    /// Returns what has arrived since the last call.
    pub(super) fn take(&self, connection: Connection) -> Vec<u8> {
        let mut ports = self.ports.borrow_mut();
        std::mem::take(&mut ports.connections.entry(connection).or_default().received)
    }

    pub(super) fn is_closed(&self, connection: Connection) -> bool {
        self.ports.borrow().connections[&connection].is_closed
    }

    /// Requires that the server closes a connection about this time after the measurement has begun.
    pub(super) fn is_closed_at(&self, stage: &mut ServerStage, connection: Connection, time: u64) {
        stage.run_until(time - 150);
        stage.require(
            !self.is_closed(connection),
            format_args!("a connection was closed before {time} ms"),
        );
        stage.run_until(time + 150);
        stage.require(
            self.is_closed(connection),
            format_args!("a connection is open after {time} ms"),
        );
    }

    /// Carries out an output, and waits for an immediate reply.
    fn emit(&self, stage: &mut ServerStage, output: Output) {
        self.ports.borrow_mut().outputs.push(output);
        stage.world.wake(self.pid);
        stage.run(2);
    }
}

impl Ports {
    /// Surveys get no reply.
    fn on_hello(&mut self, connection: Connection, frame: &[u8]) {
        self.connections.insert(connection, Port::default());
        let introduction = postcard::from_bytes::<(&str, u64, &str, u8)>(&frame[10..]);
        if let Ok((_, _, _, FOR_MESSAGES)) = introduction
            && let Some(welcome) = &self.welcome
        {
            self.outputs.push(Output::Send(connection, welcome.clone().into()));
            self.link = Some(connection);
        }
    }
}

impl Program for Ports {
    #[expect(clippy::wildcard_enum_match_arm, reason = "it needs no other input")]
    fn step(
        &mut self,
        _: Duration,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        for input in inputs.drain(..) {
            match input {
                Input::Received(connection, bytes)
                    if !self.connections.contains_key(&connection) =>
                {
                    self.on_hello(connection, &bytes)
                }
                Input::Received(connection, bytes) => {
                    self.connections.entry(connection).or_default().received.extend(bytes)
                }
                Input::Closed(connection, _) => {
                    self.connections.entry(connection).or_default().is_closed = true
                }
                _ => {}
            }
        }
        for output in self.outputs.drain(..) {
            let is_late = matches!(&output, Output::Send(connection, _) if self.connections[connection].is_closed);
            if !is_late {
                outputs.push(output);
            }
        }
        Duration::from_secs(60)
    }
}

/// Returns the handshake of a node that wants to send messages.
pub(super) fn hello(cluster: &str, address: &str) -> Vec<u8> {
    handshake(&(cluster, TERMINAL_ID, address, FOR_MESSAGES))
}

/// Returns the handshake of a running process that has no data.
fn handshake(message: &impl Serialize) -> Vec<u8> {
    let mut bytes = b"hamok\x01".to_vec();
    postcard::to_extend(&(message, FEATURES), &mut bytes).expect("it is plain data");
    // A profile with the process 77, the pid 0 and `is_running`. Its other fields are empty, and it is no probe.
    bytes.extend([1, 77, 0, 1]);
    bytes.extend([0; 13]);

    let mut checksum = 0xcbf2_9ce4_8422_2325_u64;
    for byte in &bytes {
        checksum = (checksum ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    }
    bytes.extend(checksum.to_be_bytes());
    bytes.extend(b"sum\xff");
    bytes
}

pub(super) fn with_length(content: &[u8]) -> Vec<u8> {
    [&(content.len() as u32).to_be_bytes(), content].concat()
}

/// The part of a reply before its features.
pub(super) type Welcome<'a> = Result<(u64, &'a str, bool, Vec<(u64, &'a str)>), ()>;

pub(super) fn frame(kind: u8, content: &[u8]) -> Vec<u8> {
    let [high, low] = (content.len() as u16 + 4).to_be_bytes();
    [&[0, 0, high, low, kind, !high, !low, !kind], content].concat()
}

pub(super) fn numbers(kind: u8, numbers: &[u64]) -> Vec<u8> {
    let mut content = Vec::new();
    for number in numbers {
        content.extend(number.to_be_bytes());
        content.extend((!number).to_be_bytes());
    }
    frame(kind, &content)
}

// The kinds of frames in a stream.
pub(super) const START: u8 = 0;
pub(super) const WHOLE: u8 = 1;
pub(super) const PIECE: u8 = 2;
pub(super) const LAST_PIECE: u8 = 3;
pub(super) const RECEIVED: u8 = 4;

/// Streams, bundles and a checksum.
pub(super) const FEATURES: u8 = 7;
