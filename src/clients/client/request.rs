//! Converts the request of a handle to a call of the protocol.

use crate::commands::{
    CollectionCommand, CollectionKind, LockCommand, Operation, SubscriptionChange,
};
use crate::interface::{ExpectedTypes, Follow, NodeRequest, Request, RequestKind};
use crate::protocol::{Call, Lenient, Method};
use crate::types::{HandleTypes, List, Name, Shape, SortedMap};

/// The shapes of the handles that were used. To describe a type takes longer than to send a call.
#[derive(Debug, Default)]
pub(super) struct Shapes(SortedMap<usize, Option<Shape>>);

/// How a call is ordered and repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// A command in the session of the client.
    Command,
    /// A command in a session of the program, which makes it idempotent.
    InSession,
    Read,
    /// The renewal of a lease, which waits for no earlier command.
    Renewal,
    Follow,
    /// A follow whose result is whether it has changed something.
    Subscription,
    /// It must not be repeated.
    Publish,
    /// Opens the session or the lease of the client.
    Opening,
}

impl Shapes {
    /// Returns the call and its class, or `None` if only a member can make the request.
    pub(super) fn convert(&mut self, id: u64, request: Request) -> Option<(Call, Class)> {
        let (mut session, mut name) = (None, None);
        let (method, class) = match *request.kind {
            RequestKind::Command { operation, id, .. } => {
                session = id;
                (command(operation)?, id.map_or(Class::Command, |_| Class::InSession))
            }
            RequestKind::Read(query) | RequestKind::Ready(query) => {
                name = query.collection().cloned();
                let class = query.renews().map_or(Class::Read, |_| Class::Renewal);
                (Method::Read(query), class)
            }
            RequestKind::RemoteRead(read) => (Method::RemoteRead(read), Class::Read),
            RequestKind::Publish(publish) => (Method::Publish(publish), Class::Publish),
            RequestKind::NodeRequest(NodeRequest::Follow { follow, kind, is_wanted }) => {
                (Method::Follow { follow, kind, is_wanted }, Class::Follow)
            }
            RequestKind::Subscription { emitter, change, .. } => {
                (subscription(emitter, change)?, Class::Subscription)
            }
            RequestKind::NodeRequest(_) | RequestKind::AdminRequest(_) => return None,
        };
        if let Method::Command(collection, _) = &method {
            name = Some(collection.clone());
        }
        let shapes = match request.types {
            ExpectedTypes::OfHandle(types) => name
                .zip(types)
                .and_then(|it| self.describe(it))
                .map_or_else(List::new, |it| [it].into()),
            ExpectedTypes::OfCollections(types) => {
                let mut shapes = List::new();
                for shape in types.handles.into_iter().filter_map(|it| self.describe(it)) {
                    shapes.extend((!shapes.contains(&shape)).then_some(shape));
                }
                shapes
            }
            ExpectedTypes::Stated(shapes) => shapes.iter().cloned().collect(),
        };
        Some((Call { id, session, timeout: None, shapes, method: Lenient(Some(method)) }, class))
    }

    fn describe(&mut self, (name, types): (Name, HandleTypes)) -> Option<(Name, Shape)> {
        Some((name, self.0.get_or_insert_with(types.shape as usize, types.shape).clone()?))
    }
}

/// Returns whether a request creates something that belongs to its process.
pub(super) fn needs_lease(request: &Request) -> bool {
    let needs_lease = |command: &CollectionCommand| {
        !matches!(command, CollectionCommand::Lock { command: LockCommand::Release { .. }, .. })
            && command.lacks_owner()
    };
    let RequestKind::Command { operation, .. } = &*request.kind else { return false };
    if let Operation::Transaction(transaction) = operation {
        return transaction.commands.iter().any(|(_, command)| needs_lease(command));
    }
    matches!(operation, Operation::Collection { command, .. } if needs_lease(command))
}

fn command(operation: Operation) -> Option<Method> {
    Some(match operation {
        Operation::Collection { name, command } => Method::Command(name, command),
        Operation::Transaction(transaction) => Method::Transaction(transaction),
        Operation::Submit(payload) => Method::Submit(payload),
        Operation::Process { command, .. } => Method::Process(command),
        Operation::OpenSession => Method::OpenSession,
        Operation::CloseClientSession => Method::CloseOwnSession,
        Operation::SetLimit(_)
        | Operation::OpenClientSession(_)
        | Operation::OpenClientLease(..) => {
            return None;
        }
    })
}

/// A client has no subscriptions in the group. It follows the events that its member receives.
fn subscription(name: Name, change: SubscriptionChange) -> Option<Method> {
    let (prefix, is_wanted) = match change {
        SubscriptionChange::Subscribe { event, .. } => (event, true),
        SubscriptionChange::Unsubscribe { event } => (event, false),
        SubscriptionChange::UpdateMetadata { .. } | SubscriptionChange::Clear => return None,
    };
    Some(Method::Follow {
        follow: Follow { name, prefix },
        kind: CollectionKind::Emitter,
        is_wanted,
    })
}
