//! Carries out the outputs of servers. The world is the adapter of all of them.

use std::fmt::Write;
use std::hash::Hasher;
use std::panic::resume_unwind;
use std::time::Duration;

use hamok::clients::GatewayOutput;
use hamok::events::{Diagnostic, Event};
use hamok::operating::Role;
use hamok_server::internal::{NodeStart, NodeStep, Trace};
use hamok_server::{Connection, Error, Handle, Input, Level, Lookup, Output};

use super::contract::CONTRACT;
use super::pid::Pid;
use super::pipe::Socket;
use super::process::PendingLookup;
use super::world::World;
use crate::observation::Violation;

impl World {
    /// Checks an output against the contract, and records it for a scripted test.
    pub(super) fn inspect(&mut self, pid: Pid, output: &Output) {
        if let Err(text) = self.processes[pid.0].contract.on_output(output) {
            self.judge(Err(CONTRACT.violated(None, format!("process {} {text}", pid.0))));
        }
        #[cfg(test)]
        if let Some(journal) = &mut self.journal {
            journal.record(self.network.now, pid, output);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "an adapter ignores the other outputs")]
    pub(super) fn carry_out(&mut self, pid: Pid, output: Output) {
        let process = &mut self.processes[pid.0];
        match output {
            Output::Resolve(lookup, address) => self.resolve(pid, lookup, &address),
            Output::Connect { connection, target, .. } => self.connect(pid, connection, &target),
            Output::Send(connection, bytes) => {
                self.hash.write(&bytes);
                if let Some(end) = process.sockets.get(&connection) {
                    let unsent = self.network.send(*end, bytes);
                    self.checks.on_unsent(pid, unsent);
                }
            }
            Output::Close(connection) | Output::Operator(connection, _) => {
                if let Some(end) = process.sockets.remove(&connection) {
                    self.network.close(end, true);
                }
            }
            Output::Disk(job) => {
                let folder = process.folder.expect("it has a disk");
                self.folders[folder.0].submit(self.network.now, job);
            }
            Output::Remote(call) => self.call_store(pid, &call),
            Output::Client(output) if process.port.is_some() => self.pass_to_port(pid, output),
            Output::Client(output) => {
                self.with_fleet(|fleet, world| fleet.on_output(world, pid, output));
            }
            Output::Trace(trace) => self.on_trace(pid, *trace),
            Output::Surveyed(reports) => self.surveyed = Some(reports),
            Output::Event(event) => self.note_detail(pid, format_args!("{event:?}")),
            Output::Notice(Level::Debug, text) => self.note_detail(pid, text),
            Output::Notice(level, text) => self.note_of(pid, format_args!("{level:?}: {text}")),
            Output::Problem(level, problem) => {
                self.checks.on_problem(self.network.now, pid, level, &problem);
                self.note_of(pid, format_args!("{:?}: {problem}", problem.kind()));
            }
            Output::Started(handle) => self.on_started(pid, handle),
            Output::Stopped(result) => self.on_stopped(pid, result),
            _ => {}
        }
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "checks end at once, and the gateway enforces its limits"
    )]
    fn pass_to_port(&mut self, pid: Pid, output: GatewayOutput) {
        let port = self.processes[pid.0].port.as_mut().expect("it has one");
        match output {
            GatewayOutput::Send(id, frame) => {
                if let Some(bytes) = port.write(Connection::new(id), &frame) {
                    self.carry_out(pid, Output::Send(Connection::new(id), bytes));
                }
            }
            GatewayOutput::Close(id, _) => {
                port.forget(Connection::new(id));
                self.carry_out(pid, Output::Close(Connection::new(id)));
            }
            GatewayOutput::Authenticate(id, token) => _ = port.tokens.insert(id, token),
            _ => {}
        }
    }

    fn resolve(&mut self, pid: Pid, lookup: Lookup, address: &str) {
        let now = self.now();
        let process = &mut self.processes[pid.0];
        let is_name = address.starts_with(char::is_alphabetic);

        let targets = match &self.network.hosts[process.host].resolves_to {
            Some(targets) if is_name => Ok(targets.clone()),
            Some(_) | None => self.network.names.resolve(address, now),
        };
        let delay = if is_name { self.rng.magnitude(200, 50_000) } else { 0 };
        let arrival = now + Duration::from_micros(delay);
        process.lookups.push(PendingLookup { arrival, result: Input::Resolved(lookup, targets) });
        process.wake(arrival);
    }

    fn connect(&mut self, pid: Pid, connection: Connection, target: &str) {
        let process = &mut self.processes[pid.0];
        let end = self.network.connect(Socket { pid, connection }, process.host, target);
        process.sockets.insert(connection, end);
        self.checks.on_connect(pid);

        if let Some(time) = process.pauses_on_connect.take() {
            self.pause(pid, time);
        }
    }

    fn on_started(&mut self, pid: Pid, handle: Handle) {
        let identity = handle.status().identity;
        if handle.invitation().is_some() {
            self.audit.players.insert(pid);
        }
        self.checks.on_started(pid, &mut self.processes[pid.0], handle);
        self.with_fleet(|fleet, world| fleet.on_server_started(world, pid));
        self.note_of(pid, format_args!("runs as {identity}"));
    }

    fn on_stopped(&mut self, pid: Pid, result: Result<(), Error>) {
        match &result {
            // The hook for panics has stored or printed the message.
            Err(Error::Panicked) => resume_unwind(Box::new(())),
            Err(error) => self.note_of(pid, format_args!("has stopped: {error}")),
            Ok(()) => self.note_of(pid, "has stopped"),
        }
        let is_locked =
            self.processes[pid.0].folder.is_some_and(|id| self.folders[id.0].is_in_use());
        let text = format!(
            "process {} has stopped without an error, but has not unlocked its folder",
            pid.0
        );
        self.require(result.is_err() || !is_locked, CONTRACT, text);
        self.processes[pid.0].stopped = Some(result);
    }

    fn on_trace(&mut self, pid: Pid, trace: Trace) {
        #[cfg(test)]
        if self.journal.is_some() {
            return;
        }
        if self.has_unobserved_nodes {
            return;
        }

        if let Trace::Stepped(step) = &trace {
            self.on_node_step(pid, step);
        }

        let verdict = match trace {
            Trace::Started(start) => self.on_node_start(pid, *start),
            Trace::Stepped(_) | Trace::Replaceable(_) => {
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

    fn on_node_start(&mut self, pid: Pid, start: NodeStart) -> Result<(), Violation> {
        self.counts.starts += 1;
        let moment = self.moment();
        if let Some(drawing) = &mut self.drawing {
            drawing.on_start(moment, pid, &start);
        }

        let process = &mut self.processes[pid.0];
        process.counters = start.status.counters;
        process.led_term = None;
        process.is_copy = process.folder.is_some_and(|folder| self.folders[folder.0].is_copy());
        self.audit.on_start(pid, start, process.is_copy)
    }

    fn on_node_step(&mut self, pid: Pid, step: &NodeStep) {
        self.count_step(pid, step);
        let moment = self.moment();
        if let Some(drawing) = &mut self.drawing {
            drawing.on_step(moment, pid, step);
        }
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are not counted")]
    fn count_step(&mut self, pid: Pid, step: &NodeStep) {
        let counts = &mut self.counts;
        let process = &mut self.processes[pid.0];
        counts.steps += 1;
        counts.add_step(&process.counters, &step.after.counters);
        process.counters = step.after.counters;

        if step.after.role == Role::Leader && process.led_term != Some(step.after.term) {
            process.led_term = Some(step.after.term);
            counts.elections += 1;
        }

        for input in &step.inputs {
            match input {
                hamok::embedding::Input::Receive(_) => counts.delivered += 1,
                hamok::embedding::Input::Request(..) => counts.requests += 1,
                _ => {}
            }
        }
        for output in &step.outputs {
            match output {
                hamok::embedding::Output::Send(_) => counts.sent += 1,
                hamok::embedding::Output::Persist(_) => counts.writes += 1,
                hamok::embedding::Output::Event(Event::Diagnostic(Diagnostic::Applied {
                    ..
                })) => counts.applied += 1,
                hamok::embedding::Output::Event(Event::Removed { .. }) => counts.removals += 1,
                _ => {}
            }
        }
    }

    /// Fails if a checker has rejected what a process has done.
    pub(super) fn accept(&mut self, pid: Pid, verdict: Result<(), Violation>) {
        if let Err(mut violation) = verdict {
            write!(violation.text, " (process {})", pid.0).expect("text grows in memory");
            self.fail(violation);
        }
    }
}
