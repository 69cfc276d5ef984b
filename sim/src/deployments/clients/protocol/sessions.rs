//! Checks the calls on the connections of one client, and the cause of each expired session.

use hamok::internal::SortedMap;

use super::field;
use super::item::Item;

#[derive(Default)]
pub(super) struct Sessions {
    /// The number of log entries for which an unused session lasts.
    lifetime: u64,
    /// The session of each unanswered call of the connection, by the id of the call.
    under_way: SortedMap<u64, Option<u64>>,
    /// The index up to which each session is certain to exist.
    lasts_until: SortedMap<u64, u64>,
}

impl Sessions {
    pub(super) fn new(lifetime: u64) -> Self {
        Self { lifetime, ..Self::default() }
    }

    pub(super) fn on_call(&mut self, call: &Item) -> Result<(), String> {
        let session = call[field::CALL_SESSION][field::SESSION_ID].optional();
        if self.under_way.insert(call[field::CALL_ID].number(), session).is_some() {
            return Err(format!("it repeats {call:?} before its reply"));
        }

        if let Some(session) = session
            && call[field::CALL_METHOD].name() == "CloseOwnSession"
        {
            self.lasts_until.remove(&session);
        }
        Ok(())
    }

    /// Handles a reply in the update for this index.
    pub(super) fn on_reply(&mut self, reply: &Item, index: u64) -> Result<(), String> {
        let Some(session) = self.under_way.remove(&reply[field::REPLY_ID].number()) else {
            return Err(format!("it gets {reply:?} without a call"));
        };

        let outcome = &reply[field::REPLY_OUTCOME];
        if outcome[field::DONE_ANSWER].name() == "Session" {
            let opened = outcome[field::DONE_ANSWER][field::ANSWER_VALUE].number();
            self.lasts_until.insert(opened, opened + self.lifetime);
        }

        let Some(end) = session.and_then(|session| self.lasts_until.get_mut(&session)) else {
            return Ok(());
        };
        if outcome.name() == "Done" {
            *end = (outcome[field::DONE_INDEX].number() + self.lifetime).max(*end);
        } else if outcome[field::FAILURE_REASON].name() == "SessionExpired" && index < *end {
            return Err(format!("its session has expired at index {index}, before {end}"));
        }
        Ok(())
    }

    pub(super) fn on_disconnected(&mut self) {
        self.under_way.clear();
    }
}
