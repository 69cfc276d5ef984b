//! What must hold in a healthy deployment: true reports, working links, and no access for others.

use std::time::Duration;

use hamok::embedding::Peer;
use hamok::operating::ProblemKind;
use hamok::{Emitter, RemoteMap};
use hamok_app::EmittedEvents;
use hamok_server::health::{Certificate, CertificateRole, DiskSpace};
use hamok_server::{Command, Input};

use super::checks::{ONE_GROUP, READY, REPORTS, STREAMS};
use super::deployment::Deployment;
use super::pid::Pid;
use super::streams::large_value;
use super::workload::VALUES;
use crate::setup::servers::Seeds;

const FAR: RemoteMap<u64, u64> = RemoteMap::new("far");
const NEWS: Emitter<u64, ()> = Emitter::new("news");

/// A member, as a survey should describe it.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Surveyed {
    peer: Peer,
    address: Option<String>,
    is_ready: bool,
}

/// The state of a disk and of a certificate, and what a server must find.
struct HealthCase {
    free_bytes: u64,
    now: i64,
    expected: Option<ProblemKind>,
}

impl Deployment<'_> {
    pub(super) fn check_calm(&mut self) {
        let n = self.any();
        let pid = self.machines[n].pid.expect("all were just ready");
        self.world.run_for(Duration::from_secs(1));

        self.check_survey(pid);
        self.check_health(pid);
        self.check_store(pid);
        self.check_events(pid);

        match self.rng.between(0, 3) {
            0 if self.plan.link.loss == 0 => self.check_slow_links(pid),
            1 => self.check_intruder(n),
            2 if self.plan.has_disks => self.check_slow_disks(pid),
            3 => self.check_failing_store(pid),
            _ => {}
        }
    }

    /// A survey finds exactly the servers that run, and each new voter has taken the seat of a lost one.
    fn check_survey(&mut self, pid: Pid) {
        let found = self.survey(pid);
        let running = self.running_members();
        let node = self.world.node(pid);
        let has_addresses =
            running.iter().all(|member| node.address_of(member.peer.id) == member.address);
        let text = format!("process {} finds {found:?} of {running:?}", pid.0);
        self.world.require(found == running && has_addresses, REPORTS, text);

        let voters = self.world.voters(pid);
        let most = self.voters() + self.departures;
        self.world.require(voters <= most, READY, format_args!("{voters} voters have remained"));
    }

    /// Returns the members that a process does not report as missing.
    fn survey(&mut self, pid: Pid) -> Vec<Surveyed> {
        self.world.pass(pid, Input::Command(Command::Survey));
        self.world.wait_until("a survey ends", |world| world.surveyed.is_some());

        let mut found = Vec::new();
        for report in self.world.surveyed.take().expect("it has ended") {
            if report.missing_for.is_none() || report.is_ready {
                let is_ready = report.is_ready;
                found.push(Surveyed { peer: report.peer, address: report.address, is_ready });
            }
        }
        found
    }

    fn running_members(&self) -> Vec<Surveyed> {
        let mut running = Vec::new();
        for machine in &self.machines {
            let Some(pid) = machine.pid else { continue };
            let peer = self.world.status(pid).identity.peer;
            running.push(Surveyed { peer, address: Some(machine.address.clone()), is_ready: true });
        }
        running.sort();
        running
    }

    fn check_health(&mut self, pid: Pid) {
        use CertificateRole::{Authority, Intermediate, Operators, Own};
        use ProblemKind::{CertificateExpired, CertificateExpiring, DiskNearlyFull};

        let role = *self.rng.pick(&[Own, Intermediate, Authority, Operators]);
        // A disk needs twice its log and a tenth of its size. A certificate is renewed in its last third.
        let cases = [
            HealthCase { free_bytes: 299, now: 599, expected: Some(DiskNearlyFull) },
            HealthCase { free_bytes: 300, now: 600, expected: Some(CertificateExpiring) },
            HealthCase { free_bytes: 300, now: 901, expected: Some(CertificateExpired) },
            HealthCase { free_bytes: 300, now: 0, expected: None },
        ];

        for HealthCase { free_bytes, now, expected } in cases {
            let server = self.world.processes[pid.0].server.as_mut().expect("it runs");
            server.set_disk_space(DiskSpace::new(free_bytes, 1_000, 100));
            server.set_certificates(vec![Certificate::new(role, "a".into(), (0, 900), now)]);

            let findings = server.findings(&server.members());
            let mut found = vec![DiskNearlyFull, CertificateExpiring, CertificateExpired];
            found.retain(|kind| findings.iter().any(|finding| finding.is(*kind)));
            let text = format!("process {} finds {found:?} instead of {expected:?}", pid.0);
            self.world.require(found == expected.as_slice(), REPORTS, text);
        }
    }

    /// A remote map returns what was written.
    fn check_store(&mut self, pid: Pid) {
        let result = self.world.call(pid, async |node| {
            node.retry(FAR.set(1, 7)).await?;
            node.retry(FAR.read(1)).await
        });
        self.world.require(result == Ok(Some(7)), READY, format_args!("its store has {result:?}"));
    }

    /// A stream of one server yields the event that another one has published.
    fn check_events(&mut self, pid: Pid) {
        let stream = self.world.call(pid, async |node| {
            let stream: EmittedEvents<_> = node.emitted(&NEWS);
            node.ready().await?;
            node.retry(NEWS.subscribe("a", ())).await.map(|_| stream)
        });

        let publisher = self.pids()[0];
        let published = self.world.call(publisher, async |node| {
            node.retry(hamok::sync()).await?;
            node.call(NEWS.publish("a", 7)).await.map(drop)
        });

        let found = self.world.call(pid, async move |node| {
            let mut stream = stream.ok()?;
            let in_time = node.timeout(Duration::from_secs(9), stream.next()).await?;
            in_time?.ok().map(|event| event.payload)
        });
        self.world.require(found == Some(7), STREAMS, format_args!("{published:?}: {found:?}"));
    }

    /// On slow links, no message is lost, a large one is sent once, and the leader remains.
    fn check_slow_links(&mut self, pid: Pid) {
        let term = self.world.status(pid).term;
        // The links of a host share its rate. Each must carry its smallest window before it counts as silent.
        let links = (self.machines.len() as u32 - 1).max(1);
        let rate = links * self.rng.between(150_000, 250_000) as u32;
        self.world.note(format_args!("all links carry {rate} bytes per second"));
        self.world.set_links(|link| link.bytes_per_second = Some(rate));

        self.world.checks.streams().begin_watch();
        self.world.spawn(pid, async |node| drop(node.call(VALUES.set(9, large_value())).await));
        self.world.run_for(Duration::from_secs(4));

        self.world.set_links(|link| link.bytes_per_second = None);
        let sent = self.world.checks.streams().watched();
        self.world.run_for(Duration::from_secs(3));

        let id_of = |pid| self.world.status(pid).identity.peer.id;
        let running = Vec::from_iter(self.pids().into_iter().map(id_of));
        let fault = self.world.checks.streams().end_watch(sent, &running);
        if let Some(fault) = fault {
            self.world.judge(Err(STREAMS.violated(None, format!("on slow links, {fault}"))));
        }
        let is_stable = self.world.status(pid).term == term;
        self.world.require(is_stable, STREAMS, "on slow links, the term has changed");
    }

    /// Servers remain ready while their disks are so slow that a write is always pending.
    fn check_slow_disks(&mut self, pid: Pid) {
        self.world.note("all disks are slow");
        self.set_slowness(Duration::from_millis(120));

        for _ in 0..150 {
            self.world.spawn(pid, async |node| drop(node.call(VALUES.set(9, "z")).await));
            self.world.run_for(Duration::from_millis(40));
        }

        self.check_survey(pid);
        self.set_slowness(Duration::ZERO);
    }

    fn set_slowness(&mut self, time: Duration) {
        for folder in &mut self.world.folders {
            folder.set_slowness(time);
        }
    }

    /// A server of another cluster, or with the certificate of an operator, does not join.
    fn check_intruder(&mut self, n: usize) {
        let is_operator = self.plan.seeds == Seeds::Invitation || self.rng.chance(500_000);
        let mut spec = self.spec_elsewhere(n);
        spec.folder = None;
        spec.settings.has_disk = false;
        if !is_operator {
            spec.settings.cluster.push('2');
        }
        self.world.host(&spec.listen).is_operator = is_operator;

        let intruder = self.start_idle(spec);
        self.world.run_for(Duration::from_secs(3));

        let is_outside = self.world.status(intruder).group != self.group;
        self.world.require(
            is_outside,
            ONE_GROUP,
            format_args!("process {} has joined", intruder.0),
        );
        self.world.kill(intruder);
    }
}
