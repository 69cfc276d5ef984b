//! The data folder: its lock, the id of the node, and the log.
//!
//! A [`Folder`] turns the [`DiskJob`]s of a server into file [`Operation`]s, which the adapter
//! performs. With the feature `os`, `os::Disk` performs them on a thread.

// - `job.rs` is what a server asks for, and `operation.rs` what an adapter performs. `folder.rs` turns one into the
//   other, by running `run.rs` on the calls of `files.rs`.
// - `log.rs` appends to the log, and replaces it. At a start, `inherited.rs` makes the log of the earlier process
//   durable, and `gap.rs` keeps the bytes that a power cut has cut off.
// - `kept.rs` has the copies of the logs that the player of a lobby has displaced.

mod files;
mod folder;
mod gap;
mod inherited;
mod job;
mod kept;
mod log;
mod operation;
mod run;

#[cfg(feature = "os")]
pub(crate) use self::files::{Host, Wait};
pub use self::folder::Folder;
pub use self::job::{DiskError, DiskJob, Done};
pub(crate) use self::job::{Displacement, Ending, Job, KeptLabel, Outcome};
pub use self::operation::{File, KeptFile, Operation, Reply};
#[cfg(feature = "os")]
pub(crate) use self::run::run;
