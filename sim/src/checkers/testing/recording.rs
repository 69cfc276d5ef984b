//! Everything that checkers see of a group, as data.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use hamok::NodeId;
use hamok::embedding::{Envelope, Input, Output, Stored};
use hamok::operating::{Configuration, Role, Status};

use crate::checkers::steps;
use crate::history::History;
use crate::observation::{Checker, Cluster, EndOfRun, NodeState, Step, Violation};
use crate::setup::Moment;

/// Everything that checkers see of a group.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recording {
    pub(crate) events: Vec<RecordedEvent>,
    pub(crate) history: History,
}

#[derive(Clone, Debug)]
pub(crate) enum RecordedEvent {
    Start(NodeId, Nodes),
    Crash(NodeId, Nodes),
    Step(Box<RecordedStep>),
}

/// A step, with the state of all nodes after it.
#[derive(Clone, Debug)]
pub(crate) struct RecordedStep {
    pub(crate) moment: Moment,
    pub(crate) node: NodeId,
    pub(crate) inputs: Vec<Input>,
    pub(crate) outputs: Vec<Output>,
    pub(crate) before: Status,
    pub(crate) after: Status,
    /// The previous file, if the step started a new one.
    pub(crate) replaced: Option<Stored>,
    pub(crate) nodes: Nodes,
    pub(crate) exchanged: u64,
    pub(crate) sent: Vec<Option<u64>>,
}

pub(crate) type Nodes = BTreeMap<NodeId, NodeState>;

impl Recording {
    /// Returns the state of all nodes at the end.
    pub(crate) fn nodes(&self) -> &Nodes {
        &self.steps().last().expect("the recording has steps").nodes
    }

    /// Returns the state of all nodes when one of them first had such a configuration.
    pub(crate) fn nodes_when(&self, matches: impl Fn(&Configuration) -> bool) -> &Nodes {
        let found = self.steps().find(|step| matches(&step.after.configuration));
        &found.expect("there is such a configuration").nodes
    }

    /// Returns the first envelope of this kind.
    pub(crate) fn envelope(&self, kind: &str) -> &Envelope {
        let mut sent = self.steps().flat_map(RecordedStep::envelopes);
        sent.find(|envelope| envelope.kind() == kind).expect("one of that kind is sent")
    }

    pub(crate) fn steps(&self) -> impl Iterator<Item = &RecordedStep> {
        self.events.iter().filter_map(|event| match event {
            RecordedEvent::Step(step) => Some(&**step),
            RecordedEvent::Start(..) | RecordedEvent::Crash(..) => None,
        })
    }

    pub(crate) fn remote_calls(&self) -> impl Iterator<Item = &hamok::stores::RemoteCall> {
        let outputs = self.steps().flat_map(|step| &step.outputs);
        outputs
            .filter_map(|output| if let Output::Remote(call) = output { Some(call) } else { None })
    }

    /// Returns the first step that matches, to change it.
    #[track_caller]
    pub(crate) fn find_step(
        &mut self,
        matches: impl Fn(&RecordedStep) -> bool,
    ) -> &mut RecordedStep {
        self.steps_mut().find(|step| matches(step)).expect("there is such a step")
    }

    /// Changes the first step for which `change` returns true.
    #[track_caller]
    pub(crate) fn with_change(mut self, change: impl FnMut(&mut RecordedStep) -> bool) -> Self {
        assert!(self.steps_mut().any(change), "there is no such step");
        self
    }

    fn steps_mut(&mut self) -> impl Iterator<Item = &mut RecordedStep> {
        self.events.iter_mut().filter_map(|event| match event {
            RecordedEvent::Step(step) => Some(&mut **step),
            RecordedEvent::Start(..) | RecordedEvent::Crash(..) => None,
        })
    }

    /// Returns the disk of a node at the end.
    pub(crate) fn last_image(&self, node: NodeId) -> Stored {
        self.nodes()[&node].issued.clone()
    }

    /// Passes the recording to a checker.
    pub(crate) fn replay(&self, checker: &mut dyn Checker) -> Result<(), Violation> {
        for event in &self.events {
            match event {
                RecordedEvent::Start(node, nodes) => checker.on_start(&Cluster { nodes }, *node)?,
                RecordedEvent::Crash(node, nodes) => checker.on_crash(&Cluster { nodes }, *node),
                RecordedEvent::Step(step) => {
                    checker.on_step(&Cluster { nodes: &step.nodes }, &step.as_step())?;
                }
            }
        }
        let last = self.steps().last().expect("the recording has steps");
        let end = EndOfRun { moment: last.moment, history: &self.history, ..empty_end() };
        checker.on_end(&Cluster { nodes: &last.nodes }, &end)
    }
}

/// Returns the end of a run without calls and without later phases.
pub(crate) fn empty_end() -> EndOfRun<'static> {
    static EMPTY: LazyLock<History> = LazyLock::new(History::new);
    let (moment, history) = (Moment::default(), &*EMPTY);
    EndOfRun { moment, history, liveness: None, rejoin: None, transfer: None, catch_up: None }
}

impl RecordedStep {
    /// Returns the step as checkers see it.
    pub(crate) fn as_step(&self) -> Step<'_> {
        let Self { moment, node, inputs, outputs, before, after, replaced, .. } = self;
        let (life, replaced) = (after.identity.life, replaced.as_ref());
        Step {
            moment: *moment,
            node: *node,
            life,
            inputs,
            outputs,
            before,
            after,
            replaced,
            exchanged: self.exchanged,
            sent: &self.sent,
        }
    }

    /// Returns the state of the node that took the step.
    pub(crate) fn node_state(&mut self) -> &mut NodeState {
        self.nodes.get_mut(&self.node).expect("every node has a state")
    }

    pub(crate) fn writes(&self) -> bool {
        steps::writes(&self.as_step())
    }

    pub(crate) fn commits_as_leader(&self) -> bool {
        self.after.role == Role::Leader
            && self.before.role == Role::Leader
            && self.after.committed > self.before.committed
    }

    pub(crate) fn envelopes(&self) -> impl Iterator<Item = &Envelope> {
        steps::envelopes(&self.as_step())
    }

    pub(crate) fn sends(&self, kind: &str) -> bool {
        self.envelopes().any(|envelope| envelope.kind() == kind)
    }
}
