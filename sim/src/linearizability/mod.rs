//! Decides whether a history is linearizable: every call must seem to take effect at one moment
//! between its start and its end.
//!
//! Each collection is judged separately, because linearizability is local. There are two
//! independent methods, and they must agree:
//!
//! - `witness` replays the order of the log. It checks that this order respects real time and
//!   explains every result. It takes O(n log n) and always decides.
//! - [`search()`] only uses what the clients saw, and searches for any valid order. Its budget can
//!   be exhausted. The verdict is then unknown.
//!
//! A recovered group begins with the contents of a snapshot, which `inherited` gives to both.
//!
//! Locks and jobs also change when time passes and when processes end. `workload/model` predicts the
//! results of their calls, in the order of the log.
//!
//! Begin with [`check_file`], which the command `hamok-sim check` uses.

// `check.rs` judges a history, and returns a `verdict.rs`. `search.rs` divides it with `partition.rs`, and rejects
// orders early with `pending_observations.rs` and `push_order.rs`. `examples.rs` tests both methods.

mod check;
#[cfg(test)]
mod examples;
mod inherited;
mod partition;
mod pending_observations;
mod push_order;
mod search;
#[cfg(test)]
mod testing;
mod verdict;
mod witness;

pub use check::{CheckError, check, check_file};
pub(crate) use inherited::Inherited;
pub use search::search;
pub use verdict::Verdict;
pub(crate) use witness::{Effect, Effects, witness};
