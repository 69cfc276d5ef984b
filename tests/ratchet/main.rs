//! The sources stay readable: short files and functions, and imports that only point downwards.

mod files;
mod front;
mod imports;
mod manual;
mod paths;
mod versions;

use std::fs;
use std::path::{Path, PathBuf};

use imports::{Crate, Import, cycle};

/// Files with more than 500 lines, as (path, lines). They may only become shorter.
const LONG_FILES: &[(&str, usize)] = &[];
/// Functions with more than 60 lines, as (path, name, lines). They may only become shorter.
const LONG_FUNCTIONS: &[(&str, &str, usize)] = &[];

const FILE_LIMIT: usize = 500;
const FUNCTION_LIMIT: usize = 60;

/// The folders and files next to `lib.rs`, from the lowest layer to the highest. Those in one line
/// do not import from each other.
const LIBRARY: &[&[&str]] = &[
    &["types"],
    &["config"],
    &["commands", "log"],
    &["wire"],
    &["interface"],
    &["raft", "tables"],
    &["collections"],
    &["replica"],
    &["backup", "delivery", "protocol", "remote"],
    &["calls"],
    &["node"],
    &["clients", "cluster", "describe", "manual", "running_node", "ticker"],
    &["codecs", "embedding", "events", "internal", "operating", "results", "stores", "views"],
    &["lib"],
];

/// The same for the simulator.
const SIMULATOR: &[&[&str]] = &[
    &["setup"],
    &["collections"],
    &["history"],
    &["linearizability"],
    &["observation"],
    &["recording"],
    &["coverage", "story"],
    &["world"],
    &["faults"],
    &["workload"],
    &["checkers"],
    &["exploration"],
    &["simulation"],
    &["deployments", "reports"],
    &["adapters", "check", "searches", "workloads"],
    &["command"],
    &["lib"],
    &["main"],
];

/// The same for the server.
const SERVER: &[&[&str]] = &[
    &["limits", "socket_owners"],
    &["address", "disk", "http"],
    &["error", "lobby"],
    &["log_file"],
    &["os"],
    &["settings"],
    &["machine"],
    &["hosted"],
    &["guest", "health"],
    &["lib"],
];

/// The same for the application layer.
const APPLICATION: &[&[&str]] = &[
    &["support"],
    &["host"],
    &["shared"],
    &["calls", "streams"],
    &["polls"],
    &["holdings"],
    &["lifecycle"],
    &["jobs", "locks", "queues"],
    &["node"],
    &["services", "updates"],
    &["hosting"],
    &["lib"],
];

/// Parts of the names that the server's machine must not use: clocks, locks, wakers, futures, threads and files.
const IMPURE: &[&str] = &[
    "Instant",
    "SystemTime",
    "Platform",
    "Mutex",
    "RwLock",
    "Condvar",
    "Atomic",
    "mpsc",
    "Waker",
    "Future",
    "futures_",
    "async ",
    ".await",
    "event_listener",
    "hamok_app",
    "thread",
    "std::fs",
    "std::net::Tcp",
    "std::env",
    "os::",
];

#[test]
fn the_server_imports_only_from_lower_layers() {
    check_layers("server/src/", SERVER);
}

#[test]
fn the_machine_has_no_clock_lock_waker_or_future() {
    let mut files = sources();
    files.retain(|(path, _)| path.starts_with("server/src/machine/"));
    assert!(files.len() > 40, "the machine was not found: {}", files.len());

    for (path, text) in files {
        assert_eq!(impure_names(&text), [""; 0], "{path}");
    }
}

#[test]
fn an_impure_name_is_seen_in_code_but_not_in_a_comment() {
    assert_eq!(impure_names("/// No Waker.\nuse std::sync::Mutex; // No Future.\n"), ["Mutex"]);
}

fn impure_names(text: &str) -> Vec<&'static str> {
    let lines = lines_of_code(code_of(text));
    let is_in = |line: &str, name| line.split("//").next().unwrap_or_default().contains(name);
    IMPURE.iter().copied().filter(|name| lines.iter().any(|line| is_in(line, *name))).collect()
}

#[test]
fn the_library_imports_only_from_lower_layers() {
    check_layers("src/", LIBRARY);
}

#[test]
fn raft_knows_no_command_and_no_limit_of_the_state() {
    let sources = sources();
    let mut imports = imports_in("src/", &sources);
    imports.retain(|import| import.from.starts_with("raft/"));
    assert!(imports.len() > 100, "Raft was not found: {}", imports.len());
    imports.retain(|import| import.to.starts_with("commands/"));
    assert_eq!(imports, [], "ask the `Policy` instead");

    for (path, text) in sources.iter().filter(|(path, _)| path.starts_with("src/raft/")) {
        for name in ["state_limit", "first_limit", "RequestKind", " Request::", ".content()"] {
            assert!(!code_of(text).contains(name), "{path} uses `{name}`");
        }
    }
}

#[test]
fn the_simulator_imports_only_from_lower_layers() {
    check_layers("sim/src/", SIMULATOR);
}

#[test]
fn the_application_layer_imports_only_from_lower_layers() {
    let sources = sources();
    let mut imports = imports_in("app/src/", &sources);
    assert_eq!(cycle(&imports), None, "files import from each other in a circle");

    // `Shared` contains the state of each subject. Without a circle, that state cannot use `Shared`.
    imports.retain(|import| import.from != "shared.rs");
    assert_downwards("app/src/", &imports, APPLICATION);
}

#[test]
fn the_targets_in_the_log_of_the_application_layer_stay() {
    let mut targets = Vec::new();
    for (path, text) in sources().iter().filter(|(path, _)| path.starts_with("app/src/")) {
        let Some((_, rest)) = text.split_once("const LOG_TARGET: &str = \"hamok_app::") else {
            continue;
        };
        targets.extend(rest.split('"').next().map(str::to_owned));
        assert_eq!(
            text.matches("tracing::").count(),
            text.matches("target: LOG_TARGET").count(),
            "{path}"
        );
    }

    targets.sort();
    targets.dedup();
    assert_eq!(targets, ["client_log", "consumers", "ending", "requesting", "serving", "workers"]);
}

#[test]
fn the_adapters_have_no_circles_of_imports() {
    for root in ["cli/src/", "tokio/src/"] {
        assert_eq!(cycle(&imports_in(root, &sources())), None, "{root}");
    }
}

fn imports_in<'a>(root: &str, sources: &'a [(String, String)]) -> Vec<Import<'a>> {
    let files: Vec<(&str, &str)> = sources
        .iter()
        .filter(|(path, _)| !is_for_tests(path))
        .filter_map(|(path, text)| Some((path.strip_prefix(root)?, code_of(text))))
        .collect();
    imports_of(&files)
}

fn check_layers(root: &str, layers: &[&[&str]]) {
    let sources = sources();
    let imports = imports_in(root, &sources);
    assert_downwards(root, &imports, layers);
    assert_eq!(cycle(&imports), None, "files import from each other in a circle");
}

fn assert_downwards(root: &str, imports: &[Import<'_>], layers: &[&[&str]]) {
    let upwards: Vec<String> =
        imports.iter().filter_map(|import| upward(root, import, layers)).collect();
    assert!(upwards.is_empty(), "imports from a higher or the same layer:\n{}", upwards.join("\n"));
}

fn imports_of<'a>(files: &[(&'a str, &str)]) -> Vec<Import<'a>> {
    let library = Crate::new(files.iter().map(|(path, _)| *path));
    files.iter().flat_map(|(path, code)| library.imports(path, code)).collect()
}

/// Describes an import between two folders that does not point to a lower layer.
fn upward(root: &str, import: &Import<'_>, layers: &[&[&str]]) -> Option<String> {
    let folder = |path: &str| {
        let name = path.split('/').next().unwrap_or_default().trim_end_matches(".rs").to_owned();
        let layer = layers.iter().position(|layer| layer.contains(&name.as_str()));
        (layer.unwrap_or_else(|| panic!("{root}{name} is on no layer: add it to the list")), name)
    };
    let ((from, from_name), (to, to_name)) = (folder(import.from), folder(import.to));
    let Import { from: file, line, to: target } = import;
    (from_name != to_name && from <= to).then(|| format!("{root}{file}:{line} imports {target}"))
}

#[test]
fn an_upward_import_and_a_cycle_are_found() {
    let files = [
        ("low/a.rs", "use alloc::vec::Vec;\nuse crate::high::{\n    B,\n};\n"),
        ("low/mod.rs", "mod a;\npub(crate) use self::a::A;\n"),
        ("high.rs", "fn f(a: crate::low::A) {}\n"),
    ];
    let imports = imports_of(&files);
    let found: Vec<(&str, usize, &str)> =
        imports.iter().map(|import| (import.from, import.line, import.to)).collect();
    assert_eq!(
        found,
        [("low/a.rs", 2, "high.rs"), ("low/mod.rs", 2, "low/a.rs"), ("high.rs", 1, "low/mod.rs")]
    );
    let layers: &[&[&str]] = &[&["low"], &["high"]];
    let upwards: Vec<String> =
        imports.iter().filter_map(|import| upward("src/", import, layers)).collect();
    assert_eq!(upwards, ["src/low/a.rs:2 imports high.rs"]);
    assert_eq!(cycle(&imports), Some(vec!["high.rs", "low/mod.rs", "low/a.rs", "high.rs"]));
    assert_eq!(cycle(&imports[1..]), None);
}

#[test]
fn imports_are_found_in_every_form() {
    let imported = [
        "use super::b::B;",
        "use crate::{/* comment */ b::B};",
        "fn f(b: super::b::B) {}",
        "use alloc::vec::Vec; // a comment\nuse crate::b::B;",
        "use super::B;",
    ];
    for code in imported {
        let files = [("a.rs", code), ("b.rs", ""), ("lib.rs", "pub use b::B;")];
        let imports = imports_of(&files);
        let from_a = imports.iter().filter(|import| import.from == "a.rs").count();
        assert_eq!(from_a, 1, "{code}: {imports:?}");
        assert!(imports.iter().any(|import| (import.from, import.to) == ("lib.rs", "b.rs")));
    }
}

#[test]
fn files_stay_short() {
    let over: Vec<(String, usize)> = sources()
        .into_iter()
        .map(|(path, text)| (path, lines_of_code(code_of(&text)).len()))
        .filter(|(path, lines)| {
            let known = LONG_FILES.iter().find(|(long, _)| long == path);
            *lines > known.map_or(FILE_LIMIT, |(_, lines)| *lines)
        })
        .collect();
    assert!(over.is_empty(), "too long: {over:?}");
}

#[test]
fn functions_stay_short() {
    let mut over = Vec::new();
    for (path, text) in sources() {
        for (name, lines) in functions(code_of(&text)) {
            let known =
                LONG_FUNCTIONS.iter().find(|(file, long, _)| *file == path && *long == name);
            if lines > known.map_or(FUNCTION_LIMIT, |(_, _, lines)| *lines) {
                over.push((path.clone(), name, lines));
            }
        }
    }
    assert!(over.is_empty(), "too long: {over:?}");
}

#[test]
fn a_long_function_is_seen() {
    let body = "        let x = 1;\n".repeat(FUNCTION_LIMIT);
    let text = format!("impl A {{\n    fn long() {{\n{body}    }}\n    fn short() {{}}\n}}\n");
    assert_eq!(functions(&text), [("long".to_owned(), FUNCTION_LIMIT + 2)]);
}

#[test]
fn blank_lines_and_comments_do_not_count() {
    let text = "//! A file.\n\n/// A function.\nfn f() {\n    // Why.\n\n    g(); // Why.\n}\n";
    assert_eq!(lines_of_code(text), ["fn f() {", "    g(); // Why.", "}"]);
    assert_eq!(functions(text), [("f".to_owned(), 3)]);
}

/// The sources of all crates except examples, by path.
fn sources() -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files = Vec::new();
    for folder in ["src", "app/src", "cli/src", "server/src", "sim/src", "tokio/src"] {
        collect(&root.join(folder), &mut files);
    }
    assert!(files.len() > 40, "the sources were not found: {}", files.len());
    files
        .into_iter()
        .map(|path| {
            let text = fs::read_to_string(&path).expect("a source file can be read");
            let relative = path.strip_prefix(root).expect("it lies below the root");
            (relative.display().to_string(), text)
        })
        .collect()
}

fn collect(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a source folder can be listed") {
        let path = entry.expect("a source folder can be listed").path();
        if path.is_dir() {
            collect(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}

/// Whether a file is only compiled for tests, by its name or that of its folder.
fn is_for_tests(path: &str) -> bool {
    path.split('/').any(|part| ["testing", "tests"].contains(&part.trim_end_matches(".rs")))
}

/// The code of a file without its tests.
fn code_of(text: &str) -> &str {
    let attribute = "\n#[cfg(test)]\n";
    let tests = text.match_indices(attribute).map(|(position, _)| position).find(|position| {
        let item = text[position + attribute.len()..].lines().next().unwrap_or_default();
        item.contains("mod ") && item.ends_with('{')
    });
    &text[..tests.unwrap_or(text.len())]
}

/// The lines that count towards a limit: all but blank lines and comments.
fn lines_of_code(code: &str) -> Vec<&str> {
    let is_code = |line: &str| !line.is_empty() && !line.starts_with("//");
    code.lines().filter(|line| is_code(line.trim())).collect()
}

/// The functions of more than one line, as rustfmt lays them out: from the line of `fn` to the
/// closing brace with the same indentation.
fn functions(code: &str) -> Vec<(String, usize)> {
    let lines = lines_of_code(code);
    let mut found = Vec::new();
    for (start, line) in lines.iter().enumerate() {
        let trimmed = line.trim_start();
        let indent = &line[..line.len() - trimmed.len()];
        let declaration = trimmed.split("fn ").next().unwrap_or_default();
        let is_function = trimmed.contains("fn ")
            && declaration.split_whitespace().all(|word| {
                word.starts_with("pub") || ["const", "unsafe", "async"].contains(&word)
            });
        if !is_function {
            continue;
        }
        let name = trimmed[declaration.len() + 3..]
            .split(['(', '<'])
            .next()
            .unwrap_or_default()
            .to_owned();
        // A declaration without a body ends in a semicolon, a body of one line in a brace.
        let head = lines[start..].iter().find(|line| line.ends_with(['{', ';', '}']));
        let closing = format!("{indent}}}");
        let end = lines[start..].iter().position(|line| *line == closing);
        if let (Some(true), Some(end)) = (head.map(|line| line.ends_with('{')), end) {
            found.push((name, end + 1));
        }
    }
    found
}
