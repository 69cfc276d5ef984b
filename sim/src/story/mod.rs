//! The *story* of a run: what the application has done, in its own terms.
//!
//! | file | content |
//! |---|---|
//! | `trail.rs`, `capture.rs`, `logs.rs` | what the tasks do and log, and how it is observed |
//! | `commits.rs` | what the group has changed |
//! | `waits.rs` | what a task waits for |
//! | `line.rs`, `narrator.rs`, `calls.rs`, `narration.rs` | turns all that into lines, after the run |
//! | `suspects.rs` | finds the patterns of common bugs |
//! | `focus.rs`, `selection.rs` | what a failure concerns, and the lines that explain it |
//! | `output.rs` | the text, and the rows of the picture |

mod calls;
mod capture;
mod commits;
mod focus;
mod line;
mod logs;
mod narration;
mod narrator;
mod output;
mod selection;
mod suspects;
mod trail;
mod waits;

pub(crate) use self::capture::Capture;
pub(crate) use self::commits::Commits;
pub(crate) use self::output::add_story;
pub(crate) use self::trail::{Actor, FINAL_CHECK, Mention, SECOND_RELEASE, TaskId};
