//! The copies of the logs that the player of a lobby has displaced. `machine/lobby/shelf.rs` decides which are kept.
//!
//! The file of a copy has a [`Header`], and then the bytes of the log. It is complete before it gets its name.

use std::io::{self, ErrorKind};

use hamok::backup::FileReader;
use hamok::embedding::Stored;
use serde::{Deserialize, Serialize};

use super::files::{Files, Host};
use super::job::{KeptLabel, Outcome};
use super::operation::{File, KEPT_NAMES, KeptFile, Operation};

#[derive(Default)]
pub(super) struct Kept {
    /// The header of each file that exists and can be read.
    headers: [Option<Header>; KEPT_NAMES.len()],
    /// Whether a file exists, but has no such header. A person or a later release may still be able to read it.
    is_unreadable: [bool; KEPT_NAMES.len()],
}

/// Its encoding is fixed, since later releases read it.
#[derive(Clone, Serialize, Deserialize)]
struct Header {
    magic: [u8; 12],
    label: KeptLabel,
    /// A log that is cut off looks like one with a torn end, so only this reveals the loss.
    log_bytes: u64,
}

/// Its last byte is the version of the format.
const MAGIC: [u8; 12] = *b"hamok kept \x01";
const MAX_HEADER_BYTES: usize = 4096;

impl Kept {
    /// Reads the headers.
    pub(super) async fn list(&mut self, files: &mut Files<impl Host>) {
        // A killed process may have left it, and it may fill the disk.
        files.attempt(Operation::Remove(File::NewKept)).await;

        for (position, name) in KEPT_NAMES.iter().enumerate() {
            let read = files.read(file_at(position), 0, MAX_HEADER_BYTES).await;

            let header = match read {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => Err(error.to_string()),
                Ok(bytes) => {
                    Header::decode(&bytes).ok_or("its header is damaged or too new".to_owned())
                }
            };
            if let Err(cause) = &header {
                files.warn(format!(
                    "cannot read the kept match in {name}, so it is not offered: {cause}"
                ));
            }
            self.is_unreadable[position] = header.is_err();
            self.headers[position] = header.ok();
        }
        self.report(files);
    }

    /// Copies the first `log_bytes` of the log. If no file is free, the copy replaces the match with the id `evicted`,
    /// or else an unreadable file.
    pub(super) async fn add(
        &mut self,
        files: &mut Files<impl Host>,
        label: KeptLabel,
        log_bytes: u64,
        evicted: Option<u64>,
    ) -> io::Result<()> {
        let unused = || (0..KEPT_NAMES.len()).filter(|position| self.headers[*position].is_none());
        let free = unused().find(|position| !self.is_unreadable[*position]);
        let position = free.or_else(|| self.position(evicted?)).or_else(|| unused().next());
        let position = position.ok_or(ErrorKind::StorageFull)?;
        let header = Header { magic: MAGIC, label, log_bytes };

        let copied = copy_log(files, file_at(position), &header).await;
        if copied.is_err() {
            files.attempt(Operation::Remove(File::NewKept)).await;
        }

        copied?;
        self.headers[position] = Some(header);
        self.is_unreadable[position] = false;
        self.report(files);
        Ok(())
    }

    /// Returns the data of a match. If it cannot be read, a warning has the reason.
    pub(super) async fn load(&self, files: &mut Files<impl Host>, id: u64) -> Option<Box<Stored>> {
        let position = self.position(id)?;
        let read = read_log(files, file_at(position), self.headers[position].as_ref()?).await;

        if let Err(error) = &read {
            files.warn(format!("cannot read the kept match in {}: {error}", KEPT_NAMES[position]));
        }
        read.ok().map(Box::new)
    }

    /// Removes a match, and returns whether it is gone. Otherwise a warning has the reason.
    pub(super) async fn remove(&mut self, files: &mut Files<impl Host>, id: u64) -> bool {
        let Some(position) = self.position(id) else { return true };
        let removed = files.perform(Operation::Remove(file_at(position))).await;

        if let Err(error) = removed
            && error.kind() != ErrorKind::NotFound
        {
            files
                .warn(format!("cannot remove the kept match in {}: {error}", KEPT_NAMES[position]));
            return false;
        }

        // If this fails, a power cut can only bring the match back.
        files.attempt(Operation::SyncFolder).await;
        self.headers[position] = None;
        self.report(files);
        true
    }

    fn position(&self, id: u64) -> Option<usize> {
        self.headers
            .iter()
            .position(|header| header.as_ref().is_some_and(|header| header.label.id == id))
    }

    fn report(&self, files: &mut Files<impl Host>) {
        let labels = self.headers.iter().flatten().map(|header| header.label.clone());
        files.host.report(Outcome::Kept(labels.collect()));
    }
}

impl Header {
    fn decode(bytes: &[u8]) -> Option<Self> {
        postcard::from_bytes(bytes).ok().filter(|header: &Self| header.magic == MAGIC)
    }

    fn encode(&self) -> Vec<u8> {
        let bytes = postcard::to_vec(self).expect("it is plain data");
        assert!(bytes.len() <= MAX_HEADER_BYTES, "a start reads the header at once");
        bytes
    }
}

fn file_at(position: usize) -> File {
    File::Kept(KeptFile(position))
}

async fn copy_log(files: &mut Files<impl Host>, file: File, header: &Header) -> io::Result<()> {
    let mut start = header.encode();
    files.perform(Operation::Create(File::NewKept)).await?;
    files.write(File::NewKept, 0, &mut start).await?;

    let mut copied = 0;
    while copied < header.log_bytes {
        let length = (header.log_bytes - copied).min(files.host.limits().part_bytes as u64);
        let mut piece = files.read(File::Log, copied, length as usize).await?;
        if piece.is_empty() {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        files.write(File::NewKept, start.len() as u64 + copied, &mut piece).await?;
        copied += piece.len() as u64;
    }

    files.perform(Operation::Sync(File::NewKept)).await?;
    files.attempt(Operation::Close(File::NewKept)).await;
    files.rename(File::NewKept, file).await
}

async fn read_log(files: &mut Files<impl Host>, file: File, header: &Header) -> io::Result<Stored> {
    let mut reader = FileReader::new();
    let mut offset = header.encode().len() as u64;
    loop {
        let piece = files.read(file, offset, files.host.limits().part_bytes).await?;
        if piece.is_empty() {
            break;
        }
        reader.push(&piece).map_err(io::Error::other)?;
        offset += piece.len() as u64;
    }

    let is_complete = reader.outline().valid_bytes == header.log_bytes;
    let stored = reader
        .into_stored()
        .filter(|stored| is_complete && stored.group().is_some() && !stored.is_lost());
    stored.ok_or_else(|| io::Error::other("its end is missing or damaged"))
}
