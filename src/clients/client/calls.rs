//! The pending calls of a client. Each gets exactly one reply, and each command runs at most once.
//!
//! The client numbers its commands in one ordered session (`replica/duplicates.rs`). So those that run do so in
//! the order of the calls, whichever members their copies go through.
//!
//! A gateway makes one attempt for each copy. After a temporary failure or a lost connection, the command is
//! *held*, and no new one is sent. Once the first unanswered command is a held one, they are sent again.
//!
//! A command is only reported as not executed if no copy of it may have run.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::time::Duration;

use super::outbox::Outbox;
use super::request::{Class, Shapes, needs_lease};
use crate::clients::limits::{MAX_PENDING_CALLS, ticks};
use crate::commands::{Answer, AnswerData, RESULT_LIMITS_FROM_VERSION};
use crate::interface::{CommandId, NotExecuted, Outcome, Request, Unknown};
use crate::protocol::{Call, Lenient, Method, Moment, Terms};
use crate::requests::answer_if_empty;
use crate::types::{Index, List, RecentMap, RequestId, Sequence, SessionId, SortedSet};

/// The *key* of a call is its position among all calls, and its id in frames.
#[derive(Debug)]
pub(super) struct Calls {
    pending: RecentMap<u64, Pending>,
    last_key: u64,
    /// The commands without a number, in their order. It may contain ended ones.
    unnumbered: VecDeque<u64>,
    numbered: RecentMap<Sequence, u64>,
    /// The numbered commands of which no copy is under way.
    held: SortedSet<Sequence>,
    /// The other calls that are not sent. They wait for all earlier commands.
    others: SortedSet<u64>,
    /// Those that do not wait.
    urgent: Vec<u64>,
    sent_others: u64,
    /// With the next number.
    session: Option<(SessionId, Sequence)>,
    /// Whether the group has dropped the session.
    is_session_lost: bool,
    /// The numbered command that closes the session. Later ones wait for the next session.
    closing: Option<u64>,
    /// The call that waits for the session or the lease that is being opened.
    opening_for: Option<u64>,
    /// The end of the pause after a failed attempt.
    paused_until: Duration,
    next_deadline: Duration,
    shapes: Shapes,
}

#[derive(Debug)]
struct Pending {
    /// `None` for an opening.
    id: Option<RequestId>,
    call: Call,
    class: Class,
    bytes: u64,
    deadline: Duration,
    needs_lease: bool,
    /// Whether a copy is under way on this connection.
    is_sent: bool,
    /// Whether an earlier copy has an unknown outcome.
    may_have_run: bool,
}

impl Calls {
    pub(super) fn new() -> Self {
        Self {
            pending: RecentMap::new(),
            last_key: 0,
            unnumbered: VecDeque::new(),
            numbered: RecentMap::new(),
            held: SortedSet::new(),
            others: SortedSet::new(),
            urgent: Vec::new(),
            sent_others: 0,
            session: None,
            is_session_lost: false,
            closing: None,
            opening_for: None,
            paused_until: Duration::ZERO,
            next_deadline: Duration::MAX,
            shapes: Shapes::default(),
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.pending.len() as u64
    }

    pub(super) fn next_timer(&self, now: Duration) -> Duration {
        if self.paused_until > now {
            self.next_deadline.min(self.paused_until)
        } else {
            self.next_deadline
        }
    }

    pub(super) fn add(
        &mut self,
        (id, request): (RequestId, Request),
        deadline: Duration,
        index: Index,
        outbox: &mut Outbox,
    ) {
        if let Some(cancelled) = request.cancelled() {
            let found = self.pending.iter().find(|(_, it)| it.id == Some(cancelled));
            if let Some((&key, _)) = found {
                self.give_up(key, (NotExecuted::Cancelled, Unknown::Cancelled), outbox);
            }
            return outbox.reply(id, Outcome::Done { index, answer: Answer(AnswerData::Nothing) });
        }
        if let Some(answer) = answer_if_empty(&request.kind) {
            return outbox.reply(id, Outcome::Done { index, answer });
        }
        let (bytes, needs_lease) = (request.demand().bytes, needs_lease(&request));
        let Some((call, class)) = self.shapes.convert(self.last_key + 1, request) else {
            return outbox.reply(id, Outcome::NotExecuted(NotExecuted::NotForClients));
        };
        self.next_deadline = self.next_deadline.min(deadline);
        self.insert(Pending {
            id: Some(id),
            call,
            class,
            bytes,
            deadline,
            needs_lease,
            is_sent: false,
            may_have_run: false,
        });
    }

    fn insert(&mut self, pending: Pending) {
        self.last_key += 1;
        self.enqueue(self.last_key, pending.class);
        self.pending.insert(self.last_key, pending);
    }

    fn enqueue(&mut self, key: u64, class: Class) {
        match class {
            Class::Command => self.unnumbered.push_back(key),
            Class::Renewal | Class::Opening => self.urgent.push(key),
            Class::InSession
            | Class::Read
            | Class::Follow
            | Class::Subscription
            | Class::Publish => {
                self.others.insert(key);
            }
        }
    }

    /// Sends everything that may be sent.
    pub(super) fn send(
        &mut self,
        now: Duration,
        terms: &Terms,
        moment: &Moment,
        outbox: &mut Outbox,
    ) {
        let has_lease = moment.lease.is_some();
        if self.is_session_lost && self.held.len() == self.numbered.len() {
            self.leave_session(outbox);
        }
        if self.paused_until <= now && !self.is_session_lost {
            self.send_held(has_lease, outbox);
            while self.held.is_empty() && self.send_next_command(terms, moment, outbox) {}
        }
        let first_command =
            self.numbered.first_key().and_then(|first| self.numbered.get(&first).copied());
        let first_command = first_command.or_else(|| self.first_unnumbered()).unwrap_or(u64::MAX);
        while let Some(&key) = self.others.first().filter(|key| **key < first_command)
            && self.sent_others < MAX_PENDING_CALLS
            && self.has_owner(key, has_lease)
        {
            self.others.pop_first();
            self.send_other(key, now, terms, outbox);
        }
        if self.paused_until <= now {
            for key in core::mem::take(&mut self.urgent) {
                self.send_other(key, now, terms, outbox);
            }
        }
    }

    /// Sends the held commands up to the first gap in their numbers. The group would skip the later ones.
    fn send_held(&mut self, has_lease: bool, outbox: &mut Outbox) {
        let Some(first) = self.numbered.first_key() else { return };
        let mut next = first;
        while self.held.first() == Some(&next)
            && let Some(&key) = self.numbered.get(&next)
            && self.has_owner(key, has_lease)
        {
            self.held.pop_first();
            self.send_command(key, next, first, outbox);
            next = next.next();
        }
    }

    /// Returns whether to continue with the next one.
    fn send_next_command(&mut self, terms: &Terms, moment: &Moment, outbox: &mut Outbox) -> bool {
        let Some(key) = self.first_unnumbered() else { return false };
        if self.refuse_if_larger(key, terms.max_entry_bytes, outbox) {
            return true;
        }

        if self.closing.is_some() {
            return false;
        }
        if self.pending.get(&key).is_some_and(Pending::closes_session) {
            if self.session.is_none() || moment.version < RESULT_LIMITS_FROM_VERSION {
                let answer = Answer(AnswerData::Nothing);
                self.finish(key, Outcome::Done { index: moment.index, answer }, outbox);
                return true;
            }
            // An earlier command may still need its kept result.
            if !self.numbered.is_empty() {
                return false;
            }
            self.closing = Some(key);
        }

        let Some((session, sequence)) = self.session else {
            self.open(Method::OpenOwnSession, key);
            return false;
        };
        let first = self.numbered.first_key().unwrap_or(sequence);
        if sequence.get() - first.get() >= terms.window.min(MAX_PENDING_CALLS)
            || !self.has_owner(key, moment.lease.is_some())
        {
            return false;
        }
        self.session = Some((session, sequence.next()));
        self.unnumbered.pop_front();
        self.numbered.insert(sequence, key);
        self.send_command(key, sequence, first, outbox);
        true
    }

    fn send_command(
        &mut self,
        key: u64,
        sequence: Sequence,
        answered_below: Sequence,
        outbox: &mut Outbox,
    ) {
        let (Some(pending), Some((session, _))) = (self.pending.get_mut(&key), self.session) else {
            return;
        };
        pending.call.session = Some(CommandId { session, sequence, answered_below });
        pending.is_sent = true;
        outbox.call(&pending.call);
    }

    fn send_other(&mut self, key: u64, now: Duration, terms: &Terms, outbox: &mut Outbox) {
        if !self.refuse_if_larger(key, terms.max_read_bytes, outbox)
            && let Some(pending) = self.pending.get_mut(&key)
        {
            let left =
                ticks(pending.deadline.saturating_sub(now), Duration::from_nanos(terms.tick_nanos));
            pending.call.timeout = pending.id.map(|_| left);
            pending.is_sent = true;
            self.sent_others += 1;
            outbox.call(&pending.call);
        }
    }

    /// A frame that no gateway accepts would end each connection.
    fn refuse_if_larger(&mut self, key: u64, limit: u64, outbox: &mut Outbox) -> bool {
        let Some(bytes) = self.pending.get(&key).map(|it| it.bytes).filter(|it| *it > limit) else {
            return false;
        };
        self.finish(key, Outcome::NotExecuted(NotExecuted::TooLarge { bytes, limit }), outbox);
        true
    }

    fn first_unnumbered(&mut self) -> Option<u64> {
        while self.pending.get(self.unnumbered.front()?).is_none() {
            self.unnumbered.pop_front();
        }
        self.unnumbered.front().copied()
    }

    /// Returns whether a call has the lease that it needs. Otherwise opens one.
    fn has_owner(&mut self, key: u64, has_lease: bool) -> bool {
        let has_owner = has_lease || self.pending.get(&key).is_none_or(|it| !it.needs_lease);
        if !has_owner {
            self.open(Method::OpenOwnLease, key);
        }
        has_owner
    }

    fn open(&mut self, method: Method, for_call: u64) {
        if self.opening_for.is_none() {
            self.opening_for = Some(for_call);
            let (id, shapes, method) = (self.last_key + 1, List::new(), Lenient(Some(method)));
            self.insert(Pending {
                id: None,
                call: Call { id, session: None, timeout: None, shapes, method },
                class: Class::Opening,
                bytes: 0,
                deadline: Duration::MAX,
                needs_lease: false,
                is_sent: false,
                may_have_run: false,
            });
        }
    }

    /// Continues in a new session with the commands of which no copy may have run.
    fn leave_session(&mut self, outbox: &mut Outbox) {
        let mut keys: Vec<u64> = self.numbered.iter().map(|(_, key)| *key).collect();
        keys.sort_unstable();
        (self.numbered, self.held) = (RecentMap::new(), SortedSet::new());
        (self.session, self.is_session_lost) = (None, false);
        for &key in &keys {
            let pending = self.pending.get_mut(&key).expect("numbered commands are pending");
            pending.call.session = None;
            if pending.may_have_run {
                self.finish(key, Outcome::Unknown(Unknown::SessionExpired), outbox);
            }
        }
        keys.into_iter().rev().for_each(|key| self.unnumbered.push_front(key));
    }

    pub(super) fn on_reply(
        &mut self,
        now: Duration,
        index: Index,
        key: u64,
        mut outcome: Outcome,
        outbox: &mut Outbox,
    ) {
        let Some(pending) = self.pending.get_mut(&key).filter(|it| it.is_sent) else { return };
        let (class, is_temporary) = (pending.class, is_temporary(&outcome));
        let is_expired = outcome == Outcome::Unknown(Unknown::SessionExpired);
        if self.closing == Some(key) && (is_expired || matches!(outcome, Outcome::Done { .. })) {
            self.session = None;
            let answer = Answer(AnswerData::Nothing);
            return self.finish(key, Outcome::Done { index, answer }, outbox);
        }
        if class == Class::Command && (is_temporary || is_expired) {
            // Without the session, this copy has not run. One that had would have got its result.
            pending.may_have_run |= !is_expired && matches!(outcome, Outcome::Unknown(_));
            pending.is_sent = false;
            self.held.extend(pending.call.session.map(|it| it.sequence));
            self.is_session_lost |= is_expired;
            self.paused_until = now + PAUSE;
            return;
        }
        if class == Class::Opening {
            self.finish(key, outcome.clone(), outbox);
            return self.on_opened(now, outcome, outbox);
        }
        if let (Class::Follow, Outcome::Done { answer, .. }) = (class, &mut outcome) {
            answer.0 = AnswerData::Nothing;
        }
        self.finish(key, outcome, outbox);
    }

    fn on_opened(&mut self, now: Duration, outcome: Outcome, outbox: &mut Outbox) {
        let waiting = self.opening_for.take();
        match outcome {
            Outcome::Done { answer: Answer(AnswerData::Session(session)), .. } => {
                self.session.get_or_insert((session, Sequence::new(1)));
            }
            // The update names the lease.
            Outcome::Done { .. } => {}
            Outcome::Unknown(_) => self.paused_until = now + PAUSE,
            _ if is_temporary(&outcome) => self.paused_until = now + PAUSE,
            Outcome::Refused { .. } | Outcome::NotExecuted(_) | Outcome::Partial { .. } => {
                let Some(key) = waiting else { return };
                let may_have_run = self.pending.get(&key).is_some_and(|it| it.may_have_run);
                self.finish(
                    key,
                    if may_have_run { Outcome::Unknown(Unknown::TimedOut) } else { outcome },
                    outbox,
                );
            }
        }
    }

    pub(super) fn on_disconnected(&mut self, outbox: &mut Outbox) {
        let sent = self.pending.iter().filter(|(_, it)| it.is_sent).map(|(key, _)| *key);
        self.sent_others = 0;
        for key in sent.collect::<Vec<_>>() {
            let pending = self.pending.get_mut(&key).expect("it was just listed");
            (pending.is_sent, pending.may_have_run) = (false, pending.has_effect());
            self.next_deadline = self.next_deadline.min(pending.deadline);
            match (pending.class, pending.call.session) {
                (Class::Command, id) => self.held.extend(id.map(|it| it.sequence)),
                (Class::Publish, _) => {
                    self.finish(key, Outcome::Unknown(Unknown::TimedOut), outbox)
                }
                (class, _) => self.enqueue(key, class),
            }
        }
    }

    pub(super) fn end_late(&mut self, now: Duration, outbox: &mut Outbox) {
        if now < self.next_deadline {
            return;
        }
        self.next_deadline = Duration::MAX;
        let mut late = Vec::new();
        // The gateway reports who has received an event in time. Contents take as long as they take.
        let waits = |it: &Pending| {
            it.is_sent && matches!(it.class, Class::Publish | Class::Follow | Class::Subscription)
        };
        for (key, pending) in self.pending.iter().filter(|(_, it)| !waits(it)) {
            if pending.deadline <= now {
                late.push(*key);
            } else {
                self.next_deadline = self.next_deadline.min(pending.deadline);
            }
        }
        for key in late {
            self.give_up(key, (NotExecuted::TimedOut, Unknown::TimedOut), outbox);
        }
    }

    fn give_up(
        &mut self,
        key: u64,
        (without_effect, unknown): (NotExecuted, Unknown),
        outbox: &mut Outbox,
    ) {
        let may_run = self
            .pending
            .get(&key)
            .is_some_and(|it| it.may_have_run || it.is_sent && it.has_effect());
        let outcome =
            if may_run { Outcome::Unknown(unknown) } else { Outcome::NotExecuted(without_effect) };
        self.finish(key, outcome, outbox);
    }

    fn finish(&mut self, key: u64, mut outcome: Outcome, outbox: &mut Outbox) {
        let Some(pending) = self.pending.remove(&key) else { return };
        self.closing.take_if(|closing| *closing == key);
        if pending.class != Class::Command {
            self.others.remove(&key);
            self.sent_others -= u64::from(pending.is_sent);
        } else if let Some(id) = pending.call.session {
            self.numbered.remove(&id.sequence);
            self.held.remove(&id.sequence);
        }
        if pending.may_have_run && matches!(outcome, Outcome::NotExecuted(_)) {
            outcome = Outcome::Unknown(Unknown::TimedOut);
        }
        if let Some(id) = pending.id {
            outbox.reply(id, outcome);
        }
    }
}

impl Pending {
    fn closes_session(&self) -> bool {
        matches!(self.call.method.0, Some(Method::CloseOwnSession))
    }

    fn has_effect(&self) -> bool {
        matches!(self.class, Class::Command | Class::InSession | Class::Publish)
    }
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
