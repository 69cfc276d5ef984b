//! The simulator's own clients. They use collections of all kinds and record a history.
//!
//! Each client executes one operation at a time. Most operations belong to the client's session and
//! can therefore be retried through any node. The others are sent once.

use hamok::NodeId;
use hamok::embedding::{Outcome, Reply, Sequence, open_session};
use hamok::events::Event;
use hamok::internal::SortedSet;

use super::api::Workload;
use super::application::Application;
use super::client::{Activity, Client, NO_REQUEST, Next, RETRY, RunningCall};
use super::context::Context;
use super::event_copies::EventCopies;
use super::exports::Exports;
use super::rounds::PAUSE_ENDS;
use super::tasks::Tasks;
use crate::collections::{Generator, LastValues};
use crate::history::{CallId, CallOutcome, History, Tally};
use crate::observation::{Invariant, Phase, Violation};
use crate::setup::Stream;
use crate::setup::parts_of;

/// Clients that use maps, queues, records and remote maps, and the tasks beside the nodes.
#[derive(Debug, Default)]
pub struct Clients {
    clients: Vec<Client>,
    history: History,
    last_values: LastValues,
    tally: Tally,
    violation: Option<Violation>,
    event_copies: EventCopies,
    exports: Exports,
    tasks: Tasks,
    application: Application,
}

impl Clients {
    /// Returns clients that have not started.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the calls and their outcomes.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Returns the number of operations by outcome.
    #[must_use]
    pub fn tally(&self) -> &Tally {
        &self.tally
    }

    fn client(&mut self, number: u64) -> &mut Client {
        let position = usize::try_from(number - 1).expect("clients are numbered from 1");
        &mut self.clients[position]
    }

    /// Starts the next call of an idle client.
    fn start_call(&mut self, context: &mut Context<'_>, number: u64) {
        if context.is_quiet() {
            context.timer(number, PAUSE_ENDS, QUIET_CHECK);
            return;
        }
        let next = self.client(number).calls + 1;
        if !context.happens(Stream::Operation, number, next) {
            self.client(number).calls = next;
            return self.pause(context, number);
        }
        if self.client(number).session.is_none() {
            self.open_session(context, number);
            return;
        }
        let plan = context.plan();
        let (load, knobs, nodes) = (plan.load, plan.knobs, plan.nodes);
        let client = self.client(number);
        client.calls += 1;
        let id = CallId { client: number, number: client.calls };
        let node = context.node(home_node(number, nodes));
        let rng = context.rng(Stream::Operation, number, id.number);
        let (last_values, label) = (&self.last_values, id.to_string());
        let drawn = Generator { load, knobs, last_values, node, label, rng }.draw();
        self.history.invoke(id, context.moment(), drawn.name, drawn.operation.clone());
        self.tally.begin(&drawn.operation.label());
        let mut rng = context.rng(Stream::Attempt, number, id.number);
        let window = knobs.session_window;
        let client = self.client(number);
        let in_session = client.next_in_session(&drawn, rng.between(0, MAX_UNANSWERED), window);
        client.activity = Activity::Calling(Box::new(RunningCall {
            id,
            drawn,
            in_session,
            attempts: 0,
            last_request: NO_REQUEST,
            uncertain: SortedSet::new(),
            unknown: false,
            last_failure: None,
        }));
        self.send(context, number);
    }

    fn open_session(&mut self, context: &mut Context<'_>, number: u64) {
        let (request, ticket) = parts_of(open_session());
        let client = self.client(number);
        client.requests += 1;
        let token = client.requests;
        client.activity = Activity::OpeningSession(token, ticket);
        let nodes: Vec<_> = context.plan().node_ids().collect();
        let node = *context.rng(Stream::Attempt, number, token << 32).pick(&nodes);
        context.request(number, token, node, request);
        let timeout = context.plan().load.timeout;
        context.timer(number, token, timeout);
    }

    /// Sends the running call to a node.
    fn send(&mut self, context: &mut Context<'_>, number: u64) {
        let plan = context.plan();
        let (timeout, nodes) = (plan.load.timeout, plan.nodes);
        let ids: Vec<_> = plan.node_ids().collect();
        let client = self.client(number);
        let Activity::Calling(call) = &mut client.activity else { return };
        client.requests += 1;
        let token = client.requests;
        call.last_request = token;
        call.attempts += 1;
        call.uncertain.insert(token);
        let mut request = call.drawn.call.request.clone();
        if let Some((session, sequence, answered_below)) = call.in_session {
            request = request.in_session(session, sequence, answered_below);
        }
        let mut rng = context.rng(Stream::Attempt, number, token << 32);
        let at_home = call.attempts == 1 && rng.chance(500_000);
        let node = if at_home { home_node(number, nodes) } else { *rng.pick(&ids) };
        // A call waits as long as its node is cut off. A burst begins when the node returns.
        let aimed = if context.is_burst() { 800_000 } else { 200_000 };
        let node = context.tail_victim().filter(|_| rng.chance(aimed)).unwrap_or(node);
        context.request(number, token, node, request);
        context.timer(number, token, timeout);
    }

    fn on_call_reply(&mut self, context: &mut Context<'_>, number: u64, token: u64, reply: Reply) {
        let client = self.client(number);
        let Activity::Calling(call) = &mut client.activity else { return };
        if !call.uncertain.contains(&token) {
            return;
        }
        let index = match reply.outcome() {
            Outcome::Done { index, .. } | Outcome::Refused { index, .. } => Some(index.get()),
            Outcome::NotExecuted(_) | Outcome::Unknown(_) | Outcome::Partial { .. } => None,
        };
        let next = match call.drawn.call.redeem(reply) {
            Ok(result) => Next::Complete(CallOutcome::Done { index, result }),
            Err(failure) => call.on_failure(token, index, failure),
        };
        let expired = matches!(&next, Next::GiveUp) && call.unknown && call.in_session.is_some();
        if expired {
            client.session = None;
        }
        match next {
            Next::Complete(outcome) => self.complete(context, number, outcome),
            Next::Retry => self.retry(context, number),
            Next::GiveUp => self.give_up(context, number),
            Next::Wait => {}
            Next::Violation(text) => {
                self.violation.get_or_insert_with(|| VALID_REPLIES.violated(None, text));
                self.give_up(context, number);
            }
        }
    }

    /// Retries after a pause, or gives up.
    fn retry(&mut self, context: &mut Context<'_>, number: u64) {
        let max_attempts = context.plan().load.attempts;
        let client = self.client(number);
        let Activity::Calling(call) = &mut client.activity else { return };
        if call.attempts >= max_attempts || !call.can_retry() {
            self.give_up(context, number);
        } else {
            call.last_request = NO_REQUEST;
            let token = client.requests;
            let pause =
                context.rng(Stream::Attempt, number, token << 32 | 1).between(1_000, 300_000);
            context.timer(number, RETRY, pause);
        }
    }

    fn give_up(&mut self, context: &mut Context<'_>, number: u64) {
        let Activity::Calling(call) = &self.client(number).activity else { return };
        let outcome = call.outcome_without_result();
        self.complete(context, number, outcome);
    }

    fn complete(&mut self, context: &mut Context<'_>, number: u64, outcome: CallOutcome) {
        let activity = &mut self.client(number).activity;
        let Activity::Calling(call) = std::mem::replace(activity, Activity::Idle) else { return };
        self.tally.end(&call.drawn.operation.label(), &outcome);
        if let (CallOutcome::NotExecuted, Some(failure)) = (&outcome, &call.last_failure) {
            self.tally.explain(failure);
        }
        if let CallOutcome::Done { result, .. } = &outcome
            && let Some((key, value)) = call.drawn.operation.leaves(result)
        {
            self.last_values.insert(call.drawn.name, key, value);
        }
        self.history.complete(call.id, context.moment(), outcome);
        self.pause(context, number);
    }

    /// Waits before the next call.
    fn pause(&mut self, context: &mut Context<'_>, number: u64) {
        let calls = self.client(number).calls;
        let (low, high) = context.plan().load.think;
        let mut rng = context.rng(Stream::Think, number, calls);
        let pause = rng.between(low, high);
        context.timer(number, PAUSE_ENDS, if context.is_burst() { BURST_PAUSE } else { pause });
    }

    fn on_session_reply(&mut self, context: &mut Context<'_>, number: u64, reply: Reply) {
        let client = self.client(number);
        let Activity::OpeningSession(_, ticket) = &client.activity else { return };
        let ticket = ticket.clone();
        client.activity = Activity::Idle;
        match ticket.redeem(reply) {
            Ok(session) => {
                client.session = Some(session);
                client.sequence = Sequence::new(1);
                self.start_call(context, number);
            }
            Err(_) => context.timer(number, PAUSE_ENDS, QUIET_CHECK),
        }
    }
}

impl Workload for Clients {
    fn on_start(&mut self, context: &mut Context<'_>) {
        context.use_options();
        for number in 1..=context.plan().clients {
            self.clients.push(Client::new());
            let first = context.rng(Stream::Think, number, 0).between(0, FIRST_PAUSE);
            context.timer(number, PAUSE_ENDS, first);
        }
        self.tasks.on_start(context);
        self.application.on_start(context);
        context.timer(OBSERVER, PAUSE_ENDS, COMPARISON_INTERVAL);
    }

    fn on_reply(&mut self, context: &mut Context<'_>, client: u64, token: u64, reply: Reply) {
        if Application::has_client(client) {
            return self.application.on_reply(context, client, token, reply);
        }
        if Tasks::contain(client) {
            return self.tasks.on_reply(context, (client, token), reply, &mut self.tally);
        }
        if client == OBSERVER {
            return self.exports.on_reply(context, OBSERVER, token, reply, &mut self.tally);
        }
        match &self.client(client).activity {
            Activity::OpeningSession(expected, _) if *expected == token => {
                self.on_session_reply(context, client, reply);
            }
            Activity::Calling(_) => self.on_call_reply(context, client, token, reply),
            Activity::Idle | Activity::OpeningSession(..) => {}
        }
    }

    fn on_timer(&mut self, context: &mut Context<'_>, client: u64, token: u64) {
        if Application::has_client(client) {
            return self.application.on_timer(context, client, token);
        }
        if Tasks::contain(client) {
            return self.tasks.on_timer(context, (client, token), &mut self.tally);
        }
        if client == OBSERVER {
            self.event_copies.compare(context);
            self.exports.start(context, OBSERVER, &mut self.tally);
            return context.timer(OBSERVER, PAUSE_ENDS, COMPARISON_INTERVAL);
        }
        match (&self.client(client).activity, token) {
            (Activity::Idle, PAUSE_ENDS) => self.start_call(context, client),
            (Activity::Calling(call), RETRY) if call.last_request == NO_REQUEST => {
                self.send(context, client);
            }
            (Activity::Calling(call), _) if call.last_request == token => {
                self.retry(context, client);
            }
            (Activity::OpeningSession(expected, _), _) if *expected == token => {
                self.client(client).activity = Activity::Idle;
                self.start_call(context, client);
            }
            (Activity::Idle | Activity::OpeningSession(..) | Activity::Calling(_), _) => {}
        }
    }

    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        self.event_copies.on_event(context, node, event);
        self.tasks.on_event(context, node, event);
        self.application.on_event(context, node, event);
    }

    fn on_phase(&mut self, context: &mut Context<'_>, phase: Phase) {
        self.tasks.on_phase(context, phase);
        if phase == Phase::Liveness {
            self.tally.end_faults();
        }
        if phase == Phase::Settled {
            self.application.on_settled(context);
        }
    }

    fn operations(&self) -> u64 {
        self.tally.total.started
    }

    fn is_idle(&self) -> bool {
        let idle = |client: &Client| !matches!(client.activity, Activity::Calling(_));
        self.clients.iter().all(idle) && self.tasks.is_idle() && self.application.is_idle()
    }

    fn expects_full_state(&self) -> bool {
        true
    }

    fn history(&self) -> Option<&History> {
        Some(&self.history)
    }

    fn on_end(&mut self, context: &mut Context<'_>) -> Result<(), Violation> {
        (1..=context.plan().clients).for_each(|number| self.give_up(context, number));
        self.event_copies.compare(context);
        context.count_usage(&self.tally);
        let violations = [
            self.violation.take(),
            self.event_copies.result().err(),
            self.exports.result().err(),
            self.application.on_end(context).err(),
        ];
        let mut violations = violations.into_iter().chain(self.tasks.violations(context)).flatten();
        let is_checked = |it: &Violation| !context.plan().unchecked.contains(it.invariant.code);
        violations.find(is_checked).map_or(Ok(()), Err)
    }
}

/// Returns the node that a client uses first.
fn home_node(client: u64, nodes: u64) -> NodeId {
    NodeId::new(client % nodes + 1)
}

pub(super) const VALID_REPLIES: Invariant = Invariant::new("RP", "every reply matches its request");
/// The client number of the comparisons, exports and imports.
const OBSERVER: u64 = 0;
const COMPARISON_INTERVAL: u64 = 3_100_000;
const FIRST_PAUSE: u64 = 3_000_000;
const BURST_PAUSE: u64 = 2_000;
const QUIET_CHECK: u64 = 200_000;
/// The maximum number of earlier calls whose results a client lets the group remember.
const MAX_UNANSWERED: u64 = 3;
