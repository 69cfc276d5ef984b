//! Random schedules of events: nodes publish, notify, subscribe, unsubscribe and restart, and the
//! network loses, duplicates and reorders messages.
//!
//! Each life of a subscriber receives an event at most once and in order. Nodes reported as
//! receivers have received the event. Every request has one reply. After the faults, events reach
//! all subscribers.

use std::collections::{BTreeMap, BTreeSet};

use hamok::embedding::{
    Bootstrap, Envelope, Identity, Incarnation, Input, Output, RequestId, Stored, Ticket,
};
use hamok::events::{Emitted, Event};
use hamok::results::Delivered;
use hamok::{Call, Config, Emitter, Failure, Node, NodeId, Ticks};
use proptest::prelude::*;

use crate::support::group::restarted;

const NEWS: Emitter<u64> = Emitter::new("news");
const NODES: usize = 3;

/// A step of a schedule. `envelope` is a position modulo the number of messages in flight.
#[derive(Clone, Debug)]
enum Action {
    Tick { node: usize, ticks: u64 },
    Deliver { envelope: usize },
    Duplicate { envelope: usize },
    Drop { envelope: usize },
    Restart { node: usize },
    Publish { node: usize, timeout: u64 },
    Notify { node: usize },
    Subscribe { node: usize, subscribes: bool },
}

fn action() -> impl Strategy<Value = Action> {
    let node = || 0..NODES;
    prop_oneof![
        8 => (node(), 1..8_u64).prop_map(|(node, ticks)| Action::Tick { node, ticks }),
        24 => any::<usize>().prop_map(|envelope| Action::Deliver { envelope }),
        4 => any::<usize>().prop_map(|envelope| Action::Duplicate { envelope }),
        4 => any::<usize>().prop_map(|envelope| Action::Drop { envelope }),
        1 => node().prop_map(|node| Action::Restart { node }),
        6 => (node(), 5..60_u64).prop_map(|(node, timeout)| Action::Publish { node, timeout }),
        3 => node().prop_map(|node| Action::Notify { node }),
        1 => (node(), any::<bool>())
            .prop_map(|(node, subscribes)| Action::Subscribe { node, subscribes }),
    ]
}

fn id(node: usize) -> NodeId {
    NodeId::new(node as u64 + 1)
}

fn config(node: usize) -> Config {
    let bootstrap = Bootstrap::Discover { peers: (0..NODES).map(id).collect() };
    let mut config = Config::latest(id(node), Incarnation::new(node as u64 + 1), bootstrap);
    config.max_inflight_messages = 2;
    config
}

/// A node, its disk, and the last event that it received from each publisher, by event name.
struct Machine {
    node: Node,
    disk: Stored,
    last: BTreeMap<(Identity, String), u64>,
}

/// The number that was published, and the ticket for its reply.
type Published = (u64, Ticket<Delivered>);

struct World {
    machines: Vec<Machine>,
    in_flight: Vec<Envelope>,
    /// Requests of the current lives without a reply. A publish also has its number.
    pending: BTreeMap<(usize, RequestId), Option<Published>>,
    requests: u64,
    /// The nodes that received each number, in any life.
    delivered_to: BTreeSet<(NodeId, u64)>,
    /// The result of each publish, by its number.
    outcomes: BTreeMap<u64, Delivered>,
    /// Whether a tick input always has length 1.
    single_ticks: bool,
    /// All outputs as text.
    log: Vec<String>,
}

impl World {
    fn new(single_ticks: bool) -> Self {
        let machines = (0..NODES).map(|at| Machine {
            node: Node::new(config(at)).expect("a valid configuration"),
            disk: Stored::new(),
            last: BTreeMap::new(),
        });
        let mut world = Self {
            machines: machines.collect(),
            in_flight: Vec::new(),
            pending: BTreeMap::new(),
            requests: 0,
            delivered_to: BTreeSet::new(),
            outcomes: BTreeMap::new(),
            single_ticks,
            log: Vec::new(),
        };
        world.settle(40);
        for node in 0..NODES {
            world.subscribe(node, true);
        }
        world.settle(40);
        world
    }

    /// Advances all clocks and delivers all messages.
    fn settle(&mut self, ticks: u64) {
        for _ in 0..ticks {
            for node in 0..NODES {
                self.tick(node, 1);
            }
            while !self.in_flight.is_empty() {
                self.deliver(0);
            }
        }
    }

    fn apply(&mut self, action: &Action) {
        let chosen =
            |envelope: &usize, in_flight: &[Envelope]| envelope.checked_rem(in_flight.len());
        match action {
            Action::Tick { node, ticks } => self.tick(*node, *ticks),
            Action::Deliver { envelope } => {
                if let Some(at) = chosen(envelope, &self.in_flight) {
                    self.deliver(at);
                }
            }
            Action::Duplicate { envelope } => {
                if let Some(at) = chosen(envelope, &self.in_flight) {
                    self.in_flight.push(self.in_flight[at].clone());
                }
            }
            Action::Drop { envelope } => {
                if let Some(at) = chosen(envelope, &self.in_flight) {
                    self.in_flight.remove(at);
                }
            }
            Action::Restart { node } => self.restart(*node),
            Action::Publish { node, timeout } => self.publish(*node, *timeout),
            Action::Notify { node } => {
                self.requests += 1;
                let notify = NEWS.notify("notified", self.requests);
                self.request(*node, notify, None);
            }
            Action::Subscribe { node, subscribes } => self.subscribe(*node, *subscribes),
        }
    }

    fn tick(&mut self, node: usize, ticks: u64) {
        let step = |machine: &mut Machine, ticks| {
            let idle = machine.node.idle_ticks();
            let outputs = machine.node.step(Input::Tick(Ticks::new(ticks)));
            assert!(
                outputs.is_empty() || idle.get() <= ticks,
                "{} acted before its idle time was over",
                id(node)
            );
            outputs
        };
        let machine = &mut self.machines[node];
        let outputs: Vec<Output> = if self.single_ticks {
            (0..ticks).flat_map(|_| step(machine, 1)).collect()
        } else {
            step(machine, ticks)
        };
        self.on_outputs(node, outputs);
    }

    fn deliver(&mut self, at: usize) {
        let envelope = self.in_flight.remove(at);
        let node = usize::try_from(envelope.to().get() - 1).expect("node ids are small");
        self.input(node, Input::Receive(envelope));
    }

    fn restart(&mut self, node: usize) {
        let disk = self.machines[node].disk.clone();
        self.machines[node].node =
            Node::restore(restarted(config(node)), disk).expect("the disk can be restored");
        self.machines[node].last.clear();
        self.pending.retain(|(at, _), _| *at != node);
        self.input(node, Input::Tick(Ticks::ZERO));
    }

    fn subscribe(&mut self, node: usize, subscribes: bool) {
        self.requests += 1;
        for event in ["published", "notified"] {
            if subscribes {
                self.request(node, NEWS.subscribe(event, ()), None);
            } else {
                self.request(node, NEWS.unsubscribe(event), None);
            }
            self.requests += 1;
        }
    }

    fn publish(&mut self, node: usize, timeout: u64) {
        self.requests += 1;
        let call = NEWS.publish("published", self.requests);
        let call = call.with_timeout(Ticks::new(timeout));
        let ticket = call.clone().into_parts().expect("the request encodes").1;
        self.request(node, call, Some((self.requests, ticket)));
    }

    fn request<R>(
        &mut self,
        node: usize,
        call: Call<R>,
        publish: Option<(u64, Ticket<Delivered>)>,
    ) {
        let request = RequestId::new(self.requests);
        self.pending.insert((node, request), publish);
        self.input(
            node,
            Input::Request(request, call.into_parts().expect("the request encodes").0),
        );
    }

    fn input(&mut self, node: usize, input: Input) {
        let outputs = self.machines[node].node.step(input);
        self.on_outputs(node, outputs);
    }

    fn on_outputs(&mut self, node: usize, outputs: Vec<Output>) {
        let mut written = None;
        for output in outputs {
            self.log.push(format!("{}: {output}", id(node)));
            match output {
                Output::Persist(write) => {
                    written = Some(write.id());
                    self.machines[node].disk.apply(&write).expect("writes arrive in order");
                }
                Output::Send(envelope) => self.in_flight.push(envelope),
                Output::Reply(reply) => {
                    let pending = self.pending.remove(&(node, reply.id()));
                    let pending = pending.expect("each request of this life has one reply");
                    if let Some((number, ticket)) = pending {
                        self.on_published(number, ticket.redeem(reply));
                    }
                }
                Output::Event(Event::Emitted(emission)) => {
                    let emitted = NEWS.emitted(&emission).expect("no other emitter exists");
                    self.on_emitted(node, emission.from(), emitted.expect("a number decodes"));
                }
                Output::Event(_) => {}
                Output::Remote(call) => panic!("unexpected call to an external store: {call}"),
            }
        }
        if let Some(write) = written {
            self.input(node, Input::Persisted(write));
        }
    }

    fn on_emitted(&mut self, node: usize, from: Identity, emitted: Emitted<u64>) {
        let Emitted { event, payload, .. } = emitted;
        self.delivered_to.insert((id(node), payload));
        let before = self.machines[node].last.insert((from, event.clone()), payload);
        let is_later = before.is_none_or(|before| before < payload);
        assert!(is_later, "{} received {event} {payload} of {from} after {before:?}", id(node));
    }

    fn on_published(&mut self, number: u64, delivered: Result<Delivered, Failure>) {
        match delivered {
            Ok(delivered) => {
                for node in &delivered.received {
                    assert!(
                        self.delivered_to.contains(&(*node, number)),
                        "{node} did not receive {number}"
                    );
                }
                self.outcomes.insert(number, delivered);
            }
            Err(Failure::NotExecuted(_)) => {
                let delivered_to =
                    self.delivered_to.iter().any(|(_, delivered_to)| *delivered_to == number);
                assert!(!delivered_to, "{number} was delivered although it was not executed");
            }
            Err(other) => panic!("unexpected result of a publish: {other}"),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn events_are_delivered_once_in_order_and_acknowledged_correctly(
        actions in prop::collection::vec(action(), 0..200),
    ) {
        let mut world = World::new(false);
        for action in &actions {
            world.apply(action);
        }
        world.settle(120);
        prop_assert!(world.pending.is_empty(), "no reply to {:?}", world.pending.keys());
        for node in 0..NODES {
            let subscribers = world.machines[node].node.emitter(&NEWS).subscribers("published");
            let before = world.machines[node].node.status().counters;
            world.publish(node, 50);
            let number = world.requests;
            world.settle(20);
            let Delivered { received, unanswered, .. } = &world.outcomes[&number];
            prop_assert_eq!((received, unanswered.len()), (&subscribers, 0));
            let others = received.iter().filter(|receiver| **receiver != id(node)).count() as u64;
            let after = world.machines[node].node.status().counters;
            prop_assert_eq!(after.events_acknowledged - before.events_acknowledged, others);
            prop_assert_eq!(world.machines[node].node.status().load.unacknowledged_events, 0);
        }
    }

    #[test]
    fn one_long_tick_equals_many_short_ones_when_events_are_published(
        actions in prop::collection::vec(action(), 0..100),
    ) {
        let [mut many, mut single] = [false, true].map(World::new);
        for action in &actions {
            many.apply(action);
            single.apply(action);
        }
        prop_assert_eq!(many.log, single.log);
    }
}
