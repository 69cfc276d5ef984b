//! Modes, owners and locks of the files that servers and the command write.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use crate::support::*;

const NOBODY: u32 = 65_534;

fn modes<const N: usize>(root: &TempDir, names: [&str; N]) -> [String; N] {
    names.map(|name| format!("{:o}", root.path().join(name).metadata().expect(name).mode() & 0o777))
}

fn set_mode(path: impl AsRef<Path>, mode: u32) -> Result {
    Ok(fs::set_permissions(path, Permissions::from_mode(mode))?)
}

/// Runs a server that replaces its log, which it does if the file has another link.
fn rewrite_log(folder: &Path) -> Result {
    let (log, link) = (folder.join("log"), folder.join("link"));
    fs::hard_link(&log, &link)?;
    stop(&after_release(|| alone(folder))?.0);
    assert_ne!(log.metadata()?.ino(), link.metadata()?.ino());
    Ok(fs::remove_file(link)?)
}

#[test]
fn new_folders_and_files_are_private() -> Result {
    let root = TempDir::new()?;
    stop(&alone(&root.path().join("a/old"))?.0);
    assert_eq!(modes(&root, ["a", "a/old"]), ["700"; 2]);
    assert_eq!(modes(&root, ["a/old/log", "a/old/id", "a/old/lock"]), ["600"; 3]);
    hamok(&root, "backup a/old file").ends(0, "");
    hamok(&root, "restore file b/new").ends(0, "");
    rewrite_log(&root.path().join("b/new"))?;
    assert_eq!(modes(&root, ["b", "b/new"]), ["700"; 2]);
    assert_eq!(modes(&root, ["file", "b/new/log", "b/new/id", "b/new/lock"]), ["600"; 4]);
    Ok(())
}

#[test]
fn existing_permissions_are_kept() -> Result {
    let root = TempDir::new()?;
    let folder = root.path().join("data");
    stop(&alone(&folder)?.0);
    hamok(&root, "backup data file").ends(0, "");
    for (name, mode) in
        [("data", 0o750), ("data/log", 0o640), ("data/lock", 0o660), ("file", 0o640)]
    {
        set_mode(root.path().join(name), mode)?;
    }
    rewrite_log(&folder)?;
    for line in ["backup data file", "recover data", "restore file data --replace"] {
        hamok(&root, &format!("{line} --yes")).ends(0, "");
        let found = modes(&root, ["data", "data/log", "data/lock", "file"]);
        assert_eq!(found, ["750", "640", "660", "640"], "{line}");
    }
    assert_eq!(modes(&root, ["data/log.retired-1", "data/log.retired-2"]), ["640"; 2]);
    Ok(())
}

/// NFS refuses an exclusive lock on a file that is only open for reading.
#[test]
fn the_lock_is_opened_for_writing() -> Result {
    let root = TempDir::new()?;
    if !can("strace true") {
        return Ok(());
    }
    stop(&alone(&root.path().join("data"))?.0);
    hamok(&root, "backup data file").ends(0, "");
    for line in ["recover data --yes", "restore file data --replace --yes"] {
        let mut command = Command::new("strace");
        command.args(["-z", "-e", "/^open", "-o", "trace", HAMOK]).args(line.split(' '));
        run(command.current_dir(&root)).ends(0, "");
        let trace = fs::read_to_string(root.path().join("trace"))?;
        let opened: Vec<_> = trace.lines().filter(|it| it.contains("/lock\"")).collect();
        assert!(matches!(opened[..], [only] if only.contains("O_WRONLY")), "{opened:?}");
    }
    Ok(())
}

#[test]
fn a_restore_as_root_is_usable_or_names_the_remedy() -> Result {
    const NAME: &str = "permissions::a_restore_as_root_is_usable_or_names_the_remedy";
    if let Some(folder) = std::env::var_os("HAMOK_RESTORED_FOLDER") {
        return alone(folder.as_ref()).map(drop).inspect_err(|error| println!("{error}"));
    }
    if !can("test $(id -u) = 0") {
        return Ok(());
    }
    let root = TempDir::new()?;
    set_mode(&root, 0o755)?;
    let start = |folder: &str| {
        // This path does not lead through the folders of root.
        let mut server = Command::new("/proc/self/exe");
        run(server
            .arg(NAME)
            .uid(NOBODY)
            .gid(NOBODY)
            .env("HAMOK_RESTORED_FOLDER", root.path().join(folder)))
    };
    stop(&alone(&root.path().join("old"))?.0);
    hamok(&root, "backup old file").ends(0, "");

    hamok(&root, "restore file new/data").ends(0, "`chown -R USER new`");
    start("new/data").ends(101, "new belongs to user 0 (root)").ends(101, "chown -R");

    fs::create_dir(root.path().join("home"))?;
    chown(root.path().join("home"), Some(NOBODY), Some(NOBODY))?;
    hamok(&root, "restore file home/new/data").ends(0, "");
    start("home/new/data").ends(0, "1 passed");
    // A volume often belongs to root, and its files to the server.
    chown(root.path().join("home/new/data"), Some(0), None)?;
    set_mode(root.path().join("home/new/data"), 0o770)?;
    hamok(&root, "recover home/new/data --yes").ends(0, "");
    start("home/new/data").ends(0, "1 passed");
    Ok(())
}
