//! The machines of an adapter: it starts their processes, passes time, and restarts those whose disk has failed.

use std::cell::{Ref, RefCell};
use std::collections::VecDeque;
use std::fmt::Display;
use std::mem;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use hamok::operating::{Membership, Role, Status};
use hamok_server::internal::Trace;

use super::adapter::{Adapter, FOLDER, Launch, address_of};
use super::judge::ledger::{Ledger, Load};
use super::judge::observer::Observer;
use super::judge::rules::RUNS;
use super::kernel::{Kernel, Setup, State};
use super::system::clocks::Clocks;
use super::system::disk::Disk;
use super::system::sockets::Sockets;
use super::threads::Threads;
use crate::deployments::pid::Pid;
use crate::deployments::world::{Subject, Work, World};
use crate::observation::Violation;
use crate::setup::servers::Plan;
use crate::setup::{Rng, Stream};

pub(super) struct Stage {
    pub(super) world: World,
    /// The machine with the number *n* is at position *n* − 1.
    pub(super) machines: Vec<Machine>,
    pub(super) ledger: Rc<RefCell<Ledger>>,
    /// The last faults, starts and ends, for the report.
    pub(super) story: VecDeque<String>,
    pub(super) adapter: Adapter,
    setup: Setup,
}

pub(super) struct Machine {
    pub(super) disk: Rc<RefCell<Disk>>,
    pub(super) process: Option<Rc<RefCell<Kernel>>>,
    /// A process that was started on the same folder by mistake.
    pub(super) second: Option<Rc<RefCell<Kernel>>>,
    /// When its next process starts.
    pub(super) starts_at: Option<Duration>,
    starts: u64,
}

impl Stage {
    pub(super) fn new(mut world: World, plan: &Plan, adapter: Adapter) -> Self {
        world.network.link = plan.link;
        world.checks.has_any_load = true;
        let mut rng = world.draws.rng(Stream::Plan, 2, 0);

        // A slow link must still have time for the other calls.
        let rate = plan.link.bytes_per_second.map_or(u64::MAX, u64::from);
        let largest_value = rng.magnitude(500, 50_000).min(rate / 20);
        let load = Load { smallest_value: 0, largest_value, wants_expiry: false };
        let ledger = Ledger::new(world.calls.clone(), load, adapter.is_in_memory);
        let setup = Setup {
            tick: adapter.tick,
            log_bytes: rng.magnitude(4_000, 200_000),
            step_bytes: *rng.pick(&[256, 1 << 10, 128 << 10]),
            is_recorded: world.drawing.is_some(),
        };

        let machines = Vec::from_iter((0..plan.size).map(|_| Machine::new(&mut rng)));
        Self {
            world,
            machines,
            ledger: Rc::new(RefCell::new(ledger)),
            story: VecDeque::new(),
            adapter,
            setup,
        }
    }

    pub(super) fn now(&self) -> Duration {
        self.world.now()
    }

    /// Does the next work before `end`, and returns whether there was any.
    pub(super) fn advance(&mut self, end: Duration) -> bool {
        let now = self.now();
        for position in 0..self.machines.len() {
            if self.machines[position].starts_at.take_if(|at| *at <= now).is_some() {
                self.machines[position].process = Some(self.launch(position, false));
                self.tell(position, "starts");
            }
        }

        let next_start = self.machines.iter().filter_map(|machine| machine.starts_at).min();
        match self.world.advance(next_start.map_or(end, |at| at.min(end))) {
            Some(Work::Step(pid)) => self.after_step(pid),
            Some(Work::Segment | Work::Disk(_) | Work::Fleet) => {}
            None => return self.now() < end,
        }
        true
    }

    pub(super) fn run_for(&mut self, time: Duration) {
        let end = self.now() + time;
        while self.advance(end) {}
    }

    /// A second process has a separate network, as in a container. So only a lock on the folder can stop it.
    pub(super) fn launch(&mut self, position: usize, is_second: bool) -> Rc<RefCell<Kernel>> {
        let number = position as u64 + 1;
        let address = address_of(number);
        let host = if is_second { format!("a second {address}") } else { address.clone() };
        let pid = self.world.launch_without_server(&host, 1_000);
        self.world.host(&host).is_raw = true;

        let machines = self.machines.len() as u64;
        let machine = &mut self.machines[position];
        let launch = Launch { number, machines, is_founder: number == 1 && machine.starts == 0 };
        machine.starts += 1;
        let process = &mut self.world.processes[pid.0];
        let kernel = Rc::new(RefCell::new(Kernel {
            pid,
            machine: number,
            is_second,
            setup: self.setup,
            clocks: Clocks::new(Arc::clone(&process.clock)),
            disk: Rc::clone(&machine.disk),
            sockets: Sockets::new(address.parse().expect("it has no name")),
            ledger: Rc::clone(&self.ledger),
            rng: self.world.draws.rng(Stream::NodeSeed, number, machine.starts),
            state: State::default(),
        }));

        let main = Rc::clone(&self.adapter.main);
        let main = move || main(&launch).map_err(|error| error.to_string());
        process.program = Some(Rc::new(RefCell::new(Threads::new(Rc::clone(&kernel), main))));
        kernel
    }

    /// Ends the processes of a machine. The next one starts after `downtime`.
    pub(super) fn end(&mut self, position: usize, has_power: bool, downtime: Duration) {
        // Otherwise the second process could rightly take the folder.
        self.end_second(position);
        if let Some(pid) = self.pid(position) {
            self.world.end(pid, has_power);
        }

        let at = self.now() + downtime;
        let machine = &mut self.machines[position];
        machine.process = None;
        machine.starts_at = machine.starts_at.max(Some(at));
        if self.adapter.is_in_memory {
            self.ledger.borrow_mut().excuse(position as u64 + 1);
        }
    }

    pub(super) fn end_second(&mut self, position: usize) {
        if let Some(kernel) = self.machines[position].second.take() {
            let pid = kernel.borrow().pid;
            self.world.end(pid, true);
        }
    }

    /// Replaces the disk of a machine that has no process.
    pub(super) fn wipe(&mut self, position: usize) {
        let sync_time = self.machines[position].disk.borrow().sync_time;
        self.machines[position].disk.replace(Disk::new(Path::new(FOLDER), sync_time));
        self.ledger.borrow_mut().excuse(position as u64 + 1);
    }

    pub(super) fn pid(&self, position: usize) -> Option<Pid> {
        Some(self.machines[position].process.as_ref()?.borrow().pid)
    }

    pub(super) fn observer(&self, position: usize) -> Option<Ref<'_, Observer>> {
        let kernel = self.machines[position].process.as_ref()?.borrow();
        Ref::filter_map(kernel, |kernel| kernel.state.observer.as_ref()).ok()
    }

    /// Returns the status of each machine's node, if all have one.
    pub(super) fn statuses(&self) -> Option<Vec<Status>> {
        (0..self.machines.len())
            .map(|position| Some(self.observer(position)?.status.clone()))
            .collect()
    }

    pub(super) fn leader(&self) -> Option<usize> {
        let term = |position| {
            self.observer(position)
                .filter(|it| it.status.role == Role::Leader)
                .map(|it| it.status.term)
        };
        (0..self.machines.len())
            .filter(|position| term(*position).is_some())
            .max_by_key(|position| term(*position))
    }

    /// Returns whether all nodes are ready members of one group, whose members do not change.
    pub(super) fn is_whole(&self) -> bool {
        let Some(statuses) = self.statuses() else { return false };
        statuses.iter().all(|status| {
            status.ready
                && matches!(status.membership, Membership::Voter | Membership::Learner)
                && status.group == statuses[0].group
                && status.configuration == statuses[0].configuration
                && status.configuration_index <= status.committed
                && !status.configuration.is_joint()
        })
    }

    /// Returns whether the group continues, with all of its data, if this machine never returns.
    pub(super) fn can_spare(&self, position: usize) -> bool {
        let Some(mut statuses) = self.statuses().filter(|_| self.is_whole()) else { return false };
        let spared = statuses.remove(position);
        spared.configuration.is_quorum(|peer| statuses.iter().any(|it| it.identity.peer == peer))
    }

    /// Adds a line to the story, and to the log of the world.
    pub(super) fn tell(&mut self, position: usize, text: impl Display) {
        let text = format!("machine {} {text}", position + 1);
        let subject = self.pid(position).map_or(Subject::Run, Subject::Process);
        self.world.note_fault(subject, &text);
        self.add_to_story(&text);
    }

    pub(super) fn tell_phase(&mut self, text: &str) {
        self.world.note(text);
        self.add_to_story(text);
    }

    fn judge(&mut self, position: usize, violation: Violation) {
        let text = format!("machine {}: {}", position + 1, violation.text);
        self.world.judge(Err(Violation { text, ..violation }));
    }

    fn add_to_story(&mut self, text: &str) {
        if self.story.len() == STORY_LINES {
            self.story.pop_front();
        }
        self.story.push_back(format!("{:10.3}  {text}", self.now().as_secs_f64()));
    }

    /// Takes what a process has reported in its step.
    fn after_step(&mut self, pid: Pid) {
        let kernels = self.machines.iter().flat_map(|it| it.process.iter().chain(&it.second));
        let Some(shared) = kernels.into_iter().find(|it| it.borrow().pid == pid).cloned() else {
            return;
        };
        let mut kernel = shared.borrow_mut();
        let position = kernel.machine as usize - 1;

        let host = self.world.processes[pid.0].host;
        self.world.network.hosts[host].listener = kernel.sockets.is_listening().then_some(pid);
        self.world.counts.steps += mem::take(&mut kernel.state.steps);
        for trace in kernel.state.traces.drain(..) {
            draw(&mut self.world, pid, &trace);
        }

        let violation = kernel.state.violation.take();
        let end = describe_end(&mut kernel.state);
        let has_not_restarted =
            kernel.state.last_own_call.is_none() && !kernel.disk.borrow().is_unused();
        let is_second = kernel.is_second;
        let has_reason = kernel.state.disk_error.is_some();
        drop(kernel);
        if let Some(violation) = violation {
            self.judge(position, violation);
        }

        let Some(end) = end else { return };
        let first_line = end.lines().next().unwrap_or_default();
        if is_second {
            self.tell(position, format_args!("has refused its second process: {first_line}"));
            self.end_second(position);
            return;
        }

        if !has_reason {
            let hint = if has_not_restarted { CHECK_FILE_CODE } else { "" };
            self.judge(position, RUNS.violated(None, format!("{end}{hint}")));
        }
        self.tell(position, format_args!("is restarted, since {first_line}"));
        self.end(position, true, RESTART_DELAY);
    }
}

impl Machine {
    fn new(rng: &mut Rng) -> Self {
        let disk = Disk::new(Path::new(FOLDER), Duration::from_micros(rng.magnitude(200, 20_000)));
        let starts_at = Some(Duration::from_millis(rng.between(0, 300)));
        Self {
            disk: Rc::new(RefCell::new(disk)),
            process: None,
            second: None,
            starts_at,
            starts: 0,
        }
    }
}

/// Returns why a process has ended, or is of no further use.
fn describe_end(state: &mut State) -> Option<String> {
    let text = match state.exit.take() {
        Some(Ok(())) => return Some("the adapter has returned".to_owned()),
        Some(Err(error)) => format!("the adapter has ended: {error}"),
        None => {
            let status = &state.observer.as_ref()?.status;
            let problem = status
                .problem
                .as_ref()
                .filter(|_| status.membership == Membership::OutOfService)?;
            format!("the node has the problem: {problem}")
        }
    };
    match &state.last_error {
        Some(error) => Some(format!("{text}\n{error}")),
        None => Some(text),
    }
}

fn draw(world: &mut World, pid: Pid, trace: &Trace) {
    let moment = world.moment();
    let drawing = world.drawing.as_mut().expect("only a recorded run has traces");
    match trace {
        Trace::Started(start) => drawing.on_start(moment, pid, start),
        Trace::Stepped(step) => drawing.on_step(moment, pid, step),
        Trace::Sent(_) | Trace::Received(_) | Trace::Replaceable(_) => {}
    }
}

const CHECK_FILE_CODE: &str = "\nit has not restarted its node; no fault changes synced bytes, so compare its file code with the \
                               rules of `Write`";
const RESTART_DELAY: Duration = Duration::from_secs(1);
const STORY_LINES: usize = 16;
