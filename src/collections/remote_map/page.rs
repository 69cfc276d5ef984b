//! What reads of a remote map return: a stored value, or a page with the cursor that leads to the next one.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::types::Bytes;

/// A value that was read, for
/// [`RemoteMap::update_if_unchanged`](crate::RemoteMap::update_if_unchanged).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredValue<V> {
    /// The value.
    pub value: V,
    pub(super) bytes: Bytes,
}

/// A part of the contents of a remote map.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page<T> {
    /// About as many items as requested. There may be none although a next page exists.
    pub items: Vec<T>,
    /// The start of the next page, or none after the last page.
    pub next: Option<Cursor>,
}

/// The start of a page, in the external store's own order.
///
/// It is displayed and serialized as hexadecimal digits, so it fits into a URL. It is no secret, and may contain a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cursor(pub(super) Bytes);

impl Cursor {
    fn from_digits(digits: &[u8]) -> Option<Self> {
        let mut bytes = Vec::new();
        for pair in digits.chunks(2) {
            let high = char::from(pair[0]).to_digit(16)?;
            let low = char::from(*pair.get(1)?).to_digit(16)?;
            bytes.push(u8::try_from(16 * high + low).ok()?);
        }
        Some(Self(bytes.into()))
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl Serialize for Cursor {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Cursor {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let digits = String::deserialize(deserializer)?;
        Self::from_digits(digits.as_bytes())
            .ok_or_else(|| D::Error::custom("a cursor consists of pairs of hexadecimal digits"))
    }
}
