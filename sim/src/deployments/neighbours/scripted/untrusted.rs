//! A limited client writes CBOR from any library. The group stores exactly the values that every reader can decode,
//! and only with the expiry of the right.

use hamok::clients::{AtMost, Rights};
use hamok::codecs::Codec;
use hamok::results::Denial;
use hamok::{Cbor, Failure, Map, Ticks};
use serde::{Deserialize, Serialize};

use super::as_each;
use crate::deployments::expectation::{Checked, same};
use crate::deployments::neighbours::errands::Errand;
use crate::deployments::neighbours::group::{Process, Tuning};
use crate::deployments::neighbours::scene::User;
use crate::deployments::scripted::runner::tests;
use crate::deployments::scripted::samples::{Foreign, Item, Remark, Shipment};
use crate::setup::Rng;

tests! {
    seeds: 4;
    only_readable_values_are_stored,
}

/// The same map for the server and for the client. The key 0 is one byte in both.
const LETTERS: Map<u8, Letter, Cbor> = Map::new("letters");
const FOREIGN_LETTERS: Map<Vec<u8>, Vec<u8>, Foreign> = Map::new("letters");

const LONGEST: u64 = 1_000;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Letter {
    shipment: Shipment,
}

/// A field that the type of the server does not have.
struct Addition {
    item: Item,
    /// Whether every library reads it.
    is_plain: bool,
}

fn only_readable_values_are_stored(rng: &mut Rng) -> Checked {
    as_each(&[User::Limited], rng, run)
}

fn run(mut errand: Errand) -> Checked {
    let mut group = errand.group(Tuning::default());
    let rights = Rights::user("eve").write(&LETTERS.expires_after(Ticks::new(LONGEST)), AtMost(9));
    let user = errand.process(&mut group, rights);

    for _ in 0..12 {
        let rng = &mut errand.rng;
        let letter = Letter { shipment: Shipment::draw(rng) };
        let Addition { item, is_plain } = Addition::draw(rng);
        let shipment = Item::Raw(Cbor::encode(&letter.shipment)?);
        let bytes = Item::object(vec![("added", item.clone()), ("shipment", shipment)]).encode(rng);

        let ticks =
            *rng.pick(&[Some(LONGEST / 2), Some(LONGEST), Some(LONGEST), Some(LONGEST + 1), None]);
        let map = match ticks {
            Some(ticks) => FOREIGN_LETTERS.expires_after(Ticks::new(ticks)),
            None => FOREIGN_LETTERS,
        };
        let denial = if ticks.is_none_or(|ticks| ticks > LONGEST) {
            Some(Denial::NoRight)
        } else {
            (!is_plain).then_some(Denial::WrongType)
        };

        let failure = group
            .perform(user, async move |node| Ok(node.retry(map.set(vec![0], bytes)).await.err()))?;
        let expected = denial.map(|denial| Failure::NotExecuted(denial.into()));
        same(
            format_args!("the failure of a value with {item:?} for {ticks:?} ticks"),
            failure,
            expected,
        )?;

        let stored = group.retry(Process::HOST, LETTERS.remove(0))?;
        same("the value for the server", stored, denial.is_none().then_some(letter))?;
    }
    Ok(())
}

impl Addition {
    fn draw(rng: &mut Rng) -> Self {
        let raw = |bytes: &[u8], is_plain| Self { item: Item::Raw(bytes.to_vec()), is_plain };
        match rng.below(10) {
            // A text in two chunks, and one with a chunk of bytes.
            0 => raw(&[0x7f, 0x61, b'a', 0x61, b'b', 0xff], true),
            1 => raw(&[0x7f, 0x41, b'a', 0xff], false),
            // Invalid UTF-8, `undefined`, a date, and a reserved length.
            2 => raw(rng.pick::<&[u8]>(&[&[0x61, 0xff], &[0xf7], &[0xc1, 0], &[0x1c]]), false),
            // Lists in 100 levels.
            3 => raw(&[&[0x81; 100][..], &[0]].concat(), false),
            _ => Self { item: Remark::draw(rng).foreign(rng), is_plain: true },
        }
    }
}
