//! Nodes that run in memory.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::fmt;
use core::ops::ControlFlow;
use core::pin::pin;
use core::task::{Context, Poll, Waker};

use crate::collections::{Call, EncodeAs, Failure, Transaction, Updatable, Update, leave};
use crate::commands::{RemoteCall, RemoteResult};
use crate::config::{Bootstrap, Config, ConfigError};
use crate::interface::{Event, Input, Membership, Output, Reply, Request, Status};
use crate::log::{RestoreError, Stored};
use crate::node::Node;
use crate::remote::PlainStore;
use crate::types::{Incarnation, MAX_MEMBERS, NodeId, RequestId, SortedMap, Ticks};

/// One or more nodes in this process, with a network and disks in memory.
///
/// It is meant for tests, examples and programs of a single process.
///
/// ```
/// use hamok::{Cluster, Map};
///
/// const SCORES: Map<String, u64> = Map::new("scores");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// cluster.call(SCORES.set("alice", 7))?;
/// for node in cluster.nodes() {
///     assert_eq!(node.map(&SCORES).get("alice")?, Some(7));
/// }
/// # Ok(())
/// # }
/// ```
///
/// The nodes have the ids 1, 2, 3 and so on. They are complete [`Node`]s in a simple environment:
///
/// - There is no clock. Time passes in [`advance`](Cluster::advance) and in methods that wait,
///   equally for all nodes.
/// - Messages arrive immediately and in order. Writes are durable immediately.
/// - Runs are deterministic, and even found a group with the same id. If the program uses a
///   [`Fence`](crate::Fence) or a remote map with a resource that outlives it, set
///   [`Config::incarnation`] to random numbers.
///
/// A method that waits until nodes are ready or have caught up gives up after 20 election timeouts.
/// A method with the id of a node panics if the cluster has no such node.
pub struct Cluster {
    members: SortedMap<NodeId, Member>,
    /// Inputs that the nodes have not handled yet, in order.
    inputs: VecDeque<(NodeId, Input)>,
    reply: Option<Reply>,
    /// The number of the last node, and of the last request. Both start at 1.
    last_node: u64,
    last_request: u64,
    remote_store: Box<dyn FnMut(&RemoteCall) -> RemoteResult + Send>,
}

struct Member {
    config: Config,
    /// None after a crash.
    node: Option<Node>,
    disk: Stored,
    events: VecDeque<Event>,
}

/// The most events per node that are kept for [`Cluster::take_events`].
const MAX_EVENTS: usize = 1 << 16;
/// The most inputs that the nodes handle in one tick. It guarantees that a tick ends, whatever the
/// nodes send to each other.
const MAX_INPUTS_PER_TICK: usize = 1 << 20;
/// How long a method waits until nodes are ready or have caught up, in election timeouts.
const MAX_WAIT: u64 = 20;

impl Cluster {
    /// Starts `nodes` nodes that form a group, and waits until they are ready.
    ///
    /// # Errors
    /// If a group may not have so many members.
    pub fn new(nodes: u64) -> Result<Self, ConfigError> {
        Self::with_config(nodes, |_| {})
    }

    /// Like [`new`](Cluster::new), but `configure` may change the configuration of each node,
    /// except its id.
    ///
    /// ```
    /// use hamok::{Cluster, Ticks};
    ///
    /// let cluster = Cluster::with_config(3, |config| config.request_timeout = Ticks::new(200))?;
    /// # let _ = cluster;
    /// # Ok::<(), hamok::embedding::ConfigError>(())
    /// ```
    ///
    /// # Errors
    /// If a configuration is not valid.
    pub fn with_config(
        nodes: u64,
        mut configure: impl FnMut(&mut Config),
    ) -> Result<Self, ConfigError> {
        let mut cluster = Self {
            members: SortedMap::new(),
            inputs: VecDeque::new(),
            reply: None,
            last_node: 0,
            last_request: 0,
            remote_store: Box::new(|_| RemoteResult::Unanswered),
        };
        for id in 1..=nodes {
            // One peer too many is enough for an error.
            let peers = (1..=nodes).filter(|peer| *peer != id).take(MAX_MEMBERS);
            let bootstrap = match nodes {
                1 => Bootstrap::Found,
                _ => Bootstrap::Discover { peers: peers.map(NodeId::new).collect() },
            };
            cluster.start(bootstrap, &mut configure)?;
        }
        cluster.wait_until_ready();
        Ok(cluster)
    }

    /// Makes a call through the first running node and returns its result.
    ///
    /// Time passes until the node replies, which it does before the timeout of the call, and until
    /// all running members have applied what is committed. So their local reads see the effect of
    /// the call. Do not combine [`Ticks::FOREVER`] with a call that cannot complete: it would never
    /// return.
    ///
    /// # Errors
    /// See [`Failure`].
    ///
    /// # Panics
    /// If no node is running.
    pub fn call<R>(&mut self, call: Call<R>) -> Result<R, Failure> {
        let id = self.running().next().expect("a node is running");
        self.call_on(id, call)
    }

    /// Like [`call`](Cluster::call), through the node `id`.
    ///
    /// ```
    /// use hamok::{Cluster, Emitter};
    ///
    /// const CHAT: Emitter<String> = Emitter::new("chat");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// cluster.call_on(2, CHAT.subscribe("message", ()))?;
    /// let delivered = cluster.call_on(1, CHAT.publish("message", "hello"))?;
    /// assert_eq!(delivered.received, [2.into()]);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`Failure`].
    ///
    /// # Panics
    /// If the node is not running.
    pub fn call_on<R>(&mut self, id: impl Into<NodeId>, call: Call<R>) -> Result<R, Failure> {
        let (request, ticket) = call.into_parts()?;
        ticket.redeem(self.request(id, request))
    }

    /// Like [`call_on`](Cluster::call_on), but returns the reply itself, which has the log position
    /// and the results of a [partly executed](crate::embedding::Ticket::redeem_partial) call.
    ///
    /// # Panics
    /// If the node is not running.
    pub fn request(&mut self, id: impl Into<NodeId>, request: Request) -> Reply {
        let id = id.into();
        assert!(self.member(id).node.is_some(), "{id} is not running");
        self.last_request += 1;
        self.inputs.push_back((id, Input::Request(RequestId::new(self.last_request), request)));
        self.handle_inputs();
        let reply = loop {
            match self.reply.take() {
                Some(reply) => break reply,
                None => self.tick(),
            }
        };
        self.wait_until_applied();
        reply
    }

    /// Changes a value with a function, through the first running node. Returns the result of the function.
    ///
    /// It has the results of `AppNode::update`. [Your own rules](crate::manual::rules) has an example.
    ///
    /// # Errors
    /// See [`Failure`].
    ///
    /// # Panics
    /// If no node is running, or if the function panics.
    pub fn update<U: Updatable, R, E>(
        &mut self,
        collection: &U,
        key: impl EncodeAs<U::Key, U::Codec>,
        function: impl Fn(&mut Option<U::Value>) -> Result<R, E> + Send,
    ) -> Result<Result<R, E>, Failure> {
        self.update_with(collection, key, move |value, _| function(value))
    }

    /// Like [`update`](Cluster::update), but the function can add calls and conditions, which are committed with its change.
    ///
    /// # Errors
    /// See [`Failure`].
    ///
    /// # Panics
    /// If no node is running, or if the function panics.
    pub fn update_with<U: Updatable, R, E>(
        &mut self,
        collection: &U,
        key: impl EncodeAs<U::Key, U::Codec>,
        function: impl Fn(&mut Option<U::Value>, &mut Transaction) -> Result<R, E> + Send,
    ) -> Result<Result<R, E>, Failure> {
        let id = self.running().next().expect("a node is running");
        let (mut update, mut request) =
            Update::begin_with(&self.member(id).config, collection, key, function)?;
        loop {
            match update.on_reply(self.request(id, request)) {
                ControlFlow::Continue(next) => request = next,
                ControlFlow::Break(result) => return result,
            }
        }
    }

    /// Lets time pass for all running nodes.
    pub fn advance(&mut self, ticks: Ticks) {
        for _ in 0..ticks.get() {
            self.tick();
        }
    }

    /// Returns a running node, for its views and its [`status`](Node::status).
    ///
    /// # Panics
    /// If the node is not running.
    #[must_use]
    pub fn node(&self, id: impl Into<NodeId>) -> &Node {
        let id = id.into();
        self.member(id).node.as_ref().unwrap_or_else(|| panic!("{id} is not running"))
    }

    /// Returns the running nodes, in the order of their ids.
    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.members.values().filter_map(|member| member.node.as_ref())
    }

    /// Returns the events that a node has emitted since the last call, in order. Only the latest
    /// 65,536 are kept.
    ///
    /// ```
    /// use hamok::events::{Event, MapEvent};
    /// use hamok::{Cluster, Map};
    ///
    /// const SCORES: Map<String, u64> = Map::new("scores");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(1)?;
    /// cluster.call(SCORES.set("alice", 7))?;
    /// for event in cluster.take_events(1) {
    ///     if let Event::Changed(change) = event {
    ///         let change = SCORES.event(&change).ok_or("a change to another collection")??;
    ///         assert_eq!(change, MapEvent::Insert { key: "alice".into(), value: 7 });
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn take_events(&mut self, id: impl Into<NodeId>) -> Vec<Event> {
        self.member_mut(id.into()).events.drain(..).collect()
    }

    /// Starts another node, which joins the group, and waits until it is ready. Returns its id.
    ///
    /// # Errors
    /// If a group may not have so many members.
    pub fn add(&mut self) -> Result<NodeId, ConfigError> {
        self.add_with_config(|_| {})
    }

    /// Like [`add`](Cluster::add), but `configure` may change the configuration, except the id.
    ///
    /// # Errors
    /// If the configuration is not valid.
    pub fn add_with_config(
        &mut self,
        configure: impl FnMut(&mut Config),
    ) -> Result<NodeId, ConfigError> {
        // Any running node can forward the request. Crashed ones may exceed the number of contacts.
        let mut contacts: Vec<NodeId> = self.running().collect();
        if contacts.is_empty() {
            contacts.extend(self.members.keys());
        }
        let bootstrap = match contacts.as_slice() {
            [] => Bootstrap::Found,
            [..] => Bootstrap::Join { contacts, voter: true },
        };
        let id = self.start(bootstrap, configure)?;
        self.wait_until_ready();
        Ok(id)
    }

    /// Stops a node abruptly. Its disk is kept for [`restart`](Cluster::restart).
    ///
    /// The node remains a member of the group; see also [`remove`](Cluster::remove).
    pub fn crash(&mut self, id: impl Into<NodeId>) {
        let id = id.into();
        self.member_mut(id).node = None;
        self.inputs.retain(|(to, _)| *to != id);
    }

    /// Removes a node from the group by the call [`leave`], and from the cluster.
    ///
    /// # Errors
    /// See [`Failure`]. The last voter cannot leave. The node then continues to run.
    ///
    /// # Panics
    /// If the node is not running.
    pub fn remove(&mut self, id: impl Into<NodeId>) -> Result<(), Failure> {
        let id = id.into();
        self.call_on(id, leave())?;
        self.crash(id);
        self.members.remove(&id);
        Ok(())
    }

    /// Restores a node from its disk, and waits until it is ready. A running node crashes first.
    ///
    /// ```
    /// use hamok::{Cluster, Map};
    ///
    /// const SCORES: Map<String, u64> = Map::new("scores");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::new(3)?;
    /// cluster.crash(1);
    /// cluster.call(SCORES.set("alice", 7))?; // two of three are a majority
    /// cluster.crash(2);
    /// assert!(cluster.call(SCORES.read("alice")).is_err()); // one of three is not
    /// cluster.restart(1);
    /// assert_eq!(cluster.node(1).map(&SCORES).get("alice")?, Some(7));
    /// # Ok(())
    /// # }
    /// ```
    pub fn restart(&mut self, id: impl Into<NodeId>) {
        self.restart_with_config(id, |_| {}).expect("the configuration has not changed");
    }

    /// Like [`restart`](Cluster::restart), after `configure` changed the node's configuration. Its
    /// id, incarnation and bootstrap stay the same.
    ///
    /// # Errors
    /// If the configuration is not valid. The node then has its old configuration, and is stopped.
    pub fn restart_with_config(
        &mut self,
        id: impl Into<NodeId>,
        configure: impl FnOnce(&mut Config),
    ) -> Result<(), ConfigError> {
        let id = id.into();
        self.crash(id);
        let member = self.member_mut(id);
        let mut config = member.config.clone();
        configure(&mut config);
        let Config { id, incarnation, bootstrap, .. } = member.config.clone();
        (config.id, config.incarnation, config.bootstrap) = (id, incarnation, bootstrap);

        // A restart needs another number than the first start. No disk is ever copied here, so one number suffices.
        let mut of_restart = config.clone();
        of_restart.incarnation = Incarnation::new(!incarnation.get());
        match Node::restore(of_restart, member.disk.clone()) {
            Ok(node) => (member.config, member.node) = (config, Some(node)),
            Err(RestoreError::Config(error)) => return Err(error),
            Err(error) => panic!("a node can be restored from its own writes: {error}"),
        }
        self.wait_until_ready();
        Ok(())
    }

    /// Sets what executes the calls of [`RemoteMap`](crate::RemoteMap)s. Without it they remain
    /// [`Unanswered`](RemoteResult::Unanswered).
    pub fn set_remote_store(
        &mut self,
        execute: impl FnMut(&RemoteCall) -> RemoteResult + Send + 'static,
    ) {
        self.remote_store = Box::new(execute);
    }

    /// Keeps the entries of [`RemoteMap`](crate::RemoteMap)s in a plain store, such as a
    /// [`MemoryStore`](crate::stores::MemoryStore).
    ///
    /// A cluster has no runtime, so the methods of the store must block instead of waiting. A call that would wait
    /// counts as unanswered.
    pub fn set_plain_store(&mut self, store: impl PlainStore + Send + 'static) {
        self.set_remote_store(move |call| {
            let performed = pin!(call.run_on(&store));
            match performed.poll(&mut Context::from_waker(Waker::noop())) {
                Poll::Ready(result) => result,
                Poll::Pending => RemoteResult::Unanswered,
            }
        });
    }

    fn start(
        &mut self,
        bootstrap: Bootstrap,
        mut configure: impl FnMut(&mut Config),
    ) -> Result<NodeId, ConfigError> {
        let id = NodeId::new(self.last_node + 1);
        let mut config = Config::latest(id, Incarnation::new(id.get()), bootstrap);
        configure(&mut config);
        config.id = id;
        let node = Some(Node::new(config.clone())?);
        let member = Member { config, node, disk: Stored::new(), events: VecDeque::new() };
        self.members.insert(id, member);
        self.last_node += 1;
        Ok(id)
    }

    fn running(&self) -> impl Iterator<Item = NodeId> {
        self.members.iter().filter(|(_, member)| member.node.is_some()).map(|(id, _)| *id)
    }

    fn member(&self, id: NodeId) -> &Member {
        self.members.get(&id).unwrap_or_else(|| panic!("the cluster has no node {id}"))
    }

    fn member_mut(&mut self, id: NodeId) -> &mut Member {
        self.members.get_mut(&id).unwrap_or_else(|| panic!("the cluster has no node {id}"))
    }

    /// Waits until all running nodes are voters, or learners that are to remain so, and have caught
    /// up.
    fn wait_until_ready(&mut self) {
        self.wait_until(|config, status| match status.membership {
            _ if status.halted => true,
            Membership::Voter => status.ready,
            Membership::Learner => {
                status.ready && matches!(config.bootstrap, Bootstrap::Join { voter: false, .. })
            }
            Membership::NoGroup | Membership::NotInConfiguration | Membership::Returning => false,
            Membership::Removed | Membership::OutOfService => true,
        });
    }

    /// Waits until all running members have applied what is committed.
    fn wait_until_applied(&mut self) {
        let committed = self.nodes().map(|node| node.status().committed).max();
        self.wait_until(|_, status| match status.membership {
            Membership::Voter | Membership::Learner => {
                status.halted || Some(status.applied) >= committed
            }
            Membership::NoGroup
            | Membership::NotInConfiguration
            | Membership::Removed
            | Membership::Returning
            | Membership::OutOfService => true,
        });
    }

    /// Lets time pass until `is_done` holds for all running nodes, or [`MAX_WAIT`] is over.
    fn wait_until(&mut self, is_done: impl Fn(&Config, &Status) -> bool) {
        let timeouts = self.members.values().map(|member| member.config.election_timeout.get());
        for _ in 0..MAX_WAIT * timeouts.max().unwrap_or(0) {
            let is_done = |member: &Member| {
                let status = member.node.as_ref().map(Node::status);
                status.is_none_or(|status| is_done(&member.config, &status))
            };
            if self.members.values().all(is_done) {
                return;
            }
            self.tick();
        }
    }

    fn tick(&mut self) {
        let ticks = self.running().map(|id| (id, Input::Tick(Ticks::new(1))));
        let ticks: Vec<_> = ticks.collect();
        self.inputs.extend(ticks);
        self.handle_inputs();
    }

    fn handle_inputs(&mut self) {
        for _ in 0..MAX_INPUTS_PER_TICK {
            let Some((id, input)) = self.inputs.pop_front() else { return };
            self.step(id, input);
        }
    }

    fn step(&mut self, id: NodeId, input: Input) {
        // Messages to a node that is not running are lost.
        let Some(member) = self.members.get_mut(&id) else { return };
        let Some(node) = &mut member.node else { return };
        let outputs = node.step(input);
        if node.idle_ticks() == Ticks::ZERO {
            self.inputs.push_back((id, Input::Tick(Ticks::ZERO)));
        }
        for output in outputs {
            match output {
                Output::Persist(write) => {
                    member.disk.apply(&write).expect("a node's writes follow each other");
                    self.inputs.push_back((id, Input::Persisted(write.id())));
                }
                Output::Send(envelope) => {
                    self.inputs.push_back((envelope.to(), Input::Receive(envelope)));
                }
                Output::Reply(reply) => self.reply = Some(reply),
                Output::Event(event) => {
                    if member.events.len() == MAX_EVENTS {
                        member.events.pop_front();
                    }
                    member.events.push_back(event);
                }
                Output::Remote(call) => {
                    let result = (self.remote_store)(&call);
                    self.inputs.push_back((id, Input::Remote(call.id(), result)));
                }
            }
        }
    }
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = self.members.iter().map(|(id, member)| (id, &member.node));
        f.debug_map().entries(nodes).finish()
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::*;
    use crate::collections::{BulkResult, Emitter, EncodeError, Map, Record, RemoteMap, submit};
    use crate::commands::Refusal;
    use crate::commands::{CollectionKind, RemoteAction, RemoteAnswer, RemoteOutcome};
    use crate::interface::{NotExecuted, Outcome};

    const SCORES: Map<String, u64> = Map::new("scores");

    fn score(cluster: &Cluster, id: u64) -> Option<u64> {
        cluster.node(id).map(&SCORES).get("a").expect("it decodes")
    }

    #[test]
    fn all_nodes_have_applied_a_call_that_returned() {
        for nodes in [1, 2, 3, 5] {
            let mut cluster = Cluster::new(nodes).unwrap();
            assert_eq!(cluster.nodes().count() as u64, nodes);
            for (id, value) in (1..=nodes).zip(1..) {
                let previous = (value > 1).then(|| value - 1);
                assert_eq!(cluster.call_on(id, SCORES.set("a", value)), Ok(previous));
                assert!((1..=nodes).all(|id| score(&cluster, id) == Some(value)));
            }
        }
    }

    #[test]
    fn a_cluster_has_at_most_as_many_nodes_as_a_group() {
        assert_eq!(Cluster::new(63).unwrap().nodes().count(), 63);
        for nodes in [64, u64::MAX] {
            let error = Cluster::new(nodes).err();
            assert_eq!(error, Some(ConfigError::TooManyPeers { listed: 63, limit: 62 }));
        }
    }

    #[test]
    fn runs_are_repeatable() {
        let run = || {
            let mut cluster = Cluster::new(3).unwrap();
            cluster.call(SCORES.set("a", 1)).unwrap();
            cluster.crash(1);
            cluster.call(SCORES.set("a", 2)).unwrap();
            cluster.restart(1);
            cluster.advance(Ticks::new(30));
            let events: Vec<_> = (1..=3).flat_map(|id| cluster.take_events(id)).collect();
            (events, cluster.node(2).status())
        };
        assert_eq!(run(), run());
    }

    #[test]
    fn errors_are_typed() {
        let mut cluster = Cluster::with_config(3, |config| config.max_entry_bytes = 100).unwrap();
        cluster.call(SCORES.set("a", 1)).unwrap();
        let record: Record<u8> = Record::new("record");
        let not_a_struct = Failure::Encode(EncodeError::NotAStruct);
        assert_eq!(cluster.call(record.create(&7)), Err(not_a_struct));
        let jobs: crate::Queue<u8> = crate::Queue::new("scores");
        let refusal = Refusal::WrongKind { actual: CollectionKind::Map };
        assert_eq!(cluster.call(jobs.pop()), Err(Failure::Refused(refusal)));
        let large = cluster.call(submit([0; 101].into()));
        assert!(matches!(large, Err(Failure::NotExecuted(NotExecuted::TooLarge { .. }))));
        assert_eq!(
            Cluster::with_config(1, |config| config.min_voters = 0).err(),
            Some(ConfigError::Zero { field: "min_voters" })
        );
    }

    #[test]
    fn a_call_without_a_majority_ends_at_its_timeout() {
        let mut cluster = Cluster::new(3).unwrap();
        cluster.crash(2);
        cluster.crash(3);
        let call = SCORES.set("a", 1).with_timeout(Ticks::new(7));
        assert!(matches!(cluster.call(call), Err(Failure::Unknown(_) | Failure::NotExecuted(_))));
        cluster.restart(3);
        assert_eq!(cluster.call(SCORES.set("a", 2)).map(|_| ()), Ok(()));
        cluster.restart(2);
        assert_eq!(score(&cluster, 2), Some(2));
    }

    #[test]
    fn a_reply_may_be_needed_as_it_is() {
        let mut cluster = Cluster::with_config(3, |config| config.max_keys = 1).unwrap();
        let (request, ticket) = SCORES.set_all([("a", 1), ("b", 2)]).into_parts().unwrap();
        let reply = cluster.request(2, request);
        assert!(matches!(reply.outcome(), Outcome::Done { .. }));
        assert_eq!(ticket.redeem_partial(reply), Ok(BulkResult::Done([].into())));
    }

    #[test]
    fn members_come_and_go() {
        let mut cluster = Cluster::new(0).unwrap();
        assert_eq!(cluster.add(), Ok(NodeId::new(1)));
        cluster.call(SCORES.set("a", 1)).unwrap();
        assert_eq!(cluster.add(), Ok(NodeId::new(2)));
        assert_eq!(score(&cluster, 2), Some(1));
        let third = cluster.add_with_config(|config| {
            if let Bootstrap::Join { voter, .. } = &mut config.bootstrap {
                *voter = false;
            }
        });
        assert_eq!(third, Ok(NodeId::new(3)));
        assert_eq!(cluster.node(3).status().membership, Membership::Learner);
        cluster.remove(1).unwrap();
        cluster.call(SCORES.set("a", 2)).unwrap();
        assert_eq!((cluster.nodes().count(), score(&cluster, 3)), (2, Some(2)));
        assert!(matches!(cluster.remove(2), Err(Failure::NotExecuted(NotExecuted::Declined(_)))));
        assert_eq!(cluster.nodes().count(), 2);
    }

    #[test]
    fn a_remote_store_may_be_set() {
        let users: RemoteMap<u8, u8> = RemoteMap::new("users");
        let mut cluster = Cluster::new(3).unwrap();
        let silent = Failure::NotExecuted(NotExecuted::StoreUnavailable);
        assert_eq!(cluster.call(users.len()), Err(silent));
        cluster.set_remote_store(|call| match call.action() {
            RemoteAction::Execute { .. } | RemoteAction::ExecuteBatch { .. } => {
                RemoteResult::Completed(RemoteOutcome::Done(RemoteAnswer::Count(5)))
            }
            RemoteAction::Read(_) => {
                let outcome = RemoteOutcome::Done(RemoteAnswer::Count(7));
                RemoteResult::Read { row: None, outcome }
            }
            RemoteAction::Fail { .. } => unreachable!("this store reads every key"),
        });
        assert_eq!(cluster.call(users.len()), Ok(7));
        assert_eq!(cluster.call(users.clear()), Ok(5));
    }

    #[test]
    fn only_the_latest_events_are_kept() {
        let chat: Emitter<u32> = Emitter::new("chat");
        let mut cluster = Cluster::new(1).unwrap();
        cluster.call(chat.subscribe("e", ())).unwrap();
        for number in 0..70_000 {
            cluster.step(
                NodeId::new(1),
                Input::Request(RequestId::new(9), chat.notify("e", number).into_parts().unwrap().0),
            );
        }
        let events = cluster.take_events(1);
        let Some(Event::Emitted(last)) = events.last() else { panic!("{events:?}") };
        assert_eq!(chat.emitted(last).unwrap().unwrap().payload, 69_999);
        assert_eq!(events.len(), MAX_EVENTS);
        assert!(cluster.take_events(1).is_empty());
    }
}
