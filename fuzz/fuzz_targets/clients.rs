//! See [`hamok_fuzz::clients`].
#![no_main]

use hamok_fuzz::clients::{Script, run};

libfuzzer_sys::fuzz_target!(|script: Script| run(&script));
