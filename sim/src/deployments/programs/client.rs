//! Runs a client as a process of the world, so that it has the same connections and faults as a server.

use std::sync::Arc;
use std::time::Duration;

use hamok::clients::{Client, ClientInput, ClientOutput};
use hamok_app::{ClientRunner, Platform};
use hamok_server::{Connection, Input, Level, Output};

use crate::deployments::port::{FrameReader, with_length};
use crate::deployments::process::{Clock, Process, Program};

pub(super) struct ClientProgram {
    pub(super) runner: ClientRunner,
    clock: Arc<Clock>,
    token: String,
    addresses: Vec<String>,
    link: Option<Link>,
    /// The inputs of the next step that come from the program.
    inputs: Vec<ClientInput>,
}

/// The connection of a client.
struct Link {
    /// Its number at the client.
    number: u64,
    reader: FrameReader,
}

impl ClientProgram {
    pub(super) fn new(process: &Process, token: String, addresses: Vec<String>, seed: u64) -> Self {
        let client = Client::new(addresses.len(), seed);
        let clock = Arc::clone(&process.clock);
        let runner = ClientRunner::new(client, None, clock.clone(), process.waker());
        Self { runner, clock, token, addresses, link: None, inputs: Vec::new() }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "a client needs no others")]
    fn translate(&mut self, input: Input, inputs: &mut Vec<ClientInput>) {
        let Some(link) = &mut self.link else { return };
        match input {
            Input::Opened(..) => inputs.push(ClientInput::Opened(link.number, self.token.clone())),
            Input::Received(_, bytes) => {
                for frame in link.reader.read(&bytes) {
                    inputs.push(ClientInput::Received(link.number, frame));
                }
            }
            Input::Closed(..) => {
                inputs.push(ClientInput::Closed(link.number, "the connection has ended".into()));
                self.link = None;
            }
            _ => {}
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the runner takes the others")]
    fn carry_out(&mut self, output: ClientOutput, outputs: &mut Vec<Output>) {
        match output {
            ClientOutput::Connect { connection: number, address } => {
                assert!(self.link.is_none(), "a client has one connection at a time");
                let link = self.link.insert(Link { number, reader: FrameReader::default() });
                let target = self.addresses[address].clone();
                outputs.push(Output::Notice(Level::Info, format!("connects to server {address}")));
                outputs.push(Output::Connect {
                    connection: link.id(),
                    address: target.clone(),
                    target,
                });
            }
            ClientOutput::Send(frame) => {
                if let Some(link) = &self.link {
                    outputs.push(Output::Send(link.id(), with_length(&frame)));
                }
            }
            ClientOutput::TokenNeeded(number) => {
                self.inputs.push(ClientInput::Token(number, self.token.clone()));
            }
            ClientOutput::Close(reason) => {
                outputs.push(Output::Notice(Level::Info, format!("is disconnected: {reason:?}")));
                if let Some(link) = self.link.take() {
                    outputs.push(Output::Close(link.id()));
                }
            }
            _ => {}
        }
    }
}

impl Program for ClientProgram {
    fn step(
        &mut self,
        _: Duration,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        let mut client_inputs = std::mem::take(&mut self.inputs);
        for input in inputs.drain(..) {
            self.translate(input, &mut client_inputs);
        }

        let mut client_outputs = Vec::new();
        let deadline = self.runner.step(&mut client_inputs, &mut client_outputs);
        for output in client_outputs {
            self.carry_out(output, outputs);
        }
        if !self.inputs.is_empty() {
            return Duration::ZERO;
        }
        deadline.saturating_sub(self.clock.now()).min(LONGEST_WAIT)
    }
}

impl Link {
    /// The connections that a process opens have even numbers.
    fn id(&self) -> Connection {
        Connection::new(2 * self.number)
    }
}

const LONGEST_WAIT: Duration = Duration::from_secs(3600);
