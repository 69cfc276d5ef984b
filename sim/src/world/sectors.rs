//! The sectors of unsynced appends that a power cut loses. The disks of nodes and of servers share this.

use hamok::backup::FileReader;

use crate::setup::Rng;

/// The order in which the sectors of unsynced appends reach the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    Any,
    Ascending,
}

impl Order {
    /// Returns the order that a file must survive, whose first `synced` bytes are durable. Only a log survives gaps.
    pub(crate) fn of_log(log: &[u8], synced: usize) -> Self {
        let is_log = || FileReader::without_data().push(log).is_ok();
        if synced < log.len() && is_log() { Self::Any } else { Self::Ascending }
    }
}

/// Loses any sectors of the unfinished writes, which begin at `begin`. The first one also contains
/// earlier data, which stays.
pub(crate) fn lose_sectors(file: &mut [u8], begin: usize, rng: &mut Rng) {
    let mut at = begin;
    while at < file.len() {
        let end = (at + 1).next_multiple_of(SECTOR).min(file.len());
        if rng.chance(500_000) {
            file[at..end].fill(0);
        }
        at = end;
    }
}

pub(crate) const SECTOR: usize = 512;
