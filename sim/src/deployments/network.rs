//! Hosts, and the connections between them.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::io::{self, ErrorKind};
use std::time::Duration;

use hamok::internal::SortedMap;
use hamok_server::{Access, Bytes, Cause, Connection, Input};

use super::homes::{Homes, Route};
use super::names::Names;
use super::pid::Pid;
use super::pipe::{BUFFER, End, EndId, InTransit, Segment, Socket};
use super::proxy::Damage;
use crate::setup::Rng;
use crate::setup::servers::Link;

#[derive(Debug)]
pub(super) struct Network {
    pub(super) now: Duration,
    pub(super) names: Names,
    pub(super) homes: Homes,
    pub(super) hosts: Vec<Host>,
    /// The conditions of new hosts.
    pub(super) link: Link,
    pub(super) outages: Vec<Outage>,
    /// Whether a lost segment waits for a timeout, and can be lost again. That is what TCP does with few small
    /// messages. Otherwise, a fast retransmit repairs each loss.
    pub(super) has_timeouts: bool,
    /// The processes that have something new to read.
    pub(super) woken: Vec<Pid>,
    /// When the last bytes of each process have arrived on a connection that it had closed.
    pub(super) late_arrivals: SortedMap<Pid, Duration>,
    host_ids: SortedMap<String, usize>,
    ends: Vec<End>,
    /// When the first segment of each end is due.
    due: BinaryHeap<Reverse<Due>>,
    rng: Rng,
}

/// A machine with one socket address.
#[derive(Debug, Default)]
pub struct Host {
    pub link: Link,
    pub damage: Damage,
    /// Each new connection of this host becomes silent after this number of bytes.
    pub connections_last: Option<usize>,
    /// Whether it accepts connections without a server, and never replies.
    pub is_mute: bool,
    /// The bytes that it has sent.
    pub sent: usize,
    /// What all names lead to on this host, in place of their usual targets.
    pub resolves_to: Option<Vec<String>>,
    /// Whether it has the certificate of an operator.
    pub(super) is_operator: bool,
    /// Whether it sends any bytes, so that no proxy waits for whole frames.
    pub(super) is_raw: bool,
    /// Whether its connections go to the [ports for clients](super::port).
    pub(super) is_client: bool,
    pub(super) target: String,
    pub(super) listener: Option<Pid>,
    /// When its uplink has sent all segments.
    busy_until: Duration,
}

/// Packets between hosts that do not arrive. `None` stands for all hosts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    pub(super) from: Option<usize>,
    pub(super) to: Option<usize>,
    pub(super) loss: Loss,
    pub(super) until: Duration,
}

/// What a sender learns about a lost packet.
#[derive(Clone, Copy, Debug)]
pub(super) enum Loss {
    Silent,
    /// A firewall replies with a reset.
    Rejected,
    /// Its own system has no network.
    NoRoute,
}

/// The new end of a connection that a process has accepted.
pub(super) struct Accepted {
    pub(super) socket: Socket,
    pub(super) end: EndId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Due {
    at: Duration,
    sender: EndId,
}

impl Network {
    pub(super) fn new(rng: Rng) -> Self {
        Self {
            now: Duration::ZERO,
            names: Names::default(),
            homes: Homes::default(),
            hosts: Vec::new(),
            link: Link { round_trip: Duration::from_micros(400), ..Link::default() },
            outages: Vec::new(),
            has_timeouts: false,
            woken: Vec::new(),
            late_arrivals: SortedMap::new(),
            host_ids: SortedMap::new(),
            ends: Vec::new(),
            due: BinaryHeap::new(),
            rng,
        }
    }

    pub(super) fn host_id(&mut self, target: &str) -> usize {
        *self.host_ids.entry(target.to_owned()).or_insert_with(|| {
            self.hosts.push(Host { target: target.to_owned(), link: self.link, ..Host::default() });
            self.hosts.len() - 1
        })
    }

    /// Opens a connection from a host to an address.
    pub(super) fn connect(&mut self, owner: Socket, from: usize, address: &str) -> EndId {
        let is_running = |target: &str| {
            self.host_ids.get(target).is_some_and(|id| self.hosts[*id].listener.is_some())
        };
        let target = self.names.forward(address, is_running);
        let route = self.homes.route(from, address);
        let to = match route {
            Some(Route::Host(host)) => host,
            Some(Route::Refused | Route::Dropped) => self.host_id(NOWHERE),
            None => self.host_id(target.as_deref().unwrap_or(address)),
        };

        let id = EndId(self.ends.len());
        let is_dropped = route == Some(Route::Dropped);
        let lasts = if is_dropped { Some(0) } else { self.hosts[from].connections_last };
        self.ends.push(End { host: from, owner: Some(owner), lasts, ..End::default() });
        self.ends.push(End { host: to, ..End::default() });

        match target {
            Some(_) => self.transmit(id, Segment::Open),
            None => self.transmit(id.other(), Segment::Close),
        }
        id
    }

    /// Returns the number of bytes that wait for the system.
    pub(super) fn send(&mut self, id: EndId, bytes: Bytes) -> usize {
        self.ends[id.0].unsent.push_back(bytes);
        self.flush(id);
        self.ends[id.0].unsent.iter().map(Bytes::len).sum()
    }

    /// Closes an end. If its machine has lost power, the other side does not notice.
    pub(super) fn close(&mut self, id: EndId, has_power: bool) {
        let end = &mut self.ends[id.0];
        end.closed_by = end.owner.take().map(|owner| owner.pid);
        end.inbox = VecDeque::new();
        end.unsent = VecDeque::new();

        if !has_power || end.is_opening() {
            end.segments.clear();
        } else {
            self.transmit(id, Segment::Close);
        }
    }

    /// Reads an end for one step. Returns whether more is left.
    pub(super) fn read(&mut self, id: EndId, inputs: &mut Vec<Input>) -> bool {
        if self.ends[id.0].inbox.is_empty() {
            return false;
        }

        let bytes = self.ends[id.0].read(inputs);
        let sender = &mut self.ends[id.other().0];
        sender.buffered = sender.buffered.saturating_sub(bytes);
        if !sender.unsent.is_empty() {
            self.flush(id.other());
            self.wake_owner(id.other());
        }

        !self.ends[id.0].inbox.is_empty()
    }

    /// Ends a connection on both sides.
    pub(super) fn reset(&mut self, id: EndId) {
        for id in [id, id.other()] {
            self.abort(
                id,
                io::Error::new(ErrorKind::ConnectionReset, "the connection was reset").into(),
            );
        }
    }

    /// Drops all further packets of the connections that a host has now.
    pub(super) fn silence_connections(&mut self, host: usize) {
        for ends in self.ends.chunks_mut(2) {
            if ends.iter().any(|end| end.host == host) {
                ends[0].lasts = Some(0);
                ends[1].lasts = Some(0);
            }
        }
    }

    pub(super) fn is_of_client(&self, id: EndId) -> bool {
        [id, id.other()].iter().any(|id| self.hosts[self.ends[id.0].host].is_client)
    }

    pub(super) fn next_due(&self) -> Option<Duration> {
        self.due.peek().map(|Reverse(due)| due.at)
    }

    /// Delivers or loses the segment that is due first.
    pub(super) fn advance(&mut self) -> Option<Accepted> {
        let Reverse(Due { at, sender }) = self.due.pop()?;
        let end = &self.ends[sender.0];
        // The segments of the end were discarded since.
        if end.segments.front()?.due != at {
            return None;
        }

        let forward = self.outage(sender);
        let loses_acknowledgements = self.outage(sender.other()).is_some();
        if let Some(cause) = forward.and_then(|outage| outage.loss.cause(end.is_opening())) {
            self.abort(sender, cause);
            return None;
        }

        let awaits_acknowledgement = loses_acknowledgements && end.is_unacknowledged;
        if forward.is_some()
            || awaits_acknowledgement
            || end.lasts == Some(0)
            || self.times_out(sender)
        {
            self.lose_segment(sender);
            return None;
        }

        let end = &mut self.ends[sender.0];
        end.stall = None;
        end.has_backlog = false;
        end.is_unacknowledged = loses_acknowledgements;
        let first = end.segments.pop_front()?;
        if let Some(next) = end.segments.front_mut() {
            end.has_backlog = next.due <= self.now;
            next.due = next.due.max(self.now);
            self.due.push(Reverse(Due { at: next.due, sender }));
        }
        self.deliver(sender, first.segment)
    }

    /// Draws whether the first segment of an end is lost. A backlog arrives with the segment before it.
    fn times_out(&mut self, sender: EndId) -> bool {
        let end = &self.ends[sender.0];
        let loss = self.hosts[end.host].link.loss;
        self.has_timeouts && loss > 0 && !end.has_backlog && self.rng.chance(loss)
    }

    /// Repeats the first segment of an end later, or gives up the connection.
    fn lose_segment(&mut self, sender: EndId) {
        let round_trip = self.round_trip(sender);
        let end = &mut self.ends[sender.0];
        let again = end.on_lost(self.now, round_trip);

        if end.has_timed_out(self.now) && (sender.has_opened() || end.owner.is_none()) {
            self.abort(sender, Cause::Unreachable(TIMED_OUT.into()));
        } else {
            end.segments[0].due = again;
            self.due.push(Reverse(Due { at: again, sender }));
        }
    }

    fn deliver(&mut self, sender: EndId, segment: Segment) -> Option<Accepted> {
        let id = sender.other();
        let end = &self.ends[id.0];
        let is_mute = self.hosts[end.host].is_mute;

        match (segment, end.owner) {
            (Segment::Open, _) => return self.accept(id),
            (Segment::Accept, Some(owner)) => {
                self.notify(id, Input::Opened(owner.connection, Access::Member));
            }
            (Segment::Data(mut bytes), Some(owner)) => {
                if let Some(left) = &mut self.ends[sender.0].lasts {
                    bytes.truncate(*left);
                    *left -= bytes.len();
                }
                if let Some(pid) = self.ends[sender.0].closed_by {
                    self.late_arrivals.insert(pid, self.now);
                }
                self.notify(id, Input::Received(owner.connection, bytes));
            }
            (Segment::Accept | Segment::Data(_), None) if is_mute => {}
            (Segment::Accept | Segment::Data(_), None) => self.transmit(id, Segment::Reset),
            (Segment::Refuse, _) => {
                self.end(id, io::Error::from(ErrorKind::ConnectionRefused).into())
            }
            (Segment::Close | Segment::Reset, _) => {
                self.end(id, Cause::Unreachable(CLOSED.into()));
            }
        }
        None
    }

    fn accept(&mut self, id: EndId) -> Option<Accepted> {
        let own = self.ends[id.0].host;
        let remote = self.ends[id.other().0].host;
        let Host { listener, is_mute, .. } = self.hosts[own];
        let is_open = listener.is_some() || is_mute;
        self.transmit(id, if is_open { Segment::Accept } else { Segment::Refuse });

        let socket = Socket { pid: listener?, connection: Connection::accepted(id.0 as u64) };
        self.ends[id.0].owner = Some(socket);

        let origin = &self.hosts[remote];
        let access = if origin.is_operator { Access::Operator } else { Access::Member };
        self.notify(id, Input::Accepted(socket.connection, origin.target.clone()));
        self.notify(id, Input::Opened(socket.connection, access));
        Some(Accepted { socket, end: id })
    }

    fn notify(&mut self, id: EndId, input: Input) {
        self.wake_owner(id);
        self.ends[id.0].inbox.push_back(input);
    }

    fn wake_owner(&mut self, id: EndId) {
        if let Some(owner) = self.ends[id.0].owner {
            self.woken.push(owner.pid);
        }
    }

    /// Ends one side of a connection, and discards what it has sent.
    pub(super) fn abort(&mut self, id: EndId, cause: Cause) {
        self.ends[id.0].segments.clear();
        self.end(id, cause);
    }

    fn end(&mut self, id: EndId, cause: Cause) {
        let Some(owner) = self.ends[id.0].owner else { return };
        self.notify(id, Input::Closed(owner.connection, cause));

        let end = &mut self.ends[id.0];
        end.owner = None;
        end.unsent = VecDeque::new();
    }

    /// Returns when all uplinks have sent the segments that they have now.
    pub(super) fn busy_until(&self) -> Duration {
        self.hosts.iter().map(|host| host.busy_until).max().unwrap_or_default()
    }

    /// Lets the system take as many bytes as fit into the buffers.
    fn flush(&mut self, id: EndId) {
        let to = self.ends[id.other().0].host;
        let Some(owner) = self.ends[id.0].owner else { return };
        let is_raw = self.hosts[self.ends[id.0].host].is_raw || self.is_of_client(id);

        while self.ends[id.0].buffered < BUFFER {
            let end = &mut self.ends[id.0];
            let Some(mut rest) = end.unsent.pop_front() else { break };
            let taken = rest.split_to(rest.len().min(BUFFER - end.buffered));
            if !rest.is_empty() {
                end.unsent.push_front(rest);
            }
            end.inbox.push_back(Input::Sent(owner.connection, taken.len()));

            let bytes = if is_raw {
                taken
            } else {
                end.proxy.pass(&taken, id.has_opened(), &mut self.hosts[to].damage)
            };
            end.buffered += bytes.len();
            self.transmit_data(id, bytes);
        }
    }

    fn transmit_data(&mut self, sender: EndId, mut bytes: Bytes) {
        let link = self.hosts[self.ends[sender.0].host].link;
        let is_poor = link.bytes_per_second.is_some() || link.loss > 0;
        let largest = if is_poor { SMALL_SEGMENT } else { MAX_SEGMENT };

        while !bytes.is_empty() {
            let mut size = bytes.len().min(largest);
            if self.rng.chance(link.splits) {
                size = self.rng.magnitude(1, size as u64) as usize;
            }
            self.transmit(sender, Segment::Data(bytes.split_to(size)));
        }
    }

    fn transmit(&mut self, sender: EndId, segment: Segment) {
        let round_trip = self.round_trip(sender);
        let size = if let Segment::Data(bytes) = &segment { bytes.len() } else { 0 };

        let host = &mut self.hosts[self.ends[sender.0].host];
        host.sent += size;
        host.busy_until = host.busy_until.max(self.now);
        if let Some(rate) = host.link.bytes_per_second {
            host.busy_until += Duration::from_secs(size as u64) / rate;
        }

        let jitter = self.rng.between(0, host.link.jitter.as_micros() as u64);
        let mut due = host.busy_until + round_trip / 2 + Duration::from_micros(jitter);
        if self.rng.chance(host.link.loss) && !self.has_timeouts {
            due += round_trip * 5 / 4;
        }

        let segments = &mut self.ends[sender.0].segments;
        if segments.is_empty() {
            self.due.push(Reverse(Due { at: due, sender }));
        }
        segments.push_back(InTransit { due, segment });
    }

    fn round_trip(&self, id: EndId) -> Duration {
        if self.homes.are_together(self.ends[id.0].host, self.ends[id.other().0].host) {
            return ROUND_TRIP_AT_HOME;
        }

        let of = |id: EndId| self.hosts[self.ends[id.0].host].link.round_trip;
        (of(id) + of(id.other())) / 2
    }

    /// Returns the outage that affects what an end sends.
    fn outage(&self, sender: EndId) -> Option<Outage> {
        self.outage_between(self.ends[sender.0].host, self.ends[sender.other().0].host)
    }

    /// Returns the outage that affects what one host sends to another one.
    pub(super) fn outage_between(&self, from: usize, to: usize) -> Option<Outage> {
        if from == to {
            return None;
        }
        self.outages
            .iter()
            .copied()
            .find(|outage| self.now < outage.until && outage.affects(from, to))
    }
}

impl Loss {
    fn cause(self, is_opening: bool) -> Option<Cause> {
        const REJECTED: &str = "a firewall has rejected the connection";
        match self {
            Self::Silent => None,
            Self::Rejected if is_opening => Some(Cause::Refused(REJECTED.into())),
            Self::Rejected => Some(Cause::Unreachable(REJECTED.into())),
            Self::NoRoute => Some(Cause::Unreachable("the network is unreachable".into())),
        }
    }
}

impl Outage {
    fn affects(&self, from: usize, to: usize) -> bool {
        self.from.is_none_or(|host| host == from) && self.to.is_none_or(|host| host == to)
    }
}

/// The causes with which a connection ends, unless it is reset.
pub(super) const CLOSED: &str = "the other side has closed it";
pub(super) const TIMED_OUT: &str = "the connection has timed out";
/// The host at which the connections end that a router does not pass on. Nothing listens there.
const NOWHERE: &str = "nowhere";
const ROUND_TRIP_AT_HOME: Duration = Duration::from_millis(1);
const MAX_SEGMENT: usize = 32 << 10;
/// The size of a segment on a link that is slow or loses packets.
const SMALL_SEGMENT: usize = 1400;
