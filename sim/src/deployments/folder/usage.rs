//! How much work a folder has got.

use hamok_server::disk::{File, Operation};

#[derive(Clone, Debug, Default)]
pub(crate) struct Usage {
    pub(crate) log: FileUsage,
    pub(crate) new_log: FileUsage,
    /// The bytes of the log that were written again.
    pub(crate) overwritten: usize,
    pub(crate) reads: usize,
}

/// What was added to the end of a file.
#[derive(Clone, Debug, Default)]
pub(crate) struct FileUsage {
    pub(crate) writes: usize,
    pub(crate) syncs: usize,
    /// The most bytes between two syncs.
    pub(crate) largest_part: usize,
    /// The size of the file after those bytes.
    pub(crate) end_of_largest_part: usize,
    unsynced: usize,
}

impl Usage {
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are not counted")]
    pub(super) fn record(&mut self, operation: &Operation, log_size: usize) {
        match operation {
            Operation::WriteAt { file: File::Log, offset, bytes } if *offset < log_size as u64 => {
                self.overwritten += bytes.len();
            }
            Operation::WriteAt { file: File::Log, offset, bytes } => {
                self.log.on_write(*offset, bytes)
            }
            Operation::WriteAt { file: File::NewLog, offset, bytes } => {
                self.new_log.on_write(*offset, bytes)
            }
            Operation::Sync(File::Log) => self.log.on_sync(),
            Operation::Sync(File::NewLog) => self.new_log.on_sync(),
            Operation::Read { .. } => self.reads += 1,
            _ => {}
        }
    }
}

impl FileUsage {
    fn on_write(&mut self, offset: u64, bytes: &[u8]) {
        self.writes += 1;
        self.unsynced += bytes.len();
        if self.unsynced > self.largest_part {
            self.largest_part = self.unsynced;
            self.end_of_largest_part = offset as usize + bytes.len();
        }
    }

    fn on_sync(&mut self) {
        self.syncs += 1;
        self.unsynced = 0;
    }
}
