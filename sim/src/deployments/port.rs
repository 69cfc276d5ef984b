//! A server's port for the clients that run on hosts of the network.

use std::collections::VecDeque;

use hamok::clients::GatewayInput;
use hamok::internal::SortedMap;
use hamok_server::{Bytes, Connection, Input};

/// Translates between the bytes of connections and the frames of a gateway.
#[derive(Default)]
pub(super) struct Port {
    connections: SortedMap<Connection, PortConnection>,
    /// The tokens that wait for their check, by the number of their connection.
    pub(super) tokens: SortedMap<u64, String>,
}

#[derive(Default)]
struct PortConnection {
    reader: FrameReader,
    /// The bytes of each frame that the system has not taken yet.
    unwritten: VecDeque<usize>,
}

/// Collects bytes until a frame is complete.
#[derive(Default)]
pub(super) struct FrameReader(Vec<u8>);

impl Port {
    /// Adds the inputs of the gateway for what has happened on the connection of a client.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the others concern no gateway")]
    pub(super) fn translate(&mut self, input: Input, inputs: &mut Vec<Input>) {
        let mut pass = |input| inputs.push(Input::Client(input));
        match input {
            Input::Opened(connection, _) => {
                self.connections.insert(connection, PortConnection::default());
                pass(GatewayInput::Opened(connection.get()));
            }
            Input::Received(connection, bytes) => {
                for frame in self.connection(connection).reader.read(&bytes) {
                    pass(GatewayInput::Received(connection.get(), frame));
                }
            }
            Input::Sent(connection, count) => {
                let unwritten = &mut self.connection(connection).unwritten;
                unwritten[0] -= count;
                if unwritten[0] == 0 {
                    unwritten.pop_front();
                    pass(GatewayInput::Sent(connection.get()));
                }
            }
            Input::Closed(connection, _) => {
                self.forget(connection);
                pass(GatewayInput::Closed(connection.get()));
            }
            _ => {}
        }
    }

    /// Returns the bytes to send, unless the connection has ended.
    pub(super) fn write(&mut self, connection: Connection, frame: &[u8]) -> Option<Bytes> {
        let bytes = with_length(frame);
        self.connections.get_mut(&connection)?.unwritten.push_back(bytes.len());
        Some(bytes)
    }

    pub(super) fn forget(&mut self, connection: Connection) {
        self.connections.remove(&connection);
    }

    fn connection(&mut self, connection: Connection) -> &mut PortConnection {
        self.connections.get_mut(&connection).expect("only an open connection is read")
    }
}

impl FrameReader {
    /// Returns the frames that these bytes complete.
    pub(super) fn read(&mut self, bytes: &[u8]) -> Vec<hamok::codecs::Bytes> {
        self.0.extend_from_slice(bytes);

        let mut frames = Vec::new();
        while let Some((length, rest)) = self.0.split_first_chunk()
            && let Some(frame) = rest.get(..u32::from_le_bytes(*length) as usize)
        {
            let end = length.len() + frame.len();
            frames.push(frame.to_vec().into());
            self.0.drain(..end);
        }
        frames
    }
}

/// Returns a frame as a [`FrameReader`] expects it.
pub(super) fn with_length(frame: &[u8]) -> Bytes {
    let length = u32::try_from(frame.len()).expect("frames are limited");
    [&length.to_le_bytes(), frame].concat().into()
}
