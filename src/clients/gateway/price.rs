//! What the call of a limited client counts against the limits of its user.

use super::work::ENTRY_WORK;
use crate::commands::{
    CollectionCommand, JobsCommand, MAX_CLAIMED, MapQuery, Query, RecordQuery, RemoteQuery,
};
use crate::interface::RemoteRead;
use crate::node::Serving;
use crate::protocol::Method;
use crate::types::Name;

#[derive(Clone, Copy, Debug)]
pub(super) struct Price {
    /// Its keys, values and conditions, and at least 1.
    pub(super) items: u64,
    /// The size of its names, keys and values.
    pub(super) bytes: u64,
    pub(super) class: Class,
}

/// What happens to a call beyond the rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// A command, an event, or an opening that a command needs. It waits.
    Write,
    /// It is denied, unless a backlog has used up the allowance.
    Read,
    /// It may exceed the rate, so that a client that has just used up its burst can still end properly.
    Closing,
}

impl Price {
    pub(super) fn of(method: &Method) -> Self {
        let class = match method {
            Method::Command(..)
            | Method::Transaction(_)
            | Method::Submit(_)
            | Method::Process(_)
            | Method::Publish(_)
            | Method::OpenSession
            | Method::OpenOwnSession
            | Method::OpenOwnLease => Class::Write,
            Method::Read(_) | Method::RemoteRead(_) | Method::Follow { .. } => Class::Read,
            Method::CloseOwnSession => Class::Closing,
        };
        Self { items: items(method).max(1), bytes: size(method), class }
    }
}

/// Estimates the work of a claim, in bytes. It counts as one item, but the group rewrites each of its jobs.
pub(super) fn claim_work(method: &Method, node: &Serving<'_>) -> u64 {
    let of_command = |name: &Name, command: &CollectionCommand| {
        let CollectionCommand::Jobs(JobsCommand::Claim { limit, .. }) = command else { return 0 };
        let Some(jobs) = node.state.collection(name.as_str()) else { return 0 };
        let each = ENTRY_WORK + jobs.bytes() / jobs.len().max(1);
        jobs.len().min((*limit).clamp(1, MAX_CLAIMED)) * each
    };

    if let Method::Command(name, command) = method {
        of_command(name, command)
    } else if let Method::Transaction(transaction) = method {
        transaction.commands.iter().map(|(name, command)| of_command(name, command)).sum()
    } else {
        0
    }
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
        Method::Follow { follow, .. } => follow.size(),
        Method::Submit(_)
        | Method::Process(_)
        | Method::OpenSession
        | Method::OpenOwnSession
        | Method::CloseOwnSession
        | Method::OpenOwnLease => 0,
    }
}
