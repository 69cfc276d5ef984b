//! Bits that flip on the way, although the checksum of TCP matches.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use hamok_tokio::Node;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

use crate::ports::reserve_address;
use crate::support::Server;

#[test]
fn a_link_is_back_within_seconds_after_a_flipped_bit_in_a_length() {
    let runtime = Runtime::new().expect("a runtime");
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).expect("a port is free");
    let (first, behind) = (reserve_address(), reserve_address());
    let seeds = [first, listener.local_addr().expect("it is bound").to_string()];
    let damage = Arc::new(AtomicU32::new(0));
    runtime.spawn(proxy(listener, behind.clone(), Arc::clone(&damage)));
    // Each write needs both nodes.
    let builders = [Node::builder(&seeds[0]), Node::builder(&seeds[1]).listen(behind)];
    let servers = builders.map(|builder| Server::start(builder.seeds(&seeds)));
    servers.iter().for_each(Server::wait_until_ready);
    for bit in [20, 11, 3] {
        let begun = Instant::now();
        damage.store(1 << bit, Ordering::Relaxed);
        while damage.load(Ordering::Relaxed) != 0 {
            servers[0].write(1);
        }
        servers[1].write(1);
        assert!(begun.elapsed() < Duration::from_secs(10), "bit {bit}: {:?}", begun.elapsed());
    }
}

async fn proxy(listener: TcpListener, node: String, damage: Arc<AtomicU32>) {
    while let Ok((from, _)) = listener.accept().await {
        let Ok(to) = TcpStream::connect(&node).await else { continue };
        let ((from, mut back), (mut replies, to)) = (from.into_split(), to.into_split());
        tokio::spawn(forward(from, to, Arc::clone(&damage)));
        tokio::spawn(async move { tokio::io::copy(&mut replies, &mut back).await });
    }
}

/// Forwards frames, and flips the bits of `damage` once in a length after the handshake.
async fn forward(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    damage: Arc<AtomicU32>,
) -> io::Result<()> {
    loop {
        let mut length = from.read_u32().await?;
        let mut content = vec![0; length as usize];
        from.read_exact(&mut content).await?;
        if !content.starts_with(b"hamok") {
            length ^= damage.swap(0, Ordering::Relaxed);
        }
        to.write_all(&[&length.to_be_bytes()[..], &content].concat()).await?;
    }
}
