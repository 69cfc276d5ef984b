//! See [`hamok_fuzz::frames`].
#![no_main]

use hamok_fuzz::frames::{Frame, run};

libfuzzer_sys::fuzz_target!(|frame: Frame| run(&frame));

#[global_allocator]
static ALLOCATOR: hamok_fuzz::Counting = hamok_fuzz::Counting;
