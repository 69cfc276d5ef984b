//! The parts of `update`: a function changes a value in its own process, and a compare-and-swap stores the result.
//!
//! It is not part of the stable API. `subject.rs` has what is updated, and `batch.rs` turns functions into one transaction.
//! `overlap.rs` decides which of them may share it, and which calls must wait for them.
//! `single.rs` runs one function without futures. For many, `line/` makes the
//! decisions, `queue.rs` has the calls with which processes take turns, and `hamok-app` carries them out.

mod batch;
pub mod line;
mod overlap;
pub(crate) mod queue;
mod single;
pub(crate) mod subject;

pub use self::batch::{Batch, Verdict};
pub use self::overlap::{Footprint, Keys};
pub use self::queue::{LineId, Queue};
pub use self::single::Update;
pub use self::subject::{State, Subject, Updatable};
