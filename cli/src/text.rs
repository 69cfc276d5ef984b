//! Text as editors and shells save it: UTF-8 or UTF-16, with or without a byte order mark.

use std::io::{self, Cursor, ErrorKind, Read};

pub(crate) const BYTE_ORDER_MARK: char = '\u{feff}';

/// Returns the text without its byte order mark. An error does not quote the text, which may be secret.
pub(crate) fn decode(bytes: &[u8]) -> io::Result<String> {
    let text = match utf16_order(bytes) {
        Some(order) => decode_utf16(bytes, order),
        None => String::from_utf8(bytes.into()).ok(),
    };
    Ok(text.ok_or_else(not_text)?.trim_start_matches(BYTE_ORDER_MARK).into())
}

/// Converts a stream of UTF-16 piece by piece, and passes any other stream on.
pub(crate) fn in_utf8<'a>(mut source: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut start = Vec::new();
    source.by_ref().take(2).read_to_end(&mut start)?;
    let order = utf16_order(&start);

    let source = Cursor::new(start).chain(source);
    Ok(match order {
        Some(order) => Box::new(FromUtf16 { source, order, piece: Cursor::default() }),
        None => Box::new(source),
    })
}

struct FromUtf16<R> {
    source: R,
    order: ByteOrder,
    piece: Cursor<String>,
}

impl<R: Read> Read for FromUtf16<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        const PIECE_BYTES: u64 = 8 << 10;
        const FIRST_OF_PAIR: std::ops::Range<u16> = 0xd800..0xdc00;

        if self.piece.position() == self.piece.get_ref().len() as u64 {
            let mut bytes = Vec::new();
            self.source.by_ref().take(PIECE_BYTES).read_to_end(&mut bytes)?;
            if bytes.last_chunk().is_some_and(|last| FIRST_OF_PAIR.contains(&(self.order)(*last))) {
                self.source.by_ref().take(2).read_to_end(&mut bytes)?;
            }
            self.piece = Cursor::new(decode_utf16(&bytes, self.order).ok_or_else(not_text)?);
        }
        self.piece.read(buffer)
    }
}

fn not_text() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "the text is neither UTF-8 nor UTF-16; save it as UTF-8")
}

/// Converts two bytes to a code unit.
type ByteOrder = fn([u8; 2]) -> u16;

/// Detects UTF-16 by its mark, or by a first character of ASCII.
fn utf16_order(start: &[u8]) -> Option<ByteOrder> {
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
