//! What must hold in a healthy deployment: true reports, working links, and no access for others.

use std::time::Duration;

use hamok::{Emitter, ProblemKind, RemoteMap};
use hamok_app::EmittedEvents;
use hamok_server::health::{Certificate, CertificateRole, DiskSpace};
use hamok_server::{Command, Input};

use super::checks::{ONE_GROUP, READY, REPORTS, STREAMS};
use super::deployment::Deployment;
use super::pid::Pid;
use super::spec::Spec;
use super::workload::VALUES;
use crate::setup::servers::{Dialect, Seeds};

const FAR: RemoteMap<u64, u64> = RemoteMap::new("far");
const NEWS: Emitter<u64, ()> = Emitter::new("news");

impl Deployment<'_> {
    pub(super) fn check_calm(&mut self) {
        let n = self.any();
        let pid = self.machines[n].pid.expect("all were just ready");
        self.world.run_for(Duration::from_secs(1));
        self.check_survey(pid);
        self.check_health(pid);
        let calls = async |node: hamok_server::Handle| {
            node.retry(FAR.set(1, 7)).await?;
            node.retry(FAR.read(1)).await
        };
        let result = self.world.call(pid, calls);
        self.world.require(result == Ok(Some(7)), READY, format_args!("its store has {result:?}"));
        self.check_events(pid);
        match self.rng.between(0, 3) {
            0 if self.plan.dialect == Dialect::Current && self.plan.link.loss == 0 => {
                self.check_slow_links(pid)
            }
            1 => self.check_intruder(n),
            2 if self.plan.has_disks => self.check_slow_disks(pid),
            _ => {}
        }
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
            Some(node.timeout(Duration::from_secs(9), stream.next()).await??.ok()?.payload)
        });
        self.world.require(found == Some(7), STREAMS, format_args!("{published:?}: {found:?}"));
    }

    /// A survey finds exactly the servers that run, and each new voter has taken the seat of a lost one.
    fn check_survey(&mut self, pid: Pid) {
        self.world.pass(pid, Input::Command(Command::Survey));
        self.world.wait_until("a survey ends", |it| it.surveyed.is_some());
        let reports = self.world.surveyed.take().expect("it has ended");
        let found = reports.iter().filter(|it| it.missing_for.is_none() || it.is_ready);
        let found = Vec::from_iter(found.map(|it| (it.peer, it.address.clone(), it.is_ready)));
        let mut running = Vec::from_iter(self.machines.iter().filter_map(|it| {
            Some((self.world.status(it.pid?).identity.peer, Some(it.address.clone()), true))
        }));
        running.sort();
        let has_addresses =
            running.iter().all(|it| self.world.node(pid).address_of(it.0.id) == it.1);
        self.world.require(
            found == running && has_addresses,
            REPORTS,
            format_args!("process {} finds {found:?} of {running:?}", pid.0),
        );
        let voters = self.world.voters(pid);
        let most = self.machines.iter().filter(|it| it.is_voter).count() + self.departures;
        self.world.require(voters <= most, READY, format_args!("{voters} voters have remained"));
    }

    fn check_health(&mut self, pid: Pid) {
        use CertificateRole::{Authority, Intermediate, Operators, Own};
        use ProblemKind::{CertificateExpired, CertificateExpiring, DiskNearlyFull};
        let role = *self.rng.pick(&[Own, Intermediate, Authority, Operators]);
        let server = self.world.processes[pid.0].server.as_mut().expect("it runs");
        // A disk needs twice its log and a tenth of its size. A certificate is renewed in its last third.
        let cases = [(299, 599), (300, 600), (300, 901), (300, 0)].map(|(free, now)| {
            server.set_disk_space(DiskSpace::new(free, 1_000, 100));
            server.set_certificates(vec![Certificate::new(role, "a".into(), (0, 900), now)]);
            let findings = server.findings(&server.members());
            [DiskNearlyFull, CertificateExpiring, CertificateExpired]
                .map(|kind| findings.iter().any(|it| it.is(kind)))
        });
        let is_true = cases == [0, 1, 2, 3].map(|case| [0, 1, 2].map(|it| it == case));
        self.world.require(is_true, REPORTS, format_args!("process {} finds {cases:?}", pid.0));
    }

    /// On slow links, no message is lost, a large one is sent once, and the leader remains.
    fn check_slow_links(&mut self, pid: Pid) {
        // The links of a host share its rate. Each must carry its smallest window before it counts as silent.
        let links = (self.machines.len() as u32 - 1).max(1);
        let (term, rate) =
            (self.world.status(pid).term, links * self.rng.between(150_000, 250_000) as u32);
        self.world.note(format_args!("all links carry {rate} bytes per second"));
        self.world.set_links(|it| it.bytes_per_second = Some(rate));
        self.world.checks.streams().watched = Some(Vec::new());
        self.world
            .spawn(pid, async |node| drop(node.call(VALUES.set(9, "y".repeat(200_000))).await));
        self.world.run_for(Duration::from_secs(4));
        self.world.set_links(|it| it.bytes_per_second = None);
        let sent = self.world.checks.streams().watched.as_ref().map_or(0, Vec::len);
        self.world.run_for(Duration::from_secs(3));
        let ids =
            Vec::from_iter(self.pids().iter().map(|it| self.world.status(*it).identity.peer.id));
        let fault = self.world.checks.streams().end_watch(sent, &ids);
        let fault =
            fault.or((self.world.status(pid).term != term).then(|| "the term has changed".into()));
        self.world.require(
            fault.is_none(),
            STREAMS,
            format_args!("on slow links, {}", fault.unwrap_or_default()),
        );
    }

    /// Servers remain ready while their disks are so slow that a write is always pending.
    fn check_slow_disks(&mut self, pid: Pid) {
        self.world.note("all disks are slow");
        self.world.folders.iter_mut().for_each(|it| it.set_slowness(Duration::from_millis(120)));
        for _ in 0..150 {
            self.world.spawn(pid, async |node| drop(node.call(VALUES.set(9, "z")).await));
            self.world.run_for(Duration::from_millis(40));
        }
        self.check_survey(pid);
        self.world.folders.iter_mut().for_each(|it| it.set_slowness(Duration::ZERO));
    }

    /// A server of another cluster, or with the certificate of an operator, does not join.
    fn check_intruder(&mut self, n: usize) {
        let is_operator = self.plan.seeds == Seeds::Invitation || self.rng.chance(500_000);
        let (address, mut spec) = (self.world.address(), self.spec(n));
        (spec.settings.listens_at, spec.settings.address) = (address.parse().ok(), address.clone());
        spec.settings.has_disk = false;
        spec.settings.cluster += if is_operator { "" } else { "2" };
        self.world.host(&address).is_operator = is_operator;
        let intruder = self.start_idle(Spec { listen: address, folder: None, ..spec });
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
