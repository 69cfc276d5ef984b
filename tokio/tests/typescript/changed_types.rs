//! The Rust side of `js/test/client/changed-types.test.ts`. It is a trusted client.
//!
//! `ADDRESS write|read default|postcard PREFIX` uses the collections whose names have that prefix. `read` prints a
//! line for each kind, with the phone and the age, or with `error`.

use std::env;
use std::error::Error;

use hamok::codecs::{Codec, DefaultCodec, Postcard, RecordCodec};
use hamok::{Collection, Jobs, Leases, Map, Queue, Record, Ticks};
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
    C: RecordCodec + Codec<Profile> + Codec<u8>,
{
    let map = Map::<u8, Profile, C>::named(format!("{prefix} map"))?;
    let queue = Queue::<Profile, C>::named(format!("{prefix} queue"))?;
    let record = Record::<Profile, C>::named(format!("{prefix} record"))?;
    let leases = Leases::<Profile, C>::named(format!("{prefix} leases"))?;
    let jobs = Jobs::<Profile, C>::named(format!("{prefix} jobs"))?;

    if action == "write" {
        let profile = &Profile { phone: 1, age: 2 };
        client.retry(map.set(1, profile)).await?;
        client.retry(queue.push(profile)).await?;
        client.retry(record.create(profile)).await?;
        client.retry(leases.open(profile, Ticks::new(100_000))).await?;
        client.retry(jobs.push(profile)).await?;
        return Ok(());
    }

    client.retry(leases.follow()).await?;
    client.retry(jobs.follow()).await?;
    let all: [Option<Profile>; 5] = [
        client.retry(map.read(1)).await.ok().flatten(),
        client.retry(queue.read_front()).await.ok().flatten(),
        client.retry(record.read_instance()).await.ok().and_then(|it| it.instance().ok()),
        client.read(|view| Some(view.leases(&leases).iter().next()?.ok()?.1)),
        client.read(|view| view.jobs(&jobs).iter().next()?.value.ok()),
    ];
    for read in all {
        println!("{}", read.map_or("error".into(), |it| format!("{} {}", it.phone, it.age)));
    }
    Ok(())
}
