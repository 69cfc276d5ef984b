//! Scripted tests of small groups without random faults, in which the result and its time are known exactly.
//!
//! Each test draws its sizes, roles, disks, links and forms of addresses.
//!
//! `stage.rs` starts the servers. The tests are about `founding.rs`, `joining.rs`, `seats.rs`, `conflicts.rs`,
//! `diagnoses.rs`, `endings.rs` and `lobbies.rs`.

mod conflicts;
mod diagnoses;
mod endings;
mod founding;
mod joining;
mod lobbies;
mod seats;
mod stage;
