//! The frames between an operator and a server: a length of four bytes, and as many bytes.

use std::io::{self, ErrorKind};
use std::time::Duration;

use hamok::MAX_ENVELOPE_BYTES;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::sockets::Duplex;

pub(super) struct Connection {
    stream: Box<dyn Duplex>,
    max_frame_bytes: u64,
}

/// A connection fails if the other side accepts no bytes for this time.
const MAX_STALL: Duration = Duration::from_secs(10);
/// The most bytes of the first frame. The reply of another protocol cannot reserve more memory.
pub(super) const MAX_REPLY_BYTES: u64 = 64 << 10;

impl Connection {
    pub(super) fn new(stream: Box<dyn Duplex>) -> Self {
        Self { stream, max_frame_bytes: MAX_REPLY_BYTES }
    }

    pub(super) fn allow_large_frames(&mut self) {
        self.max_frame_bytes = MAX_ENVELOPE_BYTES;
    }

    pub(super) async fn receive(&mut self) -> io::Result<Vec<u8>> {
        let length = self.stream.read_u32().await?;
        if u64::from(length) > self.max_frame_bytes {
            return Err(io::Error::new(ErrorKind::InvalidData, "a frame is too long"));
        }
        let mut frame = vec![0; length as usize];
        self.stream.read_exact(&mut frame).await?;
        Ok(frame)
    }

    pub(super) async fn send(&mut self, content: &[u8]) -> io::Result<()> {
        let length = u32::try_from(content.len()).map_err(io::Error::other)?;
        let frame = [&length.to_be_bytes(), content].concat();
        let mut rest = frame.as_slice();
        while !rest.is_empty() {
            if timeout(MAX_STALL, self.stream.write_buf(&mut rest)).await?? == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
        }
        timeout(MAX_STALL, self.stream.flush()).await?
    }
}
