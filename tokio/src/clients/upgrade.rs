//! The server's side of the handshake of WebSocket. [`Request`] has its rules.

use std::io::{self, Cursor};

use hamok::clients::ReadLimit;
use hamok_server::internal::http::Request;
use tokio::io::AsyncReadExt;
use tokio_websockets::{Limits, ServerBuilder};

use super::socket::{self, Limited, Socket, Transport};

/// Limits what the request and the first frames may have together.
pub(super) fn limit(stream: Box<dyn Transport>) -> Limited {
    socket::limit(stream, ReadLimit::ANONYMOUS.unanswered_bytes.unwrap_or(u64::MAX))
}

/// Adds to `received` until that contains a request.
pub(super) async fn read_request(
    stream: &mut Limited,
    received: &mut Vec<u8>,
) -> io::Result<Request> {
    // After a read of the whole stream, it would ignore the bytes that `accept` puts back.
    let (_, reader) = stream.reader_mut().get_mut();
    received.reserve(1024);

    loop {
        let searched = received.len();
        if reader.read_buf(received).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if let Some(request) = Request::parse(received, searched) {
            return Ok(request);
        }
    }
}

/// Responds to the request with this key. `rest` has arrived after the request.
pub(super) async fn accept(mut stream: Limited, key: &str, rest: &[u8]) -> io::Result<Socket> {
    // The library panics at some paths, and refuses more than 64 headers. So it only gets what it needs.
    let request = format!(
        "GET / HTTP/1.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n\r\n"
    );
    let (put_back, _) = stream.reader_mut().get_mut();
    *put_back = Cursor::new([request.as_bytes(), rest].concat());

    let limits = Limits::default().max_payload_len(Some(ReadLimit::ANONYMOUS.frame_bytes));
    let server = ServerBuilder::new().limits(limits);
    let (_, socket) = server.accept(stream).await.map_err(io::Error::other)?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    const REST: &str = " HTTP/1.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
        Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: a\r\n\r\n";

    async fn is_accepted(request: &[u8]) -> bool {
        let stream = tokio::io::join(Cursor::new(request.to_vec()), tokio::io::sink());
        let mut stream = limit(Box::new(stream));
        let Ok(Request::Upgrade { key, .. }) = read_request(&mut stream, &mut Vec::new()).await
        else {
            return false;
        };

        accept(stream, &key, &[]).await.expect("the library accepts each valid key");
        true
    }

    #[test]
    fn a_request_may_arrive_in_any_parts() {
        let bytes = format!("GET /{REST}frame\n\n").into_bytes();
        let expected = "GET /".len() + REST.len();

        for searched in 0..expected {
            assert!(Request::parse(&bytes[..searched], 0).is_none());
            let request = Request::parse(&bytes, searched);
            assert!(matches!(request, Some(Request::Upgrade { length, .. }) if length == expected));
        }
    }

    #[tokio::test]
    async fn any_path_is_accepted_within_the_limit() {
        for path in ["/", "/<b>", "/a`b", "/?q=\"x\"", "http://[", "/é", &"/".repeat(36_000)] {
            assert!(is_accepted(format!("GET {path}{REST}").as_bytes()).await, "{path}");
        }
        for start in ["G#T /", "\r\nGET /<b>", &format!("GET {}", "/".repeat(37_000))] {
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
