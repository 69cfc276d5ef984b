//! See [`hamok_fuzz::admin`].
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| hamok_fuzz::admin::run(bytes));
