//! A value with each form of data that serde has.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use hamok::codecs::Bytes;
use serde::{Deserialize, Serialize};

use crate::setup::Rng;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Shipment {
    pub(crate) number: Number,
    pub(super) size: Size,
    pub(super) seal: Seal,
    pub(super) weight: f64,
    pub(super) share: f32,
    pub(super) balance: i128,
    pub(super) serial: u128,
    pub(crate) label: String,
    pub(super) digits: Vec<u8>,
    pub(super) stamp: Bytes,
    pub(super) counts: BTreeMap<i16, u32>,
    pub(super) note: Option<String>,
    pub(super) is_open: bool,
    pub(super) sender: Ipv4Addr,
    pub(super) route: Vec<Stop>,
    pub(super) contents: Option<Box<Shipment>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Number(pub(crate) u64);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Size(pub(super) u8, pub(super) i32);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Seal;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Stop {
    Home,
    Depot(u8),
    Point(i8, i8),
    Address { street: String },
}

/// A value whose type does not say which form comes next. Only CBOR can hold it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Remark {
    Flag(bool),
    Count(i64),
    Text(String),
    List(Vec<Remark>),
    Table(BTreeMap<String, Remark>),
}

impl Shipment {
    pub(crate) fn draw(rng: &mut Rng) -> Self {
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
    pub(crate) fn draw(rng: &mut Rng) -> Self {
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
