//! The Rust side of `js/test/client/changed-types.test.ts`. It is a trusted client.
//!
//! `ADDRESS write|read default|postcard PREFIX` uses the collections whose names have that prefix. `write` prints a line, and then holds
//! its lock and publishes its value until it is killed. `read` prints a line for each kind, with the phone and the age, or with `error`.

use std::env;
use std::error::Error;
use std::time::Duration;

use hamok::codecs::{Codec, DefaultCodec, Postcard, RecordCodec};
use hamok::{Collection, Emitter, Jobs, Leases, Lock, Map, Queue, Record, RemoteMap, Ticks};
use hamok_tokio::Client;
use serde::{Deserialize, Serialize};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

#[derive(Serialize, Deserialize)]
struct Profile {
    phone: u64,
    #[serde(default)]
    age: u64,
}

#[tokio::main]
async fn main() -> Result {
    let [_, address, action, codec, prefix] = &env::args().collect::<Vec<_>>()[..] else {
        return Err("expected `ADDRESS write|read default|postcard PREFIX`".into());
    };
    let client = Client::connect([address]).token("trusted").await?;
    if codec == "postcard" {
        run::<Postcard>(&client, action, prefix).await
    } else {
        run::<DefaultCodec>(&client, action, prefix).await
    }
}

async fn run<C>(client: &Client, action: &str, prefix: &str) -> Result
where
    C: RecordCodec + Codec<Profile> + Codec<(Profile,)> + Codec<u8>,
{
    let map = Map::<u8, Profile, C>::named(format!("{prefix} map"))?;
    let queue = Queue::<Profile, C>::named(format!("{prefix} queue"))?;
    let record = Record::<Profile, C>::named(format!("{prefix} record"))?;
    let leases = Leases::<Profile, C>::named(format!("{prefix} leases"))?;
    let jobs = Jobs::<Profile, C>::named(format!("{prefix} jobs"))?;
    let lock = Lock::<Profile, C>::named(format!("{prefix} lock"))?;
    let emitter = Emitter::<(Profile,), (), C>::named(format!("{prefix} emitter"))?;
    let remote = RemoteMap::<u8, Profile, C>::named(format!("{prefix} remote"))?;
    let texts = Map::<u8, Profile, C>::named(format!("{prefix} texts"))?;

    if action == "write" {
        let profile = &Profile { phone: 1, age: 2 };
        client.retry(map.set(1, profile)).await?;
        client.retry(queue.push(profile)).await?;
        client.retry(record.create(profile)).await?;
        client.retry(leases.open(profile, Ticks::new(100_000))).await?;
        client.retry(jobs.push(profile)).await?;
        let _guard = client.lock(&lock, profile).await?;
        println!("written");
        loop {
            client.call(emitter.notify("news", (Profile { ..*profile },))).await?;
            client.sleep(Duration::from_millis(20)).await;
        }
    }

    client.retry(leases.follow()).await?;
    client.retry(jobs.follow()).await?;
    client.retry(lock.follow()).await?;
    client.retry(texts.follow()).await?;
    let mut events = client.emitted(&emitter);
    client.retry(emitter.subscribe("news", ())).await?;

    let all: [Option<Profile>; 9] = [
        client.retry(map.read(1)).await.ok().flatten(),
        client.retry(queue.read_front()).await.ok().flatten(),
        client.retry(record.read_instance()).await.ok().and_then(|it| it.instance().ok()),
        client.read(|view| Some(view.leases(&leases).iter().next()?.ok()?.1)),
        client.read(|view| view.jobs(&jobs).iter().next()?.value.ok()),
        client.read(|view| Some(view.lock(&lock).holder().ok()??.value)),
        events.next().await.ok_or("the stream has ended")?.ok().map(|it| it.payload.0),
        client.retry(remote.get(1)).await.ok().flatten(),
        client.read(|view| Some(view.map(&texts).iter().next()?.ok()?.1)),
    ];
    for read in all {
        println!("{}", read.map_or("error".into(), |it| format!("{} {}", it.phone, it.age)));
    }
    Ok(())
}
