//! The machines of a random deployment, and the supervisor that restarts their servers.

use std::time::Duration;

use hamok::{GroupId, Ticks};
use hamok_server::Error;

use super::checks::STOPS;
use super::network::Link;
use super::pid::Pid;
use super::proxy::Dialect;
use super::spec::{FolderId, Spec};
use super::world::World;
use crate::setup::Rng;

pub(super) struct Deployment<'a> {
    pub(super) world: &'a mut World,
    pub(super) rng: Rng,
    pub(super) plan: Plan,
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
    /// When all faults so far have ended.
    pub(super) calm_at: Duration,
    pub(super) repairs: Vec<(Duration, Repair)>,
}

pub(super) type Repair = Box<dyn FnOnce(&mut World)>;

/// What a seed decides once.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    pub(super) size: usize,
    pub(super) seeds: Seeds,
    pub(super) max_servers: usize,
    pub(super) has_disks: bool,
    /// What half of the servers speak.
    pub(super) dialect: Dialect,
    /// Whether servers step at a fixed rate, with the timeouts of a lobby.
    pub(super) is_game: bool,
    pub(super) has_short_log: bool,
    pub(super) link: Link,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Seeds {
    /// The addresses of all servers at the time of a start.
    All,
    FirstThree,
    LoadBalancer,
    Name,
    /// One server hosts a lobby, and the others join it.
    Invitation,
}

#[derive(Debug)]
pub(super) struct Machine {
    pub(super) address: String,
    pub(super) folder: Option<FolderId>,
    pub(super) pid: Option<Pid>,
    pub(super) is_voter: bool,
    /// Whether its disk has had a fault since the servers were last ready.
    pub(super) has_bad_disk: bool,
    /// Whether the operator has damaged its log. Any other damage stops its start.
    pub(super) is_damaged: bool,
    pub(super) dialect: Dialect,
    /// Whether the operator keeps its server stopped.
    pub(super) is_held: bool,
    /// The address that replaces the seeds of the plan.
    pub(super) only_seed: Option<String>,
}

const NAME: &str = "servers.test:7401";
const BALANCER: &str = "10.0.1.1:7401";

impl Plan {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        use Dialect::{Current, FirstRelease, WithoutStreams};
        let size = *rng.pick(&[1, 2, 3, 3, 3, 3, 4, 5, 5]);
        let dialect =
            *rng.pick(&[Current, Current, Current, Current, WithoutStreams, FirstRelease]);
        let seeds = *rng.pick(&[Seeds::All, Seeds::FirstThree, Seeds::LoadBalancer, Seeds::Name]);
        let is_game = rng.chance(300_000);
        let is_lobby = is_game && rng.chance(600_000);
        let (seeds, dialect) =
            if is_lobby { (Seeds::Invitation, Current) } else { (seeds, dialect) };
        let size = if seeds == Seeds::FirstThree { size.max(4) } else { size };
        let round_trip = rng.magnitude(200, if is_game { 300_000 } else { 100_000 });
        let link = Link {
            round_trip: Duration::from_micros(round_trip),
            jitter: Duration::from_micros(rng.between(0, round_trip / 8)),
            bytes_per_second: None,
            loss: *rng.pick(&[0, 0, 10_000]),
            splits: *rng.pick(&[0, 10_000, 300_000]),
        };
        Self {
            size,
            // The first release only supports lists.
            seeds: if dialect == FirstRelease { Seeds::All } else { seeds },
            max_servers: size + usize::from(size > 1 && rng.chance(500_000)),
            has_disks: rng.chance(700_000),
            dialect,
            is_game,
            has_short_log: rng.chance(500_000),
            link,
        }
    }
}

impl<'a> Deployment<'a> {
    pub(super) fn new(world: &'a mut World, rng: Rng, plan: Plan) -> Self {
        world.note(format_args!("{plan:?}"));
        world.set_links(|link| *link = plan.link);
        world.run_workload();
        let (machines, strangers, repairs, lobby, group, lost_group, departures, faults, calm_at) =
            Default::default();
        let mut it = Self {
            world,
            rng,
            plan,
            machines,
            strangers,
            group,
            lost_group,
            departures,
            lobby,
            faults,
            calm_at,
            repairs,
        };
        (0..plan.size).for_each(|_| _ = it.add(None));
        if plan.seeds == Seeds::Invitation {
            let spec = it.spec(0);
            let host = it.world.start_ready(spec);
            it.lobby = it.world.node(host).invitation().map(|it| it.name());
            it.machines[0].pid = Some(host);
        }
        it
    }

    /// Adds a machine without data, and returns its position.
    pub(super) fn add(&mut self, address: Option<String>) -> usize {
        self.machines.push(Machine {
            address: address.unwrap_or_else(|| self.world.address()),
            folder: self.plan.has_disks.then(|| self.world.folder()),
            pid: None,
            is_voter: true,
            has_bad_disk: false,
            is_damaged: false,
            is_held: false,
            only_seed: None,
            dialect: *self.rng.pick(&[Dialect::Current, self.plan.dialect]),
        });
        self.machines.len() - 1
    }

    /// Starts each server that does not run, with this probability.
    pub(super) fn supervise(&mut self, ppm: u32) {
        for n in 0..self.machines.len() {
            self.reap(n);
            if self.machines[n].pid.is_none() && !self.machines[n].is_held && self.rng.chance(ppm) {
                let spec = self.spec(n);
                self.machines[n].pid = Some(self.world.launch(spec));
            }
        }
    }

    /// Forgets a process that has ended, and checks its reason.
    pub(super) fn reap(&mut self, n: usize) {
        let machine = &mut self.machines[n];
        let has_ended = |pid: &mut Pid| self.world.processes[pid.0].server.is_none();
        let Some(pid) = machine.pid.take_if(has_ended) else { return };
        match self.world.processes[pid.0].stopped.clone() {
            None | Some(Ok(())) => {}
            Some(Err(Error::Disk(_))) if machine.has_bad_disk => {}
            Some(Err(Error::DataLost | Error::Conflict(_))) if self.world.checks.is_forked => {}
            Some(Err(error)) => {
                self.world.fail(STOPS.violated(None, format!("process {}: {error}", pid.0)));
            }
        }
    }

    pub(super) fn spec(&mut self, n: usize) -> Spec {
        let addresses: Vec<String> = self.machines.iter().map(|it| it.address.clone()).collect();
        self.world.names().set(NAME, &addresses);
        self.world.names().balance(BALANCER, &addresses);
        let (plan, machine) = (self.plan, &self.machines[n]);
        let most = plan.max_servers.max(addresses.len());
        let spec = match plan.seeds {
            Seeds::All => Spec::new(&machine.address, &addresses),
            Seeds::FirstThree => Spec::new(&machine.address, &addresses[..addresses.len().min(3)]),
            Seeds::LoadBalancer => {
                Spec::new(&machine.address, &[BALANCER.into()]).max_servers(most)
            }
            Seeds::Name => Spec::new(&machine.address, &[NAME.into()]).max_servers(most),
            Seeds::Invitation => Spec::new(&machine.address, &[]).with(|it| match &self.lobby {
                Some(name) => {
                    let invitation = format!("hamok:{}/{name}", addresses.join(","));
                    it.join(invitation.parse().expect("it is valid"));
                }
                None => it.host(),
            }),
        };
        let for_clients = self.world.fleet.as_ref().map(|it| it.plan());
        let mut spec = spec.dialect(machine.dialect).configure(move |config| {
            for_clients.iter().for_each(|it| it.configure(config));
            if plan.is_game {
                (config.election_timeout, config.lock_timeout) = (Ticks::new(20), Ticks::new(120));
            }
            if plan.has_short_log {
                (config.max_log_entries, config.trailing_log_bytes) = (30, 500);
            }
        });
        (spec.settings.recover, spec.settings.has_remote_store) = (self.lost_group, true);
        if let Some(seed) = &machine.only_seed {
            spec.settings.seeds = vec![seed.clone()];
        }
        spec.settings.is_voter = machine.is_voter;
        spec.settings.rejoins_if_damaged = machine.is_damaged || self.world.checks.is_forked;
        spec.speed = self.rng.between(950, 1_050) as u32;
        for_clients.iter().for_each(|it| it.serve(&mut spec, &mut self.rng));
        if plan.is_game {
            spec = spec.steps_per_second(*self.rng.pick(&[20, 30, 30, 60, 144]));
        }
        machine.folder.into_iter().fold(spec, Spec::folder)
    }

    pub(super) fn any(&mut self) -> usize {
        self.rng.between(0, self.machines.len() as u64 - 1) as usize
    }

    /// Returns a time between these numbers of milliseconds. All orders of magnitude are equally likely.
    pub(super) fn time(&mut self, least: u64, most: u64) -> Duration {
        Duration::from_micros(self.rng.magnitude(1_000 * least, 1_000 * most))
    }
}
