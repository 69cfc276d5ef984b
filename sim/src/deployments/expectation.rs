//! Compares what a user gets with what it expects, in code that can return early.

use std::error::Error;
use std::fmt::{Debug, Display};

#[cfg(test)]
use crate::setup::Rng;

/// The error describes what differs. A call that fails unexpectedly is such an error, too.
pub(super) type Checked<T = ()> = Result<T, Box<dyn Error>>;

pub(super) fn same<T: Debug + PartialEq>(what: impl Display, found: T, expected: T) -> Checked {
    if found == expected {
        return Ok(());
    }

    let found = format!("{found:?}");
    let expected = format!("{expected:?}");
    Err(format!("{what}: found {found:.600}, expected {expected:.600}").into())
}

pub(super) fn require(holds: bool, failure: impl Display) -> Checked {
    if holds { Ok(()) } else { Err(failure.to_string().into()) }
}

/// Runs a program with a few seeds, or with those of `HAMOK_SIM_SEEDS`. Returns its first failure.
#[cfg(test)]
pub(super) fn first_failure(name: &str, program: impl Fn(Rng) -> Checked) -> Option<String> {
    use crate::setup::{Draws, Stream};

    for seed in super::scripted::runner::selected_seeds().unwrap_or(0..2) {
        if let Err(error) = program(Draws::new(seed, &[]).rng(Stream::Script, 0, 0)) {
            return Some(format!("{name}, seed {seed}: {error}\n"));
        }
    }
    None
}
