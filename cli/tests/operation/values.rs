//! The command neither changes nor hides keys and values.

use std::fs;
use std::process::Command;

use fastrand::Rng;
use hamok::codecs::{Codec, Shape};
use hamok::{Cbor, Config, EncodeError, Map, ValueError};
use hamok_tokio::{ClientPort, Node};

use crate::support::*;

/// A server with the folder `data`, and a port for clients.
pub(crate) struct Served {
    pub(crate) node: Node,
    pub(crate) root: TempDir,
    pub(crate) address: String,
    port: String,
}

/// Keeps the bytes as they are.
pub(crate) enum Raw {}

pub(crate) type RawMap = Map<Vec<u8>, Vec<u8>, Raw>;

impl Served {
    pub(crate) fn start() -> Result<Self> {
        Self::with(|_| {})
    }

    pub(crate) fn with(configure: fn(&mut Config)) -> Result<Self> {
        const TOKEN: &str = "0123456789abcdef";
        let root = TempDir::new()?;
        let [address, port] = addresses();
        fs::write(root.path().join("hamok.tokens"), TOKEN)?;

        let builder = server(&address, &[]).data_dir(root.path().join("data")).configure(configure);
        let builder = builder.plain_store(crate::store::Store::default());
        let node = builder.clients(ClientPort::new(&port, TOKEN)).blocking_start()?;
        block_on(node.ready())?;
        Ok(Self { node, root, address, port })
    }

    /// Runs a subcommand of clients. Its standard input is also in the file `input`.
    pub(crate) fn pipe(&self, input: impl AsRef<[u8]>, arguments: &[&str]) -> Ran {
        fs::write(self.root.path().join("input"), input).expect("the folder exists");
        let mut command = Command::new("/bin/sh");
        command.args(["-c", r#"exec "$0" "$@" <input"#, HAMOK, arguments[0], &self.port]);
        run(command.args(&arguments[1..]).env_clear().current_dir(&self.root))
    }

    pub(crate) fn dump(&self) -> String {
        hamok(&self.root, "dump data").ends(0, "").output
    }

    fn run(&self, arguments: &[&str]) -> Ran {
        self.pipe("", arguments)
    }

    fn get(&self) -> String {
        self.run(&["get", "m", "k"]).ends(0, "").output.trim().into()
    }

    /// Stores bytes as the value of `"k"`.
    fn store(&self, name: &'static str, shape: &str, value: Vec<u8>) -> Result {
        let map = RawMap::new(name);
        self.node.blocking_retry(
            map.set(b"\x61k".to_vec(), value).with_shape(&map, Shape::new(shape)),
        )?;
        Ok(())
    }
}

impl Codec<Vec<u8>> for Raw {
    fn encode(bytes: &Vec<u8>) -> std::result::Result<Vec<u8>, EncodeError> {
        Ok(bytes.clone())
    }

    fn decode(bytes: &[u8]) -> std::result::Result<Vec<u8>, ValueError> {
        Ok(bytes.into())
    }
}

/// Returns a generator whose seed a failed test prints.
pub(crate) fn random() -> Rng {
    let seed = fastrand::u64(..);
    println!("seed {seed}");
    Rng::with_seed(seed)
}

pub(crate) fn any_text(random: &mut Rng) -> String {
    let awkward: Vec<char> = "\"\\:-1e.\0\n\u{1b}\u{7f}\u{9b}\u{202e}\u{feff}".chars().collect();
    let mut text = String::new();
    for _ in 0..random.u8(..8) {
        text.push(if random.bool() {
            random.char(..)
        } else {
            awkward[random.usize(..awkward.len())]
        });
    }
    text
}

pub(crate) fn any_json(random: &mut Rng, levels: u8) -> Value {
    match random.u8(..if levels == 0 { 6 } else { 10 }) {
        0 => Value::Null,
        1 => random.bool().into(),
        2 => (random.u64(..) >> random.u8(..64)).into(),
        3 => (random.i64(..) >> random.u8(..64)).into(),
        4 => match f64::from_bits(random.u64(..)) {
            // JSON does not distinguish 2.0 from 2, but `Value` does.
            whole if whole.fract() == 0.0 && whole.abs() < 1e16 => (whole as i64).into(),
            float => float.into(),
        },
        5 => any_text(random).into(),
        6 | 7 => (0..random.u8(..5)).map(|_| any_json(random, levels - 1)).collect(),
        _ => {
            (0..random.u8(..5)).map(|_| (any_text(random), any_json(random, levels - 1))).collect()
        }
    }
}

/// Returns a text as editors and shells save it.
pub(crate) fn saved_forms(text: &str) -> Vec<Vec<u8>> {
    let text = format!("{text}\n").replace('\n', "\r\n");
    let marked = format!("\u{feff}{text}");
    vec![
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        marked.into(),
        text.into(),
    ]
}

#[track_caller]
pub(crate) fn assert_printable(ran: &Ran) {
    let all = format!("{}{}", ran.output, ran.errors).replace('\n', "");
    assert!(!all.contains(char::is_control) && !all.contains('\u{202e}'), "{all:?}");
}

#[test]
fn any_json_survives_set_and_get() -> Result {
    let served = Served::start()?;
    let mut random = random();
    for round in 0..28 {
        let key = any_json(&mut random, 2).to_string();
        let value: Value = (0..40).map(|_| any_json(&mut random, 4)).collect();
        let set = match saved_forms(&format!("{value:#}")).get(round % 5) {
            Some(input) => served.pipe(input, &["set", "m", "--", &key, "-"]),
            None => served.run(&["set", "m", "--", &key, &format!("\u{feff}{value}\r")]),
        };
        assert_eq!(set.ends(0, "Stored").errors, "");

        let got = served.run(&["get", "m", "--json", "--", &key]).ends(0, "");
        assert_printable(&got);
        assert_eq!(got.json(), json!({ "key": key.parse::<Value>()?, "value": value }));
    }

    let deepest = format!("{}1{}", "[".repeat(127), "]".repeat(127));
    served.run(&["set", "m", "k", &deepest]).ends(0, "");
    assert_eq!(served.get(), deepest);
    served.run(&["set", "m", "k", &format!("[{deepest}]")]).ends(2, "recursion limit");
    Ok(())
}

#[test]
fn a_number_that_would_lose_its_value_is_refused() -> Result {
    let served = Served::start()?;
    for text in [
        "89000000000000000001",
        "18446744073709551616",
        "-9223372036854775809",
        "9007199254740993.0",
        "3.14159265358979323846",
        "1e-400",
        "0.10000000000000001",
        "[0.10000000000000001]",
        r#"{"a\"":[89000000000000000001]}"#,
    ] {
        served.run(&["set", "m", "k", text]).ends(2, "pass --string");
        served.run(&["set", "m", text, "v"]).ends(2, "in the key would become");
        served.pipe(text, &["set", "m", "k", "-"]).ends(2, "would become");
    }
    served.run(&["set", "m", "0.10000000000000001", "v"]).ends(2, "would become 0.1;");
    served.pipe(b"\"\xe4\"", &["set", "m", "k", "-"]).ends(1, "save it as UTF-8");
    served.pipe(b"1\0", &["set", "m", "k", "-"]).ends(1, "save it as UTF-8");
    assert_eq!(served.run(&["get", "m"]).ends(0, "").output, "");
    Ok(())
}

#[test]
fn an_argument_that_would_change_is_refused_and_string_keeps_it() -> Result {
    let served = Served::start()?;
    for (text, reason) in [
        ("1.10", "would become 1.1;"),
        ("1.00", "would become 1;"),
        ("1e3", "would become 1000;"),
        ("-0", "would become 0;"),
        ("100000000000000000000", "would become 1e+20;"),
        (" 7", "would become 7;"),
        ("7\r", "would become 7;"),
        ("\u{feff}7", "would become 7;"),
        ("true ", "would become true;"),
        (r#"[{"a":1,"b":2,"\u0061":3}]"#, "repeats a name"),
    ] {
        for line in [
            "set m -- @ v",
            "set m -- k @",
            "set m k v --if-value=@",
            "get m -- @",
            "get m --prefix=@",
            "count m --prefix=@",
            "watch m --prefix=@",
            "delete m -- @",
            "delete m k --if-value=@",
            "delete m --prefix=@ --yes",
            "add m -- @",
            "expire m -- @ 1",
            "ttl m -- @",
            "push q -- @",
            "publish chat news -- @",
        ] {
            let words: Vec<String> = line.split(' ').map(|it| it.replace('@', text)).collect();
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            served.run(&words).ends(2, reason).ends(2, "pass --string");
        }

        let set = served.run(&["set", "texts", "--string", "--json", "--", text, text]);
        assert_eq!(set.json(), json!({ "key": text, "value": text }));
    }
    served.pipe("1.10\n", &["set", "m", "k", "-"]).ends(2, "would become 1.1;");
    served.run(&["set", "m", r#"["app", 1.10]"#, "v"]).ends(2, "would become 1.1;");
    assert!(served.dump().lines().all(|line| line.contains("texts")));
    Ok(())
}

#[test]
fn a_whole_float_is_stored_as_typed_and_never_replaces_an_integer() {
    with_server(
        r#"for number in 2.0 -0.0 '{"a":[3.0]}'; do hamok set m $number 2.0; prints 2.0 hamok get m $number; done
        hamok set m 2 integer
        prints $'2.0\n-0.0\n{"a":[3.0]}\n2' hamok get m --keys
        hamok set m 2.0 float --if-value 2.0; prints integer hamok get m 2 --raw
        hamok push q 2.0; prints 2.0 hamok pop q

        hamok set m 1 first; hamok set m '[1,"a"]' first
        for line in 'set m 1.0 other' 'get m 1.0' 'delete m 1.0' 'add m [1.0,"a"]'; do
            exits 5 hamok $line 2>errors; grep 'has the key .*1.*, but not .*1\.0.* --string' errors
        done
        prints 0 hamok delete m --prefix 1.0 --yes
        prints first hamok get m 1 --raw; prints 6 hamok count m"#,
    );
}

#[test]
fn a_doubtful_text_is_reported_and_string_prevents_that() -> Result {
    let served = Served::start()?;
    for (text, stored, report) in [
        ("'{a:1}'", r#""'{a:1}'""#, "broken JSON"),
        ("// a\n[1]", r#""// a\n[1]""#, "broken JSON"),
        ("“a”", r#""“a”""#, "broken JSON"),
        ("True", r#""True""#, "broken JSON"),
        ("ada\r", r#""ada\r""#, "carriage return"),
        ("[1.10, 2.0, 1e3]", "[1.1,2,1000]", ""),
        ("12e4567", r#""12e4567""#, ""),
        ("007", r#""007""#, ""),
        ("/users/{id}", r#""/users/{id}""#, ""),
    ] {
        let errors = served.run(&["set", "m", "k", text]).ends(0, "").errors;
        assert!(
            errors.contains(report) && errors.is_empty() == report.is_empty(),
            "{text}: {errors}"
        );
        assert_eq!(served.get(), stored);

        let set = served.pipe(text, &["set", "m", text, "-", "--string", "--json"]);
        assert_eq!(set.errors, "");
        assert_eq!(set.json(), json!({ "key": text, "value": text }));
    }
    Ok(())
}

#[test]
fn the_handle_of_the_first_program_shares_its_map_with_the_command() -> Result {
    const SHARED: Map<String, u64> = Map::new("scores");
    let handle = r#"const SCORES: Map<String, u64> = Map::new("scores");"#;
    assert!(include_str!("../../../tokio/examples/scores.rs").contains(handle));

    let served = Served::start()?;
    served.run(&["set", "scores", "ada", "7"]).ends(0, "");
    assert_eq!(served.node.blocking_retry(SHARED.set("ada", 8))?, Some(7));
    served.run(&["get", "scores", "ada"]).ends(0, "8");

    let refused = served.node.blocking_retry(SCORES.read("ada")).unwrap_err();
    assert!(refused.to_string().contains("codec"));
    let unread = served.node.read(|view| view.map(&SCORES).get("ada")).unwrap_err();
    assert!(unread.to_string().contains("codec"));
    Ok(())
}

#[test]
fn rust_converts_the_values_of_the_command_but_not_its_keys() -> Result {
    const PRICES: Map<f64, (f64, f32, u64), Cbor> = Map::new("m");
    let served = Served::start()?;
    served.run(&["set", "m", "1.5", "[2.0, 0.1, 1e16]"]).ends(0, "");
    assert_eq!(served.node.blocking_retry(PRICES.read(1.5))?, Some((2.0, 0.1, 10_u64.pow(16))));
    assert!(served.node.blocking_retry(PRICES.remove_if(1.5, (2.0, 0.1, 10_u64.pow(16))))?);

    // `get(1.0)` would not find this key.
    served.run(&["set", "m", "1", "[1, 1, 1]"]).ends(0, "");
    let key = served.node.read(|view| view.map(&PRICES).keys().next());
    let (collection, reason) = ("m".into(), Box::new(ValueError::Malformed));
    assert_eq!(
        key,
        Some(Err(ValueError::Undecodable { collection, key: Some("1".into()), reason }))
    );
    served.run(&["set", "m", "2.0", "[2, 2, 2]"]).ends(0, "");
    assert_eq!(served.node.blocking_retry(PRICES.read(2.0))?, Some((2.0, 2.0, 2)));
    Ok(())
}

#[test]
fn what_json_cannot_show_in_proportion_is_shown_as_bytes() -> Result {
    let served = Served::start()?;
    // Each of 20 keys is within the next. Then the keys `1` and `"1"`.
    for bytes in [format!("{}6161{}", "a1".repeat(20), "01".repeat(20)), "a20102613103".into()] {
        served.store("m", "CBOR => CBOR", hex::decode(&bytes)?)?;
        assert_eq!(served.run(&["get", "m"]).json()["value_hex"], bytes);
    }
    served.store("m", "CBOR => CBOR", hex::decode("a1a161610102")?)?;
    assert_eq!(served.get(), r#"{"{\"a\":1}":2}"#);

    // Units and names take no bytes.
    let units: Vec<Vec<()>> = (0..500).rev().map(|length| vec![(); length]).collect();
    served.store("units", "? => [[()]]", postcard::to_vec(&units)?)?;
    let shape = format!("? => [{{{}: u8}}]", "a".repeat(1000));
    served.store("names", &shape, postcard::to_vec(&vec![0_u8; 500])?)?;
    assert!(served.dump().len() < 10_000);
    Ok(())
}

#[test]
fn no_control_character_is_printed() -> Result {
    const TEXT: &str = "a\u{1b}[2J\u{7f}\u{9b}\r\u{202e}";
    let served = Served::start()?;
    served.store("typed", TEXT, Vec::new())?;

    let Served { address, port, .. } = &served;
    for (line, code) in [
        (format!("set {port} @ @ @"), 0),
        (format!("get {port} @"), 0),
        (format!("get {port} @ @"), 0),
        (format!("get {port} @ @@"), 7),
        (format!("collections {address}"), 0),
        ("dump data".into(), 0),
        ("inspect data".into(), 0),
        ("inspect @".into(), 1),
        ("inspect data @".into(), 2),
        (format!("collections {address} clear @ --yes"), 0),
    ] {
        for flag in ["", " --json"] {
            assert_printable(
                &hamok(&served.root, &(line.replace('@', TEXT) + flag)).ends(code, ""),
            );
        }
    }
    Ok(())
}

#[test]
fn no_control_character_is_logged() {
    let commands = r#"
        file=$'a\r\nb'; echo 0123456789abcdef >"$file"
        SEEDS=127.0.0.1:7401; start 1 --token-file "$file"; logged 1 'ready for clients'
        echo short >"$file"; kill -HUP $!; logged 1 ERROR"#;
    if let Some(ran) = script("bash", commands) {
        assert_printable(&ran.ends(0, r"a\u000d\u000ab"));
    }
}

#[test]
fn a_small_bigint_of_typescript_is_printed_as_its_number() -> Result {
    let served = Served::start()?;
    let bigints =
        hex::decode("841b00000000000000073b0000000000000006c2450100000000c3450100000000")?;
    served.store("m", "CBOR => CBOR", bigints)?;
    assert_eq!(served.get(), "[7,-7,4294967296,-4294967297]");
    Ok(())
}
