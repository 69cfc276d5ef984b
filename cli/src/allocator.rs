//! The allocator of the command. `.cargo/config.toml` of the workspace has a further setting.

use std::ffi::c_long;

use mimalloc::{MiMalloc, option_set, sys};

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// mimalloc returns free memory to the system after four times this.
const PURGE_DELAY_MS: c_long = 15_000;

/// Each snapshot of a server frees its log, which would otherwise need new pages to grow again.
pub(crate) fn keep_free_memory_longer() {
    option_set(sys::mi_option_purge_delay, PURGE_DELAY_MS);
}
