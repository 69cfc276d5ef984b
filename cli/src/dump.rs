//! The format that `dump` writes and `import` reads: one line of JSON per item.
//!
//! `import` also reads *plain* lines, as `get` prints them. They lack some fields, and their data is CBOR.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, ErrorKind, Read};

use hamok::Ticks;
use hamok::backup::Contents;
use hamok::codecs::Shape;
use hamok::internal::describe::Type;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::cbor::Numbers;
use crate::encoded::Data;
use crate::exit::{Code, Failure, Result};
use crate::input::{MAX_VALUE_BYTES, Mistake, Role, check_json};
use crate::lookalikes::GivenKey;
use crate::readable::decode;
use crate::{limited, text};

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
    /// The first unknown fields of its lines.
    pub(crate) ignored: BTreeSet<String>,
    types: Types,
}

pub(crate) struct Item {
    pub(crate) line: usize,
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
    pub(crate) time_left: Option<Ticks>,
    /// Whether no server accepts its key or its value. It then lacks both.
    pub(crate) is_too_large: bool,
    /// The JSON of a key without `key_hex`.
    printed_key: Option<Box<RawValue>>,
    /// Whether the line has no `value_hex`.
    has_printed_value: bool,
}

/// The fields that `import` needs.
#[derive(Deserialize)]
#[serde(expecting = "an object")]
struct Line<'a> {
    collection: Option<String>,
    kind: Option<String>,
    types: Option<String>,
    #[serde(borrow, default, deserialize_with = "present")]
    key: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "present")]
    value: Option<&'a RawValue>,
    key_hex: Option<String>,
    value_hex: Option<String>,
    /// Only `watch` and `subscribe` print it.
    event: Option<IgnoredAny>,
    ticks_left: Option<u64>,
    #[serde(default)]
    owned: bool,
    #[serde(default)]
    indexed: bool,
}

struct Types {
    key: Type,
    value: Type,
    /// Only for a record.
    fields: Option<Shape>,
}

/// A value needs two digits per byte, and its JSON up to six characters.
const MAX_LINE_BYTES: usize = 8 * MAX_VALUE_BYTES + (1 << 20);
/// The fields of a dump that an import does not need.
const UNUSED_FIELDS: [&str; 2] = ["index", "job"];
const MAX_IGNORED_FIELDS: usize = 10;
const IS_ARRAY: &str = "it is not an object, but an array, which `jq -c '.[]'` converts";

impl Item {
    pub(crate) fn given_key(&self) -> GivenKey {
        let printed = self.printed_key.as_ref().and_then(|text| text.get().parse().ok());
        GivenKey { data: Data(self.key.clone()), printed }
    }

    pub(crate) fn has_value(&self, stored: Vec<u8>) -> bool {
        stored == self.value
            || self.has_printed_value && Data(stored).looks_like(&Data(self.value.clone()))
    }
}

impl Line<'_> {
    /// Returns the kind and the types of the collection.
    fn kind_and_shape(&self) -> Result<(&str, Option<Shape>)> {
        if let (Some(kind), Some(_), Some(_)) = (&self.kind, &self.key_hex, &self.value_hex) {
            return Ok((kind, self.types.clone().map(Shape::new)));
        }
        if self.event.is_some() {
            return Err(foreign("the line is an event"));
        }

        let kind = self.kind.as_deref().unwrap_or("map");
        let types = match kind {
            "map" => "CBOR => CBOR",
            "queue" => "CBOR",
            _ => return Err(foreign("this kind needs `key_hex` and `value_hex`")),
        };
        if self.types.as_ref().is_some_and(|stated| Shape::new(stated).main() != types) {
            return Err(foreign("other types than CBOR need `key_hex` and `value_hex`"));
        }
        Ok((kind, Some(Shape::new(self.types.as_deref().unwrap_or(types)))))
    }
}

impl Dumped {
    /// Returns the bytes of a key or a value, or `None` if its JSON is too large.
    fn bytes_of(&self, role: Role, line: &Line<'_>, known: &Type) -> Result<Option<Vec<u8>>> {
        let (field, digits, printed) = match role {
            Role::Key => ("key", &line.key_hex, line.key),
            Role::Value => ("value", &line.value_hex, line.value),
        };
        let printed = match (digits, printed) {
            (Some(digits), _) => return from_hex(field, digits, known, printed).map(Some),
            (None, Some(printed)) => printed,
            (None, None) if role == Role::Key && self.kind == "queue" => {
                return Ok(Some(Vec::new()));
            }
            (None, None) => return Err(foreign(&format!("the line has no `{field}`"))),
        };

        let numbers = if role == Role::Key { Numbers::AsTyped } else { Numbers::ByValue };
        let refusal = match check_json(numbers, field, printed.get()) {
            Ok(data) => return Ok(Some(data.0)),
            Err(Mistake::TooLarge) => return Ok(None),
            Err(Mistake::Invalid(error)) => format!("{field}: {error}"),
            Err(Mistake::Number(change)) => {
                format!("{change}; write that number, or make it a string")
            }
            Err(Mistake::RepeatedName) => {
                format!("an object in the {field} repeats a name; remove one of those fields")
            }
        };
        Err(Code::BadFile.with(refusal))
    }
}

impl Types {
    fn new(kind: &str, shape: Option<&Shape>) -> Self {
        let (key, value) = Type::of_contents(shape.map_or("?", Shape::main));
        match kind {
            "record" => Self { key: Type::Text, value, fields: shape.cloned() },
            _ => Self { key, value, fields: None },
        }
    }

    fn of_value(&self, key: &[u8]) -> Cow<'_, Type> {
        match self.fields.as_ref().and_then(|record| record.field(key)) {
            Some(field) => Cow::Owned(Type::of(field)),
            None => Cow::Borrowed(&self.value),
        }
    }
}

pub(crate) fn lines_of(collection: Contents<'_>) -> impl Iterator<Item = Value> {
    let kind = collection.kind().to_string();
    let shape = collection.exported_shape();
    let types = Types::new(&kind, shape.as_ref());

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
            ("value", decode(&types.of_value(&item.key), &item.value)),
            ("types", shape.as_ref().map(|shape| shape.as_str().into())),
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

/// Reads and checks a whole dump. `default_name` is for the lines without a collection.
pub(crate) fn read(source: impl Read, default_name: Option<&str>) -> Result<Dump> {
    let mut source = text::in_utf8(source);
    let mut dump = Dump::new();
    for number in 1.. {
        let at_line = |failure: Failure| failure.at(&format!("line {number}"));
        let Some(line) = next_line(&mut source).map_err(unreadable).map_err(at_line)? else {
            break;
        };
        add(&mut dump, number, &line, default_name).map_err(at_line)?;
    }

    if dump.is_empty() {
        return Err(Code::BadFile.with("the dump is empty"));
    }
    Ok(dump)
}

fn next_line(source: &mut impl BufRead) -> io::Result<Option<String>> {
    let invalid = |reason| io::Error::new(ErrorKind::InvalidData, reason);
    match source.fill_buf()?.first() {
        None => return Ok(None),
        // A wrong file may have no line break at all.
        Some(b'[') => return Err(invalid(IS_ARRAY)),
        Some(first) if first.is_ascii_graphic() && *first != b'{' => {
            return Err(invalid("it is not an object"));
        }
        Some(_) => {}
    }

    let line = limited::read_line(source, MAX_LINE_BYTES)?;
    text::decode(&line).map(Some)
}

fn add(dump: &mut Dump, number: usize, text: &str, default_name: Option<&str>) -> Result<()> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(());
    }
    let (line, ignored) = parse(text)?;
    let Some(name) = line.collection.as_deref().or(default_name) else {
        return Err(foreign("the line has no `collection`, so pass --collection"));
    };

    let (kind, shape) = line.kind_and_shape()?;
    let collection = dump.entry(name.into()).or_insert_with(|| Dumped {
        kind: kind.into(),
        shape: shape.clone(),
        has_index: line.indexed,
        items: Vec::new(),
        owned: 0,
        ignored: BTreeSet::new(),
        types: Types::new(kind, shape.as_ref()),
    });
    if collection.kind != kind
        || collection.shape.as_ref().map(Shape::main) != shape.as_ref().map(Shape::main)
    {
        return Err(
            Code::BadFile.with("an earlier line gives the collection another kind or other types")
        );
    }

    let room = MAX_IGNORED_FIELDS - collection.ignored.len();
    let new_fields: Vec<String> =
        ignored.difference(&collection.ignored).take(room).cloned().collect();
    collection.ignored.extend(new_fields);

    let key = collection.bytes_of(Role::Key, &line, &collection.types.key)?;
    let of_value = collection.types.of_value(key.as_deref().unwrap_or_default());
    let bytes = key.zip(collection.bytes_of(Role::Value, &line, &of_value)?);
    let is_too_large = bytes.is_none();
    let (key, value) = bytes.unwrap_or_default();
    let item = Item {
        line: number,
        key,
        value,
        time_left: line.ticks_left.map(Ticks::new),
        is_too_large,
        printed_key: line
            .key
            .filter(|_| line.key_hex.is_none() && !is_too_large)
            .map(RawValue::to_owned),
        has_printed_value: line.value_hex.is_none(),
    };
    if line.owned {
        collection.owned += 1;
    } else {
        collection.items.push(item);
    }
    Ok(())
}

/// Returns a line with the names of its first unknown fields.
fn parse(text: &str) -> Result<(Line<'_>, BTreeSet<String>)> {
    if text.starts_with('[') {
        return Err(foreign(IS_ARRAY));
    }

    let mut ignored = BTreeSet::new();
    let mut parser = serde_json::Deserializer::from_str(text);
    let line = serde_ignored::deserialize(&mut parser, |path| {
        let name = path.to_string();
        if !UNUSED_FIELDS.contains(&&*name) && ignored.len() < MAX_IGNORED_FIELDS {
            ignored.insert(name);
        }
    });

    match line.and_then(|line| parser.end().map(|()| line)) {
        Ok(line) => Ok((line, ignored)),
        Err(error) => {
            let advice = if error.is_eof() {
                "; if the file is indented JSON, `jq -c .` converts it"
            } else {
                ""
            };
            Err(foreign(&format!(
                "{}{advice}",
                error.to_string().replace("line 1 column", "column")
            )))
        }
    }
}

/// Distinguishes `null` from a missing field.
fn present<'de, D: Deserializer<'de>>(
    field: D,
) -> std::result::Result<Option<&'de RawValue>, D::Error> {
    Deserialize::deserialize(field).map(Some)
}

/// Fails if the readable form was edited, since the import would ignore that edit.
fn from_hex(
    field: &str,
    digits: &str,
    known: &Type,
    printed: Option<&RawValue>,
) -> Result<Vec<u8>> {
    let bytes =
        hex::decode(digits).map_err(|error| Code::BadFile.with(format!("{field}_hex: {error}")))?;
    // No server accepts the largest values, so they are not compared.
    if let Some(printed) = printed.filter(|_| bytes.len() <= MAX_VALUE_BYTES)
        && decode(known, &bytes).is_some_and(|stored| is_edited(&stored, printed.get()))
    {
        return Err(Code::BadFile.with(format!(
            "`{field}` differs from `{field}_hex`; remove `{field}` to import the bytes, or, in CBOR, `{field}_hex` to import the JSON"
        )));
    }
    Ok(bytes)
}

fn is_edited(stored: &Value, printed: &str) -> bool {
    // No filter makes a text that much longer, and its tree would fill the memory.
    if printed.len() > 1 << 20 && printed.len() > 8 * stored.to_string().len() {
        return true;
    }
    // The deepest values exceed the limit of the parser, and are not compared.
    printed.parse().is_ok_and(|shown| !is_alike(stored, &shown))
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
    let is_foreign = matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::FileTooLarge);
    if is_foreign { foreign(&error.to_string()) } else { error.into() }
}

fn foreign(reason: &str) -> Failure {
    Code::BadFile.with(format!(
        "{reason}; expected the uncompressed output of `hamok dump` or `hamok get`, with one object per line"
    ))
}
