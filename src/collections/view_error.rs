use core::fmt;

use super::codec::{EncodeError, ValueError};
use super::record::instance::InstanceError;
use crate::commands::{CollectionKind, Refusal};

/// Why a local read has no result.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ViewError {
    /// The given key could not be encoded.
    Encode(EncodeError),
    /// A stored key or value could not be decoded.
    Value(ValueError),
    /// The stored fields do not form an instance of the record's struct.
    Instance(InstanceError),
    /// The name belongs to a collection of another kind.
    WrongKind {
        /// Its kind.
        actual: CollectionKind,
    },
    /// A read of a [prefix](crate::MapPrefix) or a [range](crate::MapRange) needs the complete
    /// [index](crate::Map::build_index) of its map.
    NoIndex,
    /// This is a [client](crate::manual::clients#following), and it does not
    /// [follow](crate::Collection::follow) the collection or the key.
    NotFollowed,
    /// This is a client without the [details](crate::manual::clients#details) of the collection.
    NotForClients,
}

impl From<EncodeError> for ViewError {
    fn from(error: EncodeError) -> Self {
        Self::Encode(error)
    }
}

impl From<ValueError> for ViewError {
    fn from(error: ValueError) -> Self {
        if error == ValueError::NotFollowed { Self::NotFollowed } else { Self::Value(error) }
    }
}

impl fmt::Display for ViewError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Encode(error) => error.fmt(f),
            Self::Value(error) => error.fmt(f),
            Self::Instance(error) => error.fmt(f),
            Self::NotFollowed => ValueError::NotFollowed.fmt(f),
            Self::NotForClients => ValueError::NotForClients.fmt(f),
            Self::NoIndex => Refusal::NoIndex.fmt(f),
            Self::WrongKind { actual } => write!(f, "the collection is of another kind: {actual}"),
        }
    }
}

impl core::error::Error for ViewError {}
