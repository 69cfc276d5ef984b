//! Text as editors and shells save it: UTF-8, or UTF-16 with a byte order mark.

use std::io::{self, BufRead, BufReader, ErrorKind, Read};

use encoding_rs::UTF_8;
use encoding_rs_rw::{DecodingReader, MalformedError};

pub(crate) const BYTE_ORDER_MARK: char = '\u{feff}';

/// Returns the text without its byte order mark. An error does not quote the text, which may be secret.
pub(crate) fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    // UTF-16 without a mark and UTF-32 are decoded with zeros between their characters.
    if is_malformed || text.contains('\0') {
        return Err(not_text());
    }
    Ok(text.into_owned())
}

/// Decodes a stream piece by piece. A read fails at the first malformed character.
pub(crate) fn in_utf8(source: impl Read) -> impl BufRead {
    BufReader::new(Decoded(DecodingReader::new(BufReader::new(source), UTF_8.new_decoder())))
}

/// Adds the remedy to the errors of the decoder.
struct Decoded<R>(DecodingReader<R>);

impl<R: BufRead> Read for Decoded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer).map_err(|error| match MalformedError::wrapped_in(&error) {
            Some(_) => not_text(),
            None => error,
        })
    }
}

fn not_text() -> io::Error {
    let reason = "the text is neither UTF-8 nor UTF-16 with a byte order mark; save it as UTF-8";
    io::Error::new(ErrorKind::InvalidData, reason)
}
