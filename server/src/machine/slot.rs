//! Where a machine keeps its node.

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use hamok::embedding::{Input, Output, Ticker};
use hamok::operating::Status;
use hamok::{Config, Node};

use crate::settings::Settings;

/// Keeps the node of a machine, and lends it for single accesses.
///
/// A [`Machine`](super::Machine) owns its node. The node of a [`Server`](crate::Server) is read by other threads
/// between those accesses, so they need not wait while the machine handles connections.
///
/// The machine calls [`start`](Slot::start) before all other methods.
pub(crate) trait Slot {
    /// Takes a node. After a recovery, it replaces the one before it.
    fn start(&mut self, node: Node, config: &Config, settings: &Settings);

    fn node(&self) -> impl Deref<Target = Node>;

    /// Returns the node, for its methods other than `step`.
    fn node_mut(&mut self) -> impl DerefMut<Target = Node>;

    /// Passes the inputs to the node, if there are any. Returns the time at which the node has work again.
    fn step(
        &mut self,
        ticker: &mut Ticker,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration;

    fn status(&self) -> Status {
        self.node().status()
    }
}

/// The slot of a bare machine.
#[derive(Default)]
pub(super) struct Owned {
    pub(super) node: Option<Box<Node>>,
    /// The time until which this process can use its locks.
    pub(super) locks_until: Duration,
}

impl Slot for Owned {
    fn start(&mut self, node: Node, _: &Config, _: &Settings) {
        *self = Self { node: Some(Box::new(node)), locks_until: Duration::ZERO };
    }

    fn node(&self) -> impl Deref<Target = Node> {
        self.node.as_deref().expect("the node has started")
    }

    fn node_mut(&mut self) -> impl DerefMut<Target = Node> {
        self.node.as_deref_mut().expect("the node has started")
    }

    fn step(
        &mut self,
        ticker: &mut Ticker,
        inputs: &mut Vec<Input>,
        outputs: &mut Vec<Output>,
    ) -> Duration {
        let node = self.node.as_deref_mut().expect("the node has started");
        if !inputs.is_empty() {
            node.step_all(inputs.drain(..), outputs);
            self.locks_until = ticker.locks_until(node);
        }
        ticker.plan(node.idle_ticks())
    }
}
