//! Lets a test decide what happens, and when.

use std::fmt;
use std::panic::resume_unwind;
use std::time::Duration;

use futures_util::FutureExt;

use super::date::Jump;
use super::faults::list;
use super::journal::Kind;
use super::machine::Machine;
use super::process::Process;
use super::stage::Stage;
use crate::observation::Invariant;
use crate::world::{Code, StoreOutage, catch_panic, watched};

/// Controls the machines of an [`Application`](crate::Application). See [`script`](crate::Application::script).
///
/// Time only passes in the methods whose names begin with `run`. Meanwhile, the functions of the application and
/// their [rounds](Process::repeat) continue. All methods panic if a machine does not exist.
pub struct Script<'a> {
    pub(super) stage: &'a mut Stage,
}

impl Script<'_> {
    /// Returns the [true time](Process::true_time).
    #[must_use]
    pub fn now(&self) -> Duration {
        self.stage.now()
    }

    /// Returns all servers, and then all clients.
    #[must_use]
    pub fn machines(&self) -> Vec<Machine> {
        self.stage.all()
    }

    /// Returns the server that leads in the highest term.
    #[must_use]
    pub fn leader(&self) -> Option<Machine> {
        self.stage.leader()
    }

    /// Returns the process of a machine, to read its data or to spawn a task. `None` until its function has started.
    #[must_use]
    #[track_caller]
    pub fn process(&self, machine: Machine) -> Option<Process> {
        self.require(&[machine]);
        self.stage.process(machine).cloned()
    }

    /// Like [`process`](Script::process), but from the start of its node on.
    #[cfg(feature = "command")]
    pub(super) fn starting(&self, machine: Machine) -> Option<Process> {
        self.stage.running(machine)?.process.clone()
    }

    /// Kills the process of a machine. The machine stays down until its [restart](Script::restart).
    #[track_caller]
    pub fn crash(&mut self, machine: Machine) {
        self.require(&[machine]);
        self.stage.crash(machine, None);
        self.stage.slot(machine).starts_at = None;
    }

    /// Starts a new process on a machine. If one is running, it shuts down first.
    #[track_caller]
    pub fn restart(&mut self, machine: Machine) {
        self.require(&[machine]);
        if self.stage.running(machine).is_some() {
            self.stage.shut_down(machine);
        } else {
            self.stage.launch(machine);
        }
    }

    /// [Restarts](Script::restart) a machine with the [second release](crate::Application::upgrade). The other
    /// machines follow after the script.
    ///
    /// # Panics
    /// If the application has no upgrade for it.
    #[track_caller]
    pub fn upgrade(&mut self, machine: Machine) {
        self.require(&[machine]);
        assert!(
            self.stage.description.upgrades(machine.is_server()),
            "the application has no upgrade for {machine}"
        );
        self.stage.slot(machine).is_upgraded = true;
        self.restart(machine);
    }

    /// Suspends the process of a machine for this time. Its clock continues.
    #[track_caller]
    pub fn pause(&mut self, machine: Machine, time: Duration) {
        self.require(&[machine]);
        self.stage.pause(machine, time, "");
    }

    /// Cuts these machines off from all others, until [`heal`](Script::heal). They still reach each other.
    #[track_caller]
    pub fn partition(&mut self, side: &[Machine]) {
        self.require(side);
        self.stage.partition(side, None);
    }

    /// Loses all packets from some machines to others, until [`heal`](Script::heal).
    ///
    /// As with TCP, the other direction soon stalls, since it gets no acknowledgements.
    #[track_caller]
    pub fn partition_one_way(&mut self, from: &[Machine], to: &[Machine]) {
        self.require(from);
        self.require(to);
        for &sender in from {
            for &receiver in to {
                self.stage.lose_packets(Some(sender), Some(receiver), Duration::MAX);
            }
            self.stage.log(Some(sender), Kind::Fault, format!("cannot send to {}", list(to)));
        }
    }

    /// Lets the [date](crate::AppNode::system_time) of a machine jump forward, until [`heal`](Script::heal).
    #[track_caller]
    pub fn move_date_forward(&mut self, machine: Machine, time: Duration) {
        self.require(&[machine]);
        self.stage.move_date(machine, Jump::Forward(time), None);
    }

    /// Lets the [date](crate::AppNode::system_time) of a machine jump back, until [`heal`](Script::heal). It stops at 1970.
    #[track_caller]
    pub fn move_date_back(&mut self, machine: Machine, time: Duration) {
        self.require(&[machine]);
        self.stage.move_date(machine, Jump::Back(time), None);
    }

    /// Ends all partitions and pauses, and undoes the jumps of dates.
    pub fn heal(&mut self) {
        self.stage.heal();
        self.stage.log(
            None,
            Kind::Fault,
            "all partitions and pauses end, and all dates are corrected",
        );
    }

    /// Lets the store of the remote maps fail, until [`end_store_outage`](Script::end_store_outage).
    pub fn begin_store_outage(&mut self, outage: StoreOutage) {
        self.stage.set_store_outage(Some(outage));
    }

    /// Ends the outage of the store. Its limit and its refused keys remain.
    pub fn end_store_outage(&mut self) {
        self.stage.set_store_outage(None);
    }

    /// Lets this time pass.
    pub fn run_for(&mut self, time: Duration) {
        self.stage.blame(Invariant::NO_PANIC, |stage| stage.run_for(time));
    }

    /// Lets time pass until a condition holds. It is checked after each step, so a fault can follow at that moment.
    ///
    /// The run fails after the [time limit](crate::Application::time_limit), and its report shows `what`.
    pub fn run_until(&mut self, what: &str, mut holds: impl FnMut(&Self) -> bool) {
        let end = self.now().saturating_add(self.stage.description.time_limit);
        while !holds(self) {
            if self.now() >= end {
                self.stage.time_out(&format!("waiting until {what}"));
            }
            self.stage.blame(Invariant::NO_PANIC, |stage| stage.step(end));
        }
    }

    /// Runs a task on a machine, and returns its result. It first waits for the end of a restart.
    ///
    /// The run fails after the [time limit](crate::Application::time_limit).
    #[track_caller]
    pub fn run_on<T: 'static>(
        &mut self,
        machine: Machine,
        task: impl AsyncFnOnce(Process) -> T + 'static,
    ) -> T {
        self.require(&[machine]);
        self.run_until(&format!("{machine} runs"), |script| script.stage.is_up(machine));

        // The script reads the result. Within `Some`, an error does not count as that of a task.
        let task = async |process| Some(task(process).await);
        let mut task = self.process(machine).expect("it runs").spawn("script", task);
        let mut result = None;
        self.run_until(&format!("the script's task on {machine} returns"), |_| {
            result = (&mut task).now_or_never().flatten().flatten();
            result.is_some()
        });
        result.expect("the wait has succeeded")
    }

    /// Changes the link of one machine.
    pub(super) fn set_round_trip(&mut self, machine: Machine, round_trip: Duration) {
        let address = &self.stage.machines[&machine].address;
        self.stage.world.host(address).link.round_trip = round_trip;
    }

    #[track_caller]
    fn require(&self, machines: &[Machine]) {
        for machine in machines {
            assert!(
                self.stage.machines.contains_key(machine),
                "there is no {machine}, only {}",
                list(&self.machines())
            );
        }
    }
}

impl fmt::Debug for Script<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Script").field("now", &self.now()).finish_non_exhaustive()
    }
}

impl Stage {
    pub(super) fn run_script(&mut self, function: impl FnOnce(&mut Script<'_>)) {
        self.blame(Invariant::APPLICATION, |stage| {
            let mut script = Script { stage };
            for machine in script.machines() {
                script.run_until(&format!("{machine} starts"), |script| {
                    script.stage.is_up(machine) || script.stage.is_removed(machine)
                });
            }
            watched(Code::Test, script.stage.world.moment().at, || function(&mut script));
        });
    }

    /// Returns whether a machine runs its function, and is not shutting down.
    pub(super) fn is_up(&self, machine: Machine) -> bool {
        self.process(machine).is_some()
            && self.running(machine).is_some_and(|running| !running.is_stopping)
    }

    /// Lets a panic in `act` violate this rule. That distinguishes the script's panics from those of hamok.
    fn blame(&mut self, rule: Invariant, act: impl FnOnce(&mut Self)) {
        match catch_panic(|| act(self)) {
            Ok(()) => {}
            Err(_) if self.world.interruption.is_some() => resume_unwind(Box::new(())),
            Err(panic) => self.fail(rule, panic),
        }
    }
}
