//! The handles of all collections, with contents that TypeScript has encoded.

use hamok::codecs::{Codec, CounterCodec, Shape};
use hamok::{EncodeError, ValueError};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::error::Error;
use crate::value::{Arguments, Value};

/// An encoded key or value.
#[derive(Clone, Debug)]
pub(crate) struct Data(pub(crate) Vec<u8>);

/// The codec that changes nothing.
#[derive(Debug)]
pub(crate) enum Encoded {}

pub(crate) type Map = hamok::Map<Data, Data, Encoded>;
pub(crate) type Counters = hamok::Map<Data, i64, Encoded>;
pub(crate) type Queue = hamok::Queue<Data, Encoded>;
pub(crate) type Record = hamok::Record<(), hamok::Cbor>;
pub(crate) type Field = hamok::Field<Data, Encoded>;
pub(crate) type Emitter = hamok::Emitter<Data, Data, Encoded>;
pub(crate) type RemoteMap = hamok::RemoteMap<Data, Data, Encoded>;
pub(crate) type Lock = hamok::Lock<Data, Encoded>;
pub(crate) type Jobs = hamok::Jobs<Data, Encoded>;
pub(crate) type Service = hamok::Service<Data, Data, Encoded>;
pub(crate) type Leases = hamok::Leases<Data, Encoded>;
pub(crate) type Schedule = hamok::Schedule<Data, Encoded>;

/// Checks that the value of a field is CBOR.
pub(crate) const ANY_FIELD: Field = Field::new("");

impl Codec<Data> for Encoded {
    const HAS_ONE_FORM: bool = true;
    const WRITES_CBOR: bool = true;

    fn encode(value: &Data) -> Result<Vec<u8>, EncodeError> {
        Ok(value.0.clone())
    }

    fn encode_to(value: &Data, buffer: &mut Vec<u8>) -> Result<(), EncodeError> {
        buffer.extend_from_slice(&value.0);
        Ok(())
    }

    fn decode(bytes: &[u8]) -> Result<Data, ValueError> {
        Ok(Data(bytes.to_vec()))
    }

    // So a handle in Rust with `Postcard` is refused, instead of misreading the values.
    fn shape() -> Option<Shape> {
        <hamok::Cbor as Codec<u8>>::shape()
    }
}

impl Codec<i64> for Encoded {
    fn encode(number: &i64) -> Result<Vec<u8>, EncodeError> {
        hamok::Cbor::encode(number)
    }

    fn decode(bytes: &[u8]) -> Result<i64, ValueError> {
        hamok::Cbor::decode_exact(bytes)
    }

    fn shape() -> Option<Shape> {
        <Self as Codec<Data>>::shape()
    }
}

impl CounterCodec for Encoded {
    const IS_CBOR: bool = true;
}

impl Arguments {
    /// Takes an integer in decimal.
    pub(crate) fn signed(&mut self) -> Result<i64, Error> {
        self.text()?.parse().map_err(|_| Error::expected("an integer of 64 bits"))
    }

    pub(crate) fn data(&mut self) -> Result<Data, Error> {
        self.bytes().map(Data)
    }

    pub(crate) fn entry(&mut self) -> Result<(Data, Data), Error> {
        Ok((self.data()?, self.data()?))
    }

    pub(crate) fn field(&mut self) -> Result<Field, Error> {
        self.text().map(Field::named)
    }

    /// Takes what [`token`] has returned.
    pub(crate) fn token<T: DeserializeOwned>(&mut self) -> Result<T, Error> {
        let bytes = self.text()?.split('-').try_fold(Vec::new(), |mut bytes, number| {
            postcard::to_extend(&number.parse::<u64>().ok()?, &mut bytes).ok()?;
            Some(bytes)
        });
        match bytes.as_deref().map(postcard::take_from_bytes) {
            Some(Ok((token, []))) => Ok(token),
            _ => Err(Error::expected("an id that the group has returned")),
        }
    }
}

/// Returns an id that consists of numbers, such as that of a lease, as text: `17-4711`.
pub(crate) fn token(id: &impl Serialize) -> Value {
    let bytes = postcard::to_vec(id).expect("numbers can be encoded");
    let (mut rest, mut numbers) = (bytes.as_slice(), Vec::new());
    while let Ok((number, later)) = postcard::take_from_bytes::<u64>(rest) {
        numbers.push(number.to_string());
        rest = later;
    }
    Value::Text(numbers.join("-"))
}
