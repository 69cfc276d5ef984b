//! The transitions between the states of a group.

use hamok::operating::Status;
use hamok::{Config, NodeId, Ticks};

use super::bounds::Bounds;
use super::memories::Memories;
use super::nodes::{Cause, Nodes, Reached, StepId, ViewId};
use super::state::{Action, Event, InTransit, Link, State, id_of};
use crate::checkers::Fork;
use crate::observation::{Invariant, Violation};

pub(super) struct Model {
    pub(super) nodes: Nodes,
    memories: Memories,
    bounds: Bounds,
    /// The steps of nodes in the last transition.
    pub(super) last_steps: Vec<StepId>,
}

/// The node that an event concerns, or the violation that it causes.
type Concerned = Result<u8, Violation>;

impl Model {
    /// Returns a model, and the state from which everything else can happen: the first node leads,
    /// all nodes have a session and the latest format version, and no packet is in transit.
    pub(super) fn new(
        bounds: Bounds,
        checkers: Vec<Box<dyn Fork>>,
        nodes: Nodes,
    ) -> Result<(Self, State), Violation> {
        let (memories, memory) = Memories::new(checkers);
        let mut model = Self { nodes, memories, bounds, last_steps: Vec::new() };
        let nodes = (0..bounds.nodes).map(|node| model.nodes.start(id_of(node), bounds.nodes));
        let nodes = nodes.collect();
        let (network, copies) = (Vec::new(), Vec::new());
        let mut state = State { nodes, network, copies, memory, left: bounds };
        let is_ready = |status: &Status| status.ready && status.version == Config::LATEST_VERSION;
        for _ in 0..MOST_TICKS {
            if state.nodes.iter().all(|&node| is_ready(&model.nodes.states[node].status)) {
                for node in 0..bounds.nodes {
                    model.feed(&mut state, node, Cause::Request(node), false)?;
                    model.deliver_all(&mut state)?;
                }
                return Ok((model, state));
            }
            for node in 0..bounds.nodes {
                model.feed(&mut state, node, Cause::Tick(Ticks::new(1)), false)?;
            }
            model.deliver_all(&mut state)?;
        }
        Err(FOUNDED
            .violated(None, format!("no group of the latest version after {MOST_TICKS} ticks")))
    }

    fn deliver_all(&mut self, state: &mut State) -> Result<(), Violation> {
        while !state.network.is_empty() {
            let packet = state.network.remove(0);
            self.receive(state, packet, false)?;
        }
        Ok(())
    }

    /// Returns everything that can happen next.
    pub(super) fn actions(&self, state: &State) -> Vec<Action> {
        let left = state.left;
        let may = |count: u8| count > 0 && left.faults > 0;
        let mut actions = Vec::new();
        let mut add = |node: u8, event| {
            actions.push(Action { event, slows_disk: false });
            if may(left.slow_disks) && self.reached(state, node).unconfirmed.is_empty() {
                actions.push(Action { event, slows_disk: true });
            }
        };
        for at in state.first_packets() {
            add(state.network[at].link.to, Event::Deliver { position: position(at) });
        }
        for (at, copy) in state.copies.iter().enumerate() {
            add(copy.link.to, Event::DeliverCopy { position: position(at) });
        }
        for node in 0..self.bounds.nodes {
            if left.operations > 0 && self.reached(state, node).leads() {
                add(node, Event::Request { node });
            }
            if left.timeouts > 0 {
                add(node, Event::TimeOut { node });
            }
        }
        let mut add = |event| actions.push(Action { event, slows_disk: false });
        for position in state.first_packets().map(position) {
            if may(left.lost) {
                add(Event::Lose { position });
            }
            if may(left.repeated) {
                add(Event::Repeat { position });
            }
        }
        for node in 0..self.bounds.nodes {
            let unconfirmed = position(self.reached(state, node).unconfirmed.len());
            if unconfirmed > 0 {
                add(Event::Persist { node });
            }
            if may(left.crashes) {
                (0..=unconfirmed).for_each(|kept| add(Event::Crash { node, kept }));
            }
        }
        actions
    }

    /// Returns the state after an action. `None` if the same action with a fast disk leads there,
    /// too.
    pub(super) fn after(
        &mut self,
        state: &State,
        Action { event, slows_disk }: Action,
    ) -> Result<Option<State>, Violation> {
        self.last_steps.clear();
        let mut next = state.clone();
        let node = self.apply(&mut next, event, slows_disk)?;
        if slows_disk {
            next.left.slow_disks -= 1;
            next.left.faults -= 1;
        }
        let is_same = slows_disk && self.reached(&next, node).unconfirmed.is_empty();
        Ok((!is_same).then_some(next))
    }

    /// Lets an event happen.
    fn apply(&mut self, state: &mut State, event: Event, is_slow: bool) -> Concerned {
        match event {
            Event::Request { node } => {
                let number = self.bounds.nodes + self.bounds.operations - state.left.operations;
                state.left.operations -= 1;
                self.feed(state, node, Cause::Request(number), is_slow)
            }
            Event::Deliver { position } => {
                let packet = state.network.remove(position.into());
                self.receive(state, packet, is_slow)
            }
            Event::Repeat { position } => {
                state.left.repeated -= 1;
                state.left.faults -= 1;
                let packet = state.network.remove(position.into());
                state.copies.push(packet);
                state.copies.sort_unstable();
                self.receive(state, packet, is_slow)
            }
            Event::DeliverCopy { position } => {
                let packet = state.copies.remove(position.into());
                self.receive(state, packet, is_slow)
            }
            Event::Lose { position } => {
                state.left.lost -= 1;
                state.left.faults -= 1;
                Ok(state.network.remove(position.into()).link.to)
            }
            Event::TimeOut { node } => {
                state.left.timeouts -= 1;
                self.feed(state, node, Cause::TimeOut, is_slow)
            }
            Event::Persist { node } => self.feed(state, node, Cause::Persisted, false),
            Event::Crash { node, kept } => self.crash(state, node, kept),
        }
    }

    fn receive(&mut self, state: &mut State, packet: InTransit, is_slow: bool) -> Concerned {
        self.feed(state, packet.link.to, Cause::Receive(packet.packet), is_slow)
    }

    /// Crashes and restarts a node. The packets to it are lost with its connections.
    fn crash(&mut self, state: &mut State, node: u8, kept: u8) -> Concerned {
        state.left.crashes -= 1;
        state.left.faults -= 1;
        state.network.retain(|packet| packet.link.to != node);
        let crashed = &mut state.nodes[usize::from(node)];
        *crashed = self.nodes.restart(*crashed, kept)?;
        let views = self.views(state);
        state.memory = self.memories.on_start(state.memory, &self.nodes, &views, id_of(node))?;
        self.feed(state, node, Cause::Tick(Ticks::ZERO), false)
    }

    /// Passes an input to a node. Unless its disk is slow, its writes become durable.
    fn feed(&mut self, state: &mut State, node: u8, cause: Cause, is_slow: bool) -> Concerned {
        let had_writes = !self.reached(state, node).unconfirmed.is_empty();
        let is_slow = is_slow || (had_writes && cause != Cause::Persisted);
        self.take_step(state, node, cause)?;
        for _ in 0..MOST_STEPS {
            let reached = self.reached(state, node);
            if !reached.unconfirmed.is_empty() && !is_slow {
                self.take_step(state, node, Cause::Persisted)?;
            } else if reached.status.idle_ticks == Ticks::ZERO {
                self.take_step(state, node, Cause::Tick(Ticks::ZERO))?;
            } else {
                return Ok(node);
            }
        }
        let text = format!("it still has work after {MOST_STEPS} steps");
        Err(WORK_ENDS.violated(Some(id_of(node)), text))
    }

    fn take_step(&mut self, state: &mut State, node: u8, cause: Cause) -> Result<(), Violation> {
        let step = self.nodes.step(state.nodes[usize::from(node)], cause)?;
        self.last_steps.push(step);
        let taken = &self.nodes.steps[step];
        state.nodes[usize::from(node)] = taken.to;
        for &packet in &taken.sent {
            let to = position_of(self.nodes.packets[packet][0].to());
            state.send(InTransit { link: Link { from: node, to }, packet });
        }
        let views = self.views(state);
        state.memory = self.memories.on_step(state.memory, &self.nodes, &views, step)?;
        Ok(())
    }

    fn reached(&self, state: &State, node: u8) -> &Reached {
        &self.nodes.states[state.nodes[usize::from(node)]]
    }

    pub(super) fn views(&self, state: &State) -> Vec<ViewId> {
        state.nodes.iter().map(|&node| self.nodes.states[node].view).collect()
    }
}

fn position(at: usize) -> u8 {
    u8::try_from(at).expect("there are few packets and writes")
}

fn position_of(id: NodeId) -> u8 {
    u8::try_from(id.get() - 1).expect("ids are small")
}

/// The most ticks until new nodes have founded a group.
const MOST_TICKS: u64 = 100;
/// The most steps of a node after one event.
const MOST_STEPS: u32 = 1_000;
const WORK_ENDS: Invariant = Invariant::new("TX", "a node completes its work");
const FOUNDED: Invariant = Invariant::new("LV", "new nodes found a group");
