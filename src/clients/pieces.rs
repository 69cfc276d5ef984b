//! Sends large frames in pieces, so that pings and pongs can overtake them. Both directions use this.
//!
//! The receiver acknowledges each piece. The sender allows as many bytes under way as were acknowledged in the last
//! second. That *window* grows until the link is full. The buffers of the system and the network then hold only what
//! the link transfers in about a second, whatever its speed.
//!
//! Most small frames are sent as they are. Now and then one is sent as a piece, whose acknowledgement covers them.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use crate::protocol::{Goodbye, encode_piece};
use crate::types::Bytes;

#[derive(Debug, Default)]
pub(super) struct Sender {
    /// Whether the other side has version 2 of the protocol. Otherwise each frame is sent at once, as it is.
    pub(super) uses_pieces: bool,
    waiting: VecDeque<Bytes>,
    waiting_bytes: usize,
    /// How much of the first waiting frame was sent.
    offset: usize,
    /// The size of the whole frames since the last piece.
    uncovered: usize,
    /// The pieces that are not acknowledged, by the time of their sending.
    under_way: Amounts,
    /// The acknowledgements of the last second.
    arrived: Amounts,
    /// The number of acknowledged pieces.
    acknowledged: u64,
}

#[derive(Debug, Default)]
pub(super) struct Receiver {
    /// The pieces of the frame that is arriving.
    frame: Vec<u8>,
    pieces: u64,
    acknowledged: u64,
}

/// Numbers of bytes in the order of their times, and their sum.
#[derive(Debug, Default)]
struct Amounts {
    list: VecDeque<Amount>,
    bytes: usize,
}

#[derive(Clone, Copy, Debug)]
struct Amount {
    at: Duration,
    bytes: usize,
}

impl Sender {
    pub(super) fn push(&mut self, frame: Bytes) {
        debug_assert!(!frame.is_empty(), "a frame has a message");
        self.waiting_bytes += frame.len();
        self.waiting.push_back(frame);
    }

    pub(super) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Returns whether more waits than one round trip can transfer.
    pub(super) fn is_full(&self) -> bool {
        self.uses_pieces && self.waiting_bytes >= self.window()
    }

    /// Returns when the oldest piece was sent that is not acknowledged.
    pub(super) fn unacknowledged_since(&self) -> Option<Duration> {
        self.under_way.list.front().map(|piece| piece.at)
    }

    /// Returns the next frame for the connection, if the window has room for it.
    pub(super) fn next_frame(&mut self, now: Duration) -> Option<Bytes> {
        let rest = self.waiting.front()?.len() - self.offset;
        if !self.uses_pieces {
            self.waiting_bytes -= rest;
            return self.waiting.pop_front();
        }

        self.forget_old_arrivals(now);
        let window = self.window();
        let largest = (window / PIECES_PER_WINDOW).min(MAX_PIECE_BYTES);
        let bytes = rest.min(largest);
        // Without a piece under way, no acknowledgement would open the window.
        if self.under_way.bytes > 0 && self.under_way.bytes + self.uncovered + bytes > window {
            return None;
        }

        self.waiting_bytes -= bytes;
        if self.offset == 0 && self.uncovered + rest <= largest {
            self.uncovered += rest;
            return self.waiting.pop_front();
        }

        let is_last = bytes == rest;
        let piece = encode_piece(&self.waiting[0][self.offset..][..bytes], is_last);
        // The frames before it may have arrived long ago, under a larger window.
        let covered = take(&mut self.uncovered).min(largest);
        self.under_way.push(Amount { at: now, bytes: covered + bytes });
        self.offset += bytes;
        if is_last {
            self.waiting.pop_front();
            self.offset = 0;
        }
        Some(piece)
    }

    /// Handles the message `Ack`. It must acknowledge at least one further piece.
    pub(super) fn on_ack(&mut self, now: Duration, pieces: u64) -> Result<(), Goodbye> {
        let sent = self.acknowledged + self.under_way.list.len() as u64;
        if pieces <= self.acknowledged || pieces > sent {
            return Err(Goodbye::Malformed);
        }

        let mut bytes = 0;
        while self.acknowledged < pieces {
            bytes += self.under_way.pop();
            self.acknowledged += 1;
        }
        self.arrived.push(Amount { at: now, bytes });
        self.forget_old_arrivals(now);
        Ok(())
    }

    fn window(&self) -> usize {
        self.arrived.bytes.clamp(MIN_WINDOW, MAX_WINDOW)
    }

    /// Also forgets those that the largest window does not need, so that the list stays short.
    fn forget_old_arrivals(&mut self, now: Duration) {
        while let Some(&oldest) = self.arrived.list.front()
            && (oldest.at + WINDOW_TIME <= now || self.arrived.bytes - oldest.bytes >= MAX_WINDOW)
        {
            self.arrived.pop();
        }
    }
}

impl Receiver {
    /// Handles the message `Piece`. Returns the frame that it completes, which may have `max_bytes`.
    pub(super) fn on_piece(
        &mut self,
        bytes: &[u8],
        is_last: bool,
        max_bytes: usize,
    ) -> Result<Option<Vec<u8>>, Goodbye> {
        if bytes.is_empty() || self.frame.len() + bytes.len() > max_bytes {
            return Err(Goodbye::Malformed);
        }

        self.pieces += 1;
        self.frame.extend_from_slice(bytes);
        Ok(if is_last { Some(take(&mut self.frame)) } else { None })
    }

    /// Returns whether a frame has begun, and is not complete.
    pub(super) fn has_part(&self) -> bool {
        !self.frame.is_empty()
    }

    pub(super) fn owes_ack(&self) -> bool {
        self.acknowledged < self.pieces
    }

    /// Returns the number for the message `Ack`, if a piece has arrived since the last one.
    pub(super) fn take_ack(&mut self) -> Option<u64> {
        if !self.owes_ack() {
            return None;
        }
        self.acknowledged = self.pieces;
        Some(self.pieces)
    }
}

impl Amounts {
    fn push(&mut self, amount: Amount) {
        self.bytes += amount.bytes;
        self.list.push_back(amount);
    }

    fn pop(&mut self) -> usize {
        let oldest = self.list.pop_front().expect("the caller has checked that one exists");
        self.bytes -= oldest.bytes;
        oldest.bytes
    }
}

const WINDOW_TIME: Duration = Duration::from_secs(1);
/// What a link of 64 kbit/s transfers in that time.
const MIN_WINDOW: usize = 8 << 10;
const MAX_WINDOW: usize = 16 << 20;

const PIECES_PER_WINDOW: usize = 4;
const MAX_PIECE_BYTES: usize = 128 << 10;
