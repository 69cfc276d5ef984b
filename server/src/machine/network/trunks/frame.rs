//! The frames of a trunk: a length of four bytes, the frame in postcard, and a checksum.
//!
//! The checksum includes the number of earlier frames, so it also reveals a missing one.

use bytes::BytesMut;
use serde::{Deserialize, Serialize};

use crate::machine::identity::card::fnv1a;
use crate::machine::io::Cause;
use crate::machine::network::players::Presence;
use crate::machine::network::sockets::write_frame;

// Append-only: the position of a variant is its code on the wire.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Frame<'a> {
    Ping,
    /// Describes the sender, or a process to which it can relay.
    Present(Presence),
    /// The sender no longer offers to relay to this process.
    Gone {
        process: u64,
    },
    /// Opens a tunnel to the receiver, or through it. Data may follow at once.
    Open {
        tunnel: u64,
        process: u64,
    },
    Data {
        tunnel: u64,
        bytes: &'a [u8],
    },
    Close {
        tunnel: u64,
    },
}

/// The most bytes of a tunnel in one frame. Each whole frame is a sign of life, also on a slow link.
pub(super) const MAX_DATA: usize = 2 << 10;

impl<'a> Frame<'a> {
    /// Appends the frame that follows `number` others.
    pub(super) fn write(&self, number: u64, output: &mut BytesMut) {
        let mut bytes = postcard::to_vec(self).expect("it is plain data");
        bytes.extend(checksum(&bytes, number));
        write_frame(&bytes, output);
    }

    /// Decodes the frame that follows `number` others, without its length.
    pub(super) fn decode(bytes: &'a [u8], number: u64) -> Result<Self, Cause> {
        match bytes.split_last_chunk() {
            Some((content, found)) if *found == checksum(content, number) => {
                // Further bytes are ignored.
                let (frame, _) = postcard::take_from_bytes(content).map_err(|_| damaged())?;
                Ok(frame)
            }
            Some(_) | None => Err(damaged()),
        }
    }
}

fn checksum(content: &[u8], number: u64) -> [u8; 8] {
    (fnv1a(content) ^ number).to_be_bytes()
}

pub(super) fn damaged() -> Cause {
    Cause::Unreachable("a frame of a trunk was damaged on its way".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_is_refused_if_a_bit_has_flipped_or_an_earlier_frame_is_missing() {
        let frame = Frame::Data { tunnel: 3, bytes: b"abc" };
        let mut output = BytesMut::new();
        frame.write(7, &mut output);
        assert_eq!(output[..10], *b"\0\0\0\x0e\x04\x03\x03abc");

        let bytes = &output[4..];
        assert_eq!(Frame::decode(bytes, 7), Ok(frame));
        assert_eq!(Frame::decode(bytes, 6), Err(damaged()));
        for bit in 0..8 * bytes.len() {
            let mut flipped = bytes.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Frame::decode(&flipped, 7), Err(damaged()));
            assert_eq!(Frame::decode(&bytes[..bit / 8], 7), Err(damaged()));
        }
    }
}
