//! A few runs of every profile with fixed seeds, so that `cargo test` finds the most obvious
//! violations.
//!
//! `hamok-sim swarm` runs thousands of seeds.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use hamok::operating::{Index, Term};
use hamok_sim::history::Tally;
use hamok_sim::workloads::{Checker, Clients, Cluster, Invariant, Step};
use hamok_sim::{Fault, Profile, Report, Settings, SimTime, Simulation, Violation};

fn run(seed: u64, profile: Profile, nodes: Option<u64>) -> (Report, Tally) {
    let mut simulation = Simulation::new(seed).profile(profile);
    if let Some(nodes) = nodes {
        simulation = simulation.nodes(nodes);
    }
    let (report, clients) = simulation.run_clients();
    (report, clients.tally().clone())
}

#[test]
fn runs_with_drawn_faults_pass() {
    for seed in 0..40 {
        let (report, _) = run(seed, Profile::Swarm, None);
        assert!(report.passed(), "{report}");
    }
}

#[test]
fn storms_reach_all_lasting_faults_of_the_stores() {
    let mut missing = vec![
        "batch above the limit",
        "key of plain: Rejected",
        "key of plain: Unreadable",
        "key of plain: Unwritable",
        "key of with-row: Rejected",
        "key of with-row: Unreadable",
        "key of with-row: Unwritable",
        "late write after a give-up",
        "outage: LateWrites",
        "outage: Whole",
        "outage: Writes",
        "uncertain write",
        "unreadable change ended",
    ];
    let mut settings = Settings::new();
    settings.profile = Profile::Storm;

    for seed in 0..2_000 {
        let options = hamok_sim::searches::Plan::draw(&settings, seed).options;
        if options.plain_store && options.refused_keys && options.store_outages && !options.model {
            let (report, _) = run(seed, Profile::Storm, None);
            assert!(report.passed(), "{report}");
            missing.retain(|situation| !report.counts.store_situations.contains_key(*situation));
        }
        if missing.is_empty() {
            return;
        }
    }
    panic!("no run has reached {missing:?}");
}

#[test]
fn groups_of_any_size_survive_storms() {
    for nodes in 1..=7 {
        let (report, tally) = run(nodes, Profile::Storm, Some(nodes));
        assert!(report.passed(), "{report}");
        assert!(!report.is_thin(&tally), "the run with {nodes} nodes was too short: {report}");
    }
}

#[test]
fn groups_survive_the_highest_fault_rates() {
    for seed in 0..6 {
        let (report, _) = run(seed, Profile::Radioactive, None);
        assert!(report.passed(), "{report}");
    }
}

#[test]
fn a_group_survives_the_loss_of_disks_and_members() {
    let mut counts = hamok_sim::searches::Counts::default();
    for seed in 0..12 {
        let simulation = Simulation::new(seed).profile(Profile::Storm).nodes(5);
        let simulation = simulation.fault(Fault::Wipe, 150_000).fault(Fault::RemoveNode, 300_000);
        let (report, _) = simulation.fault(Fault::AddNode, 500_000).run_clients();
        assert!(report.passed(), "{report}");
        counts += &report.counts;
    }
    assert!(counts.faults[&Fault::Wipe] > 60 && counts.removals > 10, "{counts:?}");
}

#[test]
fn forged_messages_cause_no_panic_and_no_growth() {
    for seed in 0..10 {
        let (report, _) = run(seed, Profile::Hostile, None);
        assert!(report.passed(), "{report}");
        assert!(report.counts.faults.contains_key(&Fault::Forge), "{report}");
    }
}

#[test]
fn a_calm_group_executes_all_requests() {
    let (report, tally) = run(1, Profile::Calm, Some(3));
    assert!(report.passed(), "{report}");
    assert_eq!((tally.total.unknown, tally.total.not_executed), (0, 0), "{report}");
    assert!(tally.total.done >= 200, "{report}");
}

#[test]
fn equal_seeds_have_equal_runs() {
    for seed in [3, 42] {
        let (first, _) = run(seed, Profile::Swarm, None);
        let (second, _) = run(seed, Profile::Swarm, None);
        assert_eq!(first.trace_hash, second.trace_hash);
        let (other, _) = run(seed + 1, Profile::Swarm, None);
        assert_ne!(first.trace_hash, other.trace_hash);
    }
}

#[test]
fn most_runs_are_long_enough() {
    let settings = Settings::new();
    assert!(settings.time >= SimTime::from_micros(60_000_000) && settings.operations >= 200);
    let thin = (0..40).filter(|&seed| {
        let (report, tally) = run(seed, Profile::Swarm, None);
        report.is_thin(&tally)
    });
    assert!(thin.count() <= 2);
}

/// Records the situations in which a follower has committed by itself.
#[derive(Default)]
struct ShortPath {
    situations: Rc<RefCell<BTreeSet<&'static str>>>,
    /// The term and the configuration of the last such commit.
    last: Option<(Term, Index)>,
}

impl Checker for ShortPath {
    fn invariant(&self) -> Invariant {
        Invariant::new("XX", "it only records")
    }

    fn on_step(&mut self, cluster: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let Step { before, after, .. } = step;
        if after.counters.commits_as_follower == before.counters.commits_as_follower {
            return Ok(());
        }

        let mut situations = self.situations.borrow_mut();
        let leader = after.leader.map(|id| cluster.node(id));
        for (situation, is_reached) in [
            ("after its own slow sync", after.durable > before.durable),
            ("after the leader's slow sync", after.durable == before.durable),
            ("after the leader's crash", leader.is_some_and(|it| !it.up)),
            ("after a restart", after.identity.life.number() > 1),
            ("in a later term", self.last.is_some_and(|(term, _)| term < after.term)),
            ("with other members", self.last.is_some_and(|(_, it)| it < after.configuration_index)),
            ("beside a change that has begun", after.configuration_index > after.committed),
            ("as one of two voters", after.configuration.voters().count() == 2),
        ] {
            if is_reached {
                situations.insert(situation);
            }
        }
        self.last = Some((after.term, after.configuration_index));
        Ok(())
    }
}

#[test]
fn storms_let_followers_commit_often_and_beside_all_kinds_of_faults() {
    let situations = Rc::new(RefCell::new(BTreeSet::new()));
    let mut commits = 0;
    for seed in 0..200 {
        let recorder = ShortPath { situations: Rc::clone(&situations), last: None };
        let simulation = Simulation::new(seed).profile(Profile::Storm);
        let report = simulation.run_checked(&mut Clients::new(), vec![Box::new(recorder)]);
        assert!(report.passed(), "{report}");

        commits += report.counts.follower_commits;
        if situations.borrow().len() == 8 {
            assert!(commits > 20 * seed, "{commits} commits in {seed} seeds");
            return;
        }
    }
    panic!("the runs have only reached {situations:?}");
}
