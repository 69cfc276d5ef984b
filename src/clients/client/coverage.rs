//! Which streams a change of the follows concerns.

use alloc::vec::Vec;

use crate::commands::KeySpan;
use crate::interface::Follow;

/// A follow has got its contents, or has ended. Only for `hamok-app`.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq)]
pub struct Coverage {
    pub(super) follow: Follow,
    /// The keys whose changes continue without a gap.
    pub(super) continuing: Vec<KeySpan>,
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

    /// Returns whether the follow has all these keys.
    pub fn includes(&self, keys: &KeySpan) -> bool {
        keys.is_covered_by([self.follow.keys()].iter())
    }

    /// Returns whether it interrupts the changes of some of these keys.
    pub fn interrupts(&self, keys: &KeySpan) -> bool {
        let Some(common_keys) = keys.intersection(&self.follow.keys()) else { return false };
        !common_keys.is_covered_by(self.continuing.iter())
    }
}
