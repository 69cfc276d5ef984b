//! The receiving end of a stream.

use std::io;
use std::mem;
use std::pin::pin;
use std::time::Duration;

use bytes::BytesMut;
use hamok::MAX_ENVELOPE_BYTES;
use tokio::time::{Instant, timeout, timeout_at};

use super::frame::{Frame, Kind, damaged};
use super::window::MIN_BYTES;
use crate::network::connection::{Connection, MAX_SILENCE, MAX_STALL};

/// What has arrived of a stream. It outlasts a connection that is replaced.
#[derive(Debug, Default)]
pub(crate) struct Stream {
    id: u64,
    position: u64,
    /// The pieces of an incomplete message.
    pieces: BytesMut,
}

/// Receives a stream on one connection.
pub(crate) struct Receiver {
    connection: Connection,
    id: u64,
    /// The position of the next frame on this connection.
    position: u64,
    acknowledged: u64,
    /// When the frames after `acknowledged` must be acknowledged, if there are any.
    due: Option<Instant>,
}

/// The time for which small messages wait to share an acknowledgement.
const ACKNOWLEDGEMENT_DELAY: Duration = Duration::from_millis(20);
/// The time between acknowledgements while the driver is busy.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);

impl Receiver {
    /// Waits until the sender uses this connection. It may open several, and uses only one.
    pub(crate) async fn start(mut connection: Connection) -> io::Result<Self> {
        loop {
            if let Some(frame) = Frame::take(&mut connection.input)? {
                let [id, position] = frame.numbers(Kind::Start)?;
                return Ok(Self { connection, id, position, acknowledged: position, due: None });
            }
            timeout(MAX_STALL, connection.exchange()).await??;
        }
    }

    /// Passes each message to `deliver`, until that or the connection fails.
    pub(crate) async fn run<F: Future<Output = io::Result<()>>>(
        mut self,
        stream: &mut Stream,
        mut deliver: impl FnMut(BytesMut) -> F,
    ) -> io::Result<()> {
        if stream.id != self.id {
            *stream = Stream { id: self.id, ..Stream::default() };
        }
        if self.position > stream.position {
            return Err(io::Error::other("it continues a stream whose start is missing"));
        }
        loop {
            let frame = self.next_frame().await?;
            self.position += frame.size();
            if self.position <= stream.position {
                continue; // It has arrived on the former connection.
            }
            stream.position = self.position;
            let Some(message) = stream.add(frame)? else { continue };
            let mut delivered = pin!(deliver(message));
            loop {
                match timeout(BUSY_INTERVAL, &mut delivered).await {
                    Ok(result) => break result?,
                    // The sender must not take a busy node for a silent connection.
                    Err(_) => self.acknowledge().await?,
                }
            }
        }
    }

    async fn next_frame(&mut self) -> io::Result<Frame> {
        loop {
            if let Some(frame) = Frame::take(&mut self.connection.input)? {
                self.due.get_or_insert_with(|| Instant::now() + ACKNOWLEDGEMENT_DELAY);
                return Ok(frame);
            }
            // Below this, no sender waits for an acknowledgement.
            let is_much = self.position - self.acknowledged >= MIN_BYTES as u64;
            if is_much || self.due.is_some_and(|due| due <= Instant::now()) {
                self.acknowledge().await?;
            }
            let read = self.connection.exchange();
            match self.due {
                Some(due) => timeout_at(due, read).await.unwrap_or(Ok(()))?,
                // The sender detects a frame that makes no progress, and replaces the connection.
                None => timeout(MAX_SILENCE, read).await??,
            }
        }
    }

    async fn acknowledge(&mut self) -> io::Result<()> {
        Kind::Received.write_numbers([self.position], &mut self.connection.output);
        (self.acknowledged, self.due) = (self.position, None);
        self.connection.flush().await
    }
}

impl Stream {
    /// Returns the message that a frame completes.
    fn add(&mut self, Frame { kind, content }: Frame) -> io::Result<Option<BytesMut>> {
        let fits = (self.pieces.len() + content.len()) as u64 <= MAX_ENVELOPE_BYTES;
        match kind {
            Kind::Whole => Ok(Some(content)),
            Kind::Piece | Kind::LastPiece if fits => {
                self.pieces.extend_from_slice(&content);
                Ok((kind == Kind::LastPiece).then(|| mem::take(&mut self.pieces)))
            }
            Kind::Piece | Kind::LastPiece | Kind::Start | Kind::Received => Err(damaged()),
        }
    }
}
