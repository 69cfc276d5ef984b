//! A TCP stream whose task can move to another runtime.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::runtime::{Handle, Id};

/// Registers its socket with the runtime that polls it. Otherwise each arrival would still wake the former one.
pub(super) struct Movable(Option<(TcpStream, Id)>);

impl Movable {
    /// `stream` must belong to the current runtime.
    pub(super) fn new(stream: TcpStream) -> Self {
        Self(Some((stream, Handle::current().id())))
    }

    fn stream(&mut self) -> io::Result<Pin<&mut TcpStream>> {
        if let Some((stream, _)) = self.0.take_if(|(_, id)| *id != Handle::current().id()) {
            *self = Self::new(TcpStream::from_std(stream.into_std()?)?);
        }
        Ok(Pin::new(&mut self.0.as_mut().ok_or(io::ErrorKind::NotConnected)?.0))
    }
}

type Polled<T> = Poll<io::Result<T>>;

impl AsyncRead for Movable {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Polled<()> {
        self.get_mut().stream()?.poll_read(context, buffer)
    }
}

impl AsyncWrite for Movable {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Polled<usize> {
        self.get_mut().stream()?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Polled<usize> {
        self.get_mut().stream()?.poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled<()> {
        self.get_mut().stream()?.poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Polled<()> {
        self.get_mut().stream()?.poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use tokio::io::AsyncReadExt;
    use tokio::runtime::Builder;

    use super::*;

    #[test]
    fn a_stream_continues_after_its_first_runtime_has_ended() -> io::Result<()> {
        let runtime = || Builder::new_current_thread().enable_io().build();
        let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
        let connecting = TcpStream::connect(listener.local_addr()?);
        let mut stream = runtime()?.block_on(async { connecting.await.map(Movable::new) })?;
        listener.accept()?.0.write_all(&[1, 2])?;
        for expected in [1, 2] {
            assert_eq!(runtime()?.block_on(stream.read_u8())?, expected);
        }
        Ok(())
    }
}
