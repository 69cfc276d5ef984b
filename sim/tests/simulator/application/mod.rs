//! Tests of an [`Application`].

mod faults;
mod scripts;
mod setups;
mod support;
mod verdicts;
