//! The subcommands that are clients of one collection.
//!
//! `reads.rs` has `get` and `count`, and `writes.rs` has `set`, `delete` and `add`. `watch.rs`, `expiry.rs`,
//! `queues.rs`, `events.rs` and `jobs.rs` have the other subcommands. Those for maps share `target.rs`, and
//! `selection.rs` for `--prefix`. `output.rs` prints one value.

mod events;
mod expiry;
mod jobs;
mod output;
mod queues;
mod reads;
mod selection;
mod target;
mod watch;
mod writes;

use clap::Subcommand;

use crate::console::Console;
use crate::exit::Result;
use crate::signals::until_signal;

#[derive(Subcommand)]
pub(crate) enum DataCommand {
    /// Print the value of a key as JSON, or all entries of a map as JSON Lines
    Get(reads::Get),
    /// Set the value of a key in a map
    Set(writes::Set),
    /// Remove keys from a map, and print how many existed
    Delete(writes::Delete),
    /// Add to the whole number of a key, and print the sum
    Add(writes::Add),
    /// Set or remove the time after which a key expires
    Expire(expiry::Expire),
    /// Print the seconds until a key expires, or `never`
    Ttl(expiry::Ttl),
    /// Print the number of entries in a map, or of values in a queue
    Count(reads::Count),
    /// Print the entries of a map, and then its changes, as JSON Lines
    Watch(watch::Watch),
    /// Add values to the end of a queue
    Push(queues::Push),
    /// Remove the first value of a queue, and print it
    Pop(queues::Pop),
    /// Send an event to the subscribers of an emitter
    Publish(events::Publish),
    /// Print the events of an emitter as JSON Lines
    Subscribe(events::Subscribe),
    /// Print the jobs of a job queue as JSON Lines
    Jobs(jobs::List),
    /// Give failed jobs new attempts, and print their number
    Retry(jobs::Retry),
}

impl DataCommand {
    pub(crate) async fn run(self, console: Console) -> Result {
        match self {
            Self::Get(get) => get.run(console).await,
            Self::Set(set) => set.run(console).await,
            Self::Delete(delete) => delete.run(console).await,
            Self::Add(add) => add.run(console).await,
            Self::Expire(expire) => expire.run(console).await,
            Self::Ttl(ttl) => ttl.run(console).await,
            Self::Count(count) => count.run(console).await,
            Self::Watch(watch) => until_signal(watch.run(console)).await,
            Self::Push(push) => push.run(console).await,
            Self::Pop(pop) => pop.run(console).await,
            Self::Publish(publish) => publish.run(console).await,
            Self::Subscribe(subscribe) => until_signal(subscribe.run(console)).await,
            Self::Jobs(list) => list.run().await,
            Self::Retry(retry) => retry.run(console).await,
        }
    }
}
