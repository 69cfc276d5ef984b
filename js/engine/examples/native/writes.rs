//! The work of `js/bench/writes.ts`, with the native library.

#![expect(clippy::disallowed_types, reason = "it measures time")]

use std::time::Instant;

use hamok::embedding::{Bootstrap, Envelope, Incarnation, Input, Output, RequestId, Ticket};
use hamok::{Cbor, Config, Map, Node, NodeId, Ticks};

const SCORES: Map<String, String, Cbor> = Map::new("scores");

/// Three nodes without disks that exchange encoded messages. The first one leads.
struct Group {
    nodes: Vec<(Node, Vec<Input>)>,
    outputs: Vec<Output>,
    /// All replies have the same type.
    ticket: Option<Ticket<Option<String>>>,
    replies: u64,
}

pub(crate) fn per_second(count: u64, window: u64) -> f64 {
    let ids = [1, 2, 3].map(NodeId::new);
    let node = |id: NodeId| {
        let bootstrap = Bootstrap::Discover { peers: ids.into() };
        let config = Config::latest(id, Incarnation::new(id.get()), bootstrap);
        (Node::new(config).expect("the defaults are valid"), Vec::new())
    };
    let mut group =
        Group { nodes: ids.map(node).into(), outputs: Vec::new(), ticket: None, replies: 0 };
    for _ in 0..100 {
        group.nodes.iter_mut().for_each(|(_, inputs)| inputs.push(Input::Tick(Ticks::new(1))));
        group.settle();
    }
    let leader = group.nodes[0].0.status().leader.expect("a leader is elected").get() as usize - 1;
    let (value, begun) = ("x".repeat(62), Instant::now());
    for number in 0..count {
        let call = SCORES.set(format!("key {}", number % 1000), &value);
        let (request, ticket) = call.into_parts().expect("strings can be encoded");
        group.ticket = Some(ticket);
        group.nodes[leader].1.push(Input::Request(RequestId::new(number), request));
        if (number + 1) % window == 0 || number + 1 == count {
            group.settle();
        }
    }
    assert_eq!(group.replies, count);
    count as f64 / begun.elapsed().as_secs_f64()
}

impl Group {
    fn settle(&mut self) {
        while let Some(at) = self.nodes.iter().position(|(_, inputs)| !inputs.is_empty()) {
            let (node, inputs) = &mut self.nodes[at];
            node.step_all(inputs.drain(..), &mut self.outputs);
            if node.idle_ticks() == Ticks::ZERO {
                inputs.push(Input::Tick(Ticks::ZERO));
            }
            for output in self.outputs.drain(..) {
                match output {
                    Output::Persist(write) => self.nodes[at].1.push(Input::Persisted(write.id())),
                    Output::Send(sent) => {
                        let arrived = Envelope::decode(&sent.encode()).expect("it is not damaged");
                        self.nodes[sent.to().get() as usize - 1].1.push(Input::Receive(arrived));
                    }
                    Output::Reply(reply) => {
                        let ticket = self.ticket.clone().expect("a call was made");
                        ticket.redeem(reply).expect("the write succeeds");
                        self.replies += 1;
                    }
                    Output::Event(_) | Output::Remote(_) => {}
                }
            }
        }
    }
}
