//! Selects the entries that a read of a range returns.

use alloc::vec::Vec;

use crate::collections::call::Failure;
use crate::collections::results::entries;
use crate::commands::{Answer, AnswerData, Window};
use crate::tables::IndexedRange;
use crate::types::KeyValue;

/// Consecutive entries of a range.
pub(super) struct RangeAnswer {
    pub(super) entries: Vec<KeyValue>,
    pub(super) first_rank: usize,
    /// The number of entries in the range.
    pub(super) total: usize,
}

impl RangeAnswer {
    pub(super) fn read(range: &IndexedRange<'_>, window: &Window) -> Self {
        let (start, limit) = match window {
            Window::From { rank, limit } => (range.len().min(*rank), *limit),
            Window::After { key, limit } => (range.ranks_of(key).end, *limit),
            Window::Around { key, distance } => {
                // One page has to contain the key and both sides.
                let (ranks, distance) = (range.ranks_of(key), ((PAGE_LEN - 1) / 2).min(*distance));
                let start = ranks.start.saturating_sub(distance);
                (start, ranks.end + distance - start)
            }
        };
        let entries = range.slice(start..start + limit.min(PAGE_LEN)).cloned().collect();
        Self { entries, first_rank: start, total: range.len() }
    }

    /// Stores the two numbers as a last entry, so that the answers of all other calls stay small. The answer
    /// to a read never leaves its process.
    pub(super) fn encode(mut self) -> AnswerData {
        let [first_rank, total] = [self.first_rank, self.total].map(|it| (it as u64).to_le_bytes());
        self.entries.push(KeyValue::new(&first_rank, &total));
        AnswerData::Entries(self.entries.into())
    }

    pub(super) fn decode(answer: Answer) -> Result<Self, Failure> {
        let mut entries = entries(answer)?;
        let last = entries.pop().ok_or(Failure::WrongReply)?;
        let (Ok(first_rank), Ok(total)) = (last.key().try_into(), last.value().try_into()) else {
            return Err(Failure::WrongReply);
        };
        let [first_rank, total] = [first_rank, total]
            .map(|it| usize::try_from(u64::from_le_bytes(it)).unwrap_or(usize::MAX));
        Ok(Self { entries, first_rank, total })
    }
}

/// The most entries that one read of a range or a prefix returns.
pub(super) const PAGE_LEN: usize = 1024;
