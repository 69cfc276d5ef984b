//! Keeps messages flowing on slow and failing networks.
//!
//! TCP alone has two faults here. Heartbeats wait behind everything that was written before them.
//! And its retransmission timer doubles during an outage, so that a connection stays silent for about
//! as long again. So the receiver acknowledges what it has read, which gives the sender two means:
//!
//! - It writes large messages in pieces, and only as fast as they arrive. The rest waits in the
//!   sender, where [some messages](hamok::embedding::Envelope::may_overtake) overtake it. The core learns of
//!   this [backlog](hamok::Node::report_backlog), so that it does not send the messages again.
//! - It detects silence, and opens new connections until one works. The *stream* of frames continues
//!   there after the last acknowledged one, so a needless replacement loses nothing.
//!
//! | file | content |
//! |---|---|
//! | `frame.rs` | the frames of a stream |
//! | `queue.rs` | the messages that wait for a peer |
//! | `sender.rs`, `receiver.rs` | the two ends of a stream |
//! | `window.rs` | how many bytes may be on their way |
//! | `distance.rs` | whether the round trip is long |

mod distance;
mod frame;
pub(super) mod queue;
pub(super) mod receiver;
pub(super) mod sender;
mod window;
