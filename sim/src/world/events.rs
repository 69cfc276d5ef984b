//! The queue of future events, ordered by simulated time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use hamok::NodeId;
use hamok::embedding::{Reply, Request, WriteId};
use hamok::stores::{RemoteCall, RemoteCallId, RemoteResult};

use super::external_store::CallDelivery;
use super::fault::ScheduledFault;
use crate::setup::SimTime;

/// Future events. Events at the same time keep the order in which they were added.
#[derive(Debug, Default)]
pub(crate) struct EventQueue {
    /// The time, the number and the place of each event, from the highest bits to the lowest. One
    /// integer is compared without branches.
    heap: BinaryHeap<Reverse<u128>>,
    events: Vec<Option<SimEvent>>,
    free: Vec<usize>,
    count: u64,
}

/// A future event.
#[derive(Debug)]
pub(crate) enum SimEvent {
    /// A message reaches a node.
    Deliver(Message),
    /// A node's clock reaches a tick at which the node may have work.
    Wake(NodeId),
    /// A node's program passes the inputs that it has collected to the node.
    StepAll(NodeId),
    /// The disk has completed a write.
    WriteDurable {
        node: NodeId,
        write: WriteId,
        /// See [`Step::exchanged`](crate::observation::Step::exchanged).
        exchanged: u64,
    },
    /// A node detects that the process of another one has ended. It may be wrong.
    PeerEnded {
        node: NodeId,
        ended: NodeId,
    },
    /// A write of the node's `start`-th run has failed.
    WriteFailed {
        node: NodeId,
        start: u64,
        write: WriteId,
    },
    /// A call reaches the external store after its node has got an error for it.
    LateWrite {
        node: NodeId,
        call: Box<RemoteCall>,
    },
    /// A call of the node's `start`-th run reaches the external store.
    RemoteCall {
        node: NodeId,
        start: u64,
        call: Box<RemoteCall>,
        delivery: CallDelivery,
    },
    /// The result of an external call reaches the node.
    RemoteResult {
        node: NodeId,
        start: u64,
        call: RemoteCallId,
        result: Box<RemoteResult>,
    },
    /// A request reaches a node.
    Request {
        node: NodeId,
        requester: Requester,
        request: Box<Request>,
    },
    /// A reply reaches a client.
    Reply {
        client: u64,
        token: u64,
        reply: Box<Reply>,
    },
    /// A timer of the workload expires.
    Timer {
        client: u64,
        token: u64,
    },
    /// The faults that begin in the next second are drawn.
    DrawFaults(u64),
    FaultBegins(Box<ScheduledFault>),
    FaultEnds(Box<ScheduledFault>),
    /// A node starts, unless it has started since.
    Start {
        node: NodeId,
        start: u64,
    },
    /// The run checks whether its current phase is over.
    CheckPhase,
}

/// A message in transit.
#[derive(Clone, Debug)]
pub(crate) struct Message {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) bytes: Vec<u8>,
    /// It was sent before the faults ended.
    pub(crate) sent_during_faults: bool,
    /// Its bytes were changed. The receiver must detect this.
    pub(crate) damaged: bool,
    /// See [`Step::exchanged`](crate::observation::Step::exchanged). Includes this message.
    pub(crate) exchanged: u64,
    /// The number of the step that sent it.
    pub(crate) sent: u64,
    /// The tick of its sender at that time, if it is known.
    pub(crate) tick: Option<u64>,
}

/// The sender of a request, who gets the reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    /// A client of the workload. `token` identifies the request.
    Client { client: u64, token: u64 },
    /// A client in the process of the node. Its requests do not cross the network.
    LocalClient { client: u64, token: u64 },
    /// The run, to find out whether the group serves writes.
    WriteProbe,
    /// The run, to find out whether the group serves reads.
    ReadProbe,
    /// The run, to examine the group under load.
    SteadyLoad { number: u64 },
    /// The administrator, who changes the group itself.
    Admin,
    /// The administrator, who asks the node to join.
    AdminJoin,
}

impl EventQueue {
    pub(crate) fn push(&mut self, at: SimTime, event: SimEvent) {
        self.count += 1;
        let place = self.free.pop().unwrap_or_else(|| {
            self.events.push(None);
            self.events.len() - 1
        });
        self.events[place] = Some(event);
        assert!(place < 1 << PLACE_BITS && self.count < 1 << (64 - PLACE_BITS), "too many events");
        let low = self.count << PLACE_BITS | place as u64;
        self.heap.push(Reverse(u128::from(at.micros()) << 64 | u128::from(low)));
    }

    pub(crate) fn pop(&mut self) -> Option<(SimTime, SimEvent)> {
        let Reverse(key) = self.heap.pop()?;
        let (at, place) =
            (SimTime::from_micros((key >> 64) as u64), key as usize % (1 << PLACE_BITS));
        self.free.push(place);
        Some((at, self.events[place].take()?))
    }
}

const PLACE_BITS: u32 = 27;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_then_insertion() {
        let mut queue = EventQueue::default();
        for (millis, window) in [(5, 1), (3, 2), (5, 3), (1, 4), (3, 5)] {
            queue.push(SimTime::from_micros(millis), SimEvent::DrawFaults(window));
        }
        let mut order = Vec::new();
        while let Some((_, SimEvent::DrawFaults(window))) = queue.pop() {
            order.push(window);
        }
        assert_eq!(order, [4, 2, 5, 1, 3]);
    }
}
