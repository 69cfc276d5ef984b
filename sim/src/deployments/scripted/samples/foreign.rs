//! Writes CBOR (RFC 8949) as a program without the Rust types does. The forms are those that the reference of
//! [`Cbor`](hamok::Cbor) promises to read.

use hamok::codecs::{Codec, Shape};
use hamok::{EncodeError, ValueError};

use super::shipment::{Remark, Shipment, Stop};
use crate::setup::Rng;

/// The codec of such a program. It passes on bytes that are CBOR already.
pub(crate) enum Foreign {}

/// A value in a language that has few types.
#[derive(Clone, Debug)]
pub(crate) enum Item {
    Null,
    Flag(bool),
    Integer(i128),
    Float(f64),
    Text(String),
    Bytes(Vec<u8>),
    List(Vec<Item>),
    Table(Vec<(Item, Item)>),
    /// An item that is encoded already.
    Raw(Vec<u8>),
}

impl Codec<Vec<u8>> for Foreign {
    fn encode(value: &Vec<u8>) -> Result<Vec<u8>, EncodeError> {
        Ok(value.clone())
    }

    fn decode(bytes: &[u8]) -> Result<Vec<u8>, ValueError> {
        Ok(bytes.to_vec())
    }

    fn shape() -> Option<Shape> {
        Some(Shape::new("CBOR"))
    }
}

impl Shipment {
    /// Returns the names and the values of its fields, each in one of its forms.
    pub(crate) fn foreign_fields(&self, rng: &mut Rng) -> Vec<(&'static str, Item)> {
        let mut counts = Vec::new();
        for (key, count) in &self.counts {
            let key = if rng.chance(500_000) { text(key) } else { Item::Integer((*key).into()) };
            counts.push((key, whole(*count, rng)));
        }
        let mut route = Vec::new();
        for stop in &self.route {
            route.push(stop.foreign(rng));
        }

        let size = vec![whole(self.size.0, rng), whole(self.size.1, rng)];
        let serial = i128::try_from(self.serial).expect("it has at most 111 bits");
        vec![
            ("number", whole(self.number.0, rng)),
            ("size", Item::List(size)),
            ("seal", Item::Null),
            ("weight", number(self.weight, rng)),
            ("share", number(self.share.into(), rng)),
            ("balance", whole(self.balance, rng)),
            ("serial", whole(serial, rng)),
            ("label", text(&self.label)),
            ("digits", bytes(&self.digits, rng)),
            ("stamp", bytes(&self.stamp, rng)),
            ("counts", Item::Table(counts)),
            ("note", self.note.as_ref().map_or(Item::Null, text)),
            ("is_open", Item::Flag(self.is_open)),
            ("sender", text(self.sender)),
            ("route", Item::List(route)),
            ("contents", self.contents.as_ref().map_or(Item::Null, |inner| inner.foreign(rng))),
        ]
    }

    fn foreign(&self, rng: &mut Rng) -> Item {
        Item::object(self.foreign_fields(rng))
    }
}

impl Stop {
    fn foreign(&self, rng: &mut Rng) -> Item {
        let variant = match self {
            Self::Home => return text("Home"),
            Self::Depot(number) => ("Depot", whole(*number, rng)),
            Self::Point(x, y) => ("Point", Item::List(vec![whole(*x, rng), whole(*y, rng)])),
            Self::Address { street } => ("Address", Item::object(vec![("street", text(street))])),
        };
        Item::object(vec![variant])
    }
}

impl Remark {
    pub(crate) fn foreign(&self, rng: &mut Rng) -> Item {
        match self {
            Self::Flag(flag) => Item::Flag(*flag),
            Self::Count(count) => whole(*count, rng),
            Self::Text(words) => text(words),
            Self::List(remarks) => Item::List(remarks.iter().map(|it| it.foreign(rng)).collect()),
            Self::Table(remarks) => {
                Item::Table(remarks.iter().map(|(key, it)| (text(key), it.foreign(rng))).collect())
            }
        }
    }
}

impl Item {
    pub(crate) fn object(fields: Vec<(&str, Self)>) -> Self {
        Self::Table(fields.into_iter().map(|(name, item)| (text(name), item)).collect())
    }

    /// Draws the sizes of its floats, and which lists and tables have an indefinite length.
    pub(crate) fn encode(&self, rng: &mut Rng) -> Vec<u8> {
        match self {
            Self::Null => vec![0xf6],
            Self::Flag(flag) => vec![0xf4 + u8::from(*flag)],
            Self::Integer(number) => encode_integer(*number),
            Self::Float(number) => encode_float(*number, rng),
            Self::Text(text) => [head(TEXT, text.len() as u64), text.clone().into()].concat(),
            Self::Bytes(bytes) => [head(BYTES, bytes.len() as u64), bytes.clone()].concat(),
            Self::List(items) => {
                let parts = Vec::from_iter(items.iter().map(|item| item.encode(rng)));
                enclose(LIST, &parts, rng)
            }
            Self::Table(entries) => {
                let mut parts = Vec::new();
                for (key, value) in entries {
                    parts.push([key.encode(rng), value.encode(rng)].concat());
                }
                enclose(TABLE, &parts, rng)
            }
            Self::Raw(bytes) => bytes.clone(),
        }
    }
}

/// The numbers of the samples have so few significant bits that a float holds them.
fn whole(value: impl Into<i128>, rng: &mut Rng) -> Item {
    let value = value.into();
    if rng.chance(500_000) { Item::Float(value as f64) } else { Item::Integer(value) }
}

fn number(value: f64, rng: &mut Rng) -> Item {
    if value.fract() == 0.0 { whole(value as i64, rng) } else { Item::Float(value) }
}

fn text(value: impl ToString) -> Item {
    Item::Text(value.to_string())
}

fn bytes(bytes: &[u8], rng: &mut Rng) -> Item {
    if rng.chance(500_000) {
        return Item::Bytes(bytes.to_vec());
    }
    Item::List(bytes.iter().map(|byte| whole(*byte, rng)).collect())
}

fn encode_integer(number: i128) -> Vec<u8> {
    let (major, argument) = if number < 0 { (NEGATIVE, !number) } else { (UNSIGNED, number) };
    if let Ok(small) = u64::try_from(argument) {
        return head(major, small);
    }

    // §3.4.3: the tags 2 and 3 precede the bytes of a large integer.
    [head(TAG, 2 + u64::from(major)), head(BYTES, 16), argument.to_be_bytes().to_vec()].concat()
}

fn encode_float(number: f64, rng: &mut Rng) -> Vec<u8> {
    let single = number as f32;
    if f64::from(single) != number || rng.chance(300_000) {
        return [&[0xfb][..], &number.to_be_bytes()].concat();
    }

    // A float of 16 bits has a sign, 5 bits of exponent, and the first 10 bits of the fraction.
    let bits = single.to_bits();
    let exponent = (bits >> 23 & 0xff).wrapping_sub(112);
    if !(1..31).contains(&exponent) || bits & 0x1fff != 0 {
        return [&[0xfa][..], &single.to_be_bytes()].concat();
    }
    let half = bits >> 16 & 0x8000 | exponent << 10 | bits >> 13 & 0x3ff;
    [&[0xf9][..], &(half as u16).to_be_bytes()].concat()
}

fn enclose(major: u8, parts: &[Vec<u8>], rng: &mut Rng) -> Vec<u8> {
    if rng.chance(200_000) {
        return [vec![major << 5 | INDEFINITE], parts.concat(), vec![BREAK]].concat();
    }
    [head(major, parts.len() as u64), parts.concat()].concat()
}

fn head(major: u8, argument: u64) -> Vec<u8> {
    let (info, size) = match argument {
        0..24 => (argument as u8, 0),
        24..0x100 => (24, 1),
        0x100..0x1_0000 => (25, 2),
        0x1_0000..0x1_0000_0000 => (26, 4),
        _ => (27, 8),
    };
    [&[major << 5 | info][..], &argument.to_be_bytes()[8 - size..]].concat()
}

const UNSIGNED: u8 = 0;
const NEGATIVE: u8 = 1;
const BYTES: u8 = 2;
const TEXT: u8 = 3;
const LIST: u8 = 4;
const TABLE: u8 = 5;
const TAG: u8 = 6;

const INDEFINITE: u8 = 31;
const BREAK: u8 = 0xff;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Draws, Stream};

    /// The examples are from appendix A of the RFC.
    #[test]
    fn numbers_have_the_encodings_of_the_standard() {
        assert_eq!(encode_integer(1_000), [0x19, 0x03, 0xe8]);
        assert_eq!(encode_integer(-100), [0x38, 0x63]);

        let mut rng = Draws::new(0, &[]).rng(Stream::Plan, 0, 0);
        let forms = Vec::from_iter((0..20).map(|_| encode_float(-4.0, &mut rng)));
        assert!(forms.contains(&vec![0xf9, 0xc4, 0x00]), "{forms:?}");
        assert!(forms.contains(&vec![0xfb, 0xc0, 0x10, 0, 0, 0, 0, 0, 0]), "{forms:?}");
    }
}
