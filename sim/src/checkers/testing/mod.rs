//! Recordings of real groups, for tests. A test changes one step of a correct recording, and the
//! checker must report it.

mod assertions;
mod false_alarms;
mod group;
mod recording;
mod scenarios;

pub(crate) use assertions::{assert_reports, assert_violation, check_end};
pub(crate) use recording::{Nodes, RecordedEvent, RecordedStep, Recording, empty_end};
