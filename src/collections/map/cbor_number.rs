//! Integers in CBOR (RFC 8949 §3.1), for counters.
//!
//! All members must compute the same sum. So this does not use the codec, which may learn to read more.

use alloc::vec::Vec;

/// The major type of negative integers. That of the others is 0.
const NEGATIVE: u8 = 0x20;

/// Returns the shortest encoding.
pub(super) fn encode(number: i64) -> Vec<u8> {
    let (major, argument) = if number < 0 { (NEGATIVE, !number) } else { (0, number) };
    let bytes = argument.to_be_bytes();
    let (info, len) = match argument {
        ..24 => (bytes[7], 0),
        24..=0xff => (24, 1),
        0x100..=0xffff => (25, 2),
        0x1_0000..=0xffff_ffff => (26, 4),
        _ => (27, 8),
    };
    [&[major | info], &bytes[8 - len..]].concat()
}

/// Returns the number, unless the bytes are anything other than one integer that fits.
pub(crate) fn decode(bytes: &[u8]) -> Option<i64> {
    let (head, rest) = bytes.split_first()?;
    let argument = match (head & !NEGATIVE, rest.len()) {
        (small @ ..24, 0) => small.into(),
        (24, 1) | (25, 2) | (26, 4) | (27, 8) => {
            rest.iter().fold(0, |number, byte| number << 8 | u64::from(*byte))
        }
        _ => return None,
    };
    let number = i64::try_from(argument).ok()?;
    Some(if head & NEGATIVE == 0 { number } else { !number })
}

#[cfg(test)]
mod tests {
    use alloc::string::String;

    use super::*;
    use crate::codecs::Codec;
    use crate::{Cbor, Cluster, Failure, Map, Ticks};

    #[test]
    fn numbers_have_the_encoding_of_the_codec() {
        let edges = [0, 23, 24, 255, 256, 0xffff, 0x1_0000, 0xffff_ffff, 1 << 32, i64::MAX];
        for number in edges.into_iter().flat_map(|it: i64| [it, !it]) {
            assert_eq!(Ok(encode(number)), Cbor::encode(&number));
            assert_eq!(decode(&encode(number)), Some(number));
        }
        for other in [&b""[..], b"\x18", b"\x01\x01", b"\x40", b"\xf6", b"\x1b\x80\0\0\0\0\0\0\0"] {
            assert_eq!(decode(other), None, "{other:?}");
        }
    }

    #[test]
    fn a_map_with_the_codec_cbor_counts() -> Result<(), Failure> {
        const SEATS: Map<String, i64, Cbor> = Map::new("seats");
        let mut cluster = Cluster::new(3).expect("the size is valid");
        cluster.call(SEATS.set("a", 23))?;
        assert_eq!(cluster.call(SEATS.add("a", 1))?, Some(24));
        assert_eq!(cluster.call(SEATS.add_within("a", -25, 0..=99))?, None);
        assert_eq!(cluster.call(SEATS.add_in_window("b", -2, Ticks::new(9)))?, Some(-2));
        assert_eq!(cluster.call(SEATS.read("a"))?, Some(24));
        Ok(())
    }
}
