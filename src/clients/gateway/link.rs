//! What a connection sends beside its updates: acknowledgements, early pongs and the like. They overtake the pieces
//! that wait for the window.

use alloc::vec::Vec;
use core::mem::take;

use crate::clients::pieces::{Receiver, Sender};
use crate::protocol::{ToClient, Wire};
use crate::types::Bytes;

#[derive(Debug, Default)]
pub(super) struct Link {
    /// It has at most one frame, so that later changes share an update.
    pub(super) sender: Sender,
    pub(super) receiver: Receiver,
    /// It is sent unless the next frame completes the update with the ordinary pong.
    pub(super) early_pong: Option<Bytes>,
    /// What was sent of the latest update.
    pub(super) update_bytes: u64,
    /// The size of the latest frame of an update. It is in memory until it is sent.
    pub(super) frame_bytes: u64,
    overtaking: Vec<u8>,
}

impl Link {
    /// Returns whether the client has version 2 of the protocol.
    pub(super) fn is_extended(&self) -> bool {
        self.sender.uses_pieces
    }

    pub(super) fn overtake(&mut self, message: &ToClient) {
        message.put(&mut self.overtaking);
    }

    pub(super) fn has_overtaking(&self) -> bool {
        !self.overtaking.is_empty() || self.early_pong.is_some() || self.receiver.owes_ack()
    }

    /// Returns the frame with the overtaking messages, and then this part of an update.
    pub(super) fn complete_frame(&mut self, part: Option<Bytes>) -> Option<Bytes> {
        self.update_bytes += part.as_ref().map_or(0, Bytes::len_u64);
        if !self.has_overtaking() {
            return part;
        }

        let mut frame = take(&mut self.overtaking);
        if let Some(pieces) = self.receiver.take_ack() {
            ToClient::Ack(pieces).put(&mut frame);
        }
        if let Some(pong) = self.early_pong.take() {
            frame.extend_from_slice(&pong);
        }
        if let Some(part) = part {
            frame.extend_from_slice(&part);
        }
        Some(frame.into())
    }
}
