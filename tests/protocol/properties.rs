//! Properties under random schedules of crashes, lost messages and retries: any prefix of a file
//! can be restored, a retried command takes effect once, and a snapshot with the later entries
//! gives the same state as the whole log.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Outcome, Output, Preceding, Request, RequestId,
    Sequence, SessionId, Stored, Write,
};
use hamok::events::{Event, MapEvent};
use hamok::operating::Index;
use hamok::{Config, Map, Node, NodeId, Ticks};
use proptest::prelude::*;

use crate::support::group::restarted;

const SCORES: Map<u8, u64> = Map::new("scores");
const NODES: usize = 3;

/// A step of a schedule. `envelope` is a position modulo the number of messages in flight.
#[derive(Clone, Debug)]
enum Action {
    Tick {
        node: usize,
        ticks: u64,
    },
    Deliver {
        envelope: usize,
    },
    Duplicate {
        envelope: usize,
    },
    Drop {
        envelope: usize,
    },
    Confirm {
        node: usize,
    },
    /// Restarts the node. Only the first `kept` unconfirmed writes survive.
    Crash {
        node: usize,
        kept: usize,
    },
    /// Sends the command with this sequence number to a node, possibly again.
    Send {
        node: usize,
        sequence: u64,
    },
}

fn action() -> impl Strategy<Value = Action> {
    let node = || 0..NODES;
    prop_oneof![
        6 => (node(), 1..8_u64).prop_map(|(node, ticks)| Action::Tick { node, ticks }),
        20 => any::<usize>().prop_map(|envelope| Action::Deliver { envelope }),
        2 => any::<usize>().prop_map(|envelope| Action::Duplicate { envelope }),
        2 => any::<usize>().prop_map(|envelope| Action::Drop { envelope }),
        8 => node().prop_map(|node| Action::Confirm { node }),
        1 => (node(), 0..4_usize).prop_map(|(node, kept)| Action::Crash { node, kept }),
        4 => (node(), 1..6_u64).prop_map(|(node, sequence)| Action::Send { node, sequence }),
    ]
}

/// A node, its disk, and the effects that it reported.
struct Machine {
    node: Node,
    disk: Vec<u8>,
    /// The length of the first write in the file, which a disk replaces atomically.
    image: usize,
    unconfirmed: VecDeque<Write>,
    /// How often each command took effect in this life of the node, by sequence number.
    effects: Vec<u64>,
}

struct Cluster {
    config: fn(usize) -> Config,
    machines: Vec<Machine>,
    in_flight: Vec<Envelope>,
    outcomes: Vec<Outcome>,
    /// The sequence number of each command that waits for a reply.
    pending: BTreeMap<(usize, RequestId), u64>,
    /// All outcomes of each command, by sequence number.
    ended: BTreeMap<u64, Vec<Outcome>>,
    /// Commands whose node crashed before it replied.
    unanswered: BTreeSet<u64>,
    session: Option<SessionId>,
    requests: u64,
}

fn config(node: usize) -> Config {
    let id = |node: usize| NodeId::new(node as u64 + 1);
    let peers = (0..NODES).map(id).collect();
    let incarnation = Incarnation::new(node as u64 + 1);
    let mut config = Config::latest(id(node), incarnation, Bootstrap::Discover { peers });
    config.seed = 3;
    config
}

/// Takes a snapshot every few entries and keeps few entries besides.
fn compacting(node: usize) -> Config {
    let mut config = config(node);
    config.max_log_entries = 3;
    config.trailing_log_bytes = 100 * node as u64;
    config.step_budget_bytes = 100;
    config
}

fn at(value: u64) -> usize {
    usize::try_from(value).expect("node ids are small")
}

impl Machine {
    fn new(node: Node) -> Self {
        Self { node, disk: Vec::new(), image: 0, unconfirmed: VecDeque::new(), effects: vec![0; 8] }
    }

    /// Writes the oldest unconfirmed write to disk.
    fn store(&mut self) -> Option<Write> {
        let write = self.unconfirmed.pop_front()?;
        if write.starts_file() {
            self.disk.clear();
        }
        write.encode_append(Preceding::Synced, &mut self.disk);
        if write.starts_file() {
            self.image = self.disk.len();
        }
        Some(write)
    }
}

impl Cluster {
    fn new(config: fn(usize) -> Config) -> Self {
        let node = |at| Node::new(config(at)).expect("a valid configuration");
        let machines = (0..NODES).map(|at| Machine::new(node(at))).collect();
        let mut cluster = Self {
            config,
            machines,
            in_flight: Vec::new(),
            outcomes: Vec::new(),
            pending: BTreeMap::new(),
            ended: BTreeMap::new(),
            unanswered: BTreeSet::new(),
            session: None,
            requests: 0,
        };
        cluster.settle(60);
        cluster.request(
            0,
            hamok::embedding::open_session().into_parts().expect("the request encodes").0,
        );
        cluster.settle(10);
        let outcome = cluster.outcomes.pop().expect("the group replies");
        let Outcome::Done { index, .. } = outcome else { panic!("{outcome}") };
        cluster.session = Some(SessionId::new(index));
        cluster
    }

    /// Advances all clocks, delivers all messages and confirms all writes.
    fn settle(&mut self, ticks: u64) {
        for _ in 0..ticks {
            for node in 0..NODES {
                self.input(node, Input::Tick(Ticks::new(1)));
            }
            loop {
                for node in 0..NODES {
                    while self.confirm(node) {}
                }
                if self.in_flight.is_empty() {
                    break;
                }
                self.deliver(0);
            }
        }
    }

    /// The applied index and the state digest of each node.
    fn states(&self) -> Vec<(Index, u64)> {
        let statuses = self.machines.iter().map(|machine| machine.node.status());
        statuses.map(|status| (status.applied, status.digest)).collect()
    }

    fn apply(&mut self, action: &Action) {
        let at = |envelope: usize, in_flight: &[Envelope]| envelope.checked_rem(in_flight.len());
        match action {
            Action::Tick { node, ticks } => self.input(*node, Input::Tick(Ticks::new(*ticks))),
            Action::Deliver { envelope } => {
                if let Some(at) = at(*envelope, &self.in_flight) {
                    self.deliver(at);
                }
            }
            Action::Duplicate { envelope } => {
                if let Some(at) = at(*envelope, &self.in_flight) {
                    self.in_flight.push(self.in_flight[at].clone());
                }
            }
            Action::Drop { envelope } => {
                if let Some(at) = at(*envelope, &self.in_flight) {
                    self.in_flight.remove(at);
                }
            }
            Action::Confirm { node } => {
                self.confirm(*node);
            }
            Action::Crash { node, kept } => self.crash(*node, *kept),
            Action::Send { node, sequence } => self.send(*node, *sequence),
        }
    }

    fn send(&mut self, node: usize, sequence: u64) {
        let session = self.session.expect("the session is opened in `new`");
        let key = u8::try_from(sequence % 2).expect("node ids are small");
        let (request, _) = SCORES.set(key, sequence).into_parts().expect("the request encodes");
        let request = request.in_session(session, Sequence::new(sequence), Sequence::new(1));
        self.pending.insert((node, RequestId::new(self.requests + 1)), sequence);
        self.request(node, request);
    }

    fn request(&mut self, node: usize, request: Request) {
        self.requests += 1;
        self.input(node, Input::Request(RequestId::new(self.requests), request));
    }

    fn deliver(&mut self, at: usize) {
        let envelope = self.in_flight.remove(at);
        let to = usize::try_from(envelope.to().get() - 1).expect("node ids are small");
        self.input(to, Input::Receive(envelope));
    }

    fn confirm(&mut self, node: usize) -> bool {
        let Some(write) = self.machines[node].store() else { return false };
        self.input(node, Input::Persisted(write.id()));
        true
    }

    fn crash(&mut self, node: usize, kept: usize) {
        let machine = &mut self.machines[node];
        for _ in 0..kept {
            machine.store();
        }
        machine.unconfirmed.clear();
        let stored = Stored::decode(&machine.disk).expect("the file can be decoded");
        let restored = Node::restore(restarted((self.config)(node)), stored);
        let restored = restored.expect("a prefix of writes restores");
        machine.node = restored;
        machine.effects.fill(0);
        let lost = self.pending.iter().filter(|((sender, _), _)| *sender == node);
        self.unanswered.extend(lost.map(|(_, number)| *number));
        self.pending.retain(|(sender, _), _| *sender != node);
        self.input(node, Input::Tick(Ticks::ZERO));
    }

    fn input(&mut self, node: usize, input: Input) {
        let mut outputs = self.machines[node].node.step(input);
        while self.machines[node].node.idle_ticks() == Ticks::ZERO {
            outputs.extend(self.machines[node].node.step(Input::Tick(Ticks::ZERO)));
        }
        let machine = &mut self.machines[node];
        for output in outputs {
            match output {
                Output::Persist(write) => machine.unconfirmed.push_back(write),
                Output::Send(envelope) => self.in_flight.push(envelope),
                Output::Reply(reply) => {
                    if let Some(number) = self.pending.remove(&(node, reply.id())) {
                        self.ended.entry(number).or_default().push(reply.outcome().clone());
                    }
                    self.outcomes.push(reply.outcome().clone());
                }
                Output::Event(Event::Changed(change)) => {
                    let change = SCORES
                        .event(&change)
                        .expect("no other map exists")
                        .expect("the value decodes");
                    let value = match change {
                        MapEvent::Insert { value, .. } => value,
                        MapEvent::Update { new, .. } => new,
                        other @ (MapEvent::Remove { .. } | MapEvent::Clear | _) => {
                            panic!("unexpected change: {other:?}")
                        }
                    };
                    machine.effects[at(value)] += 1;
                }
                Output::Event(_) | Output::Remote(_) => {}
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    /// A command that is sent several times, to any nodes, takes effect at most once on each node.
    /// After the faults, all nodes have the same state, and the replies agree with it.
    #[test]
    fn a_retry_takes_effect_once(
        actions in prop::collection::vec(action(), 50..300),
    ) {
        let mut cluster = Cluster::new(config);
        for action in &actions {
            cluster.apply(action);
            for machine in &cluster.machines {
                prop_assert!(machine.effects.iter().all(|&times| times <= 1));
            }
        }
        cluster.settle(150);
        let states = cluster.states();
        prop_assert!(states.windows(2).all(|pair| pair[0] == pair[1]), "{states:?}");
        prop_assert!(cluster.pending.is_empty(), "no reply to {:?}", cluster.pending);
        for (number, outcomes) in &cluster.ended {
            let took_effect = cluster.machines.iter().any(|machine| machine.effects[at(*number)] > 0);
            let without = |outcome: &Outcome| {
                matches!(outcome, Outcome::NotExecuted(_) | Outcome::Refused { .. })
            };
            if outcomes.iter().all(without) && !cluster.unanswered.contains(number) {
                prop_assert!(!took_effect, "{number} took effect, but its outcomes are {outcomes:?}");
            }
            if outcomes.iter().any(|outcome| matches!(outcome, Outcome::Done { .. })) {
                prop_assert!(took_effect, "{number} had no effect, but its outcomes are {outcomes:?}");
            }
        }
    }

    /// A node can restart from any prefix of its file, and first writes a new file with the same
    /// contents.
    #[test]
    fn any_prefix_of_a_file_can_be_restored(
        actions in prop::collection::vec(action(), 50..200),
        node in 0..NODES,
        position: prop::sample::Index,
    ) {
        let mut cluster = Cluster::new(config);
        actions.iter().for_each(|action| cluster.apply(action));
        let disk = &cluster.machines[node].disk;
        let whole = Stored::decode(disk).expect("the file can be decoded");
        let length = position.index(disk.len() + 1);
        let stored = Stored::decode(&disk[..length]).expect("a truncated file is not damaged");
        prop_assert!(stored.term() <= whole.term());
        prop_assert!(stored.last().index <= whole.last().index || stored.term() < whole.term());
        prop_assert!(length < disk.len() || stored == whole);
        prop_assume!(stored.peer().is_some());
        let (life, term, vote, last) =
            (stored.life(), stored.term(), stored.vote(), stored.last());
        let mut restored = Node::restore(restarted(config(node)), stored).expect("a file with an identity can be restored");
        let outputs = restored.step(Input::Tick(Ticks::ZERO));
        let Some(Output::Persist(write)) = outputs.first() else { panic!("{outputs:?}") };
        prop_assert!(write.starts_file());
        let image = Stored::decode(&write.clone().into_frames().flatten().collect::<Vec<u8>>()).expect("the write can be decoded");
        prop_assert_eq!(image.life().number(), life.number() + 1);
        prop_assert_eq!((image.term(), image.vote(), image.last()), (term, vote, last));
    }

}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// The same with snapshots. A node that installs one does not report the commands that it
    /// covers, so only duplicates can be detected.
    #[test]
    fn a_retry_takes_effect_once_with_snapshots(
        actions in prop::collection::vec(action(), 50..300),
    ) {
        let mut cluster = Cluster::new(compacting);
        for action in &actions {
            cluster.apply(action);
            for machine in &cluster.machines {
                prop_assert!(machine.effects.iter().all(|&times| times <= 1));
            }
        }
        cluster.settle(150);
        let states = cluster.states();
        prop_assert!(states.windows(2).all(|pair| pair[0] == pair[1]), "{states:?}");
        prop_assert!(cluster.pending.is_empty(), "no reply to {:?}", cluster.pending);
        let compacted = |machine: &Machine| machine.node.status().compacted.index > Index::ZERO;
        prop_assert!(cluster.machines.iter().all(compacted));
    }

    /// A node can restart from any prefix of its file that includes the first write, and then has
    /// the state of its snapshot.
    #[test]
    fn any_prefix_of_a_file_with_a_snapshot_can_be_restored(
        actions in prop::collection::vec(action(), 50..200),
        node in 0..NODES,
        position: prop::sample::Index,
    ) {
        let mut cluster = Cluster::new(compacting);
        actions.iter().for_each(|action| cluster.apply(action));
        let Machine { disk, image, .. } = &cluster.machines[node];
        let whole = Stored::decode(disk).expect("the file can be decoded");
        let length = image + position.index(disk.len() - image + 1);
        let stored = Stored::decode(&disk[..length]).expect("a truncated file is not damaged");
        prop_assert_eq!(stored.snapshot(), whole.snapshot());
        prop_assert!(stored.term() <= whole.term());
        let (start, last) = (stored.start(), stored.last());
        let digest = stored.snapshot().map(|head| head.digest());
        let mut restored = Node::restore(restarted(compacting(node)), stored).expect("the file can be restored");
        let outputs = restored.step(Input::Tick(Ticks::ZERO));
        while restored.idle_ticks() == Ticks::ZERO {
            let _ = restored.step(Input::Tick(Ticks::ZERO));
        }
        let Some(Output::Persist(write)) = outputs.first() else { panic!("{outputs:?}") };
        let image = Stored::decode(&write.clone().into_frames().flatten().collect::<Vec<u8>>()).expect("the write can be decoded");
        prop_assert_eq!((image.start(), image.last()), (start, last));
        let status = restored.status();
        prop_assert_eq!((status.applied, status.committed), (start.index, start.index));
        if let Some(digest) = digest {
            prop_assert_eq!(status.digest, digest);
        }
    }

    /// A node with snapshots and one without have the same state after each command, also after a
    /// restart at any point.
    #[test]
    fn a_snapshot_and_later_entries_equal_the_whole_log(
        commands in prop::collection::vec((0..6_u8, 0..5_u64), 1..30),
        limit in 1..8_u64,
        trailing in 0..500_u64,
        budget in 50..2000_u64,
        restart: prop::sample::Index,
    ) {
        let restart = restart.index(commands.len());
        let mut config = single_node();
        let mut plain = SingleNode::new(config.clone());
        config.max_log_entries = limit;
        config.trailing_log_bytes = trailing;
        config.step_budget_bytes = budget;
        let mut compacting = SingleNode::new(config.clone());
        for (at, &(key, value)) in commands.iter().enumerate() {
            plain.command(key, value);
            compacting.command(key, value);
            prop_assert_eq!(plain.state(), compacting.state());
            if at == restart {
                plain = plain.restart(single_node());
                compacting = compacting.restart(config.clone());
                prop_assert_eq!(plain.state(), compacting.state());
            }
        }
        let status = compacting.node.status();
        prop_assert!(status.applied.since(status.snapshot.index) < 2 * limit);
        prop_assert_eq!(plain.node.status().snapshot.index, Index::ZERO);
    }
}

/// The only node of a group, and its disk.
struct SingleNode {
    node: Node,
    disk: Stored,
    requests: u64,
}

fn single_node() -> Config {
    Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found)
}

impl SingleNode {
    fn new(config: Config) -> Self {
        let node = Node::new(config).expect("a valid configuration");
        let mut single = Self { node, disk: Stored::new(), requests: 0 };
        single.input(Input::Tick(Ticks::ZERO));
        single
    }

    fn restart(self, config: Config) -> Self {
        let node =
            Node::restore(restarted(config), self.disk.clone()).expect("the file can be restored");
        let mut single = Self { node, ..self };
        single.input(Input::Tick(Ticks::ZERO));
        single
    }

    /// Removes the key if `value` is 0, clears the map if it is 1, and sets the key otherwise.
    fn command(&mut self, key: u8, value: u64) {
        let request = match value {
            0 => SCORES.remove(key).into_parts().expect("the request encodes").0,
            1 => SCORES.clear().into_parts().expect("the request encodes").0,
            value => SCORES.set(key, value).into_parts().expect("the request encodes").0,
        };
        self.requests += 1;
        self.input(Input::Request(RequestId::new(self.requests), request));
    }

    /// Passes an input to the node, then confirms its writes and continues until no work is left.
    fn input(&mut self, input: Input) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            for output in self.node.step(input) {
                if let Output::Persist(write) = output {
                    self.disk.apply(&write).expect("writes arrive in order");
                    inputs.push_back(Input::Persisted(write.id()));
                }
            }
            if inputs.is_empty() && self.node.idle_ticks() == Ticks::ZERO {
                inputs.push_back(Input::Tick(Ticks::ZERO));
            }
        }
        assert_eq!(self.node.stored(), self.disk, "the node reports what its writes contain");
    }

    fn state(&self) -> (Index, u64) {
        (self.node.status().applied, self.node.status().digest)
    }
}
