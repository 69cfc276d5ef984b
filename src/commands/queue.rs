//! Commands, queries and changes of queues.

use serde::{Deserialize, Serialize};

use crate::types::{Bytes, List, Malformed, Reader};

/// An operation on a queue.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum QueueCommand {
    Push(List<Bytes>),
    /// Removes up to this many values from the front.
    Pop(u64),
    Clear,
}

/// How many bytes a command of a client may pop, measured like [`Answer::size`](super::Answer::size).
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct PopBound {
    /// What the gateway has reserved for this copy of the command. At most `limit`.
    pub(crate) room: u32,
    /// The most that the gateway would reserve.
    pub(crate) limit: u32,
}

/// A read of a queue.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum QueueQuery {
    Front,
    Len,
}

/// A change to a queue.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum QueueChange {
    Add {
        value: Bytes,
    },
    Remove {
        value: Bytes,
    },
    /// The queue was empty before the command and has values now.
    NotEmpty,
    /// The command has emptied the queue.
    Empty,
    Clear,
}

impl QueueCommand {
    pub(super) fn read(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(match reader.number()? {
            0 => Self::Push(reader.list(Reader::bytes)?),
            1 => Self::Pop(reader.number()?),
            2 => Self::Clear,
            _ => return Err(Malformed),
        })
    }
}
