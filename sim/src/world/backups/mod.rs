//! Takes backups at random moments, reads them while their nodes continue, and restores them.
//!
//! `backup.rs` takes and reads one, `listing.rs` has the rules of a restore, and `restored.rs` runs the new group. None
//! of it changes the run.

mod backup;
mod listing;
mod restored;

use hamok::backup::Image;

pub(super) use self::backup::Backup;
use self::listing::Listing;
pub(crate) use self::listing::Raw;
use crate::observation::Invariant;
use crate::setup::Rng;

pub(crate) const BACKUP: Invariant =
    Invariant::new("BK", "a restored backup has the state at its index, without its owners");

impl Backup {
    pub(super) fn complete(self, rng: &mut Rng) -> Result<(), String> {
        let stored = self.read(rng)?;
        let image = Image::of_stored(stored.clone()).map_err(|it| it.to_string())?;
        self.listing.compare(&Listing::of(&image))?;
        let group = restored::Group::restore(&self, stored, rng)?;
        if rng.chance(300_000) { group.continue_from_backup(rng) } else { Ok(()) }
    }
}
