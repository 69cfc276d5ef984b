//! Tests of an [`Application`].

mod faults;
mod scripts;
mod services;
mod setups;
mod shop;
mod support;
mod verdicts;
