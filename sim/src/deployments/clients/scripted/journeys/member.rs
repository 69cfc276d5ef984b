//! A group of one node, and its gateway. All servers of a journey lead to it.

use std::mem::take;
use std::time::Duration;

use hamok::clients::{Gateway, GatewayInput, GatewayOutput, GatewaySettings};
use hamok::embedding::{Bootstrap, Incarnation, Input, Output, RequestId};
use hamok::{Call, Config, Node, NodeId, Ticks};

pub(super) struct Member {
    pub(super) node: Node,
    /// Whether the requests of the gateway wait, as on a server that is cut off from its group.
    pub(super) is_isolated: bool,
    pub(super) due: Duration,
    gateway: Gateway,
    inputs: Vec<Input>,
    withheld: Vec<Input>,
    next_tick: Duration,
    last_request: u64,
}

impl Member {
    /// Each id founds another group.
    pub(super) fn new(id: u64, now: Duration) -> Self {
        let config = Config::latest(NodeId::new(id), Incarnation::new(id), Bootstrap::Found);
        let mut member = Self {
            gateway: Gateway::new(GatewaySettings::default(), &config, TICK),
            node: Node::new(config).expect("the configuration is valid"),
            is_isolated: false,
            due: now,
            inputs: Vec::new(),
            withheld: Vec::new(),
            next_tick: now,
            last_request: 0,
        };

        member.node.keep_history(64 << 20);
        for _ in 0..30 {
            member.next_tick = now;
            member.step(now);
        }
        member
    }

    pub(super) fn accept(&mut self, now: Duration, input: GatewayInput) {
        self.gateway.accept(now, input);
        self.due = now;
    }

    /// Makes a call in the next step.
    pub(super) fn call<R>(&mut self, call: Call<R>) {
        let (request, _) = call.into_parts().expect("the call is valid");
        self.last_request += 1;
        self.inputs.push(Input::Request(RequestId::new(self.last_request), request));
        self.due = Duration::ZERO;
    }

    pub(super) fn step(&mut self, now: Duration) -> Vec<GatewayOutput> {
        if self.next_tick <= now {
            self.next_tick += TICK;
            self.inputs.push(Input::Tick(Ticks::new(1)));
        }
        self.gateway.requests(&mut self.node, &mut |request| self.withheld.push(request));
        if !self.is_isolated {
            self.inputs.append(&mut self.withheld);
        }

        let mut of_node = Vec::new();
        self.node.step_all(take(&mut self.inputs), &mut of_node);
        for output in of_node {
            if let Some(Output::Persist(write)) = self.gateway.observe(output) {
                self.inputs.push(Input::Persisted(write.id()));
            }
        }
        if self.node.idle_ticks() == Ticks::ZERO {
            self.inputs.push(Input::Tick(Ticks::ZERO));
        }

        let mut outputs = Vec::new();
        let due = self.gateway.flush(now, &mut self.node, &mut outputs);
        let due = if self.inputs.is_empty() { due.min(self.next_tick) } else { now };
        self.due = due.max(now + STEP);
        outputs
    }
}

const TICK: Duration = Duration::from_millis(50);
const STEP: Duration = Duration::from_micros(100);
