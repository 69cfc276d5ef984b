//! Draws the random faults of an application, and aims them.
//!
//! An application is idle most of the time, and a fault at a random moment would rarely interrupt it. So most
//! faults wait until a task has run, and strike shortly after that: before its call is sent, or before its reply.

#![expect(clippy::wildcard_enum_match_arm, reason = "applications have only some of the faults")]

use std::time::Duration;

use hamok::clients::GatewaySettings;
use hamok::operating::Membership;

use super::absence::Absence;
use super::date::Jump;
use super::machine::Machine;
use super::race::{Prey, Traps};
use super::stage::{Stage, TICK};
use crate::recording::PeriodKind;
use crate::setup::{APPLICATION_FAULTS, Fault, Plan, Rng};

pub(super) struct Chaos<'a> {
    plan: &'a Plan,
    /// The first tick whose faults were not drawn yet.
    next_tick: u64,
    pending: Vec<Strike>,
    absences: Vec<Absence>,
    traps: Traps,
    /// When all faults so far have ended.
    pub(super) calm_at: Duration,
}

/// A fault that was drawn, and has not happened yet.
struct Strike {
    fault: Fault,
    rng: Rng,
    machine: Machine,
    /// For how many further turns of tasks it waits.
    turns: u64,
    /// It happens at this time, even if it still waits.
    due: Duration,
}

impl<'a> Chaos<'a> {
    pub(super) fn new(plan: &'a Plan) -> Self {
        Self {
            plan,
            next_tick: 0,
            pending: Vec::new(),
            absences: Vec::new(),
            traps: Traps::default(),
            calm_at: Duration::ZERO,
        }
    }

    /// Makes one step of the stage, and injects the faults that are due after it.
    pub(super) fn step(&mut self, stage: &mut Stage, end: Duration) {
        if self.next_tick <= stage.ticks {
            self.draw(stage);
            if stage.description.has_store_outages || self.plan.rate(Fault::RemoteDown) > 0 {
                stage.draw_store_outage(self.next_tick);
            }
            self.next_tick += 1;
        }

        let due = self.pending.iter().map(|strike| strike.due).min();
        stage.step(due.map_or(end, |due| due.min(end)));

        let now = stage.now();
        self.traps.spring(stage);
        self.calm_at = self.calm_at.max(stage.race.until);

        for strike in &mut self.pending {
            strike.aim(stage);
        }
        for mut strike in self.pending.extract_if(.., |strike| strike.due <= now) {
            let Some(machine) = strike.target(stage) else { continue };
            if strike.fault == Fault::CrashAll && strike.rng.chance(700_000) {
                self.absences.push(Absence::begin(stage, machine));
                self.calm_at = self.calm_at.max(now + Absence::TIME);
            } else {
                let time = strike.duration(stage, machine);
                strike.inject(stage, machine, time);
                self.calm_at = self.calm_at.max(now + time);
            }
            stage.count(strike.fault);
        }

        for absence in &mut self.absences {
            absence.advance(stage);
        }
        self.absences.retain(|absence| !absence.is_over());
    }

    /// Injects at most one fault of the current tick, for this time. Returns whether it has.
    pub(super) fn strike_once(&mut self, stage: &mut Stage, time: Duration) -> bool {
        self.next_tick = stage.ticks;
        self.draw(stage);

        let Some(mut strike) = self.pending.drain(..).next() else { return false };
        let Some(machine) = strike.target(stage) else { return false };
        strike.inject(stage, machine, time);
        stage.count(strike.fault);
        true
    }

    fn draw(&mut self, stage: &Stage) {
        let draws = &stage.world.draws;
        // A hold is a further form of a pause.
        let holds = self.plan.rate(Fault::Pause) / 5;
        for (prey, key) in [(Prey::Round, 1), (Prey::RareTask, 2)] {
            if draws.chance(holds, Fault::Pause.stream(), key, self.next_tick) {
                let rng = draws.rng(Fault::Pause.stream(), key, self.next_tick);
                self.traps.add(prey, rng, stage.now());
            }
        }

        for (fault, _) in APPLICATION_FAULTS {
            let machines = match fault {
                Fault::SlowDisk => stage.servers(),
                Fault::ClockJump => stage.readers_of_date(),
                _ => stage.all(),
            };
            if machines.is_empty() {
                continue;
            }

            // The start of the functions gets the faults of several seconds, since it does not repeat.
            let time = if self.next_tick == 0 { Duration::from_secs(4) } else { TICK };
            let chance = u128::from(self.plan.rate(fault)) * time.as_millis() / 1_000;
            if !draws.chance(chance.min(1_000_000) as u32, fault.stream(), 0, self.next_tick) {
                continue;
            }

            let mut rng = draws.rng(fault.stream(), 0, self.next_tick);
            let machine = *rng.pick(&machines);
            let (turns, wait) = match fault {
                Fault::Crash => (0, TICK),
                _ => (rng.between(1, 6), LONGEST_AIM),
            };
            self.pending.push(Strike { fault, rng, machine, turns, due: stage.now() + wait });
        }
    }
}

impl Strike {
    /// Counts the turn that tasks have just had.
    fn aim(&mut self, stage: &Stage) {
        let is_aim = |machine: Machine| match self.fault {
            Fault::IsolateHolder => stage.is_holder(machine),
            Fault::CrashLeader | Fault::IsolateLeader | Fault::CrashAll | Fault::SlowDisk => true,
            _ => machine == self.machine,
        };
        let Some(&active) = stage.active.iter().find(|machine| is_aim(**machine)) else { return };
        if self.turns == 0 {
            return;
        }

        self.turns -= 1;
        if self.fault == Fault::IsolateHolder {
            self.machine = active;
        }
        if self.turns == 0 {
            let round_trip = stage.world.network.link.round_trip.as_micros() as u64;
            let delay =
                if self.rng.chance(400_000) { 0 } else { self.rng.between(200, 2 * round_trip) };
            self.due = stage.now() + Duration::from_micros(delay);
        }
    }

    fn target(&mut self, stage: &Stage) -> Option<Machine> {
        match self.fault {
            Fault::CrashLeader | Fault::IsolateLeader => stage.leader(),
            Fault::IsolateHolder if self.turns > 0 => {
                let mut holders = stage.all();
                holders.retain(|machine| stage.is_holder(*machine));
                holders.get(self.rng.below(holders.len())).copied()
            }
            _ => Some(self.machine),
        }
    }

    /// Some faults last until calls have timed out, and until the group has passed on locks and jobs.
    fn duration(&mut self, stage: &Stage, machine: Machine) -> Duration {
        if self.fault == Fault::IsolateHolder || self.rng.chance(350_000) {
            longest_timeout(stage, machine) * self.rng.between(120, 180) as u32 / 100
        } else {
            Duration::from_millis(self.rng.magnitude(200, 4_000))
        }
    }

    fn inject(&mut self, stage: &mut Stage, machine: Machine, time: Duration) {
        let fault = match self.fault {
            Fault::IsolateHolder => {
                *self.rng.pick(&[Fault::Pause, Fault::IsolateLeader, Fault::Crash])
            }
            other => other,
        };

        match fault {
            Fault::Crash | Fault::CrashMidway | Fault::CrashLeader | Fault::Stop
                if !stage.may_end(machine) => {}
            Fault::Crash | Fault::CrashMidway | Fault::CrashLeader => {
                if self.rng.chance(300_000) {
                    stage.cut_power(machine, time);
                } else {
                    stage.crash(machine, Some(time));
                }
            }
            Fault::CrashAll => {
                for server in stage.servers() {
                    if stage.has_disk(server) {
                        stage.cut_power(server, time);
                    }
                }
            }
            Fault::Stop => stage.shut_down(machine),
            Fault::Pause => stage.pause(machine, time, ""),
            Fault::IsolateLeader => stage.partition(&[machine], Some(time)),
            Fault::Partition => {
                let mut side = stage.all();
                side.retain(|other| *other != machine && self.rng.chance(250_000));
                side.insert(0, machine);
                stage.partition(&side, Some(time));
            }
            Fault::OneWay => {
                let verb = if self.rng.chance(700_000) {
                    stage.lose_packets(None, Some(machine), time);
                    "receive"
                } else {
                    stage.lose_packets(Some(machine), None, time);
                    "send"
                };
                stage.log_period(
                    machine,
                    PeriodKind::CutOff,
                    time,
                    format!("cannot {verb} for {time:.1?}"),
                );
            }
            Fault::Flap => stage.reset_connections(machine),
            Fault::SlowDisk => stage.hang_disk(machine, time),
            Fault::ClockJump => stage.move_date(machine, Jump::draw(&mut self.rng), Some(time)),
            other => unreachable!("{other:?} is not drawn"),
        }
    }
}

impl Stage {
    /// Returns whether the group keeps its data if this process ends. Without a disk, all others must be healthy.
    pub(super) fn may_end(&self, machine: Machine) -> bool {
        if !machine.is_server() || self.has_disk(machine) {
            return true;
        }

        let mut voters = Vec::new();
        for server in self.servers() {
            if self.running(server).is_some_and(|running| !running.is_stopping)
                && let Some(status) = self.status(server)
                && status.membership == Membership::Voter
            {
                voters.push(status);
            }
        }

        let survives = |peer| {
            let is_target = self.status(machine).is_some_and(|status| status.identity.peer == peer);
            !is_target && voters.iter().any(|status| status.identity.peer == peer)
        };
        !voters.is_empty() && voters.iter().all(|status| status.configuration.is_quorum(survives))
    }
}

/// Returns the time after which a silent machine has lost its calls, locks and jobs.
fn longest_timeout(stage: &Stage, machine: Machine) -> Duration {
    let mut longest = if machine.is_server() {
        Duration::from_secs(1)
    } else {
        GatewaySettings::default().lease_time
    };
    for process in &stage.world.processes {
        if let Some(runner) = process.server.as_ref().and_then(|server| server.runner()) {
            let settings = runner.settings();
            let ticks = settings.config.lock_timeout.max(settings.config.request_timeout);
            longest = longest
                .max(settings.tick.saturating_mul(u32::try_from(ticks.get()).unwrap_or(u32::MAX)));
        }
    }
    longest.min(LONGEST_TIMEOUT)
}

/// The longest time for which a fault waits for its moment.
const LONGEST_AIM: Duration = Duration::from_secs(4);
/// Faults do not outlast longer timeouts, since the run would take too long.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(60);
