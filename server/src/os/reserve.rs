//! Reserves disk space ahead of the appends to a large log.
//!
//! The file then consists of a few long extents, and a sync writes less metadata. Its length and its content do not
//! change, so a crash leaves the same files as without this.

use std::fs;
use std::ops::Range;

use rustix::fs::{FallocateFlags, FsWord, fallocate, fstatfs, fstatvfs};

use crate::disk::File;

/// The offsets up to which the two logs need no further attempt.
#[derive(Debug, Default)]
pub(super) struct Reserve {
    log: u64,
    new_log: u64,
    /// The length of the log after its last append.
    log_bytes: u64,
}

const STEP_BYTES: u64 = 64 << 20;
/// A shorter log gets no reserve, unless it replaces one of this length.
pub(super) const LARGE_LOG_BYTES: u64 = 32 << 20;
/// On a fuller disk, the reserve of one file might be missing for the other.
const LEAST_FREE_BYTES: u64 = 2 << 30;
/// `EXT4_SUPER_MAGIC` in statfs(2).
const EXT4: FsWord = 0xef53;

impl Reserve {
    pub(super) fn before_write(&mut self, file: File, handle: &fs::File, written: Range<u64>) {
        let reserved = if file == File::Log {
            self.log_bytes = written.end;
            &mut self.log
        } else if file == File::NewLog {
            &mut self.new_log
        } else {
            return;
        };

        let is_new_file = written.start == 0;
        if is_new_file {
            *reserved = 0;
        }
        if written.end <= *reserved || self.log_bytes < LARGE_LOG_BYTES {
            return;
        }

        *reserved = written.start + STEP_BYTES;
        if is_suitable(handle) {
            // ext2 and ext3 do not support it. The write reports any other problem.
            let _ = fallocate(handle, FallocateFlags::KEEP_SIZE, written.start, STEP_BYTES);
        }
    }

    /// The new log has become the log.
    pub(super) fn on_replaced(&mut self) {
        *self = Self { log: self.new_log, ..Self::default() };
    }
}

/// On other file systems, the gain is not measured. On tmpfs, a reserve would take memory and count against `ulimit -f`.
pub(super) fn is_suitable(file: &fs::File) -> bool {
    fstatfs(file).is_ok_and(|disk| disk.f_type == EXT4) && free_bytes(file) >= LEAST_FREE_BYTES
}

fn free_bytes(file: &fs::File) -> u64 {
    fstatvfs(file).map_or(0, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use tempfile::{tempfile, tempfile_in};

    use super::*;

    /// Returns the reserved MiB after the announcement of one byte at this offset.
    fn announce(reserve: &mut Reserve, file: File, handle: &fs::File, offset: u64) -> u64 {
        reserve.before_write(file, handle, offset..offset + 1);
        let metadata = handle.metadata().unwrap();
        assert_eq!(metadata.len(), 0, "a reader must find no zeros");
        (metadata.blocks() * 512) >> 20
    }

    #[test]
    fn a_log_in_memory_gets_no_reserve() {
        let log = tempfile_in("/dev/shm").unwrap();
        assert_eq!(announce(&mut Reserve::default(), File::Log, &log, 32 << 20), 0);
    }

    #[test]
    fn only_a_large_log_and_its_replacement_get_a_reserve() {
        let [probe, first, second, third] = [(); 4].map(|()| tempfile().unwrap());
        let is_supported = fallocate(&probe, FallocateFlags::KEEP_SIZE, 0, 1).is_ok();
        let step = if is_supported && is_suitable(&probe) { 64 } else { 0 };
        let reserve = &mut Reserve::default();

        assert_eq!(announce(reserve, File::Log, &first, 31 << 20), 0);
        assert_eq!(announce(reserve, File::Log, &first, 32 << 20), step);
        assert_eq!(announce(reserve, File::Log, &first, 95 << 20), step);
        assert_eq!(announce(reserve, File::Log, &first, 96 << 20), 2 * step);

        assert_eq!(announce(reserve, File::NewLog, &second, 0), step);
        reserve.on_replaced();
        assert_eq!(announce(reserve, File::Log, &second, 1 << 20), step);
        assert_eq!(announce(reserve, File::NewLog, &third, 0), 0);
    }
}
