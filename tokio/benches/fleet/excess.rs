//! Users exceed each limit ten times, on a server with little memory. Another user of that server keeps its service.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::future::{join_all, try_join_all};
use futures_util::{SinkExt, StreamExt};
use hamok_tokio::hamok::results::Denial::{self, Full, TooFast, TooMany};
use hamok_tokio::{Call, Client, Collection, Failure, NotExecuted};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_websockets::Message;

use crate::process::{NOTES, Servers, TOKEN};
use crate::raw::{QUICK, Raw};
use crate::{Result, memory, require};

const MEMORY: u64 = 256 << 20;

pub(crate) async fn run(servers: &mut Servers) -> Result<()> {
    let limit = Rlimit { current: Some(MEMORY), maximum: Some(MEMORY) };
    prlimit(Some(Pid::from_child(&servers.processes[0])), Resource::Data, limit)?;
    let address = &servers.addresses[0];
    let (trusted, other) = (user(address, TOKEN).await?, user(address, "other").await?);
    trusted.retry(NOTES.build_index()).await?;
    let (slowest, most_memory) = (Cell::new(Duration::ZERO), Cell::new(0));
    let write = async {
        while other.status().ready {
            let begun = Instant::now();
            other.call(NOTES.set(("other".into(), 0), "")).await?;
            slowest.set(slowest.get().max(begun.elapsed()));
            most_memory.set(most_memory.get().max(memory(servers, 0)?));
            sleep(Duration::from_millis(20)).await;
        }
        Err("the other user has lost its connection".into())
    };
    let exceed = async {
        calls(address).await?;
        frames(address).await?;
        connections(address).await?;
        stalled(address, &trusted).await
    };
    tokio::select! {
        result = write => return result,
        result = exceed => result?,
    }
    println!(
        "the other user's slowest write: {:.0?}; the server's memory: {} MiB",
        slowest.get(),
        most_memory.get() >> 10
    );
    Ok(())
}

async fn user(address: &str, name: &str) -> Result<Client> {
    Ok(Client::connect([address]).token(name).await?)
}

async fn calls(address: &str) -> Result<()> {
    let rate = (0..3_000).map(|_| NOTES.read(("rate".into(), 0)));
    exceed(address, "rate", rate, 1, (TooFast, 520)).await?;
    let keys = (0..100).map(|it| NOTES.set(("quota".into(), it), ""));
    exceed(address, "quota", keys, 20, (Full { limit: 10 }, 26)).await?;
    let follows = (0..640).map(|it| NOTES.prefix(it.to_string()).expect("it is text").follow());
    exceed(address, "follows", follows, 11, (TooMany, 64)).await?;
    let large = user(address, "size")
        .await?
        .call(NOTES.set(("size".into(), 0), "x".repeat(160 << 10)))
        .await;
    require(
        matches!(large, Err(Failure::NotExecuted(NotExecuted::TooLarge { .. }))),
        format!("{large:?}"),
    )
}

/// Makes one call in each interval. At most `most` may succeed, and the others must be denied quickly.
async fn exceed<R>(
    address: &str,
    name: &str,
    calls: impl Iterator<Item = Call<R>>,
    milliseconds: u64,
    (reason, most): (Denial, usize),
) -> Result<()> {
    let client = &user(address, name).await?;
    let one = async |(number, call)| {
        sleep(Duration::from_millis(number * milliseconds)).await;
        let begun = Instant::now();
        (client.call(call).await.err(), begun.elapsed())
    };
    let results = join_all((0..).zip(calls).map(one)).await;
    let failures = Vec::from_iter(results.iter().filter_map(|it| it.0.as_ref()));
    let (done, slowest) =
        (results.len() - failures.len(), results.iter().map(|it| it.1).max().unwrap_or_default());
    println!("{name}: {done} of {} calls succeed; the slowest takes {slowest:.0?}", results.len());
    let unclear =
        failures.iter().find(|it| ***it != Failure::NotExecuted(NotExecuted::Denied(reason)));
    require(done <= most && slowest < QUICK && unclear.is_none(), format!("{name}: {unclear:?}"))
}

async fn frames(address: &str) -> Result<()> {
    let nested = [&b"\x83\x64Ping\x01"[..], &[0x81; 100_000]].concat();
    let cases = [
        ("large", vec![0; 1_280 << 10], "1009"),
        ("deep", nested, "Malformed"),
        ("flood", b"\x82\x64Ping\x01".repeat(4_000), "TooFast"),
    ];
    for (name, frame, reason) in cases {
        let mut raw = Raw::open(address, name).await?;
        raw.expect("Welcome").await?;
        raw.0.send(Message::binary(&b"\x84\x66Resume\x00\x80\xf6"[..])).await?;
        let begun = Instant::now();
        // The server may close the connection before it has read everything.
        let _ = raw.0.send(Message::binary(frame)).await;
        raw.expect(reason).await?;
        println!("a {name} frame: {reason} after {:.0?}", begun.elapsed());
    }
    Ok(())
}

async fn connections(address: &str) -> Result<()> {
    let mut all = Vec::new();
    for number in 0..160 {
        let mut raw = Raw::open(address, "many").await?;
        raw.expect(if number < 16 { "Welcome" } else { "TooMany" }).await?;
        all.push(raw);
    }
    let mut silent = Vec::new();
    for _ in 0..5_000 {
        let (mut stream, begun) = (TcpStream::connect(address).await?, Instant::now());
        silent.push(tokio::spawn(
            async move { (stream.read(&mut [0]).await.ok(), begun.elapsed()).1 },
        ));
    }
    let begun = Instant::now();
    user(address, "late").await?.call(NOTES.set(("late".into(), 0), "")).await?;
    let (late, longest) =
        (begun.elapsed(), try_join_all(silent).await?.into_iter().max().unwrap_or_default());
    println!(
        "5,000 silent connections: closed within {longest:.1?}; meanwhile a new user writes after {late:.0?}"
    );
    require(
        late < QUICK && longest < 7 * QUICK,
        "a new user has waited, or a silent connection remained".into(),
    )
}

/// A follower reads nothing during 40 MiB of changes.
async fn stalled(address: &str, trusted: &Client) -> Result<()> {
    let mut raw = Raw::open(address, "stalled").await?;
    raw.expect("Welcome").await?;
    raw.0.send(Message::binary(&b"\x84\x66Resume\x00\x81\x82\x65notes\x40\xf6"[..])).await?;
    raw.expect("End").await?;
    for number in 0..200 {
        trusted
            .retry(NOTES.set(("large".into(), 0), format!("{number}{}", "x".repeat(100 << 10))))
            .await?;
    }
    let mut bytes = 0;
    while let Some(Ok(message)) = timeout(QUICK, raw.0.next()).await? {
        bytes += message.as_payload().len();
    }
    println!("a follower that does not read: closed after {} of 40 MiB", bytes >> 20);
    require(bytes < 20 << 20, "it has got too much".into())
}
