//! One process of an adapter. The replacements find it through the thread, as system calls find their process.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::embedding::{Input, Request, RequestId};
use hamok::{Config, Node};
use hamok_server::internal::{NodeStart, NodeStep, Trace};

use super::judge::ledger::Ledger;
use super::judge::observer::{Observer, Surroundings};
use super::judge::rules::ONE_PROCESS;
use super::system::clocks::Clocks;
use super::system::disk::Disk;
use super::system::sockets::Sockets;
use super::system::{Line, is_of_adapter};
use crate::deployments::pid::Pid;
use crate::observation::Violation;
use crate::setup::Rng;

pub(crate) struct Kernel {
    pub(crate) pid: Pid,
    /// The number of its machine, from 1 on.
    pub(crate) machine: u64,
    /// Whether an earlier process still uses its folder.
    pub(crate) is_second: bool,
    pub(crate) setup: Setup,
    pub(crate) clocks: Clocks,
    pub(crate) disk: Rc<RefCell<Disk>>,
    pub(crate) sockets: Sockets,
    pub(crate) ledger: Rc<RefCell<Ledger>>,
    pub(crate) rng: Rng,
    pub(crate) state: State,
}

/// What all processes of a run have in common.
#[derive(Clone, Copy)]
pub(crate) struct Setup {
    /// The length of the ticks of a bare node.
    pub(crate) tick: Duration,
    /// Limits that make compactions frequent, and the small state of a run as laborious as a large one.
    pub(crate) log_bytes: u64,
    pub(crate) step_bytes: u64,
    pub(crate) is_recorded: bool,
}

/// What changes while a process runs.
#[derive(Default)]
pub(crate) struct State {
    /// It exists while the process has a node.
    pub(crate) observer: Option<Observer>,
    pub(crate) trap: Option<Trap>,
    /// Whether reads and writes take only a part of their bytes.
    pub(crate) has_short_io: bool,
    /// The time by which each sleep is too long.
    pub(crate) oversleep: Duration,
    /// It exists after a fault has failed a call on a file. The process may then wait, or end.
    pub(crate) disk_error: Option<DiskError>,
    /// Whether the next write to a socket takes only a part of its bytes, and the connection is then reset.
    pub(crate) breaks_next_write: bool,
    /// Whether the process has ended, so that only its destructors run.
    pub(crate) is_dead: bool,
    /// The calls since the process last waited, apart from those that have moved bytes.
    pub(crate) idle_calls: u32,
    /// The readings of a clock since the last other call.
    pub(crate) clock_reads: u32,
    /// Whether a server makes a step. It reads its clock there, but no time may pass.
    pub(crate) is_stepping: bool,
    /// The last call, and the last step or sleep. Unlike other calls, those are always in the code of the adapter.
    pub(crate) last_call: Option<Line>,
    pub(crate) last_own_call: Option<Line>,
    /// The last call that has failed, and its error.
    pub(crate) last_error: Option<String>,
    /// Threads of the replacements that have not started yet.
    pub(crate) new_threads: Vec<Box<dyn FnOnce()>>,
    /// Whether a parked thread has got work.
    pub(crate) is_unparked: bool,

    // The stage takes these after each step of the process.
    pub(crate) violation: Option<Violation>,
    pub(crate) exit: Option<Result<(), String>>,
    pub(crate) steps: u64,
    pub(crate) traces: Vec<Trace>,
}

#[derive(Clone, Copy)]
pub(crate) struct DiskError {
    is_of_write: bool,
    /// After so many further confirmations, the process has survived the error. A few may be of earlier writes.
    confirmations_left: usize,
}

/// Stops a process at one of its next calls, so that a fault can strike between any two of them.
#[derive(Clone, Copy)]
pub(crate) struct Trap {
    pub(crate) calls_left: u64,
    pub(crate) only_counts_files: bool,
    /// The call at which it has stopped the process.
    pub(crate) sprung_at: Option<Line>,
}

thread_local! {
    static CURRENT: RefCell<Option<Rc<RefCell<Kernel>>>> = const { RefCell::new(None) };
}

/// Runs code of a process.
pub(crate) fn enter<T>(kernel: &Rc<RefCell<Kernel>>, run: impl FnOnce() -> T) -> T {
    let outer = CURRENT.replace(Some(Rc::clone(kernel)));
    let result = run();
    CURRENT.set(outer);
    result
}

/// Lends the process that runs. `act` must neither block nor call code of the adapter.
///
/// # Panics
/// Outside of an adapter.
#[track_caller]
pub(crate) fn with_kernel<T>(act: impl FnOnce(&mut Kernel) -> T) -> T {
    if_running(act).expect(
        "`hamok_sim::adapters` only works within the function of an `Adapter`, and not on a thread that it has started",
    )
}

/// Like [`with_kernel`], for a destructor. A test may keep a value for longer than its process.
pub(crate) fn if_running<T>(act: impl FnOnce(&mut Kernel) -> T) -> Option<T> {
    CURRENT.with_borrow(|current| Some(act(&mut current.as_ref()?.borrow_mut())))
}

impl Kernel {
    /// Keeps the first violation. The run ends when the process next waits.
    pub(crate) fn judge(&mut self, verdict: Result<(), Violation>) {
        if let Err(violation) = verdict {
            self.state.violation.get_or_insert(violation);
        }
    }

    /// Applies a rule to the node, if the process has one.
    pub(crate) fn observe(
        &mut self,
        check: impl FnOnce(&mut Observer, Duration) -> Result<(), Violation>,
    ) {
        if let Some(observer) = &mut self.state.observer {
            let verdict = check(observer, self.clocks.world());
            self.judge(verdict);
        }
    }

    /// Returns the simulator's requests for the next step of the node.
    pub(crate) fn requests(&mut self, node: &Node) -> Vec<(RequestId, Request)> {
        match &mut self.state.observer {
            Some(observer) if !self.is_second => observer.requests(node, self.clocks.world()),
            Some(_) | None => Vec::new(),
        }
    }

    pub(crate) fn owns(&self, id: RequestId) -> bool {
        self.state.observer.as_ref().is_some_and(|observer| observer.probe.owns(id))
    }

    pub(crate) fn on_node_start(&mut self, start: NodeStart, tick: Duration, line: Line) {
        if self.state.is_dead {
            return;
        }

        let around = Surroundings {
            machine: self.machine,
            ledger: &self.ledger,
            clocks: &self.clocks,
            line,
        };
        let observer = Observer::new(&start, tick, &around, self.rng.fork());
        if !self.is_second {
            // After a failed write, an adapter may give up its file and join again.
            if self.state.disk_error.is_some_and(|error| error.is_of_write) {
                self.ledger.borrow_mut().excuse(self.machine);
            }
            self.judge(observer.check_start());
        } else if start.status.identity.life.number() > 1 {
            // Even if it locks the folder next, the first process may have written more and ended by then.
            self.judge(Err(second_node(line)));
        }

        self.state.observer = Some(observer);
        // The start has expected its errors, such as that a file is missing.
        self.state.last_error = None;
        if self.setup.is_recorded {
            self.state.traces.push(Trace::Started(Box::new(start)));
        }
    }

    pub(crate) fn on_node_step(&mut self, step: NodeStep, line: Line) {
        let Some(observer) = &mut self.state.observer else { return };
        let verdict = if self.is_second {
            Err(second_node(observer.created_at))
        } else {
            observer.on_step(&step, &self.disk.borrow(), &self.clocks, line)
        };
        self.judge(verdict);

        let confirmations =
            step.inputs.iter().filter(|it| matches!(it, Input::Persisted(_))).count();
        if let Some(error) = self.state.disk_error {
            let left = error.confirmations_left.checked_sub(confirmations);
            self.state.disk_error =
                left.map(|confirmations_left| DiskError { confirmations_left, ..error });
        }

        self.state.steps += 1;
        if self.setup.is_recorded {
            self.state.traces.push(Trace::Stepped(Box::new(step)));
        }
    }
}

impl State {
    pub(crate) fn on_disk_error(&mut self, is_of_write: bool) {
        self.disk_error = Some(DiskError { is_of_write, confirmations_left: 50 });
    }

    /// Describes where a call is, for a report.
    pub(crate) fn place_of(&self, line: Line) -> String {
        match self.last_own_call {
            Some(own) if !is_of_adapter(line) => format!("within a library, after {own}"),
            Some(_) | None => format!("at {line}"),
        }
    }
}

impl Setup {
    /// Lowers the limits of a node.
    pub(crate) fn shorten_log(self, config: &mut Config) {
        config.max_log_bytes = config.max_log_bytes.min(self.log_bytes);
        config.trailing_log_bytes = config.trailing_log_bytes.min(self.log_bytes / 8);
    }

    /// The same for a bare node, whose adapter must also continue the work that a step leaves.
    pub(crate) fn shorten_log_and_steps(self, config: &mut Config) {
        self.shorten_log(config);
        config.step_budget_bytes = config.step_budget_bytes.min(self.step_bytes);
        config.snapshot_chunk_bytes = config.snapshot_chunk_bytes.min(self.step_bytes);
    }
}

fn second_node(created_at: Line) -> Violation {
    let text = format!(
        "a second process runs a node from the folder of the first one; lock the folder before you read it\n\
         the node is created at {created_at}"
    );
    ONE_PROCESS.violated(None, text)
}
