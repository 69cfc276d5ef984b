//! `-` stands for the standard output or input.

use std::fs;
use std::process::Command;

use hamok::Map;

use crate::support::*;

fn shell(folder: &TempDir, commands: &str) -> Ran {
    let text = format!("set -eo pipefail; {}", commands.replace("hamok", r#""$0""#));
    run(Command::new("timeout").args(["60", "bash", "-c", &text, HAMOK]).current_dir(folder))
}

fn with_folder() -> Result<TempDir> {
    let root = TempDir::new()?;
    recorded(1, &root.path().join("old"))?;
    Ok(root)
}

#[test]
fn a_backup_passes_through_pipes() -> Result {
    let root = TempDir::new()?;
    let (node, address) = alone(&root.path().join("old"))?;
    node.blocking_retry(SCORES.set("ada", 7))?;
    shell(&root, &format!("hamok backup {address} - | gzip >x.gz")).ends(0, "last index");
    shell(&root, "gunzip -c x.gz | hamok inspect -").ends(0, "No damage");
    shell(&root, "gunzip -c x.gz | hamok dump -").ends(0, r#""key":"ada""#);
    let restored = shell(&root, "gunzip -c x.gz | hamok restore - new --json").ends(0, "").json();
    assert_eq!(restored["sources"][0]["file"], "-");
    hamok(&root, "dump new").ends(0, r#""key":"ada""#);
    shell(&root, "gunzip -c x.gz | hamok restore - new --replace").ends(5, "--yes");
    let result = shell(&root, "hamok backup old - --json 2>&1 >plain | tail -n 1").json();
    assert_eq!(result["file"], "-");
    hamok(&root, "inspect plain").ends(0, "No damage");
    assert!(!root.path().join("-").exists());
    Ok(())
}

#[test]
fn a_file_may_have_the_name_of_the_streams() -> Result {
    let root = with_folder()?;
    shell(&root, "hamok backup old ./-; hamok inspect ./-; hamok restore ./- new").ends(0, "");
    fs::write(root.path().join("-"), "other")?;
    shell(&root, "hamok backup old - | hamok inspect -").ends(0, "No damage");
    assert_eq!(fs::read(root.path().join("-"))?, b"other");
    Ok(())
}

#[test]
fn a_failed_or_cut_backup_is_an_error_at_both_ends() -> Result {
    let root = TempDir::new()?;
    let (node, address) = alone(&root.path().join("old"))?;
    // It exceeds the buffer of a pipe.
    node.blocking_retry(Map::<u8, String>::new("texts").set(0, "x".repeat(900_000)))?;
    for source in [&address, "old"] {
        shell(&root, &format!("hamok backup {source} - | head -c 500 >cut"))
            .ends(1, "error: standard output: Broken pipe");
    }
    shell(&root, "hamok backup old - >/dev/full").ends(1, "standard output: No space");
    for line in ["restore - new", "inspect -", "dump -"] {
        shell(&root, &format!("hamok {line} <cut")).ends(6, "truncated after byte");
        shell(&root, &format!("true | hamok {line}")).ends(6, "standard input: truncated");
    }

    stop(&node);
    let failed = hamok(&root, &format!("backup {address} - --json")).ends(4, r#""code":4"#);
    assert_eq!(failed.output, "");
    let mut log = fs::read(root.path().join("old/log"))?;
    log[500_000] ^= 1;
    fs::write(root.path().join("old/log"), log)?;
    shell(&root, "hamok backup old - >cut").ends(6, "damaged at byte");
    hamok(&root, "restore cut new").ends(6, "truncated after byte");
    assert!(!root.path().join("new").exists());
    Ok(())
}

#[test]
fn a_terminal_is_refused() -> Result {
    let root = with_folder()?;
    if can("script --version") {
        for line in ["backup old -", "restore - new", "inspect -", "dump -"] {
            shell(&root, &format!(r#"H=hamok script -qec '"$H" {line}' /dev/null"#))
                .ends(2, "is a terminal");
        }
    }
    Ok(())
}

#[test]
fn a_compressed_file_is_named_with_the_command_that_reads_it() -> Result {
    let root = with_folder()?;
    hamok(&root, "backup old file").ends(0, "");
    for program in ["gzip", "zstd", "xz", "bzip2", "lz4"] {
        // All have the same code, so only the first is required.
        if shell(&root, &format!("command -v {program}")).code != Some(0) && program != "gzip" {
            continue;
        }
        shell(&root, &format!("{program} <file >packed; {program} <old/log >log.z")).ends(0, "");
        for line in ["restore packed new", "restore - new <packed", "dump packed", "inspect log.z"]
        {
            shell(&root, &format!("hamok {line}"))
                .ends(6, &format!("compressed with {program}"))
                .ends(6, &format!("`{program} -dc FILE | hamok inspect -`"));
        }
        shell(&root, &format!("{program} -dc packed | hamok inspect -")).ends(0, "No damage");
    }
    Ok(())
}
