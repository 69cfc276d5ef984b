//! The types of all collections, with which keys and values become text.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::collections::untyped::decoding::Type;
use crate::types::{Bytes, KeyValue, Shape, SortedMap};

/// The types of the collections that a program has used. The last ones that were added count.
#[derive(Debug, Default)]
pub struct Catalog {
    collections: SortedMap<String, Types>,
}

#[derive(Debug, Default)]
pub(super) struct Types {
    key: Type,
    value: Type,
    /// Those of the fields of a record, by the names of their parts.
    fields: SortedMap<String, Type>,
    /// That of the results of jobs.
    result: Type,
}

/// A call, a change or a read as text.
#[derive(Clone, Debug, Default)]
pub struct Description {
    /// For example `points.add(4, 10)`.
    pub text: String,
    /// What the call has returned. Empty if it returns nothing.
    pub result: String,
    /// What it reads or changes.
    pub keys: Vec<Key>,
    /// Its effect on the collection. Calls only list the effects that cause no event.
    pub edits: Vec<Edit>,
    /// How it depends on the stored data.
    pub nature: Nature,
}

/// How a call or a change depends on the stored data. The default describes a plain `set`.
#[derive(Clone, Debug, Default)]
pub struct Nature {
    /// The keys whose values decide whether it takes effect.
    pub checked: Vec<Key>,
    /// Whether it changes the data again if it is repeated.
    pub accumulates: bool,
    /// Whether its entries end with its process.
    pub is_owned: bool,
    /// Whether it publishes an event.
    pub publishes: bool,
    /// Whether it changes who receives events.
    pub subscribes: bool,
    /// Whether a job has used up its attempts.
    pub gives_up: bool,
}

/// A part of a collection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The name of the collection.
    pub collection: String,
    /// A key, a field, a job, the name of an event, or a value of a queue.
    pub text: String,
    /// Whether this stands for all keys that begin with `text`.
    pub is_prefix: bool,
}

/// A change of the contents of a collection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// Sets the value of a key.
    Set(String, String),
    /// Sets the state of a job.
    Mark(String, String),
    /// Removes a key.
    Remove(String),
    /// Adds a value to the end of a queue.
    Push(String),
    /// Removes the first value of a queue.
    Pop,
    /// Removes everything.
    Clear,
}

/// Shows the data of one collection, and collects the keys that it has shown.
pub(super) struct Printer<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) name: &'a str,
    /// Whether the keys are fields of a record or names of events.
    pub(super) has_text_keys: bool,
    pub(super) keys: Vec<Key>,
    pub(super) edits: Vec<Edit>,
    pub(super) nature: Nature,
    /// Whether the call checks the values of its keys.
    pub(super) is_conditional: bool,
    types: &'a Types,
}

impl Catalog {
    /// Sets the types of a collection.
    pub fn add_shape(&mut self, collection: &str, shape: &Shape) {
        let types = self.types_mut(collection);
        if !shape.main().is_empty() {
            (types.key, types.value) = Type::of_contents(shape.main());
        }
        if shape.is_cbor() {
            types.result = Type::of(Shape::CBOR);
        }

        for (name, text) in shape.parts() {
            if name == Shape::RESULT {
                types.result = Type::of(text);
            } else {
                types.fields.insert(name.into(), Type::of(text));
            }
        }
    }

    fn types_mut(&mut self, collection: &str) -> &mut Types {
        self.collections.entry(collection.into()).or_default()
    }

    pub(super) fn printer<'a>(&'a self, name: &'a str) -> Printer<'a> {
        static UNKNOWN: Types = Types {
            key: Type::Unknown,
            value: Type::Unknown,
            fields: SortedMap::new(),
            result: Type::Unknown,
        };
        Printer {
            catalog: self,
            name,
            has_text_keys: false,
            keys: Vec::new(),
            edits: Vec::new(),
            nature: Nature::default(),
            is_conditional: false,
            types: self.collections.get(name).unwrap_or(&UNKNOWN),
        }
    }
}

impl Key {
    /// Returns the key that stands for a whole collection.
    #[must_use]
    pub fn all(collection: &str) -> Self {
        Self { collection: collection.into(), text: String::new(), is_prefix: true }
    }

    /// Returns whether both contain the same entry.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        let contains =
            |wide: &Self, narrow: &Self| wide.is_prefix && narrow.text.starts_with(&wide.text);
        self.collection == other.collection
            && (self.text == other.text || contains(self, other) || contains(other, self))
    }
}

impl Printer<'_> {
    pub(super) fn key(&mut self, key: &[u8]) -> String {
        self.concerns(self.key_text(key))
    }

    /// Shows a key without collecting it.
    pub(super) fn key_text(&self, key: &[u8]) -> String {
        show(if self.has_text_keys { &Type::Text } else { &self.types.key }, key)
    }

    pub(super) fn prefix(&mut self, prefix: &[u8]) -> String {
        if self.types.key.decode(prefix).is_some() {
            return self.key(prefix);
        }

        let text = self.types.key.start_of_tuple(prefix);
        let shown = format!("{}..", text.get(1..).unwrap_or_default());
        self.keys.push(Key { text, ..Key::all(self.name) });
        shown
    }

    /// Collects a key, and returns it.
    pub(super) fn concerns(&mut self, text: String) -> String {
        self.keys.push(Key { collection: self.name.into(), text: text.clone(), is_prefix: false });
        text
    }

    pub(super) fn value(&self, value: &[u8]) -> String {
        show(&self.types.value, value)
    }

    pub(super) fn result(&self, result: &[u8]) -> String {
        show(&self.types.result, result)
    }

    /// Shows a value that also identifies what a call concerns, as in a queue.
    pub(super) fn item(&mut self, value: &[u8]) -> String {
        self.concerns(self.value(value))
    }

    pub(super) fn value_of(&self, entry: &KeyValue) -> String {
        match self.types.fields.get(&Shape::name_of_field(entry.key())) {
            Some(field) => show(field, entry.value()),
            None => self.value(entry.value()),
        }
    }

    /// Shows an entry as two arguments.
    pub(super) fn entry(&mut self, entry: &KeyValue) -> String {
        format!("{}, {}", self.key(entry.key()), self.value_of(entry))
    }

    /// Shows entries without collecting their keys.
    pub(super) fn entries(&self, entries: &[KeyValue]) -> String {
        let mut shown = Vec::new();
        for entry in entries {
            shown.push(format!("{}: {}", self.key_text(entry.key()), self.value_of(entry)));
        }
        format!("{{{}}}", shown.join(", "))
    }

    /// Shows a list of keys or items.
    pub(super) fn list(&mut self, all: &[Bytes], show: fn(&mut Self, &[u8]) -> String) -> String {
        let mut shown = Vec::new();
        for bytes in all {
            shown.push(show(self, bytes));
        }
        format!("[{}]", shown.join(", "))
    }

    pub(super) fn finish(mut self, text: String, result: String) -> Description {
        if self.keys.is_empty() {
            self.keys.push(Key::all(self.name));
        }
        self.keys.dedup();
        if self.is_conditional {
            self.nature.checked.clone_from(&self.keys);
        }
        Description { text, result, keys: self.keys, edits: self.edits, nature: self.nature }
    }
}

fn show(known: &Type, bytes: &[u8]) -> String {
    match known.decode(bytes) {
        Some(value) => value.to_string(),
        None => Bytes::copy_from(bytes).to_string(),
    }
}
