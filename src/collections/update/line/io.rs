//! What a [`Line`](super::Line) gets and returns. All times are milliseconds.

use crate::interface::UpdateStall;

/// What does not change while a line exists.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The time for which the others wait for a silent process.
    pub election_timeout: u64,
    /// A client has no local value.
    pub is_client: bool,
    /// Spreads the pauses, so that processes which have lost together do not return together.
    pub seed: u32,
}

/// What the driver sees at the moment of a step.
#[derive(Clone, Copy, Debug, Default)]
pub struct Facts {
    /// The time since any fixed moment.
    pub now: u64,
    /// The number of the first update that waits. Later updates have higher numbers.
    pub first: Option<u64>,
    /// The number of the last one.
    pub last: Option<u64>,
    /// The number of the last one for which another call of the process waits.
    pub last_awaited: Option<u64>,
    /// The request timeout of the first one.
    pub timeout: u64,
    /// Whether the process sees any place in the [queue](crate::internal::update_parts::Queue). A client sees none.
    pub sees_queue: bool,
    /// Where the place is with which the line has last [joined](Output::Join).
    pub standing: Standing,
    /// Whether the process may be a limited client, which has no right to take turns.
    pub is_limited: bool,
}

/// Where a place is in the queue, as far as its process sees.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Standing {
    /// It is not there, or not yet.
    #[default]
    Unseen,
    /// It waits for an earlier place.
    Behind,
    /// It has the turn.
    First,
}

/// The updates of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    /// The number of its first update.
    pub first: u64,
    /// The number of its last update.
    pub last: u64,
    /// How many updates it has.
    pub count: u64,
}

/// Why a line makes a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// The facts may have changed, or the [timer](super::Line::timer) is due.
    Look,
    /// The read has returned.
    Read {
        /// The last update that had begun before the read, and has the handle of the first one.
        through: u64,
        /// Whether it has returned the state from which the last run began.
        is_base: bool,
    },
    /// The read has failed.
    ReadFailed {
        /// As for [`Input::Read`].
        through: u64,
    },
    /// The functions have run.
    Ran {
        /// Their updates.
        batch: Span,
        /// Whether there is something to commit.
        writes: bool,
    },
    /// No function has run, or one of those that have run was withdrawn meanwhile.
    RanInVain,
    /// The commit has taken effect.
    Committed,
    /// The commit has had no effect, because the value has changed.
    Conflict,
    /// The commit has had no effect, because of its [`Guard`].
    Yielded,
    /// The commit has had no effect. The next batch should have this number of updates.
    Shorten(u64),
    /// The commit has had no effect, and the first update is the cause.
    Rejected {
        /// Whether the commit had too many bytes or parts.
        is_too_large: bool,
    },
    /// The commit has failed for all of its updates.
    Failed,
    /// The group has answered a call for this place, and has the place.
    Kept(u32),
    /// The group may not have this place, or a client cannot follow the one before it.
    Lapsed(u32),
    /// The request for the lock of this place is granted, or has failed.
    LockAnswered(u32),
}

/// What the driver must do. A read, a run and a commit each get one input as their answer, unless they are cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Read the state linearizably.
    Read {
        /// Whether other processes may wait for it.
        is_in_turn: bool,
    },
    /// Run the first functions, until one of them ends after [`BATCH_TIME`](super::BATCH_TIME).
    Run {
        /// The most functions.
        most_updates: u64,
        /// Whether they begin with the state of the last read. Otherwise they begin with the local one.
        is_from_read: bool,
    },
    /// Commit the batch of the last run.
    Commit(Guard),
    /// Stop waiting for the read, the run or the commit.
    Cancel,
    /// End the waiting updates up to this number.
    End {
        /// The number of the last one.
        through: u64,
        /// What they return.
        ending: Ending,
    },
    /// Add a place to the end of the queue. The answer is [`Input::Kept`] or [`Input::Lapsed`].
    Join {
        /// The number of the place within this line.
        place: u32,
        /// The time after which the group removes it.
        lifetime: u64,
    },
    /// Let a place last longer. The answer is that of a join, or none if the call fails.
    Renew {
        /// The number of the place.
        place: u32,
        /// The time after which the group removes it.
        lifetime: u64,
    },
    /// Request the [lock](crate::internal::update_parts::Subject::turns) of release 0.1.5 for this place.
    Lock(u32),
    /// Remove a place. If it has requested the lock, first release that lock.
    Leave(u32),
    /// Report that the updates make no progress.
    Warn(UpdateStall),
    /// End that report.
    Recover,
}

/// What a commit does for the turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    /// Nothing.
    None,
    /// It fails while the queue or the lock exists.
    Yields,
    /// It removes this place, which has the turn. It fails while the lock exists.
    Ends(u32),
}

/// What some updates return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The results of their functions, as of the commit.
    Committed,
    /// The results of their functions, as of the last read.
    Read,
    /// The failure of the last call.
    Failed,
    /// They are given up, and have had no effect.
    Stalled(UpdateStall),
}
