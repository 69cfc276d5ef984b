//! Reassembles the frames that travel in pieces.

use super::field;
use super::item::Item;

/// The pieces in one direction of a connection.
#[derive(Default)]
pub(crate) struct Pieces {
    pub(crate) count: u64,
    incomplete: Vec<u8>,
}

impl Pieces {
    pub(crate) fn is_incomplete(&self) -> bool {
        !self.incomplete.is_empty()
    }

    /// Returns a frame without its pieces. The messages that a last piece completes take its place.
    pub(crate) fn unwrap(&mut self, mut frame: &[u8]) -> Vec<u8> {
        let mut whole = Vec::new();
        let mut rest = frame;
        while let Some(message) = Item::decode(&mut rest) {
            if message.name() == "Piece"
                && let Item::Bytes(bytes) = &message[field::PIECE_BYTES]
            {
                self.count += 1;
                self.incomplete.extend_from_slice(bytes);
                if message[field::PIECE_IS_LAST] == Item::Flag(true) {
                    whole.append(&mut self.incomplete);
                }
            } else {
                whole.extend_from_slice(&frame[..frame.len() - rest.len()]);
            }
            frame = rest;
        }

        // A malformed frame stays malformed.
        whole.extend_from_slice(frame);
        whole
    }
}
