//! Names of collections.

use alloc::string::String;
use core::borrow::Borrow;
use core::fmt;

use serde::{Deserialize, Serialize, Serializer};
use smol_str::SmolStr;

/// The name of a collection: any string of at most [`MAX_NAME_BYTES`], including the empty one.
///
/// Only long names allocate memory. `Borrow` requires that names are ordered and hashed like their text.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Name(SmolStr);

/// A collection's name is longer than 255 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameTooLong {
    /// The length of the name.
    pub bytes: u64,
}

/// The maximum length of a collection's name in bytes.
pub(crate) const MAX_NAME_BYTES: usize = 255;

impl Name {
    #[inline]
    pub(crate) fn new(name: &str) -> Result<Self, NameTooLong> {
        if name.len() > MAX_NAME_BYTES {
            return Err(NameTooLong { bytes: name.len() as u64 });
        }
        Ok(Self(SmolStr::new(name)))
    }

    /// # Panics
    /// If the name is too long.
    pub(crate) const fn constant(name: &'static str) -> Self {
        assert!(name.len() <= MAX_NAME_BYTES, "a collection's name has at most 255 bytes");
        Self(SmolStr::new_static(name))
    }

    #[inline]
    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    #[inline]
    pub(crate) fn len_u64(&self) -> u64 {
        self.0.len() as u64
    }
}

impl Borrow<str> for Name {
    #[inline]
    fn borrow(&self) -> &str {
        self.as_str()
    }
}

impl TryFrom<String> for Name {
    type Error = NameTooLong;

    fn try_from(name: String) -> Result<Self, NameTooLong> {
        Self::new(&name)
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

impl fmt::Display for NameTooLong {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "name of {} bytes exceeds the limit of {MAX_NAME_BYTES}", self.bytes)
    }
}

impl core::error::Error for NameTooLong {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_are_rejected_by_new_and_by_deserialize() {
        let longest = "n".repeat(MAX_NAME_BYTES);
        let longer = "n".repeat(MAX_NAME_BYTES + 1);
        for (text, fits) in [("", true), ("scores", true), (&*longest, true), (&*longer, false)] {
            assert_eq!(Name::new(text).is_ok(), fits, "{} bytes", text.len());
            let read: Result<Name, _> = postcard::from_bytes(&postcard::to_vec(text).unwrap());
            assert_eq!(read.is_ok(), fits, "{} bytes", text.len());
        }
    }
}
