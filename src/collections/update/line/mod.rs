//! Decides what the waiting updates of one key do next. It has no clock and no future, and sees no value.
//!
//! The updates of one key in one process form a *line*. A driver passes [`Facts`] and an [`Input`] to [`Line::step`], and carries out
//! the [`Output`]s. `app/src/updates/committer.rs` is the driver in Rust.
//!
//! | file | content |
//! |---|---|
//! | `io.rs` | the facts, the inputs and the outputs |
//! | `rounds.rs` | one batch after the other: read, run the functions, and commit or confirm |
//! | `turns.rs` | when a line asks for a turn, pauses and warns |
//! | `stall.rs` | when it gives up updates that keep losing, or that hold up other calls |
//! | `place.rs` | its place in the queue of processes, from the request to the end of its turn |
//!
//! `js/src/updates/machine/` is its twin, which replays the transcripts of `js/engine/examples/native/updates.rs`.

mod io;
mod place;
mod rounds;
mod stall;
#[cfg(test)]
mod tests;
mod turns;

pub use self::io::{Ending, Facts, Guard, Input, Output, Settings, Span, Standing};
pub use self::rounds::{BATCH_TIME, Line};
