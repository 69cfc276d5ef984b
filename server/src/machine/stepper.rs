//! Steps the node, with its ticks and with the gateway for clients.
//!
//! Only this file joins the gateway and the node. The gateway needs these calls, in this order:
//!
//! 1. `accept` for what has arrived from clients;
//! 2. `requests` before each step of the node, and `observe` for each output of that step;
//! 3. `flush` after the last step.

use std::mem;
use std::time::Duration;

use hamok::clients::{Gateway, GatewayInput, GatewayOutput, GatewayStatus, Goodbye};
use hamok::embedding::{Reply, Request, RequestId, Ticker};
use hamok::events::Event;
use hamok::{Config, Node, Ticks};

use super::context::Context;
use super::departure::Departure;
use super::io::{Output, Rejection};
use super::slot::Slot;
use super::trace::{NodeStep, Trace};
use super::unsent::Unsent;
use crate::settings::Settings;

/// It exists while its node runs.
pub(crate) struct Stepper {
    ticker: Ticker,
    gateway: Option<Gateway>,
    /// The inputs of the node's next step.
    inputs: Vec<hamok::embedding::Input>,
    /// The requests of the program. They come last, so they see what has arrived with them.
    requests: Vec<(RequestId, Request)>,
    pub(crate) departure: Departure,
    /// The number of requests that the server has made itself, and the replies that it has not taken yet.
    own_requests: u64,
    pub(crate) own_replies: Vec<Reply>,
    /// `None` once the node has had a leader.
    pub(crate) unsent: Option<Unsent>,
    /// That of the node. It is a copy, since each access to the node competes with its readers.
    pub(crate) uptime: Ticks,
    /// The time of the clock at which the node has work.
    due: Duration,
    /// Buffers that are empty between two calls.
    of_node: Vec<hamok::embedding::Output>,
    of_gateway: Vec<GatewayOutput>,
}

/// The default history of a server that serves clients.
const HISTORY_BYTES: u64 = 64 << 20;
/// The ids of the requests that the server makes itself. The gateway counts from 2⁶³, and never reaches them.
const FIRST_OWN_ID: u64 = u64::MAX << 32;

impl Stepper {
    /// Prepares a node for its first step.
    pub(crate) fn new(node: &mut Node, config: &Config, settings: &Settings) -> Self {
        let default_history = settings.clients.is_some().then_some(HISTORY_BYTES);
        if let Some(bytes) = settings.history_bytes.or(default_history) {
            node.keep_history(bytes);
        }
        if settings.omits_change_events {
            node.omit_change_events();
        }
        // Not in a game, where another step may take a frame.
        if settings.clients.is_some() {
            node.send_before_applying();
        }

        let limits = settings.clients.clone();
        Self {
            ticker: Ticker::new(config, settings.tick),
            gateway: limits.map(|limits| Gateway::new(limits, config, settings.tick)),
            inputs: Vec::new(),
            requests: Vec::new(),
            departure: Departure::default(),
            own_requests: 0,
            own_replies: Vec::new(),
            unsent: Some(Unsent::new(config)),
            uptime: node.uptime(),
            due: Duration::ZERO,
            of_node: Vec::new(),
            of_gateway: Vec::new(),
        }
    }

    /// Adds the ticks up to this time. They must precede the messages that have arrived until then. Otherwise
    /// those seem older than they are, and locks are not safe.
    pub(crate) fn tick(&mut self, clock: Duration, slot: &impl Slot) {
        self.ticker.advance(clock, || slot.node(), &mut self.inputs);
    }

    /// Whether the next step follows a pause, of which the node does not get all ticks.
    pub(crate) fn omits_ticks(&self) -> bool {
        self.inputs.iter().any(|input| matches!(input, hamok::embedding::Input::Resumed))
    }

    pub(crate) fn push(&mut self, input: hamok::embedding::Input) {
        self.inputs.push(input);
    }

    pub(crate) fn request(&mut self, id: RequestId, request: Request) {
        debug_assert!(!Gateway::owns(id), "the machine rejects the ids of the gateway");
        self.departure.on_request(id, &request);
        self.requests.push((id, request));
    }

    /// Makes a request of the server itself.
    pub(crate) fn own_request(&mut self, request: Request) -> RequestId {
        let id = RequestId::new(FIRST_OWN_ID | self.own_requests);
        self.own_requests += 1;
        self.push(hamok::embedding::Input::Request(id, request));
        id
    }

    /// Repeats what the program has closed on the former node, and its pending requests.
    pub(crate) fn take_over(&mut self, closings: Vec<Request>, pending: Vec<(RequestId, Request)>) {
        for request in closings {
            self.own_request(request);
        }
        for (id, request) in pending {
            self.request(id, request);
        }
    }

    pub(crate) fn accept(&mut self, input: GatewayInput, context: &mut Context) {
        match &mut self.gateway {
            Some(gateway) => gateway.accept(context.now, input),
            None => turn_away(&input, context),
        }
    }

    /// Lets rights expire in a time that [`Context::now`] omits. [`Duration::MAX`] if its length is unknown.
    pub(crate) fn on_pause(&mut self, missed: Duration) {
        if let Some(gateway) = &mut self.gateway
            && !missed.is_zero()
        {
            gateway.on_pause(missed);
        }
    }

    /// Makes one step of the node. Fills the empty `outputs` with its outputs, except for the replies to clients.
    pub(crate) fn step(
        &mut self,
        slot: &mut impl Slot,
        context: &mut Context,
        outputs: &mut Vec<hamok::embedding::Output>,
    ) {
        debug_assert!(outputs.is_empty(), "the outputs of the last step were carried out");
        let has_tick =
            self.inputs.iter().any(|input| matches!(input, hamok::embedding::Input::Tick(_)));
        if let Some(gateway) = &mut self.gateway {
            gateway.requests(&mut slot.node_mut(), &mut |request| self.inputs.push(request));
        }
        let copies = if self.unsent.is_some() { self.requests.clone() } else { Vec::new() };
        for (id, request) in self.requests.drain(..) {
            self.inputs.push(hamok::embedding::Input::Request(id, request));
        }

        if context.is_traced {
            self.step_traced(slot, context);
        } else {
            self.due = slot.step(&mut self.ticker, &mut self.inputs, &mut self.of_node);
        }
        if has_tick {
            self.uptime = slot.node().uptime();
        }
        debug_assert_eq!(self.uptime, slot.node().uptime(), "only ticks change the uptime");

        self.departure.on_outputs(&self.of_node);
        if self.own_requests > 0 {
            for output in self.of_node.extract_if(.., |output| is_own_reply(output)) {
                if let hamok::embedding::Output::Reply(reply) = output {
                    self.own_replies.push(reply);
                }
            }
        }
        if let Some(unsent) = &mut self.unsent {
            unsent.on_step(copies, &self.of_node, self.uptime);
            if self.of_node.iter().any(names_leader) {
                self.unsent = None;
            }
        }

        match &mut self.gateway {
            Some(gateway) => {
                outputs.extend(self.of_node.drain(..).filter_map(|output| gateway.observe(output)));
            }
            None => mem::swap(outputs, &mut self.of_node),
        }
    }

    /// Reports the ticks and what follows them as two steps, so that checkers see the status between them. That
    /// changes nothing for the node, which finishes a tick before it takes the next input.
    fn step_traced(&mut self, slot: &mut impl Slot, context: &mut Context) {
        let last_tick =
            self.inputs.iter().rposition(|input| matches!(input, hamok::embedding::Input::Tick(_)));
        let rest = self.inputs.split_off(last_tick.map_or(0, |position| position + 1));

        for inputs in [mem::take(&mut self.inputs), rest] {
            let mut outputs = Vec::new();
            self.due = slot.step(&mut self.ticker, &mut inputs.clone(), &mut outputs);
            self.of_node.extend(outputs.iter().cloned());
            if !inputs.is_empty() {
                let step = NodeStep { inputs, outputs, after: slot.status() };
                context.trace(|| Trace::Stepped(Box::new(step)));
            }
        }
    }

    /// Sends the results and the changes of the last steps to the clients.
    pub(crate) fn flush(&mut self, slot: &mut impl Slot, context: &mut Context) {
        debug_assert!(
            self.requests.is_empty() && self.of_node.is_empty(),
            "a step leaves nothing over"
        );
        let Some(gateway) = &mut self.gateway else { return };

        let next = gateway.flush(context.now, &mut slot.node_mut(), &mut self.of_gateway);
        context.outputs.extend(self.of_gateway.drain(..).map(Output::Client));
        if context.is_due(next) {
            context.step_again();
        }
    }

    /// Drops the messages that wait for the node's next step.
    pub(crate) fn drop_messages(&mut self) {
        self.inputs.retain(|input| !matches!(input, hamok::embedding::Input::Receive(_)));
    }

    pub(crate) fn has_inputs(&self) -> bool {
        !self.inputs.is_empty()
    }

    /// Returns the time of the clock at which the node needs its next step.
    pub(crate) fn next_step(&self) -> Duration {
        if self.has_inputs() { Duration::ZERO } else { self.due }
    }

    pub(crate) fn clients(&self) -> Option<GatewayStatus> {
        self.gateway.as_ref().map(Gateway::status)
    }

    /// Closes the connections of all clients. The inputs that wait never reach the node.
    pub(crate) fn stop(mut self, context: &mut Context) {
        for (id, _) in self.requests {
            context.outputs.push(Output::Rejected(id, Rejection::NotRunning));
        }

        if let Some(gateway) = &mut self.gateway {
            gateway.close_all(&mut self.of_gateway);
            context.outputs.extend(self.of_gateway.drain(..).map(Output::Client));
        }
    }
}

fn is_own_reply(output: &hamok::embedding::Output) -> bool {
    matches!(output, hamok::embedding::Output::Reply(reply) if reply.id().get() >= FIRST_OWN_ID)
}

fn names_leader(output: &hamok::embedding::Output) -> bool {
    matches!(output, hamok::embedding::Output::Event(Event::LeaderChanged { leader: Some(_), .. }))
}

/// Closes the new connection of a client while no gateway runs.
pub(crate) fn turn_away(input: &GatewayInput, context: &mut Context) {
    if let GatewayInput::Opened(connection) = input {
        context
            .outputs
            .push(Output::Client(GatewayOutput::Close(*connection, Goodbye::Unavailable)));
    }
}
