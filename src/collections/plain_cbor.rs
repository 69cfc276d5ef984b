//! Checks that every library reads the CBOR of an untrusted client alike.
//!
//! The decoder alone accepts too much. It skips unknown fields without checking their strings. It also ignores
//! whether a variant of an enum has content, and may then read that content as the next element.

use alloc::vec;
use alloc::vec::Vec;
use core::convert::Infallible;

use cbor4ii::core::dec::{Read, Reference};
use serde::de::DeserializeOwned;

/// Returns whether the bytes are one well-formed item (RFC 8949, §3) that `T` does not misread. It may have no tags
/// but those of large integers, no simple values but `false`, `true` and `null`, and only valid text.
pub(super) fn is_plain<T: DeserializeOwned>(bytes: &[u8]) -> bool {
    let Some(reader) = Reader::new(bytes) else { return false };

    let mut deserializer = cbor4ii::serde::Deserializer::new(reader);
    // The caller checks the type.
    T::deserialize(&mut deserializer).is_err() || deserializer.into_inner().is_aligned
}

/// Reads bytes twice: first to find their items, and then for the decoder.
struct Reader<'a> {
    bytes: &'a [u8],
    position: usize,
    /// For each position at which an item begins, the position at which it ends.
    ends: Vec<usize>,
    /// Where the items begin that the decoder has entered.
    entered: Vec<usize>,
    /// Whether the decoder has left each item at its end.
    is_aligned: bool,
}

impl<'a> Reader<'a> {
    fn new(bytes: &'a [u8]) -> Option<Self> {
        let ends = vec![0; bytes.len()];
        let mut reader = Self { bytes, position: 0, ends, entered: Vec::new(), is_aligned: true };

        reader.item(MAX_DEPTH)?;
        require(reader.position == bytes.len())?;
        reader.position = 0;
        Some(reader)
    }

    fn item(&mut self, levels: usize) -> Option<()> {
        let levels = levels.checked_sub(1)?;
        let start = self.position;
        let first = self.take(1)?[0];

        if first & INFO == INDEFINITE {
            self.indefinite(first >> 5, levels)?;
        } else {
            self.definite(first, levels)?;
        }
        self.ends[start] = self.position;
        Some(())
    }

    fn definite(&mut self, first: u8, levels: usize) -> Option<()> {
        let argument = self.argument(first & INFO)?;
        match first >> 5 {
            UNSIGNED | NEGATIVE => Some(()),
            BYTES => self.take(argument).map(drop),
            TEXT => require(core::str::from_utf8(self.take(argument)?).is_ok()),
            ARRAY => self.items(argument, levels),
            MAP => self.items(argument.checked_mul(2)?, levels),
            TAG => {
                // An integer of up to 16 bytes.
                require(matches!(first, 0xc2 | 0xc3) && matches!(self.peek()?, 0x40..=0x50))?;
                self.item(levels)
            }
            // `false`, `true`, `null` and the floats.
            _ => require(matches!(first, 0xf4..=0xf6 | 0xf9..=0xfb)),
        }
    }

    fn indefinite(&mut self, major: u8, levels: usize) -> Option<()> {
        require(matches!(major, BYTES | TEXT | ARRAY | MAP))?;

        while self.peek()? != BREAK {
            if matches!(major, BYTES | TEXT) {
                // §3.2.3: each chunk is a string of the same kind, with a definite length.
                let chunk = self.peek()?;
                require(chunk >> 5 == major && chunk & INFO != INDEFINITE)?;
            }
            self.items(if major == MAP { 2 } else { 1 }, levels)?;
        }
        self.position += 1;
        Some(())
    }

    fn items(&mut self, count: u64, levels: usize) -> Option<()> {
        for _ in 0..count {
            self.item(levels)?;
        }
        Some(())
    }

    fn argument(&mut self, info: u8) -> Option<u64> {
        match info {
            0..24 => Some(info.into()),
            24..28 => {
                let digits = self.take(1 << (info - 24))?;
                Some(digits.iter().fold(0, |sum, &digit| sum << 8 | u64::from(digit)))
            }
            _ => None,
        }
    }

    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.position).copied()
    }

    fn take(&mut self, count: u64) -> Option<&'a [u8]> {
        let taken = self.bytes[self.position..].get(..usize::try_from(count).ok()?)?;
        self.position += taken.len();
        Some(taken)
    }
}

impl<'a> Read<'a> for Reader<'a> {
    type Error = Infallible;

    fn fill<'short>(&'short mut self, want: usize) -> Result<Reference<'a, 'short>, Infallible> {
        let rest = &self.bytes[self.position..];
        Ok(Reference::Long(&rest[..want.min(rest.len())]))
    }

    fn advance(&mut self, count: usize) {
        self.position += count.min(self.bytes.len() - self.position);
    }

    fn step_in(&mut self) -> bool {
        if self.entered.len() == MAX_DEPTH {
            return false;
        }
        self.entered.push(self.position);
        true
    }

    fn step_out(&mut self) {
        let end = self.entered.pop().and_then(|start| self.ends.get(start));
        self.is_aligned &= end == Some(&self.position);
    }
}

fn require(holds: bool) -> Option<()> {
    holds.then_some(())
}

/// The limit of the decoder's own reader.
const MAX_DEPTH: usize = 256;

const UNSIGNED: u8 = 0;
const NEGATIVE: u8 = 1;
const BYTES: u8 = 2;
const TEXT: u8 = 3;
const ARRAY: u8 = 4;
const MAP: u8 = 5;
const TAG: u8 = 6;

/// The bits of a first byte that follow the major type.
const INFO: u8 = 31;
const INDEFINITE: u8 = 31;
const BREAK: u8 = 0xff;
