//! Finds the stored forms of the values that commands compare.
//!
//! A command gets its number afterwards, and later commands wait behind it. So all its copies are equal, and it keeps
//! its place. The *lookups*, which read the values that the client does not follow, wait for nothing.

use core::time::Duration;

use super::{Calls, PAUSE, is_temporary};
use crate::clients::client::mirror::Mirror;
use crate::clients::client::outbox::Outbox;
use crate::clients::client::pending::Pending;
use crate::clients::client::request::{Class, command};
use crate::clients::ids::CallId;
use crate::commands::{Answer, AnswerData};
use crate::interface::{Denial, NotExecuted, Outcome};
use crate::protocol::{Lenient, Method, Terms};
use crate::replica::Expected;

impl Calls {
    /// Begins the lookups of further commands. The mirror must be current.
    pub(in crate::clients::client) fn look_up(
        &mut self,
        mirror: &Mirror,
        terms: &Terms,
        outbox: &mut Outbox,
    ) {
        while self.lookups < terms.window.min(MAX_LOOKUPS)
            && let Some(id) = self.comparing.pop_first()
        {
            let pending = self.pending.get_mut(&id).expect("listed calls are pending");
            let comparison = pending.comparison.as_mut().expect("it is listed as comparing");

            for query in comparison.look_up(mirror) {
                let bytes = query.size();
                let lookup =
                    Pending::internal(self.last_id.next(), Method::Read(query), Class::Lookup(id));
                self.insert(Pending { bytes, ..lookup });
                self.lookups += 1;
            }
            self.resolve_if_complete(id, outbox);
        }
    }

    pub(super) fn awaits_lookups(&self, id: CallId) -> bool {
        self.pending.get(&id).is_some_and(|pending| pending.comparison.is_some())
    }

    /// Repeats a lookup after a temporary failure, and otherwise ends it.
    pub(super) fn on_lookup_reply(
        &mut self,
        now: Duration,
        id: CallId,
        command: CallId,
        outcome: Outcome,
        outbox: &mut Outbox,
    ) {
        let is_too_fast = outcome == Outcome::NotExecuted(NotExecuted::Denied(Denial::TooFast));
        let may_succeed = is_too_fast || is_temporary(&outcome);
        if !may_succeed || !self.awaits_lookups(command) {
            self.finish(id, outcome, outbox);
            return;
        }

        self.pending.get_mut(&id).expect("it has got a reply").is_sent = false;
        self.sent_others -= 1;
        self.urgent.push(id);
        self.paused_until = now + if is_too_fast { PAUSE_FOR_RATE } else { PAUSE };
    }

    /// After a failed lookup, the command is sent as it is. Its own outcome then names what is wrong.
    pub(super) fn on_lookup_ended(
        &mut self,
        lookup: &Pending,
        command: CallId,
        outcome: &Outcome,
        outbox: &mut Outbox,
    ) {
        self.lookups -= 1;
        let Some(pending) = self.pending.get_mut(&command) else { return };
        let comparison = pending.comparison.as_mut().expect("it waits for this lookup");

        if let Outcome::Done { answer: Answer(AnswerData::Entries(entries)), .. } = outcome
            && let Some(Method::Read(query)) = &lookup.call.method.0
            && let Some(name) = query.collection()
        {
            for entry in entries.iter() {
                comparison.add_stored(name, entry);
            }
        }

        comparison.lookups -= 1;
        self.resolve_if_complete(command, outbox);
    }

    fn resolve_if_complete(&mut self, id: CallId, outbox: &mut Outbox) {
        let pending = self.pending.get_mut(&id).expect("it compares");
        let Some(comparison) = pending.comparison.take_if(|comparison| comparison.lookups == 0)
        else {
            return;
        };

        let will_be_written = |expected: Expected<'_>| {
            self.pending.iter().any(|(other, call)| *other < id && call.writes(expected))
        };
        let mut resolved = None;
        (self.codec_guard)(&mut || resolved = Some(comparison.resolve(will_be_written)));
        let Some(operation) = resolved else {
            self.finish(id, Outcome::NotExecuted(NotExecuted::CodecPanicked), outbox);
            return;
        };

        let pending = self.pending.get_mut(&id).expect("it compares");
        pending.bytes = operation.size();
        pending.call.method = Lenient(command(operation));
    }
}

const MAX_LOOKUPS: u64 = 256;
const PAUSE_FOR_RATE: Duration = Duration::from_millis(200);
