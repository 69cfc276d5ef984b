//! Methods that all kinds of handles share.

use alloc::string::String;

use super::call::{Call, Decode};
use super::codec::EncodeError;
use super::results::{flag, nothing};
use crate::commands::{CollectionCommand, CollectionKind, Operation, Query};
use crate::interface::Follow;
use crate::interface::{ExpectedTypes, NodeRequest, Request, RequestKind};
use crate::types::Bytes;
use crate::types::{Name, NameTooLong, Shape, Ticks};

/// Methods of every collection handle: [`Map`](crate::Map), [`Queue`](crate::Queue),
/// [`Jobs`](crate::Jobs), [`Leases`](crate::Leases), [`Record`](crate::Record), [`Emitter`](crate::Emitter),
/// [`Lock`](crate::Lock), [`Schedule`](crate::Schedule) and [`RemoteMap`](crate::RemoteMap).
///
/// A collection is identified by its name, and has one kind. A call through a handle of another
/// kind is [refused](crate::Refusal::WrongKind) and changes nothing.
///
/// # Reserved names
///
/// - `"\0clients"` has the leases of clients. Clients can own nothing while a collection of another kind has that name.
/// - `"\0relays"` lists the members that receive events for their clients.
/// - `"hamok.lobby"` has the settings of a lobby.
/// - Names that begin with `"\0turn"` are maps and locks, with which updates take turns at a contested key. A crash can leave
///   an empty map until the next update of that key.
pub trait Collection: sealed::Sealed {
    /// Returns the name of the collection.
    fn name(&self) -> &str {
        self.handle().as_str()
    }

    /// Returns the kind of the collection.
    fn kind(&self) -> CollectionKind {
        Self::KIND
    }

    /// Completes once the node is a member of its group, has applied everything that was committed
    /// when the call was made, and can use the collection.
    ///
    /// The collection need not exist. If it is closed on this node, the call fails with
    /// [`NotExecuted::Closed`](crate::NotExecuted).
    fn ready(&self) -> Call<()> {
        let query = Query::Usable { name: self.handle().to_name(), kind: Self::KIND };
        Call::new(self.handle().request(RequestKind::Ready(query)), nothing)
    }

    /// Lets a [client](crate::manual::clients#following) read this collection or prefix locally, and
    /// receive its changes. Completes once the contents are readable. On a member, it does nothing.
    ///
    /// | collection | a client that follows it gets |
    /// |---|---|
    /// | map, part of a map, record, queue, leases | the contents, and then the changes |
    /// | lock | the holders, and then their changes |
    /// | jobs, schedule, remote map | the changes |
    /// | emitter | all its events, while the client is connected; `subscribe` selects one name |
    ///
    /// Follows may overlap, and a local read works if they have all its keys together. Methods that cannot fail,
    /// such as `len`, count only the followed entries. A client's view needs no index, and may lack the kind and
    /// the types of an empty collection.
    ///
    /// All clones of a client share its follows, which are not counted: one `unfollow` ends the follow of its
    /// collection or prefix.
    ///
    /// A member sends changes at once, in up to 5,000 messages per second for all its clients together. Beyond
    /// that, and on a slow link, it sends them in batches, for which a change waits up to 20 ms.
    fn follow(&self) -> Call<()> {
        self.handle().follow(self.followed_keys(), Self::KIND, true)
    }

    /// Ends a [`follow`](Collection::follow) of the same collection or prefix. The client drops the data,
    /// unless it follows that data in another way, too.
    fn unfollow(&self) -> Call<()> {
        self.handle().follow(self.followed_keys(), Self::KIND, false)
    }

    /// Closes the collection on the node that executes this call. Other nodes are not affected.
    ///
    /// The node ends its pending requests on the collection, rejects later ones with
    /// [`NotExecuted::Closed`](crate::NotExecuted), and emits [`Event::Closed`](crate::events::Event) but
    /// no further changes. Local reads still work, and the node still applies changes by other
    /// nodes. The name remains closed until [`reopen`](Collection::reopen) or a restart, even if
    /// the collection is dropped.
    fn close(&self) -> Call<()> {
        Call::new(
            self.handle()
                .request(RequestKind::NodeRequest(NodeRequest::Close(self.handle().to_name()))),
            nothing,
        )
    }

    /// Undoes [`close`](Collection::close). The node emits [`Event::Reopened`](crate::events::Event), but not the
    /// changes in the meantime. Read the view instead.
    fn reopen(&self) -> Call<()> {
        Call::new(
            self.handle()
                .request(RequestKind::NodeRequest(NodeRequest::Reopen(self.handle().to_name()))),
            nothing,
        )
    }

    /// Removes the collection and its contents from the group. Returns whether it existed.
    ///
    /// Emits one event for the whole collection. The next command that uses the name creates a new
    /// collection, of any kind. O(log n); the memory is released incrementally in later steps.
    ///
    /// A remote map cannot be dropped while operations are queued
    /// ([`Refusal::OperationsQueued`](crate::Refusal)). The external store keeps its entries and
    /// its row, so a later map of this name must [`adopt`](crate::RemoteMap::adopt) them first. If
    /// the collection is closed on this node, the call fails with
    /// [`NotExecuted::Closed`](crate::NotExecuted).
    fn drop_collection(&self) -> Call<bool> {
        Call::new(self.handle().command(CollectionCommand::Drop(Self::KIND)), flag)
    }

    /// Removes the collection from the group if it is empty and has no settings. Returns whether it did.
    ///
    /// The group checks this when it executes the call, so a concurrent write is never lost. The call can
    /// be part of a [`Transaction`](crate::Transaction). A map with an [index](crate::Map::build_index)
    /// and a remote map have settings. A job queue with failed jobs or waiting claims is not empty.
    ///
    /// The effect is that of [`drop_collection`](Collection::drop_collection): the next command creates a
    /// new collection, which may have other types. A new job queue uses the same ids again.
    fn drop_if_empty(&self) -> Call<bool> {
        Call::new(self.handle().command(CollectionCommand::DropIfEmpty(Self::KIND)), flag)
    }

    /// Removes the codec and the types that the collection has recorded, and keeps its contents. Returns whether it had any.
    ///
    /// Use it if a handle has recorded a wrong codec for older data, or a wrong type of keys. Stop that program first. The next
    /// command of a handle that names its codec then records its own. Nothing converts the contents, so a handle with another
    /// codec than theirs misreads them. That includes the changes of a remote map that still wait for its store.
    ///
    /// Streams report a [gap](crate::events::Event::Unreported). It needs format version 9.
    fn forget_codec(&self) -> Call<bool> {
        Call::new(self.handle().command(CollectionCommand::ForgetShape(Self::KIND)), flag)
    }
}

/// The name of a collection, and the timeout of its calls.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Handle {
    name: Name,
    timeout: Option<Ticks>,
}

impl Handle {
    pub(super) const fn new(name: &'static str) -> Self {
        Self { name: Name::constant(name), timeout: None }
    }

    pub(super) fn named(name: String) -> Result<Self, NameTooLong> {
        Ok(Self { name: Name::new(&name)?, timeout: None })
    }

    pub(super) const fn set_timeout(&mut self, timeout: Ticks) {
        self.timeout = Some(timeout);
    }

    pub(super) fn timeout(&self) -> Option<Ticks> {
        self.timeout
    }

    pub(super) fn as_str(&self) -> &str {
        self.name.as_str()
    }

    #[inline]
    pub(super) fn to_name(&self) -> Name {
        self.name.clone()
    }

    /// Makes a request about the collection.
    #[inline]
    pub(super) fn request(&self, kind: RequestKind) -> Request {
        Request { timeout: self.timeout, ..Request::new(kind) }
    }

    /// Makes a request that executes a command on the collection.
    #[inline(always)]
    pub(super) fn command(&self, command: CollectionCommand) -> Request {
        let operation = Operation::Collection { name: self.to_name(), command };
        self.request(RequestKind::Command { operation, id: None, bound: None })
    }

    /// Makes a call that executes a command on the collection.
    #[inline]
    pub(super) fn call<R>(
        &self,
        command: Result<CollectionCommand, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        Call::encoded(command.map(|command| self.command(command)), decode)
    }

    pub(super) fn follow(&self, prefix: Bytes, kind: CollectionKind, is_wanted: bool) -> Call<()> {
        let follow = Follow::of_prefix(self.to_name(), prefix);
        Call::new(
            self.request(RequestKind::NodeRequest(NodeRequest::Follow { follow, kind, is_wanted })),
            nothing,
        )
    }
}

impl<R> Call<R> {
    /// Lets a client send this read or follow without waiting for its earlier commands.
    pub(super) fn overtaking(mut self) -> Self {
        if let Ok(request) = &mut self.request {
            request.overtakes = true;
        }
        self
    }

    /// States the types of a collection, for a program that only has their shape. For the command `hamok`.
    #[doc(hidden)]
    pub fn with_shape(mut self, collection: &impl Collection, shape: Shape) -> Self {
        if let Ok(request) = &mut self.request {
            request.types = ExpectedTypes::Stated([(collection.handle().to_name(), shape)].into());
        }
        self
    }
}

pub(super) mod sealed {
    use super::Handle;
    use crate::commands::CollectionKind;

    /// Prevents implementations outside this crate, which the replicated state would not support.
    pub trait Sealed {
        #[doc(hidden)]
        const KIND: CollectionKind;

        #[doc(hidden)]
        fn handle(&self) -> &Handle;

        /// Returns the prefix of the keys that the handle stands for.
        #[doc(hidden)]
        fn followed_keys(&self) -> crate::types::Bytes {
            crate::types::Bytes::default()
        }
    }
}
