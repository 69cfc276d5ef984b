//! Transactions with all conditions, executed at once or by a schedule. The queue and the record are only
//! here to be parts of them.

use std::sync::Arc;

use hamok::Cbor;
use hamok::events::QueueEvent;
use hamok::results::{ConditionFailed, Results};
use hamok::{
    Collection, Condition, Descending, Field, Jobs, Lock, Map, Queue, Record, Schedule, Ticks,
    Transaction,
};
use serde::Deserialize;

use super::draw::{Decode, Draw, Operation, pair, pair_by};
use super::removal::BUDGET;
use super::state::{
    Allowance, Changed, JOBS, Key, LOCK, MAPS, Parts, Predicate, QUEUE, RECORD, SCHEDULE, State,
};
use super::table::{Expiry, Owner};
use crate::coverage::counted;

#[derive(Deserialize)]
pub(super) struct Unit {
    #[expect(dead_code, reason = "it is read through `FIELD`")]
    level: i64,
}

pub(super) const FIELD: Field<i64, Cbor> = Field::new("level");

/// A transaction of the library, and the same one of the model.
#[derive(Default)]
struct Both {
    transaction: Transaction,
    parts: Parts,
    results: Vec<Decode<Results>>,
}

impl Both {
    fn add(&mut self, Operation { call, effect }: Operation) {
        self.results.push(call.add_to(&mut self.transaction));
        self.parts.belongs_to_job |= effect.completes;
        self.parts.effects.push(effect);
    }
}

fn holds(
    condition: Condition,
    predicate: impl Fn(&State) -> bool + Send + Sync + 'static,
) -> Option<(Condition, Predicate)> {
    Some((condition, Box::new(predicate)))
}

impl Draw<'_> {
    pub(super) fn transaction(&mut self) -> Option<Operation> {
        let both = self.parts(false);
        self.commit(both)
    }

    /// Lets a process end that has more jobs than the group takes back at once, and waits for further ones.
    pub(super) fn job_crowd(&mut self) -> Option<Operation> {
        let (claims, me) = (&self.state.claims, Owner::Process(self.process));
        if self.state.jobs.0.len() as u64 >= BUDGET {
            return match (claims.0.len(), claims.owned(me).len()) {
                (0, _) | (1, 1) => self.job_claim(),
                (_, 2..) => self.process_end(),
                _ => None,
            };
        }
        let fits = self.knobs.max_entry_bytes >= 64_000 && self.knobs.snapshot_chunk_bytes >= 2_000;
        (fits && self.state.jobs.0.is_empty() && !self.state.may_be_limited && self.below(4) == 0)
            .then_some(())?;
        let mut both = Both::default();
        for _ in 0..BUDGET {
            both.add(self.push_job((0, Ticks::ZERO, 0), 2, None)?);
        }
        self.commit(both)
    }

    fn commit(&mut self, Both { transaction, parts, results }: Both) -> Option<Operation> {
        let decode = |outcome: Result<Results, ConditionFailed>| {
            let all = outcome.map_err(|failed| failed.position)?;
            let texts = results.into_iter().map(|decode| decode(&all));
            Ok(texts.map(|text| text.unwrap_or_else(|failure| failure.to_string())).collect())
        };
        let least = if parts.belongs_to_job { Allowance::Reserve } else { Allowance::Limit };
        let (call, parts) = (counted!(self.uses, transaction.commit()), Arc::new(parts));
        let executed = Arc::clone(&parts);
        let operation = pair_by(call, decode, move |s| s.transact(&executed));
        Some(operation.allowed(move |s| parts.allowance(s).max(least)))
    }

    /// A regular transaction only changes maps and the schedule, so that the state stays small.
    fn parts(&mut self, is_regular: bool) -> Both {
        let mut both = Both::default();
        for _ in 0..*self.rng.pick(&[0, 0, 1, 1, 2]) {
            let (condition, predicate) = self.retry(Self::condition);
            both.parts.belongs_to_job |= self.uses.last().is_some_and(|it| it.1 == "is_valid");
            let transaction = &mut both.transaction;
            counted!(self.uses, transaction.require(condition));
            both.parts.conditions.push(predicate);
        }
        for _ in 0..=self.below(3) {
            self.uses.push(("Transaction", "add"));
            both.add(self.retry(|draw| match draw.below(if is_regular { 6 } else { 13 }) {
                0..4 => draw.map_write(),
                4 => draw.map_change(),
                5 => Some(draw.cancellation()),
                6 => draw.lease_end(),
                7 => draw.job_push(),
                8 => draw.job_attempt(),
                9 => draw.job_change(),
                10 => draw.queue(),
                11 => draw.record(),
                _ => draw.scheduling(),
            }));
        }
        both
    }

    fn condition(&mut self) -> Option<(Condition, Predicate)> {
        let ((at, map), key, value) = (self.map(), self.key(), self.value());
        let (lock, jobs) = (Lock::<(), Cbor>::new(LOCK), Jobs::<i64>::new(JOBS));
        let record = Record::<Unit, Cbor>::new(RECORD);
        let get = move |s: &State| s.maps[at].get(key);
        match self.below(12) {
            0 => holds(counted!(self.uses, map.has(key, value)), move |s| get(s) == Some(value)),
            1 => holds(counted!(self.uses, map.lacks(key)), move |s| get(s).is_none()),
            // With CBOR, this condition needs format version 9.
            2 if self.node.status().version < 9 => None,
            2 => holds(counted!(self.uses, map.is_within(key, value..=value + 1)), move |s| {
                (value..=value + 1).contains(&get(s).unwrap_or(0))
            }),
            3 => holds(counted!(self.uses, record.has(&FIELD, value)), move |s| {
                s.field == Some(value)
            }),
            4 => holds(counted!(self.uses, record.lacks(&FIELD)), |s| s.field.is_none()),
            5 | 6 => {
                let request = self.any(&self.state.lock.keys())?;
                holds(counted!(self.uses, lock.is_held_by(request)), move |s| {
                    s.holders().iter().any(|(holder, _)| *holder == request)
                })
            }
            7 | 8 => {
                let receipt = self.any(self.receipts)?;
                holds(counted!(self.uses, jobs.is_valid(receipt)), move |s| {
                    s.attempt(receipt).is_some()
                })
            }
            _ => self.condition_on_existence(),
        }
    }

    fn condition_on_existence(&mut self) -> Option<(Condition, Predicate)> {
        let ((at, map), key) = (self.map(), self.key());
        let (queue, record) = (Queue::<i64>::new(QUEUE), Record::<Unit, Cbor>::new(RECORD));
        let exists = |name, expected| move |s: &State| s.existing.contains(name) == expected;
        match self.below(11) {
            0 => {
                holds(counted!(self.uses, map.has_key(key)), move |s| s.maps[at].get(key).is_some())
            }
            1 => holds(counted!(self.uses, map.exists()), exists(MAPS[at], true)),
            2 => holds(counted!(self.uses, map.is_missing()), exists(MAPS[at], false)),
            3 => holds(counted!(self.uses, map.has_contents()), move |s| !s.maps[at].0.is_empty()),
            4 => holds(counted!(self.uses, queue.exists()), exists(QUEUE, true)),
            5 => holds(counted!(self.uses, queue.is_missing()), exists(QUEUE, false)),
            6 => holds(counted!(self.uses, queue.has_contents()), |s| !s.queue.is_empty()),
            7 => holds(counted!(self.uses, record.exists()), exists(RECORD, true)),
            8 => holds(counted!(self.uses, record.is_missing()), exists(RECORD, false)),
            9 => holds(counted!(self.uses, record.has_contents()), |s| s.field.is_some()),
            _ => holds(counted!(self.uses, record.has_field(&FIELD)), |s| s.field.is_some()),
        }
    }

    pub(super) fn schedule(&mut self) -> Option<Operation> {
        match self.below(16) {
            0 => Some(Self::schedule_drop()),
            1..4 => Some(self.cancellation()),
            _ => self.scheduling(),
        }
    }

    pub(super) fn schedule_drop() -> Operation {
        pair(Schedule::<u8, Cbor>::new(SCHEDULE).drop_collection(), State::drop_schedule)
    }

    fn cancellation(&mut self) -> Operation {
        let (schedule, key) = (Schedule::<u8, Cbor>::new(SCHEDULE), self.below(KEYS));
        let schedule = counted!(self.uses, schedule.with_timeout(self.timeout()));
        let call = counted!(self.uses, schedule.cancel(key));
        pair(call, move |s| s.schedule.remove(key).is_some()).creating(SCHEDULE)
    }

    fn scheduling(&mut self) -> Option<Operation> {
        let (schedule, key, choice) =
            (Schedule::<u8, Cbor>::new(SCHEDULE), self.below(KEYS), self.below(4));
        let period = if choice == 0 { *self.rng.pick(&[3, 11]) } else { 0 };
        let Both { transaction, parts, .. } = self.scheduled_parts(period > 0);
        let (call, expiry) = match (choice, self.any(self.leases), self.ticks()) {
            (0, ..) => {
                let call =
                    counted!(self.uses, schedule.every(key, Ticks::new(period), transaction));
                (call, Expiry::After(period))
            }
            (1, Some(lease), _) => {
                let call = counted!(self.uses, schedule.when_lease_ends(key, lease, transaction));
                (call, Expiry::With(Owner::Lease(lease)))
            }
            (2, ..) if !self.is_scheduled => {
                let call = counted!(self.uses, schedule.when_process_ends(key, transaction));
                (call, Expiry::With(Owner::Process(self.process)))
            }
            (.., time) => (
                counted!(self.uses, schedule.after(key, time, transaction)),
                Expiry::After(time.get()),
            ),
        };
        let parts = Arc::new(parts);
        let operation = pair(call, move |s| {
            let same_period = s.schedule.get(key).filter(|old| period > 0 && old.0 == period);
            let expiry = if same_period.is_some() { Expiry::Unchanged } else { expiry };
            s.schedule.write(&mut s.now, key, (period, Arc::clone(&parts)), expiry).is_some()
        });
        let owner = if let Expiry::With(owner) = expiry { Some(owner) } else { None };
        let allowance =
            move |s: &State| s.schedule.slot(key).map_or(Allowance::Limit, |_| Allowance::Reserve);
        Some(operation.allowed(allowance).creating(SCHEDULE).owned_by(owner))
    }

    /// Draws a transaction that writes its id, unless it is to run while the state is full. Half of the regular
    /// ones are equal, as if each server scheduled one at its start.
    fn scheduled_parts(&mut self, is_regular: bool) -> Both {
        let outer = std::mem::replace(&mut self.is_scheduled, true);
        let is_usual = is_regular && self.below(2) == 0;
        let mut both = if is_usual { Both::default() } else { self.parts(is_regular) };
        self.is_scheduled = outer;
        self.id += 1;
        let (id, key) = (if is_usual { 0 } else { self.id }, (Descending(9), 9));
        let map = Map::<Key, i64>::new(MAPS[0]);
        let last = if !is_usual && self.state.may_be_limited && self.below(3) == 0 {
            pair(map.remove((key.0, 8)), |_| None)
        } else {
            pair(map.set(key, id), move |s| s.set(0, key, id, Expiry::Never)).adding()
        };
        both.add(last.creating(MAPS[0]));
        both.parts.id = id;
        both
    }

    fn queue(&mut self) -> Option<Operation> {
        self.id += 1;
        let (queue, value) = (Queue::<i64>::new(QUEUE), self.id);
        let operation = match self.below(3) {
            0 => pair(queue.push(value), move |s| {
                s.expected.push(Changed::Queue(QueueEvent::Add { value }));
                s.expected
                    .extend(s.queue.is_empty().then_some(Changed::Queue(QueueEvent::NotEmpty)));
                s.queue.push_back(value);
            })
            .adding(),
            1 => pair(queue.pop(), |s| {
                let value = s.queue.pop_front()?;
                s.expected.push(Changed::Queue(QueueEvent::Remove { value }));
                s.expected.extend(s.queue.is_empty().then_some(Changed::Queue(QueueEvent::Empty)));
                Some(value)
            }),
            _ => {
                return Some(pair(queue.drop_if_empty(), |s| {
                    s.queue.is_empty()
                        && s.drop_collection(QUEUE, Changed::Queue(QueueEvent::Dropped))
                }));
            }
        };
        Some(operation.creating(QUEUE))
    }

    fn record(&mut self) -> Option<Operation> {
        let (record, value) = (Record::<Unit, Cbor>::new(RECORD), self.value());
        Some(match self.below(3) {
            0 => pair(record.set(&FIELD, value), move |s| s.field.replace(value))
                .adding()
                .creating(RECORD),
            1 => pair(record.delete(&FIELD), |s| s.field.take().is_some()).creating(RECORD),
            _ => pair(record.drop_if_empty(), |s| s.field.is_none() && s.existing.remove(RECORD)),
        })
    }
}

const KEYS: u8 = 4;
