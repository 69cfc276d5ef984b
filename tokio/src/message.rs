//! The input of the driver.

use std::io;
use std::path::PathBuf;

use hamok::{Envelope, NodeId, RemoteCallId, RemoteResult, WriteId};
use tokio::sync::OwnedSemaphorePermit;

/// What the driver receives from other tasks and threads.
#[derive(Debug)]
pub(crate) enum Message {
    /// Messages from another node. The permit limits the memory of all that are waiting.
    Receive(Vec<Envelope>, OwnedSemaphorePermit),
    /// This write and all earlier ones are durable.
    Persisted(WriteId),
    StorageFailed {
        path: PathBuf,
        error: io::Error,
    },
    /// The result of a call to the external store.
    Remote(RemoteCallId, RemoteResult),
    /// The process of another node has ended.
    PeerEnded(NodeId),
    /// A survey has ended. `contacts` are nodes that must learn the address of this one.
    Surveyed {
        contacts: Vec<NodeId>,
    },
}
