//! A clock that includes the sleep of the machine, during which the other nodes continue.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// Returns the time since the first call of this function or of [`slept`]. It never decreases.
///
/// On Linux, Android, Windows and Apple's systems, it includes the sleep of the machine. Other systems use
/// [`Instant`], which may not include it.
///
/// | system | clock | its documentation |
/// |---|---|---|
/// | Linux, Android | `CLOCK_BOOTTIME` | `clock_gettime(2)`: it "also includes any time that the system is suspended" |
/// | macOS | `CLOCK_MONOTONIC` | Apple's `clock_gettime(3)`: it "will continue to increment while the system is asleep" |
/// | Windows | `QueryPerformanceCounter`, through Rust's `Instant` | [Acquiring high-resolution time stamps](https://learn.microsoft.com/en-us/windows/win32/sysinfo/acquiring-high-resolution-time-stamps): it includes "the time when the machine was in a sleep state such as standby, hibernate, or connected standby" |
#[must_use]
pub fn now() -> Duration {
    let first = &*FIRST;
    since_boot().map_or_else(|| first.awake.elapsed(), |now| now.saturating_sub(first.total))
}

/// Returns the part of [`now`] that [`Instant`] does not count, because the machine has slept.
///
/// It is zero on Windows, where [`Instant`] counts sleep.
#[must_use]
pub fn slept() -> Duration {
    now().saturating_sub(FIRST.awake.elapsed())
}

/// One moment on both clocks.
struct Reading {
    awake: Instant,
    /// It includes the sleep of the machine.
    total: Duration,
}

/// In this order, and in the opposite one in `slept`, a delay between two readings never looks like
/// sleep.
static FIRST: LazyLock<Reading> =
    LazyLock::new(|| Reading { awake: Instant::now(), total: since_boot().unwrap_or_default() });

#[cfg(any(target_os = "linux", target_os = "android", target_vendor = "apple"))]
fn since_boot() -> Option<Duration> {
    use rustix::time::{ClockId, clock_gettime};

    #[cfg(target_vendor = "apple")]
    const COUNTS_SLEEP: ClockId = ClockId::Monotonic;
    #[cfg(not(target_vendor = "apple"))]
    const COUNTS_SLEEP: ClockId = ClockId::Boottime;

    clock_gettime(COUNTS_SLEEP).try_into().ok()
}

/// Windows needs no second clock: its [`Instant`] is `QueryPerformanceCounter`, which counts standby and hibernation.
#[cfg(not(any(target_os = "linux", target_os = "android", target_vendor = "apple")))]
fn since_boot() -> Option<Duration> {
    None
}
