//! Only the replay of a log depends on a format version below 8.

use std::fs;
use std::path::Path;

use crate::files::collect;

const SOURCES: &[&str] = &["src", "app/src", "server/src", "tokio/src", "cli/src", "js/engine/src"];
/// The rules of a replay, and the way in which old commands count time.
const REPLAY: &[&str] = &["src/replica/rules.rs", "src/commands/command.rs"];

#[test]
fn only_the_rules_of_a_replay_compare_old_format_versions() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = Vec::new();
    for folder in SOURCES {
        collect(&root.join(folder), &mut files);
    }
    files.retain(|file| file.extension().is_some_and(|it| it == "rs"));
    files.retain(|file| !file.ends_with("tests.rs"));

    let mut found = Vec::new();
    for file in &files {
        let text = fs::read_to_string(file).expect("the file can be read");
        let code = text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
        if code.lines().any(is_old_gate) {
            found.push(file.strip_prefix(root).expect("it lies below the root"));
        }
    }
    found.sort_by(|a, b| b.cmp(a));
    assert_eq!(found, REPLAY.iter().map(Path::new).collect::<Vec<_>>());
}

#[test]
fn a_comparison_and_a_constant_are_found() {
    assert!(is_old_gate("if raft.version() < 4 {"));
    assert!(is_old_gate("let is_new = it.versions.format >= 7;"));
    assert!(is_old_gate("const MARKS_FROM_VERSION: u8 = 6;"));
    assert!(!is_old_gate("const CODECS_FROM_VERSION: u8 = 9;"));
    assert!(!is_old_gate("if status.version >= 12 || config.schema_version > 0 {"));
}

fn is_old_gate(line: &str) -> bool {
    let words: Vec<&str> = line.split_whitespace().collect();
    words.windows(3).any(|words| {
        let subject = words[0].trim_end_matches("()");
        let is_version = subject.ends_with("version") && !subject.ends_with("schema_version");
        let is_compared = (is_version || subject.ends_with(".format"))
            && ["<", "<=", ">", ">="].contains(&words[1]);
        let is_defined = line.contains("_FROM_VERSION: u8") && words[1] == "=";

        let number = words[2].trim_end_matches(|it: char| !it.is_ascii_digit()).parse::<u8>();
        (is_compared || is_defined) && number.is_ok_and(|number| number < 8)
    })
}
