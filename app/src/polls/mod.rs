//! Detects what no event reports, such as the removal of the node.
//!
//! | file | job |
//! |---|---|
//! | `conditions.rs` | the conditions, their intervals, and the task that polls each |
//! | `state.rs` | which polls are running |
//! | `obstacles.rs` | the problems with which waiting cannot make a node ready |

pub(crate) mod conditions;
pub(crate) mod obstacles;
pub(crate) mod state;
