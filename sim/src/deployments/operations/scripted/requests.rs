//! The first bytes on a port for clients arrive in any parts. A browser gets its WebSocket, a load balancer the
//! state of the server, and everything else an error.

use hamok_server::internal::http::Request;

use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::operations::stage::Stage;
use crate::deployments::scripted::runner::tests;

tests! {
    seeds: 4;
    first_bytes_of_requests,
}

#[derive(Debug, PartialEq)]
enum Answer {
    Upgrade { key: String, length: usize },
    Probe { status: String, has_body: bool },
    Error,
}

const KEY: &str = "dGhlIHNhbXBsZSBub25jZQ==";

fn first_bytes_of_requests(stage: &mut Stage) -> Checked {
    for _ in 0..40 {
        let is_ready = stage.rng.chance(500_000);
        let (mut bytes, expected) = draw(stage, is_ready);
        // The first frame of a WebSocket may follow at once.
        bytes.extend(b"\x82\x00");

        let mut searched = 0;
        let request = loop {
            require(searched < bytes.len(), "a whole request gets no answer")?;
            let arrived = bytes.len().min(searched + stage.rng.magnitude(1, 20_000) as usize);
            if let Some(request) = Request::parse(&bytes[..arrived], searched) {
                break request;
            }
            searched = arrived;
        };

        let text = String::from_utf8_lossy(&bytes);
        same(format_args!("the answer to {text:.200?}"), Answer::of(request, is_ready)?, expected)?;
    }
    Ok(())
}

fn draw(stage: &mut Stage, is_ready: bool) -> (Vec<u8>, Answer) {
    let key = format!("sec-websocket-key:  {KEY}");
    let mut lines =
        vec!["GET /hamok HTTP/1.1", "Upgrade: WebSocket", &key, "Sec-WebSocket-Version: 13"];
    let status = if is_ready { "200" } else { "503" }.to_owned();
    let cookie = format!("Cookie: {}", "c".repeat(40_000));

    let answer = match stage.rng.below(8) {
        0 => {
            lines =
                vec![*stage.rng.pick(&["GET / HTTP/1.0", "OPTIONS * HTTP/1.1", "HEAD / HTTP/1.1"])];
            Some(Answer::Probe { status, has_body: !lines[0].starts_with("HEAD") })
        }
        // A proxy drops a header.
        1 => {
            lines.remove(1 + stage.rng.below(3));
            Some(Answer::Error)
        }
        2 | 3 => {
            let others = [
                "POST / HTTP/1.1",
                "PRI * HTTP/2.0",
                "PROXY TCP4",
                "\u{16}\u{3}\u{1}",
                "\0\0\0\u{9}hamok",
            ];
            lines[0] = others[stage.rng.below(others.len())];
            Some(Answer::Error)
        }
        4 => {
            lines.push(&cookie);
            Some(Answer::Error)
        }
        _ => None,
    };

    let end = *stage.rng.pick(&["\r\n", "\n"]);
    let text = lines.join(end) + end + end;
    let upgrade = Answer::Upgrade { key: KEY.to_owned(), length: text.len() };
    (text.into(), answer.unwrap_or(upgrade))
}

impl Answer {
    fn of(request: Request, is_ready: bool) -> Checked<Self> {
        Ok(match request {
            Request::Upgrade { key, length } => Self::Upgrade { key, length },
            Request::Probe(probe) => {
                let response = probe.response(is_ready);
                let status = response.split(' ').nth(1).unwrap_or_default().to_owned();
                Self::Probe { status, has_body: !response.ends_with("\r\n\r\n") }
            }
            Request::Invalid { response, .. } => {
                require(
                    response.starts_with("HTTP/1.1 4"),
                    format_args!("an error is answered with {response:?}"),
                )?;
                Self::Error
            }
        })
    }
}
