//! The bytes of a file in the page cache, and what a power cut leaves of them.

use std::ops::Range;

use hamok::internal::SortedMap;

use crate::setup::Rng;
use crate::world::sectors::{Order, SECTOR, lose_sectors};

#[derive(Clone, Debug, Default)]
pub(crate) struct Contents {
    bytes: Vec<u8>,
    /// The number of bytes at the start that are durable.
    synced: usize,
    /// Its length at each sync while it was the log, in ascending order.
    syncs_as_log: Vec<usize>,
    /// The bytes before a truncation that is not durable. The system may have written all of them.
    before_truncation: Option<Vec<u8>>,
    /// What failed syncs have not written, by sector. Linux does not try again.
    gaps: SortedMap<usize, Gap>,
    /// The sectors that a write has changed in place, and that no sync has written since.
    overwritten: SortedMap<usize, Overwritten>,
}

#[derive(Clone, Debug)]
struct Overwritten {
    durable: Vec<u8>,
    /// Whether the next sync writes it. It does not after a failed one, unless a process has written it again.
    is_dirty: bool,
}

/// Bytes of one sector that are in the cache, while the disk has zeros.
#[derive(Clone, Debug)]
struct Gap {
    bytes: Range<usize>,
    /// Whether a process has overwritten the sector since, so that the next sync writes it.
    is_dirty: bool,
}

impl Contents {
    pub(super) fn durable(bytes: Vec<u8>) -> Self {
        Self { synced: bytes.len(), bytes, ..Self::default() }
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn unsynced_bytes(&self) -> usize {
        self.bytes.len() - self.synced
    }

    /// Returns the order in which a power cut may find the appends to this log written.
    pub(crate) fn order_of_log(&self) -> Order {
        Order::of_log(&self.bytes, self.synced)
    }

    pub(crate) fn write(&mut self, offset: usize, bytes: &[u8]) {
        if offset > self.bytes.len() {
            self.bytes.resize(offset, 0);
        }
        let (within, appended) = bytes.split_at(bytes.len().min(self.bytes.len() - offset));
        if !within.is_empty() {
            self.overwrite(offset, within);
        }
        self.bytes.extend_from_slice(appended);
    }

    fn overwrite(&mut self, offset: usize, bytes: &[u8]) {
        let range = offset..offset + bytes.len();
        for sector in sectors_of(&range) {
            if let Some(gap) = self.gaps.get_mut(&sector) {
                gap.is_dirty = true;
            }
            if let Some(overwritten) = self.overwritten.get_mut(&sector) {
                overwritten.is_dirty = true;
            }
        }

        // A disk writes a sector completely or not at all, so equal bytes remain durable.
        if self.bytes[range.clone()] == *bytes {
            return;
        }
        for sector in sectors_of(&range).take_while(|sector| sector * SECTOR < self.synced) {
            let durable = &self.bytes[sector * SECTOR..self.synced.min((sector + 1) * SECTOR)];
            self.overwritten
                .entry(sector)
                .or_insert_with(|| Overwritten { durable: durable.to_vec(), is_dirty: true });
        }
        self.bytes[range].copy_from_slice(bytes);
    }

    /// Returns whether a sync has covered these bytes, as they are now.
    #[cfg(feature = "adapters")]
    pub(crate) fn is_synced(&self, range: &Range<usize>) -> bool {
        let is_unchanged = |(sector, Overwritten { durable, .. }): (&usize, &Overwritten)| {
            let start = range.start.max(sector * SECTOR);
            let end = range.end.min((sector + 1) * SECTOR);
            let within = start - sector * SECTOR..end - sector * SECTOR;
            durable.get(within) == self.bytes.get(start..end)
        };
        range.end <= self.synced && self.overwritten.range(sectors_of(range)).all(is_unchanged)
    }

    /// Returns whether a failed sync has left any of these bytes unwritten.
    #[cfg(feature = "adapters")]
    pub(crate) fn has_gap(&self, range: &Range<usize>) -> bool {
        let overlaps = |gap: &Gap| gap.bytes.start < range.end && range.start < gap.bytes.end;
        let mut overwritten = self.overwritten.range(sectors_of(range));
        self.gaps.values().any(overlaps) || overwritten.any(|(_, sector)| !sector.is_dirty)
    }

    pub(crate) fn truncate(&mut self, length: usize) {
        if length < self.bytes.len() && self.before_truncation.is_none() {
            self.before_truncation = Some(self.bytes.clone());
        }
        self.bytes.resize(length, 0);
        self.synced = self.synced.min(length);
        self.syncs_as_log.retain(|synced| *synced <= length);

        for gap in self.gaps.values_mut() {
            gap.bytes.end = gap.bytes.end.min(length);
        }
        self.gaps.retain(|_, gap| !gap.bytes.is_empty());

        for (sector, overwritten) in self.overwritten.iter_mut() {
            overwritten.durable.truncate(length.saturating_sub(sector * SECTOR));
        }
        self.overwritten.retain(|_, sector| !sector.durable.is_empty());
    }

    pub(crate) fn sync(&mut self) {
        self.synced = self.bytes.len();
        self.before_truncation = None;
        self.overwritten.retain(|_, sector| !sector.is_dirty);
        self.gaps.retain(|_, gap| !gap.is_dirty);
    }

    pub(super) fn sync_as_log(&mut self) {
        self.sync();
        if self.syncs_as_log.last() != Some(&self.synced) {
            self.syncs_as_log.push(self.synced);
        }
    }

    pub(crate) fn fail_to_sync(&mut self) {
        for gap in self.gaps.values_mut() {
            gap.is_dirty = false;
        }
        for sector in self.overwritten.values_mut() {
            sector.is_dirty = false;
        }

        let mut start = self.synced;
        while start < self.bytes.len() {
            let sector = start / SECTOR;
            let end = self.bytes.len().min((sector + 1) * SECTOR);
            let gap = self.gaps.entry(sector).or_insert(Gap { bytes: start..end, is_dirty: false });
            gap.bytes.end = end;
            start = end;
        }
    }

    /// Keeps a prefix of the bytes that are not durable. The file then ends, or continues with
    /// zeros from a sector boundary on, or with what it contained before its truncation.
    ///
    /// If the bytes reach the disk in any order, it may lose any of their sectors instead. A sector that was changed in
    /// place has its former or its new bytes.
    pub(crate) fn power_cut(&mut self, order: Order, rng: &mut Rng) {
        let Self { mut bytes, synced, before_truncation, gaps, overwritten, .. } =
            std::mem::take(self);
        for (sector, Overwritten { durable, is_dirty }) in overwritten {
            if !is_dirty || rng.chance(500_000) {
                for (byte, former) in bytes.iter_mut().skip(sector * SECTOR).zip(durable) {
                    *byte = former;
                }
            }
        }

        let length = bytes.len();
        let torn = rng.between(synced as u64, length as u64) as usize;
        let kept = *rng.pick(&[synced, torn, torn, length]);
        bytes.truncate(kept);

        if let Some(before) = before_truncation
            && rng.chance(500_000)
        {
            bytes.extend(before.iter().skip(kept));
        } else if order == Order::Any && rng.chance(700_000) {
            lose_sectors(&mut bytes, synced, rng);
        } else if kept < length && rng.chance(500_000) {
            bytes.truncate(synced.max(kept - kept % SECTOR));
            bytes.resize(length, 0);
        }

        for gap in gaps.into_values() {
            let is_written = gap.is_dirty && gap.bytes.end <= kept;
            let end = gap.bytes.end.min(bytes.len());
            if !is_written && let Some(lost) = bytes.get_mut(gap.bytes.start..end) {
                lost.fill(0);
            }
        }
        *self = Self::durable(bytes);
    }

    /// Does nothing if too few sectors are unsynced.
    pub(super) fn leave_gap(&mut self) {
        if self.unsynced_bytes() < 6 * SECTOR {
            return;
        }

        let start = self.synced.midpoint(self.bytes.len()).next_multiple_of(SECTOR);
        self.bytes[start..start + SECTOR].fill(0);
        self.sync();
    }

    /// Writes the unsynced sectors, except for an early one. Returns false if too few are unsynced.
    pub(super) fn lose_early_sector(&mut self, rng: &mut Rng) -> bool {
        if self.unsynced_bytes() < 3 * SECTOR {
            return false;
        }

        let latest = self.synced + self.unsynced_bytes() / 2;
        let lost = rng.between(self.synced as u64, latest as u64) as usize;
        let sector = lost - lost % SECTOR;
        self.bytes[sector.max(self.synced)..sector + SECTOR].fill(0);
        self.sync();
        true
    }

    /// Returns what a power cut could have left just before each of its syncs, the latest first: everything but the
    /// first sector of the appends since the sync before. Leaves out what follows damage.
    pub(super) fn past_power_cuts(&self) -> impl Iterator<Item = Vec<u8>> {
        self.syncs_as_log.windows(2).rev().filter_map(|syncs| {
            let begin = syncs[0];
            let end = syncs[1];
            let lost = begin..(begin + 1).next_multiple_of(SECTOR);
            // The small records of a write come first, so a later record then begins behind the loss.
            if lost.len() > SECTOR / 2
                || lost.end >= end
                || Order::of_log(&self.bytes[..end], begin) != Order::Any
            {
                return None;
            }

            let mut bytes = self.bytes[..end].to_vec();
            bytes[lost].fill(0);
            Some(bytes)
        })
    }

    /// Returns its bytes with zeroed sectors, behind which an append has begun after a sync, and was synced itself.
    pub(super) fn with_zeroed_sectors(&self, rng: &mut Rng) -> Option<Vec<u8>> {
        // Few appends behind the zeros are the hardest to find.
        let (_, followed) = self.syncs_as_log.split_last()?;
        let appends = rng.magnitude(1, followed.len().max(1) as u64) as usize;
        let sectors = *followed.get(followed.len().checked_sub(appends)?)? / SECTOR;
        let first = sectors.checked_sub(*rng.pick(&[1, 1, 2, 3]))?;

        let mut bytes = self.bytes.clone();
        let zeroed = &mut bytes[first * SECTOR..(first + 1 + rng.below(sectors - first)) * SECTOR];
        let has_data = zeroed.iter().any(|byte| *byte != 0);
        zeroed.fill(0);
        has_data.then_some(bytes)
    }

    /// Returns false if the file is empty.
    pub(super) fn flip_bit(&mut self, rng: &mut Rng) -> bool {
        let Some(last) = self.bytes.len().checked_sub(1) else { return false };
        self.bytes[rng.between(0, last as u64) as usize] ^= 1 << rng.between(0, 7);
        true
    }
}

fn sectors_of(bytes: &Range<usize>) -> Range<usize> {
    bytes.start / SECTOR..bytes.end.div_ceil(SECTOR)
}

#[cfg(feature = "adapters")]
#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Draws, Stream};

    /// Returns each first byte that a power cut can leave in the second sector.
    fn outcomes(contents: &Contents) -> Vec<u8> {
        let mut bytes = Vec::from_iter((0..20).map(|seed| {
            let mut cut = contents.clone();
            cut.power_cut(Order::Any, &mut Draws::new(seed, &[]).rng(Stream::Crash, 0, 0));
            cut.bytes()[SECTOR]
        }));
        bytes.sort_unstable();
        bytes.dedup();
        bytes
    }

    #[test]
    fn bytes_in_place_are_durable_after_a_sync_but_not_after_a_failed_one() {
        let range = SECTOR..SECTOR + 1;
        let mut contents = Contents::durable(vec![1; 3 * SECTOR]);
        contents.write(SECTOR, &[2]);
        assert_eq!(outcomes(&contents), [1, 2]);
        assert!(!contents.is_synced(&range) && contents.is_synced(&(SECTOR + 1..3 * SECTOR)));

        contents.fail_to_sync();
        contents.sync();
        assert_eq!(outcomes(&contents), [1]);
        assert!(contents.has_gap(&range));

        contents.write(SECTOR, &[2]);
        contents.sync();
        assert_eq!(outcomes(&contents), [2]);
        assert!(contents.is_synced(&range) && !contents.has_gap(&range));
    }
}
