//! The place of a line in the [queue](crate::internal::update_parts::Queue) of processes. The first place has the turn.
//!
//! **A silent process.** The group removes a place that is not renewed for an election timeout. So nobody needs to detect the
//! silence, and several silent processes are awaited together. A renewal does not wait for the answer to the last one, so the
//! distance of a process does not matter for that.
//!
//! **A process that receives nothing** could renew its place for ever, and never see that it has the turn. So it gives up a place that
//! it cannot see, or whose renewals get no answer.
//!
//! **Release 0.1.5** takes turns with a lock, and ignores the queue. So each commit yields to that lock. The process with the turn
//! requests the lock if it must yield, and also if the value keeps changing, since an old process that always wins never requests it.
//! It leaves the queue only after it has released the lock. Otherwise each turn would find the lock of the one before.

use alloc::vec::Vec;

use super::io::{Facts, Guard, Output, Standing};

#[derive(Debug)]
pub(super) struct Place {
    pub(super) number: u32,
    lease: Lease,
    joined_at: u64,
    renews_at: u64,
    /// When the group has last answered while the line could see the place.
    confirmed_at: u64,
    turn: Option<Turn>,
}

/// How long a place lasts without a renewal: the sum of both times.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lease {
    /// The time after which the process counts as silent.
    pub(super) silence: u64,
    /// The time for which its functions may block the whole process.
    pub(super) run_time: u64,
}

#[derive(Debug)]
struct Turn {
    /// When the next round may begin.
    begins_at: u64,
    ends_at: u64,
    conflicts: u32,
    lock: Lock,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Lock {
    NotRequested,
    Requested,
    /// It is granted, or the request has failed.
    Answered,
}

/// Why a line must give up its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Expiry {
    TurnIsOver,
    IsUnconfirmed,
}

/// The time for which a hung function can stop the other processes.
pub(super) const LONGEST_TURN: u64 = 3_000;

impl Place {
    pub(super) fn join(
        number: u32,
        lease: Lease,
        facts: &Facts,
        outputs: &mut Vec<Output>,
    ) -> Self {
        outputs.push(Output::Join { place: number, lifetime: lease.lifetime() });
        Self {
            number,
            lease,
            joined_at: facts.now,
            renews_at: facts.now + lease.interval(),
            confirmed_at: facts.now,
            turn: None,
        }
    }

    pub(super) fn advance(
        &mut self,
        facts: &Facts,
        outputs: &mut Vec<Output>,
    ) -> Result<(), Expiry> {
        if facts.now >= self.confirmed_until() {
            return Err(Expiry::IsUnconfirmed);
        }
        if self.turn.as_ref().is_some_and(|turn| facts.now >= turn.ends_at) {
            return Err(Expiry::TurnIsOver);
        }

        if facts.now >= self.renews_at {
            // Otherwise the renewals of a long queue would make each turn slower, and so the queue ever longer.
            let waited = facts.now - self.joined_at;
            self.lease.silence = self.lease.silence.max(LONGEST_TURN.min(waited / 4));
            self.renews_at = facts.now + self.lease.interval();
            outputs.push(Output::Renew { place: self.number, lifetime: self.lease.lifetime() });
        }
        if facts.standing == Standing::First {
            self.turn.get_or_insert(Turn {
                begins_at: facts.now,
                ends_at: facts.now + LONGEST_TURN,
                conflicts: 0,
                lock: Lock::NotRequested,
            });
        }
        Ok(())
    }

    fn confirmed_until(&self) -> u64 {
        self.confirmed_at + self.lease.interval() + LONGEST_TURN
    }

    pub(super) fn may_begin(&self, facts: &Facts) -> bool {
        self.turn.as_ref().is_some_and(|turn| facts.now >= turn.begins_at)
    }

    pub(super) fn guard(&self) -> Guard {
        let has_lock = self.turn.as_ref().is_some_and(|turn| turn.lock != Lock::NotRequested);
        if has_lock { Guard::None } else { Guard::Ends(self.number) }
    }

    pub(super) fn timer(&self, is_waiting: bool) -> u64 {
        let next = self.renews_at.min(self.confirmed_until());
        match &self.turn {
            Some(turn) if is_waiting => next.min(turn.begins_at),
            Some(turn) => next.min(turn.ends_at),
            None => next,
        }
    }

    pub(super) fn on_kept(&mut self, facts: &Facts) {
        if facts.standing != Standing::Unseen {
            self.confirmed_at = facts.now;
        }
    }

    /// A slow function may have used up its time before it has asked for the lock. So that time begins again, once.
    pub(super) fn on_lock_answered(&mut self, facts: &Facts) {
        if let Some(turn) = &mut self.turn {
            turn.lock = Lock::Answered;
            turn.conflicts = 0;
            turn.begins_at = facts.now;
            turn.ends_at = facts.now + LONGEST_TURN;
        }
    }

    /// Handles a conflict. Returns false if nothing more can be done within this turn.
    ///
    /// The holder of the lock may be silent, so the line tries without the lock after each `patience`.
    pub(super) fn tries_again(
        &mut self,
        facts: &Facts,
        has_yielded: bool,
        patience: u64,
        outputs: &mut Vec<Output>,
    ) -> bool {
        let turn = self.turn.as_mut().expect("a round with a place only begins in its turn");
        turn.conflicts += 1;

        match turn.lock {
            // The commit of a process whose place had lapsed may have come in between.
            Lock::NotRequested if !has_yielded && turn.conflicts == 1 => return true,
            Lock::NotRequested => {
                turn.lock = Lock::Requested;
                outputs.push(Output::Lock(self.number));
            }
            Lock::Requested if turn.conflicts < CONFLICTS_BEFORE_LOCK => {}
            // The attempt may have begun before the answer. And an old process that waits for the lock also tries without it.
            Lock::Answered if turn.conflicts < CONFLICTS_WITH_LOCK => return true,
            Lock::Requested | Lock::Answered => return false,
        }

        turn.begins_at = facts.now + patience;
        turn.ends_at += patience;
        true
    }
}

impl Lease {
    fn lifetime(self) -> u64 {
        self.silence + self.run_time
    }

    /// A renewal may be two thirds of the silence late.
    fn interval(self) -> u64 {
        (self.silence / 3).max(1)
    }
}

/// The most conflicts in one turn, while the line waits for the lock.
const CONFLICTS_BEFORE_LOCK: u32 = 16;
const CONFLICTS_WITH_LOCK: u32 = 4;
