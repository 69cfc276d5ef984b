//! The little of gRPC and protobuf that the calls of etcd need. Its libraries would need `protoc` to build.

use bytes::{Buf, Bytes, BytesMut};
use h2::client::SendRequest;
use h2::{RecvStream, SendStream};
use http::Request;
use tokio::net::TcpStream;

use crate::Result;

#[derive(Clone)]
pub(crate) struct Channel(SendRequest<Bytes>);

pub(crate) struct Responses {
    stream: RecvStream,
    unread: BytesMut,
    /// The call ends when it is dropped.
    _requests: SendStream<Bytes>,
}

/// One field of a message.
struct Value<'a> {
    field: u64,
    /// The value itself, or the length of `bytes`.
    number: u64,
    bytes: &'a [u8],
}

/// A flag for compression, and the size of the message.
const HEAD_BYTES: usize = 5;
const WINDOW_BYTES: u32 = 16 << 20;

/// The types of fields in protobuf.
const NUMBER: u64 = 0;
const BYTES: u64 = 2;

impl Channel {
    pub(crate) async fn open(address: &str) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;

        let mut client = h2::client::Builder::new();
        client.initial_connection_window_size(WINDOW_BYTES);
        // By default, hundreds of small responses at once count as an attack.
        client.data_frame_budget(1 << 20);
        let (requests, connection) = client.handshake(stream).await?;

        // Its errors are those of the requests.
        tokio::spawn(connection);
        Ok(Self(requests))
    }

    /// Makes a call with one response.
    pub(crate) async fn call(&self, method: &str, fields: &[Vec<u8>]) -> Result<Bytes> {
        let mut responses = self.send(method, fields, true).await?;
        let response = responses.next().await?;

        let trailers = responses.stream.trailers().await?.ok_or("no status")?;
        match trailers.get("grpc-status") {
            Some(status) if status == "0" => Ok(response),
            status => Err(format!("gRPC status {status:?}").into()),
        }
    }

    /// Makes a call with many responses.
    pub(crate) async fn subscribe(&self, method: &str, fields: &[Vec<u8>]) -> Result<Responses> {
        self.send(method, fields, false).await
    }

    async fn send(&self, method: &str, fields: &[Vec<u8>], is_last: bool) -> Result<Responses> {
        let request = Request::post(format!("http://localhost/{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;
        let (response, mut requests) =
            self.0.clone().ready().await?.send_request(request, false)?;

        let size: usize = fields.iter().map(Vec::len).sum();
        let mut message = Vec::with_capacity(HEAD_BYTES + size);
        message.push(0);
        message.extend(u32::try_from(size)?.to_be_bytes());
        for field in fields {
            message.extend_from_slice(field);
        }
        requests.send_data(message.into(), is_last)?;

        let response = response.await?;
        if let Some(error) = response.headers().get("grpc-message") {
            return Err(format!("{method}: {error:?}").into());
        }
        Ok(Responses { stream: response.into_body(), unread: BytesMut::new(), _requests: requests })
    }
}

impl Responses {
    pub(crate) async fn next(&mut self) -> Result<Bytes> {
        loop {
            if let Some(mut size) = self.unread.get(1..HEAD_BYTES)
                && let end = HEAD_BYTES + size.get_u32() as usize
                && end <= self.unread.len()
            {
                return Ok(self.unread.split_to(end).freeze().slice(HEAD_BYTES..));
            }

            let data = self.stream.data().await.ok_or("the call has ended")??;
            self.stream.flow_control().release_capacity(data.len())?;
            self.unread.extend_from_slice(&data);
        }
    }
}

pub(crate) fn number_field(field: u64, value: u64) -> Vec<u8> {
    // postcard and protobuf have the same encoding for unsigned numbers, and for bytes with their length.
    postcard::to_vec(&(field << 3 | NUMBER, value)).expect("numbers can be encoded")
}

pub(crate) fn bytes_field(field: u64, value: &[u8]) -> Vec<u8> {
    let head = (field << 3 | BYTES, value.len());
    let mut encoded = postcard::to_vec(&head).expect("numbers can be encoded");
    encoded.extend_from_slice(value);
    encoded
}

/// Returns the values of a field that contains bytes or messages.
pub(crate) fn all(mut message: &[u8], field: u64) -> Result<Vec<&[u8]>> {
    let mut values = Vec::new();
    while !message.is_empty() {
        let next = take_field(&mut message)?;
        if next.field == field {
            values.push(next.bytes);
        }
    }
    Ok(values)
}

pub(crate) fn one(message: &[u8], field: u64) -> Result<&[u8]> {
    Ok(all(message, field)?.pop().ok_or("a field is missing")?)
}

/// Returns the value of a field that contains a number or a flag.
pub(crate) fn number(mut message: &[u8], field: u64) -> Result<u64> {
    while !message.is_empty() {
        let next = take_field(&mut message)?;
        if next.field == field {
            return Ok(next.number);
        }
    }

    // protobuf omits a field whose value is 0.
    Ok(0)
}

fn take_field<'a>(message: &mut &'a [u8]) -> Result<Value<'a>> {
    let ([tag, number], rest) = postcard::take_from_bytes::<[u64; 2]>(message)?;
    let length = if tag & 7 == BYTES { number as usize } else { 0 };
    *message = &rest[length..];
    Ok(Value { field: tag >> 3, number, bytes: &rest[..length] })
}
