//! The values that pass between TypeScript and the engine. `js/src/engine/values.ts` is the other side.
//!
//! A value is a tag, followed by a 64-bit float or by a length of 32 bits and the content. Numbers are
//! little-endian. Ids are decimal text, since a float has only 53 bits.

use std::vec::IntoIter;

use hamok::{NodeId, Ticks};

use crate::error::Error;

/// A value of JavaScript.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// `undefined`.
    Nothing,
    /// A boolean.
    Flag(bool),
    /// A number.
    Number(f64),
    /// A `Uint8Array`.
    Bytes(Vec<u8>),
    /// A string.
    Text(String),
    /// An array.
    List(Vec<Value>),
}

/// Returns a [`Value::List`] of everything that converts into a value.
#[macro_export]
macro_rules! list {
    ($($item:expr),* $(,)?) => {
        $crate::Value::List(vec![$($crate::Value::from($item)),*])
    };
}

const NOTHING: u8 = 0;
const FALSE: u8 = 1;
const TRUE: u8 = 2;
const NUMBER: u8 = 3;
const BYTES: u8 = 4;
const TEXT: u8 = 5;
const LIST: u8 = 6;

impl Value {
    /// Returns a list of these items.
    pub fn list<T: Into<Self>>(items: impl IntoIterator<Item = T>) -> Self {
        Self::List(items.into_iter().map(Into::into).collect())
    }

    /// Returns a number that needs all of its 64 bits.
    #[must_use]
    pub fn id(id: u64) -> Self {
        Self::Text(id.to_string())
    }

    /// Adds the encoding to `to`.
    pub fn write(&self, to: &mut Vec<u8>) {
        match self {
            Self::Nothing => to.push(NOTHING),
            Self::Flag(flag) => to.push(if *flag { TRUE } else { FALSE }),
            Self::Number(number) => {
                to.push(NUMBER);
                to.extend_from_slice(&number.to_le_bytes());
            }
            Self::Bytes(bytes) => write_content(BYTES, bytes, to),
            Self::Text(text) => write_content(TEXT, text.as_bytes(), to),
            Self::List(items) => {
                write_head(LIST, items.len(), to);
                items.iter().for_each(|item| item.write(to));
            }
        }
    }

    /// Adds the encoding of a list that begins with `name`, without allocating that list.
    pub(crate) fn write_named(name: &str, items: &[Self], to: &mut Vec<u8>) {
        write_head(LIST, 1 + items.len(), to);
        write_content(TEXT, name.as_bytes(), to);
        items.iter().for_each(|item| item.write(to));
    }

    /// Removes one value from the beginning of `from` if it is a `Uint8Array`.
    pub(crate) fn read_bytes<'a>(from: &mut &'a [u8]) -> Option<&'a [u8]> {
        *from = from.strip_prefix(&[BYTES])?;
        read_content(from)
    }

    /// Removes one value from the beginning of `from`.
    pub fn read(from: &mut &[u8]) -> Option<Self> {
        Some(match *from.split_off_first()? {
            NOTHING => Self::Nothing,
            tag @ (FALSE | TRUE) => Self::Flag(tag == TRUE),
            NUMBER => Self::Number(f64::from_le_bytes(from.split_off(..8)?.try_into().ok()?)),
            BYTES => Self::Bytes(read_content(from)?.to_vec()),
            TEXT => Self::Text(String::from_utf8(read_content(from)?.to_vec()).ok()?),
            LIST => {
                let length = read_length(from)?;
                let mut items = Vec::with_capacity(length.min(from.len()));
                for _ in 0..length {
                    items.push(Self::read(from)?);
                }
                Self::List(items)
            }
            _ => return None,
        })
    }
}

fn write_head(tag: u8, length: usize, to: &mut Vec<u8>) {
    let [a, b, c, d] = u32::try_from(length).expect("memory has 32 bits").to_le_bytes();
    to.extend_from_slice(&[tag, a, b, c, d]);
}

fn write_content(tag: u8, content: &[u8], to: &mut Vec<u8>) {
    write_head(tag, content.len(), to);
    to.extend_from_slice(content);
}

fn read_length(from: &mut &[u8]) -> Option<usize> {
    usize::try_from(u32::from_le_bytes(from.split_off(..4)?.try_into().ok()?)).ok()
}

fn read_content<'a>(from: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = read_length(from)?;
    from.split_off(..length)
}

/// The items of a list, which are taken from its beginning. Missing ones are `undefined`.
#[derive(Clone, Debug)]
pub struct Arguments(IntoIter<Value>);

impl Arguments {
    /// Returns the items of a list.
    ///
    /// # Errors
    /// If the value is no list.
    pub fn of(value: Value) -> Result<Self, Error> {
        let Value::List(items) = value else { return Err(Error::expected("an array")) };
        Ok(Self(items.into_iter()))
    }

    pub(crate) fn value(&mut self) -> Value {
        self.0.next().unwrap_or(Value::Nothing)
    }

    pub(crate) fn list(&mut self) -> Result<Self, Error> {
        Self::of(self.value())
    }

    pub(crate) fn flag(&mut self) -> bool {
        matches!(self.value(), Value::Flag(true))
    }

    /// Takes a number or an id. Infinity is the largest number.
    pub(crate) fn number(&mut self) -> Result<u64, Error> {
        match self.value() {
            Value::Number(number) if number >= 0.0 => Some(number as u64),
            Value::Text(text) => text.parse().ok(),
            _ => None,
        }
        .ok_or_else(|| Error::expected("a number from 0 to 2^64 - 1"))
    }

    pub(crate) fn small<T: TryFrom<u64>>(&mut self) -> Result<T, Error> {
        T::try_from(self.number()?).map_err(|_| Error::expected("a smaller number"))
    }

    pub(crate) fn ticks(&mut self) -> Result<Ticks, Error> {
        self.number().map(Ticks::new)
    }

    pub(crate) fn node(&mut self) -> Result<NodeId, Error> {
        self.number().map(NodeId::new)
    }

    pub(crate) fn bytes(&mut self) -> Result<Vec<u8>, Error> {
        let Value::Bytes(bytes) = self.value() else { return Err(Error::expected("a Uint8Array")) };
        Ok(bytes)
    }

    pub(crate) fn text(&mut self) -> Result<String, Error> {
        let Value::Text(text) = self.value() else { return Err(Error::expected("a string")) };
        Ok(text)
    }

    /// Takes an argument that may be `undefined`.
    pub(crate) fn optional<T>(&mut self, take: Take<T>) -> Result<Option<T>, Error> {
        if matches!(self.0.as_slice(), [] | [Value::Nothing, ..]) {
            self.0.next();
            return Ok(None);
        }
        take(self).map(Some)
    }

    /// Takes a list, and calls `take` until it is empty.
    pub(crate) fn each<T>(&mut self, take: Take<T>) -> Result<Vec<T>, Error> {
        let (mut items, mut taken) = (self.list()?, Vec::new());
        while !items.is_empty() {
            taken.push(take(&mut items)?);
        }
        Ok(taken)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.len() == 0
    }
}

type Take<T> = fn(&mut Arguments) -> Result<T, Error>;
