//! A bare node whose steps the simulator sees, and to which it adds its calls.

use std::ops::Deref;
use std::panic::Location;

use hamok::embedding::{ConfigError, Input, Output, Peer, RestoreError, Stored};
use hamok::{Config, NodeId, Ticks};
use hamok_server::internal::{NodeStart, NodeStep};

use crate::deployments::adapters::judge::starts::repeated_incarnation;
use crate::deployments::adapters::kernel::{if_running, with_kernel};
use crate::deployments::adapters::system::Line;
use crate::deployments::adapters::threads::{Target, begin_call};

/// Replaces [`hamok::Node`], and dereferences to it for all methods that read.
///
/// It adds the simulator's requests to your steps, and keeps their replies. It also lowers `max_log_bytes`,
/// `trailing_log_bytes`, `snapshot_chunk_bytes` and `step_budget_bytes`, so that a run has many compactions and much work per
/// restart. A process has one node at a time.
#[derive(Debug)]
pub struct Node(hamok::Node);

#[expect(missing_docs, reason = "`hamok::Node` documents each method")]
impl Node {
    #[track_caller]
    pub fn new(config: Config) -> Result<Self, ConfigError> {
        Self::create(config, hamok::Node::new)
    }

    #[track_caller]
    pub fn restore(config: Config, stored: Stored) -> Result<Self, RestoreError> {
        Self::restart(config, |config| hamok::Node::restore(config, stored))
    }

    #[track_caller]
    pub fn resume(config: Config, stored: Stored) -> Result<Self, RestoreError> {
        Self::restart(config, |config| hamok::Node::resume(config, stored))
    }

    pub fn recover(
        stored: Stored,
        members: impl IntoIterator<Item = Peer>,
    ) -> Result<Stored, RestoreError> {
        hamok::Node::recover(stored, members)
    }

    #[must_use]
    #[track_caller]
    pub fn step(&mut self, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        self.step_all([input], &mut outputs);
        outputs
    }

    #[track_caller]
    pub fn step_all(&mut self, inputs: impl IntoIterator<Item = Input>, outputs: &mut Vec<Output>) {
        let line = Location::caller();
        let mut inputs = Vec::from_iter(inputs);
        begin_call(Target::Step, line);

        let requests = with_kernel(|kernel| kernel.requests(&self.0));
        inputs.extend(requests.into_iter().map(|(id, request)| Input::Request(id, request)));
        let had_work = self.0.idle_ticks() == Ticks::ZERO;
        let mut own = Vec::new();
        self.0.step_all(inputs.iter().cloned(), &mut own);

        with_kernel(|kernel| {
            let is_empty = inputs.iter().all(|input| matches!(input, Input::Tick(Ticks::ZERO)));
            if had_work || !is_empty {
                kernel.on_node_step(
                    NodeStep { inputs, outputs: own.clone(), after: self.0.status() },
                    line,
                );
            }

            for output in own {
                match output {
                    Output::Reply(reply) if kernel.owns(reply.id()) => {
                        kernel.observe(|it, now| it.on_result(reply.id(), Ok(reply), &self.0, now));
                    }
                    Output::Reply(_)
                    | Output::Persist(_)
                    | Output::Send(_)
                    | Output::Event(_)
                    | Output::Remote(_) => {
                        outputs.push(output);
                    }
                }
            }
            kernel.observe(|observer, now| {
                observer.set_work_left(self.0.idle_ticks() == Ticks::ZERO);
                observer.after_step(&self.0, now)
            });
        });
    }

    pub fn report_backlog(&mut self, to: NodeId, since: Ticks) {
        self.0.report_backlog(to, since);
    }

    pub fn set_follower_commit(&mut self, is_enabled: bool) {
        self.0.set_follower_commit(is_enabled);
    }

    /// For the simulator, this counts as [`Input::Resumed`].
    #[track_caller]
    pub fn suspend_locks(&mut self) {
        self.0.suspend_locks();
        let step =
            NodeStep { inputs: vec![Input::Resumed], outputs: Vec::new(), after: self.0.status() };
        let line = Location::caller();
        with_kernel(|kernel| {
            kernel.on_node_step(step, line);
            kernel.observe(|observer, now| observer.after_step(&self.0, now));
        });
    }

    pub fn guard_codecs(&mut self, guard: fn(&mut dyn FnMut())) {
        self.0.guard_codecs(guard);
    }

    pub fn set_contacts(&mut self, contacts: &[NodeId], may_found: bool) {
        self.0.set_contacts(contacts, may_found);
    }

    pub fn forbid_founding(&mut self) {
        self.0.forbid_founding();
    }

    pub fn set_replaceable(&mut self, members: impl IntoIterator<Item = (Peer, Ticks)>) {
        self.0.set_replaceable(members);
    }

    pub fn keep_history(&mut self, bytes: u64) {
        self.0.keep_history(bytes);
    }

    pub(super) fn observed(node: hamok::Node, config: Config, line: Line) -> Self {
        let start = NodeStart {
            config,
            stored: node.stored(),
            status: node.status(),
            serves_clients: false,
        };
        with_kernel(|kernel| kernel.on_node_start(start, kernel.setup.tick, line));
        Self(node)
    }

    #[track_caller]
    fn restart(
        config: Config,
        restore: impl FnOnce(Config) -> Result<hamok::Node, RestoreError>,
    ) -> Result<Self, RestoreError> {
        let incarnation = config.incarnation;
        let result = Self::create(config, restore);
        if matches!(result, Err(RestoreError::SameIncarnation)) {
            let violation = repeated_incarnation(incarnation, Location::caller());
            with_kernel(|kernel| kernel.judge(Err(violation)));
        }
        result
    }

    #[track_caller]
    fn create<E>(
        mut config: Config,
        create: impl FnOnce(Config) -> Result<hamok::Node, E>,
    ) -> Result<Self, E> {
        with_kernel(|kernel| kernel.setup.shorten_log_and_steps(&mut config));
        Ok(Self::observed(create(config.clone())?, config, Location::caller()))
    }
}

impl Deref for Node {
    type Target = hamok::Node;

    fn deref(&self) -> &hamok::Node {
        &self.0
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The adapter may have created the next node already.
        let identity = self.0.status().identity;
        if_running(|kernel| {
            kernel.state.observer.take_if(|it| it.status.identity == identity).is_some()
        });
    }
}
