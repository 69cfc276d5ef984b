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
    /// Returns the order that a log must survive, whose first `synced` bytes are durable. A log survives gaps from
    /// format version 6 on.
    pub(crate) fn of_log(log: &[u8], synced: usize) -> Self {
        if synced == log.len() {
            return Self::Ascending;
        }

        // An unsynced append may truncate the entry with the version.
        let mut reader = FileReader::without_data();
        for part in [&log[..synced], &log[synced..]] {
            if reader.push(part).is_err() || reader.outline().configuration.version() < 6 {
                return Self::Ascending;
            }
        }
        Self::Any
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
