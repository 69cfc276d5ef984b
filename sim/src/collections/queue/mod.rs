//! Queues.

mod model;
mod observed;
mod operation;
mod order;
#[cfg(test)]
pub(crate) mod testing;
mod workload;

pub(crate) use observed::{contents, report};
pub use operation::QueueOperation;
pub(crate) use order::QueueOrder;
pub(crate) use workload::{NAMES, TextQueue, draw};
