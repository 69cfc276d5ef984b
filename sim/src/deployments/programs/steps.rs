//! Lets time pass. The world and the tasks of the application take turns.

use std::mem::take;
use std::time::Duration;

use hamok::clients::{GatewayInput, Rights};
use hamok_server::Input;

use super::dice::Dice;
use super::executor::{Incident, LONGEST_WORK, MOST_EMPTY_SLEEPS};
use super::machine::Machine;
use super::rounds::Round;
use super::stage::{Running, Stage, TICK};
use super::starts::RESTART_DELAY;
use crate::deployments::pid::Pid;
use crate::deployments::world::Work;
use crate::observation::Invariant;
use crate::setup::Stream;
use crate::story::Culprit;
use crate::world::{take_caught_panics, unwatched};

impl Stage {
    pub(super) fn run_for(&mut self, time: Duration) {
        let end = self.now().saturating_add(time);
        while self.now() < end {
            self.step(end);
        }
    }

    /// Does the next piece of work, or lets the time reach `end`.
    pub(super) fn step(&mut self, end: Duration) {
        self.active.clear();
        self.acting = None;

        let mut next = end.min(self.next_tick);
        for running in self.machines.values().filter_map(|slot| slot.running.as_ref()) {
            // A task or a script may have made a call.
            self.world.run_tasks(running.pid);
            if let Some(time) = self.next_time_of(running) {
                next = next.min(time);
            }
        }

        match unwatched(|| self.world.advance(next)) {
            Some(Work::Step(pid)) => self.after_step(pid),
            Some(Work::Segment | Work::Disk(_) | Work::Fleet) => {}
            None => {
                if self.now() >= self.next_tick {
                    self.tick();
                }
                for machine in self.all() {
                    self.run_tasks(machine);
                }
            }
        }
    }

    /// Returns when the tasks of a process can continue. Tasks of two processes may wake each other for ever, so a
    /// little time passes before each turn.
    fn next_time_of(&self, running: &Running) -> Option<Duration> {
        let time = running.executor.next_time()?;
        Some(time.max(self.world.processes[running.pid.0].paused_until).max(self.now() + TURN))
    }

    fn after_step(&mut self, pid: Pid) {
        let found = self.machines.iter().find(|(_, slot)| slot.pid == Some(pid));
        let (&machine, _) = found.expect("each process has a machine");

        self.judge_panics(machine, "in a codec", take_caught_panics());
        self.check_tokens(machine, pid);
        self.run_tasks(machine);
    }

    /// The token of a client is its number.
    fn check_tokens(&mut self, machine: Machine, pid: Pid) {
        let Some(port) = &mut self.world.processes[pid.0].port else { return };
        for (connection, token) in take(&mut port.tokens) {
            let number = token.parse().expect("the token is a number");
            let is_upgraded = self.running(machine).is_some_and(|running| running.is_upgraded);
            let rights = match self.description.release(is_upgraded).rights {
                Some(rights) => self.call_test(|| rights(number)),
                None => Rights::trusted(&Machine::Client(number).to_string()),
            };
            self.world
                .pass(pid, Input::Client(GatewayInput::Authenticated(connection, Some(rights))));
        }
    }

    fn run_tasks(&mut self, machine: Machine) {
        self.attach(machine);

        let now = self.now();
        let slot = self.machines.get_mut(&machine).expect("the machine exists");
        if let Some(running) = &mut slot.running
            && running.executor.next_time().is_some_and(|time| time <= now)
            && self.world.processes[running.pid.0].paused_until <= now
        {
            let result = running.executor.run(now);
            let process = &mut self.world.processes[running.pid.0];
            process.paused_until = process.paused_until.max(process.clock.busy_until());

            self.acting = running.executor.acting.take().or(self.acting.take());
            self.active.push(machine);
            self.flush_journal();
            if let Err(incident) = result {
                self.on_incident(machine, incident);
            }
        }

        self.reap(machine);
    }

    fn on_incident(&mut self, machine: Machine, incident: Incident) {
        self.context.journal.blame(Some(Culprit::LastPolled));
        match incident {
            Incident::Panics { task, messages, ends_process } => {
                self.judge_panics(machine, &format!("task {task:?}"), messages);
                self.context.journal.blame(None);
                if ends_process {
                    self.crash(machine, Some(RESTART_DELAY));
                }
            }
            Incident::SleepsForNoTime(task) => {
                let text = format!(
                    "the application never lets time pass: task {task:?} of {machine} has slept for no time \
                     {MOST_EMPTY_SLEEPS} times in a row; let it sleep for a millisecond or more"
                );
                self.fail(Invariant::APPLICATION, text);
            }
            Incident::NeverWaits(task) => {
                let text = format!(
                    "the application never lets time pass: task {task:?} of {machine} has run for \
                     {LONGEST_WORK:?} without waiting; add a `sleep` to its loop"
                );
                self.fail(Invariant::APPLICATION, text);
            }
        }
    }

    fn tick(&mut self) {
        let now = self.now();
        self.next_tick += TICK;
        self.ticks += u64::from(self.is_founded);

        for machine in self.all() {
            let slot = self.slot(machine);
            if slot.disk_hangs_until.take_if(|until| *until <= now).is_some() {
                slot.disk_resumed_at = Some(now);
                let folder = slot.folder.expect("only a server's disk hangs");
                self.world.set_disk_hung(folder, false);
            }
            if self.slot(machine).starts_at.is_some_and(|time| time <= now) {
                self.launch(machine);
            }
            self.begin_rounds(machine);
        }
    }

    fn begin_rounds(&mut self, machine: Machine) {
        let Some(running) = self.running(machine).filter(|running| !running.is_stopping) else {
            return;
        };
        let draws = &self.world.draws;
        let is_race = self.now() < self.race.until;
        let usual = *draws.rng(Stream::Think, 0, 0).pick(&ROUNDS_PER_MILLION_TICKS);
        let chance = if is_race { ROUNDS_IN_RACE } else { usual };

        for (position, rounds) in running.executor.context.loops.all().iter().enumerate() {
            let key = (position as u64) << 16 | machine.key();
            if self.context.faults_have_ended.get() {
                rounds.end();
            } else if rounds.round.get().is_none()
                && draws.chance(chance, Stream::Operation, key, self.ticks)
            {
                let rng = draws.rng(Stream::Operation, key, self.ticks);
                let is_twin = is_race && draws.rng(Stream::Think, key, self.ticks).chance(500_000);
                let choices = if is_twin { self.race.choices.clone() } else { Vec::new() };

                self.rounds += 1;
                rounds.begin(Round { number: self.rounds, dice: Dice::of_round(rng, choices) });
            }
        }
    }
}

const TURN: Duration = Duration::from_micros(50);
/// Each seed has one of these rates.
const ROUNDS_PER_MILLION_TICKS: [u32; 3] = [30_000, 80_000, 160_000];
const ROUNDS_IN_RACE: u32 = 300_000;
