//! Receives the messages of the other nodes.

use std::collections::VecDeque;
use std::time::Duration;

use hamok::NodeId;
use hamok::embedding::{Bundle, Envelope};
use hamok::internal::SortedMap;

use super::link::receiver::{Receiver, Stream};
use super::old_players::OldPlayers;
use super::shared::Network;
use super::sockets::MAX_STALL;
use crate::machine::identity::card::Card;
use crate::machine::io::{Cause, Level};

/// The nodes that are connected.
#[derive(Default)]
pub(super) struct Incoming {
    senders: SortedMap<NodeId, Sender>,
    /// The ids of the latest streams whose positions are forgotten. A sender that has received no
    /// acknowledgement would continue one from its start, and repeat its messages.
    ended: VecDeque<u64>,
    pub(super) old_players: OldPlayers,
}

struct Sender {
    address: String,
    state: State,
    stream: Stream,
}

enum State {
    Connected(Receiver),
    /// The connection has ended. Until this time, a replacement may continue the stream.
    Interrupted {
        until: Duration,
    },
    /// The stream cannot continue.
    Ended,
}

/// The most connections that have completed the handshake.
const MAX_CONNECTIONS: usize = 256;

impl Incoming {
    /// Receives the messages of a node on this connection, in place of the former one.
    pub(super) fn admit(&mut self, network: &mut Network, card: &Card, receiver: Receiver) {
        if self.ended.contains(&receiver.id) {
            return;
        }

        let stream = self.senders.remove(&card.id).map(|former| former.stream).unwrap_or_default();
        if self.senders.len() < MAX_CONNECTIONS {
            let address = card.address.clone();
            network.context.log(Level::Debug, format!("accepted a connection peer={address}"));
            self.senders
                .insert(card.id, Sender { address, state: State::Connected(receiver), stream });
        }
    }

    /// Passes the messages that have arrived to `deliver`.
    pub(super) fn poll(&mut self, network: &mut Network, deliver: &mut dyn FnMut(Envelope)) {
        self.old_players.poll(network);

        for (id, sender) in self.senders.iter_mut() {
            sender.poll(network, *id, deliver);
            if sender.has_ended() {
                self.ended.truncate(MAX_CONNECTIONS);
                self.ended.push_front(sender.stream.id);
            }
        }

        self.senders.retain(|_, sender| !sender.has_ended());
        debug_assert!(
            self.senders.values().all(|sender| match sender.state {
                State::Connected(_) => true,
                State::Interrupted { until } => until > network.context.now,
                State::Ended => false,
            }),
            "no sender is stale"
        );
    }
}

impl Sender {
    fn has_ended(&self) -> bool {
        matches!(self.state, State::Ended)
    }

    /// Delivers the messages of the node `id`.
    fn poll(&mut self, network: &mut Network, id: NodeId, deliver: &mut dyn FnMut(Envelope)) {
        let Network { context, sockets, .. } = network;
        let mut on_message = |bytes: &[u8]| {
            for envelope in decode(bytes, id)? {
                deliver(envelope);
            }
            Ok(())
        };

        let result = match &mut self.state {
            State::Connected(receiver) => {
                receiver.poll(context, sockets, &mut self.stream, &mut on_message)
            }
            State::Interrupted { until } if context.is_due(*until) => {
                self.state = State::Ended;
                return;
            }
            State::Interrupted { .. } | State::Ended => return,
        };
        let Err(cause) = result else { return };

        let address = &self.address;
        if matches!(cause, Cause::Incompatible(_)) {
            context.log(Level::Warn, format!("closed a connection peer={address} error={cause}"));
            self.state = State::Ended;
        } else {
            context.log(Level::Debug, format!("a connection ended peer={address} error={cause}"));
            self.state = State::Interrupted { until: context.now + MAX_STALL };
        }
    }
}

/// Returns the envelopes in a message of the node `id`.
fn decode(bytes: &[u8], id: NodeId) -> Result<impl IntoIterator<Item = Envelope>, Cause> {
    let envelopes =
        Bundle::decode(bytes).map_err(|error| Cause::Incompatible(error.to_string()))?;

    // The gate has only checked this seat.
    if envelopes.iter().any(|envelope| envelope.from().peer.id != id) {
        return Err(Cause::Incompatible("a message has another sender".into()));
    }
    Ok(envelopes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::io::{Connection, Output};
    use crate::machine::network::testing::start_of_stream;

    /// Admits a connection of this node. Returns the connections that the server then closes.
    fn admit(incoming: &mut Incoming, network: &mut Network, node: u64, number: u64) -> Vec<u64> {
        let card = Card { id: NodeId::new(node), ..network.card() };
        let socket = network.sockets.adopt(Connection::new(number));
        network.sockets.on_received(socket.id, &start_of_stream(number));
        let Network { context, sockets, .. } = network;
        let receiver = Receiver::start(context, sockets, &socket).expect("it is valid");
        incoming.admit(network, &card, receiver.expect("the frame is complete"));
        drop(socket);
        network.end_step(Duration::ZERO);
        let closed = |output| if let Output::Close(id) = output { Some(id.get()) } else { None };
        network.context.outputs.drain(..).filter_map(closed).collect()
    }

    #[test]
    fn at_the_limit_a_further_node_is_refused_until_one_has_left() {
        let network = &mut Network::new("a".into(), "hamok".into(), [0; 32]);
        let incoming = &mut Incoming::default();
        for node in 1..=MAX_CONNECTIONS as u64 {
            assert_eq!(admit(incoming, network, node, node), [0; 0]);
        }
        assert_eq!(admit(incoming, network, 1000, 1000), [1000]);
        assert_eq!(admit(incoming, network, 1, 1001), [1], "a node can replace its connection");
        network.sockets.on_closed(Connection::new(2), Cause::Unreachable("ended".into()));
        for now in [Duration::ZERO, MAX_STALL] {
            network.context.now = now;
            incoming.poll(network, &mut drop);
        }
        assert_eq!(admit(incoming, network, 1000, 1002), [0; 0]);
    }

    #[test]
    fn the_oldest_ended_stream_is_forgotten_above_the_limit() {
        let network = &mut Network::new("a".into(), "hamok".into(), [0; 32]);
        let mut incoming = Incoming::default();
        for later in 0..=MAX_CONNECTIONS + 1 {
            let mut sender = Sender {
                address: "b".into(),
                state: State::Interrupted { until: Duration::ZERO },
                stream: Stream::default(),
            };
            sender.stream.id = later as u64;
            incoming.senders.insert(NodeId::new(1), sender);
            incoming.poll(network, &mut drop);
            assert_eq!(incoming.ended.contains(&0), later <= MAX_CONNECTIONS, "{later}");
        }
    }
}
