//! Why an update makes no progress.

use core::fmt;

use serde::Serialize;

/// Why an [update](crate::manual::rules) makes no progress. See [`UpdateStalled`](crate::NotExecuted::UpdateStalled).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[non_exhaustive]
pub enum UpdateStall {
    /// Other calls change its value even during its turn.
    OtherWrites,
    /// Others change its value, and its process is a limited client, which gets no turn.
    Limited,
    /// It cannot get a turn, or that ends before its commit.
    LostTurn,
    /// Later calls of its process wait for it, but its function does not run, or the group does not answer its read.
    HoldsUpCalls,
}

/// `js/src/updates/warnings.ts` has the same texts.
impl fmt::Display for UpdateStall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::OtherWrites => {
                "other calls change its value even during its turn; make all writes of that value with `update` on trusted \
                 processes, or move what changes often to another key or out of the record's struct"
            }
            Self::Limited => {
                "others change its value, and a limited client gets no turn; let the client make a request, and update the value on a server"
            }
            Self::LostTurn => {
                "it cannot commit within its turn of 3 s; make its function faster and its value smaller, and do not block the task \
                 that awaits it; on a slow or unsteady connection, let a nearer process make the update"
            }
            Self::HoldsUpCalls => {
                "later calls have waited for it; its future was not polled, its function has not returned, or the group has not \
                 answered its read"
            }
        })
    }
}
