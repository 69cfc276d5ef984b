//! The file with the state of a node.

use std::io::{self, ErrorKind};
use std::time::Duration;
use std::{iter, mem};

use hamok::backup::FileReader;
use hamok::embedding::{Preceding, RestoreError, Stored, Write};

use super::files::{Files, Host, is_held};
use super::gap;
use super::inherited::InheritedEnd;
use super::job::{Job, Outcome};
use super::operation::{File, Operation};

/// The log in a data folder. Writes are appended, until an image replaces the file.
#[derive(Default)]
pub(super) struct Log {
    state: State,
    /// The size of the complete records in the file.
    bytes: u64,
    /// The frames that are appended next. Its memory is reused.
    buffer: Vec<u8>,
    replacement: Option<Replacement>,
    /// Whether the file has a gap after its complete records, of which there is no copy yet.
    has_gap: bool,
}

#[derive(Default)]
enum State {
    /// The file is missing, damaged or read-only, so the next write must be an image.
    #[default]
    Unusable,
    /// An earlier process has written the file. Its end may be torn, and it may not be durable.
    Inherited(InheritedEnd),
    Durable,
}

/// A shorter file with the same content. It is written in parts, so that other writes need not wait
/// until it is complete.
struct Replacement {
    /// The rest of the image.
    frames: Box<dyn Iterator<Item = Vec<u8>> + Send>,
    /// The size of the new file.
    bytes: u64,
    /// The offset in the old file from which on its records must be copied.
    copied: u64,
    /// The number of bytes that were appended since the last part was written.
    appended: u64,
}

impl Log {
    /// Reads the file in pieces, without changing it. Returns `None` if there is none.
    pub(super) async fn load(
        &mut self,
        files: &mut Files<impl Host>,
    ) -> io::Result<Option<Result<Box<Stored>, RestoreError>>> {
        let mut state = match files.perform(Operation::Open(File::Log)).await {
            Ok(()) => State::Inherited(InheritedEnd::default()),
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            // Another user may have copied the file into the folder, or a backup is a link to it.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => State::Unusable,
            Err(error) => return Err(error),
        };
        // A killed process may have left it, and it may fill the disk.
        files.attempt(Operation::Remove(File::NewLog)).await;

        let mut reader = FileReader::new();
        let mut offset = 0;
        loop {
            let piece = files.read(File::Log, offset, files.host.limits().part_bytes).await?;
            if piece.is_empty() {
                break;
            }
            if let Err(error) = reader.push(&piece) {
                return Ok(Some(Err(error)));
            }

            offset += piece.len() as u64;
            if let State::Inherited(end) = &mut state {
                end.push(piece);
            }
        }
        if let Err(error @ RestoreError::IncompleteSnapshot) = reader.check_end() {
            return Ok(Some(Err(error)));
        }

        self.state = state;
        self.bytes = reader.outline().valid_bytes;
        self.has_gap = reader.outline().has_gap;
        Ok(reader.into_stored().map(|stored| Ok(Box::new(stored))))
    }

    pub(super) fn can_append(&self) -> bool {
        !matches!(self.state, State::Unusable)
    }

    /// Whether [`continue_replacement`](Self::continue_replacement) has work to do.
    pub(super) fn is_being_replaced(&self) -> bool {
        self.replacement.is_some()
    }

    /// Performs a write and those that wait after it, and makes them durable together.
    pub(super) async fn write(
        &mut self,
        files: &mut Files<impl Host>,
        mut write: Write,
    ) -> io::Result<Outcome> {
        if mem::take(&mut self.has_gap) {
            gap::keep_copy(files, self.bytes).await?;
        }

        let mut count = 1;
        let id = loop {
            let id = write.id();
            if let Some(new) = write.to_append() {
                self.add_to_buffer(&new);
                self.begin_replacement(files, write).await?;
            } else if write.starts_file() {
                // It contains everything that was written before it.
                self.buffer.clear();
                self.prepare_replacement(files, Replacement::new(write, self.bytes)).await?;
                self.complete_replacement(files).await?;
            } else {
                self.add_to_buffer(&write);
            }

            match files.jobs.pop_front() {
                Some(Job::Write(next)) if count < files.host.limits().batch => {
                    write = next;
                    count += 1;
                }
                Some(other) => {
                    files.jobs.push_front(other);
                    break id;
                }
                None => break id,
            }
        };

        if !self.buffer.is_empty() {
            self.append(files).await?;
        }
        self.buffer.clear();
        self.buffer.shrink_to(files.host.limits().part_bytes);
        Ok(Outcome::Persisted { id, bytes: self.bytes, duration: None })
    }

    /// Returns the size of the complete records in the file.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Writes an image and the writes after it to a new file, for [`complete_replacement`](Self::complete_replacement).
    pub(super) async fn prepare_image(
        &mut self,
        files: &mut Files<impl Host>,
        mut writes: Vec<Write>,
    ) -> io::Result<()> {
        let image = writes.remove(0);
        assert!(image.starts_file());

        let encode = |write: Write| {
            let mut frames = Vec::new();
            write.encode_append(Preceding::Unsynced, &mut frames);
            frames
        };
        let mut new = Replacement::new(image, self.bytes);
        new.frames = Box::new(new.frames.chain(writes.into_iter().map(encode)));
        self.prepare_replacement(files, new).await
    }

    /// The whole file is durable before the buffer is appended to it.
    fn add_to_buffer(&mut self, write: &Write) {
        let preceding =
            if self.buffer.is_empty() { Preceding::Synced } else { Preceding::Unsynced };
        write.encode_append(preceding, &mut self.buffer);
    }

    /// Adds the buffer to the end of the file, and makes it durable.
    async fn append(&mut self, files: &mut Files<impl Host>) -> io::Result<()> {
        assert!(self.can_append(), "the first write to an unusable log is an image");
        if let State::Inherited(end) = mem::replace(&mut self.state, State::Durable) {
            end.make_durable(files, self.bytes).await?;
        }

        let most = files.host.limits().unsynced_bytes;
        let mut buffer = mem::take(&mut self.buffer);
        if buffer.len() <= most {
            self.append_part(files, &mut buffer).await?;
        } else {
            // Zeros within a frame only count as a torn end if they begin at a sector boundary.
            let (first, rest) = buffer.split_at(most - (self.bytes % PAGE_BYTES) as usize);
            debug_assert_eq!((self.bytes + first.len() as u64) % PAGE_BYTES, 0);
            for part in iter::once(first).chain(rest.chunks(most)) {
                debug_assert!(part.len() <= most, "the next start writes only that much again");
                self.append_part(files, &mut part.to_vec()).await?;
            }
        }
        self.buffer = buffer;
        Ok(())
    }

    /// Adds bytes to the end of the file, and syncs it.
    async fn append_part(
        &mut self,
        files: &mut Files<impl Host>,
        part: &mut Vec<u8>,
    ) -> io::Result<()> {
        if let Err(error) = files.write(File::Log, self.bytes, part).await {
            if !self.is_being_replaced() {
                return Err(error);
            }

            // The new file may have taken the space.
            warn_not_shortened(files, &error);
            self.abandon_replacement(files).await;
            files.truncate(File::Log, self.bytes).await?;
            files.write(File::Log, self.bytes, part).await?;
        }

        if let Err(error) = files.perform(Operation::Sync(File::Log)).await {
            // Linux keeps these bytes in its cache, but never writes them. A reader would take them for stored.
            files.attempt(Operation::Truncate { file: File::Log, length: self.bytes }).await;
            return Err(error);
        }

        self.bytes += part.len() as u64;
        if let Some(replacement) = &mut self.replacement {
            replacement.appended += part.len() as u64;
        }
        Ok(())
    }

    /// Writes all of a new file. The log is still unchanged then.
    async fn prepare_replacement(
        &mut self,
        files: &mut Files<impl Host>,
        new: Replacement,
    ) -> io::Result<()> {
        self.abandon_replacement(files).await;
        // Nothing more is appended to the old file, and the new one may need its descriptor.
        files.attempt(Operation::Close(File::Log)).await;
        create_when_possible(files).await?;

        let replacement = self.replacement.insert(new);
        replacement.write_part(files, u64::MAX, self.bytes).await.map(drop)
    }

    /// Replaces the log atomically by the file that has been prepared.
    pub(super) async fn complete_replacement(
        &mut self,
        files: &mut Files<impl Host>,
    ) -> io::Result<()> {
        files.perform(REPLACE_LOG).await?;
        self.finish_replacement(files).await
    }

    /// Begins to replace the file by an image that contains the file and the buffer.
    async fn begin_replacement(
        &mut self,
        files: &mut Files<impl Host>,
        image: Write,
    ) -> io::Result<()> {
        if self.is_being_replaced() {
            return Ok(());
        }

        let end = self.bytes + self.buffer.len() as u64;
        match files.perform_optional(Operation::Create(File::NewLog)).await {
            Ok(()) => self.replacement = Some(Replacement::new(image, end)),
            // The next image is another attempt.
            Err(error) if is_shortage(&error) || is_held(&error) => {
                warn_not_shortened(files, &error)
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Writes the next part of the new file. If it is complete, it replaces the old one.
    ///
    /// If the disk has too little space for both files, or another program holds one of them, the old one
    /// remains. It is complete, and the next image is another attempt.
    pub(super) async fn continue_replacement(
        &mut self,
        files: &mut Files<impl Host>,
    ) -> io::Result<()> {
        let Some(replacement) = &mut self.replacement else { return Ok(()) };

        // More than was appended meanwhile, so that the new file catches up.
        let size = files.host.limits().part_bytes as u64 + mem::take(&mut replacement.appended);
        let error = match replacement.write_part(files, size, self.bytes).await {
            Ok(true) => match files.perform_optional(REPLACE_LOG).await {
                Ok(()) => return self.finish_replacement(files).await,
                Err(error) if is_held(&error) => error,
                // The name may now belong to either file.
                Err(error) => return Err(error),
            },
            Ok(false) => return Ok(()),
            Err(error) => error,
        };

        warn_not_shortened(files, &error);
        self.abandon_replacement(files).await;
        Ok(())
    }

    /// Removes the new file if it is not complete.
    pub(super) async fn abandon_replacement(&mut self, files: &mut Files<impl Host>) {
        if self.replacement.take().is_some() {
            files.attempt(Operation::Remove(File::NewLog)).await;
        }
    }

    /// Continues with the new file, which has just got the name of the log.
    async fn finish_replacement(&mut self, files: &mut Files<impl Host>) -> io::Result<()> {
        files.perform(Operation::SyncFolder).await?;

        let replacement = self.replacement.take().expect("it has just been written");
        debug_assert!(replacement.copied >= self.bytes, "the new file has all records");
        self.bytes = replacement.bytes;
        self.state = State::Durable;
        files.host.report(Outcome::Debug(format!("replaced the log; it has {} bytes", self.bytes)));
        Ok(())
    }
}

impl Replacement {
    fn new(image: Write, copied: u64) -> Self {
        // An image is as large as the replicated state, so it is encoded in parts.
        Self { frames: Box::new(image.into_frames()), bytes: 0, copied, appended: 0 }
    }

    /// Writes and syncs about `size` bytes. Returns whether the file is complete: it contains the
    /// image, and the records of the old file up to `end`.
    async fn write_part(
        &mut self,
        files: &mut Files<impl Host>,
        size: u64,
        end: u64,
    ) -> io::Result<bool> {
        let limit = self.bytes.saturating_add(size);
        let mut is_complete = false;
        while self.bytes < limit && !is_complete {
            let mut piece = self.next_piece(files, end).await?;
            is_complete = piece.is_empty();
            if !is_complete {
                files.write(File::NewLog, self.bytes, &mut piece).await?;
                self.bytes += piece.len() as u64;
            }
        }

        // Each part is synced. The file system might otherwise write all parts with the next append.
        files.perform(Operation::Sync(File::NewLog)).await?;
        Ok(is_complete)
    }

    /// Returns the next bytes of the image, and then those of the old file up to `end`. After that, it returns none.
    async fn next_piece(&mut self, files: &mut Files<impl Host>, end: u64) -> io::Result<Vec<u8>> {
        let mut piece = self.frames.next().unwrap_or_default();
        while piece.len() < MIN_WRITE_BYTES
            && let Some(frame) = self.frames.next()
        {
            piece.extend(frame);
        }

        if piece.is_empty() && self.copied < end {
            let length = (end - self.copied).min(files.host.limits().part_bytes as u64);
            piece = files.read(File::Log, self.copied, length as usize).await?;
            if piece.is_empty() {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            self.copied += piece.len() as u64;
        }
        Ok(piece)
    }
}

/// Creates a new log without which no write can continue. Waits while too many files are open.
async fn create_when_possible(files: &mut Files<impl Host>) -> io::Result<()> {
    let mut has_warned = false;
    loop {
        let Err(error) = files.perform(Operation::Create(File::NewLog)).await else {
            return Ok(());
        };
        if !is_too_many_files(&error) || files.is_closing().await {
            return Err(error);
        }

        if !has_warned {
            has_warned = true;
            files.warn(format!("writes wait for a file descriptor; raise `ulimit -n`: {error}"));
        }
        files.attempt(Operation::Wait(OPEN_RETRY)).await;
    }
}

/// Whether a file could not be created for lack of descriptors, space or memory.
fn is_shortage(error: &io::Error) -> bool {
    is_too_many_files(error) || lacks_space(error) || error.kind() == ErrorKind::OutOfMemory
}

pub(super) fn lacks_space(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// `ENFILE` and `EMFILE` have no [`ErrorKind`], so adapters without these codes pass `WouldBlock`.
fn is_too_many_files(error: &io::Error) -> bool {
    error.kind() == ErrorKind::WouldBlock
        || (cfg!(unix) && matches!(error.raw_os_error(), Some(23 | 24)))
}

fn warn_not_shortened(files: &mut Files<impl Host>, error: &io::Error) {
    files.warn(format!("cannot shorten the log, which remains valid: {error}"));
}

const REPLACE_LOG: Operation = Operation::Rename { from: File::NewLog, to: File::Log };
/// A multiple of the size of a sector.
const PAGE_BYTES: u64 = 4096;
/// Smaller frames of an image share one operation.
const MIN_WRITE_BYTES: usize = 1 << 15;
/// The time between two attempts to open a file while too many are open.
const OPEN_RETRY: Duration = Duration::from_millis(20);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lack_of_descriptors_space_or_memory_is_a_shortage() {
        for (error, lacks_descriptors, lacks_anything) in [
            (io::Error::from_raw_os_error(24), cfg!(unix), cfg!(unix)),
            (ErrorKind::WouldBlock.into(), true, true),
            (ErrorKind::StorageFull.into(), false, true),
            (ErrorKind::QuotaExceeded.into(), false, true),
            (ErrorKind::OutOfMemory.into(), false, true),
            (ErrorKind::PermissionDenied.into(), false, false),
        ] {
            assert_eq!(is_too_many_files(&error), lacks_descriptors, "{error}");
            assert_eq!(is_shortage(&error), lacks_anything, "{error}");
        }
    }
}
