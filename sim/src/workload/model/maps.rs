//! Calls on maps, through handles with any expiry.

use std::convert::identity;
use std::ops::RangeInclusive;

use hamok::events::MapEvent;
use hamok::operating::Export;
use hamok::results::PrefixPage;
use hamok::{Collection, Descending, Map};

use super::draw::{Draw, Operation, pair, pair_by};
use super::state::{Changed, Key, MAPS, State};
use super::table::{Expiry, Owner};
use crate::coverage::counted;

/// A handle, and what it does to the entries that it sets and that it updates.
struct Writer {
    at: usize,
    map: Map<Key, i64>,
    of_new: Expiry,
    of_update: Expiry,
    owner: Option<Owner>,
}

impl Draw<'_> {
    pub(super) fn map(&mut self) -> (usize, Map<Key, i64>) {
        let at = usize::from(self.below(3) == 0);
        let map = Map::new(MAPS[at]);
        (at, counted!(self.uses, map.with_timeout(self.timeout())))
    }

    pub(super) fn key(&mut self) -> Key {
        (Descending(self.below(2)), self.below(3))
    }

    fn writer(&mut self) -> Writer {
        let ((at, map), ticks) = (self.map(), self.ticks());
        let (map, expiry) = match (self.below(7), self.any(self.leases)) {
            (0 | 1, _) => {
                (counted!(self.uses, map.expires_after(ticks)), Expiry::After(ticks.get()))
            }
            (2, _) => (counted!(self.uses, map.keeps_expiry()), Expiry::Unchanged),
            (3 | 4, Some(it)) => {
                (counted!(self.uses, map.owned_by(it)), Expiry::With(Owner::Lease(it)))
            }
            (4 | 5, _) if !self.is_scheduled => {
                (counted!(self.uses, map.owned()), Expiry::With(Owner::Process(self.process)))
            }
            _ => (map, Expiry::Never),
        };
        let owner = if let Expiry::With(owner) = expiry { Some(owner) } else { None };
        let of_update = if expiry == Expiry::Never { Expiry::Unchanged } else { expiry };
        Writer { at, map, of_new: expiry, of_update, owner }
    }

    pub(super) fn map_write(&mut self) -> Option<Operation> {
        let Writer { at, map, of_new, of_update, owner } = self.writer();
        let (key, value, other) = (self.key(), self.value(), self.value());
        let (entries, expiries) = ([(key, value), (self.key(), other)], (of_new, of_update));
        let choice = self.below(10);
        let operation = match choice {
            0 | 1 => pair(counted!(self.uses, map.set(key, value)), move |s| {
                s.set(at, key, value, of_new)
            }),
            2 => pair(counted!(self.uses, map.insert(key, value)), move |s| {
                s.insert(at, key, value, of_new)
            }),
            3 => pair(counted!(self.uses, map.set_all(entries)), move |s| {
                s.set_all(at, &entries, of_new)
            })
            .with_steps(2),
            4 => pair(counted!(self.uses, map.insert_all(entries)), move |s| {
                let insert = |(key, value)| Some((key, s.insert(at, key, value, of_new)?));
                entries.into_iter().filter_map(insert).collect()
            })
            .with_steps(2),
            5 => pair(counted!(self.uses, map.update_if(key, value, other)), move |s| {
                s.maps[at].get(key) == Some(other) && s.set(at, key, value, of_update).is_some()
            }),
            6 => {
                let read = self.state.maps[at].slot(key).filter(|_| self.is_current())?.written;
                let call = counted!(
                    self.uses,
                    map.update_if_by(self.node.map(&map), key, value, |_| true)
                );
                pair(call.ok()??, move |s| {
                    s.maps[at].slot(key).is_some_and(|slot| slot.written == read)
                        && s.set(at, key, value, of_update).is_some()
                })
            }
            7 => pair(counted!(self.uses, map.renew(key)), move |s| {
                let value = s.maps[at].get(key);
                value.and_then(|value| s.maps[at].write(&mut s.now, key, value, of_new)).is_some()
            }),
            8 => pair(counted!(self.uses, map.add(key, value)), move |s| {
                s.add(at, (key, value), ANY, expiries)
            }),
            _ => pair(counted!(self.uses, map.add_within(key, value, 0..=2)), move |s| {
                s.add(at, (key, value), 0..=2, expiries)
            }),
        };
        let operation = if choice == 7 { operation } else { operation.adding() };
        Some(operation.creating(MAPS[at]).owned_by(owner))
    }

    /// Draws a change that does not depend on the expiry of its handle.
    pub(super) fn map_change(&mut self) -> Option<Operation> {
        let Writer { at, map, .. } = self.writer();
        let (key, value, ticks) = (self.key(), self.value(), self.ticks());
        let operation = match self.below(8) {
            0 | 1 => pair(counted!(self.uses, map.remove(key)), move |s| s.remove(at, key)),
            2 => pair(counted!(self.uses, map.remove_if(key, value)), move |s| {
                s.maps[at].get(key) == Some(value) && s.remove(at, key).is_some()
            }),
            3 => pair(counted!(self.uses, map.clear()), move |s| s.clear(at)),
            4 => {
                let prefix = counted!(self.uses, map.prefix(key.0)).ok()?;
                let mut operation = pair(counted!(self.uses, prefix.delete_up_to(2)), move |s| {
                    let found = s.with_prefix(at, key.0);
                    found.iter().take(2).for_each(|(key, _)| _ = s.remove(at, *key));
                    found.len() > 2
                });
                operation.effect.needs_index = Some(at);
                operation.with_steps(2)
            }
            5 => {
                return Some(pair(counted!(self.uses, map.drop_if_empty()), move |s| {
                    s.maps[at].0.is_empty() && !s.indexed[at] && s.drop_map(at)
                }));
            }
            _ => pair(counted!(self.uses, map.add_in_window(key, value, ticks)), move |s| {
                s.insert(at, key, 0, Expiry::After(ticks.get()));
                s.add(at, (key, value), ANY, (Expiry::Never, Expiry::Unchanged))
            })
            .adding()
            .with_steps(2),
        };
        Some(operation.creating(MAPS[at]))
    }

    /// Draws a call on a whole map. It cannot be part of a transaction.
    pub(super) fn whole_map(&mut self) -> Option<Operation> {
        let Writer { at, map, of_new, owner, .. } = self.writer();
        let entries = [(self.key(), self.value()), (self.key(), self.value())];
        Some(match self.below(6) {
            0 => pair(counted!(self.uses, map.drop_collection()), move |s| s.drop_map(at)),
            1 | 2 => pair(counted!(self.uses, map.create(entries)), move |s| {
                s.existing.insert(MAPS[at]).then(|| s.set_all(at, &entries, of_new)).is_some()
            })
            .adding_new(MAPS[at])
            .owned_by(owner),
            3 => pair(counted!(self.uses, map.build_index()), move |s| {
                s.indexed[at] = true;
                false
            })
            .adding_new(MAPS[at])
            .creating(MAPS[at]),
            _ => self.import(at, &map)?.adding().creating(MAPS[at]),
        })
    }

    /// Writes more entries than the group removes at once.
    pub(super) fn crowd(&mut self) -> Option<Operation> {
        let Writer { at, map, of_new, owner, .. } = self.writer();
        let ends = matches!(of_new, Expiry::After(_) | Expiry::With(_));
        let fits = self.knobs.max_entry_bytes >= 4_000;
        let is_cheap = fits && self.knobs.snapshot_chunk_bytes >= 2_000 && self.below(5) == 0;
        (ends && is_cheap).then_some(())?;
        let entries: Vec<_> =
            (0..140).flat_map(|key| [2, 3].map(|it| ((Descending(it), key), 0))).collect();
        let operation =
            pair(map.set_all(entries.clone()), move |s| s.set_all(at, &entries, of_new));
        Some(operation.adding().creating(MAPS[at]).owned_by(owner))
    }

    fn import(&mut self, at: usize, map: &Map<Key, i64>) -> Option<Operation> {
        let ((from, source), events) = (self.map(), self.below(2) == 0);
        let export = self.is_current().then(|| self.node.map(&source).export())?;
        let export = Export::decode(&export.expect("it is a map").encode()).expect("it is valid");
        let left = |deadline: u64| Expiry::After(deadline.saturating_sub(self.state.now.time));
        let slots = self.state.maps[from].0.iter().filter(|slot| slot.owner.is_none());
        let entries: Vec<_> =
            slots.map(|it| (it.key, it.value, it.deadline.map_or(Expiry::Never, left))).collect();
        let call = counted!(self.uses, map.import(&export, events)).expect("the types are equal");
        Some(pair(call, move |s| {
            s.clear(at);
            entries.iter().for_each(|&(key, value, expiry)| _ = s.set(at, key, value, expiry));
            s.expected.retain(|_| events);
        }))
    }

    pub(super) fn map_read(&mut self) -> Option<Operation> {
        let ((at, map), key) = (self.map(), self.key());
        let prefix = map.prefix(key.0).ok()?;
        let (call, after) = match self.below(3) {
            0 => (counted!(self.uses, prefix.read()), None),
            1 => (counted!(self.uses, prefix.read_after(key)), Some(key)),
            _ => return Some(pair_by(map.read(key), identity, move |s| Ok(s.maps[at].get(key)))),
        };
        Some(pair_by(
            call,
            |page: PrefixPage<Key, i64>| (page.entries, page.has_more),
            move |s| {
                let mut found = s.with_prefix(at, key.0);
                found.retain(|(key, _)| Some(*key) > after);
                s.require_index(at).map(|()| (found, false))
            },
        ))
    }

    /// Whether the node has the state of the model.
    fn is_current(&self) -> bool {
        self.node.status().applied == self.state.now.index
    }
}

impl State {
    pub(super) fn set(&mut self, at: usize, key: Key, new: i64, expiry: Expiry) -> Option<i64> {
        let old = self.maps[at].write(&mut self.now, key, new, expiry);
        let inserted = MapEvent::Insert { key, value: new };
        let event = old.map_or(inserted, |old| MapEvent::Update { key, old, new });
        self.expected.push(Changed::Map(at, event));
        old
    }

    fn set_all(&mut self, at: usize, entries: &[(Key, i64)], expiry: Expiry) -> Vec<(Key, i64)> {
        let set = |&(key, value): &(Key, i64)| Some((key, self.set(at, key, value, expiry)?));
        entries.iter().filter_map(set).collect()
    }

    fn insert(&mut self, at: usize, key: Key, value: i64, expiry: Expiry) -> Option<i64> {
        self.maps[at].get(key).or_else(|| self.set(at, key, value, expiry))
    }

    fn add(
        &mut self,
        at: usize,
        (key, number): (Key, i64),
        limits: RangeInclusive<i64>,
        (of_new, of_update): (Expiry, Expiry),
    ) -> Option<i64> {
        let old = self.maps[at].get(key);
        let sum = Some(old.unwrap_or(0) + number).filter(|sum| limits.contains(sum))?;
        if old != Some(sum) {
            self.set(at, key, sum, if old.is_some() { of_update } else { of_new });
        }
        Some(sum)
    }

    fn remove(&mut self, at: usize, key: Key) -> Option<i64> {
        let value = self.maps[at].remove(key)?;
        self.expected.push(Changed::Map(at, MapEvent::Remove { key, value }));
        Some(value)
    }

    fn clear(&mut self, at: usize) -> u64 {
        let count = self.maps[at].0.drain(..).count() as u64;
        self.expected.extend((count > 0).then_some(Changed::Map(at, MapEvent::Clear)));
        count
    }

    fn drop_map(&mut self, at: usize) -> bool {
        (self.maps[at], self.indexed[at]) = Default::default();
        self.drop_collection(MAPS[at], Changed::Map(at, MapEvent::Dropped))
    }

    fn with_prefix(&self, at: usize, prefix: Descending<u8>) -> Vec<(Key, i64)> {
        let slots = self.maps[at].0.iter().filter(|slot| slot.key.0 == prefix);
        let mut found: Vec<_> = slots.map(|slot| (slot.key, slot.value)).collect();
        found.sort_unstable();
        found
    }
}

const ANY: RangeInclusive<i64> = i64::MIN..=i64::MAX;
