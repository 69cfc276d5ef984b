//! The schedules that could lead to lost data or to two groups.

use std::fs;

use hamok::operating::ProblemKind;
use hamok_tokio::StartError;
use hamok_tokio::admin::{AdminError, Recovery};

use crate::support::*;

#[test]
fn the_newest_folder_is_recovered_once_all_members_are_silent() -> Result {
    let (root, seeds, nodes) = group::<5>()?;
    let path = |name: &str| root.path().join(name);
    stop(&nodes[0]);
    nodes[1].blocking_retry(SCORES.set("ada", 8))?;
    hamok(&root, "recover 0 1 --yes").ends(5, "another process uses 1");
    nodes[1..4].iter().for_each(stop);
    let before = [files_in(path("0"))?, files_in(path("1"))?];
    hamok(&root, "recover 0 1 --yes").ends(5, &format!("answers at {}", seeds[4]));
    hamok(&root, &format!("recover 0 1 --reused {}", seeds[4])).ends(5, "never return");
    stop(&nodes[4]);
    hamok(&root, "recover 0 1").ends(5, "May be lost").ends(5, &seeds[3]);
    hamok(&root, "recover 0 1 2").ends(5, "can simply start again");
    hamok(&root, "recover 0 misspelt --yes").ends(1, "misspelt");

    // A member returns while the operator reads the plan.
    let plan = Recovery::plan([path("0"), path("1")], &[])?;
    hamok(&root, "recover 1 --yes").ends(5, "another process uses");
    let returned = server(&seeds[4], &seeds).data_dir(path("4")).blocking_start()?;
    assert!(matches!(plan.execute(), Err(AdminError::MemberAnswers(_))));
    stop(&returned);
    assert_eq!([files_in(path("0"))?, files_in(path("1"))?], before);

    // A folder in the place of a file interrupts each step in turn.
    for obstacle in ["1/log.partial", "0/id", "1/id"].map(path) {
        drop(fs::remove_file(&obstacle));
        fs::create_dir(&obstacle)?;
        hamok(&root, "recover 0 1 --yes").ends(1, "directory");
        fs::remove_dir(&obstacle)?;
    }
    let new = hamok(&root, "recover 0 1 ./1 --yes --json").ends(0, "1 is the newest").json();
    assert_eq!(hamok(&root, "recover 0 1 --json").ends(0, "already").json()["group"], new["group"]);
    hamok(&root, "recover 1 2 --yes").ends(5, "different groups");
    hamok(&root, "dump 0/log.retired-1").ends(0, r#""value":7"#);

    let start =
        |it: usize| server(&seeds[it], &seeds).data_dir(path(&it.to_string())).blocking_start();
    for node in &[start(0)?, start(1)?] {
        block_on(node.ready())?;
        assert_eq!(node.blocking_retry(SCORES.read("ada"))?, Some(8));
        assert_ne!(node.status().group, nodes[0].status().group);
    }
    hamok(&root, "inspect 1/log.retired-1").ends(0, &seeds[2]);
    Ok(())
}

#[test]
fn of_two_recoveries_at_most_one_serves() -> Result {
    let (root, seeds, nodes) = group::<3>()?;
    nodes.iter().for_each(stop);
    hamok(&root, "recover 0 --yes").ends(0, "");
    hamok(&root, "recover 1 --yes").ends(0, "");
    let start =
        |it: usize| server(&seeds[it], &seeds).data_dir(root.path().join(it.to_string())).start();
    let (first, second) = block_on(async { tokio::join!(start(0), start(1)) });
    let (_running, other) = match (first, second) {
        (Ok(_), Ok(_)) => panic!("both groups run"),
        (Ok(node), Err(_)) => (node, 1),
        (Err(_), Ok(node)) => (node, 0),
        (Err(_), Err(_)) => (after_release(|| block_on(start(0)))?, 1),
    };
    let refusal = after_release(|| block_on(start(other))).err();
    assert!(
        matches!(&refusal, Some(StartError::Conflict(it)) if it.kind() == ProblemKind::SecondGroup),
        "{refusal:?}"
    );
    hamok(&root, "recover 2 --yes").ends(5, "already recovered");
    Ok(())
}

#[test]
fn an_older_backup_replaces_a_recovered_folder_only_on_request() -> Result {
    let root = TempDir::new()?;
    let (node, _) = alone(&root.path().join("data"))?;
    hamok(&root, "backup data file").ends(0, "");
    node.blocking_retry(SCORES.set("ada", 8))?;
    stop(&node);
    hamok(&root, "recover data --yes").ends(0, "");
    hamok(&root, "restore file data").ends(5, "--replace");
    hamok(&root, "dump data").ends(0, r#""value":8"#);
    hamok(&root, "restore file data --replace --yes").ends(0, "");
    hamok(&root, "restore file data").ends(0, "");
    Ok(())
}

#[test]
fn a_wrong_folder_is_reported() -> Result {
    let root = TempDir::new()?;
    stop(&alone(&root.path().join("data/1"))?.0);
    hamok(&root, "backup data/1 file").ends(0, "");
    hamok(&root, "restore file data").ends(5, "contains the data folder data/1");
    hamok(&root, "recover data --yes").ends(6, "check the paths");
    hamok(&root, "recover data/1 data").ends(5, "data has no log");
    Ok(())
}
