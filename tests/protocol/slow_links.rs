//! Large values on slow links, on which heartbeats overtake them.

use std::collections::{BTreeMap, VecDeque};

use hamok::embedding::{Bootstrap, Envelope, Incarnation, Input, Outcome, Output, RequestId};
use hamok::operating::Role;
use hamok::{Call, Config, Emitter, Map, Node, NodeId, Ticks};

const VALUES: Map<u8, String> = Map::new("values");
const NEWS: Emitter<String, u8> = Emitter::new("news");
/// A value needs three election timeouts on a link.
const VALUE_BYTES: usize = 90_000;
const BYTES_PER_TICK: usize = 3_000;

#[test]
fn a_value_crosses_each_link_once() {
    let mut group = Group::new(|_| {});
    let (leader, follower) = group.roles();
    let term = group.nodes[leader].status().term;
    group.call(leader, VALUES.set(1, value()));
    assert_eq!(group.copies("AppendEntries"), 2);
    group.call(follower, VALUES.set(2, value()));
    assert_eq!((group.copies("Propose"), group.copies("AppendEntries")), (1, 4));
    assert_eq!(group.nodes[leader].status().term, term);
}

#[test]
fn a_value_behind_a_call_that_has_timed_out_crosses_its_link_once() {
    let mut group = Group::new(|_| {});
    let (leader, follower) = group.roles();
    group.call(follower, VALUES.set(1, "opens the session"));

    // When the first call ends, the second one has left a gap, and the third one is still on its way.
    group.request(follower, VALUES.set(1, value()));
    let impatient = group.request(follower, VALUES.set(2, "small").with_timeout(Ticks::new(5)));
    group.must_fail = Some(impatient);
    group.request(follower, VALUES.set(3, value().repeat(2)));
    group.run(75);
    assert_eq!(group.pending, 1);
    assert!(!group.links[&(follower, leader)].is_empty());

    group.run(200);
    assert_eq!((group.pending, group.copies("Propose")), (0, 1 + 2));
}

#[test]
fn an_event_crosses_its_link_once() {
    let mut group = Group::new(|_| {});
    group.call(1, NEWS.subscribe("large", 1));
    group.call(0, NEWS.publish("large", value()));
    assert_eq!(group.copies("Publish"), 1);
}

#[test]
fn a_snapshot_crosses_its_link_once() {
    let mut group = Group::new(|config| {
        config.max_log_entries = 4;
        config.trailing_log_bytes = 0;
    });
    let (leader, follower) = group.roles();
    group.cut_off = Some(follower);
    group.call(leader, VALUES.set(1, value()));
    (0..8).for_each(|_| group.call(leader, VALUES.set(2, "small")));
    group.cut_off = None;
    group.run(100);
    assert_eq!(group.nodes[follower].map(&VALUES).len(), 2);
    assert_eq!(group.copies("InstallSnapshot"), 1);
}

#[test]
fn a_value_that_is_lost_from_a_backlog_is_sent_again() {
    for (ticks, lost, copies) in [(15, "Propose", 2), (45, "AppendEntries", 4)] {
        let mut group = Group::new(|_| {});
        let (_, follower) = group.roles();
        group.request(follower, VALUES.set(1, value()));
        group.run(ticks);
        group.links.clear();
        group.run(100);
        assert_eq!((group.pending, group.copies(lost)), (0, copies), "{lost}");
    }
}

#[test]
fn a_backlog_is_no_quorum() {
    let mut group = Group::new(|_| {});
    let (leader, _) = group.roles();
    group.call(leader, VALUES.set(1, "opens the session"));
    group.request(leader, VALUES.set(1, value()));
    group.cut_off = Some(leader);
    group.run(21);
    assert!(group.links.values().any(|link| !link.is_empty()));
    assert_ne!(group.nodes[leader].status().role, Role::Leader);
}

fn value() -> String {
    "x".repeat(VALUE_BYTES)
}

#[derive(Default)]
struct Group {
    nodes: Vec<Node>,
    links: BTreeMap<(usize, usize), VecDeque<Waiting>>,
    inputs: VecDeque<(usize, Input)>,
    /// A node for which all new envelopes are lost.
    cut_off: Option<usize>,
    /// The bytes that were sent, by the kind of their message.
    bytes: BTreeMap<&'static str, usize>,
    requests: u64,
    pending: usize,
    /// All other requests must succeed.
    must_fail: Option<RequestId>,
}

struct Waiting {
    envelope: Envelope,
    since: Ticks,
    bytes_left: usize,
}

impl Group {
    fn new(configure: fn(&mut Config)) -> Self {
        let node = |id| {
            let bootstrap = Bootstrap::Discover { peers: (1..=3).map(NodeId::new).collect() };
            let mut config = Config::latest(NodeId::new(id), Incarnation::new(id), bootstrap);
            config.request_timeout = Ticks::new(400);
            configure(&mut config);
            Node::new(config).expect("a valid configuration")
        };
        let mut group = Self { nodes: (1..=3).map(node).collect(), ..Self::default() };
        group.run(100);
        group
    }

    /// Returns the leader and a follower.
    fn roles(&self) -> (usize, usize) {
        let leader = self.nodes.iter().position(|node| node.status().role == Role::Leader);
        leader.map(|leader| (leader, (leader + 1) % 3)).expect("a node leads")
    }

    fn copies(&self, kind: &str) -> usize {
        self.bytes[kind] / VALUE_BYTES
    }

    fn request<R>(&mut self, node: usize, call: Call<R>) -> RequestId {
        let (request, _) = call.into_parts().expect("it can be encoded");
        self.requests += 1;
        self.pending += 1;

        let id = RequestId::new(self.requests);
        self.step(node, Input::Request(id, request));
        id
    }

    fn call<R>(&mut self, node: usize, call: Call<R>) {
        self.request(node, call);
        self.run(100);
        assert_eq!(self.pending, 0);
    }

    fn run(&mut self, ticks: usize) {
        for _ in 0..ticks {
            self.inputs.extend((0..3).map(|node| (node, Input::Tick(Ticks::new(1)))));
            for (&(_, to), link) in &mut self.links {
                let Some(first) = link.front_mut() else { continue };
                first.bytes_left = first.bytes_left.saturating_sub(BYTES_PER_TICK);
                if first.bytes_left == 0 {
                    self.inputs
                        .extend(link.pop_front().map(|it| (to, Input::Receive(it.envelope))));
                }
            }
            while let Some((node, input)) = self.inputs.pop_front() {
                self.step(node, input);
            }
        }
    }

    fn step(&mut self, at: usize, input: Input) {
        let node = &mut self.nodes[at];
        for first in self.links.range((at, 0)..(at, 3)).filter_map(|(_, link)| link.front()) {
            node.report_backlog(first.envelope.to(), first.since);
        }
        let since = node.uptime();
        for output in node.step(input) {
            match output {
                Output::Persist(write) => self.inputs.push_back((at, Input::Persisted(write.id()))),
                Output::Send(envelope) => self.send(at, envelope, since),
                Output::Reply(reply) => {
                    let is_done = matches!(reply.outcome(), Outcome::Done { .. });
                    assert_eq!(is_done, self.must_fail != Some(reply.id()), "{reply:?}");
                    self.pending -= 1;
                }
                Output::Event(_) | Output::Remote(_) => {}
            }
        }
    }

    fn send(&mut self, from: usize, envelope: Envelope, since: Ticks) {
        let to = usize::try_from(envelope.to().get() - 1).expect("the id is small");
        if self.cut_off == Some(to) {
            return;
        }
        let bytes_left = envelope.encode().len();
        *self.bytes.entry(envelope.kind()).or_default() += bytes_left;
        if envelope.may_overtake() {
            self.inputs.push_back((to, Input::Receive(envelope)));
        } else {
            let link = self.links.entry((from, to)).or_default();
            link.push_back(Waiting { envelope, since, bytes_left });
        }
    }
}
