//! Starts the processes of an application, and removes those that have stopped.

use std::cell::RefCell;
use std::io::ErrorKind;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use hamok::clients::GatewaySettings;
use hamok::operating::Membership;
use hamok_server::Error;
use hamok_server::disk::DiskError;

use super::client::ClientProgram;
use super::context::Context;
use super::executor::Executor;
use super::journal::Kind;
use super::machine::Machine;
use super::process::Process;
use super::stage::{Running, Stage, TICK};
use crate::deployments::checks::STOPS;
use crate::deployments::port::Port;
use crate::deployments::spec::Spec;
use crate::setup::Stream;
use crate::story::SECOND_RELEASE;

/// The time after which a process is started again that has ended by itself.
pub(super) const RESTART_DELAY: Duration = Duration::from_millis(500);

impl Stage {
    pub(super) fn launch(&mut self, machine: Machine) {
        let slot = &self.machines[&machine];
        assert!(slot.running.is_none(), "a machine has one process at a time");
        let mut rng = self.world.draws.rng(Stream::Application, machine.key(), slot.starts);

        let mut client = None;
        let pid = if let Machine::Client(number) = machine {
            let addresses = self.server_addresses();
            let pid = self.world.launch_without_server(&slot.address, self.speed(machine));
            let process = &mut self.world.processes[pid.0];
            let program = ClientProgram::new(process, number.to_string(), addresses, rng.raw());
            process.program = Some(client.insert(Rc::new(RefCell::new(program))).clone());
            pid
        } else {
            let spec = self.spec(machine);
            let pid = self.world.launch(spec);
            self.world.processes[pid.0].port = Some(Port::default());
            pid
        };

        if let Some(drawing) = &mut self.world.drawing {
            drawing.applications.insert(pid, machine.actor().lane);
        }

        let clock = Arc::clone(&self.world.processes[pid.0].clock);
        let date = Arc::clone(&self.machines[&machine].date);
        let context = Context::new(Rc::clone(&self.context), machine, clock, date, rng);
        let slot = self.slot(machine);
        slot.running = Some(Running {
            pid,
            executor: Executor::new(Rc::new(context)),
            client,
            process: None,
            is_upgraded: slot.is_upgraded,
            is_stopping: false,
        });
        slot.pid = Some(pid);
        slot.starts += 1;
        slot.starts_at = None;
        slot.has_left = false;

        if let Some(Err(error)) = self.world.processes[pid.0].stopped.clone() {
            self.fail(STOPS, format!("{machine} cannot start: {error}"));
        }
    }

    /// Gives a process its handle once it has a node, and starts its function.
    pub(super) fn attach(&mut self, machine: Machine) {
        let slot = self.machines.get_mut(&machine).expect("the machine exists");
        let Some(running) = &mut slot.running else { return };
        // The recovery of a lobby replaces the node of a running process.
        let is_current =
            |process: &Process| !process.server().is_some_and(|server| server.is_replaced());
        if !self.is_founded || running.process.as_ref().is_some_and(is_current) {
            return;
        }

        let server = self.world.processes[running.pid.0].handle.clone();
        let node = match &running.client {
            Some(client) => client.borrow_mut().runner.take_node(),
            None => server.as_deref().cloned(),
        };
        let Some(node) = node else { return };
        let process = Process { node, server, context: Rc::clone(&running.executor.context) };
        if running.process.replace(process.clone()).is_some() {
            return;
        }

        let release = self.description.release(running.is_upgraded);
        let function = if machine.is_server() { release.server } else { release.client };
        let function = function.expect("each machine has a function");
        let text = match (running.is_upgraded, slot.starts) {
            (true, _) => SECOND_RELEASE,
            (false, 1) => "starts",
            (false, _) => "starts again",
        };
        process.spawn("main", async move |process| {
            // A server that was removed may be added again.
            while machine.is_server() && process.ready().await.is_err() {
                process.sleep(Duration::from_millis(100)).await;
            }

            process.context.has_begun.set(true);
            process.context.log(Kind::Start, text);
            function(process).await;
        });
    }

    /// Ends a process whose server or client has shut down. As at the end of `main`, its tasks are dropped.
    pub(super) fn reap(&mut self, machine: Machine) {
        let Some(running) = self.running(machine) else { return };
        let process = &self.world.processes[running.pid.0];
        if !process.has_ended() && !running.executor.context.has_exited.get() {
            return;
        }

        // A shutdown times out if the disk hangs, or if a pause has followed that hang, and has lasted until now.
        let slot = &self.machines[&machine];
        let has_resumed =
            slot.disk_resumed_at.is_some() && self.now() <= process.paused_until + TICK;
        let is_catching_up =
            slot.disk_resumed_at.is_some_and(|at| self.now() <= at + DISK_BACKLOG_TIME);
        let is_disk_late = has_resumed || slot.disk_hangs_until.is_some() || is_catching_up;
        if let Some(Err(error)) = process.stopped.clone()
            && !(is_disk_late && is_disk_timeout(&error))
        {
            self.fail(STOPS, format!("{machine} has stopped: {error}"));
        }

        let now = self.now();
        let slot = self.slot(machine);
        let mut running = slot.running.take().expect("it runs");
        let server = running.process.as_ref().and_then(Process::server);
        slot.has_left =
            server.is_some_and(|server| server.status().membership == Membership::Removed);
        slot.starts_at = (!slot.has_left).then_some(now + RESTART_DELAY);
        let text = if slot.has_left { "has left the group" } else { "has shut down" };

        self.world.end(running.pid, true);
        self.log(Some(machine), Kind::Start, text);
        self.context.journal.end_process(machine);
        self.judge_panics(machine, "in a destructor", running.executor.clear());
    }

    fn spec(&mut self, machine: Machine) -> Spec {
        let addresses = self.server_addresses();
        let slot = &self.machines[&machine];
        let folder = slot.folder;
        let mut spec = Spec::new(&slot.address, &addresses);
        spec.speed = self.speed(machine);

        let settings = &mut spec.settings;
        settings.has_disk = true;
        settings.has_remote_store = true;
        settings.clients = (self.description.clients > 0).then(GatewaySettings::default);
        if let Some(name) = &self.lobby {
            let invitation = format!("hamok:{}/{name}", addresses.join(","));
            settings.join(invitation.parse().expect("it is valid"));
        } else if self.description.is_lobby {
            settings.host();
        }

        if let Some(change) = self.description.release(slot.is_upgraded).settings {
            self.call_test(|| change(settings));
        }
        // The checkers need verbose events.
        settings.configure_further(|config| config.verbose = true);
        if self.world.store.faults.batch_limit.is_some() {
            settings.configure_further(|config| config.store_executes_batches = true);
        }
        if self.description.has_stress {
            settings.history_bytes = Some(1_000);
            settings.configure_further(|config| {
                config.max_log_entries = 30;
                config.trailing_log_bytes = 500;
            });
        }

        spec.folder = folder.filter(|_| spec.settings.has_disk);
        spec
    }

    fn server_addresses(&self) -> Vec<String> {
        self.servers().iter().map(|machine| self.machines[machine].address.clone()).collect()
    }
}

/// The time in which a disk completes the writes that have waited while it hung.
const DISK_BACKLOG_TIME: Duration = Duration::from_millis(500);

fn is_disk_timeout(error: &Error) -> bool {
    matches!(error, Error::Disk(DiskError::File { error, .. }) if error.kind() == ErrorKind::TimedOut)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::{Application, Profile, Script, Simulation};

    const MAP: hamok::Map<u8, u8> = hamok::Map::new("map");
    const SERVER: Machine = Machine::Server(0);
    const LONG_HANG: Plan =
        Plan { hang: Duration::from_secs(50), delay: Duration::ZERO, pause_after: None };

    /// How a shutdown on a hung disk has ended.
    #[derive(Clone, Copy, Default)]
    struct End {
        after: Duration,
        has_timed_out: bool,
        has_disk_resumed: bool,
    }

    #[derive(Clone, Copy)]
    struct Plan {
        hang: Duration,
        /// The shutdown begins this long after a tick.
        delay: Duration,
        /// The time within the shutdown at which the process is suspended for ten seconds.
        pause_after: Option<Duration>,
    }

    fn shut_down(script: &mut Script<'_>, Plan { hang, delay, pause_after }: Plan) -> End {
        script.run_on(SERVER, async |node| node.retry(MAP.set(0, 0)).await.is_ok());
        script.run_for(script.stage.next_tick - script.now());

        script.stage.hang_disk(SERVER, hang);
        script.process(SERVER).expect("it runs").spawn("write", async |node| {
            _ = node.retry(MAP.set(0, 1)).await;
        });
        script.run_for(TICK + delay);

        let begun = script.now();
        let pid = script.stage.running(SERVER).expect("it runs").pid;
        script.restart(SERVER);
        if let Some(time) = pause_after {
            script.run_for(time);
            assert!(!script.stage.world.processes[pid.0].has_ended(), "it waits for its disk");
            script.pause(SERVER, Duration::from_secs(10));
        }
        script.run_until("it ends", |script| script.stage.world.processes[pid.0].has_ended());
        End {
            after: script.now() - begun,
            has_timed_out: matches!(script.stage.world.processes[pid.0].stopped, Some(Err(_))),
            has_disk_resumed: script.stage.machines[&SERVER].disk_hangs_until.is_none(),
        }
    }

    fn pass(plan: Plan) -> End {
        let end = Rc::new(Cell::new(End::default()));
        let sink = Rc::clone(&end);
        let application =
            Application::new(async |_| {}).script(move |script| sink.set(shut_down(script, plan)));

        let report = Simulation::new(0).profile(Profile::Calm).nodes(1).test(application);
        assert_eq!(report.verdict.violation(), None);
        end.get()
    }

    #[test]
    fn a_shutdown_may_time_out_while_its_disk_completes_the_writes_of_a_hang() {
        let hung = pass(LONG_HANG);
        assert!(hung.has_timed_out && !hung.has_disk_resumed);

        // The hang ends with a tick, and the time for the shutdown ends just after that.
        let ticks = (hung.after.as_millis() / TICK.as_millis()) as u32 + 2;
        let least_delay = (ticks - 1) * TICK - hung.after;
        let mut ends = (0..20).map(|step| {
            pass(Plan { hang: ticks * TICK, delay: least_delay + step * TICK / 400, ..LONG_HANG })
        });
        assert!(ends.any(|end| end.has_timed_out && end.has_disk_resumed));
    }

    #[test]
    fn a_pause_during_a_shutdown_is_not_blamed_on_the_disk() {
        // The server waits five seconds for its disk. It is suspended after one, and the hang ends during that pause.
        let limit = pass(LONG_HANG).after;
        let pause_after = Some(limit - Duration::from_secs(4));
        let end = pass(Plan { hang: limit, pause_after, ..LONG_HANG });
        assert!(end.after > limit && !end.has_timed_out);
    }
}
