//! A map that two versions of a program use: one writes numbers, the other one texts.
//!
//! The first command determines the type. The map of no node may ever contain values of both.

use hamok::codecs::Postcard;
use hamok::{Map, Node};

use super::rule::{Drawn, Rule, unchecked};
use crate::observation::Invariant;
use crate::setup::Rng;
use crate::world::Raw;

pub(super) const RULE: Rule =
    Rule { invariant: ONE_TYPE, label: "versions.set", prefix: "versions", draw, inconsistency };
const NUMBERS: Map<u64, u64, Postcard> = Map::new("versions");
const TEXTS: Map<u64, String, Postcard> = Map::new("versions");
const STORED: Map<Vec<u8>, Vec<u8>, Raw> = Map::new("versions");

/// The calls of one version are always refused.
fn draw(node: &Node, rng: &mut Rng) -> Drawn {
    let key = rng.between(1, KEYS);
    if node.status().identity.peer.id.get().is_multiple_of(2) {
        unchecked(TEXTS.set(key, "text"))
    } else {
        unchecked(NUMBERS.set(key, 300))
    }
}

fn inconsistency(node: &Node) -> Option<String> {
    let mut values = node.map(&STORED).values();
    let first = values.next();
    values
        .any(|value| Some(value) != first)
        .then(|| "the map contains numbers and texts".to_owned())
}

pub(crate) const ONE_TYPE: Invariant =
    Invariant::new("OT", "a map contains the types of its first command");
const KEYS: u64 = 4;
