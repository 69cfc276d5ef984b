//! The rule that each kind of call and event arrives. Each test hides some from the simulator's clients, or delays them.

use std::collections::{BTreeSet, VecDeque};

use hamok::NodeId;
use hamok::embedding::Reply;
use hamok::events::Event;
use hamok::operating::CollectionKind;
use hamok_sim::searches::{Options, Plan};
use hamok_sim::workloads::{Clients, Context, Phase, Workload};
use hamok_sim::{Fault, Profile, RunVerdict, Settings, SimTime, Simulation, Violation};

/// The simulator's clients, which miss some events or replies after the recovery.
struct Deaf {
    clients: Clients,
    misses: Missed,
    is_settled: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Missed {
    Nothing,
    Changes(CollectionKind),
    Emissions,
    Replies,
}

impl Workload for Deaf {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.clients.on_start(context);
    }

    fn on_reply(&mut self, context: &mut Context<'_>, client: u64, token: u64, reply: Reply) {
        if !self.is_settled || self.misses != Missed::Replies {
            self.clients.on_reply(context, client, token, reply);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        self.clients.on_timer(context, client, token);
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        let is_missed = match (event, self.misses) {
            (Event::Changed(change), Missed::Changes(kind)) => {
                change.kind() == kind && change.collection().starts_with("progress")
            }
            (Event::Emitted(emission), Missed::Emissions) => {
                emission.emitter().starts_with("progress")
            }
            _ => false,
        };
        if !is_missed {
            self.clients.on_event(context, node, event);
        }
    }

    fn on_phase(&mut self, context: &mut Context<'_>, phase: Phase) {
        self.is_settled |= phase == Phase::Settled;
        self.clients.on_phase(context, phase);
    }

    fn is_idle(&self) -> bool {
        self.clients.is_idle()
    }
}

/// The simulator's clients, which get each reply late after the recovery.
#[derive(Default)]
struct Slow {
    clients: Clients,
    is_settled: bool,
    held: VecDeque<(u64, u64, Reply)>,
    /// Whether the trial of leases has begun. It is the last one with a collection.
    has_seen_leases: bool,
}

impl Slow {
    const CLIENT: u64 = u64::MAX;
    /// More than the longest election timeout of a calm run.
    const DELAY: u64 = 3_000_000;
}

impl Workload for Slow {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.clients.on_start(context);
    }

    fn on_reply(&mut self, context: &mut Context<'_>, client: u64, token: u64, reply: Reply) {
        if self.is_settled {
            self.held.push_back((client, token, reply));
            context.timer(Self::CLIENT, 0, Self::DELAY);
        } else {
            self.clients.on_reply(context, client, token, reply);
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        if client == Self::CLIENT {
            let (client, token, reply) = self.held.pop_front().expect("each timer has a reply");
            self.clients.on_reply(context, client, token, reply);
        } else {
            self.clients.on_timer(context, client, token);
        }
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        if let Event::Changed(change) = event {
            self.has_seen_leases |= change.kind() == CollectionKind::Leases
                && change.collection().starts_with("progress");
        }
        self.clients.on_event(context, node, event);
    }

    fn on_phase(&mut self, context: &mut Context<'_>, phase: Phase) {
        self.is_settled |= phase == Phase::Settled;
        self.clients.on_phase(context, phase);
    }

    fn is_idle(&self) -> bool {
        self.clients.is_idle()
    }
}

/// The simulator's clients, whose trial of jobs only begins while the application beside the node shuts down.
#[derive(Default)]
struct Overlapping {
    clients: Clients,
    /// The trial before that of jobs changes a lock four times.
    lock_changes: u32,
    held_replies: Vec<(u64, u64, Reply)>,
    held_timers: Vec<(u64, u64)>,
    /// The replies since the application has written its entry, which it does before a shutdown. The first is that of the write.
    shutdown_replies: Option<u32>,
    /// The collections of the attempts at the trial of jobs.
    job_queues: BTreeSet<String>,
}

impl Overlapping {
    const FIRST_CLIENT_OF_APPLICATION: u64 = 1 << 40;

    fn holds(&self, client: u64) -> bool {
        let is_released = self.shutdown_replies.is_some_and(|count| count >= 2);
        client < Self::FIRST_CLIENT_OF_APPLICATION && self.lock_changes == 4 && !is_released
    }
}

impl Workload for Overlapping {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.clients.on_start(context);
    }

    fn on_reply(&mut self, context: &mut Context<'_>, client: u64, token: u64, reply: Reply) {
        if self.holds(client) {
            return self.held_replies.push((client, token, reply));
        }

        if let Some(count) = &mut self.shutdown_replies {
            *count += 1;
            if *count == 2 {
                for (client, token, reply) in self.held_replies.drain(..) {
                    self.clients.on_reply(context, client, token, reply);
                }
                for (client, token) in self.held_timers.drain(..) {
                    self.clients.on_timer(context, client, token);
                }
            }
        }
        self.clients.on_reply(context, client, token, reply);
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        if self.holds(client) {
            return self.held_timers.push((client, token));
        }
        self.clients.on_timer(context, client, token);
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        if let Event::Changed(change) = event {
            let name = change.collection();
            let is_trial = name.starts_with("progress");
            if is_trial && change.kind() == CollectionKind::Lock {
                self.lock_changes += 1;
            } else if is_trial && change.kind() == CollectionKind::Jobs {
                self.job_queues.insert(name.to_owned());
            } else if name == "application servers" && self.lock_changes == 4 {
                self.shutdown_replies.get_or_insert(0);
            }
        }
        self.clients.on_event(context, node, event);
    }

    fn on_phase(&mut self, context: &mut Context<'_>, phase: Phase) {
        self.clients.on_phase(context, phase);
    }

    fn is_idle(&self) -> bool {
        self.clients.is_idle()
    }
}

fn violation(misses: Missed, crashes: u32) -> Option<Violation> {
    let simulation = Simulation::new(1).profile(Profile::Calm).time(SimTime::from_secs(5));
    let mut workload = Deaf { clients: Clients::new(), misses, is_settled: false };
    let report = simulation.fault(Fault::Crash, crashes).run(&mut workload);

    assert_eq!(report.counts.faults.is_empty(), crashes == 0, "{report}");
    let RunVerdict::Violated(violation) = report.verdict else { return None };
    Some(violation)
}

#[test]
fn a_calm_run_needs_each_kind_of_event_at_the_first_attempt() {
    use CollectionKind::{Jobs, Leases, Lock, Map, Queue, Record, RemoteMap, Schedule};

    assert_eq!(violation(Missed::Nothing, 0), None);

    let changes =
        [Map, Queue, Record, RemoteMap, Schedule, Lock, Jobs, Leases].map(Missed::Changes);
    for misses in changes.into_iter().chain([Missed::Emissions, Missed::Replies]) {
        let violation =
            violation(misses, 0).unwrap_or_else(|| panic!("it passes without {misses:?}"));
        assert_eq!(violation.invariant.code, "PG", "{violation}");
        assert!(violation.to_string().contains("in a calm run"), "{violation}");
    }
}

#[test]
fn after_faults_an_event_must_arrive_within_a_minute() {
    assert_eq!(violation(Missed::Nothing, 300_000), None);

    let violation = violation(Missed::Emissions, 300_000).expect("the events never arrive");
    assert!(violation.to_string().contains("after a minute of attempts"), "{violation}");
}

/// On a network that reorders messages, a group under full load may need several election timeouts for each call.
#[test]
fn after_faults_each_call_may_take_longer_than_an_election() {
    let simulation = Simulation::new(1).profile(Profile::Calm).time(SimTime::from_secs(5));
    let mut workload = Slow::default();
    let report = simulation.fault(Fault::Crash, 300_000).run(&mut workload);

    assert!(report.passed(), "{report}");
    assert!(!report.counts.faults.is_empty(), "{report}");
    assert!(2 * report.plan.knobs.election_timeout * report.plan.tick < Slow::DELAY);
    assert!(workload.has_seen_leases, "the trials have not reached their end");
}

/// The shutdown ends the process, and with it the claim that waits for the trial's job.
#[test]
fn a_calm_run_repeats_a_trial_whose_claim_a_shutdown_has_ended() {
    let mut settings = Settings::new();
    settings.profile = Profile::Calm;
    settings.time = SimTime::from_secs(5);
    settings.nodes = Some(1);

    for seed in 0..20 {
        let mut plan = Plan::draw(&settings, seed);
        plan.options = Options::default();
        plan.application = true;
        plan.locks = false;

        let mut workload = Overlapping::default();
        let report = Simulation::new(seed).plan(plan).run(&mut workload);

        assert!(report.passed(), "{report}");
        if workload.job_queues.len() == 2 {
            return;
        }
    }
    panic!("no shutdown has ended the claim");
}
