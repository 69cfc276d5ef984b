//! `backup`, `restore` and `recover`.

use std::fs::File;
use std::io::{IsTerminal, stdout};
use std::path::{Path, PathBuf};

use hamok_tokio::admin::{
    AdminError, Backup, FileFault, Loss, NewGroup, Recovery, Restoration, Saved, Survivor,
};
use pollster::block_on;
use serde_json::{Value, json};

use crate::arguments::{Access, addresses_of, is_address, is_stream};
use crate::connect::client;
use crate::console::{Console, from_input, list, table};
use crate::contents::{FIELDS, describe};
use crate::exit::{Code, Failure, Result};
use crate::progress;
use crate::unused_logs::UnusedLogs;

const WHAT_ENDS: &str = "Locks, sessions, subscriptions, leases and owned entries end. Claimed jobs return \
    to their queues.\nRemote maps drop their queued operations, and wait for `adopt`.";

pub(crate) fn backup(
    console: Console,
    source: &Path,
    file: &Path,
    local: bool,
    access: &Access,
) -> Result {
    let address = source.to_str().filter(|text| is_address(text.trim()));
    if local && address.is_none() {
        return Err(Code::Usage.with("--local needs the address of a server"));
    }
    let kind = if address.is_some() { "server" } else { "folder" };
    let is_piped = is_stream(file);
    if is_piped && stdout().is_terminal() {
        return Err(
            Code::Usage.with("the standard output is a terminal; redirect it, or name a file")
        );
    }
    if !is_piped && file.exists() && !file.is_file() && !file.is_dir() {
        let text =
            format!("{} is not a regular file; for a pipe, pass - as the file", file.display());
        return Err(Code::Refused.with(text));
    }
    let target = if is_piped { "the standard output".into() } else { file.to_string_lossy() };
    console.note(format!("Saving the data of the {kind} {} to {target}.", source.display()));
    if !is_piped && file.is_file() {
        console.confirm("The file exists. Replace it?")?;
    }
    let backup = match address {
        Some(address) if local => block_on(client(address, access)?.local_backup())?,
        Some(address) => block_on(client(address, access)?.backup())?,
        None => Backup::of_folder(source)?,
    };
    let saved = if is_piped { pipe(backup)? } else { save(backup, file)? };
    let description = describe(file, &saved.outline, Some(saved.taken));
    console.result(list(FIELDS, &description).trim_end(), &description)
}

fn save(backup: Backup, file: &Path) -> Result<Saved> {
    let progress = progress::bytes("Saving", None);
    Ok(backup.save_with_progress(file, |bytes| progress.set_position(bytes))?)
}

/// Unlike a result, a backup fails if its reader closes the pipe early.
fn pipe(backup: Backup) -> Result<Saved> {
    let progress = progress::bytes("Saving", None);
    backup.write_to(progress.wrap_write(stdout().lock())).map_err(|error| {
        if let AdminError::File { path: None, fault: FileFault::Io(_) } = error {
            Failure::from(error).at("standard output")
        } else if let AdminError::Connection { .. } = error {
            let advice = "a server also ends a backup that is not read for ten seconds";
            Code::Unavailable.with(format!("{error}; {advice}"))
        } else {
            error.into()
        }
    })
}

pub(crate) fn restore(
    console: Console,
    file: &Path,
    folder: &Path,
    replace: bool,
    without: &[String],
) -> Result {
    let without: Vec<_> = without.iter().map(String::as_str).collect();
    let restoration = read_backup(file, &without)?;
    let saved = restoration.backup();
    let source = describe(file, &saved.outline, Some(saved.taken));
    console.note(list(FIELDS, &source));
    console.note(format!(
        "{} becomes the first server of a new group.\n{}",
        folder.display(),
        what_ends(&without)
    ));
    if let Some(inner) = data_folder_in(folder) {
        let (folder, inner) = (folder.display(), inner.display());
        console
            .confirm(&format!("{folder} contains the data folder {inner}. Use {folder} anyway?"))?;
    }
    let is_missing = |it: &&Path| !it.as_os_str().is_empty() && !it.exists();
    let outermost = folder.ancestors().take_while(is_missing).last().unwrap_or(folder);
    if replace {
        console
            .confirm("Its present data is set aside. Have all servers of that group stopped?")?;
    }

    let progress = progress::time("Writing");
    let group = if replace { restoration.replace(folder) } else { restoration.write(folder) }?;
    drop(progress);
    finish(console, &group, outermost, &[source], &without)
}

fn read_backup(path: &Path, without: &[&str]) -> Result<Restoration> {
    if is_stream(path) {
        let progress = progress::bytes("Reading", None);
        return from_input(|input| Restoration::read_without(progress.wrap_read(input), without));
    }

    let at_path = |fault| AdminError::File { path: Some(path.into()), fault };
    let file = File::open(path).map_err(|error| at_path(FileFault::Io(error)))?;
    let size = file.metadata().ok().filter(|it| it.is_file()).map(|it| it.len());
    let progress = progress::bytes("Reading", size);
    Restoration::read_without(progress.wrap_read(file), without).map_err(|error| {
        if let AdminError::File { fault, .. } = error { at_path(fault) } else { error }.into()
    })
}

/// Detects the parent of a data folder. Its server would start without the restored data.
fn data_folder_in(folder: &Path) -> Option<PathBuf> {
    let inner = folder.read_dir().ok()?.flatten().map(|entry| entry.path());
    inner.filter(|path| path.join("lock").is_file()).min()
}

pub(crate) fn recover(
    console: Console,
    folders: &[PathBuf],
    reused: &[String],
    without: &[String],
    uses_damaged: bool,
) -> Result {
    let without: Vec<_> = without.iter().map(String::as_str).collect();
    let reused = &addresses_of("--reused", reused)?;
    let unused = UnusedLogs { folders, reused, without: &without };

    let plan = if uses_damaged {
        Recovery::plan_with_damaged(folders, reused)
    } else {
        Recovery::plan(folders, reused)
    };
    let later = match &plan {
        Ok(plan) => unused.find(console, Some(&plan.survivors()[0].outline)),
        Err(AdminError::NoSurvivor | AdminError::NothingBeforeDamage(_)) => {
            unused.find(console, None)
        }
        Err(_) => Vec::new(),
    };
    if plan.is_err() {
        unused.advise(console, &later, None);
    }
    let plan = plan.map_err(with_advice_for_damage)?.without(&without)?;

    let sources: Vec<_> = plan.survivors().iter().map(describe_survivor).collect();
    console.note(table(&["file", "group", "server", "last_term", "last_index"], &sources));
    note_flaws(console, folders, &plan);

    let newest = plan.survivors()[0].path.display();
    if plan.is_done() {
        console.note(format!("\n{newest} is already recovered."));
    } else {
        console.note(format!(
            "\n{newest} is the newest folder, and becomes the first server of a new group.\nThe logs \
             in all given folders are renamed.\n{}\nIts last changes take effect, even if they were \
             never acknowledged.\n{}",
            possible_loss(&plan),
            what_ends(&without)
        ));
        if !console.yes {
            unused.advise(console, &later, None);
        }
        console.confirm(
            "The other servers must never return with their data, and this must be the only recovery. Continue?",
        )?;
    }
    let group = plan.execute()?;
    unused.advise(console, &later, Some(&group.folder));
    finish(console, &group, &group.folder, &sources, &without)
}

fn note_flaws(console: Console, folders: &[PathBuf], plan: &Recovery) {
    for folder in folders.iter().filter(|folder| !folder.join("log").exists()) {
        console.note(format!(
            "{} has no log. If it should, check its path and mount.",
            folder.display()
        ));
    }
    for damage in plan.survivors().iter().filter_map(damage_of) {
        console.note(damage);
    }
    for folder in plan.unusable() {
        console.note(format!("{} is damaged, and none of its data can be used.", folder.display()));
    }
}

fn with_advice_for_damage(error: AdminError) -> Failure {
    if matches!(&error, AdminError::File { fault, .. } if fault.is_damage()) {
        return Code::BadFile.with(format!(
            "{error}; pass --damaged to use what is intact, and to see what is lost"
        ));
    }
    error.into()
}

fn describe_survivor(survivor: &Survivor) -> Value {
    let mut description = describe(&survivor.path, &survivor.outline, None);
    description["damage"] = json!(damage_of(survivor));
    description
}

fn damage_of(survivor: &Survivor) -> Option<String> {
    let cause = match survivor.loss? {
        Loss::End { bytes } => format!(
            "is damaged at byte {}, so the last {bytes} bytes of its log cannot be used",
            survivor.outline.valid_bytes
        ),
        Loss::Outdated | _ => "is an old copy or has lost data".to_owned(),
    };
    Some(format!(
        "{} {cause}. It has lost all changes after index {}, even acknowledged ones.",
        survivor.path.display(),
        survivor.outline.last.index
    ))
}

fn what_ends(without: &[&str]) -> String {
    let left_out = without.iter().map(|name| format!("\nThe collection {name:?} is left out."));
    [WHAT_ENDS.to_owned()].into_iter().chain(left_out).collect()
}

fn possible_loss(plan: &Recovery) -> String {
    if plan.has_majority() {
        return "These folders are a majority: their servers can simply start again, at any addresses. \
            Recover only if that fails.".into();
    }
    let newest = &plan.survivors()[0].outline;
    let is_here = |peer| plan.survivors().iter().any(|it| it.outline.peer == Some(peer));
    let lost = newest.configuration.members().filter(|(peer, _)| !is_here(*peer));
    let lost = lost.map(|(peer, member)| match String::from_utf8_lossy(&member.metadata) {
        address if address.is_empty() => format!("{} (address unknown, so not checked)", peer.id),
        address => address.into_owned(),
    });
    let is_damaged = plan.survivors().iter().any(|it| it.loss.is_some());
    let lost = lost.chain(is_damaged.then(|| "the damaged parts of logs".to_owned()));
    format!(
        "May be lost: acknowledged changes that only reached {}. This log ends at index {}.",
        lost.collect::<Vec<_>>().join(", "),
        newest.last.index
    )
}

/// `outermost` is the data folder, or the first of its parents that the command has created.
fn finish(
    console: Console,
    new: &NewGroup,
    #[cfg_attr(not(unix), expect(unused_variables))] outermost: &Path,
    sources: &[Value],
    without: &[&str],
) -> Result {
    #[cfg(unix)]
    if new
        .folder
        .join("log")
        .metadata()
        .is_ok_and(|log| std::os::unix::fs::MetadataExt::uid(&log) == 0)
    {
        console.note(format!(
            "\nThe new log belongs to root. If the server runs as another user, run `chown -R USER {}` first.",
            outermost.display()
        ));
    }
    let (group, folder) = (new.group.to_string(), new.folder.to_string_lossy());
    let retired: Vec<_> = new.retired.iter().map(|path| path.to_string_lossy()).collect();
    let kept: String =
        retired.iter().map(|path| format!("A former log is kept as {path}.\n")).collect();
    let text = format!(
        "\n{kept}{folder} contains the new group {group}. Next:\n  \
         1. If it replaces a group, stop those servers, and move `log` and `id` out of all other \
         folders.\n     Otherwise the old group can still accept writes.\n  \
         2. Start the server that uses this folder, and wait until `hamok status` shows it as the leader.\n  \
         3. Start the other servers with empty folders. Do not restore, recover or copy there.\n     \
         Start one at a time, and wait until `hamok status` on the first server lists it as a voter.\n     \
         Several empty servers can found a second group while the first server is unreachable."
    );
    console.result(
        text,
        &json!({ "group": group, "folder": folder, "retired": retired, "sources": sources, "without": without }),
    )
}
