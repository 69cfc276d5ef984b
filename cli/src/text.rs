//! Text as editors and shells save it: UTF-8 or UTF-16, with or without a byte order mark.

use std::io::{self, ErrorKind};

pub(crate) const BYTE_ORDER_MARK: char = '\u{feff}';

/// Returns the text without its byte order mark. An error does not quote the text, which may be secret.
pub(crate) fn decode(bytes: &[u8]) -> io::Result<String> {
    let text = match utf16_order(bytes) {
        Some(order) => decode_utf16(bytes, order),
        None => String::from_utf8(bytes.into()).ok(),
    };
    let Some(text) = text else {
        let reason = "the text is neither UTF-8 nor UTF-16; save it as UTF-8";
        return Err(io::Error::new(ErrorKind::InvalidData, reason));
    };
    Ok(text.trim_start_matches(BYTE_ORDER_MARK).into())
}

/// Converts two bytes to a code unit.
type ByteOrder = fn([u8; 2]) -> u16;

/// Detects UTF-16 by its mark, or by a first character of ASCII.
pub(crate) fn utf16_order(start: &[u8]) -> Option<ByteOrder> {
    match start {
        [0xff, 0xfe, ..] | [1..0x80, 0, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..0x80, ..] => Some(u16::from_be_bytes),
        _ => None,
    }
}

fn decode_utf16(bytes: &[u8], order: ByteOrder) -> Option<String> {
    let (pairs, []) = bytes.as_chunks() else { return None };
    let units: Vec<u16> = pairs.iter().copied().map(order).collect();
    // UTF-32 begins like UTF-16.
    String::from_utf16(&units).ok().filter(|text| !text.contains('\0'))
}
