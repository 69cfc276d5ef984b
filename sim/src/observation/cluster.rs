//! The state of all nodes, and single steps.

use std::collections::BTreeMap;

use hamok::embedding::{Envelope, Input, Life, Output, Stored};
use hamok::operating::Status;
use hamok::{Config, NodeId};

use crate::setup::Moment;

/// One call of [`Node::step`](hamok::Node::step).
///
/// `outputs` contains all outputs, even if the node crashes before the simulator has carried out
/// all of them.
#[derive(Clone, Copy, Debug)]
pub struct Step<'a> {
    /// The simulated time and the number of the step.
    pub moment: Moment,
    /// The node.
    pub node: NodeId,
    /// The process run of the node.
    pub life: Life,
    /// The inputs, in order. Most steps have one.
    pub inputs: &'a [Input],
    /// The outputs, in order.
    pub outputs: &'a [Output],
    /// The status before the step.
    pub before: &'a Status,
    /// The status after the step.
    pub after: &'a Status,
    /// The content of the previous file, if the step started a new file. The new file may start
    /// with a snapshot of entries that only the previous one contains.
    pub replaced: Option<&'a Stored>,
    /// How many messages, each caused by the one before it, led to this step. It starts again at 0
    /// with a tick, a request, its round of heartbeats, its reply, and when a node has made progress.
    pub exchanged: u64,
    /// For each input that is a message: the number of the step that sent it. `None` for other
    /// inputs, and if the message was held back or is an old one that a fault delivered again.
    pub sent: &'a [Option<u64>],
}

impl<'a> Step<'a> {
    /// Returns the messages among the inputs.
    pub fn received(&self) -> impl Iterator<Item = &'a Envelope> + use<'a> {
        self.received_with_origin().map(|(envelope, _)| envelope)
    }

    /// Returns the messages among the inputs, with the number of the step that sent each, if it is
    /// known.
    pub fn received_with_origin(
        &self,
    ) -> impl Iterator<Item = (&'a Envelope, Option<u64>)> + use<'a> {
        self.inputs.iter().zip(self.sent).filter_map(|(input, sent)| match input {
            Input::Receive(envelope) => Some((envelope, *sent)),
            Input::Tick(_)
            | Input::Resumed
            | Input::PeerEnded(_)
            | Input::Persisted(_)
            | Input::PersistFailed(_)
            | Input::Request(..)
            | Input::Remote(..)
            | _ => None,
        })
    }
}

/// The state of one node, as far as an application could know it.
#[derive(Clone, Debug)]
pub struct NodeState {
    /// The node.
    pub id: NodeId,
    /// Its configuration.
    pub config: Config,
    /// Whether it is running. A suspended node is running.
    pub up: bool,
    /// The ticks that have passed on its clock since its start.
    pub ticks: u64,
    /// Its latest status, also after a crash. `None` before its first start.
    pub status: Option<Status>,
    /// The content of its disk once all writes are durable, including those of the current step.
    pub issued: Stored,
    /// The content of its disk without the unconfirmed writes. It survives a crash. While the node
    /// is down, this is what the crash left.
    pub confirmed: Stored,
}

/// The state of all nodes.
#[derive(Clone, Copy, Debug)]
pub struct Cluster<'a> {
    /// The nodes by id, including those that are down.
    pub nodes: &'a BTreeMap<NodeId, NodeState>,
}

impl Cluster<'_> {
    /// Returns the state of a node.
    ///
    /// # Panics
    /// If there is no such node.
    #[must_use]
    pub fn node(&self, id: NodeId) -> &NodeState {
        self.nodes.get(&id).expect("the id belongs to a node of this run")
    }
}
