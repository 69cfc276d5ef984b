//! Calls on locks, leases and processes.

use std::convert::identity;

use hamok::Cbor;
use hamok::embedding::{Identity, end_process, remove_owned_entries};
use hamok::events::{LeaseEvent, LockEvent};
use hamok::results::LockRequest;
use hamok::{Collection, Lease, Leases, Lock, Refusal};

use super::draw::{Draw, Operation, pair, pair_by};
use super::removal::BUDGET;
use super::state::{Changed, LEASES, LOCK, State};
use super::table::{Expiry, Owner};
use crate::coverage::counted;

impl Draw<'_> {
    pub(super) fn lock(&mut self) -> Option<Operation> {
        let (process, owner) = (self.process, Owner::Process(self.process));
        let current = self.state.permits().filter(|_| self.below(10) > 0);
        let permits = current.unwrap_or_else(|| u32::from(self.below(3)) + 1);
        let lock = Lock::<(), Cbor>::new(LOCK);
        let lock = counted!(self.uses, lock.with_permits(permits));
        let lock = counted!(self.uses, lock.with_timeout(self.timeout()));
        let own = self.state.lock.owned(owner);
        let operation = match self.below(12) {
            0..3 if own.len() < 2 => {
                pair_by(counted!(self.uses, lock.acquire(())), Some, move |s| {
                    s.acquire((process, permits), true)
                })
            }
            3 | 4 => pair_by(counted!(self.uses, lock.try_acquire(())), identity, move |s| {
                s.acquire((process, permits), false)
            }),
            5 => {
                return Some(pair_by(lock.drop_collection(), identity, |s| {
                    s.permits().map_or(Ok(false), |_| Err(Refusal::LockHeld))
                }));
            }
            choice => {
                let request = self.any(&if choice == 6 { self.state.lock.keys() } else { own })?;
                pair(counted!(self.uses, lock.release(request)), move |s| {
                    s.lock.owned(owner).contains(&request)
                        && s.change_lock(|s| s.lock.remove(request)).is_some()
                })
            }
        };
        Some(operation.owned_by(Some(owner)))
    }

    pub(super) fn lease(&mut self) -> Option<Operation> {
        let (leases, time) = (Leases::<u64, Cbor>::new(LEASES), self.ticks());
        let leases = counted!(self.uses, leases.with_timeout(self.timeout()));
        Some(match self.below(12) {
            0..4 if self.state.leases.0.len() < 3 => {
                pair_by(counted!(self.uses, leases.open(time.get(), time)), Some, move |s| {
                    let Some(&Changed::Lease(LeaseEvent::Opened { lease, .. })) = s.next_reported()
                    else {
                        return Ok(None);
                    };
                    s.leases.write(
                        &mut s.now,
                        lease,
                        time.get(),
                        Expiry::With(Owner::Lease(lease)),
                    );
                    s.expected
                        .push(Changed::Lease(LeaseEvent::Opened { lease, value: time.get() }));
                    Ok(Some(lease))
                })
                .adding()
                .creating(LEASES)
            }
            4 => self.lease_end()?,
            5 => pair_by(leases.drop_collection(), identity, |s| match s.leases.0[..] {
                [] => Ok(s.drop_collection(LEASES, Changed::Lease(LeaseEvent::Dropped))),
                _ => Err(Refusal::LeasesOpen),
            }),
            _ => {
                // A third of the leases is only renewed when it is too late.
                let lease = self.any(self.leases)?;
                self.state.leases.get(lease).is_none_or(|ticks| ticks % 3 > 0).then_some(())?;
                self.renewal(lease)
            }
        })
    }

    pub(super) fn renewal(&mut self, lease: Lease) -> Operation {
        let leases = Leases::<u64, Cbor>::new(LEASES);
        let leases = counted!(self.uses, leases.with_timeout(self.timeout()));
        self.renews = Some(lease);
        pair(counted!(self.uses, leases.renew(lease)), move |s| s.is_open(lease))
    }

    pub(super) fn lease_end(&mut self) -> Option<Operation> {
        let (leases, lease) = (Leases::<u64, Cbor>::new(LEASES), self.any(self.leases)?);
        let mut operation =
            pair(counted!(self.uses, leases.end(lease)), move |s| s.end_lease(lease));
        operation.effect.ends = Some(lease);
        Some(operation.creating(LEASES))
    }

    pub(super) fn process_end(&mut self) -> Option<Operation> {
        let (process, owner) = (self.process, Owner::Process(self.process));
        match self.below(6) {
            0 => Some(pair(counted!(self.uses, end_process()), move |s| {
                s.end_owners(&[process], &[])
            })),
            1 => Some(pair(counted!(self.uses, remove_owned_entries()), move |s| {
                let removed = s.expire(0, s.maps[0].owned(owner), BUDGET);
                s.expire(1, s.maps[1].owned(owner), BUDGET - removed);
                s.maps.iter().any(|map| !map.owned(owner).is_empty())
            })),
            _ => None,
        }
    }
}

impl State {
    pub(super) fn holders(&self) -> Vec<(LockRequest, Identity)> {
        let holding = self.lock.0.iter().zip(0..self.permits().unwrap_or(0));
        holding.map(|(slot, _)| (slot.key, slot.value.0)).collect()
    }

    /// Removes up to `limit` requests of an owner. Returns how many.
    pub(super) fn remove_requests(&mut self, owner: Owner, limit: u64) -> u64 {
        let requests = self.lock.owned(owner).into_iter().zip(0..limit);
        self.change_lock(|s| requests.filter_map(|(it, _)| s.lock.remove(it)).count() as u64)
    }

    fn permits(&self) -> Option<u32> {
        self.lock.0.first().map(|slot| slot.value.1)
    }

    fn acquire(
        &mut self,
        (process, permits): (Identity, u32),
        waits: bool,
    ) -> Result<Option<LockRequest>, Refusal> {
        if let Some(actual) = self.permits().filter(|actual| *actual != permits) {
            return Err(Refusal::OtherPermits { actual });
        }
        if !waits && self.lock.0.len() as u64 >= permits.into() {
            return Ok(None);
        }
        let (request, expiry) =
            (LockRequest::at(self.now.index), Expiry::With(Owner::Process(process)));
        self.change_lock(|s| s.lock.write(&mut s.now, request, (process, permits), expiry));
        Ok(Some(request))
    }

    fn change_lock<R>(&mut self, change: impl FnOnce(&mut Self) -> R) -> R {
        let (before, result, after) = (self.holders(), change(self), self.holders());
        for &(request, owner) in before.iter().filter(|holder| !after.contains(holder)) {
            self.expected.push(Changed::Lock(LockEvent::Released { request, owner, value: () }));
        }
        for &(request, owner) in after.iter().filter(|holder| !before.contains(holder)) {
            self.expected.push(Changed::Lock(LockEvent::Acquired { request, owner, value: () }));
            let value = self.lock.get(request).expect("it holds the lock");
            self.lock.write(&mut self.now, request, value, Expiry::Unchanged);
        }
        result
    }
}
