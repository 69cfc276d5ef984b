//! The kinds of collections that clients use, one file for each.
//!
//! A file contains the operations of a kind as data, the operations that clients send, and how nodes
//! report and expose such a collection. `kinds` is the one list that contains every kind. Maps,
//! remote maps and records have one sequential model (`access`), and queues have another (`queue`).
//! `queue_order` and `execution_order` contain the rules that only one kind has.
//!
//! Begin with `kinds`, then read `map`. `emitter` has no operations with results to compare. It
//! has a checker for deliveries instead.

// All kinds use `generator.rs` to draw operations, `call.rs` and `result.rs` for calls and their results, `state.rs`
// for contents and changes, `export.rs` for copies, `rule.rs` for their own rules, and `text.rs` for reports.
// `record.rs` and `remote_map.rs` are further kinds.

mod access;
mod call;
pub(crate) mod emitter;
mod execution_order;
mod export;
mod generator;
mod kinds;
mod map;
mod queue;
mod queue_order;
mod record;
mod remote_map;
mod result;
mod rule;
mod state;
#[cfg(test)]
pub(crate) mod testing;
mod text;

pub(crate) use export::Exportable;
pub(crate) use generator::{Generator, LastValues};
pub(crate) use kinds::{ClientOperation, EXPORTED, rules};
pub use kinds::{Kind, Operation};
pub use map::MapOperation;
pub use queue::QueueOperation;
pub(crate) use queue_order::QUEUE_ORDER;
pub use record::RecordOperation;
pub(crate) use remote_map::{PLAIN, WITH_ROW, fence_of};
pub use result::CallResult;
pub(crate) use rule::CollectionRule;
pub(crate) use state::{Change, Report, State};
