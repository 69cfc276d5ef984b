//! A small model of rights, which shares no code with the checks of the library.

use std::time::Duration;

use hamok::clients::{AtMost, Rights};
use hamok::codecs::Bytes;
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::Index;
use hamok::results::{Denial, JobReceipt, LockRequest};
use hamok::{Emitter, Jobs, Lock, Map, MapPrefix, Queue};

use crate::deployments::pid::Pid;
use crate::setup::Rng;

pub(super) const NOTES: Map<(u8, u64), String> = Map::new("notes");
pub(super) const SEEN: Map<u8, String> = Map::new("seen");
pub(super) const TALLY: Map<(u8, String), i64> = Map::new("tally");
pub(super) const VAULT: Map<u8, String> = Map::new("vault");
pub(super) const MAIL: Queue<String> = Queue::new("mail");
pub(super) const BIN: Queue<String> = Queue::new("bin");
pub(super) const TASKS: Jobs<String> = Jobs::new("tasks");
pub(super) const GATE: Lock<String> = Lock::new("gate");
pub(super) const CHAT: Emitter<String, ()> = Emitter::new("chat");

/// It runs the tasks of a trusted client, and must get the same service.
pub(super) const POLITE: usize = 0;
/// Its frames are altered, so its calls and results mean nothing.
pub(super) const FORGER: usize = 3;

/// The limit of `Tally` and `Bin`, from which nothing is removed.
pub(super) const QUOTA: u64 = 4;
pub(super) const RATE: u32 = 20;
pub(super) const MANY: AtMost = AtMost(100_000);

/// A collection, a prefix or a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Area {
    Notes(u8),
    Seen(u8),
    Tally,
    Mail,
    Bin,
    Tasks,
    Gate,
    Chat,
    Calls,
    Vault,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verb {
    Read,
    /// Also to add, push, lock and publish.
    Write,
    /// To pop or to work.
    Take,
}

/// The rights of a user. The trace contains their `Debug` text.
#[derive(Clone, Debug, Default)]
pub(super) struct Permit(pub(super) SortedSet<Right>);

pub(super) type Right = (Verb, Area);

/// What the checkers know about limited clients. It is empty in a run without them.
#[derive(Default)]
pub(super) struct Users {
    /// By user. They only shrink.
    pub(super) permits: Vec<Permit>,
    pub(super) first_permits: Vec<Permit>,
    /// By client, unless they have ended.
    pub(super) admitted: SortedMap<usize, Permit>,
    /// The values that may be stored, and where.
    pub(super) values: SortedMap<String, Area>,
    /// The frames of other clients that the forger has sent as its own.
    pub(super) replayed: Vec<Bytes>,
    /// The index at which an area has reached its quota.
    pub(super) full_at: SortedMap<Area, Index>,
    /// The user of each session, lease, claim and lock request. `None` is a trusted process.
    pub(super) sessions: SortedMap<u64, Option<usize>>,
    pub(super) owners: SortedMap<Index, Option<usize>>,
    /// Those of the latest state, for clients to guess.
    pub(super) receipts: Vec<JobReceipt>,
    pub(super) holder: Option<LockRequest>,
    /// Whether the maps have their indexes and their first entries.
    pub(super) is_prepared: bool,
    /// The time of the world at the last step of a client.
    pub(super) now: Duration,
    pub(super) server_times: SortedMap<Pid, ServerTime>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ServerTime {
    /// The clock of the server at its last step.
    pub(super) clock: Duration,
    /// The time that it has counted at least. That leaves out its pauses.
    pub(super) counted: Duration,
}

impl Users {
    /// Returns whether the current or the next connection of a client can have these rights.
    pub(super) fn may_have(&self, user: usize, client: usize, rights: &[Right]) -> bool {
        self.admitted.get(&client).unwrap_or(&self.permits[user]).allows_all(rights)
    }

    /// Returns whether an area was below its quota at this index.
    pub(super) fn has_room(&self, area: Area, index: Index) -> bool {
        self.full_at.get(&area).is_none_or(|full_at| index < *full_at)
    }

    /// Returns whether a call that needs these rights may be denied.
    pub(super) fn explains_denial(&self, user: usize, rights: &[Right], reason: &Denial) -> bool {
        let is_full = rights.iter().any(|(_, area)| self.full_at.contains_key(area));
        !self.permits[user].allows_all(rights)
            || *reason == Denial::TooFast
            || (is_full && matches!(reason, Denial::Full { .. }))
    }
}

impl Area {
    pub(super) const ALL: [Self; 14] = [
        Self::Notes(0),
        Self::Notes(1),
        Self::Notes(2),
        Self::Notes(3),
        Self::Seen(0),
        Self::Seen(1),
        Self::Tally,
        Self::Mail,
        Self::Bin,
        Self::Tasks,
        Self::Gate,
        Self::Chat,
        Self::Calls,
        Self::Vault,
    ];

    /// Returns the text with which its values begin, unless they are forged.
    pub(super) fn marker(self) -> [u8; 6] {
        let position = Self::ALL.iter().position(|area| *area == self).expect("it is listed");
        [b'A' + position as u8; 6]
    }

    fn verbs(self) -> &'static [Verb] {
        match self {
            Self::Notes(3) | Self::Vault => &[],
            Self::Seen(_) | Self::Calls => &[Verb::Write],
            Self::Mail | Self::Tasks => &[Verb::Read, Verb::Write, Verb::Take],
            Self::Notes(_) | Self::Tally | Self::Bin | Self::Gate | Self::Chat => {
                &[Verb::Read, Verb::Write]
            }
        }
    }
}

impl Permit {
    pub(super) fn draw(user: usize, rng: &mut Rng) -> Self {
        let ppm = if user == POLITE { 0 } else { *rng.pick(&[300_000, 500_000, 800_000]) };

        let mut rights = SortedSet::new();
        for area in Area::ALL {
            for verb in area.verbs() {
                if rng.chance(ppm) {
                    rights.insert((*verb, area));
                }
            }
        }

        // Altered calls would break the order that the end of a run checks.
        if user == FORGER {
            rights.remove(&(Verb::Write, Area::Calls));
        }
        Self(rights)
    }

    /// A right to write a map includes reading it.
    pub(super) fn allows(&self, (verb, area): Right) -> bool {
        let is_map = matches!(area, Area::Notes(_) | Area::Seen(_) | Area::Tally);
        self.0.contains(&(verb, area)) || (is_map && self.0.contains(&(Verb::Write, area)))
    }

    pub(super) fn allows_all(&self, rights: &[Right]) -> bool {
        rights.iter().all(|right| self.allows(*right))
    }

    /// Returns whether a frame may contain values of the area.
    pub(super) fn shows(&self, area: Area) -> bool {
        let holds = area == Area::Gate && self.allows((Verb::Write, area));
        holds || self.allows((Verb::Read, area)) || self.allows((Verb::Take, area))
    }

    pub(super) fn add_to(&self, rights: Rights, calls: &Queue<(usize, u64)>) -> Rights {
        let tally = TALLY.prefix(0).expect("it is a number");
        self.0.iter().fold(rights, |rights, right| match *right {
            (Verb::Read, Area::Notes(prefix)) => rights.read(&notes(prefix)),
            (_, Area::Notes(prefix)) => rights.write(&notes(prefix), MANY),
            (_, Area::Seen(key)) => rights.write_key(&SEEN.owned(), key).expect("it is a number"),
            (Verb::Read, Area::Tally) => rights.read(&tally),
            (_, Area::Tally) => rights.add(&tally, AtMost(QUOTA)),
            (Verb::Read, Area::Mail) => rights.read(&MAIL),
            (Verb::Write, Area::Mail) => rights.push(&MAIL, MANY),
            (Verb::Take, Area::Mail) => rights.pop(&MAIL),
            (Verb::Read, Area::Bin) => rights.read(&BIN),
            (_, Area::Bin) => rights.push(&BIN, AtMost(QUOTA)),
            (Verb::Read, Area::Tasks) => rights.read(&TASKS),
            (Verb::Write, Area::Tasks) => rights.push(&TASKS, MANY),
            (Verb::Take, Area::Tasks) => rights.work(&TASKS, MANY),
            (Verb::Read, Area::Gate) => rights.read(&GATE),
            (_, Area::Gate) => rights.lock(&GATE, MANY),
            (Verb::Read, Area::Chat) => rights.read(&CHAT),
            (_, Area::Chat) => rights.publish(&CHAT),
            (_, Area::Calls) => rights.push(calls, MANY),
            (_, Area::Vault) => rights,
        })
    }
}

pub(super) fn notes(prefix: u8) -> MapPrefix<(u8, u64), String> {
    NOTES.prefix(prefix).expect("it is a number")
}
