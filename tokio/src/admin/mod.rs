//! Backups, recovery and administration, as the command `hamok` does them.
//!
//! [The manual](hamok::manual::backups) describes the procedures.
//!
//! | to | use |
//! |---|---|
//! | see who leads and who is missing; change members | [`Node::admin`](crate::Node::admin), or a [`Client`] in another process |
//! | see the largest collections; clear one; change the limit of the state | [`Admin::collections`], [`Admin::clear_collection`], [`Admin::set_state_limit`] |
//! | back up a working group | [`Admin::backup`], [`Client::backup`] |
//! | back up a data folder | [`Backup::of_folder`] |
//! | look into a folder or a backup | [`inspect`], [`inspect_stream`] |
//! | start a new group from a backup | [`Restoration`] |
//! | continue after the loss of a majority | [`Recovery`] |
//!
//! The functions that read or write files block their thread. The futures run on any executor.
//!
//! ```no_run
//! # async fn example(node: hamok_tokio::Node) -> Result<(), Box<dyn std::error::Error>> {
//! let backup = node.admin().backup().await?;
//! let saved = tokio::task::spawn_blocking(|| backup.save("monday.hamok")).await??;
//! println!("saved entry {}", saved.outline.last);
//! # Ok(())
//! # }
//! ```
//!
//! Backups are streamed. [`inspect`], [`Restoration`] and [`Recovery`] load the data once, as a server does.

// - Requests: `client.rs` sends them over `connection.rs` in the frames of `protocol.rs`, and `server.rs` decides who
//   may. `local.rs` makes them on a node of this process.
// - Files: `backup.rs` writes the format of `archive.rs`, and `inspection.rs` reads it. `restoration.rs` and
//   `recovery.rs` create a new group, with the steps of `folder.rs` that an interruption cannot harm.
// - `error.rs` has the failures of both.

mod archive;
mod backup;
mod client;
mod connection;
mod error;
mod folder;
mod inspection;
mod local;
pub(crate) mod protocol;
mod recovery;
mod restoration;
pub(crate) mod server;

pub use hamok_server::health::Finding;

pub use self::archive::{Origin, Taken};
pub use self::backup::{Backup, Saved};
pub use self::client::Client;
pub use self::error::{AdminError, FileFault, Rejection};
pub use self::folder::NewGroup;
pub use self::inspection::{Inspection, inspect, inspect_stream};
pub use self::local::{Admin, MemberAction};
pub use self::recovery::{Loss, Recovery, Survivor};
pub use self::restoration::Restoration;
pub use hamok_server::Release;

pub use crate::health::group::{
    CollectionSize, GroupStatus, Health, MemberState, MemberStatus, StateSize,
};
