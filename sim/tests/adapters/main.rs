//! Adapters in the simulator. This program needs the feature `adapters`, so it is not a part of `simulator`.

mod examples;
mod mistakes;
mod own;
#[path = "../../../tests/support/readme.rs"]
mod readme;
mod reports;
mod shapes;
mod system;
