//! A hamok server as one state machine without IO.

pub mod disk;
#[cfg(feature = "os")]
pub mod os;
