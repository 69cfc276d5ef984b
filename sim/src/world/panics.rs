//! Catches panics of nodes and workloads, which are violations and must not abort the simulator.

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::io::{self, Write};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    /// Whether a panic of this thread will be caught.
    static ACTIVE: Cell<bool> = const { Cell::new(false) };
    /// Those of the panics that nobody has reported yet.
    static MESSAGES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
    /// Names the run on this thread.
    static ABORT_REPORT: RefCell<String> = const { RefCell::new(String::new()) };
    /// Exists within [`record_stacks`].
    static STACKS: RefCell<Option<Vec<Stack>>> = const { RefCell::new(None) };
}

/// A caught panic. Its frames are only captured if `RUST_BACKTRACE` is set.
pub(crate) struct Stack {
    pub(crate) message: String,
    pub(crate) frames: Backtrace,
}

/// Runs `action`. If it panics, returns the message and location, and prints nothing.
#[inline]
pub(crate) fn catch_panic<T>(action: impl FnOnce() -> T) -> Result<T, String> {
    HOOK.call_once(install_hook);
    // A workload can cause steps of nodes, so calls are nested.
    let outer = ACTIVE.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(action));
    ACTIVE.set(outer);

    let result = result
        .map_err(|_| MESSAGES.with_borrow_mut(Vec::pop).unwrap_or_else(|| "no message".to_owned()));
    if !outer {
        MESSAGES.with_borrow_mut(Vec::clear);
    }
    result
}

/// Runs `action` within a [`catch_panic`], and adds all its panics to a list, also those that it has caught itself.
pub(crate) fn collect_panics<T>(panics: &mut Vec<String>, action: impl FnOnce() -> T) -> Option<T> {
    let result = catch_panic(action);
    panics.extend(take_caught_panics());
    match result {
        Ok(value) => Some(value),
        Err(last) => {
            panics.push(last);
            None
        }
    }
}

/// Returns the panics that other code has caught within the current [`catch_panic`].
pub(crate) fn take_caught_panics() -> Vec<String> {
    MESSAGES.take()
}

/// Runs `action`, which must catch its panics. If one of them aborts the process, `report` is printed before that.
pub(crate) fn report_abort<T>(report: String, action: impl FnOnce() -> T) -> T {
    let outer = ABORT_REPORT.replace(report);
    let result = action();
    ABORT_REPORT.set(outer);
    result
}

/// Runs `action`, and also returns the stacks of the panics that were caught meanwhile.
pub(crate) fn record_stacks<T>(action: impl FnOnce() -> T) -> (T, Vec<Stack>) {
    STACKS.set(Some(Vec::new()));
    let result = action();
    (result, STACKS.take().unwrap_or_default())
}

/// Installs a panic hook that stores the messages of caught panics and leaves all others unchanged.
fn install_hook() {
    let default = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if ACTIVE.get() {
            let message = info.to_string().replace('\n', " ");
            if ABORTS.iter().any(|text| message.ends_with(text)) {
                // The test harness would capture `eprintln!`, and lose its text at the abort.
                _ = writeln!(
                    io::stderr(),
                    "\n{}\n{}",
                    ABORT_REPORT.take(),
                    MESSAGES.take().join("\n")
                );
            }
            STACKS.with_borrow_mut(|stacks| {
                if let Some(stacks) = stacks {
                    stacks.push(Stack { message: message.clone(), frames: Backtrace::capture() });
                }
            });
            MESSAGES.with_borrow_mut(|messages| messages.push(message));
        } else {
            default(info);
        }
    }));
}

/// The messages with which the standard library aborts. `PanicHookInfo::can_unwind` is not stable.
const ABORTS: [&str; 2] =
    ["panic in a destructor during cleanup", "panic in a function that cannot unwind"];

static HOOK: Once = Once::new();

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_returns_its_message() {
        let text = catch_panic(|| panic!("seven is {}", 8)).expect_err("it panicked");
        assert!(text.contains("seven is 8") && text.contains("panics.rs"), "{text}");
        assert_eq!(catch_panic(|| 7), Ok(7));
    }

    #[test]
    fn panics_are_caught_after_a_nested_call() {
        let text = catch_panic(|| {
            catch_panic(|| panic!("inner")).expect_err("it panicked");
            panic!("outer");
        });
        assert!(text.expect_err("it panicked").contains("outer"));
    }
}
