//! Takes a call from its caller to the node, and its result back.
//!
//! | file | job |
//! |---|---|
//! | `scheduler.rs` | decides when a call is sent, waits for its turn, is repeated, is withdrawn or times out |
//! | `pending.rs` | one call without a result |
//! | `lane.rs`, `waiting.rs` | the calls that wait for their turn |
//! | `order.rs` | the calls that wait for an earlier update |
//! | `retry.rs` | which failures are temporary, and the pause after them; the scheduler has the exceptions |
//! | `interruption.rs` | the events of a client that fail all waiting work: a refusal, or another user |
//! | `state.rs` | what callers share with the scheduler |
//! | `inbox.rs` | the calls and tasks that the backend has not taken yet |
//! | `pops.rs` | counts the pops under way, so that a shutdown can wait for them |
//! | `acquisitions.rs` | recognizes a request for a lock, or a claim, whose reply was lost |

pub(crate) mod acquisitions;
pub(crate) mod inbox;
pub(crate) mod interruption;
mod lane;
mod order;
pub(crate) mod pending;
pub(crate) mod pops;
pub(crate) mod retry;
pub(crate) mod scheduler;
pub(crate) mod state;
mod waiting;
