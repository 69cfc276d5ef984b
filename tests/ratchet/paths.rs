//! The files and folders that comments and pages name exist.
//!
//! A text may name a path from the root of the repository, or from a folder around the text itself.
//! It may also shorten a path to its last parts, such as `raft/mod.rs`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// A word that begins with one of these is a whole path, and not a shortened one.
const TOP_FOLDERS: &[&str] = &[
    ".ci/",
    ".github/",
    "app/",
    "benches/",
    "cli/",
    "docs/",
    "examples/",
    "fuzz/",
    "js/",
    "pictures/",
    "server/",
    "sim/",
    "src/",
    "tests/",
    "tokio/",
];
/// Any other word is a path if it has one of these endings, and is between backticks.
const ENDINGS: &[&str] = &["/", ".md", ".py", ".rs", ".ts", ".tsx"];
/// Folders that tools create, so a fresh clone lacks them.
const GENERATED: &[&str] = &[".git", "artifacts", "build", "dist", "node_modules", "target"];
/// The beginnings of words that look like paths of the repository, but are none.
const EXCEPTIONS: &[&str] = &[
    // They contain a placeholder.
    "fuzz/corpus/TARGET/",
    "tests/released/format-N",
    // A command of the manual creates them.
    "fuzz/corpus/schedule/seed-42",
    "hamok-sim-failures/",
    "seed_42.rs",
    // A kind of resource in Kubernetes.
    "pvc/",
];

#[test]
fn comments_and_pages_name_only_paths_that_exist() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut repository = Repository::default();
    repository.add_folder(root, "");

    let mut checked = 0;
    let mut missing = Vec::new();
    for file in repository.paths.iter().filter(|path| is_page(path) || is_source(path)) {
        let text = fs::read_to_string(root.join(file)).expect("the file can be read");
        for path in named_paths(file, &text) {
            checked += 1;
            if !repository.has(file, path) {
                missing.push(format!("{file}: {path}"));
            }
        }
    }

    assert!(checked > 500, "the paths were not found: {checked}");
    assert!(missing.is_empty(), "these paths do not exist:\n{}", missing.join("\n"));
}

#[test]
fn a_moved_folder_is_missed_in_rust_typescript_and_markdown() {
    let repository = Repository::of(&["js/", "js/src/", "js/src/updates/"]);
    let texts = [
        ("app/src/lib.rs", "//! `FOLDER` is its twin."),
        ("app/src/lib.rs", "run(); // Its twin is in FOLDER."),
        ("js/src/index.ts", "/**\n * See `FOLDER`.\n */"),
        ("js/src/page.tsx", "/** See `FOLDER`. */"),
        ("README.md", "| updates | `FOLDER` |"),
    ];

    for (file, text) in texts {
        for (folder, exists) in [("js/src/updates/", true), ("js/src/collections/updates/", false)]
        {
            assert_eq!(named_paths(file, &text.replace("FOLDER", folder)), [folder], "{text}");
            assert_eq!(repository.has(file, folder), exists, "{file}: {folder}");
        }
    }
}

#[test]
fn a_path_may_be_relative_or_shortened_unless_it_begins_with_a_top_folder() {
    let repository = Repository::of(&["js/src/", "js/src/updates/", "js/src/updates/line.ts"]);

    assert!(repository.has("js/README.md", "src/updates"));
    assert!(repository.has("js/test/line.ts", "../src/updates/line.ts"));
    assert!(repository.has("README.md", "updates/line.ts"));

    assert!(!repository.has("README.md", "src/updates/"));
    assert!(!repository.has("README.md", "dates/line.ts"));
}

#[test]
fn code_patterns_and_other_words_are_no_paths() {
    let source =
        "read(\"src/a.rs\"); // `src/*.rs`, `hamok/client`, Node.ts, `js/dist/a.ts`, `/app/`";
    assert_eq!(named_paths("src/lib.rs", source), [""; 0]);
}

/// The paths of all files and folders, from the root. Those of folders end with a slash.
#[derive(Default)]
struct Repository {
    paths: BTreeSet<String>,
}

impl Repository {
    fn of(paths: &[&str]) -> Self {
        Self { paths: paths.iter().copied().map(str::to_owned).collect() }
    }

    fn add_folder(&mut self, root: &Path, folder: &str) {
        for entry in fs::read_dir(root.join(folder)).expect("the folder can be listed") {
            let entry = entry.expect("the folder can be listed");
            let name = entry.file_name().to_string_lossy().into_owned();

            if !entry.file_type().expect("the entry exists").is_dir() {
                self.paths.insert(format!("{folder}{name}"));
            } else if !GENERATED.contains(&name.as_str()) {
                let inner = format!("{folder}{name}/");
                self.add_folder(root, &inner);
                self.paths.insert(inner);
            }
        }
    }

    /// Returns whether a path that `file` names leads to a file or a folder.
    fn has(&self, file: &str, path: &str) -> bool {
        let path = path.trim_start_matches("../").trim_start_matches("./");

        for folder in Path::new(file).ancestors().skip(1) {
            let whole = folder.join(path).display().to_string().replace('\\', "/");
            if self.paths.contains(&whole) || self.paths.contains(&format!("{whole}/")) {
                return true;
            }
        }

        let last_parts = format!("/{path}");
        !begins_with_top_folder(path) && self.paths.iter().any(|it| it.ends_with(&last_parts))
    }
}

/// Returns the paths in a page, or in the comments of a source file.
fn named_paths<'a>(file: &str, text: &'a str) -> Vec<&'a str> {
    let mut paths = Vec::new();
    for line in text.lines() {
        let prose = if is_page(file) { line } else { comment_of(line) };

        for quoted in prose.split('`').skip(1).step_by(2) {
            let has_ending = ENDINGS.iter().any(|ending| quoted.ends_with(ending));
            if has_ending && !begins_with_top_folder(quoted) {
                paths.push(quoted);
            }
        }

        for word in prose.split([' ', '`', '(', ')', '#']) {
            if begins_with_top_folder(word) {
                paths.push(word.trim_end_matches(['.', ',', ';', ':']));
            }
        }
    }

    paths.retain(|path| can_be_in_repository(path));
    paths
}

/// Returns the comment in a line of Rust or TypeScript, as their formatters lay it out.
fn comment_of(line: &str) -> &str {
    let line = line.trim_start();
    if line.starts_with("//") || line.starts_with("/*") || line.starts_with("* ") {
        return line;
    }
    line.split_once(" // ").map_or("", |(_, comment)| comment)
}

/// Rules out patterns, positions in an output, absolute paths, generated files and the exceptions.
fn can_be_in_repository(path: &str) -> bool {
    let is_plain = path.chars().all(|it| it.is_ascii_alphanumeric() || "._-/".contains(it));
    let is_generated = path.split('/').any(|part| GENERATED.contains(&part));
    let is_exception = EXCEPTIONS.iter().any(|exception| path.starts_with(exception));
    is_plain && !is_generated && !is_exception && !path.starts_with('/')
}

fn begins_with_top_folder(path: &str) -> bool {
    TOP_FOLDERS.iter().any(|folder| path.starts_with(folder))
}

fn is_page(file: &str) -> bool {
    file.ends_with(".md")
}

fn is_source(file: &str) -> bool {
    [".rs", ".ts", ".tsx"].iter().any(|ending| file.ends_with(ending))
}
