//! What a workload can see and do.

use hamok::embedding::{Identity, Request};
use hamok::internal::{Entry, SortedSet};
use hamok::operating::{Membership, Status};
use hamok::{Config, Node, NodeId};

use crate::coverage::{Mark, Use};
use crate::faults;
use crate::history::Tally;
use crate::observation::Invariant;
use crate::recording::Place;
use crate::setup::{Fault, Knobs, Moment, PastRuns, Plan, Rates, Rng, SimTime, Stream, request_of};
use crate::world::{AppliedEntry, KeyFault, Requester, SimEvent, World};

/// The access of a workload to the simulated nodes.
#[derive(Debug)]
pub struct Context<'a> {
    world: &'a mut World,
}

impl<'a> Context<'a> {
    pub(crate) fn new(world: &'a mut World) -> Self {
        Self { world }
    }

    /// Returns the simulated time.
    #[must_use]
    pub fn now(&self) -> SimTime {
        self.world.now
    }

    /// Returns the simulated time and the number of the step.
    #[must_use]
    pub fn moment(&self) -> Moment {
        self.world.moment()
    }

    /// Returns the plan of the run.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.world.plan
    }

    /// Returns a node to read its local copies, or `None` while it is down.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Option<&Node> {
        self.world.running(id)
    }

    /// Returns the latest identity of a node, or `None` before its first start.
    #[must_use]
    pub fn identity(&self, id: NodeId) -> Option<Identity> {
        self.world.nodes.get(&id)?.status.as_ref().map(|status| status.identity)
    }

    /// Returns whether clients should send nothing at the moment. Some bugs disappear with the next
    /// write and are only found in such periods.
    #[must_use]
    pub fn is_quiet(&self) -> bool {
        self.world.clients_are_quiet()
    }

    /// Returns whether clients should send without pauses at the moment.
    #[must_use]
    pub fn is_burst(&self) -> bool {
        self.world.bursts > 0
    }

    /// Returns a random number that only depends on the seed and the two keys.
    #[must_use]
    pub fn draw(&self, a: u64, b: u64) -> u64 {
        self.world.draws.raw(Stream::Embedder, a, b)
    }

    /// Returns whether a client's operation takes place. It does, except in the search for a
    /// smaller run with the same failure. `number` identifies the operation.
    #[must_use]
    pub fn takes_place(&self, client: u64, number: u64) -> bool {
        self.happens(Stream::Operation, client, number)
    }

    /// Ends the run with a violation of [`Invariant::APPLICATION`]. A panic has the same effect.
    ///
    /// The search for a smaller run distinguishes failures by their first words.
    pub fn fail(&mut self, text: impl Into<String>) {
        self.world.report(Err(Invariant::APPLICATION.violated(None, text)));
    }

    /// Adds a line to what the [picture](crate::reports::Picture) shows of a client.
    pub fn note(&mut self, client: u64, text: impl Into<String>) {
        self.world.record_note(Place::Client(client), text);
    }

    /// Sends a client's request to a node. If neither the request nor its reply is lost,
    /// [`Workload::on_reply`](super::Workload::on_reply) gets the reply with the same `token`. To
    /// [cancel](hamok::embedding::cancel) the request, use that token as its id.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn request(&mut self, client: u64, token: u64, node: NodeId, request: Request) {
        self.assert_exists(node);
        self.world.send_request(client, token, node, request);
    }

    /// Sends a request from a client in the node's own process. It does not cross the network. A
    /// node that is down ignores it.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn request_here(&mut self, client: u64, token: u64, node: NodeId, request: Request) {
        self.assert_exists(node);
        let (requester, request) = (Requester::LocalClient { client, token }, Box::new(request));
        self.world.queue.push(self.world.now, SimEvent::Request { node, requester, request });
    }

    /// Calls [`Workload::on_timer`](super::Workload::on_timer) after this many microseconds.
    pub fn timer(&mut self, client: u64, token: u64, after: u64) {
        let at = self.world.now.plus(after);
        self.world.queue.push(at, SimEvent::Timer { client, token });
    }

    /// Replaces the machine of a node by an empty one, which starts after `downtime` microseconds.
    /// The node loses its disk, and a new incarnation [joins](hamok::embedding::Bootstrap::Join) under the
    /// same id. This counts as [`Fault::Wipe`](crate::Fault::Wipe).
    ///
    /// Returns false and does nothing if the group could not continue without this disk, or if the
    /// faults have ended.
    ///
    /// # Panics
    /// If there is no such node.
    #[must_use = "the group may need this node"]
    pub fn replace(&mut self, id: NodeId, downtime: u64) -> bool {
        self.assert_exists(id);
        self.world.replace(id, downtime)
    }

    /// Crashes nodes and erases their disks, even if the group cannot continue without them. They
    /// restart after `downtime` microseconds as in their first start: founders
    /// [meet](hamok::embedding::Bootstrap::Discover). Each node counts as [`Fault::Wipe`](crate::Fault::Wipe).
    ///
    /// If no node has any data of the group after this, the nodes found a new group. The checkers
    /// treat it as unrelated. Acknowledged writes of the old group are lost, so a [`history`] over
    /// both groups is not linearizable.
    ///
    /// Returns false and does nothing if the faults have ended.
    ///
    /// # Panics
    /// If there is no such node.
    ///
    /// [`history`]: super::Workload::history
    #[must_use = "nothing happens after the faults have ended"]
    pub fn lose(&mut self, ids: impl IntoIterator<Item = NodeId>, downtime: u64) -> bool {
        let ids: SortedSet<NodeId> = ids.into_iter().collect();
        ids.iter().for_each(|&id| self.assert_exists(id));
        self.world.lose(&ids, downtime)
    }

    /// Counts a situation that this run has reached.
    pub(crate) fn reached(&mut self, mark: Mark) {
        self.world.observer.count(mark);
    }

    /// Returns the sum of all jumps of clocks so far, in microseconds.
    pub(crate) fn clock_jumps(&self) -> u64 {
        self.world.clock_jumps
    }

    /// Returns a running node that is a member of the group.
    pub(crate) fn member(&self, id: NodeId) -> Option<&Node> {
        let is_member =
            matches!(self.status(id)?.membership, Membership::Voter | Membership::Learner);
        self.node(id).filter(|_| is_member)
    }

    /// Returns whether a node runs, and the leader counts it as a member.
    pub(crate) fn is_in_latest_configuration(&self, id: NodeId) -> bool {
        let (Some(leader), Some(status)) = (self.world.leader(), self.status(id)) else {
            return false;
        };
        leader.configuration.contains(status.identity.peer)
    }

    /// Returns whether the run has had no fault, and its nodes have the default limits.
    pub(crate) fn is_calm(&self) -> bool {
        let plan = self.plan();
        self.world.counts.faults.is_empty()
            && !plan.upgrades
            && plan.knobs == Knobs::new(plan.nodes)
    }

    /// Lets all further messages arrive in order, as on connections.
    pub(crate) fn keep_messages_in_order(&mut self) {
        self.world.network.keep_order();
    }

    /// Returns the status of a running node after its last step.
    pub(crate) fn status(&self, id: NodeId) -> Option<&Status> {
        self.world.nodes.get(&id).filter(|node| node.up)?.status.as_ref()
    }

    /// Returns the ticks that a node has received since its start.
    pub(crate) fn ticks(&self, id: NodeId) -> u64 {
        self.world.nodes[&id].ticks
    }

    /// Returns the node that requests should prefer, because a fault lets it keep a conflicting tail.
    pub(crate) fn tail_victim(&self) -> Option<NodeId> {
        self.world.tail_victim()
    }

    /// Returns whether an operation on this key of the plain store has run more than once.
    pub(crate) fn is_disturbed_in_plain_store(&self, key: &[u8]) -> bool {
        self.world.external_store.plain.is_disturbed(key)
    }

    /// Lets the external store refuse a key for good.
    pub(crate) fn refuse_key(&mut self, map: &str, key: &[u8], fault: KeyFault) {
        self.world.external_store.faults.refuse(map, key, fault);
        self.world.counts.count_in_store(&format!("key of {map}: {fault:?}"));
    }

    pub(crate) fn is_healed(&self) -> bool {
        self.world.healed
    }

    /// Returns the number of messages that were sent during the faults and have arrived afterwards.
    pub(crate) fn late_messages(&self) -> u64 {
        self.world.late_messages
    }

    /// Puts the [options](crate::searches::Options) of the run into effect, before any node starts.
    pub(crate) fn use_options(&mut self) {
        self.world.has_own_clients = true;
        self.world.plan.use_options(self.world.options);
        self.world.rates = Rates::new(&self.world.plan);
    }

    /// While this is set, a group that has recovered need not agree again, since the trials of PG write.
    pub(crate) fn set_pending_trials(&mut self, are_pending: bool) {
        self.world.has_pending_trials = are_pending;
    }

    /// Records that the application beside a node is shutting down now.
    pub(crate) fn note_shutdown(&mut self, id: NodeId) {
        self.world.last_shutdowns.insert(id, self.world.now);
    }

    /// Returns whether the application beside a node was shutting down at this time, or later.
    pub(crate) fn has_shut_down_since(&self, id: NodeId, time: SimTime) -> bool {
        self.world.last_shutdowns.get(&id).is_some_and(|last| *last >= time)
    }

    /// Takes the next entry of the committed log, once a node has applied it.
    pub(crate) fn next_applied(&mut self) -> Option<AppliedEntry> {
        self.world.applied.entries.pop_front()
    }

    /// Returns the last entry that a node has appended.
    pub(crate) fn last_entry(&self, id: NodeId) -> Option<&Entry> {
        self.world.nodes[&id].issued.entries().last()
    }

    /// Perhaps crashes a node, in a run with crashes. Returns whether it did.
    pub(crate) fn restart(&mut self, id: NodeId, downtime: u64) -> bool {
        let world = &mut *self.world;
        let rate = if world.healed || world.plan.rate(Fault::Crash) == 0 { 0 } else { 500_000 };
        world.draws.chance(rate, Stream::Restart, id.get(), world.now.micros())
            && world.crash(id, Some(downtime))
    }

    /// Perhaps crashes a follower and transfers the leadership to it, in a run with both faults. The leader then
    /// appends nothing for an election timeout.
    pub(crate) fn transfer_in_vain(&mut self, leader: NodeId) {
        let (downtime, has_transfers) =
            (self.plan().longest_election(), self.plan().rate(Fault::Transfer) > 0);
        let target = self.plan().founders().find(|id| *id != leader && self.member(*id).is_some());
        if has_transfers && target.is_some_and(|id| self.restart(id, downtime)) {
            self.world.request_as_admin(
                leader,
                request_of(hamok::operating::transfer_leadership(target)),
            );
        }
    }

    /// Ends the run after an error, unless the invariant is switched off.
    pub(crate) fn judge(
        &mut self,
        invariant: Invariant,
        id: Option<NodeId>,
        result: Result<(), String>,
    ) {
        if result.is_err() && self.plan().checks(invariant.code) {
            self.world.report(result.map_err(|text| invariant.violated(id, text)));
        }
    }

    /// Counts calls whose results an invariant has judged.
    pub(crate) fn used(&mut self, uses: &[Use], invariant: Invariant) {
        self.world.usage.count_uses(uses, invariant.code);
    }

    /// Counts the settings of the nodes, and the completed calls of the clients and of the emitters.
    pub(crate) fn count_usage(&mut self, tally: &Tally) {
        self.world.usage.count_settings(self.world.nodes.values().map(|node| &node.config));
        for (label, outcomes) in tally.by_operation.iter().filter(|(_, it)| it.done > 0) {
            let Some((kind, method)) = label.split_once('.') else { continue };
            let (handle, code) = match kind {
                "map" => ("Map", "RL"),
                "queue" => ("Queue", "RL"),
                "record" => ("Record", "RL"),
                "remote-map" | "remote_map" => ("RemoteMap", "RL"),
                "emitter" => ("Emitter", "EM"),
                _ => continue,
            };
            self.world.usage.count(format!("{handle}::{method}"), code, outcomes.done);
        }
    }

    /// Returns the running member that has applied the most entries.
    pub(crate) fn latest_member(&self) -> Option<&Node> {
        let members = self.plan().node_ids().filter(|id| self.member(*id).is_some());
        self.node(members.max_by_key(|id| self.status(*id).map(|status| status.applied))?)
    }

    /// Returns whether a node is not paused.
    pub(crate) fn is_awake(&self, id: NodeId) -> bool {
        self.world.machines.get(id).is_some_and(|machine| machine.pause.is_none())
    }

    /// Returns a node whose program may read its locks now.
    pub(crate) fn node_for_locks(&self, id: NodeId) -> Option<&Node> {
        self.world.machines.get(id).filter(|_| self.is_awake(id))?.node_for_locks()
    }

    /// Returns the number of starts of a node.
    pub(crate) fn starts(&self, id: NodeId) -> u64 {
        self.world.machines.get(id).map_or(0, |machine| machine.starts)
    }

    /// Replaces the node of a machine while a function reads it.
    pub(crate) fn exchange_node(&mut self, id: NodeId, node: Option<Node>) -> Option<Node> {
        std::mem::replace(&mut self.world.machine(id).node, node)
    }

    /// Returns a node as it was at its last crash.
    pub(crate) fn crashed(&self, id: NodeId) -> Option<&Node> {
        self.world.machines[id].crashed.as_deref()
    }

    /// Returns the time on the clock of a node, in microseconds.
    pub(crate) fn local_time(&self, id: NodeId) -> u64 {
        self.world.machines[id].clock.time(self.world.now)
    }

    /// Returns when the clock of a node probably reaches this time, in microseconds from now.
    pub(crate) fn time_until(&self, id: NodeId, end: u64) -> u64 {
        self.world.machines[id].clock.time_until(self.world.now, end).unwrap_or(STALL_CHECK)
    }

    /// Returns how long the process of a node can use its locks, in microseconds of its clock.
    pub(crate) fn confirmed_for(&self, id: NodeId) -> u64 {
        self.world.machines[id].confirmed_until().saturating_sub(self.local_time(id))
    }

    /// Returns a configuration with the limits of a node.
    pub(crate) fn config(&self, id: NodeId) -> Config {
        self.plan().config(&self.world.draws, (id, 0), PastRuns::default())
    }

    /// Like [`fail`](Context::fail), for the program of a node.
    pub(crate) fn fail_at(&mut self, id: NodeId, text: String) {
        self.world.report(Err(Invariant::APPLICATION.violated(Some(id), text)));
    }

    /// Returns whether an operation takes place. It does unless the run only has chosen events.
    pub(crate) fn happens(&self, stream: Stream, a: u64, b: u64) -> bool {
        self.world.draws.happens(stream, a, b)
    }

    pub(crate) fn rng(&self, stream: Stream, a: u64, b: u64) -> Rng {
        self.world.draws.rng(stream, a, b)
    }

    /// Perhaps cuts off the holder of a lock that was granted at this log index.
    pub(crate) fn isolate_holder(&mut self, holder: NodeId, index: u64) {
        faults::isolate_holder(self.world, holder, index);
    }

    fn assert_exists(&self, id: NodeId) {
        assert!(self.world.machines.get(id).is_some(), "there is no node {id}");
    }
}

/// The time after which a timer checks again whether a clock runs, in microseconds.
const STALL_CHECK: u64 = 50_000;
