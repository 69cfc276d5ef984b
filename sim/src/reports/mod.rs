//! Results as text for people, and as JSON for programs.
//!
//! Begin with [`RunResult`] and [`SwarmResult`]. A [`Picture`] shows what happened in a run.

// `result.rs` and `exploration.rs` are the results. `json.rs` and `human.rs` print them, the latter with
// `overview.rs`, `details.rs` and `lines.rs`.

mod details;
mod exploration;
mod human;
mod json;
mod lines;
mod overview;
mod picture;
mod result;

pub use exploration::ExplorationResult;
pub(crate) use human::test_failure;
pub(crate) use lines::labelled;
#[doc(hidden)]
pub use lines::shell_word;
pub use picture::Picture;
pub use result::{Format, RunResult, Style, SwarmResult};
