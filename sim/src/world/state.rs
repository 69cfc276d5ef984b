//! The state of the world, and how messages and requests travel through it.

use std::collections::{BTreeMap, VecDeque};

use hamok::embedding::{Bundle, Envelope, Input, Outcome, Output, Reply, Request, Stored};
use hamok::events::Event;
use hamok::internal::{AdminRequest, SortedMap, SortedSet};
use hamok::operating::Membership::{Learner, Voter};
use hamok::operating::{Role, Status};
use hamok::{Node, NodeId};

use super::applied::AppliedLog;
use super::backups::Backup;
use super::clock::Clock;
use super::counts::Counts;
use super::events::{EventQueue, Message, Requester, SimEvent};
use super::external_store::ExternalStore;
use super::link::{Endpoint, Link};
use super::machine::{Collected, Machine, Machines};
use super::members::GroupHistory;
use super::network::{Network, damaged};
use super::panics::catch_panic;
use super::recorder::Recorder;
use super::steady_load::SteadyLoad;
use super::trace_hash::TraceHash;
use crate::coverage::{Observer, Usage};
use crate::observation::{Checker, Invariant, NodeState, Selection, Violation};
use crate::recording::Place;
use crate::setup::{Draws, Fault, Moment, Options, PastRuns, Plan, Rates, SimTime};

/// The state of the world.
pub(crate) struct World {
    pub(crate) plan: Plan,
    /// The fault rates of the plan.
    pub(crate) rates: Rates,
    /// The options of the plan. They only apply if the workload uses them.
    pub(crate) options: Options,
    /// Whether the workload is that of the simulator. Others may use any call, and need not clean up.
    pub(crate) has_own_clients: bool,
    /// Whether the rule PG still has calls to try after the recovery.
    pub(crate) has_pending_trials: bool,
    /// When the application beside each node was last shutting down.
    pub(crate) last_shutdowns: SortedMap<NodeId, SimTime>,
    /// The remote maps that such a workload has dropped and written again, and not adopted yet.
    pub(crate) unadopted_maps: SortedSet<String>,
    /// Whether such a workload has asked to change the members.
    pub(super) workload_changes_members: bool,
    pub(crate) usage: Usage,
    /// Only kept in runs with a model.
    pub(crate) applied: AppliedLog,
    /// The number of messages that were sent during the faults and have arrived afterwards.
    pub(crate) late_messages: u64,
    /// Whether nodes may detect the end of a process, rightly or wrongly.
    pub(crate) reports_ends: bool,
    pub(crate) draws: Draws,
    pub(crate) now: SimTime,
    pub(crate) queue: EventQueue,
    pub(crate) network: Network,
    pub(crate) machines: Machines,
    /// What checkers see of each node.
    pub(crate) nodes: BTreeMap<NodeId, NodeState>,
    pub(crate) checkers: Vec<Box<dyn Checker>>,
    pub(super) selection: Selection,
    pub(crate) trace: TraceHash,
    /// Only set if the run is shown.
    pub(crate) recorder: Option<Recorder>,
    pub(crate) counts: Counts,
    pub(crate) observer: Observer,
    pub(crate) group: GroupHistory,
    pub(crate) external_store: ExternalStore,
    pub(super) backup: Option<Backup>,
    /// The step after which a backup begins or is completed.
    pub(super) backup_due: u64,
    pub(super) bundles: Bundles,
    /// The sum of all jumps of clocks, in microseconds.
    pub(crate) clock_jumps: u64,
    /// The number of overlapping periods in which clients send nothing.
    pub(crate) quiet_periods: u64,
    /// The number of overlapping periods in which clients send without pauses.
    pub(crate) bursts: u64,
    pub(crate) client_gate: ClientGate,
    pub(crate) served: Served,
    pub(crate) steady_load: SteadyLoad,
    /// Copies of messages to leaders. They are delivered when their receiver leads again.
    pub(super) kept_for_leader: SortedMap<NodeId, VecDeque<Message>>,
    /// See [`Step::exchanged`](crate::observation::Step::exchanged).
    pub(crate) exchanged: u64,
    /// See [`Step::sent`](crate::observation::Step::sent).
    pub(super) sent: Option<u64>,
    /// A leader is cut off when it appends a configuration without itself.
    pub(crate) isolates_departing_leader: bool,
    /// The node that receives no entries, so that it keeps a conflicting tail.
    pub(crate) keeps_tail: Option<NodeId>,
    /// The time before which no snapshot reaches that node.
    pub(crate) snapshots_wait_until: SimTime,
    /// All faults have ended.
    pub(crate) healed: bool,
    /// Events of nodes that the workload has not seen yet.
    pub(crate) emitted: Vec<(NodeId, Event)>,
    /// Empty buffers for the next step.
    pub(super) spare_inputs: Collected,
    pub(super) spare_outputs: Vec<Output>,
    pub(crate) stopped: Option<StopReason>,
}

/// Whether the phase of the run lets clients send requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClientGate {
    Open,
    /// Open until this time, or until the group has served a write and a read.
    OpenUntil(SimTime),
    Closed,
}

/// When the group first served the run's own requests.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Served {
    pub(crate) write: Option<SimTime>,
    pub(crate) read: Option<SimTime>,
}

/// The reason why a run stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StopReason {
    /// It completed all phases.
    Completed,
    /// It reached the number of steps in its settings.
    StepLimit,
    /// It took more steps than any run should.
    TooManySteps,
    Violated(Violation, Moment),
}

/// The open bundles with their envelopes: by sender, and then by receiver and whether they may overtake.
type Bundles = SortedMap<(NodeId, Option<(NodeId, bool)>), (Bundle, Vec<Envelope>)>;

impl World {
    /// Returns a world in which no node has started.
    pub(crate) fn new(mut plan: Plan, draws: Draws, checkers: Vec<Box<dyn Checker>>) -> Self {
        let (now, options) = (SimTime::ZERO, std::mem::take(&mut plan.options));
        let clock = Clock::new(now, plan.tick);
        let machines = Machines::new(plan.node_ids().count(), &clock);
        let nodes = plan.node_ids().map(|id| {
            let config = plan.config(&draws, (id, 0), PastRuns::default());
            let (issued, confirmed) = (Stored::new(), Stored::new());
            (id, NodeState { id, config, up: false, ticks: 0, status: None, issued, confirmed })
        });
        let nodes = nodes.collect();
        Self {
            rates: Rates::new(&plan),
            plan,
            options,
            has_own_clients: false,
            has_pending_trials: false,
            last_shutdowns: SortedMap::new(),
            workload_changes_members: false,
            unadopted_maps: SortedSet::new(),
            usage: Usage::default(),
            applied: AppliedLog::default(),
            late_messages: 0,
            reports_ends: true,
            draws,
            now,
            queue: EventQueue::default(),
            network: Network::default(),
            machines,
            nodes,
            selection: Selection::new(&checkers),
            checkers,
            trace: TraceHash::default(),
            recorder: None,
            counts: Counts::default(),
            observer: Observer::default(),
            group: GroupHistory::default(),
            external_store: ExternalStore::default(),
            backup: None,
            backup_due: 100,
            bundles: Bundles::new(),
            clock_jumps: 0,
            quiet_periods: 0,
            bursts: 0,
            client_gate: ClientGate::Open,
            served: Served::default(),
            steady_load: SteadyLoad::default(),
            kept_for_leader: SortedMap::new(),
            exchanged: 0,
            sent: None,
            isolates_departing_leader: false,
            keeps_tail: None,
            snapshots_wait_until: SimTime::ZERO,
            healed: false,
            emitted: Vec::new(),
            spare_inputs: Collected::default(),
            spare_outputs: Vec::new(),
            stopped: None,
        }
    }

    pub(crate) fn moment(&self) -> Moment {
        Moment { at: self.now, step: self.counts.steps }
    }

    /// Returns the node, unless it is down.
    pub(crate) fn running(&self, id: NodeId) -> Option<&Node> {
        self.machines.get(id)?.node.as_ref()
    }

    /// Returns the latest status of each running node.
    pub(crate) fn statuses(&self) -> impl Iterator<Item = &Status> {
        self.nodes.values().filter(|node| node.up).filter_map(|node| node.status.as_ref())
    }

    /// Returns the latest status of the leader with the highest term.
    pub(crate) fn leader(&self) -> Option<&Status> {
        self.statuses()
            .filter(|status| status.role == Role::Leader)
            .max_by_key(|status| status.term)
    }

    /// Stops the run at the first violation.
    pub(crate) fn report(&mut self, result: Result<(), Violation>) {
        if let (Err(violation), None) = (result, &self.stopped) {
            self.stopped = Some(StopReason::Violated(violation, self.moment()));
        }
    }

    pub(crate) fn machine(&mut self, id: NodeId) -> &mut Machine {
        &mut self.machines[id]
    }

    pub(crate) fn node_mut(&mut self, id: NodeId) -> &mut NodeState {
        self.nodes.get_mut(&id).expect("every node has a state from the start")
    }

    /// Returns whether clients should send nothing at the moment.
    pub(crate) fn clients_are_quiet(&self) -> bool {
        let Served { write, read } = self.served;
        self.quiet_periods > 0
            || match self.client_gate {
                ClientGate::Open => false,
                ClientGate::OpenUntil(end) => self.now > end || write.is_some() && read.is_some(),
                ClientGate::Closed => true,
            }
    }

    /// Sends an envelope over the network.
    pub(crate) fn send(&mut self, from: NodeId, envelope: &Envelope, bytes: Vec<u8>) {
        let to = envelope.to();
        self.counts.sent += 1;
        if self.machines.get(to).is_none() {
            return;
        }
        let link = Link::new(Endpoint::node(from), Endpoint::node(to));
        let sent_during_faults = !self.healed;
        let delivery = self.network.send(&self.plan, &self.draws, self.now, link);
        if let Some(recorder) = &mut self.recorder {
            recorder.send_envelope(from, envelope, &delivery);
        }
        if self.plan.options.bundles {
            self.pack(from, envelope);
        }
        if self.plan.options.backlogs && !self.healed {
            self.track_backlog(from, envelope, delivery);
        }
        let (exchanged, sent) = (self.exchanged + 1, self.counts.steps);
        let tick = Some(self.nodes[&from].ticks);
        let message = |bytes, damaged| Message {
            from,
            to,
            bytes,
            sent_during_faults,
            damaged,
            exchanged,
            sent,
            tick,
        };
        if let Some((after, forged)) = self.network.forge(&self.rates, &self.draws, link, &bytes) {
            self.counts.count_fault(Fault::Forge);
            self.queue.push(self.now.plus(after), SimEvent::Deliver(message(forged, false)));
        }
        if !self.healed && self.rates.of(Fault::Replay) > 0 {
            self.network.keep(&self.draws, link, (envelope.kind(), &bytes));
        }
        self.keep_for_leader(from, to, &bytes);
        if delivery.delayed {
            self.counts.count_fault(Fault::Delay);
        }
        if let Some(at) = delivery.duplicate {
            self.counts.count_fault(Fault::Duplicate);
            self.queue.push(at, SimEvent::Deliver(message(bytes.clone(), false)));
        }
        if delivery.dropped {
            self.counts.count_fault(Fault::Drop);
        }
        let Some(at) = delivery.arrives else { return };
        let message = match delivery.damage {
            Some(damage) => {
                self.counts.count_fault(Fault::Damage);
                let damaged = damaged(&bytes, damage);
                let differs = damaged != bytes;
                message(damaged, differs)
            }
            None => message(bytes, false),
        };
        self.queue.push(at, SimEvent::Deliver(message));
    }

    /// Returns the links between a node and all others, in both directions.
    pub(crate) fn links_of(&self, node: NodeId) -> Vec<Link> {
        let ids: Vec<NodeId> = self.plan.node_ids().collect();
        Link::between(Endpoint::node(node), &ids).collect()
    }

    /// Sends a client's request over the network.
    pub(crate) fn send_request(&mut self, client: u64, token: u64, node: NodeId, request: Request) {
        let link = Link::new(Endpoint::client(client), Endpoint::node(node));
        let delivery = self.network.send(&self.plan, &self.draws, self.now, link);
        let requester = Requester::Client { client, token };
        if let Some(recorder) = self.recorder_at(Place::Client(client)) {
            recorder.send_request((client, token), (node, &request), delivery.arrives);
        }
        if let Some(at) = delivery.arrives {
            let request = Box::new(request);
            self.queue.push(at, SimEvent::Request { node, requester, request });
        }
    }

    /// A message arrives at a node.
    pub(crate) fn deliver(&mut self, message: &Message) {
        let Message { from, to, ref bytes, damaged, sent_during_faults, exchanged, sent, tick } =
            *message;
        let link = Link::new(Endpoint::node(from), Endpoint::node(to));
        if self.network.is_cut(link) || self.machine(to).node.is_none() {
            return;
        }
        match catch_panic(|| Envelope::decode(bytes)) {
            Err(panic) => self.report(Err(Violation::panic(to, &panic))),
            Ok(Err(_)) if damaged => {}
            Ok(Ok(envelope)) if damaged => {
                let text = format!("a damaged message from {from} was decoded as {envelope}");
                self.report(Err(DAMAGE_DETECTED.violated(Some(to), text)));
            }
            // Late messages of the time with faults must not disturb the recovery.
            Ok(Ok(envelope)) if sent_during_faults && self.healed && moves_leader(&envelope) => {}
            Ok(Ok(envelope)) if self.protects_tail(&envelope) => {}
            Ok(Ok(envelope)) if self.delays_snapshot(&envelope) => {
                self.queue.push(self.snapshots_wait_until, SimEvent::Deliver(message.clone()));
            }
            Ok(Ok(envelope)) => {
                self.counts.delivered += 1;
                self.late_messages += u64::from(sent_during_faults && self.healed);
                self.on_arrival(&envelope, tick);
                let is_stuck = self.machine(to).progress < sent;
                let exchanged = if is_stuck { exchanged } else { 0 };
                self.sent = (sent > 0).then_some(sent);
                self.respond(exchanged, |world| world.feed(to, Input::Receive(envelope)));
                self.sent = None;
            }
            Ok(Err(error)) => {
                let text = format!("message from {from}: {error}");
                self.report(Err(DECODABLE.violated(Some(to), text)));
            }
        }
    }

    /// Runs an action that is caused by the last of `exchanged` messages.
    pub(crate) fn respond(&mut self, exchanged: u64, action: impl FnOnce(&mut Self)) {
        self.exchanged = exchanged;
        action(self);
        self.exchanged = 0;
    }

    /// A request arrives at a node.
    pub(crate) fn request(&mut self, node: NodeId, requester: Requester, request: Request) {
        if let Requester::Client { client, .. } = requester {
            let link = Link::new(Endpoint::client(client), Endpoint::node(node));
            if self.network.is_cut(link) {
                return;
            }
        }
        let machine = self.machine(node);
        if machine.node.is_some() {
            let request = machine.with_known_ids(requester, request);
            let id = machine.add_request(requester);
            self.counts.requests += 1;
            if matches!(requester, Requester::Client { .. } | Requester::LocalClient { .. }) {
                self.on_workload_request(node, id, &request);
            }
            self.feed(node, Input::Request(id, request));
        }
    }

    /// Sends a request of the administrator to a node. Returns false if the node is down.
    pub(crate) fn request_as_admin(&mut self, node: NodeId, request: Request) -> bool {
        let machine = self.machine(node);
        if machine.node.is_none() {
            return false;
        }
        let name = match request.administration() {
            Some(AdminRequest::Change(_)) => "change_members",
            Some(AdminRequest::Join { .. }) => "join",
            Some(AdminRequest::Leave) => "leave",
            Some(AdminRequest::Transfer(_)) => "transfer_leadership",
            Some(_) | None => "stop",
        };
        let joins = name == "join";
        let id = machine.add_request(if joins { Requester::AdminJoin } else { Requester::Admin });
        self.counts.requests += 1;
        self.usage.count_uses(&[("hamok", name)], if name == "stop" { "EO" } else { "AD" });
        self.group.on_request(node, id);
        self.feed(node, Input::Request(id, request));
        true
    }

    /// The administrator gets the reply of a node that was asked to join. The node may have refused,
    /// or may have had no opportunity to send a message. A node that is a member by its own log stops
    /// asking, although the leader may be removing it.
    pub(super) fn on_join_reply(&mut self, node: NodeId, reply: &Reply) {
        let membership = self.nodes[&node].status.as_ref().map(|status| status.membership);
        let is_member = matches!(membership, Some(Voter | Learner));
        if is_member || matches!(reply.outcome(), Outcome::NotExecuted(_)) {
            self.machine(node).rejoins = false;
        }
    }

    /// Begins a load on these nodes. Each always has `concurrent` pending writes.
    pub(crate) fn begin_load(&mut self, nodes: &[NodeId], concurrent: u64) {
        for (at, write) in self.steady_load.begin(self.now, nodes, concurrent) {
            self.queue.push(at, write);
        }
    }

    /// Returns whether a request of the administrator has no reply.
    pub(crate) fn has_admin_requests(&self) -> bool {
        let mut pending = self.machines.iter().flat_map(|machine| machine.pending.values());
        pending.any(|requester| matches!(requester, Requester::Admin | Requester::AdminJoin))
    }
}

impl std::fmt::Debug for World {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("World").field("now", &self.now).finish_non_exhaustive()
    }
}

/// Returns whether the envelope is the last step of a change of members or of a leadership
/// transfer. The leader may have given up the transfer, but the receiver still starts an election.
fn moves_leader(envelope: &Envelope) -> bool {
    matches!(envelope.kind(), "Admin" | "TimeoutNow")
}

const DECODABLE: Invariant = Invariant::new("MD", "every sent message can be decoded");
const DAMAGE_DETECTED: Invariant = Invariant::new("DD", "no damaged message can be decoded");

#[cfg(test)]
pub(crate) mod testing {
    use super::*;
    use crate::checkers::testing::{Nodes, Recording};
    use crate::setup::{Profile, Settings};

    /// Returns a plan with only these faults.
    pub(crate) fn calm_plan(faults: &[(Fault, u32)]) -> Plan {
        let faults = faults.iter().copied().collect();
        Plan::draw(&Settings { profile: Profile::Calm, faults, ..Settings::new() }, 1)
    }

    /// Returns the world of a healthy group.
    pub(crate) fn voters(count: u64) -> World {
        world_of(Recording::of_healthy(count).nodes())
    }

    /// Returns a world with these nodes. Only what checkers see of them is set.
    pub(crate) fn world_of(nodes: &Nodes) -> World {
        let plan = Plan { nodes: nodes.len() as u64, ..calm_plan(&[]) };
        let mut world = World::new(plan, Draws::new(1, &[]), Vec::new());
        world.nodes = nodes.clone();
        for status in world.nodes.values().filter_map(|node| node.status.as_ref()) {
            world.group.update(status);
        }
        world
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::Recording;

    /// In swarm seed 32019 a `TimeoutNow` arrived after its transfer had been given up and while
    /// another follower was isolated. That follower was blamed for the new term.
    #[test]
    fn a_transfer_that_began_during_faults_does_not_disturb_the_recovery() {
        let recording = Recording::of_snapshots();
        let envelope = recording.envelope("TimeoutNow");
        let (from, to) = (NodeId::new(1), NodeId::new(2));
        for (sent_during_faults, healed, arrives) in
            [(false, false, true), (true, false, true), (false, true, true), (true, true, false)]
        {
            let mut world = World::new(testing::calm_plan(&[]), Draws::new(1, &[]), Vec::new());
            world.start(to, 0);
            world.healed = healed;
            let message = Message::replayed(from, to, envelope.encode());
            world.deliver(&Message { sent_during_faults, ..message });
            assert_eq!(
                world.counts.delivered,
                u64::from(arrives),
                "{sent_during_faults}, {healed}"
            );
        }
    }
}
