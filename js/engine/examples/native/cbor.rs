//! Values that `js/test/cbor.test.ts` encodes, too.

use std::collections::{BTreeMap, BTreeSet};

use hamok::codecs::{Bytes, Codec};
use hamok::{Ascending, Cbor, Descending};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize, Serializer};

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

#[derive(Serialize, Deserialize)]
struct Nest(Vec<Nest>);

#[derive(Serialize, Deserialize)]
struct Link {
    next: Option<Box<Link>>,
}

/// Serde reads an untagged enum without its type.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Untyped {
    Number(u8),
    List(Vec<Untyped>),
}

/// Is written as types with `Display` are: in chunks, if it is long.
#[derive(Deserialize)]
struct Displayed(String);

impl Serialize for Displayed {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("<{0}|{0}>", self.0))
    }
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
    println!("{name}={}", hex::encode(bytes));
}

pub(crate) fn print_sorted() {
    line(
        "sorted",
        &(Ascending(258_u16), Descending(u64::MAX), Descending(-2_i8), Ascending(i64::MIN)),
    );
    line("sorted floats", &([-1.5, 0.0, 2.0, f64::INFINITY].map(Descending), Ascending(0.1_f32)));
    line("sorted keys", &BTreeMap::from([(Descending(1_u8), ()), (Descending(2), ())]));
}

pub(crate) fn print_wide() {
    line("chunks", &Displayed("é".repeat(200)));
    line("u128", &[0, u128::from(u64::MAX), 1 << 64, u128::MAX]);
    line("i128", &[i128::MIN, -(1 << 64) - 1, -(1 << 64), -1, i128::MAX]);
    line("nest", &(1..256).fold(Nest(Vec::new()), |inner, _| Nest(vec![inner])));
}

pub(crate) fn reads(name: &str, digits: &str) -> bool {
    fn is<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> bool {
        <Cbor as Codec<T>>::decode(bytes).is_ok()
    }
    #[derive(Serialize, Deserialize)]
    struct Ignored(#[serde(serialize_with = "nothing")] IgnoredAny);
    fn nothing<S: Serializer>(_: &IgnoredAny, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_unit()
    }
    let bytes = hex::decode(digits).expect("the text is hexadecimal");
    match name {
        "nest" => is::<Nest>(&bytes),
        "link" => is::<Link>(&bytes),
        "untyped" => is::<Untyped>(&bytes),
        "ignored" => is::<Ignored>(&bytes),
        "tagged" => is::<(String, BTreeSet<u8>, BTreeMap<u8, bool>)>(&bytes),
        _ => panic!("no type has the name {name}"),
    }
}
