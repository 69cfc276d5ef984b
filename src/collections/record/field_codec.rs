//! The codec with which a record stores the fields of its struct.

use alloc::vec::Vec;

use cbor4ii::core::dec::Read;
use cbor4ii::core::utils::SliceReader;
use serde::Serialize;
use serde::de::DeserializeSeed;

use crate::collections::checked_postcard::{Written, write};
use crate::collections::codec::{Cbor, Codec, DefaultCodec, EncodeError, Postcard, ValueError};
use crate::collections::converted_cbor::convert_with;

/// A codec with which a [`Record`](crate::Record) can store the fields of its struct. The trait is sealed.
#[diagnostic::on_unimplemented(
    message = "a record cannot have the codec `{Self}`",
    note = "a `Field` outside the struct can have any codec"
)]
pub trait RecordCodec: Codec<()> + 'static {
    #[doc(hidden)]
    const FIELDS: FieldCodec;
}

impl RecordCodec for DefaultCodec {
    const FIELDS: FieldCodec = FieldCodec::Cbor;
}

impl RecordCodec for Cbor {
    const FIELDS: FieldCodec = FieldCodec::Cbor;
}

impl RecordCodec for Postcard {
    const FIELDS: FieldCodec = FieldCodec::Postcard;
}

/// Only this crate can name it, and so implement [`RecordCodec`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldCodec {
    Postcard,
    Cbor,
}

/// How the fields of a struct are read. [`Cbor`](crate::Cbor) tries both of its readers, in this order.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reader {
    Postcard,
    ExactCbor,
    ConvertedCbor,
}

impl FieldCodec {
    /// Only postcard reports what it has written.
    pub(super) fn write(
        self,
        value: &(impl Serialize + ?Sized),
        bytes: &mut Vec<u8>,
    ) -> Result<Option<Written>, EncodeError> {
        match self {
            Self::Postcard => write(value, bytes).map(Some).map_err(|_| EncodeError::Unencodable),
            Self::Cbor => {
                *bytes = cbor4ii::serde::to_vec(Vec::new(), &value)
                    .map_err(|_| EncodeError::Unencodable)?;
                Ok(None)
            }
        }
    }
}

impl Reader {
    pub(super) fn read<'de, S: DeserializeSeed<'de>>(
        self,
        seed: S,
        bytes: &'de [u8],
    ) -> Result<S::Value, ValueError> {
        match self {
            Self::Postcard => {
                let mut deserializer = postcard::Deserializer::from_bytes(bytes);
                let value =
                    seed.deserialize(&mut deserializer).map_err(|_| ValueError::Malformed)?;
                whole(value, deserializer.finalize().map_err(|_| ValueError::Malformed)?)
            }
            Self::ExactCbor => {
                let mut deserializer = cbor4ii::serde::Deserializer::new(SliceReader::new(bytes));
                let value =
                    seed.deserialize(&mut deserializer).map_err(|_| ValueError::Malformed)?;
                let mut reader = deserializer.into_inner();
                let Ok(rest) = reader.fill(usize::MAX);
                whole(value, rest.as_ref())
            }
            Self::ConvertedCbor => convert_with(seed, bytes),
        }
    }
}

fn whole<T>(value: T, rest: &[u8]) -> Result<T, ValueError> {
    if rest.is_empty() { Ok(value) } else { Err(ValueError::LeftOver { bytes: rest.len() as u64 }) }
}
