//! Makes the game of a player with release 0.1.6 or earlier show `WrongVersion`.
//!
//! Such a player shows that only if its node receives the message `JoinRefused`. A refused handshake would look like a
//! wrong invitation. So a player with a leader accepts the trunk of an old one, and its connection for messages. It
//! passes none of those messages to its node. It replies to each `Hello`, with which a node begins to join, through a
//! tunnel in that trunk.
//!
//! A player without a leader refuses the handshake. It may be the only updated member of a running lobby, and must
//! not send away those who join that lobby.

use std::time::Duration;

use hamok::Ticks;
use hamok::embedding::{Bundle, Envelope};
use hamok::internal::SortedMap;

use super::dialing::Attempt;
use super::handshake::{HandshakeError, Purpose};
use super::link::queue::Queue;
use super::link::receiver::{Receiver, Stream};
use super::link::sender::Sender;
use super::shared::Network;
use super::sockets::tunnel_to;
use crate::machine::io::Cause;

/// The old players that are connected, by their processes.
#[derive(Default)]
pub(super) struct OldPlayers(SortedMap<u64, OldPlayer>);

struct OldPlayer {
    receiver: Receiver,
    stream: Stream,
    refusals: Queue,
    way_back: WayBack,
}

enum WayBack {
    Opening(Attempt),
    Open(Box<Sender>),
}

const MAX_PLAYERS: usize = 64;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

impl OldPlayers {
    /// Receives the messages of a process on this connection, in place of the former one.
    pub(super) fn admit(&mut self, network: &mut Network, process: u64, receiver: Receiver) {
        self.0.remove(&process);
        if self.0.len() >= MAX_PLAYERS {
            return;
        }

        let now = network.context.now;
        let way = tunnel_to(process);
        let attempt =
            Attempt::new(network, &way, way.clone(), Purpose::Refusals, now + HANDSHAKE_TIMEOUT);
        let player = OldPlayer {
            receiver,
            stream: Stream::default(),
            refusals: Queue::new(now),
            way_back: WayBack::Opening(attempt),
        };
        self.0.insert(process, player);
    }

    /// After any failure, both connections of a player are closed. It then connects again.
    pub(super) fn poll(&mut self, network: &mut Network) {
        if !network.own.profile.has_leader {
            self.0.clear();
        }
        self.0.retain(|_, player| player.poll(network).is_ok());
    }
}

impl OldPlayer {
    fn poll(&mut self, network: &mut Network) -> Result<(), HandshakeError> {
        let mut last_hello = None;
        let mut on_message = |bytes: &[u8]| {
            let envelopes =
                Bundle::decode(bytes).map_err(|error| Cause::Incompatible(error.to_string()))?;
            for envelope in envelopes {
                if envelope.kind() == "Hello" {
                    last_hello = Some(envelope);
                }
            }
            Ok(())
        };
        let Network { context, sockets, .. } = network;
        self.receiver.poll(context, sockets, &mut self.stream, &mut on_message)?;

        if let Some(hello) = last_hello
            && self.refusals.is_empty()
        {
            self.refusals.add(context, &refusal_of(&hello), Ticks::ZERO);
            self.refusals.end_bundle(context);
        }

        if let WayBack::Opening(attempt) = &mut self.way_back
            && let Some(result) = attempt.poll(network)
        {
            let greeted = result?;
            let Network { context, sockets, .. } = network;
            let sender = Sender::new(context, sockets, greeted.socket, greeted.round_trip);
            self.way_back = WayBack::Open(Box::new(sender));
        }
        if let WayBack::Open(sender) = &mut self.way_back {
            sender.poll(&mut network.context, &mut network.sockets, &mut self.refusals)?;
        }
        Ok(())
    }
}

/// Returns the reply to a `Hello`, in the encoding of release 0.1.6. No node sends it, so it is written here.
fn refusal_of(hello: &Envelope) -> Envelope {
    // The version of the encoding, and room for the checksum.
    let mut bytes = vec![1, 0, 0, 0, 0];

    match hello.group() {
        Some(group) => {
            bytes.push(HAS_RECEIVER | HAS_GROUP);
            bytes.extend(group.get().to_le_bytes());
        }
        None => bytes.push(HAS_RECEIVER),
    }

    // The sender has the id of this player, but no incarnation and no life. So it does not count as a member.
    bytes.extend(hello.to().get().to_le_bytes());
    bytes.extend([0; 16]);

    let receiver = hello.from();
    bytes.extend(receiver.peer.id.get().to_le_bytes());
    bytes.extend(receiver.peer.incarnation.get().to_le_bytes());
    bytes.extend(receiver.life.number().to_le_bytes());
    bytes.extend(receiver.life.mark().to_le_bytes());

    bytes.extend(REQUIRES_VERSION_8);
    Envelope::update_checksum(&mut bytes);
    Envelope::decode(&bytes).expect("the encoding of messages is fixed")
}

/// The bits in the first byte of a header.
const HAS_GROUP: u8 = 1;
const HAS_RECEIVER: u8 = 2;
/// `JoinRefused`, with the reason `Version(Format(8))`. No lobby of those releases takes that version.
const REQUIRES_VERSION_8: [u8; 4] = [21, 1, 0, 8];
