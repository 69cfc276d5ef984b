//! Streams of changes and events.
//!
//! | file | job |
//! |---|---|
//! | `changes.rs` | the streams that an application reads, and the errors that report a gap |
//! | `subscribers.rs` | the state of all streams; it decides which of them get an event |
//! | `topics.rs` | finds the streams for a collection and a key |
//! | `feed.rs` | the bounded buffer of one stream, and what happens when its reader is too slow |

pub(crate) mod changes;
pub(crate) mod feed;
pub(crate) mod subscribers;
pub(crate) mod topics;
