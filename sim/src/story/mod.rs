//! The *story* of a run: what the application has done, in its own terms.
//!
//! | file | content |
//! |---|---|
//! | `trail.rs`, `capture.rs`, `logs.rs` | what the tasks do and log, and how it is observed |
//! | `ledger.rs` | how much of that succeeds |
//! | `commits.rs` | what the group has changed |
//! | `waits.rs` | what a task waits for, and which waits never end |
//! | `line.rs`, `narrator.rs`, `calls.rs`, `narration.rs` | turns all that into lines, after the run |
//! | `suspects.rs`, `folding.rs` | find the patterns of common bugs, and the lines that repeat |
//! | `focus.rs`, `selection.rs` | what a failure concerns, and the lines that explain it |
//! | `output.rs` | the text, and the rows of the picture |

mod calls;
mod capture;
mod commits;
mod focus;
mod folding;
mod ledger;
mod line;
mod logs;
mod narration;
mod narrator;
mod output;
mod selection;
mod suspects;
mod trail;
mod waits;

pub(crate) use self::capture::{Capture, note_of_task};
pub(crate) use self::commits::Commits;
pub(crate) use self::ledger::Ledger;
pub(crate) use self::output::add_story;
pub(crate) use self::trail::{Actor, Culprit, FINAL_CHECK, Mention, SECOND_RELEASE, TaskId};
