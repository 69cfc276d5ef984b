//! What a contest has measured.

use std::ops::Range;
use std::time::Duration;

use hamok::internal::SortedMap;

use super::plan::Plan;
use crate::deployments::programs::machine::Machine;
use crate::observation::Violation;

#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) plan: Plan,
    pub(super) actor: Machine,
    /// The time in which the situation has lasted. A crash and a burst last to the end of the moves.
    pub(super) period: Range<Duration>,
    pub(super) moves: Vec<Move>,
    /// The first warning of each player about its updates.
    pub(super) warnings: SortedMap<Machine, Warning>,
    /// The count that the group has in the end.
    pub(super) count: u64,
    /// The collections that remain in the end, other than the board.
    pub(super) leftovers: Vec<String>,
    /// The conflicts that the actor has counted.
    pub(super) conflicts: u64,
    pub(super) plain_writes: u64,
    /// The entries that the log has gained.
    pub(super) entries: u64,
    /// A violation of a rule for all applications.
    pub(super) violation: Option<Violation>,
}

/// One call, which adds 1 to the count, or only looks at it.
#[derive(Clone, Debug)]
pub(super) struct Move {
    pub(super) player: Machine,
    pub(super) only_looks: bool,
    pub(super) begun: Duration,
    pub(super) end: Option<End>,
    /// How often its function has run.
    pub(super) runs: u64,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct End {
    pub(super) at: Duration,
    /// The count after the move. `None` if the call has failed.
    pub(super) count: Option<u64>,
}

#[derive(Debug)]
pub(super) struct Warning {
    pub(super) at: Duration,
    pub(super) text: String,
}

impl Outcome {
    pub(super) fn of_actor(&self) -> impl Iterator<Item = &Move> {
        self.moves.iter().filter(|it| it.player == self.actor)
    }

    #[cfg(test)]
    pub(super) fn of_others(&self) -> impl Iterator<Item = &Move> {
        self.moves.iter().filter(|it| it.player != self.actor)
    }

    /// Returns the total time of the [stalls](Self::stalls).
    pub(super) fn standstill(&self, usual: Duration) -> Duration {
        self.stalls(usual).iter().map(|stall| stall.end - stall.start).sum()
    }

    /// Returns the periods longer than `usual` in which the others have waited without any move ending.
    ///
    /// A move of the actor counts, too. While the actor gets its turn, it is not silent.
    pub(super) fn stalls(&self, usual: Duration) -> Vec<Range<Duration>> {
        let mut spans = Vec::new();
        for made in &self.moves {
            let Some(end) = made.end else { continue };
            spans.push(if made.player == self.actor { end.at..end.at } else { made.begun..end.at });
        }
        spans.sort_by_key(|span| span.end);

        let mut stalls = Vec::new();
        let mut last_end = Duration::ZERO;
        for (position, span) in spans.iter().enumerate() {
            let oldest = spans[position..].iter().map(|it| it.start).min().expect("it has one");
            let start = oldest.max(last_end);
            if span.end - start > usual {
                stalls.push(start..span.end);
            }
            last_end = span.end;
        }
        stalls
    }
}

impl Move {
    /// Returns `Duration::MAX` if it has not ended.
    pub(super) fn time(&self) -> Duration {
        self.end.map_or(Duration::MAX, |end| end.at - self.begun)
    }
}

/// Returns the time that this percentage of the moves has not exceeded.
pub(super) fn percentile<'a>(moves: impl Iterator<Item = &'a Move>, percent: usize) -> Duration {
    let mut times: Vec<Duration> = moves.map(Move::time).collect();
    times.sort();
    times.get(times.len().saturating_sub(1) * percent / 100).copied().unwrap_or_default()
}
