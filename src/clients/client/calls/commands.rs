//! Numbers the commands in the session of the client, and sends their copies.

use alloc::vec::Vec;
use core::time::Duration;

use super::{Calls, Sending, Session, done_at, window_of};
use crate::clients::client::outbox::Outbox;
use crate::clients::ids::CallId;
use crate::interface::{CommandId, Outcome, Unknown};
use crate::protocol::{Method, Moment, Terms};
use crate::types::{RecentMap, Sequence, SortedSet};

impl Calls {
    /// Sends the held commands up to the first gap in their numbers. The group would skip the later ones.
    ///
    /// It waits for the reply to an earlier copy that is under way, unless that may wait for a store.
    pub(super) fn send_held(&mut self, moment: &Moment, outbox: &mut Outbox) {
        let Some(mut next) = self.numbered.first_key() else { return };
        let first = self.answered_below().unwrap_or(next);

        while let Some(&held) = self.held.first()
            && let Some(&id) = self.numbered.get(&next)
        {
            if held == next {
                if self.lacks_lease(id, moment) {
                    self.open(Method::OpenOwnLease, id);
                    return;
                }
                self.held.pop_first();
                self.send_command(id, next, first, outbox);
            } else if !self.stores.numbered.contains(&next) {
                return;
            }
            next = next.next();
        }
    }

    /// Numbers and sends the first command without a number, or ends it.
    pub(super) fn send_next_command(
        &mut self,
        now: Duration,
        terms: &Terms,
        moment: &Moment,
        outbox: &mut Outbox,
    ) -> Sending {
        let Some(id) = self.first_unnumbered() else { return Sending::Stops };
        if let Some(reason) = self.obstacle(id, terms.max_entry_bytes) {
            self.finish(id, Outcome::NotExecuted(reason), outbox);
            return Sending::Continues;
        }

        if self.closing.is_some() {
            return Sending::Stops;
        }
        if self.pending.get(&id).is_some_and(|call| call.closes_session()) {
            if self.session.is_none() {
                self.finish(id, done_at(moment.index), outbox);
                return Sending::Continues;
            }
            // An earlier command may still need its kept result.
            if self.answered_below().is_some() {
                return Sending::Stops;
            }
            self.closing = Some(id);
        }

        let Some(session) = self.session else {
            self.open(Method::OpenOwnSession, id);
            return Sending::Stops;
        };
        let sequence = session.next;
        let first = self.answered_below().unwrap_or(sequence);
        if !self.make_room(now, id, sequence.get() - first.get(), window_of(terms), outbox) {
            return Sending::Stops;
        }
        if self.lacks_lease(id, moment) {
            self.open(Method::OpenOwnLease, id);
            return Sending::Stops;
        }
        if self.awaits_lookups(id) {
            return Sending::Stops;
        }

        self.session = Some(Session { next: sequence.next(), ..session });
        self.unnumbered.pop_front();
        self.numbered.insert(sequence, id);
        if let Some(pending) = self.pending.get_mut(&id).filter(|it| it.remote_map().is_some()) {
            pending.numbered_at = now;
            self.add_store_command(id, sequence);
        }
        self.send_command(id, sequence, first, outbox);
        Sending::Continues
    }

    pub(super) fn send_command(
        &mut self,
        id: CallId,
        sequence: Sequence,
        answered_below: Sequence,
        outbox: &mut Outbox,
    ) {
        let Some(session) = self.session else { return };
        let pending = self.pending.get_mut(&id).expect("numbered commands are pending");
        debug_assert!(!pending.is_sent, "one copy of a command is under way at a time");

        pending.call.session = Some(CommandId { session: session.id, sequence, answered_below });
        self.transmit(id, outbox);
    }

    /// Returns the first pending command without a number, and forgets the ended ones before it.
    pub(super) fn first_unnumbered(&mut self) -> Option<CallId> {
        while let Some(&id) = self.unnumbered.front() {
            if self.pending.get(&id).is_some() {
                return Some(id);
            }
            self.unnumbered.pop_front();
        }
        None
    }

    /// Continues in a new session with the commands of which no copy may have run.
    pub(super) fn leave_session(&mut self, outbox: &mut Outbox) {
        let mut commands: Vec<CallId> = self.numbered.iter().map(|(_, id)| *id).collect();
        commands.sort_unstable();

        self.stores.in_session.clear();
        self.stores.numbered.clear();
        self.numbered = RecentMap::new();
        self.held = SortedSet::new();
        self.session = None;
        self.is_session_lost = false;

        for &id in &commands {
            let pending = self.pending.get_mut(&id).expect("numbered commands are pending");
            pending.call.session = None;
            if pending.may_have_run || pending.request.is_none() {
                self.finish(id, Outcome::Unknown(Unknown::SessionExpired), outbox);
            }
        }
        for id in commands.into_iter().rev() {
            self.unnumbered.push_front(id);
        }
    }
}
