//! The disk of one node: when writes become durable, and what a crash leaves.

use std::collections::VecDeque;

use hamok::embedding::{Preceding, RestoreError, Stored, Write, WriteId};
use hamok::internal::SortedSet;

use super::sectors::{Order, SECTOR, lose_sectors};
use crate::setup::{Draws, Fault, Plan, Rng, SimTime, Stream};

/// The disk of one node. It contains one file.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    /// The durable writes that make up the file.
    file: Vec<Write>,
    /// The positions of those that shared their sync with the write before them.
    batched: SortedSet<usize>,
    /// The part of an interrupted write after them. It stays until the next file replaces this one.
    torn: Vec<u8>,
    pending: VecDeque<Write>,
    /// What the last crash left of the file.
    old_copy: Vec<Write>,
    /// The time when the last pending write becomes durable.
    last_due: SimTime,
    written: u64,
    slow: u64,
    bursty: u64,
    healed: bool,
    /// A write failed. All later ones fail, too, until the node restarts.
    failed: bool,
}

/// The bytes of a file.
#[derive(Default)]
struct Encoded {
    bytes: Vec<u8>,
    /// The size of the file at its last sync.
    synced: usize,
    /// The number of bytes that a later write shows as synced.
    shown_as_synced: usize,
}

/// What a crash left on disk.
#[derive(Debug)]
pub(crate) struct CrashImage {
    /// The decoded file.
    pub(crate) image: Stored,
    /// What happened to the file beyond the crash. If the file is damaged, the image is empty.
    pub(crate) fault: Option<Fault>,
}

/// The reason why the file does not contain what was written.
#[derive(Debug, PartialEq)]
pub(crate) enum DiskError {
    Unreadable(RestoreError),
    /// The decoded file differs from the result of its writes.
    Differs,
    /// The file was damaged, and was decoded.
    UndetectedDamage,
}

impl Disk {
    /// Starts a write. Returns the time when it becomes durable.
    pub(crate) fn write(
        &mut self,
        plan: &Plan,
        draws: &Draws,
        now: SimTime,
        node: u64,
        write: Write,
    ) -> SimTime {
        let number = self.written;
        self.written += 1;
        // Some images only make the file smaller. A crash may come before they have replaced it.
        let is_late = draws.chance(LATE_IMAGES, Stream::LateImage, node, number);
        let appended = if is_late { write.to_append() } else { None };
        self.pending.push_back(appended.unwrap_or(write));
        let (low, high) = if self.healed { plan.healed_disk() } else { plan.disk };
        let mut due = now.plus(draws.between(low, high, Stream::DiskLatency, node, number));
        if self.slow > 0 {
            let longer = draws.rng(Stream::DiskLatency, node, number).magnitude(50_000, SLOWEST);
            due = now.plus(longer.max(plan.longest_hang() * u64::from(!self.healed)));
        }
        if self.bursty > 0 {
            due = SimTime::from_micros(due.micros().next_multiple_of(BURST));
        }
        self.last_due = self.last_due.max(due);
        self.last_due
    }

    /// Returns the number of the last write, counted from 0.
    pub(crate) fn last_number(&self) -> u64 {
        self.written - 1
    }

    /// Lets no further write become durable before this time.
    pub(crate) fn hang_until(&mut self, end: SimTime) {
        self.last_due = self.last_due.max(end);
    }

    /// Fails all writes from now on.
    pub(crate) fn fail(&mut self) {
        self.failed = true;
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.failed
    }

    /// Replaces the disk by an empty one. Faults that have begun continue, and no draw is repeated.
    pub(crate) fn erase(&mut self) {
        let Self { written, slow, bursty, healed, .. } = *self;
        *self = Self { written, slow, bursty, healed, ..Self::default() };
    }

    /// Returns the file as it was when the node last started, if the node has started before.
    pub(crate) fn old_copy(&self) -> Option<Vec<Write>> {
        (!self.old_copy.is_empty()).then(|| self.old_copy.clone())
    }

    /// Replaces the file by an older copy. Returns its content.
    pub(crate) fn restore(&mut self, copy: Vec<Write>) -> Stored {
        self.file = copy;
        self.batched.clear();
        self.torn.clear();
        content_of(&self.file).expect("the copy was a valid file")
    }

    /// Returns whether the disk confirms the write `id` now. During a burst, it only confirms the
    /// last durable write.
    pub(crate) fn confirms(&self, id: WriteId, now: SimTime) -> bool {
        !self.failed
            && (self.bursty == 0
                || self.last_due > now
                || self.pending.back().is_none_or(|last| last.id() == id))
    }

    /// Marks the write `id` and all earlier ones as confirmed, unless the write was confirmed before
    /// or lost in a crash. Returns the newly confirmed ones.
    pub(crate) fn confirm(&mut self, id: WriteId) -> &[Write] {
        let count =
            self.pending.iter().position(|write| write.id() == id).map_or(0, |last| last + 1);
        self.store(count)
    }

    /// Moves this many pending writes into the file. Returns those that are still part of it.
    fn store(&mut self, count: usize) -> &[Write] {
        let mut first = self.file.len();
        for write in self.pending.drain(..count) {
            if write.starts_file() {
                self.file.clear();
                self.batched.clear();
                self.torn.clear();
                first = 0;
            } else if self.file.len() > first {
                self.batched.insert(self.file.len());
            }
            self.file.push(write);
        }
        &self.file[first..]
    }

    /// Crashes the disk. A prefix of the pending writes survives, possibly with a part of the next
    /// ones. With `may_lose`, a fault may also damage the file.
    ///
    /// # Errors
    /// If the file cannot be decoded, or differs from what was written.
    pub(crate) fn crash(
        &mut self,
        plan: &Plan,
        draws: &Draws,
        key: (u64, u64),
        may_lose: bool,
    ) -> Result<CrashImage, DiskError> {
        let (node, start) = key;
        self.failed = false;
        let kept =
            draws.between(0, self.pending.len() as u64, Stream::SurvivingWrites, node, start);
        self.store(usize::try_from(kept).expect("at most all pending writes survive"));

        let mut file = self.encode();
        let image = Stored::decode(&file.bytes).map_err(DiskError::Unreadable)?;
        if image != content_of(&self.file)? {
            return Err(DiskError::Differs);
        }

        let occurs = |fault| draws.chance(plan.rate(fault), fault.stream(), node, start);
        if occurs(Fault::BitRot) && may_lose && !file.bytes.is_empty() {
            file.damage(&mut draws.rng(Stream::BitRot, node, start));
            return match Stored::decode(&file.bytes) {
                Ok(_) => Err(DiskError::UndetectedDamage),
                Err(_) => Ok(self.discard(Fault::BitRot)),
            };
        }

        let length = file.bytes.len();
        let first_end = self.append_unfinished(&mut file, kept > 0);
        self.pending.clear();
        self.old_copy.clone_from(&self.file);

        let mut bytes = file.bytes;
        let rng = &mut draws.rng(Stream::TornWrite, node, start);
        let may_be_damaged =
            occurs(Fault::LostSectors) && Order::of_log(&bytes, length) != Order::Any;
        let fault = if !self.torn.is_empty() || first_end == length {
            None
        } else if occurs(Fault::LostSectors) && (may_lose || !may_be_damaged) {
            lose_sectors(&mut bytes, length, rng);
            Some(Fault::LostSectors)
        } else if occurs(Fault::TornWrite) {
            bytes.truncate(first_end);
            tear(&mut bytes, length, rng);
            Some(Fault::TornWrite)
        } else {
            None
        };

        if fault.is_some() {
            self.torn = bytes[length..].to_vec();
        }
        bytes.truncate(length);
        match self.decode_with_torn(bytes, image) {
            Ok(image) => Ok(CrashImage { image, fault }),
            Err(_) if may_be_damaged && fault == Some(Fault::LostSectors) => {
                Ok(self.discard(Fault::LostSectors))
            }
            Err(error) => Err(DiskError::Unreadable(error)),
        }
    }

    /// Decodes the file with the remains of its interrupted writes. `image` is its content without them.
    fn decode_with_torn(&self, mut bytes: Vec<u8>, image: Stored) -> Result<Stored, RestoreError> {
        if self.torn.is_empty() {
            return Ok(image);
        }
        bytes.extend_from_slice(&self.torn);
        Stored::decode(&bytes)
    }

    fn encode(&self) -> Encoded {
        let mut file = Encoded::default();
        for (position, write) in self.file.iter().enumerate() {
            if !self.batched.contains(&position) {
                file.sync();
            }
            file.append(write);
        }
        file
    }

    /// Appends the unfinished writes up to the next image. All share one sync, also with the last writes of the
    /// file if those were unfinished, too. Returns the end of the first one that has records.
    fn append_unfinished(&self, file: &mut Encoded, continues_batch: bool) -> usize {
        if !continues_batch {
            file.sync();
        }

        let begin = file.bytes.len();
        let mut first_end = begin;
        for write in self.pending.iter().take_while(|write| !write.starts_file()) {
            file.append(write);
            if first_end == begin {
                first_end = file.bytes.len();
            }
        }
        first_end
    }

    /// Erases a damaged disk.
    fn discard(&mut self, fault: Fault) -> CrashImage {
        self.erase();
        CrashImage { image: Stored::new(), fault: Some(fault) }
    }

    pub(crate) fn set_slow(&mut self, slow: bool) {
        self.slow = if slow { self.slow + 1 } else { self.slow.saturating_sub(1) };
    }

    pub(crate) fn set_bursty(&mut self, bursty: bool) {
        self.bursty = if bursty { self.bursty + 1 } else { self.bursty.saturating_sub(1) };
    }

    /// Ends all faults permanently.
    pub(crate) fn heal(&mut self) {
        self.healed = true;
        self.slow = 0;
        self.bursty = 0;
        if self.pending.is_empty() {
            self.last_due = SimTime::ZERO;
        }
    }
}

/// Returns the result of these writes.
pub(super) fn content_of(file: &[Write]) -> Result<Stored, DiskError> {
    let mut stored = Stored::new();
    file.iter().try_for_each(|write| stored.apply(write)).map_err(DiskError::Unreadable)?;
    Ok(stored)
}

/// Interrupts the write from `begin` on. It leaves a prefix, or the full length with zeros from a
/// sector boundary on.
fn tear(file: &mut Vec<u8>, begin: usize, rng: &mut Rng) {
    let cut = begin + rng.below(file.len() - begin);
    if rng.chance(500_000) {
        file.truncate(cut);
    } else {
        let boundary = if cut - begin < SECTOR { begin } else { cut / SECTOR * SECTOR };
        file[boundary.max(begin)..].fill(0);
    }
}

impl Encoded {
    fn sync(&mut self) {
        self.synced = self.bytes.len();
    }

    fn append(&mut self, write: &Write) {
        let begin = self.bytes.len();
        let preceding = if begin == self.synced { Preceding::Synced } else { Preceding::Unsynced };
        write.encode_append(preceding, &mut self.bytes);

        if let Some(kind) = self.bytes.get(begin)
            && (preceding == Preceding::Synced || *kind == UNMARKED_FRAME)
        {
            self.shown_as_synced = begin;
        }
        if write.starts_file() {
            self.sync();
        }
    }

    /// Flips a bit, or erases a sector that the file shows as synced. A later erased sector would look like an
    /// interrupted write.
    fn damage(&mut self, rng: &mut Rng) {
        let sectors = self.shown_as_synced / SECTOR;
        if sectors > 0 && rng.chance(500_000) {
            let begin = rng.below(sectors) * SECTOR;
            self.bytes[begin..begin + SECTOR].fill(0);
        } else {
            let offset = rng.below(self.bytes.len());
            self.bytes[offset] ^= 1 << rng.below(8);
        }
    }
}

/// The chance that the next crash comes before an image has replaced the file.
const LATE_IMAGES: u32 = 300_000;
/// The maximum latency of a write on a slow disk.
const SLOWEST: u64 = 5_000_000;
/// The interval between two bursts of confirmations.
const BURST: u64 = 700_000;
/// The first byte of a frame that does not record whether it follows a sync.
const UNMARKED_FRAME: u8 = 1;

#[cfg(test)]
mod tests {
    use hamok::embedding::{Bootstrap, Incarnation, Input, Output, RequestId};
    use hamok::{Config, Map, Node, NodeId, Ticks};

    use super::*;
    use crate::setup::parts_of;
    use crate::world::testing::calm_plan;

    /// Returns the writes of a single node that gets values of many sizes.
    fn writes(count: usize) -> Vec<Write> {
        let map: Map<u64, String> = Map::new("m");
        let config = Config::latest(NodeId::new(1), Incarnation::new(7), Bootstrap::Found);
        let mut node = Node::new(config).expect("the defaults are valid");
        let mut writes = Vec::new();
        let mut inputs = VecDeque::from([Input::Tick(Ticks::ZERO), Input::Tick(Ticks::new(50))]);
        for number in 1.. {
            while let Some(input) = inputs.pop_front() {
                for output in node.step(input) {
                    if let Output::Persist(write) = output {
                        inputs.push_back(Input::Persisted(write.id()));
                        writes.push(write);
                    }
                }
            }
            if writes.len() >= count {
                break;
            }
            let value = "x".repeat(usize::try_from(number * 37 % 1500).expect("a small number"));
            let (request, _) = parts_of(map.set(number, &value));
            inputs.push_back(Input::Request(RequestId::new(number), request));
            inputs.push_back(Input::Tick(Ticks::new(1)));
        }
        writes
    }

    /// Returns a disk with these writes, of which the first ones are confirmed.
    fn disk_with(writes: &[Write], confirmed: usize, plan: &Plan, draws: &Draws) -> Disk {
        let mut disk = Disk::default();
        for write in writes {
            disk.write(plan, draws, SimTime::ZERO, 1, write.clone());
        }
        assert_eq!(disk.confirm(writes[confirmed - 1].id()).len(), confirmed);
        disk
    }

    /// Returns what 300 crashes with this fault leave, and whether that contains all confirmed writes.
    fn crashes(fault: Fault, may_lose: bool) -> Vec<(CrashImage, bool)> {
        let (plan, writes) = (calm_plan(&[(fault, 1_000_000)]), writes(40));
        let crash = |seed: usize| {
            let (draws, confirmed) = (Draws::new(seed as u64, &[]), 1 + seed % 39);
            let mut disk = disk_with(&writes, confirmed, &plan, &draws);
            let left = disk.crash(&plan, &draws, (1, 1), may_lose).expect("no damage is decoded");
            let least = content_of(&writes[..confirmed]).expect("they are in order").last();
            let is_complete = left.image.last().index >= least.index;
            (left, is_complete)
        };
        (0..300).map(crash).collect()
    }

    #[test]
    fn a_crash_leaves_a_prefix_with_all_confirmed_writes() {
        let (plan, writes) = (calm_plan(&[]), writes(12));
        let mut left = Vec::new();
        for seed in 0..60 {
            let draws = Draws::new(seed, &[]);
            let mut disk = disk_with(&writes, 5, &plan, &draws);
            let image =
                disk.crash(&plan, &draws, (1, 1), false).expect("the file is readable").image;
            let kept =
                (5..=writes.len()).find(|&it| content_of(&writes[..it]).as_ref() == Ok(&image));
            left.push(kept.expect("a prefix with all confirmed writes is left"));
        }
        assert!(left.contains(&5) && left.contains(&writes.len()), "{left:?}");
    }

    #[test]
    fn a_torn_write_does_not_damage_complete_ones() {
        let crashes = crashes(Fault::TornWrite, false);
        assert_eq!(crashes.iter().position(|(_, is_complete)| !is_complete), None);
        let torn = crashes.iter().filter(|(left, _)| left.fault.is_some()).count();
        assert!(torn > 200, "{torn} of 300 were torn");
    }

    /// In the profile `radioactive`, seed 3573 erased a disk with a torn write and then crashed the
    /// new incarnation before its first write.
    #[test]
    fn an_erased_disk_contains_nothing() {
        let (plan, writes) = (calm_plan(&[(Fault::TornWrite, 1_000_000)]), writes(12));
        let mut torn = 0;
        for seed in 0..20 {
            let draws = Draws::new(seed, &[]);
            let mut disk = Disk::default();
            disk.set_slow(true);
            for write in &writes {
                disk.write(&plan, &draws, SimTime::ZERO, 1, write.clone());
            }
            disk.confirm(writes[0].id());
            let left = disk.crash(&plan, &draws, (1, 1), false).expect("it is readable");
            torn += u64::from(left.fault.is_some());
            disk.fail();
            disk.erase();
            assert!(!disk.has_failed());
            disk.set_slow(false);
            let due = disk.write(&plan, &draws, SimTime::ZERO, 1, writes[0].clone());
            assert!(due.micros() <= plan.disk.1, "due at {due}, after a write of the old disk");
            disk.erase();
            let left = disk.crash(&plan, &draws, (1, 2), false).expect("an empty file is readable");
            assert_eq!(left.image, Stored::new(), "seed {seed}");
        }
        assert!(torn > 10, "{torn} of 20 were torn");
    }

    #[test]
    fn damaged_files_are_discarded() {
        let crashes = crashes(Fault::BitRot, true);
        assert!(crashes.iter().all(|(left, _)| left.image == Stored::new()));
    }

    #[test]
    fn lost_sectors_cost_no_confirmed_write_although_the_group_needs_the_disk() {
        let crashes = crashes(Fault::LostSectors, false);
        assert_eq!(crashes.iter().position(|(_, is_complete)| !is_complete), None);
        let lost = crashes.iter().filter(|(left, _)| left.fault.is_some()).count();
        assert!(lost > 200, "{lost} of 300 have lost sectors");
    }

    #[test]
    fn writes_become_durable_in_order() {
        let (plan, draws, writes) = (calm_plan(&[]), Draws::new(3, &[]), writes(30));
        let mut disk = Disk::default();
        let mut last = SimTime::ZERO;
        for (number, write) in writes.into_iter().enumerate() {
            disk.set_slow(number % 3 == 0);
            disk.set_bursty(number % 4 == 0);
            let due = disk.write(&plan, &draws, SimTime::ZERO, 1, write);
            assert!(due >= last, "{due} comes before {last}");
            last = due;
        }
    }

    #[test]
    fn a_burst_only_confirms_the_last_write() {
        let (plan, draws, writes) = (calm_plan(&[]), Draws::new(3, &[]), writes(6));
        let mut disk = Disk::default();
        disk.set_bursty(true);
        let mut due = SimTime::ZERO;
        for write in &writes {
            due = disk.write(&plan, &draws, SimTime::ZERO, 1, write.clone());
        }
        assert_eq!(due.micros() % BURST, 0);
        let confirms = |write: &Write| disk.confirms(write.id(), due);
        let confirmed: Vec<bool> = writes.iter().map(confirms).collect();
        assert_eq!(confirmed, [false, false, false, false, false, true]);
    }
}
