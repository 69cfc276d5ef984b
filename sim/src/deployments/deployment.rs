//! The machines of a random deployment, and the supervisor that restarts their servers.

use std::time::Duration;

use hamok::operating::GroupId;
use hamok::{Config, Ticks};
use hamok_server::Error;
use hamok_server::internal::Limits;

use super::causes::Causes;
use super::checks::STOPS;
use super::homes::PRIVATE;
use super::limits;
use super::pid::Pid;
use super::spec::{FolderId, Spec};
use super::world::World;
use crate::setup::Rng;
use crate::setup::servers::{Plan, Seeds};

pub(super) struct Deployment<'a> {
    pub(super) world: &'a mut World,
    pub(super) rng: Rng,
    pub(super) plan: Plan,
    /// The time after the faults in which the servers, or their clients, must recover.
    pub(super) recovery_time: Duration,
    pub(super) machines: Vec<Machine>,
    /// Servers of other groups at former addresses.
    pub(super) strangers: Vec<Pid>,
    /// The group in which the servers were last ready.
    pub(super) group: Option<GroupId>,
    /// The group that the operator has given up. The servers keep this setting.
    pub(super) lost_group: Option<GroupId>,
    /// The number of servers that have ended without a successor, and may still have a seat.
    pub(super) departures: usize,
    /// The name of the lobby, once it is founded.
    lobby: Option<String>,
    /// The kinds of faults that occur now, one per bit.
    pub(super) faults: u64,
    /// The limits of all servers and folders.
    pub(super) limits: Limits,
    /// When all faults so far have ended.
    pub(super) calm_at: Duration,
    pub(super) repairs: Vec<PendingRepair>,
    /// What explains the problems that servers log.
    pub(super) causes: Causes,
    /// The processes that have run on the machines.
    pub(super) supervised: Vec<Pid>,
    /// Whether addresses have other forms than that of IPv4.
    pub(super) has_mixed_addresses: bool,
}

pub(super) struct PendingRepair {
    pub(super) due: Duration,
    pub(super) repair: Repair,
}

/// Ends a fault that does not end by itself.
pub(super) enum Repair {
    /// Ends all damage and slowness of the host with this address.
    Host(String),
    FullDisk(FolderId),
    HungDisk(FolderId),
    NoDescriptors(FolderId),
    HeldLog(FolderId),
    FailedSync(FolderId),
}

#[derive(Debug)]
pub(super) struct Machine {
    pub(super) address: String,
    pub(super) folder: Option<FolderId>,
    pub(super) pid: Option<Pid>,
    pub(super) is_voter: bool,
    /// Whether its disk has had a fault during its current process, and since the servers were last ready.
    pub(super) has_bad_disk: bool,
    /// Whether the operator has damaged its log. Any other damage stops its start.
    pub(super) is_damaged: bool,
    /// Whether a copy of its folder has run in its seat.
    pub(super) is_forked: bool,
    /// Whether the operator keeps its server stopped.
    pub(super) is_held: bool,
    /// The address that replaces the seeds of the plan.
    pub(super) only_seed: Option<String>,
}

impl Repair {
    fn folder(&self) -> Option<FolderId> {
        match self {
            Self::Host(_) => None,
            Self::FullDisk(folder)
            | Self::HungDisk(folder)
            | Self::NoDescriptors(folder)
            | Self::HeldLog(folder)
            | Self::FailedSync(folder) => Some(*folder),
        }
    }
}

impl<'a> Deployment<'a> {
    pub(super) fn new(
        world: &'a mut World,
        mut rng: Rng,
        plan: Plan,
        recovery_time: Duration,
    ) -> Self {
        world.note(format_args!("{plan:?}"));
        world.set_links(|link| *link = plan.link);
        // Clients bring their own workload.
        if world.fleet.is_none() {
            world.run_workload();
        }

        let has_mixed_addresses = world.fleet.is_none() && rng.chance(400_000);
        let mut deployment = Self {
            world,
            rng,
            plan,
            recovery_time,
            machines: Vec::new(),
            strangers: Vec::new(),
            group: None,
            lost_group: None,
            departures: 0,
            lobby: None,
            faults: 0,
            limits: Limits::DEFAULT,
            calm_at: Duration::ZERO,
            repairs: Vec::new(),
            causes: Causes::default(),
            supervised: Vec::new(),
            has_mixed_addresses,
        };
        for _ in 0..plan.size {
            deployment.add(None);
        }
        if plan.seeds == Seeds::Invitation {
            deployment.host_lobby();
        }
        deployment
    }

    /// Adds a machine without data, and returns its position.
    pub(super) fn add(&mut self, address: Option<String>) -> usize {
        let address = address.unwrap_or_else(|| self.new_address());
        self.machines.push(Machine {
            address,
            folder: self.plan.has_disks.then(|| self.world.folder()),
            pid: None,
            is_voter: true,
            has_bad_disk: false,
            is_damaged: false,
            is_forked: false,
            is_held: false,
            only_seed: None,
        });
        self.machines.len() - 1
    }

    pub(super) fn new_address(&mut self) -> String {
        if self.has_mixed_addresses {
            self.world.address_of_any_form(&mut self.rng)
        } else {
            self.world.address()
        }
    }

    /// Starts each server that does not run, with this probability.
    pub(super) fn supervise(&mut self, ppm: u32) {
        for n in 0..self.machines.len() {
            self.reap(n);

            let machine = &self.machines[n];
            if machine.pid.is_none() && !machine.is_held && self.rng.chance(ppm) {
                self.launch(n);
            }
        }

        limits::apply(self.limits, self.world);
    }

    fn launch(&mut self, n: usize) {
        let spec = self.spec(n);
        let pid = self.world.launch(spec);
        self.supervised.push(pid);

        let machine = &mut self.machines[n];
        machine.pid = Some(pid);
        machine.has_bad_disk &=
            self.repairs.iter().any(|pending| pending.repair.folder() == machine.folder);
    }

    /// Forgets a process that has ended, and checks its reason.
    pub(super) fn reap(&mut self, n: usize) {
        let machine = &mut self.machines[n];
        let Some(pid) = machine.pid else { return };
        let process = &self.world.processes[pid.0];
        if process.server.is_some() {
            return;
        }

        machine.pid = None;
        match process.stopped.clone() {
            None | Some(Ok(())) => {}
            Some(Err(Error::Disk(_))) if machine.has_bad_disk => {}
            Some(Err(Error::DataLost | Error::Conflict(_))) if machine.is_forked => {}
            Some(Err(error)) => {
                self.world.judge(Err(STOPS.violated(None, format!("process {}: {error}", pid.0))));
            }
        }
    }

    /// Returns how the server of a machine is started now, and updates the name and the load balancer.
    pub(super) fn spec(&mut self, n: usize) -> Spec {
        let addresses = self.addresses();
        self.world.names().set(NAME, &addresses);
        self.world.names().balance(BALANCER, &addresses);

        let plan = self.plan;
        let machine = &self.machines[n];
        let fleet = self.world.fleet.as_ref().map(|fleet| fleet.plan());
        let mut spec = self.seeded_spec(&machine.address, &addresses);
        spec = spec.with_socket_of_address().configure(move |config| {
            if let Some(fleet) = fleet {
                fleet.configure(config);
            }
            configure(plan, config);
            config.store_executes_batches = true;
        });

        let settings = &mut spec.settings;
        settings.recover = self.lost_group;
        settings.has_remote_store = true;
        // A player behind a router asks for a vote, and must not get one.
        settings.is_voter = machine.is_voter || machine.address.starts_with(PRIVATE);
        settings.rejoins_if_damaged = machine.is_damaged || machine.is_forked;
        if let Some(seed) = &machine.only_seed {
            settings.seeds = vec![seed.clone()];
        }

        spec.speed = self.rng.between(950, 1_050) as u32;
        if let Some(fleet) = fleet {
            fleet.serve(&mut spec, &mut self.rng);
        }
        if plan.is_game {
            spec = spec.steps_per_second(*self.rng.pick(&[20, 30, 30, 60, 144]));
        }
        match machine.folder {
            Some(folder) => spec.folder(folder),
            None => spec,
        }
    }

    /// Returns how the server of a machine would be started at a new address.
    pub(super) fn spec_elsewhere(&mut self, n: usize) -> Spec {
        let address = self.world.address();
        let mut spec = self.spec(n);
        spec.settings.listens_at = address.parse().ok();
        spec.settings.address = address.clone();
        spec.settings.is_forwarded = false;
        spec.listen = address;
        spec
    }

    pub(super) fn addresses(&self) -> Vec<String> {
        self.machines.iter().map(|machine| machine.address.clone()).collect()
    }

    /// Returns the processes of the machines. Some may have ended, or have no node yet.
    pub(super) fn launched(&self) -> Vec<Pid> {
        self.machines.iter().filter_map(|machine| machine.pid).collect()
    }

    /// Returns the number of machines that the operator wants to be voters.
    pub(super) fn voters(&self) -> usize {
        self.machines.iter().filter(|machine| machine.is_voter).count()
    }

    /// Returns the position of a random machine.
    pub(super) fn any(&mut self) -> usize {
        self.rng.below(self.machines.len())
    }

    /// Returns `count` of these positions, in a random order.
    pub(super) fn choose(&mut self, mut positions: Vec<usize>, count: usize) -> Vec<usize> {
        let mut chosen = Vec::new();
        for _ in 0..count {
            chosen.push(positions.swap_remove(self.rng.below(positions.len())));
        }
        chosen
    }

    /// Returns a time between these numbers of milliseconds. All orders of magnitude are equally likely.
    pub(super) fn time(&mut self, least: u64, most: u64) -> Duration {
        Duration::from_micros(self.rng.magnitude(1_000 * least, 1_000 * most))
    }

    fn host_lobby(&mut self) {
        let spec = self.spec(0);
        let host = self.world.start_ready(spec);
        self.lobby = self.world.node(host).invitation().map(|invitation| invitation.name());
        self.machines[0].pid = Some(host);
        self.supervised.push(host);
    }

    fn seeded_spec(&self, address: &str, all: &[String]) -> Spec {
        let most = self.plan.max_servers.max(all.len());
        match self.plan.seeds {
            Seeds::All => Spec::new(address, all),
            Seeds::FirstThree => Spec::new(address, &all[..all.len().min(3)]),
            Seeds::LoadBalancer => Spec::new(address, &[BALANCER.into()]).max_servers(most),
            Seeds::Name => Spec::new(address, &[NAME.into()]).max_servers(most),
            Seeds::Invitation => Spec::new(address, &[]).with(|settings| match &self.lobby {
                Some(name) => {
                    let invitation = format!("hamok:{}/{name}", all.join(",").replace('%', "%25"));
                    settings.join(invitation.parse().expect("it is valid"));
                }
                None => settings.host(),
            }),
        }
    }
}

pub(super) fn configure(plan: Plan, config: &mut Config) {
    if plan.is_game {
        config.election_timeout = Ticks::new(20);
        config.lock_timeout = Ticks::new(120);
    }
    if plan.has_short_log {
        config.max_log_entries = 30;
        config.trailing_log_bytes = 500;
    }
}

const NAME: &str = "servers.test:7401";
const BALANCER: &str = "10.0.1.1:7401";
