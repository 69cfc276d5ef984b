//! The types of a collection's contents, as text.
//!
//! The *main* text describes the codec and the values, and is all that format version 8 has. *Parts* follow it, each on
//! a line of its own: the keys of a map with CBOR, the results of jobs, and the fields of a record. A part is only
//! compared if both sides have it.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::sync::atomic::{AtomicUsize, Ordering};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use xxhash_rust::xxh3::xxh3_64;

/// The types, fields and variants of a collection's contents, as text.
///
/// Programs that use a collection together need the same shape.
#[derive(Clone)]
pub struct Shape(Arc<Description>);

struct Description {
    text: String,
    main_len: usize,
    /// Of the main text. It is even, and 0 only for CBOR.
    digest: u32,
    /// The functions whose shape was found to fit this one. See [`Shape::fit_of`].
    fitting: [AtomicUsize; 8],
}

/// How a stated shape relates to a recorded one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fit {
    /// The recorded one has all of it.
    Same,
    /// Nothing differs, but the recorded one lacks something.
    Adds,
    /// The main texts differ, or a part other than the keys.
    OtherValues,
    OtherKeys,
}

impl Shape {
    /// The main text of all values in CBOR.
    pub(crate) const CBOR: &str = "CBOR";
    pub(crate) const CBOR_MAP: &str = "CBOR => CBOR";
    /// A field in postcard whose type the writer does not know.
    pub(crate) const UNTRACED: &str = "?";

    /// The names of all parts that describe keys begin with this.
    pub(crate) const KEY: &str = "key";
    pub(crate) const RESULT: &str = "result";
    /// The index from which the fields of a record have its main shape. Earlier ones have no recorded codec.
    pub(crate) const SINCE: &str = "since";

    /// Returns the shape with this description.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        let text = text.into();
        // To prepare a search for a text takes longer than to read a short shape.
        let mut lines = text.match_indices('\n').map(|(position, _)| position);
        let main_len = lines.find(|at| text[*at..].starts_with(PART)).unwrap_or(text.len());
        let digest = match &text[..main_len] {
            Self::CBOR | Self::CBOR_MAP => 0,
            main => (xxh3_64(main.as_bytes()) >> 34) as u32 * 4 + 2,
        };
        Self(Arc::new(Description { text, main_len, digest, fitting: Default::default() }))
    }

    /// Returns the description.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0.text
    }

    /// Returns the description of the codec and the values. For the command `hamok`.
    #[doc(hidden)]
    #[must_use]
    pub fn main(&self) -> &str {
        &self.0.text[..self.0.main_len]
    }

    /// Returns the text of all parts.
    pub(crate) fn rest(&self) -> &str {
        &self.0.text[self.0.main_len..]
    }

    #[inline]
    pub(crate) fn digest(&self) -> u32 {
        self.0.digest
    }

    #[inline]
    pub(crate) fn is_cbor(&self) -> bool {
        self.0.digest == 0
    }

    #[inline]
    pub(crate) fn has_parts(&self) -> bool {
        self.0.main_len < self.0.text.len()
    }

    /// Returns whether a handle without a codec has stated it. Such a handle must not guess the codec of stored data.
    pub(crate) fn is_default(&self) -> bool {
        self.0.text.ends_with(DEFAULT)
    }

    /// Marks it as stated by a handle without a codec. No part may follow.
    pub(crate) fn as_default(&self) -> Self {
        Self::new([self.as_str(), DEFAULT].concat())
    }

    /// Returns the names and the texts of its parts.
    pub(crate) fn parts(&self) -> impl Iterator<Item = (&str, &str)> {
        let rest = Some(self.rest()).filter(|rest| !rest.is_empty() && *rest != DEFAULT);
        rest.into_iter().flat_map(|rest| rest.split(PART)).filter_map(|part| part.split_once('\t'))
    }

    pub(crate) fn part(&self, name: &str) -> Option<&str> {
        self.parts().find(|(other, _)| *other == name).map(|(_, text)| text)
    }

    /// Returns the name of the part that describes a field of a record.
    pub(crate) fn name_of_field(field: &[u8]) -> String {
        let field = String::from_utf8_lossy(field);
        format!("field {}", field.replace('\\', "\\\\").replace('\n', "\\n").replace('\t', "\\t"))
    }

    /// Returns the part that describes a field of a record. Also for the command `hamok`.
    #[doc(hidden)]
    #[must_use]
    pub fn field(&self, field: &[u8]) -> Option<&str> {
        if self.has_parts() { self.part(&Self::name_of_field(field)) } else { None }
    }

    /// Replaces, adds or removes a part.
    pub(crate) fn with_part(&self, name: &str, text: Option<&str>) -> Self {
        let others = self.parts().filter(|(other, _)| *other != name);
        Self::of_parts(self.main(), others.chain(text.map(|text| (name, text))))
    }

    pub(crate) fn of_parts<'a>(
        main: &str,
        parts: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        let mut text = String::from(main);
        for (name, part) in parts {
            text.extend([PART, name, "\t", part]);
        }
        Self::new(text)
    }

    pub(crate) fn without_parts(&self) -> Self {
        if self.has_parts() { Self::new(self.main()) } else { self.clone() }
    }

    /// Compares a stated shape with this recorded one.
    ///
    /// Keys may have more or fewer variants than the recorded ones, but not both. A variant was probably renamed then.
    pub(crate) fn fit(&self, stated: &Self) -> Fit {
        let mut fit = Fit::Same;
        if self.main() != stated.main() {
            // Only a record has an empty one.
            if !self.main().is_empty() && !stated.main().is_empty() {
                return Fit::OtherValues;
            }
            fit = Fit::Adds;
        }
        let rest = stated.rest();
        if rest.strip_suffix(DEFAULT).unwrap_or(rest) == self.rest() {
            return fit;
        }

        for (name, text) in stated.parts() {
            match self.part(name) {
                Some(recorded) if Self::may_be_equal(recorded, text) => {}
                Some(_) if name.starts_with(Self::KEY) => return Fit::OtherKeys,
                Some(_) => return Fit::OtherValues,
                None => fit = Fit::Adds,
            }
        }
        if fit == Fit::Adds && self.has_key_beyond(stated) && stated.has_key_beyond(self) {
            return Fit::OtherKeys;
        }
        fit
    }

    /// Returns whether it describes a part of its keys that the other shape lacks.
    fn has_key_beyond(&self, other: &Self) -> bool {
        self.parts().any(|(name, _)| name.starts_with(Self::KEY) && other.part(name).is_none())
    }

    /// Like [`fit`](Self::fit), for the shape that a function returns.
    ///
    /// To describe a type takes longer than to write a value. But most collections are used by few handles, and their
    /// functions always return the same.
    #[inline]
    pub(crate) fn fit_of(&self, describe: fn() -> Option<Self>) -> Option<Fit> {
        let address = describe as usize;
        let known = &self.0.fitting[address / 16 % self.0.fitting.len()];
        let [same, adds] = [address << 1, address << 1 | 1];
        match known.load(Ordering::Relaxed) {
            found if found == same => return Some(Fit::Same),
            found if found == adds => return Some(Fit::Adds),
            _ => {}
        }

        let fit = self.fit(&describe()?);
        match fit {
            Fit::Same => known.store(same, Ordering::Relaxed),
            Fit::Adds => known.store(adds, Ordering::Relaxed),
            Fit::OtherValues | Fit::OtherKeys => {}
        }
        Some(fit)
    }

    /// Returns whether the texts of two parts may describe the same type.
    pub(crate) fn may_be_equal(first: &str, second: &str) -> bool {
        let has = |text| first == text || second == text;
        first == second || (has(Self::UNTRACED) && !has(Self::CBOR))
    }
}

impl Fit {
    pub(crate) fn differs(self) -> bool {
        matches!(self, Self::OtherValues | Self::OtherKeys)
    }
}

impl PartialEq for Shape {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.text == other.0.text
    }
}

impl Eq for Shape {}

impl Hash for Shape {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.text.hash(state);
    }
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.main())?;
        let mut separator = if self.main().is_empty() { "" } else { " with " };
        for (name, text) in self.parts() {
            write!(f, "{separator}{name}: {text}")?;
            separator = "; ";
        }
        Ok(())
    }
}

impl fmt::Debug for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0.text, f)
    }
}

impl Serialize for Shape {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0.text)
    }
}

impl<'de> Deserialize<'de> for Shape {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(Self::new)
    }
}

/// Begins a part. A tab separates its name from its text.
const PART: &str = "\nwith ";
/// Without a tab, it is no part, and so is never recorded.
const DEFAULT: &str = "\nwith default";
