//! `import`: adds the maps, queues and records of a dump to a running group.
//!
//! An import is idempotent, so the same command completes one that was interrupted.

use std::fs::File;
use std::io::{IsTerminal, stdin};
use std::iter::empty;
use std::path::PathBuf;

use clap::Args;
use hamok::codecs::Codec;
use hamok::internal::UncheckedRecord;
use hamok::{
    Call, Collection, EncodeError, Field, Map, NotExecuted, Queue, Record, Transaction, ValueError,
};
use serde::Serialize;
use serde_json::{Value, json};

use crate::arguments::is_stream;
use crate::connection::{Connection, Outcome, Servers};
use crate::console::{Console, note, table};
use crate::dump::{self, Dump, Dumped, Item};
use crate::encoded::{Data, DataMap, Raw, Recorded};
use crate::exit::{Code, Failure, Result};
use crate::lookalikes::Finder;
use crate::progress;

#[derive(Args)]
pub(crate) struct Import {
    #[command(flatten)]
    servers: Servers,
    /// JSON Lines, such as the output of `hamok get` or `hamok dump`, or - for standard input
    file: PathBuf,
    /// Import only this collection. Lines without a collection belong to it
    #[arg(long, value_name = "NAME")]
    collection: Option<String>,
    /// Overwrite the keys and fields that exist, and clear each queue first. In a script, confirm that with --yes
    #[arg(long)]
    replace: bool,
}

/// The import of one collection.
struct Transfer<'a> {
    connection: &'a Connection,
    dumped: &'a Dumped,
    replace: bool,
    /// The items that the report does not count yet.
    rest: &'a [Item],
    report: Report,
}

#[derive(Default, Serialize)]
struct Report {
    collection: String,
    kind: String,
    imported: usize,
    /// The items that the group already had.
    present: usize,
    skipped: usize,
    reasons: Vec<Skipped>,
    /// Whether it has skipped an item that an import can take.
    #[serde(skip)]
    is_incomplete: bool,
}

#[derive(Serialize)]
struct Skipped {
    reason: String,
    items: usize,
    first_line: Option<usize>,
}

pub(crate) async fn import(console: Console, options: &Import) -> Result {
    let mut dump = options.read()?;
    for (name, Dumped { ignored, .. }) in
        dump.iter().filter(|(_, dumped)| !dumped.ignored.is_empty())
    {
        console.note(format_args!(
            "warning: the lines of {name:?} have fields that are ignored: {:?}; an entry only expires by the field \
             `ticks_left`, and a second has 20 ticks in `hamok serve`; for entries that are already imported, pass --replace",
            Vec::from_iter(ignored)
        ));
    }
    if options.replace {
        let names = dump.iter().filter(|(_, dumped)| KINDS.contains(&&*dumped.kind));
        let names: Vec<_> = names.map(|(name, _)| name).collect();
        console.note(format!(
            "This will overwrite existing keys and fields, and clear the queues, in {names:?}."
        ));
        console.confirm("Replace this data?")?;
    }

    let reports = Connection::run(&options.servers, async |connection: &Connection| {
        for (name, dumped) in dump.iter_mut().filter(|(_, dumped)| dumped.kind == "map") {
            find_keys(connection, name, &mut dumped.items).await?;
        }

        let mut reports = Vec::new();
        for (name, dumped) in &dump {
            let report =
                Report { collection: name.clone(), kind: dumped.kind.clone(), ..Report::default() };
            let transfer = Transfer {
                connection,
                dumped,
                replace: options.replace,
                rest: &dumped.items,
                report,
            };
            let stopped =
                format!("the import has stopped in {name:?}, and the same command continues it");
            reports.push(transfer.run().await.map_err(|failure| failure.at(&stopped))?);
        }
        Ok(reports)
    })
    .await?;

    let rows: Vec<Value> = reports.iter().map(|report| json!(report)).collect();
    let text = table(&["collection", "kind", "imported", "present", "skipped"], &rows);
    console.result(text, &json!({ "collections": rows }))?;
    Ok(if reports.iter().any(|report| report.is_incomplete) { Code::Degraded } else { Code::Done })
}

/// Replaces each key that is only given as JSON by the key of the map that is printed like it.
async fn find_keys(connection: &Connection, name: &str, items: &mut [Item]) -> Result<()> {
    let map = DataMap::named(name.into())?;
    if items.iter().all(|item| item.given_key().printed.is_none()) {
        return Ok(());
    }
    // The import itself reports a collection with another kind or other types.
    let has_entries = connection.outcome(map.read_len()).await?.is_ok_and(|len| len > 0);
    if !has_entries || connection.outcome(map.read(&(Data::of_text(""), ()))).await?.is_err() {
        return Ok(());
    }

    let progress = progress::items(&format!("Comparing {name:?}"), items.len());
    let mut finder = Finder::new(connection, &map);
    for items in items.chunks_mut(BATCH_ITEMS) {
        let given: Vec<_> = items.iter().map(Item::given_key).collect();
        for (item, key) in items.iter_mut().zip(finder.find_all(&given).await?) {
            item.key = key.0;
        }
        progress.inc(items.len() as u64);
    }
    Ok(())
}

impl Import {
    fn read(&self) -> Result<Dump> {
        let name = self.collection.as_deref();
        let size = self.file.metadata().ok().filter(|it| it.is_file() && !is_stream(&self.file));
        let progress = progress::bytes("Reading", size.map(|it| it.len()));

        let mut dump = if !is_stream(&self.file) {
            let file = File::open(&self.file).map_err(Failure::from);
            let read = file.and_then(|file| dump::read(progress.wrap_read(file), name));
            read.map_err(|failure| failure.at(&self.file.to_string_lossy()))?
        } else if stdin().is_terminal() {
            return Err(
                Code::Usage.with("the standard input is a terminal; pipe a dump into the command")
            );
        } else {
            let read = dump::read(progress.wrap_read(stdin().lock()), name);
            read.map_err(|failure| failure.at("standard input"))?
        };

        if let Some(only) = &self.collection {
            dump.retain(|name, _| name == only);
            if dump.is_empty() {
                return Err(Code::Usage.with(format!("there is no collection {only:?}")));
            }
        }
        Ok(dump)
    }
}

impl Transfer<'_> {
    async fn run(mut self) -> Result<Report> {
        let name = self.report.collection.clone();
        let written = match &*self.dumped.kind {
            "map" => self.map(Map::named(name)?).await,
            "queue" => self.queue(Queue::named(name)?).await,
            "record" => self.record(Record::named(name)?).await,
            _ => {
                let reason = "only maps, queues and records are imported; see `hamok restore`";
                self.report.skip(self.rest.len() + self.dumped.owned, reason, None);
                self.report.print_reasons();
                return Ok(self.report);
            }
        };

        match written {
            Err(failure) if failure.code == Code::Refused => {
                self.leave_out(self.rest.len(), &failure.text)
            }
            other => other?,
        }
        if self.dumped.owned > 0 {
            self.report.skip(
                self.dumped.owned,
                "an owned entry ends with its process or lease",
                None,
            );
        }
        self.report.print_reasons();
        Ok(self.report)
    }

    async fn map(&mut self, map: Map<Vec<u8>, Vec<u8>, Raw>) -> Result<()> {
        self.create(&map, map.create(empty::<(Vec<u8>, Vec<u8>)>())).await?;
        while self.dumped.has_index && self.connection.call(map.build_index()).await? {}

        let replace = self.replace;
        let call = |item: &Item| {
            let map = item.time_left.map_or(map.clone(), |time| map.clone().expires_after(time));
            if replace {
                map.set(&item.key, &item.value)
            } else {
                map.insert(&item.key, &item.value)
            }
        };
        self.write(&map, call, |existing| existing).await
    }

    async fn record(&mut self, record: Record<()>) -> Result<()> {
        if self.rest.iter().any(|item| str::from_utf8(&item.key).is_err()) {
            return Err(Code::Refused.with("the name of a field is not UTF-8"));
        }

        if self.dumped.shape.is_none() {
            self.leave_codec_unrecorded(&record).await?;
        }

        let fields: &UncheckedRecord = &record;
        let replace = self.replace;
        let call = |item: &Item| {
            let field = Field::<Vec<u8>, Raw>::named(String::from_utf8_lossy(&item.key).into());
            if replace {
                fields.set(&field, &item.value)
            } else {
                fields.insert(&field, &item.value)
            }
        };
        self.write(&record, call, |existing| existing).await
    }

    /// In a record that is recorded as CBOR, the imported fields would count as CBOR, too.
    async fn leave_codec_unrecorded(&self, record: &Record<()>) -> Result<()> {
        self.connection.call(record.follow()).await?;
        let (is_empty, has_cbor) = self.connection.client.read(|view| {
            let stored = view.record(record);
            let is_cbor =
                |(name, value)| Field::<Data, Recorded>::named(name).decode(&value).is_ok();
            (stored.is_empty(), stored.iter().any(is_cbor))
        });
        self.connection.call(record.unfollow()).await?;

        if has_cbor {
            return Err(Code::Refused.with(
                "the record has fields in CBOR, and the dump has no types; add \"types\":\"CBOR\" to its lines if they \
                 are CBOR, too",
            ));
        }
        // An older group refuses this, and has recorded nothing.
        if is_empty {
            drop(self.connection.outcome(record.forget_codec()).await?);
        }
        Ok(())
    }

    async fn queue(&mut self, queue: Queue<Vec<u8>, Raw>) -> Result<()> {
        self.create(&queue, queue.create(empty::<Vec<u8>>())).await?;
        if self.replace {
            self.connection.call(queue.clear()).await?;
        } else {
            self.report.present = self.count_present(&queue).await?;
            self.rest = &self.rest[self.report.present..];
        }
        self.write(&queue, |item| queue.push(&item.value), |()| None).await
    }

    /// Returns how many values an earlier import has pushed.
    async fn count_present(&self, queue: &Queue<Vec<u8>, Raw>) -> Result<usize> {
        self.connection.call(queue.follow()).await?;
        let present = self.connection.client.read(|view| {
            let stored = view.queue(queue);
            let mut pairs = stored.iter().zip(self.rest);
            let begins_alike = pairs.all(|(value, item)| value.as_ref() == Ok(&item.value));
            begins_alike.then_some(stored.len().min(self.rest.len()))
        });
        self.connection.call(queue.unfollow()).await?;

        present.ok_or_else(|| {
            Code::Refused.with("the queue contains other values; pass --replace to clear it")
        })
    }

    /// Records or compares the types in a separate command, since they do not fit beside the largest values.
    async fn create(&self, collection: &impl Collection, create: Call<bool>) -> Result<()> {
        let Some(shape) = &self.dumped.shape else {
            let name = collection.name();
            note(format!(
                "warning: the dump has no types for {name:?}, so they are neither checked nor recorded"
            ));
            return Ok(());
        };
        match self.connection.outcome(self.with_shape(collection, create)).await? {
            Ok(_) => Ok(()),
            Err(hamok::Failure::Refused(
                hamok::Refusal::OtherShape | hamok::Refusal::OtherKeys,
            )) => Err(Code::Refused.with(format!(
                "the collection has other types than {:?}; drop it first with `hamok collections`",
                shape.to_string()
            ))),
            Err(failure) => Err(failure.into()),
        }
    }

    /// Writes the remaining items in their order. `existing` returns the value that a call has found.
    async fn write<R>(
        &mut self,
        collection: &impl Collection,
        call: impl Fn(&Item) -> Call<R>,
        existing: fn(R) -> Option<Vec<u8>>,
    ) -> Result<()> {
        let total = self.rest.len();
        let progress = progress::items(&format!("Importing {:?}", collection.name()), total);

        let mut most = BATCH_ITEMS;
        while !self.rest.is_empty() {
            progress.set_position((total - self.rest.len()) as u64);
            if self.rest[0].is_too_large {
                self.leave_out_large()?;
                continue;
            }

            let batch = first_batch(self.rest, most);
            match self.execute(collection, batch.iter().map(&call).collect()).await? {
                Ok(results) => {
                    for result in results {
                        self.count(existing(result));
                    }
                    most = BATCH_ITEMS.min(most + 1);
                }
                // The servers may have lower limits than the defaults.
                Err(failure) if exceeds_limit(&failure) && batch.len() > 1 => {
                    most = batch.len() / 2
                }
                Err(failure) if exceeds_limit(&failure) => self.leave_out_large()?,
                Err(failure) => return Err(failure.into()),
            }
        }
        Ok(())
    }

    /// Executes all calls, or none.
    async fn execute<R>(
        &self,
        collection: &impl Collection,
        mut calls: Vec<Call<R>>,
    ) -> Result<Outcome<Vec<R>>> {
        // The largest values do not fit into a transaction.
        if calls.len() == 1 {
            let outcome =
                self.connection.outcome(self.with_shape(collection, calls.remove(0))).await?;
            return Ok(outcome.map(|result| vec![result]));
        }

        let mut transaction = Transaction::new();
        let parts: Vec<_> = calls.into_iter().map(|call| transaction.add(call)).collect();
        let outcome =
            self.connection.outcome(self.with_shape(collection, transaction.commit())).await?;
        Ok(outcome.and_then(|results| {
            let results = results.map_err(|_| hamok::Failure::WrongReply)?;
            parts.into_iter().map(|part| results.get(part)).collect()
        }))
    }

    fn with_shape<R>(&self, collection: &impl Collection, call: Call<R>) -> Call<R> {
        match &self.dumped.shape {
            Some(shape) => call.with_shape(collection, shape.clone()),
            None => call,
        }
    }

    /// Counts the next item, whose call has found this value.
    fn count(&mut self, existing: Option<Vec<u8>>) {
        match existing.filter(|_| !self.replace).map(|value| self.rest[0].has_value(value)) {
            None => self.report.imported += 1,
            Some(true) => self.report.present += 1,
            Some(false) => {
                return self
                    .leave_out(1, "the group has another value; pass --replace to overwrite it");
            }
        }
        self.rest = &self.rest[1..];
    }

    fn leave_out_large(&mut self) -> Result<()> {
        let reason = "the item exceeds `max_entry_bytes` of the servers";
        // A queue must have no gap.
        if self.dumped.kind == "queue" {
            return Err(Code::Refused.with(reason));
        }
        self.leave_out(1, reason);
        Ok(())
    }

    fn leave_out(&mut self, count: usize, reason: &str) {
        self.report.skip(count, reason, self.rest.first().map(|item| item.line));
        self.report.is_incomplete = true;
        self.rest = &self.rest[count..];
    }
}

impl Report {
    fn skip(&mut self, items: usize, reason: &str, first_line: Option<usize>) {
        self.skipped += items;
        match self.reasons.iter_mut().find(|skipped| skipped.reason == reason) {
            Some(skipped) => skipped.items += items,
            None => self.reasons.push(Skipped { reason: reason.into(), items, first_line }),
        }
    }

    fn print_reasons(&self) {
        for Skipped { reason, items, first_line } in &self.reasons {
            let place =
                first_line.map(|line| format!(", first in line {line}")).unwrap_or_default();
            note(format!("skipped {items} of {:?}{place}: {reason}", self.collection));
        }
    }
}

impl Codec<Vec<u8>> for Raw {
    fn encode(bytes: &Vec<u8>) -> std::result::Result<Vec<u8>, EncodeError> {
        Ok(bytes.clone())
    }

    fn decode(bytes: &[u8]) -> std::result::Result<Vec<u8>, ValueError> {
        Ok(bytes.into())
    }
}

/// Returns at least one item.
fn first_batch(items: &[Item], most: usize) -> &[Item] {
    let mut bytes = 0;
    for (count, item) in items.iter().enumerate() {
        bytes += item.key.len() + item.value.len();
        if count == most || item.is_too_large || bytes > BATCH_BYTES {
            return &items[..count.max(1)];
        }
    }
    items
}

fn exceeds_limit(failure: &hamok::Failure) -> bool {
    use NotExecuted::{TooLarge, TooManyItems};
    matches!(failure, hamok::Failure::NotExecuted(TooLarge { .. } | TooManyItems { .. }))
}

const KINDS: [&str; 3] = ["map", "queue", "record"];
const BATCH_ITEMS: usize = 500;
const BATCH_BYTES: usize = 256 << 10;
