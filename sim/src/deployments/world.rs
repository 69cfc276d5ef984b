//! Runs processes, their folders and the network in simulated time.

use std::cell::RefCell;
use std::hash::Hasher;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hamok::clients::GatewayOutput;
use hamok::internal::SortedMap;
use hamok::operating::GroupId;
use hamok::stores::RemoteCall;
use hamok_server::address::NO_ADDRESS;
use hamok_server::{Input, MemberReport, Output, Server};
use xxhash_rust::xxh3::Xxh3;

use super::audit::Audit;
use super::calls::Calls;
use super::checks::Checks;
use super::drawing::Drawing;
use super::fleet_plan::FleetPlan;
use super::folder::Folder;
use super::network::{Accepted, Network};
use super::pid::Pid;
use super::process::{Process, Program};
use super::spec::Spec;
use crate::observation::Violation;
use crate::setup::{Draws, Rng, Stream};
use crate::world::{Counts, ExternalStore};

/// Servers in simulated time. A violation causes a panic, which prints the trace.
pub struct World {
    pub(super) network: Network,
    pub(super) processes: Vec<Process>,
    pub(super) folders: Vec<Folder>,
    pub(super) store: ExternalStore,
    /// In the order of their arrival.
    pub(super) late_writes: Vec<LateWrite>,
    /// Only in the profiles `clients` and `rights`.
    pub(super) fleet: Option<Box<dyn AnyFleet>>,
    /// In nanoseconds.
    pub(super) time: Arc<AtomicU64>,
    /// The number of addresses that were given out.
    pub(super) addresses: usize,
    /// The result of the last survey that a program has requested.
    pub(super) surveyed: Option<Vec<MemberReport>>,

    pub(super) rng: Rng,
    /// Decides which of the drawn faults and actions happen.
    pub(super) draws: Draws,
    /// How many faults or actions of each kind were drawn.
    pub(super) drawn_events: SortedMap<(Stream, u64), u64>,
    /// The run ends after this number of steps of nodes.
    pub(super) step_limit: Option<u64>,

    pub(super) checks: Checks,
    pub(super) audit: Audit,
    pub(super) calls: Calls,
    pub(super) interruption: Option<Interruption>,
    /// Whether a [`Program`] has nodes whose steps and messages the world does not see. No checker of those runs then.
    pub(super) has_unobserved_nodes: bool,

    pub(super) counts: Counts,
    /// The notices of all servers, the faults and the actions of the operator.
    pub(super) trace: String,
    /// Whether the trace contains the events of nodes, and the notices of the lowest level.
    pub(super) is_verbose: bool,
    /// Covers the trace, the times of all steps, and all bytes that were sent.
    pub(super) hash: Xxh3,
    /// Only if the run is recorded.
    pub(super) drawing: Option<Drawing>,
    /// Only the scripted tests of servers have one. The steps of their nodes reach no checker.
    #[cfg(test)]
    pub(super) journal: Option<super::journal::Journal>,
    /// A buffer that all steps reuse.
    outputs: Vec<Output>,
}

/// A call that has failed, and is still on its way to the store.
pub(super) struct LateWrite {
    pub(super) call: RemoteCall,
    /// The group whose checkers see it.
    pub(super) group: Option<GroupId>,
    /// `None` until its outage ends.
    pub(super) due: Option<Duration>,
}

/// The clients of the servers.
pub(super) trait AnyFleet: std::any::Any {
    fn plan(&self) -> FleetPlan;
    fn next_time(&self) -> Option<Duration>;
    fn advance(&mut self, world: &mut World);
    fn on_output(&mut self, world: &mut World, pid: Pid, output: GatewayOutput);
    fn on_server_started(&mut self, world: &mut World, pid: Pid);
    fn on_server_step(&mut self, world: &mut World, pid: Pid);
    fn on_server_ended(&mut self, world: &World, pid: Pid, has_power: bool);
}

/// Who a line of the log is about.
#[derive(Clone, Copy, Debug)]
pub(super) enum Subject {
    Run,
    Process(Pid),
    Client(usize),
}

/// Why a run has ended before its script.
#[derive(Debug)]
pub(super) enum Interruption {
    Violated(Violation),
    StepLimit,
    /// A rule that is switched off was violated, and the script depends on it.
    Unchecked,
}

/// Work that is due. At the same time, it is done in the order of the variants of [`Work`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Due {
    at: Duration,
    work: Work,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Work {
    Segment,
    Disk(Pid),
    Step(Pid),
    Fleet,
}

impl World {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self::with_draws(Draws::new(seed, &[]))
    }

    pub(super) fn with_draws(draws: Draws) -> Self {
        let time = Arc::default();
        Self {
            network: Network::new(draws.rng(Stream::Latency, 0, 0)),
            processes: Vec::new(),
            folders: Vec::new(),
            store: ExternalStore::default(),
            late_writes: Vec::new(),
            fleet: None,
            calls: Calls::new(&time),
            time,
            addresses: 0,
            surveyed: None,
            rng: draws.rng(Stream::NodeSeed, 0, 0),
            draws,
            drawn_events: SortedMap::new(),
            step_limit: None,
            checks: Checks::default(),
            audit: Audit::default(),
            interruption: None,
            has_unobserved_nodes: false,
            counts: Counts::default(),
            trace: String::new(),
            is_verbose: false,
            hash: Xxh3::new(),
            drawing: None,
            #[cfg(test)]
            journal: None,
            outputs: Vec::new(),
        }
    }

    #[must_use]
    pub fn now(&self) -> Duration {
        self.network.now
    }

    /// Starts a process, and does not wait for its server.
    pub fn launch(&mut self, mut spec: Spec) -> Pid {
        let pid = Pid(self.processes.len());
        let host = self.network.host_id(&spec.listen);
        assert_eq!(self.network.hosts[host].listener, None, "{} is in use", spec.listen);

        let storage = match spec.folder {
            Some(folder) => format!("folder {}", folder.0),
            None => "no disk".to_owned(),
        };
        spec.settings.pid = u32::try_from(pid.0).expect("there are few processes");
        let random = std::array::from_fn(|_| self.rng.raw() as u8);
        let mut process = Process::new(spec, host, random, &self.time);
        if let Some(server) = &mut process.server {
            self.checks.observe(pid, server);
            self.network.hosts[host].listener = (process.address != NO_ADDRESS).then_some(pid);
        }

        self.processes.push(process);
        self.note_of(pid, format_args!("starts with {storage}"));
        pid
    }

    /// Starts a process that runs a program. `build` gets the server that it would run otherwise.
    pub(super) fn launch_program<P: Program + 'static>(
        &mut self,
        spec: Spec,
        build: impl FnOnce(Server) -> P,
    ) -> (Pid, Rc<RefCell<P>>) {
        self.has_unobserved_nodes = true;
        let pid = self.launch(spec);
        let process = &mut self.processes[pid.0];
        let server = process.server.take().expect("its settings are valid");
        let program = Rc::new(RefCell::new(build(server)));
        process.program = Some(program.clone());
        (pid, program)
    }

    /// Adds a process whose [program](Process::program) the caller sets.
    pub(super) fn launch_without_server(&mut self, address: &str, speed: u32) -> Pid {
        let host = self.network.host_id(address);
        self.processes.push(Process::empty(address.to_owned(), host, speed, &self.time));
        Pid(self.processes.len() - 1)
    }

    pub fn run_for(&mut self, time: Duration) {
        let end = self.now() + time;
        for number in 0..self.processes.len() {
            self.run_tasks(Pid(number));
        }

        while self.advance(end).is_some() {}
    }

    /// Does the next work and returns it. If none is due until `end`, the time becomes `end`.
    pub(super) fn advance(&mut self, end: Duration) -> Option<Work> {
        let Some(due) = self.next().filter(|due| due.at <= end) else {
            self.set_time(end);
            return None;
        };
        if self.step_limit.is_some_and(|limit| self.counts.steps >= limit) {
            self.interrupt(Interruption::StepLimit);
        }

        self.set_time(due.at);
        match due.work {
            Work::Segment => self.advance_network(),
            Work::Disk(pid) => self.advance_disk(pid),
            Work::Step(pid) => self.step(pid),
            Work::Fleet => self.with_fleet(|fleet, world| fleet.advance(world)),
        }
        Some(due.work)
    }

    pub(super) fn with_fleet(&mut self, act: impl FnOnce(&mut dyn AnyFleet, &mut Self)) {
        if let Some(mut fleet) = self.fleet.take() {
            act(&mut *fleet, self);
            self.fleet = Some(fleet);
        }
    }

    /// Adds an input to the next step of a process.
    pub fn pass(&mut self, pid: Pid, input: Input) {
        let process = &mut self.processes[pid.0];
        process.inputs.push(input);
        process.wake(self.network.now);
    }

    /// Lets a process make a step at once.
    pub(super) fn wake(&mut self, pid: Pid) {
        self.processes[pid.0].wake(self.network.now);
    }

    /// Ends a process. Its system closes the connections, unless the machine has lost power.
    pub(super) fn end(&mut self, pid: Pid, has_power: bool) {
        if self.processes[pid.0].has_ended() {
            return;
        }

        self.processes[pid.0].end();
        self.audit.on_end(pid);
        self.with_fleet(|fleet, world| fleet.on_server_ended(world, pid, has_power));
        self.checks.on_end(pid);
        let moment = self.moment();
        if let Some(drawing) = &mut self.drawing {
            drawing.on_end(moment, pid);
        }

        let process = &mut self.processes[pid.0];
        self.network.hosts[process.host].listener = None;
        for end in std::mem::take(&mut process.sockets).into_values() {
            self.network.close(end, has_power);
        }
        match process.folder {
            Some(folder) if has_power => self.folders[folder.0].kill(),
            Some(folder) => self.folders[folder.0].power_cut(),
            None => {}
        }
    }

    /// Lets the checkers judge the whole run. No further time may pass.
    pub fn finish(&mut self) {
        let verdict = self.audit.finish(self.moment(), &self.calls.histories());
        self.judge(verdict);
    }

    fn next(&mut self) -> Option<Due> {
        for pid in self.network.woken.drain(..) {
            self.processes[pid.0].wake(self.network.now);
        }

        let mut first: Option<Due> = None;
        let mut consider = |at, work| {
            let due = Due { at, work };
            first = Some(first.map_or(due, |first| first.min(due)));
        };

        if let Some(at) = self.network.next_due() {
            consider(at, Work::Segment);
        }
        if let Some(at) = self.fleet.as_ref().and_then(|fleet| fleet.next_time()) {
            consider(at, Work::Fleet);
        }
        for (number, process) in self.processes.iter().enumerate() {
            let Some(at) = process.next_step() else { continue };
            consider(at, Work::Step(Pid(number)));

            if let Some(at) = process.folder.and_then(|folder| self.folders[folder.0].next_time()) {
                consider(at.max(process.paused_until), Work::Disk(Pid(number)));
            }
        }
        first
    }

    fn set_time(&mut self, time: Duration) {
        self.network.now = self.network.now.max(time);
        self.time.store(self.network.now.as_nanos() as u64, Ordering::Relaxed);
    }

    fn advance_network(&mut self) {
        if let Some(Accepted { socket, end }) = self.network.advance() {
            self.processes[socket.pid.0].sockets.insert(socket.connection, end);
        }
    }

    fn advance_disk(&mut self, pid: Pid) {
        let now = self.now();
        let folder = self.processes[pid.0].folder.expect("it has a disk");
        for done in self.folders[folder.0].advance(now) {
            self.pass(pid, Input::Disk(done));
        }
    }

    fn step(&mut self, pid: Pid) {
        let now = self.now();
        let has_more = self.read_sockets(pid);
        let mut outputs = std::mem::take(&mut self.outputs);
        let is_idle = self.processes[pid.0].step(now, &mut outputs);
        if has_more {
            self.processes[pid.0].wake(now);
        }

        self.hash.write_u64(now.as_nanos() as u64 ^ pid.0 as u64);
        for output in outputs.drain(..) {
            self.inspect(pid, &output);
            self.carry_out(pid, output);
        }
        self.outputs = outputs;
        self.run_tasks(pid);

        self.check_step(pid, is_idle);
        self.with_fleet(|fleet, world| fleet.on_server_step(world, pid));
        if self.processes[pid.0].stopped.is_some() {
            self.end(pid, true);
        }
    }

    /// Collects the inputs of all connections of a process. Returns whether more is left than one step reads.
    fn read_sockets(&mut self, pid: Pid) -> bool {
        let process = &mut self.processes[pid.0];
        let mut has_more = false;
        let mut closed = Vec::new();
        for (connection, end) in &process.sockets {
            let first = process.inputs.len();
            has_more |= self.network.read(*end, &mut process.inputs);
            if matches!(process.inputs.last(), Some(Input::Closed(last, _)) if last == connection) {
                closed.push(*connection);
            }

            if let Some(port) = &mut process.port
                && self.network.is_of_client(*end)
            {
                for input in process.inputs.split_off(first) {
                    port.translate(input, &mut process.inputs);
                }
            }
        }

        for connection in closed {
            process.sockets.remove(&connection);
        }
        has_more
    }

    pub(super) fn run_tasks(&mut self, pid: Pid) {
        self.processes[pid.0].run_tasks(self.network.now);
        self.draw_calls(Subject::Process(pid), Some(pid));
    }

    fn check_step(&mut self, pid: Pid, is_idle: bool) {
        #[cfg(test)]
        if let Some(journal) = &mut self.journal {
            journal.steps += 1;
        }
        if self.has_unobserved_nodes {
            return;
        }

        let process = &self.processes[pid.0];
        let has_swallowed = self.network.hosts[process.host].damage.take_swallowed();
        let verdicts = [
            self.checks.check_limits(self.network.now, pid, is_idle, process),
            self.checks.check_streams(pid, has_swallowed),
            self.checks.check_guards(&self.processes),
        ];
        for verdict in verdicts {
            self.judge(verdict);
        }
    }
}

impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print!("{}", self.trace);
        }
    }
}
