//! Reads input up to a limit, so that a wrong file cannot fill the memory.

use std::io::{self, BufRead, ErrorKind};

/// Reads up to the end of the input.
pub(crate) fn read_all(source: impl BufRead, limit: usize) -> io::Result<Vec<u8>> {
    read(source, limit, |_| None)
}

/// Reads a line with its line break. It is empty at the end of the input.
pub(crate) fn read_line(source: impl BufRead, limit: usize) -> io::Result<Vec<u8>> {
    read(source, limit, |bytes| bytes.iter().position(|byte| *byte == b'\n'))
}

/// Fails with [`ErrorKind::FileTooLarge`] beyond the limit.
fn read(
    mut source: impl BufRead,
    limit: usize,
    last_in: impl Fn(&[u8]) -> Option<usize>,
) -> io::Result<Vec<u8>> {
    // A growing vector would need up to three times the memory before the input is refused.
    let mut pieces: Vec<Vec<u8>> = Vec::new();
    let mut length = 0;
    loop {
        let available = match source.fill_buf() {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            available => available?,
        };
        let last = last_in(available);
        let piece = last.map_or(available, |last| &available[..=last]).to_vec();
        source.consume(piece.len());

        length += piece.len();
        if length > limit {
            let text = format!("it exceeds the limit of {} MiB", limit >> 20);
            return Err(io::Error::new(ErrorKind::FileTooLarge, text));
        }
        let is_complete = last.is_some() || piece.is_empty();
        pieces.push(piece);
        if is_complete {
            return Ok(pieces.concat());
        }
    }
}
