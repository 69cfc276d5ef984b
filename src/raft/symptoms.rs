//! What a node records to detect [problems](super::problems).

use litemap::LiteMap;
use xxhash_rust::xxh3::xxh3_64;

use crate::types::{GroupId, NodeId, Peer, Term};
use crate::wire::Message;

/// The measurement of round trips by a node without a working leader.
#[derive(Debug)]
pub(super) struct Probes {
    /// When the next round of probes is due. `u64::MAX` while there is no symptom.
    pub(super) next_at: u64,
    /// The rounds since the symptom began.
    pub(super) rounds: u64,
    /// The reply of each voter to the latest probe that it has answered.
    pub(super) replies: LiteMap<Peer, Reply>,
    /// The last round of heartbeats at the last quorum check of this node as a leader.
    pub(super) checked: (Term, u64),
    /// Whether a quorum had not answered the round of the check before, an election timeout earlier.
    pub(super) is_late: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Reply {
    pub(super) sent_at: u64,
    pub(super) received_at: u64,
    /// The round trip that this reply and an earlier one confirm. 0 for the first.
    pub(super) round_trip: u64,
}

impl Probes {
    pub(super) fn new() -> Self {
        let (replies, checked) = (LiteMap::new(), (Term::default(), 0));
        Self { next_at: u64::MAX, rounds: 0, replies, checked, is_late: false }
    }
}

/// The large message to one receiver that is most likely to be stuck.
#[derive(Debug)]
pub(super) struct Repetition {
    pub(super) part: Part,
    pub(super) term: Term,
    pub(super) copies: u64,
    pub(super) first_at: u64,
    pub(super) last_at: u64,
    /// The key of the last large message to this receiver, whether it is this one or not.
    pub(super) last_key: u64,
}

/// The content of a large message.
#[derive(Clone, Copy, Debug)]
pub(super) struct Part {
    pub(super) kind: Kind,
    /// The index before the entries, the number of the chunk, or a hash of the command's id.
    pub(super) key: u64,
    pub(super) bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Entries,
    Chunk,
    Command,
}

impl Part {
    /// Returns `None` for a small message. Inlined where the kind of the message is known.
    #[inline(always)]
    pub(super) fn of(message: &Message) -> Option<Self> {
        let bytes = message.content_bytes() as u64;
        if bytes < LARGE_BYTES {
            None
        } else if let Message::AppendEntries { entries, .. } = message {
            Some(Self { kind: Kind::Entries, key: entries.previous().index.get(), bytes })
        } else if let Message::Propose { proposal, .. } = message {
            Some(Self { kind: Kind::Command, key: xxh3_64(&proposal.command[..ID_BYTES]), bytes })
        } else if let Message::InstallSnapshot { chunk: key @ 1.., .. } = message {
            // Chunk 0 is also repeated if it arrives and the follower refuses the snapshot.
            Some(Self { kind: Kind::Chunk, key: *key, bytes })
        } else {
            None
        }
    }
}

/// A series of messages from other groups, and the sender of the first.
#[derive(Debug)]
pub(super) struct SecondGroup {
    pub(super) group: GroupId,
    pub(super) member: NodeId,
    pub(super) first_at: u64,
    pub(super) last_at: u64,
}

/// Any link is taken to carry a message with less content.
const LARGE_BYTES: u64 = 256;
/// The start of a command, which contains its session and its sequence number.
const ID_BYTES: usize = 32;

/// When the disk has last confirmed a write, or had none to confirm.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct DiskProgress {
    /// The number of the last write that was confirmed by then.
    pub(super) confirmed: u64,
    pub(super) at: u64,
}
