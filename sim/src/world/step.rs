//! How a node takes a step: it gets an input, the checkers see the step, and the world [carries out](super::outputs)
//! its outputs.

use std::mem;

use hamok::embedding::{Input, Output, Stored, Write};
use hamok::operating::{Membership, Role, Status};
use hamok::stores::{RemoteCallId, RemoteResult};
use hamok::{NodeId, Ticks};

use super::backups::{BACKUP, Backup};
use super::batches::check_batches;
use super::events::SimEvent;
use super::members::is_configuration_committed;
use super::panics::catch_panic;
use super::state::{StopReason, World};
use crate::observation::{Cluster, Invariant, NodeState, Step, Violation};
use crate::recording::Place;
use crate::setup::{Moment, Stream};

impl World {
    /// Passes an input to a node, after the ticks that are due, or lets its program collect it.
    pub(crate) fn feed(&mut self, id: NodeId, input: Input) {
        let now = self.now;
        // Programs are fast after the faults have ended.
        let longest = if self.healed { FAST } else { u64::MAX };
        let collects = self.plan.collects.min(longest);
        let (exchanged, sent) = (self.exchanged, self.sent);
        let machine = self.machine(id);
        if let Some(pause) = &mut machine.pause {
            return pause.hold(input);
        } else if collects == 0 {
            return self.step_after_ticks(id, exchanged, &[input], &[sent]);
        }
        machine.collected.push(input, exchanged, sent);
        if machine.collected.inputs.len() == 1 {
            self.queue.push(now.plus(collects), SimEvent::StepAll(id));
        }
    }

    /// Passes the collected inputs to a node, after the ticks that are due.
    pub(crate) fn step_collected(&mut self, id: NodeId) {
        let machine = &mut self.machines[id];
        let mut collected = mem::replace(&mut machine.collected, mem::take(&mut self.spare_inputs));
        if let Some(pause) = &mut machine.pause {
            collected.inputs.drain(..).for_each(|input| pause.hold(input));
        } else if let Some(exchanged) = collected.exchanged {
            self.step_after_ticks(id, exchanged, &collected.inputs, &collected.sent);
        }
        collected.clear();
        self.spare_inputs = collected;
    }

    fn step_after_ticks(
        &mut self,
        id: NodeId,
        exchanged: u64,
        inputs: &[Input],
        sent: &[Option<u64>],
    ) {
        let now = self.now;
        let due_ticks = self.machine(id).clock.take_due(now);
        if due_ticks > 0 {
            self.respond(0, |world| world.step(id, &[Input::Tick(Ticks::new(due_ticks))], &[None]));
        }
        self.respond(exchanged, |world| world.step(id, inputs, sent));
        self.schedule_wake(id);
    }

    /// Passes the due ticks to a node, unless its wake-up was moved.
    pub(crate) fn wake(&mut self, id: NodeId) {
        let now = self.now;
        let machine = self.machine(id);
        if machine.wake != Some(now) {
            return;
        }
        machine.wake = None;
        if machine.pause.is_some() {
            return;
        }
        let due_ticks = machine.clock.take_due(now);
        // Without due ticks, the node continues work that exceeded its step budget.
        self.step(id, &[Input::Tick(Ticks::new(due_ticks))], &[None]);
        self.schedule_wake(id);
    }

    /// Schedules the next wake-up of a node.
    pub(crate) fn schedule_wake(&mut self, id: NodeId) {
        let now = self.now;
        let machine = self.machine(id);
        let Some(node) = &machine.node else { return };
        let due = match machine.idle_ticks.take().unwrap_or_else(|| node.idle_ticks()) {
            Ticks::ZERO => Some(now.plus(STEP)),
            Ticks::FOREVER => None,
            ticks => machine.clock.due_at(ticks.get()).map(|due| due.max(now)),
        };
        // A wake-up that is too early does no harm and schedules the next one.
        if let Some(due) = due
            && machine.pause.is_none()
            && machine.wake.is_none_or(|wake| wake > due)
        {
            machine.wake = Some(due);
            self.queue.push(due, SimEvent::Wake(id));
        }
    }

    /// Passes the result of an external call to the node, unless it has crashed since.
    pub(crate) fn remote_result(
        &mut self,
        id: NodeId,
        start: u64,
        call: RemoteCallId,
        result: RemoteResult,
    ) {
        let machine = self.machine(id);
        if machine.node.is_some() && machine.starts == start {
            self.feed(id, Input::Remote(call, result));
        }
    }

    /// One call of `Node::step_all`, if the node is up. `sent` is that of [`Step`].
    fn step(&mut self, id: NodeId, inputs: &[Input], sent: &[Option<u64>]) {
        if self.stopped.is_some() {
            return;
        }
        self.prepare_step(id, inputs);
        let machine = &mut self.machines[id];
        let Some(node) = &mut machine.node else { return };
        self.counts.steps += 1;
        machine.idle_ticks = None;
        let idle = matches!(
            inputs[..],
            [Input::Tick(ticks)] if ticks > Ticks::ZERO && ticks < node.idle_ticks()
        );
        if let Some(recorder) = &mut self.recorder {
            let moment = Moment { at: self.now, step: self.counts.steps };
            recorder.begin(moment, Place::Node(id));
            recorder.inputs(inputs, &machine.pending);
        }
        let state = self.nodes.get_mut(&id).expect("every node has a state from the start");
        for input in inputs {
            self.trace.input(self.now, id, input);
            if let Input::Tick(ticks) = input {
                state.ticks += ticks.get();
            }
            if let Input::Persisted(write) = input {
                for write in machine.disk.confirm(*write) {
                    state.confirmed.apply(write).expect("writes are confirmed in order");
                }
            }
        }
        if self.plan.knobs.remove_after.is_some()
            && let Some(status) = state.status.as_ref().filter(|it| it.role == Role::Leader)
        {
            let mark = |peer| Some((peer, crate::observation::replaceable(&state.config, peer)?));
            node.set_replaceable(status.configuration.peers().filter_map(mark));
        }
        let outputs = &mut self.spare_outputs;
        match catch_panic(|| node.step_all(inputs.iter().cloned(), outputs)) {
            Ok(()) if idle && outputs.is_empty() => return self.stop_if_too_long(),
            Ok(()) => {}
            Err(panic) => {
                outputs.clear();
                return self.report(Err(Violation::panic(id, &panic)));
            }
        }
        let mut outputs = mem::take(outputs);
        let result = if idle { Err(not_idle(id, &inputs[0], &outputs)) } else { Ok(()) };
        let result = result.and_then(|()| self.check_step(id, (inputs, sent), &outputs));
        self.report(result);
        self.carry_out_all(id, &mut outputs);
        self.spare_outputs = outputs;
        self.stop_if_too_long();
    }

    /// Does what a server does between two steps of its node.
    fn prepare_step(&mut self, id: NodeId, inputs: &[Input]) {
        if self.plan.options.backlogs {
            self.report_backlogs(id, inputs);
        }
        if self.plan.options.follower_commit
            && let Some(node) = &mut self.machines[id].node
        {
            // Each node has it off in every fourth period, which is long enough for its request to end.
            let period = self.now.micros() / (2 * self.plan.longest_election());
            node.set_follower_commit(period % 4 != id.get() % 4);
        }
        let is_due = self.plan.options.backups && self.counts.steps >= self.backup_due;
        if is_due && self.plan.checks(BACKUP.code) {
            self.continue_backup(id);
        }
    }

    /// Begins a backup of a node, or completes the one that has begun.
    fn continue_backup(&mut self, id: NodeId) {
        let (steps, former) = (self.counts.steps, self.backup.take());
        let mut rng = self.draws.rng(Stream::Backup, steps, 0);
        let pause = if former.is_some() { steps + 5_000 } else { 2_000 };
        self.backup_due = steps + rng.between(1, pause);
        let node = self.machines[id].node.as_ref();
        let id = former.as_ref().map_or(id, |it| it.status.identity.peer.id);
        let result = catch_panic(|| match former {
            Some(backup) => backup.complete(&mut rng).map(|()| None),
            None => node.map_or(Ok(None), |node| Backup::begin(node, &mut rng)),
        });
        match result.and_then(|it| it) {
            Ok(backup) => self.backup = backup,
            Err(text) => self.report(Err(BACKUP.violated(Some(id), text))),
        }
    }

    /// Updates the state of the node, and passes the step to the checkers.
    fn check_step(
        &mut self,
        id: NodeId,
        (inputs, sent): (&[Input], &[Option<u64>]),
        outputs: &[Output],
    ) -> Result<(), Violation> {
        let moment = self.moment();
        let node = self.machines[id].node.as_ref().expect("a node that took a step is running");
        let state = self.nodes.get_mut(&id).expect("every node has a state from the start");
        let replaced = issue_writes(state, outputs)?;
        let before = state.status.replace(node.status());
        let before = before.as_ref().expect("a node that runs has a status");
        let cluster = Cluster { nodes: &self.nodes };
        let after = cluster.node(id).status.as_ref().expect("the status was just stored");
        self.trace.state(after);
        self.machines[id].idle_ticks = Some(after.idle_ticks);
        let life = after.identity.life;
        self.counts.add_step(&before.counters, &after.counters);
        let is_member = matches!(after.membership, Membership::Voter | Membership::Learner);
        if is_member && is_configuration_committed(after) {
            self.machines[id].rejoins = false;
        }
        if may_change_group(before, after) {
            self.counts.versions_raised += u64::from(self.group.update(after));
            if !self.plan.is_hostile() {
                self.group.check_removals(self.now, after)?;
            }
        }
        if is_progress(before, after) {
            self.exchanged = 0;
            self.machines[id].progress = moment.step;
        }
        if self.machines[id].serves_request(inputs, outputs, self.exchanged) {
            self.exchanged = 0;
        }
        let (replaced, exchanged) = (replaced.as_deref(), self.exchanged);
        let step = Step {
            moment,
            node: id,
            life,
            inputs,
            outputs,
            before,
            after,
            replaced,
            exchanged,
            sent,
        };
        if let Some(recorder) = &mut self.recorder {
            recorder.state(cluster.node(id));
        }
        let kinds = self.selection.classify(&cluster, &step);
        self.observer.on_step(&step, kinds);
        if self.plan.options.model {
            self.applied.on_step(&cluster, &step);
        }
        self.selection.check(&mut self.checkers, &cluster, &step, kinds)?;
        check_batches(&self.plan, &cluster, &step)?;
        self.check_promise(id, inputs)
    }

    fn stop_if_too_long(&mut self) {
        let steps = self.counts.steps;
        if self.stopped.is_some() {
        } else if self.plan.steps.is_some_and(|limit| steps >= limit) {
            self.stopped = Some(StopReason::StepLimit);
        } else if steps >= MOST_STEPS {
            self.stopped = Some(StopReason::TooManySteps);
        }
    }
}

/// Adds the writes of a step to the state of its node. Returns the file that they replace, if any.
pub(crate) fn issue_writes(
    state: &mut NodeState,
    outputs: &[Output],
) -> Result<Option<Box<Stored>>, Violation> {
    let id = state.id;
    let mut replaced = None;
    for output in outputs {
        if let Output::Persist(write) = output {
            if write.starts_file() && replaced.is_none() {
                replaced = Some(Box::new(state.issued.clone()));
            }
            write.torn().try_for_each(|part| check_torn_write(id, &state.issued, &part))?;
            state.issued.apply(write).map_err(|error| {
                let text = format!("write {write} does not fit the previous ones: {error}");
                Invariant::DISK_READABLE.violated(Some(id), text)
            })?;
        }
    }
    Ok(replaced)
}

/// Checks that a node can start from its disk if only this part of a write is durable. The log must
/// not contain entries of later terms than the durable one.
pub(crate) fn check_torn_write(id: NodeId, image: &Stored, part: &Write) -> Result<(), Violation> {
    let mut left = image.clone();
    let applied = left.apply(part).is_ok();
    if applied && left.last().term <= left.term() {
        return Ok(());
    }
    let text = format!(
        "after a part of a write, {part}, the log ends with {} but the durable term is {}",
        left.last(),
        left.term()
    );
    Err(Invariant::DISK_READABLE.violated(Some(id), text))
}

/// Returns whether the members or the version of the group may have changed in a step.
fn may_change_group(before: &Status, after: &Status) -> bool {
    let members = |status: &Status| {
        (
            status.group,
            status.configuration_index,
            is_configuration_committed(status),
            status.version,
        )
    };
    members(before) != members(after) || !is_configuration_committed(after)
}

/// Returns whether a step brought the node forward: it stored, committed or delivered something
/// new, or one of its events was answered.
fn is_progress(before: &Status, after: &Status) -> bool {
    let state = |status: &Status| {
        let Status { group, term, membership, last, durable, committed, applied, .. } = *status;
        let (received, delivered) =
            (status.load.incoming_snapshot_bytes, status.counters.events_delivered);
        (group, term, membership, last, durable, committed, applied, received, delivered)
    };
    state(before) != state(after)
        || after.load.unacknowledged_events < before.load.unacknowledged_events
}

fn not_idle(id: NodeId, input: &Input, outputs: &[Output]) -> Violation {
    let first = &outputs[0];
    let text = format!("{input:?} came before the announced tick, but its output is {first}");
    Invariant::IDLE_TICKS.violated(Some(id), text)
}

/// The longest time for which a fast program collects inputs.
const FAST: u64 = 500;
/// The duration of a step that exceeds its budget.
const STEP: u64 = 100;
/// No run should take more steps.
const MOST_STEPS: u64 = 100_000_000;
