//! The number of a simulated process.

/// Identifies one run of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pid(pub(super) usize);
