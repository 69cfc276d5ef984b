//! Both ends of a link together, in simulated time.

use std::sync::Arc;
use std::time::Duration;

use hamok::{Bootstrap, Bundle, Config, Envelope, Incarnation, Input, Node, NodeId, Output, Ticks};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, duplex, split};
use tokio::sync::{Mutex, Notify, mpsc};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::plain;
use super::queue::{Inlet, Queue};
use super::receiver::{Receiver, Stream};
use super::sender::Sender;
use crate::network::connection::Connection;

const MS: Duration = Duration::from_millis(1);

#[tokio::test(start_paused = true)]
async fn heartbeats_wait_briefly_and_the_link_is_used_fully() {
    for (bytes_per_ms, latency) in [(100, MS), (1_000, MS), (1_000, 50 * MS), (3_000, 50 * MS)] {
        let (inlet, mut arrived) = link(Wire { bytes_per_ms, latency, lost_after: usize::MAX });
        let begun = Instant::now();
        inlet.send(vec![1; 5_000 * bytes_per_ms], false);
        loop {
            let sent = Instant::now();
            inlet.send(vec![2], true);
            if arrived.recv().await.expect("it runs") != [2] {
                break;
            }
            assert!(sent.elapsed() < 300 * MS, "{bytes_per_ms}: {:?}", sent.elapsed());
        }
        assert!(begun.elapsed() < 6_000 * MS, "{bytes_per_ms}: {:?}", begun.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_continues_on_the_next_connection_without_loss_or_repetition() {
    // No connection lasts for one large message.
    let (inlet, mut arrived) = link(Wire { bytes_per_ms: 1_000, latency: MS, lost_after: 30_000 });
    let message = |length| (0..=250).cycle().take(length).collect::<Vec<u8>>();
    let lengths = [100_000, 4_096, 4_097].into_iter().chain(1..500);
    lengths.clone().for_each(|length| inlet.send(message(length), false));
    for length in lengths {
        assert!(arrived.recv().await == Some(message(length)), "{length}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_link_that_is_so_slow_that_it_seems_silent_delivers() {
    let (inlet, mut arrived) = link(Wire { bytes_per_ms: 5, latency: MS, lost_after: usize::MAX });
    inlet.send(vec![1; 10_000], false);
    assert!(matches!(timeout(10_000 * MS, arrived.recv()).await, Ok(Some(_))));
}

#[tokio::test(start_paused = true)]
async fn a_few_small_buffers_are_reused() {
    let (inlet, mut arrived) =
        link(Wire { bytes_per_ms: 1_000, latency: MS, lost_after: usize::MAX });
    for length in [100_000].into_iter().chain([5_000, 10].repeat(20)) {
        inlet.send(vec![1; length], length == 10);
        assert_eq!(arrived.recv().await.map(|bytes| bytes.len()), Some(length));
    }
    let spare = std::iter::repeat_with(|| inlet.spare_buffer().capacity());
    assert!(spare.take_while(|capacity| *capacity > 0).eq([10, 5_000].repeat(8)));
}

#[tokio::test]
async fn small_messages_that_wait_do_not_keep_large_buffers() {
    let ((inlet, mut queue), mut batch) = (Queue::new(NodeId::new(2), Arc::default()), Vec::new());
    for _ in 0..1_000 {
        let mut bytes = Vec::with_capacity(60_000);
        bytes.push(1);
        inlet.send(bytes, false);
    }
    while batch.len() < 1_000 {
        assert!(queue.receive(&mut batch).await);
    }
    assert!(batch.iter().map(|message| message.bytes.capacity()).sum::<usize>() < 1 << 20);
}

#[tokio::test(start_paused = true)]
async fn a_peer_without_bundles_gets_single_envelopes() {
    let single = Envelope::decode(&envelope()).expect("it is valid");
    let mut bundle = Bundle::new(&single);
    assert!(bundle.add(&single) && bundle.add(&single));
    let bytes = bundle.into_bytes();
    for (splits, expected) in [(false, vec![bytes.clone()]), (true, vec![envelope(); 3])] {
        let ((inlet, mut queue), mut batch) = (Queue::new(single.to(), Arc::default()), Vec::new());
        inlet.send(bytes.clone(), true);
        queue.splits_bundles = splits;
        assert!(queue.receive(&mut batch).await);
        assert!(batch.into_iter().map(|message| message.bytes).eq(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_busy_receiver_loses_nothing() {
    let wire = Wire { bytes_per_ms: 1_000, latency: MS, lost_after: usize::MAX };
    let (inlet, mut arrived) = link(wire);
    (0..5).for_each(|number| inlet.send(vec![number; 50_000], false));
    sleep(20_000 * MS).await;
    for number in 0..5 {
        assert_eq!(arrived.recv().await.expect("it runs")[0], number);
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_stream_a_damaged_length_ends_the_connection_within_seconds() {
    let envelope = envelope();
    // One bit under load, and several bits while only heartbeats follow.
    for (damage, following) in [(1 << 24, 10_000), (3 << 20, 60)] {
        let (mut near, far) = duplex(1 << 20);
        let length = u32::try_from(envelope.len()).expect("it is small");
        near.write_u32(length ^ damage).await.expect("it is open");
        near.write_all(&envelope).await.expect("it is open");
        tokio::spawn(async move {
            while near.write_all(&vec![0; following]).await.is_ok() {
                sleep(100 * MS).await;
            }
        });
        let mut connection = Connection::new(far);
        connection.allow_envelopes();
        let result = timeout(5_000 * MS, plain::receive(&mut connection, &Notify::new())).await;
        assert!(matches!(result, Ok(Err(_))), "{damage}");
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_stream_a_silent_connection_ends_after_an_outage_but_not_a_slow_one() {
    let (mut near, mut far) = Wire { bytes_per_ms: 20, latency: MS, lost_after: usize::MAX }.lay();
    let reconnected = Arc::new(Notify::new());
    let notify = Arc::clone(&reconnected);
    tokio::spawn(async move {
        near.send([vec![0; 200_000]]).await.expect("it is open");
        loop {
            sleep(700 * MS).await;
            notify.notify_waiters();
        }
    });
    far.allow_envelopes();
    assert!(plain::receive(&mut far, &reconnected).await.is_ok());
    let result = timeout(3_000 * MS, plain::receive(&mut far, &reconnected)).await;
    assert!(matches!(result, Ok(Err(_))));
}

/// Returns the first envelope of a new node.
fn envelope() -> Vec<u8> {
    let bootstrap = Bootstrap::Discover { peers: vec![NodeId::new(2)] };
    let config = Config::new(NodeId::new(1), Incarnation::new(1), bootstrap);
    let mut node = Node::new(config).expect("a valid configuration");
    let mut inputs = Vec::new();
    loop {
        for output in node.step(inputs.pop().unwrap_or(Input::Tick(Ticks::new(1)))) {
            match output {
                Output::Persist(write) => inputs.push(Input::Persisted(write.id())),
                Output::Send(envelope) => return envelope.encode(),
                Output::Reply(_) | Output::Event(_) | Output::Remote(_) => {}
            }
        }
    }
}

/// Runs a sender and a receiver. Returns their outer ends.
fn link(wire: Wire) -> (Inlet, mpsc::Receiver<Vec<u8>>) {
    let (inlet, mut queue) = Queue::new(NodeId::new(1), Arc::default());
    let (arrive, arrived) = mpsc::channel(1);
    let stream = Arc::new(Mutex::new(Stream::default()));
    let mut receiving: Option<JoinHandle<_>> = None;
    let mut connect = move || {
        let ((near, far), arrive, stream) = (wire.lay(), arrive.clone(), Arc::clone(&stream));
        let former = receiving.take();
        receiving = Some(tokio::spawn(async move {
            let receiver = Receiver::start(far).await?;
            former.inspect(JoinHandle::abort);
            let deliver = |message| async {
                arrive.send(Vec::from(message)).await.map_err(std::io::Error::other)
            };
            receiver.run(&mut *stream.lock().await, deliver).await
        }));
        near
    };
    tokio::spawn(async move {
        Sender::new(connect(), &mut queue)?.run(|| std::future::ready(Ok(connect()))).await
    });
    (inlet, arrived)
}

/// A network with large buffers.
#[derive(Clone, Copy)]
struct Wire {
    bytes_per_ms: usize,
    latency: Duration,
    /// The bytes after which each connection is silent. The last acknowledgements are lost, too.
    lost_after: usize,
}

impl Wire {
    fn lay(self) -> (Connection, Connection) {
        let ((near, left), (right, far)) = (duplex(64 << 20), duplex(64 << 20));
        let (left, right) = (split(left), split(right));
        tokio::spawn(self.carry(left.0, right.1));
        tokio::spawn(Self { lost_after: self.lost_after / 300, ..self }.carry(right.0, left.1));
        let mut near = Connection::new(near);
        near.round_trip = 2 * self.latency;
        (near, Connection::new(far))
    }

    async fn carry(
        mut self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin + Send + 'static,
    ) {
        let (depart, mut departed) = mpsc::unbounded_channel::<(Instant, Vec<u8>)>();
        tokio::spawn(async move {
            while let Some((arrival, packet)) = departed.recv().await {
                sleep_until(arrival).await;
                let _ = to.write_all(&packet).await;
            }
        });
        let mut packet = vec![0; self.bytes_per_ms];
        while let Ok(count @ 1..) = from.read(&mut packet).await {
            let count = count.min(self.lost_after);
            self.lost_after -= count;
            let _ = depart.send((Instant::now() + self.latency, packet[..count].to_vec()));
            sleep(MS).await;
        }
    }
}
