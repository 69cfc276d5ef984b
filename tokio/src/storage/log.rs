//! The file with the state of a node.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom, Write as _};
use std::mem;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use hamok::{Write, WriteId};

use crate::measure;

/// The log in a data folder. Writes are appended, until an image replaces the file.
pub(super) struct Log {
    /// Remains open, since a rename must become durable even if no file can be opened. `None` until
    /// the first image, and on systems that cannot sync a folder.
    folder: Option<File>,
    path: PathBuf,
    /// `None` until the first image. The first write of a node always is one.
    file: Option<File>,
    bytes: u64,
    /// Memory for the frames that are appended.
    buffer: Vec<u8>,
    replacement: Option<Replacement>,
    /// Returns whether the node has stopped, so that waiting is useless.
    has_stopped: Box<dyn Fn() -> bool + Send>,
}

/// A shorter file with the same content. It is written in parts, so that other writes need not wait
/// until it is complete.
struct Replacement {
    file: File,
    /// The rest of the image.
    frames: Box<dyn Iterator<Item = Vec<u8>> + Send>,
    /// The file that is replaced. What was appended to it since is read and copied.
    replaced: File,
    /// The number of bytes that were appended since the last part was written.
    appended: u64,
}

/// The size of the parts in which a file is replaced. Each delays the writes after it.
const PART_BYTES: u64 = 1 << 20;
/// The most memory that is kept for the next writes.
const KEPT_BYTES: usize = 1 << 20;
/// The time between two attempts to open a file while too many are open.
const OPEN_RETRY: Duration = Duration::from_millis(20);

impl Log {
    pub(super) const NAME: &str = "log";

    pub(super) fn new(folder: &Path, has_stopped: impl Fn() -> bool + Send + 'static) -> Self {
        let (path, has_stopped) = (folder.join(Self::NAME), Box::new(has_stopped));
        Self {
            folder: None,
            path,
            file: None,
            bytes: 0,
            buffer: Vec::new(),
            replacement: None,
            has_stopped,
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Whether [`continue_replacement`](Self::continue_replacement) has work to do.
    pub(super) fn is_being_replaced(&self) -> bool {
        self.replacement.is_some()
    }

    /// Performs writes and makes them durable. Returns the id of the last one.
    pub(super) fn write(
        &mut self,
        writes: impl IntoIterator<Item = Write>,
    ) -> io::Result<Option<WriteId>> {
        let (begun, mut last) = (Instant::now(), None);
        let mut appended = mem::take(&mut self.buffer);
        for write in writes {
            last = Some(write.id());
            if let Some(new) = write.to_append() {
                new.encode_to(&mut appended);
                if self.replacement.is_none() {
                    let end = self.bytes + appended.len() as u64;
                    match self.begin_replacement(write, end) {
                        Ok(replacement) => self.replacement = Some(replacement),
                        // The next image is another attempt.
                        Err(error) if is_shortage(&error) => warn_not_shortened(&error),
                        Err(error) => return Err(error),
                    }
                }
            } else if write.starts_file() {
                // It contains everything that was written before it.
                appended.clear();
                self.replace(write)?;
            } else {
                write.encode_to(&mut appended);
            }
        }
        if !appended.is_empty() {
            self.append(&appended)?;
            if let Some(replacement) = &mut self.replacement {
                replacement.appended += appended.len() as u64;
            }
        }
        appended.clear();
        appended.shrink_to(KEPT_BYTES);
        self.buffer = appended;
        Ok(last.inspect(|_| measure::write(begun.elapsed(), self.bytes)))
    }

    /// Adds frames to the end of the file, and makes them durable. If the disk is full, this removes an
    /// unfinished new file, which may have taken the space.
    fn append(&mut self, frames: &[u8]) -> io::Result<()> {
        let mut file = self.file.as_ref().expect("the first write of a node is an image");
        if let Err(error) = file.write_all(frames) {
            if self.replacement.take().is_none() {
                return Err(error);
            }
            warn_not_shortened(&error);
            fs::remove_file(self.new_path())?;
            file.set_len(self.bytes)?;
            file.seek(SeekFrom::Start(self.bytes))?;
            file.write_all(frames)?;
        }
        file.sync_data()?;
        self.bytes += frames.len() as u64;
        Ok(())
    }

    /// Replaces the file atomically.
    fn replace(&mut self, image: Write) -> io::Result<()> {
        // Nothing more is appended to the old file, and the new one may need its descriptor.
        (self.file, self.replacement) = (None, None);
        if cfg!(unix) && self.folder.is_none() {
            self.folder =
                Some(self.open_when_possible(|| File::open(self.path.with_file_name(".")))?);
        }
        let mut file = self.open_when_possible(|| File::create(self.new_path()))?;
        // An image is as large as the replicated state, so it is encoded in parts.
        for frame in image.into_frames() {
            file.write_all(&frame)?;
        }
        self.rename(file)
    }

    /// Opens a file without which no write can continue. Waits while too many files are open.
    fn open_when_possible(&self, open: impl Fn() -> io::Result<File>) -> io::Result<File> {
        let mut has_warned = false;
        loop {
            match open() {
                Err(error) if is_too_many_files(&error) && !(self.has_stopped)() => {
                    if !mem::replace(&mut has_warned, true) {
                        tracing::warn!(%error, "writes wait for a file descriptor; raise `ulimit -n`");
                    }
                    thread::sleep(OPEN_RETRY);
                }
                result => return result,
            }
        }
    }

    /// Begins to replace the file by an image that contains its first `end` bytes.
    fn begin_replacement(&self, image: Write, end: u64) -> io::Result<Replacement> {
        let mut replaced = File::open(&self.path)?;
        replaced.seek(SeekFrom::Start(end))?;
        let file = File::create(self.new_path())?;
        Ok(Replacement { file, frames: Box::new(image.into_frames()), replaced, appended: 0 })
    }

    /// Writes the next part of the new file. If it is complete, it replaces the old one.
    ///
    /// If the disk has too little space for both files, the old one remains. It is complete, and the
    /// next image is another attempt.
    pub(super) fn continue_replacement(&mut self) -> io::Result<()> {
        let Some(mut replacement) = self.replacement.take() else { return Ok(()) };
        match replacement.write_part() {
            Ok(true) => self.rename(replacement.file),
            Ok(false) => {
                self.replacement = Some(replacement);
                Ok(())
            }
            Err(error) => {
                warn_not_shortened(&error);
                fs::remove_file(self.new_path())
            }
        }
    }

    /// Removes the new file if it is not complete.
    pub(super) fn abandon_replacement(&mut self) -> io::Result<()> {
        self.replacement.take().map_or(Ok(()), |_| fs::remove_file(self.new_path()))
    }

    fn rename(&mut self, file: File) -> io::Result<()> {
        file.sync_all()?;
        fs::rename(self.new_path(), &self.path)?;
        self.folder.as_ref().map_or(Ok(()), File::sync_all)?;
        self.bytes = file.metadata()?.len();
        tracing::debug!(bytes = self.bytes, "replaced the log");
        self.file = Some(file);
        Ok(())
    }

    fn new_path(&self) -> PathBuf {
        self.path.with_extension("new")
    }
}

impl Replacement {
    /// Writes the next part. Returns whether the file is complete.
    fn write_part(&mut self) -> io::Result<bool> {
        let Self { file, frames, replaced, appended } = self;
        // More than was appended meanwhile, so that the new file catches up.
        let size = PART_BYTES + mem::take(appended);
        let mut written = 0;
        while written < size
            && let Some(frame) = frames.next()
        {
            file.write_all(&frame)?;
            written += frame.len() as u64;
        }
        if written < size {
            written += io::copy(&mut replaced.take(size - written), file)?;
        }
        // The file system might otherwise write all parts with the next append to the old file.
        file.sync_data()?;
        Ok(written < size)
    }
}

/// Whether a file could not be opened for lack of descriptors, space or memory.
fn is_shortage(error: &io::Error) -> bool {
    let kinds = [ErrorKind::StorageFull, ErrorKind::QuotaExceeded, ErrorKind::OutOfMemory];
    is_too_many_files(error) || kinds.contains(&error.kind())
}

/// Whether the error is `ENFILE` or `EMFILE`, which have no [`ErrorKind`].
fn is_too_many_files(error: &io::Error) -> bool {
    cfg!(unix) && matches!(error.raw_os_error(), Some(23 | 24))
}

fn warn_not_shortened(error: &io::Error) {
    tracing::warn!(%error, "cannot shorten the log, which remains valid");
}

/// Makes the entries of a folder durable: new, renamed and removed files.
pub(crate) fn sync_folder(folder: &Path) -> io::Result<()> {
    if cfg!(unix) { std::fs::File::open(folder)?.sync_all() } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use hamok::{
        Bootstrap, Config, Incarnation, Index, Input, Map, Node, NodeId, Output, RequestId, Stored,
    };

    use super::*;

    const TEXTS: Map<u64, String> = Map::new("texts");

    /// Performs inputs and their writes. Returns whether a write has begun to replace the log.
    fn step(node: &mut Node, log: &mut Log, input: Input) -> bool {
        let was_replaced = log.is_being_replaced();
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            for output in node.step(input) {
                if let Output::Persist(write) = output {
                    let id = log.write(vec![write]).expect("it is written");
                    inputs.extend(id.map(Input::Persisted));
                }
            }
        }
        !was_replaced && log.is_being_replaced()
    }

    fn stored_in(log: &Log) -> Stored {
        Stored::decode(&fs::read(log.path()).expect("it exists")).expect("it is valid")
    }

    #[test]
    #[cfg(unix)]
    fn a_necessary_file_is_awaited_until_the_node_stops() {
        let attempts = std::cell::Cell::new(0);
        let open = || match attempts.replace(attempts.get() + 1) {
            ..3 => Err(rustix::io::Errno::MFILE.into()),
            3 => Err(rustix::io::Errno::NFILE.into()),
            4.. => tempfile::tempfile(),
        };
        let folder = Path::new("unused");
        Log::new(folder, || true).open_when_possible(open).expect_err("the node has stopped");
        Log::new(folder, || false).open_when_possible(open).expect("the fifth attempt succeeds");
    }

    #[test]
    fn a_log_is_complete_at_all_times_while_it_is_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut log = Log::new(folder.path(), || false);
        let mut config = Config::new(NodeId::new(1), Incarnation::new(1), Bootstrap::Found);
        config.max_log_bytes = 4 * PART_BYTES;
        let mut node = Node::new(config).expect("the configuration is valid");
        step(&mut node, &mut log, Input::Tick(hamok::Ticks::new(1)));
        let text = "x".repeat(300_000);
        let (mut replacements, mut parts) = (0, 0);
        for number in 1..=100 {
            let (request, _) =
                TEXTS.set(number % 20, &text).into_parts().expect("a string is valid");
            let input = Input::Request(RequestId::new(number), request);
            replacements += u32::from(step(&mut node, &mut log, input));
            assert_eq!(stored_in(&log).last(), node.status().last);
            parts += u32::from(log.is_being_replaced());
            log.continue_replacement().expect("it is written");
            assert_eq!(stored_in(&log).last(), node.status().last);
        }
        assert!(replacements > 1 && parts > 4 * replacements, "{replacements} in {parts} parts");
        assert!(stored_in(&log).start().index > Index::ZERO, "the log contains a snapshot");

        // A node that stops leaves no incomplete file.
        log.abandon_replacement().expect("it can be removed");
        let mut next = (101..).map(|number| {
            let call = TEXTS.set(number % 20, &text);
            Input::Request(RequestId::new(number), call.into_parts().expect("a string is valid").0)
        });
        while !step(&mut node, &mut log, next.next().expect("there is no end")) {}
        assert!(log.new_path().exists());
        log.abandon_replacement().expect("it can be removed");
        assert!(!log.new_path().exists());
        assert_eq!(stored_in(&log).last(), node.status().last);
    }
}
