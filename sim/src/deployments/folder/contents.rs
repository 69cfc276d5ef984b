//! The bytes of a file in the page cache, and what a power cut leaves of them.

use std::ops::Range;

use crate::setup::Rng;

#[derive(Clone, Debug, Default)]
pub(super) struct Contents {
    bytes: Vec<u8>,
    /// The number of bytes at the start that are durable.
    synced: usize,
    /// The bytes before a truncation that is not durable. The system may have written all of them.
    before_truncation: Option<Vec<u8>>,
    /// Bytes that a failed sync has not written. Linux does not try again.
    unwritten: Range<usize>,
}

impl Contents {
    pub(super) fn durable(bytes: Vec<u8>) -> Self {
        Self { synced: bytes.len(), bytes, ..Self::default() }
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn write(&mut self, offset: usize, bytes: &[u8]) {
        let end = offset + bytes.len();
        self.bytes.resize(self.bytes.len().max(end), 0);
        self.bytes[offset..end].copy_from_slice(bytes);
        self.synced = self.synced.min(offset);
    }

    pub(super) fn truncate(&mut self, length: usize) {
        if length < self.bytes.len() && self.before_truncation.is_none() {
            self.before_truncation = Some(self.bytes.clone());
        }
        self.bytes.resize(length, 0);
        self.synced = self.synced.min(length);
        self.unwritten = self.unwritten.start.min(length)..self.unwritten.end.min(length);
    }

    pub(super) fn sync(&mut self) {
        (self.synced, self.before_truncation) = (self.bytes.len(), None);
    }

    pub(super) fn fail_to_sync(&mut self) {
        self.unwritten = self.synced..self.bytes.len();
    }

    /// Keeps a prefix of the bytes that are not durable. The file then ends, or continues with
    /// zeros from a sector boundary on, or with what it contained before its truncation.
    ///
    /// A real disk can also lose a page before others that it has written. A server reports that as
    /// damage, so it is a separate fault.
    pub(super) fn power_cut(&mut self, rng: &mut Rng) {
        let Self { mut bytes, synced, before_truncation, unwritten } = std::mem::take(self);
        let length = bytes.len();
        let torn = rng.between(synced as u64, length as u64) as usize;
        let kept = *rng.pick(&[synced, torn, torn, length]);
        bytes.truncate(kept);
        if let Some(before) = before_truncation.filter(|_| rng.chance(500_000)) {
            bytes.extend(before.iter().skip(kept));
        } else if kept < length && rng.chance(500_000) {
            bytes.truncate(synced.max(kept - kept % SECTOR));
            bytes.resize(length, 0);
        }
        bytes.iter_mut().take(unwritten.end).skip(unwritten.start).for_each(|byte| *byte = 0);
        *self = Self::durable(bytes);
    }

    /// Returns false if the file is empty.
    pub(super) fn flip_bit(&mut self, rng: &mut Rng) -> bool {
        let Some(last) = self.bytes.len().checked_sub(1) else { return false };
        self.bytes[rng.between(0, last as u64) as usize] ^= 1 << rng.between(0, 7);
        true
    }
}

const SECTOR: usize = 512;
