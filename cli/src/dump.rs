//! The format that `dump` writes and `import` reads: one line of JSON per item.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Cursor, ErrorKind, Read};

use hamok::backup::Contents;
use hamok::describe::Type;
use hamok::{Shape, Ticks};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::exit::{Code, Failure, Result};
use crate::readable::decode;
use crate::text;

/// The collections of a dump, by their names.
pub(crate) type Dump = BTreeMap<String, Dumped>;

/// A collection in a dump.
pub(crate) struct Dumped {
    pub(crate) kind: String,
    pub(crate) shape: Option<Shape>,
    pub(crate) has_index: bool,
    /// The items without an owner.
    pub(crate) items: Vec<Item>,
    /// The number of the other items.
    pub(crate) owned: usize,
    types: Types,
}

pub(crate) struct Item {
    pub(crate) line: usize,
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
    pub(crate) time_left: Option<Ticks>,
}

/// The fields that `import` needs.
#[derive(Deserialize)]
#[serde(expecting = "an object")]
struct Line {
    collection: String,
    kind: String,
    types: Option<String>,
    key_hex: String,
    value_hex: String,
    ticks_left: Option<u64>,
    #[serde(default)]
    owned: bool,
    #[serde(default)]
    indexed: bool,
}

struct Types {
    key: Type,
    value: Type,
}

impl Types {
    fn new(kind: &str, shape: Option<&Shape>) -> Self {
        let (key, value) = Type::of_contents(shape.map_or("?", Shape::as_str));
        Self { key: if kind == "record" { Type::Text } else { key }, value }
    }
}

pub(crate) fn lines_of(collection: Contents<'_>) -> impl Iterator<Item = Value> {
    let kind = collection.kind().to_string();
    let types = Types::new(&kind, collection.shape());

    collection.items().map(move |item| {
        let mut line = json!({
            "collection": collection.name(),
            "kind": kind,
            "index": item.index,
            "key_hex": hex::encode(&item.key),
            "value_hex": hex::encode(&item.value),
        });
        for (field, known) in [
            ("key", decode(&types.key, &item.key)),
            ("value", decode(&types.value, &item.value)),
            ("types", collection.shape().map(|shape| shape.as_str().into())),
            ("indexed", collection.has_index().then_some(true.into())),
            ("ticks_left", item.time_left.map(Ticks::get).map(Value::from)),
            ("owned", item.is_owned.then_some(true.into())),
            ("job", item.job.map(|(id, state)| json!({ "id": id, "state": state }))),
        ] {
            if let Some(known) = known {
                line[field] = known;
            }
        }
        line
    })
}

/// Reads and checks a whole dump.
pub(crate) fn read(source: impl Read) -> Result<Dump> {
    let mut dump = Dump::new();
    for (number, line) in (1..).zip(in_utf8(source).map_err(unreadable)?.lines()) {
        let added = line.map_err(unreadable).and_then(|line| add(&mut dump, number, &line));
        added.map_err(|failure| failure.at(&format!("line {number}")))?;
    }

    if dump.is_empty() {
        return Err(Code::BadFile.with("the dump is empty"));
    }
    Ok(dump)
}

/// Converts the UTF-16 of PowerShell at once. UTF-8 is read line by line.
fn in_utf8(mut source: impl Read) -> io::Result<impl BufRead> {
    let mut start = Vec::new();
    source.by_ref().take(2).read_to_end(&mut start)?;
    if text::utf16_order(&start).is_some() {
        source.read_to_end(&mut start)?;
        start = text::decode(&start)?.into();
    }
    Ok(BufReader::new(Cursor::new(start).chain(source)))
}

fn add(dump: &mut Dump, number: usize, text: &str) -> Result<()> {
    let text = text.trim_start_matches(text::BYTE_ORDER_MARK).trim();
    if text.is_empty() {
        return Ok(());
    }
    let line: Line = serde_json::from_str(text)
        .map_err(|error| foreign(&error.to_string().replace("line 1 column", "column")))?;

    let shape = line.types.map(Shape::new);
    let collection = dump.entry(line.collection).or_insert_with(|| Dumped {
        kind: line.kind.clone(),
        shape: shape.clone(),
        has_index: line.indexed,
        items: Vec::new(),
        owned: 0,
        types: Types::new(&line.kind, shape.as_ref()),
    });
    if collection.kind != line.kind || collection.shape != shape {
        return Err(
            Code::BadFile.with("an earlier line gives the collection another kind or other types")
        );
    }

    // The deepest values exceed the limit of the parser, and are not compared.
    let shown: Value = text.parse().unwrap_or_default();
    let key = bytes_of("key", &line.key_hex, &collection.types.key, &shown)?;
    let value = bytes_of("value", &line.value_hex, &collection.types.value, &shown)?;
    if line.owned {
        collection.owned += 1;
    } else {
        let time_left = line.ticks_left.map(Ticks::new);
        collection.items.push(Item { line: number, key, value, time_left });
    }
    Ok(())
}

/// Fails if the readable form was edited, since the import would ignore that edit.
fn bytes_of(field: &str, digits: &str, known: &Type, line: &Value) -> Result<Vec<u8>> {
    let bytes =
        hex::decode(digits).map_err(|error| Code::BadFile.with(format!("{field}_hex: {error}")))?;
    if let Some(shown) = line.get(field)
        && decode(known, &bytes).is_some_and(|stored| !is_alike(&stored, shown))
    {
        return Err(Code::BadFile.with(format!(
            "`{field}` differs from `{field}_hex`; remove `{field}` to import the bytes, and change data with `hamok set`"
        )));
    }
    Ok(bytes)
}

/// Compares numbers as floats, since filters such as jq round them.
fn is_alike(one: &Value, other: &Value) -> bool {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => one.as_f64() == other.as_f64(),
        (Value::Array(one), Value::Array(other)) => {
            one.len() == other.len()
                && one.iter().zip(other).all(|(one, other)| is_alike(one, other))
        }
        (Value::Object(one), Value::Object(other)) => {
            let is_in_other =
                |(name, one)| other.get(name).is_some_and(|other| is_alike(one, other));
            one.len() == other.len() && one.iter().all(is_in_other)
        }
        _ => one == other,
    }
}

fn unreadable(error: io::Error) -> Failure {
    if error.kind() == ErrorKind::InvalidData { foreign(&error.to_string()) } else { error.into() }
}

fn foreign(reason: &str) -> Failure {
    Code::BadFile.with(format!(
        "{reason}; expected the uncompressed output of `hamok dump`, with one object per line"
    ))
}
