//! Compares the local reads of a node with the model.

use std::fmt::Debug;

use hamok::Cbor;
use hamok::operating::Status;
use hamok::results::{JobCounts, JobState};
use hamok::{Jobs, Leases, Lock, Map, Node, Queue, Record, Schedule, Ticks};

use super::mistake::{JOBS_CORRECT, LEASES_LAST, LOCK_ORDERED, Mistake};
use super::state::{JOBS, Key, LEASES, LOCK, MAPS, QUEUE, RECORD, SCHEDULE, State};
use super::table::Owner;
use super::transactions::{FIELD, Unit};

/// Returns an error unless two lists are equal.
pub(super) fn same<T: Debug + PartialEq>(
    what: &str,
    found: impl IntoIterator<Item = T>,
    expected: impl IntoIterator<Item = T>,
) -> Result<(), String> {
    let (mut found, mut expected, mut equal) = (found.into_iter(), expected.into_iter(), 0);
    let first = loop {
        match (found.next(), expected.next()) {
            (None, None) => return Ok(()),
            (found, expected) if found == expected => equal += 1,
            different => break different,
        }
    };
    let found = Vec::from_iter(first.0.into_iter().chain(found).take(4));
    let expected = Vec::from_iter(first.1.into_iter().chain(expected).take(4));
    Err(format!("{what}: {found:?} instead of {expected:?}, from position {equal} on"))
}

impl State {
    pub(super) fn compare(&self, node: &Node, status: &Status) -> Result<(), Mistake> {
        same("the time", [status.time.get()], [self.now.time])?;
        let names = node.collections().map(|it| it.name);
        let mut names = Vec::from_iter(names.filter(|it| it.starts_with("model") && *it != LOCK));
        names.sort_unstable();
        same("the collections", names, self.existing.iter().copied())?;
        for (name, table) in MAPS.into_iter().zip(&self.maps) {
            let view = node.map(&Map::<Key, i64>::new(name));
            let found = view.iter().flatten().map(|(key, it)| (key, it, view.time_left(key)));
            let expected = table.0.iter().map(|it| (it.key, it.value, Ok(self.left(it.deadline))));
            same(name, found.take(MOST_COMPARED), expected.take(MOST_COMPARED))?;
            same(name, [view.len()], [table.0.len()])?;
        }
        (0..MAPS.len()).try_for_each(|at| self.compare_ranges(node, at))?;
        let queue = node.queue(&Queue::<i64>::new(QUEUE));
        same(QUEUE, queue.iter().flatten(), self.queue.iter().copied())?;
        same(
            RECORD,
            [node.record(&Record::<Unit, Cbor>::new(RECORD)).get(&FIELD)],
            [Ok(self.field)],
        )?;
        let schedule = node.schedule(&Schedule::<u8, Cbor>::new(SCHEDULE));
        same(SCHEDULE, schedule.keys().flatten(), self.schedule.keys())?;
        let open =
            self.leases.0.iter().filter(|it| it.owner.is_some()).map(|it| (it.key, it.value));
        same(LEASES, node.leases(&Leases::<u64, Cbor>::new(LEASES)).iter().flatten(), open)
            .map_err(|text| Mistake(LEASES_LAST, text))?;
        self.compare_sizes(node, status)?;
        self.compare_lock(node, status).map_err(|text| Mistake(LOCK_ORDERED, text))?;
        let me = Owner::Process(status.identity);
        self.compare_jobs(node, me).map_err(|text| Mistake(JOBS_CORRECT, text))
    }

    fn compare_lock(&self, node: &Node, status: &Status) -> Result<(), String> {
        let (lock, holders, me) =
            (node.lock(&Lock::<(), Cbor>::new(LOCK)), self.holders(), status.identity);
        same(LOCK, lock.holders().flatten().map(|it| (it.request, it.owner)), holders.clone())?;
        same(LOCK, [lock.waiting() + holders.len()], [self.lock.0.len()])?;
        same(LOCK, lock.own_requests(), self.lock.owned(Owner::Process(me)))?;
        let is_certain = node.locks_confirmed_for() > Ticks::ZERO && !self.ended.contains(&me);
        let fences = self.lock.0.iter().filter_map(|it| Some(lock.fence(it.key)?.index()));
        let held = self.lock.0.iter().filter(|it| is_certain && holders.contains(&(it.key, me)));
        same("the fences", fences, held.map(|it| it.written))
    }

    fn compare_jobs(&self, node: &Node, me: Owner) -> Result<(), String> {
        let jobs = node.jobs(&Jobs::<i64>::new(JOBS));
        let expected =
            self.jobs.0.iter().map(|it| (it.key, it.value.state.clone(), it.value.attempts));
        same(JOBS, jobs.iter().map(|it| (it.id, it.state, it.attempts)), expected)?;
        let running =
            self.jobs.0.iter().filter(|it| matches!(it.value.state, JobState::Claimed(_)));
        let mut keys = Vec::from_iter(running.filter_map(|it| it.value.ordering_key));
        keys.sort_unstable();
        same("two attempts with one key", keys.windows(2).find(|it| it[0] == it[1]), None)?;
        let count = |is_in: fn(&JobState) -> bool| {
            self.jobs.0.iter().filter(|job| is_in(&job.value.state)).count()
        };
        let JobCounts { ready, delayed, blocked, claimed, failed, .. } = jobs.counts();
        let expected = [
            count(|it| *it == JobState::Ready),
            count(|it| *it == JobState::Delayed),
            count(|it| *it == JobState::Blocked),
            count(|it| matches!(it, JobState::Claimed(_))),
            count(|it| matches!(it, JobState::Failed(_))),
        ];
        same("the job counts", [ready, delayed, blocked, claimed, failed], expected)?;
        let oldest_first = hamok::internal::SortedSet::from_iter(self.claims.owned(me));
        same("the claims", jobs.own_claims(), oldest_first)?;
        self.claims.0.iter().try_for_each(|claim| {
            let found = jobs.claimed(claim.key).map(|it| (it.receipt.job(), Some(it.time_left)));
            let expected = claim.value.jobs.iter().filter_map(|id| self.jobs.slot(*id));
            same("the attempts", found, expected.map(|it| (it.key, self.left(it.deadline))))
        })
    }

    fn left(&self, deadline: Option<u64>) -> Option<Ticks> {
        deadline.map(|deadline| Ticks::new(deadline.saturating_sub(self.now.time)))
    }
}

/// The events show the other entries of a large map.
pub(super) const MOST_COMPARED: usize = 12;
