//! The phases of a run.
//!
//! In the *safety* phase faults occur. Some runs end it with an interrupted removal of the leader.
//! Then all faults end, and in the *liveness* phase the group must recover within a time limit. Then
//! a follower is *isolated* and *returns*, which must not disturb the group, or leadership is
//! *transferred* under load, which must succeed, or a slow follower must *catch up* under load, or the group
//! must continue its *service* during one ordinary fault.

use std::collections::BTreeSet;

use hamok::embedding::{Bootstrap, Input};
use hamok::internal::{Entry, EntryContent, SortedSet};
use hamok::operating::{Index, Membership, Role};
use hamok::{Map, NodeId, Ticks};

use super::progress::{LastStage, Stage, copy_served};
use super::recovered::check_recovered;
use super::run::Run;
use crate::observation::{LivenessResult, Phase};
use crate::setup::{Knobs, Stream, request_of};
use crate::world::{NOMINAL, Requester, SimEvent, StopReason, World};

impl Run<'_> {
    /// Checks whether the current phase is over.
    pub(super) fn check_phase(&mut self) {
        let now = self.world.now;
        match self.phases.stage {
            Stage::Safety => {
                let plan = &self.world.plan;
                let has_operations = self.workload.operations() >= plan.operations;
                let time = plan.time.micros();
                let is_late = now.micros() >= time.saturating_mul(MAX_EXTENSION);
                let is_over = now.micros() >= time && (has_operations || is_late);
                if is_over && !self.begin_departure() {
                    self.begin_liveness(None);
                }
            }
            Stage::Departure { crashes, until } if now >= until => {
                self.begin_liveness(Some(crashes));
            }
            Stage::Liveness => self.check_liveness(),
            Stage::Isolation { until } if now >= until => self.begin_return(),
            Stage::Return { until } if now >= until => self.end_return(),
            Stage::BeforeTransfer { request, until } if now >= until => {
                self.request_transfer(request);
            }
            Stage::CatchUp { until } if now >= until => self.begin_keep_up(),
            Stage::KeepUp { until } if now >= until => self.end_keep_up(),
            Stage::Departure { .. }
            | Stage::Isolation { .. }
            | Stage::Return { .. }
            | Stage::BeforeTransfer { .. }
            | Stage::CatchUp { .. }
            | Stage::KeepUp { .. } => {}
            Stage::Service(service) => self.check_service(service),
            Stage::Transfer { leader } => self.check_transfer(leader),
            Stage::Lag { follower, until } => self.check_lag(follower, until),
        }
        if self.world.stopped.is_none() {
            self.world.queue.push(now.plus(CHECK_INTERVAL), SimEvent::CheckPhase);
        }
    }

    /// Ends all faults. `lost` crashes and stays down, if the group can continue without it.
    fn begin_liveness(&mut self, lost: Option<NodeId>) {
        let world = &mut self.world;
        if world.plan.is_hostile() {
            // A group that accepts forged messages need not recover.
            world.stopped = Some(StopReason::Completed);
            return;
        }
        crash_outdated(world);
        if let Some(lost) = lost {
            world.crash(lost, None);
        }
        heal(world);
        let healthy = restart(world, lost);
        let began = world.now;
        let deadline = began.plus(ELECTIONS_TO_RECOVER * world.plan.longest_election());
        let deadline = deadline.plus(joining_nodes(world, &healthy) * joining_time(world));
        let deadline = deadline.plus(replication_time(world, &healthy) + world.plan.longest_hang());
        let lasts = healthy.iter().map(|id| world.nodes[id].issued.last().index);
        self.phases.earlier_entries = lasts.max().unwrap_or_default();
        self.phases.liveness = Some(LivenessResult {
            began,
            deadline,
            healthy,
            write_served: None,
            read_served: None,
            agreed: None,
            disagreement: String::new(),
        });
        self.enter(Stage::Liveness, Phase::Liveness);
    }

    /// Lets the tasks and workers of a group that has recovered in time finish. The nodes cannot agree
    /// while they write, so they must do so again afterwards. If the workers leave no moment to agree, a
    /// group counts as recovered once all members have applied 100 entries that were written after the faults.
    fn awaits_application(&mut self) -> bool {
        let (now, Some(liveness)) = (self.world.now, &mut self.phases.liveness) else {
            return false;
        };
        let (plan, busy) = (&self.world.plan, Index::new(self.phases.earlier_entries.get() + 100));
        let keeps_up = now.plus(CHECK_INTERVAL) >= liveness.deadline
            && have_members_applied(&self.world, &liveness.healthy, busy);
        let is_working = match self.phases.settled {
            true => self.world.has_pending_trials || plan.application && !self.workload.is_idle(),
            false => plan.application && keeps_up,
        };
        let waits = is_working && now <= liveness.deadline.min(liveness.began.plus(3 * PATIENCE));
        if waits {
            liveness.deadline = liveness.deadline.max(now.plus(serving_time(&self.world)));
        }
        waits
    }

    /// Whether the last entry of the leader only contains time, or is hidden by a snapshot.
    fn ends_with_time(&self) -> bool {
        let log = self.world.leader().map(|it| &self.world.nodes[&it.identity.peer.id].issued);
        let is_time = |it: &Entry| matches!(it.content(), Some(EntryContent::Time(_)));
        log.is_some_and(|log| log.entries().last().is_none_or(is_time))
    }

    fn check_liveness(&mut self) {
        if self.awaits_application() {
            return;
        }
        let now = self.world.now;
        let Some(mut liveness) = self.phases.liveness.take() else { return };
        copy_served(&self.world, &mut liveness);
        replace_lost_contacts(&mut self.world, &liveness.healthy);
        match check_recovered(&self.world, &liveness.healthy) {
            Ok(()) => _ = liveness.agreed.get_or_insert(now),
            // A group that has agreed still appends the time while a distant deadline is pending.
            // Other workloads may also leave schedules and entries that expire.
            Err(_)
                if liveness.agreed.is_some()
                    && self.phases.settled
                    && (self.ends_with_time() || !self.world.has_own_clients)
                    && now < liveness.deadline.plus(2 * PATIENCE) =>
            {
                self.phases.liveness = Some(liveness);
                return;
            }
            Err(text) => {
                liveness.agreed = None;
                liveness.disagreement = text;
            }
        }
        if liveness.agreed.is_some() {
            liveness.disagreement.clear();
            // The group starts to serve requests now, which takes additional time.
            if self.phases.recovers_silently {
                self.phases.recovers_silently = false;
                liveness.deadline = liveness.deadline.max(now).plus(serving_time(&self.world));
            }
        }
        let served = liveness.write_served.is_some() && liveness.read_served.is_some();
        if !served && !self.phases.recovers_silently {
            self.probe(&liveness.healthy);
        }
        let settled = served && liveness.agreed.is_some();
        let first_settled = settled && !std::mem::replace(&mut self.phases.settled, settled);
        let overdue = now >= liveness.deadline;
        // Running calls may complete, so that few outcomes stay unknown.
        let is_busy = !self.workload.is_idle() || self.world.has_admin_requests();
        // A write that a fault has delayed would let the leader step down in the last stage.
        let is_writing = self.world.leader().is_some_and(|it| it.load.unconfirmed_writes > 0);
        let waits = (is_busy || is_writing) && now < liveness.deadline.plus(PATIENCE);
        let healthy = liveness.healthy.clone();
        self.phases.liveness = Some(liveness);
        self.world.client_gate = self.phases.client_gate();
        if first_settled {
            self.enter(Stage::Liveness, Phase::Settled);
        } else if settled && !waits {
            self.begin_last_stage(&healthy);
        } else if overdue && !settled {
            if self.world.has_workload_lost_majority() {
                self.phases.liveness = None;
            }
            self.world.stopped = Some(StopReason::Completed);
        }
    }

    /// Sends a write and a read to one of the members.
    pub(super) fn probe(&mut self, healthy: &BTreeSet<NodeId>) {
        let (world, phases) = (&mut self.world, &mut self.phases);
        if world.now.since(phases.last_probe) < PROBE_INTERVAL {
            return;
        }
        phases.last_probe = world.now;
        phases.probes += 1;
        let number = phases.probes;
        let is_member = |id: &&NodeId| {
            let status = world.nodes[*id].status.as_ref();
            status
                .is_some_and(|it| matches!(it.membership, Membership::Voter | Membership::Learner))
        };
        let mut members: Vec<NodeId> = healthy.iter().filter(is_member).copied().collect();
        let stopped = members.extract_if(.., |id| world.machines[*id].is_stopped).count();
        if stopped > 0 && members.is_empty() {
            // The workload has stopped all members, so they only have to agree.
            world.served.write.get_or_insert(world.now);
            world.served.read.get_or_insert(world.now);
        }

        let turn = usize::try_from(number).expect("there are few probes");
        let Some(&node) = members.get(turn % members.len().max(1)) else { return };
        let key = 0;
        let write = request_of(PROBED.set(key, number));
        let read = request_of(PROBED.read(key));
        for (requester, request) in [(Requester::WriteProbe, write), (Requester::ReadProbe, read)] {
            let request = Box::new(request);
            world.queue.push(world.now, SimEvent::Request { node, requester, request });
        }
    }

    /// Disturbs the healthy group once more, or ends the run.
    fn begin_last_stage(&mut self, healthy: &BTreeSet<NodeId>) {
        if self.world.may_reject_writes() {
            self.world.stopped = Some(StopReason::Completed);
            return;
        }

        let leader = healthy.iter().find_map(|&id| {
            let status = self.world.nodes[&id].status.as_ref()?;
            (status.role == Role::Leader).then_some((id, status.term))
        });
        if leader.is_some_and(|(leader, _)| {
            self.begin_lag(healthy, leader) || self.begin_service(healthy, leader)
        }) {
            return;
        }
        let begun = match (leader, self.phases.last_stage) {
            (Some(leader), LastStage::Isolation) => self.begin_isolation(healthy, leader),
            (Some((leader, _)), LastStage::Transfer) => self.begin_transfer(healthy, leader),
            (None, _) | (_, LastStage::None) => false,
        };
        if !begun {
            self.world.stopped = Some(StopReason::Completed);
        }
    }

    pub(super) fn enter(&mut self, stage: Stage, phase: Phase) {
        self.phases.stage = stage;
        self.world.client_gate = self.phases.client_gate();
        self.announce(phase);
    }
}

/// Returns whether there is a leader, and its members among these nodes have applied an entry.
fn have_members_applied(world: &World, nodes: &BTreeSet<NodeId>, index: Index) -> bool {
    let Some(leader) = world.leader() else { return false };
    let mut members = leader.configuration.peers().filter(|peer| nodes.contains(&peer.id));
    members.all(|peer| world.nodes[&peer.id].status.as_ref().is_some_and(|it| it.applied >= index))
}

/// Crashes the nodes that must restart: those with a failed disk, those that were not upgraded, and
/// all that run in lockstep.
fn crash_outdated(world: &mut World) {
    let (upgrades, lockstep) = (world.plan.upgrades, world.plan.lockstep);
    for id in world.plan.node_ids() {
        let machine = world.machine(id);
        let upgraded = std::mem::replace(&mut machine.past.upgraded, upgrades);
        if upgraded != upgrades || machine.disk.has_failed() || lockstep {
            world.crash(id, None);
        }
    }
}

/// Names the members to each founder that has missed the founding, if it and all its peers were removed since.
/// A node can only join through a member.
fn replace_lost_contacts(world: &mut World, healthy: &BTreeSet<NodeId>) {
    let Some(leader) = world.leader() else { return };
    let members = Vec::from_iter(leader.configuration.peers().map(|peer| peer.id));

    for &id in healthy {
        let state = &world.nodes[&id];
        let Bootstrap::Discover { peers } = &state.config.bootstrap else { continue };
        let lists_member = peers.iter().any(|peer| members.contains(peer));
        if state.issued.group().is_some() || members.contains(&id) || lists_member {
            continue;
        }

        let Some(node) = &mut world.machine(id).node else { continue };
        node.set_contacts(&members, false);
        world.feed(id, Input::Tick(Ticks::ZERO));
    }
}

/// Ends all faults permanently.
fn heal(world: &mut World) {
    world.healed = true;
    world.quiet_periods = 0;
    world.bursts = 0;
    world.network.heal();
    let (now, lockstep) = (world.now, world.plan.lockstep);
    for id in world.plan.node_ids() {
        let machine = world.machine(id);
        machine.disk.heal();
        machine.clock.set_rate(now, NOMINAL);
        machine.clock.set_stalled(now, false);
        if lockstep {
            machine.clock.reset(now);
        }
        while world.machine(id).pause.is_some() {
            world.resume(id);
        }
        world.schedule_wake(id);
    }
}

/// Restarts the nodes that are down: all, all except `lost`, or as many as the group needs. Returns
/// the nodes that run then.
fn restart(world: &mut World, lost: Option<NodeId>) -> BTreeSet<NodeId> {
    let mut rng = world.draws.rng(Stream::Phases, 1, 0);
    let max_down = rng.between(0, world.plan.nodes);
    let max_down = if rng.chance(MINORITY_STAYS_DOWN) { max_down } else { 0 };
    let mut healthy = BTreeSet::new();
    let mut down = SortedSet::new();
    for id in world.plan.node_ids() {
        let machine = world.machine(id);
        let start = machine.starts;
        if machine.node.is_some() {
            healthy.insert(id);
            continue;
        }
        down.insert(id);
        let may_stay_down = match lost {
            Some(lost) => id == lost,
            None => down.len() as u64 <= max_down,
        };
        if may_stay_down && world.can_lose(&down) {
            // This cancels the restart that is already scheduled.
            world.machine(id).starts += 1;
        } else {
            down.remove(&id);
            healthy.insert(id);
            world.queue.push(world.now, SimEvent::Start { node: id, start });
        }
    }
    healthy
}

/// Returns how many of these nodes must still become voters.
fn joining_nodes(world: &World, healthy: &BTreeSet<NodeId>) -> u64 {
    let voters = world.leader().into_iter().flat_map(|leader| leader.configuration.voters());
    healthy.difference(&voters.map(|peer| peer.id).collect()).count() as u64
}

/// Returns the time in which one node can join. It becomes a learner and then a voter, and each
/// change waits for others.
fn joining_time(world: &World) -> u64 {
    4 * world.plan.longest_election()
}

/// Returns the time in which the shortest log can catch up with the longest.
fn replication_time(world: &World, healthy: &BTreeSet<NodeId>) -> u64 {
    let statuses = || healthy.iter().map(|id| world.nodes[id].status.as_ref());
    let lasts = || statuses().map(|status| status.map_or(Index::ZERO, |it| it.last.index));
    let (Some(longest), Some(shortest)) = (lasts().max(), lasts().min()) else { return 0 };
    let bytes = statuses().flatten().map(|it| it.load.log_bytes).max().unwrap_or(0);
    let round_trip = 2 * world.plan.latency.1 + world.plan.disk.1;
    round_trips(longest.since(shortest), bytes, &world.plan.knobs) * round_trip
}

/// Returns the number of round trips for these entries. If the windows are small, each entry can
/// take one.
fn round_trips(entries: u64, bytes: u64, knobs: &Knobs) -> u64 {
    let messages = knobs.max_inflight_messages.saturating_mul(knobs.max_message_bytes);
    let window = knobs.max_inflight_bytes.min(messages).max(1);
    entries.min(2 * bytes / window)
}

/// Returns the time in which a group with a leader serves a write and a read.
fn serving_time(world: &World) -> u64 {
    4 * world.plan.longest_election() + world.plan.knobs.request_timeout * world.plan.tick
}

/// The map that probes write and read.
const PROBED: Map<u64, u64> = Map::new("hamok-sim probe");
/// A healthy group must recover within this number of maximum election timeouts.
const ELECTIONS_TO_RECOVER: u64 = 20;
/// The safety phase waits for its operations up to this many times its duration.
const MAX_EXTENSION: u64 = 10;
const CHECK_INTERVAL: u64 = 50_000;
const PROBE_INTERVAL: u64 = 500_000;
/// The maximum time to wait for running calls.
const PATIENCE: u64 = 120_000_000;
/// The share of runs in which a minority stays down, in parts per million.
const MINORITY_STAYS_DOWN: u32 = 300_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::testing::Recording;
    use crate::setup::{Plan, Settings};
    use crate::world::testing::world_of;

    #[test]
    fn a_removed_node_need_not_keep_up() {
        let mut world = world_of(Recording::of_removal(4).nodes());
        let all = BTreeSet::from_iter(world.plan.node_ids());
        let leader = world.leader().expect("the group has one").clone();
        let is_removed = |id: &&NodeId| leader.configuration.incarnations(**id).next().is_none();
        let removed = *all.iter().find(is_removed).expect("one was removed");
        world.node_mut(removed).status.as_mut().expect("it runs").applied = Index::ZERO;

        assert!(have_members_applied(&world, &all, leader.applied));
        assert!(!have_members_applied(&world, &all, leader.applied.next()));
    }

    #[test]
    fn with_a_window_of_one_byte_each_entry_takes_a_round_trip() {
        let mut knobs = Plan::draw(&Settings::new(), 0).knobs;
        let longest_log = 7_331;
        (knobs.max_inflight_bytes, knobs.max_inflight_messages) = (1, 100);
        assert_eq!(round_trips(longest_log, 700_000, &knobs), longest_log);
        (knobs.max_inflight_bytes, knobs.max_inflight_messages) = (1_000_000, 2);
        knobs.max_message_bytes = 1_000;
        assert_eq!(round_trips(longest_log, 700_000, &knobs), 700);
        assert_eq!(round_trips(0, 700_000, &knobs), 0);
    }
}
