//! Converts the request of a handle to a call of the protocol.

use crate::clients::ids::CallId;
use crate::commands::{
    CollectionCommand, CollectionKind, LockCommand, Operation, SubscriptionChange,
};
use crate::interface::{ExpectedTypes, Follow, NodeRequest, Request, RequestKind};
use crate::protocol::{Call, Lenient, Method};
use crate::types::{HandleTypes, List, Name, Shape, SortedMap};

/// The shapes of the handles that were used. To describe a type takes longer than to send a call.
///
/// The key is the address of the function that describes the types.
#[derive(Debug, Default)]
pub(super) struct Shapes(SortedMap<usize, Option<Shape>>);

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

impl Shapes {
    /// Returns the call and its class, or `None` if only a member can make the request.
    pub(super) fn convert(&mut self, id: CallId, request: Request) -> Option<(Call, Class)> {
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
                (subscription(emitter, change)?, Class::Subscription)
            }
            RequestKind::NodeRequest(_) | RequestKind::AdminRequest(_) => return None,
        };

        let shapes = self.shapes_of(&method, request.types);
        let method = Lenient(Some(method));
        Some((Call { id: id.0, session, timeout: None, shapes, method }, class))
    }

    /// Returns the shapes that a call states, by the names of their collections.
    fn shapes_of(&mut self, method: &Method, types: ExpectedTypes) -> List<(Name, Shape)> {
        let mut shapes = List::new();
        match types {
            ExpectedTypes::OfHandle(types) => {
                if let Some(name) = collection_of(method)
                    && let Some(types) = types
                    && let Some(shape) = self.describe(types)
                {
                    shapes.push((name.clone(), shape));
                }
            }
            ExpectedTypes::OfCollections(collections) => {
                for (name, types) in collections.handles {
                    let Some(shape) = self.describe(types) else { continue };
                    let named = (name, shape);
                    if !shapes.contains(&named) {
                        shapes.push(named);
                    }
                }
            }
            ExpectedTypes::Stated(stated) => shapes.extend(stated.iter().cloned()),
        }
        shapes
    }

    fn describe(&mut self, types: HandleTypes) -> Option<Shape> {
        self.0.entry(types.shape as usize).or_insert_with(types.shape).clone()
    }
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

/// Returns the collection that the handle of a command or a read names.
fn collection_of(method: &Method) -> Option<&Name> {
    if let Method::Command(name, _) = method {
        Some(name)
    } else if let Method::Read(query) = method {
        query.collection()
    } else {
        None
    }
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
