//! The files `log.damaged` in a recovery. A server that has tried to rejoin without a majority has its data only there.

use std::path::{Path, PathBuf};

use hamok::backup::Outline;
use hamok_tokio::admin::inspect;

use crate::console::Console;

/// The arguments of `recover`.
pub(crate) struct UnusedLogs<'a> {
    pub(crate) folders: &'a [PathBuf],
    pub(crate) reused: &'a [String],
    pub(crate) without: &'a [&'a str],
}

const DAMAGED: &str = "log.damaged";

impl UnusedLogs<'_> {
    /// Mentions each file. Returns the folders whose file has later changes than the newest log.
    pub(crate) fn find(&self, console: Console, newest: Option<&Outline>) -> Vec<&Path> {
        let position = |outline: &Outline| (outline.last.term, outline.last.index);
        let mut later = Vec::new();
        for folder in self.folders.iter().filter(|folder| folder.join(DAMAGED).exists()) {
            console.note(format!("{} has a file {DAMAGED}, which is not used.", folder.display()));

            let Ok(file) = inspect(folder.join(DAMAGED)) else { continue };
            let is_later = |log: &Outline| {
                log.group == file.outline.group && position(log) < position(&file.outline)
            };
            if file.image.is_some() && file.outline.group.is_some() && newest.is_none_or(is_later) {
                later.push(folder.as_path());
            }
        }
        later
    }

    /// Prints the commands that recover from these files. They overwrite nothing, and leave the data in its folders.
    pub(crate) fn advise(&self, console: Console, later: &[&Path], recovered: Option<&Path>) {
        if later.is_empty() {
            return;
        }

        let mut text =
            format!("\nThe files {DAMAGED} have later changes than all logs. To keep those, ");
        text += if recovered.is_some() {
            "start no server, and recover again:\n\n"
        } else {
            "run this instead:\n\n"
        };
        for folder in self.folders.iter().map(PathBuf::as_path) {
            let log = folder.join("log");
            if log.exists() && (later.contains(&folder) || recovered == Some(folder)) {
                let free = (1..)
                    .map(|number| folder.join(format!("log.unused-{number}")))
                    .find(|it| !it.exists());
                text += &format!(
                    "  mv -n {} {}\n",
                    quoted(&log),
                    quoted(&free.expect("a name is free"))
                );
            }
            if later.contains(&folder) {
                text += &format!("  mv -n {} {}\n", quoted(&folder.join(DAMAGED)), quoted(&log));
            }
        }

        let mut words: Vec<String> = self.folders.iter().map(|folder| quoted(folder)).collect();
        words.extend(self.reused.iter().map(|address| format!("--reused={}", shell_word(address))));
        words.extend(self.without.iter().map(|name| format!("--without={}", shell_word(name))));
        console.note(format!("{text}  hamok recover --damaged {}\n", words.join(" ")));
    }
}

fn quoted(path: &Path) -> String {
    shell_word(&path.to_string_lossy())
}

/// Quotes a text for a POSIX shell, if it needs that.
fn shell_word(text: &str) -> String {
    let is_plain = text.chars().all(|it| it.is_ascii_alphanumeric() || "/._-:".contains(it));
    if is_plain && !text.is_empty() {
        text.into()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}
