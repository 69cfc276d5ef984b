//! The frames between an operator and a server: a length of four bytes, and as many bytes.

use std::io::{self, ErrorKind};
use std::time::Duration;

use hamok::embedding::MAX_ENVELOPE_BYTES;
use tokio::io::{AsyncReadExt, AsyncWriteExt, split};
use tokio::time::timeout;

use crate::sockets::Duplex;

pub(super) struct Connection {
    stream: Box<dyn Duplex>,
    max_frame_bytes: u64,
}

/// A connection fails if the other side accepts no bytes for this time.
const MAX_STALL: Duration = Duration::from_secs(10);
/// How long a server waits for a client that has got a whole backup, and is silent.
const TIME_TO_CLOSE: Duration = Duration::from_secs(300);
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
        let frame = frame_of(content)?;
        let mut rest = frame.as_slice();
        while !rest.is_empty() {
            if timeout(MAX_STALL, self.stream.write_buf(&mut rest)).await?? == 0 {
                return Err(ErrorKind::WriteZero.into());
            }
        }
        timeout(MAX_STALL, self.stream.flush()).await?
    }

    /// Like [`send`](Self::send), but a sign from the other side also counts as progress.
    pub(super) async fn send_with_signs(&mut self, content: &[u8]) -> io::Result<()> {
        let frame = frame_of(content)?;
        let (mut reader, mut writer) = split(&mut self.stream);
        let mut rest = frame.as_slice();
        let mut signs = [0; 64];

        loop {
            let write = async {
                if rest.is_empty() {
                    return writer.flush().await.map(|()| None);
                }
                writer.write_buf(&mut rest).await.map(Some)
            };
            let step = async {
                tokio::select! {
                    biased;
                    written = write => written,
                    read = reader.read(&mut signs) => read.map(Some),
                }
            };
            match timeout(MAX_STALL, step).await?? {
                None => return Ok(()),
                Some(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Some(_) => {}
            }
        }
    }

    /// A failure shows at the next read.
    pub(super) async fn send_sign(&mut self) {
        let send = async {
            self.stream.write_u8(0).await?;
            self.stream.flush().await
        };
        let _ = timeout(MAX_STALL, send).await;
    }

    /// A sign that reached a closed socket would reset the connection, and discard what the client has not read.
    pub(super) async fn wait_until_closed(&mut self) {
        let mut signs = [0; 64];
        while let Ok(Ok(1..)) = timeout(TIME_TO_CLOSE, self.stream.read(&mut signs)).await {}
    }
}

fn frame_of(content: &[u8]) -> io::Result<Vec<u8>> {
    let length = u32::try_from(content.len()).map_err(io::Error::other)?;
    Ok([&length.to_be_bytes(), content].concat())
}
