//! Consumers of a queue: `next_value` and `consume`.
//!
//! | file | job |
//! |---|---|
//! | `consumers.rs` | pops for all tasks that wait for one queue, and passes the value of a dropped wait on to the next one |
//! | `state.rs` | the wait queue of each queue, with the popped values that no wait has taken |

pub(crate) mod consumers;
pub(crate) mod state;
