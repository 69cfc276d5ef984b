//! The items of a snapshot, and their encoding.
//!
//! They are append-only: the position of a variant is its code in every existing snapshot.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::session::{Executed, StoredReply, StoredResult};
use crate::commands::{Answer, AnswerData, Refusal, StallStage, StoreError};
use crate::config::{RemoteQueueLimits, SessionLimits};
use crate::tables::{Metadata, SnapshotSlot};
use crate::types::{
    Bytes, Identity, Index, Malformed, Name, Peer, Reader, Sequence, SessionId, Shape, Writer,
};

/// An item of a snapshot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Item {
    /// The last one is the timeout for locks.
    Limits(SessionLimits, RemoteQueueLimits, u64),
    Session {
        id: SessionId,
        owner: Option<Identity>,
        last_used: Index,
        answered_below: Sequence,
    },
    /// Belongs to the last session before it.
    Reply {
        sequence: Sequence,
        index: Index,
        result: EncodedResult,
    },
    /// A sequence number whose reply was dropped. Belongs to the last session before it.
    Forgotten(Sequence),
    Collection {
        name: Name,
        metadata: Metadata,
        next_position: u64,
    },
    /// Belongs to the last collection before it.
    Slot(SnapshotSlot),
    /// The last item, with the digest of the state.
    End {
        digest: u64,
    },
    /// The committed time, the number of log entries with time, and the process runs that have ended and
    /// still own entries. Follows the limits.
    Time {
        time: u64,
        entries: u64,
        ended: Vec<Identity>,
    },
    /// The shape of the last collection before it, if it has one. Precedes its slots.
    Shape(Shape),
    /// The first position that the index of the last map covers, if it has one. Precedes its slots. From
    /// format version 3 on.
    IndexedFrom(u64),
    /// Follows the time, if a limit was ever set or removed. From format version 4 on.
    StateLimit(StateLimit),
    /// Like `Session`. The sessions of clients follow all others.
    ClientSession {
        id: SessionId,
        user: Option<Bytes>,
        last_used: Index,
        answered_below: Sequence,
    },
    /// The members whose stores execute batches, if there are any. Precedes the sessions. From format version 6 on.
    BatchMembers(Vec<Peer>),
    /// A stalled operation of a remote map. Precedes the sessions. From format version 7 on.
    Stall(Index, Stall),
}

/// The first operation of a map, which its store has not completed in time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Stall {
    pub(super) error: StoreError,
    pub(super) stage: StallStage,
}

/// The limit of the state of a group in which one was set or removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StateLimit {
    pub(super) bytes: Option<u64>,
    /// The last entry that was refused for it.
    pub(super) last_refusal: Index,
}

/// The result of a command, as it is encoded in snapshots.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum EncodedResult {
    Answer(AnswerData),
    Refused(Refusal),
    Queued,
    /// From format version 5 on.
    TooLarge {
        bytes: u64,
        limit: u64,
    },
}

impl Item {
    pub(super) fn write(&self, chunk: &mut Vec<u8>) {
        let Self::Slot(slot) = self else { return Writer(chunk).data(self) };
        chunk.push(SLOT);
        slot.write(chunk);
    }

    /// Reads the next item of a chunk. A slot shares its memory.
    pub(super) fn read(chunk: &mut Reader<'_>) -> Result<Self, Malformed> {
        if chunk.skip(SLOT) { SnapshotSlot::read(chunk).map(Self::Slot) } else { chunk.data() }
    }

    /// Reads the next item of a chunk if it is a slot.
    pub(super) fn read_slot(chunk: &mut Reader<'_>) -> Option<SnapshotSlot> {
        chunk.skip(SLOT).then(|| SnapshotSlot::read(chunk).expect("the chunk was just written"))
    }

    /// Returns the item for a command that a session has executed.
    pub(super) fn of_executed(sequence: Sequence, executed: &Executed) -> Self {
        match executed {
            Executed::Replied(StoredReply { index, result, .. }) => {
                Self::Reply { sequence, index: *index, result: result.clone().into() }
            }
            Executed::Forgotten => Self::Forgotten(sequence),
        }
    }
}

impl From<StoredResult> for EncodedResult {
    fn from(result: StoredResult) -> Self {
        match result {
            StoredResult::Answer(answer) => Self::Answer(answer.0),
            StoredResult::Refused(reason) => Self::Refused(reason),
            StoredResult::Queued => Self::Queued,
            StoredResult::TooLarge { bytes, limit } => Self::TooLarge { bytes, limit },
        }
    }
}

impl From<EncodedResult> for StoredResult {
    fn from(result: EncodedResult) -> Self {
        match result {
            EncodedResult::Answer(content) => Self::Answer(Answer(content)),
            EncodedResult::Refused(reason) => Self::Refused(reason),
            EncodedResult::Queued => Self::Queued,
            EncodedResult::TooLarge { bytes, limit } => Self::TooLarge { bytes, limit },
        }
    }
}

/// The first byte of every chunk.
pub(super) const VERSION: u8 = 1;
/// The position of [`Item::Slot`] among the items, with which its encoding begins.
const SLOT: u8 = 5;
