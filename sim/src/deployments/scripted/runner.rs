//! Declares scripts as tests, and runs each with several seeds.

use std::fmt::Display;
use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use crate::setup::{Draws, Rng, Stream};
use crate::world::catch_panic;

/// Declares a `#[test]` for each listed script of a file. A script takes a [`Stage`], and panics or returns an error if it fails.
///
/// `seeds` is the number of seeds for each script, unless `HAMOK_SIM_SEEDS` selects others.
macro_rules! tests {
    (seeds: $seeds:literal; $($script:ident,)+) => {
        $crate::deployments::scripted::runner::tests!(@declare $seeds; $($script = super::$script,)+);
    };
    (seeds: $seeds:literal; $($stage:ident::$script:ident,)+) => {
        $crate::deployments::scripted::runner::tests!(@declare $seeds; $($script = super::$stage::$script,)+);
    };
    (@declare $seeds:literal; $($name:ident = $script:expr,)+) => {
        mod tests {
            $(
                #[test]
                fn $name() {
                    let path = concat!(module_path!(), "::", stringify!($name));
                    $crate::deployments::scripted::runner::run(path, $seeds, $script);
                }
            )+
        }
    };
}
pub(crate) use tests;

/// The argument of a script.
pub(crate) trait Stage {
    /// Draws a stage, runs the script on it, and makes the checks that follow each script.
    fn perform(rng: Rng, script: impl FnOnce(&mut Self));
}

/// For a script that builds its own stage.
impl Stage for Rng {
    fn perform(mut rng: Rng, script: impl FnOnce(&mut Self)) {
        script(&mut rng);
    }
}

/// What a script returns.
pub(crate) trait Ending {
    /// Panics if the script has failed.
    fn judge(self);
}

impl Ending for () {
    fn judge(self) {}
}

impl<E: Display> Ending for Result<(), E> {
    fn judge(self) {
        if let Err(error) = self {
            panic!("{error}");
        }
    }
}

/// Runs the script of the test at `path`.
///
/// # Panics
/// At the first seed that fails, with the command that repeats it.
pub(crate) fn run<S: Stage, E: Ending>(path: &str, seeds: u64, script: fn(&mut S) -> E) {
    if let Err(text) = try_seeds(path, selected_seeds().unwrap_or(0..seeds), script) {
        panic!("{text}");
    }
}

fn try_seeds<S: Stage, E: Ending>(
    path: &str,
    seeds: Range<u64>,
    script: fn(&mut S) -> E,
) -> Result<(), String> {
    let name = path.trim_start_matches("hamok_sim::");
    for seed in seeds {
        // With the name in the key, the first few seeds draw other stages for each test.
        let rng = Draws::new(seed, &[]).rng(Stream::Script, xxh3_64(name.as_bytes()), 0);

        if let Err(text) = catch_panic(|| S::perform(rng, |stage| script(stage).judge())) {
            let end = seed + 1;
            let command = format!("{SEEDS}={seed}..{end} cargo test -p hamok-sim --lib {name}");
            return Err(format!("seed {seed} {text}\nrepeat it with: {command}"));
        }
    }
    Ok(())
}

#[expect(clippy::disallowed_methods, reason = "the user selects the runs")]
pub(crate) fn selected_seeds() -> Option<Range<u64>> {
    let text = std::env::var(SEEDS).ok()?;
    let parse = |(first, end): (&str, &str)| Some(first.parse().ok()?..end.parse().ok()?);
    let seeds = text.split_once("..").and_then(parse).filter(|seeds| !seeds.is_empty());
    assert!(seeds.is_some(), "{SEEDS}={text}: expected a range, such as 1000..2000");
    seeds
}

const SEEDS: &str = "HAMOK_SIM_SEEDS";

#[test]
fn a_failure_names_the_seed_that_repeats_it() {
    let attempt = |seeds| {
        try_seeds("hamok_sim::a::b", seeds, |rng: &mut Rng| assert_ne!(rng.below(20), 0, "unlucky"))
    };
    let first = (0..1_000).find(|&seed| attempt(seed..seed + 1).is_err()).expect("one in 20 fails");

    let text = attempt(0..1_000).expect_err("it contains that seed");
    let command = format!("SEEDS={first}..{} cargo test -p hamok-sim --lib a::b", first + 1);
    assert!(text.contains("unlucky") && text.ends_with(&command), "{text}");
}

#[test]
fn a_returned_error_is_a_failure() {
    let script = |_: &mut Rng| Err("it differs");
    assert!(try_seeds("a", 0..1, script).is_err_and(|text| text.contains("it differs")));
}
