//! The handle and the events of a replicated queue.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::collections::call::{Call, Decode, Failure, Types};
use crate::collections::codec::{Codec, DefaultCodec, EncodeError, ValueError};
use crate::collections::collection::{Collection, Handle};
use crate::collections::encode_as::{EncodeAs, encode_all};
use crate::collections::export::{Export, ImportError};
use crate::collections::handle_basics::handle_basics;
use crate::collections::results::{at_most_one, count, flag, nothing, removed, values};
use crate::collections::shapes::{check_data, types_of_value};
use crate::commands::{
    Answer, Change, ChangeKind, CollectionCommand, CollectionKind, Contents, Query, QueueChange,
    QueueCommand, QueueQuery,
};
use crate::interface::RequestKind;

/// A replicated first-in, first-out queue.
///
/// Creating a handle is free, and it may be a constant. Handles with the same name refer to the
/// same queue. The first command on a queue creates it.
///
/// [`pop`](Queue::pop) returns at once. To [wait for a value](crate::manual::queues), use `node.next_value(&QUEUE)` on a server or a client.
///
/// Each value is returned by at most one [`pop`](Queue::pop), even if the call is retried or the
/// leader changes. If a pop ends as [`Unknown`](crate::Failure::Unknown), its value may have been
/// removed without being returned. If that is not acceptable, [open a session](crate::embedding::open_session)
/// and retry in it until there is a result ([`Call::in_session`]).
///
/// - **Changes** take effect at most once and are linearizable. They are atomic unless they exceed
///   [`Config::max_values`](crate::Config). Each method returns a [`Call`], which any node executes
///   as an [`Input::Request`](crate::embedding::Input). Concurrent pops cost one command each.
/// - **Reads** of a [`QueueView`](crate::views::QueueView), which [`Node::queue`](crate::Node::queue)
///   returns, are local and may lag behind the group. The calls named `read` are linearizable.
/// - **Events**: every node emits an [`Event::Changed`](crate::events::Event) per change.
///   [`event`](Queue::event) decodes it.
///
/// The costs below are for a queue of *n* values and a call on *m* of them. Positions are 64-bit
/// numbers and are not reused.
///
/// ```
/// use hamok::{Cluster, Queue};
///
/// const JOBS: Queue<String> = Queue::new("jobs");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// cluster.call(JOBS.push("resize 17.png"))?;
/// assert_eq!(cluster.call(JOBS.pop())?, Some("resize 17.png".into()));
/// assert_eq!(cluster.call(JOBS.pop())?, None);
/// # Ok(())
/// # }
/// ```
pub struct Queue<T, C = DefaultCodec> {
    handle: Handle,
    types: Types<T, T, C>,
}

/// A change to a queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum QueueEvent<T> {
    /// A value was added at the end.
    Add {
        /// The value.
        value: T,
    },
    /// The first value was removed by a pop.
    Remove {
        /// The value.
        value: T,
    },
    /// The command has filled an empty queue. Emitted after the command's other events.
    NotEmpty,
    /// The command has emptied the queue. Emitted after the command's other events. Only an import
    /// may emit both `Empty` and `NotEmpty`.
    Empty,
    /// All values were removed at once. Clearing an empty queue emits no event.
    Clear,
    /// The queue was dropped, with its values.
    Dropped,
}

handle_basics!(Queue<T, C>, "queue");

impl<T, C> Queue<T, C> {
    /// Removes all values. Returns how many there were.
    ///
    /// Emits [`QueueEvent::Clear`] and [`QueueEvent::Empty`], unless the queue was empty. O(1); the
    /// memory is released incrementally in later steps.
    pub fn clear(&self) -> Call<u64> {
        self.handle.call(Ok(CollectionCommand::Queue(QueueCommand::Clear)), count)
    }

    /// Reads the number of values, linearizably. O(1).
    pub fn read_len(&self) -> Call<u64> {
        let query = Query::Queue { name: self.handle.to_name(), query: QueueQuery::Len };
        Call::new(self.handle.request(RequestKind::Read(query)), count)
    }
}

impl<T, C: Codec<T>> Queue<T, C> {
    /// Adds a value at the end.
    ///
    /// Emits one [`QueueEvent::Add`], and [`QueueEvent::NotEmpty`] if the queue was empty. O(log
    /// n).
    pub fn push(&self, value: impl EncodeAs<T, C>) -> Call<()> {
        self.push_all([value])
    }

    /// Adds all `values` at the end, in order and without other values in between.
    ///
    /// Emits one [`QueueEvent::Add`] per value, and [`QueueEvent::NotEmpty`] if the queue was
    /// empty. O(m log n). If there are more than [`Config::max_values`](crate::Config), they are
    /// added by several commands, and other values may come in between.
    pub fn push_all(&self, values: impl IntoIterator<Item = impl EncodeAs<T, C>>) -> Call<()> {
        self.command(
            encode_all::<T, C>(values).map(|values| QueueCommand::Push(values.into())),
            nothing,
        )
    }

    /// Removes and returns the first value, or `None` if the queue is empty.
    ///
    /// If it cannot be decoded, [`ValueError::Removed`] contains its bytes.
    /// Emits one [`QueueEvent::Remove`], and [`QueueEvent::Empty`] if it was the last value. O(log
    /// n).
    pub fn pop(&self) -> Call<Option<T>> {
        self.command(Ok(QueueCommand::Pop(1)), |answer| at_most_one(popped::<T, C>(answer)?))
    }

    /// Removes and returns the first `count` values, in order, or all if there are fewer.
    ///
    /// Emits one [`QueueEvent::Remove`] per value, and [`QueueEvent::Empty`] if the queue is empty
    /// afterwards. O(m log n).
    ///
    /// - More than 1,024 values, or than [`Config::max_values`](crate::Config), are removed by
    ///   several commands, and other pops may come in between. In a
    ///   [session](crate::Call::in_session) such a call is rejected.
    /// - If the values exceed [`SessionLimits::max_reply_bytes`](crate::embedding::SessionLimits), a retry in
    ///   a session does not return them.
    /// - On a client, values above the [limit of a result](crate::manual::clients#large-results) stay in the queue, and
    ///   the call fails.
    /// - If one value cannot be decoded, [`ValueError::Removed`] contains the bytes of all of them.
    pub fn pop_many(&self, count: u64) -> Call<Vec<T>> {
        self.command(Ok(QueueCommand::Pop(count)), popped::<T, C>)
    }

    /// Reads the first value, linearizably. O(log n).
    pub fn read_front(&self) -> Call<Option<T>> {
        let query = Query::Queue { name: self.handle.to_name(), query: QueueQuery::Front };
        let request = self.handle.request(RequestKind::Read(query));
        Call::new(request, first_value::<T, C>).with_types(types_of_value::<T, C>())
    }

    /// Creates the queue with these values, in order, if it does not exist. Returns whether it was
    /// created.
    ///
    /// An existing queue is not changed, even if it is empty. So if several nodes call this at
    /// startup, one of them creates the queue, and removed values do not come back after a restart.
    /// Emits the events of [`push_all`](Queue::push_all). O(m log n).
    pub fn create(&self, initial: impl IntoIterator<Item = impl EncodeAs<T, C>>) -> Call<bool> {
        let contents = encode_all::<T, C>(initial).map(Contents::Queue);
        self.call(contents.map(CollectionCommand::Create), flag)
    }

    /// Replaces all values by those of an export, atomically.
    ///
    /// With `events`, emits the events of a [`clear`](Queue::clear) and a
    /// [`push_all`](Queue::push_all); without, no event. O(m log n).
    ///
    /// # Errors
    /// If the export is not of a queue, or contains another type.
    pub fn import(&self, export: &Export, events: bool) -> Result<Call<()>, ImportError> {
        let contents = export.contents(CollectionKind::Queue, types_of_value::<T, C>())?;
        Ok(self.call(Ok(CollectionCommand::Import { contents, events }), nothing))
    }

    /// Decodes a change. Returns `None` if it belongs to another collection.
    ///
    /// # Errors
    /// If the value cannot be decoded.
    pub fn event(&self, change: &Change) -> Option<Result<QueueEvent<T>, ValueError>> {
        let kind = change.kind_in(self.name())?;
        if let ChangeKind::Queue(what) = kind {
            let checked = check_data(self.name(), change.shape.as_ref(), types_of_value::<T, C>());
            let decoded = checked.and_then(|()| event::<T, C>(what));
            return Some(decoded.map_err(|error| error.in_collection(self.name())));
        }
        kind.drops(CollectionKind::Queue).then_some(Ok(QueueEvent::Dropped))
    }

    fn command<R>(&self, command: Result<QueueCommand, EncodeError>, decode: Decode<R>) -> Call<R> {
        self.call(command.map(CollectionCommand::Queue), decode)
    }

    fn call<R>(
        &self,
        command: Result<CollectionCommand, EncodeError>,
        decode: Decode<R>,
    ) -> Call<R> {
        self.handle.call(command, decode).with_types(types_of_value::<T, C>())
    }
}

fn popped<T, C: Codec<T>>(answer: Answer) -> Result<Vec<T>, Failure> {
    let values = values(answer)?;
    let decoded: Result<_, _> = values.iter().map(|value| C::decode(value)).collect();
    decoded.map_err(|reason| removed(reason, (Vec::new(), values)))
}

/// Returns the value in an answer with at most one.
fn first_value<T, C: Codec<T>>(answer: Answer) -> Result<Option<T>, Failure> {
    Ok(at_most_one(values(answer)?)?.map(|value| C::decode(&value)).transpose()?)
}

fn event<T, C: Codec<T>>(change: &QueueChange) -> Result<QueueEvent<T>, ValueError> {
    Ok(match change {
        QueueChange::Add { value } => QueueEvent::Add { value: C::decode(value)? },
        QueueChange::Remove { value } => QueueEvent::Remove { value: C::decode(value)? },
        QueueChange::NotEmpty => QueueEvent::NotEmpty,
        QueueChange::Empty => QueueEvent::Empty,
        QueueChange::Clear => QueueEvent::Clear,
    })
}

#[cfg(test)]
mod tests {
    use alloc::string::String;
    use alloc::vec;

    use super::super::view::QueueView;
    use super::*;
    use crate::collections::testing::{Group, text};
    use crate::collections::view_error::ViewError;

    const JOBS: Queue<String> = Queue::new("jobs");

    fn view<'a>(group: &'a Group, queue: &Queue<String>) -> QueueView<'a, String> {
        QueueView::new(group.collection(queue.name()))
    }

    fn events(group: &Group) -> Vec<QueueEvent<String>> {
        group.changes.iter().map(|change| JOBS.event(change).unwrap().unwrap()).collect()
    }

    #[test]
    fn every_method_has_its_typed_result() {
        let group = &mut Group::new();
        assert_eq!(group.run(JOBS.pop()), Ok(None));
        assert_eq!(group.run(JOBS.push(text(""))), Ok(()));
        assert_eq!(group.run(JOBS.push_all([text("b"), text("c")])), Ok(()));
        assert_eq!(group.run(JOBS.push_all(Vec::<String>::new())), Ok(()));
        assert_eq!(group.run(JOBS.read_len()), Ok(3));
        assert_eq!(group.run(JOBS.read_front()), Ok(Some(text(""))));
        assert_eq!(group.run(JOBS.pop()), Ok(Some(text(""))));
        assert_eq!(group.run(JOBS.pop_many(0)), Ok(vec![]));
        assert_eq!(group.run(JOBS.pop_many(5)), Ok(vec![text("b"), text("c")]));
        assert_eq!(group.run(JOBS.read_front()), Ok(None));
        group.run(JOBS.push(text("d"))).unwrap();
        assert_eq!(group.run(JOBS.clear()), Ok(1));
        assert_eq!(group.run(JOBS.clear()), Ok(0));
    }

    #[test]
    fn the_view_reads_what_the_group_wrote_from_the_front() {
        let group = &mut Group::new();
        assert!(view(group, &JOBS).is_empty());
        assert_eq!(view(group, &JOBS).peek(), Ok(None));
        group.run(JOBS.push_all([text("a"), text("b"), text("")])).unwrap();
        group.run(JOBS.pop()).unwrap();
        let view = view(group, &JOBS);
        assert_eq!((view.len(), view.is_empty()), (2, false));
        assert_eq!(view.peek(), Ok(Some(text("b"))));
        assert_eq!(view.iter().collect::<Result<Vec<_>, _>>(), Ok(vec![text("b"), text("")]));
    }

    #[test]
    fn events_are_typed_and_end_with_what_became_of_the_queue() {
        let group = &mut Group::new();
        let a = || text("a");
        group.run(JOBS.push_all([a(), a()])).unwrap();
        let add = || QueueEvent::Add { value: a() };
        assert_eq!(events(group), [add(), add(), QueueEvent::NotEmpty]);
        let other: Queue<String> = Queue::named(text("other")).unwrap();
        assert!(other.event(&group.changes[0]).is_none());
        group.run(JOBS.pop()).unwrap();
        assert_eq!(events(group), [QueueEvent::Remove { value: a() }]);
        group.run(JOBS.clear()).unwrap();
        assert_eq!(events(group), [QueueEvent::Clear, QueueEvent::Empty]);
        group.run(JOBS.drop_collection()).unwrap();
        assert_eq!(events(group), [QueueEvent::Dropped]);
    }

    #[test]
    fn initial_values_come_in_once() {
        let group = &mut Group::new();
        let create = || JOBS.create([text("a"), text("b")]);
        assert_eq!(group.run(create()), Ok(true));
        assert_eq!(group.run(JOBS.pop_many(2)).map(|jobs| jobs.len()), Ok(2));
        assert_eq!(group.run(create()), Ok(false));
        assert!(view(group, &JOBS).is_empty());
        assert_eq!(group.run(JOBS.drop_collection()), Ok(true));
        assert_eq!(group.run(JOBS.drop_collection()), Ok(false));
        assert_eq!(group.run(create()), Ok(true));
    }

    #[test]
    fn an_export_is_the_same_queue_again() {
        let group = &mut Group::new();
        group.run(JOBS.push_all([text("x"), text("a"), text("")])).unwrap();
        group.run(JOBS.pop()).unwrap();
        let export = view(group, &JOBS).export().unwrap();
        let export = Export::decode(&export.encode()).unwrap();
        let copy: Queue<String> = Queue::new("copy");
        group.run(copy.push(text("old"))).unwrap();
        group.run(copy.import(&export, true).unwrap()).unwrap();
        let reported = group.changes.iter().map(|change| copy.event(change).unwrap().unwrap());
        let add = |value| QueueEvent::Add { value: text(value) };
        use QueueEvent::{Clear, Empty, NotEmpty};
        assert_eq!(reported.collect::<Vec<_>>(), [Clear, Empty, add("a"), add(""), NotEmpty]);
        let values = |queue| view(group, queue).iter().collect::<Result<Vec<_>, _>>();
        assert_eq!(values(&copy), values(&JOBS));
        group.run(copy.import(&export, false).unwrap()).unwrap();
        assert!(group.changes.is_empty());
    }

    #[test]
    fn what_does_not_decode_is_an_error_of_the_reader() {
        let group = &mut Group::new();
        let wide: Queue<u64> = Queue::new("q");
        let narrow: Queue<u8> = Queue::new("q");
        group.run(wide.push(300)).unwrap();
        let error = ValueError::Mismatch { reason: "invalid value, expected u8".into() };
        let error = error.in_collection("q");
        assert_eq!(narrow.event(&group.changes[0]), Some(Err(error.clone())));
        let peek = QueueView::<u8>::new(group.collection("q")).peek();
        assert_eq!(peek, Err(ViewError::Value(error.clone())));
        let Err(Failure::Value(ValueError::Removed { reason, .. })) = group.run(narrow.pop())
        else {
            panic!("the value was decoded")
        };
        assert_eq!(*reason, error);
    }
}
