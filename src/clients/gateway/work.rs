//! Counts the bytes and entries that a gateway touches. The budgets of a step and of a user are in these units.

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Work {
    /// What was decoded, checked, searched or copied.
    pub(super) bytes: u64,
    /// The entries, follows and followers that were looked up.
    pub(super) entries: u64,
}

impl Work {
    /// Returns the number of bytes that could be copied in the same time.
    pub(super) fn total(self) -> u64 {
        self.bytes + self.entries * ENTRY_WORK
    }
}

/// The work after which a step decodes no further frame, checks no further call, or sends no further frame.
pub(super) const STEP_WORK: u64 = 1 << 20;

/// The work to find an entry, in bytes.
pub(super) const ENTRY_WORK: u64 = 256;
/// The memory of a decoded item of CBOR.
pub(super) const DECODED_ITEM_BYTES: u64 = 32;
/// The memory of an item of the history, without its key and its message.
pub(super) const HISTORY_ITEM_BYTES: u64 = 96;
/// A byte whose type is checked counts this many times.
pub(super) const CHECK_WEIGHT: u64 = 8;
