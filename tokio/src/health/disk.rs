//! The free space of the data folder.

use std::path::Path;

/// Sizes in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Space {
    pub(super) free: u64,
    pub(super) total: u64,
    pub(super) log: u64,
}

impl Space {
    /// Blocks as long as the disk hangs.
    #[cfg(unix)]
    pub(super) fn of(folder: &Path) -> Option<Self> {
        let disk = rustix::fs::statvfs(folder).ok().filter(|disk| disk.f_blocks > 0)?;
        let [free, total] =
            [disk.f_bavail, disk.f_blocks].map(|it| it.saturating_mul(disk.f_frsize));
        Some(Self { free, total, log: folder.join("log").metadata().map_or(0, |log| log.len()) })
    }

    #[cfg(not(unix))]
    pub(super) fn of(_: &Path) -> Option<Self> {
        None
    }

    /// Returns how much should be free: the log can double, and is then written again beside itself.
    pub(super) fn needed(self) -> u64 {
        self.log.saturating_mul(2).saturating_add((self.total / 10).min(1 << 30))
    }
}
