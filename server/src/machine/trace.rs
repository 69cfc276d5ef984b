//! What a machine reports to the checkers of the simulator. Any version may change it.

use hamok::embedding::{Envelope, Input, Output, Peer, Stored};
use hamok::operating::Status;
use hamok::{Config, Ticks};

/// Something that has happened inside a machine.
#[derive(Clone, Debug)]
pub enum Trace {
    /// The node has passed an envelope to its connections.
    Sent(Envelope),
    /// A connection has delivered an envelope.
    Received(Envelope),
    /// A node is about to make its first step.
    Started(Box<NodeStart>),
    /// The argument of [`Node::set_replaceable`](hamok::Node::set_replaceable), for the next steps.
    Replaceable(Vec<(Peer, Ticks)>),
    /// The node has made a step.
    Stepped(Box<NodeStep>),
}

/// A node before its first step.
#[derive(Clone, Debug)]
pub struct NodeStart {
    /// Its configuration.
    pub config: Config,
    /// The data with which it starts. It is empty for a new node.
    pub stored: Stored,
    /// Its status.
    pub status: Status,
    /// Whether its server has a gateway.
    pub serves_clients: bool,
}

/// One call of [`Node::step_all`](hamok::Node::step_all).
#[derive(Clone, Debug)]
pub struct NodeStep {
    /// The inputs, in order.
    pub inputs: Vec<Input>,
    /// The outputs, in order.
    pub outputs: Vec<Output>,
    /// The status after the step.
    pub after: Status,
}
