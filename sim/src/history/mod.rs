//! The history of a run: the calls that clients made, and how each ended.
//!
//! The checkers compare it with the log, and [`linearizability`](crate::linearizability) judges it
//! on its own. A history can contain calls on several collections of different kinds.
//!
//! # File format
//!
//! JSON Lines, one event per line. The order of the lines is the order of the events. `at` is the
//! simulated time in microseconds; it never decreases, and the checkers ignore it. The first line
//! contains the version of the format:
//!
//! ```text
//! {"history":{"version":2}}
//! {"invoke":{"call":[1,1],"at":120,"name":"m","operation":{"map":{"set":{"key":"a","value":"c1.1"}}}}}
//! {"invoke":{"call":[2,1],"at":150,"name":"q","operation":{"queue":"pop"}}}
//! {"complete":{"call":[1,1],"at":900,"outcome":{"done":{"index":4,"result":{"value":null}}}}}
//! {"complete":{"call":[2,1],"at":950,"outcome":"unknown"}}
//! ```
//!
//! - `call` is the number of the client and the number of the call at this client.
//! - `name` is the name of the collection. `operation` contains its kind (`map`, `queue`, `record`
//!   or `remote_map`) and the operation. An operation without fields is written as its name alone.
//! - `outcome` is `{"done":{"index":…,"result":…}}`, `{"refused":{"index":…}}` (in the log, but
//!   without effect), `"not_executed"` (no effect, now or later) or `"unknown"`.
//! - `index` is the log position of the operation. It is optional. Without it, only the black-box
//!   search can judge the history.
//!
//! All other fields are required, and unknown fields are rejected. The outcome of a call that never
//! completes is unknown.
//!
//! ## Maps
//!
//! | operation | fields | result |
//! |---|---|---|
//! | `set`, `insert` | `key`, `value` | `{"value":…}`, the previous or existing value, or null |
//! | `set_all`, `insert_all` | `entries`: `[[key,value],…]` | `{"entries":[[key,value],…]}` |
//! | `update_if` | `key`, `value`, `expected` | `{"flag":…}` |
//! | `remove` | `key` | `{"value":…}` |
//! | `remove_all` | `keys` | `{"entries":…}` |
//! | `remove_if` | `key`, `expected` | `{"flag":…}` |
//! | `delete` | `key` | `{"flag":…}` |
//! | `delete_all` | `keys` | `{"keys":[key,…]}` |
//! | `clear`, `read_len` | none | `{"count":…}` |
//! | `read` | `key` | `{"value":…}` |
//! | `read_all` | `keys` | `{"entries":…}` |
//!
//! `update_if_by` is written as `update_if` with the value that its predicate accepted. The two are
//! equivalent if no two calls write the same value.
//!
//! ## Remote maps
//!
//! The operations are those of a map. An external store executes them in log order. The `index` of
//! a write is the log position of the operation, not of its outcome. The `index` of a read is the
//! log position of the last operation on this map that the store had executed.
//!
//! ## Queues
//!
//! | operation | fields | result |
//! |---|---|---|
//! | `push` | `value` | `"nothing"` |
//! | `push_all` | `values` | `"nothing"` |
//! | `pop` | none | `{"value":…}`, the front value, or null |
//! | `pop_many` | `count` | `{"values":[value,…]}`, at most `count` |
//! | `clear` | none | `{"count":…}`, the number of removed values |
//! | `read_front` | none | `{"value":…}`, or null |
//! | `read_len` | none | `{"count":…}` |
//!
//! ## Records
//!
//! | operation | fields | result |
//! |---|---|---|
//! | `set`, `insert` | `field`, `value` | `{"value":…}`, the previous or existing value, or null |
//! | `update_if` | `field`, `value`, `expected` | `{"flag":…}` |
//! | `delete` | `field` | `{"flag":…}` |
//! | `clear` | none | `{"count":…}`, the number of fields that had a value |
//! | `read` | `field` | `{"value":…}` |
//! | `read_instance` | `fields` | `{"entries":[[field,value],…]}`, in the requested order |
//! | `insert_instance` | `entries` | `{"entries":…}`, the fields that already had a value |
//! | `update_instance_if` | `entries`, `expected`: `[[field,value],…]` | `{"flag":…}` |

// `events.rs` has the events, and `file.rs` reads and writes them. `tally.rs` counts the outcomes, `timing.rs`
// measures calls and stalls, and `efforts.rs` records what an application has tried without success.

mod call;
mod efforts;
mod events;
mod file;
mod tally;
#[cfg(test)]
pub(crate) mod testing;
mod timing;

pub use call::{Call, CallId, CallOutcome};
pub(crate) use efforts::Efforts;
pub use events::{History, HistoryEvent, InvalidEvent};
pub use file::HistoryError;
pub(crate) use tally::words_of;
pub use tally::{Outcomes, Tally};
pub(crate) use timing::{TimedCall, Timeline, Times, Timing};
