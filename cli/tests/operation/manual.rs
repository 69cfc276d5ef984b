//! The `bash` blocks of the manual are no drills, since they name other machines and files. They run with local ones.

use crate::support::*;

/// Returns the first `bash` block below a heading.
fn example_of(heading: &str) -> &'static str {
    let (_, section) = CHAPTER.split_once(&format!("## {heading}\n")).expect(heading);
    section.split("```").find_map(|block| block.strip_prefix("bash\n")).expect(heading)
}

#[test]
fn data_is_read_and_changed() {
    let before = r#"printf '\211PNG' >logo.png; hamok set config /app/db primary
        "#;
    let example = example_of("Read and change data").replace("/etc/hamok/tokens", "hamok.tokens");
    let after = "prints primary hamok get copy /app/db --raw";
    with_server(&[before, &example, after].concat());
}

#[test]
fn programs_run_under_a_lock() {
    let before = r#"for name in migrate report; do printf '#!/bin/sh\ntouch $0.done' >$name.sh; done
        chmod +x *.sh
        "#;
    // Nobody holds the lock at the end.
    let example =
        example_of("Run a command under a lock").replace("hamok holder", "exits 7 hamok holder");
    let after = "ls migrate.sh.done report.sh.done";
    with_server(&[before, &example, after].concat());
}

#[test]
fn backups_are_kept_and_compressed() {
    let example = [example_of("Back up every hour"), example_of("Compress a backup")].concat();
    let mut example =
        example.replace("/backups", "backups").replace("restore - data", "restore - restored");
    for server in 1..=3 {
        example =
            example.replace(&format!("10.0.0.{server}:7401"), &format!("127.0.0.1:740{server}"));
    }
    assert!(!example.contains("10.0."), "it names another machine: {example}");

    let before = "mkdir backups; touch -d '20 days ago' backups/players-old.hamok\n";
    let after = "[ ! -e backups/players-old.hamok ]; ls backups/players-*.hamok restored/log";
    with_server(&[before, &example, after].concat());
}
