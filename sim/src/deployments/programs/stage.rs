//! The state of a run: a world, and the application's machines in it.

use std::cell::RefCell;
use std::fmt::Write;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok::operating::{Membership, Role, Status};
use indexmap::IndexMap;

use super::client::ClientProgram;
use super::context::RunContext;
use super::date::Date;
use super::executor::Executor;
use super::journal::{Journal, Kind, Line};
use super::machine::Machine;
use super::process::Process;
use super::release::Description;
use super::rounds::{Acting, Race};
use crate::collections::QUEUE_ORDER;
use crate::deployments::pid::Pid;
use crate::deployments::spec::FolderId;
use crate::deployments::world::{Subject, World};
use crate::observation::Invariant;
use crate::setup::Stream;
use crate::setup::servers::Plan;
use crate::world::{Code, catch_panic, watched};

pub(super) const FINISHES: Invariant =
    Invariant::new("AF", "the application finishes its work within the time limit");

const WITHOUT_TOKIO: &str = "
The simulator has no tokio runtime. Use `spawn`, `sleep`, `timeout`, `uptime`, `system_time` and `random` of `AppNode`,
which also work on tokio. Let the test pass a stand-in for code that needs sockets or files.";

/// Rounds and random faults begin at multiples of this time.
pub(super) const TICK: Duration = Duration::from_millis(100);

pub(super) struct Stage {
    pub(super) machines: SortedMap<Machine, Slot>,
    /// The tasks of crashed processes. They are dropped after the verdict, since a crash runs no destructor.
    pub(super) parked: Vec<Executor>,
    pub(super) world: World,
    pub(super) description: Description,
    pub(super) context: Rc<RunContext>,
    /// The name of the lobby, once it is founded.
    pub(super) lobby: Option<String>,
    /// Whether the servers have formed their group. No function runs before that.
    pub(super) is_founded: bool,
    /// The number of ticks since the founding.
    pub(super) ticks: u64,
    pub(super) next_tick: Duration,
    /// The number of rounds so far.
    pub(super) rounds: u64,
    /// The machines whose tasks have run in the last step.
    pub(super) active: Vec<Machine>,
    /// The task that has begun a write after a read in the last step.
    pub(super) acting: Option<Acting>,
    pub(super) race: Race,
    /// The faults since a measurement has last taken them. Other runs keep none.
    pub(super) latest_faults: Option<Vec<(Machine, String)>>,
}

/// A machine, and what survives its processes.
pub(super) struct Slot {
    pub(super) address: String,
    pub(super) folder: Option<FolderId>,
    pub(super) date: Arc<Date>,
    pub(super) running: Option<Running>,
    /// Its latest process, which may have ended.
    pub(super) pid: Option<Pid>,
    /// When its next process starts, if none runs.
    pub(super) starts_at: Option<Duration>,
    pub(super) starts: u64,
    pub(super) disk_hangs_until: Option<Duration>,
    /// When its disk has last ended a hang.
    pub(super) disk_resumed_at: Option<Duration>,
    /// Whether its next process runs the second release.
    pub(super) is_upgraded: bool,
    /// Whether its server has stopped outside the group. Only a script starts it again.
    pub(super) has_left: bool,
}

/// A process that has not ended.
pub(super) struct Running {
    pub(super) pid: Pid,
    pub(super) executor: Executor,
    pub(super) client: Option<Rc<RefCell<ClientProgram>>>,
    /// From the start of its node on.
    pub(super) process: Option<Process>,
    pub(super) is_upgraded: bool,
    pub(super) is_stopping: bool,
}

impl Stage {
    pub(super) fn new(mut world: World, plan: &Plan, mut description: Description) -> Self {
        world.store = std::mem::take(&mut description.store);
        world.set_links(|link| *link = plan.link);
        world.checks.has_any_load = true;
        world.audit.unchecked.insert(QUEUE_ORDER.to_owned());

        let mut machines = SortedMap::new();
        let clients = (0..description.clients).map(Machine::Client);
        for machine in (0..plan.size).map(Machine::Server).chain(clients) {
            let slot = Slot {
                address: world.address(),
                folder: machine.is_server().then(|| world.folder()),
                date: Arc::new(Date::of(&world, machine)),
                running: None,
                pid: None,
                starts_at: None,
                starts: 0,
                disk_hangs_until: None,
                disk_resumed_at: None,
                is_upgraded: false,
                has_left: false,
            };
            world.host(&slot.address).is_client = !machine.is_server();
            machines.insert(machine, slot);
        }

        let context = RunContext::new(Journal::of(&world));
        for situation in &description.situations {
            context.situations.borrow_mut().insert(situation.clone(), false);
        }

        Self {
            machines,
            parked: Vec::new(),
            world,
            description,
            context: Rc::new(context),
            lobby: None,
            is_founded: false,
            ticks: 0,
            next_tick: TICK,
            rounds: 0,
            active: Vec::new(),
            acting: None,
            race: Race::default(),
            latest_faults: None,
        }
    }

    pub(super) fn now(&self) -> Duration {
        self.world.now()
    }

    pub(super) fn all(&self) -> Vec<Machine> {
        self.machines.keys().copied().collect()
    }

    pub(super) fn servers(&self) -> Vec<Machine> {
        self.machines.keys().copied().filter(|machine| machine.is_server()).collect()
    }

    pub(super) fn slot(&mut self, machine: Machine) -> &mut Slot {
        self.machines.get_mut(&machine).expect("the machine exists")
    }

    pub(super) fn running(&self, machine: Machine) -> Option<&Running> {
        self.machines[&machine].running.as_ref()
    }

    /// Returns the process of a machine, once its function was called.
    pub(super) fn process(&self, machine: Machine) -> Option<&Process> {
        self.running(machine)?.process.as_ref().filter(|process| process.context.has_begun.get())
    }

    /// Returns the status of a server that has a node.
    pub(super) fn status(&self, machine: Machine) -> Option<Status> {
        let pid = self.running(machine)?.pid;
        self.world.has_node(pid).then(|| self.world.status(pid))
    }

    /// Returns the leader with the highest term.
    pub(super) fn leader(&self) -> Option<Machine> {
        let mut leaders = SortedMap::new();
        for machine in self.servers() {
            if let Some(Status { role: Role::Leader, term, .. }) = self.status(machine) {
                leaders.insert(term, machine);
            }
        }
        leaders.pop_last().map(|(_, machine)| machine)
    }

    /// Returns whether the application has taken a server out of the group.
    pub(super) fn is_removed(&self, machine: Machine) -> bool {
        self.machines[&machine].has_left
            || self.status(machine).is_some_and(|status| status.membership == Membership::Removed)
    }

    pub(super) fn is_holder(&self, machine: Machine) -> bool {
        self.process(machine).is_some_and(|process| process.is_holder())
    }

    /// Returns the speed of a machine's clock, in thousandths.
    pub(super) fn speed(&self, machine: Machine) -> u32 {
        self.world.draws.between(950, 1_050, Stream::Drift, machine.key(), 0) as u32
    }

    pub(super) fn log(&mut self, machine: Option<Machine>, kind: Kind, text: impl Into<String>) {
        self.context.journal.add(machine, kind, text);
        self.flush_journal();
    }

    /// Passes the new lines to the log of the world.
    pub(super) fn flush_journal(&mut self) {
        for Line { machine, kind, text } in self.context.journal.take() {
            if let (Some(faults), Some(machine), Kind::Fault) =
                (&mut self.latest_faults, machine, kind)
            {
                faults.push((machine, text.clone()));
            }
            match (machine.and_then(|machine| self.machines[&machine].pid), kind) {
                (pid, Kind::Fault) => {
                    self.world.note_fault(pid.map_or(Subject::Run, Subject::Process), text)
                }
                (Some(pid), _) => self.world.note_of(pid, text),
                (None, _) => self.world.note(text),
            }
        }
    }

    /// Runs code of the test that is not part of a task.
    pub(super) fn call_test<T>(&mut self, call: impl FnOnce() -> T) -> T {
        let result = watched(Code::Test, self.world.moment().at, || catch_panic(call));
        result.unwrap_or_else(|panic| self.fail(Invariant::APPLICATION, panic))
    }

    /// Fails unless the test expects all these panics.
    pub(super) fn judge_panics(&mut self, machine: Machine, place: &str, panics: Vec<String>) {
        for panic in panics {
            // The path of the file is not part of the message.
            let message = panic.split_once(": ").map_or(&*panic, |(_, message)| message);
            if !self.description.expected_panics.iter().any(|text| message.contains(text)) {
                let needs_tokio = message.to_lowercase().contains("context of a tokio");
                let remedy = if needs_tokio { WITHOUT_TOKIO } else { "" };
                self.fail(Invariant::APPLICATION, format!("{panic} ({machine}, {place}){remedy}"));
            }
            self.log(Some(machine), Kind::Note, panic);
        }
    }

    /// Fails with what is missing, and with what each task waits for.
    pub(super) fn time_out(&mut self, missing: &str) -> ! {
        let mut text = format!("{missing}\nafter a wait of {:?}", self.description.time_limit);
        let mut states = IndexMap::<String, Vec<String>>::new();
        for machine in self.all() {
            let mut lines = match self.running(machine) {
                Some(running) => running.executor.waits(),
                None => vec!["does not run".to_owned()],
            };
            if let Some(problem) = self.status(machine).and_then(|status| status.problem) {
                lines.push(problem.to_string());
            }

            for line in lines {
                states.entry(line).or_default().push(machine.to_string());
            }
        }

        if !states.is_empty() {
            text.push(':');
        }
        for (line, mut machines) in states {
            machines.dedup();
            write!(text, "\n{}: {line}", machines.join(", ")).expect("text grows in memory");
        }
        self.fail(FINISHES, text)
    }

    pub(super) fn fail(&mut self, rule: Invariant, text: String) -> ! {
        self.flush_journal();
        self.world.fail(rule.violated(None, text))
    }
}
