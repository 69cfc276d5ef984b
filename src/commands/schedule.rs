//! Commands and changes of schedules.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::map::Expiry;
use super::refusal::Refusal;
use crate::types::Bytes;

/// An operation on a schedule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum ScheduleCommand {
    /// Executes an encoded [`TransactionCommand`](super::TransactionCommand) when the entry of this key
    /// expires, and then again after each `period` of ticks unless that is 0.
    Set {
        key: Bytes,
        expiry: Expiry,
        period: u64,
        transaction: Bytes,
    },
    Cancel(Bytes),
}

/// A change of a schedule.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) enum ScheduleChange {
    Executed { key: Bytes },
    Failed { key: Bytes, failure: ScheduleFailure },
}

/// Why a scheduled transaction was not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ScheduleFailure {
    /// This condition did not hold. They are counted from 0.
    Condition {
        /// The position of the condition.
        position: u64,
    },
    /// A part of the transaction was refused.
    Refused(Refusal),
}

impl ScheduleCommand {
    pub(super) fn size(&self) -> u64 {
        match self {
            Self::Set { key, transaction, .. } => key.len_u64() + transaction.len_u64(),
            Self::Cancel(key) => key.len_u64(),
        }
    }
}

impl fmt::Display for ScheduleFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Condition { position } => write!(f, "condition {position} did not hold"),
            Self::Refused(reason) => reason.fmt(f),
        }
    }
}
