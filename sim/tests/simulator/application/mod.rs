//! Tests of an [`Application`].

mod faults;
mod scripts;
mod services;
mod setups;
mod shop;
mod stores;
mod support;
mod verdicts;
