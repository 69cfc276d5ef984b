//! A transfer of leadership in a healthy group, while all members get writes without pauses.

use std::collections::BTreeSet;

use hamok::NodeId;
use hamok::embedding::{Peer, Priority};
use hamok::operating::transfer_leadership;

use super::isolation::replaceable_followers;
use super::progress::{Stage, TransferRequest};
use super::run::Run;
use crate::observation::{LoadResult, Phase, TransferResult};
use crate::setup::{Plan, Stream, request_of};
use crate::world::{StopReason, World};

impl Run<'_> {
    /// Begins the load before a transfer, if there is a suitable successor.
    pub(super) fn begin_transfer(&mut self, healthy: &BTreeSet<NodeId>, leader: NodeId) -> bool {
        let world = &mut self.world;
        if !lets_followers_keep_up(&world.plan) {
            return false;
        }
        let Some(request) = draw_request(world, healthy, leader) else { return false };
        let mut members = members(world, healthy, leader);
        if members.is_empty() {
            return false;
        }
        let election = world.plan.longest_election();
        let (phase, (shortest, longest)) = match request.cut_off {
            Some(cut_off) => {
                let links = world.links_of(cut_off);
                world.cut(&links);
                members.retain(|id| *id != cut_off);
                // The leader detects within an election timeout that the follower is silent.
                (Phase::Isolation, (election, 2 * election))
            }
            None => (Phase::Transfer, (0, election)),
        };
        if world.plan.knobs.max_message_bytes < LARGE_MESSAGE {
            // A follower refuses entries whose predecessors are late. If each message has a single
            // entry, it stores only a few per round of heartbeats.
            world.network.keep_order();
        }
        world.begin_load(&members, concurrent_writes(&world.plan, members.len()));
        let lasts = world.draws.between(shortest, longest, Stream::SteadyLoad, 3, 0);
        let until = world.now.plus(lasts);
        self.enter(Stage::BeforeTransfer { request, until }, phase);
        true
    }

    /// Requests the transfer, under load.
    pub(super) fn request_transfer(&mut self, request: TransferRequest) {
        let TransferRequest { leader, receiver, to, cut_off } = request;
        let world = &mut self.world;
        let requested = world.now;
        world.steady_load.measure_from(requested);
        self.phases.transfer = Some(TransferResult {
            to,
            cut_off,
            requested,
            deadline: requested.plus(world.plan.longest_election()),
            led: None,
            load: LoadResult::default(),
        });
        if cut_off.is_some() {
            self.enter(Stage::Transfer { leader }, Phase::Transfer);
        } else {
            self.phases.stage = Stage::Transfer { leader };
        }
        self.world.request_as_admin(receiver, request_of(transfer_leadership(to)));
    }

    /// Ends the stage once the transfer is complete and all writes have ended, or when one of them
    /// is late.
    pub(super) fn check_transfer(&mut self, from: NodeId) {
        let world = &mut self.world;
        let Some(transfer) = &mut self.phases.transfer else { return };
        let leader = world.leader().map(|leader| leader.identity.peer.id);
        let leads = leader.is_some_and(|id| id != from && transfer.to.is_none_or(|to| to == id));
        if leads && transfer.led.is_none() {
            transfer.led = Some(world.now);
            world.steady_load.stop();
        }
        transfer.load = world.steady_load.result(world.now);
        let is_late = match transfer.led {
            Some(_) => transfer.load.longest > transfer.deadline.since(transfer.requested),
            None => world.now >= transfer.deadline,
        };
        let is_complete = transfer.led.is_some() && !world.steady_load.has_pending_writes();
        if is_complete || is_late || transfer.load.failure.is_some() {
            self.phases.transfer.take_if(|_| world.steady_load.has_met_snapshot());
            world.stopped = Some(StopReason::Completed);
        }
    }
}

/// Whether a leader may send a follower all entries of a round trip before an acknowledgement. If
/// not, the load makes each follower that is slower than the majority fall behind. It is then no
/// suitable successor, and its own writes time out.
pub(super) fn lets_followers_keep_up(plan: &Plan) -> bool {
    let knobs = &plan.knobs;
    let messages = knobs.max_message_bytes.saturating_mul(knobs.max_inflight_messages);
    knobs.max_inflight_bytes.min(messages) >= LARGE_MESSAGE
}

/// Draws the transfer. In some runs, a follower is cut off first, and the leader must choose its
/// successor among the others.
fn draw_request(
    world: &World,
    healthy: &BTreeSet<NodeId>,
    leader: NodeId,
) -> Option<TransferRequest> {
    let successors = successors(world, healthy, leader);
    if successors.is_empty() {
        return None;
    }
    let mut rng = world.draws.rng(Stream::Phases, 3, 0);
    let to = *rng.pick(&successors);
    let receiver = *rng.pick(&[leader, to]);
    let mut rng = world.draws.rng(Stream::SteadyLoad, 0, 0);
    let replaceable = replaceable_followers(world, healthy, leader);
    if successors.len() == 1 || replaceable.is_empty() || !rng.chance(LEADER_CHOOSES) {
        return Some(TransferRequest { leader, receiver, to: Some(to), cut_off: None });
    }
    let cut_off = *rng.pick(&replaceable);
    let receiver = if receiver == cut_off { leader } else { receiver };
    Some(TransferRequest { leader, receiver, to: None, cut_off: Some(cut_off) })
}

/// Returns the healthy voters that can lead, except the leader. They have completed the writes that
/// a slow disk delayed.
fn successors(world: &World, healthy: &BTreeSet<NodeId>, leader: NodeId) -> Vec<NodeId> {
    let Some(status) = &world.nodes[&leader].status else { return Vec::new() };
    let is_suited = |peer: &Peer| {
        let node = &world.nodes[&peer.id];
        peer.id != leader
            && healthy.contains(&peer.id)
            && node.confirmed.peer() == Some(*peer)
            && node.confirmed.last() == status.last
            && node.config.priority == Priority::Normal
    };
    status.configuration.voters().filter(is_suited).map(|peer| peer.id).collect()
}

/// Returns the healthy members of the group, or none if one is not ready for the load: a slow disk
/// still delays its writes, and the group may need it to commit, or so many earlier requests are
/// pending that it would refuse further ones.
pub(super) fn members(world: &World, healthy: &BTreeSet<NodeId>, leader: NodeId) -> Vec<NodeId> {
    let Some(status) = &world.nodes[&leader].status else { return Vec::new() };
    let is_member = |id: &&NodeId| {
        let peer = world.nodes[*id].confirmed.peer();
        peer.is_some_and(|peer| status.configuration.contains(peer))
    };
    let members: Vec<NodeId> = healthy.iter().filter(is_member).copied().collect();
    let is_ready = |id: &NodeId| {
        let node = &world.nodes[id];
        let pending = node.status.as_ref().map_or(0, |status| status.load.pending_requests);
        node.confirmed.last() == status.last
            && pending + MOST_WRITES <= node.config.max_pending_requests
    };
    if members.iter().all(is_ready) { members } else { Vec::new() }
}

/// Returns how many writes each of `members` nodes can have without exceeding a limit. Every plan
/// admits uncommitted entries with 3,000 bytes.
pub(super) fn concurrent_writes(plan: &Plan, members: usize) -> u64 {
    // While one write is slow, a short window of the session would end the others.
    let most = if plan.knobs.session_window < LONG_WINDOW { 1 } else { MOST_WRITES };
    (12 / members.max(1) as u64).clamp(1, most)
}

/// The most writes of the load that are pending on one node.
const MOST_WRITES: u64 = 3;
/// A message of this size contains all entries that the load can produce in a round trip.
const LARGE_MESSAGE: u64 = 4_000;
const LONG_WINDOW: u64 = 256;
/// The share of transfers in which the leader chooses its successor while a follower is cut off, in
/// parts per million.
const LEADER_CHOOSES: u32 = 500_000;
