//! Lets the program finish its output and its files after Ctrl-C or another signal.

use std::ffi::c_int;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use std::{panic, thread};

use super::output::Error;

static IS_INTERRUPTED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// Lets these signals set [`is_interrupted`] instead of ending the program.
pub(super) fn catch(signals: &[c_int]) -> Result<(), Error> {
    for signal in signals {
        signal_hook::flag::register(*signal, Arc::clone(&IS_INTERRUPTED))
            .map_err(|error| Error::internal(&"signals", &error))?;
    }
    Ok(())
}

pub(super) fn is_interrupted() -> bool {
    IS_INTERRUPTED.load(Ordering::Relaxed)
}

/// Runs `work` on another thread, and calls `poll` regularly and at the end. Returns `None` after a signal.
///
/// A run can take hours, so an interrupted thread is left to end with the program. It must not write files.
#[expect(clippy::disallowed_methods, reason = "the thread has no effect on the result of a run")]
pub(super) fn unless_interrupted<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
    mut poll: impl FnMut(),
) -> Option<T> {
    if is_interrupted() {
        return None;
    }

    let worker = thread::spawn(work);
    while !worker.is_finished() && !is_interrupted() {
        poll();
        thread::sleep(POLL_INTERVAL);
    }

    let is_finished = worker.is_finished();
    poll();
    is_finished.then(|| worker.join().unwrap_or_else(|payload| panic::resume_unwind(payload)))
}

const POLL_INTERVAL: Duration = Duration::from_millis(10);
