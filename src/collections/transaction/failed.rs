//! The result of a transaction whose condition does not hold.

use core::fmt;

/// A condition of a transaction did not hold, so nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConditionFailed {
    /// The position of the first such condition, counted from 0.
    pub position: usize,
}

impl fmt::Display for ConditionFailed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "condition {} of the transaction does not hold", self.position)
    }
}

impl core::error::Error for ConditionFailed {}
