//! The messages in frames, and a notation for them.
//!
//! In `[Set [['key' 'x*900']] 7 null]`, a word is a text, and quotes enclose bytes. `'x*900'` repeats its byte.

use std::fmt;
use std::ops::Index;

use super::field;

/// The part of CBOR that the protocol uses.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Item {
    #[default]
    Null,
    Flag(bool),
    Number(u64),
    Negative(u64),
    Bytes(Vec<u8>),
    Text(String),
    List(Vec<Item>),
}

/// Encodes the messages in a notation.
#[cfg(test)]
pub(crate) fn frame(mut notation: &str) -> hamok::codecs::Bytes {
    let mut bytes = Vec::new();
    while let Some(message) = Item::parse(&mut notation) {
        message.encode(&mut bytes);
    }
    assert!(notation.is_empty(), "a bracket is closed too often");
    bytes.into()
}

/// Returns what follows the first occurrence of `part`.
pub(crate) fn find<'a>(frame: &'a [u8], part: &[u8]) -> Option<&'a [u8]> {
    // Comparing the first byte separately is faster.
    let at = frame.windows(part.len()).position(|window| window[0] == part[0] && window == part)?;
    Some(&frame[at + part.len()..])
}

impl Item {
    /// Returns the messages of a frame, or `None` if it is malformed.
    pub(crate) fn decode_all(mut frame: &[u8]) -> Option<Vec<Self>> {
        let mut messages = Vec::new();
        while !frame.is_empty() {
            messages.push(Self::decode(&mut frame)?);
        }
        Some(messages)
    }

    /// Takes the first item from the bytes.
    pub(crate) fn decode(bytes: &mut &[u8]) -> Option<Self> {
        let first = *bytes.split_off_first()?;
        let mut number = u64::from(first & 31);
        if number >= 24 {
            let digits = bytes.split_off(..1 << (number - 24))?;
            number = digits.iter().fold(0, |sum, digit| sum << 8 | u64::from(*digit));
        }

        Some(match (first >> 5, number) {
            (0, _) => Self::Number(number),
            (1, _) => Self::Negative(number),
            (2, _) => Self::Bytes(bytes.split_off(..number as usize)?.to_vec()),
            (3, _) => Self::Text(str::from_utf8(bytes.split_off(..number as usize)?).ok()?.into()),
            (4, _) => Self::List((0..number).map(|_| Self::decode(bytes)).collect::<Option<_>>()?),
            (7, 20 | 21) => Self::Flag(number == 21),
            (7, 22) => Self::Null,
            _ => return None,
        })
    }

    /// Returns the name of a variant. It is empty for other items.
    pub(crate) fn name(&self) -> &str {
        self[field::VARIANT_NAME].text()
    }

    pub(crate) fn text(&self) -> &str {
        if let Self::Text(text) = self { text } else { "" }
    }

    pub(crate) fn items(&self) -> &[Self] {
        if let Self::List(items) = self { items } else { &[] }
    }

    pub(crate) fn optional(&self) -> Option<u64> {
        if let Self::Number(number) = self { Some(*number) } else { None }
    }

    #[track_caller]
    pub(crate) fn number(&self) -> u64 {
        self.optional().expect("the protocol has a number here")
    }

    fn parse(notation: &mut &str) -> Option<Self> {
        *notation = notation.trim_start();
        if let Some(rest) = notation.strip_prefix('[') {
            *notation = rest;
            let items = std::iter::from_fn(|| Self::parse(notation)).collect();
            *notation = notation.strip_prefix(']').expect("each bracket is closed");
            return Some(Self::List(items));
        }

        let (word, rest) = notation.split_at(notation.find([' ', ']']).unwrap_or(notation.len()));
        *notation = rest;
        Some(match word {
            "" => return None,
            "null" => Self::Null,
            "true" | "false" => Self::Flag(word == "true"),
            _ if word.starts_with('\'') => {
                let word = word.trim_matches('\'');
                let (bytes, count) = word.split_once('*').unwrap_or((word, "1"));
                Self::Bytes(bytes.as_bytes().repeat(count.parse().expect("a count follows a star")))
            }
            _ => word.parse().map_or_else(|_| Self::Text(word.into()), Self::Number),
        })
    }

    #[cfg(test)]
    fn encode(&self, out: &mut Vec<u8>) {
        let (major, number, bytes): (u8, u64, &[u8]) = match self {
            Self::Number(number) => (0, *number, &[]),
            Self::Negative(number) => (1, *number, &[]),
            Self::Bytes(bytes) => (2, bytes.len() as u64, bytes),
            Self::Text(text) => (3, text.len() as u64, text.as_bytes()),
            Self::List(items) => (4, items.len() as u64, &[]),
            Self::Flag(flag) => (7, 20 + u64::from(*flag), &[]),
            Self::Null => (7, 22, &[]),
        };

        // With one form for all larger numbers, each further byte of a value adds one byte to its frame.
        if number < 24 {
            out.push(major << 5 | number as u8);
        } else {
            out.push(major << 5 | 27);
            out.extend(number.to_be_bytes());
        }
        out.extend(bytes);
        for item in self.items() {
            item.encode(out);
        }
    }
}

/// An element that does not exist is [`Item::Null`].
impl Index<usize> for Item {
    type Output = Self;

    fn index(&self, position: usize) -> &Self {
        self.items().get(position).unwrap_or(&Self::Null)
    }
}

/// Compares an item with a notation.
impl PartialEq<&str> for Item {
    fn eq(&self, notation: &&str) -> bool {
        Self::parse(&mut { *notation }).as_ref() == Some(self)
    }
}

impl fmt::Debug for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Flag(flag) => write!(f, "{flag}"),
            Self::Number(number) => write!(f, "{number}"),
            Self::Negative(number) => write!(f, "{}", -1 - i128::from(*number)),
            Self::Bytes(bytes) if bytes.len() > 40 => write!(f, "({} bytes)", bytes.len()),
            Self::Bytes(bytes) => write!(f, "'{}'", bytes.escape_ascii()),
            Self::Text(text) => f.write_str(text),
            Self::List(items) => {
                let items = Vec::from_iter(items.iter().map(|item| format!("{item:?}")));
                write!(f, "[{}]", items.join(" "))
            }
        }
    }
}
