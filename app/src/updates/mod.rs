//! Changes a value with a function of the application. `js/src/collections/updates/` is its twin.
//!
//! The updates of one key form a *line*. The work is divided so that neither side can stop the other:
//!
//! - One task of the backend makes all calls of a line (`committer.rs`), and takes turns with other processes (`turns.rs`). It runs
//!   no code of the application.
//! - Whichever caller is polled first runs the functions of the whole line (`caller.rs`).
//!
//! `lines.rs` has what they share. [`Batch`](hamok::update_parts::Batch) has the rules for the results.

mod caller;
mod committer;
pub(crate) mod lines;
mod turns;
