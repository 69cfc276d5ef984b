//! The collections of the programs, and their random arguments.

use std::cell::Cell;

use hamok::embedding::{JobClaim, SessionId};
use hamok::results::{JobTicket, LockRequest, StoredValue};
use hamok::{
    Ascending, Cbor, Emitter, Field, JobId, Jobs, Lease, Leases, Lock, Map, MapPrefix, Queue,
    Record, RemoteMap, Schedule, Service, Ticks,
};
use serde::{Deserialize, Serialize};

pub(crate) const PLAYERS: Map<u64, Player, Cbor> = Map::new("players");
pub(crate) const OLD_PLAYERS: Map<u64, OldPlayer, Cbor> = Map::new("players");
/// Writes values that `PLAYERS` cannot read.
pub(crate) const NO_PLAYERS: Map<u64, bool, Cbor> = Map::new("players");
pub(crate) const RANKS: Map<Rank, i64> = Map::new("ranks");
pub(crate) const QUEUE: Queue<u64> = Queue::new("queue");
pub(crate) const RECORD: Record<Player> = Record::new("record");
pub(crate) const TEAM: Record<()> = Record::new("team");
pub(crate) const CAPTAIN: Field<Player, Cbor> = Field::new("captain");
pub(crate) const OLD_CAPTAIN: Field<OldPlayer, Cbor> = Field::new("captain");
pub(crate) const REMOTE: RemoteMap<u64, u64> = RemoteMap::new("remote");
pub(crate) const NEWS: Emitter<u64, u64> = Emitter::new("news");
/// Only the program of the member subscribes to it.
pub(crate) const TOPICS: Emitter<u64, u64> = Emitter::new("topics");
pub(crate) const JOBS: Jobs<u64> = Jobs::new("jobs");
pub(crate) const SERVICE: Service<u64, u64> = Service::new(JOBS);
/// No stream observes it, since those compare whole collections and prefixes.
pub(crate) const PARTS: Map<u64, u64> = Map::new("parts");
pub(crate) const LOCK: Lock<u64> = Lock::new("lock").with_permits(2);
pub(crate) const LEASES: Leases<u64> = Leases::new("leases");
pub(crate) const SCHEDULE: Schedule<u64> = Schedule::new("schedule");

/// Longer than any program.
pub(crate) const LONG: Ticks = Ticks::new(100_000);

pub(crate) type Rank = (u64, Ascending<u64>);

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Player {
    pub(crate) level: u64,
    #[serde(default)]
    pub(crate) gold: u64,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct OldPlayer {
    pub(crate) level: u64,
}

/// The ids that calls have returned. Most differ from group to group.
#[derive(Default)]
pub(crate) struct Ids {
    pub(crate) requests: Vec<LockRequest>,
    pub(crate) claims: Vec<JobClaim>,
    pub(crate) jobs: Vec<JobId>,
    pub(crate) tickets: Vec<JobTicket>,
    pub(crate) leases: Vec<Lease>,
    pub(crate) sessions: Vec<SessionId>,
    pub(crate) stored: Vec<StoredValue<u64>>,
}

/// A linear congruential generator.
#[derive(Clone)]
pub(crate) struct Dice(Cell<u64>);

impl Dice {
    pub(crate) fn new(seed: u64) -> Self {
        Self(Cell::new(seed))
    }

    pub(crate) fn below(&self, end: u64) -> u64 {
        self.0.set(self.0.get().wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
        (self.0.get() >> 33) % end
    }

    pub(crate) fn one_in(&self, cases: u64) -> bool {
        self.below(cases) == 0
    }

    pub(crate) fn pick<T: Clone>(&self, choices: &[T]) -> T {
        choices[usize::try_from(self.below(choices.len() as u64)).unwrap()].clone()
    }

    /// Picks one of the last ids.
    pub(crate) fn recent<T: Clone>(&self, ids: &[T]) -> Option<T> {
        (!ids.is_empty()).then(|| self.pick(&ids[ids.len().saturating_sub(3)..]))
    }

    pub(crate) fn key(&self) -> u64 {
        self.below(3)
    }

    pub(crate) fn keys(&self) -> Vec<u64> {
        (0..self.below(4)).map(|_| self.key()).collect()
    }

    pub(crate) fn player(&self) -> Player {
        player(self.below(2))
    }

    /// Returns a time that passes within the step of the program, or never.
    pub(crate) fn ticks(&self) -> Ticks {
        self.pick(&[Ticks::new(2), LONG, LONG])
    }
}

pub(crate) fn player(level: u64) -> Player {
    Player { level, gold: 0 }
}

pub(crate) fn league(number: u64) -> MapPrefix<Rank, i64> {
    RANKS.prefix(number).unwrap()
}
