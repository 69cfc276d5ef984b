//! Scripted tests of whole servers, which compare results, figures and times with expected ones.
//!
//! `stage.rs` is the world of one test. A test may add a `terminal.rs` whose bytes it chooses, a `relay.rs`, or a
//! `bare.rs` machine. The tests are about:
//!
//! - connections: `dialing.rs`, `links.rs`, `sending.rs`, `receiving.rs` and `visitors.rs`;
//! - the life of a server: `starts.rs`, `waits.rs`, `disks.rs` and `handles.rs`;
//! - problems: `members.rs`, `state.rs` and `measurements.rs`.

mod bare;
mod dialing;
mod disks;
mod handles;
mod links;
mod measurements;
mod members;
mod receiving;
mod relay;
mod sending;
mod stage;
mod starts;
mod state;
mod terminal;
mod visitors;
mod waits;
