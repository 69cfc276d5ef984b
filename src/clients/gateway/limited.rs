//! What a gateway checks for a limited client: its calls, its follows and its lease.

use alloc::vec::Vec;
use core::time::Duration;

use super::Gateway;
use super::connection::{Connection, Gaps};
use super::reads::ENTRY_WORK;
use super::users::{DEBT_TO_RESUME, User};
use crate::clients::limits::USER_WINDOW;
use crate::clients::rights::{Rights, with_prefix};
use crate::commands::{
    CLIENT_LEASES, CollectionCommand, CollectionKind, MapQuery, Query, RecordQuery, RemoteQuery,
};
use crate::interface::{CommandId, Denial, Follow, NotExecuted, Outcome, RemoteRead, Unknown};
use crate::node::Serving;
use crate::protocol::{Call, Method};
use crate::tables::CollectionRef;
use crate::types::{Identity, Index, List};

impl Gateway {
    /// Checks a call, and completes it from the rights. Returns its outcome if it does not go to the node.
    pub(super) fn screen(
        &mut self,
        now: Duration,
        id: u64,
        call: &mut Call,
        node: &Serving<'_>,
    ) -> Option<Outcome> {
        let connection = self.connections.get_mut(&id)?;
        let rights = connection.rights.as_deref()?;
        call.timeout = call.timeout.map(|it| it.min(self.request_timeout));
        let is_command = matches!(
            call.method.0,
            Some(
                Method::Command(..)
                    | Method::Transaction(_)
                    | Method::Process(_)
                    | Method::CloseOwnSession
            )
        );
        let command = call.session.filter(|_| is_command);
        if let Some(command) = command {
            if !node.state.is_session_of(command.session, &rights.user) {
                return Some(Outcome::Unknown(Unknown::SessionExpired));
            }
            // A command that has filled its own quota would otherwise be denied when it is repeated.
            if let Some(stored) = node.state.outcome_of(command) {
                let user = self.users.get(&rights.user);
                if user.check_debt(now, DEBT_TO_RESUME).is_err() {
                    return Some(Outcome::NotExecuted(NotExecuted::Busy));
                }
                if let Outcome::Done { answer, .. } = &stored {
                    user.count(now, 0, answer.size());
                }
                return Some(stored);
            }
        }
        let user = self.users.get(&rights.user);
        let checked = check(now, call, (connection, rights, user), node);
        let is_blocked =
            connection.gaps.blocks(command) || connection.inbox.len() >= MAX_WAITING_CALLS;
        match checked {
            Ok(items) if !is_blocked => {
                user.count(now, items, 0);
                connection.opens_lease |= call.method.0 == Some(Method::OpenOwnLease);
                None
            }
            result => {
                connection.gaps.add(command);
                self.status.denied += u64::from(result.is_err());
                Some(Outcome::NotExecuted(result.err().unwrap_or(NotExecuted::Busy)))
            }
        }
    }

    /// Checks the follow of a limited client before it gets the contents, and counts their size.
    pub(super) fn check_contents(
        &mut self,
        (now, debt): (Duration, Duration),
        rights: &Rights,
        Follow { name, prefix }: &Follow,
        node: &Serving<'_>,
    ) -> Result<(), NotExecuted> {
        let limit = rights.limits.map_or(u64::MAX, |it| it.waiting_bytes.into());
        let found = node.state.collection(name.as_str());
        let mut kinds = rights.readable(name, prefix);
        let kind =
            kinds.find(|kind| found.is_none_or(|it| it.kind() == *kind)).ok_or(Denial::NoRight)?;
        let user = self.users.get(&rights.user);
        user.check_debt(now, debt)?;
        let (mut bytes, mut len) = (0, 0);
        if kind == CollectionKind::Map && !prefix.is_empty() {
            let mut entries = with_prefix(found, prefix)?;
            while let Some(entry) = entries.next().filter(|_| bytes <= limit) {
                (bytes, len) = (bytes + entry.len_u64() + ITEM_BYTES, len + 1);
            }
        } else if let Some(found) = found.filter(|_| kind != CollectionKind::Jobs) {
            (bytes, len) = (found.bytes() + found.len() * ITEM_BYTES, found.len());
        }
        user.count(now, 0, bytes.min(limit) + len.min(limit / ITEM_BYTES) * ENTRY_WORK);
        if bytes > limit { Err(NotExecuted::TooLarge { bytes, limit }) } else { Ok(()) }
    }
}

/// Returns whether a limited client can continue with the lease that it has named.
pub(super) fn keeps_lease(rights: &Rights, lease: Index, node: &Serving<'_>) -> bool {
    node.state.is_lease_of(lease, &rights.user)
        && rights.check(node, None).permits_holdings(Identity::of_client(lease))
}

/// Returns the number of items that a permitted call counts for.
fn check(
    now: Duration,
    call: &mut Call,
    (connection, rights, user): (&Connection, &Rights, &mut User),
    node: &Serving<'_>,
) -> Result<u64, NotExecuted> {
    let method = call.method.0.as_mut().ok_or(NotExecuted::NotForClients)?;
    let (count, limit) = (items(method).max(1), user.burst());
    if count > limit {
        return Err(NotExecuted::TooManyItems { count, limit });
    }
    let (bytes, limit) = (size(method), rights.limits.map_or(0, |it| it.call_bytes.into()));
    if bytes > limit {
        return Err(NotExecuted::TooLarge { bytes, limit });
    }
    if call
        .session
        .is_some_and(|it| it.sequence.get().saturating_sub(it.answered_below.get()) >= USER_WINDOW)
    {
        return Err(Denial::TooMany.into());
    }
    if *method == Method::CloseOwnSession {
        // A client that has just used up its burst can still end properly.
        user.check_debt(now, DEBT_TO_RESUME)?;
    } else {
        user.has_items(now, count)?;
    }
    let checked = node.requests.guarded(|| {
        let mut check = rights.check(node, connection.lease);
        check.method(method)?;
        Ok::<Vec<_>, Denial>(check.shapes().map(|(name, shape)| (name.clone(), shape)).collect())
    });
    let shapes = checked.ok_or(NotExecuted::CodecPanicked)??;
    // The first command would otherwise give a collection the client's types for good.
    if call
        .shapes
        .iter()
        .any(|(name, stated)| shapes.iter().any(|it| it.0 == *name && it.1 != *stated))
    {
        return Err(Denial::WrongType.into());
    }
    if let Method::Read(query) = method {
        call.shapes = call
            .shapes
            .iter()
            .filter(|it| query.collection() == Some(&it.0))
            .take(1)
            .cloned()
            .collect();
    } else {
        call.shapes = List::from_iter(shapes);
    }
    let leases = node.state.collection(CLIENT_LEASES.as_str()).map_or(0, CollectionRef::len);
    // With a further lease, a connection would have its `AtMost` again.
    let has_lease = connection.lease.is_some() || connection.opens_lease;
    if *method == Method::OpenOwnLease && (has_lease || leases >= MAX_LIMITED_LEASES) {
        return Err(Denial::TooMany.into());
    }
    if matches!(method, Method::OpenOwnSession | Method::OpenOwnLease) {
        user.open(now)?;
    }
    Ok(count)
}

/// Returns the number of keys and values in a call, if it can be permitted.
fn items(method: &Method) -> u64 {
    // The jobs of a claim are limited by its right.
    let of_command =
        |it: &CollectionCommand| if let CollectionCommand::Jobs(_) = it { 1 } else { it.steps() };
    if let Method::Command(_, command) = method {
        of_command(command)
    } else if let Method::Transaction(transaction) = method {
        let commands = transaction.commands.iter().map(|(_, it)| of_command(it));
        commands.fold(transaction.conditions.len() as u64, u64::saturating_add)
    } else if let Method::Read(Query::Map { query: MapQuery::Get(keys), .. })
    | Method::Read(Query::Record { query: RecordQuery::Get(keys), .. })
    | Method::RemoteRead(RemoteRead { query: Some(RemoteQuery::Get(keys)), .. }) = method
    {
        keys.len() as u64
    } else {
        1
    }
}

/// Returns the size of the names, keys and values in a call, if it can be permitted.
fn size(method: &Method) -> u64 {
    match method {
        Method::Command(name, command) => name.len_u64() + command.size(),
        Method::Transaction(transaction) => transaction.size(),
        Method::Read(query) => query.size(),
        Method::RemoteRead(read) => read.size(),
        Method::Publish(it) => it.emitter.len_u64() + it.event.len_u64() + it.payload.len_u64(),
        Method::Follow { follow, .. } => follow.prefix.len_u64(),
        Method::Submit(_)
        | Method::Process(_)
        | Method::OpenSession
        | Method::OpenOwnSession
        | Method::CloseOwnSession
        | Method::OpenOwnLease => 0,
    }
}

impl Gaps {
    /// Returns whether the group would skip this command, since an earlier one was not passed on. Its client could
    /// then not know that it has not run.
    fn blocks(&mut self, command: Option<CommandId>) -> bool {
        let Some(CommandId { session, sequence, answered_below }) = command else { return false };
        let window = answered_below.get()..answered_below.get() + USER_WINDOW;
        self.0.retain(|it| it.0 == session && it.1 != sequence && window.contains(&it.1.get()));
        self.0.iter().any(|it| it.1 < sequence)
    }

    fn add(&mut self, command: Option<CommandId>) {
        self.0.extend(command.map(|it| (it.session, it.sequence)));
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
