//! Compares the state before and after a snapshot was loaded, a few entries per step.
//!
//! For each collection, the removed entries come first, then the written ones, ordered by position.
//! The differences lead from the old state to the new one. They are not the changes that were
//! actually made.

use super::state::ReplicatedState;
use crate::collections::{removal, writing};
use crate::commands::{Change, ChangeKind};
use crate::tables::{CollectionRef, Cursor, Slot};
use crate::types::{Index, Name, Shape};

/// The old state and the progress of the comparison.
#[derive(Debug)]
pub(crate) struct Comparison {
    before: ReplicatedState,
    index: Index,
    /// Whether to compare entries, or only to list the collections.
    entries: bool,
    position: Position,
}

#[derive(Debug)]
enum Position {
    /// After the collection with this name, or before all collections.
    After(Option<Name>),
    /// In a collection, from this slot on. `old` while the slots of the old state are compared.
    /// `None`: before the first slot.
    Within { name: Name, old: bool, cursor: Option<Cursor> },
}

/// A difference between the two states.
#[derive(Debug, PartialEq)]
pub(crate) enum Difference {
    /// The collection was restored from the snapshot. Precedes its entries.
    Collection(Name),
    Entry(Change),
    /// There is nothing to report for the compared slot.
    None,
}

impl Comparison {
    pub(crate) fn new(before: ReplicatedState, index: Index, entries: bool) -> Self {
        Self { before, index, entries, position: Position::After(None) }
    }

    /// Returns the old state.
    pub(crate) fn into_before(self) -> ReplicatedState {
        self.before
    }

    /// Compares the next collection or slot. Returns `None` at the end.
    pub(crate) fn next(&mut self, after: &ReplicatedState) -> Option<Difference> {
        match &self.position {
            Position::After(name) => {
                let before = self.before.collection_after(name.as_ref()).map(|(name, _)| name);
                let now = after.collection_after(name.as_ref()).map(|(name, _)| name);
                let name = before.into_iter().chain(now).min()?.clone();
                self.position = if self.entries {
                    Position::Within { name: name.clone(), old: true, cursor: None }
                } else {
                    Position::After(Some(name.clone()))
                };
                Some(Difference::Collection(name))
            }
            Position::Within { name, old: true, cursor } => {
                let (name, cursor) = (name.clone(), *cursor);
                Some(self.compare_old(after, name, cursor))
            }
            Position::Within { name, old: false, cursor } => {
                let (name, cursor) = (name.clone(), *cursor);
                Some(self.compare_new(after, name, cursor))
            }
        }
    }

    /// Compares a slot of the old state, to find removed entries.
    fn compare_old(
        &mut self,
        after: &ReplicatedState,
        name: Name,
        cursor: Option<Cursor>,
    ) -> Difference {
        let before = self.before.collection(name.as_str());
        let now = after.collection(name.as_str());
        let dropped = match (before, now) {
            (Some(before), Some(now)) if before.kind() == now.kind() => None,
            (before, _) => before.map(|before| ChangeKind::Dropped(before.kind())),
        };
        let slot = before.and_then(|before| slot_at(before, cursor));
        let (next, change) = match (dropped, slot) {
            (Some(kind), _) => (None, Some(kind)),
            (None, None) => (None, None),
            (None, Some((position, slot, next))) => {
                let kind = before.map(CollectionRef::kind);
                let kind = kind.filter(|&kind| self.before.is_active(kind, &slot));
                let counterpart = now.and_then(|now| counterpart_of(now, position, &slot));
                let counterpart = counterpart
                    .filter(|found| kind.is_some_and(|kind| after.is_active(kind, found)));
                let change =
                    kind.filter(|_| counterpart.is_none()).and_then(|kind| removal(kind, &slot));
                (Some(next), change)
            }
        };
        let shape = before.and_then(CollectionRef::shape).cloned();
        self.position = match next {
            Some(next) => Position::Within { name: name.clone(), old: true, cursor: Some(next) },
            None => Position::Within { name: name.clone(), old: false, cursor: None },
        };
        self.difference(name, change, shape)
    }

    /// Compares a slot of the new state, to find written entries.
    fn compare_new(
        &mut self,
        after: &ReplicatedState,
        name: Name,
        cursor: Option<Cursor>,
    ) -> Difference {
        let now = after.collection(name.as_str());
        let Some((now, (position, slot, next))) =
            now.and_then(|now| Some((now, slot_at(now, cursor)?)))
        else {
            self.position = Position::After(Some(name));
            return Difference::None;
        };
        let before = self.before.collection(name.as_str());
        let before = before.filter(|before| before.kind() == now.kind());
        let old = before
            .and_then(|before| counterpart_of(before, position, &slot))
            .filter(|old| self.before.is_active(now.kind(), old));
        let change = match old {
            _ if !after.is_active(now.kind(), &slot) => None,
            Some(old) if old.value == slot.value => None,
            old => writing(now.kind(), &slot, old.as_ref()),
        };
        self.position = Position::Within { name: name.clone(), old: false, cursor: Some(next) };
        self.difference(name, change, now.shape().cloned())
    }

    fn difference(
        &self,
        name: Name,
        change: Option<ChangeKind>,
        shape: Option<Shape>,
    ) -> Difference {
        match change {
            Some(kind) => Difference::Entry(Change { index: self.index, name, kind, shape }),
            None => Difference::None,
        }
    }
}

/// Returns the slot of the other state that corresponds to this one: the slot with the same key or,
/// in a kind without keys, the same slot.
fn counterpart_of(other: CollectionRef<'_>, position: u64, slot: &Slot) -> Option<Slot> {
    if other.kind().has_keys() {
        return other.get(&slot.key);
    }
    other.at_position(position).filter(|other| other.version == slot.version)
}

fn slot_at(collection: CollectionRef<'_>, cursor: Option<Cursor>) -> Option<(u64, Slot, Cursor)> {
    collection.slot_at(cursor.unwrap_or_else(|| collection.start()))
}

#[cfg(test)]
mod tests {
    use alloc::string::{String, ToString};
    use alloc::vec;
    use alloc::vec::Vec;

    use super::*;
    use crate::commands::{
        CollectionCommand, CollectionKind, Command, MapCommand, Operation, QueueCommand,
        RecordCommand, RemoteCommand, RemoteOperation, SubscriptionChange,
    };
    use crate::types::{
        Bytes, Configuration, Identity, Incarnation, KeyValue, Life, NodeId, Peer, Sequence,
        SessionId,
    };

    fn bytes(text: &str) -> Bytes {
        text.as_bytes().into()
    }

    const PEER: Peer = Peer { id: NodeId::new(1), incarnation: Incarnation::new(1) };

    /// Returns a state that has applied these commands, from entry 2 on.
    fn store(commands: &[(&str, CollectionCommand)]) -> ReplicatedState {
        let mut state = ReplicatedState::new(0);
        state.set_members(Index::new(1), Configuration::latest([PEER]));
        let owner = Identity { peer: PEER, life: Life::FIRST };
        state.applied(Index::new(1), Command::OpenSession { owner });
        for (index, (name, command)) in (2..).zip(commands) {
            let operation = Operation::Collection {
                name: Name::new(name).expect("short"),
                command: command.clone(),
            };
            let sequence = Sequence::new(index);
            let session = SessionId::new(Index::new(1));
            let command =
                Command::Execute { session, sequence, answered_below: sequence, operation };
            state.applied(Index::new(index), command);
        }
        state
    }

    /// Returns the differences between two states as text.
    fn differences(before: ReplicatedState, after: &ReplicatedState, entries: bool) -> Vec<String> {
        let mut comparison = Comparison::new(before, Index::new(9), entries);
        let all = core::iter::from_fn(|| comparison.next(after));
        all.filter_map(|difference| match difference {
            Difference::Collection(name) => Some(name.as_str().to_string()),
            Difference::Entry(change) => Some(change.to_string()),
            Difference::None => None,
        })
        .collect()
    }

    fn set(entries: &[(&str, &str)]) -> CollectionCommand {
        let entry = |(key, value): &(&str, &str)| KeyValue::new(key.as_bytes(), value.as_bytes());
        let entries = entries.iter().map(entry);
        CollectionCommand::Map(MapCommand::Set(entries.collect()))
    }

    fn remove(key: &str) -> CollectionCommand {
        CollectionCommand::Map(MapCommand::Remove(vec![bytes(key)].into()))
    }

    fn push(values: &[&str]) -> CollectionCommand {
        let values = values.iter().map(|value| bytes(value)).collect();
        CollectionCommand::Queue(QueueCommand::Push(values))
    }

    fn pop(count: u64) -> CollectionCommand {
        CollectionCommand::Queue(QueueCommand::Pop(count))
    }

    fn field(field: &str, value: &str) -> CollectionCommand {
        let field = KeyValue::new(field.as_bytes(), value.as_bytes());
        CollectionCommand::Record(RecordCommand::Set(field))
    }

    fn subscribe(event: &str, metadata: &str) -> CollectionCommand {
        let (event, metadata) = (bytes(event), bytes(metadata));
        let change = SubscriptionChange::Subscribe { event, metadata };
        CollectionCommand::Emitter { subscriber: PEER, change }
    }

    #[test]
    fn the_subscriptions_of_an_absent_member_count_as_removed() {
        let other = Peer { id: NodeId::new(2), incarnation: Incarnation::new(1) };
        let both = Configuration::latest([PEER, other]);
        let absent = both.without_silent(PEER).expect("n2 remains").leave_joint();
        let with = |members: &Configuration| {
            let mut state = store(&[("e", subscribe("tick", "m"))]);
            state.set_members(Index::new(3), both.clone());
            state.set_members(Index::new(4), members.clone());
            state
        };
        let (removed, added) = (
            r#"emitter "e" at 9: "tick" unsubscribed by n1#1 ("m")"#,
            r#"emitter "e" at 9: "tick" subscribed by n1#1 ("m")"#,
        );
        assert_eq!(differences(with(&both), &with(&absent), true), ["e", removed]);
        assert_eq!(differences(with(&absent), &with(&both), true), ["e", added]);
        assert_eq!(differences(with(&absent), &with(&absent), true), ["e"]);
    }

    #[test]
    fn the_differences_of_each_kind_are_reported_by_entry() {
        let run = || {
            CollectionCommand::RemoteMap(RemoteCommand::Run {
                operation: RemoteOperation::Clear,
                events: true,
            })
        };
        let before = [
            ("m", set(&[("a", "1"), ("b", "2"), ("c", "3")])),
            ("q", push(&["x", "y"])),
            ("r", field("age", "1")),
            ("e", subscribe("tick", "m")),
            ("x", run()),
            ("gone", set(&[("k", "v")])),
            ("other", push(&["v"])),
        ];
        let more = [
            ("m", set(&[("c", "4"), ("d", "5"), ("b", "2")])),
            ("m", remove("a")),
            ("q", pop(1)),
            ("q", push(&["z"])),
            ("r", field("age", "2")),
            ("r", field("name", "")),
            ("e", subscribe("tick", "n")),
            ("e", subscribe("tock", "")),
            ("gone", CollectionCommand::Drop(CollectionKind::Map)),
            ("other", CollectionCommand::Drop(CollectionKind::Queue)),
            ("other", set(&[("k", "v")])),
        ];
        let after = store(&[&before[..], &more[..]].concat());
        assert_eq!(
            differences(store(&before), &after, true),
            [
                "e",
                r#"emitter "e" at 9: "tick" of n1#1 is "n", was "m""#,
                r#"emitter "e" at 9: "tock" subscribed by n1#1 ("")"#,
                "gone",
                r#"map "gone" at 9: dropped"#,
                "m",
                r#"map "m" at 9: remove "a", was "1""#,
                r#"map "m" at 9: update "c" = "4", was "3""#,
                r#"map "m" at 9: insert "d" = "5""#,
                "other",
                r#"queue "other" at 9: dropped"#,
                r#"map "other" at 9: insert "k" = "v""#,
                "q",
                r#"queue "q" at 9: remove "x""#,
                r#"queue "q" at 9: add "z""#,
                "r",
                r#"record "r" at 9: update "age" = "2", was "1""#,
                r#"record "r" at 9: insert "name" = """#,
                "x",
            ]
        );
        let names = ["e", "gone", "m", "other", "q", "r", "x"];
        assert_eq!(differences(store(&before), &after, false), names);
        let backwards = differences(after, &store(&before), true);
        assert!(
            backwards.contains(&r#"emitter "e" at 9: "tock" unsubscribed by n1#1 ("")"#.into())
        );
        assert!(backwards.contains(&r#"map "m" at 9: insert "a" = "1""#.into()));
        assert_eq!(
            differences(store(&before), &store(&before), true),
            ["e", "gone", "m", "other", "q", "r", "x"]
        );
    }
}
