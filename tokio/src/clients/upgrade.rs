//! The server's side of the handshake of WebSocket.
//!
//! The library panics if the method or the path of a request is not valid for the crate `http`. The protocol ignores
//! the path, so the library always gets `GET /`.

use std::io::{self, Cursor};

use hamok::clients::ReadLimit;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio_websockets::{Limits, ServerBuilder};

use super::socket::{self, Socket, Transport};

/// Answers the request of a client. The socket has what the request has left of [`ReadLimit::ANONYMOUS`].
pub(super) async fn accept(stream: Box<dyn Transport>) -> io::Result<Socket> {
    let mut stream = socket::limit(stream, ReadLimit::HANDSHAKE_BYTES);
    let (put_back, reader) = stream.reader_mut().get_mut();

    let mut method = [0; 4];
    reader.read_exact(&mut method).await?;
    if method != *b"GET " {
        // To close a socket with unread bytes would reset its connection.
        skip_path(reader).await?;
        stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await?;
        return Err(io::Error::other("the request does not begin with GET"));
    }
    let rest = skip_path(reader).await?;
    *put_back = Cursor::new([b"GET /", &rest[..]].concat());

    let limit = ReadLimit::ANONYMOUS;
    let server =
        ServerBuilder::new().limits(Limits::default().max_payload_len(Some(limit.frame_bytes)));
    let (_, mut socket) = server.accept(stream).await.map_err(io::Error::other)?;

    let reader = socket::reader(&mut socket);
    let used = ReadLimit::HANDSHAKE_BYTES - reader.limit();
    reader.set_limit(limit.unanswered_bytes.unwrap_or(u64::MAX).saturating_sub(used));
    Ok(socket)
}

/// Reads up to a space or a control character. Returns the bytes that were read from there on.
async fn skip_path(reader: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(1024);
    while reader.read_buf(&mut bytes).await? > 0 {
        if let Some(end) = bytes.iter().position(|byte| *byte <= b' ') {
            return Ok(bytes.split_off(end));
        }
        bytes.clear();
    }
    Err(io::ErrorKind::UnexpectedEof.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const REST: &str = " HTTP/1.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
        Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: a\r\n\r\n";

    async fn is_accepted(request: &[u8]) -> bool {
        let stream = tokio::io::join(Cursor::new(request.to_vec()), tokio::io::sink());
        accept(Box::new(stream)).await.is_ok()
    }

    #[tokio::test]
    async fn any_path_is_accepted_within_the_limit() {
        for path in ["/", "/<b>", "/a`b", "/?q=\"x\"", "http://[", "/é", &"/".repeat(16_000)] {
            assert!(is_accepted(format!("GET {path}{REST}").as_bytes()).await, "{path}");
        }
        for start in ["G#T /", "\r\nGET /<b>", &format!("GET {}", "/".repeat(17_000))] {
            assert!(!is_accepted(format!("{start}{REST}").as_bytes()).await, "{start}");
        }
    }

    #[tokio::test]
    async fn no_byte_of_a_request_causes_a_panic() {
        let valid = format!("GET /a{REST}").into_bytes();
        for position in 0..valid.len() {
            for byte in 0..=u8::MAX {
                let mut request = valid.clone();
                request[position] = byte;
                assert!(is_accepted(&request).await || request != valid);
            }
        }
    }
}
