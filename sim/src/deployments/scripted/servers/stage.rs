//! The world of one test, and what all tests do with it. Their times are in milliseconds.

use std::fmt::{Debug, Display};
use std::ops::RangeBounds;
use std::time::Duration;

use hamok::operating::ProblemKind;
use hamok::{Call, Config, NodeId};
use hamok_server::health::Finding;
use hamok_server::{Command, Input, Level, MemberReport, Server};

use crate::deployments::folder::Folder;
use crate::deployments::journal::{Act, Journal};
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::Stage;
use crate::deployments::spec::{FolderId, Spec};
use crate::deployments::workload::VALUES;
use crate::deployments::world::World;
use crate::observation::Invariant;
use crate::setup::Rng;

const EXPECTED: Invariant =
    Invariant::new("SD", "a server has the expected results, figures and times");

/// A world without random faults and without an application.
pub(super) struct ServerStage {
    pub(super) world: World,
    pub(super) rng: Rng,
    /// When the current measurement began.
    begun: Duration,
}

/// An only voter and a learner. Their link decides nothing but the time that data takes.
#[derive(Clone, Copy)]
pub(super) struct Pair {
    pub(super) leader: Pid,
    pub(super) learner: Pid,
}

impl Stage for ServerStage {
    fn perform(mut rng: Rng, script: impl FnOnce(&mut Self)) {
        let mut world = World::new(rng.raw());
        world.journal = Some(Journal::default());
        // The clock of an adapter begins at any time.
        world.run_for(Duration::from_secs(rng.between(0, 1_000)));

        script(&mut Self { begun: world.now(), world, rng });
    }
}

/// Expectations.
impl ServerStage {
    pub(super) fn require(&mut self, holds: bool, failure: impl Display) {
        self.world.require(holds, EXPECTED, failure);
    }

    pub(super) fn same<T: Debug + PartialEq>(&mut self, what: &str, found: T, expected: T) {
        self.require(
            found == expected,
            format_args!("{what}: found {found:?}, expected {expected:?}"),
        );
    }

    pub(super) fn within(
        &mut self,
        what: &str,
        found: u64,
        expected: impl RangeBounds<u64> + Debug,
    ) {
        self.require(
            expected.contains(&found),
            format_args!("{what}: found {found}, expected {expected:?}"),
        );
    }

    pub(super) fn contains(&mut self, text: &str, part: &str) {
        self.require(text.contains(part), format_args!("{text:?} lacks {part:?}"));
    }

    /// Requires that something has happened exactly once, and in this period.
    pub(super) fn once(
        &mut self,
        what: &str,
        times: &[u64],
        period: impl RangeBounds<u64> + Debug,
    ) {
        match times {
            [time] => self.within(what, *time, period),
            _ => self.require(
                false,
                format_args!("{what}: found {times:?}, expected one in {period:?}"),
            ),
        }
    }

    /// Requires exactly these findings, in this order, each with a part of its text.
    pub(super) fn finds(&mut self, pid: Pid, expected: &[(ProblemKind, &str)]) {
        let findings = self.findings(pid);
        let mut is_match = findings.len() == expected.len();
        for (finding, (kind, part)) in findings.iter().zip(expected) {
            is_match &= finding.is(*kind) && finding.text.contains(part);
        }
        self.require(is_match, format_args!("findings: found {findings:?}, expected {expected:?}"));
    }
}

/// Time and measurements.
impl ServerStage {
    /// Begins a measurement. Times and counts refer to this moment.
    pub(super) fn begin(&mut self) {
        self.begun = self.world.now();
        let journal = self.world.journal.as_mut().expect("a test has one");
        journal.entries.clear();
        journal.steps = 0;
        for host in &mut self.world.network.hosts {
            host.sent = 0;
        }
    }

    pub(super) fn elapsed(&self) -> u64 {
        (self.world.now() - self.begun).as_millis() as u64
    }

    pub(super) fn run(&mut self, time: u64) {
        self.world.run_for(Duration::from_millis(time));
    }

    /// Runs until the measurement has lasted for this time.
    pub(super) fn run_until(&mut self, time: u64) {
        self.run(time.saturating_sub(self.elapsed()));
    }

    pub(super) fn journal(&self) -> &Journal {
        self.world.journal.as_ref().expect("a test has one")
    }

    pub(super) fn times(&self, pid: Pid, act: &Act) -> Vec<u64> {
        self.times_of(pid, &|other| other == act)
    }

    pub(super) fn count(&self, pid: Pid, act: &Act) -> u64 {
        self.times(pid, act).len() as u64
    }

    /// Returns when a process has logged a notice that contains this text.
    pub(super) fn logged(&self, pid: Pid, level: Level, part: &str) -> Vec<u64> {
        self.times_of(pid, &|act| matches!(act, Act::Logs(of_act, text) if *of_act == level && text.contains(part)))
    }

    pub(super) fn warned(&self, pid: Pid, kind: ProblemKind) -> Vec<u64> {
        self.times(pid, &Act::Reports(Level::Warn, kind))
    }

    pub(super) fn sent_bytes(&self, pid: Pid) -> u64 {
        self.world.network.hosts[self.world.processes[pid.0].host].sent as u64
    }

    fn times_of(&self, pid: Pid, selects: &dyn Fn(&Act) -> bool) -> Vec<u64> {
        let entries = self.journal().entries.iter();
        let selected = entries.filter(|entry| entry.pid == pid && selects(&entry.act));
        selected.map(|entry| (entry.at - self.begun).as_millis() as u64).collect()
    }
}

/// Servers.
impl ServerStage {
    pub(super) fn coin(&mut self) -> bool {
        self.rng.chance(500_000)
    }

    /// Describes a server that founds a group alone.
    pub(super) fn single(&mut self) -> Spec {
        Spec::new(&self.world.address(), &[])
    }

    pub(super) fn learner_of(&mut self, leader: Pid) -> Spec {
        let seed = self.address(leader);
        Spec::new(&self.world.address(), &[seed]).with(|settings| settings.is_voter = false)
    }

    pub(super) fn pair(&mut self, configure: fn(&mut Config)) -> Pair {
        let spec = self.single().configure(configure);
        let leader = self.start(spec);
        let spec = self.learner_of(leader).configure(configure);
        let learner = self.start(spec);
        self.settle();
        Pair { leader, learner }
    }

    /// Starts voters that have each other as seeds. The leader is first.
    pub(super) fn voters(&mut self, count: usize, change: &dyn Fn(Spec) -> Spec) -> Vec<Pid> {
        let seeds = Vec::from_iter((0..count).map(|_| self.world.address()));
        let mut specs = Vec::new();
        for seed in &seeds {
            specs.push(change(Spec::new(seed, &seeds).folder(self.world.folder())));
        }
        let mut pids = self.world.group(specs);
        self.settle();

        let leader = self.world.leader(&pids).expect("a healthy group has a leader");
        pids.swap(0, leader);
        pids
    }

    /// Starts a server, and waits until it has made a write.
    pub(super) fn start(&mut self, spec: Spec) -> Pid {
        let pid = self.world.start_ready(spec);
        self.world.write(pid, 0);
        pid
    }

    /// Waits until each server has made a regular survey, and begins a measurement.
    pub(super) fn settle(&mut self) {
        let time = self.rng.between(6_500, 7_500);
        self.run(time);
        self.begin();
    }

    /// Waits until a process has stopped. Returns the text of its error, which is empty without one.
    pub(super) fn ending(&mut self, pid: Pid) -> String {
        self.world.wait_until("it stops", |world| world.processes[pid.0].stopped.is_some());
        let error = self.world.processes[pid.0].stopped.clone().and_then(Result::err);
        error.map(|error| error.to_string()).unwrap_or_default()
    }

    pub(super) fn execute<R: 'static>(&mut self, pid: Pid, call: Call<R>) {
        let result = self.world.call(pid, async |node| node.retry(call).await.map(drop));
        self.same("the result of a call", result, Ok(()));
    }

    /// Begins to write a value of this size.
    pub(super) fn submit(&mut self, pid: Pid, key: u64, bytes: usize) {
        let call = VALUES.set(key, "x".repeat(bytes));
        self.world.spawn(pid, async |node| drop(node.call(call).await));
    }

    pub(super) fn catch_up(&mut self, pair: Pair) {
        let applied = self.world.status(pair.leader).applied;
        self.world.wait_until("the learner catches up", |world| {
            world.status(pair.learner).applied >= applied
        });
    }

    pub(super) fn survey(&mut self, pid: Pid) -> Vec<MemberReport> {
        self.world.pass(pid, Input::Command(Command::Survey));
        self.world.wait_until("a survey ends", |world| world.surveyed.is_some());
        self.world.surveyed.take().expect("it has ended")
    }

    /// Returns the findings after the last regular survey.
    pub(super) fn findings(&mut self, pid: Pid) -> Vec<Finding> {
        let server = self.server(pid);
        server.findings(&server.members())
    }

    pub(super) fn server(&mut self, pid: Pid) -> &mut Server {
        self.world.processes[pid.0].server.as_mut().expect("it runs")
    }

    pub(super) fn folder(&mut self, id: FolderId) -> &mut Folder {
        &mut self.world.folders[id.0]
    }

    pub(super) fn address(&self, pid: Pid) -> String {
        self.world.processes[pid.0].address.clone()
    }

    pub(super) fn id(&self, pid: Pid) -> NodeId {
        self.world.status(pid).identity.peer.id
    }
}

/// Returns the longest time between two successive moments.
pub(super) fn longest_gap(times: &[u64]) -> u64 {
    times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or(u64::MAX)
}
