//! Keeps messages flowing on slow and failing networks.

/// The features of the transport that this node supports, one per bit.
pub(super) const FEATURES: u64 = 0;

/// What the connections of a node share.
#[derive(Debug, Default)]
pub(crate) struct Links {}

impl Links {
    /// Reports the messages that wait for a slow link to the core node.
    pub(crate) fn before_step(&self, _node: &mut hamok::Node) {}
}
