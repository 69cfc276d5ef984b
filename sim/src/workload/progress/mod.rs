//! After the recovery, each kind of call must succeed, and each kind of event must arrive.
//!
//! The other checkers mostly require that nothing wrong happens, and a node that does nothing satisfies them.
//! This task makes the [`trials`] one after the other. After faults it repeats a trial that fails, since requests of that time
//! may still fill a queue. Each attempt that is late doubles its patience, because a group under full load is slow.
//! In a calm run, each step has one attempt and a few round trips. The exception is the trial of jobs: if the application
//! beside its partner shuts down, that ends the trial's claim. It then gets further attempts for a minute.

mod trials;

use std::collections::VecDeque;

use hamok::NodeId;
use hamok::embedding::{Reply, WaitsFor};
use hamok::events::Event;
use hamok::internal::SortedMap;
use hamok::operating::Index;

use self::trials::{Continuation, Step, TRIAL_OF_JOBS, TRIALS, Trial};
use super::context::Context;
use super::rounds::{PAUSE_ENDS, Rounds, Task};
use crate::history::Tally;
use crate::observation::{Invariant, Phase};
use crate::setup::{Plan, SimTime, Stream};
use crate::world::LONGEST_STORE_CALL;

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Progress);

pub(super) const ARRIVES: Invariant = Invariant::new(
    "PG",
    "each kind of call and event arrives after the recovery, and in a calm run within a few round trips",
);

#[derive(Default)]
pub(super) struct Progress {
    /// When the group has recovered.
    settled: Option<SimTime>,
    /// The number of trials that have passed.
    passed: usize,
    /// When the last one has passed.
    passed_at: Option<SimTime>,
    attempts: u64,
    late_attempts: u32,
    attempt: Option<Attempt>,
    /// The token of the current step's request and timer.
    token: u64,
}

/// One attempt at a trial.
struct Attempt {
    /// The names of its collections begin with this text.
    name: String,
    begun: SimTime,
    partner: NodeId,
    steps: VecDeque<Step>,
    awaited: Awaited,
    /// What the current step waits for, in words.
    description: String,
    arrivals: SortedMap<NodeId, Arrivals>,
}

enum Awaited {
    Nothing,
    Reply(Continuation),
    Events { receivers: Vec<NodeId>, count: u64 },
}

/// The events of an attempt that one node has reported.
#[derive(Default)]
struct Arrivals {
    /// The changes of one entry count once.
    count: u64,
    last_entry: Index,
    /// A snapshot replaces the events of the entries that it contains.
    has_loaded_snapshot: bool,
}

impl Task for Progress {
    fn on_start(&mut self, context: &mut Context<'_>) {
        context.set_pending_trials(true);
        context.timer(client(), PAUSE_ENDS, PAUSE);
    }

    fn on_phase(&mut self, context: &Context<'_>, phase: Phase) {
        if phase == Phase::Settled {
            self.settled = Some(context.now());
        }
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, _: NodeId, _: &mut Tally) {
        match self.settled {
            Some(_) => {
                // A commit index that overtakes its entries only takes effect with the next heartbeat.
                if context.is_calm() {
                    context.keep_messages_in_order();
                }
                self.begin_attempt(context);
            }
            None => context.timer(client(), PAUSE_ENDS, PAUSE),
        }
    }

    fn on_reply(
        &mut self,
        context: &mut Context<'_>,
        (id, token): (NodeId, u64),
        reply: Reply,
        _: &mut Tally,
    ) {
        let Some(attempt) = self.attempt.as_mut().filter(|_| token == self.token) else { return };
        let Some(node) = context.node(id) else { return };
        let Awaited::Reply(continuation) =
            std::mem::replace(&mut attempt.awaited, Awaited::Nothing)
        else {
            unreachable!("the token belongs to a call");
        };

        match continuation(reply, node) {
            Ok(steps) => {
                for step in steps.into_iter().rev() {
                    attempt.steps.push_front(step);
                }
                self.begin_step(context);
            }
            Err(failure) => self.fail(context, &format!("has failed: {failure}")),
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_>, (_, token): (NodeId, u64), _: &mut Tally) {
        if token == self.token && self.attempt.is_some() {
            self.late_attempts += 1;
            self.fail(context, "is late");
        }
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        let Some(attempt) = &mut self.attempt else { return };
        attempt.arrivals.entry(node).or_default().add(event, &attempt.name);

        if attempt.has_all_events() {
            self.begin_step(context);
        }
    }

    fn is_idle(&self) -> bool {
        self.settled.is_none() || self.passed == TRIALS.len()
    }
}

impl Progress {
    fn begin_attempt(&mut self, context: &mut Context<'_>) {
        let mut members = Vec::from_iter(context.plan().node_ids());
        members.retain(|id| context.is_in_latest_configuration(*id));
        if members.is_empty() {
            return self.repeat_later(context, "no member has a leader");
        }

        self.attempts += 1;
        let mut rng = context.rng(Stream::Progress, self.attempts, 0);
        let name = format!("progress {}:", self.attempts);
        let (caller, partner) = (*rng.pick(&members), *rng.pick(&members));
        let steps = TRIALS[self.passed](&Trial { name: name.clone(), caller, partner, members });

        self.attempt = Some(Attempt {
            name,
            begun: context.now(),
            partner,
            steps: steps.into(),
            awaited: Awaited::Nothing,
            description: String::new(),
            arrivals: SortedMap::new(),
        });
        self.begin_step(context);
    }

    fn begin_step(&mut self, context: &mut Context<'_>) {
        let attempt = self.attempt.as_mut().expect("steps belong to an attempt");
        let Some(step) = attempt.steps.pop_front() else { return self.pass(context) };

        self.token += 1;
        let plan = context.plan();
        let patience = match context.is_calm() {
            true => longest_calm_step(plan, &step),
            false => plan.longest_election() << self.late_attempts.min(MOST_DOUBLINGS),
        };
        context.timer(client(), self.token, patience);

        match step {
            Step::Call { node, request, continuation } => {
                attempt.description = format!("{request} on {node}");
                attempt.awaited = Awaited::Reply(continuation);
                context.request_here(ROUNDS.client_of(node), self.token, node, *request);
            }
            Step::Events { receivers, count, .. } => {
                let names = Vec::from_iter(receivers.iter().map(ToString::to_string)).join(", ");
                attempt.description =
                    format!("event {count} of {:?} on one of {names}", attempt.name);
                attempt.awaited = Awaited::Events { receivers, count };
                if attempt.has_all_events() {
                    self.begin_step(context);
                }
            }
        }
    }

    fn pass(&mut self, context: &mut Context<'_>) {
        self.attempt = None;
        self.passed += 1;
        self.passed_at = Some(context.now());
        if self.passed < TRIALS.len() {
            self.begin_attempt(context);
        } else {
            context.set_pending_trials(false);
        }
    }

    fn fail(&mut self, context: &mut Context<'_>, problem: &str) {
        let attempt = self.attempt.take().expect("only an attempt can fail");
        let has_lost_claim = self.passed == TRIAL_OF_JOBS
            && context.has_shut_down_since(attempt.partner, attempt.begun);
        if has_lost_claim && self.has_time_left(context) {
            return context.timer(client(), PAUSE_ENDS, PAUSE);
        }

        self.repeat_later(context, &format!("{} {problem}", attempt.description));
    }

    /// Reports a violation instead, if no further attempt is allowed.
    fn repeat_later(&mut self, context: &mut Context<'_>, reason: &str) {
        let text = if context.is_calm() {
            format!("in a calm run, {reason}")
        } else if !self.has_time_left(context) {
            format!("after a minute of attempts in the recovered group, {reason}")
        } else {
            return context.timer(client(), PAUSE_ENDS, PAUSE);
        };

        self.passed = TRIALS.len();
        context.set_pending_trials(false);
        context.judge(ARRIVES, None, Err(text));
    }

    /// Returns whether the current trial may still be repeated.
    fn has_time_left(&self, context: &Context<'_>) -> bool {
        let begun = self.passed_at.or(self.settled).expect("trials follow the recovery");
        context.now().since(begun) <= TRIAL_WITHIN
    }
}

impl Attempt {
    /// Returns whether the current step waits for events, and all have arrived.
    fn has_all_events(&self) -> bool {
        let Awaited::Events { receivers, count } = &self.awaited else { return false };
        receivers.iter().all(|id| {
            self.arrivals.get(id).is_some_and(|it| it.count >= *count || it.has_loaded_snapshot)
        })
    }
}

impl Arrivals {
    fn add(&mut self, event: &Event, name: &str) {
        if let Event::Changed(change) = event
            && change.collection().starts_with(name)
            && change.index() > self.last_entry
        {
            self.last_entry = change.index();
            self.count += 1;
        }
        if let Event::Emitted(emission) = event
            && emission.emitter().starts_with(name)
        {
            self.count += 1;
        }
        self.has_loaded_snapshot |= matches!(event, Event::SnapshotLoaded { .. });
    }
}

/// Returns the microseconds that a step may take in a calm run.
fn longest_calm_step(plan: &Plan, step: &Step) -> u64 {
    let round_trip = 2 * plan.healed_latency().1 + plan.healed_disk().1;
    match step {
        Step::Call { request, .. } => match request.demand().waits_for {
            // Its operation and its completion are two entries.
            Some(WaitsFor::ExternalStore) => 2 * ROUND_TRIPS * round_trip + LONGEST_STORE_CALL,
            Some(WaitsFor::Group | WaitsFor::Subscribers) | None => ROUND_TRIPS * round_trip,
        },
        // Followers that wait for no entry learn of a commit with the next heartbeat.
        Step::Events { delay, .. } => {
            ROUND_TRIPS * round_trip + (delay.get() + plan.knobs.heartbeat_interval) * plan.tick
        }
    }
}

/// The client of the timers.
fn client() -> u64 {
    ROUNDS.client_of(NodeId::new(1))
}

/// A follower's write takes two round trips, and its first one also opens a session.
const ROUND_TRIPS: u64 = 4;
const TRIAL_WITHIN: u64 = 60_000_000;
const MOST_DOUBLINGS: u32 = 3;
const PAUSE: u64 = 200_000;
