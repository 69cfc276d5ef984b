//! See [`hamok_fuzz::envelope`].
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| hamok_fuzz::envelope::run(bytes));

#[global_allocator]
static ALLOCATOR: hamok_fuzz::Counting = hamok_fuzz::Counting;
