//! What a gateway checks for a limited client: its calls, and the contents that it follows.

use core::mem::take;
use core::time::Duration;

use super::Gateway;
use super::connection::Connection;
use super::price::{Class, Price, claim_work};
use super::users::{DEBT_TO_RESUME, User};
use super::work::{CHECK_WEIGHT, ENTRY_WORK};
use crate::clients::ids::{CallId, ConnectionId};
use crate::clients::limits::USER_WINDOW;
use crate::clients::rights::{LimitedRights, Objection, Rejection, indexed};
use crate::commands::{CLIENT_LEASES, CollectionKind};
use crate::interface::{CommandId, Follow, NotExecuted, Outcome, Unknown};
use crate::node::Serving;
use crate::protocol::{Call, Method};
use crate::tables::CollectionRef;
use crate::types::{List, Name, Ticks};

/// What happens to the call of a limited client.
pub(super) enum Screened {
    Passes,
    Ends(Outcome),
    /// It is unchanged, and is screened again at this time.
    Waits(Duration),
}

/// The size of the contents of a follow.
#[derive(Default)]
struct ContentsSize {
    bytes: u64,
    items: u64,
}

impl Gateway {
    /// Checks a call, and completes it from the rights.
    pub(super) fn screen(
        &mut self,
        id: ConnectionId,
        rights: &LimitedRights,
        call: &mut Call,
        node: &Serving<'_>,
    ) -> Screened {
        let now = self.now;
        let connection = self.connections.get_mut(&id).expect("it has sent the call");
        let user = self.users.get(&rights.user);

        let mut is_blocked = connection.inbox.len() >= MAX_WAITING_CALLS;
        if let Some(command) = command_id(call) {
            if !node.state.is_session_of(command.session, &rights.user) {
                return Screened::Ends(Outcome::Unknown(Unknown::SessionExpired));
            }
            // A command that has filled its own quota would otherwise be denied when it is repeated.
            if let Some(stored) = node.state.outcome_of(command) {
                return Screened::Ends(repeat_outcome(now, stored, user));
            }
            connection.gaps.on_command(command);
            is_blocked |= connection.gaps.blocks(command);
        }

        let mut collection = call.method.0.as_ref().and_then(collection_of).cloned();
        let price = match check_limits(now, call, rights, user) {
            Ok(price) => price,
            Err(rejection) => return self.deny(id, call, collection.as_ref(), rejection),
        };
        let paid_at = if is_blocked { now } else { wait_for_rates(now, price, user) };
        let due = paid_at.max(user.overhead_paid_at());
        if due > now {
            return Screened::Waits(due);
        }

        let checked = self.check_rights(id, rights, call, &mut collection, node);
        self.work.bytes += CHECK_WEIGHT * price.bytes;
        let user = self.users.get(&rights.user);
        if checked.is_err() || is_blocked {
            user.count_overhead(now, CHECK_WEIGHT * price.bytes);
        }

        match checked {
            Err(rejection) => self.deny(id, call, collection.as_ref(), rejection),
            Ok(()) if is_blocked => {
                self.leave_gap(id, call);
                Screened::Ends(Outcome::NotExecuted(NotExecuted::Busy))
            }
            Ok(()) => {
                pay(now, price, call, user, node);
                let connection = self.connections.get_mut(&id).expect("it has sent the call");
                connection.opens_lease |= call.method.0 == Some(Method::OpenOwnLease);
                let longest = longest_timeout(call, self.request_timeout);
                call.timeout = call.timeout.map(|timeout| timeout.min(longest));
                Screened::Passes
            }
        }
    }

    /// Records a command that does not go to the node, so that later ones do not either.
    pub(super) fn leave_gap(&mut self, id: ConnectionId, call: &Call) {
        if let Some(connection) = self.connections.get_mut(&id)
            && let Some(command) = command_id(call)
        {
            connection.gaps.on_command(command);
            connection.gaps.add(command);
        }
    }

    /// Checks the follow of a limited client before it gets the contents, and counts their size.
    pub(super) fn check_contents(
        &mut self,
        rights: &LimitedRights,
        follow: &Follow,
        max_debt: Duration,
        node: &Serving<'_>,
    ) -> Result<(), Rejection> {
        let Follow { name, prefix, .. } = follow;
        let found = node.state.collection(name.as_str());
        let kind = rights
            .readable(name, prefix)
            .find(|kind| found.is_none_or(|collection| collection.kind() == *kind))
            .ok_or(Objection::Lacks("read"))?;

        let user = self.users.get(&rights.user);
        user.check_debt(self.now, max_debt).map_err(|_| Objection::Rate)?;

        // Contents that are too large count up to the limit, since they were measured that far.
        let limit = u64::from(rights.limits.waiting_bytes);
        let ContentsSize { bytes, items } = measure_contents(found, kind, follow, limit)?;
        if !follow.is_whole() {
            self.work.entries += items;
        }
        user.count(self.now, 0, bytes.min(limit) + items.min(limit / ITEM_BYTES) * ENTRY_WORK);

        if bytes > limit {
            return Err(NotExecuted::TooLarge { bytes, limit }.into());
        }
        Ok(())
    }

    fn deny(
        &mut self,
        id: ConnectionId,
        call: &Call,
        collection: Option<&Name>,
        rejection: Rejection,
    ) -> Screened {
        self.leave_gap(id, call);
        Screened::Ends(self.reject(id, CallId(call.id), collection, rejection))
    }

    /// For a denied transaction, it sets `collection` to that of the denied part.
    fn check_rights(
        &mut self,
        id: ConnectionId,
        rights: &LimitedRights,
        call: &mut Call,
        collection: &mut Option<Name>,
        node: &Serving<'_>,
    ) -> Result<(), Rejection> {
        let connection = self.connections.get(&id).expect("it has sent the call");
        let user = self.users.get(&rights.user);
        let method = call.method.0.as_mut().expect("it has a price");
        let stated = take(&mut call.shapes);

        // The check runs the codecs of the program.
        let mut check = rights.check(node, connection.lease);
        let verdict = node.pending.guarded(|| {
            check.method(method, &stated)?;
            check.shapes(method)
        });
        self.work.entries += check.entries;
        user.count_overhead(self.now, check.entries * ENTRY_WORK);
        if check.part.is_some() {
            *collection = check.part;
        }

        let required = verdict.ok_or(NotExecuted::CodecPanicked)??;
        call.shapes = List::from_iter(required);
        Ok(check_opening(self.now, method, connection, user, node)?)
    }
}

/// Returns the place of a call in its session, if it is a command that can be permitted.
fn command_id(call: &Call) -> Option<CommandId> {
    let is_command = matches!(
        call.method.0,
        Some(
            Method::Command(..)
                | Method::Transaction(_)
                | Method::Process(_)
                | Method::CloseOwnSession
        )
    );
    if is_command { call.session } else { None }
}

fn collection_of(method: &Method) -> Option<&Name> {
    match method {
        Method::Command(name, _) => Some(name),
        Method::Transaction(transaction) => transaction.commands.first().map(|(name, _)| name),
        Method::Read(query) => query.collection(),
        Method::RemoteRead(read) => Some(&read.map),
        Method::Publish(publish) => Some(&publish.emitter),
        Method::Follow { follow, .. } => Some(&follow.name),
        Method::Submit(_)
        | Method::Process(_)
        | Method::OpenSession
        | Method::OpenOwnSession
        | Method::CloseOwnSession
        | Method::OpenOwnLease => None,
    }
}

/// Returns the outcome for a command that has run before, and counts its size.
fn repeat_outcome(now: Duration, stored: Outcome, user: &mut User) -> Outcome {
    if user.check_debt(now, DEBT_TO_RESUME).is_err() {
        return Outcome::NotExecuted(NotExecuted::Busy);
    }

    if let Outcome::Done { answer, .. } = &stored {
        user.count(now, 0, answer.size());
    }
    stored
}

/// Checks the size of a call and its place in the window. If the call cannot wait, it also checks the rate.
fn check_limits(
    now: Duration,
    call: &Call,
    rights: &LimitedRights,
    user: &User,
) -> Result<Price, Rejection> {
    let price = Price::of(call.method.0.as_ref().ok_or(NotExecuted::NotForClients)?);
    if price.items > user.burst() {
        return Err(NotExecuted::TooManyItems { count: price.items, limit: user.burst() }.into());
    }

    let limit = u64::from(rights.limits.call_bytes);
    if price.bytes > limit {
        return Err(NotExecuted::TooLarge { bytes: price.bytes, limit }.into());
    }

    if let Some(command) = call.session
        && command.sequence.get().saturating_sub(command.answered_below.get()) >= USER_WINDOW
    {
        return Err(Objection::Window.into());
    }

    let is_too_fast = match price.class {
        Class::Write => false,
        Class::Read => user.has_items_at(price.items) > now && !user.is_catching_up(now),
        Class::Closing => user.check_debt(now, DEBT_TO_RESUME).is_err(),
    };
    if is_too_fast { Err(Objection::Rate.into()) } else { Ok(price) }
}

/// Returns from when the rates permit a call.
fn wait_for_rates(now: Duration, price: Price, user: &mut User) -> Duration {
    let due = match price.class {
        Class::Write => user.has_items_at(price.items).max(user.may_write_at()),
        Class::Read => user.has_items_at(price.items),
        Class::Closing => now,
    };
    if due > now {
        user.on_delayed(due);
    }
    due
}

fn check_opening(
    now: Duration,
    method: &Method,
    connection: &Connection,
    user: &mut User,
    node: &Serving<'_>,
) -> Result<(), Objection> {
    if *method == Method::OpenOwnLease {
        let leases = node.state.collection(CLIENT_LEASES.as_str()).map_or(0, CollectionRef::len);
        // With a further lease, a connection would have its `AtMost` again.
        let has_lease = connection.lease.is_some() || connection.opens_lease;
        if has_lease || leases >= MAX_LIMITED_LEASES {
            return Err(Objection::Leases);
        }
    }
    if matches!(method, Method::OpenOwnSession | Method::OpenOwnLease) {
        user.open(now).map_err(|_| Objection::Openings)?;
    }
    Ok(())
}

fn pay(now: Duration, price: Price, call: &Call, user: &mut User, node: &Serving<'_>) {
    user.count(now, price.items, 0);
    if price.class == Class::Write
        && let Some(method) = &call.method.0
    {
        user.count_written(now, price.bytes);
        user.count_overhead(now, claim_work(method, node));
    }
}

/// Measures the contents of a follow. For a part of a map, it stops once they exceed `limit`.
fn measure_contents(
    found: Option<CollectionRef<'_>>,
    kind: CollectionKind,
    follow: &Follow,
    limit: u64,
) -> Result<ContentsSize, Objection> {
    let mut size = ContentsSize::default();
    if kind == CollectionKind::Map && !follow.is_whole() {
        let keys = follow.keys();
        if let Some(key) = keys.only_key() {
            let bytes = found.and_then(|map| map.entry(key)).map_or(0, |entry| entry.len_u64());
            return Ok(ContentsSize { bytes: bytes + ITEM_BYTES, items: 1 });
        }

        for entry in indexed(found, &keys.to_range())? {
            if size.bytes > limit {
                break;
            }
            size.bytes += entry.len_u64() + ITEM_BYTES;
            size.items += 1;
        }
    } else if kind != CollectionKind::Jobs
        && let Some(collection) = found
    {
        size.items = collection.len();
        size.bytes = collection.bytes() + size.items * ITEM_BYTES;
    }
    Ok(size)
}

/// The most calls of a connection that wait for their turn.
const MAX_WAITING_CALLS: usize = 256;
/// The other leases of the group are for trusted clients.
const MAX_LIMITED_LEASES: u64 = 49_152;
/// What an entry adds to contents, apart from its key and its value.
const ITEM_BYTES: u64 = 32;

/// Returns how long a call of a limited client may wait. A repeated read of a remote map would lose its place behind
/// the queued changes, so it gets more time.
fn longest_timeout(call: &Call, default: Ticks) -> Ticks {
    const FACTOR_FOR_STORES: u64 = 32;
    let reads_store = matches!(call.method.0, Some(Method::RemoteRead(_)));
    if reads_store { Ticks::new(default.get() * FACTOR_FOR_STORES) } else { default }
}
