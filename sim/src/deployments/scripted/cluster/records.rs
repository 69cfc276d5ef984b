//! The struct of a record: with both codecs, with fields from another language, and after a field was renamed.

use std::convert::Infallible;

use hamok::codecs::{Codec, DefaultCodec, Postcard, RecordCodec};
use hamok::internal::UncheckedRecord;
use hamok::results::InstanceError;
use hamok::{Collection, EncodeError, Failure, Field, Record, ViewError};
use serde::{Deserialize, Serialize};

use super::stage::Stage;
use super::values::{Even, Json, Terse};
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::scripted::runner::tests;
use crate::deployments::scripted::samples::{Foreign, Number, Shipment};
use crate::setup::Rng;

tests! {
    seeds: 8;
    records_keep_their_structs,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Wrapped(Shipment);

/// The first release of a program.
#[derive(Serialize, Deserialize)]
struct FormerProfile {
    nick: Option<u8>,
    level: u8,
}

/// The second one.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
struct Profile {
    #[serde(alias = "nick", default, skip_serializing_if = "Option::is_none")]
    name: Option<u8>,
    level: u8,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Pair {
    even: Even,
    terse: Terse,
}

/// It rejects a start after its end.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Bounds")]
struct Period {
    start: u8,
    end: u8,
}

#[derive(Serialize, Deserialize)]
struct Bounds {
    start: u8,
    end: u8,
}

impl TryFrom<Bounds> for Period {
    type Error = &'static str;

    fn try_from(Bounds { start, end }: Bounds) -> Result<Self, Self::Error> {
        if start <= end { Ok(Self { start, end }) } else { Err("it ends before it starts") }
    }
}

fn records_keep_their_structs(rng: &mut Rng) -> Checked {
    let mut stage = Stage::new(rng.fork())?;
    check_foreign_fields(&mut stage)?;
    check_other_forms(&mut stage)?;
    match stage.rng.chance(500_000) {
        true => check_codec::<DefaultCodec>(&mut stage),
        false => check_codec::<Postcard>(&mut stage),
    }
}

fn check_codec<C: Structs>(stage: &mut Stage) -> Checked {
    check_struct::<C>(stage)?;
    stage.disturb()?;

    check_renamed_field::<C>(stage)?;
    check_unreadable_fields::<C>(stage)?;
    check_rejecting_struct::<C>(stage)
}

/// A codec of records, for the types of their fields.
trait Structs: RecordCodec + Codec<Number> + Codec<u8> {
    const STORES_NAMES: bool;
}

impl Structs for DefaultCodec {
    const STORES_NAMES: bool = true;
}

impl Structs for Postcard {
    const STORES_NAMES: bool = false;
}

fn check_struct<C: Structs>(stage: &mut Stage) -> Checked {
    let last = Record::<Wrapped, C>::new("last");
    let mut expected = Wrapped(Shipment::draw(&mut stage.rng));
    stage.call(last.create(&expected))?;

    expected.0.number = Number(stage.rng.between(0, 1_000));
    stage.call(last.set(&Field::<Number, C>::new("number"), expected.0.number))?;

    // The struct could not read the bytes of another codec.
    let other_codec = stage.call(last.set(&Field::<String, Json>::new("label"), "tea".to_owned()));
    let is_refused =
        matches!(other_codec, Err(Failure::Encode(EncodeError::UnreadableField { .. })));
    require(is_refused, format_args!("a field in JSON is answered with {other_codec:?}"))?;

    let fields = stage.call(last.read_instance())?;
    let stored = stage.any_node().record(&last).len();
    same("the number of fields", (fields.len(), fields.encoded().count()), (stored, stored))?;
    require(!fields.is_empty(), "a read returns no field")?;
    same("a linearizable read of a struct", &fields.instance::<Wrapped>()?, &expected)?;
    same("a local read of a struct", stage.any_node().record(&last).instance()?, expected)
}

fn check_foreign_fields(stage: &mut Stage) -> Checked {
    let sent = Record::<Shipment>::new("sent");
    let unchecked: &UncheckedRecord = &sent;
    let mut expected = Shipment::draw(&mut stage.rng);
    for (name, item) in expected.foreign_fields(&mut stage.rng) {
        let bytes = item.encode(&mut stage.rng);
        stage.call(unchecked.set(&Field::<Vec<u8>, Foreign>::new(name), bytes))?;
    }

    expected.label.push('!');
    let Ok(()) = stage.cluster.update(&sent, (), |shipment| {
        if let Some(shipment) = shipment {
            shipment.label.push('!');
        }
        Ok::<(), Infallible>(())
    })?;
    same("a struct from another language", stage.any_node().record(&sent).instance()?, expected)
}

/// Whatever an update does with a renamed field, the next one sees exactly that.
fn check_renamed_field<C: Structs>(stage: &mut Stage) -> Checked {
    let former = Record::<FormerProfile, C>::new("profile");
    let current = Record::<Profile, C>::new("profile");
    for _ in 0..3 {
        let mut expected = Profile { name: Some(stage.small(2)), level: 0 };
        stage.call(former.drop_collection())?;
        stage.call(former.create(&FormerProfile { nick: expected.name, level: 0 }))?;

        for _ in 0..3 {
            let name = *stage.rng.pick(&[None, Some(0), Some(1)]);
            let next = Profile { name, level: stage.small(2) };
            let replace =
                |profile: &mut Option<Profile>| Ok::<_, Infallible>(profile.replace(next));
            let Ok(seen) = stage.cluster.update(&current, (), replace)?;

            same("the struct before an update", seen, Some(expected))?;
            same(
                "the struct after an update",
                stage.any_node().record(&current).instance()?,
                next,
            )?;
            expected = next;
        }
    }
    Ok(())
}

fn check_unreadable_fields<C: Structs>(stage: &mut Stage) -> Checked {
    let pair = Record::<Pair, C>::new("pair");
    let note = stage.rng.chance(500_000).then_some(1);
    let value = Pair { even: Even(stage.small(4)), terse: Terse { note, count: 0 } };
    let is_readable = Even::try_from(value.even.0).is_ok() && (C::STORES_NAMES || note.is_some());

    let created = stage.call(pair.create(&value));
    same(format_args!("whether {value:?} is stored: {created:?}"), created.is_ok(), is_readable)?;
    let stored = stage.any_node().record(&pair).instance().ok();
    same("the stored struct", stored, is_readable.then_some(value))?;

    // A program without the struct can store anything.
    let unchecked: &UncheckedRecord<C> = &pair;
    stage.call(unchecked.set(&Field::<u8, C>::new("even"), 1))?;
    let read = stage.any_node().record(&pair).instance();
    let names_field = matches!(&read, Err(ViewError::Instance(InstanceError::Value { field, .. })) if field == "even");
    require(names_field, format_args!("an unreadable field gives {read:?}"))
}

/// An update never stores a struct that its own type rejects.
fn check_rejecting_struct<C: Structs>(stage: &mut Stage) -> Checked {
    let period = Record::<Period, C>::new("period");
    stage.call(period.create(&Period { start: 1, end: 1 }))?;

    let start = stage.small(4);
    let updated = stage.cluster.update(&period, (), |period| {
        *period = Some(Period { start, end: 1 });
        Ok::<(), Infallible>(())
    });
    same(format_args!("whether the start {start} is stored"), updated.is_ok(), start <= 1)?;
    let expected = Period { start: start.min(1), end: 1 };
    same("the period", stage.any_node().record(&period).instance()?, expected)?;

    stage.call(Record::<Bounds, C>::new("period").update_instance_if(
        &Bounds { start: 2, end: 1 },
        &Bounds { start: start.min(1), end: 1 },
    ))?;
    let read = stage.any_node().record(&period).instance();
    let is_refused = matches!(read, Err(ViewError::Instance(InstanceError::Refused { .. })));
    require(is_refused, format_args!("a period that ends too early is read as {read:?}"))
}

/// Only a struct with named fields can be a record.
fn check_other_forms(stage: &mut Stage) -> Checked {
    let record = Record::<u8>::new("number");
    let refused = Err(Failure::Encode(EncodeError::NotAStruct));
    same("a number as a record", &stage.call(record.create(&7)), &refused)?;
    same("an option as a record", &stage.call(record.create(&Some(7))), &refused)?;
    same("a variant as a record", &stage.call(record.create(&Ok::<u8, u8>(7))), &refused)?;

    let read = stage.any_node().record(&record).instance();
    same("a record as a number", read, Err(ViewError::Instance(InstanceError::NotAStruct)))
}
