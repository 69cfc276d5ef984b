//! Begins and ends the follows of a connection.
//!
//! All this happens while an update is sealed. The connection is then not in the table of the gateway.

use core::mem::take;
use core::time::Duration;

use super::Gateway;
use super::access::Access;
use super::connection::{Connection, FollowCall};
use super::contents::Contents;
use super::reports::explain;
use super::users::{BURST, DEBT_TO_RESUME};
use crate::clients::ids::ConnectionId;
use crate::clients::rights::{Objection, Rejection};
use crate::commands::{Answer, AnswerData, CollectionKind, Refusal};
use crate::interface::{Follow, Outcome};
use crate::node::Serving;
use crate::protocol::{Lenient, ToClient};
use crate::tables::CollectionRef;

impl Gateway {
    /// Adds the contents that a connection needs again, and answers its calls that begin or end a follow.
    pub(super) fn update_follows(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        node: &Serving<'_>,
    ) {
        for follow in take(&mut connection.reloads) {
            let added = self.add_contents(connection, &follow, 2 * DEBT_TO_RESUME, node);
            if let Err(rejection) = added {
                self.deny_follow(id, connection, follow, rejection);
            }
        }

        let mut calls = take(&mut connection.follow_calls).into_iter();
        while let Some(call) = calls.next() {
            if call.is_wanted
                && call.kind == CollectionKind::Emitter
                && self.waits_for_relay(id, &call.follow.name, node)
            {
                // Later calls may end this follow, so they wait, too.
                connection.follow_calls.push(call);
                connection.follow_calls.extend(calls);
                return;
            }

            let call_id = call.id;
            let outcome = if call.is_wanted {
                self.follow(id, connection, call, node)
            } else {
                self.unfollow(id, connection, call.follow, node)
            };
            connection.queue.reply(&ToClient::Reply(call_id.0, Lenient(Some(outcome))));
        }
    }

    fn follow(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        call: FollowCall,
        node: &Serving<'_>,
    ) -> Outcome {
        let FollowCall { id: call, follow, kind, .. } = call;
        if let Some(actual) = node.state.collection(follow.name.as_str()).map(CollectionRef::kind)
            && actual != kind
        {
            return Outcome::Refused { index: node.applied, reason: Refusal::WrongKind { actual } };
        }
        // Without a relay, a client only gets the events to which the program of its member subscribes.
        if kind == CollectionKind::Emitter
            && !follow.prefix.is_empty()
            && !node.state.subscribers(&follow.name, &follow.prefix).any(|peer| peer == node.me)
            && let Some(failure) = self.relays.failure(&follow.name)
        {
            return failure;
        }

        let is_new = !connection.follows.contains(&follow);
        if is_new {
            let added = if connection.may_add_follow(&follow) {
                let max_debt = self.debt_to_follow(connection);
                self.add_contents(connection, &follow, max_debt, node)
            } else {
                Err(Objection::Follows.into())
            };
            if let Err(rejection) = added {
                self.status.denied += 1;
                self.log_denied_follow(connection, &follow.name, rejection);
                explain(connection, call, Some(&follow.name), rejection);
                return Outcome::NotExecuted(rejection.reason());
            }

            self.routes.add(&follow, id);
            connection.follows.insert(follow);
        }
        Outcome::Done { index: node.applied, answer: Answer(AnswerData::Flag(is_new)) }
    }

    /// A backlog keeps the debt of its user at a whole burst, which must not let follows fail.
    fn debt_to_follow(&mut self, connection: &Connection) -> Duration {
        match connection.access.limited() {
            Some(rights) if self.users.get(&rights.user).is_catching_up(self.now) => 2 * BURST,
            _ => BURST,
        }
    }

    fn unfollow(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        follow: Follow,
        node: &Serving<'_>,
    ) -> Outcome {
        let was_followed = connection.follows.contains(&follow);
        if was_followed {
            self.end_follow(id, connection, follow);
        }
        Outcome::Done { index: node.applied, answer: Answer(AnswerData::Flag(was_followed)) }
    }

    fn add_contents(
        &mut self,
        connection: &mut Connection,
        follow: &Follow,
        max_debt: Duration,
        node: &Serving<'_>,
    ) -> Result<(), Rejection> {
        match &connection.access {
            Access::Unauthenticated => return Err(Objection::Lacks("read").into()),
            Access::Limited(rights) => {
                self.check_contents(rights, follow, max_debt, node)?;
                connection.queue.pin(&follow.name, node.state.directory());
            }
            Access::Trusted => {}
        }

        connection.queue.push_contents(Contents::new(follow.clone(), node.state.directory()));
        connection.add_details(follow, node);
        Ok(())
    }

    /// Ends a follow that the client still wants. Empty contents come first, so that its streams report a gap.
    pub(super) fn deny_follow(
        &mut self,
        id: ConnectionId,
        connection: &mut Connection,
        follow: Follow,
        rejection: Rejection,
    ) {
        self.log_denied_follow(connection, &follow.name, rejection);
        connection.queue.push(self.encode(&ToClient::contents(follow.clone(), None)), 1);
        self.end_follow(id, connection, follow);
    }

    fn end_follow(&mut self, id: ConnectionId, connection: &mut Connection, follow: Follow) {
        self.routes.remove(&follow, id);
        connection.follows.remove(&follow);
        connection.queue.push(self.encode(&ToClient::Unfollowed(follow)), 1);
    }
}
