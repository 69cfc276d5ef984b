//! `set`, `delete` and `add`.

use clap::Args;
use hamok::codecs::{Codec, CounterCodec, Shape};
use hamok::{Cbor, EncodeError, Map, ValueError};
use serde_json::json;

use super::expiry::Lifetime;
use super::other_kinds::{OtherKind, Precondition};
use super::selection::{Prefix, Selection};
use super::target::Target;
use crate::connection::Connection;
use crate::console::Console;
use crate::encoded::{Data, DataMap, Encoded, Key};
use crate::exit::{Code, Failure, Result};
use crate::input::Binary;
use crate::lookalikes::GivenKey;

#[derive(Args)]
pub(crate) struct Set {
    #[command(flatten)]
    target: Target,
    /// JSON, or else a string
    #[arg(allow_negative_numbers = true)]
    key: String,
    /// JSON, or else a string; - reads JSON from standard input
    #[arg(allow_negative_numbers = true)]
    value: String,
    #[command(flatten)]
    binary: Binary,
    /// Let the entry expire after this time: seconds, or such as 500ms, 10min or 2h
    #[arg(long, value_name = "TIME", value_parser = Lifetime::limited)]
    ttl: Option<Lifetime>,
    /// Only if the map does not have the key
    #[arg(long, conflicts_with = "if_value")]
    if_absent: bool,
    /// Only if the key has this value (compare-and-swap)
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    if_value: Option<String>,
}

#[derive(Args)]
pub(crate) struct Delete {
    #[command(flatten)]
    target: Target,
    /// JSON, or else strings
    #[arg(
        allow_negative_numbers = true,
        required_unless_present = "elements",
        conflicts_with = "elements"
    )]
    keys: Vec<String>,
    #[command(flatten)]
    prefix: Prefix,
    /// Only if the key has this value
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true, conflicts_with = "elements")]
    if_value: Option<String>,
}

#[derive(Args)]
pub(crate) struct Add {
    #[command(flatten)]
    target: Target,
    /// JSON, or else a string. A missing key counts as 0
    #[arg(allow_negative_numbers = true)]
    key: String,
    /// A whole number, which may be negative
    #[arg(allow_negative_numbers = true, default_value_t = 1)]
    amount: i64,
}

/// One command of `delete --prefix` ends when it reaches either limit.
const BATCH_KEYS: usize = 1024;
const BATCH_BYTES: usize = 64 * 1024;

impl Set {
    pub(super) async fn run(self, console: Console) -> Result {
        self.target.map()?;
        let key = self.target.key(&self.key)?;
        let value = self.target.syntax.value(self.binary, "value", &self.value)?;
        let expected = match &self.if_value {
            Some(text) => Some(self.target.syntax.value(self.binary, "expected value", text)?),
            None => None,
        };

        let (key, old) = Connection::run(&self.target.servers, async |connection| {
            match self.set_in_map(connection, &key, &value, expected.clone()).await {
                Err(failure) => {
                    let other = OtherKind::after(failure, connection, &self.target).await?;
                    self.set_in_other(&other, &value, expected).await
                }
                done => done,
            }
        })
        .await?;

        // The JSON of a file needs many times its memory.
        let mut result = json!({});
        if console.json {
            result = self.target.entry(result, &key, &value);
            if let Some(old) = old {
                self.target.syntax.add_to(&mut result, "old", &old);
            }
        }
        console.result("Stored.", &result)
    }

    /// Returns the key and its former value.
    async fn set_in_map(
        &self,
        connection: &Connection,
        key: &GivenKey,
        value: &Data,
        expected: Option<Data>,
    ) -> Result<(Key, Option<Data>)> {
        let key = self.target.find(connection, key).await?;
        let map = self.ttl.unwrap_or(Lifetime::Unlimited).apply(self.target.map()?, connection);
        let old = if let Some(expected) = expected {
            let old = stored_form(connection, &map, &key, expected).await?;
            let is_swapped = connection.call(map.update_if(&key, value, &old)).await?;
            if is_swapped { Ok(Some(old)) } else { Err(other_value()) }
        } else if self.if_absent {
            match connection.call(map.insert(&key, value)).await? {
                Some(_) => Err(key_exists()),
                None => Ok(None),
            }
        } else {
            connection.call(map.set(&key, value)).await
        };
        Ok((key, old?))
    }

    async fn set_in_other(
        &self,
        other: &OtherKind<'_>,
        value: &Data,
        expected: Option<Data>,
    ) -> Result<(Key, Option<Data>)> {
        if self.ttl.is_some() {
            return Err(Code::Usage.with("only the entries of a map can have --ttl"));
        }
        let (precondition, failure) = match expected {
            Some(expected) => (Precondition::Value(expected), other_value()),
            None if self.if_absent => (Precondition::Absent, key_exists()),
            None => (Precondition::None, key_exists()),
        };

        let key = other.key(&self.key)?;
        let old = other.set(&key, value, precondition).await?.ok_or(failure)?;
        Ok(((key, ()), old))
    }
}

impl Delete {
    pub(super) async fn run(self, console: Console) -> Result {
        let mut keys = Vec::new();
        for key in &self.keys {
            keys.push(self.target.key(key)?);
        }

        let deleted = match (keys.as_slice(), &self.if_value) {
            ([key], Some(expected)) => self.delete_if(key, expected).await?,
            (_, Some(_)) => return Err(Code::Usage.with("--if-value needs exactly one key")),
            ([], None) => self.delete_prefix(console).await?,
            (_, None) => self.delete_keys(&keys).await?,
        };
        console.result(deleted, &json!({ "deleted": deleted }))
    }

    async fn delete_keys(&self, keys: &[GivenKey]) -> Result<usize> {
        let map = self.target.map()?;
        Connection::run(&self.target.servers, async |connection| {
            let keys = self.target.find_all(connection, keys).await?;
            Ok(connection.call(map.delete_all(keys)).await?.len())
        })
        .await
    }

    async fn delete_if(&self, key: &GivenKey, expected: &str) -> Result<usize> {
        let map = self.target.map()?;
        let expected = self.target.syntax.value(Binary::default(), "expected value", expected)?;

        Connection::run(&self.target.servers, async |connection| {
            let key = &self.target.find(connection, key).await?;
            let old = stored_form(connection, &map, key, expected).await?;
            if connection.call(map.remove_if(key, old)).await? { Ok(1) } else { Err(other_value()) }
        })
        .await
    }

    async fn delete_prefix(&self, console: Console) -> Result<usize> {
        // In a script, that is more likely an unset variable than an intention.
        if self.prefix.elements == [""] {
            return Err(Code::Usage.with(
                "the prefix is empty; `hamok collections ADDRESS clear MAP` removes all entries",
            ));
        }
        let mut selection = Selection::new(&self.target, &self.prefix)?.for_deletion();

        Connection::run(&self.target.servers, async |connection| {
            let entries = selection.read(console, connection).await?;
            let total = entries.len();
            if total > 0 {
                console
                    .confirm(&format!("Delete {total} of the keys of {:?}?", self.target.map))?;
            }

            let mut deleted = 0;
            for batch in batches(entries) {
                match connection.call(selection.map.delete_all(batch)).await {
                    Ok(keys) => deleted += keys.len(),
                    Err(failure) => return Err(failure.after(deleted, total)),
                }
            }
            Ok(deleted)
        })
        .await
    }
}

impl Add {
    pub(super) async fn run(self, console: Console) -> Result {
        let map: Map<Key, i64, Encoded> = Map::named(self.target.map.clone())?;
        let key = self.target.key(&self.key)?;

        let (outcome, key) = Connection::run(&self.target.servers, async |connection| {
            let key = self.target.find(connection, &key).await?;
            Ok((connection.outcome(map.add(&key, self.amount)).await?, key))
        })
        .await?;
        let sum = match outcome {
            Ok(Some(sum)) => sum,
            Ok(None) | Err(hamok::Failure::Value(_)) => {
                return Err(Code::Refused.with(
                    "the value or the sum is not a signed integer of 64 bits; nothing has changed",
                ));
            }
            Err(failure) => return Err(failure.into()),
        };

        let mut result = json!({ "value": sum });
        self.target.syntax.add_to(&mut result, "key", &key.0);
        console.result(sum, &result)
    }
}

impl Codec<i64> for Encoded {
    fn encode(number: &i64) -> std::result::Result<Vec<u8>, EncodeError> {
        Cbor::encode(number)
    }

    /// The group returns a float such as 2.0 unchanged, which must not look like a sum.
    fn decode(bytes: &[u8]) -> std::result::Result<i64, ValueError> {
        cbor4ii::serde::from_slice(bytes).map_err(|_| ValueError::Malformed)
    }

    fn shape() -> Option<Shape> {
        <Self as Codec<Data>>::shape()
    }
}

impl CounterCodec for Encoded {
    const IS_CBOR: bool = true;
}

/// Returns the stored value if `get` would print it as the expected one.
///
/// The group compares bytes, and those of a struct in Rust differ from those of its JSON.
async fn stored_form(
    connection: &Connection,
    map: &DataMap,
    key: &Key,
    expected: Data,
) -> Result<Data> {
    let stored = connection.call(map.read(key)).await?.ok_or_else(other_value)?;
    Ok(if stored.looks_like(&expected) { stored } else { expected })
}

fn key_exists() -> Failure {
    Code::Refused.with("the key exists; nothing has changed")
}

fn other_value() -> Failure {
    Code::Refused.with("the key does not have the expected value; nothing has changed")
}

fn batches(entries: Vec<(Key, Data)>) -> Vec<Vec<Key>> {
    let mut batches: Vec<Vec<Key>> = Vec::new();
    let mut bytes = 0;
    for (key, _) in entries {
        let (Data(encoded), ()) = &key;
        bytes += encoded.len();
        match batches.last_mut() {
            Some(batch) if batch.len() < BATCH_KEYS && bytes <= BATCH_BYTES => batch.push(key),
            Some(_) | None => {
                bytes = encoded.len();
                batches.push(vec![key]);
            }
        }
    }
    batches
}
