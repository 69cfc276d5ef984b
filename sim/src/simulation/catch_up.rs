//! A follower that must catch up over slow links, while the other members get writes without
//! pauses.
//!
//! The follower is cut off until the log of the leader lacks the entries that it needs. Then it
//! returns over slow links. The load is so fast that the leader takes [`SNAPSHOTS`] newer
//! snapshots while it sends one.

use std::collections::BTreeSet;

use hamok::NodeId;
use hamok::operating::Index;

use super::isolation::replaceable_followers;
use super::progress::Stage;
use super::run::Run;
use super::transfer::{concurrent_writes, members};
use crate::observation::{CatchUpResult, LoadResult, Phase};
use crate::setup::{Plan, SimTime, Stream};
use crate::world::{StopReason, World};

impl Run<'_> {
    /// Cuts a follower off and begins the load, in most runs whose limits allow it.
    pub(super) fn begin_lag(&mut self, healthy: &BTreeSet<NodeId>, leader: NodeId) -> bool {
        let world = &mut self.world;
        let is_chosen = world.draws.chance(LAGS, Stream::SteadyLoad, 1, 0);
        if !is_chosen || !lets_follower_lag(&world.plan) {
            return false;
        }
        let mut members = members(world, healthy, leader);
        let mut followers = replaceable_followers(world, healthy, leader);
        followers.retain(|id| members.contains(id));
        if followers.is_empty() {
            return false;
        }
        let follower = *world.draws.rng(Stream::SteadyLoad, 2, 0).pick(&followers);
        let links = world.links_of(follower);
        world.cut(&links);
        members.retain(|id| *id != follower);
        world.network.keep_order();
        let concurrent = concurrent_writes(&world.plan, members.len());
        world.begin_load(&members, concurrent);
        let until = world.now.plus(LONGEST_LAG * world.plan.longest_election());
        self.enter(Stage::Lag { follower, until }, Phase::Isolation);
        true
    }

    /// Lets the follower return once it needs a snapshot.
    pub(super) fn check_lag(&mut self, follower: NodeId, until: SimTime) {
        let world = &mut self.world;
        if world.now >= until {
            // Something else is wrong with the group.
            world.stopped = Some(StopReason::Completed);
            return;
        }
        let last = world.nodes[&follower].issued.last().index;
        let Some(leader) = world.leader().filter(|leader| leader.compacted.index > last) else {
            return;
        };
        let id = leader.identity.peer.id;
        let transfer = transfer_time(world, id);
        let links = world.links_of(follower);
        world.restore(&links);
        world.network.slow_down(&links);
        let writers = world.steady_load.writers();
        let writes = writes_per_transfer(&world.plan);
        world.steady_load.set_interval(writers * transfer / writes);
        let now = world.now;
        // The follower replies to a heartbeat, receives a snapshot, and then the entries after it.
        let deadline = now.plus(world.plan.longest_election() + 2 * transfer);
        let ended = deadline.plus(3 * transfer);
        self.phases.catch_up = Some(CatchUpResult {
            follower,
            returned: now,
            deadline,
            committed: Index::ZERO,
            ended,
            applied: Index::ZERO,
            snapshots: 0,
            load: LoadResult::default(),
        });
        self.enter(Stage::CatchUp { until: deadline }, Phase::CatchUp);
    }

    /// Records what the follower must have applied at the end.
    pub(super) fn begin_keep_up(&mut self) {
        let Some(catch_up) = &mut self.phases.catch_up else { return };
        let committed = self.world.leader().map(|leader| leader.committed);
        catch_up.committed = committed.unwrap_or_default();
        catch_up.snapshots = installed_snapshots(&self.world, catch_up.follower);
        self.phases.stage = Stage::KeepUp { until: catch_up.ended };
    }

    pub(super) fn end_keep_up(&mut self) {
        let Some(catch_up) = &mut self.phases.catch_up else { return };
        let world = &mut self.world;
        let status = world.nodes[&catch_up.follower].status.as_ref();
        catch_up.applied = status.map_or(Index::ZERO, |status| status.applied);
        catch_up.snapshots = installed_snapshots(world, catch_up.follower) - catch_up.snapshots;
        catch_up.load = world.steady_load.result(world.now);
        world.stopped = Some(StopReason::Completed);
    }
}

/// Returns whether the limits let a follower with slow links catch up under a load that produces
/// [`SNAPSHOTS`] snapshots per transfer.
///
/// The leader must be able to keep the entries of that time, and to send them without waiting for
/// acknowledgements. It must not keep so many older ones that the follower needs no snapshot.
fn lets_follower_lag(plan: &Plan) -> bool {
    let knobs = &plan.knobs;
    let writes = writes_per_transfer(plan);
    let bytes = writes.saturating_mul(ENTRY_BYTES);
    writes <= knobs.max_inflight_messages
        && bytes <= knobs.max_inflight_bytes.min(knobs.max_log_bytes)
        && knobs.trailing_log_bytes.min(knobs.max_log_bytes) <= bytes / 4
}

fn writes_per_transfer(plan: &Plan) -> u64 {
    plan.knobs.max_log_entries.saturating_mul(SNAPSHOTS)
}

/// Returns the time in which the leader's snapshot reaches the follower. Its first chunk is sent
/// alone, and then as many in each round trip as the window admits.
fn transfer_time(world: &World, leader: NodeId) -> u64 {
    let knobs = &world.plan.knobs;
    let bytes = world.nodes[&leader].issued.snapshot().map_or(0, |snapshot| snapshot.bytes());
    let chunks = bytes.div_ceil(knobs.snapshot_chunk_bytes);
    let window = (knobs.max_inflight_bytes / knobs.snapshot_chunk_bytes).max(1);
    let round_trips = 1 + chunks.div_ceil(window.min(knobs.max_inflight_messages));
    round_trips * 2 * world.plan.slow_latency().1
}

fn installed_snapshots(world: &World, node: NodeId) -> u64 {
    let status = world.nodes[&node].status.as_ref();
    status.map_or(0, |status| status.counters.snapshots_installed)
}

/// The share of runs with suitable limits in which a follower must catch up, in parts per million.
const LAGS: u32 = 700_000;
/// The leader discards entries within this number of maximum election timeouts.
const LONGEST_LAG: u64 = 20;
/// The number of snapshots that the leader takes while it sends one.
const SNAPSHOTS: u64 = 4;
/// The maximum size of an entry of the load, in the log.
const ENTRY_BYTES: u64 = 150;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::Settings;

    #[test]
    fn some_plans_let_a_follower_lag() {
        let lets_lag = |seed: &u64| lets_follower_lag(&Plan::draw(&Settings::new(), *seed));
        let count = (0..1000).filter(lets_lag).count();
        assert!((30..200).contains(&count), "{count} of 1000");
    }

    #[test]
    fn the_load_fits_into_the_windows() {
        let mut plan = Plan::draw(&Settings::new(), 0);
        let knobs = &mut plan.knobs;
        (knobs.max_log_entries, knobs.max_log_bytes, knobs.trailing_log_bytes) = (10, 8_000, 0);
        (knobs.max_inflight_messages, knobs.max_inflight_bytes) = (64, 1 << 20);
        assert!(lets_follower_lag(&plan));
        let with = |change: fn(&mut Plan)| {
            let mut plan = plan.clone();
            change(&mut plan);
            lets_follower_lag(&plan)
        };
        assert!(!with(|it| it.knobs.max_log_entries = 25));
        assert!(!with(|it| it.knobs.max_log_bytes = 2_000));
        assert!(!with(|it| it.knobs.trailing_log_bytes = 1 << 20));
        assert!(!with(|it| it.knobs.max_inflight_messages = 8));
        assert!(!with(|it| it.knobs.max_inflight_bytes = 500));
    }
}
