//! Groups without disks that lose all data: either all nodes restart at once, or two of three do
//! and the third follows.
//!
//! The nodes must not found a new group while any node still has data of the old one. After that,
//! they found a new group, which works and contains nothing of the old one.
//!
//! Acknowledged writes are lost with their group, so there is no history to check for
//! linearizability. All other checkers start again with each group.

use std::collections::BTreeSet;

use hamok::embedding::{Outcome, Reply};
use hamok::operating::{GroupId, Membership};
use hamok::{Map, Node, NodeId};
use hamok_sim::searches::Plan;
use hamok_sim::workloads::{Context, Invariant, Phase, Workload};
use hamok_sim::{Fault, Profile, Settings, SimTime, Simulation, Violation};

#[test]
fn all_nodes_restart_at_once() {
    for nodes in [3, 5] {
        for seed in 0..SEEDS {
            assert_eq!(run(seed, nodes, Losses { first: nodes, apart: 0 }), 0);
        }
    }
}

#[test]
fn two_of_three_nodes_restart_and_then_the_third() {
    let losses = Losses { first: 2, apart: 8 };
    let admitted: usize = (0..SEEDS).map(|seed| run(seed, 3, losses)).sum();
    println!(
        "in {SEEDS} runs, {admitted} nodes were admitted to a group that had lost its majority"
    );
}

/// How nodes are lost: the first ones together, the others after this number of maximum election
/// timeouts.
#[derive(Clone, Copy, Debug, Default)]
struct Losses {
    first: u64,
    apart: u64,
}

/// Returns how many nodes had to be lost twice.
fn run(seed: u64, nodes: u64, losses: Losses) -> usize {
    let mut workload = LosingWorkload { losses, ..LosingWorkload::default() };
    let report = Simulation::new(seed).plan(plan(seed, nodes)).run(&mut workload);
    assert!(report.passed(), "{report}");
    assert_eq!(workload.groups.len(), 1 + GENERATIONS, "each loss leads to a new group: {report}");
    workload.admitted
}

/// Returns a plan with many faults and without disks.
fn plan(seed: u64, nodes: u64) -> Plan {
    let mut settings = Settings::new();
    (settings.profile, settings.nodes) = (Profile::Storm, Some(nodes));
    settings.time = SimTime::from_secs(30);
    let mut plan = Plan::draw(&settings, seed);
    plan.faults.retain(|fault, _| !MEMBERSHIP_FAULTS.contains(fault));
    plan.diskless = true;
    (plan.spares, plan.upgrades) = (0, false);
    (plan.load.quiet, plan.load.burst) = (0, 0);
    plan.longest_fault = plan.longest_election();
    plan
}

/// Writes each key once, and loses the group after some writes.
#[derive(Debug, Default)]
struct LosingWorkload {
    losses: Losses,
    groups: BTreeSet<GroupId>,
    begun: u64,
    /// The first write since the last group was lost.
    first: u64,
    /// The number of acknowledged writes since then.
    taken: u64,
    /// All acknowledged writes, and those that were lost with their group.
    acknowledged: Vec<u64>,
    gone: Vec<u64>,
    /// Some nodes were lost. No write can succeed until the others are lost, too.
    between: bool,
    lost: usize,
    /// The number of nodes that the old group admitted in between. They are lost again.
    admitted: usize,
    violation: Option<Violation>,
    stopped: bool,
}

impl LosingWorkload {
    fn lose_first(&mut self, context: &mut Context<'_>) {
        let nodes = context.plan().nodes;
        if self.between || self.lost == GENERATIONS || self.taken < ENOUGH {
            return;
        }
        let Losses { first, apart } = self.losses;
        // The remaining nodes must have the data of the group.
        let is_voter = |node: &Node| node.status().membership == Membership::Voter;
        let has_data = |id| context.node(NodeId::new(id)).is_some_and(is_voter);
        if !(first + 1..=nodes).all(has_data) {
            return;
        }
        if !context.lose((1..=nodes).map(NodeId::new).take(first as usize), ABSENCE) {
            return;
        }
        self.between = true;
        self.first = self.begun + 1;
        context.timer(CLIENT, LOSE_OTHERS, apart * context.plan().longest_election());
    }

    /// Loses all nodes that still have data of the old group. These include nodes that the old
    /// leader admitted again before it noticed the loss of its majority.
    fn lose_others(&mut self, context: &mut Context<'_>) {
        let nodes = context.plan().node_ids();
        let has_group =
            |id: &NodeId| context.node(*id).is_some_and(|it| it.status().group.is_some());
        let others: Vec<NodeId> = nodes.filter(has_group).collect();
        self.admitted += others.iter().filter(|id| id.get() <= self.losses.first).count();
        if context.lose(others, ABSENCE) {
            (self.first, self.taken, self.between) = (self.begun + 1, 0, false);
            self.lost += 1;
            self.gone.clone_from(&self.acknowledged);
        }
    }

    fn write(&mut self, context: &mut Context<'_>) {
        self.begun += 1;
        let call = WRITTEN.set(self.begun, 0);
        let node = 1 + context.draw(0, self.begun) % context.plan().nodes;
        context.request(
            CLIENT,
            self.begun,
            NodeId::new(node),
            call.into_parts().expect("numbers can be encoded").0,
        );
    }

    fn report(&mut self, node: Option<NodeId>, text: &str) {
        self.violation.get_or_insert_with(|| SEPARATE_GROUPS.violated(node, text));
    }
}

impl Workload for LosingWorkload {
    fn on_start(&mut self, context: &mut Context<'_>) {
        context.timer(CLIENT, WRITE, WRITTEN_EVERY);
    }

    fn on_timer(&mut self, context: &mut Context<'_>, _: u64, token: u64) {
        if token == LOSE_OTHERS {
            return self.lose_others(context);
        }
        if !self.stopped {
            self.write(context);
            self.lose_first(context);
            context.timer(CLIENT, WRITE, WRITTEN_EVERY);
        }
    }

    fn on_reply(&mut self, _: &mut Context<'_>, _: u64, number: u64, reply: Reply) {
        if !matches!(reply.outcome(), Outcome::Done { .. }) {
            return;
        }
        self.acknowledged.push(number);
        let begun_since = number >= self.first;
        self.taken += u64::from(begun_since);
        if begun_since && self.between {
            self.report(None, "a write succeeded while only a part of the old group was lost");
        }
    }

    fn on_phase(&mut self, _: &mut Context<'_>, phase: Phase) {
        self.stopped |= phase == Phase::Liveness;
    }

    fn operations(&self) -> u64 {
        if self.lost == GENERATIONS && self.taken >= ENOUGH { u64::MAX } else { 0 }
    }

    /// Collects the groups of nodes that have applied a write.
    fn on_event(&mut self, context: &mut Context<'_>, id: NodeId, event: &hamok::events::Event) {
        if !matches!(event, hamok::events::Event::Changed(_)) {
            return;
        }
        self.groups.extend(context.node(id).and_then(|node| node.status().group));
    }

    fn on_end(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        for id in context.plan().node_ids() {
            let Some(written) = context.node(id).map(|node: &Node| node.map(&WRITTEN)) else {
                continue;
            };
            let is_there = |key: &u64| written.get(key).is_ok_and(|value| value.is_some());
            // An unacknowledged write may have arrived at the new group.
            if self.gone.iter().any(is_there) {
                self.report(Some(id), "the new group contains a write of the old one");
            }
        }
        self.violation.take().map_or(Ok(()), Err)
    }
}

const SEPARATE_GROUPS: Invariant =
    Invariant::new("WL", "a new group contains nothing of the lost one");
const WRITTEN: Map<u64, u64> = Map::new("written");
const SEEDS: u64 = 20;
/// The number of losses per run.
const GENERATIONS: usize = 3;
/// The number of writes before each loss.
const ENOUGH: u64 = 40;
const MEMBERSHIP_FAULTS: [Fault; 4] =
    [Fault::Wipe, Fault::RemoveNode, Fault::AddNode, Fault::Transfer];
const CLIENT: u64 = 1;
const WRITE: u64 = 0;
const LOSE_OTHERS: u64 = 1;
const WRITTEN_EVERY: u64 = 100_000;
/// The time until a lost node restarts.
const ABSENCE: u64 = 500_000;
