//! A plain store fails for one key. The kind of its error decides whether the change fails or waits.

use std::sync::{Arc, Mutex, MutexGuard};

use futures_util::FutureExt;
use hamok::codecs::Bytes;
use hamok::stores::{
    MemoryStore, PlainError, PlainPage, PlainStore, RemoteAnswer, RemoteOutcome, RemoteResult,
    StoreError,
};
use hamok::{Failure, RemoteMap, Ticks, Unknown};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::scripted::runner::tests;
use crate::setup::{Rng, request_of};

tests! {
    seeds: 100;
    the_kind_of_an_error_decides,
}

const USERS: RemoteMap<u8, u8> = RemoteMap::new("users");
/// Its encoding is this one byte.
const BAD_KEY: u8 = 7;
const SECRET: &str = "hunter2";

/// Several times as long as a leader waits before it reports a change.
const LONG: Ticks = Ticks::new(300);

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    /// It rejects the writes.
    Rejects,
    /// It cannot read the key.
    Unreadable,
    /// The shard of the key fails over.
    Outage,
    /// It cannot write the key.
    Unwritable,
}

#[derive(Clone, Default)]
struct Store(Arc<Mutex<Shards>>);

#[derive(Default)]
struct Shards {
    entries: MemoryStore,
    fault: Option<Fault>,
    /// The number of failed calls. Each error has another text.
    errors: u64,
}

fn the_kind_of_an_error_decides(rng: &mut Rng) -> Checked {
    let mut stage = Stage::with_config(rng.fork(), |config| config.max_entry_bytes = 600)?;
    let store = Store::default();
    stage.cluster.set_plain_store(store.clone());
    stage.call(USERS.set(BAD_KEY, 0))?;

    let fault =
        *stage.rng.pick(&[Fault::Rejects, Fault::Unreadable, Fault::Outage, Fault::Unwritable]);
    store.shards().fault = Some(fault);
    let expected = match fault {
        Fault::Rejects | Fault::Unreadable => check_failure(&mut stage)?,
        Fault::Outage | Fault::Unwritable => check_wait(&mut stage, &store)?,
    };

    // An adapter of an earlier release still works.
    store.shards().fault = None;
    stage.cluster.set_remote_store(move |call| {
        let performed = call.perform_on(&store).now_or_never().and_then(Result::ok);
        performed.unwrap_or(RemoteResult::Unanswered)
    });
    stage.cluster.advance(LONG);
    same(
        format_args!("the value after {fault:?}"),
        stage.call(USERS.read(BAD_KEY))?,
        Some(expected),
    )?;
    for node in stage.cluster.nodes() {
        same("the problem after the fault", node.status().problem, None)?;
    }
    check_uncertain_write(&mut stage)
}

/// An adapter does not know whether its write has happened, and must not repeat it. The caller gets its error.
fn check_uncertain_write(stage: &mut Stage) -> Checked {
    let id = stage.any_member();
    let reply = stage.cluster.request(id, request_of(USERS.set(0, 1)));
    same("the error of a change that has succeeded", reply.uncertain_store_error(), None)?;

    stage.cluster.set_remote_store(|_| {
        let answer = RemoteAnswer::Uncertain(StoreError::new("no reply"));
        RemoteResult::PlainCompleted(RemoteOutcome::Done(answer))
    });
    let (request, ticket) = USERS.set(0, 2).into_parts()?;
    let reply = stage.cluster.request(id, request);
    same(
        "the error of the store",
        reply.uncertain_store_error(),
        Some(&StoreError::new("no reply")),
    )?;
    same(
        "an uncertain change",
        ticket.redeem(reply),
        Err(Failure::Unknown(Unknown::ResultUnavailable)),
    )
}

/// The change fails, and the map continues. Returns the value that the key must have.
fn check_failure(stage: &mut Stage) -> Checked<u8> {
    let result = stage.call(USERS.set(BAD_KEY, 1).with_timeout(LONG));
    require(
        matches!(result, Err(Failure::Store(_))),
        format_args!("the change ends with {result:?}"),
    )?;
    same("a change of another key", stage.call(USERS.set(0, 0))?, None)?;
    Ok(0)
}

/// The change waits although other keys work, and each node says so. Returns the value that the key must have.
fn check_wait(stage: &mut Stage, store: &Store) -> Checked<u8> {
    let result = stage.call(USERS.set(BAD_KEY, 1).with_timeout(LONG));
    require(
        matches!(result, Err(Failure::Unknown(_))),
        format_args!("the change ends with {result:?}"),
    )?;
    for node in stage.cluster.nodes() {
        let problem = node.status().problem.ok_or("a change waits without a problem")?;
        same(
            "the problem",
            serde_json::to_value(&problem)?["kind"].as_str(),
            Some("store_failing"),
        )?;
        require(
            !problem.to_string().contains(SECRET),
            format_args!("it shows a password: {problem}"),
        )?;
    }
    if stage.rng.chance(400_000) {
        return Ok(1);
    }

    // The store may be silent when the change is given up, so that the leader reports it again before it has ended.
    let is_silent = stage.rng.chance(600_000);
    if is_silent {
        stage.cluster.set_remote_store(|_| RemoteResult::Unanswered);
    }
    require(stage.call(USERS.give_up())?, "a change that has a problem cannot be given up")?;
    if is_silent {
        stage.disturb()?;
        stage.cluster.advance(LONG);

        // The next leader only knows what the group has recorded.
        if stage.rng.chance(500_000) {
            for id in stage.members() {
                stage.cluster.restart(id);
            }
            stage.cluster.advance(LONG);
        }
        stage.cluster.set_plain_store(store.clone());
    }

    let next = stage.call(USERS.set(0, 0).with_timeout(LONG));
    same("a change after the one that was given up", next, Ok(None))?;
    Ok(0)
}

impl Store {
    fn shards(&self) -> MutexGuard<'_, Shards> {
        self.0.lock().expect("a panic ends the run")
    }
}

impl Shards {
    fn fault_of<'a>(&self, mut keys: impl Iterator<Item = &'a Bytes>) -> Option<Fault> {
        self.fault.filter(|_| keys.any(|key| **key == [BAD_KEY]))
    }

    /// Returns a long text that quotes the settings of the connection, as many libraries do.
    fn error(&mut self) -> String {
        self.errors += 1;
        let settings = match self.errors % 3 {
            0 => format!("postgres://ada:{SECRET}@db/shop"),
            1 => format!("redis://db?pass={SECRET}"),
            _ => format!("host=db password={SECRET}"),
        };
        format!("error {} at {settings} {}", self.errors, "€".repeat(400))
    }
}

impl PlainStore for Store {
    async fn read(&self, map: &str, keys: &[Bytes]) -> Result<Vec<Option<Bytes>>, PlainError> {
        let mut shards = self.shards();
        match shards.fault_of(keys.iter()) {
            Some(Fault::Unreadable) => Err(PlainError::Unavailable(shards.error())),
            Some(Fault::Outage) => Err(PlainError::Outage(shards.error())),
            Some(Fault::Rejects | Fault::Unwritable) | None => {
                at_once(shards.entries.read(map, keys))
            }
        }
    }

    async fn write(&self, map: &str, entries: &[(Bytes, Bytes)]) -> Result<(), PlainError> {
        let mut shards = self.shards();
        match shards.fault_of(entries.iter().map(|(key, _)| key)) {
            Some(Fault::Rejects) => Err(PlainError::Rejected(StoreError::new(&shards.error()))),
            Some(_) => Err(std::io::Error::other(shards.error()).into()),
            None => at_once(shards.entries.write(map, entries)),
        }
    }

    async fn remove(&self, map: &str, keys: &[Bytes]) -> Result<(), PlainError> {
        at_once(self.shards().entries.remove(map, keys))
    }

    async fn clear(&self, map: &str) -> Result<(), PlainError> {
        at_once(self.shards().entries.clear(map))
    }

    async fn count(&self, map: &str) -> Result<u64, PlainError> {
        at_once(self.shards().entries.count(map))
    }

    async fn list(
        &self,
        map: &str,
        cursor: Option<&Bytes>,
        limit: u64,
    ) -> Result<PlainPage, PlainError> {
        at_once(self.shards().entries.list(map, cursor, limit))
    }
}

fn at_once<T>(call: impl Future<Output = T>) -> T {
    call.now_or_never().expect("a store in memory does not wait")
}
