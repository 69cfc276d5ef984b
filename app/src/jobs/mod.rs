//! Workers of a job queue. `services/` has the calls of those who wait for a result.
//!
//! | file | job |
//! |---|---|
//! | `workers.rs` | `work`: claims jobs, runs the function, and decides how an attempt ends |
//! | `storing.rs` | stores the result of a job, and sends it again if the group had no room |
//! | `room.rs` | waits until the group has room for a push or a result, and reports that wait as a problem |
//! | `state.rs` | the wait queues and the running attempts of the process |

pub(crate) mod room;
pub(crate) mod state;
pub(crate) mod storing;
pub(crate) mod workers;
