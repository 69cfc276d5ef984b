//! Each remedy that names a setting can be followed with `hamok serve`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::support::*;

/// The settings that need no flag of their name, after the reason.
const WITHOUT_FLAG: &[(&str, &str)] = &[
    ("their flags have other names", "data_dir tls certificate advertise allow_unencrypted"),
    ("`hamok recover` replaces it", "recover"),
    ("the server chooses them", "id incarnation seed tick follower_commit"),
    ("it runs no application", "max_keys max_values max_stream_bytes stuck_after"),
    ("it has no lobby", "host host_encrypted join replaces_other_lobby"),
    ("it is no player", "avoids_two_voters follows_recovery"),
    ("it has no external store", "remote_retry plain_store store_executes_batches"),
    ("they are for code", "new configure with_fallible_check"),
];

/// A sentence of the manual with one of these words is a remedy.
const VERBS: &str = "set raise lower increase reduce choose use pass call needs";

#[test]
fn each_setting_in_a_remedy_has_a_flag() -> Result {
    let mut named = BTreeSet::new();
    for folder in ["docs", "src", "app/src", "server/src", "tokio/src", "cli/src"] {
        collect_remedies(&Path::new("..").join(folder), &mut named)?;
    }

    let flags = flags()?;
    let mut lacking = &named & &settings()?;
    // The search finds a setting of each source.
    for name in ["max_servers", "newest_version", "lease_time"] {
        assert!(lacking.contains(name), "{name}");
    }
    lacking.retain(|name| !flags.contains(&format!("--{}", name.replace('_', "-"))));
    for (_, names) in WITHOUT_FLAG {
        lacking.retain(|name| !names.split(' ').any(|exception| exception == name));
    }
    assert!(lacking.is_empty(), "`hamok serve` has no flag for {lacking:?}");
    Ok(())
}

#[test]
fn the_flags_in_the_table_of_the_page_exist() -> Result {
    let section = CHAPTER.split("\n## ").find(|text| text.starts_with("Run a server"));
    let rows = section.ok_or("no such section")?.lines().filter(|line| line.contains("`--"));
    let listed: BTreeSet<String> = rows.flat_map(flags_in).collect();

    assert!(listed.contains("--seeds"), "the table was not found");
    assert_eq!(&listed - &flags()?, BTreeSet::new());
    Ok(())
}

#[test]
fn the_remedies_for_sizes_and_versions_take_effect() {
    passes(
        "bash",
        r#"
        SEEDS=127.0.0.1:7401; start 1; healthy 1 1
        shows() { until hamok status 127.0.0.1:7401 --json | grep "$1"; do sleep 0.1; done; }
        large() { printf '"%1100000s"' | hamok set 127.0.0.1:7501 texts a - >/dev/null; }
        exits 5 hamok limit 127.0.0.1:7401 2GiB; exits 5 large
        shows '"schema_version":0'

        stop 1; start 1 --max-snapshot-bytes 4GiB --max-entry-bytes 2MiB --schema-version 3 --max-waiting-bytes 1MB
        healthy 1 1; hamok limit 127.0.0.1:7401 2GiB; large
        shows '"schema_version":3'
        exits 5 hamok get 127.0.0.1:7501 texts a >/dev/null"#,
    );
}

#[test]
fn a_longer_election_timeout_needs_no_other_flag() {
    passes("bash", "SEEDS=127.0.0.1:7401; start 1 --election-timeout 3s; healthy 1 1");
}

#[test]
fn a_server_in_memory_creates_no_folder() {
    passes(
        "bash",
        "hamok serve --in-memory --address 127.0.0.1:7401 --clients 127.0.0.1:7501 &
        hamok status 127.0.0.1:7401 --wait 60; [ $(ls) = hamok.tokens ]",
    );
}

#[test]
fn the_number_of_clients_is_limited() {
    passes(
        "bash",
        "SEEDS=127.0.0.1:7401; start 1 --max-clients 1; healthy 1 1
        hamok watch 127.0.0.1:7501 scores >watch.log & logged watch contents
        exits 4 hamok get 127.0.0.1:7501 scores --timeout 1",
    );
}

fn flags() -> Result<BTreeSet<String>> {
    Ok(flags_in(&hamok(&TempDir::new()?, "serve --help").ends(0, "").output))
}

fn flags_in(text: &str) -> BTreeSet<String> {
    let words = text.split(|letter: char| !letter.is_ascii_lowercase() && letter != '-');
    words.filter(|word| word.starts_with("--") && !word.ends_with('-')).map(Into::into).collect()
}

/// Returns the fields and methods with which a program configures a server.
fn settings() -> Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for (file, start, prefix) in [
        ("src/config.rs", "pub struct Config {", "    pub "),
        ("src/clients/gateway/mod.rs", "pub struct GatewaySettings {", "    pub "),
        ("tokio/src/builder.rs", "impl Builder {", "    pub fn "),
        ("tokio/src/player.rs", "impl Builder {", "    pub fn "),
        ("tokio/src/clients/port.rs", "impl ClientPort {", "    pub fn "),
    ] {
        let code = fs::read_to_string(Path::new("..").join(file))?;
        assert!(code.contains(start), "{file} lacks {start}");
        for body in code.split(start).skip(1) {
            for line in body.lines().take_while(|line| *line != "}") {
                names.extend(line.strip_prefix(prefix).and_then(|rest| words(rest).next()));
            }
        }
    }
    Ok(names)
}

/// Adds the words between backticks in the remedies of pages, and in all messages of the code.
fn collect_remedies(path: &Path, named: &mut BTreeSet<String>) -> Result {
    if path.is_dir() {
        for entry in fs::read_dir(path)? {
            collect_remedies(&entry?.path(), named)?;
        }
    } else if path.extension() == Some("rs".as_ref()) {
        for line in fs::read_to_string(path)?.lines() {
            named.extend(quoted_words(line.split("//").next().unwrap_or_default()));
        }
    } else if path.extension() == Some("md".as_ref()) {
        let prose: String = fs::read_to_string(path)?.split("```").step_by(2).collect();
        let prose = prose.replace("\n\n", "|").replace('\n', " ").replace(". ", "|");
        for sentence in prose.split('|') {
            let is_verb = |word: &str| VERBS.split(' ').any(|verb| verb.eq_ignore_ascii_case(word));
            if sentence.split(' ').any(is_verb) {
                named.extend(quoted_words(sentence));
            }
        }
    }
    Ok(())
}

fn quoted_words(text: &str) -> impl Iterator<Item = String> {
    text.split('`').skip(1).step_by(2).flat_map(words)
}

fn words(text: &str) -> impl Iterator<Item = String> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').map(Into::into)
}
