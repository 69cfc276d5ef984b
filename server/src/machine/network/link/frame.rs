//! The frames of a stream.
//!
//! | bytes | what |
//! |---|---|
//! | 4 | the length of the rest, big-endian |
//! | 1 | the kind |
//! | 3 | the three bytes before, inverted |
//! | … | the content |
//!
//! A damaged length is detected before the receiver waits for the content. Each number in the
//! content is followed by its inverse, and messages have their own checksum.

use bytes::{Buf, BufMut, BytesMut};

use crate::machine::io::Cause;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The first frame of a connection: the id of the stream, and the position of the next frame.
    Start = 0,
    /// A whole message. It may be between the pieces of another one.
    Whole = 1,
    Piece = 2,
    LastPiece = 3,
    /// From the receiver: the position up to which it has the stream.
    Received = 4,
}

#[derive(Debug)]
pub(super) struct Frame {
    pub(super) kind: Kind,
    pub(super) content: BytesMut,
}

pub(super) const MAX_CONTENT: usize = 4 << 10;
const HEADER: usize = 8;

impl Kind {
    /// Appends a frame with at most [`MAX_CONTENT`] bytes of content.
    pub(super) fn write(self, content: &[u8], output: &mut BytesMut) {
        debug_assert!(content.len() <= MAX_CONTENT, "the receiver accepts the frame");

        let length = u16::try_from(content.len() + 4).expect("the content is limited");
        let [high, low] = length.to_be_bytes();
        let kind = self as u8;
        output.put_slice(&[0, 0, high, low, kind, !high, !low, !kind]);
        output.put_slice(content);
    }

    pub(super) fn write_numbers<const N: usize>(self, numbers: [u64; N], output: &mut BytesMut) {
        let pairs = numbers.map(|number| [number.to_be_bytes(), (!number).to_be_bytes()]);
        self.write(pairs.as_flattened().as_flattened(), output);
    }
}

impl Frame {
    /// Removes the first frame from `input`, if it is complete.
    pub(super) fn take(input: &mut BytesMut) -> Result<Option<Self>, Cause> {
        let Some(&header) = input.first_chunk::<HEADER>() else { return Ok(None) };
        let [0, 0, high, low, kind, check @ ..] = header else { return Err(damaged()) };
        let size = 4 + usize::from(u16::from_be_bytes([high, low]));
        if check != [!high, !low, !kind] || !(HEADER..=HEADER + MAX_CONTENT).contains(&size) {
            return Err(damaged());
        }

        let kinds = [Kind::Start, Kind::Whole, Kind::Piece, Kind::LastPiece, Kind::Received];
        let kind = *kinds.get(usize::from(kind)).ok_or_else(damaged)?;
        if input.len() < size {
            return Ok(None);
        }

        input.advance(HEADER);
        Ok(Some(Self { kind, content: input.split_to(size - HEADER) }))
    }

    /// Returns the number of bytes by which the frame advances the position in its stream.
    pub(super) fn size(&self) -> u64 {
        (HEADER + self.content.len()) as u64
    }

    pub(super) fn numbers<const N: usize>(mut self, expected: Kind) -> Result<[u64; N], Cause> {
        if self.kind != expected || self.content.len() != 16 * N {
            return Err(damaged());
        }

        let mut numbers = [0; N];
        for number in &mut numbers {
            *number = self.content.get_u64();
            let inverse = self.content.get_u64();
            if *number != !inverse {
                return Err(damaged());
            }
        }
        Ok(numbers)
    }
}

/// Whether the first bytes of a series of intact frames end with a whole one.
pub(super) fn ends_with_frame(mut bytes: &[u8]) -> bool {
    while let Some(&[_, _, high, low]) = bytes.first_chunk() {
        let Some(rest) = bytes.get(4 + usize::from(u16::from_be_bytes([high, low]))..) else {
            break;
        };
        bytes = rest;
    }
    bytes.is_empty()
}

pub(super) fn damaged() -> Cause {
    Cause::Incompatible("a frame was damaged on its way".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_flipped_bit_is_detected_without_further_bytes() {
        let read = |mut bytes| {
            Frame::take(&mut bytes)?.map(|frame| frame.numbers(Kind::Start)).transpose()
        };
        let mut bytes = BytesMut::new();
        Kind::Start.write_numbers([7, 9], &mut bytes);
        assert_eq!(read(bytes.clone()).ok(), Some(Some([7, 9])));
        for bit in 0..8 * bytes.len() {
            let mut bytes = bytes.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(read(bytes).is_err(), "bit {bit}");
        }
    }

    #[test]
    fn a_header_needs_a_known_kind_and_at_most_4096_bytes_of_content() {
        for (length, kind, is_valid) in
            [(3_u16, 1, false), (4, 4, true), (4, 5, false), (4_100, 1, true), (4_101, 1, false)]
        {
            let [high, low] = length.to_be_bytes();
            let mut header = BytesMut::from_iter([0, 0, high, low, kind, !high, !low, !kind]);
            assert_eq!(Frame::take(&mut header).is_ok(), is_valid, "{length}, {kind}");
        }
    }

    #[test]
    fn a_frame_is_taken_once_it_is_complete_and_only_as_what_it_is() {
        let mut bytes = BytesMut::new();
        Kind::Received.write_numbers([7], &mut bytes);
        Kind::Whole.write(b"abc", &mut bytes);
        let take = |end| Frame::take(&mut BytesMut::from(&bytes[..end])).expect("it is intact");

        for end in 0..=bytes.len() {
            assert_eq!(ends_with_frame(&bytes[..end]), [0, 24, 35].contains(&end), "{end}");
            assert_eq!(take(end).map(|frame| frame.size()), (end >= 24).then_some(24), "{end}");
        }

        let frame = || take(24).expect("it is complete");
        assert_eq!(frame().numbers(Kind::Received), Ok([7]));
        assert_eq!(frame().numbers::<1>(Kind::Start), Err(damaged()));
        assert_eq!(frame().numbers::<2>(Kind::Received), Err(damaged()));
    }
}
