//! Frames on a connection.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_core::Stream;
use hamok::MAX_ENVELOPE_BYTES;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;
use tokio_util::codec::{Encoder, Framed, LengthDelimitedCodec};

/// A connection that sends and receives frames: a length of four bytes, and as many bytes.
pub(super) struct Connection {
    framed: Framed<Box<dyn Duplex>, LengthDelimitedCodec>,
    /// Frames that are written together.
    buffer: BytesMut,
    /// The features of the transport that the other side supports. The handshake sets them.
    pub(super) features: u64,
}

/// TCP, with or without TLS.
pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// The most bytes of a frame of the handshake. Strangers cannot make a node reserve more memory.
const MAX_HANDSHAKE_BYTES: usize = 64 << 10;
/// A connection fails if the other side does not accept this number of bytes in this time. Slow
/// connections are faster.
const STALL_BYTES: usize = 64 << 10;
const STALL_TIME: Duration = Duration::from_secs(10);
/// The memory for outgoing frames that is kept for the next ones.
const KEPT_BYTES: usize = 256 << 10;

impl Connection {
    pub(super) fn new(stream: impl Duplex + 'static) -> Self {
        let codec =
            LengthDelimitedCodec::builder().max_frame_length(MAX_HANDSHAKE_BYTES).new_codec();
        Self { framed: Framed::new(Box::new(stream), codec), buffer: BytesMut::new(), features: 0 }
    }

    /// Allows frames that are large enough for envelopes.
    pub(super) fn allow_envelopes(&mut self) {
        let limit = usize::try_from(MAX_ENVELOPE_BYTES).unwrap_or(usize::MAX);
        self.framed.codec_mut().set_max_frame_length(limit);
    }

    /// Returns the next frame. Cancel-safe.
    pub(super) async fn receive(&mut self) -> io::Result<BytesMut> {
        let frame = poll_fn(|context| Pin::new(&mut self.framed).poll_next(context)).await;
        frame.unwrap_or_else(|| Err(ErrorKind::UnexpectedEof.into()))
    }

    /// Sends frames with as few writes as possible. If it is cancelled, the connection must be
    /// closed.
    pub(super) async fn send(
        &mut self,
        frames: impl IntoIterator<Item = Vec<u8>>,
    ) -> io::Result<()> {
        for frame in frames {
            self.framed.codec_mut().encode(Bytes::from(frame), &mut self.buffer)?;
        }
        let stream = self.framed.get_mut();
        for part in self.buffer.chunks(STALL_BYTES) {
            timeout(STALL_TIME, stream.write_all(part)).await??;
        }
        timeout(STALL_TIME, stream.flush()).await??;
        self.buffer.clear();
        if self.buffer.capacity() > KEPT_BYTES {
            self.buffer = BytesMut::new();
        }
        Ok(())
    }
}
