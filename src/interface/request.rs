//! Requests of the application.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use super::follow::Follow;
use crate::commands::{
    CollectionKind, Operation, PopBound, Query, RemoteQuery, SubscriptionChange,
};
use crate::types::{
    Bytes, HandleTypes, KeyValue, KnownShapes, List, MemberChange, Name, NodeId, RequestId,
    Sequence, SessionId, Shape, Ticks,
};

/// A request to a node. Created from a [`Call`](crate::Call).
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// In a box, since requests and all other inputs are moved several times.
    pub(crate) kind: Box<RequestKind>,
    pub(crate) timeout: Option<Ticks>,
    pub(crate) types: ExpectedTypes,
    pub(crate) patience: Patience,
    /// See [`Map::set_latest`](crate::Map::set_latest).
    pub(crate) is_replaceable: bool,
    /// Whether a client sends this read or follow without waiting for its earlier commands.
    pub(crate) overtakes: bool,
}

/// What a command waits for, instead of failing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Patience {
    None,
    /// See [`Request::while_busy`].
    WhileBusy,
    /// See [`Request::until_known`].
    UntilKnown,
}

/// The types that the used collections must contain.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ExpectedTypes {
    /// Those of the handle that has made the request, if they matter.
    OfHandle(Option<HandleTypes>),
    /// Those of a transaction, or of a record.
    OfCollections(Box<UsedTypes>),
    /// Those that a client has stated, or those of one field of a record.
    Stated(Arc<[(Name, Shape)]>),
}

/// The types that the parts of a request use.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct UsedTypes {
    pub(crate) handles: Vec<(Name, HandleTypes)>,
    pub(crate) compared: Vec<ComparedValue>,
    /// The shapes that depend on the name of a field.
    pub(crate) stated: Vec<(Name, Shape)>,
}

/// An entry that a request expects in a collection, and the type of its value.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ComparedValue {
    pub(crate) name: Name,
    pub(crate) kind: CollectionKind,
    pub(crate) expected: KeyValue,
    pub(crate) types: HandleTypes,
}

impl ExpectedTypes {
    /// Returns the shapes of a request. `collection` is the one of its handle.
    pub(crate) fn shapes(
        &self,
        collection: Option<&Name>,
        known: &mut KnownShapes,
    ) -> List<(Name, Shape)> {
        match self {
            Self::OfHandle(types) => {
                let shape = types.and_then(|types| known.of(types));
                collection.cloned().zip(shape).into_iter().collect()
            }
            Self::OfCollections(used) => used.shapes(known).into_iter().collect(),
            Self::Stated(shapes) => shapes.iter().cloned().collect(),
        }
    }

    /// Returns the shape of a request that uses one collection.
    pub(crate) fn only_shape(&self, known: &mut KnownShapes) -> Option<Shape> {
        match self {
            Self::OfHandle(types) => known.of((*types)?),
            Self::OfCollections(_) => None,
            Self::Stated(shapes) => shapes.first().map(|(_, shape)| shape.clone()),
        }
    }
}

impl UsedTypes {
    /// Adds the types of a part that uses the collection `name`.
    pub(crate) fn add(&mut self, name: &Name, types: ExpectedTypes) {
        match types {
            ExpectedTypes::OfHandle(types) => {
                self.handles.extend(types.map(|it| (name.clone(), it)))
            }
            ExpectedTypes::OfCollections(types) => self.append(*types),
            ExpectedTypes::Stated(shapes) => self.stated.extend_from_slice(&shapes),
        }
    }

    pub(crate) fn append(&mut self, other: Self) {
        self.handles.extend(other.handles);
        self.compared.extend(other.compared);
        self.stated.extend(other.stated);
    }

    /// Returns each of its shapes once.
    pub(crate) fn shapes(&self, known: &mut KnownShapes) -> Vec<(Name, Shape)> {
        let of_handles =
            self.handles.iter().filter_map(|(name, types)| Some((name.clone(), known.of(*types)?)));
        let mut shapes = Vec::new();
        for shape in of_handles.chain(self.stated.iter().cloned()) {
            if !shapes.contains(&shape) {
                shapes.push(shape);
            }
        }
        shapes
    }
}

impl From<UsedTypes> for ExpectedTypes {
    fn from(types: UsedTypes) -> Self {
        Self::OfCollections(Box::new(types))
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum RequestKind {
    Command {
        operation: Operation,
        id: Option<CommandId>,
        /// Set by a gateway.
        bound: Option<PopBound>,
    },
    /// A command that changes the subscriptions of the node that executes the request.
    Subscription {
        emitter: Name,
        change: SubscriptionChange,
        id: Option<CommandId>,
    },
    Read(Query),
    /// Like `Read`, but waits until this node is a member.
    Ready(Query),
    RemoteRead(RemoteRead),
    Publish(Publish),
    NodeRequest(NodeRequest),
    AdminRequest(AdminRequest),
}

impl RequestKind {
    /// Returns the collection whose contents the request or its answer may have. For a transaction, it is that of the last command.
    #[inline]
    pub(crate) fn collection(&self) -> Option<&Name> {
        match self {
            Self::Command { operation: Operation::Collection { name, .. }, .. } => Some(name),
            Self::Command { operation: Operation::Transaction(parts), .. } => {
                parts.commands.last().map(|(name, _)| name)
            }
            Self::Read(query) => query.collection(),
            Self::RemoteRead(read) => Some(&read.map),
            Self::Subscription { emitter, .. } | Self::Publish(Publish { emitter, .. }) => {
                Some(emitter)
            }
            Self::Command { .. }
            | Self::Ready(_)
            | Self::NodeRequest(_)
            | Self::AdminRequest(_) => None,
        }
    }
}

/// A read of an external store.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RemoteRead {
    pub(crate) map: Name,
    /// If `None`, the request only waits for earlier operations.
    pub(crate) query: Option<RemoteQuery>,
    /// Whether the read is linearizable: it waits for all operations committed before it.
    pub(crate) ordered: bool,
}

/// An event to send to its subscribers.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Publish {
    pub(crate) emitter: Name,
    pub(crate) event: Bytes,
    pub(crate) payload: Bytes,
    /// Whether to retry until the subscribers acknowledge the event.
    pub(crate) answered: bool,
    /// See [`Request::with_waiting_events`].
    pub(crate) waiting_bytes: u64,
}

/// A request that affects only this node.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum NodeRequest {
    Close(Name),
    Reopen(Name),
    Cancel(RequestId),
    /// Cancels a request unless it may take effect.
    Withdraw(RequestId),
    Stop,
    Snapshot,
    /// Begins or ends to follow. A member has all data, so it does nothing.
    Follow {
        follow: Follow,
        kind: CollectionKind,
        is_wanted: bool,
    },
}

/// A request to change the members or the leader. Returned by [`Request::administration`].
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum AdminRequest {
    /// See [`change_members`](crate::operating::change_members).
    Change(Vec<MemberChange>),
    /// See [`join`](crate::operating::join).
    Join {
        /// Whether the node becomes a voter.
        voter: bool,
    },
    /// See [`leave`](crate::operating::leave).
    Leave,
    /// See [`transfer_leadership`](crate::operating::transfer_leadership).
    Transfer(Option<NodeId>),
}

/// Identifies a command, so that retries are detected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CommandId {
    pub(crate) session: SessionId,
    pub(crate) sequence: Sequence,
    pub(crate) answered_below: Sequence,
}

impl Request {
    #[inline]
    pub(crate) fn new(kind: RequestKind) -> Self {
        let (types, patience) = (ExpectedTypes::OfHandle(None), Patience::None);
        Self {
            kind: Box::new(kind),
            timeout: None,
            types,
            patience,
            is_replaceable: false,
            overtakes: false,
        }
    }

    pub(crate) fn command(operation: Operation) -> Self {
        Self::new(RequestKind::Command { operation, id: None, bound: None })
    }

    pub(crate) fn read(query: Query) -> Self {
        Self::new(RequestKind::Read(query))
    }

    pub(crate) fn admin_request(admin_request: AdminRequest) -> Self {
        Self::new(RequestKind::AdminRequest(admin_request))
    }

    /// Returns the requested change of the members or the leader, if this is one.
    #[doc(hidden)]
    #[must_use]
    pub fn administration(&self) -> Option<&AdminRequest> {
        if let RequestKind::AdminRequest(request) = &*self.kind { Some(request) } else { None }
    }

    /// Returns the request that this one [cancels](crate::embedding::cancel), if it does.
    #[doc(hidden)]
    #[must_use]
    pub fn cancelled(&self) -> Option<RequestId> {
        let RequestKind::NodeRequest(NodeRequest::Cancel(id) | NodeRequest::Withdraw(id)) =
            *self.kind
        else {
            return None;
        };
        Some(id)
    }

    /// Replaces the request that this one cancels. Only for the simulator.
    #[doc(hidden)]
    #[must_use]
    pub fn with_cancelled(mut self, other: RequestId) -> Self {
        if let RequestKind::NodeRequest(NodeRequest::Cancel(id) | NodeRequest::Withdraw(id)) =
            &mut *self.kind
        {
            *id = other;
        }
        self
    }

    /// Returns a request that cancels another one, unless that may take effect. Only for `hamok-app`.
    #[doc(hidden)]
    #[must_use]
    pub fn withdrawal_of(id: RequestId) -> Self {
        Self::new(RequestKind::NodeRequest(NodeRequest::Withdraw(id)))
    }

    /// Lets a published event wait in the node, beyond its limits, until this many bytes wait for one subscriber. Its default
    /// timeout does not pass while that subscriber acknowledges earlier events. Only for `hamok-app`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_waiting_events(mut self, bytes: u64) -> Self {
        if let RequestKind::Publish(publish) = &mut *self.kind {
            publish.waiting_bytes = bytes;
        }
        self
    }

    /// Lets a command wait while a queue is full, until its timeout. Other requests ignore this method.
    ///
    /// The command keeps its place in the [order of the calls](crate::manual::guarantees#order-of-calls).
    /// One that fails with [`Busy`](crate::NotExecuted::Busy) and is made again does not.
    ///
    /// The node accepts the command even above [`Config::max_pending_requests`](crate::Config) and
    /// `max_pending_bytes`. So limit the number and the [size](Request::demand) of such commands yourself.
    #[must_use]
    pub fn while_busy(mut self) -> Self {
        self.patience = self.patience.max(Patience::WhileBusy);
        self
    }

    /// Lets a command wait until its outcome is known. Other requests ignore this method.
    ///
    /// The command has no timeout. It waits [while a queue is full](Request::while_busy), and while the
    /// disk of the node is stalled. It is never split, and fails with
    /// [`TooManyItems`](crate::NotExecuted::TooManyItems) instead.
    ///
    /// [Cancel](crate::embedding::cancel) the command when you no longer need it, or when the node was removed or has
    /// halted.
    #[must_use]
    pub fn until_known(mut self) -> Self {
        self.patience = Patience::UntilKnown;
        self
    }

    #[inline]
    pub(crate) fn is_command(&self) -> bool {
        matches!(*self.kind, RequestKind::Command { .. } | RequestKind::Subscription { .. })
    }

    /// Returns the timeout, unless it is the default.
    #[inline]
    pub(crate) fn timeout(&self) -> Option<Ticks> {
        let has_none = self.patience == Patience::UntilKnown && self.is_command();
        if has_none { Some(Ticks::FOREVER) } else { self.timeout }
    }

    /// Sets the timeout. The default is
    /// [`Config::request_timeout`](crate::Config::request_timeout).
    #[must_use]
    pub fn with_timeout(mut self, timeout: Ticks) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Makes the command idempotent: it takes effect at most once per `session` and `sequence`,
    /// even if it is retried on another node or by another process.
    ///
    /// Open the session with [`open_session`](crate::embedding::open_session). With `answered_below`, the
    /// application confirms that it no longer needs the results of lower sequence numbers; the
    /// group discards them. It must not exceed `sequence`. Reads ignore this method.
    #[must_use]
    pub fn in_session(
        mut self,
        session: SessionId,
        sequence: Sequence,
        answered_below: Sequence,
    ) -> Self {
        if let RequestKind::Command { id, .. } | RequestKind::Subscription { id, .. } =
            &mut *self.kind
        {
            *id = Some(CommandId { session, sequence, answered_below });
        }
        self
    }
}

impl AdminRequest {
    /// Returns the bytes that count against limits.
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Change(changes) => changes.iter().map(MemberChange::size).sum(),
            Self::Join { .. } | Self::Leave | Self::Transfer(_) => 0,
        }
    }

    /// Whether the request changes the membership of this node. A later one replaces an earlier
    /// one.
    pub(crate) fn is_membership_request(&self) -> bool {
        match self {
            Self::Join { .. } | Self::Leave => true,
            Self::Change(_) | Self::Transfer(_) => false,
        }
    }
}

impl RemoteRead {
    /// Returns the bytes that count against limits.
    pub(crate) fn size(&self) -> u64 {
        self.map.len_u64() + self.query.as_ref().map_or(0, RemoteQuery::size)
    }
}

/// Names what is read or changed, without its contents.
impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.kind {
            RequestKind::Command { operation: Operation::Collection { name, .. }, .. }
            | RequestKind::Subscription { emitter: name, .. } => write!(f, "change of {name:?}"),
            RequestKind::Command { operation: Operation::OpenClientLease(..), .. } => {
                f.write_str("new lease")
            }
            RequestKind::Command {
                operation: Operation::OpenSession | Operation::OpenClientSession(_),
                ..
            } => f.write_str("new session"),
            RequestKind::Command { operation: Operation::CloseClientSession, .. } => {
                f.write_str("end of the session")
            }
            RequestKind::Command { operation: Operation::Submit(_), .. } => {
                f.write_str("message to all nodes")
            }
            RequestKind::Command { operation: Operation::SetLimit(_), .. } => {
                f.write_str("new limit of the state")
            }
            RequestKind::Command { operation: Operation::Transaction(_), .. } => {
                f.write_str("transaction")
            }
            RequestKind::Command { operation: Operation::Process { .. }, .. } => {
                f.write_str("removal of what this process owns")
            }
            RequestKind::Read(query) | RequestKind::Ready(query) => match query.collection() {
                Some(name) => write!(f, "read of {name:?}"),
                None => f.write_str("synchronization"),
            },
            RequestKind::RemoteRead(read) => write!(f, "read of {:?}", read.map),
            RequestKind::Publish(publish) => write!(f, "event for {:?}", publish.emitter),
            RequestKind::NodeRequest(_) => f.write_str("request to this node"),
            RequestKind::AdminRequest(_) => f.write_str("change of the group"),
        }
    }
}
