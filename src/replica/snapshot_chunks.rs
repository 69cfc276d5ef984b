//! Writes a snapshot of the replicated state, chunk by chunk, while commands are applied.
//!
//! A chunk is a version byte followed by items in the postcard encoding. The order of the items is
//! determined by the state: the limits; the time; the limit of the state; the members whose stores execute batches;
//! the sessions by id, each followed by its executed commands; the collections by name, each followed by its shape, the progress of its index and its slots; the digest of
//! the state. `chunk_builder.rs` determines where a chunk ends.

use alloc::boxed::Box;
use alloc::vec::{self, Vec};

use super::chunk_builder::ChunkBuilder;
use super::session::Session;
use super::sessions::Sessions;
use super::snapshot_items::Item;
use crate::tables::{Collections, FrozenHeader, Next};
use crate::types::{Bytes, Sequence, Shape};

/// The progress of writing a snapshot.
#[derive(Debug)]
pub(super) struct SnapshotWriter {
    next: Stage,
    /// The limits and the time.
    head: vec::IntoIter<Item>,
    digest: u64,
    chunk: ChunkBuilder,
}

/// What to write next.
#[derive(Debug)]
enum Stage {
    Head,
    Sessions,
    /// The executed commands of a session, from this number on.
    Executed(Box<Session>, Sequence),
    Collections,
    /// The shape of a collection, and then the progress of its index.
    Shape(Option<Shape>, Option<u64>),
    IndexedFrom(Option<u64>),
    Slots,
    End,
    Done,
}

impl SnapshotWriter {
    /// Creates a writer for a frozen state with these first items and this digest.
    pub(super) fn new(head: Vec<Item>, digest: u64) -> Self {
        Self { next: Stage::Head, head: head.into_iter(), digest, chunk: ChunkBuilder::new() }
    }

    /// Returns the next chunk. A chunk has about `bytes` bytes, or more if it contains a single
    /// larger item. Skipping later changes reduces `budget`.
    pub(super) fn next_chunk(
        &mut self,
        bytes: u64,
        budget: &mut u64,
        sessions: &mut Sessions,
        collections: &mut Collections,
    ) -> Next<Bytes> {
        loop {
            let item = match self.next_item(budget, sessions, collections) {
                Next::Some(item) => item,
                Next::Later => return Next::Later,
                Next::End => return self.chunk.finish(collections).map_or(Next::End, Next::Some),
            };
            if let Some(chunk) = self.chunk.add(item, bytes, collections) {
                return Next::Some(chunk);
            }
        }
    }

    fn next_item(
        &mut self,
        budget: &mut u64,
        sessions: &mut Sessions,
        collections: &mut Collections,
    ) -> Next<Item> {
        loop {
            let (item, next) = match core::mem::replace(&mut self.next, Stage::Done) {
                Stage::Head => match self.head.next() {
                    Some(item) => (Some(item), Stage::Head),
                    None => (None, Stage::Sessions),
                },
                Stage::Sessions => match sessions.next_frozen() {
                    Some((id, session)) => {
                        let (owner, last_used) = (session.owner, session.last_used);
                        let (answered_below, user) =
                            (session.answered_below(), session.user.clone());
                        let item = match session.is_of_client {
                            true => Item::ClientSession { id, user, last_used, answered_below },
                            false => Item::Session { id, owner, last_used, answered_below },
                        };
                        (Some(item), Stage::Executed(Box::new(session), answered_below))
                    }
                    None => (None, Stage::Collections),
                },
                Stage::Executed(session, sequence) if sequence >= session.end() => {
                    (None, Stage::Sessions)
                }
                Stage::Executed(session, sequence) => {
                    let item = session.get(sequence).map(|it| Item::of_executed(sequence, it));
                    (item, Stage::Executed(session, sequence.next()))
                }
                Stage::Collections => match collections.next_frozen(budget) {
                    Next::Some(header) => begin_collection(header),
                    Next::Later => {
                        self.next = Stage::Collections;
                        return Next::Later;
                    }
                    Next::End => (None, Stage::End),
                },
                Stage::Shape(shape, from) => (shape.map(Item::Shape), Stage::IndexedFrom(from)),
                Stage::IndexedFrom(from) => (from.map(Item::IndexedFrom), Stage::Slots),
                Stage::Slots => match collections.next_frozen_slot(budget) {
                    Next::Some(slot) => (Some(Item::Slot(slot)), Stage::Slots),
                    Next::Later => {
                        self.next = Stage::Slots;
                        return Next::Later;
                    }
                    Next::End => (None, Stage::Collections),
                },
                Stage::End => (Some(Item::End { digest: self.digest }), Stage::Done),
                Stage::Done => return Next::End,
            };
            self.next = next;
            if let Some(item) = item {
                return Next::Some(item);
            }
        }
    }
}

fn begin_collection(header: FrozenHeader) -> (Option<Item>, Stage) {
    let FrozenHeader { name, metadata, next_position, shape } = header;
    (
        Some(Item::Collection { name, metadata, next_position }),
        Stage::Shape(shape, metadata.indexed_from),
    )
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::vec;
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::super::snapshot_items::VERSION;
    use super::super::snapshot_loader::{Loader, Unreadable};
    use super::super::state::ReplicatedState;
    use super::*;
    use crate::commands::{
        AnswerData, CollectionCommand, CollectionKind, Command, Contents, Expiry, MapCommand,
        Operation, PrefixCommand, QueueCommand, RecordCommand, RemoteAnswer, RemoteCommand,
        RemoteOperation, RemoteOutcome, StoreError, SubscriptionChange,
    };
    use crate::config::{RemoteQueueLimits, SessionLimits};
    use crate::tables::CollectionRef;
    use crate::types::{
        Configuration, Identity, Incarnation, Index, KeyValue, Life, List, Name, NodeId, Peer,
        SessionId,
    };

    /// A step of a test. Numbers are small, so that steps often affect the same data.
    #[derive(Clone, Debug)]
    enum Step {
        Open {
            node: u64,
            life: u32,
        },
        Execute {
            back: usize,
            sequence: u64,
            answered_below: u64,
            operation: Operation,
        },
        /// The same in the last session, with stated shapes.
        ExecuteWithShapes {
            sequence: u64,
            operation: Operation,
            shapes: Vec<(Name, Shape)>,
        },
        /// Completes the operation that was queued `back` entries ago, if there is one.
        Complete {
            back: u64,
            name: Name,
            outcome: RemoteOutcome,
        },
        /// The members, and whether each one is then removed for not responding.
        SetMembers(BTreeMap<Peer, bool>),
        Advance,
        PassTime(u64),
        Free(u64),
        WriteChunk,
    }

    /// An entry of the log, as the state applies it.
    type Entry = (Index, EntryKind);

    #[derive(Clone, Debug)]
    enum EntryKind {
        Nothing,
        Time(u64),
        Command(Command),
        Members(Configuration),
    }

    const MEMBERS: [Peer; 2] = [
        Peer { id: NodeId::new(0), incarnation: Incarnation::new(1) },
        Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) },
    ];
    const LIMITS: SessionLimits =
        SessionLimits { max_sessions: 4, window: 6, max_reply_bytes: 100, lifetime_entries: 25 };

    fn name(name: &str) -> Name {
        Name::new(name).expect("short")
    }

    fn on(map: &str, command: MapCommand) -> Operation {
        Operation::Collection { name: name(map), command: CollectionCommand::Map(command) }
    }

    fn bytes(text: &str) -> Bytes {
        text.as_bytes().into()
    }

    fn entry(key: &str, value: &str) -> KeyValue {
        KeyValue::new(key.as_bytes(), value.as_bytes())
    }

    fn any_bytes() -> impl Strategy<Value = Bytes> {
        prop::sample::select(vec!["", "a", "b", "c", "longer than most"]).prop_map(bytes)
    }

    fn any_entry() -> impl Strategy<Value = KeyValue> {
        (any_bytes(), any_bytes()).prop_map(|(key, value)| KeyValue::new(&key, &value))
    }

    fn any_map_command() -> impl Strategy<Value = MapCommand> {
        let entries = || prop::collection::vec(any_entry(), 0..4).prop_map(List::from);
        prop_oneof![
            4 => entries().prop_map(MapCommand::Set),
            2 => entries().prop_map(MapCommand::Insert),
            2 => (any_entry(), any_bytes())
                .prop_map(|(entry, expected)| MapCommand::UpdateIf { entry, expected }),
            1 => prop::collection::vec(any_bytes(), 0..3)
                .prop_map(|keys| MapCommand::Remove(keys.into())),
            1 => any_entry().prop_map(MapCommand::RemoveIf),
            1 => Just(MapCommand::Clear),
            2 => any_bytes().prop_map(MapCommand::Renew),
            1 => any_bytes().prop_map(|key| MapCommand::Add { key, number: 1, limits: (0, 9) }),
        ]
    }

    fn any_expiry() -> impl Strategy<Value = Expiry> {
        prop_oneof![
            1 => Just(Expiry::Never),
            1 => Just(Expiry::Unchanged),
            6 => (0..40_u64).prop_map(Expiry::After),
            3 => any_peer().prop_map(|peer| {
                Expiry::WithOwner(Some(Identity { peer, life: Life::FIRST }.into()))
            }),
        ]
    }

    fn any_queue_command() -> impl Strategy<Value = QueueCommand> {
        prop_oneof![
            3 => prop::collection::vec(any_bytes(), 0..4)
                .prop_map(|values| QueueCommand::Push(values.into())),
            2 => (0..3_u64).prop_map(QueueCommand::Pop),
            1 => Just(QueueCommand::Clear),
        ]
    }

    fn any_record_command() -> impl Strategy<Value = RecordCommand> {
        let fields = || prop::collection::vec(any_entry(), 0..3).prop_map(List::from);
        prop_oneof![
            3 => any_entry().prop_map(RecordCommand::Set),
            1 => fields().prop_map(RecordCommand::Insert),
            1 => (fields(), fields())
                .prop_map(|(fields, expected)| RecordCommand::UpdateIf { fields, expected }),
            1 => any_bytes().prop_map(|field| RecordCommand::Delete { field }),
            1 => Just(RecordCommand::Clear),
        ]
    }

    fn any_subscription() -> impl Strategy<Value = CollectionCommand> {
        let change = prop_oneof![
            3 => (any_bytes(), any_bytes())
                .prop_map(|(event, metadata)| SubscriptionChange::Subscribe { event, metadata }),
            1 => any_bytes().prop_map(|event| SubscriptionChange::Unsubscribe { event }),
            1 => Just(SubscriptionChange::Clear),
        ];
        (any_peer(), change)
            .prop_map(|(subscriber, change)| CollectionCommand::Emitter { subscriber, change })
    }

    fn any_remote_command() -> impl Strategy<Value = RemoteCommand> {
        let entries = prop::collection::vec((any_bytes(), any_bytes()), 0..3);
        let run = |operation, events| RemoteCommand::Run { operation, events };
        prop_oneof![
            3 => (entries.prop_map(RemoteOperation::Set), any::<bool>())
                .prop_map(move |(operation, events)| run(operation, events)),
            2 => Just(run(RemoteOperation::Clear, true)),
            1 => Just(RemoteCommand::Adopt),
        ]
    }

    fn any_contents() -> impl Strategy<Value = Contents> {
        let entries = || prop::collection::vec(any_entry(), 0..4);
        prop_oneof![
            entries().prop_map(Contents::Map),
            prop::collection::vec((any_entry(), any_expiry()), 0..4)
                .prop_map(Contents::ExpiringMap),
            entries().prop_map(Contents::Record),
            prop::collection::vec(any_bytes(), 0..4).prop_map(Contents::Queue),
        ]
    }

    fn any_kind() -> impl Strategy<Value = CollectionKind> {
        use CollectionKind::{Emitter, Map, Queue, Record, RemoteMap};
        prop::sample::select(vec![Map, Queue, Record, Emitter, RemoteMap])
    }

    fn any_collection_command() -> impl Strategy<Value = CollectionCommand> {
        prop_oneof![
            6 => any_map_command().prop_map(CollectionCommand::Map),
            6 => (any_expiry(), any_map_command())
                .prop_map(|(expiry, command)| CollectionCommand::ExpiringMap { expiry, command }),
            4 => any_queue_command().prop_map(CollectionCommand::Queue),
            3 => any_record_command().prop_map(CollectionCommand::Record),
            3 => any_subscription(),
            4 => any_remote_command().prop_map(CollectionCommand::RemoteMap),
            1 => any_contents().prop_map(CollectionCommand::Create),
            1 => (any_contents(), any::<bool>())
                .prop_map(|(contents, events)| CollectionCommand::Import { contents, events }),
            3 => any_kind().prop_map(CollectionCommand::Drop),
            1 => any_kind().prop_map(CollectionCommand::DropIfEmpty),
            2 => Just(CollectionCommand::Prefix(PrefixCommand::BuildIndex)),
            1 => (any_bytes(), 0..3_u64).prop_map(|(prefix, limit)| {
                CollectionCommand::Prefix(PrefixCommand::Delete { prefix, limit })
            }),
        ]
    }

    /// One of a few peers.
    fn any_peer() -> impl Strategy<Value = Peer> {
        (0..3_u64, 1..3_u64).prop_map(|(id, incarnation)| Peer {
            id: NodeId::new(id),
            incarnation: Incarnation::new(incarnation),
        })
    }

    fn any_operation() -> impl Strategy<Value = Operation> {
        let names = prop::sample::select(vec!["", "m", "n", "q", "r"]).prop_map(name);
        prop_oneof![
            1 => Just(Operation::OpenSession),
            1 => any_bytes().prop_map(Operation::Submit),
            12 => (names, any_collection_command())
                .prop_map(|(name, command)| Operation::Collection { name, command }),
        ]
    }

    fn any_step() -> impl Strategy<Value = Step> {
        let execute = (0..3_usize, 0..9_u64, 0..6_u64, any_operation()).prop_map(
            |(back, sequence, answered_below, operation)| Step::Execute {
                back,
                sequence,
                answered_below,
                operation,
            },
        );
        let outcomes = prop::sample::select(vec![
            RemoteOutcome::Done(RemoteAnswer::Values(vec![])),
            RemoteOutcome::Done(RemoteAnswer::Values(vec![None, Some(Bytes::default())])),
            RemoteOutcome::Done(RemoteAnswer::Count(2)),
            RemoteOutcome::Done(RemoteAnswer::Nothing),
            RemoteOutcome::Failed(StoreError::new("full")),
        ]);
        let names = prop::sample::select(vec!["", "m", "n", "q", "r"]).prop_map(name);
        let shape = prop::sample::select(vec!["u8", "u16"]).prop_map(Shape::new);
        let shapes = prop::collection::vec((names.clone(), shape), 1..3);
        prop_oneof![
            1 => (0..3_u64, 1..4_u32).prop_map(|(node, life)| Step::Open { node, life }),
            12 => execute,
            6 => (0..9_u64, any_operation(), shapes).prop_map(|(sequence, operation, shapes)| {
                Step::ExecuteWithShapes { sequence, operation, shapes }
            }),
            4 => (1..9_u64, names, outcomes)
                .prop_map(|(back, name, outcome)| Step::Complete { back, name, outcome }),
            1 => prop::collection::btree_map(any_peer(), any::<bool>(), 0..5)
                .prop_map(Step::SetMembers),
            1 => Just(Step::Advance),
            3 => (0..9_u64).prop_map(Step::PassTime),
            2 => (0..6_u64).prop_map(Step::Free),
            3 => Just(Step::WriteChunk),
        ]
    }

    fn any_steps(most: usize) -> impl Strategy<Value = Vec<Step>> {
        prop::collection::vec(any_step(), 0..most)
    }

    /// Creates log entries from steps.
    struct Log {
        last: Index,
        opened: Vec<Index>,
    }

    impl Log {
        fn new() -> Self {
            Self { last: Index::new(1), opened: vec![Index::new(1)] }
        }

        fn entry(&mut self, step: &Step) -> Option<Entry> {
            let index = self.last.next();
            let what = match step.clone() {
                Step::Open { node, life } => {
                    self.opened.push(index);
                    let peer = Peer { id: NodeId::new(node), incarnation: Incarnation::new(1) };
                    let owner = Identity { peer, life: Life::new(life) };
                    EntryKind::Command(Command::OpenSession { owner })
                }
                Step::Complete { back, name, outcome } => {
                    let operation = Index::new(index.get().saturating_sub(back));
                    EntryKind::Command(Command::CompleteRemote { name, operation, outcome })
                }
                Step::SetMembers(members) => EntryKind::Members(configuration(&members)),
                Step::Execute { back, sequence, answered_below, operation } => {
                    let session = self.opened[self.opened.len().saturating_sub(1 + back)];
                    if operation == Operation::OpenSession {
                        self.opened.push(index);
                    }
                    EntryKind::Command(Command::Execute {
                        session: SessionId::new(session),
                        sequence: Sequence::new(sequence),
                        answered_below: Sequence::new(answered_below),
                        operation,
                    })
                }
                Step::ExecuteWithShapes { sequence, operation, shapes } => {
                    EntryKind::Command(Command::ExecuteWithShapes {
                        session: SessionId::new(self.opened[self.opened.len() - 1]),
                        sequence: Sequence::new(sequence),
                        answered_below: Sequence::new(0),
                        operation,
                        shapes,
                    })
                }
                Step::Advance => EntryKind::Nothing,
                Step::PassTime(ticks) => EntryKind::Time(ticks),
                Step::Free(_) | Step::WriteChunk => return None,
            };
            self.last = index;
            Some((index, what))
        }
    }

    fn configuration(members: &BTreeMap<Peer, bool>) -> Configuration {
        let stays = Peer { id: NodeId::new(99), incarnation: Incarnation::new(1) };
        let all = Configuration::latest(members.keys().copied().chain([stays]));
        let silent = members.iter().filter(|(_, is_silent)| **is_silent);
        silent.fold(all, |configuration, (&peer, _)| {
            configuration.without_silent(peer).expect("one member stays").leave_joint()
        })
    }

    fn founded() -> ReplicatedState {
        let mut state = ReplicatedState::new(0);
        state.set_limits(LIMITS, RemoteQueueLimits { operations: 3, bytes: 60 });
        state.set_members(Index::new(1), Configuration::latest(MEMBERS));
        state
    }

    /// Applies an entry. Returns all its effects as text.
    fn apply(state: &mut ReplicatedState, (index, what): &Entry) -> alloc::string::String {
        match what {
            EntryKind::Command(command) => {
                alloc::format!("{:?}", state.applied(*index, command.clone()))
            }
            EntryKind::Members(members) => {
                let changes = state.set_members(*index, members.clone());
                alloc::format!("{changes:?} {:?}", state.advance(*index))
            }
            EntryKind::Time(ticks) => alloc::format!("{:?}", state.pass_time(*index, *ticks)),
            EntryKind::Nothing => alloc::format!("{:?}", state.advance(*index)),
        }
    }

    /// Returns the next chunk, or `None` at the end.
    fn next_chunk(state: &mut ReplicatedState, bytes: u64) -> Option<Bytes> {
        loop {
            match state.next_chunk(bytes, &mut 1) {
                Next::Some(chunk) => return Some(chunk),
                Next::Later => {}
                Next::End => return None,
            }
        }
    }

    fn chunks(state: &mut ReplicatedState, bytes: u64) -> Vec<Bytes> {
        state.freeze(Index::MAX);
        core::iter::from_fn(|| next_chunk(state, bytes)).collect()
    }

    fn load(chunks: &[impl AsRef<[u8]>]) -> Result<ReplicatedState, Unreadable> {
        let mut loader = Loader::new(0);
        chunks.iter().try_for_each(|chunk| loader.load(&chunk.as_ref().into()))?;
        loader.finish()
    }

    fn assert_equal(left: &ReplicatedState, right: &ReplicatedState) {
        for state in [left, right] {
            state.sessions.check();
            state.collections.check();
        }
        assert_eq!(left.digest(), right.digest());
        assert_eq!(left.sessions(), right.sessions());
        assert!(left.collections().eq(right.collections()));
        for (name, _, len) in left.collections() {
            let [ours, theirs] = [left, right].map(|state| state.collection(name.as_str()));
            let slots = |map: Option<CollectionRef<'_>>| -> Vec<(Bytes, Bytes, Index)> {
                let slots = map.into_iter().flat_map(CollectionRef::slots);
                slots.map(|slot| (slot.key.clone(), slot.value.clone(), slot.version)).collect()
            };
            let held = slots(ours);
            assert_eq!(held.len() as u64, len);
            assert_eq!(held, slots(theirs));
            for (key, value, _) in held.iter().filter(|(key, ..)| !key.is_empty()) {
                for found in [ours, theirs].map(|it| it.and_then(|it| it.get(key))) {
                    assert_eq!(found.map(|slot| slot.value).as_ref(), Some(value));
                }
            }
        }
        assert_eq!(left.queued, right.queued);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(400))]

        #[test]
        fn a_snapshot_contains_the_frozen_state_and_continues_like_the_original(
            before in any_steps(60),
            meanwhile in any_steps(60),
            chunk_bytes in 0..400_u64,
        ) {
            let mut log = Log::new();
            let (mut state, mut reference) = (founded(), founded());
            for step in &before {
                if let Some(entry) = log.entry(step) {
                    prop_assert_eq!(apply(&mut state, &entry), apply(&mut reference, &entry));
                } else if let Step::Free(elements) = step {
                    state.free_discarded(*elements);
                }
            }
            state.freeze(log.last);
            let (mut written, mut rest) = (Vec::new(), Vec::new());
            for step in &meanwhile {
                if let Some(entry) = log.entry(step) {
                    apply(&mut state, &entry);
                    rest.push(entry);
                } else if let Step::Free(elements) = step {
                    state.free_discarded(*elements);
                } else {
                    written.extend(next_chunk(&mut state, chunk_bytes));
                }
            }
            written.extend(core::iter::from_fn(|| next_chunk(&mut state, chunk_bytes)));
            prop_assert!(!state.is_frozen());

            let mut loaded = load(&written).expect("a valid snapshot");
            loaded.set_members(log.last, (**reference.members()).clone());
            assert_equal(&loaded, &reference);
            prop_assert_eq!(&chunks(&mut reference, chunk_bytes), &written);
            prop_assert_eq!(&chunks(&mut loaded, chunk_bytes), &written);
            for entry in &rest {
                prop_assert_eq!(apply(&mut loaded, entry), apply(&mut reference, entry));
                assert_equal(&loaded, &reference);
            }
            assert_equal(&state, &loaded);
            while state.free_discarded(1) {}
            assert_equal(&state, &loaded);
        }

        #[test]
        fn damaged_parts_are_rejected_or_give_a_consistent_state(
            steps in any_steps(40),
            chunk_bytes in 0..200_u64,
            damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
            cut in any::<prop::sample::Index>(),
        ) {
            let mut log = Log::new();
            let mut state = founded();
            let entries: Vec<_> = steps.iter().filter_map(|step| log.entry(step)).collect();
            entries.iter().for_each(|entry| drop(apply(&mut state, entry)));
            let whole: Vec<Vec<u8>> =
                chunks(&mut state, chunk_bytes).iter().map(|chunk| chunk.to_vec()).collect();
            let place = cut.index(whole.len());

            let mut missing = whole.clone();
            missing.remove(place);
            prop_assert!(load(&missing).is_err());
            let mut repeated = whole.clone();
            repeated.insert(place, whole[place].clone());
            prop_assert!(load(&repeated).is_err());
            let mut truncated = whole.clone();
            truncated[place].pop();
            prop_assert!(load(&truncated).is_err());
            let mut longer = whole.clone();
            longer[place].push(0);
            prop_assert!(load(&longer).is_err());

            let mut damaged = whole.clone();
            for (at, byte) in &damage {
                let chunk = at.get_mut(&mut damaged);
                let at = at.index(chunk.len());
                chunk[at] = *byte;
            }
            if let Ok(loaded) = load(&damaged) {
                assert_equal(&loaded, &load(&chunks(&mut state, 1 << 20)).expect("a valid snapshot"));
            }
        }

        #[test]
        fn arbitrary_bytes_are_rejected(chunks in prop::collection::vec(any::<Vec<u8>>(), 0..4)) {
            prop_assert!(load(&chunks).is_err());
        }
    }

    #[test]
    fn the_encoding_of_snapshots_is_stable() {
        let mut state = founded();
        let mut log = Log::new();
        let map = CollectionCommand::Map;
        let set = |key: &str, value: &str| map(MapCommand::Set([entry(key, value)].into()));
        let execute = |sequence, command| Step::Execute {
            back: 0,
            sequence,
            answered_below: 0,
            operation: Operation::Collection { name: name("m"), command },
        };
        let steps = [
            Step::Open { node: 7, life: 1 },
            execute(0, set("k", &"v".repeat(60))),
            execute(1, set("k", "v")),
            execute(2, set("l", "")),
            execute(3, map(MapCommand::Delete([bytes("k")].into()))),
            execute(4, CollectionCommand::Queue(QueueCommand::Clear)),
        ];
        for step in steps {
            apply(&mut state, &log.entry(&step).expect("an entry"));
        }
        let golden: [&[u8]; 11] = [
            // The limits.
            &[1, 0, 4, 6, 100, 25, 3, 60, 100],
            // The committed time, the number of entries with time, and no process that has ended.
            &[1, 7, 0, 0, 0],
            // The session of n7#1.1, opened by entry 2 and last used by entry 7.
            &[1, 1, 2, 1, 7, 1, 1, 0, 7, 0],
            // The forgotten numbers 0 and 1.
            &[1, 3, 0],
            &[1, 3, 1],
            // Number 2 returned no entries at 5, number 3 the key "k" at 6.
            &[1, 2, 2, 5, 0, 1, 0],
            &[1, 2, 3, 6, 0, 2, 1, 1, b'k'],
            // Number 4 was refused at 7, because "m" is not a queue.
            &[1, 2, 4, 7, 1, 1, 0],
            // The map "m" with next position 2. Position 1 contains the key "l", written at 5.
            &[1, 4, 1, b'm', 0, 2],
            &[1, 5, 1, 1, b'l', 0, 5, 0],
            // The digest.
            &[1, 6, 180, 158, 187, 163, 221, 231, 213, 128, 64],
        ];
        let written = chunks(&mut state, 0);
        assert_eq!(written.iter().map(|chunk| &**chunk).collect::<Vec<_>>(), golden);
        let bodies: Vec<&[u8]> = golden.iter().map(|chunk| &chunk[1..]).collect();
        let whole = [&[VERSION], &*bodies.concat()].concat();
        assert!(chunks(&mut state, 1000).iter().map(|chunk| &**chunk).eq([&*whole]));
    }

    #[test]
    fn the_encoding_of_answers_and_shapes_is_stable() {
        let golden: [(AnswerData, &[u8]); 10] = [
            (AnswerData::Nothing, &[0]),
            (AnswerData::Entries(vec![entry("k", "v")].into()), b"\x01\x01\x01k\x01v"),
            (AnswerData::Keys(vec![bytes("k"), bytes("")].into()), b"\x02\x02\x01k\x00"),
            (AnswerData::Flag(true), &[3, 1]),
            (AnswerData::Count(300), &[4, 0xac, 2]),
            (AnswerData::Session(SessionId::new(Index::new(9))), &[5, 9]),
            (AnswerData::Values(vec![bytes("v"), bytes("")].into()), b"\x06\x02\x01v\x00"),
            (AnswerData::Index(Index::new(300)), &[7, 0xac, 2]),
            (AnswerData::Remote(RemoteOutcome::Done(RemoteAnswer::Nothing)), &[8, 0, 0]),
            (
                AnswerData::Delivered { received: vec![NodeId::new(1)], unanswered: vec![] },
                &[9, 1, 1, 0],
            ),
        ];
        for (content, bytes) in golden {
            let written = postcard::to_vec(&content).expect("it serialises into memory");
            assert_eq!(written, bytes, "{content:?}");
            assert_eq!(postcard::from_bytes(bytes), Ok(content));
        }
        let shape = postcard::to_vec(&Item::Shape(Shape::new("u8")));
        assert_eq!(shape.as_deref(), Ok(&b"\x08\x02u8"[..]));
    }

    #[test]
    fn an_item_that_exceeds_the_chunk_size_gets_its_own_chunk() {
        let mut state = founded();
        let mut log = Log::new();
        let entries = vec![entry("a", ""), KeyValue::new(b"b", &[7; 500]), entry("c", "")];
        let operation = on("m", MapCommand::Set(entries.into()));
        let steps = [
            Step::Open { node: 7, life: 1 },
            Step::Execute { back: 0, sequence: 0, answered_below: 0, operation },
        ];
        for step in steps {
            apply(&mut state, &log.entry(&step).expect("an entry"));
        }
        let lengths: Vec<usize> = chunks(&mut state, 200).iter().map(|chunk| chunk.len()).collect();
        assert_eq!(lengths, [40, 509, 19]);
        let lengths: Vec<usize> = chunks(&mut state, 0).iter().map(|chunk| chunk.len()).collect();
        assert_eq!(lengths.len(), 9);
    }

    #[test]
    fn an_abandoned_snapshot_leaves_only_discarded_data() {
        let mut state = founded();
        assert_eq!(next_chunk(&mut state, 100), None);
        state.unfreeze();
        let whole = chunks(&mut state, 100);
        assert_eq!(whole.len(), 1);
        state.freeze(Index::MAX);
        state.unfreeze();
        assert!(!state.is_frozen() && !state.free_discarded(0));
        assert_eq!(chunks(&mut state, 100), whole);
        let mut loader = Loader::new(0);
        loader.load(&whole[0]).expect("a valid snapshot");
        state.discard(loader.into_discarded());
        state.discard(store_with_one_entry().into_discarded());
        assert!(state.free_discarded(2));
        while state.free_discarded(1) {}
        assert_eq!(chunks(&mut state, 100), whole);
    }

    fn store_with_one_entry() -> ReplicatedState {
        let mut state = founded();
        let mut log = Log::new();
        let command = MapCommand::Set(vec![entry("k", "v")].into());
        let operation = on("m", command);
        let execute = Step::Execute { back: 0, sequence: 0, answered_below: 0, operation };
        for step in [Step::Open { node: 7, life: 1 }, execute] {
            apply(&mut state, &log.entry(&step).expect("an entry"));
        }
        state
    }
}
