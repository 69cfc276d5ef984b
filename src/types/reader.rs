//! Decodes frequent data without serde, which would need several times as many instructions.

use alloc::vec::Vec;
use core::ops::Range;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::bytes::Bytes;
use super::ids::{EntryId, Index, Sequence, Term};
use super::key_value::KeyValue;
use super::list::List;
use super::name::Name;
use super::varint;

/// Reads encoded data from its start to its end.
///
/// The encoding is that of postcard. Only its shortest form is accepted, so equal data has equal
/// bytes.
#[derive(Clone, Debug)]
pub(crate) struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
    /// The same bytes, if the values that are read share their memory.
    shared: Option<&'a Bytes>,
}

/// The bytes are not the encoding of the expected data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Malformed;

impl<'a> Reader<'a> {
    /// Copies the values that it reads.
    pub(crate) fn copying(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0, shared: None }
    }

    /// Shares the memory of `bytes` with the values that it reads.
    #[inline]
    pub(crate) fn sharing(bytes: &'a Bytes, at: usize) -> Self {
        Self { bytes, at, shared: Some(bytes) }
    }

    /// Reads the length of a list. It is at most the number of remaining bytes, so it may reserve memory.
    pub(crate) fn count(&mut self) -> Result<usize, Malformed> {
        let place = varint::read_place(self.bytes, self.at).ok_or(Malformed)?;
        self.at = place.start;
        Ok(place.len())
    }

    /// Returns an error unless everything was read.
    #[inline]
    pub(crate) fn finish(&self) -> Result<(), Malformed> {
        if self.at == self.bytes.len() { Ok(()) } else { Err(Malformed) }
    }

    /// Returns the next byte, and does not read it.
    #[inline]
    pub(crate) fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    /// Reads the next byte if it is `expected`. Returns whether it was.
    #[inline]
    pub(crate) fn skip(&mut self, expected: u8) -> bool {
        let is_next = self.peek() == Some(expected);
        self.at += usize::from(is_next);
        is_next
    }

    /// Reads the next bytes if they are `expected`. Returns whether they were.
    #[inline]
    pub(crate) fn skip_all<const N: usize>(&mut self, expected: [u8; N]) -> bool {
        let are_next = self.bytes.get(self.at..).and_then(<[u8]>::first_chunk) == Some(&expected);
        self.at += if are_next { N } else { 0 };
        are_next
    }

    /// Reads a fixed number of bytes.
    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let bytes = self.bytes.get(self.at..).and_then(<[u8]>::first_chunk).ok_or(Malformed)?;
        self.at += N;
        Ok(*bytes)
    }

    /// Reads the last bytes. The others remain.
    #[inline]
    pub(crate) fn last<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (rest, last) = self.bytes.split_last_chunk().ok_or(Malformed)?;
        self.bytes = rest;
        if self.at <= rest.len() { Ok(*last) } else { Err(Malformed) }
    }

    /// Reads a number in groups of seven bits, the lowest first. Also used for the variants of enums
    /// and for lengths.
    #[inline(always)]
    pub(crate) fn number(&mut self) -> Result<u64, Malformed> {
        let (number, end) = varint::read(self.bytes, self.at).ok_or(Malformed)?;
        self.at = end;
        Ok(number)
    }

    /// Reads a number whose lowest bit is its sign.
    pub(crate) fn signed_number(&mut self) -> Result<i64, Malformed> {
        let number = self.number()?;
        Ok((number >> 1).cast_signed() ^ -(number & 1).cast_signed())
    }

    #[inline(always)]
    pub(crate) fn index(&mut self) -> Result<Index, Malformed> {
        Index::try_from(self.number()?).map_err(|_| Malformed)
    }

    #[inline]
    pub(crate) fn term(&mut self) -> Result<Term, Malformed> {
        Term::try_from(self.number()?).map_err(|_| Malformed)
    }

    pub(crate) fn entry_id(&mut self) -> Result<EntryId, Malformed> {
        Ok(EntryId::new(self.index()?, self.term()?))
    }

    #[inline(always)]
    pub(crate) fn sequence(&mut self) -> Result<Sequence, Malformed> {
        Sequence::try_from(self.number()?).map_err(|_| Malformed)
    }

    #[inline]
    pub(crate) fn bytes(&mut self) -> Result<Bytes, Malformed> {
        self.place().map(|place| self.part(place))
    }

    /// Reads a name into `last`. Mostly it is the same, and needs no validation.
    #[inline(always)]
    pub(crate) fn name(&mut self, last: &mut Name) -> Result<(), Malformed> {
        let bytes = &self.bytes[self.place()?];
        if bytes != last.as_str().as_bytes() {
            *last = core::str::from_utf8(bytes)
                .ok()
                .and_then(|text| Name::new(text).ok())
                .ok_or(Malformed)?;
        }
        Ok(())
    }

    /// Reads a length and skips as many bytes. Returns their place.
    #[inline(always)]
    pub(crate) fn place(&mut self) -> Result<Range<usize>, Malformed> {
        let place = varint::read_place(self.bytes, self.at).ok_or(Malformed)?;
        self.at = place.end;
        Ok(place)
    }

    #[inline(always)]
    pub(crate) fn entry(&mut self) -> Result<KeyValue, Malformed> {
        let place = KeyValue::place(self.bytes, self.at).ok_or(Malformed)?;
        self.at = place.end;
        Ok(KeyValue::from_encoded(self.part(place)))
    }

    #[inline(always)]
    fn part(&self, place: Range<usize>) -> Bytes {
        match self.shared {
            Some(shared) => shared.slice(place),
            None => Bytes::copy_from(&self.bytes[place]),
        }
    }

    pub(crate) fn list<T>(
        &mut self,
        read: impl Fn(&mut Self) -> Result<T, Malformed>,
    ) -> Result<List<T>, Malformed> {
        // Most lists have one element.
        if self.skip(1) {
            return Ok(List::from([read(self)?]));
        }
        let list: Result<Vec<T>, Malformed> = (0..self.number()?).map(|_| read(self)).collect();
        Ok(list?.into())
    }

    /// Decodes all remaining bytes with postcard.
    pub(crate) fn rest<T: Serialize + DeserializeOwned>(mut self) -> Result<T, Malformed> {
        let data = self.data()?;
        self.finish().map(|()| data)
    }

    /// Decodes any data with postcard, and copies its contents.
    #[inline(never)]
    pub(crate) fn data<T: Serialize + DeserializeOwned>(&mut self) -> Result<T, Malformed> {
        let rest = self.bytes.get(self.at..).ok_or(Malformed)?;
        let (decoded, left) = postcard::take_from_bytes(rest).map_err(|_| Malformed)?;
        let length = rest.len() - left.len();
        // Postcard also accepts integers in more bytes than necessary.
        let shortest = postcard::serialized_size(&decoded);
        self.at += length;
        if shortest == Ok(length) { Ok(decoded) } else { Err(Malformed) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_cannot_be_longer_than_its_message() {
        assert_eq!(Reader::copying(&[2, 7, 7]).count(), Ok(2));
        assert_eq!(Reader::copying(&[3, 7, 7]).count(), Err(Malformed));
    }
}
