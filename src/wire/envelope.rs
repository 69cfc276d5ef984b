//! Envelopes and their encoding.
//!
//! | bytes | what |
//! |---|---|
//! | 1 | format version |
//! | 4 | checksum of the version and the body |
//! | … | the body: header and message |

use alloc::vec::Vec;
use core::fmt;

use super::event_message::EventMessage;
use super::message::{AppendOutcome, Message};
use crate::types::{
    EntryId, GroupId, Identity, Incarnation, Index, Life, MAX_ENTRY_BYTES, Malformed, NodeId, Peer,
    Reader, Term, Writer, checksum,
};

/// A message with its sender and receiver.
///
/// The embedder transports it to the node [`to`](Envelope::to), either as a value or
/// [encoded](Envelope::encode).
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    pub(crate) header: Header,
    pub(crate) message: Message,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    /// The sender's group, if any.
    pub(crate) group: Option<GroupId>,
    pub(crate) from: Identity,
    pub(crate) to: Address,
}

/// The receiver of an envelope. Only a `Hello` may omit the incarnation and life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) id: NodeId,
    pub(crate) run: Option<(Incarnation, Life)>,
}

/// A statement about the sender's disk that an envelope implies.
///
/// A node sends the envelope only after the fact is durable. Simulators can check this.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DurabilityClaim {
    /// The sender voted for `candidate` in `term`.
    Voted {
        /// The term of the vote.
        term: Term,
        /// The candidate.
        candidate: Peer,
    },
    /// The sender's log matches the log of the leader of `term` up to `index`.
    Matched {
        /// The leader's term.
        term: Term,
        /// The last matching index.
        index: Index,
    },
}

/// What an envelope contains of the sender's log or snapshot.
///
/// Simulators can check with it that a leader sends nothing without need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LogPart {
    /// The entries after `previous` up to `last`. There are none if the two are equal.
    Entries {
        /// The index before the first entry.
        previous: Index,
        /// The index of the last entry.
        last: Index,
    },
    /// A chunk of a snapshot.
    SnapshotChunk {
        /// The last entry that the snapshot covers.
        last: EntryId,
        /// The number of the chunk. Chunk 0 is the head of the snapshot.
        number: u64,
    },
}

/// Why bytes could not be decoded as an envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DecodeError {
    /// There are no bytes.
    Empty,
    /// This library does not support the format version.
    Version {
        /// The format version of the bytes.
        found: u8,
    },
    /// The length exceeds [`MAX_ENVELOPE_BYTES`].
    TooLong {
        /// The length.
        bytes: u64,
    },
    /// The bytes are incomplete or corrupted.
    Checksum,
    /// The checksum is valid, but the content is not an envelope.
    Malformed,
}

/// The maximum size of an encoded envelope.
pub const MAX_ENVELOPE_BYTES: u64 = 4 * MAX_ENTRY_BYTES;
/// The format version, which is the first byte of every envelope.
const VERSION: u8 = 1;
/// The size of the version and the checksum.
const PREFIX: usize = 5;

impl Envelope {
    /// Returns the sender.
    #[must_use]
    pub fn from(&self) -> Identity {
        self.header.from
    }

    /// Returns the id of the receiver.
    #[must_use]
    pub fn to(&self) -> NodeId {
        self.header.to.id
    }

    /// Returns the process run to which the envelope is addressed, or `None` if any may receive it.
    #[must_use]
    #[inline]
    pub fn receiver(&self) -> Option<Identity> {
        let (incarnation, life) = self.header.to.run?;
        Some(Identity { peer: Peer { id: self.header.to.id, incarnation }, life })
    }

    /// Returns the group of the sender, if it has one. Only for `hamok-server`.
    #[doc(hidden)]
    #[must_use]
    pub fn group(&self) -> Option<GroupId> {
        self.header.group
    }

    /// Returns the name of the message, such as `"AppendEntries"`.
    #[must_use]
    #[inline]
    pub fn kind(&self) -> &'static str {
        self.message.name()
    }

    /// Returns the fact that the sender must have made durable before sending this envelope, if
    /// any.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub fn durability_claim(&self) -> Option<DurabilityClaim> {
        match &self.message {
            Message::RequestVote { term, .. } => {
                Some(DurabilityClaim::Voted { term: *term, candidate: self.header.from.peer })
            }
            Message::RequestVoteReply { term, granted: true } => {
                let (incarnation, _) = self.header.to.run?;
                let candidate = Peer { id: self.header.to.id, incarnation };
                Some(DurabilityClaim::Voted { term: *term, candidate })
            }
            Message::AppendEntriesReply { term, outcome: AppendOutcome::Matched(index) } => {
                Some(DurabilityClaim::Matched { term: *term, index: *index })
            }
            Message::Stored { term, stored, .. } => {
                Some(DurabilityClaim::Matched { term: *term, index: *stored })
            }
            // With 0, the sender may not even have persisted the term.
            Message::HeartbeatReply { term, durable, .. } => (*durable > Index::ZERO)
                .then_some(DurabilityClaim::Matched { term: *term, index: *durable }),
            Message::AppendEntriesReply { outcome: AppendOutcome::Conflict { .. }, .. }
            | Message::RequestVoteReply { granted: false, .. }
            | Message::Hello { .. }
            | Message::HelloReply { .. }
            | Message::PreVote { .. }
            | Message::PreVoteGranted { .. }
            | Message::PreVoteRefused { .. }
            | Message::AppendEntries { .. }
            | Message::Heartbeat { .. }
            | Message::Commit { .. }
            | Message::TermPassed { .. }
            | Message::Propose { .. }
            | Message::ProposeReply { .. }
            | Message::ReadIndex { .. }
            | Message::ReadIndexReply { .. }
            | Message::InstallSnapshot { .. }
            | Message::InstallSnapshotReply { .. }
            | Message::TimeoutNow { .. }
            | Message::Join { .. }
            | Message::JoinRefused { .. }
            | Message::Removed { .. }
            | Message::EntriesLost { .. }
            | Message::Admin { .. }
            | Message::AdminReply { .. }
            | Message::Event(_)
            | Message::LifeSuperseded { .. }
            | Message::Redirect { .. } => None,
        }
    }

    /// Returns the part of the sender's log or snapshot that this envelope contains, if any.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub fn log_part(&self) -> Option<LogPart> {
        if let Message::AppendEntries { entries, .. } = &self.message {
            let (previous, last) = (entries.previous().index, entries.last().index);
            return Some(LogPart::Entries { previous, last });
        }
        let Message::InstallSnapshot { snapshot, chunk, .. } = &self.message else { return None };
        Some(LogPart::SnapshotChunk { last: snapshot.last, number: *chunk })
    }

    /// Returns whether a transport should let this envelope overtake others that wait for a slow link.
    ///
    /// These are heartbeats, votes, reads and acknowledgements. Any order is safe, but the other
    /// envelopes are dropped or repeated if they arrive out of order. Report those that wait with
    /// [`Node::report_backlog`](crate::Node::report_backlog).
    #[must_use]
    pub fn may_overtake(&self) -> bool {
        if let Message::Event(message) = &self.message {
            return matches!(
                **message,
                EventMessage::PublishReply { .. }
                    | EventMessage::AwaitApplied { .. }
                    | EventMessage::Applied { .. }
            );
        }
        matches!(
            self.message,
            Message::Hello { .. }
                | Message::HelloReply { .. }
                | Message::PreVote { .. }
                | Message::PreVoteGranted { .. }
                | Message::PreVoteRefused { .. }
                | Message::RequestVote { .. }
                | Message::RequestVoteReply { .. }
                | Message::AppendEntriesReply { .. }
                | Message::Heartbeat { .. }
                | Message::HeartbeatReply { .. }
                | Message::TermPassed { .. }
                | Message::ProposeReply { .. }
                | Message::ReadIndex { .. }
                | Message::ReadIndexReply { .. }
                | Message::InstallSnapshotReply { .. }
        )
    }

    /// Encodes the envelope in at most [`MAX_ENVELOPE_BYTES`].
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = self.encode_without_checksum(Vec::new());
        Self::update_checksum(&mut bytes);
        bytes
    }

    /// Replaces the contents of `bytes`.
    pub(super) fn encode_without_checksum(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        bytes.clear();
        bytes.reserve(128 + self.message.content_bytes());
        bytes.extend([VERSION, 0, 0, 0, 0]);
        self.header.write(&mut bytes);
        self.message.write(&mut Writer(&mut bytes));
        bytes
    }

    /// Decodes an envelope written by [`encode`](Envelope::encode).
    ///
    /// # Errors
    /// If the bytes are not a valid envelope. Any input is safe to pass. A checksum detects
    /// corruption in transit. It does not authenticate the sender.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        if bytes.len() as u64 > MAX_ENVELOPE_BYTES {
            return Err(DecodeError::TooLong { bytes: bytes.len() as u64 });
        }
        let version = *bytes.first().ok_or(DecodeError::Empty)?;
        if version != VERSION {
            return Err(DecodeError::Version { found: version });
        }
        Self::read(checked_body(bytes)?).map_err(|Malformed| DecodeError::Malformed)
    }

    fn read(body: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::copying(body);
        let header = Header::read(&mut reader)?;
        let message = Message::read(&mut reader)?;
        reader.finish()?;
        Ok(Self { header, message })
    }

    /// Gives an encoded envelope that was altered a valid checksum.
    ///
    /// With it, tests and fuzzers can check how nodes handle forged messages. Does nothing if there
    /// are too few bytes for a checksum.
    pub fn update_checksum(bytes: &mut [u8]) {
        if let Some((prefix, body)) = bytes.split_first_chunk_mut::<PREFIX>() {
            let sum = checksum(prefix[0], body);
            prefix[1..].copy_from_slice(&sum);
        }
    }
}

/// Returns the bytes after the version and the checksum, if that is valid.
pub(super) fn checked_body(bytes: &[u8]) -> Result<&[u8], DecodeError> {
    let (prefix, body) = bytes.split_first_chunk::<PREFIX>().ok_or(DecodeError::Checksum)?;
    if prefix[1..] != checksum(prefix[0], body) {
        return Err(DecodeError::Checksum);
    }
    Ok(body)
}

impl Address {
    pub(crate) fn of(identity: Identity) -> Self {
        Self { id: identity.peer.id, run: Some((identity.peer.incarnation, identity.life)) }
    }
}

impl fmt::Display for Envelope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}→{} {}", self.header.from.peer.id, self.header.to.id, self.message)
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("empty envelope"),
            Self::Version { found } => {
                write!(f, "format version {found} is not supported, expected {VERSION}")
            }
            Self::TooLong { bytes } => {
                write!(f, "envelope of {bytes} bytes exceeds the limit of {MAX_ENVELOPE_BYTES}")
            }
            Self::Checksum => f.write_str("envelope corrupted: its checksum does not match"),
            Self::Malformed => f.write_str("malformed envelope"),
        }
    }
}

impl core::error::Error for DecodeError {}

#[cfg(test)]
mod tests {
    use alloc::boxed::Box;
    use alloc::string::String;
    use alloc::vec;

    use super::super::event_message::EventMessage;
    use super::super::join::{JoinRefusal, JoinRole};
    use super::super::message::{
        AdminOutcome, AdminRefusal, Capabilities, Proposal, ProposeOutcome, ProposeRefusal, Task,
    };
    use super::*;
    use crate::log::SnapshotId;
    use crate::log::{LogSlice, Payload};
    use crate::types::Bytes;
    use crate::types::Name;
    use crate::types::{ChangeRefusal, GroupVersion, MemberChange, Versions};
    use crate::types::{EntryId, Lease, Sequence};
    use crate::wire::testing::any_message;
    use proptest::prelude::*;

    fn identity(id: u64) -> Identity {
        let peer = Peer { id: NodeId::new(id), incarnation: Incarnation::new(0x100 + id) };
        Identity { peer, life: Life::new(2) }
    }

    fn envelope(message: Message) -> Envelope {
        let header = Header {
            group: Some(GroupId::new(0xfeed)),
            from: identity(1),
            to: Address::of(identity(2)),
        };
        Envelope { header, message }
    }

    /// Every message, in the order of the codes, with the expected bytes after the header.
    fn golden_messages() -> Vec<(Message, &'static str)> {
        let term = Term::new(5);
        let metadata = Bytes::copy_from(b"xy");
        let last = EntryId::new(Index::new(300), Term::new(4));
        let index = Index::new(300);
        let entries = LogSlice::new(
            last,
            [(term, Payload::Noop), (term, Payload::Command(Bytes::copy_from(b"xy")))],
        )
        .unwrap();
        let matched = AppendOutcome::Matched(index);
        let conflict = AppendOutcome::Conflict { rejected: index, hint: last };
        let appended = ProposeOutcome::Appended(last);
        let refused = |reason| ProposeOutcome::Refused(reason);
        let large = ProposeRefusal::TooLarge { bytes: 9, limit: 8 };
        let command = Bytes::copy_from(b"xy");
        let proposal = |needs_time| Proposal { needs_time, command: command.clone() };
        let capabilities =
            Capabilities { versions: Versions { format: 2, schema: 300 }, low_priority: false };
        let snapshot = SnapshotId { last, checksum: 0x63 };
        let changes = vec![MemberChange::Remove(NodeId::new(9))];
        let left = AdminRefusal::Change(ChangeRefusal::NoVoterLeft);
        vec![
            (Message::Hello { attempt: 7 }, "0007"),
            (Message::HelloReply { attempt: 7 }, "0107"),
            (Message::PreVote { term, last }, "0205ac0204"),
            (Message::PreVoteGranted { term }, "0305"),
            (Message::PreVoteRefused { term }, "0405"),
            (Message::RequestVote { term, last, transfer: true }, "0505ac020401"),
            (Message::RequestVoteReply { term, granted: true }, "060501"),
            (
                Message::AppendEntries { term, entries, commit: index },
                "0705ac020402050005020278 79ac02",
            ),
            (Message::AppendEntriesReply { term, outcome: matched }, "080500ac02"),
            (Message::AppendEntriesReply { term, outcome: conflict }, "080501ac02ac0204"),
            (Message::Heartbeat { term, commit: index, round: 9, confirmed: 7 }, "0905ac020907"),
            (
                Message::HeartbeatReply {
                    term,
                    round: 9,
                    matched: index,
                    durable: Index::new(7),
                    capabilities,
                },
                "0a0509ac020702ac0200",
            ),
            (Message::Commit { term, commit: index }, "0b05ac02"),
            (Message::TermPassed { term }, "0c05"),
            (Message::Propose { term, number: 7, proposal: proposal(false) }, "0d050700027879"),
            (Message::Propose { term, number: 7, proposal: proposal(true) }, "0d050701027879"),
            (Message::ProposeReply { term, number: 7, outcome: appended }, "0e050700ac0204"),
            (
                Message::ProposeReply { term, number: 7, outcome: refused(ProposeRefusal::Busy) },
                "0e05070100",
            ),
            (Message::ProposeReply { term, number: 7, outcome: refused(large) }, "0e050701010908"),
            (Message::ReadIndex { term, read: 7, renews: None }, "0f050700"),
            (
                Message::ReadIndex {
                    term,
                    read: 7,
                    renews: Some(Lease { opened_at: index, mark: 9 }),
                },
                "0f050701ac0209",
            ),
            (Message::ReadIndexReply { term, read: 7, index: Some(index) }, "10050701ac02"),
            (Message::ReadIndexReply { term, read: 7, index: None }, "10050700"),
            (
                Message::InstallSnapshot {
                    term,
                    snapshot: snapshot.into(),
                    chunk: 3,
                    bytes: command.clone(),
                },
                "1105ac020463030278 79",
            ),
            (Message::InstallSnapshotReply { term, snapshot, chunks: 3 }, "1205ac02046303"),
            (Message::TimeoutNow { term }, "1305"),
            (
                Message::Join {
                    joiner: identity(3).into(),
                    role: JoinRole::Voter,
                    metadata: command,
                    capabilities,
                },
                "1403830202000102787902ac0200",
            ),
            (Message::JoinRefused { reason: JoinRefusal::NotAdmitted }, "1500"),
            (
                Message::JoinRefused { reason: JoinRefusal::Version(GroupVersion::Format(2)) },
                "15010002",
            ),
            (Message::Removed { by: last, rejoins: true }, "16ac020401"),
            (
                Message::EntriesLost { term, acknowledged: index, entry_term: Some(term) },
                "1705ac020105",
            ),
            (Message::Admin { term, number: 7, task: Task::Change(changes) }, "180507000101 09"),
            (Message::Admin { term, number: 7, task: Task::Transfer(None) }, "1805070100"),
            (
                Message::AdminReply { term, number: 7, outcome: AdminOutcome::Done(index) },
                "19050700ac02",
            ),
            (
                Message::AdminReply { term, number: 7, outcome: AdminOutcome::Refused(left) },
                "190507010000",
            ),
            (Message::AdminReply { term, number: 7, outcome: AdminOutcome::Later }, "19050702"),
        ]
        .into_iter()
        .chain(event_messages())
        .chain([(Message::LifeSuperseded { life: Life::new(3).with_mark(300) }, "1b03ac02")])
        .chain([(Message::Redirect { leader: identity(3).into(), metadata }, "1c0383020200027879")])
        .chain([(
            Message::Stored { term, commit: Index::new(7), stored: index },
            "1005 87808080808080808001 01ac02",
        )])
        .collect()
    }

    fn event_messages() -> [(Message, &'static str); 3] {
        let text = |text: &str| Bytes::copy_from(text.as_bytes());
        let emitter = Name::new("em").unwrap();
        let as_of = Index::new(300);
        [
            (
                Message::Event(Box::new(EventMessage::Publish {
                    emitter: emitter.clone(),
                    event: text("e"),
                    payload: text("xy"),
                    sequence: Sequence::new(9),
                    lowest: Sequence::new(8),
                    as_of,
                })),
                "1a00 02656d 0165 027879 09 08 ac02",
            ),
            (
                Message::Event(Box::new(EventMessage::PublishReply {
                    sequence: Sequence::new(9),
                    delivered: true,
                })),
                "1a01 09 01",
            ),
            (
                Message::Event(Box::new(EventMessage::Notify {
                    emitter,
                    event: text("e"),
                    payload: text("xy"),
                    number: Sequence::new(9),
                    as_of,
                })),
                "1a02 02656d 0165 027879 09 ac02",
            ),
        ]
    }

    #[test]
    fn the_wire_format_is_stable() {
        let header = "03 edfe000000000000 \
            0100000000000000 0101000000000000 02000000 00000000 \
            0200000000000000 0201000000000000 02000000 00000000";
        for (message, body) in golden_messages() {
            let envelope = envelope(message);
            let bytes = envelope.encode();
            assert_eq!(bytes[0], VERSION);
            let expected: String = [header, body].concat().replace(' ', "");
            assert_eq!(hex::encode(&bytes[PREFIX..]), expected, "{envelope}");
            assert_eq!(Envelope::decode(&bytes), Ok(envelope));
        }
    }

    #[test]
    fn only_entries_and_chunks_are_parts_of_the_log() {
        let parts = golden_messages().into_iter().filter_map(|(it, _)| envelope(it).log_part());
        let last = EntryId::new(Index::new(300), Term::new(4));
        let entries = LogPart::Entries { previous: last.index, last: Index::new(302) };
        let chunk = LogPart::SnapshotChunk { last, number: 3 };
        assert_eq!(parts.collect::<Vec<LogPart>>(), [entries, chunk]);
    }

    #[test]
    fn invalid_envelopes_are_rejected() {
        let bytes = envelope(Message::TermPassed { term: Term::new(5) }).encode();
        assert_eq!(Envelope::decode(&[]), Err(DecodeError::Empty));
        assert_eq!(Envelope::decode(&[9, 9]), Err(DecodeError::Version { found: 9 }));
        for length in 1..bytes.len() {
            assert_eq!(Envelope::decode(&bytes[..length]), Err(DecodeError::Checksum));
        }
        let more = [bytes.as_slice(), &[0]].concat();
        assert_eq!(Envelope::decode(&more), Err(DecodeError::Checksum));
        let long = vec![1; usize::try_from(MAX_ENVELOPE_BYTES).unwrap() + 1];
        let bytes = MAX_ENVELOPE_BYTES + 1;
        assert_eq!(Envelope::decode(&long), Err(DecodeError::TooLong { bytes }));
    }

    #[test]
    fn every_flipped_bit_is_detected() {
        for (message, _) in golden_messages() {
            let envelope = envelope(message);
            let mut bytes = envelope.encode();
            for bit in 0..8 * bytes.len() {
                bytes[bit / 8] ^= 1 << (bit % 8);
                assert!(Envelope::decode(&bytes).is_err(), "bit {bit} of {envelope}");
                bytes[bit / 8] ^= 1 << (bit % 8);
            }
        }
    }

    #[test]
    fn only_the_shortest_encoding_is_valid() {
        let envelope = envelope(Message::TermPassed { term: Term::new(5) });
        let mut bytes = envelope.encode();
        assert_eq!(bytes.pop(), Some(5));
        bytes.extend([0x85, 0]); // The same term in two bytes.
        Envelope::update_checksum(&mut bytes);
        assert_eq!(Envelope::decode(&bytes), Err(DecodeError::Malformed));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]

        #[test]
        fn decoding_reverses_encoding(message in any_message(3, GroupId::new(7))) {
            let envelope = envelope(message);
            prop_assert_eq!(Envelope::decode(&envelope.encode()), Ok(envelope));
        }

        #[test]
        fn decode_accepts_arbitrary_content(mut bytes: Vec<u8>) {
            bytes.splice(..0, [VERSION, 0, 0, 0, 0]);
            Envelope::update_checksum(&mut bytes);
            if let Ok(envelope) = Envelope::decode(&bytes) {
                prop_assert_eq!(envelope.encode(), bytes);
            }
        }

        #[test]
        fn decode_accepts_altered_envelopes(
            message in any_message(3, GroupId::new(7)),
            position: proptest::sample::Index,
            byte: u8,
        ) {
            let mut bytes = envelope(message).encode();
            let position = position.index(bytes.len());
            bytes[position] = byte;
            Envelope::update_checksum(&mut bytes);
            if let Ok(envelope) = Envelope::decode(&bytes) {
                prop_assert_eq!(envelope.encode(), bytes);
            }
        }
    }
}
