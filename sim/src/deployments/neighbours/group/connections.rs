//! The connections between the clients and the gateway, and their faults.

use std::time::Duration;

use hamok::clients::{ClientInput, GatewayInput, GatewayOutput, GatewayStatus, Rights};

use super::{Checks, Group, Process};

impl Group {
    /// Ends the connection of a client, and refuses its token from now on.
    pub(in crate::deployments::neighbours) fn refuse(&mut self, client: Process) {
        let Process::Client(number) = client else { unreachable!("a member has no token") };
        self.users[number].rights = None;
        self.close(self.users[number].link);
    }

    /// Changes what the check returns for a client, and leaves its connection open.
    pub(in crate::deployments::neighbours) fn set_rights(
        &mut self,
        client: Process,
        rights: Option<Rights>,
    ) {
        let Process::Client(number) = client else { unreachable!("a member has no token") };
        self.users[number].rights = rights;
    }

    /// Lets the check refuse the token of a client. The client gets a new one if it asks.
    pub(in crate::deployments::neighbours) fn expire_token(&mut self, client: Process) {
        let Process::Client(number) = client else { unreachable!("a member has no token") };
        self.users[number].token += 1;
    }

    /// Refuses the token of a client for this time, and runs until it has connected again.
    pub(in crate::deployments::neighbours) fn suspend(&mut self, client: Process, time: Duration) {
        let Process::Client(number) = client else { return };
        let rights = self.users[number].rights.clone();
        self.refuse(client);
        self.run_for(time);

        self.users[number].rights = rights;
        let last_link = self.last_link;
        let end = self.now() + time;
        while self.users[number].link <= last_link && self.now() < end {
            self.run_for(self.round);
        }
        self.run_for(Duration::from_secs(1));
    }

    /// Ends the connection of a client, which then opens another one.
    pub(in crate::deployments::neighbours) fn reset(&mut self, client: Process) {
        if let Process::Client(number) = client {
            self.close(self.users[number].link);
        }
    }

    /// Limits the rate at which frames reach a client.
    pub(in crate::deployments::neighbours) fn set_rate(
        &mut self,
        client: Process,
        bytes_per_second: Option<u64>,
    ) {
        let Process::Client(number) = client else { unreachable!("a member has no frames") };
        self.users[number].bytes_per_second = bytes_per_second;
    }

    pub(in crate::deployments::neighbours) fn connections_of(&self, client: Process) -> u64 {
        let Process::Client(number) = client else { unreachable!("a member has no connection") };
        self.users[number].connections
    }

    pub(in crate::deployments::neighbours) fn gateway_status(&self) -> GatewayStatus {
        self.gateway.status()
    }

    pub(in crate::deployments::neighbours) fn pass_to_gateway(&mut self, input: GatewayInput) {
        self.gateway.accept(self.now(), input);
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are only recorded")]
    pub(super) fn carry_out(&mut self, output: GatewayOutput) {
        match output {
            GatewayOutput::Send(link, frame) => {
                let Some(&number) = self.links.get(&link) else { return };
                self.users[number].frames.push_back(frame);
                self.deliver_frames(number);
            }
            GatewayOutput::Authenticate(link, token) => self.check(link, &token),
            GatewayOutput::CancelCheck(link) => {
                self.for_adapter.push(output);
                self.pass_to_gateway(GatewayInput::CheckUnavailable(link));
            }
            GatewayOutput::Close(link, _) => self.close(link),
            other => self.for_adapter.push(other),
        }
    }

    fn check(&mut self, link: u64, token: &str) {
        let user = self.links.get(&link).map(|number| &self.users[*number]);
        let user = user.filter(|user| user.token.to_string() == token);
        let rights = user.and_then(|user| user.rights.clone());
        match self.checks {
            Checks::Work => self.pass_to_gateway(GatewayInput::Authenticated(link, rights)),
            Checks::Hang => {}
            Checks::AreUnavailable => self.pass_to_gateway(GatewayInput::CheckUnavailable(link)),
        }
    }

    /// Lets one round pass on the link of a client.
    pub(super) fn advance_link(&mut self, number: usize) {
        let user = &mut self.users[number];
        if let Some(rate) = user.bytes_per_second.filter(|_| !user.frames.is_empty()) {
            user.arrived_bytes += rate * self.round.as_millis() as u64 / 1_000;
        }
        self.deliver_frames(number);
    }

    fn deliver_frames(&mut self, number: usize) {
        let now = self.now();
        let user = &mut self.users[number];
        while let Some(frame) = user.frames.front().cloned() {
            if user.bytes_per_second.is_some() {
                let Some(rest) = user.arrived_bytes.checked_sub(frame.len() as u64) else { return };
                user.arrived_bytes = rest;
            }

            user.frames.pop_front();
            user.inputs.push(ClientInput::Received(user.connection, frame));
            self.gateway.accept(now, GatewayInput::Sent(user.link));
        }
    }

    pub(super) fn open(&mut self, number: usize, connection: u64) {
        self.last_link += 1;
        self.links.insert(self.last_link, number);

        let user = &mut self.users[number];
        user.link = self.last_link;
        user.connection = connection;
        user.connections += 1;
        user.inputs.push(ClientInput::Opened(connection, user.token.to_string()));
        self.gateway.accept(self.now(), GatewayInput::Opened(self.last_link));
    }

    pub(super) fn close(&mut self, link: u64) {
        let Some(number) = self.links.remove(&link) else { return };
        let user = &mut self.users[number];
        user.frames.clear();
        user.inputs.push(ClientInput::Closed(user.connection, "closed".into()));
        self.gateway.accept(self.now(), GatewayInput::Closed(link));
    }
}
