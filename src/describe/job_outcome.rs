//! What the read of a job's result has found.

use crate::collections::jobs::results::{EXPIRED, PENDING};
use crate::commands::AnswerData;
use crate::types::Bytes;

/// The answer to a read of a job's result.
pub(super) enum JobOutcome<'a> {
    Pending,
    Result(&'a Bytes),
    NoResult(&'static str),
}

impl<'a> JobOutcome<'a> {
    pub(super) fn of(answer: &'a AnswerData) -> Self {
        if let AnswerData::Values(results) = answer {
            results.first().map_or(Self::NoResult("completed without a result"), Self::Result)
        } else if let AnswerData::Keys(_) = answer {
            Self::NoResult("failed in its worker")
        } else if *answer == PENDING {
            Self::Pending
        } else if *answer == EXPIRED {
            Self::NoResult("expired before a worker got it")
        } else {
            Self::NoResult("ended without an outcome")
        }
    }
}
