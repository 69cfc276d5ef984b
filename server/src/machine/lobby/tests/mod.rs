//! Tests of whole players. The rules have their tables in their own files.
//!
//! | file | content |
//! |---|---|
//! | `steps.rs` | one player, step by step |
//! | `model.rs`, `log.rs` | several players and their games, on an abstract log |
//! | `search.rs` | all orders of their moves, and the comparison with real nodes |

mod log;
mod model;
mod search;
mod steps;
