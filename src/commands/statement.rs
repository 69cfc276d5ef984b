//! What a command states about the types in its collections. `replica/shapes.rs` compares it.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::collection_command::CollectionCommand;
use super::kind::CollectionKind;
use super::schedule::ScheduleCommand;
use super::transaction::TransactionCommand;
use crate::types::{Name, Shape};

/// The first format version in which all kinds of collections record their shapes, and shapes have parts.
pub(crate) const ALL_SHAPES_FROM_VERSION: u8 = 9;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Statement {
    Shapes(Vec<(Name, Shape)>),
    Recorded(Recorded),
}

/// The digest of the shapes that a node has found in the collections of its command, which are those of its handles.
///
/// A collection may be dropped or replaced before the command runs. The digest shows that at the cost of four bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Recorded(pub(super) [u8; 4]);

impl Statement {
    pub(crate) const NOTHING: Self = Self::Shapes(Vec::new());
}

impl Recorded {
    /// `digest` must be even.
    #[inline]
    pub(crate) fn new(digest: u32, is_default: bool) -> Self {
        Self((digest | u32::from(is_default)).to_le_bytes())
    }

    /// Is 0 if all collections are in CBOR.
    #[inline]
    pub(crate) fn digest(self) -> u32 {
        u32::from_le_bytes(self.0) & !1
    }

    /// Returns whether a handle of the command names no codec.
    pub(crate) fn is_default(self) -> bool {
        self.0[0] & 1 == 1
    }
}

/// Returns what a call states in a group of format version 8, or `None` if it needs a later version.
///
/// There, only some kinds have a shape, and it has no parts. `has_shape` tells whether a collection is of such a kind. On
/// any other, a handle without a codec must not write: servers of 0.1.6 would read its CBOR as postcard.
pub(crate) fn shapes_for_version_8(
    shapes: &[(Name, Shape)],
    has_shape: impl Fn(&Name) -> bool,
) -> Option<Vec<(Name, Shape)>> {
    let mut older = Vec::new();
    for (name, shape) in shapes {
        if has_shape(name) {
            older.push((name.clone(), shape.without_parts()));
        } else if shape.is_default() {
            return None;
        }
    }
    Some(older)
}

impl CollectionKind {
    pub(crate) fn has_shape_in_version_8(self) -> bool {
        matches!(self, Self::Map | Self::Queue | Self::Jobs)
    }
}

impl CollectionCommand {
    /// Returns whether `used` has a shape in format version 8, if this command on `name` uses it.
    pub(crate) fn has_shape_in_version_8(&self, name: &Name, used: &Name) -> bool {
        if let Self::Schedule(ScheduleCommand::Set { transaction, .. }) = self {
            let scheduled = TransactionCommand::decode(transaction);
            return scheduled.is_some_and(|scheduled| scheduled.has_shape_in_version_8(used));
        }
        name == used && self.kind().has_shape_in_version_8()
    }
}

impl TransactionCommand {
    pub(crate) fn has_shape_in_version_8(&self, used: &Name) -> bool {
        self.conditions.iter().any(|it| it.name == *used && it.kind.has_shape_in_version_8())
            || self
                .commands
                .iter()
                .any(|(name, command)| command.has_shape_in_version_8(name, used))
    }
}
