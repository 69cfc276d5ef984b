//! What a gateway checks for a limited client: its calls, and the contents that it follows.

use alloc::vec::Vec;
use core::time::Duration;

use super::Gateway;
use super::connection::Connection;
use super::users::{DEBT_TO_RESUME, User};
use super::work::{CHECK_WEIGHT, ENTRY_WORK};
use crate::clients::ids::ConnectionId;
use crate::clients::limits::USER_WINDOW;
use crate::clients::rights::{LimitedRights, with_prefix};
use crate::commands::{
    CLIENT_LEASES, CollectionCommand, CollectionKind, MapQuery, Query, RecordQuery, RemoteQuery,
};
use crate::interface::{CommandId, Denial, Follow, NotExecuted, Outcome, RemoteRead, Unknown};
use crate::node::Serving;
use crate::protocol::{Call, Method};
use crate::tables::CollectionRef;
use crate::types::{Bytes, List, Name, Shape};

/// The size of the contents of a follow.
#[derive(Default)]
struct ContentsSize {
    bytes: u64,
    items: u64,
}

impl Gateway {
    /// Checks a call, and completes it from the rights. Returns its outcome if it does not go to the node.
    pub(super) fn screen(
        &mut self,
        id: ConnectionId,
        rights: &LimitedRights,
        call: &mut Call,
        node: &Serving<'_>,
    ) -> Option<Outcome> {
        let now = self.now;
        let connection = self.connections.get_mut(&id).expect("it has sent the call");
        let user = self.users.get(&rights.user);
        call.timeout = call.timeout.map(|timeout| timeout.min(self.request_timeout));

        let command = command_id(call);
        if let Some(command) = command {
            if !node.state.is_session_of(command.session, &rights.user) {
                return Some(Outcome::Unknown(Unknown::SessionExpired));
            }
            // A command that has filled its own quota would otherwise be denied when it is repeated.
            if let Some(stored) = node.state.outcome_of(command) {
                return Some(repeat_outcome(now, stored, user));
            }
        }

        let checked = check(now, call, connection, rights, user, node);
        if !matches!(
            checked,
            Err(NotExecuted::TooLarge { .. }
                | NotExecuted::TooManyItems { .. }
                | NotExecuted::Denied(Denial::TooFast))
        ) {
            self.work.bytes += CHECK_WEIGHT * call.method.0.as_ref().map_or(0, size);
        }
        let mut is_blocked = connection.inbox.len() >= MAX_WAITING_CALLS;
        if let Some(command) = command {
            connection.gaps.on_command(command);
            is_blocked |= connection.gaps.blocks(command);
        }

        let reason = match checked {
            Ok(_) if is_blocked => NotExecuted::Busy,
            Ok(items) => {
                user.count(now, items, 0);
                connection.opens_lease |= call.method.0 == Some(Method::OpenOwnLease);
                return None;
            }
            Err(reason) => {
                self.status.denied += 1;
                reason
            }
        };
        if let Some(command) = command {
            connection.gaps.add(command);
        }
        Some(Outcome::NotExecuted(reason))
    }

    /// Checks the follow of a limited client before it gets the contents, and counts their size.
    pub(super) fn check_contents(
        &mut self,
        rights: &LimitedRights,
        Follow { name, prefix }: &Follow,
        max_debt: Duration,
        node: &Serving<'_>,
    ) -> Result<(), NotExecuted> {
        let found = node.state.collection(name.as_str());
        let kind = rights
            .readable(name, prefix)
            .find(|kind| found.is_none_or(|collection| collection.kind() == *kind))
            .ok_or(Denial::NoRight)?;

        let user = self.users.get(&rights.user);
        user.check_debt(self.now, max_debt)?;

        // Contents that are too large count up to the limit, since they were measured that far.
        let limit = u64::from(rights.limits.waiting_bytes);
        let ContentsSize { bytes, items } = measure_contents(found, kind, prefix, limit)?;
        if !prefix.is_empty() {
            self.work.entries += items;
        }
        user.count(self.now, 0, bytes.min(limit) + items.min(limit / ITEM_BYTES) * ENTRY_WORK);

        if bytes > limit {
            return Err(NotExecuted::TooLarge { bytes, limit });
        }
        Ok(())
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

/// Returns the number of items that a permitted call counts for.
fn check(
    now: Duration,
    call: &mut Call,
    connection: &Connection,
    rights: &LimitedRights,
    user: &mut User,
    node: &Serving<'_>,
) -> Result<u64, NotExecuted> {
    let method = call.method.0.as_mut().ok_or(NotExecuted::NotForClients)?;
    let count = check_limits(now, method, call.session, rights, user)?;

    // The check runs the codecs of the program.
    let checked = node.requests.guarded(|| {
        let mut check = rights.check(node, connection.lease);
        check.method(method)?;
        Ok::<_, Denial>(check.shapes())
    });
    let Some(verdict) = checked else { return Err(NotExecuted::CodecPanicked) };
    call.shapes = shapes_to_state(method, &call.shapes, verdict?)?;

    if *method == Method::OpenOwnLease {
        let leases = node.state.collection(CLIENT_LEASES.as_str()).map_or(0, CollectionRef::len);
        // With a further lease, a connection would have its `AtMost` again.
        let has_lease = connection.lease.is_some() || connection.opens_lease;
        if has_lease || leases >= MAX_LIMITED_LEASES {
            return Err(Denial::TooMany.into());
        }
    }
    if matches!(method, Method::OpenOwnSession | Method::OpenOwnLease) {
        user.open(now)?;
    }
    Ok(count)
}

/// Checks the size of a call, its place in the window, and the rate of its user. Returns its number of items.
fn check_limits(
    now: Duration,
    method: &Method,
    command: Option<CommandId>,
    rights: &LimitedRights,
    user: &User,
) -> Result<u64, NotExecuted> {
    let count = items(method).max(1);
    if count > user.burst() {
        return Err(NotExecuted::TooManyItems { count, limit: user.burst() });
    }

    let bytes = size(method);
    let limit = u64::from(rights.limits.call_bytes);
    if bytes > limit {
        return Err(NotExecuted::TooLarge { bytes, limit });
    }

    if let Some(command) = command
        && command.sequence.get().saturating_sub(command.answered_below.get()) >= USER_WINDOW
    {
        return Err(Denial::TooMany.into());
    }

    if *method == Method::CloseOwnSession {
        // A client that has just used up its burst can still end properly.
        user.check_debt(now, DEBT_TO_RESUME)?;
    } else {
        user.has_items(now, count)?;
    }
    Ok(count)
}

/// Returns the shapes that the node gets with a call. The client has `stated` some, and its rights have `required` some.
fn shapes_to_state(
    method: &Method,
    stated: &[(Name, Shape)],
    required: Vec<(Name, Shape)>,
) -> Result<List<(Name, Shape)>, Denial> {
    // The first command would otherwise give a collection the client's types for good.
    for (name, shape) in stated {
        for (required_name, required_shape) in &required {
            if required_name == name && required_shape != shape {
                return Err(Denial::WrongType);
            }
        }
    }

    if let Method::Read(query) = method {
        let of_query = stated.iter().find(|(name, _)| query.collection() == Some(name));
        return Ok(of_query.into_iter().cloned().collect());
    }
    Ok(List::from_iter(required))
}

/// Measures the contents of a follow. For a prefix, it stops once they exceed `limit`.
fn measure_contents(
    found: Option<CollectionRef<'_>>,
    kind: CollectionKind,
    prefix: &Bytes,
    limit: u64,
) -> Result<ContentsSize, Denial> {
    let mut size = ContentsSize::default();
    if kind == CollectionKind::Map && !prefix.is_empty() {
        for entry in with_prefix(found, prefix)? {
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

/// Returns the number of keys and values in a call, if it can be permitted.
fn items(method: &Method) -> u64 {
    if let Method::Command(_, command) = method {
        items_of_command(command)
    } else if let Method::Transaction(transaction) = method {
        let mut items = transaction.conditions.len() as u64;
        for (_, command) in transaction.commands.iter() {
            items = items.saturating_add(items_of_command(command));
        }
        items
    } else if let Method::Read(Query::Map { query: MapQuery::Get(keys), .. })
    | Method::Read(Query::Record { query: RecordQuery::Get(keys), .. })
    | Method::RemoteRead(RemoteRead { query: Some(RemoteQuery::Get(keys)), .. }) = method
    {
        keys.len() as u64
    } else {
        1
    }
}

fn items_of_command(command: &CollectionCommand) -> u64 {
    // The jobs of a claim are limited by its right.
    if matches!(command, CollectionCommand::Jobs(_)) { 1 } else { command.steps() }
}

/// Returns the size of the names, keys and values in a call, if it can be permitted.
fn size(method: &Method) -> u64 {
    match method {
        Method::Command(name, command) => name.len_u64() + command.size(),
        Method::Transaction(transaction) => transaction.size(),
        Method::Read(query) => query.size(),
        Method::RemoteRead(read) => read.size(),
        Method::Publish(publish) => {
            publish.emitter.len_u64() + publish.event.len_u64() + publish.payload.len_u64()
        }
        Method::Follow { follow, .. } => follow.prefix.len_u64(),
        Method::Submit(_)
        | Method::Process(_)
        | Method::OpenSession
        | Method::OpenOwnSession
        | Method::CloseOwnSession
        | Method::OpenOwnLease => 0,
    }
}

impl From<Denial> for NotExecuted {
    fn from(reason: Denial) -> Self {
        Self::Denied(reason)
    }
}

/// The most calls of a connection that wait for their turn.
const MAX_WAITING_CALLS: usize = 256;
/// The other leases of the group are for trusted clients.
const MAX_LIMITED_LEASES: u64 = 49_152;
/// What an entry adds to contents, apart from its key and its value.
const ITEM_BYTES: u64 = 32;
