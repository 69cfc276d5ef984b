//! An operation pairs a call of the library with its effect in the model.

use std::fmt::Debug;

use hamok::embedding::{Identity, Reply, Request};
use hamok::results::{JobReceipt, Results};
use hamok::{Call, Failure, Lease, Node, Refusal, Ticks, Transaction};

use super::state::{Allowance, Effect, State};
use super::table::Owner;
use crate::coverage::Use;
use crate::setup::{Knobs, Rng, parts_of};

/// Draws one operation.
pub(super) struct Draw<'a> {
    pub(super) rng: Rng,
    pub(super) state: &'a State,
    pub(super) node: &'a Node,
    pub(super) process: Identity,
    pub(super) knobs: Knobs,
    /// Recent leases and attempts. Some have ended.
    pub(super) leases: &'a [Lease],
    pub(super) receipts: &'a [JobReceipt],
    /// A number that no other operation has.
    pub(super) id: i64,
    /// Whether it draws a part of a scheduled transaction, which no process can own.
    pub(super) is_scheduled: bool,
    pub(super) uses: Vec<Use>,
    pub(super) renews: Option<Lease>,
}

pub(super) struct Operation {
    pub(super) call: Box<dyn AnyCall>,
    pub(super) effect: Effect,
}

/// Decodes a result, and returns it as text.
pub(super) type Decode<T> = Box<dyn FnOnce(&T) -> Result<String, Failure> + Send + Sync>;

/// A call with any type of result.
pub(super) trait AnyCall {
    fn into_request(self: Box<Self>) -> (Request, Decode<Reply>);
    fn add_to(self: Box<Self>, transaction: &mut Transaction) -> Decode<Results>;
}

/// A call, and what turns its result into text.
struct Shown<R, F>(Call<R>, F);

impl<R: 'static, F: FnOnce(R) -> String + Send + Sync + 'static> AnyCall for Shown<R, F> {
    fn into_request(self: Box<Self>) -> (Request, Decode<Reply>) {
        let ((request, ticket), show) = (parts_of(self.0), self.1);
        (request, Box::new(move |reply| ticket.redeem(reply.clone()).map(show)))
    }

    fn add_to(self: Box<Self>, transaction: &mut Transaction) -> Decode<Results> {
        let (part, show) = (transaction.add(self.0), self.1);
        Box::new(move |results| results.get(part).map(show))
    }
}

/// Returns an operation whose call must return what `apply` returns.
pub(super) fn pair<R: Debug + 'static>(
    call: Call<R>,
    apply: impl Fn(&mut State) -> R + Send + Sync + 'static,
) -> Operation {
    pair_by(call, std::convert::identity, move |state| Ok(apply(state)))
}

/// Like [`pair`], for a call that can be refused, or whose result must be converted.
pub(super) fn pair_by<R: 'static, S: Debug>(
    call: Call<R>,
    convert: impl FnOnce(R) -> S + Send + Sync + 'static,
    apply: impl Fn(&mut State) -> Result<S, Refusal> + Send + Sync + 'static,
) -> Operation {
    let apply = Box::new(move |state: &mut State| Ok(format!("{:?}", apply(state)?)));
    Operation {
        call: Box::new(Shown(call, |result| format!("{:?}", convert(result)))),
        effect: Effect {
            creates: None,
            owner: None,
            ends: None,
            needs_index: None,
            steps: 1,
            allowance: Box::new(|_| Allowance::Any),
            completes: false,
            apply,
        },
    }
}

impl Operation {
    pub(super) fn creating(mut self, name: &'static str) -> Self {
        self.effect.creates = Some(name);
        self
    }

    /// Marks a call that adds data.
    pub(super) fn adding(self) -> Self {
        self.allowed(|_| Allowance::Limit)
    }

    /// Marks a call that only adds data if its collection does not exist.
    pub(super) fn adding_new(self, name: &'static str) -> Self {
        self.allowed(
            move |s| if s.existing.contains(name) { Allowance::Any } else { Allowance::Limit },
        )
    }

    pub(super) fn allowed(
        mut self,
        by: impl Fn(&State) -> Allowance + Send + Sync + 'static,
    ) -> Self {
        self.effect.allowance = Box::new(by);
        self
    }

    pub(super) fn owned_by(mut self, owner: Option<Owner>) -> Self {
        self.effect.owner = owner;
        self
    }

    pub(super) fn with_steps(mut self, steps: u64) -> Self {
        self.effect.steps = steps;
        self
    }
}

impl Draw<'_> {
    pub(super) fn below(&mut self, end: u8) -> u8 {
        u8::try_from(self.rng.between(0, u64::from(end) - 1)).expect("it is small")
    }

    /// Few values, so that comparisons often succeed.
    pub(super) fn value(&mut self) -> i64 {
        i64::from(self.below(4)) - 1
    }

    pub(super) fn ticks(&mut self) -> Ticks {
        Ticks::new(self.rng.magnitude(2, 6 * self.knobs.election_timeout))
    }

    pub(super) fn timeout(&mut self) -> Ticks {
        let usual = self.knobs.request_timeout;
        Ticks::new(self.rng.between(1, 4 * usual).min(usual))
    }

    pub(super) fn any<T: Copy>(&mut self, all: &[T]) -> Option<T> {
        (!all.is_empty()).then(|| *self.rng.pick(all))
    }

    /// Repeats a draw until it succeeds.
    pub(super) fn retry<T>(&mut self, draw: impl Fn(&mut Self) -> Option<T>) -> T {
        let uses = self.uses.len();
        loop {
            if let Some(drawn) = draw(self) {
                return drawn;
            }
            self.uses.truncate(uses);
        }
    }
}
