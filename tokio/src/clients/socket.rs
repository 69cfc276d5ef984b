//! Moves the frames of one WebSocket.

use std::future::poll_fn;
use std::io::{self, Cursor};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use hamok::clients::ReadLimit;
use hamok::codecs::Bytes;
use tokio::io::{
    AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, Chain, Join, ReadHalf, Take, WriteHalf,
};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::{Instant, timeout};
use tokio_websockets::{Error, Message, WebSocketStream};

pub(super) trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

pub(super) type Socket = WebSocketStream<Limited>;
/// A stream that yields the bytes that were put back, and then a limited number of further ones.
pub(super) type Limited = Join<Chain<Cursor<Vec<u8>>, Reader>, WriteHalf<Box<dyn Transport>>>;
type Reader = Take<ReadHalf<Box<dyn Transport>>>;

/// `Ok` if one side has closed the connection.
pub(super) type Ended = Result<(), Error>;

pub(super) struct OpenSocket {
    socket: Socket,
    others: OtherMessages,
    is_writing: bool,
}

pub(super) struct Outgoing {
    pub(super) frame: Bytes,
    /// On a server, what may arrive after this frame.
    pub(super) limit: Option<ReadLimit>,
}

pub(super) enum Progress {
    Received(Bytes),
    /// All frames are written.
    Sent,
}

/// Counts the messages that are no frames, such as the pings of WebSocket.
struct OtherMessages {
    per_second: Option<u32>,
    count: u32,
    since: Instant,
}

/// The time for the last frame after the state machine has closed the connection.
const CLOSE_TIME: Duration = Duration::from_secs(1);

/// Returns a stream that ends after `bytes`, unless it gets another limit by then.
pub(super) fn limit(stream: Box<dyn Transport>, bytes: u64) -> Limited {
    let (reader, writer) = tokio::io::split(stream);
    tokio::io::join(Cursor::default().chain(reader.take(bytes)), writer)
}

/// Sends `frames` until their sender is dropped, and reports those that arrive. Returns why the connection has ended.
pub(super) async fn run(
    mut socket: OpenSocket,
    mut frames: UnboundedReceiver<Outgoing>,
    report: impl Fn(Progress),
) -> String {
    let ended = poll_fn(|context| {
        while let Poll::Ready(outgoing) = frames.poll_recv(context) {
            let Some(outgoing) = outgoing else { return Poll::Ready(Ok(())) };
            socket.push(outgoing)?;
        }
        socket.poll(context, &report)
    });
    let ended = ended.await;
    socket.finish(ended).await
}

/// Sends the last bytes of a connection that has not become a WebSocket.
pub(super) async fn end_with(mut stream: Limited, response: &[u8]) -> io::Result<()> {
    stream.write_all(response).await?;
    timeout(CLOSE_TIME, discard_rest(&mut stream)).await??;
    Ok(())
}

/// Returns the part of a socket that limits the bytes that arrive.
fn reader(socket: &mut Socket) -> &mut Reader {
    let (_, reader) = socket.get_mut().reader_mut().get_mut();
    reader
}

/// Reads until the other side closes, or the limit of the stream is reached. To close a socket with unread bytes
/// resets its connection, and the other side may then miss the reason.
async fn discard_rest(stream: &mut Limited) -> io::Result<u64> {
    stream.shutdown().await?;
    tokio::io::copy(stream, &mut tokio::io::sink()).await
}

impl OpenSocket {
    pub(super) fn new(socket: Socket, first_limit: Option<ReadLimit>) -> Self {
        let per_second = first_limit.and_then(|limit| limit.other_messages);
        let others = OtherMessages { per_second, count: 0, since: Instant::now() };
        Self { socket, others, is_writing: false }
    }

    /// Adds a frame for the next poll.
    pub(super) fn push(&mut self, Outgoing { frame, limit }: Outgoing) -> Result<(), Error> {
        if let Some(limit) = limit {
            reader(&mut self.socket).set_limit(limit.unanswered_bytes.unwrap_or(u64::MAX));
            self.socket.limits_mut().set_max_payload_len(Some(limit.frame_bytes));
            self.others.per_second = limit.other_messages;
        }

        self.is_writing = true;
        self.socket.start_send_unpin(Message::binary(bytes::Bytes::from_owner(frame)))
    }

    /// Writes and reads as much as possible.
    pub(super) fn poll(
        &mut self,
        context: &mut Context<'_>,
        mut report: impl FnMut(Progress),
    ) -> Poll<Ended> {
        if self.is_writing && self.socket.poll_flush_unpin(context)?.is_ready() {
            self.is_writing = false;
            report(Progress::Sent);
        }

        while let Some(message) = ready!(self.socket.poll_next_unpin(context)?) {
            if message.is_binary() || message.is_text() {
                report(Progress::Received(Bytes::copy_from(message.as_payload())));
            } else {
                self.others.add()?;
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Writes the last frames. Returns why the connection has ended.
    pub(super) async fn finish(&mut self, ended: Ended) -> String {
        // After a frame that is too large, this sends the reason.
        let _ = timeout(CLOSE_TIME, self.socket.flush()).await;
        if matches!(ended, Err(Error::PayloadTooLong { .. })) {
            let _ = timeout(CLOSE_TIME, discard_rest(self.socket.get_mut())).await;
        }

        match ended {
            Ok(()) => "the other side has closed the connection".into(),
            Err(error) => error.to_string(),
        }
    }
}

impl OtherMessages {
    fn add(&mut self) -> io::Result<()> {
        let Some(per_second) = self.per_second else { return Ok(()) };
        if self.since.elapsed() >= Duration::from_secs(1) {
            self.since = Instant::now();
            self.count = 0;
        }

        self.count += 1;
        if self.count > per_second {
            return Err(io::Error::other("too many pings or pongs of WebSocket"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc::unbounded_channel;
    use tokio_websockets::{ClientBuilder, CloseCode, Limits, ServerBuilder};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn too_many_pings_in_one_second_end_the_connection() {
        let (near, far) = tokio::io::duplex(100_000);
        let (_sender, frames) = unbounded_channel();
        let socket = ServerBuilder::new().serve(limit(Box::new(far), u64::MAX));
        let socket = OpenSocket::new(socket, Some(ReadLimit::ANONYMOUS));
        let server = tokio::spawn(run(socket, frames, drop));
        let mut client = ClientBuilder::new().take_over(near);

        let most = ReadLimit::ANONYMOUS.other_messages.unwrap();
        for pings in [most, most, most + 1] {
            for _ in 0..pings {
                client.send(Message::ping("")).await.unwrap();
            }
            tokio::time::sleep(Duration::from_secs(2)).await;
            assert_eq!(server.is_finished(), pings > most);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_sender_of_an_oversized_frame_can_finish_it_and_read_the_reason() {
        let (near, far) = tokio::io::duplex(1_000);
        let (_sender, frames) = unbounded_channel();
        let server = ServerBuilder::new().limits(Limits::default().max_payload_len(Some(100)));
        let socket = OpenSocket::new(server.serve(limit(Box::new(far), 200_000)), None);
        tokio::spawn(run(socket, frames, drop));
        let mut client = ClientBuilder::new().take_over(near);
        client.send(Message::binary(vec![0; 100_000])).await.unwrap();
        let reply = client.next().await.unwrap().unwrap();
        assert_eq!(reply.as_close().unwrap().0, CloseCode::MESSAGE_TOO_BIG);
    }
}
