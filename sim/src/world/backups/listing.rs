//! The contents of all collections, and what a restore does to them.

use std::fmt::Debug;

use hamok::backup::{Contents, Image, Item};
use hamok::codecs::{Codec, Shape};
use hamok::internal::{SortedMap, SortedSet};
use hamok::operating::{CollectionKind as Kind, Index};
use hamok::results::JobState;
use hamok::{EncodeError, Jobs, Map, Node, Queue, Ticks, ValueError};

#[derive(Clone)]
pub(super) struct Listing(pub(super) SortedMap<String, (Kind, Option<Shape>, Vec<Item>)>);

/// Reads the keys and values of any types.
pub(crate) struct Raw;

pub(super) fn equal<T: Debug + PartialEq>(what: &str, found: T, expected: T) -> Result<(), String> {
    let texts = (found != expected).then(|| [found, expected].map(|it| format!("{it:?}")));
    texts.map_or(Ok(()), |[found, it]| Err(format!("{what} is {found:.400}, and not {it:.400}")))
}

impl Listing {
    pub(super) fn of(image: &Image) -> Self {
        let all = |it: Contents<'_>| (it.kind(), it.shape().cloned(), it.items().collect());
        Self(image.collections().map(|it| (it.name().to_owned(), all(it))).collect())
    }

    pub(super) fn largest_item(&self) -> usize {
        let items = self.0.values().flat_map(|it| &it.2);
        items.map(|it| it.key.len() + it.value.len()).max().unwrap_or(0)
    }

    pub(super) fn compare(&self, found: &Self) -> Result<(), String> {
        equal("the list of names", Vec::from_iter(found.0.keys()), self.0.keys().collect())?;
        self.0.iter().try_for_each(|(name, (kind, shape, items))| {
            let found = &found.0[name];
            equal(name, (found.0, &found.1, found.2.len()), (*kind, shape, items.len()))?;
            found.2.iter().zip(items).try_for_each(|(found, item)| equal(name, found, item))
        })
    }

    /// Compares the listing with what an application reads from the node.
    pub(super) fn compare_with_views(&self, node: &Node) -> Result<(), String> {
        let names = Vec::from_iter(node.collections().map(|it| (it.name, it.kind)));
        equal("the list", self.0.iter().map(|(name, it)| (&**name, it.0)).collect(), names)?;
        for (name, (kind, _, items)) in &self.0 {
            let map = node.map(&Map::<_, _, Raw>::named(name.clone()).expect("it exists"));
            let queue = node.queue(&Queue::<_, Raw>::named(name.clone()).expect("it exists"));
            let jobs = node.jobs(&Jobs::<_, Raw>::named(name.clone()).expect("it exists"));
            let entries = map
                .iter()
                .flatten()
                .map(|(key, value)| (map.time_left(&key).ok().flatten(), None, key, value));
            let values = queue.iter().flatten().map(|value| (None, None, Vec::new(), value));
            let failed = jobs.iter().filter(|it| matches!(it.state, JobState::Failed(_)));
            let failed = SortedSet::from_iter(failed.map(|it| it.id));
            equal("the failed jobs", jobs.failed().map(|it| it.id).collect(), failed)?;
            let jobs = jobs.iter().flat_map(|it| it.value.map(|value| (it.id, it.state, value)));
            let jobs = jobs.map(|(id, state, value)| (None, Some((id, state)), Vec::new(), value));
            let items =
                items.iter().filter(|_| matches!(kind, Kind::Map | Kind::Queue | Kind::Jobs));
            let items = items.cloned().map(|Item { key, value, time_left, job, .. }| {
                (time_left.filter(|_| job.is_none()), job, key.to_vec(), value.to_vec())
            });
            equal(name, Vec::from_iter(items), entries.chain(values).chain(jobs).collect())?;
        }
        Ok(())
    }

    /// Applies the rules of a restore, except for the transactions that it executes.
    pub(super) fn restored(mut self) -> Self {
        for (kind, _, items) in self.0.values_mut() {
            let ends = |it: &Item| it.job.is_none() && is_due(it);
            items.retain(|it| !ends(it) && !matches!(kind, Kind::Leases | Kind::RemoteMap));
            for Item { time_left, job, .. } in items {
                *time_left = time_left.map(|it| Ticks::new(it.get().saturating_sub(1)));
                if let Some((_, state @ JobState::Claimed(_))) = job {
                    *state = JobState::Ready;
                }
            }
        }
        self.0.retain(|_, it| it.0 != Kind::Lock);
        self
    }

    /// Removes what the rules of a restore leave open: the turns of jobs, and ended subscriptions.
    pub(super) fn without_details(mut self) -> Self {
        for (kind, _, items) in self.0.values_mut() {
            items.retain(|_| *kind != Kind::Emitter);
            items.sort_by_key(|it| it.job.as_ref().map(|(id, _)| *id));
            for item in items {
                let Some((_, state)) = &mut item.job else { continue };
                if matches!(state, JobState::Delayed | JobState::Blocked) {
                    *state = JobState::Ready;
                }
                (item.index, item.time_left, item.is_owned) = (Index::ZERO, None, false);
            }
        }
        self
    }
}

/// Whether an item ends with its owner, or within a tick.
pub(super) fn is_due(item: &Item) -> bool {
    item.is_owned || item.time_left == Some(Ticks::ZERO)
}

impl Codec<Vec<u8>> for Raw {
    fn encode(value: &Vec<u8>) -> Result<Vec<u8>, EncodeError> {
        Ok(value.clone())
    }

    fn decode(bytes: &[u8]) -> Result<Vec<u8>, ValueError> {
        Ok(bytes.to_vec())
    }
}
