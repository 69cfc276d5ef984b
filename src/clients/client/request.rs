//! Converts the request of a handle to a call of the protocol.

use crate::clients::ids::CallId;
use crate::commands::{
    ALL_SHAPES_FROM_VERSION, CollectionCommand, CollectionKind, LockCommand, Operation,
    SubscriptionChange, shapes_for_version_8,
};
use crate::interface::{Follow, NodeRequest, NotExecuted, Request, RequestKind};
use crate::protocol::{Call, Lenient, Method};
use crate::types::{KnownShapes, Name};

/// How a call is ordered and repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// A command in the session of the client.
    Command,
    /// Such a command that has run, and waits for the store of its remote map.
    Queued,
    /// A command in a session of the program, which makes it idempotent.
    InSession,
    Read,
    /// A read that waits for no earlier command: the renewal of a lease, or the read of an update in its turn.
    UrgentRead,
    Follow,
    /// A follow that waits for no earlier command.
    UrgentFollow,
    /// A follow whose result is whether it has changed something.
    Subscription,
    /// It must not be repeated.
    Publish,
    /// Opens the session or the lease of the client.
    Opening,
    /// Reads values that this command compares.
    Lookup(CallId),
}

/// Returns the call and its class, or `None` if only a member can make the request.
pub(super) fn convert(
    id: CallId,
    request: Request,
    known: &mut KnownShapes,
) -> Option<(Call, Class)> {
    let mut shapes = request.types.shapes(request.kind.collection(), known);
    let mut session = None;
    let (method, class) = match *request.kind {
        RequestKind::Command { operation, id: command_id, .. } => {
            session = command_id;
            let class = if session.is_some() { Class::InSession } else { Class::Command };
            (command(operation)?, class)
        }
        RequestKind::Read(query) | RequestKind::Ready(query) => {
            let class = if request.overtakes || query.renews().is_some() {
                Class::UrgentRead
            } else {
                Class::Read
            };
            (Method::Read(query), class)
        }
        RequestKind::RemoteRead(read) => (Method::RemoteRead(read), Class::Read),
        RequestKind::Publish(publish) => (Method::Publish(publish), Class::Publish),
        RequestKind::NodeRequest(NodeRequest::Follow { follow, kind, is_wanted }) => {
            let class = if request.overtakes { Class::UrgentFollow } else { Class::Follow };
            (Method::Follow { follow, kind, is_wanted }, class)
        }
        RequestKind::Subscription { emitter, change, .. } => {
            shapes.clear();
            (subscription(emitter, change)?, Class::Subscription)
        }
        RequestKind::NodeRequest(_) | RequestKind::AdminRequest(_) => return None,
    };

    let method = Lenient(Some(method));
    Some((Call { id: id.0, session, timeout: None, shapes, method }, class))
}

/// Removes the shapes that a group of format version 8 does not have. Fails if the call needs them.
#[cold]
pub(super) fn adapt_to_version_8(call: &mut Call) -> Result<(), NotExecuted> {
    let has_shape = |used: &Name| match &call.method.0 {
        Some(Method::Command(name, command)) => command.has_shape_in_version_8(name, used),
        Some(Method::Transaction(transaction)) => transaction.has_shape_in_version_8(used),
        Some(Method::Read(query)) => {
            query.kind().is_some_and(CollectionKind::has_shape_in_version_8)
        }
        Some(_) | None => false,
    };
    let too_old = NotExecuted::GroupTooOld { version: 8, needed: ALL_SHAPES_FROM_VERSION };
    let shapes = shapes_for_version_8(&call.shapes, has_shape).ok_or(too_old)?;

    // A server of 0.1.6 would reply that no client can make this call.
    let needed = match &call.method.0 {
        Some(Method::Command(_, command)) => command.first_version(),
        Some(Method::Transaction(transaction)) => transaction.first_version(),
        Some(_) | None => 0,
    };
    if needed >= ALL_SHAPES_FROM_VERSION {
        return Err(too_old);
    }
    call.shapes = shapes.into_iter().collect();
    Ok(())
}

/// Returns whether a request creates something that belongs to its process.
pub(super) fn needs_lease(request: &Request) -> bool {
    let RequestKind::Command { operation, .. } = &*request.kind else { return false };
    if let Operation::Transaction(transaction) = operation {
        return transaction.commands.iter().any(|(_, command)| creates_owned(command));
    }
    matches!(operation, Operation::Collection { command, .. } if creates_owned(command))
}

fn creates_owned(command: &CollectionCommand) -> bool {
    let releases =
        matches!(command, CollectionCommand::Lock { command: LockCommand::Release { .. }, .. });
    !releases && command.lacks_owner()
}

pub(super) fn command(operation: Operation) -> Option<Method> {
    match operation {
        Operation::Collection { name, command } => Some(Method::Command(name, command)),
        Operation::Transaction(transaction) => Some(Method::Transaction(transaction)),
        Operation::Submit(payload) => Some(Method::Submit(payload)),
        Operation::Process { command, .. } => Some(Method::Process(command)),
        Operation::OpenSession => Some(Method::OpenSession),
        Operation::CloseClientSession => Some(Method::CloseOwnSession),
        Operation::SetLimit(_)
        | Operation::OpenClientSession(_)
        | Operation::OpenClientLease(..) => None,
    }
}

/// Returns the size that counts against the limits of the gateway. A client sends no metadata of a subscription.
pub(super) fn sent_bytes(request: &Request) -> u64 {
    if let RequestKind::Subscription { emitter, .. } = &*request.kind {
        return emitter.len_u64();
    }
    request.demand().bytes
}

/// A client has no subscriptions in the group. It follows the events that its member receives.
fn subscription(name: Name, change: SubscriptionChange) -> Option<Method> {
    let (prefix, is_wanted) = match change {
        SubscriptionChange::Subscribe { event, .. } => (event, true),
        SubscriptionChange::Unsubscribe { event } => (event, false),
        SubscriptionChange::UpdateMetadata { .. } | SubscriptionChange::Clear => return None,
    };
    let follow = Follow::of_prefix(name, prefix);
    Some(Method::Follow { follow, kind: CollectionKind::Emitter, is_wanted })
}
