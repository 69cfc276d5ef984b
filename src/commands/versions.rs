//! The format version that a group needs for each operation.

use super::command::Operation;
use crate::types::OLDEST_VERSION;

impl Operation {
    /// Returns the first format version that has this operation and all of its parts.
    pub(crate) fn first_version(&self) -> u8 {
        match self {
            Self::OpenSession
            | Self::Submit(_)
            | Self::Collection { .. }
            | Self::Transaction(_) => OLDEST_VERSION,
            Self::Process { .. } => 3,
        }
    }
}
