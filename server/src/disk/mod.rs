//! The data folder.

mod job;

pub use self::job::{DiskError, DiskJob, Done};
pub(crate) use self::job::{Job, Outcome};
