//! Copies of all collections, and new groups that start from them.
//!
//! Servers use the module `admin` of `hamok-tokio`, or [the command `hamok`](crate::manual::operation). This module
//! is their part without I/O.
//!
//! ```
//! use hamok::backup::Image;
//! use hamok::embedding::{Incarnation, Peer, Stored};
//! use hamok::operating::GroupId;
//! use hamok::{Cluster, Map};
//!
//! const SCORES: Map<String, u64> = Map::new("scores");
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let mut cluster = Cluster::new(3)?;
//! cluster.call_on(1, SCORES.set("alice", 7))?;
//! let image = cluster.node(1).image().ok_or("no data")?;
//! let backup: Vec<u8> = image.frames().flatten().collect();
//!
//! // Use new random numbers.
//! let (group, first) = (GroupId::new(0x51c3), Peer { id: 1.into(), incarnation: Incarnation::new(0x9e07) });
//! let image = Image::for_new_group(Stored::decode(&backup)?, group, first)?;
//! // Write its frames to the file of the first node, and start that with `Node::restore`.
//! assert_eq!(image.collections().map(|it| it.items().count()).sum::<usize>(), 1);
//! # Ok(())
//! # }
//! ```

// `image.rs` has all collections at one log entry, and `contents.rs` reads one of them without its types.

mod contents;
mod image;

pub(crate) use self::image::continue_later;

pub use self::contents::{Contents, Item};
pub use self::image::{Image, ImageError};
pub use crate::log::{FileReader, Outline};
