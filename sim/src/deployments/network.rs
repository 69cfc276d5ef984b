//! Hosts, and the connections between them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::time::Duration;

use hamok_server::{Access, Bytes, Cause, Connection, Input};

use super::names::Names;
use super::pipe::{BUFFER, End, EndId, MAX_STALL, Segment};
use super::proxy::Damage;
use crate::setup::Rng;
use crate::setup::servers::{Dialect, Link};

#[derive(Debug)]
pub(super) struct Network {
    pub(super) now: Duration,
    pub(super) names: Names,
    pub(super) hosts: Vec<Host>,
    /// The conditions of new hosts.
    pub(super) link: Link,
    pub(super) outages: Vec<Outage>,
    /// The processes that have something new to read.
    pub(super) woken: Vec<usize>,
    host_ids: BTreeMap<String, usize>,
    ends: Vec<End>,
    /// When the first segment of each end is due.
    due: BinaryHeap<Reverse<(Duration, EndId)>>,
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
    pub(super) target: String,
    pub(super) listener: Option<usize>,
    pub(super) dialect: Dialect,
    /// When its uplink has sent all segments.
    busy_until: Duration,
}

/// Packets between hosts that do not arrive. `None` stands for all hosts.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outage {
    pub(super) from: Option<usize>,
    pub(super) to: Option<usize>,
    /// Whether a firewall replies with a reset.
    pub(super) rejects: bool,
    pub(super) until: Duration,
}

const MAX_SEGMENT: usize = 32 << 10;
/// The size of a segment on a link that is slow or loses packets.
const SMALL_SEGMENT: usize = 1400;

impl Network {
    pub(super) fn new(rng: Rng) -> Self {
        Self {
            now: Duration::ZERO,
            names: Names::default(),
            hosts: Vec::new(),
            link: Link { round_trip: Duration::from_micros(400), ..Link::default() },
            outages: Vec::new(),
            woken: Vec::new(),
            host_ids: BTreeMap::new(),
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

    pub(super) fn connect(&mut self, owner: (usize, Connection), from: usize, to: &str) -> EndId {
        let runs = |it: &str| self.host_ids.get(it).and_then(|id| self.hosts[*id].listener);
        let target = self.names.forward(to, |it| runs(it).is_some());
        let (id, to) = (EndId(self.ends.len()), self.host_id(target.as_deref().unwrap_or(to)));
        self.ends.extend([from, to].map(|host| End { host, ..End::default() }));
        self.ends[id.0].owner = Some(owner);
        self.ends[id.0].lasts = self.hosts[from].connections_last;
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
        (end.owner, end.inbox, end.unsent) = Default::default();
        if !has_power || matches!(end.segments.front(), Some((_, Segment::Open))) {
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
        let other = &mut self.ends[id.other().0];
        other.buffered = other.buffered.saturating_sub(bytes);
        if !other.unsent.is_empty() {
            self.flush(id.other());
            self.woken.extend(self.ends[id.other().0].owner.map(|it| it.0));
        }
        !self.ends[id.0].inbox.is_empty()
    }

    /// Ends a connection on both sides.
    pub(super) fn reset(&mut self, id: EndId) {
        for id in [id, id.other()] {
            self.ends[id.0].segments.clear();
            self.end(id, Cause::Unreachable("the connection was reset".into()));
        }
    }

    pub(super) fn next_due(&self) -> Option<Duration> {
        self.due.peek().map(|it| it.0.0)
    }

    /// Delivers or loses the segment that is due first. Returns an end that a process has accepted.
    pub(super) fn advance(&mut self) -> Option<(usize, Connection, EndId)> {
        let Reverse((due, id)) = self.due.pop()?;
        self.ends[id.0].segments.front().filter(|it| it.0 == due)?;
        let (from, to) = (self.ends[id.0].host, self.ends[id.other().0].host);
        let (forward, back) = (self.outage(from, to), self.outage(to, from));
        let (round_trip, end) = (self.round_trip(from, to), &mut self.ends[id.0]);
        if forward.is_some_and(|it| it.rejects) {
            let is_opening = matches!(end.segments.front(), Some((_, Segment::Open)));
            end.segments.clear();
            let cause = if is_opening { Cause::Refused } else { Cause::Unreachable };
            self.end(id, cause("a firewall has rejected the connection".into()));
            return None;
        }
        if forward.is_some() || back.is_some() && end.is_unacknowledged || end.lasts == Some(0) {
            let again = end.on_lost(self.now, round_trip);
            let is_hopeless = end.stall.is_some_and(|(since, _)| self.now - since >= MAX_STALL);
            if is_hopeless && (id.has_opened() || end.owner.is_none()) {
                end.segments.clear();
                self.end(id, Cause::Unreachable("the connection has timed out".into()));
            } else {
                end.segments[0].0 = again;
                self.due.push(Reverse((again, id)));
            }
            return None;
        }
        (end.stall, end.is_unacknowledged) = (None, back.is_some());
        let (_, segment) = end.segments.pop_front()?;
        if let Some((next, _)) = end.segments.front_mut() {
            *next = self.now.max(*next);
            self.due.push(Reverse((*next, id)));
        }
        self.deliver(id, segment)
    }

    fn deliver(&mut self, from: EndId, segment: Segment) -> Option<(usize, Connection, EndId)> {
        let id = from.other();
        let (host, owner) = (&self.hosts[self.ends[id.0].host], self.ends[id.0].owner);
        match (segment, owner) {
            (Segment::Open, _) => return self.accept(id),
            (Segment::Accept, Some((_, it))) => self.notify(id, Input::Opened(it, Access::Member)),
            (Segment::Data(mut bytes), Some((_, connection))) => {
                if let Some(left) = &mut self.ends[from.0].lasts {
                    bytes.truncate(*left);
                    *left -= bytes.len();
                }
                self.notify(id, Input::Received(connection, bytes));
            }
            (Segment::Accept | Segment::Data(_), None) if !host.is_mute => {
                self.transmit(id, Segment::Reset);
            }
            (Segment::Accept | Segment::Data(_), None) => {}
            (Segment::Refuse, _) => self.end(id, Cause::Refused("connection refused".into())),
            (Segment::Close | Segment::Reset, _) => {
                self.end(id, Cause::Unreachable("the other side has closed it".into()));
            }
        }
        None
    }

    fn accept(&mut self, id: EndId) -> Option<(usize, Connection, EndId)> {
        let Host { listener, is_mute, .. } = self.hosts[self.ends[id.0].host];
        let is_open = listener.is_some() || is_mute;
        self.transmit(id, if is_open { Segment::Accept } else { Segment::Refuse });
        let (process, connection) = (listener?, Connection::accepted(id.0 as u64));
        let origin = self.hosts[self.ends[id.other().0].host].target.clone();
        self.ends[id.0].owner = Some((process, connection));
        // An older server recognises its own handshake.
        let hosts = [id, id.other()].map(|it| self.ends[it.0].host);
        let dialect = hosts.map(|it| self.hosts[it].dialect).into_iter().max();
        let dialect = dialect.filter(|_| hosts[0] != hosts[1]).unwrap_or_default();
        [id, id.other()].iter().for_each(|it| self.ends[it.0].proxy.dialect = dialect);
        self.notify(id, Input::Accepted(connection, origin));
        let access =
            if self.hosts[hosts[1]].is_operator { Access::Operator } else { Access::Member };
        self.notify(id, Input::Opened(connection, access));
        Some((process, connection, id))
    }

    fn notify(&mut self, id: EndId, input: Input) {
        self.woken.extend(self.ends[id.0].owner.map(|it| it.0));
        self.ends[id.0].inbox.push_back(input);
    }

    fn end(&mut self, id: EndId, cause: Cause) {
        if let Some((_, connection)) = self.ends[id.0].owner {
            self.notify(id, Input::Closed(connection, cause));
            (self.ends[id.0].owner, self.ends[id.0].unsent) = Default::default();
        }
    }

    /// Lets the system take as many bytes as fit into the buffers.
    fn flush(&mut self, id: EndId) {
        let to = self.ends[id.other().0].host;
        self.ends[id.0].proxy.is_misled |= self.ends[id.other().0].proxy.is_misled;
        while let end = &mut self.ends[id.0]
            && let (Some((_, connection)), true) = (end.owner, end.buffered < BUFFER)
            && let Some(mut rest) = end.unsent.pop_front()
        {
            let taken = rest.split_to(rest.len().min(BUFFER - end.buffered));
            if !rest.is_empty() {
                end.unsent.push_front(rest);
            }
            end.inbox.push_back(Input::Sent(connection, taken.len()));
            let mut bytes = end.proxy.pass(&taken, id.has_opened(), &mut self.hosts[to].damage);
            end.buffered += bytes.len();
            let link = self.hosts[end.host].link;
            let is_poor = link.bytes_per_second.is_some() || link.loss > 0;
            while !bytes.is_empty() {
                let mut size = bytes.len().min(if is_poor { SMALL_SEGMENT } else { MAX_SEGMENT });
                if self.rng.chance(link.splits) {
                    size = self.rng.magnitude(1, size as u64) as usize;
                }
                self.transmit(id, Segment::Data(bytes.split_to(size)));
            }
        }
    }

    fn transmit(&mut self, id: EndId, segment: Segment) {
        let from = self.ends[id.0].host;
        let round_trip = self.round_trip(from, self.ends[id.other().0].host);
        let size = if let Segment::Data(bytes) = &segment { bytes.len() } else { 0 };
        let Host { link, busy_until, sent, .. } = &mut self.hosts[from];
        let duration = link.bytes_per_second.map(|it| Duration::from_secs(size as u64) / it);
        *busy_until = self.now.max(*busy_until) + duration.unwrap_or_default();
        *sent += size;
        let jitter = Duration::from_micros(self.rng.between(0, link.jitter.as_micros() as u64));
        let repetition =
            if self.rng.chance(link.loss) { round_trip * 5 / 4 } else { Duration::ZERO };
        let arrival = *busy_until + round_trip / 2 + jitter + repetition;
        let segments = &mut self.ends[id.0].segments;
        if segments.is_empty() {
            self.due.push(Reverse((arrival, id)));
        }
        segments.push_back((arrival, segment));
    }

    fn round_trip(&self, one: usize, other: usize) -> Duration {
        (self.hosts[one].link.round_trip + self.hosts[other].link.round_trip) / 2
    }

    fn outage(&self, from: usize, to: usize) -> Option<Outage> {
        let matches = |it: &Outage| {
            it.from.is_none_or(|it| it == from) && it.to.is_none_or(|it| it == to) && from != to
        };
        self.outages.iter().copied().find(|it| self.now < it.until && matches(it))
    }
}
