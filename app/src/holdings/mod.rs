//! What locks and jobs have in common. A *holding* is a request for a lock, or a claim for a job.
//!
//! | file | job |
//! |---|---|
//! | `keeper.rs` | the task that sends, extends and releases one holding, also after a lost reply or a dropped guard |
//! | `holding.rs` | the state of one holding, which its keeper shares with the guard or the worker |
//! | `state.rs` | all holdings of the process, and whether it may get more |

pub(crate) mod holding;
pub(crate) mod keeper;
pub(crate) mod state;
