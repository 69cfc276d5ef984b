//! Prefixes and ranges of maps, whose bounds TypeScript has encoded.
//!
//! The library selects them by the elements of a typed key. Here, each key is a pair: all of its bytes
//! are the first element, and the second one is only a type for the bounds.

use std::ops::Bound;

use hamok::codecs::{Codec, Shape, SortedCodec, TupleCodec};
use hamok::results::RangePage;
use hamok::{Ascending, EncodeError, MapRange, Node, ValueError};

use crate::calls::{Made, made};
use crate::error::Error;
use crate::handles::{Data, Encoded};
use crate::list;
use crate::value::{Arguments, Value};

type Key = (Data, Ascending<u64>);
type Map = hamok::Map<Key, Data, Encoded>;

/// The head of a byte string of 8 bytes in CBOR, which begins each sorted number.
const HEAD: u8 = 0x48;

pub(crate) fn call(name: String, method: &str, from: &mut Arguments) -> Made {
    let map = Map::named(name)?;
    if method == "deleteUpTo" {
        return made(map.prefix(from.data()?)?.delete_up_to(from.number()?));
    }
    let range = range(&map, from)?;
    match method {
        "from" => made(range.read_from(rank(from)?, from.small()?)),
        "after" => made(range.read_after(key(from)?, from.small()?)),
        "around" => made(range.read_around(key(from)?, from.small()?)),
        _ => Err(Error::unknown(method)),
    }
}

pub(crate) fn read(
    node: &Node,
    name: String,
    method: &str,
    from: &mut Arguments,
) -> Result<Value, Error> {
    let map = Map::named(name)?;
    let view = node.map(&map).range(&range(&map, from)?)?;
    let (entries, first_rank) = match method {
        "from" => {
            let first = rank(from)?.min(view.len());
            (view.iter().skip(first), first)
        }
        "after" => {
            let first = view.len() - view.iter_after(key(from)?)?.len();
            (view.iter().skip(first), first)
        }
        _ => return Ok(view.around(key(from)?, from.small()?)?.into()),
    };
    let entries: Vec<_> = entries.take(rank(from)?).collect::<Result<_, _>>()?;
    Ok(page(entries, first_rank, view.len()))
}

/// Takes the bytes before the number, two bounds in the order of their encodings, and the direction.
fn range(map: &Map, from: &mut Arguments) -> Result<MapRange<Key, Data, Encoded>, Error> {
    let range = map.prefix_range(from.data()?, (bound(from)?, bound(from)?));
    Ok(if from.flag() { range.rev() } else { range })
}

fn bound(from: &mut Arguments) -> Result<Bound<u64>, Error> {
    let Some(mut from) = from.optional(Arguments::list)? else { return Ok(Bound::Unbounded) };
    let Ascending(number) = Encoded::decode(&from.bytes()?)?;
    Ok(if from.flag() { Bound::Included(number) } else { Bound::Excluded(number) })
}

fn key(from: &mut Arguments) -> Result<Key, Error> {
    Ok((from.data()?, Ascending(0)))
}

fn rank(from: &mut Arguments) -> Result<usize, Error> {
    Ok(usize::try_from(from.number()?).unwrap_or(usize::MAX))
}

fn page(entries: Vec<(Key, Data)>, first_rank: usize, total: usize) -> Value {
    list![Value::list(entries.into_iter().map(|((key, _), value)| (key, value))), first_rank, total]
}

impl From<RangePage<Key, Data>> for Value {
    fn from(found: RangePage<Key, Data>) -> Self {
        page(found.entries, found.first_rank, found.total)
    }
}

impl TupleCodec for Encoded {
    fn tuple_header(_: u8) -> Vec<u8> {
        Vec::new()
    }
}

impl SortedCodec for Encoded {}

impl Codec<Key> for Encoded {
    fn encode((key, _): &Key) -> Result<Vec<u8>, EncodeError> {
        Ok(key.0.clone())
    }

    fn decode(bytes: &[u8]) -> Result<Key, ValueError> {
        Ok((Data(bytes.to_vec()), Ascending(0)))
    }

    fn shape() -> Option<Shape> {
        <Self as Codec<Data>>::shape()
    }
}

impl Codec<Ascending<u64>> for Encoded {
    fn encode(number: &Ascending<u64>) -> Result<Vec<u8>, EncodeError> {
        Ok([&[HEAD][..], &number.0.to_be_bytes()].concat())
    }

    fn decode(bytes: &[u8]) -> Result<Ascending<u64>, ValueError> {
        let number = bytes.strip_prefix(&[HEAD]).and_then(|rest| rest.try_into().ok());
        number.map(u64::from_be_bytes).map(Ascending).ok_or(ValueError::Malformed)
    }
}
