//! A client of the node on a bench, with its gateway.

use std::sync::Arc;
use std::time::Duration;

use hamok::clients::{
    Client, ClientInput, ClientOutput, Gateway, GatewayInput, GatewayOutput, GatewaySettings,
    Rights,
};
use hamok_app::{ClientRunner, Runner, Settings};

use super::probe::Probe;
use crate::deployments::process::Wakeup;

pub(super) struct AttachedClient {
    pub(super) runner: ClientRunner,
    pub(super) gateway: Gateway,
    wakeup: Arc<Wakeup>,
    inputs: Vec<ClientInput>,
    connection: u64,
    client_due: Duration,
    gateway_due: Duration,
}

impl AttachedClient {
    pub(super) fn new(settings: &Settings, probe: Arc<Probe>) -> Self {
        let wakeup = Arc::new(Wakeup::default());
        Self {
            runner: ClientRunner::new(Client::new(1, 1), None, probe, Arc::clone(&wakeup).into()),
            gateway: Gateway::new(GatewaySettings::default(), &settings.config, settings.tick),
            wakeup,
            inputs: Vec::new(),
            connection: 0,
            client_due: Duration::ZERO,
            gateway_due: Duration::ZERO,
        }
    }

    pub(super) fn next_step(&self) -> Duration {
        if self.wakeup.is_set() || !self.inputs.is_empty() {
            return Duration::ZERO;
        }
        self.client_due.min(self.gateway_due)
    }

    /// Steps the client, and passes its requests to the node.
    pub(super) fn before_step(&mut self, now: Duration, member: &mut Runner) {
        self.wakeup.take();
        let mut outputs = Vec::new();
        self.client_due = self.runner.step(&mut self.inputs, &mut outputs);

        for output in outputs {
            if let ClientOutput::Connect { connection, .. } = output {
                self.connection = connection;
                self.gateway.accept(now, GatewayInput::Opened(connection));
                self.inputs.push(ClientInput::Opened(connection, String::new()));
            } else if let ClientOutput::Send(frame) = output {
                self.gateway.accept(now, GatewayInput::Received(self.connection, frame));
            }
        }

        let mut requests = Vec::new();
        self.gateway.requests(&mut member.node(), &mut |request| requests.push(request));
        for request in requests {
            member.push(request);
        }
    }

    /// Passes the frames of the gateway to the client.
    pub(super) fn after_step(&mut self, now: Duration, member: &Runner) {
        let mut outputs = Vec::new();
        self.gateway_due = self.gateway.flush(now, &mut member.node(), &mut outputs);

        for output in outputs {
            let input = if let GatewayOutput::Send(connection, frame) = output {
                self.inputs.push(ClientInput::Received(connection, frame));
                GatewayInput::Sent(connection)
            } else if let GatewayOutput::Authenticate(connection, _) = output {
                GatewayInput::Authenticated(connection, Some(Rights::trusted("test")))
            } else if let GatewayOutput::Close(connection, ..) = output {
                self.inputs.push(ClientInput::Closed(connection, String::new()));
                GatewayInput::Closed(connection)
            } else if let GatewayOutput::Limit(..) = output {
                continue;
            } else {
                panic!("the gateway emits {output:?}");
            };
            self.gateway.accept(now, input);
            self.gateway_due = now;
        }
    }
}
