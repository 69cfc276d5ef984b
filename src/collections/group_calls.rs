//! Calls that concern the group or this process, and no single collection.

use alloc::vec::Vec;

use super::call::Call;
use super::results::{flag, index, nothing, session};
use crate::commands::{Operation, ProcessCommand, Query};
use crate::interface::{AdminRequest, NodeRequest, Request, RequestKind};
use crate::types::{Index, MemberChange, NodeId, RequestId, SessionId};

/// Changes the members of the group. Completes once the change is committed.
///
/// All `changes` take effect together. If they affect voters, the group uses a joint configuration
/// (Raft §6), so any number of members may be replaced at once. A new member starts as a learner
/// and becomes a voter once it has caught up.
///
/// The changes describe the desired members, so a retry has no further effect. Changes are made one
/// at a time, and those of one node in the order of its calls. Waiting removals of different nodes
/// share one change. A call without an effect needs a majority, too. Every node emits
/// [`Event::MembersChanged`](crate::events::Event) for each new configuration.
///
/// To remove a dead server, pass `[MemberChange::Remove(id)]`. The [status](crate::operating::Status::configuration) has the ids.
///
/// A node sends a change only after its earlier ones have ended. So to remove several members quickly,
/// pass them to one call. While the members change, the leader keeps one waiting request of each node.
/// If the call times out meanwhile, its outcome is `Unknown`, and the change may still be made.
///
/// A leader that was replaced without noticing it must neither complete nor refuse this call, a [`join`]
/// or a transfer. So it first commits an entry, or confirms its leadership with a round of heartbeats.
///
/// An impossible change ([`ChangeRefusal`](crate::operating::ChangeRefusal)), or one whose voters have no
/// responsive majority, fails with [`NotExecuted::Declined`](crate::NotExecuted).
pub fn change_members(changes: impl IntoIterator<Item = MemberChange>) -> Call<()> {
    let changes: Vec<MemberChange> = changes.into_iter().collect();
    call(AdminRequest::Change(changes))
}

/// Makes the node that executes this call a member of its group again, after it was removed.
/// Completes once the leader confirms a committed configuration that contains the node.
///
/// The node joins as a learner. With `voter`, it becomes a voter once it has caught up. This also
/// promotes a node that already is a learner; `join(false)` does not demote a voter.
///
/// If the leader refuses, the node emits [`Event::JoinRefused`](crate::events::Event) and retries. It
/// continues to do so after the call has ended as `Unknown`, and after [`stop`](crate::embedding::stop), until
/// it is a member or another `join` or [`leave`] replaces this one. The replaced call still gets
/// its reply, which may be a timeout.
///
/// A new node joins a group by [`Bootstrap::Join`](crate::embedding::Bootstrap) instead.
pub fn join(voter: bool) -> Call<()> {
    call(AdminRequest::Join { voter })
}

/// Removes the node that executes this call from its group. Afterwards the node may be stopped
/// permanently.
///
/// Any number of members may leave at once. On the leader, the call completes when it has handed over,
/// or after it has tried that for one election timeout. The last voter cannot leave:
/// [`NotExecuted::Declined`](crate::NotExecuted). The node emits [`Event::Removed`](crate::events::Event).
///
/// The leader merges all waiting removals into one change, and completes that change before it hands
/// over. If five of eight members leave together, all calls complete within six round trips. Give them
/// a timeout of ten round trips, since the leader may change in between.
///
/// After `Unknown`, make the call again. A node that exits instead may remain a voter that does not
/// respond.
///
/// On a node that was already removed, the call stops any attempt to [`join`] again, also one from
/// before a restart. A request to join may already be on its way. If it succeeds, the node is
/// removed again and the call completes; otherwise the call ends as `Unknown`. If there was no such
/// attempt, the call completes at once. It then does not detect that other nodes have added this
/// one again by [`change_members`].
pub fn leave() -> Call<()> {
    call(AdminRequest::Leave)
}

/// Transfers leadership to the voter `to`, or to the most up-to-date voter (Raft thesis §3.10).
/// Completes once the node that executes this call sees `to` as leader, or, without `to`, any new
/// leader.
///
/// Commands wait during the transfer, and none is lost. The leader emits
/// [`Diagnostic::TransferStarted`](crate::events::Event). The transfer begins after a change of the members that
/// is in progress. If `to` has just joined, it waits up to an election timeout for its promotion.
///
/// If `to` is not a voter, the call fails with [`NotExecuted::Declined`](crate::NotExecuted). If
/// `to` does not become leader within an election timeout, the leader emits
/// [`Diagnostic::TransferFailed`](crate::events::Event) and continues to lead. The call then fails with
/// `Declined`, or with `Unknown` if `to` had already been asked to start an election.
pub fn transfer_leadership(to: Option<NodeId>) -> Call<()> {
    call(AdminRequest::Transfer(to))
}

fn call(admin_request: AdminRequest) -> Call<()> {
    Call::new(Request::admin_request(admin_request), nothing)
}

/// Opens a session for [`Call::in_session`], and returns its id.
///
/// A session does not belong to a node, so its commands may be retried through any node. It expires
/// when it is not used (see [`SessionLimits`](crate::embedding::SessionLimits)). That includes a session whose
/// id was lost because this call ended as `Unknown`.
///
/// - Store the id and the current number, and another process can continue after a crash.
/// - Give each new command a new number. To retry a refused command, use a new number too.
/// - The last argument of `in_session` is the lowest number whose result you still need. The group then forgets
///   the results of lower numbers.
/// - The group keeps a limited number of results and sessions. If the result is no longer available, a retry fails
///   with [`Unknown::ResultUnavailable`](crate::Unknown) or [`Unknown::SessionExpired`](crate::Unknown). The command is
///   never executed a second time.
///
/// ```
/// use hamok::embedding::{Sequence, open_session};
/// use hamok::{Cluster, Queue};
///
/// const CHORES: Queue<String> = Queue::new("chores");
///
/// fn main() -> Result<(), Box<dyn std::error::Error>> {
///     let mut cluster = Cluster::new(3)?;
///     let session = cluster.call(open_session())?;
///
///     let first = Sequence::new(1);
///     let push = || CHORES.push("wash").in_session(session, first, first);
///     cluster.call_on(1, push())?;
///     cluster.call_on(2, push())?; // returns the first result and adds nothing
///     assert_eq!(cluster.node(3).queue(&CHORES).len(), 1);
///
///     let second = Sequence::new(2);
///     cluster.call(CHORES.push("dry").in_session(session, second, second))?;
///     assert_eq!(cluster.node(3).queue(&CHORES).len(), 2);
///     Ok(())
/// }
/// ```
pub fn open_session() -> Call<SessionId> {
    Call::new(Request::command(Operation::OpenSession), session)
}

/// Completes once the node has applied everything that was committed when the call was made. Later
/// local reads see at least that.
pub fn sync() -> Call<()> {
    Call::new(Request::read(Query::Nothing), nothing)
}

/// Like [`sync`], but first waits until the node is a member of its group.
pub fn ready() -> Call<()> {
    Call::new(Request::new(RequestKind::Ready(Query::Nothing)), nothing)
}

/// Commits the application's own data, and returns its position in the log.
///
/// Each node emits an [`Event::Message`](crate::events::Event) when it applies the data. A node that
/// restores or receives a snapshot does not emit the messages that the snapshot covers. If no
/// message may be missed, store their effect in a collection. The size limit is
/// [`Config::max_entry_bytes`](crate::Config).
pub fn submit(payload: Vec<u8>) -> Call<Index> {
    Call::new(Request::command(Operation::Submit(payload.into())), index)
}

/// Ends the process run that executes this call, as if it had been silent for
/// [`Config::lock_timeout`](crate::Config::lock_timeout).
///
/// The group releases its locks, ends its claims of jobs, removes its owned entries, and then executes the
/// transactions that are scheduled for its end. The attempts at its jobs count as failed. Leases stay open.
///
/// **Stop using all locks and jobs of this process before the call**, and acquire none until its outcome
/// is known. Another process may get them before this node reports their loss. After
/// [`Unknown`](crate::Unknown), the call may still take effect; retry it [in a session](Call::in_session)
/// through the same node.
///
/// The process may own new things afterwards. If it owned very much, the removal continues after the call.
/// Until it is complete, the group refuses them with [`Refusal::ProcessEnded`](crate::Refusal).
pub fn end_process() -> Call<()> {
    Call::new(on_process(ProcessCommand::End), nothing)
}

/// Removes up to 256 entries of maps that the process run owns that executes this call. Returns whether
/// any are left.
///
/// The events are the same as at the [end of the process](end_process). Its locks, claims and scheduled
/// transactions remain.
pub fn remove_owned_entries() -> Call<bool> {
    Call::new(on_process(ProcessCommand::RemoveEntries), flag)
}

/// Closes the session of the client that executes this call, after its earlier commands have ended. The group then
/// [keeps no result](crate::operating::Load::client_result_bytes) for it. A later command opens a new session.
///
/// Make this call before you drop a bare [`Client`](crate::clients::Client). `hamok-app` and `hamok-tokio` make it for
/// you. It has no effect on a member, or without a session.
pub fn close_session() -> Call<()> {
    Call::new(Request::command(Operation::CloseClientSession), nothing)
}

fn on_process(command: ProcessCommand) -> Request {
    Request::command(Operation::Process { process: None, command })
}

/// Ends all pending requests of the node that executes this call, and rejects later ones with
/// [`NotExecuted::Stopped`](crate::NotExecuted).
///
/// The node closes its collections and emits an [`Event::Closed`](crate::events::Event) for each, then
/// [`Event::Stopped`](crate::events::Event). It remains a member of its group and takes part in consensus
/// as long as it is stepped. To remove it, call [`leave`] first. After a restart the node accepts
/// requests again.
pub fn stop() -> Call<()> {
    Call::new(Request::new(RequestKind::NodeRequest(NodeRequest::Stop)), nothing)
}

/// Ends a pending request of the node that executes this call, and does nothing if there is none.
///
/// That request gets the reply [`NotExecuted::Cancelled`](crate::NotExecuted), or
/// [`Unknown::Cancelled`](crate::Unknown) if it may have taken effect or still may.
pub fn cancel(id: RequestId) -> Call<()> {
    Call::new(Request::new(RequestKind::NodeRequest(NodeRequest::Cancel(id))), nothing)
}
