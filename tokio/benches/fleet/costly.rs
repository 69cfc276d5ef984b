//! For a minute, ten users try the costliest calls on a leader with 512 MiB. It must stay up and remain the leader.
//!
//! Each user has one habit, and up to 16 connections. A build without optimization has less data and time.

use std::cell::Cell;
use std::iter::repeat_n;
use std::process::Command;
use std::time::{Duration, Instant};

use futures_util::future::{join_all, try_join_all};
use futures_util::{SinkExt, StreamExt};
use hamok_tokio::{Call, Cbor, Client, Collection, Map};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use tokio::time::{sleep, timeout};
use tokio_websockets::Message;

use crate::leases::leadership;
use crate::process::{COSTLY, JOBS, LARGE, LISTS, NOTES, Servers, TINY, TOKEN};
use crate::raw::{Raw, array, bytes, null, text, uint};
use crate::{Result, memory, require};

#[derive(Clone, Copy, Debug)]
enum Habit {
    /// Resumes before a long history, with prefixes that match nothing.
    OldResumes,
    /// Pings with a lease that has 3 MB of jobs.
    Pings,
    /// Makes denied calls with such a lease.
    DeniedCalls,
    /// Follows and unfollows many tiny entries.
    Follows,
    /// Reads 2 MB at a time, and never reads its socket.
    UnreadResults,
    /// Inserts existing keys, which returns their 2 MB.
    LargeResults,
    /// Writes values whose last byte has the wrong type.
    WrongTypes,
    EmptyKeys,
    ForbiddenFollows,
    /// Rewrites a large value that it follows with 64 prefixes.
    Rewrites,
}

struct User {
    name: String,
    address: String,
    /// The index before the long history.
    old_index: u64,
    /// Its calls and frames on admitted connections.
    tries: Cell<u64>,
}

/// What each raw connection of a user does, until the server closes it.
struct Script {
    resume: Vec<u8>,
    /// Returns the frame with this number. Without it, the connection ends after its first update.
    frame: Option<Box<dyn Fn(u64) -> Vec<u8>>>,
    reads: bool,
}

const HABITS: [Habit; 10] = [
    Habit::OldResumes,
    Habit::Pings,
    Habit::DeniedCalls,
    Habit::Follows,
    Habit::UnreadResults,
    Habit::LargeResults,
    Habit::WrongTypes,
    Habit::EmptyKeys,
    Habit::ForbiddenFollows,
    Habit::Rewrites,
];

/// The variable with the address for [`write`].
pub(crate) const WRITER: &str = "HAMOK_BENCH_WRITER";

const MEMORY: u64 = 512 << 20;
const TIME: Duration = Duration::from_secs(if cfg!(debug_assertions) { 20 } else { 60 });
const TINY_ENTRIES: u32 = if cfg!(debug_assertions) { 2_000 } else { 100_000 };
const LARGE_ENTRIES: u32 = 120;
const VALUE_BYTES: usize = 16_000;
/// One further connection is for calls.
const CONNECTIONS: usize = 15;
const INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn run(servers: &mut Servers) -> Result<()> {
    let old_index = prepare(&Client::connect(&servers.addresses).token(TOKEN).await?).await?;
    let (leader, term) = leadership(servers, 0).await?;
    let limit = Rlimit { current: Some(MEMORY), maximum: Some(MEMORY) };
    prlimit(Some(Pid::from_child(&servers.processes[leader])), Resource::Data, limit)?;

    let address = &servers.addresses[leader];
    let users = HABITS.map(|habit| User {
        name: format!("{COSTLY}{habit:?}"),
        address: address.clone(),
        old_index,
        tries: Cell::new(0),
    });
    let mut writer = Command::new(std::env::current_exe()?).env(WRITER, address).spawn()?;

    let mut most_memory = 0;
    let observe = async {
        while writer.try_wait()?.is_none() {
            most_memory =
                most_memory.max(memory(servers, leader).map_err(|_| "the server has ended")?);
            sleep(INTERVAL).await;
        }
        require(writer.wait()?.success(), "the other user has failed".into())
    };
    tokio::select! {
        observed = observe => observed?,
        ended = try_join_all(users.iter().zip(HABITS).map(|(user, habit)| user.act(habit))) => {
            return Err(format!("the users have stopped: {ended:?}").into());
        }
    };

    for (user, habit) in users.iter().zip(HABITS) {
        println!("{habit:?}: {} calls or frames", user.tries.get());
    }
    println!("the server's memory: {} MiB", most_memory >> 10);

    require(users.iter().all(|user| user.tries.get() > 0), "a user has tried nothing".into())?;
    let (_, last_term) = leadership(servers, leader).await?;
    require(last_term == term, format!("the term has changed from {term} to {last_term}"))
}

/// Stores the data. Returns the index before the changes of the tiny entries.
async fn prepare(trusted: &Client) -> Result<u64> {
    trusted.retry(NOTES.build_index()).await?;
    trusted.retry(TINY.build_index()).await?;
    trusted.retry(LARGE.build_index()).await?;

    let value = "x".repeat(VALUE_BYTES);
    for key in large_keys() {
        trusted.retry(LARGE.set(key, &value)).await?;
    }
    for _ in 0..400 {
        trusted.retry(JOBS.push(&value)).await?;
    }

    let old_index = trusted.status().applied.get();
    for round in 0..5 {
        for first in (0..TINY_ENTRIES).step_by(1_000) {
            trusted
                .retry(TINY.set_all((first..first + 1_000).map(|key| ((0, key), round))))
                .await?;
        }
    }
    Ok(old_index)
}

/// Reports the times of a modest user's writes. It has a separate process, since the clients of one share a thread.
pub(crate) async fn write(address: String) -> Result<()> {
    let client = Client::connect([address]).token("other").await?;
    let end = Instant::now() + TIME;
    let mut times = Vec::new();
    while Instant::now() < end {
        let begun = Instant::now();
        let written = timeout(TIME, client.retry(NOTES.set(("other".into(), 0), ""))).await;
        written.map_err(|_| format!("a write of the other user has taken over {TIME:?}"))??;
        times.push(begun.elapsed());
        sleep(Duration::from_millis(20)).await;
    }

    times.sort_unstable();
    let median = times[times.len() / 2];
    let slowest = times[times.len() - 1];
    println!("the other user's {} writes: median {median:.1?}, slowest {slowest:.0?}", times.len());
    Ok(())
}

impl User {
    /// Only returns after a failure.
    async fn act(&self, habit: Habit) -> Result<()> {
        let client = &Client::connect([&self.address]).token(&self.name).await?;
        let plain = Script::new(0, [], None);

        match habit {
            Habit::OldResumes => {
                let follows = (1..=64).map(|len| follow(TINY.name(), &vec![0xff; len]));
                self.send(Script::new(self.old_index, follows, None)).await
            }
            Habit::Pings => self.send(with_jobs(client).await?.repeating(ping)).await,
            Habit::DeniedCalls => {
                let denied = get("secret", []);
                let frame = move |number| {
                    (0..10).flat_map(|part| call(10 * number + part, &denied)).collect()
                };
                self.send(with_jobs(client).await?.repeating(frame)).await
            }
            Habit::Follows => {
                let prefix = TINY.prefix(0)?;
                self.call(client, &[prefix.follow(), prefix.unfollow()]).await
            }
            Habit::UnreadResults => {
                let read = get(LARGE.name(), large_keys().map(|key| bytes(&text(&key))));
                self.send(Script { reads: false, ..plain.repeating(move |id| call(id, &read)) })
                    .await
            }
            Habit::LargeResults => {
                self.call(client, &[LARGE.insert_all(large_keys().map(|key| (key, "")))]).await
            }
            Habit::WrongTypes => {
                let signed = Map::<u8, Vec<i16>, Cbor>::named(LISTS.name().to_owned())?;
                let value = Vec::from_iter(repeat_n(0, VALUE_BYTES).chain([-1]));
                self.call(client, &[signed.set(0, value)]).await
            }
            Habit::EmptyKeys => {
                let read = get(LARGE.name(), repeat_n(bytes(&[]), 130_000));
                self.send(plain.repeating(move |id| call(id, &read))).await
            }
            Habit::ForbiddenFollows => {
                self.send(Script::new(0, repeat_n(follow("x", &[]), 30_000), None)).await
            }
            Habit::Rewrites => self.rewrite(client).await,
        }
    }

    async fn rewrite(&self, client: &Client) -> Result<()> {
        let key = "k".repeat(64);
        let follows = (1..=64).map(|len| follow(LARGE.name(), &text(&key)[..len]));
        let writes = ["a", "b"].map(|letter| LARGE.set(&key, letter.repeat(VALUE_BYTES)));
        tokio::select! {
            ended = self.send(Script::new(0, follows, None).repeating(ping)) => ended,
            ended = self.call(client, &writes) => ended,
        }
    }

    /// Makes 16 calls in each interval, whatever their outcomes are.
    async fn call<R>(&self, client: &Client, calls: &[Call<R>]) -> Result<()> {
        loop {
            let round = calls.iter().cycle().take(16).map(|call| {
                self.count();
                client.call(call.clone())
            });
            tokio::join!(join_all(round), sleep(INTERVAL));
        }
    }

    async fn send(&self, script: Script) -> Result<()> {
        let reconnect = async |_| -> Result<()> {
            loop {
                let mut raw = Raw::open(&self.address, &self.name).await?;
                if let Some(Ok(reply)) = raw.0.next().await
                    && reply.as_payload().starts_with(b"\x82\x67Welcome")
                {
                    // The server may close the connection at any time.
                    drop(self.play(raw, &script).await);
                }
                sleep(5 * INTERVAL).await;
            }
        };
        try_join_all((0..CONNECTIONS).map(reconnect)).await.map(drop)
    }

    async fn play(&self, mut raw: Raw, script: &Script) -> Result<()> {
        raw.0.send(Message::binary(script.resume.clone())).await?;
        self.count();
        while !receive(&mut raw).await? {}
        let Some(frame) = &script.frame else { return Ok(()) };

        let mut timer = tokio::time::interval(INTERVAL);
        let mut number = 0;
        loop {
            tokio::select! {
                received = receive(&mut raw), if script.reads => received.map(drop)?,
                _ = timer.tick() => {
                    number += 1;
                    raw.0.send(Message::binary(frame(number))).await?;
                    self.count();
                }
            }
        }
    }

    fn count(&self) {
        self.tries.set(self.tries.get() + 1);
    }
}

impl Script {
    fn new(index: u64, follows: impl IntoIterator<Item = Vec<u8>>, lease: Option<u64>) -> Self {
        let resume =
            array([text("Resume"), uint(index), array(follows), lease.map_or_else(null, uint)]);
        Self { resume, frame: None, reads: true }
    }

    fn repeating(self, frame: impl Fn(u64) -> Vec<u8> + 'static) -> Self {
        Self { frame: Some(Box::new(frame)), ..self }
    }
}

/// Claims 200 jobs, and returns a script that resumes their lease.
async fn with_jobs(client: &Client) -> Result<Script> {
    client.retry(JOBS.claim(200, client.ticks(2 * TIME))).await?;
    let status = client.status();
    Ok(Script::new(status.applied.get(), [], Some(status.identity.peer.incarnation.get())))
}

/// Returns whether the next frame ends an update.
async fn receive(raw: &mut Raw) -> Result<bool> {
    let message = raw.0.next().await.ok_or("closed")??;
    let frame = message.as_payload();
    assert!(!frame.ends_with(b"Malformed"), "a malformed frame costs the server nothing");
    Ok(frame.windows(5).rev().take(64).any(|part| part == b"\x82\x63End"))
}

fn large_keys() -> impl Iterator<Item = String> {
    (0..LARGE_ENTRIES).map(|key| key.to_string())
}

fn follow(name: &str, prefix: &[u8]) -> Vec<u8> {
    array([text(name), bytes(prefix)])
}

fn ping(number: u64) -> Vec<u8> {
    array([text("Ping"), uint(number)])
}

fn get(map: &str, keys: impl IntoIterator<Item = Vec<u8>>) -> Vec<u8> {
    let query = array([text("Get"), array(keys)]);
    array([text("Read"), array([text("Map"), text(map), query])])
}

fn call(id: u64, method: &[u8]) -> Vec<u8> {
    array([text("Call"), array([uint(id), null(), null(), array([]), method.to_vec()])])
}
