//! The kinds of collections that clients use, one folder for each.
//!
//! A folder contains the operations of a kind as data (`operation`), the operations that clients
//! send (`workload`), how nodes report and expose such a collection (`observed`), and the rules that
//! only this kind has. `kinds` is the one list that contains every kind. Maps, remote maps and
//! records have one sequential model (`entries`), and queues have another (`queue/model`).
//!
//! Begin with `kinds`, then read `map`. `emitter` has no operations with results to compare. It
//! has a checker for deliveries instead.

mod access;
mod answer;
mod call;
pub(crate) mod emitter;
mod entries;
mod export;
mod generator;
mod items;
mod kinds;
mod map;
mod queue;
mod record;
mod remote_map;
mod result;
mod rule;
mod state;
#[cfg(test)]
pub(crate) mod testing;
mod text;

pub(crate) use entries::EntryChange;
pub(crate) use export::Exportable;
pub(crate) use generator::{Generator, LastValues};
pub(crate) use items::QueueChange;
pub(crate) use kinds::{ClientOperation, EXPORTED, rules};
pub use kinds::{Kind, Operation};
pub use map::MapOperation;
pub use queue::QueueOperation;
pub use record::RecordOperation;
pub use result::CallResult;
pub(crate) use rule::CollectionRule;
pub(crate) use state::{Change, Report, State};
