//! Recordings of real groups, for tests. A test changes one step of a correct recording, and the
//! checker must report it.
//!
//! `group.rs` runs real nodes through `scenarios.rs`, and produces a `recording.rs`. `assertions.rs` passes that to a
//! checker. `false_alarms.rs` has correct runs that a checker has once rejected.

mod assertions;
mod false_alarms;
mod group;
mod recording;
mod scenarios;

pub(crate) use assertions::{assert_reports, assert_violation, check_end};
pub(crate) use recording::{Nodes, RecordedEvent, RecordedStep, Recording, empty_end};
