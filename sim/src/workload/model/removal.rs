//! What happens in the model when time passes, and when processes and leases end.
//!
//! The order and the amount of work per entry are part of the format version, so the model has them, too.

use hamok::Lease;
use hamok::embedding::Identity;
use hamok::events::{LeaseEvent, MapEvent, ScheduleEvent, ScheduleFailure};

use super::state::{Changed, JOBS, Key, LEASES, LOCK, MAPS, SCHEDULE, State};
use super::table::{Expiry, Owner};

/// The most removals of one entry.
pub(super) const BUDGET: u64 = 256;

impl State {
    pub(super) fn pass_time(&mut self, ticks: u64) {
        self.now.time += ticks;
        self.remove_ended();

        let time = self.now.time;
        let mut left = BUDGET;
        while left > 0
            && let Some((deadline, name)) = self.first_deadline(false)
            && deadline < time
        {
            left = left.saturating_sub(match name {
                SCHEDULE => self.run_scheduled(self.schedule.due(time)[0], deadline),
                JOBS => self.expire_jobs(left),
                _ => {
                    let map = usize::from(name == MAPS[1]);
                    self.expire(map, self.maps[map].due(time), left)
                }
            });
            self.has_resized = true;
        }
    }

    pub(super) fn first_deadline(&self, with_leases: bool) -> Option<(u64, &'static str)> {
        let is_delayed =
            || self.schedule.due(self.now.time).first().is_some_and(|it| self.delays(*it));
        let all = [
            (self.maps[0].first_deadline(), MAPS[0]),
            (self.maps[1].first_deadline(), MAPS[1]),
            (self.jobs.first_deadline(), JOBS),
            (self.schedule.first_deadline().filter(|_| !is_delayed()), SCHEDULE),
            (self.leases.first_deadline().filter(|_| with_leases), LEASES),
        ];
        all.into_iter().filter_map(|(deadline, name)| Some((deadline?, name))).min()
    }

    pub(super) fn end_owners(&mut self, processes: &[Identity], leases: &[Lease]) {
        self.ended.extend(processes.iter().copied());
        leases.iter().for_each(|lease| _ = self.end_lease(*lease));
        self.remove_ended();
    }

    pub(super) fn end_lease(&mut self, lease: Lease) -> bool {
        let time = self.leases.get(lease).filter(|_| self.is_open(lease));
        time.and_then(|it| self.leases.write(&mut self.now, lease, it, Expiry::After(0))).is_some()
    }

    /// Removes up to `limit` of these entries. Returns how many.
    pub(super) fn expire(&mut self, map: usize, keys: Vec<Key>, limit: u64) -> u64 {
        let count = limit.min(keys.len() as u64);
        for (key, _) in keys.into_iter().zip(0..limit) {
            let value = self.maps[map].remove(key).expect("it was listed");
            self.expected.push(Changed::Map(map, MapEvent::Expired { key, value }));
        }
        count
    }

    /// Ended owners share one budget.
    fn remove_ended(&mut self) {
        let mut left = BUDGET;
        while left > 0 {
            let processes = self.ended.iter().copied().map(Owner::Process);
            let leases = self.leases.due(self.now.time).into_iter().map(Owner::Lease);
            let owners: Vec<Owner> = processes.chain(leases.take(64)).collect();
            let Some(share) = left.checked_div(owners.len() as u64) else { break };
            for owner in owners {
                if left > 0 || matches!(owner, Owner::Process(_)) {
                    left = left.saturating_sub(self.remove_owner(owner, share.max(1).min(left)));
                }
            }
        }
    }

    /// Removes what an owner has, then runs its transactions, and at last removes the owner itself.
    fn remove_owner(&mut self, owner: Owner, limit: u64) -> u64 {
        let mut steps = 0;
        for name in [LOCK, JOBS].into_iter().chain(MAPS) {
            let (left, map) = (limit - steps, usize::from(name == MAPS[1]));
            steps += match name {
                LOCK => self.remove_requests(owner, left),
                JOBS => self.remove_claims(owner, left),
                _ => self.expire(map, self.maps[map].owned(owner), left),
            };
        }
        // Even the removal of a transaction from its schedule changes the size.
        self.has_resized = true;
        while steps < limit
            && let Some(&key) = self.schedule.owned(owner).first()
        {
            steps += if self.delays(key) {
                self.postpone(key)
            } else {
                self.run_scheduled(key, self.now.time)
            };
        }
        let is_done = self.owners().all(|other| other != owner);
        match owner {
            Owner::Process(process) if is_done => _ = self.ended.remove(&process),
            Owner::Lease(lease) if is_done => {
                let value = self.leases.remove(lease).expect("it was listed");
                self.expected.push(Changed::Lease(LeaseEvent::Ended { lease, value }));
            }
            Owner::Process(_) | Owner::Lease(_) => {}
        }
        steps + u64::from(matches!(owner, Owner::Lease(_)))
    }

    fn postpone(&mut self, key: u8) -> u64 {
        let due = self.schedule.remove(key).expect("it was listed");
        self.schedule.write(&mut self.now, key, due, Expiry::After(0));
        1
    }

    fn run_scheduled(&mut self, key: u8, deadline: u64) -> u64 {
        let (period, parts) = self.schedule.remove(key).expect("it was listed");
        if period > 0 {
            // No drift, and no repetition for the periods of an outage.
            let next = (deadline + period).checked_sub(self.now.time).unwrap_or(period);
            self.schedule.write(&mut self.now, key, (period, parts.clone()), Expiry::After(next));
        }
        let failed = |failure| ScheduleEvent::Failed { key, failure };
        let (named, outcome) = (self.named.len(), self.transact(&parts));
        self.named.truncate(named);
        let event = match outcome {
            Ok(Ok(_)) => ScheduleEvent::Executed { key },
            Ok(Err(position)) => failed(ScheduleFailure::Condition { position: position as u64 }),
            Err(reason) => failed(ScheduleFailure::Refused(reason)),
        };
        self.expected.push(Changed::Schedule(event));
        1 + parts.conditions.len() as u64 + parts.effects.iter().map(|it| it.steps).sum::<u64>()
    }
}
