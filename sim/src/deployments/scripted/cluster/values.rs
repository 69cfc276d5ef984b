//! A stored value is read as it was written, also one from another language. A codec refuses what it could not read.

use std::fmt::Debug;

use hamok::codecs::{Codec, Postcard, Unreadable};
use hamok::{Cbor, EncodeError, Failure, Map, Queue, ValueError, ViewError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::scripted::runner::tests;
use crate::deployments::scripted::samples::{Foreign, Item, Remark, Shipment};
use crate::setup::Rng;

tests! {
    seeds: 8;
    values_are_read_as_written,
}

/// The same map in Rust and in another language. The key 0 is one byte in both.
const LETTERS: Map<u8, Letter, Cbor> = Map::new("letters");
const FOREIGN_LETTERS: Map<Vec<u8>, Vec<u8>, Foreign> = Map::new("letters");

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Letter {
    shipment: Shipment,
    remark: Remark,
}

/// Without its note, it has fewer fields than it reads.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Terse {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) note: Option<u8>,
    pub(super) count: u8,
}

/// A program can build an odd one, but cannot read it.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "u8")]
pub(super) struct Even(pub(super) u8);

impl TryFrom<u8> for Even {
    type Error = &'static str;

    fn try_from(number: u8) -> Result<Self, Self::Error> {
        if number.is_multiple_of(2) { Ok(Self(number)) } else { Err("it is odd") }
    }
}

/// A codec of the program.
pub(super) enum Json {}

impl<T: Serialize + DeserializeOwned> Codec<T> for Json {
    fn encode(value: &T) -> Result<Vec<u8>, EncodeError> {
        serde_json::to_vec(value).map_err(|_| EncodeError::Unencodable)
    }

    fn decode(bytes: &[u8]) -> Result<T, ValueError> {
        serde_json::from_slice(bytes).map_err(|_| ValueError::Malformed)
    }
}

fn values_are_read_as_written(rng: &mut Rng) -> Checked {
    let mut stage = Stage::new(rng.fork())?;
    for _ in 0..3 {
        let shipment = Shipment::draw(&mut stage.rng);
        store::<_, Postcard>(&mut stage, "shipments", shipment.clone(), None)?;
        store::<_, Cbor>(&mut stage, "shipments as CBOR", shipment, None)?;
        check_refusals(&mut stage)?;
        check_foreign(&mut stage)?;
    }

    stage.disturb()?;
    check_other_types(&mut stage)
}

/// Pushes a value. The queue must then return it, or be empty after this refusal.
fn store<T, C>(
    stage: &mut Stage,
    name: &'static str,
    value: T,
    refusal: Option<Unreadable>,
) -> Checked
where
    T: Clone + Debug + PartialEq,
    C: Codec<T>,
{
    let queue = Queue::<T, C>::new(name);
    let found = match stage.call(queue.push(value.clone())) {
        Ok(()) => None,
        Err(Failure::Encode(EncodeError::Unreadable { reason, .. })) => Some(reason),
        Err(other) => return Err(other.into()),
    };
    same(format_args!("the refusal of {value:?}"), found, refusal)?;
    same("a stored value", stage.call(queue.pop())?, refusal.is_none().then_some(value))
}

fn check_refusals(stage: &mut Stage) -> Checked {
    let terse = Terse { note: stage.rng.chance(500_000).then_some(1), count: stage.small(3) };
    let refusal = terse.note.is_none().then_some(Unreadable::Skipped { field: "note" });
    store::<_, Postcard>(stage, "terse", terse.clone(), refusal)?;
    store::<_, Cbor>(stage, "terse as CBOR", terse, None)?;

    let remark = Remark::draw(&mut stage.rng);
    store::<_, Postcard>(stage, "remarks", remark.clone(), Some(Unreadable::NeedsNames))?;
    store::<_, Cbor>(stage, "remarks as CBOR", remark.clone(), None)?;
    store::<_, Json>(stage, "remarks as JSON", remark, None)?;

    let number = Even(stage.small(4));
    let is_odd = Even::try_from(number.0).is_err();
    store::<_, Postcard>(stage, "even", number, is_odd.then_some(Unreadable::Rejected))?;
    store::<_, Cbor>(stage, "even as CBOR", number, is_odd.then_some(Unreadable::RejectedAsCbor))
}

/// Rust reads each foreign value that its type can hold, and no other one.
fn check_foreign(stage: &mut Stage) -> Checked {
    let rng = &mut stage.rng;
    let letter = Letter { shipment: Shipment::draw(rng), remark: Remark::draw(rng) };
    let mut fields = letter.shipment.foreign_fields(rng);

    let flaws = [
        ("number", Item::Float(0.5)),
        ("number", Item::Integer(-1)),
        ("weight", Item::Integer((1 << 53) + 1)),
        ("share", Item::Float(1e300)),
        ("counts", Item::object(vec![("07", Item::Integer(1))])),
        ("size", Item::List(vec![Item::Integer(256), Item::Integer(0)])),
        ("route", Item::Bytes(vec![1])),
    ];
    let flaw = rng.chance(300_000).then(|| rng.pick(&flaws).clone());
    if let Some(flaw) = &flaw {
        fields.retain(|(name, _)| *name != flaw.0);
        fields.push(flaw.clone());
    }

    // A later version of the other program has a further field.
    fields.push(("added", Remark::draw(rng).foreign(rng)));
    let item = Item::object(vec![
        ("shipment", Item::object(fields)),
        ("remark", letter.remark.foreign(rng)),
    ]);
    let bytes = item.encode(rng);
    stage.call(FOREIGN_LETTERS.set(vec![0], bytes))?;

    let read = stage.any_node().map(&LETTERS).get(0);
    let Some((field, _)) = flaw else {
        return same(format_args!("the value of {item:?}"), read, Ok(Some(letter)));
    };
    let names_field = matches!(&read, Err(ViewError::Value(error @ ValueError::Undecodable { .. }))
        if error.to_string().contains(&format!("`shipment.{field}")));
    require(names_field, format_args!("the value of {item:?} gives {read:?}"))
}

/// A program with other types gets an error, and removes nothing.
fn check_other_types(stage: &mut Stage) -> Checked {
    let shipments = Queue::<Shipment, Postcard>::new("shipments");
    let shipment = Shipment::draw(&mut stage.rng);
    stage.call(shipments.push(&shipment))?;

    let popped = stage.call(Queue::<Terse, Postcard>::new("shipments").pop());
    require(popped.is_err(), format_args!("a pop with another type returns {popped:?}"))?;
    same("the value after that pop", stage.call(shipments.pop())?, Some(shipment))
}
