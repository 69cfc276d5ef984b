//! Changes a value with a function of the application. `js/src/updates/` is its twin.
//!
//! The updates of one key form a wait queue, which their state machine calls a *line*. The work is divided so that neither side can stop the other:
//!
//! - One task of the backend carries out what the [state machine](hamok::internal::update_parts::line) of a line decides (`committer.rs`). It
//!   runs no code of the application. `turns.rs` makes its calls for the turns, and `warnings.rs` reports its conflicts.
//! - Whichever caller is polled first runs the functions of the next batch, also those of other callers (`caller.rs`).
//!
//! `lines.rs` has what they share, and `obstacles.rs` lets other calls wait for them.
//! [`Batch`](hamok::internal::update_parts::Batch) has the rules for the results.

mod caller;
mod committer;
pub(crate) mod lines;
mod obstacles;
mod turns;
mod warnings;
