//! Random decisions that do not depend on each other.
//!
//! Every random decision of a run is [`Draws::raw`] of the seed, a [`Stream`] and a key. The key
//! identifies the decision: the n-th message on a link, the n-th operation of a client. There is no
//! shared generator, so removing one fault from a run leaves all other decisions unchanged.

use std::cell::RefCell;

use hamok::internal::{SortedMap, SortedSet};
use serde::{Deserialize, Serialize};

use super::fast_map::FastMap;

/// The random decisions of one run.
#[derive(Clone, Debug)]
pub(crate) struct Draws {
    /// The hash of the seed.
    seed: u64,
    overridden: SortedMap<(u64, u64, u64), u64>,
    /// The events that can happen. `None` if each happens by chance.
    chosen: Option<SortedSet<RandomEvent>>,
    /// The events so far. Some are repeated.
    happened: RefCell<Vec<RandomEvent>>,
    /// The decisions of the run so far, if they are recorded.
    recorded: Option<RefCell<Vec<Override>>>,
}

/// A random decision that is replaced by a fixed value.
///
/// The value 999,999 prevents a fault whose rate is below one million.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Override {
    /// The kind of decision.
    pub stream: Stream,
    /// The first half of the key.
    pub a: u64,
    /// The second half of the key.
    pub b: u64,
    /// The value that replaces the draw.
    pub value: u64,
}

/// An event that happens by chance: a fault or an operation of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RandomEvent {
    /// The kind of event.
    pub stream: Stream,
    /// The first half of the key.
    pub a: u64,
    /// The second half of the key.
    pub b: u64,
}

/// A generator for the details of one decision, such as the two sides of a partition.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Rng {
    state: u64,
}

/// The kinds of random decisions. The numbers are part of what a seed means: add, never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
#[expect(missing_docs, reason = "each name is the decision")]
pub enum Stream {
    Plan = 1,
    Incarnation = 2,
    NodeSeed = 3,
    FirstStart = 4,
    Drop = 10,
    Latency = 11,
    Delay = 12,
    Duplicate = 13,
    Damage = 14,
    Partition = 20,
    OneWay = 21,
    PartialMesh = 22,
    Flap = 23,
    Clog = 24,
    ClientCut = 25,
    IsolateLeader = 26,
    Replay = 27,
    KeptMessage = 28,
    ReplayToLeader = 29,
    Crash = 30,
    CrashMidway = 31,
    CrashLeader = 32,
    CrashAll = 33,
    Pause = 34,
    Downtime = 35,
    Wipe = 36,
    RemoveNode = 37,
    AddNode = 38,
    Transfer = 39,
    SurvivingWrites = 40,
    TornWrite = 41,
    DiskLatency = 42,
    SlowDisk = 43,
    DiskBurst = 44,
    WriteFails = 45,
    Forge = 46,
    Stop = 47,
    RepeatConfirmation = 48,
    LostSectors = 49,
    Drift = 50,
    ClockStall = 51,
    ClockJump = 52,
    BitRot = 53,
    Quiet = 60,
    Burst = 61,
    Operation = 62,
    Think = 63,
    Attempt = 64,
    Emit = 65,
    Export = 66,
    Phases = 70,
    Upgrade = 71,
    Removal = 72,
    Embedder = 80,
    IsolateOnChange = 81,
    RemoteLatency = 90,
    RemoteDown = 91,
    RemoteSlow = 92,
    RemoteFails = 93,
    RemoteAnswerLost = 94,
    Timing = 95,
    SteadyLoad = 100,
    Departure = 101,
    SlowStorage = 102,
    Lease = 103,
    Lock = 104,
    IsolateHolder = 105,
    PeerEnded = 106,
    Job = 107,
    Payment = 108,
    LateImage = 109,
    Player = 110,
    Version = 111,
    Match = 112,
    Format = 113,
    ConflictingTail = 114,
    ApplicationDrill = 119,
    Application = 120,
    Options = 121,
    Model = 122,
    Script = 123,
    Service = 124,
    Rollback = 125,
    Restart = 126,
    Reaction = 127,
    Order = 140,
    Large = 170,
    Mistake = 180,
    Backup = 190,
    Transport = 191,
    ServerFault = 200,
    ClientFault = 201,
    LostRights = 202,
    Operator = 203,
    OperatorDrill = 204,
    PlainStore = 210,
    Progress = 211,
    HungFollower = 212,
}

impl Draws {
    pub(crate) fn new(seed: u64, overrides: &[Override]) -> Self {
        let overridden = overrides.iter().map(|o| ((o.stream as u64, o.a, o.b), o.value)).collect();
        let seed = finish(seed.wrapping_add(GOLDEN));
        Self { seed, overridden, chosen: None, happened: RefCell::default(), recorded: None }
    }

    /// Lets only these events happen.
    pub(crate) fn choose(&mut self, events: &[RandomEvent]) {
        self.chosen = Some(events.iter().copied().collect());
    }

    /// Returns the events that have happened, in order and without repetitions.
    pub(crate) fn take_events(&mut self) -> Vec<RandomEvent> {
        let events: FastMap<_, _> =
            self.happened.take().into_iter().map(|it| ((it.stream, it.a, it.b), it)).collect();
        events.into_values().collect()
    }

    /// Records all decisions from now on.
    pub(crate) fn record(&mut self) {
        self.recorded = Some(RefCell::default());
    }

    /// Returns the recorded decisions, in order.
    pub(crate) fn take_recorded(&mut self) -> Vec<Override> {
        self.recorded.take().map(RefCell::into_inner).unwrap_or_default()
    }

    /// Returns the number for the decision that the key identifies.
    pub(crate) fn raw(&self, stream: Stream, a: u64, b: u64) -> u64 {
        if self.overridden.is_empty() && self.recorded.is_none() {
            return mix(self.seed, stream as u64, a, b);
        }
        self.override_and_record(stream, a, b)
    }

    #[cold]
    fn override_and_record(&self, stream: Stream, a: u64, b: u64) -> u64 {
        let overridden = self.overridden.get(&(stream as u64, a, b)).copied();
        let value = overridden.unwrap_or_else(|| mix(self.seed, stream as u64, a, b));
        if let Some(recorded) = &self.recorded {
            recorded.borrow_mut().push(Override { stream, a, b, value });
        }
        value
    }

    /// Returns whether an event happens: in `ppm` of a million cases, unless the events of the run
    /// were chosen.
    #[inline]
    pub(crate) fn chance(&self, ppm: u32, stream: Stream, a: u64, b: u64) -> bool {
        let by_chance = || self.raw(stream, a, b) % MILLION < u64::from(ppm);
        ppm > 0 && self.decide(RandomEvent { stream, a, b }, by_chance)
    }

    /// Returns whether an event happens that is not a matter of chance. It always does, unless the
    /// events of the run were chosen.
    pub(crate) fn happens(&self, stream: Stream, a: u64, b: u64) -> bool {
        self.decide(RandomEvent { stream, a, b }, || true)
    }

    fn decide(&self, event: RandomEvent, by_chance: impl FnOnce() -> bool) -> bool {
        let happens = match &self.chosen {
            Some(chosen) => chosen.contains(&event),
            None => by_chance(),
        };
        if happens {
            self.happened.borrow_mut().push(event);
        }
        happens
    }

    /// Returns a number in `low..=high`.
    pub(crate) fn between(&self, low: u64, high: u64, stream: Stream, a: u64, b: u64) -> u64 {
        within(self.raw(stream, a, b), low, high)
    }

    /// Returns a generator for the details of the decision that the key identifies.
    pub(crate) fn rng(&self, stream: Stream, a: u64, b: u64) -> Rng {
        Rng { state: self.raw(stream, a, b) }
    }
}

impl RandomEvent {
    /// Returns whether a client or another user of the group causes the event.
    #[must_use]
    pub fn is_operation(&self) -> bool {
        matches!(
            self.stream,
            Stream::Operation
                | Stream::Export
                | Stream::Emit
                | Stream::Lease
                | Stream::Lock
                | Stream::Job
                | Stream::Payment
                | Stream::Match
                | Stream::Model
                | Stream::Script
                | Stream::Mistake
                | Stream::Player
                | Stream::Version
                | Stream::Order
                | Stream::Large
                | Stream::ApplicationDrill
                | Stream::Operator
                | Stream::OperatorDrill
        )
    }
}

impl Rng {
    pub(crate) fn raw(&mut self) -> u64 {
        self.state = self.state.wrapping_add(GOLDEN);
        finish(self.state)
    }

    /// Discards this number of draws.
    pub(crate) fn skip(&mut self, draws: u64) {
        self.state = self.state.wrapping_add(GOLDEN.wrapping_mul(draws));
    }

    /// Returns an independent generator.
    pub(crate) fn fork(&mut self) -> Self {
        Self { state: self.raw() }
    }

    pub(crate) fn chance(&mut self, ppm: u32) -> bool {
        self.raw() % MILLION < u64::from(ppm)
    }

    /// Returns a number in `low..=high`.
    pub(crate) fn between(&mut self, low: u64, high: u64) -> u64 {
        within(self.raw(), low, high)
    }

    /// Returns a number in `low..=high` whose order of magnitude is uniform: small numbers are as
    /// likely as large ones.
    pub(crate) fn magnitude(&mut self, low: u64, high: u64) -> u64 {
        let doublings = u64::from((high / low.max(1)).max(1).ilog2());
        let floor = low.max(1) << self.between(0, doublings);
        self.between(floor, floor.saturating_mul(2)).clamp(low, high)
    }

    /// Returns a number in `0..end`, or 0 if `end` is 0.
    pub(crate) fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.between(0, (end as u64).saturating_sub(1))).expect("it is below `end`")
    }

    pub(crate) fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.below(from.len())]
    }
}

fn within(raw: u64, low: u64, high: u64) -> u64 {
    low + raw % (high.saturating_sub(low) + 1)
}

/// Hashes four words into one. Each word has its own round, so the results of neighbouring keys are
/// unrelated.
fn mix(seed: u64, stream: u64, a: u64, b: u64) -> u64 {
    [stream, a, b]
        .into_iter()
        .fold(seed, |state, word| finish(state ^ word.wrapping_mul(GOLDEN).wrapping_add(GOLDEN)))
}

/// The output function of SplitMix64 (Steele, Lea and Flood 2014).
fn finish(mut word: u64) -> u64 {
    word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;
const MILLION: u64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_draw_depends_on_its_key_alone() {
        let draws = Draws::new(42, &[]);
        let first = draws.raw(Stream::Drop, 1, 2);
        for key in 0..100 {
            draws.raw(Stream::Drop, 1, key);
        }
        assert_eq!(draws.raw(Stream::Drop, 1, 2), first);
        assert_ne!(draws.raw(Stream::Drop, 2, 1), first);
        assert_ne!(draws.raw(Stream::Delay, 1, 2), first);
        assert_ne!(Draws::new(43, &[]).raw(Stream::Drop, 1, 2), first);
    }

    #[test]
    fn a_seed_keeps_its_meaning() {
        assert_eq!(Draws::new(42, &[]).raw(Stream::Plan, 0, 0), PINNED);
    }

    #[test]
    fn chances_match_their_rates() {
        let draws = Draws::new(7, &[]);
        let hits = (0..100_000).filter(|&n| draws.chance(50_000, Stream::Drop, 3, n)).count();
        assert!((4_700..5_300).contains(&hits), "{hits} of an expected 5000");
        assert!((0..1000).all(|n| !draws.chance(0, Stream::Drop, 3, n)));
        assert!((0..1000).all(|n| draws.chance(1_000_000, Stream::Drop, 3, n)));
    }

    #[test]
    fn an_override_changes_one_draw() {
        let plain = Draws::new(1, &[]);
        let forced = Override { stream: Stream::Drop, a: 1, b: 5, value: 999_999 };
        let draws = Draws::new(1, &[forced]);
        for n in 0..10 {
            let expected = if n == 5 { 999_999 } else { plain.raw(Stream::Drop, 1, n) };
            assert_eq!(draws.raw(Stream::Drop, 1, n), expected);
        }
    }

    #[test]
    fn recorded_decisions_replace_the_seed() {
        let mut draws = Draws::new(1, &[]);
        draws.record();
        let drawn = [draws.raw(Stream::Drop, 1, 5), draws.raw(Stream::Delay, 2, 6)];
        let recorded = draws.take_recorded();
        let other = Draws::new(2, &recorded);
        assert_eq!([other.raw(Stream::Drop, 1, 5), other.raw(Stream::Delay, 2, 6)], drawn);
        draws.raw(Stream::Drop, 1, 6);
        assert!(draws.take_recorded().is_empty(), "it no longer records");
    }

    #[test]
    fn ranges_include_both_ends() {
        let mut rng = Draws::new(9, &[]).rng(Stream::Plan, 0, 0);
        let mut seen = [false; 3];
        for _ in 0..1000 {
            let drawn = rng.between(4, 6);
            seen[usize::try_from(drawn - 4).unwrap()] = true;
            assert!((10..=1000).contains(&rng.magnitude(10, 1000)));
            assert_eq!(rng.magnitude(8, 8), 8);
        }
        assert_eq!(seen, [true; 3]);
    }

    const PINNED: u64 = 10_496_646_407_849_989_400;
}
