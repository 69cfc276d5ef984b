//! See [`hamok_fuzz::machine`].
#![no_main]

use hamok_fuzz::machine::{Script, run};

libfuzzer_sys::fuzz_target!(|script: Script| run(&script));
