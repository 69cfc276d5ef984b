//! The free space of the data folder.

use std::path::Path;

use hamok_server::health::DiskSpace;

/// Blocks as long as the disk hangs.
#[cfg(unix)]
pub(super) fn space_of(folder: &Path) -> Option<DiskSpace> {
    let disk = rustix::fs::statvfs(folder).ok().filter(|disk| disk.f_blocks > 0)?;
    let [free, total] = [disk.f_bavail, disk.f_blocks].map(|it| it.saturating_mul(disk.f_frsize));
    Some(DiskSpace::new(free, total, folder.join("log").metadata().map_or(0, |log| log.len())))
}

#[cfg(not(unix))]
pub(super) fn space_of(_: &Path) -> Option<DiskSpace> {
    None
}
