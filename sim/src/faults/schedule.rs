//! Draws the faults that last.
//!
//! Each second and each kind of fault has its own draw, so removing one fault leaves the others
//! unchanged.

use hamok::NodeId;

use crate::setup::{Draws, Fault, Plan, Rng, SimTime, Stream};
use crate::world::{
    Endpoint, FASTEST, FaultEffect, GroupRequest, Link, NOMINAL, PauseKind, ScheduledFault,
};

/// The slowest and the fastest clock with which locks are safe.
pub(super) const LOCKABLE: [u64; 2] = [NOMINAL * 7 / 10, NOMINAL * 13 / 10];
/// The duration for which faults are drawn together.
pub(crate) const WINDOW: u64 = 1_000_000;

/// Returns the faults that begin in the `window`-th second.
pub(crate) fn faults_in(plan: &Plan, draws: &Draws, window: u64) -> Vec<ScheduledFault> {
    let mut generator = Generator { plan, draws, window, faults: Vec::new() };
    generator.network();
    generator.nodes();
    generator.members();
    generator.load();
    generator.faults
}

struct Generator<'a> {
    plan: &'a Plan,
    draws: &'a Draws,
    window: u64,
    faults: Vec<ScheduledFault>,
}

impl Generator<'_> {
    fn network(&mut self) {
        let ids: Vec<NodeId> = self.plan.node_ids().collect();
        let (ends, clients) =
            (Vec::from_iter(ids.iter().copied().map(Endpoint::node)), self.plan.clients);
        self.draw(Fault::Partition, 0, |rng| FaultEffect::Cut(partition(&ids, clients, rng)));
        self.draw(Fault::IsolateLeader, 0, |_| FaultEffect::IsolateLeader);
        self.draw(Fault::OneWay, 0, |rng| {
            let all = pairs(&ends).flat_map(|(a, b)| Link::both_ways(a, b));
            FaultEffect::Cut(all.filter(|_| rng.chance(250_000)).collect())
        });
        self.draw(Fault::PartialMesh, 0, |rng| {
            let some = pairs(&ends).filter(|_| rng.chance(400_000));
            FaultEffect::Cut(some.flat_map(|(a, b)| Link::both_ways(a, b)).collect())
        });
        self.draw(Fault::Clog, 0, |rng| {
            let node = Endpoint::node(*rng.pick(&ids));
            let outwards = rng.chance(500_000);
            let inwards = !outwards || rng.chance(500_000);
            let links = Link::between(node, &ids);
            FaultEffect::Clog(
                links.filter(|l| if l.from == node { outwards } else { inwards }).collect(),
            )
        });
        self.draw(Fault::Replay, 0, |rng| {
            let node = *rng.pick(&ids);
            FaultEffect::Replay(rng.chance(500_000).then_some(node))
        });
        for client in 1..=clients {
            self.draw(Fault::ClientCut, client, |rng| {
                let client = Endpoint::client(client);
                let some = ends.iter().filter(|_| rng.chance(600_000));
                let mut cut = Vec::from_iter(some.flat_map(|&node| Link::both_ways(client, node)));
                let both = rng.chance(500_000);
                // Half of the cuts only lose the replies: the requests take effect.
                cut.retain(|link| both || link.to == client);
                FaultEffect::Cut(cut)
            });
        }
        self.flap(&ids);
        self.conflicting_tail();
    }

    /// Isolates a leader in such a way that it keeps its last entries after its return.
    fn conflicting_tail(&mut self) {
        let rate = self.plan.rate(Fault::IsolateLeader) / 2;
        if let Some((begins, ends, _)) = self.times(rate, Stream::ConflictingTail, 0) {
            let fault = Some(Fault::IsolateLeader);
            let effect = FaultEffect::KeepTail(None);
            self.faults.push(ScheduledFault { begins, ends, fault, effect });
        }
    }

    fn nodes(&mut self) {
        let ids: Vec<NodeId> = self.plan.node_ids().collect();
        self.draw(Fault::CrashAll, 0, |_| FaultEffect::Crash(ids.clone()));
        self.draw(Fault::SlowStorage, 0, |_| FaultEffect::SlowDisks(ids.clone()));
        self.hung_follower();
        for node in ids {
            let key = node.get();
            self.draw(Fault::Crash, key, |_| FaultEffect::Crash(vec![node]));
            self.draw(Fault::Stop, key, |_| FaultEffect::Stop(node));
            self.draw(Fault::Pause, key, |rng| {
                let (loses_messages, stops_clock) = (rng.chance(300_000), rng.chance(300_000));
                FaultEffect::Pause { node, kind: PauseKind { loses_messages, stops_clock } }
            });
            self.draw(Fault::SlowDisk, key, |_| FaultEffect::SlowDisks(vec![node]));
            self.draw(Fault::DiskBurst, key, |_| FaultEffect::DiskBurst(node));
            let exact = self.plan.locks;
            self.draw(Fault::Drift, key, |rng| FaultEffect::Drift {
                node,
                rate: if exact {
                    *rng.pick(&LOCKABLE)
                } else {
                    rng.between(NOMINAL / FASTEST, NOMINAL * FASTEST)
                },
            });
            self.draw(Fault::ClockStall, key, |_| FaultEffect::ClockStall(node));
            let longest = self.plan.longest_fault;
            self.draw(Fault::ClockJump, key, |rng| FaultEffect::ClockJump {
                node,
                by: rng.magnitude(50_000, longest),
            });
        }
    }

    /// Lets the disk of a follower hang until the follower has got a snapshot.
    fn hung_follower(&mut self) {
        let rate = self.plan.rate(Fault::SlowDisk) / 2;
        if let Some((begins, ends, _)) = self.times(rate, Stream::HungFollower, 0) {
            let fault = Some(Fault::SlowDisk);
            let effect = FaultEffect::HangFollower(None);
            self.faults.push(ScheduledFault { begins, ends, fault, effect });
        }
    }

    fn members(&mut self) {
        for (fault, request) in [
            (Fault::RemoveNode, GroupRequest::Remove),
            (Fault::AddNode, GroupRequest::Add),
            (Fault::Transfer, GroupRequest::Transfer),
        ] {
            self.draw(fault, 0, |rng| FaultEffect::Request(request, rng.clone()));
        }
        for node in self.plan.node_ids() {
            self.draw(Fault::Wipe, node.get(), |_| FaultEffect::Wipe(node));
            let rate =
                if self.plan.upgrades && self.plan.options.rollbacks { ROLLBACKS } else { 0 };
            if let Some((begins, ends, mut rng)) = self.times(rate, Stream::Rollback, node.get()) {
                let effect = if rng.chance(400_000) {
                    FaultEffect::Rollback(node)
                } else {
                    FaultEffect::Upgrade(node)
                };
                self.faults.push(ScheduledFault { begins, ends, fault: None, effect });
            }
            let due = self.draws.between(1, LAST_UPGRADE, Stream::Upgrade, node.get(), 0);
            if self.plan.upgrades && due == self.window {
                let begins = SimTime::from_micros(self.window * WINDOW);
                let ends = begins.plus(UPGRADE_TAKES);
                let effect = FaultEffect::Upgrade(node);
                self.faults.push(ScheduledFault { begins, ends, fault: None, effect });
            }
        }
    }

    fn load(&mut self) {
        let load = self.plan.load;
        for (ppm, stream, effect) in [
            (load.quiet, Stream::Quiet, FaultEffect::Quiet),
            (load.burst, Stream::Burst, FaultEffect::Burst),
        ] {
            if let Some((begins, ends, _)) = self.times(ppm, stream, 0) {
                self.faults.push(ScheduledFault { begins, ends, fault: None, effect });
            }
        }
    }

    /// Cuts and restores the links of a node many times. They are down for about half of the time.
    fn flap(&mut self, ids: &[NodeId]) {
        let rate = self.plan.rate(Fault::Flap);
        let Some((begins, ends, mut rng)) = self.times(rate, Stream::Flap, 0) else { return };
        let node = Endpoint::node(*rng.pick(ids));
        let links: Vec<Link> = Link::between(node, ids).collect();
        let mut down = begins;
        while down < ends {
            let up = down.plus(rng.magnitude(5_000, 500_000));
            let (fault, effect) = (Some(Fault::Flap), FaultEffect::Cut(links.clone()));
            self.faults.push(ScheduledFault { begins: down, ends: up, fault, effect });
            down = up.plus(rng.magnitude(5_000, 500_000));
        }
    }

    fn draw(&mut self, fault: Fault, key: u64, effect: impl FnOnce(&mut Rng) -> FaultEffect) {
        let times = self.times(self.plan.rate(fault), fault.stream(), key);
        if let Some((begins, ends, mut rng)) = times {
            let effect = effect(&mut rng);
            self.faults.push(ScheduledFault { begins, ends, fault: Some(fault), effect });
        }
    }

    /// Draws whether a fault occurs. Returns its start, its end and a generator for its details.
    fn times(&self, ppm: u32, stream: Stream, key: u64) -> Option<(SimTime, SimTime, Rng)> {
        if !self.draws.chance(ppm, stream, key, self.window) {
            return None;
        }
        let mut rng = self.draws.rng(stream, key, self.window);
        let begins = SimTime::from_micros(self.window * WINDOW + rng.between(0, WINDOW - 1));
        let ends = begins.plus(rng.magnitude(SHORTEST, self.plan.longest_fault));
        Some((begins, ends, rng))
    }
}

/// Splits nodes and clients into two sides. Returns the links between them.
fn partition(ids: &[NodeId], clients: u64, rng: &mut Rng) -> Vec<Link> {
    let mut sides: Vec<(Endpoint, bool)> = Vec::new();
    let isolated = rng.chance(400_000).then(|| *rng.pick(ids));
    for &id in ids {
        let chance = rng.chance(500_000);
        sides.push((Endpoint::node(id), isolated.map_or(chance, |isolated| isolated == id)));
    }
    for client in 1..=clients {
        sides.push((Endpoint::client(client), rng.chance(500_000)));
    }
    let separated = pairs(&sides).filter(|((_, side), (_, other))| side != other);
    separated.flat_map(|((a, _), (b, _))| Link::both_ways(a, b)).collect()
}

/// Returns every pair once.
fn pairs<T: Copy>(all: &[T]) -> impl Iterator<Item = (T, T)> {
    all.iter().enumerate().flat_map(|(place, &a)| all[place + 1..].iter().map(move |&b| (a, b)))
}

/// The second by which every node is upgraded.
const LAST_UPGRADE: u64 = 45;
/// The seconds in which a node changes its versions once more, in parts per million.
const ROLLBACKS: u32 = 40_000;
/// The duration of an upgrade.
const UPGRADE_TAKES: u64 = 500_000;
/// The minimum duration of a fault.
const SHORTEST: u64 = 20_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Profile, Settings};

    fn all(settings: &Settings, seed: u64) -> Vec<ScheduledFault> {
        let (plan, draws) = (Plan::draw(settings, seed), Draws::new(seed, &[]));
        (0..300).flat_map(|window| faults_in(&plan, &draws, window)).collect()
    }

    fn of(profile: Profile) -> Settings {
        Settings { profile, nodes: Some(5), ..Settings::new() }
    }

    #[test]
    fn calm_runs_have_no_faults_and_storms_have_all() {
        assert!(all(&of(Profile::Calm), 1).iter().all(|it| it.fault.is_none()));
        // Runs with locks have no inaccurate clocks.
        let stormy: Vec<_> =
            (1..=4).flat_map(|seed| all(&of(Profile::Radioactive), seed)).collect();
        for fault in Fault::ALL {
            let lasting = fault.unit().starts_with("seconds");
            assert_eq!(stormy.iter().any(|it| it.fault == Some(fault)), lasting, "{fault}");
        }
    }

    #[test]
    fn removing_one_kind_leaves_the_others_unchanged() {
        let mut settings = of(Profile::Storm);
        let with = all(&settings, 3);
        settings.faults.insert(Fault::Partition, 0);
        let without = all(&settings, 3);
        let rest: Vec<_> =
            with.into_iter().filter(|it| it.fault != Some(Fault::Partition)).collect();
        assert_eq!(rest, without);
    }

    #[test]
    fn no_fault_exceeds_the_maximum_duration() {
        let settings = of(Profile::Radioactive);
        let longest = Plan::draw(&settings, 1).longest_fault;
        for fault in all(&settings, 1) {
            let length = fault.ends.since(fault.begins);
            assert!(length > 0 && length <= longest, "{fault:?}");
        }
    }
}
