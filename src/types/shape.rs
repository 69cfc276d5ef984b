//! The types of a collection's contents.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::sync::atomic::{AtomicUsize, Ordering};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The types, fields and variants of a collection's contents, as text.
///
/// Programs that use a collection together need the same shape.
#[derive(Clone)]
pub struct Shape(Arc<Description>);

struct Description {
    text: String,
    /// The addresses of functions that were found to return this shape.
    returned_by: [AtomicUsize; 8],
}

/// The types of a handle.
#[derive(Clone, Copy)]
pub(crate) struct HandleTypes {
    /// Returns their shape, or `None` if their codec does not check it.
    pub(crate) shape: fn() -> Option<Shape>,
    pub(crate) values: &'static ValueForms,
}

/// How a handle compares a value with a stored one.
pub(crate) struct ValueForms {
    /// Encodes a stored value as the handle does. Returns `None` if it cannot be read.
    pub(crate) reencode: fn(&[u8]) -> Option<Vec<u8>>,
    /// Whether all programs that may use the collection encode a value alike.
    pub(crate) has_one_form: bool,
}

/// The types of a call that the group does not compare. The simulator shows keys and values with them.
#[derive(Clone, Copy)]
pub(crate) enum ShownTypes {
    None,
    Contents(fn() -> Option<Shape>),
    /// The only field of a record that the call uses.
    Field(fn() -> Option<Shape>),
    /// All fields of a record.
    Struct(fn() -> Option<Shape>),
    /// The result of a job.
    Result(fn() -> Option<Shape>),
}

impl ShownTypes {
    pub(crate) fn shape(self) -> Option<Shape> {
        match self {
            Self::None => None,
            Self::Contents(shape)
            | Self::Field(shape)
            | Self::Struct(shape)
            | Self::Result(shape) => shape(),
        }
    }
}

// They do not change what a call does.
impl PartialEq for ShownTypes {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

// The address of a function differs from run to run.
impl fmt::Debug for ShownTypes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shape().fmt(f)
    }
}

impl Shape {
    /// Returns the shape with this description.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self(Arc::new(Description { text: text.into(), returned_by: Default::default() }))
    }

    /// Returns the description.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0.text
    }
}

impl HandleTypes {
    /// Returns types with this shape whose values have one encoding.
    pub(crate) const fn new(shape: fn() -> Option<Shape>) -> Self {
        Self { shape, values: &ValueForms { reencode: |_| None, has_one_form: true } }
    }

    /// Returns the shape if it differs from `stored`.
    pub(crate) fn unless(self, stored: &Shape) -> Option<Shape> {
        // To describe a type takes longer than to write a value. But most collections are used by few
        // handles, and their functions always return the same.
        let function = self.shape as usize;
        let returned_by = &stored.0.returned_by[function / 16 % stored.0.returned_by.len()];
        if returned_by.load(Ordering::Relaxed) == function {
            return None;
        }
        let other = (self.shape)().filter(|shape| shape != stored);
        if other.is_none() {
            returned_by.store(function, Ordering::Relaxed);
        }
        other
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
        f.write_str(&self.0.text)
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

// The address of a function differs from run to run, so it is neither compared nor shown.
impl PartialEq for HandleTypes {
    fn eq(&self, other: &Self) -> bool {
        (self.shape)() == (other.shape)()
    }
}

impl fmt::Debug for HandleTypes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&(self.shape)(), f)
    }
}
