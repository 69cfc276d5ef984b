//! The messages that wait for a peer.

use std::collections::BTreeMap;
use std::mem;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hamok::{Bundle, NodeId, Ticks};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::Instant;

use crate::measure;

/// The driver's end of a queue.
#[derive(Debug)]
pub(crate) struct Inlet {
    messages: mpsc::UnboundedSender<Queued>,
    /// The free bytes for messages in order, and for those that may overtake.
    room: [Arc<Semaphore>; 2],
    spare: SpareBuffers,
    backlogs: Arc<Backlogs>,
}

/// The connection's end of a queue.
pub(crate) struct Queue {
    to: NodeId,
    messages: mpsc::UnboundedReceiver<Queued>,
    /// Messages that were queued before this time are dropped.
    oldest: Instant,
    /// Whether the peer decodes only single envelopes.
    pub(crate) splits_bundles: bool,
    spare: SpareBuffers,
    backlogs: Arc<Backlogs>,
}

/// The buffers of sent messages, for later ones.
type SpareBuffers = Arc<Mutex<Vec<Vec<u8>>>>;

/// An encoded envelope or bundle.
#[derive(Debug)]
pub(super) struct Queued {
    pub(super) bytes: Vec<u8>,
    pub(super) may_overtake: bool,
    /// The uptime of the core node before it sent the envelope.
    uptime: Ticks,
    queued_at: Instant,
    /// The last part of a split bundle has that of all.
    _room: Option<OwnedSemaphorePermit>,
}

/// The oldest message for each peer that has waited for its link since the last step of the core.
#[derive(Debug, Default)]
pub(crate) struct Backlogs {
    since: Mutex<BTreeMap<NodeId, Ticks>>,
    /// The uptime of the core node before its last step.
    uptime: AtomicU64,
}

/// The time after which an unused connection is closed.
pub(crate) const MAX_IDLE: Duration = Duration::from_secs(60);
/// The most bytes in order that wait for a slow node. Further messages are dropped. A single larger
/// message is sent by itself.
const MAX_BYTES: u32 = 16 << 20;
const MAX_OVERTAKING_BYTES: u32 = 2 << 20;
/// The most messages that are written together.
const MAX_BATCH: usize = 64;
/// The most spare buffers for a peer, and the size of the largest.
const MAX_SPARE: usize = 16;
const MAX_SPARE_BYTES: usize = 64 << 10;

impl Inlet {
    pub(crate) fn is_open(&self) -> bool {
        !self.messages.is_closed()
    }

    /// Returns the memory of a sent message, or a new buffer.
    pub(crate) fn spare_buffer(&self) -> Vec<u8> {
        self.spare.lock().unwrap_or_else(PoisonError::into_inner).pop().unwrap_or_default()
    }

    /// Queues a message, or drops it if the queue is full.
    pub(crate) fn send(&self, mut bytes: Vec<u8>, may_overtake: bool) {
        let size = u32::try_from(bytes.len()).unwrap_or(u32::MAX).min(MAX_BYTES);
        let room = Arc::clone(&self.room[usize::from(may_overtake)]);
        // Each waiting message has a reference. Its unused bytes take no room, so only a few may keep them.
        if Arc::strong_count(&room) > MAX_SPARE {
            bytes.shrink_to_fit();
        }
        let Ok(room) = room.try_acquire_many_owned(size) else {
            return measure::dropped_message();
        };
        let uptime = Ticks::new(self.backlogs.uptime.load(Ordering::Relaxed));
        let message =
            Queued { bytes, may_overtake, uptime, queued_at: Instant::now(), _room: Some(room) };
        if self.messages.send(message).is_err() {
            measure::dropped_message();
        }
    }
}

impl Queue {
    pub(crate) fn new(to: NodeId, backlogs: Arc<Backlogs>) -> (Inlet, Self) {
        let (sender, messages) = mpsc::unbounded_channel();
        let room =
            [MAX_BYTES, MAX_OVERTAKING_BYTES].map(|it| Arc::new(Semaphore::new(it as usize)));
        let (spare, oldest) = (SpareBuffers::default(), Instant::now());
        let inlet =
            Inlet { messages: sender, room, spare: spare.clone(), backlogs: backlogs.clone() };
        (inlet, Self { to, messages, oldest, splits_bundles: false, spare, backlogs })
    }

    /// Keeps the memory of a message that was written.
    pub(super) fn recycle(&self, message: Queued) {
        let mut spare = self.spare.lock().unwrap_or_else(PoisonError::into_inner);
        if spare.len() < MAX_SPARE && message.bytes.capacity() <= MAX_SPARE_BYTES {
            spare.push(message.bytes);
        }
    }

    /// Waits for messages and moves them to `batch`. Returns `false` if the node has ended.
    /// Cancel-safe.
    pub(super) async fn receive(&mut self, batch: &mut Vec<Queued>) -> bool {
        let count = self.messages.recv_many(batch, MAX_BATCH).await;
        batch.retain(|message| message.queued_at >= self.oldest);
        if self.splits_bundles {
            mem::take(batch).into_iter().for_each(|message| message.split_into(batch));
        }
        count > 0
    }

    /// Drops the messages that wait. Returns whether there were any.
    pub(crate) fn clear(&mut self) -> bool {
        std::iter::from_fn(|| self.messages.try_recv().ok()).count() > 0
    }

    /// Drops the messages that have waited for longer than this.
    pub(crate) fn drop_older_than(&mut self, age: Duration) {
        self.oldest = Instant::now().checked_sub(age).unwrap_or(self.oldest);
    }

    /// Records that this message and later ones wait for the link.
    pub(super) fn report_backlog(&self, oldest: &Queued) {
        let mut since = self.backlogs.since.lock().unwrap_or_else(PoisonError::into_inner);
        since.entry(self.to).or_insert(oldest.uptime);
    }
}

impl Queued {
    /// Adds its envelopes to `batch`, each as one message.
    fn split_into(mut self, batch: &mut Vec<Self>) {
        if self.bytes.len() <= Bundle::MAX_BYTES
            && let Ok([earlier @ .., last]) = Bundle::decode(&self.bytes).as_deref()
        {
            batch.extend(earlier.iter().map(|it| Self { bytes: it.encode(), _room: None, ..self }));
            self.bytes = last.encode();
        }
        batch.push(self);
    }
}

impl Backlogs {
    pub(super) fn report_to(&self, node: &mut hamok::Node) {
        self.uptime.store(node.uptime().get(), Ordering::Relaxed);
        let since = mem::take(&mut *self.since.lock().unwrap_or_else(PoisonError::into_inner));
        since.into_iter().for_each(|(to, since)| node.report_backlog(to, since));
    }
}
