//! See [`hamok_fuzz::connection`].
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| hamok_fuzz::connection::run(bytes));
