//! Describes the type of a key by what CBOR stores of it.
//!
//! Two types with the same description find each other's keys. So all integers are `int`. Each variant of an enum is
//! described separately, so an enum can get further variants. See [`Shape::fit`].

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::de::DeserializeOwned;

use super::trace::{Compound, Part, shortened, trace_parts};
use crate::types::Shape;

/// Returns the names and the texts of the parts that describe a key.
pub(super) fn describe_keys<K: DeserializeOwned>() -> Vec<(String, String)> {
    describe(trace_parts::<K>())
}

fn describe(key: Part) -> Vec<(String, String)> {
    let mut parts = Vec::new();
    add(key, Shape::KEY.into(), &mut parts);
    parts.reverse();
    parts
}

fn add(mut part: Part, name: String, parts: &mut Vec<(String, String)>) {
    simplify(&mut part, &name, parts);

    // A type that accepts any value has no description.
    let text = shortened(part.to_string());
    if text != Shape::UNTRACED {
        parts.push((name, text));
    }
}

/// Removes what CBOR does not store, and moves the variants of enums to `parts`.
fn simplify(part: &mut Part, path: &str, parts: &mut Vec<(String, String)>) {
    match part {
        Part::Unknown => {}
        Part::Simple(name) => *name = stored_as(name).to_string().into(),
        Part::Compound(Compound::Enum, variants) => {
            for (variant, content) in variants.drain(..) {
                add(content, format!("{path}::{}", variant.escape_debug()), parts);
            }
            *part = Part::Simple("enum".into());
        }
        Part::Compound(_, elements) => {
            for (position, (_, element)) in elements.iter_mut().enumerate() {
                simplify(element, &format!("{path}.{position}"), parts);
            }
        }
    }
}

fn stored_as(simple: &str) -> &str {
    match simple {
        "u8" | "u16" | "u32" | "u64" | "u128" | "i8" | "i16" | "i32" | "i64" | "i128" => "int",
        "char" => "String",
        // A variant without content.
        "" => "unit",
        // The list of numbers is `[int]`.
        "[u8]" => "bytes",
        // The sorted numbers of one class have the same codes.
        "Ascending<u8>" | "Ascending<u16>" | "Ascending<u32>" => "Ascending<u64>",
        "Ascending<i8>" | "Ascending<i16>" | "Ascending<i32>" => "Ascending<i64>",
        "Ascending<f32>" => "Ascending<f64>",
        "Descending<u8>" | "Descending<u16>" | "Descending<u32>" => "Descending<u64>",
        "Descending<i8>" | "Descending<i16>" | "Descending<i32>" => "Descending<i64>",
        "Descending<f32>" => "Descending<f64>",
        other => other,
    }
}
