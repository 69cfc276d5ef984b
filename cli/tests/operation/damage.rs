//! Logs that a power cut or a disk has changed.

use std::fs;
use std::path::{Path, PathBuf};

use hamok_tokio::admin::{Loss, Recovery};
use hamok_tokio::{Map, StartError};

use crate::support::*;

const TEXTS: Map<String, String> = Map::new("texts");

/// The only server of a group, which has stopped.
struct Stopped {
    root: TempDir,
    address: String,
    log: PathBuf,
    bytes: Vec<u8>,
}

impl Stopped {
    /// Writes three values of 3,000 bytes: all `a`, all `b`, and all `c`.
    fn new() -> Result<Self> {
        let root = TempDir::new()?;
        let [address] = addresses();
        let node = server(&address, &[]).data_dir(root.path().join("data")).blocking_start()?;
        for key in ["a", "b", "c"] {
            node.blocking_retry(TEXTS.set(key, key.repeat(3000)))?;
        }
        stop(&node);

        let log = root.path().join("data/log");
        Ok(Self { root, address, bytes: fs::read(&log)?, log })
    }

    /// Returns a sector boundary within a value.
    fn within(&self, letter: u8) -> usize {
        let mut sectors = self.bytes.chunks(512);
        512 * sectors.position(|sector| sector == [letter; 512]).expect("the value is in the log")
    }

    /// Starts the server, and returns its keys.
    fn keys(&self) -> std::result::Result<String, StartError> {
        let folder = self.root.path().join("data");
        let node = server(&self.address, &[]).data_dir(folder).blocking_start()?;
        let has = |key: &&str| node.blocking_retry(TEXTS.read(*key)).expect("it leads").is_some();
        let keys = ["a", "b", "c"].into_iter().filter(has).collect();
        stop(&node);
        Ok(keys)
    }
}

/// Ends the log with the append of `c`, of which one sector is missing.
fn leave_gap(server: &mut Stopped) -> Result {
    let gap = server.within(b'c');
    let end = server.bytes.windows(2).rposition(|pair| pair == b"cc").ok_or("no value")?;
    let last = server.bytes[end..].iter().position(|&byte| byte == 0xff).ok_or("no end")?;
    server.bytes.truncate(end + last + 1);
    server.bytes[gap..gap + 512].fill(0);
    Ok(fs::write(&server.log, &server.bytes)?)
}

fn flip_bit(log: &Path, offset: usize) -> Result<Vec<u8>> {
    let mut bytes = fs::read(log)?;
    bytes[offset] ^= 1;
    fs::write(log, &bytes)?;
    Ok(bytes)
}

#[test]
fn a_folder_with_a_gap_in_its_last_append_is_read_saved_and_served() -> Result {
    let mut server = Stopped::new()?;
    leave_gap(&mut server)?;

    hamok(&server.root, "inspect data").ends(0, "has a gap");
    let found = hamok(&server.root, "inspect data --json").json();
    let valid = found["valid_bytes"].as_u64().ok_or("no size")? as usize;
    hamok(&server.root, "backup data saved").ends(0, "");
    hamok(&server.root, "restore saved restored --yes").ends(0, "");
    hamok(&server.root, "dump restored").ends(0, "texts");
    hamok(&server.root, "recover data").ends(5, "can simply start again");

    assert_eq!(server.keys()?, "ab");
    assert_eq!(fs::read(server.log.with_extension("damaged"))?, server.bytes[valid..]);
    hamok(&server.root, "inspect data").ends(0, "No damage");
    Ok(())
}

#[test]
fn the_only_folder_is_recovered_up_to_its_damage_and_its_log_is_kept() -> Result {
    let server = Stopped::new()?;
    let damaged = flip_bit(&server.log, server.within(b'b'))?;
    let before = files_in(server.root.path().join("data"))?;

    let [clients] = addresses();
    let serve = format!(
        "serve --data data --create-token --address {} --clients {clients}",
        server.address
    );
    for line in [serve.clone(), format!("{serve} --on-damage rejoin")] {
        hamok(&server.root, &line).ends(6, "keep the file").ends(6, "hamok recover --damaged");
    }
    fs::remove_file(server.log.with_file_name("hamok.tokens"))?;
    hamok(&server.root, "recover data --yes").ends(6, "pass --damaged");

    let found = hamok(&server.root, "inspect data --json").json();
    let lost = damaged.len() as u64 - found["valid_bytes"].as_u64().ok_or("no size")?;
    hamok(&server.root, "recover data --damaged")
        .ends(5, &format!("the last {lost} bytes"))
        .ends(5, &format!("all changes after index {}", found["last_index"]));
    assert_eq!(files_in(server.root.path().join("data"))?, before);

    let new = hamok(&server.root, "recover data --damaged --yes --json").ends(0, "").json();
    assert!(new["sources"][0]["damage"].is_string(), "{new}");
    assert_eq!(fs::read(server.log.with_extension("retired-1"))?, damaged);
    assert_eq!(server.keys()?, "a");
    Ok(())
}

#[test]
fn a_folder_without_usable_data_is_not_changed() -> Result {
    let server = Stopped::new()?;
    hamok(&server.root, "recover data --yes").ends(0, "");
    flip_bit(&server.log, 2000)?;

    let before = files_in(server.root.path().join("data"))?;
    hamok(&server.root, "recover data --damaged --yes").ends(6, "none of its data can be used");
    assert_eq!(files_in(server.root.path().join("data"))?, before);
    Ok(())
}

#[test]
fn damaged_folders_are_no_majority_and_lose_to_a_newer_one() -> Result {
    let (root, _, nodes) = group::<3>()?;
    nodes[0].blocking_retry(TEXTS.set("a", "a".repeat(3000)))?;
    for node in &nodes {
        node.blocking_retry(TEXTS.read("a"))?;
    }
    nodes.iter().for_each(stop);

    let folders = ["0", "1", "2"].map(|name| root.path().join(name));
    let log = folders[0].join("log");
    let value = fs::read(&log)?.windows(100).position(|it| it == [b'a'; 100]).ok_or("no value")?;
    flip_bit(&log, value)?;
    flip_bit(&folders[1].join("log"), 0)?;

    fs::copy(&log, folders[2].join("log.damaged"))?;
    hamok(&root, "recover 0 1 2 --damaged")
        .ends(5, "2 has a file log.damaged")
        .ends(5, "1 is damaged, and none of its data")
        .ends(5, "the damaged parts of logs");

    let plan = Recovery::plan_with_damaged(&folders, &[])?;
    let [newest, older] = plan.survivors() else { panic!("{plan:?}") };
    assert_eq!((&newest.path, newest.loss), (&folders[2], None));
    assert!(matches!(older.loss, Some(Loss::End { bytes }) if bytes > 3000));
    assert_eq!(plan.unusable(), &folders[1..2]);
    assert!(!plan.has_majority());

    assert_eq!(plan.execute()?.retired.len(), 3);
    hamok(&root, "dump 2").ends(0, "texts");
    Ok(())
}

#[test]
fn a_server_with_a_damaged_log_rejoins_with_its_flag() {
    passes(
        "bash",
        r#"
        fresh; stop 1
        printf x | dd of=data/1/log bs=1 seek=20 conv=notrunc status=none; cp data/1/log damaged
        start 1 --on-damage rejoin; healthy 1 3
        cmp damaged data/1/log.damaged
        hamok get 127.0.0.1:7501 players | grep ada
        "#,
    );
}
