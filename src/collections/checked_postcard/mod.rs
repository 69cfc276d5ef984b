//! The check that postcard reads a value as it was written.
//!
//! Postcard stores neither names nor types. So a value is only read as it was written if its `Serialize`
//! and `Deserialize` implementations agree on all parts, which attributes of serde can prevent. Since this
//! may depend on the value, each value is read once before it is stored.
//!
//! `writer.rs` and `reader.rs` leave the bytes to postcard, and record an outline of what the type takes
//! them for (`outline.rs`).

mod outline;
mod reader;
mod writer;

use alloc::vec::Vec;
use core::any::type_name;
use core::marker::PhantomData;

use postcard::SerializerError;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub(super) use self::outline::Outline;
pub(super) use self::reader::{is_within_limits, read};
use self::writer::contents_of;
pub(super) use self::writer::{Written, write};
use super::codec_errors::{EncodeError, Unreadable};

/// Adds the encoding of `value` to `buffer`, if `T` reads the same value from it.
pub(super) fn encode<T: Serialize + DeserializeOwned>(
    value: &(impl Serialize + ?Sized),
    buffer: &mut Vec<u8>,
) -> Result<(), EncodeError> {
    let start = buffer.len();
    let unreadable = |reason| EncodeError::Unreadable { type_name: type_name::<T>(), reason };
    let checked = match write(value, buffer) {
        Ok(written) => check::<T>(value, &buffer[start..], &written)
            .map_err(|reason| unreadable(written.explain(reason))),
        // `flatten` does not know how many fields it writes.
        Err(SerializerError::SeqLengthUnknown) => Err(unreadable(Unreadable::NeedsNames)),
        Err(_) => Err(EncodeError::Unencodable),
    };
    checked.inspect_err(|_| buffer.truncate(start))
}

/// Returns an error if `T` does not read `value` from its encoding.
fn check<T: Serialize + DeserializeOwned>(
    value: &(impl Serialize + ?Sized),
    bytes: &[u8],
    written: &Written,
) -> Result<(), Unreadable> {
    let (copy, outline) = read(PhantomData::<T>, bytes, &written.variants)?;
    // A type that reads the parts that it has written may still change them, for example trim a text.
    let reads_same_parts = outline == written.outline;
    if reads_same_parts && written.variants.is_empty() {
        return Ok(());
    }
    // Aliases hide which names a type reads, and other parts can be intended. Only the copy shows it.
    let is_same = contents_of(value).zip(contents_of(&copy)).is_some_and(|(value, copy)| {
        value.variants == copy.variants && (reads_same_parts || value.values == copy.values)
    });
    if is_same { Ok(()) } else { Err(Unreadable::Different) }
}
