//! Connections that send any frames, and the CBOR for those.

use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_websockets::{ClientBuilder, Message, WebSocketStream};

use crate::Result;

pub(crate) const QUICK: Duration = Duration::from_secs(1);

pub(crate) struct Raw(pub(crate) WebSocketStream<TcpStream>);

impl Raw {
    pub(crate) async fn open(address: &str, name: &str) -> Result<Self> {
        let builder = ClientBuilder::new().uri(&format!("ws://{address}/"))?;
        let (mut socket, _) = builder.connect_on(TcpStream::connect(address).await?).await?;
        let hello =
            [&b"\x83\x65Hello\x81\x01"[..], &[0x60 + u8::try_from(name.len())?], name.as_bytes()];
        socket.send(Message::binary(hello.concat())).await?;
        Ok(Self(socket))
    }

    /// Waits for a frame that contains this text, or for the end of the connection with this code.
    pub(crate) async fn expect(&mut self, text: &str) -> Result<()> {
        loop {
            let message =
                timeout(QUICK, self.0.next()).await?.ok_or(format!("closed without {text}"))??;
            let code = message.as_close().map(|(code, _)| u16::from(code).to_string());
            if code
                .unwrap_or_else(|| message.as_payload().escape_ascii().to_string())
                .contains(text)
            {
                return Ok(());
            }
        }
    }
}

pub(crate) fn null() -> Vec<u8> {
    vec![0xf6]
}

pub(crate) fn uint(number: u64) -> Vec<u8> {
    item(0x00, number, &[])
}

pub(crate) fn bytes(bytes: &[u8]) -> Vec<u8> {
    item(0x40, bytes.len() as u64, bytes)
}

pub(crate) fn text(text: &str) -> Vec<u8> {
    item(0x60, text.len() as u64, text.as_bytes())
}

pub(crate) fn array(items: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    let items = Vec::from_iter(items);
    item(0x80, items.len() as u64, &items.concat())
}

fn item(kind: u8, number: u64, content: &[u8]) -> Vec<u8> {
    let digits = number.to_be_bytes();
    let (mark, len) = match number {
        0..24 => (digits[7], 0),
        24..0x100 => (24, 1),
        0x100..0x1_0000 => (25, 2),
        0x1_0000..0x1_0000_0000 => (26, 4),
        _ => (27, 8),
    };
    [&[kind | mark], &digits[8 - len..], content].concat()
}
