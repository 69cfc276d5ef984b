//! The HTTP request with which each connection to the port for clients begins, for `hamok-tokio` and Node.js.
//!
//! It accepts any path and any number of headers, which the parsers of libraries do not. No request is forwarded,
//! and none follows on the same connection, so it does not matter if a proxy parses one differently.

use hamok::clients::ReadLimit;

/// What a connection asks for.
#[derive(Debug)]
pub enum Request {
    /// It opens a WebSocket (RFC 6455, section 4.2.1).
    Upgrade {
        /// Its `Sec-WebSocket-Key`, which has only visible ASCII characters.
        key: String,
        /// The size of the request. Further bytes belong to frames.
        length: usize,
    },
    /// It asks whether the server is ready.
    Probe(Probe),
    /// The handshake has failed.
    Invalid {
        /// For the log. It contains no part of the request.
        reason: &'static str,
        /// What to send before the connection ends.
        response: String,
    },
}

/// The health check of a load balancer.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    is_head: bool,
}

impl Request {
    /// Parses all bytes that have arrived. Returns `None` if it needs more.
    ///
    /// `searched` is the number of bytes in the last call. So a request in many small parts takes linear time.
    #[must_use]
    pub fn parse(bytes: &[u8], searched: usize) -> Option<Self> {
        if let Some(reason) = other_protocol(bytes) {
            return Some(Self::invalid(BAD_REQUEST, reason));
        }

        let limit = usize::try_from(ReadLimit::HANDSHAKE_BYTES).expect("it is small");
        for length in searched..=bytes.len().min(limit) {
            let head = &bytes[..length];
            if matches!(head, [.., b'\n', b'\r', b'\n'] | [.., b'\n', b'\n']) {
                let request = Self::parse_complete(head);
                return Some(request.unwrap_or_else(|reason| Self::invalid(BAD_REQUEST, reason)));
            }
        }

        let reason = "the headers are too large; let the proxy remove the cookies";
        (bytes.len() >= limit).then(|| Self::invalid("431 Request Header Fields Too Large", reason))
    }

    fn parse_complete(bytes: &[u8]) -> Result<Self, &'static str> {
        let text = String::from_utf8_lossy(bytes);
        let method = match text.split_once(' ') {
            Some((method @ ("GET" | "HEAD" | "OPTIONS"), _)) => method,
            Some(("PRI", _)) => return Err("the request uses HTTP/2; use HTTP/1.1"),
            _ => return Err("the method is not GET, HEAD or OPTIONS"),
        };

        let key = header(&text, "Sec-WebSocket-Key").unwrap_or_default();
        let is_upgrade =
            header(&text, "Upgrade").is_some_and(|value| value.eq_ignore_ascii_case("websocket"));
        if method != "GET" || (!is_upgrade && key.is_empty()) {
            return Ok(Self::Probe(Probe { is_head: method == "HEAD" }));
        }

        if !is_upgrade {
            return Err("the header `Upgrade: websocket` is missing; let the proxy forward it");
        }
        if header(&text, "Sec-WebSocket-Version") != Some("13") {
            return Err("the header `Sec-WebSocket-Version` is not 13");
        }
        if key.is_empty() || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err("the header `Sec-WebSocket-Key` is missing or invalid");
        }
        Ok(Self::Upgrade { key: key.to_owned(), length: bytes.len() })
    }

    fn invalid(status: &str, reason: &'static str) -> Self {
        let body = format!("{reason}\n");
        Self::Invalid { reason, response: response_head(status, &body) + &body }
    }
}

impl Probe {
    /// Returns what to send before the connection ends.
    #[must_use]
    pub fn response(self, is_ready: bool) -> String {
        let status = if is_ready { "200 OK" } else { "503 Service Unavailable" };
        let body = if is_ready { "ready\n" } else { "not ready\n" };

        let head = response_head(status, body);
        if self.is_head { head } else { head + body }
    }
}

/// Such a connection may never send an empty line, so its first bytes decide.
fn other_protocol(bytes: &[u8]) -> Option<&'static str> {
    if bytes.starts_with(b"PROXY ") || bytes.starts_with(b"\r\n\r\n\0") {
        return Some("the PROXY protocol is not supported; turn it off in the proxy");
    }

    match *bytes.first()? {
        b'A'..=b'Z' => None,
        TLS_HANDSHAKE => Some("the other side uses TLS, but this port has no certificate"),
        _ => Some("the request is not HTTP; members and operators use another port"),
    }
}

fn header<'a>(request: &'a str, name: &str) -> Option<&'a str> {
    let mut headers = request.lines().skip(1).filter_map(|line| line.split_once(':'));
    let (_, value) = headers.find(|(found, _)| found.eq_ignore_ascii_case(name))?;
    Some(value.trim())
}

fn response_head(status: &str, body: &str) -> String {
    format!(
        "HTTP/1.1 {status}\r\n\
         Content-Type: text/plain\r\n\
         Content-Length: {}\r\n\
         Cache-Control: no-store\r\n\
         Connection: close\r\n\
         Sec-WebSocket-Version: 13\r\n\r\n",
        body.len()
    )
}

const BAD_REQUEST: &str = "400 Bad Request";
/// The type of the first record of TLS.
const TLS_HANDSHAKE: u8 = 22;
