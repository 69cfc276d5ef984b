//! Why a type cannot read an item of CBOR, in words that contain no part of the value.

use alloc::format;
use alloc::string::String;
use core::fmt;

use serde::de::{Error, Expected, Unexpected};

use super::codec_errors::ValueError;

/// The error of `converted_cbor.rs`. Serde's own texts quote the value, which may be secret, so each is replaced.
#[derive(Debug)]
pub(super) struct Mismatch {
    /// The fields of structs that lead to the item, such as `.owner.name`.
    path: String,
    reason: String,
}

impl Mismatch {
    pub(super) fn expected(expected: &dyn Expected) -> Self {
        Self::new(format!("expected {expected}"))
    }

    pub(super) fn new(reason: impl Into<String>) -> Self {
        Self { path: String::new(), reason: reason.into() }
    }

    pub(super) fn in_field(mut self, field: &str) -> Self {
        self.path = format!(".{field}{}", self.path);
        self
    }
}

impl Error for Mismatch {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self::new("the type's own `Deserialize` rejects it, or no untagged variant fits")
    }

    fn invalid_type(_: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::expected(expected)
    }

    fn invalid_value(_: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::new(format!("invalid value, expected {expected}"))
    }

    fn invalid_length(_: usize, expected: &dyn Expected) -> Self {
        Self::new(format!("invalid length, expected {expected}"))
    }

    fn unknown_variant(_: &str, expected: &'static [&'static str]) -> Self {
        Self::new(format!("unknown variant, expected one of {expected:?}"))
    }

    fn unknown_field(_: &str, expected: &'static [&'static str]) -> Self {
        Self::new(format!("unknown field, expected only {expected:?}"))
    }

    fn missing_field(field: &'static str) -> Self {
        Self::new(format!("missing field `{field}`"))
    }

    fn duplicate_field(field: &'static str) -> Self {
        Self::new(format!("duplicate field `{field}`"))
    }
}

impl From<Mismatch> for ValueError {
    fn from(mismatch: Mismatch) -> Self {
        Self::Mismatch { reason: format!("{mismatch}") }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.strip_prefix('.') {
            Some(path) => write!(f, "in the field `{path}`: {}", self.reason),
            None => f.write_str(&self.reason),
        }
    }
}

impl core::error::Error for Mismatch {}
