//! Values that `js/test/cbor.test.ts` encodes, too.

use std::collections::BTreeMap;

use hamok::{Ascending, Bytes, Cbor, Codec, Descending};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Player {
    name: String,
    level: u32,
    score: f64,
    speed: f32,
    team: Option<String>,
    avatar: Bytes,
    tags: Vec<u8>,
    state: State,
}

#[derive(Serialize, Deserialize)]
enum State {
    Idle,
    Waiting(u16),
    Moving(i8, i8),
    Playing { room: u64 },
}

#[derive(Serialize, Deserialize)]
struct Tree {
    children: Vec<Tree>,
}

pub(crate) fn print() {
    let unsigned = [0, 23, 24, 255, 256, 65_535, 65_536, (1 << 32) - 1, 1 << 32, (1 << 53) - 1];
    line("unsigned", &Vec::<u64>::from(unsigned));
    line("signed", &vec![-1_i64, -24, -25, -256, -257, -65_537, -(1 << 32) - 1, 1 - (1 << 53)]);
    line("large", &(u64::MAX, i64::MIN, 7_u64));
    line("floats", &vec![0.0, -0.0, 1.0, 0.1, f64::INFINITY, f64::NAN]);
    line("short floats", &vec![1.0_f32, 0.1, f32::NAN]);
    line("strings", &["", "ada", "\u{feff}größe 🦀", &"x".repeat(300)].map(str::to_owned));
    line("simple", &(true, false, (), None::<u8>, Some(1_u8), 'é'));
    line("states", &[State::Idle, State::Waiting(300), State::Moving(-1, 1)]);
    line("text keys", &BTreeMap::from(["🦀", "\u{ff5e}", "b", "aa"].map(|it| (it.to_owned(), 1))));
    line("tuple keys", &BTreeMap::from([((10, true), ()), ((-3, true), ()), ((10, false), ())]));
    line("tree", &Tree { children: vec![Tree { children: Vec::new() }] });
    let player = Player {
        name: "ada".to_owned(),
        level: 7,
        score: 2.0,
        speed: 1.5,
        team: None,
        avatar: vec![1, 200].into(),
        tags: vec![1, 200],
        state: State::Playing { room: 1 << 40 },
    };
    line("player", &player);
}

fn line<T: Serialize + DeserializeOwned>(name: &str, value: &T) {
    let bytes = Cbor::encode(value).expect("the value can be encoded");
    println!("{name}={}", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>());
}

pub(crate) fn print_sorted() {
    line(
        "sorted",
        &(Ascending(258_u16), Descending(u64::MAX), Descending(-2_i8), Ascending(i64::MIN)),
    );
    line("sorted floats", &([-1.5, 0.0, 2.0, f64::INFINITY].map(Descending), Ascending(0.1_f32)));
    line("sorted keys", &BTreeMap::from([(Descending(1_u8), ()), (Descending(2), ())]));
}
