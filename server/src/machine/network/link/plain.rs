//! Connections to nodes that do not support streams. Each frame is a whole message, messages keep
//! their order, and the receiver sends nothing.

use std::time::Duration;

use hamok::Envelope;

use super::frame::damaged;
use super::queue::Queue;
use crate::machine::context::Context;
use crate::machine::io::Cause;
use crate::machine::network::sockets::{MAX_SILENCE, Socket, Sockets, timed_out, write_frame};

pub(crate) struct Receiver {
    socket: Socket,
    /// When the last message arrived.
    since: Duration,
    /// When the progress of a frame was last checked.
    checked_at: Duration,
    /// The bytes of that frame at that time.
    checked_bytes: usize,
}

/// A frame that has begun must grow by this number of bytes in this time. Heartbeats that fill a frame
/// with a damaged length are slower.
const PROGRESS_BYTES: usize = 8 << 10;
const PROGRESS_TIME: Duration = Duration::from_secs(2);

/// Sends the messages for which the connection has room.
pub(crate) fn send(
    context: &mut Context,
    sockets: &mut Sockets,
    socket: &Socket,
    queue: &mut Queue,
) -> Result<(), Cause> {
    sockets.check(socket)?;
    if !sockets.input(socket).is_empty() {
        return Err(damaged());
    }

    let room = context.limits.unsent_bytes.saturating_sub(sockets.unsent(socket));
    sockets.send(context, socket, |output| {
        while output.len() < room
            && let Some(message) = queue.take()
        {
            write_frame(&message.bytes, output);
            queue.on_written(message);
        }
    });
    debug_assert!(
        queue.is_empty() || sockets.unsent(socket) >= context.limits.unsent_bytes,
        "messages only wait for a full connection"
    );

    if room > 0 && !queue.is_empty() {
        // An adapter that writes everything at once only reports that with the next step.
        context.step_again();
    }
    Ok(())
}

impl Receiver {
    pub(crate) fn new(socket: Socket, now: Duration) -> Self {
        Self { socket, since: now, checked_at: now, checked_bytes: 0 }
    }

    /// Passes each message that has arrived to `deliver`.
    ///
    /// Fails if the connection was silent when an outage may have ended, at `reconnected_at`. The sender
    /// would wait for its retransmission timer, but it replaces a closed connection at once.
    pub(crate) fn poll(
        &mut self,
        context: &mut Context,
        sockets: &mut Sockets,
        reconnected_at: Duration,
        deliver: &mut dyn FnMut(&[u8]) -> Result<(), Cause>,
    ) -> Result<(), Cause> {
        let now = context.now;
        while let Some(frame) = sockets.take_frame(&self.socket).map_err(|_| damaged())? {
            deliver(&frame)?;
            self.since = now;
            self.record_progress(now, sockets.input(&self.socket).len());
        }
        sockets.check(&self.socket)?;

        let incomplete = sockets.input(&self.socket);
        if incomplete.is_empty() {
            self.record_progress(now, 0);
            let is_late = reconnected_at >= self.since + PROGRESS_TIME;
            if is_late || context.is_due(self.since + MAX_SILENCE) {
                return Err(timed_out());
            }
        } else if context.is_due(self.checked_at + PROGRESS_TIME) {
            if has_flipped_length(incomplete) {
                return Err(damaged());
            }
            if self.checked_bytes > 0 && incomplete.len() < self.checked_bytes + PROGRESS_BYTES {
                return Err(timed_out());
            }
            self.record_progress(now, incomplete.len());
        }
        Ok(())
    }

    fn record_progress(&mut self, now: Duration, bytes: usize) {
        self.checked_at = now;
        self.checked_bytes = bytes;
    }
}

/// Whether an incomplete frame would be a valid message with one bit less in its length.
fn has_flipped_length(frame: &[u8]) -> bool {
    let Some((length, content)) = frame.split_first_chunk() else { return false };
    let length = u32::from_be_bytes(*length);

    (0..u32::BITS).any(|bit| {
        let shorter = (length & !(1 << bit)) as usize;
        content.get(..shorter).is_some_and(|message| Envelope::decode(message).is_ok())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::io::Connection;
    use crate::machine::network::link::queue::tests::{envelope, queue};
    use crate::machine::testing::ms;

    #[test]
    fn messages_wait_while_the_unsent_bytes_are_at_the_limit() {
        let mut context = Context::new([0; 32]);
        let limit = context.limits.unsent_bytes;
        let mut queue = queue(2, 0);
        let mut sockets = Sockets::default();
        let socket = sockets.adopt(Connection(1));
        sockets.send(&mut context, &socket, |output| output.resize(limit + 1, 0));
        // The bytes that the system takes, whether a message follows, and whether one still waits.
        for (taken, sends, waits) in [
            (0, false, true),
            (1, false, true),
            (1, true, true),
            (1, false, true),
            (limit, true, false),
        ] {
            context.outputs.clear();
            context.begin_step(ms(0));
            sockets.on_sent(Connection(1), taken, context.now);
            assert_eq!(send(&mut context, &mut sockets, &socket, &mut queue), Ok(()));
            assert_eq!((!context.outputs.is_empty(), !queue.is_empty()), (sends, waits));
            assert_eq!(context.end_step(ms(1)).is_zero(), sends && waits, "it steps again at once");
        }
    }

    /// Passes bytes to a receiver in each second from the first on. Returns when and why it fails.
    fn failure(first: &[u8], later: &[u8], reconnected_at: u64) -> Option<(u64, Cause)> {
        let context = &mut Context::new([0; 32]);
        let sockets = &mut Sockets::default();
        let socket = sockets.adopt(Connection(1));
        sockets.allow_envelopes(&socket);
        let mut receiver = Receiver::new(socket, ms(1_000));

        for second in 1..200 {
            context.now = Duration::from_secs(second);
            sockets.on_received(Connection(1), if second == 1 { first } else { later });
            let reconnected_at = ms(reconnected_at).min(context.now);
            if let Err(cause) = receiver.poll(context, sockets, reconnected_at, &mut |_| Ok(())) {
                return Some((second, cause));
            }
        }
        None
    }

    #[test]
    fn a_receiver_fails_after_silence_and_on_a_frame_that_grows_too_slowly() {
        assert_eq!(failure(&[], &[], 2_999), Some((181, timed_out())));
        assert_eq!(failure(&[], &[], 3_000), Some((3, timed_out())));
        assert_eq!(failure(&[], &[0; 4], 9_000), None);

        let large = (1_u32 << 20).to_be_bytes();
        assert_eq!(failure(&large, &[0; 4_096], 0), None);
        assert_eq!(failure(&large, &[0; 4_095], 0), Some((5, timed_out())));
        assert_eq!(failure(&large, &[], 0), Some((5, timed_out())));
    }

    #[test]
    fn a_flipped_bit_in_a_length_is_reported_as_damage() {
        let mut frame = bytes::BytesMut::new();
        write_frame(&envelope().encode(), &mut frame);
        frame[1] ^= 2;
        assert_eq!(failure(&frame, &[], 0), Some((3, damaged())));
    }
}
