//! Why keys and values cannot be encoded or decoded.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use crate::types::{Bytes, Shape};

/// Why a key, value, record or transaction cannot be encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum EncodeError {
    /// The codec does not support this value.
    Unencodable,
    /// The type is not a struct with named fields, which a record needs.
    NotAStruct,
    /// The call cannot be part of a [`Transaction`](crate::Transaction).
    NotTransactional,
    /// The [`Transaction`](crate::Transaction) is too large.
    TooManySteps,
    /// The codec could not read this value again, or would read another one.
    Unreadable {
        /// The name of the type.
        type_name: &'static str,
        /// Why.
        reason: Unreadable,
    },
    /// The struct of a [`Record`](crate::Record) could not read this value of a field, or would read
    /// another one.
    UnreadableField {
        /// The name of the struct.
        type_name: &'static str,
        /// The name of the field.
        field: &'static str,
        /// Why.
        reason: Unreadable,
    },
    /// The call writes a field that the struct of its [`Record`](crate::Record) lacks, and that the handle does not
    /// [declare](crate::Record::with_extra_fields).
    UnknownField {
        /// The name of the struct.
        type_name: &'static str,
        /// The name of the field, unless that is [computed at run time](crate::Field::named).
        field: Option<&'static str>,
        /// The names under which the struct stores its fields.
        fields: &'static [&'static str],
    },
    /// The call would close, reopen or drop a whole map, but its handle is a [prefix](crate::MapPrefix).
    NeedsWholeMap,
    /// The function of an [update](crate::manual::rules) has added a call that may write the updated key.
    UpdatedKey,
    /// The handle of an [update](crate::manual::rules) sets a deadline, and lacks [`renews_unchanged`](crate::Map::renews_unchanged).
    /// Or it renews, and sets no deadline.
    UnclearRenewal,
}

/// Why a value would not be read as it was written. See
/// [Attributes of serde](crate::codecs::Postcard#attributes-of-serde).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unreadable {
    /// The value omits a field because of `skip_serializing_if`, which `Postcard` cannot record.
    Skipped {
        /// The name of the field.
        field: &'static str,
    },
    /// The type needs a codec that stores names and types. This applies to the attributes `tag`,
    /// `untagged` and `flatten`, and to types such as `serde_json::Value`.
    NeedsNames,
    /// Other fields, variants or types would be read than were written.
    Different,
    /// The `Deserialize` implementation of the type rejects what `Postcard` has written.
    Rejected,
    /// The `Deserialize` implementation of the type rejects what [`Cbor`](crate::Cbor) has written.
    RejectedAsCbor,
    /// The value contains `Some(None)`, which the default codec would read as `None`.
    NestedNone,
}

/// Why bytes cannot be decoded. Usually they were encoded by another codec or from another type.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ValueError {
    /// The bytes are not the encoding of a value.
    Malformed,
    /// Bytes remain after the value.
    LeftOver {
        /// How many.
        bytes: u64,
    },
    /// The bytes are valid, but the type cannot hold their value.
    Mismatch {
        /// The reason that serde gives, with its field. It contains no part of the value.
        reason: String,
    },
    /// A key or a value of this collection cannot be decoded. Calls, local reads and events return this error in place of
    /// that of their codec. [`Fields`](crate::results::Fields) belong to no collection, so they do not.
    Undecodable {
        /// The name of the collection.
        collection: Box<str>,
        /// The key of the entry, the name of the field or the event, or the id of the job, as text.
        key: Option<Box<str>>,
        /// The error of the codec.
        reason: Box<ValueError>,
    },
    /// The collection contains other types. See
    /// [Changing your types](crate::manual::changing_types).
    OtherShape {
        /// The shape of its contents.
        stored: Shape,
        /// The shape of the types of the handle.
        expected: Shape,
    },
    /// The handle must name the codec of the collection.
    NeedsCodec(NeedsCodec),
    /// A call such as `pop` or `remove` has removed values, and one of them cannot be decoded. The error
    /// contains all of them, since the collection no longer does. [`Codec::decode`](crate::codecs::Codec::decode)
    /// reads each.
    Removed {
        /// Why the first of them cannot be decoded.
        reason: Box<ValueError>,
        /// The encoded key of each value. Empty for a queue.
        keys: Vec<Bytes>,
        /// The encoded values, in the order of their removal.
        values: Vec<Bytes>,
    },
    /// This is a [client](crate::manual::clients#following), and it does not
    /// [follow](crate::Collection::follow) the whole collection.
    NotFollowed,
    /// This is a client without the [details](crate::manual::clients#details) of the collection.
    NotForClients,
}

/// A handle names no codec, but the [default](crate::codecs::DefaultCodec) could misread the data of its collection, or make
/// other servers misread it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NeedsCodec {
    collections: Box<[Box<str>]>,
    is_group_too_old: bool,
}

impl NeedsCodec {
    /// Returns the error for data that has another codec, or no recorded one.
    #[cold]
    pub(super) fn of_data<'a>(collections: impl IntoIterator<Item = &'a str>) -> Self {
        Self {
            collections: collections.into_iter().map(Box::from).collect(),
            is_group_too_old: false,
        }
    }

    #[cold]
    pub(super) fn of_old_group<'a>(collections: impl IntoIterator<Item = &'a str>) -> Self {
        Self { is_group_too_old: true, ..Self::of_data(collections) }
    }

    /// Returns the name of the collection. For a transaction, it returns all whose handles name no codec.
    pub fn collections(&self) -> impl Iterator<Item = &str> {
        self.collections.iter().map(|name| &**name)
    }
}

impl ValueError {
    /// Adds the key to the error of a codec. The caller that has the name of the collection must add that, too.
    #[cold]
    pub(super) fn at_key(self, key: &dyn fmt::Display) -> Self {
        let key = Some(alloc::format!("{key}").into());
        Self::Undecodable { collection: Box::default(), key, reason: Box::new(self) }
    }

    /// Adds the name of the collection to the error of a codec.
    #[cold]
    pub(super) fn in_collection(self, name: &str) -> Self {
        let collection = name.into();
        match self {
            Self::Malformed | Self::LeftOver { .. } | Self::Mismatch { .. } => {
                Self::Undecodable { collection, key: None, reason: Box::new(self) }
            }
            Self::Undecodable { key, reason, .. } => Self::Undecodable { collection, key, reason },
            Self::Removed { reason, keys, values } => {
                Self::Removed { reason: Box::new(reason.in_collection(name)), keys, values }
            }
            Self::OtherShape { .. }
            | Self::NeedsCodec(_)
            | Self::NotFollowed
            | Self::NotForClients => self,
        }
    }
}

impl fmt::Display for EncodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UpdatedKey => f.write_str(
                "a further call of an update may write the updated key; change the value in the function instead",
            ),
            Self::UnclearRenewal => f.write_str(
                "an update through `expires_after` must state `renews_unchanged(true)` or `renews_unchanged(false)`, \
                 and no other update can renew an entry",
            ),
            Self::NeedsWholeMap => {
                f.write_str("this call affects the whole map; make it on the map, not on a prefix")
            }
            Self::Unencodable => f.write_str("the codec cannot encode this value"),
            Self::Unreadable { type_name, reason: reason @ Unreadable::RejectedAsCbor } => write!(
                f,
                "`{type_name}` cannot be stored as CBOR: {reason}; check that the value is valid, and \
                 that skipped fields have `#[serde(default)]`"
            ),
            Self::Unreadable { type_name, reason: reason @ Unreadable::NestedNone } => write!(
                f,
                "`{type_name}` cannot be stored as CBOR: {reason}; use an enum for the three cases"
            ),
            Self::Unreadable { type_name, reason: reason @ Unreadable::Rejected } => write!(
                f,
                "`{type_name}` cannot be stored with `Postcard`: {reason}; if the value is valid, use \
                 the default codec"
            ),
            Self::Unreadable { type_name, reason } => write!(
                f,
                "`{type_name}` cannot be stored with `Postcard`: {reason}; use the default codec"
            ),
            Self::UnreadableField { type_name, field, reason: Unreadable::RejectedAsCbor } => write!(
                f,
                "`{type_name}` could not read its field `{field}` as CBOR; write the type that the struct has, \
                 and give its `Field` the codec of the record"
            ),
            Self::UnreadableField { type_name, field, reason } => write!(
                f,
                "`{type_name}` could not read its field `{field}`: {reason}; write the type that the struct \
                 has with the codec `Postcard`, or use a `Field` with another codec outside the struct"
            ),
            Self::UnknownField { type_name, field, fields } => {
                match field {
                    Some(field) => write!(f, "`{type_name}` has no field `{field}`")?,
                    None => write!(f, "`{type_name}` has no field of that name")?,
                }
                write!(f, "; use one of {fields:?}, or declare it with `Record::with_extra_fields`")
            }
            Self::NotAStruct => f.write_str("the type is not a struct with named fields"),
            Self::NotTransactional => f.write_str("the call cannot be part of a transaction"),
            Self::TooManySteps => f.write_str("the transaction has too many conditions and calls"),
        }
    }
}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Skipped { field } => {
                write!(f, "`skip_serializing_if` omits the field `{field}`, so other bytes would be read in its place")
            }
            Self::NeedsNames => f.write_str(
                "the type needs stored names, as with the attributes `tag`, `untagged` and `flatten`",
            ),
            Self::Different => {
                f.write_str("other fields, variants or types would be read than were written")
            }
            Self::NestedNone => f.write_str("`Some(None)` would be read as `None`"),
            Self::Rejected | Self::RejectedAsCbor => {
                f.write_str("the type would reject the value when it is read")
            }
        }
    }
}

impl fmt::Display for ValueError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed => f.write_str("the bytes are not the encoding of a value"),
            Self::Mismatch { reason } => f.write_str(reason),
            Self::Undecodable { collection, key: Some(key), reason } => {
                write!(f, "cannot decode {key} in {collection:?}: {reason}")
            }
            Self::Undecodable { collection, key: None, reason } => {
                write!(f, "cannot decode a value in {collection:?}: {reason}")
            }
            Self::NotFollowed => {
                f.write_str("this client does not follow the data; call `follow` first")
            }
            Self::NotForClients => {
                f.write_str("only a member has this data, or a trusted client that follows the whole collection")
            }
            Self::LeftOver { bytes } => write!(f, "{bytes} bytes remain after the value"),
            Self::OtherShape { stored, expected } => {
                write!(f, "the collection contains {stored}, not {expected}")?;
                if stored.is_cbor() && !expected.is_cbor() {
                    f.write_str("; remove the codec from the handle")?;
                }
                Ok(())
            }
            Self::NeedsCodec(error) => error.fmt(f),
            Self::Removed { reason, .. } => {
                write!(f, "{reason}; `ValueError::Removed` contains the bytes of what was removed")
            }
        }
    }
}

impl fmt::Display for NeedsCodec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, name) in self.collections().enumerate() {
            write!(f, "{}{name:?}", if position > 0 { " or " } else { "" })?;
        }
        if self.is_group_too_old {
            f.write_str(" needs a named codec until the group has format version 9")?;
        } else {
            f.write_str(" has data that is not recorded as CBOR")?;
        }
        f.write_str(
            "; add `Postcard` to its handle as the last type, which was the default up to hamok 0.1.6, or \
             `Cbor` if its data is CBOR",
        )
    }
}

impl core::error::Error for NeedsCodec {}

impl core::error::Error for EncodeError {}

impl core::error::Error for ValueError {}
