//! Syncs files and folders.
//!
//! On macOS, the standard library syncs with `F_FULLFSYNC`, which also flushes the cache of the drive. Network
//! shares refuse that, so they get `fsync`, as in Go: <https://github.com/golang/go/issues/64215>.

use std::fs::File;
use std::io;

/// Makes the content and the metadata of an open file or folder durable.
///
/// If a file system on macOS refuses `F_FULLFSYNC`, this uses `fsync`, and logs one warning with `tracing`. A power
/// cut may then lose data that the drive has only in its cache.
///
/// # Errors
/// If the disk fails.
pub fn sync_file(file: &File) -> io::Result<()> {
    or_fsync(file, file.sync_all())
}

/// Like [`sync_file`], but leaves out metadata that a read does not need.
pub(super) fn sync_data(file: &File) -> io::Result<()> {
    or_fsync(file, file.sync_data())
}

#[cfg(not(target_vendor = "apple"))]
fn or_fsync(_: &File, result: io::Result<()>) -> io::Result<()> {
    result
}

#[cfg(target_vendor = "apple")]
fn or_fsync(file: &File, result: io::Result<()>) -> io::Result<()> {
    fsync_if_refused(file, result)
}

/// Only a refusal is repeated. After an error of the disk, a second sync may succeed although the bytes are lost.
#[cfg(any(target_vendor = "apple", all(test, unix)))]
fn fsync_if_refused(file: &File, result: io::Result<()>) -> io::Result<()> {
    use rustix::io::{Errno, retry_on_intr};

    static WARNING: std::sync::Once = std::sync::Once::new();
    const REFUSALS: [Errno; 4] = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOTTY, Errno::INVAL];

    let Err(error) = result else { return Ok(()) };
    if !Errno::from_io_error(&error).is_some_and(|code| REFUSALS.contains(&code)) {
        return Err(error);
    }

    retry_on_intr(|| rustix::fs::fsync(file))?;
    WARNING.call_once(|| {
        tracing::warn!(
            "the file system refuses F_FULLFSYNC, so files are synced with fsync; a power cut may lose \
             acknowledged changes; prefer a local disk error={error}"
        );
    });
    Ok(())
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::fd::OwnedFd;

    use rustix::io::Errno;

    use super::*;

    #[test]
    fn only_a_refused_full_sync_is_replaced_by_fsync() {
        let file = tempfile::tempfile().unwrap();
        let after = |file: &File, code: Errno| {
            fsync_if_refused(file, Err(code.into())).map_err(|error| Errno::from_io_error(&error))
        };

        assert_eq!(after(&file, Errno::NOTSUP), Ok(()));
        assert_eq!(after(&file, Errno::IO), Err(Some(Errno::IO)));
        assert_eq!(after(&file, Errno::NOSPC), Err(Some(Errno::NOSPC)));

        // A pipe cannot be synced, so this shows that `fsync` is called.
        let (_reader, writer) = io::pipe().unwrap();
        let pipe = File::from(OwnedFd::from(writer));
        assert!(after(&pipe, Errno::NOTSUP).is_err());
    }
}
