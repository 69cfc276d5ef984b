//! The node and its time, as the application layer uses them.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use hamok::{Config, Input, Node, NodeView, Status, Ticks};

/// The application layer requires a lock, although WebAssembly has one thread.
#[derive(Debug)]
pub(crate) struct Host(Mutex<Timed>);

/// A node and its clock. All times are in microseconds.
#[derive(Debug)]
pub(crate) struct Timed {
    pub(crate) node: Node,
    /// The time that TypeScript has passed last.
    pub(crate) now: u64,
    tick: u64,
    /// The time of the last tick. `None` before the first step.
    last: Option<u64>,
    /// The ticks after which the node wanted to continue.
    planned: u64,
    /// The longest delay of a timer that is normal, in ticks.
    max_delay: u64,
}

impl Host {
    pub(crate) fn new(node: Node, config: &Config, tick: u64) -> Self {
        let max_delay = config.election_timeout.get() / 2;
        Self(Mutex::new(Timed { node, now: 0, tick, last: None, planned: 0, max_delay }))
    }

    pub(crate) fn get(&self) -> MutexGuard<'_, Timed> {
        self.0.lock().expect("a panic ends the engine")
    }
}

impl Timed {
    /// Adds the inputs for the time that has passed.
    ///
    /// After a pause, all of its ticks would start an election before the node receives the messages that
    /// its leader has sent meanwhile. But to omit ticks ends the locks of the process. So the node gets
    /// all of them if its locks outlast the pause. Otherwise it gets a few, so that its time also passes
    /// in a hidden tab, where every timer is late.
    pub(crate) fn add_ticks(&mut self, inputs: &mut Vec<Input>) {
        let last = *self.last.get_or_insert(self.now);
        let mut passed = self.now.saturating_sub(last) / self.tick;
        self.last = Some(last + passed * self.tick);
        if passed > self.planned.saturating_add(self.max_delay) && !self.keeps_locks(passed) {
            inputs.push(Input::Resumed);
            passed = self.planned.min(self.max_delay);
        }
        if passed > 0 || self.planned == 0 {
            inputs.push(Input::Tick(Ticks::new(passed)));
        }
    }

    fn keeps_locks(&self, passed: u64) -> bool {
        use hamok::CollectionKind::{Jobs, Lock};
        passed < self.node.locks_confirmed_for().get()
            && (self.node.owns_any(Lock) || self.node.owns_any(Jobs))
    }

    /// Returns the time at which the node has work.
    pub(crate) fn plan(&mut self) -> u64 {
        self.planned = self.node.idle_ticks().get();
        self.after(self.planned)
    }

    fn after(&self, ticks: u64) -> u64 {
        self.last.unwrap_or(self.now).saturating_add(ticks.saturating_mul(self.tick))
    }

    fn confirmed_for(&self) -> u64 {
        self.after(self.node.locks_confirmed_for().get()).saturating_sub(self.now)
    }
}

impl hamok_app::Host for Host {
    fn now(&self) -> Duration {
        Duration::from_micros(self.get().now)
    }

    fn inspect(&self, read: &mut dyn FnMut(&Node)) {
        read(&self.get().node);
    }

    fn view(&self) -> NodeView {
        let timed = self.get();
        if timed.confirmed_for() == 0 {
            timed.node.view().without_locks()
        } else {
            timed.node.view()
        }
    }

    fn status(&self) -> Status {
        self.get().node.status()
    }

    fn confirmed_for(&self) -> Duration {
        Duration::from_micros(self.get().confirmed_for())
    }
}
