//! What an operator or a test does with a world, and what it waits for.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::Failure;
use hamok::operating::{Problem, ProblemKind, Role, Status};
use hamok_server::{Error, Handle};

use super::checks::{READY, STOPS};
use super::folder::{Folder, Timing};
use super::homes::{Advertised, HomeId, Resident, Router};
use super::names::Names;
use super::network::Host;
use super::pid::Pid;
use super::spec::{FolderId, ROUTER, Spec};
use super::workload::{self, KEYS, VALUES};
use super::world::{Subject, World};
use crate::setup::Rng;
use crate::setup::servers::Link;

/// The longest time for which a world waits for anything.
pub(super) const PATIENCE: Duration = Duration::from_secs(60);

impl World {
    /// Returns an address that no server has had.
    pub fn address(&mut self) -> String {
        self.addresses += 1;
        format!("10.0.{}.{}:7401", 2 * (self.addresses / 256), self.addresses % 256)
    }

    /// Returns a new address of IPv4 or IPv6, a name, or a port that a router forwards.
    pub(super) fn address_of_any_form(&mut self, rng: &mut Rng) -> String {
        let socket = self.address();
        let number = self.addresses;
        match rng.below(6) {
            0 => format!("[fd00::{number}]:7401"),
            1 => format!("[fe80::{number}%2]:65535"),
            2 => format!("{ROUTER}:{}", 20_000 + number),
            3 => {
                let name = format!("server-{number}.test:7401");
                self.names().add_host(&name, socket);
                name
            }
            _ => socket,
        }
    }

    pub fn addresses<const N: usize>(&mut self) -> [String; N] {
        [(); N].map(|()| self.address())
    }

    pub fn home(&mut self, router: Router) -> HomeId {
        let home = self.network.homes.add(router);
        self.note(format_args!("home {} has {router:?}", home.0));
        home
    }

    /// Adds a host to a home.
    pub fn resident(&mut self, home: HomeId, advertised: Advertised) -> Resident {
        let private = self.network.homes.free_address(home);
        let name = format!("{private} in home {}", home.0);
        let host = self.network.host_id(&name);

        let homes = &mut self.network.homes;
        homes.add_host(home, host, &private);
        let addresses = match advertised {
            Advertised::Nothing => Vec::new(),
            Advertised::Private => vec![private],
            Advertised::ClosedPort => vec![homes.add_port(home, None)],
            Advertised::Forwarded => vec![homes.add_port(home, Some(host))],
            Advertised::PrivateAndForwarded => vec![private, homes.add_port(home, Some(host))],
            Advertised::ForwardedAndPrivate => vec![homes.add_port(home, Some(host)), private],
        };
        Resident { name, addresses, host }
    }

    pub fn folder(&mut self) -> FolderId {
        let sync = Duration::from_micros(self.rng.magnitude(200, 20_000));
        self.folders.push(Folder::new(self.rng.raw(), Timing { operation: sync / 8, sync }));
        FolderId(self.folders.len() - 1)
    }

    pub fn copy_of(&mut self, folder: FolderId) -> FolderId {
        self.folders.push(self.folders[folder.0].copy(self.rng.raw()));
        FolderId(self.folders.len() - 1)
    }

    pub fn names(&mut self) -> &mut Names {
        &mut self.network.names
    }

    pub fn host(&mut self, target: &str) -> &mut Host {
        let id = self.network.host_id(target);
        &mut self.network.hosts[id]
    }

    /// Changes the links of all hosts, and of those that follow.
    pub fn set_links(&mut self, change: impl Fn(&mut Link)) {
        change(&mut self.network.link);
        for host in &mut self.network.hosts {
            change(&mut host.link);
        }
    }

    /// Waits until a server runs or has failed.
    pub fn started(&mut self, pid: Pid) -> Result<Pid, Error> {
        self.wait_until("it starts", |world| {
            world.has_node(pid) || world.processes[pid.0].stopped.is_some()
        });

        match &self.processes[pid.0].stopped {
            Some(Err(error)) => Err(error.clone()),
            Some(Ok(())) | None => Ok(pid),
        }
    }

    pub fn try_start(&mut self, spec: Spec) -> Result<Pid, Error> {
        let pid = self.launch(spec);
        self.started(pid)
    }

    pub fn start(&mut self, spec: Spec) -> Pid {
        let started = self.try_start(spec);
        started.unwrap_or_else(|error| self.fail(STOPS.violated(None, error.to_string())))
    }

    pub fn start_ready(&mut self, spec: Spec) -> Pid {
        let pid = self.start(spec);
        self.ready(pid);
        pid
    }

    /// Starts servers, checks that they form one group, and writes key 0.
    pub fn group(&mut self, specs: impl IntoIterator<Item = Spec>) -> Vec<Pid> {
        let mut pids = Vec::new();
        for spec in specs {
            pids.push(self.start(spec));
        }
        for &pid in &pids {
            self.ready(pid);
        }
        self.write(pids[0], 0);

        for &pid in &pids {
            self.ready(pid);
            assert_eq!(self.status(pid).group, self.status(pids[0]).group);
            self.wait_until("the addresses are published", |world| {
                let members = world.status(pid).configuration;
                members.members().all(|(_, member)| !member.metadata.is_empty())
            });
        }
        pids
    }

    /// Shuts a server down.
    pub fn stop(&mut self, pid: Pid) {
        self.note_fault(Subject::Process(pid), "shuts down");
        let result = self.call(pid, async |node| node.shutdown().await);
        result.unwrap_or_else(|error| self.fail(STOPS.violated(None, error.to_string())));
    }

    /// Starts a task of the application.
    pub fn spawn(&mut self, pid: Pid, task: impl AsyncFnOnce(Handle) + 'static) {
        let node = self.node(pid).clone();
        self.processes[pid.0].spawn(async move { task(node).await });
    }

    /// Runs a task of the application until it ends.
    pub fn call<T: 'static>(
        &mut self,
        pid: Pid,
        task: impl AsyncFnOnce(Handle) -> T + 'static,
    ) -> T {
        let result = Rc::new(RefCell::new(None));
        let slot = Rc::clone(&result);
        self.spawn(pid, async move |node| {
            let value = task(node).await;
            slot.replace(Some(value));
        });

        let what = format!("a call of process {} ends", pid.0);
        self.wait_until(&what, |_| result.borrow().is_some());
        result.take().expect("the wait has succeeded")
    }

    pub fn wait_until(&mut self, what: &str, mut holds: impl FnMut(&Self) -> bool) {
        let begun = self.now();
        while !holds(self) {
            let waited = self.now() - begun;
            if waited > PATIENCE {
                self.note_states();
                self.fail(READY.violated(None, format!("timed out waiting until {what}")));
            }

            self.run_for(Duration::from_millis(1) + waited / 50);
        }
    }

    pub fn ready(&mut self, pid: Pid) {
        assert_eq!(self.call(pid, async |node| node.ready().await), Ok(()));
    }

    /// Returns the text with which `ready` fails. The status and the log must contain it, too.
    pub fn refusal(&mut self, pid: Pid, kind: ProblemKind) -> String {
        let result = self.call(pid, async |node| node.ready().await);
        let is_refused =
            matches!(&result, Err(Failure::Problem(problem)) if problem.kind() == kind);
        assert!(is_refused, "{result:?}");
        self.report(pid, kind)
    }

    /// Waits until the status and the log contain a problem, and returns its text.
    pub fn report(&mut self, pid: Pid, kind: ProblemKind) -> String {
        let logged =
            |world: &Self| world.logged_problem(pid).filter(|problem| problem.kind() == kind);
        self.wait_until(&format!("{kind:?} is reported"), |world| logged(world).is_some());
        logged(self).expect("the wait has succeeded").to_string()
    }

    pub fn write(&mut self, pid: Pid, key: u64) {
        self.call(pid, async move |node| node.retry(KEYS.set(key, ())).await)
            .expect("it is a member");
    }

    /// Writes a value of this size.
    pub fn write_bytes(&mut self, pid: Pid, key: u64, bytes: usize) {
        let call = VALUES.set(key, "x".repeat(bytes));
        self.call(pid, async move |node| node.retry(call).await).expect("it is a member");
    }

    /// Lets all servers that start from now on write and lock. The checkers need that.
    pub fn run_workload(&mut self) {
        self.checks.workload = Some(workload::Load::new(self.calls.clone(), self.rng.fork()));
    }

    #[must_use]
    pub fn has_node(&self, pid: Pid) -> bool {
        self.processes[pid.0].handle.is_some()
    }

    #[must_use]
    pub fn node(&self, pid: Pid) -> &Handle {
        self.processes[pid.0].handle.as_ref().expect("it runs")
    }

    #[must_use]
    pub fn status(&self, pid: Pid) -> Status {
        self.node(pid).status()
    }

    #[must_use]
    pub fn keys(&self, pid: Pid) -> u64 {
        self.node(pid).read(|view| view.map(&KEYS).iter().count() as u64)
    }

    #[must_use]
    pub fn voters(&self, pid: Pid) -> usize {
        self.status(pid).configuration.voters().count()
    }

    #[must_use]
    pub fn members(&self, pid: Pid) -> usize {
        self.status(pid).configuration.members().count()
    }

    /// Returns the position of the leader among these processes.
    #[must_use]
    pub fn leader(&self, pids: &[Pid]) -> Option<usize> {
        pids.iter().position(|&pid| self.has_node(pid) && self.status(pid).role == Role::Leader)
    }

    #[must_use]
    pub fn is_logged(&self, text: &str) -> bool {
        self.trace.contains(text)
    }

    /// Returns the problem in the status of a process, if its log contains it, too.
    pub(super) fn logged_problem(&self, pid: Pid) -> Option<Problem> {
        let problem = self.status(pid).problem?;
        let address = &self.processes[pid.0].address;
        let line = format!("process {} at {address}  {:?}: {problem}", pid.0, problem.kind());
        self.is_logged(&line).then_some(problem)
    }

    /// Logs the status of each node.
    pub(super) fn note_states(&mut self) {
        for pid in (0..self.processes.len()).map(Pid) {
            if !self.has_node(pid) {
                continue;
            }

            let Status { role, term, leader, applied, ready, configuration, problem, .. } =
                self.status(pid);
            let state = format!("{role:?} in term {term}, leader {leader:?}, applied {applied}");
            self.note_of(
                pid,
                format_args!("{state}, ready: {ready}, {configuration}, {problem:?}"),
            );
        }
    }
}
