//! Describes the types, fields and variants that a type deserializes.
//!
//! The type is deserialized many times, each time up to one simple type that is not known yet, where
//! the attempt is aborted. So this needs no valid value, and it reaches all variants of an enum and
//! the contents of options and lists.

use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::any::type_name;
use core::fmt;
use core::iter::repeat_n;
use core::mem::replace;

use serde::de::value::StrDeserializer;
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};
use xxhash_rust::xxh3::xxh3_64;

/// Returns a description of a type. Types with equal descriptions have the same postcard encoding.
///
/// Collections store the description, so it must stay the same in later versions of this library.
/// The names of types are not part of it, except for `Ascending` and `Descending`.
///
/// Where the description contains `?`, the type rejects the values that tracing needs, and what follows is
/// not described. A very long description is shortened.
pub(super) fn trace<T: DeserializeOwned>() -> String {
    shortened(trace_parts::<T>().to_string())
}

/// Describes each field of a struct as [`trace`] describes the type of that field.
pub(super) fn trace_fields<T: DeserializeOwned>() -> Vec<(&'static str, String)> {
    let Part::Compound(Compound::Struct, fields) = trace_from::<T>(Root::Omitted) else {
        return Vec::new();
    };
    fields.into_iter().map(|(name, part)| (name, shortened(part.to_string()))).collect()
}

pub(super) fn trace_parts<T: DeserializeOwned>() -> Part {
    trace_from::<T>(Root::Included)
}

fn trace_from<T: DeserializeOwned>(start: Root) -> Part {
    let mut root = Part::Unknown;
    for _ in 0..MAX_ATTEMPTS {
        if root.is_known() {
            break;
        }
        let mut attempt = Attempt { enclosing: Vec::new(), root: start, has_found: false };
        drop(T::deserialize(Tracer { part: &mut root, attempt: &mut attempt }));
        if !attempt.has_found {
            root.give_up();
        }
    }
    root
}

pub(super) fn shortened(mut text: String) -> String {
    if text.len() > MAX_TEXT {
        let digest = xxh3_64(text.as_bytes());
        let mut boundaries = (0..=MAX_TEXT).rev().filter(|at| text.is_char_boundary(*at));
        text.truncate(boundaries.next().unwrap_or(0));
        text.push_str(&alloc::format!("… #{digest:016x}"));
    }
    text
}

/// A type, as far as it is known.
#[derive(Debug, PartialEq)]
pub(super) enum Part {
    Unknown,
    Simple(Cow<'static, str>),
    Compound(Compound, Vec<(&'static str, Part)>),
}

/// How a type consists of others.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Compound {
    Option,
    List,
    Map,
    Tuple,
    Struct,
    Enum,
}

/// Whether the outermost struct counts as an enclosing type of its fields.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Root {
    Included,
    Omitted,
}

#[derive(Debug)]
struct Attempt {
    root: Root,
    /// The visitors of the types that contain the current one. They identify the types.
    enclosing: Vec<&'static str>,
    /// Whether something was found that was unknown before.
    has_found: bool,
}

/// Deserializes one part.
struct Tracer<'a> {
    part: &'a mut Part,
    attempt: &'a mut Attempt,
}

/// Leads from a compound type to its first part that is not known.
struct Step<'a> {
    compound: Compound,
    name: &'static str,
    position: usize,
    tracer: Option<Tracer<'a>>,
}

/// Ends an attempt.
#[derive(Debug)]
struct Aborted;

impl Part {
    fn is_known(&self) -> bool {
        match self {
            Self::Unknown => false,
            Self::Simple(_) => true,
            Self::Compound(_, parts) => parts.iter().all(|(_, part)| part.is_known()),
        }
    }

    /// Completes the first unknown part, which cannot be traced.
    fn give_up(&mut self) {
        match self {
            Self::Unknown => *self = Self::Simple("?".into()),
            Self::Simple(_) => {}
            Self::Compound(_, parts) => {
                let unknown = parts.iter_mut().find(|(_, part)| !part.is_known());
                unknown.into_iter().for_each(|(_, part)| part.give_up());
            }
        }
    }
}

impl<'a> Tracer<'a> {
    fn simple<T>(self, name: impl Into<Cow<'static, str>>) -> Result<T, Aborted> {
        if *self.part == Part::Unknown {
            *self.part = Part::Simple(name.into());
            self.attempt.has_found = true;
        }
        Err(Aborted)
    }

    /// Enters a part of a type.
    fn enter_part(
        self,
        compound: Compound,
        names: impl Iterator<Item = &'static str>,
    ) -> Result<Step<'a>, Aborted> {
        let Self { part, attempt } = self;
        if *part == Part::Unknown {
            *part = Part::Compound(compound, names.map(|name| (name, Part::Unknown)).collect());
            attempt.has_found = true;
        }
        let Part::Compound(_, parts) = part else { return Err(Aborted) };
        let position = parts.iter().position(|(_, part)| !part.is_known()).ok_or(Aborted)?;
        let name = parts[position].0;
        let tracer = Some(Tracer { part: &mut parts[position].1, attempt });
        Ok(Step { compound, name, position, tracer })
    }

    /// Enters the type with this visitor.
    fn enter<V>(
        self,
        compound: Compound,
        names: impl Iterator<Item = &'static str>,
    ) -> Result<Step<'a>, Aborted> {
        self.unless_recursive::<V>()?.enter_part(compound, names)
    }

    /// Aborts at a type that contains itself. It is not described again: a number gives the distance
    /// in levels.
    fn unless_recursive<V>(self) -> Result<Self, Aborted> {
        let (visitor, enclosing) = (type_name::<V>(), &mut self.attempt.enclosing);
        let above = enclosing.iter().rev().position(|enclosing| *enclosing == visitor);
        enclosing.push(visitor);
        match above {
            Some(levels) => self.simple(alloc::format!("^{}", levels + 1)),
            None => Ok(self),
        }
    }
}

impl Step<'_> {
    fn trace<'de, T>(&mut self, seed: impl DeserializeSeed<'de>) -> Result<T, Aborted> {
        if let Some(tracer) = self.tracer.take() {
            drop(seed.deserialize(tracer));
        }
        Err(Aborted)
    }
}

/// Returns a value for an element before the traced one: 0, an empty string and so on.
fn sample<'de, S: DeserializeSeed<'de>>(seed: S) -> Result<S::Value, Aborted> {
    let mut zeros = postcard::Deserializer::from_bytes(&ZEROS);
    seed.deserialize(&mut zeros).map_err(|_| Aborted)
}

/// Returns whether a byte string is part of a sample. A type that rejects the empty string can accept this one.
pub(super) fn is_sample(bytes: &[u8]) -> bool {
    ZEROS.as_ptr_range().contains(&bytes.as_ptr())
}

impl<'de> MapAccess<'de> for Step<'_> {
    type Error = Aborted;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Aborted> {
        match (self.compound, self.position) {
            (Compound::Map, 0) => self.trace(seed),
            (Compound::Map, _) => sample(seed).map(Some),
            (_, _) => seed.deserialize(StrDeserializer::new(self.name)).map(Some),
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Aborted> {
        self.trace(seed)
    }

    // The value of a map can be traced without a valid key.
    fn next_entry_seed<K: DeserializeSeed<'de>, V: DeserializeSeed<'de>>(
        &mut self,
        key: K,
        value: V,
    ) -> Result<Option<(K::Value, V::Value)>, Aborted> {
        match (self.compound, self.position) {
            (Compound::Map, 0) => self.trace(key),
            (Compound::Map, _) => self.trace(value),
            (_, _) => match self.next_key_seed(key)? {
                Some(key) => Ok(Some((key, self.next_value_seed(value)?))),
                None => Ok(None),
            },
        }
    }
}

impl<'de> SeqAccess<'de> for Step<'_> {
    type Error = Aborted;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Aborted> {
        if self.position == 0 {
            return self.trace(seed);
        }
        self.position -= 1;
        sample(seed).map(Some)
    }
}

impl<'de, 'a> EnumAccess<'de> for Step<'a> {
    type Error = Aborted;
    type Variant = Tracer<'a>;

    fn variant_seed<V: DeserializeSeed<'de>>(
        self,
        seed: V,
    ) -> Result<(V::Value, Tracer<'a>), Aborted> {
        let variant = seed.deserialize(StrDeserializer::<Aborted>::new(self.name))?;
        Ok((variant, self.tracer.ok_or(Aborted)?))
    }
}

impl<'de> VariantAccess<'de> for Tracer<'_> {
    type Error = Aborted;

    fn unit_variant(self) -> Result<(), Aborted> {
        self.simple("")
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Aborted> {
        self.enter_part(Compound::Tuple, repeat_n("", 1))?.trace(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Aborted> {
        self.deserialize_tuple(len, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Aborted> {
        visitor.visit_map(self.enter_part(Compound::Struct, fields.iter().copied())?)
    }
}

/// Implements the methods for simple types.
macro_rules! simple {
    ($($method:ident $name:literal)*) => {
        $(fn $method<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Aborted> {
            self.simple($name)
        })*
    };
}

impl<'de> Deserializer<'de> for Tracer<'_> {
    type Error = Aborted;

    simple! {
        deserialize_bool "bool"
        deserialize_i8 "i8"
        deserialize_i16 "i16"
        deserialize_i32 "i32"
        deserialize_i64 "i64"
        deserialize_i128 "i128"
        deserialize_u8 "u8"
        deserialize_u16 "u16"
        deserialize_u32 "u32"
        deserialize_u64 "u64"
        deserialize_u128 "u128"
        deserialize_f32 "f32"
        deserialize_f64 "f64"
        deserialize_char "char"
        deserialize_str "String"
        deserialize_string "String"
        deserialize_bytes "[u8]"
        deserialize_byte_buf "[u8]"
        deserialize_unit "()"
        deserialize_any "?"
        deserialize_identifier "?"
        deserialize_ignored_any "?"
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: V,
    ) -> Result<V::Value, Aborted> {
        self.simple("()")
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Aborted> {
        // Sorted numbers are all strings of 8 bytes, so only their names distinguish them.
        if let Some(name) = name.strip_prefix("hamok::") {
            return self.simple(name);
        }
        visitor.visit_newtype_struct(self.unless_recursive::<V>()?)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Aborted> {
        let step = self.enter::<V>(Compound::Option, repeat_n("", 1))?;
        visitor.visit_some(step.tracer.ok_or(Aborted)?)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Aborted> {
        visitor.visit_seq(self.enter::<V>(Compound::List, repeat_n("", 1))?)
    }

    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Aborted> {
        visitor.visit_seq(self.enter::<V>(Compound::Tuple, repeat_n("", len))?)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Aborted> {
        self.deserialize_tuple(len, visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Aborted> {
        visitor.visit_map(self.enter::<V>(Compound::Map, repeat_n("", 2))?)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Aborted> {
        let names = fields.iter().copied();
        if replace(&mut self.attempt.root, Root::Included) == Root::Included {
            return visitor.visit_map(self.enter::<V>(Compound::Struct, names)?);
        }
        self.attempt.enclosing.clear();
        visitor.visit_map(self.enter_part(Compound::Struct, names)?)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Aborted> {
        visitor.visit_enum(self.enter::<V>(Compound::Enum, variants.iter().copied())?)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (compound, parts) = match self {
            Self::Unknown => return f.write_str("…"),
            Self::Simple(name) => return f.write_str(name),
            Self::Compound(compound, parts) => (compound, parts),
        };
        let (open, close) = match compound {
            Compound::Option => ("Option<", ">"),
            Compound::List => ("[", "]"),
            Compound::Map => ("Map<", ">"),
            Compound::Tuple => ("(", ")"),
            Compound::Struct => ("{", "}"),
            Compound::Enum => ("enum {", "}"),
        };
        f.write_str(open)?;
        for (position, (name, part)) in parts.iter().enumerate() {
            let comma = if position > 0 { ", " } else { "" };
            let is_unit = matches!(part, Self::Simple(text) if text.is_empty());
            let colon = if name.is_empty() || is_unit { "" } else { ": " };
            write!(f, "{comma}{name}{colon}{part}")?;
        }
        f.write_str(close)
    }
}

impl fmt::Display for Aborted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("aborted")
    }
}

impl core::error::Error for Aborted {}

impl serde::de::Error for Aborted {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self
    }
}

/// The input of all samples.
static ZEROS: [u8; 256] = [0; 256];
/// Limits the time for very large types. What is left is not compared.
const MAX_ATTEMPTS: usize = 1024;
/// The longest description in bytes. Of a longer one, the rest is replaced by a digest.
const MAX_TEXT: usize = 4096;

#[cfg(test)]
mod tests {
    use alloc::boxed::Box;
    use alloc::collections::BTreeMap;
    use core::num::NonZeroU32;
    use core::time::Duration;

    use serde::Deserialize;

    use super::*;

    #[derive(Deserialize)]
    #[allow(dead_code, reason = "only its shape is used")]
    struct Player {
        name: String,
        team: Option<Team>,
        #[serde(default)]
        gold: u64,
        id: NonZeroU32,
        places: Vec<(f32, f32)>,
    }

    #[derive(Deserialize)]
    #[allow(dead_code, reason = "only its shape is used")]
    struct Team(u8);

    #[derive(Deserialize)]
    #[allow(dead_code, reason = "only its shape is used")]
    enum Tree {
        Empty,
        Leaf(NonZeroU32),
        Pair(Box<Tree>, u8),
        Node { children: Vec<Tree>, weight: Wrapper<Wrapper<u16>> },
    }

    #[derive(Deserialize)]
    #[allow(dead_code, reason = "only its shape is used")]
    struct Folder(BTreeMap<String, Folder>);

    #[derive(Deserialize)]
    #[allow(dead_code, reason = "only its shape is used")]
    struct Chain(Option<Box<Chain>>);

    #[derive(Deserialize)]
    #[allow(dead_code, reason = "only its shape is used")]
    struct Branch(u8, Vec<Branch>);

    #[derive(Deserialize)]
    #[allow(dead_code, reason = "only its shape is used")]
    struct Wrapper<T> {
        inner: T,
    }

    #[test]
    fn types_are_described_without_values() {
        let shapes = [
            (trace::<u64>(), "u64"),
            (trace::<Vec<u8>>(), "[u8]"),
            (trace::<Option<Option<()>>>(), "Option<Option<()>>"),
            (trace::<(u8, String, [i16; 2])>(), "(u8, String, (i16, i16))"),
            (trace::<BTreeMap<NonZeroU32, Team>>(), "Map<u32, u8>"),
            (trace::<Duration>(), "{secs: u64, nanos: u32}"),
            (trace::<Result<bool, char>>(), "enum {Ok: (bool), Err: (char)}"),
            (
                trace::<Player>(),
                "{name: String, team: Option<u8>, gold: u64, id: u32, places: [(f32, f32)]}",
            ),
            (
                trace::<Tree>(),
                "enum {Empty, Leaf: (u32), Pair: (^2, u8), Node: {children: [^2], \
                 weight: {inner: {inner: u16}}}}",
            ),
            (trace::<Folder>(), "Map<String, ^2>"),
            (trace::<Chain>(), "Option<^2>"),
            (trace::<Branch>(), "(u8, [^2])"),
            // There is no valid value that begins with zeros.
            (trace::<(NonZeroU32, u8)>(), "(u32, ?)"),
        ];
        for (shape, expected) in shapes {
            assert_eq!(shape, expected);
        }
    }
}
