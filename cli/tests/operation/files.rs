//! Bad files are refused, and good ones are readable.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::{env, fs};

use hamok::codecs::Postcard;
use hamok::codecs::{Codec, Shape};
use hamok::{Cbor, Config, EncodeError, Jobs, Map, Queue, ValueError};
use hamok_tokio::admin::{AdminError, Backup, FileFault, Restoration};
use serde::{Deserialize, Serialize};

use crate::support::*;

#[test]
fn every_cut_and_every_changed_byte_of_a_backup_is_detected() -> Result {
    let (root, mut bytes) = (TempDir::new()?, Vec::new());
    let (node, _) = alone(root.path())?;
    node.blocking_retry(SCORES.set("ada", 7))?;
    block_on(node.admin().backup())?.write_to(&mut bytes)?;
    drop(Restoration::read(&*bytes)?);
    let fault = |bytes: &[u8]| match Restoration::read(bytes) {
        Err(AdminError::File { fault, .. }) => fault,
        other => panic!("{other:?}"),
    };
    for at in 0..bytes.len() {
        assert!(
            matches!(fault(&bytes[..at]), FileFault::Truncated { offset } if offset <= at as u64)
        );
        let mut changed = bytes.clone();
        changed[at] ^= 4;
        match (at, fault(&changed)) {
            (..13, FileFault::Foreign) | (13, FileFault::TooNew { version: 5 }) => {}
            (14.., FileFault::Damaged { offset }) if offset <= at as u64 => {}
            other => panic!("{other:?}"),
        }
    }
    assert!(matches!(fault(&bytes.repeat(2)), FileFault::Damaged { .. }));
    Ok(())
}

#[test]
fn bad_files_are_refused_with_the_reason_and_change_nothing() -> Result {
    let root = TempDir::new()?;
    let path = |name: &str| root.path().join(name);
    recorded(1, &path("old"))?;
    let before = files_in(path("old"))?;
    hamok(&root, "backup old good").ends(0, "never have been acknowledged");
    assert_eq!(fs::metadata(path("good"))?.permissions().mode() & 0o777, 0o600);
    let good = fs::read(path("good"))?;
    let with = |at: usize| [&good[..at], &[good[at] ^ 2], &good[at + 1..]].concat();

    let [address] = addresses();
    let later =
        server(&address, &[]).configure(|it| it.newest_version = Config::LATEST_VERSION + 1);
    let (later, mut future) = (later.blocking_start()?, Vec::new());
    wait_until(|| later.status().version > Config::LATEST_VERSION);
    block_on(later.admin().backup())?.write_to(&mut future)?;
    for (bytes, reason) in [
        (good[..good.len() - 1].to_vec(), "truncated after byte"),
        (with(500), "damaged at byte"),
        (with(13), "file version 3 is not supported"),
        (future, "is not supported; upgrade hamok"),
        (fs::read("../tests/released/format-1/map.export")?, "not a backup"),
        (fs::read(path("old/log"))?, "not a backup"),
    ] {
        fs::write(path("bad"), bytes)?;
        assert_eq!(hamok(&root, "restore bad new --json").ends(6, reason).json()["code"], 6);
        hamok(&root, "restore bad old --replace --yes").ends(6, reason);
        hamok(&root, "inspect bad").ends(6, reason);
        assert!(!path("new").exists());
    }
    hamok(&root, "backup old good").ends(5, "--yes");
    hamok(&root, "backup old old/log --yes").ends(5, "is not a backup");
    assert_eq!(files_in(path("old"))?, before, "not even a lock is written");

    hamok(&root, "restore good old").ends(5, "--replace");
    hamok(&root, "restore good old --replace").ends(5, "--yes");
    hamok(&root, "restore good old --replace --yes").ends(0, "log.retired-1");
    assert_eq!(fs::read(path("old/log.retired-1"))?, before[1].1);
    let _running = alone(&path("old"))?;
    hamok(&root, "restore good old --replace --yes").ends(5, "another process uses");
    Ok(())
}

/// The recorded file must never change.
#[test]
fn a_backup_of_file_version_1_is_restored() -> Result {
    let root = TempDir::new()?;
    Restoration::open("tests/operation/version-1.hamok")?.write(&root)?;
    hamok(&root, "dump .").ends(0, r#""value":{"level":7}"#);
    Ok(())
}

#[test]
fn a_damaged_folder_shows_the_position_and_replaces_no_backup() -> Result {
    let root = TempDir::new()?;
    let log = root.path().join("old/log");
    recorded(1, &root.path().join("old"))?;
    hamok(&root, "backup old good").ends(0, "");
    let (before, mut bytes) = (files_in(root.path())?, fs::read(&log)?);
    let at = bytes.len() - 700;
    bytes[at] ^= 1;
    fs::write(&log, &bytes)?;
    let found = hamok(&root, "inspect old --json").ends(6, "snapshot map").json();
    let offset = found["valid_bytes"].as_u64().ok_or("no offset")?;
    assert_eq!(
        hamok::embedding::Stored::decode(&bytes),
        Err(hamok::embedding::RestoreError::Damaged { offset })
    );
    for line in ["backup old good --yes", "dump old", "recover old --yes"] {
        hamok(&root, line).ends(6, &format!("old/log: damaged at byte {offset}"));
    }
    assert_eq!(files_in(root.path())?, before);

    fs::write(&log, &bytes[..offset as usize])?;
    hamok(&root, "inspect old").ends(0, "No damage");
    let full_disk = Backup::of_folder(&log)?.write_to(&mut [0; 100][..]);
    assert!(matches!(full_disk, Err(AdminError::File { fault: FileFault::Io(_), .. })));
    Ok(())
}

#[test]
fn the_parents_of_a_folder_without_an_id_are_synced() -> Result {
    const NAME: &str = "files::the_parents_of_a_folder_without_an_id_are_synced";
    if let Some(folder) = env::var_os("HAMOK_TRACED_FOLDER") {
        return alone(folder.as_ref()).map(drop);
    }
    if !can("strace true") {
        return Ok(());
    }
    let temporary = TempDir::new()?;
    let root = temporary.path().canonicalize()?;
    let synced = |program: &str, arguments: &[&str]| -> Result<[bool; 3]> {
        let mut command = Command::new("strace");
        command.args(["-fy", "-e", "fsync", "-o", "trace", program]).args(arguments);
        run(command.current_dir(&root).env("HAMOK_TRACED_FOLDER", "a/b/data")).ends(0, "");
        let trace = fs::read_to_string(root.join("trace"))?;
        Ok(["", "/a", "/a/b"].map(|it| trace.contains(&format!("<{}{it}>", root.display()))))
    };
    let server = env::current_exe()?.display().to_string();
    assert_eq!(synced(&server, &[NAME])?, [true; 3], "a new folder");
    assert_eq!(synced(&server, &[NAME])?, [false; 3], "a folder with an id");
    fs::remove_file(root.join("a/b/data/id"))?;
    assert_eq!(synced(&server, &[NAME])?, [true; 3], "a folder without an id");
    assert_eq!(synced(HAMOK, &["recover", "a/b/data", "--yes"])?, [true; 3]);
    hamok(&temporary, "backup a/b/data file").ends(0, "");
    fs::remove_dir_all(root.join("a"))?;
    assert_eq!(synced(HAMOK, &["restore", "file", "a/b/data"])?, [true; 3]);
    Ok(())
}

#[derive(Serialize, Deserialize)]
enum Move {
    Wait,
    Say(Option<char>, Option<bool>),
    Walk { x: i32, y: f32, z: f64 },
    Give(BTreeMap<String, u8>),
}

/// Claims to store numbers, but stores any bytes.
enum Raw {}

impl Codec<Vec<u8>> for Raw {
    fn encode(value: &Vec<u8>) -> std::result::Result<Vec<u8>, EncodeError> {
        Ok(value.clone())
    }

    fn decode(bytes: &[u8]) -> std::result::Result<Vec<u8>, ValueError> {
        Ok(bytes.into())
    }

    fn shape() -> Option<Shape> {
        Some(Shape::new("u64"))
    }
}

#[test]
fn a_dump_shows_sorted_numbers_as_numbers() -> Result {
    use hamok::{Ascending, Descending};

    let root = TempDir::new()?;
    let (node, _) = alone(root.path())?;
    let key = (Descending(300_u16), Ascending(-2_i64), Descending(0.5_f32), "ada".to_owned());
    node.blocking_retry(
        Map::<(Descending<u16>, Ascending<i64>, Descending<f32>, String), u8, Postcard>::new("a")
            .set(key, 1),
    )?;
    assert_eq!(hamok(&root, "dump .").json()["key"], json!([300, -2, 0.5, "ada"]));
    Ok(())
}

#[test]
fn a_dump_has_readable_values_only_where_they_encode_to_the_same_bytes() -> Result {
    let root = TempDir::new()?;
    let (node, _) = alone(root.path())?;
    let (walk, gift) = (Move::Walk { x: -300, y: 0.5, z: 0.1 }, [("gold".into(), 200)].into());
    let moves = vec![Move::Wait, Move::Say(Some('ä'), None), walk, Move::Give(gift)];
    node.blocking_retry(Map::<u16, Vec<Move>, Cbor>::new("a").set(300, &moves))?;
    node.blocking_retry(Map::<u16, Vec<Move>, Postcard>::new("b").set(300, &moves))?;
    node.blocking_retry(Jobs::<String>::new("c").push("job"))?;
    node.blocking_retry(Queue::<Vec<u8>, Raw>::new("d").push_all([
        vec![1],
        vec![0x81, 0],
        vec![1, 1],
    ]))?;

    let output = hamok(&root, "dump .").ends(0, "").output;
    let lines: Vec<Value> = output.lines().flat_map(serde_json::from_str).collect();
    let column = |name| lines.iter().map(|line| line[name].clone()).collect::<Value>();
    let mut with_pairs = json!(moves);
    with_pairs[3] = json!({ "Give": [["gold", 200]] });
    assert_eq!(column("value"), json!([moves, with_pairs, "job", 1, null, null]));
    assert_eq!(column("key"), json!([300, 300, null, null, null, null]));
    assert_eq!([&lines[1]["key_hex"], &lines[4]["value_hex"]], ["ac02", "8100"]);
    let sizes =
        json!({ "collection": "d", "kind": "queue", "items": 3, "bytes": 5, "types": "u64" });
    assert_eq!(hamok(&root, "inspect . --json").json()["collections"][3], sizes);
    Ok(())
}
