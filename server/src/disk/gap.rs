//! Keeps the end of a log that a power cut has left with a gap.
//!
//! The file shows no sync after the gap, so its end is cut off. A disk that has zeroed a sector of the last confirmed
//! appends leaves the same file. So the bytes are kept, and the operator gets a warning.

use std::io::{self, ErrorKind};

use super::files::{Files, Host};
use super::operation::{File, Operation};

/// Appends the bytes of the log from `valid` on to `log.damaged`. What that file already contains may be the only
/// copy of other data, so it remains.
pub(super) async fn keep_copy(files: &mut Files<impl Host>, valid: u64) -> io::Result<()> {
    let name = COPY.name();
    let explain = |error: io::Error| {
        let text = format!("cannot copy the bytes after its gap to {name}: {error}");
        io::Error::new(error.kind(), text)
    };

    let start = open_copy(files).await.map_err(explain)?;
    let copied = copy(files, valid, start).await;
    if copied.is_err() {
        // Otherwise repeated starts would fill a disk with parts of the copy.
        files.attempt(Operation::Truncate { file: COPY, length: start }).await;
    }
    files.attempt(Operation::Close(COPY)).await;

    let bytes = copied.map_err(explain)?;
    files.warn(format!(
        "the end of the log has a gap of zeros, as after a power cut; cutting it off, and keeping a copy at \
         the end of {name} offset={valid} bytes={bytes}"
    ));
    Ok(())
}

/// Opens or creates the file for the copy. Returns its size.
async fn open_copy(files: &mut Files<impl Host>) -> io::Result<u64> {
    match files.perform(Operation::Open(COPY)).await {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return files.perform(Operation::Create(COPY)).await.map(|()| 0);
        }
        opened => opened?,
    }

    let mut size = 0;
    loop {
        let piece = files.read(COPY, size, files.host.limits().part_bytes).await?;
        if piece.is_empty() {
            return Ok(size);
        }
        size += piece.len() as u64;
    }
}

/// Copies the log from `valid` on to the offset `start`, durably. Returns the number of bytes.
async fn copy(files: &mut Files<impl Host>, valid: u64, start: u64) -> io::Result<u64> {
    let mut copied = 0;
    loop {
        let mut piece =
            files.read(File::Log, valid + copied, files.host.limits().part_bytes).await?;
        if piece.is_empty() {
            break;
        }
        files.write(COPY, start + copied, &mut piece).await?;
        copied += piece.len() as u64;
    }

    files.perform(Operation::Sync(COPY)).await?;
    files.perform(Operation::SyncFolder).await?;
    Ok(copied)
}

const COPY: File = File::DamagedLog;
