//! The queue in which processes wait for their turns at one key.
//!
//! It is a map, since a map keeps the order of insertion, its entries can expire, and a commit can remove one.
//! The map only exists while it has entries. `js/src/updates/queue.ts` is its twin.
//!
//! A member sees the whole map. If each waiting client did, too, each turn would cost a message to each of them. So the entry [`LAST`]
//! names the latest place, and a client only follows the place before its own, as in the lock of Craig, Landin and Hagersten. If that
//! place ends without a turn, the client begins too early. It then conflicts with the first place, and [both take a lock](super::line).

use super::line::Standing;
use super::subject::Subject;
use crate::collections::call::{Call, Failure};
use crate::collections::collection::Handle;
use crate::collections::results::entries;
use crate::collections::transaction::builder::{Results, Transaction};
use crate::collections::transaction::failed::ConditionFailed;
use crate::commands::{
    Answer, AnswerData, CollectionCommand, CollectionKind, ConditionKind, Expiry, MapCommand,
    NamedCondition, Operation,
};
use crate::interface::Request;
use crate::tables::CollectionRef;
use crate::types::{Bytes, KeyValue, Ticks};

/// The queue of one key, as one line uses it.
#[derive(Clone, Debug)]
pub struct Queue {
    handle: Handle,
    id: LineId,
}

/// Distinguishes a line from all others. It begins the key of each of its places.
#[derive(Clone, Copy, Debug, Default)]
pub struct LineId {
    /// A random number.
    pub process: u64,
    /// The number of the line within its process.
    pub line: u32,
}

type Commit = Call<Result<Results, ConditionFailed>>;

impl Queue {
    /// The beginning of the name of each queue.
    pub const PREFIX: &str = "\0turns ";

    /// Returns the queue of a subject.
    #[must_use]
    pub fn new(subject: &Subject, id: LineId) -> Self {
        let name = alloc::format!("{}{}", Self::PREFIX, subject.hash());
        Self { handle: Handle::named(name).expect("the name is short"), id }
    }

    /// Returns the name of the map.
    #[must_use]
    pub fn name(&self) -> &str {
        self.handle.as_str()
    }

    /// Returns the key of a place of this line.
    #[must_use]
    pub fn key(&self, place: u32) -> Bytes {
        let LineId { process, line } = self.id;
        [&[SIXTEEN_BYTES][..], &process.to_be_bytes(), &line.to_be_bytes(), &place.to_be_bytes()]
            .concat()
            .into()
    }

    /// Adds a place to the end. Its result is the key of the place before it, if there is one.
    pub fn join(&self, place: u32, lifetime: Ticks) -> Call<Option<Bytes>> {
        let key = self.key(place);
        let mut transaction = Transaction::new();
        self.add_expiring(
            &mut transaction,
            MapCommand::Set([KeyValue::new(LAST, &key)].into()),
            lifetime,
        );
        self.add_expiring(
            &mut transaction,
            MapCommand::Insert([KeyValue::new(&key, NULL)].into()),
            lifetime,
        );
        Call::new(Request::command(Operation::Transaction(transaction.command)), previous_last)
    }

    /// Lets a place last longer, without an event. The condition fails if the place is gone, so that this never creates the map.
    pub fn renew(&self, place: u32, lifetime: Ticks) -> Commit {
        let mut transaction = Transaction::new();
        self.require(&mut transaction, ConditionKind::HasKey(self.key(place)));
        self.add_expiring(&mut transaction, MapCommand::Renew(self.key(place)), lifetime);
        self.add_expiring(&mut transaction, MapCommand::Renew(LAST.into()), lifetime);
        transaction.commit()
    }

    /// Removes a place, and the map if it has no other one.
    pub fn leave(&self, place: u32) -> Commit {
        let mut transaction = Transaction::new();
        self.add_leave(&mut transaction, place);
        transaction.commit()
    }

    /// Lets a client begin or end the follow of one place. It does not wait for the renewals that are under way.
    pub fn follow(&self, key: Bytes, is_wanted: bool) -> Call<()> {
        self.handle.follow(key, CollectionKind::Map, is_wanted).overtaking()
    }

    /// Returns whether a local copy of the queue has any place.
    pub(crate) fn has_places(found: Option<CollectionRef<'_>>) -> bool {
        first_place(found).is_some()
    }

    /// Returns where the place with this key is in a local copy.
    pub(crate) fn standing(found: Option<CollectionRef<'_>>, key: &[u8]) -> Standing {
        if first_place(found) == Some(key) {
            Standing::First
        } else if found.and_then(|queue| queue.entry(key)).is_some() {
            Standing::Behind
        } else {
            Standing::Unseen
        }
    }

    pub(super) fn require_missing(&self, transaction: &mut Transaction) {
        self.require(transaction, ConditionKind::Exists(false));
    }

    pub(super) fn add_leave(&self, transaction: &mut Transaction, place: u32) {
        let key = self.key(place);
        self.add(
            transaction,
            CollectionCommand::Map(MapCommand::RemoveIf(KeyValue::new(LAST, &key))),
        );
        self.add(transaction, CollectionCommand::Map(MapCommand::Delete([key].into())));
        self.add(transaction, CollectionCommand::DropIfEmpty(CollectionKind::Map));
    }

    fn require(&self, transaction: &mut Transaction, condition: ConditionKind) {
        let name = self.handle.to_name();
        transaction.command.conditions.push(NamedCondition {
            name,
            kind: CollectionKind::Map,
            condition,
        });
    }

    fn add_expiring(&self, transaction: &mut Transaction, command: MapCommand, lifetime: Ticks) {
        let expiry = Expiry::After(lifetime.get());
        self.add(transaction, CollectionCommand::ExpiringMap { expiry, command });
    }

    fn add(&self, transaction: &mut Transaction, command: CollectionCommand) {
        transaction.command.commands.push((self.handle.to_name(), command));
    }
}

fn first_place(found: Option<CollectionRef<'_>>) -> Option<&[u8]> {
    found?.entries().map(KeyValue::key).find(|key| *key != LAST)
}

fn previous_last(answer: Answer) -> Result<Option<Bytes>, Failure> {
    let AnswerData::Results(results) = answer.0 else { return Err(Failure::WrongReply) };
    let of_set = results.first().and_then(|result| AnswerData::decode(result));
    let replaced = entries(Answer(of_set.ok_or(Failure::WrongReply)?))?;
    Ok(replaced.first().map(KeyValue::value_bytes))
}

/// The keys and values are CBOR, since a process in TypeScript states that type for the map.
const SIXTEEN_BYTES: u8 = 0x50;
const NULL: &[u8] = &[0xf6];
/// The key whose value is the key of the latest place.
const LAST: &[u8] = NULL;
