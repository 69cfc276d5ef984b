//! Makes the log of an earlier process durable, before this process appends to it.
//!
//! A sync is not enough. After a failed sync, Linux keeps the bytes in its cache but never writes them, and later
//! syncs succeed. Records after such a gap turn it into damage at the next power cut. No start can detect the gap,
//! and the earlier process may have been unable to remove or report it. So each start writes again what may not be
//! durable. Confirmed records among those bytes remain valid, since a disk writes a sector completely or not at all.

use std::collections::VecDeque;
use std::io;

use super::files::{Files, Host};
use super::operation::{File, Operation};
use crate::limits::Limits;

/// The most bytes at the end of a log that no successful sync has covered.
const MAX_UNSYNCED_BYTES: usize = Limits::DEFAULT.unsynced_bytes;

/// The end of a log, as the node has read it. A second read could differ, once the system has dropped its cache.
#[derive(Default)]
pub(super) struct InheritedEnd {
    /// They contain at least the last [`MAX_UNSYNCED_BYTES`] of the file.
    pieces: VecDeque<Piece>,
    /// The size of the file, including a torn record.
    length: u64,
}

struct Piece {
    offset: u64,
    bytes: Vec<u8>,
}

impl InheritedEnd {
    /// Adds the next bytes of the file.
    pub(super) fn push(&mut self, bytes: Vec<u8>) {
        let offset = self.length;
        self.length += bytes.len() as u64;
        self.pieces.push_back(Piece { offset, bytes });

        let durable = self.length.saturating_sub(MAX_UNSYNCED_BYTES as u64);
        while self.pieces.get(1).is_some_and(|second| second.offset <= durable) {
            self.pieces.pop_front();
        }
        debug_assert!(
            self.pieces[0].offset <= durable,
            "it keeps all bytes that may not be durable"
        );
    }

    /// Makes the first `valid` bytes of the file durable, and removes the others.
    pub(super) async fn make_durable(
        self,
        files: &mut Files<impl Host>,
        valid: u64,
    ) -> io::Result<()> {
        debug_assert!(valid <= self.length, "the records are a part of the file");

        for Piece { offset, mut bytes } in self.pieces {
            if offset >= valid {
                break;
            }
            bytes.truncate((valid - offset) as usize);
            files.write(File::Log, offset, &mut bytes).await?;
        }
        // If this failed after the truncation, a power cut could leave a gap before the torn end.
        files.perform(Operation::Sync(File::Log)).await?;

        if valid < self.length {
            files.truncate(File::Log, valid).await?;
        }

        // The earlier process may have been killed right after it had renamed the file.
        files.perform(Operation::SyncFolder).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_keeps_exactly_the_pieces_with_the_last_four_mebibytes() {
        let mut end = InheritedEnd::default();
        for (bytes, first_offset) in [(10, 0), (20, 0), ((4 << 20) - 21, 0), (1, 10), (25, 30)] {
            end.push(vec![0; bytes]);
            assert_eq!(end.pieces[0].offset, first_offset, "{bytes}");
        }
    }
}
