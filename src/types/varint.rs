//! Numbers as postcard encodes them: in groups of seven bits, the lowest first.
//!
//! Postcard itself also accepts more bytes than necessary. Here, equal numbers have equal bytes.

use alloc::vec::Vec;
use core::ops::Range;

/// Returns the number at `at`, and the place after it.
#[inline(always)]
pub(super) fn read(bytes: &[u8], mut at: usize) -> Option<(u64, usize)> {
    let mut byte = *bytes.get(at)?;
    let (mut number, mut shift) = (u64::from(byte & 0x7f), 0);
    while byte >= 0x80 {
        (at, shift) = (at + 1, shift + 7);
        byte = *bytes.get(at)?;
        if byte == 0 || shift == 63 && byte > 1 {
            return None;
        }
        number |= u64::from(byte & 0x7f) << shift;
    }
    Some((number, at + 1))
}

/// Returns the place of the bytes that follow their length at `at`.
#[inline(always)]
pub(super) fn read_place(bytes: &[u8], at: usize) -> Option<Range<usize>> {
    let (length, start) = read(bytes, at)?;
    let end = start.checked_add(usize::try_from(length).ok()?)?;
    (end <= bytes.len()).then_some(start..end)
}

#[inline]
pub(super) fn write(number: u64, buffer: &mut Vec<u8>) {
    write_with(number, |byte| buffer.push(byte));
}

#[inline(always)]
pub(super) fn write_with(mut number: u64, mut push: impl FnMut(u8)) {
    while number >= 0x80 {
        push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    push(number.to_le_bytes()[0]);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn accepts_exactly_what_postcard_writes(
            mut bytes in prop::collection::vec(0x80_u8.., 0..11),
            last in prop_oneof![0_u8..3, any::<u8>()],
        ) {
            bytes.push(last);
            let is_shortest = |number: &u64| postcard::to_vec(number).unwrap() == bytes;
            let number = postcard::from_bytes(&bytes).ok().filter(is_shortest);
            prop_assert_eq!(read(&bytes, 0), number.map(|number| (number, bytes.len())));
            if let Some(number) = number {
                let mut written = Vec::new();
                write(number, &mut written);
                prop_assert_eq!(written, bytes);
            }
        }
    }
}
