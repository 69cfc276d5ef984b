//! A hamok server as one state machine without IO.

pub mod disk;
