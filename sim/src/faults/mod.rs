//! Faults that last: when they begin and end, and what they do to the world.
//!
//! [`schedule`] draws them second by second, [`effects`] applies them. Faults of single messages,
//! writes and steps are drawn where they occur, in the world.
//!
//! Four faults need more than one step: `conflicting_tail.rs`, `hung_follower.rs`, `lock_holder.rs` and `membership.rs`.

mod conflicting_tail;
mod effects;
mod hung_follower;
mod lock_holder;
mod membership;
mod schedule;

pub(crate) use effects::{begin, end};
pub(crate) use lock_holder::isolate_holder;
pub(crate) use membership::request_departure;
pub(crate) use schedule::{WINDOW, faults_in};
