//! For programs that call [`Node::step`](crate::Node::step) themselves: inputs, outputs, messages and files.
//!
//! [The bare core](crate::manual::bare_core) shows a whole adapter, and how to test yours. [Embedding a node](crate::manual::embedding)
//! compares it with a ready-made server.
//!
//! | to | use |
//! |---|---|
//! | create a node | [`Config::latest`](crate::Config::latest) with an [`Incarnation`] and a [`Bootstrap`], then [`Node::new`](crate::Node::new) |
//! | run it | [`Input`], [`Output`] |
//! | turn a clock into its ticks | [`Ticker`] |
//! | make a call, and decode its [`Reply`] | [`Call::into_parts`](crate::Call::into_parts), which returns a [`Request`] and a [`Ticket`] |
//! | change a value with your own function | [`Update`] |
//! | send its messages | [`Envelope`], [`Bundle`] |
//! | store its data, and restart from it | `hamok_server::os::LogFile`; with [your own file code](Write#your-own-file-code), [`Write`] and [`Stored`] |
//! | repeat a call without executing it twice | [`Request::until_known`], [`open_session`] |
//!
//! # Three nodes on `step`
//!
//! These nodes elect a leader and replicate a write. A queue is their network, and a loop is their clock.
//! [The bare core](crate::manual::bare_core) explains how to add real ones, and a disk.
//!
//! ```
//! use hamok::embedding::{Bootstrap, Incarnation, Input, Output, RequestId};
//! use hamok::{Config, Map, Node, NodeId, Ticks};
//! use std::collections::{BTreeMap, VecDeque};
//!
//! const SCORES: Map<String, u64> = Map::new("scores");
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let ids = [1, 2, 3].map(NodeId::new);
//!     let mut nodes = BTreeMap::new();
//!     for id in ids {
//!         let incarnation = Incarnation::new(id.get()); // in production, random at each start
//!         let bootstrap = Bootstrap::Discover { peers: ids.to_vec() };
//!         nodes.insert(id, Node::new(Config::latest(id, incarnation, bootstrap))?);
//!     }
//!
//!     let (request, _ticket) = SCORES.set("ada", 7).into_parts()?; // the ticket decodes the reply
//!     let mut inputs = VecDeque::from([(ids[0], Input::Request(RequestId::new(1), request))]);
//!     for _ in 0..50 {
//!         inputs.extend(ids.map(|id| (id, Input::Tick(Ticks::new(1)))));
//!         while let Some((id, input)) = inputs.pop_front() {
//!             for output in nodes.get_mut(&id).ok_or("unknown node")?.step(input) {
//!                 match output {
//!                     Output::Send(message) => inputs.push_back((message.to(), Input::Receive(message))),
//!                     // With a disk, store and sync the write first.
//!                     Output::Persist(write) => inputs.push_back((id, Input::Persisted(write.id()))),
//!                     other => println!("{id}: {other:?}"), // events, and the reply
//!                 }
//!             }
//!         }
//!     }
//!
//!     for node in nodes.values() {
//!         assert_eq!(node.map(&SCORES).get("ada")?, Some(7));
//!     }
//!     Ok(())
//! }
//! ```

pub use crate::collections::{
    Ticket, Update, cancel, end_process, open_session, ready, remove_owned_entries, stop, submit,
};
pub use crate::commands::{Answer, JobClaim};
pub use crate::config::{
    Admission, Bootstrap, ConfigError, Priority, RemoteQueueLimits, SessionLimits,
};
pub use crate::interface::{Demand, Input, Outcome, Output, Reply, Request, WaitsFor};
pub use crate::log::{Preceding, RestoreError, Stored, Write};
pub use crate::ticker::Ticker;
pub use crate::types::{
    Identity, Incarnation, Life, OutOfRange, Peer, RequestId, Sequence, SessionId, WriteId,
};
pub use crate::wire::{Bundle, DecodeError, Envelope, MAX_ENVELOPE_BYTES};
