//! A task beside each node that subscribes to events and publishes them.
//!
//! The tasks run in the processes of their nodes, like applications. Their requests do not cross
//! the network and therefore reach the node in order.

use hamok::embedding::{Identity, Reply, Request};
use hamok::events::Event;
use hamok::internal::{SortedMap, SortedSet};
use hamok::{Failure, NodeId};

use super::context::Context;
use super::rounds::{self, Rounds};
use crate::collections::CallResult;
use crate::collections::emitter::{
    Deliveries, EVENTS, NAMES, Notifications, PendingRequest, SentEvent, draw, notify, publish,
};
use crate::history::{CallOutcome, Tally};
use crate::observation::{Invariant, Phase, Violation};
use crate::setup::{SimTime, Stream};

pub(super) const ROUNDS: Rounds = Rounds::new(Stream::Emit);

/// The tasks of all nodes.
#[derive(Debug, Default)]
pub(super) struct EmitterTasks {
    tasks: SortedMap<NodeId, Task>,
    deliveries: Deliveries,
    /// The time when the group recovered from the faults.
    settled: Option<SimTime>,
    violation: Option<Violation>,
}

#[derive(Debug, Default)]
struct Task {
    /// The process that has got the last request.
    publisher: Option<Identity>,
    /// The requests without a reply, by token.
    pending: SortedMap<u64, PendingRequest>,
    /// The number of requests.
    requests: u64,
    /// The number of pauses.
    pauses: u64,
    /// The subscribers that must still receive a published event, by event. Set when the group has
    /// recovered.
    unreached: SortedMap<&'static str, SortedSet<NodeId>>,
    /// The subscribers that a published event has reached since, and that must still get a notification.
    notifications: Notifications,
    /// The metadata that this node last stored with each subscription, as far as the task knows.
    metadata: SortedMap<&'static str, String>,
}

impl rounds::Task for EmitterTasks {
    fn on_start(&mut self, context: &mut Context<'_>) {
        self.tasks = ROUNDS.start(context);
    }

    fn on_pause_ended(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        if self.settled.is_some() {
            self.publish_to_unreached(context, node, tally);
            self.notify_reached(context, node, tally);
        } else {
            self.send_next(context, node, tally);
        }
        let task = self.tasks.get_mut(&node).expect("each node has a task");
        task.pauses += 1;
        ROUNDS.pause(context, node, task.pauses);
    }

    fn on_timer(
        &mut self,
        context: &mut Context<'_>,
        (node, token): (NodeId, u64),
        tally: &mut Tally,
    ) {
        let Some(task) = self.tasks.get_mut(&node) else { return };
        if let Some(request) = token.checked_sub(IS_OVERDUE) {
            // A later phase may have stopped the publisher before its time limit.
            if context.status(node).map(|status| status.identity) == task.publisher {
                self.check_answered(node, request);
            }
        } else if let Some(request) = task.pending.remove(&token) {
            // The node has crashed, or is very slow.
            tally.end(request.label(), &CallOutcome::Unknown);
        }
    }

    fn on_reply(
        &mut self,
        _: &mut Context<'_>,
        (node, token): (NodeId, u64),
        reply: Reply,
        tally: &mut Tally,
    ) {
        let Some(task) = self.tasks.get_mut(&node) else { return };
        let Some(request) = task.pending.remove(&token) else { return };
        let label = request.label();
        let result = match request {
            PendingRequest::Publish { payload, ticket } => ticket.redeem(reply).map(|delivered| {
                let received = delivered.received.into_iter().collect();
                let unanswered = &delivered.unanswered;
                self.check(self.deliveries.check_receivers(&payload, &received, unanswered));
                self.mark_reached(node, self.deliveries.event(&payload), &received);
            }),
            PendingRequest::Notify(ticket) => {
                ticket.redeem(reply).map(|_| task.notifications.on_accepted(token))
            }
            PendingRequest::Clear(ticket) => ticket.redeem(reply).map(drop),
            PendingRequest::Flag(_, ticket) => ticket.redeem(reply).map(drop),
        };
        let outcome = match result {
            Ok(()) => CallOutcome::Done { index: None, result: CallResult::Nothing },
            Err(Failure::Refused(_)) => CallOutcome::Refused { index: None },
            Err(failure @ Failure::NotExecuted(_)) => {
                tally.explain(&failure);
                CallOutcome::NotExecuted
            }
            Err(Failure::Unknown(_)) => CallOutcome::Unknown,
            Err(other) => {
                self.check(Err(format!("{label} failed with {other}")));
                CallOutcome::Unknown
            }
        };
        tally.end(label, &outcome);
    }

    /// The group has recovered: from now on, published events must reach all running subscribers.
    fn on_phase(&mut self, context: &Context<'_>, phase: Phase) {
        if phase != Phase::Settled {
            return;
        }
        self.settled = Some(context.now());
        for (&node, task) in self.tasks.iter_mut() {
            let unreached =
                NAMES.into_iter().map(|it| (it, running_subscribers(context, node, it)));
            task.unreached = unreached.filter(|(_, nodes)| !nodes.is_empty()).collect();
        }
    }

    /// Returns whether published events and notifications have reached all subscribers.
    fn is_idle(&self) -> bool {
        self.tasks.values().all(|task| task.unreached.is_empty() && task.notifications.is_empty())
    }

    /// Checks an event that a node received.
    fn on_event(&mut self, context: &mut Context<'_>, node: NodeId, event: &Event) {
        if let Event::Emitted(emission) = event
            && let Some(emitted) = EVENTS.emitted(emission)
        {
            let checked = match emitted {
                Ok(emitted) => {
                    let receiver = context.identity(node).expect("a node that emits has started");
                    let (event, payload) = (&emitted.event, &emitted.payload);
                    if self.deliveries.is_notification(payload)
                        && let Some(task) = self.tasks.get_mut(&emission.from().peer.id)
                    {
                        task.notifications.retain(|name, id| name != event || id != node);
                    }
                    self.deliveries.receive(receiver, emission.from(), event, payload)
                }
                Err(error) => Err(format!("a received event is damaged: {error}")),
            };
            self.check(checked);
        }
    }

    /// Checks the subscriptions and the unreached subscribers at the end of the run.
    fn on_end(&mut self, context: &Context<'_>) -> Result<(), Violation> {
        for &id in self.tasks.keys() {
            let Some(node) = context.node(id) else { continue };
            let status = node.status();
            let subscriptions = node.emitter(&EVENTS).subscriptions().filter_map(Result::ok);
            let subscribers: SortedSet<NodeId> = subscriptions.map(|(_, node, _)| node).collect();
            let is_member = |id: &NodeId| status.configuration.incarnations(*id).next().is_some();
            let removed = subscribers.into_iter().find(|id| !is_member(id));
            // The node may not have applied the latest configuration yet.
            if let Some(removed) = removed
                && status.applied >= status.configuration_index
            {
                let text = format!("{removed} is subscribed, but it is not a member");
                return Err(DELIVERY.violated(Some(id), text));
            }
        }
        self.check_unreached(context.now())?;
        self.violation.take().map_or(Ok(()), Err)
    }
}

impl EmitterTasks {
    /// Sends a drawn request, unless too many are pending.
    fn send_next(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let task = self.tasks.get_mut(&node).expect("each node has a task");
        if context.is_quiet() || context.node(node).is_none() || task.pending.len() >= MAX_PENDING {
            return;
        }
        task.requests += 1;
        if !context.happens(Stream::Emit, node.get(), task.requests) {
            return;
        }
        let mut rng = context.rng(Stream::Emit, node.get(), task.requests);
        let payload = format!("{node}.{}", task.requests);
        let event = *rng.pick(&NAMES);
        let metadata = task.metadata.get(event).cloned().unwrap_or_default();
        let request = draw(&mut rng, event, payload.clone(), &metadata);
        if let PendingRequest::Flag("emitter.subscribe" | "emitter.update_metadata", _) = &request.1
        {
            task.metadata.insert(event, payload.clone());
        }
        self.send(context, node, (event, payload), request, tally);
    }

    /// Publishes the events that have not reached all running subscribers.
    fn publish_to_unreached(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        for event in NAMES {
            let task = self.tasks.get_mut(&node).expect("each node has a task");
            let Some(unreached) = task.unreached.get_mut(event) else { continue };
            let running = running_subscribers(context, node, event);
            unreached.retain(|id| running.contains(id));
            if unreached.is_empty() {
                task.unreached.remove(event);
            } else if task.pending.len() < MAX_PENDING {
                task.requests += 1;
                let payload = format!("{node}.{}", task.requests);
                let request = publish(event, payload.clone());
                let overdue = IS_OVERDUE + FIRST_TOKEN + task.requests;
                self.send(context, node, (event, payload), request, tally);
                context.timer(ROUNDS.client_of(node), overdue, longest_publish(context, node));
            }
        }
    }

    /// Sends the next notification, once published events have reached all running subscribers.
    fn notify_reached(&mut self, context: &mut Context<'_>, node: NodeId, tally: &mut Tally) {
        let now = context.now();
        // If the tasks stay busy for twice this time, the last stage begins, which has faults.
        let is_in_time = self.settled.is_some_and(|at| now.since(at) < REACHES_ALL_WITHIN);
        let task = self.tasks.get_mut(&node).expect("each node has a task");
        task.notifications.retain(|event, subscriber| {
            is_in_time && running_subscribers(context, node, event).contains(&subscriber)
        });
        if !task.unreached.is_empty() || task.pending.len() >= MAX_PENDING {
            return;
        }

        let token = FIRST_TOKEN + task.requests + 1;
        let due = now.plus(longest_publish(context, node));
        match task.notifications.next(now, token, due) {
            Ok(Some(event)) => {
                task.requests += 1;
                let payload = format!("{node}.{}", task.requests);
                let request = notify(event, &payload);
                self.send(context, node, (event, payload), request, tally);
            }
            Ok(None) => {}
            Err(text) => _ = self.violation.get_or_insert(DELIVERY.violated(Some(node), text)),
        }
    }

    fn send(
        &mut self,
        context: &mut Context<'_>,
        node: NodeId,
        (event, payload): (&'static str, String),
        (request, pending): (Request, PendingRequest),
        tally: &mut Tally,
    ) {
        let publisher = context.identity(node).expect("a running node has started");
        let task = self.tasks.get_mut(&node).expect("each node has a task");
        task.publisher = Some(publisher);
        let number = task.requests;
        if let PendingRequest::Publish { .. } | PendingRequest::Notify(_) = &pending {
            let acknowledged = matches!(pending, PendingRequest::Publish { .. });
            let received = SortedSet::new();
            let sent = SentEvent { publisher, event, number, acknowledged, received };
            self.deliveries.send(payload, sent);
        }
        tally.begin(pending.label());
        let token = FIRST_TOKEN + number;
        task.pending.insert(token, pending);
        context.request_here(ROUNDS.client_of(node), token, node, request);
        let timeout = context.plan().knobs.request_timeout * context.plan().tick * 2;
        context.timer(ROUNDS.client_of(node), token, timeout);
    }

    /// Removes the receivers of a published event from the unreached subscribers. They must get a notification next.
    fn mark_reached(&mut self, node: NodeId, event: &'static str, received: &SortedSet<NodeId>) {
        let task = self.tasks.get_mut(&node).expect("each node has a task");
        if let Some(unreached) = task.unreached.get_mut(event) {
            for subscriber in unreached.intersection(received) {
                task.notifications.expect(event, *subscriber);
            }
            unreached.retain(|id| !received.contains(id));
            if unreached.is_empty() {
                task.unreached.remove(event);
            }
        }
    }

    /// Checks that published events reach all subscribers within a time limit.
    fn check_unreached(&self, now: SimTime) -> Result<(), Violation> {
        let Some(settled) = self.settled else { return Ok(()) };
        if now.since(settled) < REACHES_ALL_WITHIN {
            return Ok(());
        }
        let unreached = self.tasks.iter().find_map(|(node, task)| {
            let (event, subscribers) = task.unreached.first()?;
            Some((*node, event, subscribers))
        });
        let Some((node, event, subscribers)) = unreached else { return Ok(()) };
        let subscribers: Vec<String> = subscribers.iter().map(ToString::to_string).collect();
        let text = format!(
            "{event:?} did not reach the running subscribers {} within {} s after the recovery",
            subscribers.join(", "),
            now.since(settled) / 1_000_000,
        );
        Err(DELIVERY.violated(Some(node), text))
    }

    /// Checks that a publish was answered when its time limit has passed.
    fn check_answered(&mut self, node: NodeId, token: u64) {
        if self.tasks[&node].pending.contains_key(&token) {
            let text = format!("{node} has not answered publish {token} within its time limit");
            self.check(Err(text));
        }
    }

    fn check(&mut self, result: Result<(), String>) {
        if let Err(text) = result {
            self.violation.get_or_insert_with(|| DELIVERY.violated(None, text));
        }
    }
}

/// Returns the members that run and are subscribed to an event, according to one node. Returns
/// nothing if that node is not a member.
fn running_subscribers(context: &Context<'_>, node: NodeId, event: &str) -> SortedSet<NodeId> {
    let (Some(status), Some(node)) = (context.status(node), context.member(node)) else {
        return SortedSet::new();
    };
    let is_running = |id: &NodeId| {
        let peer = context.status(*id).map(|status| status.identity.peer);
        peer.is_some_and(|peer| status.configuration.contains(peer))
    };
    let subscriptions = node.emitter(&EVENTS).subscriptions().filter_map(Result::ok);
    let subscribers = subscriptions.filter(|(name, ..)| name == event).map(|(_, node, _)| node);
    subscribers.filter(is_running).collect()
}

/// Returns the maximum time of a publish in a group without faults, whose other members may be down:
/// an election timeout for silent subscribers, and a round trip for each event that is sent before.
/// A delayed acknowledgement from the time of the faults can double the election timeout.
fn longest_publish(context: &Context<'_>, node: NodeId) -> u64 {
    let plan = context.plan();
    let load = context.status(node).map(|status| status.load);
    let earlier = load.map_or(0, |load| load.pending_events + load.offered_events);
    let round_trip = 2 * plan.latency.1 + plan.disk.1 + plan.tick;
    2 * (plan.knobs.election_timeout + 1) * plan.tick + (earlier + 2) * round_trip
}

pub(super) const DELIVERY: Invariant = Invariant::new(
    "EM",
    "events arrive in order and at most once, reach all subscribers without waiting for silent \
     ones, and have correct lists of receivers",
);
const FIRST_TOKEN: u64 = 1;
/// The token of the timer at which a publish must be answered is this plus the token of the publish.
const IS_OVERDUE: u64 = 1 << 40;
/// The maximum number of pending requests of one task.
const MAX_PENDING: usize = 4;
/// The time limit for events after the recovery, in microseconds. Earlier events may delay them.
const REACHES_ALL_WITHIN: u64 = 60_000_000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::rounds::Task as _;

    #[test]
    fn a_late_answer_to_a_publish_is_reported() {
        let mut tasks = EmitterTasks::default();
        let (_, request) = publish("tick", "n1.5".to_owned());
        let pending = SortedMap::from([(5, request)]);
        tasks.tasks.insert(NodeId::new(1), Task { pending, ..Task::default() });
        tasks.check_answered(NodeId::new(1), 4);
        assert_eq!(tasks.violation, None);
        tasks.check_answered(NodeId::new(1), 5);
        let violation = tasks.violation.expect("request 5 has no reply");
        assert!(violation.text.contains("n1 has not answered publish 5"), "{violation}");
    }

    #[test]
    fn unreached_subscribers_are_reported_after_the_time_limit() {
        let mut tasks = EmitterTasks::default();
        let (settled, late) = (SimTime::from_secs(70), SimTime::from_secs(130));
        tasks.settled = Some(settled);
        let [publisher, second, third] = [1, 2, 3].map(NodeId::new);
        let unreached = SortedMap::from([("tick", SortedSet::from([second, third]))]);
        tasks.tasks.insert(publisher, Task { unreached, ..Task::default() });
        assert!(!tasks.is_idle());
        tasks.mark_reached(publisher, "tick", &SortedSet::from([second]));
        assert_eq!(tasks.check_unreached(settled.plus(1)), Ok(()), "it may take a while");
        let violation = tasks.check_unreached(late).expect_err("node 3 is not reached");
        assert!(violation.text.contains("subscribers n3 within"), "{violation}");
        tasks.mark_reached(publisher, "tick", &SortedSet::from([third]));
        assert_eq!(tasks.check_unreached(late), Ok(()));
        assert!(!tasks.is_idle(), "notifications follow");
    }
}
