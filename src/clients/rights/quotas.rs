//! Counts what one call adds under each grant.
//!
//! An item counts against the narrowest grant that has room for it, and against the others with the same or a longer
//! prefix. So equal rights do not add up, their order does not matter, and a further right never raises a count.

use alloc::vec::Vec;

use super::grant::Grant;
use super::objection::Objection;

#[derive(Default)]
pub(super) struct Quotas<'a>(Vec<Added<'a>>);

struct Added<'a> {
    grant: &'a Grant,
    items: u64,
}

impl<'a> Quotas<'a> {
    /// Checks that a grant has room for `new` items, if `existing` ones are applied.
    pub(super) fn check(
        &mut self,
        grant: &'a Grant,
        new: u64,
        existing: u64,
    ) -> Result<(), Objection> {
        if new > 0 && existing + *self.added(grant) + new > grant.at_most {
            return Err(Objection::Full { limit: grant.at_most });
        }
        Ok(())
    }

    /// Counts items that all `candidates` cover, and for which the `chosen` one has room.
    pub(super) fn count(&mut self, candidates: &[&'a Grant], chosen: &Grant, new: u64) {
        for &grant in candidates {
            if grant.prefix.len() >= chosen.prefix.len() {
                *self.added(grant) += new;
            }
        }
    }

    fn added(&mut self, grant: &'a Grant) -> &mut u64 {
        let found = self.0.iter().position(|added| core::ptr::eq(added.grant, grant));
        let position = found.unwrap_or(self.0.len());
        if found.is_none() {
            self.0.push(Added { grant, items: 0 });
        }
        &mut self.0[position].items
    }
}
