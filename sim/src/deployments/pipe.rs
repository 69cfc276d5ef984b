//! One end of a connection, with the buffers and timers of TCP.

use std::collections::VecDeque;
use std::time::Duration;

use hamok_server::{Bytes, Connection, Input};

use super::pid::Pid;
use super::proxy::Proxy;

/// Identifies an end. The ends of a connection are 2*n*, which has opened it, and 2*n* + 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EndId(pub(super) usize);

#[derive(Debug, Default)]
pub(super) struct End {
    pub(super) host: usize,
    /// Present while a process has this end open.
    pub(super) owner: Option<Socket>,
    /// The process that has closed this end. Its system still sends what it has taken.
    pub(super) closed_by: Option<Pid>,
    /// What the process has not read.
    pub(super) inbox: VecDeque<Input>,
    /// What the process has sent, and its system has not taken.
    pub(super) unsent: VecDeque<Bytes>,
    /// The bytes that the system has taken, and the other process has not read.
    pub(super) buffered: usize,
    /// What is on its way to the other end.
    pub(super) segments: VecDeque<InTransit>,
    /// Present while packets are lost.
    pub(super) stall: Option<Stall>,
    /// Whether the last segment has arrived, but its acknowledgement was lost.
    pub(super) is_unacknowledged: bool,
    /// Whether the first segment has only waited for the one before it.
    pub(super) has_backlog: bool,
    /// The bytes after which the connection is silent.
    pub(super) lasts: Option<usize>,
    pub(super) proxy: Proxy,
}

/// A process, and its name for a connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Socket {
    pub(super) pid: Pid,
    pub(super) connection: Connection,
}

#[derive(Debug)]
pub(super) struct InTransit {
    /// When it arrives at the earliest.
    pub(super) due: Duration,
    pub(super) segment: Segment,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Stall {
    since: Duration,
    /// The time until the next attempt.
    wait: Duration,
}

#[derive(Debug)]
pub(super) enum Segment {
    Open,
    Accept,
    Refuse,
    Data(Bytes),
    Close,
    Reset,
}

impl EndId {
    pub(super) fn other(self) -> Self {
        Self(self.0 ^ 1)
    }

    pub(super) fn has_opened(self) -> bool {
        self.0 & 1 == 0
    }
}

impl End {
    /// Returns whether the request to open the connection is still on its way.
    pub(super) fn is_opening(&self) -> bool {
        matches!(self.first_segment(), Some(Segment::Open))
    }

    /// Returns whether packets were lost for so long that the system gives up.
    pub(super) fn has_timed_out(&self, now: Duration) -> bool {
        self.stall.is_some_and(|stall| now - stall.since >= MAX_STALL)
    }

    /// Records that the first segment was lost, and returns when it is repeated.
    pub(super) fn on_lost(&mut self, now: Duration, round_trip: Duration) -> Duration {
        let is_handshake = matches!(self.first_segment(), Some(Segment::Open | Segment::Accept));
        let stall = match self.stall {
            Some(stall) => Stall { wait: 2 * stall.wait, ..stall },
            None if is_handshake => Stall { since: now, wait: OPEN_TIMEOUT },
            None => Stall { since: now, wait: DATA_TIMEOUT + round_trip },
        };

        self.stall = Some(stall);
        now + stall.wait
    }

    /// Moves what one step may read to `inputs`, and returns the number of received bytes.
    pub(super) fn read(&mut self, inputs: &mut Vec<Input>) -> usize {
        let mut total = 0;
        while let Some(input) = self.inbox.front() {
            let size = if let Input::Received(_, bytes) = input { bytes.len() } else { 0 };
            if total + size > MAX_READ {
                break;
            }

            total += size;
            inputs.extend(self.inbox.pop_front());
        }
        total
    }

    fn first_segment(&self) -> Option<&Segment> {
        self.segments.front().map(|first| &first.segment)
    }
}

/// The size of the buffers of both systems together.
pub(super) const BUFFER: usize = 512 << 10;
/// The most bytes that a process reads of a connection for one step.
const MAX_READ: usize = 256 << 10;
/// The first timeouts of Linux, for the first packet and for later ones.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);
const DATA_TIMEOUT: Duration = Duration::from_millis(200);
/// The time after which a system gives up a connection that it has opened, as `hamok-tokio` sets it.
const MAX_STALL: Duration = Duration::from_secs(5);
