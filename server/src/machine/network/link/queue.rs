//! The messages that wait for a peer.

use std::collections::VecDeque;
use std::time::Duration;

use hamok::Ticks;
use hamok::embedding::{Bundle, Envelope};

use crate::limits::Limits;
use crate::machine::context::Context;
use crate::machine::io::Output;

pub(crate) struct Queue {
    open: Option<OpenBundle>,
    /// The messages that the connection has not taken.
    waiting: VecDeque<Queued>,
    /// Those that the sender of a stream has taken, and that wait for its window.
    pub(crate) backlog: VecDeque<Queued>,
    /// The size of the messages, from when they are queued until they are written.
    bytes: Sizes,
    /// When the last message was added.
    pub(crate) used_at: Duration,
    /// The buffers of sent messages, for later ones.
    spare: Vec<Vec<u8>>,
}

/// The last envelopes, to which more may be added.
struct OpenBundle {
    bundle: Bundle,
    /// The uptime of the node before it sent them.
    uptime: Ticks,
}

/// Whether a message [may overtake](Envelope::may_overtake) those that wait for a slow link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lane {
    InOrder,
    Overtaking,
}

/// A number of bytes for each lane.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sizes {
    in_order: usize,
    overtaking: usize,
}

/// An encoded envelope or bundle.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(super) bytes: Vec<u8>,
    pub(super) lane: Lane,
    /// The uptime of the node before it sent the envelope.
    pub(crate) uptime: Ticks,
    queued_at: Duration,
}

/// The most spare buffers for a peer, and the size of the largest.
const MAX_SPARE: usize = 16;
const MAX_SPARE_BYTES: usize = 64 << 10;
const MAX_CHECKED_MESSAGES: usize = 256;

impl Queue {
    pub(crate) fn new(now: Duration) -> Self {
        Self {
            open: None,
            waiting: VecDeque::new(),
            backlog: VecDeque::new(),
            bytes: Sizes::default(),
            used_at: now,
            spare: Vec::new(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.backlog.is_empty()
    }

    /// Adds an envelope. It waits for [`end_bundle`](Self::end_bundle), so that later ones can join it.
    pub(crate) fn add(&mut self, context: &mut Context, envelope: &Envelope, uptime: Ticks) {
        if let Some(open) = &mut self.open {
            let has_joined = open.bundle.add(envelope);
            if has_joined {
                return;
            }
        }

        self.end_bundle(context);
        let buffer = self.spare.pop().unwrap_or_default();
        self.open = Some(OpenBundle { bundle: Bundle::with_buffer(envelope, buffer), uptime });
    }

    /// Queues the last envelopes, or drops them if the queue is full.
    pub(crate) fn end_bundle(&mut self, context: &mut Context) {
        let Some(OpenBundle { bundle, uptime }) = self.open.take() else { return };
        let lane = Lane::of(&bundle);
        let mut bytes = bundle.into_bytes();
        self.used_at = context.now;

        let limit = Sizes::most(&context.limits).of(lane);
        let size = bytes.len();
        let queued = self.bytes.of(lane);
        if queued > 0 && queued + size > limit {
            debug_assert!(!self.is_empty(), "a single message of any size is sent");
            context.outputs.push(Output::MessageDropped);
            return;
        }

        // The unused bytes of a buffer do not count, so only a few messages may keep them.
        if self.waiting.len() + self.backlog.len() > MAX_SPARE {
            bytes.shrink_to_fit();
        }
        *self.bytes.of_mut(lane) += size;
        self.waiting.push_back(Queued { bytes, lane, uptime, queued_at: context.now });
        debug_assert!(self.bytes.of(lane) <= limit.max(size), "a queue keeps its limit");
    }

    /// Returns the next message for the connection. Pass it to [`on_written`](Self::on_written) later.
    pub(super) fn take(&mut self) -> Option<Queued> {
        self.waiting.pop_front()
    }

    /// Frees the room of a message, and keeps its memory.
    pub(super) fn on_written(&mut self, message: Queued) {
        *self.bytes.of_mut(message.lane) -= message.bytes.len();
        if self.spare.len() < MAX_SPARE && message.bytes.capacity() <= MAX_SPARE_BYTES {
            self.spare.push(message.bytes);
        }
    }

    /// Checks its counters between two steps. Takes linear time, so it skips a long queue.
    pub(crate) fn assert_sums(&self) {
        assert!(self.open.is_none(), "no envelope waits for a later step");
        assert!(self.spare.len() <= MAX_SPARE, "spare buffers");
        assert!(self.spare.iter().all(|buffer| buffer.capacity() <= MAX_SPARE_BYTES));

        let mut messages = self.waiting.iter().chain(&self.backlog);
        let mut sum = Sizes::default();
        for message in messages.by_ref().take(MAX_CHECKED_MESSAGES) {
            match message.lane {
                Lane::InOrder => sum.in_order += message.bytes.len(),
                Lane::Overtaking => sum.overtaking += message.bytes.len(),
            }
        }
        assert!(messages.next().is_some() || self.bytes == sum, "{:?} for {sum:?}", self.bytes);
    }

    /// Drops the messages of a stream that has failed.
    pub(crate) fn drop_backlog(&mut self) {
        while let Some(message) = self.backlog.pop_front() {
            self.on_written(message);
        }
    }

    /// Drops the messages that were queued before this time.
    pub(crate) fn drop_older_than(&mut self, time: Duration) {
        while self.waiting.front().is_some_and(|message| message.queued_at < time)
            && let Some(message) = self.waiting.pop_front()
        {
            self.on_written(message);
        }
    }
}

impl Lane {
    fn of(bundle: &Bundle) -> Self {
        if bundle.may_overtake() { Self::Overtaking } else { Self::InOrder }
    }
}

impl Sizes {
    fn most(limits: &Limits) -> Self {
        Self { in_order: limits.in_order_bytes, overtaking: limits.overtaking_bytes }
    }

    fn of(self, lane: Lane) -> usize {
        match lane {
            Lane::InOrder => self.in_order,
            Lane::Overtaking => self.overtaking,
        }
    }

    fn of_mut(&mut self, lane: Lane) -> &mut usize {
        match lane {
            Lane::InOrder => &mut self.in_order,
            Lane::Overtaking => &mut self.overtaking,
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use hamok::embedding::{Bootstrap, Incarnation, Input};
    use hamok::{Config, Node, NodeId};

    use super::*;

    /// Returns the first envelope of a new node.
    pub(crate) fn envelope() -> Envelope {
        let bootstrap = Bootstrap::Discover { peers: vec![NodeId::new(2)] };
        let config = Config::latest(NodeId::new(1), Incarnation::new(1), bootstrap);
        let mut node = Node::new(config).expect("it is valid");
        let mut inputs = Vec::new();
        loop {
            for output in node.step(inputs.pop().unwrap_or(Input::Tick(Ticks::new(1)))) {
                if let hamok::embedding::Output::Persist(write) = output {
                    inputs.push(Input::Persisted(write.id()));
                } else if let hamok::embedding::Output::Send(envelope) = output {
                    return envelope;
                }
            }
        }
    }

    /// Queues messages, each of which finds a spare buffer of this size.
    pub(crate) fn queue(messages: usize, capacity: usize) -> Queue {
        let mut queue = Queue::new(Duration::ZERO);
        let mut context = Context::new([0; 32]);
        let envelope = envelope();
        for _ in 0..messages {
            queue.spare.push(Vec::with_capacity(capacity));
            queue.add(&mut context, &envelope, Ticks::ZERO);
            queue.end_bundle(&mut context);
        }
        queue
    }

    impl Queue {
        /// Queues a message of this size.
        pub(in super::super) fn push(&mut self, size: usize, lane: Lane) {
            *self.bytes.of_mut(lane) += size;
            self.waiting.push_back(Queued {
                bytes: vec![0; size],
                lane,
                uptime: Ticks::ZERO,
                queued_at: Duration::ZERO,
            });
        }
    }

    #[test]
    fn a_few_small_buffers_are_reused() {
        for (capacity, kept) in [(5_000, MAX_SPARE), (100_000, 0)] {
            let mut queue = queue(MAX_SPARE + 1, capacity);
            queue.drop_older_than(Duration::MAX);
            assert!(queue.spare.iter().map(Vec::capacity).eq(vec![capacity; kept]));
        }
    }

    #[test]
    fn small_messages_that_wait_do_not_keep_large_buffers() {
        let queue = queue(1_000, 60_000);
        assert!(
            queue.waiting.iter().map(|message| message.bytes.capacity()).sum::<usize>() < 2 << 20
        );
    }

    #[test]
    fn a_full_queue_drops_messages_until_one_is_written() {
        let mut context = Context::new([0; 32]);
        let envelope = envelope();
        let bundle = Bundle::with_buffer(&envelope, Vec::new());
        let lane = Lane::of(&bundle);
        let size = bundle.into_bytes().len();
        for (room, accepted) in [(3 * size - 1, 2), (3 * size, 3), (3 * size + 1, 3)] {
            let mut queue = Queue::new(Duration::ZERO);
            // The messages of the other kind do not count.
            queue.bytes = Sizes::most(&context.limits);
            *queue.bytes.of_mut(lane) -= room;
            for dropped in [5 - accepted, 4] {
                for _ in 0..5 {
                    queue.add(&mut context, &envelope, Ticks::ZERO);
                    queue.end_bundle(&mut context);
                }
                assert!(
                    context.outputs.iter().all(|output| matches!(output, Output::MessageDropped))
                );
                assert_eq!(
                    (queue.waiting.len(), context.outputs.drain(..).len()),
                    (accepted, dropped)
                );
                let message = queue.take().expect("some are waiting");
                queue.on_written(message);
            }
        }
    }

    #[test]
    fn a_single_message_may_exceed_the_limit() {
        let mut context = Context::new([0; 32]);
        context.limits.overtaking_bytes = 1;
        let mut queue = Queue::new(Duration::ZERO);
        for dropped in [0, 1] {
            queue.add(&mut context, &envelope(), Ticks::ZERO);
            queue.end_bundle(&mut context);
            assert_eq!(context.outputs.len(), dropped);
        }
    }

    #[test]
    #[should_panic = "in_order: 1"]
    fn a_leaked_byte_is_detected() {
        let mut queue = queue(2, 0);
        queue.bytes.in_order += 1;
        queue.assert_sums();
    }
}
