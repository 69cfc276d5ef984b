//! The subcommands that are clients of one collection.
//!
//! `reads.rs` has `get` and `count`, and `writes.rs` has `set`, `delete` and `add`. `watch.rs`, `expiry.rs`,
//! `index.rs`, `queues.rs`, `events.rs` and `jobs.rs` have the other subcommands. Those for maps share `target.rs`, and
//! `selection.rs` for `--prefix`. `absence.rs` checks an empty result, and `output.rs` prints one value.
//! `other_kinds.rs` lets `get` and `set` use records and remote maps.

mod absence;
mod events;
mod expiry;
mod index;
mod jobs;
mod other_kinds;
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
use crate::signals::until_stopped;

#[derive(Subcommand)]
pub(crate) enum DataCommand {
    /// Print the value of a key as JSON, or all entries of a map as JSON Lines
    ///
    /// A whole map is printed in the order of insertion. A prefix gives its arrays, and then its strings, sorted by
    /// their bytes. Without --limit, all entries are from one moment.
    ///
    /// A key or a value that JSON cannot express is in the field key_hex or value_hex.
    ///
    /// A printed key also finds a struct, a byte string, a date, a set or a float that is printed like it. If the
    /// map has the plain JSON key too, that one is meant.
    ///
    /// It also reads the fields of a record and the entries of a remote map, without --prefix. The pages of a remote map are
    /// from several moments.
    ///
    /// It exits with 5 for another codec than CBOR, and for other kinds. It also exits with 5 if a key or a prefix finds nothing
    /// in a map that has recorded no codec, and for a record or a remote map without one. --hex prints their bytes.
    ///
    /// To find a key with more than six fields, the command may load the whole map. --hex avoids that.
    ///
    /// Control characters are shown as escapes. Only --raw and --bytes write them unchanged, and only to a pipe or a file.
    Get(reads::Get),
    /// Set the value of a key in a map or a remote map, or of a field in a record
    ///
    /// A key or a value is JSON. Any other argument is a string, unless it begins with {, [ or ". So ada and 007 are
    /// strings.
    ///
    /// A number is stored as typed, or refused: `get` must print it with the same characters. So 1.1 and 2.0 are numbers,
    /// but 1.10, 1e3, -0 and 89000000000000000001 need --string. So does a number, true, false or null with spaces around it.
    ///
    /// 2.0 is a float, and 2 is an integer. The key 2.0 is refused if the map has only the key 2.
    ///
    /// Within an array or an object of a value, a number must only keep its value. So [2.50, 1.0] is stored as [2.5, 1],
    /// and [0.10000000000000001] is refused. An object that repeats a name is refused, too.
    ///
    /// A warning reports a string that looks like broken JSON, such as True.
    ///
    /// Standard input is UTF-8, or UTF-16 with a byte order mark. --string keeps its last line break.
    ///
    /// A plain set removes the expiry of the entry. With --if-value and without --ttl, it keeps it.
    ///
    /// If the condition of --if-absent or --if-value does not hold, it exits with 5. The order of an object's fields does not matter
    /// for --if-value, so you can pass what `get` has printed.
    ///
    /// JSON has no structs, byte strings or dates, so a new key and each value is stored as plain JSON. --hex takes the exact CBOR.
    Set(writes::Set),
    /// Remove keys from a map, and print how many existed
    ///
    /// Given keys are removed atomically. A missing key is no error.
    ///
    /// With --prefix, it counts the keys and asks. A key that is added meanwhile remains. Up to 1,024 keys with 64 KiB
    /// are removed atomically, and more in several steps.
    ///
    /// With a number as the prefix, it removes strings only if you pass --string.
    Delete(writes::Delete),
    /// Add to the whole number of a key, and print the sum
    ///
    /// The entry keeps its expiry.
    Add(writes::Add),
    /// Set or remove the time after which a key expires
    Expire(expiry::Expire),
    /// Print the seconds until a key expires, or `never`
    ///
    /// The result decreases in steps, so it can be too high: by 24 minutes if the next deadline is a day away.
    Ttl(expiry::Ttl),
    /// Print the number of entries in a map, or of values in a queue
    Count(reads::Count),
    /// Print the entries of a map, and then its changes, as JSON Lines
    ///
    /// Each line has a log index, and one of these events:
    ///
    /// contents: the next lines replace all entries, and `entries` is their number. It comes first, and again if
    /// changes were missed.
    ///
    /// entry: one of those entries, with key and value.
    ///
    /// insert, update: with the key and the new value.
    ///
    /// remove, expired: with the key and the former value.
    ///
    /// clear: all entries are removed.
    ///
    /// It decides at its start whether --prefix selects arrays or strings.
    ///
    /// It exits with 5 if the map has other types than CBOR or another kind, also if the map is created later.
    ///
    /// It reconnects until it is stopped or its reader ends. If the servers only refuse it for 10 s, as after a restore or with
    /// a removed token, it exits with 5.
    Watch(watch::Watch),
    /// Give a map an index of its keys, so that --prefix and --limit load only their entries
    ///
    /// Each server then keeps a second copy of each key, until the map is dropped. A missing map is created.
    ///
    /// CBOR stores the length of a string before its text, so --prefix asks for each length separately.
    ///
    /// Without an index, the server then reads all keys up to 30 times. --prefix also loads all entries whose keys are strings of
    /// 24 bytes or more, and --limit loads as much as without it.
    ///
    /// With an index, the server reads only what it sends. --prefix also loads the entries whose keys are strings of 256 bytes or
    /// more. --limit loads pages of 1,024 entries, which are from several moments.
    Index(index::Index),
    /// Add values to the end of a queue, atomically
    Push(queues::Push),
    /// Remove the first value of a queue, and print it
    ///
    /// It does not wait, and exits with 7 if the queue is empty.
    ///
    /// It pushes a value that it cannot print back, to the end of the queue. The code is then 1 for a closed pipe or
    /// a full disk, 6 if JSON cannot express the value, and 130 or 143 after Ctrl-C or SIGTERM.
    ///
    /// If that push fails, or a signal arrives after the value is printed, the error contains the value. If no result
    /// arrives in time, the error states that the value may be lost. The code is 4, or that of the signal.
    ///
    /// If a signal arrives during the write, the value may be both printed and pushed back.
    Pop(queues::Pop),
    /// Send an event to the subscribers of an emitter
    ///
    /// --json prints how many subscribed members have `received` the event, and how many left it `unanswered`. Clients
    /// are not counted.
    Publish(events::Publish),
    /// Print the events of an emitter as JSON Lines
    ///
    /// It prints "Subscribed." on standard error once it receives events.
    ///
    /// It misses the events that are published while it has no connection, and warns when it has reconnected.
    ///
    /// It reconnects until it is stopped or its reader ends. If the servers only refuse it for 10 s, as after a restore or with
    /// a removed token, it exits with 5.
    Subscribe(events::Subscribe),
    /// Print the jobs of a job queue as JSON Lines
    ///
    /// A job is ready, delayed, blocked, claimed or failed.
    ///
    /// Like `retry`, it loads all jobs, and also works with the codec `Postcard`.
    Jobs(jobs::List),
    /// Give failed jobs new attempts, and print their number
    ///
    /// If an id is not that of a failed job, it changes nothing and exits with 7.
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
            Self::Watch(watch) => until_stopped(watch.run(console)).await,
            Self::Index(index) => index.run(console).await,
            Self::Push(push) => push.run(console).await,
            Self::Pop(pop) => pop.run(console).await,
            Self::Publish(publish) => publish.run(console).await,
            Self::Subscribe(subscribe) => until_stopped(subscribe.run(console)).await,
            Self::Jobs(list) => list.run().await,
            Self::Retry(retry) => retry.run(console).await,
        }
    }
}
