//! Which streams a change of the follows concerns.

use crate::commands::{KeySpan, SpanSet};
use crate::interface::Follow;
use crate::types::Name;

/// A follow has got its contents, or has ended. Only for `hamok-app`.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq)]
pub struct Coverage {
    name: Name,
    keys: KeySpan,
    /// The keys whose changes continue without a gap.
    continuing: SpanSet<u64>,
    has_ended: bool,
}

impl Coverage {
    pub(super) fn restored(follow: &Follow, continuing: SpanSet<u64>) -> Self {
        Self { name: follow.name.clone(), keys: follow.keys(), continuing, has_ended: false }
    }

    pub(super) fn ended(follow: &Follow, continuing: SpanSet<u64>) -> Self {
        Self { has_ended: true, ..Self::restored(follow, continuing) }
    }

    /// Returns the keys of the follow.
    pub fn keys(&self) -> &KeySpan {
        &self.keys
    }

    /// Returns the name of the collection.
    pub fn collection(&self) -> &str {
        self.name.as_str()
    }

    /// Returns whether the follow has ended.
    pub fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Returns whether the follow has all these keys.
    pub fn includes(&self, keys: &KeySpan) -> bool {
        keys.intersection(&self.keys).as_ref() == Some(keys)
    }

    /// Returns whether it interrupts the changes of some of these keys.
    pub fn interrupts(&self, keys: &KeySpan) -> bool {
        let Some(common_keys) = keys.intersection(&self.keys) else { return false };
        !self.continuing.covers(&common_keys)
    }
}
