//! Lets the other calls continue while a change of a remote map waits for its store.
//!
//! Such a *store command* has no reply until the store has executed it. So it could hold up its client in three ways:
//!
//! | obstacle | remedy |
//! |---|---|
//! | Reads wait for all earlier commands. | Once a later number has run, the store command has run too, and is *queued*. Reads do not wait for it then. If no later command follows, the client sends a *filler*: an empty transaction. |
//! | The session must keep its result, so `answered_below` cannot pass it. The window then fills. | The client continues in a new session, and repeats the queued command in its former one. It closes that one afterwards. |
//! | For the same reason, a later command that ends without running leaves a gap, and the group skips all after it. | A filler takes the number of that command. |
//!
//! The order holds across sessions, since the client only leaves a session when all its commands have run.

use alloc::boxed::Box;
use core::time::Duration;

use super::{Calls, LONGEST_PAUSE, Session, is_temporary, window_of};
use crate::clients::client::outbox::Outbox;
use crate::clients::client::pending::Pending;
use crate::clients::client::request::Class;
use crate::clients::client::store_commands::FormerSession;
use crate::clients::ids::CallId;
use crate::commands::{Refusal, TransactionCommand};
use crate::interface::{CommandId, Outcome};
use crate::protocol::{Method, Terms};
use crate::types::{Name, Sequence, SessionId};

/// A session is only left for a store command that has waited this long.
const LATE: Duration = Duration::from_secs(1);
/// A read waits this long for a store command, before a filler is sent. Most stores respond earlier.
const READ_PATIENCE: Duration = Duration::from_millis(100);
/// A store command that holds up other calls is reported after this time.
const REPORTED_AFTER: Duration = Duration::from_secs(5);

impl Calls {
    /// Returns the remote map of a change for which all later calls have waited for long.
    pub(in crate::clients::client) fn blocking_map(
        &self,
        now: Duration,
        terms: &Terms,
    ) -> Option<&Name> {
        let id = if self.store_commands() >= window_of(terms) && !self.unnumbered.is_empty() {
            self.stores.queued.first()?
        } else {
            let first = self.numbered.first_key().filter(|_| self.stores.is_gateway_full)?;
            self.stores.in_session.get(&first)?
        };
        let pending = self.pending.get(id)?;
        pending.remote_map().filter(|_| now >= pending.numbered_at + REPORTED_AFTER)
    }

    /// Returns the lowest number in the session whose result is still needed.
    pub(super) fn answered_below(&self) -> Option<Sequence> {
        let first = self.numbered.first_key();
        let Some(&(waiting, _)) = self.stores.in_session.first() else { return first };
        Some(first.map_or(waiting, |first| first.min(waiting)))
    }

    /// Returns when the first store command in the session becomes late.
    pub(super) fn late_at(&self) -> Option<Duration> {
        let (_, id) = self.stores.in_session.first()?;
        Some(self.pending.get(id)?.numbered_at + LATE)
    }

    /// Returns when to find out whether the numbered store commands are queued.
    pub(super) fn probe_at(&self) -> Option<Duration> {
        let id = self.numbered.get(self.stores.numbered.first()?)?;
        let patience = if self.others.is_empty() { LATE } else { READ_PATIENCE };
        Some(self.pending.get(id)?.numbered_at + patience)
    }

    /// Continues in a new session. The queued commands stay in the former one.
    pub(super) fn enter_session(&mut self, id: SessionId) {
        if let Some(Session { id, next }) = self.session {
            let queued = self.stores.in_session.len();
            self.stores.former.insert(id, FormerSession { next, queued });
        }
        self.stores.in_session.clear();
        self.session = Some(Session { id, next: Sequence::new(1) });
    }

    /// Returns whether a command can get the next number, which follows `used` ones in the window. If it needs another
    /// session, this takes the next step towards that.
    pub(super) fn make_room(
        &mut self,
        now: Duration,
        id: CallId,
        used: u64,
        window: u64,
        outbox: &mut Outbox,
    ) -> bool {
        let is_store_command = self.pending.get(&id).is_some_and(|it| it.remote_map().is_some());
        if is_store_command && self.store_commands() >= window {
            return false;
        }

        // A store command leaves room for a filler.
        let reserved = u64::from(is_store_command && used > 0);
        let is_full = used + reserved >= self.usable_window(window);
        // A session only keeps its latest results, so the client leaves it before its window is full.
        if self.late_at().is_none_or(|late_at| now < late_at) {
            return !is_full;
        }

        if self.numbered.is_empty() {
            self.open(Method::OpenOwnSession, id);
        } else {
            self.send_probe(window, outbox);
        }
        false
    }

    /// Returns whether a queued command of this client changes a remote map.
    pub(super) fn has_queued(&self, map: &Name) -> bool {
        let mut queued = self.stores.queued.iter().filter_map(|id| self.pending.get(id));
        queued.any(|pending| pending.remote_map() == Some(map))
    }

    /// Returns how many store commands are numbered or queued.
    fn store_commands(&self) -> u64 {
        (self.stores.numbered.len() + self.stores.queued.len()) as u64
    }

    /// Sends a filler if only store commands are numbered. Its reply shows that they are queued.
    pub(super) fn send_probe(&mut self, window: u64, outbox: &mut Outbox) {
        let Some((session, first)) = self.session.zip(self.answered_below()) else { return };
        let has_room = session.next.get() - first.get() < window;
        if self.numbered.is_empty() || self.numbered.len() > self.stores.numbered.len() || !has_room
        {
            return;
        }

        self.session = Some(Session { next: session.next.next(), ..session });
        let id = self.add_filler(session.next);
        self.send_command(id, session.next, first, outbox);
    }

    /// Handles the end of a numbered command.
    pub(super) fn on_number_ended(
        &mut self,
        ended: &Pending,
        sequence: Sequence,
        outcome: &Outcome,
    ) {
        let is_store_command = self.stores.numbered.remove(&sequence);
        self.stores.in_session.remove(&sequence);
        if has_run(outcome) {
            return self.queue_below(sequence);
        }

        let is_gap = self.stores.in_session.first().is_some_and(|(first, _)| *first < sequence);
        if is_gap && ended.request.is_some() {
            let id = self.add_filler(sequence);
            self.held.insert(sequence);
            // If the ended command is queued, the filler counts as its copy, and waits for the store.
            if is_store_command {
                self.add_store_command(id, sequence);
            }
        }
    }

    pub(super) fn add_store_command(&mut self, id: CallId, sequence: Sequence) {
        self.stores.in_session.insert(sequence, id);
        self.stores.numbered.insert(sequence);
    }

    pub(super) fn on_queued_reply(
        &mut self,
        now: Duration,
        id: CallId,
        outcome: Outcome,
        outbox: &mut Outbox,
    ) {
        if !is_temporary(&outcome) {
            return self.finish(id, outcome, outbox);
        }

        self.pending.get_mut(&id).expect("it has got the reply").is_sent = false;
        if self.stores.unsent.is_empty() {
            self.stores.paused_until = now + LONGEST_PAUSE;
        }
        self.stores.unsent.push(id);
    }

    pub(super) fn on_queued_ended(&mut self, id: CallId, ended: &Pending) {
        self.stores.queued.remove(&id);
        let CommandId { session, sequence, .. } = ended.call.session.expect("it has been numbered");
        if self.stores.in_session.get(&sequence) == Some(&id) {
            self.stores.in_session.remove(&sequence);
        }

        let Some(former) = self.stores.former.get_mut(&session) else { return };
        former.queued -= 1;
        if former.queued == 0 {
            let next = former.next;
            self.stores.former.remove(&session);

            // If this fails, the group drops the session when it needs the room.
            let mut closing =
                Pending::internal(self.last_id.next(), Method::CloseOwnSession, Class::InSession);
            closing.call.session =
                Some(CommandId { session, sequence: next, answered_below: next });
            self.insert(closing);
        }
    }

    /// Repeats the queued commands, with the numbers of their last copies.
    pub(super) fn send_queued(&mut self, now: Duration, outbox: &mut Outbox) {
        if now < self.stores.paused_until {
            return;
        }

        for id in core::mem::take(&mut self.stores.unsent) {
            self.transmit(id, outbox);
        }
    }

    /// Records that the store commands before this number have run.
    fn queue_below(&mut self, end: Sequence) {
        while let Some(&sequence) = self.stores.numbered.first()
            && sequence < end
        {
            self.stores.numbered.pop_first();
            self.held.remove(&sequence);
            let id = self.numbered.remove(&sequence).expect("it is numbered");
            let pending = self.pending.get_mut(&id).expect("numbered commands are pending");
            if pending.request.is_none() {
                self.pending.delete(&id);
                self.stores.in_session.remove(&sequence);
                continue;
            }

            pending.class = Class::Queued;
            pending.may_have_run = true;
            // It has arrived, so later transfers no longer delay it.
            pending.deadline = pending.ends_at(self.earliest_default);
            pending.has_default_timeout = false;
            self.stores.queued.insert(id);
            if !pending.is_sent {
                self.stores.unsent.push(id);
            }
        }
    }

    fn add_filler(&mut self, sequence: Sequence) -> CallId {
        let session = self.session.expect("a number belongs to a session").id;
        self.last_id = self.last_id.next();

        let method = Method::Transaction(TransactionCommand::default());
        let mut filler = Pending::internal(self.last_id, method, Class::Command);
        filler.call.session = Some(CommandId { session, sequence, answered_below: sequence });
        self.pending.insert(self.last_id, Box::new(filler));
        self.numbered.insert(sequence, self.last_id);
        self.last_id
    }
}

/// Returns whether an outcome proves that the session has executed its command, and so all earlier ones.
fn has_run(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Done { .. } => true,
        Outcome::Refused { reason, .. } => !matches!(reason, Refusal::OutsideWindow { .. }),
        Outcome::NotExecuted(_) | Outcome::Unknown(_) | Outcome::Partial { .. } => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::{Answer, AnswerData};
    use crate::interface::Request;
    use crate::protocol::Moment;
    use crate::types::{GroupId, Index, RequestId, Ticks};
    use crate::{Map, RemoteMap};

    /// A client whose change has the number 1 in session 10, and is queued. It has the id 1.
    struct Outage {
        calls: Calls,
        outbox: Outbox,
        now: Duration,
    }

    impl Outage {
        fn new() -> Self {
            let (calls, outbox) = (Calls::new(), Outbox::default());
            let mut outage = Self { calls, outbox, now: Duration::ZERO };
            outage.add(RemoteMap::<u8, u8>::new("remote").set(1, 1).into_parts().unwrap().0);
            outage.complete(2, opened(10));
            let later = outage.add_write();
            outage.complete(later, AnswerData::Nothing);
            outage
        }

        fn add_write(&mut self) -> u64 {
            self.add(Map::<u8, u8>::new("plain").set(1, 1).into_parts().unwrap().0)
        }

        fn add(&mut self, request: Request) -> u64 {
            let id = self.calls.last_id.next().0;
            self.calls.add(
                RequestId::new(id),
                request,
                Duration::MAX,
                Index::ZERO,
                &mut self.outbox,
            );
            self.send();
            id
        }

        fn complete(&mut self, id: u64, answer: AnswerData) {
            let outcome = Outcome::Done { index: Index::ZERO, answer: Answer(answer) };
            self.calls.on_reply(self.now, Index::ZERO, CallId(id), outcome, &mut self.outbox);
            self.send();
        }

        fn send(&mut self) {
            let terms = Terms {
                version: 2,
                group: GroupId::new(1),
                tick_nanos: 1,
                request_timeout: Ticks::new(1),
                lease_time: Ticks::new(1),
                window: 1_024,
                max_entry_bytes: 1_000,
                max_read_bytes: 1_000,
            };
            let moment = Moment { version: crate::Config::LATEST_VERSION, ..Moment::default() };
            self.calls.send(self.now, &terms, &moment, &mut self.outbox);
        }

        /// Returns the session, the number and `answered_below` of the last copy.
        fn copy_of(&self, id: u64) -> [u64; 3] {
            let command = self.calls.pending.get(&CallId(id)).unwrap().call.session.unwrap();
            [
                command.session.opened_at().get(),
                command.sequence.get(),
                command.answered_below.get(),
            ]
        }
    }

    fn opened(session: u64) -> AnswerData {
        AnswerData::Session(SessionId::new(Index::new(session)))
    }

    #[test]
    fn a_repeated_command_does_not_confirm_the_result_of_a_queued_one() {
        let mut outage = Outage::new();
        let write = outage.add_write();
        outage.calls.on_disconnected(&mut outage.outbox);
        outage.send();
        assert_eq!(outage.copy_of(write), [10, 3, 1]);
    }

    #[test]
    fn a_new_session_is_only_used_if_the_change_is_still_queued() {
        for (has_ended, expected) in [(false, [20, 2, 1]), (true, [10, 4, 3])] {
            let mut outage = Outage::new();
            outage.now = LATE;
            let write = outage.add_write();
            if has_ended {
                outage.complete(1, AnswerData::Nothing);
            }
            outage.complete(write + 1, opened(20));

            let later = outage.add_write();
            assert_eq!(outage.copy_of(later), expected);
        }
    }
}
