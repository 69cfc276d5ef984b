//! Frames on a connection.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BufMut, BytesMut};
use hamok::MAX_ENVELOPE_BYTES;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};
use tokio::time::timeout;

/// A connection that sends and receives frames: a length of four bytes, and as many bytes.
pub(crate) struct Connection {
    stream: Box<dyn Duplex>,
    /// The bytes that were read and not used yet.
    pub(super) input: BytesMut,
    /// The bytes that are not written yet.
    pub(super) output: BytesMut,
    max_frame_bytes: u64,
    /// The features of the transport that the other side supports. The handshake sets them.
    pub(super) features: u64,
    /// The duration of the handshake, if this side has begun it.
    pub(super) round_trip: Duration,
}

/// TCP, with or without TLS.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// A connection fails if the other side accepts no bytes for this time.
pub(super) const MAX_STALL: Duration = Duration::from_secs(5);
/// A connection is closed if it delivers nothing for this time. It exceeds the time after which the
/// sender closes an unused one.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(180);
/// The most bytes of a frame of the handshake. Strangers cannot make a node reserve more memory.
const MAX_HANDSHAKE_BYTES: u64 = 64 << 10;
/// The least free memory for one read.
const READ_BYTES: usize = 32 << 10;
/// The memory of an empty buffer that is kept for the next frames.
const KEPT_BYTES: usize = 256 << 10;

impl Connection {
    pub(crate) fn new(stream: impl Duplex + 'static) -> Self {
        Self {
            stream: Box::new(stream),
            input: BytesMut::new(),
            output: BytesMut::new(),
            max_frame_bytes: MAX_HANDSHAKE_BYTES,
            features: 0,
            round_trip: Duration::ZERO,
        }
    }

    /// Allows frames that are large enough for envelopes.
    pub(crate) fn allow_envelopes(&mut self) {
        self.max_frame_bytes = MAX_ENVELOPE_BYTES;
    }

    pub(super) fn supports(&self, feature: u64) -> bool {
        self.features & feature != 0
    }

    /// Returns the next frame. Cancel-safe.
    pub(crate) async fn receive(&mut self) -> io::Result<BytesMut> {
        loop {
            if let Some(length) = self.input.first_chunk().copied().map(u32::from_be_bytes) {
                if u64::from(length) > self.max_frame_bytes {
                    return Err(io::Error::new(ErrorKind::InvalidData, "a frame is too long"));
                }
                if self.input.len() - 4 >= length as usize {
                    self.input.advance(4);
                    return Ok(self.input.split_to(length as usize));
                }
            }
            self.exchange().await?;
        }
    }

    /// Sends frames with as few writes as possible.
    pub(crate) async fn send(
        &mut self,
        frames: impl IntoIterator<Item = Vec<u8>>,
    ) -> io::Result<()> {
        for frame in frames {
            self.output.put_u32(u32::try_from(frame.len()).map_err(io::Error::other)?);
            self.output.put_slice(&frame);
        }
        self.flush().await
    }

    /// Writes all output. Cancel-safe.
    pub(super) async fn flush(&mut self) -> io::Result<()> {
        loop {
            let before = self.output.len();
            match timeout(2 * MAX_STALL, poll_fn(|context| self.poll_flush(context))).await {
                Err(_) if self.output.len() < before => {}
                result => return result?,
            }
        }
    }

    /// Writes output until there is more input. Cancel-safe.
    pub(super) async fn exchange(&mut self) -> io::Result<()> {
        release_memory(&mut self.input);
        self.input.reserve(READ_BYTES);
        poll_fn(|context| {
            let _: Poll<()> = self.poll_flush(context)?;
            let count = ready!(pin!(self.stream.read_buf(&mut self.input)).poll(context))?;
            Poll::Ready(if count == 0 { Err(ErrorKind::UnexpectedEof.into()) } else { Ok(()) })
        })
        .await
    }

    fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.output.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, &self.output))? {
                0 => return Poll::Ready(Err(ErrorKind::WriteZero.into())),
                count => self.output.advance(count),
            }
        }
        release_memory(&mut self.output);
        Pin::new(&mut self.stream).poll_flush(context)
    }
}

/// Frees the memory that a burst took, once the buffer is empty.
pub(super) fn release_memory(buffer: &mut BytesMut) {
    if buffer.is_empty() && buffer.try_reclaim(KEPT_BYTES + 1) {
        *buffer = BytesMut::new();
    }
}
