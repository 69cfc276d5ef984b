//! Arbitrary messages for property tests.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::event_message::EventMessage;
use super::join::{JoinRefusal, JoinRole};
use super::message::{
    AdminOutcome, AdminRefusal, AppendOutcome, Capabilities, Message, Proposal, ProposeOutcome,
    ProposeRefusal, Task,
};
use crate::config::{Config, RemoteQueueLimits, SessionLimits};
use crate::log::testing::snapshot;
use crate::log::{Founding, LogSlice, OutgoingSnapshot, Payload, SnapshotId};
use crate::types::{
    Bytes, Configuration, EntryId, GroupId, Identity, Incarnation, Index, Lease, Life,
    MemberChange, Name, NodeId, Peer, Sequence, Term, Versions,
};

/// Mostly small numbers, which are plausible for a short log, and some very large ones.
fn number() -> impl Strategy<Value = u64> {
    prop_oneof![8 => 0..12_u64, 1 => Just(Index::MAX.get()), 1 => 0..Index::MAX.get()]
}

/// Mostly the latest format version, but also older ones and the next one.
fn format_version() -> impl Strategy<Value = u8> {
    prop_oneof![2 => Just(Config::LATEST_VERSION), 1 => 1..=Config::LATEST_VERSION + 1]
}

fn term() -> impl Strategy<Value = Term> {
    number().prop_map(Term::new)
}

fn index() -> impl Strategy<Value = Index> {
    number().prop_map(Index::new)
}

fn entry_id() -> impl Strategy<Value = EntryId> {
    (index(), term()).prop_map(|(index, term)| EntryId::new(index, term))
}

fn founding(nodes: u64) -> impl Strategy<Value = Payload> {
    (number(), 1..=nodes).prop_map(|(group, voters)| {
        let peer = |id| Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) };
        Payload::Founding(Box::new(Founding {
            remote_queue: RemoteQueueLimits::default(),
            lock_timeout: 100,
            group: GroupId::new(group),
            configuration: Configuration::from_voters((1..=voters).map(peer)),
            sessions: SessionLimits::default(),
        }))
    })
}

/// Configurations with and without a change in progress, of the existing nodes and one more.
fn members(nodes: u64) -> impl Strategy<Value = Payload> {
    (1..=nodes, 0..4_u8, peer(nodes), format_version()).prop_map(
        |(voters, kind, stranger, format)| {
            let peer = |id| Peer { id: NodeId::new(id), incarnation: Incarnation::new(id) };
            let versions = Versions { format, schema: 0 };
            let plain = Configuration::from_voters((1..=voters).map(peer)).with_versions(versions);
            let add = MemberChange::Add {
                peer: stranger,
                metadata: Bytes::default(),
                voter: true,
                replaces: None,
            };
            let changed = match kind {
                0 => Ok(plain.clone()),
                1 => plain.changed(&[MemberChange::Remove(NodeId::new(1))]),
                2 => plain.changed(&[add]),
                _ => plain.changed(&[add]).and_then(|with| with.promoted(&[stranger])),
            };
            Payload::Members(Box::new(changed.unwrap_or(plain)))
        },
    )
}

fn payload(nodes: u64) -> impl Strategy<Value = Payload> {
    prop_oneof![
        Just(Payload::Noop),
        number().prop_map(Payload::Time),
        any::<Vec<u8>>().prop_map(|bytes| Payload::Command(Bytes::from(bytes))),
        members(nodes),
        founding(nodes),
    ]
}

fn log_slice(nodes: u64) -> impl Strategy<Value = LogSlice> {
    let entries = prop::collection::vec((term(), payload(nodes)), 0..5);
    (entry_id(), entries).prop_map(|(previous, mut entries)| {
        entries.sort_by_key(|(term, _)| *term);
        LogSlice::new(previous, entries)
            .unwrap_or_else(|_| LogSlice::new(previous, []).expect("an empty slice is valid"))
    })
}

/// Any message in a group of `nodes` nodes.
pub(crate) fn any_message(nodes: u64, group: GroupId) -> BoxedStrategy<Message> {
    prop_oneof![
        any_vote(),
        any_replication(nodes),
        any_request(),
        any_admin_message(nodes, group),
        any_event_message().prop_map(|message| Message::Event(Box::new(message))),
    ]
    .boxed()
}

fn any_vote() -> BoxedStrategy<Message> {
    prop_oneof![
        (term(), entry_id()).prop_map(|(term, last)| Message::PreVote { term, last }),
        term().prop_map(|term| Message::PreVoteGranted { term }),
        term().prop_map(|term| Message::PreVoteRefused { term }),
        (term(), entry_id(), any::<bool>())
            .prop_map(|(term, last, transfer)| Message::RequestVote { term, last, transfer }),
        (term(), any::<bool>())
            .prop_map(|(term, granted)| Message::RequestVoteReply { term, granted }),
        term().prop_map(|term| Message::TermPassed { term }),
    ]
    .boxed()
}

fn any_replication(nodes: u64) -> BoxedStrategy<Message> {
    let append_outcome = prop_oneof![
        index().prop_map(AppendOutcome::Matched),
        (index(), entry_id())
            .prop_map(|(rejected, hint)| AppendOutcome::Conflict { rejected, hint }),
    ];
    prop_oneof![
        (term(), log_slice(nodes), index())
            .prop_map(|(term, entries, commit)| Message::AppendEntries { term, entries, commit }),
        (term(), append_outcome)
            .prop_map(|(term, outcome)| Message::AppendEntriesReply { term, outcome }),
        (term(), index(), number(), number()).prop_map(|(term, commit, round, confirmed)| {
            Message::Heartbeat { term, commit, round, confirmed }
        }),
        (term(), number(), index(), index(), capabilities()).prop_map(
            |(term, round, matched, durable, capabilities)| Message::HeartbeatReply {
                term,
                round,
                matched,
                durable,
                capabilities,
            },
        ),
        (term(), index()).prop_map(|(term, commit)| Message::Commit { term, commit }),
        (term(), index(), index()).prop_map(|(term, commit, stored)| Message::Stored {
            term,
            commit,
            stored
        }),
        Just(Message::HelloReply { attempt: Message::WANTS_ANNOUNCEMENTS }),
    ]
    .boxed()
}

fn any_request() -> BoxedStrategy<Message> {
    let propose_outcome = prop_oneof![
        entry_id().prop_map(ProposeOutcome::Appended),
        Just(ProposeOutcome::Refused(ProposeRefusal::Busy)),
    ];
    prop_oneof![
        number().prop_map(|attempt| Message::Hello { attempt }),
        number().prop_map(|attempt| Message::HelloReply { attempt }),
        (term(), number(), any::<Vec<u8>>(), any::<bool>()).prop_map(
            |(term, number, bytes, needs_time)| {
                let proposal = Proposal { needs_time, command: Bytes::from(bytes) };
                Message::Propose { term, number, proposal }
            }
        ),
        (term(), number(), propose_outcome)
            .prop_map(|(term, number, outcome)| Message::ProposeReply { term, number, outcome }),
        (term(), number(), proptest::option::of(index())).prop_map(|(term, read, lease)| {
            Message::ReadIndex {
                term,
                read,
                renews: lease.map(|opened_at| Lease { opened_at, mark: read }),
            }
        }),
        (term(), number(), proptest::option::of(index()))
            .prop_map(|(term, read, index)| Message::ReadIndexReply { term, read, index }),
    ]
    .boxed()
}

/// Any message about snapshots, members or leadership transfer.
fn any_admin_message(nodes: u64, group: GroupId) -> BoxedStrategy<Message> {
    let outcome = prop_oneof![
        index().prop_map(AdminOutcome::Done),
        Just(AdminOutcome::Refused(AdminRefusal::NotAVoter)),
        Just(AdminOutcome::Later),
    ];
    prop_oneof![
        4 => (term(), chunk(group)).prop_map(|(term, (snapshot, chunk, bytes))| {
            Message::InstallSnapshot { term, snapshot: snapshot.into(), chunk, bytes }
        }),
        1 => (term(), chunk(group), number()).prop_map(|(term, (snapshot, ..), chunks)| {
            Message::InstallSnapshotReply { term, snapshot, chunks }
        }),
        1 => term().prop_map(|term| Message::TimeoutNow { term }),
        1 => (peer(nodes), 0..3_u32, join_role(), capabilities()).prop_map(
            |(peer, life, role, capabilities)| Message::Join {
                joiner: Identity { peer, life: Life::new(life) }.into(),
                role,
                metadata: Bytes::default(),
                capabilities,
            },
        ),
        1 => peer(nodes).prop_map(|peer| Message::Redirect {
            leader: Identity { peer, life: Life::FIRST }.into(),
            metadata: Bytes::default(),
        }),
        1 => Just(Message::JoinRefused { reason: JoinRefusal::NotAdmitted }),
        1 => (entry_id(), any::<bool>())
            .prop_map(|(by, rejoins)| Message::Removed { by, rejoins }),
        1 => (term(), index(), prop::option::of(term()))
            .prop_map(|(term, acknowledged, entry_term)| {
                Message::EntriesLost { term, acknowledged, entry_term }
            }),
        2 => (term(), number(), task(nodes))
            .prop_map(|(term, number, task)| Message::Admin { term, number, task }),
        1 => (term(), number(), outcome)
            .prop_map(|(term, number, outcome)| Message::AdminReply { term, number, outcome }),
    ]
    .boxed()
}

fn any_event_message() -> BoxedStrategy<EventMessage> {
    let sequence = || number().prop_map(Sequence::new);
    let content = || ("[ab]", any::<Vec<u8>>(), any::<Vec<u8>>(), index());
    prop_oneof![
        (content(), sequence(), sequence()).prop_map(
            |((emitter, event, payload, as_of), sequence, lowest)| EventMessage::Publish {
                emitter: Name::new(&emitter).expect("short"),
                event: Bytes::from(event),
                payload: Bytes::from(payload),
                sequence,
                lowest,
                as_of,
            },
        ),
        index().prop_map(|index| EventMessage::AwaitApplied { index }),
        index().prop_map(|index| EventMessage::Applied { index }),
        (sequence(), any::<bool>())
            .prop_map(|(sequence, delivered)| EventMessage::PublishReply { sequence, delivered }),
        (content(), sequence()).prop_map(|((emitter, event, payload, as_of), number)| {
            EventMessage::Notify {
                emitter: Name::new(&emitter).expect("short"),
                event: Bytes::from(event),
                payload: Bytes::from(payload),
                number,
                as_of,
            }
        }),
        (content(), sequence(), ".*").prop_map(
            |((emitter, event, payload, as_of), number, shape)| {
                EventMessage::NotifyWithShape {
                    emitter: Name::new(&emitter).expect("short"),
                    event: Bytes::from(event),
                    payload: Bytes::from(payload),
                    number,
                    as_of,
                    shape: crate::types::Shape::new(shape),
                }
            }
        ),
    ]
    .boxed()
}

fn join_role() -> impl Strategy<Value = JoinRole> {
    prop_oneof![Just(JoinRole::Learner), Just(JoinRole::Voter), Just(JoinRole::Former)]
}

fn capabilities() -> impl Strategy<Value = Capabilities> {
    (format_version(), 0..300_u32, any::<bool>()).prop_map(|(format, schema, low_priority)| {
        Capabilities { versions: Versions { format, schema }, low_priority }
    })
}

fn peer(nodes: u64) -> impl Strategy<Value = Peer> {
    (1..=nodes + 1, 1..=nodes + 1).prop_map(|(id, incarnation)| Peer {
        id: NodeId::new(id),
        incarnation: Incarnation::new(incarnation),
    })
}

fn task(nodes: u64) -> impl Strategy<Value = Task> {
    let id = || (1..=nodes + 1).prop_map(NodeId::new);
    let change = prop_oneof![
        (peer(nodes), any::<bool>(), prop::option::of(id())).prop_map(|(peer, voter, replaces)| {
            MemberChange::Add { peer, metadata: Bytes::default(), voter, replaces }
        }),
        id().prop_map(MemberChange::Remove),
        id().prop_map(MemberChange::Promote),
        id().prop_map(MemberChange::Demote),
    ];
    prop_oneof![
        prop::collection::vec(change, 0..3).prop_map(Task::Change),
        prop::option::of(id()).prop_map(Task::Transfer),
    ]
}

/// A chunk of a small snapshot, sometimes with the wrong number or damaged.
fn chunk(group: GroupId) -> impl Strategy<Value = (SnapshotId, u64, Bytes)> {
    (0..12_u64, 0..4_u64, 0..3_u64, prop::bool::weighted(0.1)).prop_map(
        move |(index, term, number, damaged)| {
            let last = EntryId::new(Index::new(index), Term::new(term));
            let outgoing =
                OutgoingSnapshot::new(Arc::new(snapshot(group, last, &[b"one", b"two"])));
            let bytes = match outgoing.chunk(number) {
                Some(chunk) if !damaged => chunk,
                Some(_) | None => Bytes::copy_from(b"damaged"),
            };
            (outgoing.id(), number, bytes)
        },
    )
}
