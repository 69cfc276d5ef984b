//! All connections of one node: handshakes, the gate and links. It has no node itself.

use std::time::Duration;

use hamok::embedding::Envelope;
use hamok::internal::SortedMap;
use hamok::{NodeId, Ticks};

use super::incoming::Incoming;
use super::outgoing::Link;
use super::shared::Network;
use super::trunks::{Entrance, Trunks};
use super::visits::Visits;
use crate::address::NO_ADDRESS;
use crate::machine::identity::card::Progress;
use crate::machine::io::Input;
use crate::machine::trace::Trace;

/// Each step begins with [`Context::begin_step`](crate::machine::context::Context::begin_step), passes the inputs, calls
/// [`greet`](Self::greet), [`receive`](Self::receive), [`send`](Self::send) and [`flush`](Self::flush), and
/// ends with [`end_step`](Self::end_step).
pub(crate) struct Endpoint {
    pub(crate) network: Network,
    visits: Visits,
    incoming: Incoming,
    links: SortedMap<NodeId, Link>,
    pub(super) trunks: Trunks,
}

impl Endpoint {
    pub(crate) fn new(network: Network) -> Self {
        Self {
            network,
            visits: Visits::default(),
            incoming: Incoming::default(),
            links: SortedMap::new(),
            trunks: Trunks::default(),
        }
    }

    /// Stores an input about the network. Returns any other input.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the lifecycle lists all variants")]
    pub(crate) fn take_input(&mut self, input: Input) -> Option<Input> {
        let Network { context, sockets, .. } = &mut self.network;
        match input {
            Input::Resolved(lookup, targets) => sockets.on_resolved(lookup, targets),
            Input::Accepted(id, from) => self.visits.accept(&mut self.network, id, from),
            Input::Opened(id, access) => sockets.on_opened(id, access),
            Input::Received(id, bytes) => sockets.on_received(id, &bytes),
            Input::Sent(id, count) => sockets.on_sent(id, count, context.now),
            Input::Closed(id, cause) => sockets.on_closed(id, cause),
            other => return Some(other),
        }
        None
    }

    /// Passes what has arrived on the trunks of a player to their tunnels. It precedes [`greet`](Self::greet).
    pub(crate) fn read_trunks(&mut self) {
        for Entrance { socket, from } in self.trunks.poll(&mut self.network) {
            self.visits.add(&self.network, socket, from);
        }
    }

    /// Sends the bytes of the tunnels, and closes what was dropped. Returns the time until the next step, which
    /// is at most `limit`.
    pub(crate) fn end_step(&mut self, limit: Duration) -> Duration {
        self.trunks.flush(&mut self.network);
        self.network.end_step(limit)
    }

    /// Whether [`greet`](Self::greet) may send the card of this server.
    pub(crate) fn has_visitors(&self) -> bool {
        self.visits.needs_reply()
    }

    /// Replies to the handshakes of other servers.
    pub(crate) fn greet(&mut self, progress: &dyn Fn() -> Progress) {
        self.visits.poll(&mut self.network, &mut self.incoming, &mut self.trunks, progress);
    }

    /// Passes the messages that have arrived to `deliver`.
    pub(crate) fn receive(&mut self, deliver: &mut dyn FnMut(Envelope)) {
        let is_traced = self.network.context.is_traced;
        let mut copies = Vec::new();
        self.incoming.poll(&mut self.network, &mut |envelope| {
            if is_traced {
                copies.push(envelope.clone());
            }
            deliver(envelope);
        });

        for envelope in copies {
            self.network.context.trace(|| Trace::Received(envelope));
        }
    }

    /// Queues an envelope that the node has sent after this uptime. It is dropped if its receiver is slow
    /// or has no known address. The node repeats what is still needed.
    pub(crate) fn send(&mut self, envelope: &Envelope, uptime: Ticks) {
        if let Some(copies) = &mut self.network.bypass.copies {
            copies.push(envelope.clone());
        }
        self.network.context.trace(|| Trace::Sent(envelope.clone()));

        self.connect(envelope.to());
        if let Some(link) = self.links.get_mut(&envelope.to()) {
            link.queue.add(&mut self.network.context, envelope, uptime);
        }
    }

    /// Opens a connection to a node, if its address is known and there is none yet.
    pub(crate) fn connect(&mut self, id: NodeId) {
        let Network { own, address, context, bypass, .. } = &self.network;
        // This server may have the former address of another one.
        if !self.links.contains_key(&id)
            && id != own.id
            && !bypass.local.contains(&id)
            && self.network.way_to(id).is_some_and(|way| way != *address || way == NO_ADDRESS)
        {
            self.links.insert(id, Link::new(id, context.now));
        }
    }

    /// Writes the queued messages. Returns the nodes whose processes were found to have ended.
    pub(crate) fn flush(&mut self) -> Vec<NodeId> {
        self.links.retain(|id, _| !self.network.bypass.local.contains(id));

        let mut ended = Vec::new();
        for link in self.links.values_mut() {
            link.poll(&mut self.network, &mut ended);
        }
        self.links.retain(|_, link| link.is_needed(&self.network));
        ended
    }

    /// Returns the arguments for [`hamok::Node::report_backlog`].
    pub(crate) fn backlogs(&self) -> impl Iterator<Item = (NodeId, Ticks)> {
        self.links.iter().filter_map(|(id, link)| Some((*id, link.backlog_since()?)))
    }

    /// Whether the round trip to a node is known to be long.
    pub(crate) fn is_distant(&self, id: NodeId) -> bool {
        self.links.get(&id).is_some_and(Link::is_distant)
    }

    /// Whether no message waits or is on its way.
    pub(crate) fn is_drained(&self) -> bool {
        self.links.values().all(Link::is_drained)
    }

    /// Whether it has no connection, lookup or queue.
    pub(crate) fn is_closed(&self) -> bool {
        self.links.is_empty() && self.network.sockets.is_empty()
    }

    /// Ends all connections.
    pub(crate) fn close(&mut self) {
        self.visits = Visits::default();
        self.incoming = Incoming::default();
        self.links.clear();
        self.trunks = Trunks::default();
        self.network.players.set_present(SortedMap::new(), |_| true);
    }
}
