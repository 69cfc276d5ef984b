//! The main loop of a run.

use hamok::embedding::Input;

use super::progress::Phases;
use crate::faults::{self, WINDOW, faults_in};
use crate::history::History;
use crate::observation::{Cluster, EndOfRun, Invariant, Phase, Violation};
use crate::setup::{SimTime, Stream};
use crate::workload::{Context, Workload};
use crate::world::{Code, SimEvent, StopReason, World, catch_panic, watched};

/// A run: the world and the workload that uses it.
pub(super) struct Run<'a> {
    pub(super) world: World,
    pub(super) workload: &'a mut dyn Workload,
    pub(super) phases: Phases,
}

impl<'a> Run<'a> {
    pub(super) fn new(world: World, workload: &'a mut dyn Workload) -> Self {
        Self { phases: Phases::new(&world.draws), world, workload }
    }

    /// Handles one event after the other until the run stops.
    pub(super) fn run(&mut self) -> StopReason {
        let world = &mut self.world;
        for id in world.plan.node_ids() {
            let latest = if world.plan.lockstep { 0 } else { LATEST_START };
            let at = world.draws.between(0, latest, Stream::FirstStart, id.get(), 0);
            world.queue.push(SimTime::from_micros(at), SimEvent::Start { node: id, start: 0 });
        }
        world.queue.push(SimTime::ZERO, SimEvent::DrawFaults(0));
        world.queue.push(SimTime::ZERO, SimEvent::CheckPhase);
        if !self.workload.expects_full_state() {
            self.world.options.state_limit = None;
        }
        self.call(|workload, context| workload.on_start(context));
        let mut emitted = Vec::new();
        loop {
            if let Some(reason) = self.world.stopped.take() {
                return self.finish(reason);
            }
            let next = self.world.queue.pop();
            let (at, event) = next.expect("the phase is checked until the run stops");
            let now = self.world.now;
            assert!(at >= now, "an event at {at} is handled after {now}");
            self.world.now = at;
            self.handle(event);
            if self.world.recorder.is_some() {
                self.world.record_calls(self.workload.history());
            }
            std::mem::swap(&mut emitted, &mut self.world.emitted);
            for (node, event) in &emitted {
                self.call(|workload, context| workload.on_event(context, *node, event));
            }
            emitted.clear();
        }
    }

    fn handle(&mut self, event: SimEvent) {
        let world = &mut self.world;
        match event {
            SimEvent::Deliver(message) => world.deliver(&message),
            SimEvent::Wake(node) => world.wake(node),
            SimEvent::StepAll(node) => world.step_collected(node),
            SimEvent::PeerEnded { node, ended } => world.feed(node, Input::PeerEnded(ended)),
            SimEvent::WriteDurable { node, write, exchanged } => {
                world.respond(exchanged, |world| world.durable(node, write));
            }
            SimEvent::WriteFailed { node, start, write } => world.write_failed(node, start, write),
            SimEvent::RemoteCall { node, start, call, delivery } => {
                world.remote_call(node, start, &call, delivery);
            }
            SimEvent::LateWrite { node, call } => world.late_write(node, &call),
            SimEvent::RemoteResult { node, start, call, result } => {
                world.remote_result(node, start, call, *result);
            }
            SimEvent::Request { node, requester, request } => {
                world.request(node, requester, *request);
            }
            SimEvent::Reply { client, token, reply } => {
                world.record_reply(client, token);
                self.call(|workload, context| workload.on_reply(context, client, token, *reply));
            }
            SimEvent::Timer { client, token } => {
                self.call(|workload, context| workload.on_timer(context, client, token));
            }
            SimEvent::DrawFaults(window) => draw_faults(world, window),
            SimEvent::FaultBegins(fault) => faults::begin(world, *fault),
            SimEvent::FaultEnds(fault) => faults::end(world, &fault),
            SimEvent::Start { node, start } => world.start(node, start),
            SimEvent::CheckPhase => self.check_phase(),
        }
    }

    /// Tells checkers and workload that a phase begins.
    pub(super) fn announce(&mut self, phase: Phase) {
        let world = &mut self.world;
        let moment = world.moment();
        world.record_phase(phase);
        let cluster = Cluster { nodes: &world.nodes };
        for checker in &mut world.checkers {
            checker.on_phase(&cluster, phase, moment);
        }
        self.call(|workload, context| workload.on_phase(context, phase));
    }

    /// Calls the workload. If it panics, returns `None` and stops the run.
    fn call<T>(
        &mut self,
        action: impl FnOnce(&mut dyn Workload, &mut Context<'_>) -> T,
    ) -> Option<T> {
        let Self { world, workload, .. } = self;
        let result = watched(Code::Workload, world.now, || {
            catch_panic(|| action(&mut **workload, &mut Context::new(world)))
        });
        let result = result.map_err(|panic| Invariant::APPLICATION.violated(None, panic));
        result.map_err(|violation| self.world.report(Err(violation))).ok()
    }

    fn finish(&mut self, reason: StopReason) -> StopReason {
        let is_complete = matches!(reason, StopReason::Completed | StopReason::StepLimit);
        if is_complete && self.world.plan.is_hostile() {
            return reason;
        }
        // The workload completes its history even if the run has failed already.
        let result = self.call(|workload, context| workload.on_end(context));
        if !is_complete {
            return reason;
        }
        if let Some(failure) = self.world.stopped.take() {
            return failure;
        }
        match result.unwrap_or(Ok(())).and_then(|()| self.check_end(&reason)) {
            Ok(()) => reason,
            Err(violation) => StopReason::Violated(violation, self.world.moment()),
        }
    }

    /// Lets the checkers check the whole run.
    fn check_end(&mut self, reason: &StopReason) -> Result<(), Violation> {
        let empty = History::new();
        let history = self.workload.history().unwrap_or(&empty);
        let mut end = self.phases.end_of_run(&self.world, history);
        if *reason == StopReason::StepLimit {
            // The deadline of the last phase may not have passed.
            end = EndOfRun { liveness: None, rejoin: None, transfer: None, catch_up: None, ..end };
        }
        let cluster = Cluster { nodes: &self.world.nodes };
        self.world.checkers.iter_mut().try_for_each(|checker| checker.on_end(&cluster, &end))
    }
}

/// Schedules the faults that begin in one second, and the next draw.
fn draw_faults(world: &mut World, window: u64) {
    if world.healed {
        return;
    }
    for fault in faults_in(&world.plan, &world.draws, window) {
        world.queue.push(fault.begins, SimEvent::FaultBegins(Box::new(fault)));
    }
    let next = SimTime::from_micros((window + 1) * WINDOW);
    world.queue.push(next, SimEvent::DrawFaults(window + 1));
}

/// All nodes start within this time.
const LATEST_START: u64 = 2_000_000;
