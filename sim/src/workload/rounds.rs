//! The interface and the rounds of the tasks beside the nodes.

use hamok::NodeId;
use hamok::embedding::Reply;
use hamok::events::Event;
use hamok::internal::SortedMap;

use super::context::Context;
use crate::history::Tally;
use crate::observation::{Phase, Violation};
use crate::setup::Stream;

/// One kind of task, with a client at each node. The methods are those of [`Workload`](super::Workload).
pub(super) trait Task: Send + Sync {
    fn on_start(&mut self, context: &mut Context<'_>);

    /// The next round at this node begins.
    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally);

    /// `request` consists of the node and the token.
    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        request: (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    );

    /// A timer with another token than [`PAUSE_ENDS`] expires.
    fn on_timer(&mut self, _: &mut Context<'_>, _: (NodeId, u64), _: &mut Tally) {}

    fn on_event(&mut self, _: &mut Context<'_>, _: NodeId, _: &Event) {}

    fn on_phase(&mut self, _: &Context<'_>, _: Phase) {}

    fn is_idle(&self) -> bool {
        true
    }

    fn on_end(&mut self, _: &Context<'_>) -> Result<(), Violation> {
        Ok(())
    }
}

/// The rounds of one kind of task. There is a task for each node. In each round it may send a request,
/// and then it pauses.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rounds {
    /// Determines the pauses and the client numbers. No other kind of task may use it.
    stream: Stream,
}

impl Rounds {
    /// Each kind of task has this many client numbers. The first ones belong to the clients.
    pub(super) const CLIENTS: u64 = 1 << 32;

    pub(super) const fn new(stream: Stream) -> Self {
        Self { stream }
    }

    /// Returns the node whose task has this client number.
    pub(super) fn node_of(self, client: u64) -> Option<NodeId> {
        let node = NodeId::new(client % Self::CLIENTS);
        (self.client_of(node) == client).then_some(node)
    }

    pub(super) fn client_of(self, node: NodeId) -> u64 {
        (self.stream as u64 + 1) * Self::CLIENTS + node.get()
    }

    /// Creates the tasks. Each begins after a random time.
    pub(super) fn start<T: Default>(self, context: &mut Context<'_>) -> SortedMap<NodeId, T> {
        let nodes: Vec<NodeId> = context.plan().node_ids().collect();
        for &node in &nodes {
            let first = context.rng(self.stream, node.get(), 0).between(0, FIRST_PAUSE);
            context.timer(self.client_of(node), PAUSE_ENDS, first);
        }
        nodes.into_iter().map(|node| (node, T::default())).collect()
    }

    /// Pauses the task of a node before its next round.
    pub(super) fn pause(self, context: &mut Context<'_>, node: NodeId, round: u64) {
        let (low, high) = context.plan().load.think;
        let mut pause = context.rng(self.stream, node.get(), round | PAUSE).between(low, high);
        if context.tail_victim() == Some(node) {
            pause = low.max(pause / 4);
        }
        context.timer(self.client_of(node), PAUSE_ENDS, pause);
    }
}

/// The token of the timer that ends a pause.
pub(super) const PAUSE_ENDS: u64 = 0;
const FIRST_PAUSE: u64 = 3_000_000;
/// Separates the draw of a pause from that of a request.
const PAUSE: u64 = 1 << 40;
