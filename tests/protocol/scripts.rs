//! Golden scripts: runs each `tests/scripts/*.script` and compares its transcript with the `.snap` beside
//! it.
//!
//! `INSTA_UPDATE=always cargo test --test protocol scripts` updates the transcripts after an intended
//! change. See `README.md` for how to review them.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::Path;

use crate::support::Cluster;

/// The maximum length of a transcript, comments aside.
const MAX_LINES: usize = 60;

#[test]
fn scripts_match_their_transcripts() {
    insta::glob!("../scripts", "*.script", |path| {
        let script = std::fs::read_to_string(path).expect("the script can be read");
        assert!(script.starts_with("# "), "{} must start with its claim", path.display());
        let mut cluster = Cluster::new();
        cluster.play(&script);
        let comment = |line: &&str| line.is_empty() || line.starts_with('#');
        let lines = cluster.transcript().lines().filter(|line| !comment(line)).count();
        assert!(lines < MAX_LINES, "the transcript of {} has {lines} lines", path.display());

        let mut settings = insta::Settings::clone_current();
        settings.remove_snapshot_suffix();
        settings.set_prepend_module_to_snapshot(false);
        settings.set_omit_expression(true);
        settings.set_snapshot_path("../scripts");
        let name = path.file_stem().expect("a script has a name").to_string_lossy();
        settings.bind(|| insta::assert_snapshot!(name.into_owned(), cluster.transcript()));
    });
}

/// `README.md` lists every script. Each test and path that it mentions exists.
#[test]
fn the_readme_lists_the_tests() {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let readme = std::fs::read_to_string(tests.join("README.md")).expect("the file can be read");
    let mut names = BTreeSet::new();
    let root = tests.join("..");
    let mut folders = vec![tests.clone(), root.join("tokio/tests")];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).expect("the folder can be read") {
            let path = entry.expect("the folder can be read").path();
            let extension = path.extension().and_then(OsStr::to_str);
            if path.is_dir() {
                folders.push(path);
            } else if extension == Some("script") {
                let name = path.file_stem().expect("a script has a name").to_string_lossy();
                assert!(readme.contains(&format!("`{name}`")), "README.md does not list `{name}`");
                names.insert(name.into_owned());
            } else if extension == Some("rs") {
                let source = std::fs::read_to_string(path).expect("the file can be read");
                let functions =
                    source.split("fn ").skip(1).filter_map(|rest| rest.split('(').next());
                names.extend(functions.map(str::to_owned));
            }
        }
    }
    let places = [root, tests.join("protocol"), tests];
    let tables = readme.lines().filter(|line| line.starts_with("| "));
    for name in tables.flat_map(|line| line.split('`').skip(1).step_by(2)) {
        let is_path = name.contains('/') || name.ends_with(".rs");
        let is_test = name.contains('_') && !name.contains(' ');
        let exists = if is_path {
            name == "./run" || places.iter().any(|place| place.join(name).exists())
        } else {
            !is_test || names.contains(name)
        };
        assert!(exists, "README.md mentions `{name}`, which does not exist");
    }
}

/// Transcripts do not show whether a node is ready.
#[test]
fn a_repeated_snapshot_does_not_make_a_follower_ready() {
    let mut cluster = Cluster::new();
    cluster.play(
        "group 3 log-entries=6 trailing-bytes=0
        crash 3
        request 1 set a 1
        request 1 set b 2
        settle
        restart 3",
    );
    let id = hamok::NodeId::new(3);
    for _ in 0..10 {
        if cluster.status(id).counters.snapshots_installed == 0 {
            cluster.play("deliver 3 1\n duplicate 1 3\n deliver 1 3");
        }
    }
    cluster.play("release\n deliver 1 3 InstallSnapshot");
    let status = cluster.status(id);
    assert!(status.applied.get() == 6 && !status.ready, "entry 7 is committed: {status:?}");
    cluster.play("run 4");
    assert!(cluster.status(id).ready);
}
