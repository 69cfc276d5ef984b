//! Tests of whole players. The rules have their tables in their own files.
//!
//! | file | content |
//! |---|---|
//! | `steps.rs` | one player, step by step |
//! | `model.rs`, `log.rs` | several players and their games, on an abstract log |
//! | `search.rs` | all orders of their moves, and the comparison with real nodes |
//! | `splits.rs` | all orders of failing links, moves of the game and presses |

mod log;
mod model;
mod search;
mod splits;
mod steps;
