//! Shared, immutable bytes.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::ops::{Deref, Range};

use serde::de::{Deserialize, Deserializer, Error, SeqAccess, Visitor};
use serde::{Serialize, Serializer};

/// Immutable bytes that are cheap to clone: an encoded key, value or command.
///
/// Values are compared and ordered by their bytes.
#[derive(Clone, Default)]
pub struct Bytes {
    /// The memory that contains the bytes, which other values may share.
    memory: Arc<[u8]>,
    /// The numbers of bytes in `memory` before and after those of this value.
    before: u32,
    after: u32,
}

impl Bytes {
    /// Whether to [prefetch](Self::prefetch) at all. In WebAssembly, the size of the code matters more.
    pub(crate) const PREFETCHES: bool = cfg!(not(target_family = "wasm"));

    /// Creates a value with a copy of `bytes`.
    #[must_use]
    pub fn copy_from(bytes: &[u8]) -> Self {
        let memory = if bytes.is_empty() { Arc::default() } else { Arc::from(bytes) };
        Self { memory, before: 0, after: 0 }
    }

    #[inline]
    pub(crate) fn len_u64(&self) -> u64 {
        (self.memory.len() - self.waste()) as u64
    }

    /// Returns the number of other bytes in the memory.
    #[inline]
    fn waste(&self) -> usize {
        self.before as usize + self.after as usize
    }

    /// Returns a part of the bytes, which shares their memory.
    ///
    /// # Panics
    /// If the range is not within the bytes.
    #[inline(always)]
    pub(crate) fn slice(&self, range: Range<usize>) -> Self {
        let length = self.memory.len() - self.waste();
        if range.start < range.end
            && range.end <= length
            && let Ok(before) = u32::try_from(self.before as usize + range.start)
            && let Ok(after) = u32::try_from(self.after as usize + (length - range.end))
        {
            return Self { memory: self.memory.clone(), before, after };
        }
        Self::copy_from(&self[range])
    }

    /// Copies the bytes if the memory that they share has more than `waste` others. So they do not
    /// keep a large command in memory.
    #[inline]
    pub(crate) fn detach(&mut self, waste: usize) {
        if self.waste() > waste {
            self.copy();
        }
    }

    #[inline(never)]
    fn copy(&mut self) {
        *self = Self::copy_from(self);
    }

    /// Loads the count of references and the first bytes into the caches of the processor.
    #[inline]
    pub(crate) fn prefetch(&self) {
        let first = &self[..self.len().min(512)];
        let bytes = first.iter().step_by(64).chain(first.last()).fold(0, |all, byte| all ^ byte);
        core::hint::black_box((Arc::strong_count(&self.memory), bytes));
    }

    /// Loads only the count of references. A drop changes it atomically, so several drops cannot wait at once.
    #[inline]
    pub(crate) fn prefetch_for_drop(&self) {
        core::hint::black_box(Arc::strong_count(&self.memory));
    }

    /// Returns all bytes in the memory that contains these, if there is any.
    pub(crate) fn shared_memory(&self) -> Option<Self> {
        (!self.is_empty()).then(|| Self { memory: Arc::clone(&self.memory), before: 0, after: 0 })
    }
}

#[cfg(test)]
impl Bytes {
    pub(crate) fn memory(&self) -> &Arc<[u8]> {
        &self.memory
    }
}

impl Deref for Bytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.memory[self.before as usize..self.memory.len() - self.after as usize]
    }
}

impl PartialEq for Bytes {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Eq for Bytes {}

impl PartialOrd for Bytes {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Bytes {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        (**self).cmp(&**other)
    }
}

impl Hash for Bytes {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (**self).hash(state);
    }
}

impl core::borrow::Borrow<[u8]> for Bytes {
    fn borrow(&self) -> &[u8] {
        self
    }
}

impl AsRef<[u8]> for Bytes {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl From<Vec<u8>> for Bytes {
    fn from(bytes: Vec<u8>) -> Self {
        Self::copy_from(&bytes)
    }
}

impl From<&[u8]> for Bytes {
    fn from(bytes: &[u8]) -> Self {
        Self::copy_from(bytes)
    }
}

/// Shows text in quotes and other bytes as hexadecimal. Omits all but the first 32 bytes.
impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = &self[..self.len().min(32)];
        match core::str::from_utf8(shown) {
            Ok(text) if !text.chars().any(char::is_control) => write!(f, "{text:?}")?,
            Ok(_) | Err(_) => {
                f.write_str("0x")?;
                for byte in shown {
                    write!(f, "{byte:02x}")?;
                }
            }
        }
        if shown.len() < self.len() {
            write!(f, "… ({} bytes)", self.len())?;
        }
        Ok(())
    }
}

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self)
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct AsBytes;

        impl<'de> Visitor<'de> for AsBytes {
            type Value = Bytes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("bytes")
            }

            fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
                Ok(Bytes::copy_from(bytes))
            }

            // Formats without a type for bytes, such as JSON, use a sequence.
            fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Bytes, A::Error> {
                let mut bytes = Vec::new();
                while let Some(byte) = sequence.next_element()? {
                    bytes.push(byte);
                }
                Ok(bytes.into())
            }
        }

        deserializer.deserialize_bytes(AsBytes)
    }
}
