//! A machine: a node with its clock and its disk.

use std::collections::VecDeque;
use std::ops::{Index, IndexMut};

use hamok::embedding::{Envelope, Input, Output, Request, RequestId};
use hamok::internal::{SortedMap, SortedSet};
use hamok::{Node, NodeId, Ticks};

use super::clock::Clock;
use super::disk::Disk;
use super::events::Requester;
use super::fault::PauseKind;
use crate::setup::{PastRuns, SimTime};

/// A machine. Checkers do not see it. They see the [`NodeState`](crate::observation::NodeState)
/// instead.
#[derive(Debug, Default)]
pub(crate) struct Machine {
    /// `None` while it is down.
    pub(crate) node: Option<Node>,
    /// The node as it was at its last crash, for the destructors of an application.
    pub(crate) crashed: Option<Box<Node>>,
    /// The number of starts.
    pub(crate) starts: u64,
    pub(crate) clock: Clock,
    pub(crate) disk: Disk,
    pub(crate) pause: Option<Pause>,
    /// The inputs that its program has collected for the next step.
    pub(super) collected: Collected,
    /// What the status after a step announced, until the wake-up for it is scheduled.
    pub(super) idle_ticks: Option<Ticks>,
    /// The time of its next [`Wake`](super::events::SimEvent::Wake).
    pub(crate) wake: Option<SimTime>,
    /// The requests of this process run that have no reply.
    pub(crate) pending: SortedMap<RequestId, Requester>,
    /// Those with which the workload administers the group.
    pub(super) administering: SortedSet<RequestId>,
    requests: u64,
    /// What happened in earlier runs.
    pub(crate) past: PastRuns,
    /// It was asked to join the group again, or does so by itself.
    pub(crate) rejoins: bool,
    /// The index of the latest configuration in any log, when it was last asked to join.
    pub(crate) asked_after: hamok::operating::Index,
    /// Its node has [stopped](hamok::embedding::stop), so it rejects all requests.
    pub(crate) is_stopped: bool,
    /// The number of steps with a write and other outputs. The key of
    /// [`Fault::CrashMidway`](crate::Fault).
    pub(crate) mixed_steps: u64,
    /// The number of elections won. The key of [`Fault::CrashLeader`](crate::Fault).
    pub(crate) elections: u64,
    /// The number of the last step in which the node stored, committed or delivered something new.
    pub(crate) progress: u64,
    /// Whether a new request has reached the node since its last round of heartbeats.
    has_new_request: bool,
    /// The latest tick in which the node has sent a message that arrived.
    pub(super) arrived: u64,
    pub(super) backlogs: Vec<Backlog>,
}

/// The messages of a node that wait for a slow link.
#[derive(Debug)]
pub(super) struct Backlog {
    pub(super) to: NodeId,
    pub(super) since: Ticks,
    pub(super) until: SimTime,
    /// The entries and events among them, since the last step that may repeat them. `None` in such a step,
    /// and before the first report.
    pub(super) sent: Option<Vec<Envelope>>,
}

/// The machines of a run. Their nodes have the ids from 1 on.
#[derive(Debug)]
pub(crate) struct Machines(Vec<Machine>);

/// The inputs that have reached a node.
#[derive(Debug, Default)]
pub(super) struct Collected {
    pub(super) inputs: Vec<Input>,
    /// See [`Step::sent`](crate::observation::Step::sent).
    pub(super) sent: Vec<Option<u64>>,
    /// See [`Step::exchanged`](crate::observation::Step::exchanged). The minimum of the inputs, since any
    /// of them may cause the outputs.
    pub(super) exchanged: Option<u64>,
}

/// A suspension of the node.
#[derive(Debug)]
pub(crate) struct Pause {
    kind: PauseKind,
    /// The number of overlapping pauses.
    depth: u64,
    inbox: VecDeque<Input>,
}

impl Machine {
    /// Starts a node.
    pub(crate) fn run(&mut self, now: SimTime, node: Node) {
        self.node = Some(node);
        self.starts += 1;
        self.arrived = 0;
        self.clock.skip(now);
        self.wake = None;
    }

    /// Crashes the node. Only its disk remains.
    pub(crate) fn crash(&mut self) {
        self.crashed = self.node.take().map(Box::new);
        self.idle_ticks = None;
        self.pause = None;
        self.collected.clear();
        self.wake = None;
        self.pending.clear();
        self.administering.clear();
        self.backlogs.clear();
        self.requests = 0;
        self.rejoins = false;
        self.is_stopped = false;
    }

    /// A client names the request that it cancels by its token. Replaces that token by the id.
    pub(crate) fn with_known_ids(&self, mut requester: Requester, request: Request) -> Request {
        let Some(named) = request.cancelled() else { return request };
        if let Requester::Client { token, .. } | Requester::LocalClient { token, .. } =
            &mut requester
        {
            *token = named.get();
        }
        let id = self.pending.iter().find(|(_, it)| **it == requester).map(|(id, _)| *id);
        request.with_cancelled(id.unwrap_or(RequestId::new(0)))
    }

    /// Records a request and returns its id.
    pub(crate) fn add_request(&mut self, requester: Requester) -> RequestId {
        self.requests += 1;
        let id = RequestId::new(self.requests);
        self.pending.insert(id, requester);
        id
    }

    /// Returns whether a request causes the messages of a step, so that they begin a new exchange.
    ///
    /// A read waits for the current round of heartbeats, and the last reply to that round starts the next one.
    /// Likewise, a request that ends makes room for one that waits. Each request has these effects only once.
    pub(super) fn serves_request(
        &mut self,
        inputs: &[Input],
        outputs: &[Output],
        exchanged: u64,
    ) -> bool {
        let is_request = |input: &Input| {
            matches!(input, Input::Request(..))
                || matches!(input, Input::Receive(envelope) if matches!(envelope.kind(), "ReadIndex" | "Admin"))
        };
        // A forwarded request that another message has caused is not new.
        self.has_new_request |= exchanged <= 1 && inputs.iter().any(is_request);

        let is_heartbeat = |output: &Output| matches!(output, Output::Send(envelope) if envelope.kind() == "Heartbeat");
        if self.has_new_request && outputs.iter().any(is_heartbeat) {
            self.has_new_request = false;
            return true;
        }
        outputs.iter().any(|output| matches!(output, Output::Reply(_)))
    }

    /// Returns the local time until which the process can use its locks.
    pub(crate) fn confirmed_until(&self) -> u64 {
        let node = self.node_for_locks();
        node.map_or(0, |node| self.clock.time_after(node.locks_confirmed_for().get()))
    }

    /// Returns the node, unless its program has yet to report a suspension. An adapter calls `suspend_locks` before it reads then.
    pub(crate) fn node_for_locks(&self) -> Option<&Node> {
        let has_resumed = self.collected.inputs.iter().any(|it| matches!(it, Input::Resumed));
        self.node.as_ref().filter(|_| !has_resumed)
    }

    pub(crate) fn pause(&mut self, kind: PauseKind) {
        let pause = Pause { kind, depth: 0, inbox: VecDeque::new() };
        self.pause.get_or_insert(pause).depth += 1;
    }

    /// Ends one pause. Returns the held inputs if it was the last one.
    pub(crate) fn resume(&mut self, now: SimTime) -> VecDeque<Input> {
        let ended = self.pause.take_if(|pause| {
            pause.depth -= 1;
            pause.depth == 0
        });
        let Some(Pause { kind, mut inbox, .. }) = ended else { return VecDeque::new() };
        if kind.stops_clock {
            self.clock.skip(now);
            inbox.push_front(Input::Resumed);
        }
        inbox
    }
}

impl Machines {
    pub(super) fn new(count: usize, clock: &Clock) -> Self {
        Self((0..count).map(|_| Machine { clock: clock.clone(), ..Machine::default() }).collect())
    }

    pub(crate) fn get(&self, id: NodeId) -> Option<&Machine> {
        self.0.get(position(id))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Machine> {
        self.0.iter()
    }
}

impl Index<NodeId> for Machines {
    type Output = Machine;

    fn index(&self, id: NodeId) -> &Machine {
        &self.0[position(id)]
    }
}

impl IndexMut<NodeId> for Machines {
    fn index_mut(&mut self, id: NodeId) -> &mut Machine {
        &mut self.0[position(id)]
    }
}

/// Returns the position of a machine. It is out of range for an unknown id.
fn position(id: NodeId) -> usize {
    usize::try_from(id.get().wrapping_sub(1)).unwrap_or(usize::MAX)
}

impl Collected {
    pub(super) fn push(&mut self, input: Input, exchanged: u64, sent: Option<u64>) {
        self.inputs.push(input);
        self.sent.push(sent);
        self.exchanged = Some(self.exchanged.map_or(exchanged, |least| least.min(exchanged)));
    }

    pub(super) fn clear(&mut self) {
        self.inputs.clear();
        self.sent.clear();
        self.exchanged = None;
    }
}

impl Pause {
    /// Holds an input until the pause ends. Disk and external store never lose their answers.
    pub(crate) fn hold(&mut self, input: Input) {
        let lost = match &input {
            // Its caller would wait for ever.
            Input::Request(_, it) if it.demand().timeout == Some(Ticks::FOREVER) => false,
            Input::Receive(_) | Input::Request(..) | Input::PeerEnded(_) => {
                self.kind.loses_messages
            }
            Input::Persisted(_) | Input::PersistFailed(_) | Input::Remote(..) | Input::Resumed => {
                false
            }
            Input::Tick(_) => true,
            _ => unreachable!("the simulator knows each input"),
        };
        if !lost {
            self.inbox.push_back(input);
        }
    }
}

#[cfg(test)]
mod tests {
    use hamok::Config;
    use hamok::embedding::{Bootstrap, Incarnation};

    use super::*;

    #[test]
    fn no_lock_is_read_between_a_suspension_and_the_step_that_reports_it() {
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        let mut machine = Machine { node: Node::new(config).ok(), ..Machine::default() };

        machine.collected.push(Input::Resumed, 0, None);
        assert!(machine.node_for_locks().is_none());

        machine.collected.clear();
        assert!(machine.node_for_locks().is_some());
    }
}
