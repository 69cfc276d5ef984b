//! A key and its value, stored together in one piece of memory.

use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::ops::Range;

use serde::de::{Deserialize, Deserializer};
use serde::ser::{Serialize, Serializer};
use smallvec::SmallVec;

use super::bytes::Bytes;
use super::varint;

/// A key and its value: an entry of a map or a field of a record.
///
/// If it was read from a command, it shares the memory of that.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct KeyValue(
    /// The length of the key, the key, the length of the value, and the value, as in commands.
    Bytes,
);

impl KeyValue {
    /// Copies a key and its value.
    pub(crate) fn new(key: &[u8], value: &[u8]) -> Self {
        let mut encoded = SmallVec::<[u8; STACK_BYTES]>::new();
        encoded.reserve_exact(key.len() + value.len() + 2 * LONGEST_LENGTH);
        for part in [key, value] {
            varint::write_with(part.len() as u64, |byte| encoded.push(byte));
            encoded.extend_from_slice(part);
        }
        Self(Bytes::copy_from(&encoded))
    }

    /// Creates an entry from functions that add the key and the value to a buffer.
    #[inline(always)]
    pub(crate) fn encode<E>(
        key: impl FnOnce(&mut Vec<u8>) -> Result<(), E>,
        value: impl FnOnce(&mut Vec<u8>) -> Result<(), E>,
    ) -> Result<Self, E> {
        let mut encoded = Vec::with_capacity(USUAL_LENGTH);
        write_part(&mut encoded, key)?;
        write_part(&mut encoded, value)?;
        Ok(Self(Bytes::copy_from(&encoded)))
    }

    /// Returns the place of the encoded entry at `start`, or `None` if it is incomplete or a length
    /// is not in its shortest form.
    #[inline(always)]
    pub(crate) fn place(bytes: &[u8], start: usize) -> Option<Range<usize>> {
        let key = varint::read_place(bytes, start)?;
        let value = varint::read_place(bytes, key.end)?;
        Some(start..value.end)
    }

    /// Creates an entry from its encoding, whose place [`place`](Self::place) has returned.
    #[inline]
    pub(crate) fn from_encoded(encoded: Bytes) -> Self {
        Self(encoded)
    }

    /// Returns both in the encoding of commands.
    #[inline]
    pub(crate) fn encoded(&self) -> &[u8] {
        &self.0
    }

    #[inline(always)]
    pub(crate) fn key(&self) -> &[u8] {
        &self.0[self.key_place()]
    }

    pub(crate) fn value(&self) -> &[u8] {
        &self.0[self.value_place()]
    }

    /// Returns the key, which shares the memory.
    pub(crate) fn key_bytes(&self) -> Bytes {
        self.0.slice(self.key_place())
    }

    /// Returns the value, which shares the memory.
    pub(crate) fn value_bytes(&self) -> Bytes {
        self.0.slice(self.value_place())
    }

    /// Returns key and value, which share the memory.
    pub(crate) fn to_bytes(&self) -> (Bytes, Bytes) {
        (self.key_bytes(), self.value_bytes())
    }

    /// Returns the length of the encoding.
    #[inline]
    pub(crate) fn len_u64(&self) -> u64 {
        self.0.len_u64()
    }

    /// Returns all bytes in the memory that contains the entry.
    pub(crate) fn shared_memory(&self) -> Option<Bytes> {
        self.0.shared_memory()
    }

    #[inline]
    pub(crate) fn prefetch(&self) {
        self.0.prefetch();
    }

    #[inline]
    pub(crate) fn prefetch_for_drop(&self) {
        self.0.prefetch_for_drop();
    }

    /// Copies the entry if it keeps more than `waste` other bytes in memory.
    #[inline]
    pub(crate) fn detach(&mut self, waste: usize) {
        self.0.detach(waste);
    }

    #[inline(always)]
    fn key_place(&self) -> Range<usize> {
        varint::read_place(&self.0, 0).expect("the length was written with the key")
    }

    fn value_place(&self) -> Range<usize> {
        varint::read_place(&self.0, self.key_place().end)
            .expect("the length was written with the value")
    }
}

/// Writes the length of a part, and the part.
#[inline]
fn write_part<E>(
    encoded: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), E>,
) -> Result<(), E> {
    let start = encoded.len();
    encoded.push(0);
    write(encoded)?;
    match encoded.len() - start - 1 {
        short @ ..0x80 => encoded[start] = short.to_le_bytes()[0],
        medium @ 0x80..0x4000 => {
            encoded[start] = (medium >> 7).to_le_bytes()[0];
            encoded.insert(start, medium.to_le_bytes()[0] | 0x80);
        }
        long => {
            let mut length = Vec::with_capacity(LONGEST_LENGTH);
            varint::write(long as u64, &mut length);
            encoded.splice(start..=start, length);
        }
    }
    Ok(())
}

impl Hash for KeyValue {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl fmt::Display for KeyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (key, value) = self.to_bytes();
        write!(f, "{key} = {value}")
    }
}

impl fmt::Debug for KeyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

// It is encoded like a tuple.
impl Serialize for KeyValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.to_bytes().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for KeyValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (key, value): (Bytes, Bytes) = Deserialize::deserialize(deserializer)?;
        Ok(Self::new(&key, &value))
    }
}

/// Enough for most entries. Allocators have a much slower path for a kilobyte or more.
const USUAL_LENGTH: usize = 1000;
/// An entry up to this size is assembled without an allocation.
const STACK_BYTES: usize = 512;
/// The maximum number of bytes that a length takes.
const LONGEST_LENGTH: usize = 5;

#[cfg(test)]
mod tests {
    use alloc::vec;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn key_and_value_are_returned_unchanged(key: Vec<u8>, value: Vec<u8>, before in 0..100_usize) {
            let add = |part: Vec<u8>| {
                move |buffer: &mut Vec<u8>| {
                    buffer.extend(part);
                    Ok::<_, ()>(())
                }
            };
            let entry = KeyValue::new(&key, &value);
            prop_assert_eq!((entry.key(), entry.value()), (&*key, &*value));
            prop_assert_eq!(entry.to_bytes(), (Bytes::from(key.clone()), Bytes::from(value.clone())));
            prop_assert_eq!(&KeyValue::encode(add(key), add(value)), &Ok(entry.clone()));
            let mut encoded = vec![7; before];
            postcard::to_extend(&entry, &mut encoded).unwrap();
            prop_assert_eq!(&encoded[before..], entry.encoded());
            prop_assert_eq!(KeyValue::place(&encoded, before), Some(before..encoded.len()));
            prop_assert_eq!(postcard::from_bytes(&encoded[before..]), Ok(entry));
        }
    }

    #[test]
    fn lengths_of_one_two_and_three_bytes_are_encoded() {
        for length in [0x7f, 0x80, 0x100, 0x3fff, 0x4000] {
            let part = vec![7; length];
            let add = |buffer: &mut Vec<u8>| {
                buffer.extend(&part);
                Ok::<_, ()>(())
            };
            assert_eq!(KeyValue::encode(add, add), Ok(KeyValue::new(&part, &part)), "{length}");
        }
    }

    /// Entries are compared by their encoding, and digests depend on it.
    #[test]
    fn lengths_in_more_bytes_than_necessary_are_rejected() {
        let read = |bytes: &[u8]| KeyValue::place(bytes, 0);
        assert_eq!(read(&[1, b'k', 1, b'v']), Some(0..4));
        assert_eq!(read(&[1, b'k', 0x81, 0, b'v']), None);
        assert_eq!(read(&[1, b'k', 2, b'v']), None);
        assert_eq!(read(&[1, b'k']), None);
        // 2³² + 1, of which a platform with 32 bits must not drop the highest.
        assert_eq!(read(&[0x81, 0x80, 0x80, 0x80, 0x10, b'k', 0]), None);
    }

    #[test]
    fn entries_do_not_keep_a_large_command_in_memory() {
        let command = Bytes::from(vec![1; 200]);
        let place = KeyValue::place(&command, 0).expect("it is an entry");
        let mut entry = KeyValue::from_encoded(command.slice(place));
        entry.detach(64);
        let memory = entry.0.memory();
        assert_eq!(memory.len(), 4);
    }
}
