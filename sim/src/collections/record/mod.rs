//! Records.

mod instance;
mod observed;
mod operation;
#[cfg(test)]
pub(crate) mod testing;
mod workload;

pub(crate) use instance::TextRecord;
pub(crate) use observed::{contents, report};
pub use operation::RecordOperation;
pub(crate) use workload::{NAMES, draw};
