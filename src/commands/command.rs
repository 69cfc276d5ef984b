//! The commands that the log contains.
//!
//! An encoded command is a version byte and a postcard body. The enums are append-only: the
//! position of a variant is its code in every existing log.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::collection_command::CollectionCommand;
use super::emitter::SubscriptionChange;
use super::map::MapCommand;
use super::queue::{PopBound, QueueCommand};
use super::remote_operation::{RemoteCommand, RemoteOutcome, StallStage};
use super::statement::{Recorded, Statement};
use super::store_error::StoreError;
use super::transaction::TransactionCommand;
use crate::types::{
    Bytes, Identity, Index, Malformed, Name, OLDEST_VERSION, Owner, Peer, Reader, Sequence,
    SessionId, Shape, Writer,
};

/// The command of a log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Opens the session of one process run of a node, unless it is open.
    OpenSession { owner: Identity },
    /// Executes an operation as number `sequence` of a session. The client needs no reply to
    /// numbers below `answered_below`.
    Execute {
        session: SessionId,
        sequence: Sequence,
        answered_below: Sequence,
        operation: Operation,
    },
    /// Completes the queued operation with this index on a remote map. Ignored unless it is the
    /// first in the queue.
    CompleteRemote { name: Name, operation: Index, outcome: RemoteOutcome },
    /// Ends owners that were silent for too long, and removes what they owned. If it is very much, the
    /// rest is removed by the next entries with time.
    EndOwners(Vec<Owner>),
    /// Like `Execute`, but states the shapes of collections. A collection records what is stated
    /// first. If something else is stated, the operation is refused.
    ExecuteWithShapes {
        session: SessionId,
        sequence: Sequence,
        answered_below: Sequence,
        operation: Operation,
        shapes: Vec<(Name, Shape)>,
    },
    /// Sets the limit of the state, unless one was ever set or removed.
    DefaultLimit(u64),
    /// Like `ExecuteWithShapes`, but the operation runs only if the values that it pops are within the bound.
    ExecuteWithBound {
        session: SessionId,
        sequence: Sequence,
        answered_below: Sequence,
        operation: Operation,
        shapes: Vec<(Name, Shape)>,
        bound: PopBound,
    },
    /// Records whether the external store of a member executes batches. From format version 6 on.
    AnnounceStore { member: Peer, executes_batches: bool },
    /// Records why the first operation of a remote map waits. From format version 7 on.
    ReportStall { operation: Index, error: StoreError, stage: StallStage },
    /// Like `Execute`, for collections that have recorded the types of its handles. From format version 9 on.
    ExecuteAsRecorded {
        session: SessionId,
        sequence: Sequence,
        answered_below: Sequence,
        operation: Operation,
        recorded: Recorded,
    },
}

/// Why a command cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommandError {
    /// Its format version is later than the latest supported one.
    TooNew(u8),
    /// The bytes are not a command.
    Unreadable,
}

/// An operation that a session executes, at most once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Operation {
    /// Opens a session for the application, which no node owns.
    OpenSession,
    /// Delivers a payload of the application to every node.
    Submit(Bytes),
    Collection {
        name: Name,
        command: CollectionCommand,
    },
    Transaction(TransactionCommand),
    /// `process` is `None` until a node executes the request, whose process it is.
    Process {
        process: Option<Identity>,
        command: ProcessCommand,
    },
    /// Sets or removes the limit of the state.
    SetLimit(Option<u64>),
    /// Opens an ordered session in the table of the clients.
    ///
    /// This command and the next one name the user of a limited client.
    OpenClientSession(Option<Bytes>),
    /// Opens the lease of a client, with this time in ticks.
    OpenClientLease(u64, Option<Bytes>),
    /// Closes the session that executes it, if that is the session of a client.
    CloseClientSession,
}

/// An operation on what a process run owns.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ProcessCommand {
    /// Ends it like [`Command::EndOwners`].
    End,
    /// Removes a limited number of its entries in maps.
    RemoveEntries,
}

impl From<Malformed> for CommandError {
    fn from(Malformed: Malformed) -> Self {
        Self::Unreadable
    }
}

impl Command {
    /// A command without an effect.
    pub(crate) const NOTHING: Self = Self::EndOwners(Vec::new());

    /// Returns the shapes that it states.
    #[inline]
    pub(crate) fn shapes(&self) -> &[(Name, Shape)] {
        if let Self::ExecuteWithShapes { shapes, .. } | Self::ExecuteWithBound { shapes, .. } = self
        {
            shapes
        } else {
            &[]
        }
    }

    #[inline]
    pub(crate) fn recorded(&self) -> Option<Recorded> {
        if let Self::ExecuteAsRecorded { recorded, .. } = self { Some(*recorded) } else { None }
    }

    /// Returns the session, the sequence number, `answered_below` and the operation, if it executes one.
    #[inline]
    pub(crate) fn execution(&self) -> Option<((SessionId, Sequence, Sequence), &Operation)> {
        let (Self::Execute { session, sequence, answered_below, operation }
        | Self::ExecuteWithShapes { session, sequence, answered_below, operation, .. }
        | Self::ExecuteWithBound { session, sequence, answered_below, operation, .. }
        | Self::ExecuteAsRecorded { session, sequence, answered_below, operation, .. }) = self
        else {
            return None;
        };
        Some(((*session, *sequence, *answered_below), operation))
    }

    #[inline]
    pub(crate) fn bound(&self) -> Option<&PopBound> {
        if let Self::ExecuteWithBound { bound, .. } = self { Some(bound) } else { None }
    }

    /// Encodes the command in the format version that the group uses.
    pub(crate) fn encode(&self, version: u8) -> Bytes {
        let mut bytes = Vec::from([version]);
        Writer(&mut bytes).data(self);
        bytes.into()
    }

    /// Encodes the execution of an operation, like [`encode`](Self::encode). `buffer` is reused
    /// memory.
    pub(crate) fn encode_execution(
        (session, sequence, answered_below): (SessionId, Sequence, Sequence),
        operation: &Operation,
        statement: &Statement,
        bound: Option<PopBound>,
        version: u8,
        buffer: &mut Vec<u8>,
    ) -> Bytes {
        let variant = match statement {
            Statement::Recorded(_) => EXECUTE_AS_RECORDED,
            Statement::Shapes(_) if bound.is_some() => EXECUTE_WITH_BOUND,
            Statement::Shapes(shapes) if shapes.is_empty() => EXECUTE,
            Statement::Shapes(_) => EXECUTE_WITH_SHAPES,
        };

        buffer.clear();
        buffer.extend_from_slice(&[version, variant]);
        let mut writer = Writer(buffer);
        for number in [session.opened_at().get(), sequence.get(), answered_below.get()] {
            writer.number(number);
        }
        operation.write(&mut writer);
        match statement {
            Statement::Recorded(recorded) => writer.0.extend(recorded.0),
            Statement::Shapes(_) if variant == EXECUTE => {}
            Statement::Shapes(shapes) => writer.data(shapes),
        }
        if let Some(bound) = bound {
            debug_assert_eq!(
                variant, EXECUTE_WITH_BOUND,
                "a command with a bound states its shapes"
            );
            writer.data(&bound);
        }
        Bytes::copy_from(buffer)
    }

    /// Returns the session, the sequence number and `answered_below` of an encoded execution.
    pub(crate) fn id_of(bytes: &[u8]) -> Option<(SessionId, Sequence, Sequence)> {
        let [
            _,
            EXECUTE | EXECUTE_WITH_SHAPES | EXECUTE_WITH_BOUND | EXECUTE_AS_RECORDED,
            rest @ ..,
        ] = bytes
        else {
            return None;
        };
        let mut reader = Reader::copying(rest);
        Some((
            SessionId::new(reader.index().ok()?),
            reader.sequence().ok()?,
            reader.sequence().ok()?,
        ))
    }

    /// Returns the name of the map and the key, if an encoded command begins like one that sets one entry.
    pub(crate) fn written_key(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
        let [_, EXECUTE | EXECUTE_AS_RECORDED, rest @ ..] = bytes else { return None };
        let mut reader = Reader::copying(rest);
        (0..3).try_for_each(|_| reader.number().map(drop)).ok()?;
        let name = reader.skip(COLLECTION).then(|| reader.place())?.ok()?;
        let key = reader.skip_all(SET_ONE).then(|| reader.place())?.ok()?;
        Some((&rest[name], &rest[key]))
    }

    /// Returns whether an encoded command shares the entry with time of its tick; see `raft/clock.rs`. Those on job queues do.
    ///
    /// A follower calls this for each entry, so it decodes as little as it can.
    #[inline(always)]
    pub(crate) fn shares_time(bytes: &[u8]) -> bool {
        // The version and the variant precede the session, the sequence number and `answered_below`.
        let mut at = 2;
        for _ in 0..3 {
            while bytes.get(at).is_some_and(|byte| *byte >= 0x80) {
                at += 1;
            }
            at += 1;
        }

        match bytes.get(at..) {
            Some(&[COLLECTION, name_length @ 0..0x80, ref rest @ ..])
                if rest.get(usize::from(name_length)) != Some(&JOBS) =>
            {
                false
            }
            Some(operation) => Self::changes_jobs(bytes, operation),
            None => false,
        }
    }

    #[inline(never)]
    fn changes_jobs(command: &[u8], operation: &[u8]) -> bool {
        let [version, EXECUTE | EXECUTE_WITH_SHAPES | EXECUTE_WITH_BOUND | EXECUTE_AS_RECORDED, ..] =
            *command
        else {
            return false;
        };
        if version < SHARED_TIME_FROM_VERSION {
            return false;
        }

        let mut reader = Reader::copying(operation);
        if reader.skip(COLLECTION) {
            return reader.place().is_ok() && reader.skip(JOBS);
        }

        let has_jobs = |transaction: TransactionCommand| {
            transaction
                .commands
                .iter()
                .any(|(_, command)| matches!(command, CollectionCommand::Jobs(_)))
        };
        reader.skip(TRANSACTION) && reader.data().is_ok_and(has_jobs)
    }

    /// Decodes a command of any format version up to `newest`.
    pub(crate) fn decode(bytes: &Bytes, newest: u8) -> Result<Self, CommandError> {
        let mut command = Self::NOTHING;
        command.decode_from(bytes, newest).map(|()| command)
    }

    /// Replaces this command by a decoded one. After an error, it has no meaning.
    pub(crate) fn decode_from(&mut self, bytes: &Bytes, newest: u8) -> Result<(), CommandError> {
        let version = *bytes.first().ok_or(CommandError::Unreadable)?;
        if version > newest {
            return Err(CommandError::TooNew(version));
        }
        if version < OLDEST_VERSION {
            return Err(CommandError::Unreadable);
        }
        let mut reader = Reader::sharing(bytes, 1);
        let recorded = if reader.skip(EXECUTE_AS_RECORDED) {
            Some(Recorded(reader.last()?))
        } else if reader.skip(EXECUTE) {
            None
        } else {
            *self = reader.clone().rest()?;
            return Ok(());
        };

        let id = (SessionId::new(reader.index()?), reader.sequence()?, reader.sequence()?);
        let operation = match (&mut *self, recorded) {
            (Self::Execute { session, sequence, answered_below, operation }, None) => {
                (*session, *sequence, *answered_below) = id;
                operation
            }
            (
                Self::ExecuteAsRecorded { session, sequence, answered_below, operation, recorded },
                Some(new),
            ) => {
                (*session, *sequence, *answered_below) = id;
                *recorded = new;
                operation
            }
            _ => {
                *self = Self::of_execution(id, Operation::read(reader.clone())?, recorded);
                return Ok(());
            }
        };
        Ok(operation.read_from(reader)?)
    }

    fn of_execution(
        (session, sequence, answered_below): (SessionId, Sequence, Sequence),
        operation: Operation,
        recorded: Option<Recorded>,
    ) -> Self {
        match recorded {
            Some(recorded) => {
                Self::ExecuteAsRecorded { session, sequence, answered_below, operation, recorded }
            }
            None => Self::Execute { session, sequence, answered_below, operation },
        }
    }
}

impl Operation {
    /// Replaces this operation by the one in the remaining bytes. Most operations resemble the one
    /// before, so only the parts that differ are created and dropped.
    #[inline(always)]
    fn read_from(&mut self, mut reader: Reader<'_>) -> Result<(), Malformed> {
        if let Self::Collection { name, command } = self
            && reader.skip(COLLECTION)
        {
            reader.name(name)?;
            if let CollectionCommand::Map(MapCommand::Set(entries)) = command
                && let [entry] = &mut entries[..]
                && reader.skip_all(SET_ONE)
            {
                *entry = reader.entry()?;
                return reader.finish();
            }
            *command = CollectionCommand::read(reader.clone())?;
        } else {
            *self = Self::read(reader.clone())?;
        }
        Ok(())
    }

    fn read(mut reader: Reader<'_>) -> Result<Self, Malformed> {
        if !reader.skip(COLLECTION) {
            return reader.rest();
        }
        let mut name = Name::default();
        reader.name(&mut name)?;
        Ok(Self::Collection { name, command: CollectionCommand::read(reader)? })
    }
}

impl CollectionCommand {
    /// Reads all remaining bytes. Commands on maps and queues share their memory.
    #[inline(never)]
    fn read(mut reader: Reader<'_>) -> Result<Self, Malformed> {
        let reader = &mut reader;
        let command = if reader.skip(MAP) {
            Self::Map(MapCommand::read(reader)?)
        } else if reader.skip(QUEUE) {
            Self::Queue(QueueCommand::read(reader)?)
        } else if reader.skip(EXPIRING_MAP) {
            Self::ExpiringMap { expiry: reader.data()?, command: MapCommand::read(reader)? }
        } else {
            reader.data()?
        };
        reader.finish().map(|()| command)
    }
}

impl Operation {
    fn write(&self, writer: &mut Writer<'_>) {
        let Self::Collection { name, command } = self else { return writer.data(self) };
        writer.number(COLLECTION.into());
        writer.bytes(name.as_str().as_bytes());
        match command {
            CollectionCommand::Map(MapCommand::Set(entries)) => {
                writer.0.extend_from_slice(&[MAP, 0]);
                writer.list(entries, |writer, entry| writer.0.extend_from_slice(entry.encoded()));
            }
            CollectionCommand::Map(MapCommand::Remove(keys)) => {
                writer.0.extend_from_slice(&[MAP, 4]);
                writer.list(keys, |writer, key| writer.bytes(key));
            }
            CollectionCommand::Queue(QueueCommand::Push(values)) => {
                writer.0.extend_from_slice(&[QUEUE, 0]);
                writer.list(values, |writer, value| writer.bytes(value));
            }
            CollectionCommand::Map(_)
            | CollectionCommand::Queue(_)
            | CollectionCommand::Record(_)
            | CollectionCommand::Emitter { .. }
            | CollectionCommand::RemoteMap(_)
            | CollectionCommand::Create(_)
            | CollectionCommand::Import { .. }
            | CollectionCommand::Drop(_)
            | CollectionCommand::Clear(_)
            | CollectionCommand::ForgetShape(_)
            | CollectionCommand::DropIfEmpty(_)
            | CollectionCommand::Prefix(_)
            | CollectionCommand::ExpiringMap { .. }
            | CollectionCommand::Lock { .. }
            | CollectionCommand::Jobs(_)
            | CollectionCommand::Schedule(_)
            | CollectionCommand::Lease(_) => writer.data(command),
        }
    }

    /// Returns the operation, and leaves another one without contents.
    #[inline]
    pub(crate) fn take(&mut self) -> Self {
        core::mem::replace(self, Self::OpenSession)
    }

    /// Whether the result depends on the committed time.
    #[inline]
    pub(crate) fn needs_time(&self) -> bool {
        match self {
            Self::Collection { command, .. } => command.needs_time(),
            Self::Transaction(transaction) => {
                transaction.commands.iter().any(|(_, command)| command.needs_time())
            }
            Self::Process { command, .. } => *command == ProcessCommand::End,
            Self::OpenSession
            | Self::Submit(_)
            | Self::SetLimit(_)
            | Self::OpenClientSession(_)
            | Self::CloseClientSession
            | Self::OpenClientLease(..) => false,
        }
    }

    /// Sets the owner of the entries that it writes, if they are to have one.
    #[inline]
    pub(crate) fn set_owner(&mut self, owner: Identity) {
        match self {
            Self::Collection { command, .. } => command.set_owner(owner),
            Self::Transaction(transaction) => {
                let commands = transaction.commands.iter_mut();
                commands.for_each(|(_, command)| command.set_owner(owner));
            }
            Self::Process { process, .. } => _ = process.get_or_insert(owner),
            Self::OpenSession
            | Self::Submit(_)
            | Self::SetLimit(_)
            | Self::OpenClientSession(_)
            | Self::CloseClientSession
            | Self::OpenClientLease(..) => {}
        }
    }

    /// Returns whether it uses a collection whose kind has a shape in format version 8.
    pub(crate) fn has_shape_in_version_8(&self, used: &Name) -> bool {
        if let Self::Transaction(transaction) = self {
            return transaction.has_shape_in_version_8(used);
        }
        matches!(self, Self::Collection { name, command } if command.has_shape_in_version_8(name, used))
    }

    /// Returns whether it schedules a transaction.
    pub(crate) fn schedules(&self) -> bool {
        match self {
            Self::Collection { command, .. } => matches!(command, CollectionCommand::Schedule(_)),
            Self::Transaction(transaction) => transaction.schedules(),
            Self::OpenSession
            | Self::Submit(_)
            | Self::Process { .. }
            | Self::SetLimit(_)
            | Self::OpenClientSession(_)
            | Self::CloseClientSession
            | Self::OpenClientLease(..) => false,
        }
    }

    /// Returns whether its result may contain values that it has removed from a queue.
    pub(crate) fn pops(&self) -> bool {
        let is_pop =
            |command: &_| matches!(command, CollectionCommand::Queue(QueueCommand::Pop(_)));
        if let Self::Transaction(transaction) = self {
            return transaction.commands.iter().any(|(_, command)| is_pop(command));
        }
        matches!(self, Self::Collection { command, .. } if is_pop(command))
    }

    /// Returns the emitter, if the operation is a `subscribe`.
    #[inline]
    pub(crate) fn subscribed_emitter(&self) -> Option<&Name> {
        let Self::Collection { name, command: CollectionCommand::Emitter { change, .. } } = self
        else {
            return None;
        };
        matches!(change, SubscriptionChange::Subscribe { .. }).then_some(name)
    }

    /// Whether the operation counts among those that wait for an external store. The calls that end such a wait do not,
    /// since there may be no room left.
    #[inline]
    pub(crate) fn is_remote(&self) -> bool {
        matches!(
            self,
            Self::Collection {
                command: CollectionCommand::RemoteMap(RemoteCommand::Run { .. }),
                ..
            }
        )
    }

    /// Returns the size of its names, keys and values in bytes.
    #[inline]
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::OpenSession
            | Self::Process { .. }
            | Self::SetLimit(_)
            | Self::OpenClientSession(_)
            | Self::CloseClientSession
            | Self::OpenClientLease(..) => 0,
            Self::Submit(payload) => payload.len_u64(),
            Self::Collection { name, command } => name.len_u64() + command.size(),
            Self::Transaction(transaction) => transaction.size(),
        }
    }

    /// Returns whether it uses the collection with this name.
    pub(crate) fn uses(&self, name: &Name) -> bool {
        match self {
            Self::OpenSession
            | Self::Submit(_)
            | Self::Process { .. }
            | Self::SetLimit(_)
            | Self::OpenClientSession(_)
            | Self::CloseClientSession
            | Self::OpenClientLease(..) => false,
            Self::Collection { name: used, .. } => used == name,
            Self::Transaction(transaction) => {
                transaction.collections().any(|(used, _)| used == name)
            }
        }
    }
}

/// The first format version in which the commands on jobs within one tick share one entry with time.
const SHARED_TIME_FROM_VERSION: u8 = 7;

// The positions of variants that are read in place.
const EXECUTE: u8 = 1;
const EXECUTE_WITH_SHAPES: u8 = 4;
const EXECUTE_WITH_BOUND: u8 = 6;
const EXECUTE_AS_RECORDED: u8 = 9;
const COLLECTION: u8 = 2;
const TRANSACTION: u8 = 3;
const MAP: u8 = 0;
const QUEUE: u8 = 1;
const EXPIRING_MAP: u8 = 8;
const JOBS: u8 = 10;

/// `MapCommand::Set` with a list of one entry.
const SET_ONE: [u8; 3] = [MAP, 0, 1];

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::super::collection_command::Contents;
    use super::super::emitter::SubscriptionChange;
    use super::super::jobs::{JobClaim, JobId, JobOptions, JobReceipt, JobsCommand};
    use super::super::kind::CollectionKind;
    use super::super::lease::LeaseCommand;
    use super::super::map::Expiry;
    use super::super::record::RecordCommand;
    use super::super::remote_operation::{RemoteAnswer, RemoteCommand, RemoteOperation};
    use super::super::schedule::ScheduleCommand;
    use super::super::store_error::StoreError;
    use super::super::transaction::{ConditionKind, NamedCondition};
    use super::*;
    use crate::types::{Incarnation, KeyValue, Lease, Life, List, NodeId, Peer};

    fn bytes(text: &str) -> Bytes {
        text.as_bytes().into()
    }

    fn execute(operation: Operation) -> Command {
        Command::Execute {
            session: SessionId::new(Index::new(2)),
            sequence: Sequence::new(5),
            answered_below: Sequence::new(4),
            operation,
        }
    }

    fn on_map(command: MapCommand) -> Command {
        on(CollectionCommand::Map(command))
    }

    fn on(command: CollectionCommand) -> Command {
        execute(Operation::Collection { name: Name::new("m").expect("short"), command })
    }

    /// One command of each kind with its encoding. The encoding must never change.
    fn golden() -> Vec<(Command, &'static [u8])> {
        let peer = Peer { id: NodeId::new(7), incarnation: Incarnation::new(300) };
        let entry = || KeyValue::new(b"k", b"v");
        vec![
            (
                Command::OpenSession { owner: Identity { peer, life: Life::new(1) } },
                &[1, 0, 7, 0xac, 2, 1, 0],
            ),
            (execute(Operation::OpenSession), &[1, 1, 2, 5, 4, 0]),
            (
                on_map(MapCommand::Set(vec![entry(), KeyValue::new(b"", b"")].into())),
                b"\x01\x01\x02\x05\x04\x02\x01m\x00\x00\x02\x01k\x01v\x00\x00",
            ),
            (
                on_map(MapCommand::Insert(vec![entry()].into())),
                b"\x01\x01\x02\x05\x04\x02\x01m\x00\x01\x01\x01k\x01v",
            ),
            (
                on_map(MapCommand::UpdateIf { entry: entry(), expected: bytes("e") }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x00\x02\x01k\x01v\x01e",
            ),
            (
                on_map(MapCommand::UpdateIfVersion { entry: entry(), version: Index::new(9) }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x00\x03\x01k\x01v\x09",
            ),
            (
                on_map(MapCommand::Remove(vec![bytes("k")].into())),
                b"\x01\x01\x02\x05\x04\x02\x01m\x00\x04\x01\x01k",
            ),
            (
                on_map(MapCommand::RemoveIf(KeyValue::new(b"k", b"e"))),
                b"\x01\x01\x02\x05\x04\x02\x01m\x00\x05\x01k\x01e",
            ),
            (
                on_map(MapCommand::Delete(vec![bytes("k")].into())),
                b"\x01\x01\x02\x05\x04\x02\x01m\x00\x06\x01\x01k",
            ),
            (on_map(MapCommand::Clear), b"\x01\x01\x02\x05\x04\x02\x01m\x00\x07"),
            (on_map(MapCommand::Renew(bytes("k"))), b"\x01\x01\x02\x05\x04\x02\x01m\x00\x08\x01k"),
            (
                on_map(MapCommand::Add { key: bytes("k"), number: -2, limits: (i64::MIN, 1) }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x00\x09\x01k\x03\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x02",
            ),
            (
                on(CollectionCommand::ExpiringMap {
                    expiry: Expiry::After(300),
                    command: MapCommand::Set(vec![entry()].into()),
                }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x08\x02\xac\x02\x00\x01\x01k\x01v",
            ),
            (
                on(CollectionCommand::Create(Contents::ExpiringMap(vec![
                    (entry(), Expiry::Never),
                    (entry(), Expiry::After(9)),
                ]))),
                b"\x01\x01\x02\x05\x04\x02\x01m\x05\x03\x02\x01k\x01v\x00\x01k\x01v\x02\x09",
            ),
            (execute(Operation::Submit(bytes("p"))), b"\x01\x01\x02\x05\x04\x01\x01p"),
            (
                on(CollectionCommand::Drop(CollectionKind::RemoteMap)),
                b"\x01\x01\x02\x05\x04\x02\x01m\x07\x04",
            ),
            (
                on(CollectionCommand::Create(Contents::Map(vec![entry()]))),
                b"\x01\x01\x02\x05\x04\x02\x01m\x05\x00\x01\x01k\x01v",
            ),
            (
                on(CollectionCommand::Import {
                    contents: Contents::Record(vec![entry()]),
                    events: true,
                }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x06\x02\x01\x01k\x01v\x01",
            ),
        ]
    }

    /// The same for queues, records and emitters.
    fn golden_of_other_kinds() -> Vec<(Command, &'static [u8])> {
        let pairs = || List::from([KeyValue::new(b"k", b"v")]);
        let queue = |command| on(CollectionCommand::Queue(command));
        let record = |command| on(CollectionCommand::Record(command));
        let subscriber = Peer { id: NodeId::new(7), incarnation: Incarnation::new(300) };
        let emitter = |change| on(CollectionCommand::Emitter { subscriber, change });
        let (event, k, v) = (|| bytes("e"), || bytes("k"), || bytes("v"));
        vec![
            (
                queue(QueueCommand::Push(vec![v(), bytes("")].into())),
                b"\x01\x01\x02\x05\x04\x02\x01m\x01\x00\x02\x01v\x00",
            ),
            (queue(QueueCommand::Pop(300)), b"\x01\x01\x02\x05\x04\x02\x01m\x01\x01\xac\x02"),
            (queue(QueueCommand::Clear), b"\x01\x01\x02\x05\x04\x02\x01m\x01\x02"),
            (
                on(CollectionCommand::Create(Contents::Queue(vec![v()]))),
                b"\x01\x01\x02\x05\x04\x02\x01m\x05\x01\x01\x01v",
            ),
            (
                record(RecordCommand::Set(KeyValue::new(b"k", b"v"))),
                b"\x01\x01\x02\x05\x04\x02\x01m\x02\x00\x01k\x01v",
            ),
            (
                record(RecordCommand::Insert(pairs())),
                b"\x01\x01\x02\x05\x04\x02\x01m\x02\x01\x01\x01k\x01v",
            ),
            (
                record(RecordCommand::UpdateIf { fields: pairs(), expected: vec![].into() }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x02\x02\x01\x01k\x01v\x00",
            ),
            (
                record(RecordCommand::Delete { field: k() }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x02\x03\x01k",
            ),
            (record(RecordCommand::Clear), b"\x01\x01\x02\x05\x04\x02\x01m\x02\x04"),
            (
                emitter(SubscriptionChange::Subscribe { event: event(), metadata: v() }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x03\x07\xac\x02\x00\x01e\x01v",
            ),
            (
                emitter(SubscriptionChange::Unsubscribe { event: event() }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x03\x07\xac\x02\x01\x01e",
            ),
            (
                emitter(SubscriptionChange::UpdateMetadata {
                    event: event(),
                    new: k(),
                    expected: v(),
                }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x03\x07\xac\x02\x02\x01e\x01k\x01v",
            ),
            (
                emitter(SubscriptionChange::Clear),
                b"\x01\x01\x02\x05\x04\x02\x01m\x03\x07\xac\x02\x03",
            ),
        ]
    }

    /// The same for job queues.
    fn golden_of_jobs() -> Vec<(Command, &'static [u8])> {
        let jobs = |command| on(CollectionCommand::Jobs(command));
        let receipt = JobReceipt { claim: JobClaim(Index::new(9)), job: JobId(7) };
        let ordering_key = Some(Name::new("k").expect("short"));
        let options = JobOptions { delay: 300, priority: 2, max_attempts: 5, ordering_key };
        vec![
            (
                jobs(JobsCommand::Push { value: bytes("v"), options }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0a\x00\x01v\xac\x02\x02\x05\x01\x01k",
            ),
            (
                jobs(JobsCommand::Claim { owner: None, limit: 3, ticks: 300, waits: true }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0a\x01\x00\x03\xac\x02\x01",
            ),
            (
                jobs(JobsCommand::Release(receipt.claim)),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0a\x02\x09",
            ),
            (
                jobs(JobsCommand::Complete(receipt)),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0a\x03\x09\x07",
            ),
            (
                jobs(JobsCommand::Retry { receipt, delay: 300, reason: "r".into() }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0a\x04\x09\x07\xac\x02\x01r",
            ),
            (
                jobs(JobsCommand::Extend { receipt, ticks: 300 }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0a\x05\x09\x07\xac\x02",
            ),
            (jobs(JobsCommand::Remove(receipt.job)), b"\x01\x01\x02\x05\x04\x02\x01m\x0a\x06\x07"),
            (
                jobs(JobsCommand::RetryFailed(receipt.job)),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0a\x07\x07",
            ),
        ]
    }

    /// The same for leases.
    fn golden_of_leases() -> Vec<(Command, &'static [u8])> {
        let lease = Lease { opened_at: Index::new(9), mark: 8 };
        let expiry = Expiry::WithOwner(Some(Owner::Lease(lease)));
        let clear = CollectionCommand::ExpiringMap { expiry, command: MapCommand::Clear };
        let open = LeaseCommand::Open { value: bytes("v"), time: 300, mark: 8 };
        vec![
            (
                on(CollectionCommand::Lease(open)),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0c\x00\x01v\xac\x02\x08",
            ),
            (
                on(CollectionCommand::Lease(LeaseCommand::End(lease))),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0c\x01\x09\x08",
            ),
            (on(clear), b"\x01\x01\x02\x05\x04\x02\x01m\x08\x03\x01\x01\x09\x08\x07"),
            (Command::EndOwners(vec![Owner::Lease(lease)]), b"\x01\x03\x01\x01\x09\x08"),
        ]
    }

    /// The same for transactions and schedules.
    fn golden_of_transactions() -> Vec<(Command, &'static [u8])> {
        let name = || Name::new("m").expect("short");
        let condition =
            |condition| NamedCondition { name: name(), kind: CollectionKind::Map, condition };
        let receipt = JobReceipt { claim: JobClaim(Index::new(9)), job: JobId(7) };
        let transaction = TransactionCommand {
            conditions: vec![
                condition(ConditionKind::Contains(KeyValue::new(b"k", b"v"))),
                condition(ConditionKind::Lacks(bytes("k"))),
                condition(ConditionKind::Within { key: bytes("k"), limits: (-1, 1) }),
                condition(ConditionKind::Held(Index::new(9))),
                condition(ConditionKind::Claimed(receipt)),
            ],
            commands: vec![
                (name(), CollectionCommand::Map(MapCommand::Clear)),
                (name(), CollectionCommand::Queue(QueueCommand::Pop(1))),
            ],
        };
        let set = ScheduleCommand::Set {
            key: bytes("k"),
            expiry: Expiry::After(300),
            period: 7,
            transaction: bytes("t"),
        };
        let as_recorded = Command::ExecuteAsRecorded {
            session: SessionId::new(Index::new(2)),
            sequence: Sequence::new(5),
            answered_below: Sequence::new(4),
            operation: Operation::OpenSession,
            recorded: Recorded::new(6, true),
        };
        let with_shapes = Command::ExecuteWithShapes {
            session: SessionId::new(Index::new(2)),
            sequence: Sequence::new(5),
            answered_below: Sequence::new(4),
            operation: Operation::Submit(bytes("p")),
            shapes: vec![(name(), Shape::new("u8"))],
        };
        vec![
            (as_recorded, b"\x01\x09\x02\x05\x04\x00\x07\x00\x00\x00"),
            (with_shapes, b"\x01\x04\x02\x05\x04\x01\x01p\x01\x01m\x02u8"),
            (
                execute(Operation::Transaction(transaction)),
                b"\x01\x01\x02\x05\x04\x03\
                \x05\x01m\x00\x00\x01k\x01v\x01m\x00\x01\x01k\x01m\x00\x02\x01k\x01\x02\
                \x01m\x00\x03\x09\x01m\x00\x04\x09\x07\
                \x02\x01m\x00\x07\x01m\x01\x01\x01",
            ),
            (
                on(CollectionCommand::Schedule(set)),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0b\x00\x01k\x02\xac\x02\x07\x01t",
            ),
            (
                on(CollectionCommand::Schedule(ScheduleCommand::Cancel(bytes("k")))),
                b"\x01\x01\x02\x05\x04\x02\x01m\x0b\x01\x01k",
            ),
        ]
    }

    /// The same for remote maps.
    fn golden_of_remote_maps() -> Vec<(Command, &'static [u8])> {
        let run = |operation| {
            on(CollectionCommand::RemoteMap(RemoteCommand::Run { operation, events: true }))
        };
        let complete = |outcome| Command::CompleteRemote {
            name: Name::new("m").expect("short"),
            operation: Index::new(9),
            outcome,
        };
        let done = |answer| complete(RemoteOutcome::Done(answer));
        let (k, v) = (|| bytes("k"), || bytes("v"));
        vec![
            (
                run(RemoteOperation::Set(vec![(k(), v())])),
                b"\x01\x01\x02\x05\x04\x02\x01m\x04\x00\x00\x01\x01k\x01v\x01",
            ),
            (
                run(RemoteOperation::Insert(vec![])),
                b"\x01\x01\x02\x05\x04\x02\x01m\x04\x00\x01\x00\x01",
            ),
            (
                run(RemoteOperation::UpdateIf { key: k(), value: v(), expected: bytes("e") }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x04\x00\x02\x01k\x01v\x01e\x01",
            ),
            (
                run(RemoteOperation::Remove(vec![k()])),
                b"\x01\x01\x02\x05\x04\x02\x01m\x04\x00\x03\x01\x01k\x01",
            ),
            (
                run(RemoteOperation::RemoveIf { key: k(), expected: v() }),
                b"\x01\x01\x02\x05\x04\x02\x01m\x04\x00\x04\x01k\x01v\x01",
            ),
            (
                run(RemoteOperation::Delete(vec![k()])),
                b"\x01\x01\x02\x05\x04\x02\x01m\x04\x00\x05\x01\x01k\x01",
            ),
            (run(RemoteOperation::Clear), b"\x01\x01\x02\x05\x04\x02\x01m\x04\x00\x06\x01"),
            (
                on(CollectionCommand::RemoteMap(RemoteCommand::Adopt)),
                b"\x01\x01\x02\x05\x04\x02\x01m\x04\x01",
            ),
            (done(RemoteAnswer::Nothing), b"\x01\x02\x01m\x09\x00\x00"),
            (
                done(RemoteAnswer::Values(vec![None, Some(v())])),
                b"\x01\x02\x01m\x09\x00\x01\x02\x00\x01\x01v",
            ),
            (done(RemoteAnswer::Flags(vec![true])), b"\x01\x02\x01m\x09\x00\x02\x01\x01"),
            (done(RemoteAnswer::Count(3)), b"\x01\x02\x01m\x09\x00\x03\x03"),
            (complete(RemoteOutcome::Failed(StoreError::new("x"))), b"\x01\x02\x01m\x09\x01\x01x"),
        ]
    }

    /// The same for the limit of the state, and the rest of format version 4.
    fn golden_of_limits() -> Vec<(Command, &'static [u8])> {
        let clear = CollectionCommand::Clear(CollectionKind::Jobs);
        let add = MapCommand::AddCbor { key: bytes("k"), number: -2, limits: (-3, 1) };
        vec![
            (Command::DefaultLimit(300), b"\x01\x05\xac\x02"),
            (execute(Operation::SetLimit(Some(7))), b"\x01\x01\x02\x05\x04\x05\x01\x07"),
            (on(clear), b"\x01\x01\x02\x05\x04\x02\x01m\x0f\x06"),
            (on_map(add), b"\x01\x01\x02\x05\x04\x02\x01m\x00\x0a\x01k\x03\x05\x02"),
        ]
    }

    #[test]
    fn the_encoding_of_an_announcement_is_stable() {
        let member = Peer { id: NodeId::new(2), incarnation: Incarnation::new(3) };
        let command = Command::AnnounceStore { member, executes_batches: true };
        assert_eq!(&*command.encode(6), b"\x06\x07\x02\x03\x01");
        assert_eq!(Command::decode(&command.encode(6), 6), Ok(command));
    }

    /// The same for format version 5.
    fn golden_of_results() -> Vec<(Command, &'static [u8])> {
        let pop = Command::ExecuteWithBound {
            session: SessionId::new(Index::new(2)),
            sequence: Sequence::new(5),
            answered_below: Sequence::new(4),
            operation: Operation::Collection {
                name: Name::new("m").expect("short"),
                command: CollectionCommand::Queue(QueueCommand::Pop(3)),
            },
            shapes: vec![],
            bound: PopBound { room: 7, limit: 300 },
        };
        vec![
            (execute(Operation::CloseClientSession), b"\x01\x01\x02\x05\x04\x08"),
            (pop, b"\x01\x06\x02\x05\x04\x02\x01m\x01\x01\x03\x00\x07\xac\x02"),
        ]
    }

    fn all_golden() -> impl Iterator<Item = (Command, &'static [u8])> {
        golden()
            .into_iter()
            .chain(golden_of_other_kinds())
            .chain(golden_of_jobs())
            .chain(golden_of_leases())
            .chain(golden_of_transactions())
            .chain(golden_of_remote_maps())
            .chain(golden_of_limits())
            .chain(golden_of_results())
    }

    #[test]
    fn the_encoding_of_commands_is_stable() {
        for (command, bytes) in all_golden() {
            assert_eq!(&*command.encode(1), bytes, "{command:?}");
            assert_eq!(Command::decode(&bytes.into(), 1).as_ref(), Ok(&command));
            let Some((id, operation)) = command.execution() else { continue };
            let statement = match command.recorded() {
                Some(recorded) => Statement::Recorded(recorded),
                None => Statement::Shapes(command.shapes().into()),
            };

            let bound = command.bound().copied();
            let encoded =
                Command::encode_execution(id, operation, &statement, bound, 1, &mut Vec::new());
            assert_eq!(Command::id_of(bytes), Some(id));
            assert_eq!(&*encoded, bytes, "{operation:?}");
        }
    }

    #[test]
    fn only_commands_on_jobs_share_their_time_and_only_from_version_7_on() {
        for (command, _) in golden_of_jobs() {
            assert!(Command::shares_time(&command.encode(7)), "{command:?}");
            assert!(!Command::shares_time(&command.encode(6)), "{command:?}");
        }
        for (command, _) in golden().into_iter().chain(golden_of_other_kinds()) {
            assert!(!Command::shares_time(&command.encode(7)), "{command:?}");
        }
    }

    #[test]
    fn truncated_and_extended_commands_are_unreadable() {
        for (command, bytes) in all_golden() {
            for end in 0..bytes.len() {
                let read = Command::decode(&bytes[..end].into(), 1);
                assert_eq!(read, Err(CommandError::Unreadable), "{end} bytes of {command:?}");
            }
            let longer = [bytes, &[0]].concat();
            assert_eq!(
                Command::decode(&longer.clone().into(), 1),
                Err(CommandError::Unreadable),
                "{command:?}"
            );
        }
    }

    #[test]
    fn later_versions_are_distinguished_from_malformed_bytes() {
        let cases: [(&[u8], CommandError); 5] = [
            (&[], CommandError::Unreadable),
            (&[0, 1, 2, 5, 4, 0], CommandError::Unreadable),
            (&[1, 9], CommandError::Unreadable),
            (&[2], CommandError::TooNew(2)),
            (&[255, 1, 2, 5, 4, 0], CommandError::TooNew(255)),
        ];
        for (bytes, error) in cases {
            assert_eq!(Command::decode(&bytes.into(), 1), Err(error), "{bytes:?}");
        }
    }
}
