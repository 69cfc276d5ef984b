//! Clients that retry each operation until they know its result.

use std::collections::BTreeMap;

use hamok_tokio::hamok::embedding::{RequestId, Sequence, SessionId, Ticket, open_session};
use hamok_tokio::hamok::results::StoredValue;
use hamok_tokio::hamok::{Call, Failure, NotExecuted, RemoteMap, Unknown};

use super::group::Group;

pub(crate) const MAP: RemoteMap<String, u64> = RemoteMap::new("shared");
/// The key that all clients increment.
pub(crate) const COUNTER: &str = "counter";

/// A client that repeatedly inserts a new key and then tries to increment the counter.
///
/// Each operation has a sequence number in the client's session, so it can be sent again until its
/// result is known.
pub(crate) struct Client {
    number: u64,
    round: u64,
    stopping: bool,
    at: usize,
    sequence: Sequence,
    session: Option<SessionId>,
    activity: Activity,
    /// How often this client has incremented the counter.
    pub(crate) counted: u64,
}

enum Activity {
    Opening(Option<(RequestId, Ticket<SessionId>)>),
    Inserting(Option<(RequestId, Ticket<Option<u64>>)>),
    Reading(Option<(RequestId, Ticket<Option<StoredValue<u64>>>)>),
    Updating(StoredValue<u64>, Option<(RequestId, Ticket<bool>)>),
    Nothing,
}

impl Client {
    pub(crate) fn new(number: u64) -> Self {
        Self {
            number,
            round: 0,
            stopping: false,
            at: 0,
            sequence: Sequence::new(0),
            session: None,
            activity: Activity::Opening(None),
            counted: 0,
        }
    }

    /// Ends after the current round.
    pub(crate) fn stop(&mut self) {
        self.stopping = true;
    }

    pub(crate) fn is_done(&self) -> bool {
        matches!(self.activity, Activity::Nothing)
    }

    /// The number of completed rounds.
    pub(crate) fn rounds(&self) -> u64 {
        self.round
    }

    /// The inserted keys with their values.
    pub(crate) fn inserted(&self) -> BTreeMap<String, u64> {
        (0..self.round).map(|round| (self.key(round), round)).collect()
    }

    /// Discards pending requests, since their node may have been killed.
    pub(crate) fn forget_requests(&mut self) {
        match &mut self.activity {
            Activity::Opening(pending) => *pending = None,
            Activity::Inserting(pending) => *pending = None,
            Activity::Reading(pending) => *pending = None,
            Activity::Updating(_, pending) => *pending = None,
            Activity::Nothing => {}
        }
    }

    /// Sends the next request, or handles the reply to the pending one.
    pub(crate) fn advance(&mut self, group: &mut Group) {
        let key = self.key(self.round);
        let counter = COUNTER.to_owned();
        match std::mem::replace(&mut self.activity, Activity::Nothing) {
            Activity::Opening(pending) => match self.poll(group, pending, open_session) {
                Ok(session) => {
                    self.session = Some(session);
                    self.begin(Activity::Inserting(None));
                }
                Err(pending) => self.activity = Activity::Opening(pending),
            },
            Activity::Inserting(pending) => {
                let insert = || self.in_session(MAP.insert(&key, self.round));
                let call = insert();
                match self.poll(group, pending, || call.clone()) {
                    Ok(existing) => {
                        assert_eq!(existing, None, "{key} was inserted twice");
                        self.begin(Activity::Reading(None));
                    }
                    Err(pending) => self.activity = Activity::Inserting(pending),
                }
            }
            Activity::Reading(pending) => {
                let read = || MAP.get_stored(&counter);
                match self.poll(group, pending, read) {
                    Ok(stored) => {
                        let stored = stored.expect("the counter exists from the start");
                        self.begin(Activity::Updating(stored, None));
                    }
                    Err(pending) => self.activity = Activity::Reading(pending),
                }
            }
            Activity::Updating(stored, pending) => {
                let next = stored.value + 1;
                let call = self.in_session(MAP.update_if_unchanged(&counter, next, &stored));
                match self.poll(group, pending, || call.clone()) {
                    Ok(counted) => {
                        self.counted += u64::from(counted);
                        self.round += 1;
                        if !self.stopping {
                            self.begin(Activity::Inserting(None));
                        }
                    }
                    Err(pending) => self.activity = Activity::Updating(stored, pending),
                }
            }
            Activity::Nothing => {}
        }
    }

    /// Returns the result of the pending request. Without a reply, returns the pending request;
    /// after a failure that allows a retry, `None`.
    fn poll<R>(
        &mut self,
        group: &mut Group,
        pending: Option<(RequestId, Ticket<R>)>,
        call: impl FnOnce() -> Call<R>,
    ) -> Result<R, Option<(RequestId, Ticket<R>)>> {
        let Some((id, ticket)) = pending else {
            // Each attempt uses another node.
            self.at = (0..3)
                .map(|next| (self.at + 1 + next) % 3)
                .find(|&at| group.is_up(at))
                .unwrap_or(0);
            return Err(Some(group.request(self.at, call())));
        };
        let Some(reply) = group.reply(id) else { return Err(Some((id, ticket))) };
        match ticket.redeem(reply) {
            Ok(result) => Ok(result),
            Err(
                Failure::NotExecuted(
                    NotExecuted::NoLeader
                    | NotExecuted::NoGroup
                    | NotExecuted::Busy
                    | NotExecuted::StoreUnavailable,
                )
                | Failure::Unknown(Unknown::TimedOut),
            ) => Err(None),
            Err(failure) => panic!("client {}: {failure}", self.number),
        }
    }

    fn begin(&mut self, activity: Activity) {
        self.sequence = self.sequence.next();
        self.activity = activity;
    }

    fn in_session<R>(&self, call: Call<R>) -> Call<R> {
        let session = self.session.expect("the session is opened first");
        call.in_session(session, self.sequence, self.sequence)
    }

    fn key(&self, round: u64) -> String {
        format!("client {} round {round}", self.number)
    }
}
