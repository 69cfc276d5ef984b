//! Sends the calls that have no number: reads, follows, events, and the client's own calls.

use core::time::Duration;

use super::Calls;
use crate::clients::client::outbox::Outbox;
use crate::clients::ids::CallId;
use crate::clients::limits::{MAX_PENDING_CALLS, ticks};
use crate::interface::Outcome;
use crate::protocol::{Method, Moment, Terms};

impl Calls {
    /// Sends the other calls that no pending command precedes.
    pub(super) fn send_others(
        &mut self,
        now: Duration,
        terms: &Terms,
        moment: &Moment,
        outbox: &mut Outbox,
    ) {
        let first_command = match self.numbered.first_key() {
            Some(sequence) => self.numbered.get(&sequence).copied(),
            None => self.first_unnumbered(),
        };
        // It may have a later id than the commands behind it.
        let first = first_command.and_then(|command| self.pending.get(&command));
        let is_filler = first.is_some_and(|command| command.request.is_none());

        while self.sent_others < MAX_PENDING_CALLS
            && !outbox.sender.is_full()
            && let Some(&id) = self.others.first()
            && first_command.is_none_or(|command| id < command && !is_filler)
            && !self.awaits_lookups(id)
        {
            if self.lacks_lease(id, moment) {
                self.open(Method::OpenOwnLease, id);
                return;
            }
            self.others.pop_first();
            self.send_other(id, now, terms, outbox);
        }
    }

    pub(super) fn send_other(
        &mut self,
        id: CallId,
        now: Duration,
        terms: &Terms,
        outbox: &mut Outbox,
    ) {
        if let Some(reason) = self.obstacle(id, terms.max_read_bytes) {
            self.finish(id, Outcome::NotExecuted(reason), outbox);
            return;
        }
        // An urgent call stays listed when it ends.
        let Some(pending) = self.pending.get(&id) else { return };
        let follows_change = matches!(&pending.call.method.0, Some(Method::RemoteRead(read)) if self.has_queued(&read.map));

        let pending = self.pending.get_mut(&id).expect("it was just found");
        if let Some(Method::RemoteRead(read)) = &mut pending.call.method.0 {
            read.ordered |= follows_change;
        }

        // An opening or a lookup has no deadline, and gets the default timeout of the group.
        if pending.request.is_some() {
            let time_left = pending.ends_at(self.earliest_default).saturating_sub(now);
            pending.call.timeout = Some(ticks(time_left, Duration::from_nanos(terms.tick_nanos)));
        }
        self.transmit(id, outbox);
    }
}
