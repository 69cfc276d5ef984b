//! Builds a transaction, and returns the results of its parts.

use alloc::string::String;
use alloc::vec::Vec;
use core::slice::from_ref;

use super::conditions::Condition;
use super::failed::ConditionFailed;
use crate::collections::call::{Call, Failure, Ticket};
use crate::collections::codec::EncodeError;
use crate::collections::record::shapes::StatedField;
use crate::commands::{
    Answer, AnswerData, CollectionCommand, CollectionKind, ConditionKind, MAX_STEPS, Operation,
    TransactionCommand,
};
use crate::interface::{ComparedValue, ExpectedTypes, Request, RequestKind, UsedTypes};
use crate::types::{Bytes, KeyValue, KnownShapes, List, Name, Shape};

/// Calls on any number of collections that are executed together, or not at all.
///
/// The group first checks all [conditions](Transaction::require), and then executes all
/// [calls](Transaction::add) in order. No other change comes in between.
///
/// ```
/// use hamok::{Cluster, Map, Queue, Transaction};
///
/// const ACCOUNTS: Map<String, i64> = Map::new("accounts");
/// const TRANSFERS: Queue<String> = Queue::new("transfers");
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let mut cluster = Cluster::new(3)?;
/// cluster.call(ACCOUNTS.set("ada", 50))?;
///
/// let pay = || {
///     let mut transaction = Transaction::new();
///     transaction.require(ACCOUNTS.is_within("ada", 30..=i64::MAX));
///     let ada = transaction.add(ACCOUNTS.add("ada", -30));
///     transaction.add(ACCOUNTS.add("bob", 30));
///     transaction.add(TRANSFERS.push("ada pays bob 30"));
///     (transaction.commit(), ada)
/// };
/// let (transfer, ada) = pay();
/// let results = cluster.call(transfer)??;
/// assert_eq!(results.get(ada)?, Some(20));
///
/// // The second time, the condition does not hold, and nothing changes.
/// assert!(cluster.call(pay().0)?.is_err());
/// assert_eq!(cluster.node(1).map(&ACCOUNTS).get("bob")?, Some(30));
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, Default)]
pub struct Transaction {
    pub(crate) command: TransactionCommand,
    pub(crate) types: UsedTypes,
    /// Why the first part that was rejected cannot be used.
    pub(crate) error: Option<EncodeError>,
    /// The shape with which the parts use each field of a record.
    field_shapes: Vec<(Name, Bytes, String)>,
}

/// A call in a transaction, whose result is of type `R`.
#[derive(Debug)]
pub struct Part<R> {
    position: usize,
    ticket: Ticket<R>,
}

/// The results of a transaction that was executed.
#[derive(Clone, Debug, PartialEq)]
pub struct Results(List<Bytes>);

impl Transaction {
    /// Returns a transaction without conditions and calls.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a condition. If it does not hold, the transaction changes nothing.
    pub fn require(&mut self, condition: Condition) {
        match condition.required {
            Ok(required) => {
                if let (ConditionKind::Contains(expected), Some(types)) =
                    (&required.condition, condition.compared)
                {
                    let (name, expected) = (required.name.clone(), expected.clone());
                    self.types.compared.push(ComparedValue {
                        name,
                        kind: required.kind,
                        expected,
                        types,
                    });
                }
                if let (CollectionKind::Record, ConditionKind::Contains(field)) =
                    (required.kind, &required.condition)
                {
                    self.use_fields(&required.name, from_ref(field), &condition.expected);
                }
                self.types.add(&required.name, condition.expected);
                self.command.conditions.push(required);
            }
            Err(error) => self.reject(error),
        }
    }

    /// Adds a call. Its timeout and its session are ignored.
    ///
    /// Reads and calls on emitters, remote maps and locks cannot be part of a transaction, nor can
    /// claims of jobs, and calls that open a lease, or create, import, index or drop a whole collection.
    /// [`drop_if_empty`](crate::Collection::drop_if_empty) can. All parts must use a field of a record with one codec and type.
    pub fn add<R>(&mut self, call: Call<R>) -> Part<R> {
        let (request, ticket) = call.into_request();
        let last_part = ticket.of_last_part();
        if let Err(error) =
            request.and_then(|request| self.add_request(request, last_part.is_some()))
        {
            self.reject(error);
        }
        let position = self.command.commands.len().saturating_sub(1);
        Part { position, ticket: last_part.unwrap_or(ticket) }
    }

    fn add_request(&mut self, request: Request, has_parts: bool) -> Result<(), EncodeError> {
        let RequestKind::Command { operation, .. } = *request.kind else {
            return Err(EncodeError::NotTransactional);
        };
        match operation {
            Operation::Collection { name, command } if command.kind_in_transaction().is_some() => {
                if let CollectionCommand::Record(command) = &command {
                    self.use_fields(&name, command.written(), &request.types);
                    self.use_fields(&name, command.compared(), &request.types);
                }
                self.types.add(&name, request.types);
                self.command.commands.push((name, command));
            }
            Operation::Transaction(parts) if has_parts => {
                if let ExpectedTypes::OfCollections(types) = request.types {
                    self.types.append(*types);
                }
                self.command.commands.extend(parts.commands);
            }
            Operation::Collection { .. }
            | Operation::Transaction(_)
            | Operation::OpenSession
            | Operation::Process { .. }
            | Operation::SetLimit(_)
            | Operation::OpenClientSession(_)
            | Operation::CloseClientSession
            | Operation::OpenClientLease(..)
            | Operation::Submit(_) => {
                return Err(EncodeError::NotTransactional);
            }
        }
        Ok(())
    }

    /// Adds the conditions and calls of a transaction that has no error.
    pub(crate) fn append(&mut self, other: Self) {
        debug_assert!(other.error.is_none());
        self.command.conditions.extend(other.command.conditions);
        self.command.commands.extend(other.command.commands);
        self.types.append(other.types);
    }

    /// Encodes the transaction for a schedule. Also returns the types that it expects.
    pub(crate) fn encode_for_schedule(mut self) -> Result<(Bytes, UsedTypes), EncodeError> {
        if self.command.writes_owned_entries() {
            return Err(EncodeError::NotTransactional);
        }
        let types = core::mem::take(&mut self.types);
        Ok((self.checked()?.encode(), types))
    }

    fn checked(self) -> Result<TransactionCommand, EncodeError> {
        let is_too_large = self.command.steps() > MAX_STEPS;
        let error = self.error.or(is_too_large.then_some(EncodeError::TooManySteps));
        error.map_or(Ok(self.command), Err)
    }

    /// Rejects a second shape for a field. The group could not tell which part has which.
    fn use_fields(&mut self, record: &Name, fields: &[KeyValue], types: &ExpectedTypes) {
        let shapes = types.shapes(Some(record), &mut KnownShapes::default());
        for field in fields.iter().map(KeyValue::key) {
            let Some(stated) = StatedField::find(shapes.iter().map(|(_, it)| it), field) else {
                continue;
            };
            let earlier = self.field_shapes.iter().find(|it| it.0 == *record && *it.1 == *field);
            match earlier {
                Some((.., text)) if Shape::may_be_equal(text, stated.text) => {}
                Some(_) => self.reject(EncodeError::NotTransactional),
                None => self.field_shapes.push((record.clone(), field.into(), stated.text.into())),
            }
        }
    }

    fn reject(&mut self, error: EncodeError) {
        self.error.get_or_insert(error);
    }

    /// Returns the call that executes the transaction. Its result contains those of all calls, or the
    /// first condition that did not hold.
    ///
    /// All nodes emit the events of the calls, with the same log index.
    ///
    /// The call fails with [`Failure::Encode`] if a part could not be encoded or cannot be part of a
    /// transaction, or if its conditions and calls have more than 1,024 keys and values together.
    pub fn commit(mut self) -> Call<Result<Results, ConditionFailed>> {
        let types = ExpectedTypes::from(core::mem::take(&mut self.types));
        let command = self.checked().map(Operation::Transaction);
        let request = |operation| Request { types, ..Request::command(operation) };
        Call::encoded(command.map(request), |answer| {
            if let AnswerData::ConditionFailed(position) = answer.0 {
                let position = usize::try_from(position).unwrap_or(usize::MAX);
                return Ok(Err(ConditionFailed { position }));
            }
            let AnswerData::Results(results) = answer.0 else { return Err(Failure::WrongReply) };
            Ok(Ok(Results(results)))
        })
    }
}

impl Results {
    /// Returns the result of a call. `part` must belong to this transaction.
    ///
    /// # Errors
    /// If the result cannot be decoded.
    pub fn get<R>(&self, part: Part<R>) -> Result<R, Failure> {
        let answer = self.0.get(part.position).and_then(|result| AnswerData::decode(result));
        let answer = answer.ok_or(Failure::WrongReply)?;
        part.ticket.decode(Answer(answer))
    }
}
