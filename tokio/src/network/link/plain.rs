//! Connections to nodes that do not support streams. Each frame is a whole message, messages keep
//! their order, and the receiver sends nothing.

use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::BytesMut;
use hamok::Envelope;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::frame::damaged;
use super::queue::{MAX_IDLE, Queue};
use crate::network::connection::{Connection, MAX_SILENCE};

/// A frame that has begun must grow by this number of bytes in this time. Heartbeats that fill a frame
/// with a damaged length are slower.
const PROGRESS_BYTES: usize = 8 << 10;
const PROGRESS_TIME: Duration = Duration::from_secs(2);

/// Sends messages until there are none for a while, or the connection fails.
pub(crate) async fn send(mut connection: Connection, queue: &mut Queue) -> io::Result<()> {
    let mut batch = Vec::new();
    loop {
        tokio::select! {
            is_open = queue.receive(&mut batch) => if !is_open { return Ok(()) },
            // The other side sends nothing after the handshake, so the connection has ended.
            ended = connection.exchange() => return Err(ended.err().unwrap_or_else(damaged)),
            () = sleep(MAX_IDLE) => return Ok(()),
        }
        let frames: Vec<Vec<u8>> = batch.drain(..).map(|message| message.bytes).collect();
        connection.send(frames).await?;
    }
}

/// Returns the next message.
///
/// Fails if the connection is silent when an outage may have ended, as `reconnected` reports. The
/// sender would wait for its retransmission timer, but it replaces a closed connection at once.
pub(crate) async fn receive(
    connection: &mut Connection,
    reconnected: &Notify,
) -> io::Result<BytesMut> {
    let begun = Instant::now();
    loop {
        let (before, waited) = (connection.input.len(), begun.elapsed());
        tokio::select! {
            biased;
            frame = timeout(PROGRESS_TIME, connection.receive()) => if let Ok(frame) = frame {
                return frame;
            },
            () = reconnected.notified(), if before == 0 && waited >= PROGRESS_TIME => break,
        }
        if has_flipped_length(&connection.input) {
            return Err(damaged());
        }
        let is_stalled = before > 0 && connection.input.len() < before + PROGRESS_BYTES;
        if is_stalled || (connection.input.is_empty() && waited >= MAX_SILENCE) {
            break;
        }
    }
    Err(ErrorKind::TimedOut.into())
}

/// Whether an incomplete frame would be a valid message with one bit less in its length.
fn has_flipped_length(frame: &[u8]) -> bool {
    let Some((length, content)) = frame.split_first_chunk() else { return false };
    let lengths = (0..u32::BITS).map(|bit| (u32::from_be_bytes(*length) & !(1 << bit)) as usize);
    lengths.filter_map(|length| content.get(..length)).any(|it| Envelope::decode(it).is_ok())
}
