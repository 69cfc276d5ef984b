//! A log on the standard error that neither blocks nor fails.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use crate::measure;

/// Writes a log to the standard error, on a separate thread. Start it once, and keep it until `main` returns.
///
/// A node logs on its own thread. With a subscriber that writes directly, a full pipe stalls the node, and a
/// closed pipe or a full disk can end it with a panic.
///
/// ```no_run
/// # fn main() -> std::io::Result<()> {
/// let log = hamok_tokio::StderrLog::start()?;
/// tracing_subscriber::fmt().with_writer(log.writer()).init();
/// # Ok(())
/// # }
/// ```
///
/// A line is dropped if its write fails, or if more than 1 MiB of newer lines wait. The metric
/// `hamok_dropped_log_lines_total` counts these lines. So does a warning, once the log has caught up.
///
/// Dropping this value waits up to five seconds for the remaining lines. After two seconds, only the last 16 KiB
/// are kept, so that a slow reader still gets the reason of an exit.
#[derive(Debug)]
#[must_use = "its drop waits for the last lines"]
pub struct StderrLog(Arc<Shared>);

/// Adds lines to a [`StderrLog`]. Each `write` must contain one whole line, with its line break.
///
/// `write` and `flush` never block or fail.
#[derive(Debug)]
pub struct LogWriter(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Queue {
    lines: VecDeque<Vec<u8>>,
    /// The size of `lines`.
    bytes: usize,
    /// Whether the thread works on a line that it has taken.
    is_writing: bool,
    /// The number of dropped lines since the start.
    dropped: u64,
}

impl StderrLog {
    /// Starts the thread, which runs until the process ends.
    ///
    /// # Errors
    /// If the system cannot start a thread.
    pub fn start() -> io::Result<Self> {
        let shared = Arc::<Shared>::default();
        let of_thread = Arc::clone(&shared);
        thread::Builder::new().name("hamok-log".into()).spawn(move || of_thread.write_lines())?;
        Ok(Self(shared))
    }

    /// Returns the argument for `with_writer` of the crate `tracing-subscriber`.
    pub fn writer(&self) -> impl Fn() -> LogWriter + Send + Sync + use<> {
        let shared = Arc::clone(&self.0);
        move || LogWriter(Arc::clone(&shared))
    }
}

impl LogWriter {
    /// Waits until all lines are written or dropped, but at most for this time. Use it in a panic hook.
    pub fn wait_until_written(&self, time: Duration) {
        self.0.wait_until_written(time);
    }
}

impl Shared {
    fn write_lines(&self) {
        let mut output = Output::default();
        let mut reported = 0;
        loop {
            let is_written = output.write_line(&self.take_line()).is_ok();

            let mut queue = self.queue();
            if !is_written {
                queue.dropped += 1;
            }
            let dropped = queue.dropped;
            let has_caught_up = is_written && queue.lines.is_empty();
            drop(queue);

            measure::dropped_log_lines(dropped);
            // The warning has the total, since it may be dropped itself.
            if has_caught_up && dropped > reported {
                tracing::warn!(total = dropped, "dropped log lines that could not be written");
                reported = dropped;
            }

            self.queue().is_writing = false;
            self.changed.notify_all();
        }
    }

    fn take_line(&self) -> Vec<u8> {
        let mut queue = self.queue();
        loop {
            if let Some(line) = queue.pop() {
                queue.is_writing = true;
                return line;
            }
            queue = self.changed.wait(queue).unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn wait_until_written(&self, time: Duration) {
        let has_work = |queue: &mut Queue| queue.is_writing || !queue.lines.is_empty();
        drop(self.changed.wait_timeout_while(self.queue(), time, has_work));
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Queue {
    fn push(&mut self, line: Vec<u8>) {
        self.bytes += line.len();
        self.lines.push_back(line);
        self.drop_oldest(MAX_BYTES);
    }

    fn pop(&mut self) -> Option<Vec<u8>> {
        let line = self.lines.pop_front()?;
        self.bytes -= line.len();
        Some(line)
    }

    /// The newest line remains, whatever its size.
    fn drop_oldest(&mut self, kept_bytes: usize) {
        while self.bytes > kept_bytes && self.lines.len() > 1 {
            self.pop();
            self.dropped += 1;
        }
    }
}

#[derive(Default)]
struct Output {
    /// Whether a write has failed in the middle of a line.
    is_within_line: bool,
}

impl Output {
    fn write_line(&mut self, line: &[u8]) -> io::Result<()> {
        if self.is_within_line {
            self.write_all(b"\n")?;
        }
        self.write_all(line)
    }

    fn write_all(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match io::stderr().write(bytes) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(written) => {
                    bytes = &bytes[written..];
                    self.is_within_line = !bytes.is_empty();
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                // Another process that shares the pipe may have made it non-blocking.
                Err(error) if error.kind() == ErrorKind::WouldBlock => thread::sleep(RETRY_DELAY),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

impl Drop for StderrLog {
    fn drop(&mut self) {
        self.0.wait_until_written(TIME_FOR_ALL_LINES);
        self.0.queue().drop_oldest(LAST_BYTES);
        self.0.wait_until_written(TIME_FOR_LAST_LINES);
    }
}

impl Write for LogWriter {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if line.is_empty() {
            return Ok(0);
        }

        let mut queue = self.0.queue();
        queue.push(line.to_vec());
        let dropped = queue.dropped;
        drop(queue);

        self.0.changed.notify_all();
        measure::dropped_log_lines(dropped);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

// `js/src/node/console.ts` repeats these limits.
const MAX_BYTES: usize = 1 << 20;
const LAST_BYTES: usize = 16 << 10;
const TIME_FOR_ALL_LINES: Duration = Duration::from_secs(2);
const TIME_FOR_LAST_LINES: Duration = Duration::from_secs(3);
const RETRY_DELAY: Duration = Duration::from_millis(20);
