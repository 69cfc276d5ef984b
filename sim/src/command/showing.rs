//! Shows what happened in a run.

use std::io::{self, IsTerminal};
use std::path::Path;
use std::process::{Command, Stdio};

use hamok_sim::Report;
use hamok_sim::reports::Picture;
use hamok_sim::searches::Schedule;

use super::arguments::ShowArguments;
use super::execution::{Execution, Options, execute};
use super::output::{Error, print, save};

/// Repeats a run to record it, and shows it as requested. `command` is the one that the page shows.
///
/// Returns the path of the page.
pub(super) fn show(
    arguments: &ShowArguments,
    report: &Report,
    command: &str,
    is_verbose: bool,
) -> Result<Option<String>, Error> {
    if arguments.html.is_none() && !arguments.trace {
        return Ok(None);
    }

    let options = Options { records_steps: true, is_verbose };
    let Execution { report, log, .. } = execute(&Schedule::of(report), options);
    let picture = Picture { report: &report, command };
    if arguments.trace {
        print(&log.unwrap_or_else(|| picture.to_string()))?;
    }

    let Some(path) = &arguments.html else { return Ok(None) };
    let saved = save(path, |file| file.write_all(picture.html().as_bytes()))?;
    open(path);
    Ok(Some(saved))
}

/// Opens a page in the browser, if someone can see it.
fn open(page: &Path) {
    #[expect(clippy::disallowed_methods, reason = "it has no effect on results")]
    let is_set = |name| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let (program, has_display) = if cfg!(target_os = "macos") {
        ("open", true)
    } else if cfg!(windows) {
        ("explorer", true)
    } else {
        ("xdg-open", is_set("DISPLAY") || is_set("WAYLAND_DISPLAY"))
    };
    if has_display && io::stdout().is_terminal() {
        let mut browser = Command::new(program);
        browser.arg(page).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        // Without a browser, the printed path remains.
        _ = browser.spawn();
    }
}
