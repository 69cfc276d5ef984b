//! Progress on the standard error, if that is a terminal. Each display is erased when it is dropped.

use std::time::Duration;

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

use crate::console::one_line;

const TICK: Duration = Duration::from_millis(200);

pub(crate) fn items(activity: &str, total: usize) -> ProgressBar {
    start(activity, Some(total as u64), "{msg} {wide_bar} {human_pos}/{human_len}, {eta} left")
}

pub(crate) fn bytes(activity: &str, total: Option<u64>) -> ProgressBar {
    let template = match total {
        Some(_) => "{msg} {wide_bar} {bytes}/{total_bytes}, {eta} left",
        None => "{msg} {bytes}, {bytes_per_sec}",
    };
    start(activity, total, template)
}

/// For a step that reports no progress.
pub(crate) fn time(activity: &str) -> ProgressBar {
    let bar = start(activity, None, "{msg} {spinner} {elapsed}");
    if !bar.is_hidden() {
        bar.enable_steady_tick(TICK);
    }
    bar
}

/// It draws nothing before the first progress, since the writer of a pipe may first ask for a password.
fn start(activity: &str, total: Option<u64>, template: &str) -> ProgressBar {
    let style = ProgressStyle::with_template(template).expect("the template is valid");
    let bar = total.map_or_else(ProgressBar::no_length, ProgressBar::new);
    bar.with_style(style).with_message(one_line(activity)).with_finish(ProgressFinish::AndClear)
}
