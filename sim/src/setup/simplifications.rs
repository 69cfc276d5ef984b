//! Simpler plans, for the search for a small failing run.

use super::knobs::Knobs;
use super::options::Options;
use super::plan::Plan;
use super::time::SimTime;

/// Changes that each make a plan simpler in one respect, or leave it unchanged.
pub(crate) const SIMPLIFICATIONS: [fn(&mut Plan); 30] = [
    |plan| plan.operations = 0,
    |plan| plan.time = SimTime::ZERO,
    // With a short log, few operations lead to a snapshot.
    |plan| {
        plan.knobs.max_log_entries = plan.knobs.max_log_entries.min(10);
        plan.knobs.trailing_log_bytes = 0;
    },
    |plan| plan.load.quiet = 0,
    |plan| plan.load.burst = 0,
    |plan| plan.options = Options::default(),
    |plan| plan.options = Options { model: plan.options.model, ..Options::default() },
    |plan| plan.departure = false,
    |plan| plan.application = false,
    |plan| plan.leases = false,
    |plan| plan.locks = false,
    |plan| plan.jobs = false,
    |plan| plan.transfers = false,
    |plan| plan.upgrades = false,
    |plan| plan.diskless = false,
    |plan| plan.lockstep = false,
    |plan| plan.slow_links = false,
    |plan| plan.collects = 0,
    |plan| plan.last_resort = None,
    |plan| plan.load.emitters = false,
    |plan| plan.spares = 0,
    |plan| plan.nodes = plan.nodes.min(3),
    // Nodes that lose their data when they restart need a majority of others.
    |plan| plan.nodes = plan.nodes.saturating_sub(1).max(if plan.diskless { 3 } else { 1 }),
    |plan| plan.clients = plan.clients.min(1),
    |plan| plan.clients = plan.clients.div_ceil(2),
    |plan| {
        let Knobs { max_log_entries, trailing_log_bytes, .. } = plan.knobs;
        let standard = Knobs::new(plan.nodes);
        plan.knobs = Knobs { max_log_entries, trailing_log_bytes, ..standard };
    },
    |plan| plan.load.think = (10_000, 10_000),
    |plan| plan.latency = (1_000, 1_000),
    |plan| plan.disk = (500, 500),
    |plan| plan.time = SimTime::from_micros(plan.time.micros() / 2),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::Settings;

    #[test]
    fn a_plan_can_be_simplified_only_so_often() {
        for seed in 0..20 {
            let mut plan = Plan::draw(&Settings::new(), seed);
            for _ in 0..30 {
                SIMPLIFICATIONS.iter().for_each(|simplify| simplify(&mut plan));
            }
            let simplest = plan.clone();
            SIMPLIFICATIONS.iter().for_each(|simplify| simplify(&mut plan));
            assert_eq!(plan, simplest, "seed {seed}");
            assert_eq!((plan.spares, plan.clients, plan.time), (0, 1, SimTime::ZERO));
        }
    }
}
