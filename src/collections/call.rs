//! Typed handles of the replicated collections, and the calls that they make.
//!
//! A handle is a name and some types, so it may be a constant. A method that needs the group
//! returns a [`Call`]: a [`Request`] for a node, and a [`Ticket`] that decodes the reply. Begin
//! reading with `map/handle.rs`.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use super::codec::{EncodeError, ValueError};
use super::codec_errors::NeedsCodec;
use super::record::instance::InstanceError;
use super::transaction::failed::ConditionFailed;
use super::view_error::ViewError;
use crate::commands::{Answer, AnswerData, Refusal, RemoteOutcome, StoreError};
use crate::interface::{
    ExpectedTypes, NotExecuted, Outcome, Problem, Reply, Request, Unknown, UsedTypes,
};
use crate::types::{Bytes, HandleTypes, Name, Sequence, SessionId, Ticks};

/// A request to the group with a result of type `R`.
///
/// A call without any entries, keys or values, such as `set_all([])` or `pop_many(0)`, returns its empty result at
/// once, even without a leader. It writes no log entry. So it neither creates the collection nor checks its kind, and
/// does not use up a sequence number of a session. If the collection is closed, or the node is stopped or halted, it
/// fails like other calls.
#[derive(Debug)]
#[must_use = "nothing is asked until the request is given to a node"]
pub struct Call<R> {
    pub(crate) request: Result<Request, EncodeError>,
    decoder: Decoder<R>,
}

/// Decodes the reply to a request.
#[derive(Debug)]
#[must_use = "a ticket gives the reply its type"]
pub struct Ticket<R> {
    decoder: Decoder<R>,
    /// For the text of an error.
    collection: Name,
    defaults: Defaults,
}

/// The collections of a call whose handles name no codec, if all handles with types are like that.
#[derive(Clone, Debug)]
enum Defaults {
    None,
    OnlyCollection,
    Several(Arc<Vec<Name>>),
}

/// How an answer becomes a result.
#[derive(Debug)]
enum Decoder<R> {
    Plain(Decode<R>),
    /// For one call that is a transaction without conditions. Its result is that of the last command.
    LastPart(Decode<R>),
    /// For an answer that lists results in the order of these keys, without the keys.
    WithKeys(Arc<[Bytes]>, fn(&[Bytes], Answer) -> Result<R, Failure>),
}

/// Why a call has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Failure {
    /// A key or value could not be encoded, or could not be read again. The request was not made. Correct the
    /// call, or use [another codec](crate::manual::changing_types#choose-a-codec).
    Encode(EncodeError),
    /// The group refused the command, on every node alike. It had no effect.
    Refused(Refusal),
    /// The request had no effect and never will. It is safe to retry.
    NotExecuted(NotExecuted),
    /// The request may have taken effect, or may do so later.
    Unknown(Unknown),
    /// The request was executed, but its result could not be decoded: it was encoded by another
    /// codec or from another type. After `pop` or `remove`, [`ValueError::Removed`] contains the bytes.
    Value(ValueError),
    /// The external store reported a permanent failure, and changed nothing.
    Store(StoreError),
    /// A bulk call was split into several commands, and only the first ones were executed.
    /// [`Ticket::redeem_partial`] returns their results.
    Partial {
        /// How many of the call's entries, keys or values were processed. Continue with the one at
        /// this position.
        next: u64,
        /// Why the next command was not executed. No later command was started.
        ///
        /// If removed values cannot be decoded, this is [`ValueError::Removed`] instead, and the outcome
        /// of the next command is unknown.
        reason: Box<Failure>,
    },
    /// The reply belongs to another request than the ticket. That is a mistake of the program, and the outcome
    /// of the call is unknown.
    WrongReply,
    /// The node cannot become ready until an administrator acts. Returned by `ready` of
    /// `hamok-tokio`, and by the retries of a player that a lobby refuses. The call has had no effect.
    Problem(Box<Problem>),
    /// A local read has failed. This lets reads and calls share `?`. An [update](crate::manual::rules) returns it for a stored
    /// value that it cannot read, and leaves that value unchanged.
    View(Box<ViewError>),
    /// A condition that the function of an [update](crate::manual::rules) has added does not hold. The update has had no effect.
    Condition(ConditionFailed),
    /// The handle must name the codec of its collection. The call has had no effect.
    NeedsCodec(NeedsCodec),
}

/// The result of a call that may have been executed in part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BulkResult<R> {
    /// All of it was executed.
    Done(R),
    /// Some of it was executed.
    Partial {
        /// The results of the executed part.
        results: R,
        /// How many of the call's entries, keys or values were processed. Continue with the one at
        /// this position.
        next: u64,
        /// Why the next command was not executed. No later command was started.
        reason: Failure,
    },
}

/// Decodes the answer of the group into the result of a call.
pub(super) type Decode<R> = fn(Answer) -> Result<R, Failure>;

/// The types of a handle, which contains no value of them.
pub(super) type Types<K, V, C> = PhantomData<fn() -> (K, V, C)>;

impl<R> Call<R> {
    pub(super) fn new(request: Request, decode: Decode<R>) -> Self {
        Self::encoded(Ok(request), decode)
    }

    #[inline]
    pub(super) fn encoded(request: Result<Request, EncodeError>, decode: Decode<R>) -> Self {
        Self { request, decoder: Decoder::Plain(decode) }
    }

    /// Returns a call whose request is a transaction. `decode` gets the answer of its last command.
    pub(super) fn of_parts(request: Result<Request, EncodeError>, decode: Decode<R>) -> Self {
        Self { request, decoder: Decoder::LastPart(decode) }
    }

    pub(super) fn with_keys(
        request: Result<(Request, Vec<Bytes>), EncodeError>,
        decode: fn(&[Bytes], Answer) -> Result<R, Failure>,
    ) -> Self {
        let (request, keys) = match request {
            Ok((request, keys)) => (Ok(request), keys),
            Err(error) => (Err(error), Vec::new()),
        };
        Self { request, decoder: Decoder::WithKeys(keys.into(), decode) }
    }

    /// Lets the call fail if the collection contains other types.
    #[inline]
    pub(super) fn with_types(self, types: HandleTypes) -> Self {
        self.expecting(ExpectedTypes::OfHandle(Some(types)))
    }

    #[inline]
    pub(super) fn expecting(mut self, types: ExpectedTypes) -> Self {
        if let Ok(request) = &mut self.request {
            request.types = types;
        }
        self
    }

    /// Returns the request, or why it could not be encoded, and the ticket for its reply.
    #[inline]
    pub(super) fn into_request(self) -> (Result<Request, EncodeError>, Ticket<R>) {
        let name = self.request.as_ref().ok().and_then(|request| request.kind.collection());
        let collection = name.cloned().unwrap_or_default();
        let defaults = self.request.as_ref().map_or(Defaults::None, |it| Defaults::of(&it.types));
        (self.request, Ticket { decoder: self.decoder, collection, defaults })
    }

    /// Returns the request for [`Input::Request`](crate::embedding::Input::Request), and the ticket for its
    /// reply.
    ///
    /// # Errors
    /// If a key or value could not be encoded.
    #[inline(always)]
    pub fn into_parts(self) -> Result<(Request, Ticket<R>), EncodeError> {
        let (request, ticket) = self.into_request();
        Ok((request?, ticket))
    }

    /// Sets the timeout of this call; see [`Request::with_timeout`].
    pub fn with_timeout(self, timeout: Ticks) -> Self {
        Self { request: self.request.map(|request| request.with_timeout(timeout)), ..self }
    }

    /// Makes the call a command of a session, so that retries take effect at most once; see
    /// [`Request::in_session`].
    pub fn in_session(
        self,
        session: SessionId,
        sequence: Sequence,
        answered_below: Sequence,
    ) -> Self {
        let place = |request: Request| request.in_session(session, sequence, answered_below);
        Self { request: self.request.map(place), ..self }
    }
}

impl<R> Ticket<R> {
    /// Decodes the reply into the result of the call. [`Reply::outcome`] contains its log position.
    ///
    /// # Errors
    /// If there is no result. A [`Failure::Value`] means that the call has taken effect.
    pub fn redeem(self, reply: Reply) -> Result<R, Failure> {
        match self.redeem_partial(reply)? {
            BulkResult::Done(result) => Ok(result),
            BulkResult::Partial { next, reason, .. } => {
                Err(Failure::Partial { next, reason: Box::new(reason) })
            }
        }
    }

    /// Decodes the reply to a bulk call, which may have been executed in part.
    ///
    /// A bulk call is split if it exceeds [`Config::max_keys`](crate::Config) or
    /// [`Config::max_values`](crate::Config). `update_instance_if`, `create` and `import` are never split.
    /// [`redeem`](Ticket::redeem) returns [`Failure::Partial`] without the results of the executed part.
    ///
    /// ```
    /// use hamok::results::BulkResult;
    /// use hamok::{Cluster, Map};
    ///
    /// const SCORES: Map<String, u64> = Map::new("scores");
    ///
    /// # fn main() -> Result<(), Box<dyn std::error::Error>> {
    /// let mut cluster = Cluster::with_config(3, |config| config.max_keys = 100)?;
    ///
    /// let entries = (0..1000).map(|player| (format!("player {player}"), 0));
    /// let (request, ticket) = SCORES.set_all(entries).into_parts()?;
    /// match ticket.redeem_partial(cluster.request(1, request))? {
    ///     BulkResult::Done(previous) => assert!(previous.is_empty()),
    ///     BulkResult::Partial { next, reason, .. } => {
    ///         println!("{reason}; continue with entry {next}");
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Like [`redeem`](Ticket::redeem). Returns [`Failure::Partial`] only if the results of the
    /// executed part cannot be decoded.
    pub fn redeem_partial(self, reply: Reply) -> Result<BulkResult<R>, Failure> {
        match reply.outcome {
            Outcome::Done { answer, .. } => Ok(BulkResult::Done(self.decode(answer)?)),
            Outcome::Partial { answer, next, reason, .. } => {
                let reason = self.explained(Failure::of(*reason));
                match self.decode(answer) {
                    Ok(results) => Ok(BulkResult::Partial { results, next, reason }),
                    Err(removed @ Failure::Value(ValueError::Removed { .. })) => {
                        Err(Failure::Partial { next, reason: Box::new(removed) })
                    }
                    Err(Failure::Value(_)) => {
                        Err(Failure::Partial { next, reason: Box::new(reason) })
                    }
                    Err(failure) => Err(failure),
                }
            }
            Outcome::Refused { .. } | Outcome::NotExecuted(_) | Outcome::Unknown(_) => {
                Err(self.explained(Failure::of(reply.outcome)))
            }
        }
    }
}

impl<R> Ticket<R> {
    /// Returns the ticket for the last command, if the call consists of [several](Call::of_parts).
    pub(super) fn of_last_part(&self) -> Option<Self> {
        let Decoder::LastPart(decode) = self.decoder else { return None };
        Some(Self { decoder: Decoder::Plain(decode), ..self.clone() })
    }

    /// The group does not know which remedy a failure has for a handle without a codec.
    #[cold]
    fn explained(&self, failure: Failure) -> Failure {
        let names = match &self.defaults {
            Defaults::None => return failure,
            Defaults::OnlyCollection => core::slice::from_ref(&self.collection),
            Defaults::Several(names) => names,
        };
        let names = names.iter().map(Name::as_str);

        if failure == Failure::Refused(Refusal::OtherShape) {
            Failure::NeedsCodec(NeedsCodec::of_data(names))
        } else if matches!(failure, Failure::NotExecuted(NotExecuted::GroupTooOld { .. })) {
            Failure::NeedsCodec(NeedsCodec::of_old_group(names))
        } else {
            failure
        }
    }

    #[inline]
    pub(super) fn decode(&self, answer: Answer) -> Result<R, Failure> {
        self.decoder.decode(answer).map_err(|failure| failure.in_collection(&self.collection))
    }
}

impl Defaults {
    #[inline]
    fn of(types: &ExpectedTypes) -> Self {
        let is_default = match types {
            ExpectedTypes::OfHandle(types) => types.is_some_and(|types| types.codec.is_default),
            ExpectedTypes::Stated(shapes) => shapes.iter().any(|(_, shape)| shape.is_default()),
            ExpectedTypes::OfCollections(used) => return Self::of_several(used),
        };
        if is_default { Self::OnlyCollection } else { Self::None }
    }

    fn of_several(used: &UsedTypes) -> Self {
        let of_handles = used.handles.iter().map(|(name, types)| (name, types.codec.is_default));
        let of_fields = used.stated.iter().map(|(name, shape)| (name, shape.is_default()));

        let mut names = Vec::new();
        for (name, is_default) in of_handles.chain(of_fields) {
            if !is_default {
                return Self::None;
            }
            if !names.contains(name) {
                names.push(name.clone());
            }
        }
        if names.is_empty() { Self::None } else { Self::Several(names.into()) }
    }
}

impl<R> Decoder<R> {
    fn decode(&self, answer: Answer) -> Result<R, Failure> {
        match self {
            Self::Plain(decode) => decode(answer),
            Self::LastPart(decode) => {
                let AnswerData::Results(results) = answer.0 else {
                    return Err(Failure::WrongReply);
                };
                let last = results.last().and_then(|last| AnswerData::decode(last));
                decode(Answer(last.ok_or(Failure::WrongReply)?))
            }
            Self::WithKeys(keys, decode) => decode(keys, answer),
        }
    }
}

impl Failure {
    #[cold]
    fn in_collection(self, name: &Name) -> Self {
        let Self::Value(error) = self else { return self };
        Self::Value(error.in_collection(name.as_str()))
    }

    /// Converts an outcome without a result.
    fn of(outcome: Outcome) -> Self {
        match outcome {
            Outcome::Refused { reason, .. } => Self::Refused(reason),
            Outcome::NotExecuted(reason) => Self::NotExecuted(reason),
            Outcome::Unknown(reason) => Self::Unknown(reason),
            Outcome::Done {
                answer: Answer(AnswerData::Remote(RemoteOutcome::Failed(error))),
                ..
            } => Self::Store(error),
            Outcome::Done { .. } | Outcome::Partial { .. } => Self::WrongReply,
        }
    }
}

// Not derived: a ticket may be cloned whatever its result is.
impl<R> Clone for Call<R> {
    fn clone(&self) -> Self {
        Self { request: self.request.clone(), decoder: self.decoder.clone() }
    }
}

impl<R> Clone for Ticket<R> {
    fn clone(&self) -> Self {
        Self {
            decoder: self.decoder.clone(),
            collection: self.collection.clone(),
            defaults: self.defaults.clone(),
        }
    }
}

impl<R> Clone for Decoder<R> {
    fn clone(&self) -> Self {
        match self {
            Self::Plain(decode) => Self::Plain(*decode),
            Self::LastPart(decode) => Self::LastPart(*decode),
            Self::WithKeys(keys, decode) => Self::WithKeys(Arc::clone(keys), *decode),
        }
    }
}

impl From<EncodeError> for Failure {
    fn from(error: EncodeError) -> Self {
        Self::Encode(error)
    }
}

impl From<ViewError> for Failure {
    fn from(error: ViewError) -> Self {
        Self::View(Box::new(error))
    }
}

impl From<InstanceError> for Failure {
    fn from(error: InstanceError) -> Self {
        ViewError::Instance(error).into()
    }
}

impl From<ValueError> for Failure {
    fn from(error: ValueError) -> Self {
        Self::Value(error)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Encode(error) => error.fmt(f),
            Self::Refused(reason) => write!(f, "refused: {reason}"),
            Self::NotExecuted(reason) => write!(f, "not executed: {reason}"),
            Self::Unknown(reason) => write!(f, "unknown whether it was executed: {reason}"),
            Self::Value(error) => {
                write!(
                    f,
                    "executed, so any change has taken effect, but its result could not be decoded: {error}"
                )
            }
            Self::Store(error) => write!(f, "the external store failed: {error}"),
            Self::Partial { next, reason } => {
                write!(f, "executed for the first {next} items, then stopped: {reason}")
            }
            Self::NeedsCodec(error) => error.fmt(f),
            Self::View(error) => write!(f, "the local read has failed: {error}"),
            Self::Condition(failed) => failed.fmt(f),
            Self::WrongReply => f.write_str("the reply belongs to another request"),
            Self::Problem(problem) => problem.fmt(f),
        }
    }
}

impl core::error::Error for Failure {}
