//! The collections of the model, and how calls and transactions are executed on them.

use std::collections::VecDeque;
use std::sync::Arc;

use hamok::Cbor;
use hamok::embedding::{Identity, JobClaim, Peer};
use hamok::events::{
    Change, JobsEvent, LeaseEvent, LockEvent, MapEvent, QueueEvent, ScheduleEvent,
};
use hamok::internal::SortedSet;
use hamok::operating::Index;
use hamok::results::{JobState, LockRequest};
use hamok::{Descending, JobId, Jobs, Lease, Leases, Lock, Map, Queue, Refusal, Schedule};

use super::table::{Now, Owner, Table};
use crate::world::Full;

pub(super) const MAPS: [&str; 2] = ["model map 0", "model map 1"];
pub(super) const JOBS: &str = "model jobs";
pub(super) const LEASES: &str = "model leases";
pub(super) const LOCK: &str = "model lock";
pub(super) const QUEUE: &str = "model queue";
pub(super) const RECORD: &str = "model record";
pub(super) const SCHEDULE: &str = "model schedule";

/// Its encoding has the same order.
pub(super) type Key = (Descending<u8>, u8);

#[derive(Default)]
pub(super) struct State {
    pub(super) now: Now,
    pub(super) members: SortedSet<Peer>,
    pub(super) existing: SortedSet<&'static str>,
    /// The collections that the current call names. A schedule that it starts names its own.
    pub(super) named: Vec<&'static str>,
    pub(super) maps: [Table<Key, i64>; 2],
    pub(super) indexed: [bool; 2],
    pub(super) queue: VecDeque<i64>,
    /// The only field of the record.
    pub(super) field: Option<i64>,
    /// The requests, with their process and the number of permits.
    pub(super) lock: Table<LockRequest, (Identity, u32)>,
    /// With their time. An open lease is its own owner, and one that has ended has a deadline.
    pub(super) leases: Table<Lease, u64>,
    pub(super) jobs: Table<JobId, Job>,
    pub(super) claims: Table<JobClaim, Claim>,
    /// With the period, or 0.
    pub(super) schedule: Table<u8, (u64, Arc<Parts>)>,
    /// The processes that have ended and still own something.
    pub(super) ended: SortedSet<Identity>,
    /// The last limit that a task has set.
    pub(super) limit: Option<Option<u64>>,
    /// Whether the run has small limits.
    pub(super) may_be_limited: bool,
    /// The size before the current entry, if it exceeds the limit.
    pub(super) full: Option<Full>,
    /// Whether the current entry may have changed that size.
    pub(super) has_resized: bool,
    pub(super) last_refusal: Index,
    /// The events of the current entry: those of the model, and those of a node. The model takes only the
    /// ids of new jobs and leases from the latter.
    pub(super) expected: Vec<Changed>,
    pub(super) reported: Vec<Changed>,
}

#[derive(Clone)]
pub(super) struct Job {
    pub(super) value: i64,
    pub(super) priority: u8,
    pub(super) ordering_key: Option<&'static str>,
    pub(super) attempts: u32,
    pub(super) max_attempts: u32,
    pub(super) state: JobState,
}

#[derive(Clone)]
pub(super) struct Claim {
    pub(super) owner: Identity,
    pub(super) limit: usize,
    pub(super) time: u64,
    /// Empty while it waits.
    pub(super) jobs: Vec<JobId>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Changed {
    Map(usize, MapEvent<Key, i64>),
    Queue(QueueEvent<i64>),
    Lock(LockEvent<()>),
    Lease(LeaseEvent<u64>),
    Jobs(JobsEvent<i64>),
    Schedule(ScheduleEvent<u8>),
}

/// The result of a call as text, or its refusal.
pub(super) type Answer = Result<String, Refusal>;

/// What a call does in the model.
pub(super) struct Effect {
    /// The collection that it creates if it does not exist.
    pub(super) creates: Option<&'static str>,
    pub(super) owner: Option<Owner>,
    pub(super) ends: Option<Lease>,
    pub(super) needs_index: Option<usize>,
    /// Its share of the work that one entry may do.
    pub(super) steps: u64,
    pub(super) allowance: Box<dyn Fn(&State) -> Allowance + Send + Sync>,
    /// Whether it completes a job.
    pub(super) completes: bool,
    pub(super) apply: Box<dyn Fn(&mut State) -> Answer + Send + Sync>,
}

/// Up to which size of the state a call is executed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Allowance {
    Limit,
    Reserve,
    Any,
}

pub(super) type Predicate = Box<dyn Fn(&State) -> bool + Send + Sync>;

/// A transaction. Two with the same id are equal.
#[derive(Default)]
pub(super) struct Parts {
    pub(super) id: i64,
    pub(super) conditions: Vec<Predicate>,
    pub(super) effects: Vec<Effect>,
    pub(super) belongs_to_job: bool,
}

impl State {
    pub(super) fn execute(&mut self, effect: &Effect) -> Answer {
        self.check(effect)?;
        self.existing.extend(effect.creates);
        self.named.extend(effect.creates);
        (effect.apply)(self)
    }

    /// Returns all results, or the position of the first condition that does not hold.
    pub(super) fn transact(
        &mut self,
        parts: &Parts,
    ) -> Result<Result<Vec<String>, usize>, Refusal> {
        for (position, effect) in parts.effects.iter().enumerate() {
            self.check(effect)?;
            let mut ended = parts.effects[..position].iter().filter_map(|earlier| earlier.ends);
            if ended.any(|lease| effect.owner == Some(Owner::Lease(lease))) {
                return Err(Refusal::LeaseEnded);
            }
        }
        if let Some(position) = parts.conditions.iter().position(|holds| !holds(self)) {
            return Ok(Err(position));
        }
        parts.effects.iter().map(|effect| self.execute(effect)).collect::<Result<_, _>>().map(Ok)
    }

    fn check(&self, effect: &Effect) -> Result<(), Refusal> {
        match effect.owner {
            Some(Owner::Process(it)) if !self.members.contains(&it.peer) => {
                Err(Refusal::NotAMember)
            }
            Some(Owner::Process(it)) if self.ended.contains(&it) => Err(Refusal::ProcessEnded),
            Some(Owner::Lease(lease)) if !self.is_open(lease) => Err(Refusal::LeaseEnded),
            _ if effect.needs_index.is_some_and(|map| !self.indexed[map]) => Err(Refusal::NoIndex),
            _ => Ok(()),
        }
    }

    pub(super) fn is_open(&self, lease: Lease) -> bool {
        self.leases.slot(lease).is_some_and(|slot| slot.owner.is_some())
    }

    /// Returns the owner of each entry.
    pub(super) fn owners(&self) -> impl Iterator<Item = Owner> {
        let of_maps = self.maps.iter().flat_map(Table::owners);
        let others = self.lock.owners().chain(self.claims.owners()).chain(self.schedule.owners());
        of_maps.chain(others).chain(self.leases.owners())
    }

    /// Returns the event that a node has reported in the place of the model's next one.
    pub(super) fn next_reported(&self) -> Option<&Changed> {
        self.reported.get(self.expected.len())
    }

    /// Returns whether the collection existed. The caller removes its contents.
    pub(super) fn drop_collection(&mut self, name: &str, event: Changed) -> bool {
        let existed = self.existing.remove(name);
        self.expected.extend(existed.then_some(event));
        existed
    }
}

impl Changed {
    /// Returns `None` for other collections.
    pub(super) fn decode(change: &Change) -> Option<Self> {
        let decoded = match change.collection() {
            QUEUE => Queue::<i64>::new(QUEUE).event(change)?.map(Self::Queue),
            LOCK => Lock::<(), Cbor>::new(LOCK).event(change)?.map(Self::Lock),
            LEASES => Leases::<u64, Cbor>::new(LEASES).event(change)?.map(Self::Lease),
            JOBS => Jobs::<i64>::new(JOBS).event(change)?.map(Self::Jobs),
            SCHEDULE => Schedule::<u8, Cbor>::new(SCHEDULE).event(change)?.map(Self::Schedule),
            name => {
                let map = MAPS.iter().position(|map| *map == name)?;
                Map::<Key, i64>::new(MAPS[map]).event(change)?.map(|event| Self::Map(map, event))
            }
        };
        decoded.ok()
    }
}
