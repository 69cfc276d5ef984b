//! A real client of the gateway of a bench.

use std::mem::take;

use hamok::clients::{Client, ClientInput, ClientOutput, GatewayInput, Rights};
use hamok::embedding::{Outcome, Reply, Request, RequestId};
use hamok::events::Event;
use hamok::operating::Index;
use hamok::results::Denial;
use hamok::views::NodeView;
use hamok::{Call, Failure, NotExecuted};

use super::bench::{GatewayBench, TICK};

pub(super) struct BenchClient {
    pub(super) events: Vec<Event>,
    pub(super) grants: Vec<Index>,
    client: Client,
    rights: Rights,
    inputs: Vec<ClientInput>,
    /// Its connection at the bench, and its own number for that.
    peer: Option<usize>,
    connection: u64,
    reply: Option<Reply>,
}

impl BenchClient {
    /// It connects with its first call.
    pub(super) fn new(rights: Rights) -> Self {
        Self {
            events: Vec::new(),
            grants: Vec::new(),
            client: Client::new(1, 0),
            rights: rights.configure(|limits| limits.rate = 1_000_000),
            inputs: Vec::new(),
            peer: None,
            connection: 0,
            reply: None,
        }
    }

    pub(super) fn view(&self, bench: &GatewayBench) -> NodeView {
        self.client.view(bench.now)
    }

    pub(super) fn request(&mut self, bench: &mut GatewayBench, request: Request) -> Reply {
        self.inputs.push(ClientInput::Request(RequestId::new(1), request));
        // Only a back-off takes time.
        for _ in 0..7 {
            self.exchange(bench);
            if let Some(reply) = self.reply.take() {
                return reply;
            }
            assert_eq!(self.peer, None, "a call waits without a cause");
            bench.pass(TICK);
        }
        panic!("the client does not reconnect");
    }

    pub(super) fn call<R>(
        &mut self,
        bench: &mut GatewayBench,
        call: Call<R>,
    ) -> Result<R, Failure> {
        let (request, ticket) = call.into_parts().expect("the call is valid");
        ticket.redeem(self.request(bench, request))
    }

    /// Makes a call that must be denied for this reason, or else succeed.
    #[track_caller]
    pub(super) fn expect<R>(
        &mut self,
        bench: &mut GatewayBench,
        call: Call<R>,
        denial: Option<Denial>,
    ) {
        let expected = denial.map(|denial| Failure::NotExecuted(NotExecuted::Denied(denial)));
        assert_eq!(self.call(bench, call).err(), expected);
    }

    /// Returns why a request has not reached the group.
    pub(super) fn obstacle(
        &mut self,
        bench: &mut GatewayBench,
        request: &Request,
    ) -> Option<NotExecuted> {
        match self.request(bench, request.clone()).outcome() {
            Outcome::Done { .. } | Outcome::Refused { .. } => None,
            Outcome::NotExecuted(reason) => Some(*reason),
            outcome @ (Outcome::Unknown(_) | Outcome::Partial { .. }) => {
                panic!("{request:?} ends with {outcome:?}")
            }
        }
    }

    pub(super) fn disconnect(&mut self, bench: &mut GatewayBench) {
        if let Some(peer) = self.peer.take() {
            bench.close(peer);
            self.inputs.push(ClientInput::Closed(self.connection, "reset".into()));
        }
    }

    /// Passes frames in both directions until there are none.
    fn exchange(&mut self, bench: &mut GatewayBench) {
        for _ in 0..100 {
            let mut outputs = Vec::new();
            self.client.step(bench.now, take(&mut self.inputs), &mut outputs);
            for output in outputs {
                self.carry_out(bench, output);
            }

            let Some(peer) = self.peer else { return };
            bench.settle();
            if bench.checks.contains(&peer) {
                bench.authorize(peer, Some(self.rights.clone()));
            }
            for frame in bench.peers[peer].frames.drain(..) {
                self.inputs.push(ClientInput::Received(self.connection, frame));
            }
            if self.inputs.is_empty() {
                return;
            }
        }
        panic!("a client and its gateway exchange frames without end");
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "an adapter ignores the other outputs")]
    fn carry_out(&mut self, bench: &mut GatewayBench, output: ClientOutput) {
        match output {
            ClientOutput::Connect { connection, .. } => {
                self.peer = Some(bench.open());
                self.connection = connection;
                self.inputs.push(ClientInput::Opened(connection, "token".into()));
            }
            ClientOutput::Send(frame) => {
                let peer = self.peer.expect("it is connected");
                bench.accept(GatewayInput::Received(peer as u64, frame));
            }
            ClientOutput::Close(reason) => assert_eq!(self.peer, None, "it disconnects: {reason}"),
            ClientOutput::Reply(reply) => self.reply = Some(reply),
            ClientOutput::Event(event) => self.events.push(event),
            ClientOutput::Granted(index) => self.grants.push(index),
            _ => {}
        }
    }
}
