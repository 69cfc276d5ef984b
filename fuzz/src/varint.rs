//! Numbers as postcard encodes them: seven bits per byte, the lowest first.

use arbitrary::{Result, Unstructured};

/// Replaces the number at a position of an encoded message.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Edit {
    position: usize,
    new: New,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum New {
    Value(u64),
    /// Adds this to the old number.
    Difference(i64),
}

impl Edit {
    /// Returns a small change, or a small or extreme number.
    ///
    /// # Errors
    /// If there are not enough bytes.
    pub fn arbitrary(u: &mut Unstructured<'_>) -> Result<Self> {
        let position = u.int_in_range(0..=255)?;
        let new = match u.int_in_range(0..=3_u8)? {
            0 | 1 => New::Difference(u.int_in_range(-4..=4)?),
            2 => New::Value(u.int_in_range(0..=255)?),
            _ => New::Value(*u.choose(&EXTREMES)?),
        };
        Ok(Self { position, new })
    }

    /// Replaces the number. Positions are counted from the end, where most messages differ.
    pub fn apply(self, bytes: &mut Vec<u8>) {
        let Some(start) = bytes.len().checked_sub(1 + self.position % bytes.len().max(1)) else {
            return;
        };
        let length = bytes[start..].iter().take_while(|byte| **byte >= 0x80).count() + 1;
        let end = bytes.len().min(start + length);
        let old =
            bytes[start..end].iter().rev().fold(0, |old, byte| old << 7 | u64::from(byte & 0x7f));
        let new = match self.new {
            New::Value(value) => value,
            New::Difference(difference) => old.wrapping_add_signed(difference),
        };
        bytes.splice(start..end, postcard::to_vec(&new).expect("a number can be encoded"));
    }
}

/// Limits of types, and the maximum of indexes and terms with its neighbours.
const EXTREMES: [u64; 10] = [
    0,
    u8::MAX as u64,
    u32::MAX as u64,
    u32::MAX as u64 + 1,
    (1 << 61) + 1,
    (1 << 62) - 1,
    1 << 62,
    (1 << 62) + 1,
    u64::MAX - 1,
    u64::MAX,
];
