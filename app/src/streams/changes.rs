//! Streams of events.

use std::collections::VecDeque;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::{FutureExt, Stream};
use hamok::clients::Goodbye;
use hamok::codecs::{Codec, RecordCodec};
use hamok::events::{
    Change, Emission, Emitted, EmitterEvent, Event, JobsEvent, LeaseEvent, LockEvent, MapEvent,
    QueueEvent, RecordEvent, RemoteMapEvent, ScheduleEvent,
};
use hamok::internal::KeySpan;
use hamok::operating::Index;
use hamok::{
    Collection, Emitter, Jobs, Leases, Lock, Map, MapPrefix, Queue, Record, RemoteMap, Schedule,
    ValueError,
};

use super::feed::{Feed, Gap};
use super::topics::Reader;
use crate::shared::Shared;
use crate::support::observation::{self, Activity, Observed, Progress};
use crate::support::watch::locked;

/// The changes of a collection, in the order in which all nodes apply them. Returned by
/// [`changes`](crate::AppNode::changes).
///
/// The stream returns every change, or else a [`Missed`] in its place. The reader then continues from the state with
/// [`catch_up`](Changes::catch_up). The exception are the writes of a [`RemoteMap::without_events`].
///
/// The changes of one call always fit into an empty stream. Beyond these limits, the waiting changes are discarded,
/// and the next item is [`Missed::Lagged`]:
///
/// | stream | limit |
/// |---|---|
/// | before its first read | 4,096 changes, and 64 MiB |
/// | on a member | the changes of 4,096 log entries, and 64 MiB in addition to the largest entry |
/// | on a client | 64 MiB in addition to the largest entry |
///
/// Waiting changes keep their values in memory. So drop a stream that you no longer read.
///
/// The stream ends when the node stops.
#[derive(Debug)]
pub struct Changes<C> {
    collection: C,
    keys: KeySpan,
    feed: Reader<Change>,
    shared: Arc<Shared>,
    /// The reader does not get the changes up to this entry.
    skipped: Index,
    /// That of the last returned change.
    index: Index,
    /// The changes from the history, which precede those of the feed.
    earlier: VecDeque<Change>,
    /// The first item, if the stream cannot begin as it should.
    obstacle: Option<Missed>,
    observed: Observed,
}

/// The events that members publish with an emitter and to which this node subscribes. Returned by
/// [`emitted`](crate::AppNode::emitted).
///
/// Up to 4,096 events wait for a reader, like [`Changes`]. The stream ends when the node stops.
#[derive(Debug)]
pub struct EmittedEvents<C> {
    emitter: C,
    feed: Reader<Emission>,
    observed: Observed,
}

/// What happens in the group, such as a change of the leader or of the members. Returned by
/// [`events`](crate::AppNode::events).
///
/// Up to 4,096 events wait for a reader, like [`Changes`]. The stream ends when the node stops.
#[derive(Debug)]
pub struct Events {
    feed: Reader<Event>,
    observed: Observed,
}

/// Items that a stream could not deliver. It continues with the items after them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Missed {
    /// The reader was too slow, and lost this number of items.
    Lagged {
        /// The number of items.
        items: u64,
    },
    /// The collection was replaced by its state in a snapshot, because this node was too far behind.
    /// Or the stream has skipped the replay after a start. Or a client has received its contents, or the collection was reopened, or it has changed
    /// [without events](Event::Unreported). The individual changes are not known.
    Restored,
    /// One item could not be decoded: it was encoded by another codec or from another type.
    Undecodable(ValueError),
    /// The history of this node lacks changes after the index of
    /// [`changes_after`](crate::AppNode::changes_after). The stream begins with the next change.
    Forgotten,
    /// This is a [client](hamok::manual::clients), and it does not [follow](Collection::follow) the collection.
    /// The stream gets changes once it does.
    NotFollowed,
    /// This client was disconnected, and may have missed published events. See [`EmittedEvents::with_reconnects`].
    Reconnected,
    /// This client no longer follows the collection, or some keys of the stream. A part of the program has called
    /// [`unfollow`](Collection::unfollow), or the server has ended the follow. The stream continues after a new follow.
    FollowEnded,
    /// The servers [refuse](hamok::clients::ClientEvent::Refused) this client. The stream continues if they accept it
    /// again.
    Refused(Goodbye),
    /// The collection is [closed](Collection::close) on this node. The stream continues once it is reopened, and a
    /// stream of changes then returns [`Missed::Restored`].
    Closed,
}

/// A collection whose changes can be observed.
///
/// All collections of hamok implement it.
pub trait Observe: Collection + Clone {
    /// A change of the collection.
    type Event;

    /// Decodes a change. Returns `None` if it belongs to another collection.
    ///
    /// # Errors
    /// If a key or value cannot be decoded.
    fn decode(&self, change: &Change) -> Option<Result<Self::Event, ValueError>>;
}

impl<C> Changes<C> {
    pub(crate) fn new(collection: C, shared: Arc<Shared>) -> Self
    where
        C: Observe,
    {
        let keys = KeySpan::of_prefix(&collection.followed_keys());
        Self::of_keys(collection, keys, shared)
    }

    pub(crate) fn of_keys(collection: C, keys: KeySpan, shared: Arc<Shared>) -> Self
    where
        C: Observe,
    {
        let feed = locked(&shared.streams).changes(collection.name(), keys.clone());
        let (index, follows) = shared
            .inspect(|node| (node.status().applied, node.follows_keys(collection.name(), &keys)));
        let (earlier, obstacle) = (VecDeque::new(), (!follows).then_some(Missed::NotFollowed));
        let observed = Observed::begin(|| Activity::Stream(Some(collection.name().to_owned())));
        Self { collection, keys, feed, shared, skipped: index, index, earlier, obstacle, observed }
    }

    /// Lets a new stream begin after this index instead.
    pub(crate) fn after(mut self, index: Index) -> Self
    where
        C: Observe,
    {
        self.feed.include_replay();
        let name = self.collection.name();
        let (earlier, applied) =
            self.shared.inspect(|node| (node.changes_after(name, index), node.status().applied));
        self.obstacle = self.obstacle.or(earlier.is_none().then_some(Missed::Forgotten));
        (self.earlier, self.skipped, self.index) =
            (earlier.unwrap_or_default().into(), applied.max(index), index);
        self
    }

    /// Returns the log index of the last change that the stream has returned, or else the index after which it
    /// continues. Store it for [`changes_after`](crate::AppNode::changes_after).
    ///
    /// The changes of one call or transaction have the same index. If the program can stop between two of them,
    /// store the [previous](Index::previous) index. It then gets some of them again.
    #[must_use]
    pub fn index(&self) -> Index {
        self.index
    }

    /// Reads the state of this node, and skips the changes that it already contains.
    ///
    /// The next item of the stream is the first change after the state that `read` sees.
    ///
    /// ```
    /// # async fn example(node: hamok_app::AppNode) -> Result<(), Box<dyn std::error::Error>> {
    /// use std::collections::BTreeMap;
    ///
    /// use hamok::Map;
    /// use hamok::events::MapEvent;
    ///
    /// const SCORES: Map<String, u64> = Map::new("scores");
    ///
    /// let mut changes = node.changes(&SCORES);
    /// let mut scores: BTreeMap<_, _> = changes.catch_up(|view| view.map(&SCORES).iter().collect::<Result<_, _>>())?;
    /// while let Some(change) = changes.next().await {
    ///     match change {
    ///         Ok(MapEvent::Insert { key, value } | MapEvent::Update { key, new: value, .. }) => {
    ///             scores.insert(key, value);
    ///         }
    ///         Ok(MapEvent::Remove { key, .. } | MapEvent::Expired { key, .. }) => {
    ///             scores.remove(&key);
    ///         }
    ///         Ok(MapEvent::Clear | MapEvent::Dropped) => scores.clear(),
    ///         Ok(_) | Err(_) => {
    ///             scores = changes.catch_up(|view| view.map(&SCORES).iter().collect::<Result<_, _>>())?;
    ///         }
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn catch_up<R>(&mut self, read: impl FnOnce(&hamok::Node) -> R) -> R {
        self.feed.clear();
        let view = self.shared.view();
        // The node may have continued, or may not have published all changes of its last step.
        self.skipped = view.status().applied;
        (self.index, self.earlier) = (self.skipped, VecDeque::new());
        self.obstacle.take_if(|it| *it == Missed::Forgotten);
        observation::read(&view, read)
    }
}

impl<C: Observe> Changes<C> {
    /// Returns the next change, or `None` if the node has stopped. Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<C::Event, Missed>> {
        poll_fn(|context| self.poll(context)).await
    }

    /// Like [`next`](Self::next), but blocks the thread.
    pub fn blocking_next(&mut self) -> Option<Result<C::Event, Missed>> {
        pollster::block_on(self.next())
    }

    /// Like [`next`](Self::next), but returns `None` instead of waiting. Check [`has_ended`](Self::has_ended) then.
    pub fn try_take(&mut self) -> Option<Result<C::Event, Missed>> {
        self.next().now_or_never()?
    }

    /// Returns whether the node has stopped or a recovery has replaced it, and the stream has returned its last item.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.obstacle.is_none() && self.earlier.is_empty() && self.feed.has_ended()
    }

    fn poll(&mut self, context: &Context<'_>) -> Poll<Option<Result<C::Event, Missed>>> {
        let Self { collection, keys, feed, shared, skipped, index, earlier, obstacle, observed } =
            self;
        let is_followed = || shared.inspect(|node| node.follows_keys(collection.name(), keys));
        if let Some(missed) =
            obstacle.take().filter(|it| *it != Missed::NotFollowed || !is_followed())
        {
            return deliver(Err(missed), observed);
        }
        let mut decode = |change: &Change| {
            let event = collection.decode(change)?;
            *index = change.index();
            observed.report(|| Progress::Changed(change.clone()));
            Some(event)
        };
        while let Some(change) = earlier.pop_front() {
            if let Some(event) = decode(&change) {
                return deliver(event.map_err(Missed::Undecodable), observed);
            }
        }
        poll(feed, context, observed, |change| {
            (change.index() > *skipped).then(|| decode(change))?
        })
    }
}

impl<E, M, C: Codec<E>> EmittedEvents<Emitter<E, M, C>> {
    pub(crate) fn new(emitter: Emitter<E, M, C>, feed: Reader<Emission>) -> Self {
        let observed = Observed::begin(|| Activity::Stream(Some(emitter.name().to_owned())));
        Self { emitter, feed, observed }
    }

    /// Lets the stream of a client return [`Missed::Reconnected`] where events may be missing. It has no effect on a
    /// member.
    #[must_use]
    pub fn with_reconnects(self) -> Self {
        self.feed.report_reconnects();
        self
    }

    /// Returns the next event, or `None` if the node has stopped. Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<Emitted<E>, Missed>> {
        poll_fn(|context| self.poll(context)).await
    }

    /// Like [`next`](Self::next), but blocks the thread.
    pub fn blocking_next(&mut self) -> Option<Result<Emitted<E>, Missed>> {
        pollster::block_on(self.next())
    }

    /// Like [`next`](Self::next), but returns `None` instead of waiting. Check [`has_ended`](Self::has_ended) then.
    pub fn try_take(&mut self) -> Option<Result<Emitted<E>, Missed>> {
        self.next().now_or_never()?
    }

    /// Returns whether the node has stopped or a recovery has replaced it, and the stream has returned its last item.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.feed.has_ended()
    }

    fn poll(&mut self, context: &Context<'_>) -> Poll<Option<Result<Emitted<E>, Missed>>> {
        poll(&self.feed, context, &self.observed, |emission| {
            self.observed.report(|| Progress::Emitted(emission.clone()));
            self.emitter.emitted(emission)
        })
    }
}

impl Events {
    pub(crate) fn new(feed: Reader<Event>) -> Self {
        Self { feed, observed: Observed::begin(|| Activity::Stream(None)) }
    }

    /// Returns the next event, or `None` if the node has stopped. Cancel-safe.
    pub async fn next(&mut self) -> Option<Result<Event, Missed>> {
        poll_fn(|context| self.poll(context)).await
    }

    /// Like [`next`](Self::next), but blocks the thread.
    pub fn blocking_next(&mut self) -> Option<Result<Event, Missed>> {
        pollster::block_on(self.next())
    }

    /// Like [`next`](Self::next), but returns `None` instead of waiting. Check [`has_ended`](Self::has_ended) then.
    pub fn try_take(&mut self) -> Option<Result<Event, Missed>> {
        self.next().now_or_never()?
    }

    /// Returns whether the node has stopped or a recovery has replaced it, and the stream has returned its last item.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        self.feed.has_ended()
    }

    fn poll(&mut self, context: &Context<'_>) -> Poll<Option<Result<Event, Missed>>> {
        poll(&self.feed, context, &self.observed, |event| {
            self.observed.report(|| Progress::Event(Box::new(event.clone())));
            Some(Ok(event.clone()))
        })
    }
}

/// Returns the next item that `decode` recognizes.
fn poll<T, E>(
    feed: &Feed<T>,
    context: &Context<'_>,
    observed: &Observed,
    mut decode: impl FnMut(&T) -> Option<Result<E, ValueError>>,
) -> Poll<Option<Result<E, Missed>>> {
    loop {
        let Poll::Ready(next) = feed.poll(context) else {
            observed.report(|| Progress::Pending);
            return Poll::Pending;
        };
        let item = match next {
            Some(Ok(item)) => item,
            Some(Err(gap)) => return deliver(Err(gap.into()), observed),
            None => return Poll::Ready(None),
        };
        if let Some(event) = decode(&item) {
            return deliver(event.map_err(Missed::Undecodable), observed);
        }
    }
}

fn deliver<E>(item: Result<E, Missed>, observed: &Observed) -> Poll<Option<Result<E, Missed>>> {
    if let Err(missed) = &item {
        observed.report(|| Progress::Missed(missed.to_string()));
    }
    Poll::Ready(Some(item))
}

impl<C: Observe + Unpin> Stream for Changes<C> {
    type Item = Result<C::Event, Missed>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll(context)
    }
}

impl<E, M, C: Codec<E>> Stream for EmittedEvents<Emitter<E, M, C>> {
    type Item = Result<Emitted<E>, Missed>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll(context)
    }
}

impl Stream for Events {
    type Item = Result<Event, Missed>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.get_mut().poll(context)
    }
}

macro_rules! observe {
    ($([$($generics:tt)*] $collection:ty => $event:ty;)*) => {$(
        impl<$($generics)*> Observe for $collection {
            type Event = $event;

            fn decode(&self, change: &Change) -> Option<Result<Self::Event, ValueError>> {
                self.event(change)
            }
        }
    )*};
}

observe! {
    [K, V, C: Codec<K> + Codec<V>] Map<K, V, C> => MapEvent<K, V>;
    [K, V, C: Codec<K> + Codec<V>] RemoteMap<K, V, C> => RemoteMapEvent<K, V>;
    [E, M, C: Codec<M>] Emitter<E, M, C> => EmitterEvent<M>;
    [T, C: Codec<T>] Queue<T, C> => QueueEvent<T>;
    [T, C: Codec<T>] Lock<T, C> => LockEvent<T>;
    [T, C: Codec<T>] Jobs<T, C> => JobsEvent<T>;
    [T, C: Codec<T>] Leases<T, C> => LeaseEvent<T>;
    [K, C: Codec<K>] Schedule<K, C> => ScheduleEvent<K>;
}

impl<T, C: RecordCodec> Observe for Record<T, C> {
    type Event = RecordEvent;

    fn decode(&self, change: &Change) -> Option<Result<Self::Event, ValueError>> {
        self.event(change).map(Ok)
    }
}

impl<K, V, C: Codec<K> + Codec<V>> Observe for MapPrefix<K, V, C> {
    type Event = MapEvent<K, V>;

    fn decode(&self, change: &Change) -> Option<Result<Self::Event, ValueError>> {
        self.event(change)
    }
}

impl From<Gap> for Missed {
    fn from(gap: Gap) -> Self {
        match gap {
            Gap::Lagged { items } => Self::Lagged { items },
            Gap::Restored => Self::Restored,
            Gap::Reconnected => Self::Reconnected,
            Gap::FollowEnded => Self::FollowEnded,
            Gap::Refused(reason) => Self::Refused(reason),
            Gap::Closed => Self::Closed,
        }
    }
}

impl fmt::Display for Missed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lagged { items } => write!(f, "the reader was too slow and lost {items} items"),
            Self::Restored => {
                f.write_str("the collection was restored, and its changes are unknown")
            }
            Self::Closed => f.write_str("the collection is closed on this node; call `reopen`"),
            Self::Forgotten => f.write_str("the history does not reach back to the index"),
            Self::NotFollowed => ValueError::NotFollowed.fmt(f),
            Self::Reconnected => {
                f.write_str("the client was disconnected, and may have missed events")
            }
            Self::FollowEnded => f.write_str("the follow has ended; call `follow` again"),
            Self::Refused(reason) => write!(f, "the servers refuse this client: {reason}"),
            Self::Undecodable(error) => write!(f, "an item could not be decoded: {error}"),
        }
    }
}

impl std::error::Error for Missed {}
