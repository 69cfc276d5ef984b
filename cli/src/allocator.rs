//! The allocator of the command. `.cargo/config.toml` of the workspace has a further setting.

use std::ffi::c_long;
use std::time::Duration;

use mimalloc::{MiMalloc, option_set, sys};
use tokio::time::sleep;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// mimalloc itself returns free memory to the system after four times this, but only while the program is busy.
const PURGE_DELAY_MS: c_long = 15_000;
const PURGE_INTERVAL: Duration = Duration::from_secs(60);

/// Returns free memory to the system about once a minute.
///
/// Not more often, since each snapshot frees the log, which then needs that memory to grow again.
pub(crate) async fn return_free_memory() {
    option_set(sys::mi_option_purge_delay, PURGE_DELAY_MS);
    loop {
        sleep(PURGE_INTERVAL).await;
        mimalloc::collect(true);
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::hint::black_box;
    use std::{fs, thread};

    use super::*;

    fn resident_mib() -> u64 {
        let status = fs::read_to_string("/proc/self/status").unwrap();
        let kib = status.split_whitespace().skip_while(|word| *word != "VmRSS:").nth(1).unwrap();
        kib.parse::<u64>().unwrap() >> 10
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_program_returns_free_memory_after_a_minute() {
        tokio::spawn(return_free_memory());
        sleep(Duration::from_secs(1)).await;
        thread::spawn(|| drop(black_box(vec![vec![1_u8; 100_000]; 2_000]))).join().unwrap();
        let before = resident_mib();

        sleep(PURGE_INTERVAL).await;
        let after = resident_mib();
        assert!(after + 100 < before, "{before} MiB, and then {after} MiB");
    }
}
