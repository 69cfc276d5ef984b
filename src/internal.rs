//! What only the other crates of hamok need. Any release may change it.

pub use crate::clients::client::Coverage;
pub use crate::collections::{SentResult, ServiceLimits, UncheckedRecord, update as update_parts};
pub use crate::commands::{KeySpan, RoomFor, SpanSet};
pub use crate::interface::{AdminRequest, EntryContent, EntryWrite};
pub use crate::log::{Entry, SnapshotHead};
pub use crate::remote::PLAIN_STORE_WARNING;
pub use crate::types::{LobbyPolicy, RecentMap, Sequential, SortedMap, SortedSet};
pub use crate::wire::{DurabilityClaim, LogPart};

pub mod describe {
    pub use crate::describe::*;
}
