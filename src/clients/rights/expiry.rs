//! Compares the expiry of a write with the one that a right requires.

use super::objection::Objection;
use crate::commands::Expiry;

/// Returns whether the entries of a command end no later than those of the handle in the right.
pub(super) fn expires_like(command: Option<Expiry>, right: Option<Expiry>) -> bool {
    match (command, right) {
        (Some(Expiry::After(ticks)), Some(Expiry::After(most))) => ticks <= most,
        // Otherwise a client could name the lease of another one.
        (Some(Expiry::WithOwner(Some(_))), _) | (_, Some(_)) => command == right,
        (_, None) => true,
    }
}

pub(super) fn other_expiry(required: Option<Expiry>) -> Objection {
    if required == Some(Expiry::WithOwner(None)) {
        Objection::NotOwned
    } else if matches!(required, Some(Expiry::After(_))) {
        Objection::NotExpiring
    } else {
        Objection::OtherExpiry
    }
}
