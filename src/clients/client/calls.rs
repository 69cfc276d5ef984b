//! The pending calls of a client. Each gets exactly one reply, and each command runs at most once.
//!
//! The client numbers its commands in one ordered session (`replica/duplicates.rs`). So those that run do so in
//! the order of the calls, whichever members their copies go through.
//!
//! A gateway makes one attempt for each copy. After a temporary failure or a lost connection, the command is
//! *held*, and no new one is sent. Once the first unanswered command is a held one, they are sent again.
//!
//! A command is only reported as not executed if no copy of it may have run.
//!
//! `calls/stores.rs` keeps a change of a remote map from holding up the other calls.

mod commands;
mod lookups;
mod openings;
mod others;
mod replacing;
mod stores;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use super::comparison::Comparison;
use super::outbox::Outbox;
use super::pending::Pending;
use super::replaceable::Replaceable;
use super::request::{Class, adapt_to_version_8, convert, needs_lease, sent_bytes};
use super::store_commands::StoreCommands;
use crate::calls::answer_if_empty;
use crate::clients::ids::CallId;
use crate::clients::limits::MAX_PENDING_CALLS;
use crate::commands::{ALL_SHAPES_FROM_VERSION, Answer, AnswerData};
use crate::interface::{Follow, NodeRequest, NotExecuted, Outcome, Request, RequestKind, Unknown};
use crate::protocol::{Moment, Terms};
use crate::types::{Index, KnownShapes, RecentMap, RequestId, Sequence, SessionId, SortedSet};

#[derive(Debug)]
pub(super) struct Calls {
    pending: RecentMap<CallId, Box<Pending>>,
    last_id: CallId,
    /// The commands without a number, in their order. It may contain ended ones.
    unnumbered: VecDeque<CallId>,
    replaceable: Replaceable,
    numbered: RecentMap<Sequence, CallId>,
    /// The numbered commands of which no copy is under way.
    held: SortedSet<Sequence>,
    stores: StoreCommands,
    /// The other calls that are not sent. They wait for all earlier commands.
    others: SortedSet<CallId>,
    /// Those that do not wait.
    urgent: Vec<CallId>,
    /// How many calls other than commands are under way.
    sent_others: u64,
    /// The commands that compare values, until their lookups begin.
    comparing: SortedSet<CallId>,
    /// How many lookups are pending.
    lookups: u64,
    pub(super) codec_guard: fn(&mut dyn FnMut()),
    session: Option<Session>,
    /// Whether the group has dropped the session.
    is_session_lost: bool,
    /// The numbered command that closes the session. Later ones wait for the next session.
    closing: Option<CallId>,
    /// The call that waits for the session or the lease that is being opened.
    opening_for: Option<CallId>,
    /// The end of the pause after a failed attempt.
    paused_until: Duration,
    /// The last pause of the held commands. Zero once a command has got its result.
    pause: Duration,
    next_deadline: Duration,
    /// No default timeout ends earlier, since a transfer may have delayed its call.
    earliest_default: Duration,
    shapes: KnownShapes,
    /// The format version of the group, as of the last update.
    version: u8,
}

#[derive(Clone, Copy, Debug)]
struct Session {
    id: SessionId,
    /// The number of the next command.
    next: Sequence,
}

/// Whether the next command without a number may follow in this step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sending {
    Continues,
    Stops,
}

impl Calls {
    pub(super) fn new() -> Self {
        Self {
            pending: RecentMap::new(),
            last_id: CallId::default(),
            unnumbered: VecDeque::new(),
            replaceable: Replaceable::default(),
            numbered: RecentMap::new(),
            held: SortedSet::new(),
            stores: StoreCommands::default(),
            others: SortedSet::new(),
            urgent: Vec::new(),
            sent_others: 0,
            comparing: SortedSet::new(),
            lookups: 0,
            codec_guard: |run| run(),
            session: None,
            is_session_lost: false,
            closing: None,
            opening_for: None,
            paused_until: Duration::ZERO,
            pause: Duration::ZERO,
            next_deadline: Duration::MAX,
            earliest_default: Duration::ZERO,
            shapes: KnownShapes::default(),
            version: 0,
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.pending.len() as u64
    }

    /// Returns whether the program waits for a call.
    pub(super) fn has_requests(&self) -> bool {
        self.len() > self.lookups + u64::from(self.opening_for.is_some())
    }

    /// Returns whether a pending call may have ended the lease.
    pub(super) fn ends_lease(&self) -> bool {
        self.pending.iter().any(|(_, call)| call.ends_lease() && call.may_take_effect())
    }

    /// Returns whether a pending call may have ended this follow.
    pub(super) fn unfollows(&self, follow: &Follow) -> bool {
        self.pending.iter().any(|(_, call)| call.unfollows(follow))
    }

    pub(super) fn extend_default_timeouts(&mut self, earliest: Duration) {
        self.earliest_default = earliest;
    }

    pub(super) fn next_timer(&self, now: Duration) -> Duration {
        let late_at = self.late_at().filter(|_| !self.unnumbered.is_empty());
        let pauses = [self.paused_until, self.stores.paused_until];
        pauses
            .into_iter()
            .chain(late_at)
            .chain(self.probe_at())
            .filter(|end| *end > now)
            .fold(self.next_deadline, Duration::min)
    }

    /// Adds a request of the program. One that needs no gateway gets its reply at once, with this index.
    pub(super) fn add(
        &mut self,
        request_id: RequestId,
        mut request: Request,
        deadline: Duration,
        index: Index,
        outbox: &mut Outbox,
    ) {
        if let Some(cancelled) = request.cancelled() {
            let is_withdrawal =
                matches!(*request.kind, RequestKind::NodeRequest(NodeRequest::Withdraw(_)));
            self.cancel(cancelled, is_withdrawal, outbox);
            outbox.reply(request_id, done_at(index));
            return;
        }
        if let Some(answer) = answer_if_empty(&request.kind) {
            outbox.reply(request_id, Outcome::Done { index, answer });
            return;
        }

        let bytes = sent_bytes(&request);
        let has_default_timeout = request.timeout().is_none();
        let needs_lease = needs_lease(&request);
        let is_marked = request.is_replaceable;
        let comparison = Comparison::of(&mut request);
        let Some((call, class)) = convert(self.last_id.next(), request, &mut self.shapes) else {
            outbox.reply(request_id, Outcome::NotExecuted(NotExecuted::NotForClients));
            return;
        };

        if is_marked && class == Class::Command {
            self.replace_with(&call, outbox);
        } else {
            self.replaceable.keep_those_used_by(&call);
        }

        self.next_deadline = self.next_deadline.min(deadline);
        self.insert(Pending {
            request: Some(request_id),
            call,
            class,
            bytes,
            deadline,
            has_default_timeout,
            numbered_at: Duration::ZERO,
            needs_lease,
            is_marked,
            comparison,
            is_sent: false,
            may_have_run: false,
        });
    }

    /// Sends everything that may be sent.
    pub(super) fn send(
        &mut self,
        now: Duration,
        terms: &Terms,
        moment: &Moment,
        outbox: &mut Outbox,
    ) {
        debug_assert!(self.held.len() <= self.numbered.len(), "held commands are numbered");
        let is_paused = now < self.paused_until;
        self.version = moment.version;

        // The reply to a copy that is under way may still be a result.
        if self.is_session_lost && self.held.len() == self.numbered.len() {
            self.leave_session(outbox);
        }

        if !is_paused && !self.is_session_lost {
            self.send_held(moment, outbox);
            while self.held.is_empty() && !outbox.sender.is_full() {
                if self.send_next_command(now, terms, moment, outbox) == Sending::Stops {
                    break;
                }
            }
        }

        self.send_queued(now, outbox);
        self.send_others(now, terms, moment, outbox);
        if self.held.is_empty() && self.probe_at().is_some_and(|probe_at| probe_at <= now) {
            self.send_probe(window_of(terms), outbox);
        }

        if !is_paused {
            for id in core::mem::take(&mut self.urgent) {
                self.send_other(id, now, terms, outbox);
            }
        }
    }

    /// Handles a reply of the gateway, which is part of the update with this index.
    pub(super) fn on_reply(
        &mut self,
        now: Duration,
        index: Index,
        id: CallId,
        mut outcome: Outcome,
        outbox: &mut Outbox,
    ) {
        let Some(pending) = self.pending.get_mut(&id) else { return };
        if !pending.is_sent {
            return;
        }

        if let Class::Lookup(command) = pending.class {
            self.on_lookup_reply(now, id, command, outcome, outbox);
            return;
        }

        if pending.class == Class::Queued {
            self.on_queued_reply(now, id, outcome, outbox);
            return;
        }

        let is_expired = outcome == Outcome::Unknown(Unknown::SessionExpired);
        if self.closing == Some(id) && (is_expired || matches!(outcome, Outcome::Done { .. })) {
            self.session = None;
            self.finish(id, done_at(index), outbox);
            return;
        }

        if pending.class == Class::Command {
            self.stores.is_gateway_full =
                matches!(outcome, Outcome::NotExecuted(NotExecuted::Busy | NotExecuted::TimedOut));
        }
        if pending.class == Class::Command && (is_expired || is_temporary(&outcome)) {
            // Without the session, this copy has not run. One that had would have got its result.
            pending.may_have_run |= !is_expired && matches!(outcome, Outcome::Unknown(_));
            pending.is_sent = false;
            self.held.insert(pending.sequence().expect("a sent command is numbered"));
            self.is_session_lost |= is_expired;

            // The pause doubles in each round, since all held commands are sent again.
            if self.held.len() == 1 {
                self.pause = (2 * self.pause).clamp(PAUSE, LONGEST_PAUSE);
            }
            self.paused_until = now + self.pause.max(PAUSE);
            return;
        }
        if pending.class == Class::Command {
            self.pause = Duration::ZERO;
        }

        if pending.class == Class::Opening {
            self.finish(id, outcome.clone(), outbox);
            self.on_opened(now, outcome, outbox);
            return;
        }

        // Only a subscription reports whether it has changed something.
        if matches!(pending.class, Class::Follow | Class::UrgentFollow)
            && let Outcome::Done { answer, .. } = &mut outcome
        {
            answer.0 = AnswerData::Nothing;
        }
        self.finish(id, outcome, outbox);
    }

    /// Prepares the calls that were under way for the next connection.
    pub(super) fn on_disconnected(&mut self, outbox: &mut Outbox) {
        let mut sent = Vec::new();
        for (&id, pending) in self.pending.iter() {
            if pending.is_sent {
                sent.push(id);
            }
        }

        self.sent_others = 0;
        for id in sent {
            let pending = self.pending.get_mut(&id).expect("it was just listed");
            pending.is_sent = false;
            pending.may_have_run = pending.has_effect();
            self.next_deadline = self.next_deadline.min(pending.deadline);

            let class = pending.class;
            if class == Class::Command {
                self.held.insert(pending.sequence().expect("a sent command is numbered"));
            } else if class == Class::Publish {
                self.finish(id, Outcome::Unknown(Unknown::TimedOut), outbox);
            } else {
                self.enqueue(id, class);
            }
        }
    }

    /// Ends the calls whose deadlines have passed.
    pub(super) fn end_late(&mut self, now: Duration, outbox: &mut Outbox) {
        if now < self.next_deadline {
            return;
        }

        self.next_deadline = Duration::MAX;
        let mut late = Vec::new();
        for (&id, pending) in self.pending.iter() {
            if pending.outlasts_deadline() {
                continue;
            }
            let deadline = pending.ends_at(self.earliest_default);
            if deadline <= now {
                late.push(id);
            } else {
                self.next_deadline = self.next_deadline.min(deadline);
            }
        }

        for id in late {
            self.give_up(id, NotExecuted::TimedOut, Unknown::TimedOut, outbox);
        }
    }

    /// Ends all calls, in their order.
    pub(super) fn end_all(
        &mut self,
        without_effect: NotExecuted,
        unknown: Unknown,
        outbox: &mut Outbox,
    ) {
        let mut all: Vec<CallId> = self.pending.iter().map(|(id, _)| *id).collect();
        all.sort_unstable();
        // Neither a filler nor the closing of a session may follow.
        self.stores.in_session.clear();
        self.stores.former.clear();
        for id in all {
            self.give_up(id, without_effect, unknown, outbox);
        }

        self.opening_for = None;
        self.unnumbered.clear();
        self.urgent.clear();
    }

    /// Checks that each counter and each list matches the pending calls, unless there are many.
    #[cfg(debug_assertions)]
    pub(super) fn assert_sums(&self) {
        if self.pending.len() > 64 {
            return;
        }

        let count = |is_counted: fn(&Pending) -> bool| {
            self.pending.iter().filter(|(_, call)| is_counted(call)).count()
        };
        assert_eq!(self.numbered.len(), count(|call| call.sequence().is_some()));
        assert_eq!(self.held.len(), count(|call| call.sequence().is_some() && !call.is_sent));
        assert_eq!(
            self.sent_others,
            count(|call| !matches!(call.class, Class::Command | Class::Queued) && call.is_sent)
                as u64
        );
        assert_eq!(self.stores.queued.len(), count(|call| call.class == Class::Queued));
        assert_eq!(self.opening_for.iter().len(), count(|call| call.class == Class::Opening));
        assert_eq!(self.lookups, count(|call| matches!(call.class, Class::Lookup(_))) as u64);

        for id in self.others.iter().chain(self.stores.in_session.values()).chain(&self.closing) {
            assert!(self.pending.get(id).is_some(), "an ended call is listed");
        }
    }

    /// Prepares a call for the format version of the group. Returns why it cannot be sent, if it cannot.
    fn obstacle(&mut self, id: CallId, limit: u64) -> Option<NotExecuted> {
        let pending = self.pending.get_mut(&id)?;
        if pending.bytes > limit {
            return Some(NotExecuted::TooLarge { bytes: pending.bytes, limit });
        }
        let is_older = self.version < ALL_SHAPES_FROM_VERSION;
        if is_older { adapt_to_version_8(&mut pending.call).err() } else { None }
    }

    /// Sends a copy of a call, or ends the call if it does not fit into a frame.
    fn transmit(&mut self, id: CallId, outbox: &mut Outbox) {
        let Some(pending) = self.pending.get_mut(&id) else { return };
        match outbox.call(&pending.call) {
            Ok(()) => {
                pending.is_sent = true;
                self.sent_others +=
                    u64::from(!matches!(pending.class, Class::Command | Class::Queued));
            }
            Err(reason) => self.give_up(id, reason, Unknown::TimedOut, outbox),
        }
    }

    fn cancel(&mut self, request: RequestId, is_withdrawal: bool, outbox: &mut Outbox) {
        let found = self.pending.iter().find(|(_, pending)| pending.request == Some(request));
        if let Some((&id, _)) = found.filter(|(_, call)| !is_withdrawal || !call.may_take_effect())
        {
            self.give_up(id, NotExecuted::Cancelled, Unknown::Cancelled, outbox);
        }
    }

    fn insert(&mut self, pending: Pending) {
        self.last_id = self.last_id.next();
        debug_assert_eq!(CallId(pending.call.id), self.last_id, "calls are numbered in order");
        self.enqueue(self.last_id, pending.class);
        if pending.comparison.is_some() {
            self.comparing.insert(self.last_id);
        }
        self.pending.insert(self.last_id, Box::new(pending));
    }

    fn enqueue(&mut self, id: CallId, class: Class) {
        match class {
            Class::Command => self.unnumbered.push_back(id),
            Class::Queued => self.stores.unsent.push(id),
            Class::UrgentRead | Class::UrgentFollow | Class::Opening | Class::Lookup(_) => {
                self.urgent.push(id)
            }
            Class::InSession
            | Class::Read
            | Class::Follow
            | Class::Subscription
            | Class::Publish => {
                self.others.insert(id);
            }
        }
    }

    /// Ends a call without a reply of the gateway. Its outcome is `unknown` if it may take effect.
    fn give_up(
        &mut self,
        id: CallId,
        without_effect: NotExecuted,
        unknown: Unknown,
        outbox: &mut Outbox,
    ) {
        let outcome = if self.pending.get(&id).is_some_and(|call| call.may_take_effect()) {
            Outcome::Unknown(unknown)
        } else {
            Outcome::NotExecuted(without_effect)
        };
        self.finish(id, outcome, outbox);
    }

    /// Removes a call, and replies to its request.
    fn finish(&mut self, id: CallId, mut outcome: Outcome, outbox: &mut Outbox) {
        let Some(pending) = self.pending.remove(&id) else { return };
        if self.closing == Some(id) {
            self.closing = None;
        }

        if pending.class == Class::Queued {
            self.on_queued_ended(id, &pending);
        } else if pending.class != Class::Command {
            self.others.remove(&id);
            if pending.is_sent {
                self.sent_others -= 1;
            }
        } else if let Some(sequence) = pending.sequence() {
            self.numbered.remove(&sequence);
            self.held.remove(&sequence);
            if !self.stores.numbered.is_empty() || !self.stores.in_session.is_empty() {
                self.on_number_ended(&pending, sequence, &outcome);
            }
        }

        self.replaceable.forget(&pending.call);
        self.comparing.remove(&id);
        if let Class::Lookup(command) = pending.class {
            self.on_lookup_ended(&pending, command, &outcome, outbox);
        }

        // That the last copy has not run proves nothing about an earlier one.
        if pending.may_have_run && matches!(outcome, Outcome::NotExecuted(_)) {
            outcome = Outcome::Unknown(Unknown::TimedOut);
        }
        if let Some(request) = pending.request {
            outbox.reply(request, outcome);
        }
    }
}

/// Returns the most commands from the first unanswered one on.
fn window_of(terms: &Terms) -> u64 {
    terms.window.min(MAX_PENDING_CALLS)
}

/// Returns the outcome of a successful call without a result.
fn done_at(index: Index) -> Outcome {
    Outcome::Done { index, answer: Answer(AnswerData::Nothing) }
}

/// Returns whether another attempt of a command may succeed.
fn is_temporary(outcome: &Outcome) -> bool {
    use NotExecuted::{Busy, NoGroup, NoLeader, TimedOut};
    matches!(
        outcome,
        Outcome::NotExecuted(Busy | NoGroup | NoLeader | TimedOut)
            | Outcome::Unknown(Unknown::TimedOut)
    )
}

const PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_millis(320);
