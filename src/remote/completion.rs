//! The log entry that completes an operation with its outcome.

use crate::commands::{Command, RemoteAnswer, RemoteOutcome};
use crate::types::{Bytes, Index, Name};

/// Returns the command that completes an operation. It omits what exceeds `entry_bytes`.
pub(super) fn completion(
    map: &Name,
    operation: Index,
    mut outcome: RemoteOutcome,
    entry_bytes: u64,
    version: u8,
) -> Bytes {
    let encode = |outcome: &RemoteOutcome| {
        let name = map.clone();
        let outcome = outcome.clone();
        Command::CompleteRemote { name, operation, outcome }.encode(version)
    };
    let too_large = |bytes| encode(&RemoteOutcome::Done(RemoteAnswer::TooLarge { bytes }));

    if let RemoteOutcome::Done(RemoteAnswer::Uncertain(error)) = &mut outcome {
        *error = error.for_problem();
    }

    // Checked before encoding, because the store determines the size of an answer.
    let bytes = match &outcome {
        RemoteOutcome::Done(answer) => answer.size(),
        RemoteOutcome::Failed(_) => 0,
    };
    if bytes > entry_bytes {
        return too_large(bytes);
    }

    let whole = encode(&outcome);
    let over = whole.len_u64().saturating_sub(entry_bytes);
    match outcome {
        _ if over == 0 => whole,
        RemoteOutcome::Done(_) => too_large(bytes),
        RemoteOutcome::Failed(error) => encode(&RemoteOutcome::Failed(error.shortened(over))),
    }
}
