//! A whole server as `step(now, input) -> Vec<Output>`, without a clock, a lock, a waker or a future.
//!
//! A [`Machine`] finds its group, keeps its connections, converts time to ticks, manages a data folder and serves
//! clients. The time and the calls are inputs, and all outputs are data. So the same settings, random bytes,
//! times and inputs give the same outputs again, and a recorded run can be replayed.
//!
//! [`Server`](crate::Server) is this machine with handles, retries, guards and streams. Take the machine if you
//! want none of those, or want to replay your inputs within one process.
//!
//! # Three servers
//!
//! A queue is their network, and a loop is their clock. The first server sets a value once it runs.
//!
//! ```
//! use std::collections::{BTreeMap, VecDeque};
//! use std::time::Duration;
//!
//! use hamok::Map;
//! use hamok::embedding::RequestId;
//! use hamok_server::machine::{Input, Machine, Output};
//! use hamok_server::{Access, Connection, Settings};
//!
//! const SCORES: Map<String, u64> = Map::new("scores");
//! const ADDRESSES: [&str; 3] = ["ada", "bob", "eve"];
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let mut machines = Vec::new();
//! for (number, address) in (0..).zip(ADDRESSES) {
//!     let mut settings = Settings::new(address);
//!     settings.is_in_memory = true;
//!     settings.seeds = ADDRESSES.map(String::from).to_vec();
//!     machines.push(Machine::new(settings, [number; 32])?); // in production, random at each start
//! }
//!
//! let (request, ticket) = SCORES.set("ada", 7).into_parts()?;
//! let request = request.until_known(); // it waits for the group, however long that takes
//! let mut replies = Vec::new();
//! let mut queue = VecDeque::new();
//! let mut ends = BTreeMap::new(); // the other end of each connection
//!
//! for now in (0..500).map(|round| Duration::from_millis(10 * round)) {
//!     queue.extend((0..3).map(|server| (server, Input::Wakeup)));
//!     while let Some((server, input)) = queue.pop_front() {
//!         for output in machines[server].step(now, input) {
//!             match output {
//!                 Output::Started if server == 0 => {
//!                     queue.push_back((0, Input::Request(RequestId::new(1), request.clone())));
//!                 }
//!                 Output::Reply(reply) => replies.push(reply),
//!                 Output::Resolve(lookup, address) => {
//!                     queue.push_back((server, Input::Resolved(lookup, Ok(vec![address]))));
//!                 }
//!                 Output::Connect { connection, target, .. } => {
//!                     let peer = ADDRESSES.iter().position(|name| *name == target).ok_or("unknown")?;
//!                     let accepted = Connection::accepted(ends.len() as u64);
//!                     ends.insert((server, connection), (peer, accepted));
//!                     ends.insert((peer, accepted), (server, connection));
//!                     queue.push_back((peer, Input::Accepted(accepted, ADDRESSES[server].into())));
//!                     queue.push_back((peer, Input::Opened(accepted, Access::Member)));
//!                     queue.push_back((server, Input::Opened(connection, Access::Member)));
//!                 }
//!                 Output::Send(connection, bytes) => {
//!                     let (peer, other_end) = ends[&(server, connection)];
//!                     queue.push_back((server, Input::Sent(connection, bytes.len())));
//!                     queue.push_back((peer, Input::Received(other_end, bytes)));
//!                 }
//!                 Output::Close(connection) => {
//!                     let (peer, other_end) = ends[&(server, connection)];
//!                     let cause = hamok_server::Cause::Unreachable("closed".into());
//!                     queue.push_back((peer, Input::Closed(other_end, cause)));
//!                 }
//!                 _ => {} // events, and lines for the log
//!             }
//!         }
//!     }
//! }
//!
//! assert_eq!(ticket.redeem(replies.pop().ok_or("no reply")?)?, None); // the key had no value
//! for machine in &machines {
//!     let node = machine.node().ok_or("it has not started")?;
//!     assert_eq!(node.map(&SCORES).get("ada")?, Some(7));
//! }
//! # Ok(())
//! # }
//! ```
//!
//! [The contract of an adapter](crate#the-contract-of-an-adapter) applies to a machine, too. It names the outputs for
//! a disk, clients and operators. The command `hamok` only administers servers whose adapter serves operators, as
//! `hamok-tokio` does.
//!
//! # What a handle does, on a machine
//!
//! | to | do this |
//! |---|---|
//! | make a call | Pass [`Input::Request`], and redeem the [`Reply`](Output::Reply) with the ticket of the call. |
//! | repeat a command until its outcome is known | Pass the request [`until_known`](hamok::embedding::Request::until_known). It still waits after the node was removed, so cancel it then. Repeat a failed read yourself. |
//! | read locally | Use [`Machine::node`] between two steps. |
//! | watch changes | Take them from [`Output::Event`]. |
//! | use a lock or a job | Check that the node holds it, and that the clock is before [`Machine::locks_until`]. |
//! | shut down | Request [`end_process`](hamok::embedding::end_process), and on a leader [`transfer_leadership`](hamok::operating::transfer_leadership). Wait for their replies, and then pass [`Command::Stop`](crate::Command::Stop). |
//! | leave the group | Request [`leave`](hamok::operating::leave). If that succeeds, pass [`Input::StopAfterLeaving`]. |
//! | leave, end, limit or close a lobby | Pass [`Input::Lobby`]. |
//! | quit | Pass [`Command::StopAfterTimeout`](crate::Command::StopAfterTimeout) or [`StopSoon`](crate::Command::StopSoon), and leave. |
//! | recover a lobby | Pass [`Input::Recover`], [`Input::SwitchGroup`] or [`Input::ContinueMatch`]. |
//!
//! # Replay a run
//!
//! Keep the random bytes, and the time and a clone of the inputs of each step. Pass them to a new machine with the same
//! settings, and do not carry out its outputs. To compare outputs, compare their `Debug` texts. Inputs have no format
//! for files, so a recording ends with its process.

// Begin with `lifecycle.rs`, which has the step and the phases. `running.rs` connects the node to the network and the
// disk, and `stepper.rs` to its ticks and its clients. `tests/ratchet` keeps clocks, locks and futures out of this folder.
//
// - The interface: `io.rs` has the inputs and outputs, and `bare.rs` the machine for a program that makes its own requests.
//   `readings.rs` is what that program can read, and `trace.rs` what the simulator can. `context.rs` belongs to one step.
// - The node: `start.rs` creates it, `slot.rs` keeps it, and `replacement.rs` replaces it, after one of the
//   `presses.rs`. `unsent.rs` has its requests
//   until it has a leader, `storage.rs` its jobs for the disk, and `departure.rs` whether it has left.
// - Other servers: `network/` has the connections, and `identity/` the rules for seats, addresses and groups.
//   `player_driver.rs` connects the player of `lobby/`.
// - Problems: `health/` has the rules, which read `members.rs` and `measurements.rs`. `survey_problem.rs` has the problem
//   of the last survey, `problems.rs` decides when one is reported, and `finding.rs` is the form that servers exchange.

mod bare;
pub(crate) mod context;
mod departure;
pub(crate) mod finding;
pub(crate) mod health;
pub(crate) mod identity;
pub(crate) mod io;
mod lateness;
pub(crate) mod lifecycle;
pub(crate) mod lobby;
mod measurements;
pub(crate) mod members;
pub(crate) mod network;
mod player_driver;
mod presses;
mod problems;
mod readings;
mod replacement;
mod running;
pub(crate) mod slot;
mod start;
mod stepper;
mod storage;
pub(crate) mod survey_problem;
#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
pub(crate) mod trace;
mod unsent;

pub use self::bare::Machine;
pub use self::io::{Input, LobbyCall, Output, Rejection};
pub(crate) use self::trace::Trace;
