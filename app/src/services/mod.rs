//! Jobs whose callers wait for a result.
//!
//! | file | job |
//! |---|---|
//! | `requesting.rs` | `request`: pushes a request, and turns its end into a result or an error |
//! | `serving.rs` | `serve`: runs several requests at once, each with a time limit |
//! | `asking.rs` | `ask`, and the worker that answers it |
//! | `waits.rs` | how both kinds of callers wait: for room in the group, and for the end of their job |

// The reference lists the methods of `AppNode` in the order of these modules.
pub(crate) mod requesting;
mod serving;

pub(crate) mod asking;
mod waits;
