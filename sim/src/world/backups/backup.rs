//! Takes the image of a node, and reads it as a file.

use hamok::Node;
use hamok::backup::{FileReader, Image};
use hamok::embedding::Stored;
use hamok::operating::Status;

use super::listing::{Listing, equal};
use crate::setup::Rng;

/// A backup that is being read.
pub(crate) struct Backup {
    image: Image,
    /// Of its node, when the image was taken.
    pub(crate) status: Status,
    pub(super) listing: Listing,
    /// The frames that were read at that time.
    first_frames: Vec<Vec<u8>>,
}

impl Backup {
    pub(crate) fn begin(node: &Node, rng: &mut Rng) -> Result<Option<Self>, String> {
        let (Some(image), status) = (node.image(), node.status()) else { return Ok(None) };
        equal("the index of the image", image.last().index, status.applied)?;
        let listing = Listing::of(&image);
        listing.compare_with_views(node)?;
        let first_frames = image.frames().take(rng.between(0, 5) as usize).collect();
        Ok(Some(Self { image, status, listing, first_frames }))
    }

    /// Reads the other frames, and then the file in pieces of any size.
    pub(super) fn read(&self, rng: &mut Rng) -> Result<Stored, String> {
        let later = self.image.frames().skip(self.first_frames.len());
        let frames: Vec<Vec<u8>> = self.first_frames.iter().cloned().chain(later).collect();
        // A chunk has 32 KiB, or one item.
        let limit = self.listing.largest_item().max(32 << 10) + 1_000;
        equal(
            "a frame of too many bytes",
            frames.iter().map(Vec::len).find(|it| *it > limit),
            None,
        )?;
        let (file, mut readers) =
            (frames.concat(), [FileReader::new(), FileReader::without_data()]);
        for reader in &mut readers {
            let mut pieces = file.chunks(rng.magnitude(30, 100_000) as usize);
            let result = pieces.try_for_each(|piece| reader.push(piece));
            equal("the result of reading", result.and(reader.check_end()), Ok(()))?;
            let (found, size) = (reader.outline(), file.len() as u64);
            let expected = (self.status.group, self.image.last(), size);
            equal("the outline", (found.group, found.last, found.valid_bytes), expected)?;
        }
        Ok(readers.into_iter().find_map(FileReader::into_stored).expect("one keeps the data"))
    }
}
