//! Pending requests. Each request of the application gets exactly one reply.
//!
//! `receive.rs` adds a request to `table.rs`, where it is a `pending.rs` with its `proposals.rs`. `applied.rs` and
//! `replies.rs` end it.
//!
//! # The life of a command
//!
//! 1. **Received:** [`PendingCalls::on_request`] stores the command with its deadline.
//! 2. **Forwarded:** At the end of the step, [`PendingCalls::forward`] proposes it to the leader. It is
//!    proposed again if the leader changes or the reply is late.
//! 3. **Appended:** The leader has appended the proposal to its log, but may still lose it.
//! 4. **Applied:** One of the proposals is committed. This node applies it and calls
//!    [`PendingCalls::on_applied`].
//! 5. **Answered:** The result becomes the reply, and the command is removed.
//!
//! Several proposals of one command may be committed. Each contains the same session and sequence
//! number, so the command takes effect at most once. Commands of the application that have no
//! session run in the session of this node (`session.rs`), in the order of the calls (`order.rs`).
//!
//! # When the result is not known
//!
//! A command that reaches its deadline has one of these outcomes:
//!
//! - **Not executed:** No proposal can be committed. Either none was sent, or the leader has
//!   refused it, or the group has skipped it, or another entry was committed at its index.
//!   A truncated log is no proof, as
//!   another node may still hold the entry and commit it.
//! - **Unknown:** A proposal may have been committed, or may still be.
//! - **Partial:** The call was split into several commands, of which only the first ones are known
//!   to have been executed (`bulk.rs`).
//!
//! # Other requests
//!
//! - Linearizable reads request an index from the leader and are answered once it is applied
//!   (`forwarding.rs`). Reads of external stores also call the store (`remote_reads.rs`).
//! - Changes of the members or the leader are executed by the leader (`admin.rs`).
//! - Events are sent directly to their subscribers (`publishing.rs`).
//! - A `subscribe` also waits for the other members (`subscribing.rs`), and a restart ends it (`former_run.rs`).
//! - Bulk calls without items are answered immediately (`empty_calls.rs`).
//! - Closing a collection, cancelling a request and stopping the node concern only this node
//!   (`local.rs`).
//!
//! A gateway makes the requests of clients (`of_clients.rs`).
//! The number and the size of the pending requests are limited (`usage.rs`).
//! A command is only proposed if the group has its format version (`versions.rs`).

mod admin;
mod applied;
mod bulk;
mod empty_calls;
mod former_run;
mod forwarding;
mod local;
mod of_clients;
mod order;
mod pending;
mod proposals;
mod publishing;
mod receive;
mod remote_reads;
mod remote_shapes;
mod replies;
mod session;
mod subscribing;
mod subscriptions;
mod table;
mod usage;
mod versions;

pub(crate) use self::empty_calls::answer_if_empty;
pub(crate) use self::of_clients::FIRST_CLIENT_REQUEST;
pub(crate) use self::table::PendingCalls;
