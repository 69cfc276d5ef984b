//! A value with each form of data that serde has. `foreign.rs` writes it as a program in another language may.

mod foreign;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use hamok::Bytes;
use serde::{Deserialize, Serialize};

pub(super) use self::foreign::{Foreign, Item};
use crate::setup::Rng;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Shipment {
    pub(super) number: Number,
    size: Size,
    seal: Seal,
    weight: f64,
    share: f32,
    balance: i128,
    serial: u128,
    pub(super) label: String,
    digits: Vec<u8>,
    stamp: Bytes,
    counts: BTreeMap<i16, u32>,
    note: Option<String>,
    is_open: bool,
    sender: Ipv4Addr,
    route: Vec<Stop>,
    contents: Option<Box<Shipment>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Number(pub(super) u64);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Size(u8, i32);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Seal;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Stop {
    Home,
    Depot(u8),
    Point(i8, i8),
    Address { street: String },
}

/// A value whose type does not say which form comes next. Only CBOR can hold it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum Remark {
    Flag(bool),
    Count(i64),
    Text(String),
    List(Vec<Remark>),
    Table(BTreeMap<String, Remark>),
}

impl Shipment {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let mut counts = BTreeMap::new();
        let mut route = Vec::new();
        let mut digits = Vec::new();
        for _ in 0..rng.between(0, 4) {
            counts.insert(signed(rng, 300) as i16, rng.magnitude(1, 1 << 30) as u32);
            route.push(Stop::draw(rng));
            digits.push(rng.raw() as u8);
        }

        Self {
            number: Number(rng.magnitude(1, 1 << 50)),
            size: Size(rng.raw() as u8, signed(rng, 1 << 30) as i32),
            seal: Seal,
            weight: signed(rng, 1 << 20) as f64 / *rng.pick(&[1.0, 4.0, 10.0]),
            share: signed(rng, 1_000) as f32 / *rng.pick(&[1.0, 4.0, 10.0]),
            balance: i128::from(signed(rng, 1 << 30)) << *rng.pick(&[0, 80]),
            serial: u128::from(rng.between(0, 1 << 30)) << *rng.pick(&[0, 80]),
            label: text(rng),
            stamp: Bytes::from(digits.repeat(2)),
            digits,
            counts,
            note: rng.chance(500_000).then(|| text(rng)),
            is_open: rng.chance(500_000),
            sender: Ipv4Addr::from(rng.raw() as u32),
            route,
            contents: rng.chance(300_000).then(|| Box::new(Self::draw(rng))),
        }
    }
}

impl Stop {
    fn draw(rng: &mut Rng) -> Self {
        match rng.below(4) {
            0 => Self::Home,
            1 => Self::Depot(rng.raw() as u8),
            2 => Self::Point(rng.raw() as i8, rng.raw() as i8),
            _ => Self::Address { street: text(rng) },
        }
    }
}

impl Remark {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        match rng.below(6) {
            0 => Self::Flag(rng.chance(500_000)),
            1 => Self::Text(text(rng)),
            2 => Self::List(vec![Self::draw(rng), Self::draw(rng)]),
            3 => Self::Table(BTreeMap::from([(text(rng), Self::draw(rng))])),
            _ => Self::Count(signed(rng, 1 << 40)),
        }
    }
}

fn signed(rng: &mut Rng, most: u64) -> i64 {
    let magnitude = rng.magnitude(1, most) as i64 - 1;
    if rng.chance(500_000) { magnitude } else { -magnitude }
}

fn text(rng: &mut Rng) -> String {
    rng.pick(&["", "tea", "Tür", "お茶"]).repeat(rng.magnitude(1, 12) as usize)
}
