//! Slow networks on loopback. Their threads end with the test program.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

/// Forwards the connections to `address`, and delays their bytes in each direction.
pub(crate) fn delay_tcp(address: &str, target: String, delay: Duration) {
    let listener = TcpListener::bind(address).expect("the address is free");
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let Ok(far) = TcpStream::connect(&target) else { continue };
            for (from, to) in [(&near, &far), (&far, &near)] {
                let [mut from, mut to] = [from, to].map(|it| it.try_clone().expect("it is open"));
                let _ = to.set_nodelay(true);
                let line = delay_line(move |bytes| match bytes {
                    [] => drop(to.shutdown(Shutdown::Both)),
                    bytes => drop(to.write_all(bytes)),
                });
                thread::spawn(move || {
                    let mut bytes = [0; 1 << 14];
                    while let Ok(length @ 1..) = from.read(&mut bytes) {
                        let _ = line.send((Instant::now() + delay, bytes[..length].to_vec()));
                    }
                    line.send((Instant::now() + delay, Vec::new()))
                });
            }
        }
    });
}

/// Delivers each item at its time.
fn delay_line(mut deliver: impl FnMut(&[u8]) + Send + 'static) -> Sender<(Instant, Vec<u8>)> {
    let (line, items) = channel::<(Instant, Vec<u8>)>();
    thread::spawn(move || {
        for (due, bytes) in items {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            deliver(&bytes);
        }
    });
    line
}

#[cfg(feature = "quic")]
pub(crate) mod udp {
    use std::net::UdpSocket;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    #[derive(Clone, Copy)]
    pub(crate) struct Link {
        pub(crate) round_trip: Duration,
        pub(crate) loss_percent: u64,
        pub(crate) bytes_per_second: u64,
    }

    /// A packet is dropped if it would wait longer for the link.
    const MAX_QUEUE: Duration = Duration::from_millis(200);

    /// Connects two players, each given as its public and its local address. Returns the count of the bytes
    /// that both have sent, including the lost ones.
    pub(crate) fn connect(players: [(&str, &str); 2], link: Link) -> Arc<AtomicU64> {
        let sockets =
            players.map(|(public, _)| Arc::new(UdpSocket::bind(public).expect("it is free")));
        let sent = Arc::new(AtomicU64::new(0));
        for (to, from) in [(0, 1), (1, 0)] {
            let (entry, exit, sent) = (sockets[to].clone(), sockets[from].clone(), sent.clone());
            let target = players[to].1.to_owned();
            let line = delay_line(move |packet| drop(exit.send_to(packet, &target)));
            thread::spawn(move || {
                let (mut packet, mut free_at, mut random) = ([0; 1500], Instant::now(), to as u64);
                while let Ok(length) = entry.recv(&mut packet) {
                    sent.fetch_add(length as u64, Ordering::Relaxed);
                    random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                    let now = Instant::now();
                    if (random >> 33) % 100 >= link.loss_percent && free_at < now + MAX_QUEUE {
                        let micros = length as u64 * 1_000_000 / link.bytes_per_second;
                        free_at = free_at.max(now) + Duration::from_micros(micros);
                        let _ =
                            line.send((free_at + link.round_trip / 2, packet[..length].to_vec()));
                    }
                }
            });
        }
        sent
    }
}
