//! One update, for programs without futures.

use alloc::boxed::Box;
use core::fmt;
use core::ops::ControlFlow::{self, Break, Continue};

use super::batch::{Batch, Verdict};
use super::subject::{State, Subject, Updatable};
use crate::collections::call::{Failure, Ticket};
use crate::collections::codec::EncodeError;
use crate::collections::encode_as::EncodeAs;
use crate::collections::transaction::builder::{Results, Transaction};
use crate::collections::transaction::failed::ConditionFailed;
use crate::config::Config;
use crate::interface::{Reply, Request};

/// An [update](crate::manual::rules) on [the bare core](crate::manual::bare_core#apply-your-own-rules), as a state machine.
///
/// It reads the value, runs the function, and commits the result with a compare-and-swap. After a conflict, it begins again. Its
/// results are those of `AppNode::update`, and a panic of the function passes through [`on_reply`](Update::on_reply).
///
/// Several of them on one key conflict with each other, so run one at a time, and put all waiting changes into its function. It
/// does not take turns with other processes, never gives up, and holds up no other request.
pub struct Update<'a, R, E> {
    subject: Subject,
    max_entry_bytes: u64,
    function: Function<'a, R, E>,
    stage: Stage<R, E>,
}

type Function<'a, R, E> = Box<dyn Fn(&mut Batch) -> Option<Updated<R, E>> + Send + 'a>;
type Updated<R, E> = Result<Result<R, E>, Failure>;

enum Stage<R, E> {
    Reading(Ticket<State>),
    Committing {
        batch: Box<Batch>,
        ticket: Ticket<Result<Results, ConditionFailed>>,
        result: Updated<R, E>,
    },
    Ended,
}

impl<'a, R, E> Update<'a, R, E> {
    /// Returns an update, and its first request. `config` is that of the node which gets the requests.
    ///
    /// # Errors
    /// If the key cannot be encoded.
    pub fn begin<U: Updatable>(
        config: &Config,
        collection: &U,
        key: impl EncodeAs<U::Key, U::Codec>,
        function: impl Fn(&mut Option<U::Value>) -> Result<R, E> + Send + 'a,
    ) -> Result<(Self, Request), EncodeError> {
        Self::begin_with(config, collection, key, move |value, _| function(value))
    }

    /// Like [`begin`](Update::begin), but the function can add calls and conditions, which are committed with its change.
    ///
    /// # Errors
    /// If the key cannot be encoded.
    pub fn begin_with<U: Updatable>(
        config: &Config,
        collection: &U,
        key: impl EncodeAs<U::Key, U::Codec>,
        function: impl Fn(&mut Option<U::Value>, &mut Transaction) -> Result<R, E> + Send + 'a,
    ) -> Result<(Self, Request), EncodeError> {
        let mut update = Self {
            subject: collection.subject(key)?,
            max_entry_bytes: config.max_entry_bytes,
            function: Box::new(move |batch| batch.apply::<U, R, E>(&function)),
            stage: Stage::Ended,
        };
        let request = update.read();
        Ok((update, request))
    }

    /// Handles the reply to the last request. Returns the next request, or the result.
    ///
    /// After the result, it returns [`Failure::WrongReply`].
    pub fn on_reply(
        &mut self,
        reply: Reply,
    ) -> ControlFlow<Result<Result<R, E>, Failure>, Request> {
        match core::mem::replace(&mut self.stage, Stage::Ended) {
            Stage::Reading(ticket) => match ticket.redeem(reply) {
                Ok(base) => self.run(base),
                Err(failure) => Break(Err(failure)),
            },
            Stage::Committing { batch, ticket, result } => {
                match batch.verdict(ticket.redeem(reply)) {
                    Verdict::Committed => Break(result),
                    Verdict::Conflict | Verdict::Yielded => Continue(self.read()),
                    Verdict::Rejected(failure) | Verdict::Failed(failure) => Break(Err(failure)),
                    Verdict::Shorten(_) => unreachable!("the batch has one call"),
                }
            }
            Stage::Ended => Break(Err(Failure::WrongReply)),
        }
    }

    fn read(&mut self) -> Request {
        let (request, ticket) = self.subject.read().into_parts().expect("its keys are encoded");
        self.stage = Stage::Reading(ticket);
        request
    }

    fn run(&mut self, base: State) -> ControlFlow<Updated<R, E>, Request> {
        let mut batch = Box::new(Batch::new(self.subject.clone(), base, self.max_entry_bytes));
        let result = (self.function)(&mut batch).expect("a batch accepts its first call");
        let Some(commit) = batch.commit() else { return Break(result) };

        match commit.into_parts() {
            Ok((request, ticket)) => {
                self.stage = Stage::Committing { batch, ticket, result };
                Continue(Request { timeout: self.subject.handle.timeout(), ..request })
            }
            Err(error) => Break(Err(error.into())),
        }
    }
}

impl<R, E> fmt::Debug for Update<'_, R, E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Update").field("collection", &self.subject.name()).finish_non_exhaustive()
    }
}
