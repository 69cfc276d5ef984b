//! The tags that the npm package writes for a `Date`, a `Set` and a `Map`. Serde has no tags.

use alloc::vec::Vec;

/// The heads of the tags 0, 258 and 259, which precede a text, an array and a map.
const TAGS: [&[u8]; 3] = [&[0xc0], &[0xd9, 1, 2], &[0xd9, 1, 3]];

/// Returns CBOR without these tags, or `None` if it has none or is incomplete.
pub(super) fn without_tags(bytes: &[u8]) -> Option<Vec<u8>> {
    let (mut rest, mut plain) = (bytes, Vec::new());
    while !rest.is_empty() {
        let (item, after) = rest.split_at_checked(first_len(rest)?)?;
        if !TAGS.contains(&item) {
            plain.extend_from_slice(item);
        }
        rest = after;
    }
    (plain.len() < bytes.len()).then_some(plain)
}

/// Returns an item without its own tag, if that is one of these.
pub(super) fn without_first_tag(item: &[u8]) -> &[u8] {
    TAGS.iter().find_map(|tag| item.strip_prefix(*tag)).unwrap_or(item)
}

/// Returns the number of items in a sequence, with the nested ones. It allocates nothing.
pub(crate) fn count_cbor_items(mut bytes: &[u8]) -> u64 {
    let mut count = 0;
    while let Some(rest) = first_len(bytes).and_then(|len| bytes.get(len..)) {
        count += 1;
        bytes = rest;
    }
    count
}

/// Returns the length of the first head (RFC 8949, §3), with the content of a string.
fn first_len(bytes: &[u8]) -> Option<usize> {
    let (&first, rest) = bytes.split_first()?;
    let (is_string, info) = (matches!(first >> 5, 2 | 3), first & 31);
    let (size, argument) = match info {
        0..24 => (0, u64::from(info)),
        24..28 => {
            let digits = rest.get(..1 << (info - 24))?;
            (digits.len(), digits.iter().fold(0, |sum, &digit| sum << 8 | u64::from(digit)))
        }
        _ => (0, 0),
    };
    let content = if is_string { usize::try_from(argument).ok()? } else { 0 };
    content.checked_add(1 + size)
}

#[cfg(test)]
mod tests {
    use alloc::collections::{BTreeMap, BTreeSet};
    use alloc::string::String;

    use super::*;
    use crate::Cbor;
    use crate::codecs::Codec;

    #[test]
    fn a_date_a_set_and_a_map_of_typescript_are_read() {
        // The number and the text contain the bytes of tags.
        let bytes = b"\x83\xc0\x62\xd9\x80\xd9\x01\x02\x81\x18\xc0\xd9\x01\x03\xa1\x01\xf5";
        let value: Result<(String, BTreeSet<u8>, BTreeMap<u8, bool>), _> = Cbor::decode(bytes);
        assert_eq!(value, Ok(("\u{640}".into(), [0xc0].into(), [(1, true)].into())));
        for len in 0..bytes.len() {
            let cut: Result<(String, BTreeSet<u8>, BTreeMap<u8, bool>), _> =
                Cbor::decode(&bytes[..len]);
            assert!(cut.is_err(), "{len}");
        }
        assert_eq!(without_tags(b"\xc0\x5b\xff\xff\xff\xff\xff\xff\xff\xff"), None);
    }
}
