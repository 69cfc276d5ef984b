//! Nodes whose every step is checked, with the checkers of the simulator.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hamok::embedding::{
    Incarnation, Input, Output, Request, RequestId, RestoreError, Stored, Write, WriteId,
};
use hamok::operating::Status;
use hamok::{Config, Node, NodeId, Ticks};
use hamok_sim::workloads::{Checker, Cluster, Moment, NodeState, Step};
use hamok_sim::{SimTime, checkers};

/// Each node must stay within its limits and reply once to each request, whatever it receives. If all inputs are
/// genuine, the nodes must also keep the rules of [`FOR_GENUINE_INPUTS`].
pub struct CheckedNodes {
    running: BTreeMap<NodeId, Running>,
    /// The form that checkers expect. It only has the contents of the disks if all inputs are genuine.
    states: BTreeMap<NodeId, NodeState>,
    checkers: Vec<Box<dyn Checker>>,
    is_genuine: bool,
    steps: u64,
    requests: u64,
}

struct Running {
    node: Node,
    unconfirmed: VecDeque<Write>,
    unanswered: BTreeSet<RequestId>,
    /// The tick in which it has started its last transfer of leadership.
    transfer_start: u64,
}

/// The codes of the simulator's checkers that need neither its phases nor its clients.
const FOR_GENUINE_INPUTS: [&str; 23] = [
    "AD", "AK", "AN", "BM", "CF", "CI", "CQ", "CT", "CU", "EC", "EO", "ES", "FO", "GT", "LA", "LC",
    "LM", "MO", "SE", "SM", "TM", "VD", "VU",
];

impl CheckedNodes {
    pub fn new(is_genuine: bool) -> Self {
        let checkers = if is_genuine {
            let mut all = checkers::all();
            all.retain(|checker| FOR_GENUINE_INPUTS.contains(&checker.invariant().code));
            all
        } else {
            checkers::for_hostile_runs()
        };
        let (running, states) = Default::default();
        Self { running, states, checkers, is_genuine, steps: 0, requests: 0 }
    }

    /// Starts a node. If all inputs are genuine, it must be verbose, since the checkers need those events.
    ///
    /// # Errors
    /// If it cannot start from this disk.
    pub fn start(&mut self, config: Config, stored: Stored) -> Result<(), RestoreError> {
        assert!(config.verbose || !self.is_genuine);
        let id = config.id;
        let confirmed = if self.is_genuine { stored.clone() } else { Stored::new() };
        let node = match stored.peer() {
            Some(_) => Node::restore(config.clone(), stored)?,
            None => Node::new(config.clone()).expect("the configuration is valid"),
        };

        let status = Some(node.status());
        let issued = confirmed.clone();
        let state = NodeState { id, config, up: true, ticks: 0, status, issued, confirmed };
        self.states.insert(id, state);
        let (unconfirmed, unanswered) = Default::default();
        self.running.insert(id, Running { node, unconfirmed, unanswered, transfer_start: 0 });

        for checker in &mut self.checkers {
            if let Err(violation) = checker.on_start(&Cluster { nodes: &self.states }, id) {
                panic!("{violation}");
            }
        }
        Ok(())
    }

    /// Crashes a node, and starts it with its confirmed writes.
    pub fn restart(&mut self, id: NodeId) {
        assert!(self.is_genuine, "otherwise the disks are not known");
        for checker in &mut self.checkers {
            checker.on_crash(&Cluster { nodes: &self.states }, id);
        }

        let NodeState { mut config, confirmed, .. } = self.states[&id].clone();
        config.incarnation = Incarnation::new(config.incarnation.get() + 10);
        self.start(config, confirmed).expect("a node starts from its confirmed writes");
    }

    /// Returns a node, to read its collections.
    pub fn node(&self, id: NodeId) -> &Node {
        &self.running[&id].node
    }

    /// Returns the status after the last step.
    pub fn status(&self, id: NodeId) -> &Status {
        self.states[&id].status.as_ref().expect("it has started")
    }

    /// Passes an input to a node.
    ///
    /// # Panics
    /// If the node violates a rule.
    pub fn step(&mut self, id: NodeId, input: Input) -> Vec<Output> {
        let running = self.running.get_mut(&id).expect("it has started");
        let state = self.states.get_mut(&id).expect("it has started");
        if let Input::Tick(ticks) = input {
            state.ticks += ticks.get();
        } else if let Input::Persisted(write) = input {
            running.confirm(write, &mut state.confirmed);
        }

        let outputs = running.node.step(input.clone());
        let mut replaced = None;
        for output in &outputs {
            if let Output::Reply(reply) = output {
                assert!(running.unanswered.remove(&reply.id()), "a second reply: {reply}");
            } else if let Output::Persist(write) = output
                && self.is_genuine
            {
                if write.starts_file() {
                    replaced.get_or_insert_with(|| state.issued.clone());
                }
                state.issued.apply(write).expect("a write fits the previous ones");
                running.unconfirmed.push_back(write.clone());
            }
        }

        let before = state.status.replace(running.node.status()).expect("it has started");
        running.check_transfer(&before, state);
        let after = self.states[&id].status.as_ref().expect("it was just set");
        check_positions(&before, after);

        self.steps += 1;
        let step = Step {
            moment: Moment { at: SimTime::ZERO, step: self.steps },
            node: id,
            life: after.identity.life,
            inputs: core::slice::from_ref(&input),
            outputs: &outputs,
            before: &before,
            after,
            replaced: replaced.as_ref(),
            exchanged: 0,
            sent: &[None],
        };
        for checker in &mut self.checkers {
            if let Err(violation) = checker.on_step(&Cluster { nodes: &self.states }, &step) {
                panic!("{violation}\ninput: {input:?}\noutputs: {outputs:?}");
            }
        }
        outputs
    }

    /// Makes a request, whose result is ignored.
    pub fn request(&mut self, id: NodeId, request: Request) -> Vec<Output> {
        self.requests += 1;
        let number = RequestId::new(self.requests);
        self.running.get_mut(&id).expect("it has started").unanswered.insert(number);
        self.step(id, Input::Request(number, request))
    }

    /// Lets time pass until all requests of a node must have been answered.
    ///
    /// # Panics
    /// If a reply is missing.
    pub fn finish(&mut self, id: NodeId) {
        let timeout = self.states[&id].config.request_timeout;
        self.step(id, Input::Tick(Ticks::new(timeout.get() + 1)));
        while self.status(id).idle_ticks == Ticks::ZERO && !self.running[&id].unanswered.is_empty()
        {
            self.step(id, Input::Tick(Ticks::ZERO));
        }

        let unanswered = &self.running[&id].unanswered;
        assert!(unanswered.is_empty(), "no reply to {unanswered:?}");
        assert_eq!(self.status(id).load.pending_requests, 0);
    }
}

impl Running {
    /// Adds a write and all before it to the disk, unless it is there.
    fn confirm(&mut self, id: WriteId, disk: &mut Stored) {
        let Some(last) = self.unconfirmed.iter().position(|write| write.id() == id) else { return };
        for write in self.unconfirmed.drain(..=last) {
            disk.apply(&write).expect("a write fits the previous ones");
        }
    }

    /// Checks that a transfer ends within an election timeout. Until then the leader refuses commands.
    fn check_transfer(&mut self, before: &Status, state: &NodeState) {
        let after = state.status.as_ref().expect("it has made a step");
        if after.counters.transfers_started > before.counters.transfers_started {
            self.transfer_start = state.ticks;
        }

        let is_overdue = state.ticks - self.transfer_start > state.config.election_timeout.get();
        assert!(
            after.transferring_to.is_none() || !is_overdue,
            "a transfer does not end: {after:#?}"
        );
    }
}

/// Checks that the positions in the log are ordered, and that none moves back.
fn check_positions(before: &Status, after: &Status) {
    let Status { compacted, snapshot, applied, committed, last, .. } = after;
    let positions = [compacted.index, snapshot.index, *committed, last.index];
    assert!(positions.is_sorted() && applied <= committed, "{after:#?}");
    assert!(before.committed <= *committed && before.applied <= *applied, "{before:#?} {after:#?}");
    assert!(before.term <= after.term, "{before:#?} {after:#?}");
}
