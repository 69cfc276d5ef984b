//! All output of a server: its log, its panics and its final error. No state of the output ends or stalls it.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, Write};
use std::sync::mpsc;
use std::time::Duration;
use std::{panic, thread};

use hamok_tokio::{LogWriter, StderrLog};

use crate::console::{Console, LogFormat, LogOptions, error_line, escape_lines, start_log};
use crate::exit::{Failure, Result};

/// The process may abort after a panic, and then drops no [`StderrLog`].
const TIME_FOR_PANIC: Duration = Duration::from_millis(250);
const TIME_FOR_JSON: Duration = Duration::from_secs(2);

/// Runs a server with its log, and reports its failure.
pub(crate) fn with_log(
    console: Console,
    options: LogOptions,
    serve: impl FnOnce() -> Result,
) -> Result {
    let log = start(options)?;
    let failure = match serve() {
        Ok(code) => return Ok(code),
        Err(failure) => failure,
    };

    match options.log_format {
        LogFormat::Text => add_line(&mut log.writer()(), error_line(&failure)),
        LogFormat::Json => tracing::error!(code = failure.code.number(), "{}", failure.text),
    }
    drop(log);

    let code = failure.code;
    print_json(console, failure);
    Ok(code)
}

fn start(options: LogOptions) -> io::Result<StderrLog> {
    // By default, this signal ends a process whose log file has reached the limit of `ulimit -f`.
    #[cfg(unix)]
    signal_hook::flag::register(signal_hook::consts::SIGXFSZ, std::sync::Arc::default())?;

    let log = StderrLog::start()?;
    let writer = log.writer();
    start_log(options, move |line| add_line(&mut writer(), line));

    let writer = log.writer();
    panic::set_hook(Box::new(move |panic| log_panic(writer(), options.log_format, panic)));
    Ok(log)
}

fn log_panic(mut writer: LogWriter, format: LogFormat, panic: &panic::PanicHookInfo<'_>) {
    let mut text = format!("thread '{}' {panic}", thread::current().name().unwrap_or("<unnamed>"));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        text += &format!("\nstack backtrace:\n{backtrace}");
    }

    match format {
        LogFormat::Text => add_line(&mut writer, escape_lines(text.trim_end())),
        LogFormat::Json => tracing::error!("{}", text.trim_end()),
    }
    writer.wait_until_written(TIME_FOR_PANIC);
}

/// The standard output may be blocked, too, so another thread writes to it.
fn print_json(console: Console, failure: Failure) {
    let (sender, printed) = mpsc::channel();
    let print = move || {
        console.fail_as_json(&failure);
        sender.send(())
    };
    if thread::Builder::new().spawn(print).is_ok() {
        let _ = printed.recv_timeout(TIME_FOR_JSON);
    }
}

fn add_line(writer: &mut LogWriter, line: String) {
    // It cannot fail.
    let _ = writer.write_all((line + "\n").as_bytes());
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::env;
    use std::io::Read;
    use std::process::{Child, Command, Stdio};
    use std::time::Instant;

    use super::*;

    /// In the child process, it logs more than a pipe and the queue can hold, and then panics.
    fn start_child(test: &str) -> Child {
        if env::var_os("HAMOK_TEST_PANICS").is_some() {
            let console = Console { json: false, yes: false, pipes_backup: false };
            let _ = with_log(console, LogOptions::default(), || {
                for _ in 0..2000 {
                    tracing::info!("{}", "x".repeat(1000));
                }
                panic!("the last words");
            });
        }

        let mut command = Command::new(env::current_exe().unwrap());
        command.arg(test).env("HAMOK_TEST_PANICS", "1").env("RUST_BACKTRACE", "0");
        command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap()
    }

    #[test]
    fn a_panic_reaches_a_slow_log() {
        let mut child = start_child("a_panic_reaches_a_slow_log");
        let mut pipe = child.stderr.take().unwrap();

        // At this rate, the whole queue would take 13 seconds.
        let mut log = String::new();
        while pipe.by_ref().take(4096).read_to_string(&mut log).unwrap() > 0 {
            thread::sleep(Duration::from_millis(50));
        }

        assert_eq!(child.wait().unwrap().code(), Some(101));
        assert!(log.contains("\nthe last words\n"));
        let (_, dropped) = log.trim_end().rsplit_once("total=").unwrap();
        assert_eq!(log.matches("xxx\n").count() + dropped.parse::<usize>().unwrap(), 2000);
    }

    #[test]
    fn a_panic_ends_the_process_although_its_log_is_blocked() {
        let mut child = start_child("a_panic_ends_the_process_although_its_log_is_blocked");

        let begun = Instant::now();
        while child.try_wait().unwrap().is_none() && begun.elapsed() < Duration::from_secs(60) {
            thread::sleep(Duration::from_millis(50));
        }

        child.kill().unwrap();
        assert_eq!(child.wait().unwrap().code(), Some(101));
    }
}
