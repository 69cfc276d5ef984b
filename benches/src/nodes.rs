//! Hamok nodes in one thread. Their messages arrive at once, and their writes are durable at once.

use std::fs;
use std::time::Duration;

use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Outcome, Output, Reply, Request, RequestId, Stored,
    Write,
};
use hamok::events::Event;
use hamok::{Config, Node, NodeId, Ticks};
use rustix::time::{ClockId, clock_gettime};

use crate::systems::Transport;

/// The nodes of one group, and the inputs that have arrived at each.
pub(crate) struct Nodes {
    pub(crate) nodes: Vec<Node>,
    configs: Vec<Config>,
    disks: Vec<Disk>,
    inputs: Vec<Vec<Input>>,
    outputs: Vec<Output>,
    transport: Transport,
    requested: u64,
    /// The number of requests that were executed.
    pub(crate) completed: u64,
    /// The number of requests that were not. `None` if that must not happen.
    pub(crate) failed: Option<u64>,
    /// The last reply.
    pub(crate) reply: Option<Reply>,
    /// The processor time of all steps of each node, if each input has its own step. Otherwise, all
    /// inputs that have arrived are processed together.
    pub(crate) steps: Option<Vec<Vec<Duration>>>,
}

/// What is kept of the writes of a node.
pub(crate) enum Disk {
    Ignored,
    /// Only their size is kept: that of log entries, and that of files that replace the last one.
    Counted {
        log: u64,
        files: u64,
    },
    Kept(Box<Stored>),
}

impl Nodes {
    /// Founds a group of `count` nodes, which `configure` may change.
    pub(crate) fn found(
        count: u64,
        transport: Transport,
        configure: impl Fn(&mut Config),
        disk: impl Fn() -> Disk,
    ) -> Self {
        let peers: Vec<NodeId> = (1..=count).map(NodeId::new).collect();
        let mut group = Self {
            nodes: Vec::new(),
            configs: Vec::new(),
            disks: Vec::new(),
            inputs: Vec::new(),
            outputs: Vec::new(),
            transport,
            requested: 0,
            completed: 0,
            failed: None,
            reply: None,
            steps: None,
        };
        for &id in &peers {
            let mut config = config(id, Bootstrap::Discover { peers: peers.clone() });
            configure(&mut config);
            group.add(config, disk());
        }
        group.tick_until(|group| group.nodes.iter().all(|node| node.status().ready));

        // The switch to the latest format version is no part of a measurement.
        let is_latest = |node: &Node| node.status().version == Config::LATEST_VERSION;
        group.tick_until(|group| group.nodes.iter().all(is_latest));
        group.settle();
        group
    }

    /// Starts another node.
    pub(crate) fn add(&mut self, config: Config, disk: Disk) {
        self.nodes.push(Node::new(config.clone()).expect("the configuration is valid"));
        self.configs.push(config);
        self.disks.push(disk);
        self.inputs.push(Vec::new());
        if let Some(steps) = &mut self.steps {
            steps.push(Vec::new());
        }
    }

    /// Restarts a node from its disk.
    pub(crate) fn restart(&mut self, at: usize) {
        let Disk::Kept(stored) = &self.disks[at] else { panic!("the disk was not kept") };
        let stored = Stored::clone(stored);
        let mut config = self.configs[at].clone();
        config.incarnation = Incarnation::new(!config.incarnation.get());
        self.inputs[at].clear();
        self.nodes[at] = Node::restore(config, stored).expect("the disk is intact");
    }

    /// Returns the position of the leader.
    pub(crate) fn leader(&self) -> usize {
        let leader = self.nodes.iter().find_map(|node| node.status().leader);
        position(leader.expect("there is a leader"))
    }

    /// Returns the size of the log entries that a node has written, and of its files.
    pub(crate) fn written_bytes(&self, at: usize) -> (u64, u64) {
        let Disk::Counted { log, files } = self.disks[at] else {
            panic!("the writes are not counted")
        };
        (log, files)
    }

    /// Gives each input its own step, and measures it.
    pub(crate) fn measure_steps(&mut self) {
        self.steps = Some(self.nodes.iter().map(|_| Vec::new()).collect());
    }

    pub(crate) fn request(&mut self, at: usize, request: Request) {
        self.requested += 1;
        self.inputs[at].push(Input::Request(RequestId::new(self.requested), request));
    }

    /// Makes a request, and waits for its reply.
    pub(crate) fn execute(&mut self, at: usize, request: Request) -> Reply {
        let expected = self.completed + 1;
        self.request(at, request);
        self.tick_until(|group| group.completed == expected);
        self.reply.take().expect("the request was executed")
    }

    /// Lets each node process everything that has arrived, and delivers what it sends.
    pub(crate) fn turn(&mut self) {
        for at in 0..self.nodes.len() {
            if self.nodes[at].idle_ticks() == Ticks::ZERO {
                self.inputs[at].push(Input::Tick(Ticks::ZERO));
            }
            let mut outputs = std::mem::take(&mut self.outputs);
            if let Some(steps) = &mut self.steps {
                for input in self.inputs[at].drain(..) {
                    let start = processor_time();
                    let more = self.nodes[at].step(input);
                    steps[at].push(processor_time() - start);
                    outputs.extend(more);
                }
            } else {
                self.nodes[at].step_all(self.inputs[at].drain(..), &mut outputs);
            }
            outputs.drain(..).for_each(|output| self.carry_out(at, output));
            self.outputs = outputs;
        }
    }

    /// Lets the nodes continue until none has anything to do.
    pub(crate) fn settle(&mut self) {
        while !self.is_idle() {
            self.turn();
        }
    }

    /// Lets time pass whenever no node has anything to do.
    pub(crate) fn tick_until(&mut self, is_done: impl Fn(&Self) -> bool) {
        for _ in 0..MOST_TURNS {
            if is_done(self) {
                return;
            }
            if self.is_idle() {
                self.tick();
            }
            self.turn();
        }
        panic!("the group does not reach the expected state");
    }

    /// Lets one tick pass for all nodes, with the next turn.
    pub(crate) fn tick(&mut self) {
        self.inputs.iter_mut().for_each(|inputs| inputs.push(Input::Tick(Ticks::new(1))));
    }

    fn is_idle(&self) -> bool {
        self.inputs.iter().all(Vec::is_empty)
            && self.nodes.iter().all(|node| node.idle_ticks() > Ticks::ZERO)
    }

    fn carry_out(&mut self, at: usize, output: Output) {
        match output {
            Output::Persist(write) => {
                self.inputs[at].push(Input::Persisted(write.id()));
                self.disks[at].write(write);
            }
            Output::Send(envelope) => {
                let to = position(envelope.to());
                let Some(inputs) = self.inputs.get_mut(to) else { return };
                inputs.push(Input::Receive(match self.transport {
                    Transport::Structs => envelope,
                    Transport::Wire => {
                        Envelope::decode(&envelope.encode()).expect("it was just encoded")
                    }
                }));
            }
            Output::Reply(reply) => {
                if matches!(reply.outcome(), Outcome::Done { .. }) {
                    self.completed += 1;
                } else {
                    *self.failed.as_mut().unwrap_or_else(|| panic!("{reply}")) += 1;
                }
                self.reply = Some(reply);
            }
            Output::Event(Event::StorageFailed { .. }) => unreachable!("no write fails"),
            Output::Event(_) | Output::Remote(_) => {}
        }
    }
}

impl Disk {
    fn write(&mut self, write: Write) {
        match self {
            Self::Ignored => {}
            Self::Counted { log, files } => {
                let total = if write.starts_file() { files } else { log };
                *total += write.into_frames().map(|frame| frame.len() as u64).sum::<u64>();
            }
            Self::Kept(stored) => stored.apply(&write).expect("the writes are in order"),
        }
    }
}

/// Returns the default configuration of a node.
pub(crate) fn config(id: NodeId, bootstrap: Bootstrap) -> Config {
    let mut config = Config::latest(id, Incarnation::new(id.get()), bootstrap);
    config.max_pending_requests = 8192;
    config.sessions.window = 8192;
    config
}

pub(crate) fn position(id: NodeId) -> usize {
    usize::try_from(id.get() - 1).expect("ids are small")
}

/// Returns the processor time of this thread, which other programs hardly affect.
pub(crate) fn processor_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().expect("the clock does not go backwards")
}

/// Returns how many of `count` events happened per second.
pub(crate) fn per_second(count: u64, duration: Duration) -> u64 {
    let micros = u64::try_from(duration.as_micros()).expect("it does not take millennia");
    count * 1_000_000 / micros.max(1)
}

/// Returns the resident memory of this process. 0 on systems other than Linux.
pub(crate) fn resident_bytes() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|line| line.trim().trim_end_matches(" kB").parse().ok());
    kilobytes.map_or(0, |kilobytes: u64| kilobytes << 10)
}

/// After so many turns, the group is stuck.
const MOST_TURNS: u64 = 100_000_000;
