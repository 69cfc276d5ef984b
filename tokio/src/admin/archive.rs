//! The format of a backup: the file of a node, in a wrapping from which no server starts.
//!
//! [`MAGIC`] and a version byte are followed by blocks. The first block is a [`Taken`], and the last
//! one is empty. Numbers are little-endian.
//!
//! | bytes | part of a block |
//! |---|---|
//! | 4 | the length of the content |
//! | 4 | its complement, which distinguishes damage from truncation |
//! | … | the content |
//! | 8 | its XXH3, seeded with that of the block before |

use std::io::{self, ErrorKind, Read, Write};

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::error::FileFault;

/// How and when a backup was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Taken {
    /// The source of its data.
    pub origin: Origin,
    /// The system time, in seconds since 1970.
    pub unix_time: u64,
}

/// The source of a backup, which determines what it contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// A working group. It has only committed changes, including all that were acknowledged before.
    Group,
    /// The memory of one server. It has only committed changes, but may lack acknowledged ones.
    Server,
    /// A data folder. It may lack acknowledged changes, and may end with some that were never committed.
    Folder,
}

pub(super) const MAGIC: &[u8] = b"hamok backup\n";
const VERSION: u8 = 1;
pub(super) const BLOCK_BYTES: usize = 256 << 10;

pub(super) struct Writer<W> {
    output: W,
    sum: u64,
}

impl<W: Write> Writer<W> {
    pub(super) fn new(mut output: W, taken: Taken) -> io::Result<Self> {
        output.write_all(&[MAGIC, &[VERSION]].concat())?;
        let mut writer = Self { output, sum: 0 };
        writer.block(&postcard::to_vec(&taken).map_err(io::Error::other)?)?;
        Ok(writer)
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        bytes.chunks(BLOCK_BYTES).try_for_each(|content| self.block(content))
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.block(&[])?;
        self.output.flush()
    }

    fn block(&mut self, content: &[u8]) -> io::Result<()> {
        let length = u32::try_from(content.len()).map_err(io::Error::other)?;
        self.sum = xxh3_64_with_seed(content, self.sum);
        let header = [length, !length].map(u32::to_le_bytes);
        self.output.write_all(&[header.as_flattened(), content, &self.sum.to_le_bytes()].concat())
    }
}

pub(super) struct Reader<R> {
    input: R,
    sum: u64,
    /// The start of the next block.
    offset: u64,
}

impl<R: Read> Reader<R> {
    pub(super) fn new(mut input: R) -> Result<(Self, Taken), FileFault> {
        let start = read_up_to(&mut input, MAGIC.len() + 1)?;
        let offset = start.len() as u64;
        match start.strip_prefix(MAGIC) {
            Some([VERSION]) => {}
            Some(&[version]) if version > VERSION => return Err(FileFault::TooNew { version }),
            _ if MAGIC.starts_with(&start) => return Err(FileFault::Truncated { offset }),
            _ => return Err(compression(&start).unwrap_or(FileFault::Foreign)),
        }
        let mut reader = Self { input, sum: 0, offset };
        let taken = postcard::from_bytes(&reader.block()?);
        Ok((reader, taken.map_err(|_| FileFault::Damaged { offset })?))
    }

    /// Returns the content of the next block. It is empty at the end.
    pub(super) fn block(&mut self) -> Result<Vec<u8>, FileFault> {
        let (mut header, mut sum) = ([[0; 4]; 2], [0; 8]);
        self.fill(header.as_flattened_mut())?;
        let [length, complement] = header.map(u32::from_le_bytes);
        self.require(length == !complement && length as usize <= BLOCK_BYTES)?;
        let mut content = vec![0; length as usize];
        self.fill(&mut content)?;
        self.fill(&mut sum)?;
        self.sum = xxh3_64_with_seed(&content, self.sum);
        self.require(self.sum.to_le_bytes() == sum)?;
        self.offset += u64::from(length) + 16;
        if content.is_empty() {
            let rest = read_up_to(&mut self.input, 1)?;
            self.require(rest.is_empty())?;
        }
        Ok(content)
    }

    fn require(&self, is_valid: bool) -> Result<(), FileFault> {
        if is_valid { Ok(()) } else { Err(FileFault::Damaged { offset: self.offset }) }
    }

    fn fill(&mut self, buffer: &mut [u8]) -> Result<(), FileFault> {
        self.input.read_exact(buffer).map_err(|error| {
            let is_end = error.kind() == ErrorKind::UnexpectedEof;
            if is_end { FileFault::Truncated { offset: self.offset } } else { error.into() }
        })
    }
}

/// Recognizes a compressed file by its first bytes.
pub(super) fn compression(start: &[u8]) -> Option<FileFault> {
    const FORMATS: &[(&[u8], &str, &str)] = &[
        (b"\x1f\x8b", "gzip", "gzip -dc"),
        (b"\x28\xb5\x2f\xfd", "zstd", "zstd -dc"),
        // The first frame of `pzstd`.
        (b"\x50\x2a\x4d\x18", "zstd", "zstd -dc"),
        (b"\xfd7zXZ\0", "xz", "xz -dc"),
        (b"BZh", "bzip2", "bzip2 -dc"),
        (b"\x04\x22\x4d\x18", "lz4", "lz4 -dc"),
        (b"LZIP", "lzip", "lzip -dc"),
        (b"\x89LZO", "lzop", "lzop -dc"),
        (b"PK\x03\x04", "zip", "unzip -p"),
        (b"7z\xbc\xaf\x27\x1c", "7-Zip", "7z x -so"),
    ];
    let &(_, format, command) = FORMATS.iter().find(|(magic, ..)| start.starts_with(magic))?;
    Some(FileFault::Compressed { format, command })
}

pub(super) fn read_up_to(input: impl Read, count: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(count);
    input.take(count as u64).read_to_end(&mut bytes)?;
    Ok(bytes)
}
