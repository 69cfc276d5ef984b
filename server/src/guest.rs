//! The relay of the npm package. Only that package uses this module.

pub use crate::hosted::relay::{GuestOutput, Relay};
