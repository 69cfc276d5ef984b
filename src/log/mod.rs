//! Log entries, snapshots, and their storage in memory and on disk.
//!
//! Begin with `entries.rs`. `file_format.rs` defines what a node writes to disk, `scanner.rs` what
//! a crash may leave of it, and `stored.rs` the state that is restored from it.
//!
//! `memory.rs` is the log in memory, on the list of `entry_list.rs`. `snapshot.rs` and `snapshot_assembly.rs` have the
//! chunks of a snapshot. `write.rs` is what a node asks its disk to do. `reader.rs` reads the file in pieces, and
//! `restore_error.rs` has the reasons to refuse it.

mod entries;
mod entry_list;
mod file_format;
mod memory;
mod reader;
mod restore_error;
mod scanner;
mod snapshot;
mod snapshot_assembly;
mod stored;
#[cfg(test)]
pub(crate) mod testing;
mod write;

pub(crate) use self::entries::{Founding, LogSlice, Payload};
pub(crate) use self::entry_list::EntryList;
pub(crate) use self::file_format::{AutomaticReturn, HardState, Record, frame};
pub(crate) use self::memory::{Added, Log};
pub(crate) use self::snapshot::{ChunkSum, Snapshot, SnapshotId};
pub(crate) use self::snapshot_assembly::{ChunkOutcome, IncomingSnapshot, OutgoingSnapshot};

pub use self::entries::Entry;
pub use self::file_format::Preceding;
pub use self::reader::{FileReader, Outline};
pub use self::restore_error::RestoreError;
pub use self::snapshot::SnapshotHead;
pub use self::stored::Stored;
pub use self::write::Write;
