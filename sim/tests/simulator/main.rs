//! The simulator as its users see it. One program, since each one is linked separately.

mod application;
#[cfg(feature = "command")]
mod campaigns;
mod check;
#[cfg(feature = "command")]
mod command;
#[cfg(feature = "command")]
mod deployments;
mod false_claims;
mod fixed_seeds;
mod group_loss;
mod library;
mod machine_replacement;
mod mistakes;
mod page;
mod progress;
mod random_programs;
#[cfg(feature = "command")]
mod readme;
mod reasons;
mod regressions;
#[cfg(feature = "command")]
mod schedules;
mod story;
mod variants;
mod verdicts;
