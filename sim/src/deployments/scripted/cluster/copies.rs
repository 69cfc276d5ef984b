//! An export is imported whole, or not at all. A backup lists what the group has. An operator empties collections without their types.

use hamok::codecs::Postcard;
use hamok::operating::{CollectionKind, Export, ImportError, clear_collection};
use hamok::{Map, Queue, Record};

use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::scripted::runner::tests;
use crate::deployments::scripted::samples::Shipment;
use crate::setup::Rng;

tests! {
    seeds: 8;
    copies_are_whole,
}

const ORIGINAL: Map<u8, u8> = Map::new("original");
const COPY: Map<u8, u8> = Map::new("copy");
const LINE: Queue<u8> = Queue::new("line");
const LAST: Record<Shipment> = Record::new("last");

fn copies_are_whole(rng: &mut Rng) -> Checked {
    let mut stage = Stage::new(rng.fork())?;
    let entries = Vec::from_iter((0..=stage.small(20)).map(|key| (key, 1)));
    stage.call(ORIGINAL.set_all(entries.clone()))?;
    let bytes = stage.any_node().map(&ORIGINAL).export()?.encode();
    for _ in 0..20 {
        check_damage(&mut stage, &bytes)?;
    }

    let export = Export::decode(&bytes)?;
    let wrong_kind = ImportError::WrongKind { actual: CollectionKind::Map };
    same("an import into a queue", LINE.import(&export, true).err(), Some(wrong_kind))?;
    let other_types = Map::<u8, String, Postcard>::new("copy").import(&export, true);
    same("an import with other types", other_types.err(), Some(ImportError::OtherShape))?;

    stage.call(COPY.import(&export, true)?)?;
    stage.disturb()?;
    let copied: Result<Vec<_>, _> = stage.any_node().map(&COPY).iter().collect();
    same("an imported map", &copied?, &entries)?;

    check_backup(&mut stage)?;
    check_clearing(&mut stage, entries.len() as u64)
}

/// A backup lists each collection with its size, and keeps its index.
fn check_backup(stage: &mut Stage) -> Checked {
    stage.call(COPY.build_index())?;
    let node = stage.any_node();
    let image = node.image().ok_or("a member has no backup")?;

    let listed =
        Vec::from_iter(image.collections().map(|it| (it.name(), it.bytes(), it.has_index())));
    let stored = node.collections().map(|it| (it.name, it.bytes, it.name == "copy"));
    same("the collections in a backup", listed, stored.collect())
}

fn check_damage(stage: &mut Stage, bytes: &[u8]) -> Checked {
    let mut damaged = bytes.to_vec();
    let position = stage.rng.magnitude(1, bytes.len() as u64) as usize - 1;
    match stage.rng.below(4) {
        0 => damaged.truncate(position),
        1 => damaged.push(0),
        _ => damaged[position] ^= 1 << stage.small(8),
    }
    require(Export::decode(&damaged).is_err(), format_args!("{damaged:?} passes for {bytes:?}"))
}

fn check_clearing(stage: &mut Stage, entries: u64) -> Checked {
    let shipment = Shipment::draw(&mut stage.rng);
    stage.call(LINE.push_all([1, 2]))?;
    stage.call(LAST.create(&shipment))?;
    let fields = stage.any_node().record(&LAST).len() as u64;

    for (name, kind, items) in [
        ("copy", CollectionKind::Map, entries),
        ("line", CollectionKind::Queue, 2),
        ("last", CollectionKind::Record, fields),
    ] {
        for expected in [items, 0] {
            let call = clear_collection(name, kind)?.ok_or("it cannot be emptied")?;
            same(format_args!("the removed items of {name}"), stage.call(call)?, expected)?;
        }
    }
    require(clear_collection("door", CollectionKind::Lock)?.is_none(), "a lock can be emptied")
}
