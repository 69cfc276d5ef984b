//! The receiving end of a stream.

use std::time::Duration;

use hamok::embedding::MAX_ENVELOPE_BYTES;

use super::frame::{Frame, Kind, damaged};
use super::window::Window;
use crate::machine::context::Context;
use crate::machine::io::Cause;
use crate::machine::network::sockets::{MAX_SILENCE, Socket, Sockets, release_memory, timed_out};

/// What has arrived of a stream. It outlasts a connection that is replaced.
#[derive(Debug, Default)]
pub(crate) struct Stream {
    pub(crate) id: u64,
    position: u64,
    /// The pieces of an incomplete message.
    pieces: Vec<u8>,
}

/// Receives a stream on one connection.
pub(crate) struct Receiver {
    socket: Socket,
    pub(crate) id: u64,
    /// The position of the next frame on this connection.
    position: u64,
    acknowledged: u64,
    /// A lower bound of the window that the sender has once all acknowledgements have arrived.
    window: Window,
    /// When the frames after `acknowledged` must be acknowledged, if there are any.
    due: Option<Duration>,
    /// When the last frame arrived.
    since: Duration,
    /// A frame from this time on follows a [`PAUSE`]. The sender measures its [distance](super::distance) with it.
    pause_ends: Duration,
}

/// The time for which small messages wait to share an acknowledgement.
pub(super) const ACKNOWLEDGEMENT_DELAY: Duration = Duration::from_millis(20);
/// A frame is acknowledged at once if none has arrived for this time.
pub(super) const PAUSE: Duration = Duration::from_millis(10);
/// This many bytes are always acknowledged at once, since the sender keeps them in memory until then.
const MAX_OPEN_BYTES: usize = 96 << 10;
/// The memory that is kept for the pieces of the next message.
const SPARE_BYTES: usize = 64 << 10;

impl Receiver {
    /// Returns a receiver once the sender uses this connection.
    pub(crate) fn start(
        context: &mut Context,
        sockets: &mut Sockets,
        socket: &Socket,
    ) -> Result<Option<Self>, Cause> {
        let Some(frame) = Frame::take(sockets.input(socket))? else { return Ok(None) };
        let [id, position] = frame.numbers(Kind::Start)?;

        Ok(Some(Self {
            socket: socket.clone(),
            id,
            position,
            acknowledged: position,
            window: Window::new(Duration::ZERO),
            due: None,
            since: context.now,
            pause_ends: context.now,
        }))
    }

    /// Passes each message that has arrived to `deliver`.
    pub(crate) fn poll(
        &mut self,
        context: &mut Context,
        sockets: &mut Sockets,
        stream: &mut Stream,
        deliver: &mut dyn FnMut(&[u8]) -> Result<(), Cause>,
    ) -> Result<(), Cause> {
        if stream.id != self.id {
            *stream = Stream { id: self.id, ..Stream::default() };
        }
        if self.position > stream.position {
            return Err(Cause::Unreachable("it continues a stream whose start is missing".into()));
        }

        let now = context.now;
        let input = sockets.input(&self.socket);
        while let Some(frame) = Frame::take(input)? {
            self.position += frame.size();
            self.since = now;
            if now >= self.pause_ends {
                self.due = Some(now);
            }
            self.due.get_or_insert(now + ACKNOWLEDGEMENT_DELAY);
            self.pause_ends = now + PAUSE;

            // Otherwise it has arrived on the former connection.
            if self.position > stream.position {
                stream.position = self.position;
                stream.add(&frame, deliver)?;
            }
        }
        release_memory(input);

        sockets.check(&self.socket)?;
        self.acknowledge(context, sockets);
        debug_assert!(
            self.position <= stream.position,
            "the stream has all frames of the connection"
        );
        debug_assert!(self.position - self.acknowledged < MAX_OPEN_BYTES as u64, "open bytes");
        debug_assert!(self.due.is_none_or(|due| due > now), "no acknowledgement is overdue");

        // The sender detects a frame that makes no progress, and replaces the connection.
        if context.is_due(self.since + MAX_SILENCE) { Err(timed_out()) } else { Ok(()) }
    }

    /// Acknowledges the frames that have arrived, if they are many or have waited long enough.
    fn acknowledge(&mut self, context: &mut Context, sockets: &mut Sockets) {
        let open = usize::try_from(self.position - self.acknowledged).unwrap_or(usize::MAX);
        debug_assert_eq!(self.due.is_some(), open > 0, "exactly the open frames have a deadline");
        let window = self.window.size(context.now, context.limits.window_bytes);
        // So a delayed acknowledgement leaves three quarters of the window for the next message.
        let is_much = open >= (window / 4).min(MAX_OPEN_BYTES);

        let Some(due) = self.due else { return };
        if is_much || context.is_due(due) {
            sockets.send(context, &self.socket, |output| {
                Kind::Received.write_numbers([self.position], output)
            });
            self.acknowledged = self.position;
            self.due = None;
            self.window.on_arrived(open, context.now);
        }
    }
}

impl Stream {
    /// Delivers the message that a frame completes.
    fn add(
        &mut self,
        Frame { kind, content }: &Frame,
        deliver: &mut dyn FnMut(&[u8]) -> Result<(), Cause>,
    ) -> Result<(), Cause> {
        let fits = (self.pieces.len() + content.len()) as u64 <= MAX_ENVELOPE_BYTES;
        match kind {
            Kind::Whole => deliver(content),
            Kind::Piece | Kind::LastPiece if fits => {
                self.pieces.extend_from_slice(content);
                if *kind == Kind::Piece {
                    return Ok(());
                }

                let delivered = deliver(&self.pieces);
                self.pieces.clear();
                self.pieces.shrink_to(SPARE_BYTES);
                delivered
            }
            Kind::Piece | Kind::LastPiece | Kind::Start | Kind::Received => Err(damaged()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::io::Connection;
    use crate::machine::network::link::window::MIN_BYTES;
    use crate::machine::testing::ms;

    #[test]
    fn acknowledgements_become_rarer_and_never_block_the_sender() {
        let mut context = Context::new([0; 32]);
        let mut stream = Stream::default();
        let mut sockets = Sockets::default();
        let socket = sockets.adopt(Connection(1));
        Kind::Start.write_numbers([7, 0], sockets.input(&socket));
        let mut receiver =
            Receiver::start(&mut context, &mut sockets, &socket).ok().flatten().expect("it starts");
        let mut of_sender = Window::new(Duration::ZERO);
        for _ in 0..2 {
            context.now += Duration::from_secs(1);
            let mut open = 0;
            let mut acknowledged = Vec::new();
            while acknowledged.len() < 20 {
                let window = of_sender.size(context.now, context.limits.window_bytes);
                assert!(open < window / 4, "{acknowledged:?}");
                Kind::Whole.write(&[0; 4088], sockets.input(&socket));
                open += 4096;
                receiver
                    .poll(&mut context, &mut sockets, &mut stream, &mut |_| Ok(()))
                    .expect("it is intact");
                if context.outputs.pop().is_some() {
                    of_sender.on_arrived(open, context.now);
                    acknowledged.push(std::mem::take(&mut open));
                }
            }
            assert_eq!((acknowledged[0], acknowledged[19]), (MIN_BYTES / 4, MAX_OPEN_BYTES));
        }
    }

    /// Receives frames of one byte on a new connection. Returns the messages, each followed by a space.
    fn receive(stream: &mut Stream, start: [u64; 2], frames: &[(Kind, u8)]) -> Option<String> {
        let context = &mut Context::new([0; 32]);
        let sockets = &mut Sockets::default();
        let socket = sockets.adopt(Connection(1));
        Kind::Start.write_numbers(start, sockets.input(&socket));
        for (kind, byte) in frames {
            kind.write(&[*byte], sockets.input(&socket));
        }

        let mut messages = String::new();
        let mut deliver = |message: &[u8]| {
            messages += &format!("{} ", message.escape_ascii());
            Ok(())
        };
        let mut receiver = Receiver::start(context, sockets, &socket).ok()??;
        receiver.poll(context, sockets, stream, &mut deliver).ok()?;
        Some(messages)
    }

    #[test]
    fn a_stream_continues_on_another_connection_without_a_gap_or_a_repetition() {
        let frames = [(Kind::Piece, b'a'), (Kind::Whole, b'b'), (Kind::LastPiece, b'c')];
        for (start, first, expected) in [
            ([7, 0], 0, Some("ac ")),
            ([7, 18], 2, Some("ac ")),
            ([7, 19], 2, None),
            ([8, 0], 1, Some("b c ")),
            ([8, 9], 1, None),
        ] {
            let stream = &mut Stream::default();
            assert_eq!(receive(stream, [7, 0], &frames[..2]).as_deref(), Some("b "));
            assert_eq!(receive(stream, start, &frames[first..]).as_deref(), expected, "{start:?}");
        }
    }

    #[test]
    fn pieces_beyond_the_largest_envelope_are_refused() {
        let mut pieces = vec![0; MAX_ENVELOPE_BYTES as usize];
        pieces.pop();
        let stream = &mut Stream { id: 7, position: 0, pieces };
        assert!(receive(stream, [7, 0], &[(Kind::Piece, 0)]).is_some());
        assert!(receive(stream, [7, 9], &[(Kind::Piece, 0)]).is_none());
    }

    #[test]
    fn a_small_frame_waits_for_others_unless_it_follows_a_pause_and_long_silence_is_a_failure() {
        let context = &mut Context::new([0; 32]);
        let sockets = &mut Sockets::default();
        let socket = sockets.adopt(Connection(1));
        Kind::Start.write_numbers([7, 0], sockets.input(&socket));
        let mut receiver =
            Receiver::start(context, sockets, &socket).ok().flatten().expect("it starts");

        let stream = &mut Stream::default();
        for (now, has_frame, sent, works) in [
            (0, true, 1, true),
            (9, true, 1, true),
            (28, false, 1, true),
            (29, false, 2, true),
            (81, true, 3, true),
            (90, true, 3, true),
            (100, true, 4, true),
            (180_099, false, 4, true),
            (180_100, false, 4, false),
        ] {
            context.now = ms(now);
            if has_frame {
                Kind::Whole.write(b"a", sockets.input(&socket));
            }
            assert_eq!(receiver.poll(context, sockets, stream, &mut |_| Ok(())).is_ok(), works);
            assert_eq!(context.outputs.len(), sent, "{now}");
        }
    }
}
