//! A call with its expected result.

use std::fmt::Debug;

use hamok::embedding::{Reply, Request};
use hamok::results::BulkResult;
use hamok::{Call, Failure, Node, Refusal, Ticks};

use crate::coverage::Use;
use crate::setup::parts_of;

/// Returns the steps to insert after a success, or `None` if the script cannot continue.
type Check = Box<dyn FnOnce(Reply, &Node) -> Result<Option<Vec<Step>>, String> + Send + Sync>;

pub(super) struct Step {
    pub(super) request: Request,
    pub(super) uses: Vec<Use>,
    pub(super) check: Check,
}

/// Collects the steps of a script.
#[derive(Default)]
pub(super) struct Script {
    /// The name of a new collection.
    pub(super) name: String,
    /// The number of items in a bulk call.
    pub(super) count: u64,
    /// The most keys, values and entries of one command.
    pub(super) keys: u64,
    pub(super) values: u64,
    pub(super) entries: u64,
    pub(super) timeout: Ticks,
    /// What the next step uses.
    pub(super) uses: Vec<Use>,
    pub(super) steps: Vec<Step>,
}

/// Adds a step whose call must return this.
macro_rules! returns {
    ($script:ident, $($name:ident).+ ($($argument:expr),*), $expected:expr) => {{
        let call = crate::coverage::counted!($script.uses, $($name).+($($argument),*));
        $script.expect(call, Ok($expected));
    }};
}
pub(super) use returns;

pub(super) trait Value: Debug + PartialEq + Send + Sync + 'static {}

impl<T: Debug + PartialEq + Send + Sync + 'static> Value for T {}

pub(super) fn equal<T: Value>(what: &str, found: &T, expected: &T) -> Result<(), String> {
    if found == expected {
        return Ok(());
    }
    let [found, expected] = [found, expected].map(|value| format!("{value:?}"));
    Err(format!("{what} is {found:.200}, and not {expected:.200}"))
}

/// Ends a script after a failure that faults can cause.
fn tolerate(failure: &Failure) -> Result<Option<Vec<Step>>, String> {
    if let Failure::Partial { reason, .. } = failure {
        return tolerate(reason);
    }
    let is_possible = matches!(
        failure,
        Failure::NotExecuted(_)
            | Failure::Unknown(_)
            | Failure::Store(_)
            | Failure::Refused(Refusal::RemoteQueueFull { .. })
    );
    if is_possible { Ok(None) } else { Err(format!("the call has failed: {failure}")) }
}

impl Script {
    pub(super) fn expect<R: Value>(&mut self, call: Call<R>, expected: Result<R, Failure>) {
        let (request, ticket) = parts_of(call);
        let check = move |reply, _: &Node| match ticket.redeem(reply) {
            Err(failure) if expected.as_ref().err() != Some(&failure) => tolerate(&failure),
            found => equal("the result", &found, &expected).map(|()| Some(Vec::new())),
        };
        self.push(request, Box::new(check));
    }

    /// Adds a local read of the node, after it has applied all earlier steps.
    pub(super) fn reads<S: Value>(
        &mut self,
        read: impl Fn(&Node) -> S + Send + Sync + 'static,
        expected: S,
    ) {
        let (request, ticket) = parts_of(hamok::sync());
        let check = move |reply, node: &Node| match ticket.redeem(reply) {
            Ok(_) => equal("the view", &read(node), &expected).map(|()| Some(Vec::new())),
            Err(failure) => tolerate(&failure),
        };
        self.push(request, Box::new(check));
    }

    /// Adds a call whose result determines further steps.
    pub(super) fn then<R: 'static>(
        &mut self,
        call: Call<R>,
        next: impl FnOnce(&mut Self, R) -> Result<(), String> + Send + Sync + 'static,
    ) {
        let ((request, ticket), mut script) = (parts_of(call), Self::default());
        let check = move |reply, _: &Node| match ticket.redeem(reply) {
            Ok(result) => next(&mut script, result).map(|()| Some(script.steps)),
            Err(failure) => tolerate(&failure),
        };
        self.push(request, Box::new(check));
    }

    /// Adds a call with `count` items that is split into parts of `limit`. `after` returns its result and the
    /// contents of the collection after any number of items. `read` returns the contents on a node.
    pub(super) fn bulk<R: Value, S: Value>(
        &mut self,
        call: Call<R>,
        (count, limit): (u64, u64),
        read: impl Fn(&Node) -> S + Send + Sync + 'static,
        after: impl Fn(u64) -> (R, S) + Send + Sync + 'static,
    ) {
        let (request, ticket) = parts_of(call);
        let check = move |reply, node: &Node| {
            let (result, done, failure) = match ticket.redeem_partial(reply) {
                Ok(BulkResult::Done(result)) => (result, count, None),
                Ok(BulkResult::Partial { results, next, reason }) => {
                    let last = (next.min(count - 1) / limit) * limit;
                    equal("the position of a partial result", &next, &last)?;
                    (results, next, Some(reason))
                }
                Err(failure) => (after(0).0, 0, Some(failure)),
            };
            let ((expected, contents), found) = (after(done), read(node));
            equal("the result", &result, &expected)?;
            let may_have_continued = matches!(failure, Some(Failure::Unknown(_)));
            if !may_have_continued || found != after(count.min(done.saturating_add(limit))).1 {
                equal("the content", &found, &contents)?;
            }
            failure.as_ref().map_or(Ok(Some(Vec::new())), tolerate)
        };
        self.push(request, Box::new(check));
    }

    fn push(&mut self, request: Request, check: Check) {
        self.steps.push(Step { request, uses: std::mem::take(&mut self.uses), check });
    }
}
