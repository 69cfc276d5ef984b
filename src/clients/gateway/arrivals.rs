//! The frames of limited clients that wait until a step has the budget to decode them.
//!
//! Users get equal shares of the decoded bytes (fair queuing). The *place* of a frame is its size after the last frame
//! of its user, or after the last decoded frame. So a ping or a small call overtakes the large frames of other users.

use crate::clients::ids::ConnectionId;
use crate::types::{Bytes, SortedMap};

#[derive(Debug, Default)]
pub(super) struct Arrivals {
    /// By their places.
    frames: SortedMap<(u64, ConnectionId), Bytes>,
    /// The place of the last decoded frame.
    decoded: u64,
    bytes: u64,
}

impl Arrivals {
    /// `last_place` is that of the last frame of the same user.
    pub(super) fn push(&mut self, id: ConnectionId, frame: Bytes, last_place: &mut u64) {
        *last_place = self.decoded.max(*last_place) + size(&frame);
        self.bytes += size(&frame);
        self.frames.insert((*last_place, id), frame);
    }

    pub(super) fn pop(&mut self) -> Option<(ConnectionId, Bytes)> {
        let ((place, id), frame) = self.frames.pop_first()?;
        self.decoded = place;
        self.bytes -= size(&frame);
        Some((id, frame))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes > MAX_BYTES
    }
}

fn size(frame: &Bytes) -> u64 {
    frame.len_u64() + FRAME_OVERHEAD
}

const FRAME_OVERHEAD: u64 = 256;
const MAX_BYTES: u64 = 32 << 20;
