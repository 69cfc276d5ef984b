//! A group of nodes in one thread. Each node has a worker thread for its calls to the store.

use std::collections::{BTreeMap, VecDeque};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use hamok_tokio::hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Output, Reply, RequestId, Stored, Ticket,
};
use hamok_tokio::hamok::operating::Role;
use hamok_tokio::hamok::stores::{RemoteAction, RemoteCall, RemoteResult, StoreError};
use hamok_tokio::hamok::{Call, Config, Failure, Node, NodeId, Ticks};

use super::servers::Perform;

const TICK: Duration = Duration::from_millis(5);
/// The longest duration of a test, with a margin for a busy machine.
const MAX_DURATION: Duration = Duration::from_secs(300);

/// Three nodes.
pub(crate) struct Group {
    connect: Box<dyn Fn() -> Perform>,
    machines: Vec<Machine>,
    in_flight: VecDeque<Envelope>,
    to_group: Sender<CallResult>,
    results: Receiver<CallResult>,
    replies: BTreeMap<RequestId, Reply>,
    requests: u64,
    begun: Instant,
}

/// The node that made a call, its life, and the result as an input.
type CallResult = (usize, u64, Input);

struct Machine {
    config: Config,
    disk: Stored,
    node: Option<Node>,
    life: u64,
    to_worker: Sender<RemoteCall>,
    /// Operations without a result.
    pending_calls: Vec<RemoteCall>,
}

impl Group {
    /// Starts a group. Each worker gets its connection to the store from `connect`.
    pub(crate) fn new(connect: impl Fn() -> Perform + 'static) -> Self {
        Self::configured(connect, false)
    }

    pub(crate) fn with_batches(connect: impl Fn() -> Perform + 'static) -> Self {
        Self::configured(connect, true)
    }

    fn configured(connect: impl Fn() -> Perform + 'static, has_batches: bool) -> Self {
        let ids: Vec<NodeId> = (1..=3).map(NodeId::new).collect();
        let machine = |&id: &NodeId| {
            let bootstrap = Bootstrap::Discover { peers: ids.clone() };
            let mut config = Config::latest(id, Incarnation::new(id.get()), bootstrap);
            config.store_executes_batches = has_batches;
            config.request_timeout = Ticks::new(300);
            config.max_remote_retry = Ticks::new(20);
            let (to_worker, _) = channel();
            let (node, disk) = (None, Stored::new());
            Machine { config, disk, node, life: 0, to_worker, pending_calls: Vec::new() }
        };
        let (to_group, results) = channel();
        let mut group = Self {
            connect: Box::new(connect),
            machines: ids.iter().map(machine).collect(),
            in_flight: VecDeque::new(),
            to_group,
            results,
            replies: BTreeMap::new(),
            requests: 0,
            begun: Instant::now(),
        };
        (0..3).for_each(|at| group.start(at));
        group
    }

    /// Starts a node, from its disk if it has one, with a new worker.
    pub(crate) fn start(&mut self, at: usize) {
        let machine = &mut self.machines[at];
        let mut config = machine.config.clone();
        let node = match machine.disk.peer() {
            None => Node::new(config).expect("a valid configuration"),
            Some(_) => {
                config.incarnation = Incarnation::new(!config.incarnation.get());
                Node::restore(config, machine.disk.clone()).expect("the disk can be restored")
            }
        };
        (machine.node, machine.life) = (Some(node), machine.life + 1);
        let (to_worker, calls) = channel::<RemoteCall>();
        machine.to_worker = to_worker;
        let (life, results, mut perform) = (machine.life, self.to_group.clone(), (self.connect)());
        thread::spawn(move || {
            for call in calls {
                let result = perform(&call);
                if results.send((at, life, Input::Remote(call.id(), result))).is_err() {
                    return;
                }
            }
        });
        self.input(at, Input::Tick(Ticks::ZERO));
    }

    /// Stops a node and returns its pending calls. The store may still execute them.
    pub(crate) fn kill(&mut self, at: usize) -> Vec<RemoteCall> {
        self.machines[at].node = None;
        std::mem::take(&mut self.machines[at].pending_calls)
    }

    pub(crate) fn is_up(&self, at: usize) -> bool {
        self.machines[at].node.is_some()
    }

    pub(crate) fn node(&self, at: usize) -> &Node {
        self.machines[at].node.as_ref().expect("the node is running")
    }

    /// The leader of the highest term.
    pub(crate) fn leader(&self) -> Option<usize> {
        let statuses = (0..3).filter(|&at| self.is_up(at)).map(|at| (at, self.node(at).status()));
        let leaders = statuses.filter(|(_, status)| status.role == Role::Leader);
        leaders.max_by_key(|(_, status)| status.term).map(|(at, _)| at)
    }

    /// The leader, if it has a pending operation.
    pub(crate) fn executing(&self) -> Option<usize> {
        self.leader().filter(|&at| !self.machines[at].pending_calls.is_empty())
    }

    pub(crate) fn request<R>(&mut self, at: usize, call: Call<R>) -> (RequestId, Ticket<R>) {
        let (request, ticket) = call.into_parts().expect("the request encodes");
        self.requests += 1;
        let id = RequestId::new(self.requests);
        self.input(at, Input::Request(id, request));
        (id, ticket)
    }

    pub(crate) fn reply(&mut self, id: RequestId) -> Option<Reply> {
        self.replies.remove(&id)
    }

    /// Repeats a call until it succeeds. The call must be idempotent.
    pub(crate) fn call<R>(&mut self, call: Call<R>) -> R {
        self.try_call(call).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Makes a call that does not time out, so that it is not repeated.
    pub(crate) fn call_once<R>(&mut self, call: Call<R>) -> R {
        self.call(call.with_timeout(Ticks::new(100_000)))
    }

    /// Makes calls at once and without a timeout, and returns their results.
    pub(crate) fn call_together<R>(
        &mut self,
        calls: impl IntoIterator<Item = Call<R>>,
    ) -> Vec<Result<R, Failure>> {
        let request = |call: Call<R>| self.request(0, call.with_timeout(Ticks::new(100_000)));
        let pending: Vec<_> = calls.into_iter().map(request).collect();
        while !pending.iter().all(|(id, _)| self.replies.contains_key(id)) {
            self.run();
        }
        let redeem =
            |(id, ticket): (RequestId, Ticket<R>)| ticket.redeem(self.replies[&id].clone());
        pending.into_iter().map(redeem).collect()
    }

    /// Like `call`, but returns permanent errors of the store.
    pub(crate) fn try_call<R>(&mut self, call: Call<R>) -> Result<R, StoreError> {
        loop {
            let at = (0..3).find(|&at| self.is_up(at)).expect("a node is running");
            let (id, ticket) = self.request(at, call.clone());
            loop {
                self.run();
                match self.reply(id).map(|reply| ticket.clone().redeem(reply)) {
                    None => {}
                    Some(Ok(result)) => return Ok(result),
                    Some(Err(Failure::Store(error))) => return Err(error),
                    Some(Err(Failure::NotExecuted(_) | Failure::Unknown(_))) => break,
                    Some(Err(failure)) => panic!("{failure}"),
                }
            }
        }
    }

    /// Runs the group for one tick.
    pub(crate) fn run(&mut self) {
        assert!(self.begun.elapsed() < MAX_DURATION, "the test takes too long");
        let end = Instant::now() + TICK;
        self.settle();
        while let Ok(result) = self.results.recv_timeout(end - Instant::now().min(end)) {
            let (at, life, input) = result;
            if self.machines[at].life == life {
                if let Input::Remote(id, _) = &input {
                    self.machines[at].pending_calls.retain(|call| call.id() != *id);
                }
                self.input(at, input);
                self.settle();
            }
        }
        for at in 0..3 {
            self.input(at, Input::Tick(Ticks::new(1)));
        }
        self.settle();
    }

    fn input(&mut self, at: usize, input: Input) {
        let mut inputs = VecDeque::from([input]);
        let machine = &mut self.machines[at];
        let Some(node) = &mut machine.node else { return };
        while let Some(input) = inputs.pop_front() {
            for output in node.step(input) {
                match output {
                    Output::Persist(write) => {
                        machine.disk.apply(&write).expect("writes arrive in order");
                        inputs.push_back(Input::Persisted(write.id()));
                    }
                    Output::Send(envelope) => self.in_flight.push_back(envelope),
                    Output::Reply(reply) => drop(self.replies.insert(reply.id(), reply)),
                    Output::Remote(call) => {
                        if !matches!(call.action(), RemoteAction::Read(_)) {
                            machine.pending_calls.push(call.clone());
                        }
                        machine.to_worker.send(call).expect("the worker is running");
                    }
                    Output::Event(_) => {}
                }
            }
            if inputs.is_empty() && node.idle_ticks() == Ticks::ZERO {
                inputs.push_back(Input::Tick(Ticks::ZERO));
            }
        }
    }

    fn settle(&mut self) {
        while let Some(envelope) = self.in_flight.pop_front() {
            let to = usize::try_from(envelope.to().get() - 1).expect("node ids are small");
            self.input(to, Input::Receive(envelope));
        }
    }
}

/// Repeats a call until the store returns a result.
pub(crate) fn call_until_answered(perform: &mut Perform, call: &RemoteCall) -> RemoteResult {
    let begun = Instant::now();
    loop {
        match perform(call) {
            RemoteResult::Unanswered | RemoteResult::Unavailable(_) => thread::sleep(TICK),
            result @ (RemoteResult::Completed(_)
            | RemoteResult::Refused(_)
            | RemoteResult::Read { .. }
            | _) => return result,
        }
        assert!(begun.elapsed() < MAX_DURATION, "the store does not answer");
    }
}
