//! Runs processes, their folders and the network in simulated time. It is the adapter of all servers.

use std::fmt::{Display, Write};
use std::hash::Hasher;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hamok::clients::GatewayOutput;
use hamok_server::machine::Trace;
use hamok_server::{Error, Input, Level, Lookup, MemberReport, Output};
use xxhash_rust::xxh3::Xxh3;

use super::audit::Audit;
use super::calls::Calls;
use super::checks::Checks;
use super::fleet_plan::FleetPlan;
use super::folder::Folder;
use super::network::Network;
use super::pid::Pid;
use super::process::Process;
use super::spec::Spec;
use crate::observation::{Invariant, Violation};
use crate::setup::{Draws, Moment, Rng, SimTime, Stream};
use crate::world::ExternalStore;

/// Servers in simulated time. A violation causes a panic, which prints the trace.
pub struct World {
    pub(super) network: Network,
    pub(super) processes: Vec<Process>,
    pub(super) folders: Vec<Folder>,
    pub(super) checks: Checks,
    audit: Audit,
    /// The number of steps of all nodes.
    steps: u64,
    pub(super) calls: Calls,
    pub(super) rng: Rng,
    /// The notices of all servers, the faults and the actions of the operator.
    pub(super) trace: String,
    /// Whether the trace contains the notices of the lowest level.
    pub(super) is_verbose: bool,
    /// Covers the trace, the times of all steps, and all bytes that were sent.
    pub(super) hash: Xxh3,
    pub(super) violation: Option<Violation>,
    pub(super) addresses: usize,
    /// The result of the last survey that a program has requested.
    pub(super) surveyed: Option<Vec<MemberReport>>,
    /// Only in the profile `clients`.
    pub(super) fleet: Option<Box<dyn Guests>>,
    store: ExternalStore,
    /// In nanoseconds.
    pub(super) time: Arc<AtomicU64>,
    outputs: Vec<Output>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Next {
    Segment,
    Disk(Pid),
    Step(Pid),
    Fleet,
}

/// The clients of the servers.
pub(super) trait Guests: std::any::Any {
    fn plan(&self) -> FleetPlan;
    fn next_time(&self) -> Option<Duration>;
    fn advance(&mut self, world: &mut World);
    fn on_output(&mut self, world: &mut World, pid: Pid, output: GatewayOutput);
    fn on_server_started(&mut self, world: &mut World, pid: Pid);
    fn on_server_step(&mut self, world: &mut World, pid: Pid);
    fn on_server_ended(&mut self, world: &World, pid: Pid, has_power: bool);
}

impl World {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let draws = Draws::new(seed, &[]);
        let time = Arc::default();
        Self {
            network: Network::new(draws.rng(Stream::Latency, 0, 0)),
            processes: Vec::new(),
            folders: Vec::new(),
            checks: Checks::default(),
            audit: Audit::default(),
            steps: 0,
            calls: Calls::new(&time),
            rng: draws.rng(Stream::NodeSeed, 0, 0),
            trace: String::new(),
            is_verbose: false,
            hash: Xxh3::new(),
            violation: None,
            addresses: 0,
            surveyed: None,
            fleet: None,
            store: ExternalStore::default(),
            time,
            outputs: Vec::new(),
        }
    }

    #[must_use]
    pub fn now(&self) -> Duration {
        self.network.now
    }

    /// Starts a process, and does not wait for its server.
    pub fn launch(&mut self, mut spec: Spec) -> Pid {
        let (pid, host) = (Pid(self.processes.len()), self.network.host_id(&spec.listen));
        assert_eq!(self.network.hosts[host].listener, None, "{} is in use", spec.listen);
        spec.settings.pid = u32::try_from(pid.0).expect("there are few processes");
        let (dialect, folder) = (spec.dialect, spec.folder.map(|it| it.0));
        let random = std::array::from_fn(|_| self.rng.raw() as u8);
        self.processes.push(Process::new(spec, host, random, &self.time));
        self.network.hosts[host].dialect = dialect;
        if let Some(server) = &mut self.processes[pid.0].server {
            self.checks.observe(pid.0, server);
            self.network.hosts[host].listener = Some(pid.0);
        }
        let storage = folder.map_or("no disk".to_owned(), |it| format!("folder {it}"));
        self.note_of(pid, format_args!("starts with {storage}"));
        pid
    }

    pub fn run_for(&mut self, time: Duration) {
        let (now, end) = (self.now(), self.now() + time);
        self.processes.iter_mut().for_each(|process| process.run_tasks(now));
        while let Some((time, next)) = self.next().filter(|it| it.0 <= end) {
            self.set_time(time);
            match next {
                Next::Segment => {
                    if let Some((process, connection, end)) = self.network.advance() {
                        self.processes[process].sockets.insert(connection, end);
                    }
                }
                Next::Disk(pid) => self.advance_disk(pid),
                Next::Step(pid) => self.step(pid),
                Next::Fleet => self.with_fleet(|it, world| it.advance(world)),
            }
        }
        self.set_time(end);
    }

    fn next(&mut self) -> Option<(Duration, Next)> {
        for process in self.network.woken.drain(..) {
            self.processes[process].wake(self.network.now);
        }
        let fleet = self.fleet.as_ref().and_then(|it| it.next_time()).map(|it| (it, Next::Fleet));
        let mut next =
            self.network.next_due().map(|it| (it, Next::Segment)).into_iter().chain(fleet).min();
        for (number, process) in self.processes.iter().enumerate() {
            let Some(step) = process.next_step() else { continue };
            let disk = process.folder.and_then(|it| self.folders[it.0].next_time());
            let disk = disk.map(|it| (it.max(process.paused_until), Next::Disk(Pid(number))));
            next = [next, disk, Some((step, Next::Step(Pid(number))))].into_iter().flatten().min();
        }
        next
    }

    pub(super) fn with_fleet(&mut self, act: impl FnOnce(&mut dyn Guests, &mut Self)) {
        if let Some(mut fleet) = self.fleet.take() {
            act(&mut *fleet, self);
            self.fleet = Some(fleet);
        }
    }

    fn set_time(&mut self, time: Duration) {
        self.network.now = self.network.now.max(time);
        self.time.store(self.network.now.as_nanos() as u64, Ordering::Relaxed);
    }

    fn advance_disk(&mut self, pid: Pid) {
        let (now, folder) = (self.now(), self.processes[pid.0].folder.expect("it has a disk"));
        for done in self.folders[folder.0].advance(now) {
            self.pass(pid, Input::Disk(done));
        }
    }

    pub(super) fn pass(&mut self, pid: Pid, input: Input) {
        self.processes[pid.0].inputs.push(input);
        self.processes[pid.0].wake(self.network.now);
    }

    fn step(&mut self, pid: Pid) {
        let (now, process, mut has_more) = (self.now(), &mut self.processes[pid.0], false);
        process.sockets.retain(|connection, end| {
            has_more |= self.network.read(*end, &mut process.inputs);
            !matches!(process.inputs.last(), Some(Input::Closed(it, _)) if it == connection)
        });
        let mut outputs = std::mem::take(&mut self.outputs);
        let is_idle = process.step(now, &mut outputs);
        if has_more {
            process.wake(now);
        }
        self.hash.write_u64(now.as_nanos() as u64 ^ pid.0 as u64);
        outputs.drain(..).for_each(|output| self.carry_out(pid, output));
        self.outputs = outputs;
        self.processes[pid.0].run_tasks(now);
        let limits = self.checks.check_limits(now, pid.0, is_idle, &self.processes[pid.0]);
        let has_swallowed = self.network.hosts[self.processes[pid.0].host].damage.has_swallowed;
        let streams = self.checks.check_streams(has_swallowed);
        if let Err(violation) = limits.and(streams).and(self.checks.check_guards(&self.processes)) {
            self.fail(violation);
        }
        self.with_fleet(|fleet, world| fleet.on_server_step(world, pid));
        if self.processes[pid.0].stopped.is_some() {
            self.end(pid, true);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "an adapter ignores the other outputs")]
    fn carry_out(&mut self, pid: Pid, output: Output) {
        let (now, process) = (self.now(), &mut self.processes[pid.0]);
        match output {
            Output::Resolve(lookup, address) => self.resolve(pid, lookup, &address),
            Output::Connect { connection, target, .. } => {
                let end = self.network.connect((pid.0, connection), process.host, &target);
                process.sockets.insert(connection, end);
                self.checks.on_connect(pid.0);
                if let Some(time) = process.pauses_on_connect.take() {
                    self.pause(pid, time);
                }
            }
            Output::Send(connection, bytes) => {
                self.hash.write(&bytes);
                if let Some(end) = process.sockets.get(&connection) {
                    self.checks.on_unsent(pid.0, self.network.send(*end, bytes));
                }
            }
            Output::Close(connection) | Output::Operator(connection, _) => {
                if let Some(end) = process.sockets.remove(&connection) {
                    self.network.close(end, true);
                }
            }
            Output::Disk(job) => {
                self.folders[process.folder.expect("it has a disk").0].submit(now, job);
            }
            Output::Remote(call) => {
                let result = self.store.execute(&call, false);
                let verdict = self.audit.on_remote_call(pid, &call, &result);
                self.accept(pid, verdict);
                self.pass(pid, Input::Remote(call.id(), result));
            }
            Output::Client(output) => self.with_fleet(|it, world| it.on_output(world, pid, output)),
            Output::Trace(trace) => self.on_trace(pid, *trace),
            Output::Surveyed(reports) => self.surveyed = Some(reports),
            Output::Event(event) if self.is_verbose => {
                self.add_line(pid, format_args!("{event:?}"))
            }
            Output::Notice(Level::Debug, text) if self.is_verbose => self.add_line(pid, text),
            Output::Notice(Level::Debug, _) => {}
            Output::Notice(level, text) => self.note_of(pid, format_args!("{level:?}: {text}")),
            Output::Problem(_, it) => self.note_of(pid, format_args!("{:?}: {it}", it.kind())),
            Output::Started(handle) => {
                let identity = handle.status().identity;
                self.checks.on_started(pid.0, process, handle);
                self.with_fleet(|fleet, world| fleet.on_server_started(world, pid));
                self.note_of(pid, format_args!("runs as {identity}"));
            }
            // The hook for panics has stored or printed the message.
            Output::Stopped(Err(Error::Panicked)) => resume_unwind(Box::new(())),
            Output::Stopped(result) => {
                let reason = result.as_ref().err().map(|it| format!(": {it}"));
                process.stopped = Some(result);
                self.note_of(pid, format_args!("has stopped{}", reason.unwrap_or_default()));
            }
            _ => {}
        }
    }

    fn on_trace(&mut self, pid: Pid, trace: Trace) {
        let verdict = match trace {
            Trace::Started(start) => {
                let folder = self.processes[pid.0].folder;
                let is_copy = folder.is_some_and(|folder| self.folders[folder.0].is_copy());
                self.audit.on_start(pid, *start, is_copy)
            }
            Trace::Stepped(_) | Trace::Replaceable(_) => {
                self.steps += u64::from(matches!(trace, Trace::Stepped(_)));
                self.audit.on_trace(pid, self.moment(), trace)
            }
            // The server has shown them to its observer.
            Trace::Sent(_) | Trace::Received(_) => Ok(()),
        };

        for note in std::mem::take(&mut self.audit.notes) {
            self.note(note);
        }
        self.accept(pid, verdict);
    }

    /// Fails if a checker has rejected what a process has done.
    fn accept(&mut self, pid: Pid, verdict: Result<(), Violation>) {
        if let Err(mut violation) = verdict {
            write!(violation.text, " (process {})", pid.0).expect("a string has room");
            self.fail(violation);
        }
    }

    /// Lets the checkers judge the whole run. No further time may pass.
    pub(super) fn finish(&mut self) {
        if let Err(violation) = self.audit.finish(self.moment(), &self.calls.take_histories()) {
            self.fail(violation);
        }
    }

    fn moment(&self) -> Moment {
        let at = SimTime::from_micros(self.now().as_micros() as u64);
        Moment { at, step: self.steps }
    }

    fn resolve(&mut self, pid: Pid, lookup: Lookup, address: &str) {
        let (now, process) = (self.now(), &mut self.processes[pid.0]);
        let is_name = address.starts_with(char::is_alphabetic);
        let delay = if is_name { self.rng.magnitude(200, 50_000) } else { 0 };
        let arrival = now + Duration::from_micros(delay);
        let local = self.network.hosts[process.host].resolves_to.clone().filter(|_| is_name);
        let targets = local.map_or_else(|| self.network.names.resolve(address, now), Ok);
        process.lookups.push((arrival, Input::Resolved(lookup, targets)));
        process.wake(arrival);
    }

    /// Ends a process. Its system closes the connections, unless the machine has lost power.
    pub(super) fn end(&mut self, pid: Pid, has_power: bool) {
        let process = &mut self.processes[pid.0];
        if process.server.is_none() {
            return;
        }
        process.end();
        self.audit.on_end(pid);
        self.with_fleet(|fleet, world| fleet.on_server_ended(world, pid, has_power));
        let process = &mut self.processes[pid.0];
        self.checks.on_end(pid.0);
        self.network.hosts[process.host].listener = None;
        for end in std::mem::take(&mut process.sockets).into_values() {
            self.network.close(end, has_power);
        }
        if let Some(folder) = process.folder.map(|it| &mut self.folders[it.0]) {
            if has_power { folder.kill() } else { folder.power_cut() }
        }
    }

    pub(super) fn require(&mut self, holds: bool, rule: Invariant, text: impl Display) {
        if !holds {
            self.fail(rule.violated(None, text.to_string()));
        }
    }

    pub(super) fn fail(&mut self, violation: Violation) -> ! {
        self.note(&violation);
        panic!("{}", self.violation.insert(violation));
    }

    /// Adds a line to the trace.
    pub(super) fn note(&mut self, text: impl Display) {
        let (start, seconds) = (self.trace.len(), self.now().as_secs_f64());
        writeln!(self.trace, "{seconds:8.3}  {text}").expect("a string has room");
        self.hash.write(&self.trace.as_bytes()[start..]);
    }

    pub(super) fn note_of(&mut self, pid: Pid, text: impl Display) {
        let address = self.processes[pid.0].address.clone();
        self.note(format_args!("process {} at {address}  {text}", pid.0));
    }

    /// Adds a line that does not change the hash.
    fn add_line(&mut self, pid: Pid, text: impl Display) {
        let hash = self.hash.clone();
        self.note_of(pid, text);
        self.hash = hash;
    }
}

impl Drop for World {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print!("{}", self.trace);
        }
    }
}
