//! Moves the frames of one WebSocket.

use std::future::poll_fn;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use hamok::Bytes;
use hamok::clients::MAX_FRAME_BYTES;
use tokio::io::{
    AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, Join, ReadHalf, Take, WriteHalf,
};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::timeout;
use tokio_websockets::{Error, Message, WebSocketStream};

pub(super) trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

pub(super) type Socket = WebSocketStream<Limited>;
type Limited = Join<Take<ReadHalf<Box<dyn Transport>>>, WriteHalf<Box<dyn Transport>>>;

/// Returns a stream that ends after `bytes`, unless [`run`] has sent a frame by then.
pub(super) fn limit(stream: Box<dyn Transport>, bytes: u64) -> Limited {
    let (reader, writer) = tokio::io::split(stream);
    tokio::io::join(reader.take(bytes), writer)
}

/// A frame, and the size of the largest one that may arrive after it.
pub(super) type Outgoing = (Bytes, usize);

/// A limited client can send this many of its largest frames until it gets the next one. That bounds the memory of
/// what the gateway has not read yet.
const UNANSWERED_FRAMES: u64 = 16;
/// The time for the last frame after the state machine has closed the connection.
const CLOSE_TIME: Duration = Duration::from_secs(1);

/// Sends `frames` until their sender is dropped. Reports each frame that arrives, and `None` whenever all frames
/// are written. Returns why the connection has ended.
pub(super) async fn run(
    mut socket: Socket,
    mut frames: UnboundedReceiver<Outgoing>,
    report: impl Fn(Option<Bytes>),
) -> String {
    let mut is_writing = false;
    let ended = poll_fn(|context| {
        while let Poll::Ready(frame) = frames.poll_recv(context) {
            let Some((frame, limit)) = frame else { return Poll::Ready(Ok(())) };
            let bytes =
                if limit < MAX_FRAME_BYTES { UNANSWERED_FRAMES * limit as u64 } else { u64::MAX };
            socket.get_mut().reader_mut().set_limit(bytes);
            socket.limits_mut().set_max_payload_len(Some(limit));
            socket.start_send_unpin(Message::binary(bytes::Bytes::from_owner(frame)))?;
            is_writing = true;
        }
        if is_writing && socket.poll_flush_unpin(context)?.is_ready() {
            is_writing = false;
            report(None);
        }
        read(&mut socket, context, &report)
    });
    let ended = ended.await;
    // After a frame that is too large, this sends the reason.
    let _ = timeout(CLOSE_TIME, socket.flush()).await;
    if matches!(ended, Err(Error::PayloadTooLong { .. })) {
        let _ = timeout(CLOSE_TIME, discard_rest(socket.get_mut())).await;
    }
    ended.map_or_else(
        |error| error.to_string(),
        |()| "the other side has closed the connection".into(),
    )
}

/// Reads until the other side closes, or the limit of the stream is reached. To close a socket with unread bytes
/// resets its connection, and the other side may then miss the reason.
async fn discard_rest(stream: &mut Limited) -> std::io::Result<u64> {
    stream.shutdown().await?;
    tokio::io::copy(stream, &mut tokio::io::sink()).await
}

fn read(
    socket: &mut Socket,
    context: &mut Context<'_>,
    report: &impl Fn(Option<Bytes>),
) -> Poll<Result<(), Error>> {
    while let Some(message) = ready!(socket.poll_next_unpin(context)?) {
        if message.is_binary() || message.is_text() {
            report(Some(Bytes::copy_from(message.as_payload())));
        }
    }
    Poll::Ready(Ok(()))
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc::unbounded_channel;
    use tokio_websockets::{ClientBuilder, CloseCode, Limits, ServerBuilder};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_sender_of_an_oversized_frame_can_finish_it_and_read_the_reason() {
        let ((near, far), (_sender, frames)) = (tokio::io::duplex(1_000), unbounded_channel());
        let server = ServerBuilder::new().limits(Limits::default().max_payload_len(Some(100)));
        tokio::spawn(run(server.serve(limit(Box::new(far), 200_000)), frames, drop));
        let mut client = ClientBuilder::new().take_over(near);
        client.send(Message::binary(vec![0; 100_000])).await.unwrap();
        let reply = client.next().await.unwrap().unwrap();
        assert_eq!(reply.as_close().unwrap().0, CloseCode::MESSAGE_TOO_BIG);
    }
}
