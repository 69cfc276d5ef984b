//! Finds the stored key that `get` prints as some JSON.
//!
//! The group compares the bytes of keys, and JSON does not determine them. For example, `[1,2]` can be an array, a
//! byte string or a `Set`, and a struct of Rust has its fields in any order. A *lookalike* is such an encoding.

use std::collections::{BTreeMap, BTreeSet};

use cbor4ii::core::types::{Array, Map as MapHead};
use cbor4ii::core::utils::BufWriter;
use hamok::{Collection, NotExecuted};
use serde_json::{Map as Object, Value};

use crate::cbor::{Numbers, encode};
use crate::connection::{Connection, Outcome};
use crate::encoded::{Data, DataMap};
use crate::exit::{Code, Result};
use crate::readable::{ANY_KEYS_TAG, DATE_TAG, SET_TAG};

/// A key as the user has given it.
pub(crate) struct GivenKey {
    /// The encoding for a new entry.
    pub(crate) data: Data,
    /// `None` if only that encoding is meant.
    pub(crate) printed: Option<Value>,
}

pub(crate) struct Finder<'a> {
    connection: &'a Connection,
    map: &'a DataMap,
    /// All keys by their printed text, once a key has had too many lookalikes.
    by_text: Option<BTreeMap<String, Vec<Data>>>,
}

type Encodings = Vec<Vec<u8>>;

/// Enough for a struct with six fields.
const MAX_LOOKALIKES: usize = 2048;
const MAX_LOOKALIKE_BYTES: usize = 4 << 20;
/// A read returns the values, so it must not find too many.
const KEYS_PER_READ: usize = 16;
/// A limited client may send 16 KiB.
const BYTES_PER_READ: usize = 12 << 10;

impl GivenKey {
    /// Returns the encoding with 1 in place of 1.0. TypeScript writes that, and reads both keys as one number.
    fn with_integers(&self) -> Option<Data> {
        self.printed.as_ref().map(|printed| Data::of_value(printed, Numbers::ByValue))
    }
}

impl<'a> Finder<'a> {
    pub(crate) fn new(connection: &'a Connection, map: &'a DataMap) -> Self {
        Self { connection, map, by_text: None }
    }

    /// Returns for each key its own encoding if the map has that, or else the lookalike that the map has.
    pub(crate) async fn find_all(&mut self, keys: &[GivenKey]) -> Result<Vec<Data>> {
        let mut found = Vec::new();
        for keys in keys.chunks(KEYS_PER_READ) {
            let all: Vec<_> = keys.iter().map(others_of).collect();
            let mut asked = BTreeSet::new();
            for (key, others) in keys.iter().zip(&all) {
                if others.as_ref().is_none_or(|others| !others.is_empty()) {
                    asked.insert(&key.data.0);
                    asked.extend(others.iter().flatten());
                }
            }
            let stored = self.existing(asked).await?;

            for (key, others) in keys.iter().zip(all) {
                let matches = match others {
                    _ if stored.contains(&key.data.0) => Vec::new(),
                    Some(all) => {
                        all.into_iter().filter(|it| stored.contains(it)).map(Data).collect()
                    }
                    None => self.search(key).await?,
                };
                found.push(choose(key, matches)?);
            }
        }
        Ok(found)
    }

    async fn existing(&self, keys: BTreeSet<&Vec<u8>>) -> Result<BTreeSet<Vec<u8>>> {
        let keys: Vec<_> = keys.into_iter().map(|key| (Data(key.clone()), ())).collect();
        let longest = keys.iter().map(|(key, ())| key.0.len() + 4).max().unwrap_or(1);

        let mut stored = BTreeSet::new();
        for keys in keys.chunks((BYTES_PER_READ / longest).max(1)) {
            let outcome = self.connection.outcome(self.map.read_all(keys)).await?;
            stored.extend(unless_denied(outcome)?.into_iter().map(|((key, ()), _)| key.0));
        }
        Ok(stored)
    }

    async fn search(&mut self, key: &GivenKey) -> Result<Vec<Data>> {
        if self.by_text.is_none() {
            let mut by_text: BTreeMap<String, Vec<Data>> = BTreeMap::new();
            unless_denied(self.connection.outcome(self.map.follow()).await?)?;
            self.connection.client.read(|view| {
                for (key, ()) in view.map(self.map).keys().flatten() {
                    if let Some(printed) = key.to_json() {
                        by_text.entry(printed.to_string()).or_default().push(key);
                    }
                }
            });
            unless_denied(self.connection.outcome(self.map.unfollow()).await?)?;
            self.by_text = Some(by_text);
        }

        let text = key.printed.as_ref().map(Value::to_string).unwrap_or_default();
        Ok(self.by_text.as_ref().and_then(|all| all.get(&text)).cloned().unwrap_or_default())
    }
}

/// A token may permit a write, but not these reads.
fn unless_denied<T: Default>(outcome: Outcome<T>) -> Result<T> {
    match outcome {
        Err(hamok::Failure::NotExecuted(NotExecuted::Denied(_))) => Ok(T::default()),
        outcome => Ok(outcome?),
    }
}

fn choose(key: &GivenKey, mut matches: Vec<Data>) -> Result<Data> {
    // The user may mean the entry of 1, or a new one of 1.0. A guess would overwrite the first, or hide it.
    if let Some(other) = key.with_integers()
        && let Some(position) = matches.iter().position(|it| it.0 == other.0)
    {
        matches.remove(position);
        if matches.is_empty() {
            return Err(Code::Refused.with(format!(
                "the map has the key {}, but not {}; write that key for its entry, or use a string \
                 for another entry: pass --string, or put the number in double quotes within JSON",
                other.to_json().unwrap_or_default(),
                key.data.to_json().unwrap_or_default(),
            )));
        }
    }

    if matches.len() < 2 {
        return Ok(matches.pop().unwrap_or_else(|| key.data.clone()));
    }

    let digits: Vec<String> = matches.iter().map(|it| hex::encode(&it.0)).collect();
    Err(Code::Refused.with(format!(
        "several keys are printed as {}; pass --hex and one of {}",
        key.data.to_json().unwrap_or_default(),
        digits.join(", ")
    )))
}

/// Returns the lookalikes other than the key's own encoding, and its form with integers. `None` if there are too many.
fn others_of(key: &GivenKey) -> Option<Encodings> {
    let mut all = key.printed.as_ref().map_or(Some(Vec::new()), encodings)?;
    all.extend(key.with_integers().map(|it| it.0));
    all.sort();
    all.dedup();
    all.retain(|encoding| *encoding != key.data.0);
    Some(all)
}

/// Reverses `readable.rs`, for all that Rust and TypeScript write.
fn encodings(printed: &Value) -> Option<Encodings> {
    match printed {
        Value::Number(number) if number.is_f64() => Some(of_float(number.as_f64()?)),
        Value::String(text) => Some(of_text(text)),
        Value::Array(items) => of_array(items),
        Value::Object(fields) => of_object(fields),
        Value::Null | Value::Bool(_) | Value::Number(_) => {
            Some(vec![Data::of_value(printed, Numbers::AsTyped).0])
        }
    }
}

fn of_float(number: f64) -> Encodings {
    let mut all = vec![encode(&number)];
    if f64::from(number as f32) == number || number.is_nan() {
        all.push(encode(&(number as f32)));
    }
    all
}

fn of_text(text: &str) -> Encodings {
    let plain = Data::of_text(text).0;
    let mut all = match text {
        // A processor may set the sign of a computed NaN.
        "NaN" => [of_float(f64::NAN), of_float(-f64::NAN)].concat(),
        "inf" => of_float(f64::INFINITY),
        "-inf" => of_float(f64::NEG_INFINITY),
        _ if is_date(text) => vec![[DATE_TAG, &plain].concat()],
        _ => Vec::new(),
    };
    all.push(plain);
    all
}

/// Whether a text ends like the result of `toISOString`: `T00:00:00.000Z`.
fn is_date(text: &str) -> bool {
    matches!(text.as_bytes(), [.., b'T', _, _, b':', _, _, b':', _, _, b'.', _, _, _, b'Z'])
}

fn of_array(items: &[Value]) -> Option<Encodings> {
    let mut head = BufWriter::new(Vec::new());
    Array::bounded(items.len(), &mut head).ok()?;
    let parts: Vec<Encodings> = items.iter().map(encodings).collect::<Option<_>>()?;

    let mut all = Vec::new();
    for items in combinations(&parts)? {
        all.push([head.buffer(), &items.concat()].concat());
        if items.is_sorted() {
            all.push([SET_TAG, head.buffer(), &items.concat()].concat());
        }
    }

    let bytes: Option<Vec<u8>> = items.iter().map(|it| u8::try_from(it.as_u64()?).ok()).collect();
    all.extend(bytes.map(|bytes| Data::of_bytes(&bytes).0));
    Some(all)
}

fn of_object(fields: &Object<String, Value>) -> Option<Encodings> {
    let mut head = BufWriter::new(Vec::new());
    MapHead::bounded(fields.len(), &mut head).ok()?;

    let mut parts = Vec::new();
    for (name, field) in fields {
        // A name that is not a string is printed as its JSON text.
        let mut names = of_text(name);
        if let Some(other) = name.parse().ok().filter(|it: &Value| !it.is_string()) {
            names.extend(encodings(&other)?);
        }
        parts.push(
            combinations(&[names, encodings(field)?])?.iter().map(|it| it.concat()).collect(),
        );
    }

    let combinations = combinations(&parts)?;
    let orders = (1..=fields.len()).try_fold(1, usize::checked_mul)?;
    check_size(combinations.len().checked_mul(orders)?, &parts)?;

    let mut all = Vec::new();
    for mut entries in combinations {
        entries.sort();
        all.push([ANY_KEYS_TAG, head.buffer(), &entries.concat()].concat());
        add_orders(head.buffer(), &entries, &mut all);
    }
    Some(all)
}

/// Returns each way to choose one encoding of each part.
fn combinations(parts: &[Encodings]) -> Option<Vec<Vec<&[u8]>>> {
    let count = parts.iter().map(Vec::len).try_fold(1, usize::checked_mul)?;
    check_size(count, parts)?;

    let mut all = Vec::new();
    for mut number in 0..count {
        let mut chosen = Vec::new();
        for part in parts {
            chosen.push(part[number % part.len()].as_slice());
            number /= part.len();
        }
        all.push(chosen);
    }
    Some(all)
}

fn check_size(count: usize, parts: &[Encodings]) -> Option<()> {
    let bytes: usize = parts.iter().map(|part| part[0].len()).sum();
    (count <= MAX_LOOKALIKES && count.saturating_mul(bytes) <= MAX_LOOKALIKE_BYTES).then_some(())
}

/// Adds `start`, followed by the entries in each order.
fn add_orders(start: &[u8], entries: &[&[u8]], all: &mut Encodings) {
    if entries.is_empty() {
        all.push(start.into());
    }
    for position in 0..entries.len() {
        let mut rest = entries.to_vec();
        let first = rest.remove(position);
        add_orders(&[start, first].concat(), &rest, all);
    }
}
