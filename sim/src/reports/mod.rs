//! Results as text for people, and as JSON for programs.
//!
//! Begin with [`RunResult`] and [`SwarmResult`]. A [`Picture`] shows what happened in a run.

// `result.rs` and `exploration.rs` are the results. `json.rs` and `human.rs` print them, the latter with
// `overview.rs`, `details.rs` and `lines.rs`. Both use `timing.rs`. `picture/` draws a run.

mod details;
mod exploration;
mod human;
mod json;
pub(crate) mod lines;
mod overview;
mod picture;
mod result;
mod timing;

pub use exploration::ExplorationResult;
pub(crate) use human::test_failure;
pub(crate) use lines::{counted, labelled, shell_word};
pub(crate) use overview::outcomes;
pub use picture::Picture;
pub use result::{Format, RunResult, Style, SwarmResult};
