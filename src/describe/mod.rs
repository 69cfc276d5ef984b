//! Shows calls, results and changes with the keys and values that the program has written.
//!
//! This module is for `hamok-sim` and the command `hamok`. It is not part of the stable API.
//!
//! | file | content |
//! |---|---|
//! | `catalog.rs` | the types of all collections, and the keys that a text concerns |
//! | `calls.rs`, `commands.rs` | calls and their results |
//! | `effects.rs`, `job_outcome.rs` | whether a call has had its effect, and how a job has ended |
//! | `changes.rs` | changes, published events and local reads |

mod calls;
mod catalog;
mod changes;
mod commands;
mod effects;
mod job_outcome;

pub use self::calls::UntypedCall;
pub use self::catalog::{Catalog, Description, Edit, Key, Nature};
pub use self::changes::LocalRead;
pub use self::effects::Effect;
pub use crate::collections::ReadObserver;
pub use crate::collections::untyped::decoding::Type;
pub use crate::collections::untyped::value::Value;
