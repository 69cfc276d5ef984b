//! Starts the servers of a test, and checks what they do and report.

use std::time::Duration;

use hamok::operating::{GroupId, Problem, ProblemKind};
use hamok_server::Error;

use crate::deployments::checks::{ONE_GROUP, REPORTS, STOPS};
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::Stage;
use crate::deployments::spec::{FolderId, Spec};
use crate::deployments::world::World;
use crate::observation::Invariant;
use crate::setup::Rng;
use crate::setup::servers::Link;

pub(super) const PROMPT: Invariant =
    Invariant::new("PR", "without faults, servers found, join, move and stop promptly");
pub(super) const SEATS: Invariant =
    Invariant::new("FS", "a seat and its id are passed on only when they are free");

pub(super) const MS: Duration = Duration::from_millis(1);
pub(super) const SECOND: Duration = Duration::from_secs(1);
/// The time until a server reports a problem: an interval between surveys, two slow surveys and the grace period.
const REPORT_TIME: Duration = Duration::from_secs(12);

pub(super) struct GroupStage {
    pub(super) world: World,
    pub(super) rng: Rng,
    /// Whether new sites have a folder.
    pub(super) has_disks: bool,
    /// The addresses of all sites.
    addresses: Vec<String>,
    learners: Vec<Pid>,
    /// The kinds of problems that have a cause in this test.
    expected: Vec<ProblemKind>,
}

/// A machine on which a server can run.
#[derive(Clone, Debug)]
pub(super) struct Site {
    pub(super) address: String,
    pub(super) folder: Option<FolderId>,
}

/// Servers that are ready in one group. The lists have the same random order.
pub(super) struct Members {
    pub(super) sites: Vec<Site>,
    pub(super) seeds: Vec<String>,
    pub(super) pids: Vec<Pid>,
}

impl Stage for GroupStage {
    fn perform(mut rng: Rng, script: impl FnOnce(&mut Self)) {
        let mut world = World::new(rng.raw());
        let round_trip = Duration::from_micros(rng.magnitude(400, 30_000));
        world.set_links(|link| *link = Link { round_trip, ..Link::default() });
        // The clock of an adapter begins at any time.
        world.run_for(Duration::from_secs(rng.between(0, 1_000)));

        let mut stage = Self {
            world,
            has_disks: rng.chance(500_000),
            rng,
            addresses: Vec::new(),
            learners: Vec::new(),
            expected: vec![ProblemKind::Waiting],
        };
        script(&mut stage);
        stage.check_problems();
        stage.world.finish();
    }
}

impl GroupStage {
    /// Checks that no server has logged a problem without a cause.
    fn check_problems(&mut self) {
        for line in std::mem::take(&mut self.world.checks.lines) {
            let is_true = self.expected.contains(&line.problem.kind()) && line.has_right_level();
            self.require(is_true, REPORTS, &format!("no cause explains that {line}"));
        }
    }

    pub(super) fn either(&mut self) -> bool {
        self.rng.chance(500_000)
    }

    pub(super) fn count(&mut self, least: usize, most: usize) -> usize {
        least + self.rng.below(most - least + 1)
    }

    pub(super) fn set_round_trip(&mut self, time: Duration) {
        self.world.set_links(|link| link.round_trip = time);
    }

    pub(super) fn site(&mut self) -> Site {
        let address = self.world.address_of_any_form(&mut self.rng);
        self.addresses.push(address.clone());
        Site { address, folder: self.has_disks.then(|| self.world.folder()) }
    }

    pub(super) fn sites(&mut self, count: usize) -> Vec<Site> {
        (0..count).map(|_| self.site()).collect()
    }

    /// Returns a site with the same address, and without data.
    pub(super) fn emptied(&mut self, site: &Site) -> Site {
        Site { address: site.address.clone(), folder: self.has_disks.then(|| self.world.folder()) }
    }

    /// Returns a new name that leads to these sites.
    pub(super) fn name_for(&mut self, sites: &[Site]) -> String {
        let name = format!("service-{}", self.world.address());
        self.world.names().set(&name, &addresses(sites));
        name
    }

    /// Returns a new name or load balancer that leads to these sites.
    pub(super) fn service_for(&mut self, sites: &[Site]) -> String {
        if self.either() {
            return self.name_for(sites);
        }
        let balancer = self.world.address();
        self.world.names().balance(&balancer, &addresses(sites));
        balancer
    }

    /// Founds a group whose seeds are all its servers.
    pub(super) fn group(&mut self, size: usize) -> Members {
        let sites = self.sites(size);
        self.group_at(sites)
    }

    pub(super) fn group_at(&mut self, sites: Vec<Site>) -> Members {
        let seeds = addresses(&sites);
        let pids = self.launch_all(&sites, &seeds);
        self.unite(&pids, 3 * SECOND);
        self.write_everywhere(&pids);
        Members { sites, seeds, pids }
    }

    pub(super) fn launch_all(&mut self, sites: &[Site], seeds: &[String]) -> Vec<Pid> {
        sites.iter().map(|site| self.world.launch(site.spec(seeds))).collect()
    }

    pub(super) fn launch_learner(&mut self, spec: Spec) -> Pid {
        let pid = self.world.launch(spec.with(|settings| settings.is_voter = false));
        self.learners.push(pid);
        pid
    }

    /// Writes a key, and waits until all have stored and applied it.
    pub(super) fn write_everywhere(&mut self, pids: &[Pid]) {
        self.world.write(pids[0], 0);
        let index = self.world.status(pids[0]).applied;
        self.within(SECOND, "all have a write", |world| {
            let mut statuses = pids.iter().map(|pid| world.status(*pid));
            statuses.all(|status| status.applied.min(status.durable) >= index)
        });
    }

    pub(super) fn group_of(&self, pid: Pid) -> GroupId {
        self.world.status(pid).group.expect("it has been ready")
    }

    pub(super) fn leader(&self, pids: &[Pid]) -> usize {
        self.world.leader(pids).expect("a calm group keeps its leader")
    }

    pub(super) fn require(&mut self, holds: bool, rule: Invariant, text: &str) {
        self.world.require(holds, rule, text);
    }

    /// Waits until something holds. Besides `time`, it allows for lookups, syncs and round trips.
    pub(super) fn within(&mut self, time: Duration, what: &str, holds: impl Fn(&World) -> bool) {
        let limit = time + 400 * MS + 12 * self.world.network.link.round_trip;
        if !self.wait(limit, holds) {
            self.fail(PROMPT, &format!("it takes more than {limit:.1?} until {what}"));
        }
    }

    /// Requires that something holds for this time.
    pub(super) fn throughout(
        &mut self,
        time: Duration,
        rule: Invariant,
        what: &str,
        holds: impl Fn(&World) -> bool,
    ) {
        if self.wait(time, |world| !holds(world)) {
            self.fail(rule, &format!("it does not hold for {time:.1?} that {what}"));
        }
    }

    /// Waits until servers are ready in one group, have their roles and each other's addresses, and report no problem.
    pub(super) fn unite(&mut self, pids: &[Pid], time: Duration) {
        let learners = self.learners.clone();
        self.within(time, "the servers are ready in one group", |world| {
            pids.iter().all(|pid| world.has_node(*pid))
                && pids.iter().all(|pid| is_united(world, *pid, pids, &learners))
        });
    }

    pub(super) fn stay_without_group(&mut self, pids: &[Pid], time: Duration) {
        self.throughout(time, ONE_GROUP, "the new servers have no group", |world| {
            pids.iter().all(|pid| !world.has_node(*pid) || world.status(*pid).group.is_none())
        });
    }

    /// Lets servers log a kind of problem in this test.
    pub(super) fn permit(&mut self, kind: ProblemKind) {
        self.expected.push(kind);
    }

    /// Waits until the status and the log have a problem that contains all `parts`, and no other address of a site.
    pub(super) fn expect(&mut self, pid: Pid, kind: ProblemKind, parts: &[&str]) {
        self.permit(kind);
        let mut others = self.addresses.clone();
        others.retain(|address| !parts.iter().any(|part| part.contains(address)));

        let is_reported = self.wait(REPORT_TIME, |world| {
            let Some(problem) = problem_of(world, pid) else { return false };
            let text = problem.to_string();
            problem.kind() == kind
                && parts.iter().all(|part| text.contains(part))
                && !others.iter().any(|address| text.contains(address))
                && world.checks.has_logged(pid, &problem)
        });
        if !is_reported {
            let found = problem_of(&self.world, pid);
            let text = format!("process {} reports {found:?}, not {kind:?} with {parts:?}", pid.0);
            self.fail(REPORTS, &text);
        }
    }

    /// Requires that a start fails with a conflict whose text contains `part`.
    pub(super) fn expect_conflict(&mut self, pid: Pid, kind: ProblemKind, part: &str) {
        let result = self.world.started(pid);
        let is_refused = matches!(&result, Err(Error::Conflict(problem))
            if problem.kind() == kind && problem.to_string().contains(part));
        self.require(is_refused, STOPS, &format!("a start gives {result:?}, not {kind:?}: {part}"));
    }

    fn wait(&mut self, limit: Duration, holds: impl Fn(&World) -> bool) -> bool {
        let end = self.world.now() + limit;
        while !holds(&self.world) {
            if self.world.now() >= end {
                return false;
            }
            self.world.run_for(40 * MS);
        }
        true
    }

    fn fail(&mut self, rule: Invariant, text: &str) -> ! {
        self.world.note_states();
        self.world.fail(rule.violated(None, text))
    }
}

impl Site {
    pub(super) fn spec(&self, seeds: &[String]) -> Spec {
        let spec = Spec::new(&self.address, seeds).with_socket_of_address();
        match self.folder {
            Some(folder) => spec.folder(folder),
            None => spec,
        }
    }

    pub(super) fn disk(&self) -> FolderId {
        self.folder.expect("the test has disks")
    }
}

pub(super) fn addresses(sites: &[Site]) -> Vec<String> {
    sites.iter().map(|site| site.address.clone()).collect()
}

pub(super) fn problem_of(world: &World, pid: Pid) -> Option<Problem> {
    if world.has_node(pid) { world.status(pid).problem } else { None }
}

pub(super) fn reports(world: &World, pid: Pid, kind: ProblemKind) -> bool {
    problem_of(world, pid).is_some_and(|problem| problem.kind() == kind)
}

fn is_united(world: &World, pid: Pid, all: &[Pid], learners: &[Pid]) -> bool {
    let status = world.status(pid);
    let is_listed = |other: &Pid| {
        let peer = world.status(*other).identity.peer;
        let address = &world.processes[other.0].address;
        let member = status.configuration.member(peer);
        member.is_some_and(|member| *member.metadata == *address.as_bytes())
            && status.configuration.is_voter(peer) != learners.contains(other)
            && world.node(pid).address_of(peer.id).as_ref() == Some(address)
    };
    let is_leader = |other: &Pid| status.leader == Some(world.status(*other).identity.peer.id);

    status.ready
        && status.problem.is_none()
        && !status.configuration.is_joint()
        && status.group == world.status(all[0]).group
        && all.iter().any(is_leader)
        && all.iter().all(is_listed)
}
