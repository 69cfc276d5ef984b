//! Replaces all machines of a group of five by empty ones, one after the other and several times,
//! while clients use the group and the network is faulty. No acknowledged write may be lost, and
//! writes must not stop for longer than a few election timeouts.

use hamok::embedding::{Outcome, Reply};
use hamok::events::Event;
use hamok::operating::{Role, Status};
use hamok::{Map, Node, NodeId};
use hamok_sim::searches::Plan;
use hamok_sim::workloads::{Clients, Context, Invariant, Phase, Workload};
use hamok_sim::{Fault, Profile, Settings, SimTime, Simulation, Violation};

#[test]
fn no_write_is_lost_when_all_machines_are_replaced() {
    let (mut replaced, mut leaders, mut longest) = (0, 0, 0);
    for seed in 0..SEEDS {
        let plan = plan(seed);
        let unit = plan.longest_election();
        let bound = MOST_ELECTIONS * unit + plan.longest_fault;
        let mut workload = ReplacingWorkload::default();
        let report = Simulation::new(seed).plan(plan).run(&mut workload);
        assert!(report.passed(), "{report}");
        println!("seed {seed}: {workload}");
        assert_eq!(report.counts.faults[&Fault::Wipe], workload.replaced);
        assert!(workload.replaced >= NODES, "{workload}: {report}");
        assert!(workload.writer.longest_gap <= bound, "{workload}: {report}");
        replaced += workload.replaced;
        leaders += workload.leaders;
        longest = longest.max(workload.writer.longest_gap);
    }
    let unit = plan(0).longest_election();
    println!(
        "{replaced} replacements, {leaders} of leaders; at most {} s without an acknowledged \
         write, \
         which is {}.{:02} maximum election timeouts",
        seconds(longest),
        longest / unit,
        longest % unit * 100 / unit,
    );
    assert!(leaders >= SEEDS, "each run replaces a leader, but there were only {leaders}");
}

/// Returns a plan with network faults only. None lasts longer than the maximum election timeout.
fn plan(seed: u64) -> Plan {
    let mut settings = Settings::new();
    (settings.profile, settings.nodes) = (Profile::Storm, Some(NODES));
    // The clients are slow and cannot send more operations in this time.
    (settings.time, settings.operations) = (SimTime::from_secs(40), 100);
    let mut plan = Plan::draw(&settings, seed);
    plan.faults.retain(|fault, _| NETWORK.contains(fault));
    (plan.spares, plan.upgrades, plan.departure) = (0, false, false);
    (plan.load.quiet, plan.load.burst) = (0, 0);
    plan.longest_fault = plan.longest_election();
    plan.knobs.snapshot_chunk_bytes = 1_000;
    plan
}

/// Replaces the machines one after the other, while the simulator's clients and a writer use the
/// group.
#[derive(Default)]
struct ReplacingWorkload {
    clients: Clients,
    writer: Writer,
    /// The time when the group was first complete.
    began: Option<SimTime>,
    /// The nodes that are not replaced yet in this round.
    due: Vec<NodeId>,
    /// The time of the last replacement, until the group is complete again.
    replacing_since: Option<SimTime>,
    longest_replacement: u64,
    replaced: u64,
    leaders: u64,
    /// The result of the check after the group has recovered. Later, followers are cut off again.
    result: Option<Result<(), Violation>>,
}

/// Writes each key once, through any node, without pauses. Faults do not isolate it.
#[derive(Default)]
struct Writer {
    begun: u64,
    acknowledged: Vec<u64>,
    last: SimTime,
    longest_gap: u64,
    stopped: bool,
}

impl ReplacingWorkload {
    /// Replaces the next machine, if the group is complete.
    fn replace_next(&mut self, context: &mut Context<'_>) {
        let Some(leader) = leader_of_complete_group(context) else { return };
        let now = context.now();
        if self.began.is_none() {
            (self.began, self.writer.last) = (Some(now), now);
        }
        if let Some(since) = self.replacing_since.take() {
            self.longest_replacement = self.longest_replacement.max(now.since(since));
        }
        if now >= context.plan().time && self.replaced >= NODES {
            return;
        }
        if self.due.is_empty() {
            self.due = context.plan().node_ids().collect();
        }
        // Each round begins with the leader.
        let is_first = self.due.len() as u64 == NODES;
        let position = self.due.iter().position(|&id| is_first && id == leader).unwrap_or(0);
        let id = self.due[position];
        if context.replace(id, context.draw(1, self.replaced) % LONGEST_ABSENCE) {
            self.due.remove(position);
            self.replaced += 1;
            self.leaders += u64::from(id == leader);
            self.replacing_since = Some(now);
        }
    }
}

impl Writer {
    fn write(&mut self, context: &mut Context<'_>, client: u64) {
        self.begun += 1;
        let call = WRITTEN.set(self.begun, client);
        let node = NodeId::new(1 + context.draw(0, self.begun) % NODES);
        context.request(
            client,
            self.begun,
            node,
            call.into_parts().expect("numbers can be encoded").0,
        );
    }

    fn on_reply(&mut self, now: SimTime, number: u64, reply: &Reply) {
        if !matches!(reply.outcome(), Outcome::Done { .. }) {
            return;
        }
        // A delayed reply does not show that the group works now.
        let is_latest = self.acknowledged.iter().all(|&other| other < number);
        self.acknowledged.push(number);
        if is_latest && !self.stopped {
            self.measure_gap(now);
            self.last = now;
        }
    }

    fn measure_gap(&mut self, now: SimTime) {
        self.longest_gap = self.longest_gap.max(now.since(self.last));
    }
}

impl Workload for ReplacingWorkload {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.clients.on_start(context);
        let own = own_client(context);
        context.timer(own, REPLACE, REPLACE_INTERVAL);
        context.timer(own, WRITE, WRITE_INTERVAL);
    }

    fn on_reply(&mut self, context: &mut Context<'_>, client: u64, token: u64, reply: Reply) {
        if client == own_client(context) {
            self.writer.on_reply(context.now(), token, &reply);
        } else {
            self.clients.on_reply(context, client, token, reply);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        if client != own_client(context) {
            return self.clients.on_timer(context, client, token);
        }
        if self.writer.stopped {
            return;
        }
        if token == REPLACE {
            self.replace_next(context);
            context.timer(client, REPLACE, REPLACE_INTERVAL);
        } else {
            if self.began.is_some() {
                self.writer.write(context, client);
            }
            context.timer(client, WRITE, WRITE_INTERVAL);
        }
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        self.clients.on_event(context, node, event);
    }

    fn on_phase(&mut self, context: &mut Context<'_>, phase: Phase) {
        if phase == Phase::Liveness {
            self.writer.measure_gap(context.now());
            self.writer.stopped = true;
        }
        if phase == Phase::Settled {
            self.result = Some(self.check(context));
        }
        self.clients.on_phase(context, phase);
    }

    /// Returns 0 until all machines are replaced.
    fn operations(&self) -> u64 {
        let finished = self.replaced >= NODES && self.replacing_since.is_none();
        if finished { self.clients.operations() } else { 0 }
    }

    fn is_idle(&self) -> bool {
        self.clients.is_idle()
    }

    fn history(&self) -> Option<&hamok_sim::history::History> {
        Some(self.clients.history())
    }

    fn on_end(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        self.clients.on_end(context)?;
        self.result.take().unwrap_or(Ok(()))
    }
}

impl ReplacingWorkload {
    /// Checks that all machines are back and contain all acknowledged writes.
    fn check(&self, context: &Context<'_>) -> Result<(), Violation> {
        let violation = |node, text: &str| Err(KEEPS_WRITES.violated(node, text));
        if self.replacing_since.is_some() || leader_of_complete_group(context).is_none() {
            return violation(None, "the group is not complete again");
        }
        for id in context.plan().node_ids() {
            let node = context.node(id).expect("all nodes of a complete group run");
            let written = node.map(&WRITTEN);
            let is_there = |key: &u64| written.get(key).is_ok_and(|value| value.is_some());
            if !self.writer.acknowledged.iter().all(is_there) {
                return violation(Some(id), "an acknowledged write is lost");
            }
        }
        Ok(())
    }
}

impl std::fmt::Display for ReplacingWorkload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Writer { begun, ref acknowledged, longest_gap, .. } = self.writer;
        write!(
            f,
            "{} replaced, {} of them leaders, each within {} s; {} of {begun} writes acknowledged, \
             at most {} s apart",
            self.replaced,
            self.leaders,
            seconds(self.longest_replacement),
            acknowledged.len(),
            seconds(longest_gap),
        )
    }
}

/// Returns the leader if all nodes run and are voters.
fn leader_of_complete_group(context: &Context<'_>) -> Option<NodeId> {
    let statuses: Option<Vec<Status>> =
        context.plan().node_ids().map(|id| context.node(id).map(Node::status)).collect();
    let statuses = statuses?;
    let leaders = statuses.iter().filter(|status| status.role == Role::Leader);
    let leader = leaders.max_by_key(|status| status.term)?;
    let configuration = &leader.configuration;
    let is_complete = !configuration.is_joint()
        && configuration.voters().count() == statuses.len()
        && statuses.iter().all(|status| configuration.is_voter(status.identity.peer));
    is_complete.then_some(leader.identity.peer.id)
}

/// Returns a client number that no fault isolates.
fn own_client(context: &Context<'_>) -> u64 {
    context.plan().clients + 1
}

fn seconds(micros: u64) -> String {
    format!("{}.{:03}", micros / 1_000_000, micros / 1_000 % 1_000)
}

const KEEPS_WRITES: Invariant =
    Invariant::new("WL", "a group keeps acknowledged writes when its machines are replaced");
const WRITTEN: Map<u64, u64> = Map::new("written");
const SEEDS: u64 = 20;
const NODES: u64 = 5;
const NETWORK: [Fault; 6] =
    [Fault::Drop, Fault::Delay, Fault::Partition, Fault::OneWay, Fault::IsolateLeader, Fault::Flap];
/// The limit for the time without a write: this number of maximum election timeouts, plus the
/// longest fault.
const MOST_ELECTIONS: u64 = 3;
const REPLACE: u64 = 0;
const WRITE: u64 = 1;
const REPLACE_INTERVAL: u64 = 100_000;
const WRITE_INTERVAL: u64 = 50_000;
/// The maximum time until the new machine starts.
const LONGEST_ABSENCE: u64 = 2_000_000;
