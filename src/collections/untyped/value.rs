//! A key or a value without its Rust type.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use cbor4ii::core::Value as Cbor;

use crate::commands::answer::list;
use crate::commands::write_cbor;

/// A decoded key or value. It is displayed like Rust's `Debug`, without the names of types.
#[derive(Debug)]
#[expect(missing_docs, reason = "the variants are those of serde's data model")]
pub enum Value {
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    /// The digits of a number with 128 bits.
    Wide(String),
    Float(f64),
    Text(String),
    Option(Option<Box<Value>>),
    List(Vec<Value>),
    Tuple(Vec<Value>),
    Map(Vec<(Value, Value)>),
    Struct(Vec<(String, Value)>),
    Variant(String, Option<Box<Value>>),
    /// A decoded item, and its encoding.
    Cbor(Cbor, Vec<u8>),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bool(flag) => write!(f, "{flag}"),
            Self::Signed(number) => write!(f, "{number}"),
            Self::Unsigned(number) => write!(f, "{number}"),
            Self::Wide(text) | Self::Variant(text, None) => f.write_str(text),
            Self::Float(number) => write!(f, "{number:?}"),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::Option(None) => f.write_str("None"),
            Self::Option(Some(value)) => write!(f, "Some({value})"),
            Self::List(values) => list(f, "[]", values, |f, value| value.fmt(f)),
            Self::Tuple(values) => list(f, "()", values, |f, value| value.fmt(f)),
            Self::Map(entries) => {
                list(f, "{}", entries, |f, (key, value)| write!(f, "{key}: {value}"))
            }
            Self::Struct(fields) => {
                list(f, "{}", fields, |f, (name, value)| write!(f, "{name}: {value}"))
            }
            Self::Variant(name, Some(content)) => {
                let space = if matches!(**content, Self::Struct(_)) { " " } else { "" };
                write!(f, "{name}{space}{content}")
            }
            Self::Cbor(item, _) => write_cbor(f, item),
        }
    }
}
