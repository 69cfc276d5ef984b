//! How a node takes a step: it gets an input, the checkers see the step, and the world carries out
//! its outputs in order. The node can crash between any two of them.

use hamok::{
    Event, Input, Membership, NodeId, Outcome, Output, RemoteCall, RemoteCallId, RemoteResult,
    Reply, Role, Status, Stored, Ticks, Write,
};

use super::events::{Requester, SimEvent};
use super::external_store::CallDelivery;
use super::fault::{FaultEffect, ScheduledFault};
use super::link::{Endpoint, Link};
use super::machine::Arrival;
use super::members::is_configuration_committed;
use super::panics::catch_panic;
use super::state::{StopReason, World};
use crate::observation::{Cluster, Invariant, Step, Violation};
use crate::recording::Place;
use crate::setup::{Fault, Moment, Stream};

impl World {
    /// Passes an input to a node, after the ticks that are due, or lets its program collect it.
    pub(crate) fn feed(&mut self, id: NodeId, input: Input) {
        let now = self.now;
        // Programs are fast after the faults have ended.
        let longest = if self.healed { FAST } else { u64::MAX };
        let collects = self.plan.collects.min(longest);
        let arrival = Arrival { input, exchanged: self.exchanged, sent: self.sent };
        let machine = self.machine(id);
        if let Some(pause) = &mut machine.pause {
            pause.hold(arrival.input);
            return;
        }
        machine.collected.push(arrival);
        if collects == 0 {
            self.step_collected(id);
        } else if machine.collected.len() == 1 {
            self.queue.push(now.plus(collects), SimEvent::StepAll(id));
        }
    }

    /// Passes the collected inputs to a node, after the ticks that are due.
    pub(crate) fn step_collected(&mut self, id: NodeId) {
        let now = self.now;
        let machine = self.machine(id);
        let collected = std::mem::take(&mut machine.collected);
        if let Some(pause) = &mut machine.pause {
            return collected.into_iter().for_each(|arrival| pause.hold(arrival.input));
        }
        if collected.is_empty() {
            return;
        }
        let due_ticks = machine.clock.take_due(now);
        if due_ticks > 0 {
            self.respond(0, |world| {
                world.step(id, vec![Input::Tick(Ticks::new(due_ticks))], &[None]);
            });
        }
        // Any of the inputs may cause the outputs.
        let exchanged = collected.iter().map(|arrival| arrival.exchanged).min().unwrap_or(0);
        let sent: Vec<Option<u64>> = collected.iter().map(|arrival| arrival.sent).collect();
        let inputs = collected.into_iter().map(|arrival| arrival.input).collect();
        self.respond(exchanged, |world| world.step(id, inputs, &sent));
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
        self.step(id, vec![Input::Tick(Ticks::new(due_ticks))], &[None]);
        self.schedule_wake(id);
    }

    /// Schedules the next wake-up of a node.
    pub(crate) fn schedule_wake(&mut self, id: NodeId) {
        let now = self.now;
        let machine = self.machine(id);
        let Some(node) = &machine.node else { return };
        let due = match node.idle_ticks() {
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

    /// Executes a call on the external store, unless it is lost. Its node may be down by now.
    pub(crate) fn remote_call(
        &mut self,
        id: NodeId,
        start: u64,
        call: &RemoteCall,
        delivery: CallDelivery,
    ) {
        let CallDelivery { returns, fault, .. } = delivery;
        if let Some(fault) = fault {
            self.counts.count_fault(fault);
        }
        let result = if fault == Some(Fault::RemoteDown) {
            RemoteResult::Unanswered
        } else {
            let fails = fault == Some(Fault::RemoteFails);
            let result = self.external_store.execute(call, fails);
            let checked =
                self.checkers.iter_mut().try_for_each(|checker| checker.on_call(call, &result));
            self.report(checked);
            if fault == Some(Fault::RemoteAnswerLost) { RemoteResult::Unanswered } else { result }
        };
        let event =
            SimEvent::RemoteResult { node: id, start, call: call.id(), result: Box::new(result) };
        self.queue.push(self.now.plus(returns), event);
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
    fn step(&mut self, id: NodeId, inputs: Vec<Input>, sent: &[Option<u64>]) {
        if self.stopped.is_some() {
            return;
        }
        let machine = self.machines.get_mut(&id).expect("every node has a machine");
        let Some(node) = &mut machine.node else { return };
        self.counts.steps += 1;
        let announced = node.idle_ticks();
        let idle = matches!(
            inputs[..],
            [Input::Tick(ticks)] if (Ticks::new(1)..announced).contains(&ticks)
        );
        if let Some(recorder) = &mut self.recorder {
            let moment = Moment { at: self.now, step: self.counts.steps };
            recorder.begin(moment, Place::Node(id));
            recorder.inputs(&inputs, &machine.pending);
        }
        let state = self.nodes.get_mut(&id).expect("every node has a state from the start");
        for input in &inputs {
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
        // Where silent members are removed, half of the leaders also give their seats to new voters.
        if self.plan.knobs.remove_after.is_some()
            && id.get() % 2 == 1
            && let Some(status) = state.status.as_ref().filter(|it| it.role == Role::Leader)
        {
            node.set_replaceable(status.configuration.peers().map(|peer| (peer, Ticks::FOREVER)));
        }
        let copy = inputs.clone();
        let step = || {
            let mut outputs = Vec::new();
            node.step_all(inputs, &mut outputs);
            outputs
        };
        let outputs = match catch_panic(step) {
            Ok(outputs) if idle && outputs.is_empty() => return self.stop_if_too_long(),
            Ok(outputs) => outputs,
            Err(panic) => return self.report(Err(Violation::panic(id, &panic))),
        };
        let result = if idle { Err(not_idle(id, &copy[0], &outputs)) } else { Ok(()) };
        let result = result.and_then(|()| self.check_step(id, (&copy, sent), &outputs));
        self.report(result);
        self.carry_out_all(id, outputs);
        self.stop_if_too_long();
    }

    /// Updates the state of the node, and passes the step to the checkers.
    fn check_step(
        &mut self,
        id: NodeId,
        (inputs, sent): (&[Input], &[Option<u64>]),
        outputs: &[Output],
    ) -> Result<(), Violation> {
        let moment = self.moment();
        let node = self.machines[&id].node.as_ref().expect("a node that took a step is running");
        let state = self.nodes.get_mut(&id).expect("every node has a state from the start");
        let mut replaced = None;
        for output in outputs {
            if let Output::Persist(write) = output {
                if write.starts_file() && replaced.is_none() {
                    replaced = Some(state.issued.clone());
                }
                write.torn().try_for_each(|part| check_torn_write(id, &state.issued, &part))?;
                state.issued.apply(write).map_err(|error| {
                    let text = format!("write {write} does not fit the previous ones: {error}");
                    Invariant::DISK_READABLE.violated(Some(id), text)
                })?;
            }
        }
        let before = state.status.replace(node.status()).expect("a node that runs has a status");
        let cluster = Cluster { nodes: &self.nodes };
        let after = cluster.node(id).status.as_ref().expect("the status was just stored");
        self.trace.state(after);
        let life = after.identity.life;
        self.counts.add_step(&before.counters, &after.counters);
        let is_member = matches!(after.membership, Membership::Voter | Membership::Learner);
        if is_member && is_configuration_committed(after) {
            self.machines.get_mut(&id).expect("every node has a machine").rejoins = false;
        }
        self.counts.versions_raised += u64::from(self.group.update(after));
        if !self.plan.is_hostile() {
            self.group.check_removals(self.now, after)?;
        }
        if is_progress(&before, after) {
            self.exchanged = 0;
            self.machines.get_mut(&id).expect("every node has a machine").progress = moment.step;
        }
        let (before, replaced, exchanged) = (&before, replaced.as_ref(), self.exchanged);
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
        self.observer.on_step(&step);
        self.checkers.iter_mut().try_for_each(|checker| checker.on_step(&cluster, &step))
    }

    /// Carries out the outputs in order, up to a crash.
    fn carry_out_all(&mut self, id: NodeId, outputs: Vec<Output>) {
        let crash = self.crash_position(id, &outputs);
        // If the snapshot of this step survives the crash, no node may ever report its last changes. The
        // models of the workloads need them.
        let is_image = |output: &Output| matches!(output, Output::Persist(it) if it.starts_file());
        let hides_changes =
            crash.is_some_and(|(_, first_lost)| outputs[..first_lost].iter().any(is_image));
        for (position, output) in outputs.into_iter().enumerate() {
            let lost = crash.is_some_and(|(_, first_lost)| position >= first_lost);
            let encoded = match &output {
                Output::Send(envelope) => envelope.encode(),
                Output::Persist(_) | Output::Reply(_) | Output::Event(_) | Output::Remote(_) => {
                    Vec::new()
                }
            };
            self.trace.output(&output, &encoded);
            if !lost {
                if let Some(recorder) = &mut self.recorder {
                    recorder.output(&output, &self.machines[&id].pending);
                }
                self.carry_out(id, output, encoded);
            } else if hides_changes
                && let Output::Event(event) = output
                && !matches!(event, Event::Emitted(_))
            {
                self.emitted.push((id, event));
            }
        }
        if let Some((fault, _)) = crash {
            self.counts.count_fault(fault);
            self.crash(id, None);
        }
    }

    /// Draws whether the node crashes during this step. Returns the fault and the first output that
    /// is lost.
    fn crash_position(&mut self, id: NodeId, outputs: &[Output]) -> Option<(Fault, usize)> {
        let leads = outputs.iter().any(is_becoming_leader);
        let emits = |output: &Output| matches!(output, Output::Event(Event::Emitted(_)));
        let mixed = outputs.len() > 1
            && (matches!(outputs.first(), Some(Output::Persist(_))) || outputs.iter().any(emits));
        let machine = self.machine(id);
        machine.elections += u64::from(leads);
        machine.mixed_steps += u64::from(mixed);
        let (elections, mixed_steps) = (machine.elections, machine.mixed_steps);
        if leads {
            self.counts.elections += 1;
        }
        let can_crash = !self.plan.diskless || !(leads || mixed) || self.can_lose(&[id].into());
        if self.healed || !can_crash {
            return None;
        }
        let occurs = |fault: Fault, stream, count| {
            let ppm = self.plan.rate(fault);
            let position = || {
                let mut rng = self.draws.rng(stream, id.get(), count);
                usize::try_from(rng.between(0, outputs.len() as u64)).ok()
            };
            self.draws.chance(ppm, stream, id.get(), count).then(position).flatten()
        };
        let leading = || occurs(Fault::CrashLeader, Stream::CrashLeader, elections);
        let midway = || occurs(Fault::CrashMidway, Stream::CrashMidway, mixed_steps);
        (leads.then(leading).flatten().map(|position| (Fault::CrashLeader, position)))
            .or_else(|| mixed.then(midway).flatten().map(|position| (Fault::CrashMidway, position)))
    }

    /// Cuts off a leader that has just appended a configuration, or a learner in it. The messages of
    /// the same step are lost.
    fn isolate_on_change(&mut self, leader: NodeId) {
        let Some(status) = &self.nodes[&leader].status else { return };
        let (leads, index) = (status.role == Role::Leader, status.configuration_index.get());
        let departs = !status.configuration.is_voter(status.identity.peer);
        let rate = if departs && self.isolates_departing_leader {
            1_000_000
        } else {
            self.plan.rate(Fault::IsolateOnChange)
        };
        if self.healed
            || !leads
            || !self.draws.chance(rate, Stream::IsolateOnChange, leader.get(), index)
        {
            return;
        }
        let mut rng = self.draws.rng(Stream::IsolateOnChange, leader.get(), index);
        let ends = self.now.plus(rng.magnitude(20_000, self.plan.longest_fault));
        let learners: Vec<NodeId> = status.configuration.learners().map(|peer| peer.id).collect();
        // The latest learner may not know yet that it was added.
        let cuts_learner = !departs && !learners.is_empty() && rng.chance(500_000);
        let links = self.links_of(if cuts_learner { *rng.pick(&learners) } else { leader });
        let (fault, effect) = (Some(Fault::IsolateOnChange), FaultEffect::Cut(links));
        let cut = ScheduledFault { begins: self.now, ends, fault, effect };
        self.queue.push(self.now, SimEvent::FaultBegins(Box::new(cut)));
    }

    fn carry_out(&mut self, id: NodeId, output: Output, encoded: Vec<u8>) {
        match output {
            Output::Persist(write) => self.write(id, write),
            Output::Send(envelope) => self.send(id, &envelope, encoded),
            Output::Reply(reply) => {
                let requester = self.machine(id).pending.remove(&reply.id());
                match requester {
                    Some(Requester::Client { client, token }) => {
                        self.reply(id, client, token, reply)
                    }
                    Some(Requester::LocalClient { client, token }) => {
                        let reply = Box::new(reply);
                        self.queue.push(self.now, SimEvent::Reply { client, token, reply });
                    }
                    Some(Requester::WriteProbe) if is_done(&reply) => {
                        self.served.write.get_or_insert(self.now);
                    }
                    Some(Requester::ReadProbe) if is_done(&reply) => {
                        self.served.read.get_or_insert(self.now);
                    }
                    Some(Requester::Admin) if is_done(&reply) => {
                        self.group.on_completed(self.now, id, reply.id());
                    }
                    Some(Requester::WriteProbe | Requester::ReadProbe | Requester::Admin) => {}
                    Some(Requester::SteadyLoad { number }) => {
                        let next = self.steady_load.on_reply(self.now, id, number, &reply);
                        if let Some((at, write)) = next {
                            self.queue.push(at, write);
                        }
                    }
                    Some(Requester::AdminJoin) => self.on_join_reply(id, &reply),
                    // A checker reports replies without a request.
                    None => {}
                }
            }
            Output::Event(event) => {
                self.counts.applied += u64::from(matches!(event, Event::Applied { .. }));
                self.counts.removals += u64::from(matches!(event, Event::Removed { .. }));
                if matches!(event, Event::RoleChanged { role: Role::Leader, .. }) {
                    self.replay_to_leader(id);
                }
                if matches!(event, Event::MembersChanged { .. }) {
                    self.isolate_on_change(id);
                }
                self.emitted.push((id, event));
            }
            Output::Remote(call) => {
                let delivery = self.external_store.deliver(&self.plan, &self.draws, self.healed);
                let (start, at) = (self.machine(id).starts, self.now.plus(delivery.arrives));
                self.counts.remote_calls += 1;
                let call = Box::new(call);
                self.queue.push(at, SimEvent::RemoteCall { node: id, start, call, delivery });
            }
        }
    }

    /// Sends a reply to a client over the network.
    fn reply(&mut self, node: NodeId, client: u64, token: u64, reply: Reply) {
        let link = Link::new(Endpoint::node(node), Endpoint::client(client));
        let delivery = self.network.send(&self.plan, &self.draws, self.now, link);
        if let Some(recorder) = &mut self.recorder {
            recorder.send_reply(node, (client, token), &reply, delivery.arrives);
        }
        if let Some(at) = delivery.arrives {
            let reply = Box::new(reply);
            self.queue.push(at, SimEvent::Reply { client, token, reply });
        }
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

/// Returns whether a step brought the node forward: it stored, committed or delivered something
/// new.
fn is_progress(before: &Status, after: &Status) -> bool {
    let state = |status: &Status| {
        let Status { group, term, membership, last, durable, committed, applied, .. } = *status;
        let (received, delivered) =
            (status.load.incoming_snapshot_bytes, status.counters.events_delivered);
        (group, term, membership, last, durable, committed, applied, received, delivered)
    };
    state(before) != state(after)
}

fn is_done(reply: &Reply) -> bool {
    matches!(reply.outcome(), Outcome::Done { .. })
}

fn is_becoming_leader(output: &Output) -> bool {
    matches!(output, Output::Event(Event::RoleChanged { role: Role::Leader, .. }))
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
