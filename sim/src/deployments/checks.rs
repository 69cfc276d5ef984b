//! The rules of a deployment, and the checks of those that hold after every step.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use hamok::NodeId;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{GroupId, Problem};
use hamok_server::{Handle, Level, Server};

use super::causes::Line;
use super::pid::Pid;
use super::process::Process;
use super::streams::Streams;
use super::workload::Load;
use crate::observation::{Invariant, Violation};

pub(super) const ONE_GROUP: Invariant =
    Invariant::new("OG", "a deployment has one group, or its members report a problem");
pub(super) const DURABLE: Invariant = Invariant::new("AW", "acknowledged writes are never lost");
pub(super) const READY: Invariant =
    Invariant::new("LV", "after the faults, every server is ready or reports why it cannot be");
pub(super) const STOPS: Invariant = Invariant::new("SP", "a server only stops for a true reason");
pub(super) const COPIES: Invariant =
    Invariant::new("CP", "a copy takes no seat while its original is reachable");
pub(super) const GUARDS: Invariant = Invariant::new("MX", "at most one guard of a lock is valid");
pub(super) const REPORTS: Invariant = Invariant::new("HR", "the reports of a server are true");
pub(super) const STREAMS: Invariant =
    Invariant::new("SO", "messages arrive at most once, and in order");
pub(super) const LIMITS: Invariant =
    Invariant::new("BM", "buffers, connections and steps are bounded");

/// The rules that all profiles with servers check.
pub(super) const RULES_OF_SERVERS: [Invariant; 4] = [DURABLE, STOPS, STREAMS, LIMITS];
/// The further rules of the profile `deployments`.
pub(super) const RULES_OF_DEPLOYMENTS: [Invariant; 5] = [ONE_GROUP, READY, COPIES, GUARDS, REPORTS];

#[derive(Debug, Default)]
pub(super) struct Checks {
    pub(super) workload: Option<Load>,
    pub(super) fork: Option<Fork>,
    /// Whether a test decides the number of calls and timers, so that steps have no limit.
    pub(super) has_any_load: bool,
    /// The problems that were logged since they were last judged.
    pub(super) lines: Vec<Line>,
    /// The number of connections that all processes have opened.
    pub(super) connects: usize,
    streams: Arc<Mutex<Streams>>,
    usage: SortedMap<Pid, Usage>,
}

/// A member that exists twice, since a copy has started while its original was paused.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fork {
    pub(super) id: NodeId,
    pub(super) group: Option<GroupId>,
    pub(super) is_voter: bool,
}

/// What a process has used in one second.
#[derive(Debug, Default)]
struct Usage {
    second: u64,
    steps: usize,
    /// The steps without an input or a call.
    idle_steps: usize,
    connects: usize,
    /// The most bytes that waited for the system on one connection.
    unsent: usize,
}

impl Checks {
    pub(super) fn observe(&self, pid: Pid, server: &mut Server) {
        let streams = Arc::clone(&self.streams);
        server.observe(move |envelope, is_sent| {
            let mut streams = streams.lock().expect("a panic ends the run");
            if is_sent { streams.on_sent(envelope) } else { streams.on_received(pid, envelope) }
        });
    }

    pub(super) fn streams(&self) -> MutexGuard<'_, Streams> {
        self.streams.lock().expect("a panic ends the run")
    }

    pub(super) fn on_started(&mut self, pid: Pid, process: &mut Process, handle: Handle) {
        self.streams().on_node_started(pid);
        if let Some(workload) = &mut self.workload {
            workload.start(pid, process, &handle);
        }
        if let Some(new_nodes) = &mut process.new_nodes {
            new_nodes.push(handle.clone());
        }
        process.handle = Some(handle);
    }

    /// Forgets the acknowledged keys that a recovery may lose.
    pub(super) fn keep_only(&self, surviving: &SortedSet<u64>) {
        let Some(workload) = &self.workload else { return };
        workload.ledger.borrow_mut().keys.retain(|write| surviving.contains(&write.key));
    }

    /// Returns a process that has a guard.
    pub(super) fn holder(&self) -> Option<Pid> {
        self.workload.as_ref()?.ledger.borrow().guards.keys().next().copied()
    }

    pub(super) fn on_problem(&mut self, at: Duration, pid: Pid, level: Level, problem: &Problem) {
        let line = Line { at, pid, level, problem: problem.clone() };
        if line.is_in_status() {
            self.lines.push(line);
        }
    }

    #[cfg(test)]
    pub(super) fn has_logged(&self, pid: Pid, problem: &Problem) -> bool {
        self.lines.iter().any(|line| line.pid == pid && line.problem == *problem)
    }

    pub(super) fn on_connect(&mut self, pid: Pid) {
        self.connects += 1;
        self.usage.entry(pid).or_default().connects += 1;
    }

    pub(super) fn on_unsent(&mut self, pid: Pid, bytes: usize) {
        let usage = self.usage.entry(pid).or_default();
        usage.unsent = usage.unsent.max(bytes);
    }

    pub(super) fn on_end(&mut self, pid: Pid) {
        self.usage.remove(&pid);
        if let Some(workload) = &self.workload {
            workload.ledger.borrow_mut().guards.remove(&pid);
        }
    }

    pub(super) fn check_limits(
        &mut self,
        now: Duration,
        pid: Pid,
        is_idle: bool,
        process: &Process,
    ) -> Result<(), Violation> {
        let usage = self.usage.entry(pid).or_default();
        if usage.second != now.as_secs() {
            *usage = Usage { second: now.as_secs(), ..Usage::default() };
        }
        if !self.has_any_load {
            usage.steps += 1;
            usage.idle_steps += usize::from(is_idle);
        }

        for (what, count, limit) in [
            ("steps in a second", usage.steps, 5_000),
            ("steps without a cause in a second", usage.idle_steps, 300),
            ("new connections in a second", usage.connects, 1_000),
            ("open connections", process.sockets.len(), 300),
            ("unsent bytes on a connection", usage.unsent, 20 << 20),
        ] {
            if count > limit {
                return Err(LIMITS.violated(None, format!("process {} has {count} {what}", pid.0)));
            }
        }
        Ok(())
    }

    pub(super) fn check_streams(&self, pid: Pid, has_swallowed: bool) -> Result<(), Violation> {
        let mut streams = self.streams();
        if has_swallowed {
            streams.on_swallowed(pid);
        }

        match streams.take_fault(self.fork.map(|fork| fork.id)) {
            Some(text) => Err(STREAMS.violated(None, text)),
            None => Ok(()),
        }
    }

    /// A guard can only become valid in a step. Those of paused processes count, since other threads may run.
    pub(super) fn check_guards(&self, processes: &[Process]) -> Result<(), Violation> {
        let Some(workload) = &self.workload else { return Ok(()) };
        let guards = &workload.ledger.borrow().guards;
        if guards.len() < 2 {
            return Ok(());
        }

        let mut holders = SortedMap::new();
        for (pid, held) in guards {
            if processes[pid.0].sleep.is_some() || held.guard.fence().is_none() {
                continue;
            }
            // A later start ends the locks of its member. Two votes of one member can also elect two leaders.
            if let Some(fork) = self.fork
                && fork.group == held.group
                && (fork.is_voter || fork.id == held.id)
            {
                continue;
            }
            if let Some(other) = holders.insert(held.group, pid) {
                let text = format!("processes {} and {} both have a valid guard", other.0, pid.0);
                return Err(GUARDS.violated(None, text));
            }
        }
        Ok(())
    }
}
