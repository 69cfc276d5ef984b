//! Runs the gateway around the steps of the node.

use hamok::clients::{Gateway, GatewayInput, GatewayOutput, Goodbye};
use hamok::{Config, Input, Node};
use hamok_app::Runner;

use crate::machine::io::Output;
use crate::machine::network::Io;
use crate::settings::Settings;

pub(crate) struct Clients {
    pub(crate) gateway: Gateway,
    requests: Vec<Input>,
    outputs: Vec<GatewayOutput>,
}

const HISTORY_BYTES: u64 = 64 << 20;

impl Clients {
    /// Begins the history of a node, and returns its gateway if it serves clients.
    pub(crate) fn start(node: &mut Node, config: &Config, settings: &Settings) -> Option<Self> {
        if let Some(bytes) =
            settings.history_bytes.or(settings.clients.as_ref().map(|_| HISTORY_BYTES))
        {
            node.keep_history(bytes);
        }
        let gateway = Gateway::new(settings.clients.clone()?, config, settings.tick);
        Some(Self { gateway, requests: Vec::new(), outputs: Vec::new() })
    }

    /// Passes an input to the gateway. Without one, the server starts or stops, and turns clients away.
    pub(crate) fn accept(clients: Option<&mut Self>, input: GatewayInput, io: &mut Io) {
        if let Some(clients) = clients {
            clients.gateway.accept(io.now, input);
        } else if let GatewayInput::Opened(id) = input {
            io.outputs.push(Output::Client(GatewayOutput::Close(id, Goodbye::Unavailable)));
        }
    }

    pub(crate) fn make_requests(&mut self, runner: &mut Runner) {
        self.gateway.requests(&mut runner.node(), &mut |request| self.requests.push(request));
        self.requests.drain(..).for_each(|request| runner.push(request));
    }

    pub(crate) fn flush(&mut self, runner: &Runner, io: &mut Io) {
        let next = self.gateway.flush(io.now, &mut runner.node(), &mut self.outputs);
        io.outputs.extend(self.outputs.drain(..).map(Output::Client));
        if io.is_due(next) {
            io.step_again();
        }
    }

    pub(crate) fn stop(mut self, io: &mut Io) {
        self.gateway.close_all(&mut self.outputs);
        io.outputs.extend(self.outputs.into_iter().map(Output::Client));
    }
}
