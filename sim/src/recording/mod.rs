//! What happened in a run, in order. [`Picture`](crate::reports::Picture) shows it.
//!
//! Runs are deterministic, so a run is only recorded when it is repeated to show it. Other runs pay
//! nothing for it.
//!
//! `rows.rs` is the data. A row has a `place.rs`, and a `topic.rs` or a `summary.rs` of its node. `story.rs` has what
//! an application has done. `editing.rs` changes a finished recording, and `renaming.rs` puts the short `names.rs` of
//! servers into it.

mod editing;
mod names;
mod place;
mod renaming;
mod rows;
mod story;
mod summary;
mod topic;

pub(crate) use names::ShortNames;
pub(crate) use place::Place;
pub use rows::Recording;
pub(crate) use rows::{Line, Message, Note, Period, PeriodKind, Row};
pub(crate) use story::{Story, TimedEdit};
pub(crate) use summary::{FIELDS, Positions, Summary};
pub(crate) use topic::Topic;
