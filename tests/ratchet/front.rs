//! The reference is sorted by its readers.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const CRATES: &[&str] = &["src", "app/src", "server/src", "tokio/src", "sim/src"];
/// The modules of `hamok` that only sort names by their readers.
const BY_READER: &[&str] =
    &["codecs", "embedding", "events", "operating", "results", "stores", "views"];
const MAX_NAMES_AT_ROOT: usize = 42;

#[test]
fn the_root_has_few_names_and_each_name_has_one_place() {
    let mut names = visible_names(&read("src/lib.rs"));
    assert!(names.contains(&"Map".to_owned()) && names.len() <= MAX_NAMES_AT_ROOT, "{names:?}");

    for module in BY_READER {
        for name in visible_names(&read(&format!("src/{module}.rs"))) {
            assert!(!names.contains(&name), "{name} is visible twice");
            names.push(name);
        }
    }
    assert!(names.len() > 150, "the modules were not found: {names:?}");
}

/// A program may import all names of several crates, and two modules with one name would be ambiguous.
#[test]
fn no_two_crates_have_a_module_with_the_same_name() {
    let mut modules = BTreeSet::new();
    for folder in CRATES {
        let root = read(&format!("{folder}/lib.rs"));
        for module in root.lines().filter_map(|line| line.strip_prefix("pub mod ")) {
            // No program names this one.
            if module.starts_with("internal") {
                continue;
            }
            assert!(modules.insert(module.to_owned()), "{folder} repeats the module {module}");
        }
    }
    assert!(modules.contains("lobbies;"), "{modules:?}");
}

/// Returns the names that a file exports with `pub use`.
fn visible_names(source: &str) -> Vec<String> {
    let mut names = Vec::new();
    for rest in source.split("\npub use ").skip(1) {
        let (path, _) = rest.split_once(';').expect("the statement ends");
        let (_, list) = path.rsplit_once("::").expect("the path has a module");
        let words = list.split(['{', '}', ',', ' ', '\n']).filter(|word| !word.is_empty());
        names.extend(words.map(str::to_owned));
    }
    names
}

fn read(path: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}
