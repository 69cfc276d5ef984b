//! Which streams a change of the follows concerns.

use alloc::vec::Vec;

use crate::interface::Follow;
use crate::types::Bytes;

/// A follow has got its contents, or has ended. Only for `hamok-app`.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq)]
pub struct Coverage {
    pub(super) follow: Follow,
    /// The prefixes whose changes continue without a gap.
    pub(super) continuing: Vec<Bytes>,
    pub(super) has_ended: bool,
}

impl Coverage {
    /// Returns the name of the collection.
    pub fn collection(&self) -> &str {
        self.follow.name.as_str()
    }

    /// Returns whether the follow has ended.
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Returns whether the follow has all keys with this prefix.
    pub fn includes(&self, prefix: &[u8]) -> bool {
        prefix.starts_with(&self.follow.prefix)
    }

    /// Returns whether it interrupts the changes of some keys with this prefix.
    pub fn interrupts(&self, prefix: &[u8]) -> bool {
        let common_keys = if self.includes(prefix) {
            prefix
        } else if self.follow.prefix.starts_with(prefix) {
            &self.follow.prefix
        } else {
            return false;
        };
        !self.continuing.iter().any(|continuing| common_keys.starts_with(continuing))
    }
}
