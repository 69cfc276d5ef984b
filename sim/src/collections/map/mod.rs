//! Maps.

mod observed;
mod operation;
#[cfg(test)]
pub(crate) mod testing;
mod workload;

pub(crate) use observed::{contents, report};
pub use operation::MapOperation;
pub(crate) use workload::{NAMES, Names, TextMap, draw, operation};
