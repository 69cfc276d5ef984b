//! A map has the results and the order of an `IndexMap` that removes with `shift_remove`.
//!
//! This is no unit test, because those use smaller hash tables than programs do.

use hamok::operating::take_snapshot;
use hamok::{Cluster, Map};
use indexmap::IndexMap;
use proptest::prelude::*;

const MAP: Map<u32, u8> = Map::new("map");

/// The sizes at which a map gains a page of slots (256) or a hash table (2,048 and 4,096), and then
/// those at which it loses one.
const THRESHOLDS: [usize; 8] = [0, 256, 2_048, 4_096, 2_048, 1_024, 256, 0];

#[derive(Clone, Debug)]
enum Action {
    Set(Key, u8),
    Insert(Key, u8),
    Remove(Key),
    /// Removes a key and sets it again, which moves it to the end.
    MoveToEnd(Key, u8),
    /// Restarts the node from a snapshot.
    Reload,
}

#[derive(Clone, Debug)]
enum Key {
    New,
    First,
    Last,
    At(prop::sample::Index),
}

fn action() -> impl Strategy<Value = Action> {
    let key = || {
        prop_oneof![
            3 => Just(Key::New),
            1 => Just(Key::First),
            1 => Just(Key::Last),
            2 => any::<prop::sample::Index>().prop_map(Key::At),
        ]
    };
    prop_oneof![
        8 => (key(), any::<u8>()).prop_map(|(key, value)| Action::Set(key, value)),
        4 => (key(), any::<u8>()).prop_map(|(key, value)| Action::Insert(key, value)),
        12 => key().prop_map(Action::Remove),
        4 => (key(), any::<u8>()).prop_map(|(key, value)| Action::MoveToEnd(key, value)),
        1 => Just(Action::Reload),
    ]
}

/// A map and its model.
struct Pair {
    cluster: Cluster,
    model: IndexMap<u32, u8>,
    last_key: u32,
}

impl Pair {
    fn apply(&mut self, action: &Action) {
        match action {
            Action::Set(key, value) => {
                let key = self.choose(key);
                self.set(key, *value);
            }
            Action::Insert(key, value) => {
                let key = self.choose(key);
                let existing = self.model.get(&key).copied();
                self.model.entry(key).or_insert(*value);
                assert_eq!(self.cluster.call(MAP.insert(key, value)), Ok(existing));
            }
            Action::Remove(key) => {
                let key = self.choose(key);
                self.remove(key);
            }
            Action::MoveToEnd(key, value) => {
                let key = self.choose(key);
                self.remove(key);
                self.set(key, *value);
            }
            Action::Reload => {
                self.cluster.call(take_snapshot()).expect("the node leads");
                self.cluster.crash(1);
                self.cluster.restart(1);
                self.cluster.call(hamok::sync()).expect("the node leads again");
            }
        }
    }

    fn set(&mut self, key: u32, value: u8) {
        assert_eq!(self.cluster.call(MAP.set(key, value)), Ok(self.model.insert(key, value)));
    }

    fn remove(&mut self, key: u32) {
        assert_eq!(self.cluster.call(MAP.remove(key)), Ok(self.model.shift_remove(&key)));
        assert_eq!(self.cluster.node(1).map(&MAP).get(key), Ok(None));
    }

    /// Adds new keys, or removes the smallest ones, which are all over the map.
    fn resize(&mut self, len: usize) {
        let added: Vec<(u32, u8)> = (self.model.len()..len).map(|_| (self.new_key(), 0)).collect();
        self.model.extend(added.iter().copied());
        assert_eq!(self.cluster.call(MAP.set_all(added)), Ok(Vec::new()));

        let mut keys: Vec<u32> = self.model.keys().copied().collect();
        keys.sort_unstable();
        keys.truncate(self.model.len() - len);
        let removed: Vec<(u32, u8)> = keys.iter().map(|key| (*key, self.model[key])).collect();
        self.model.retain(|key, _| Some(key) > keys.last());
        assert_eq!(self.cluster.call(MAP.remove_all(keys)), Ok(removed));
    }

    fn choose(&mut self, key: &Key) -> u32 {
        let entry = match key {
            Key::New => None,
            Key::First => self.model.first(),
            Key::Last => self.model.last(),
            Key::At(at) => self.model.get_index(at.index(self.model.len().max(1))),
        };
        match entry {
            Some((key, _)) => *key,
            None => self.new_key(),
        }
    }

    /// The generator has the full period, so no key is repeated.
    fn new_key(&mut self) -> u32 {
        self.last_key = self.last_key.wrapping_mul(1_664_525).wrapping_add(1);
        self.last_key
    }

    fn assert_equal(&self) {
        let view = self.cluster.node(1).map(&MAP);
        let expected = || self.model.iter().map(|(key, value)| Ok((*key, *value)));
        assert_eq!(view.len(), self.model.len());
        assert!(view.iter().eq(expected()), "the order differs");
        assert!(view.iter().rev().eq(expected().rev()), "the reverse order differs");

        for (key, value) in &self.model {
            assert_eq!(view.get(key), Ok(Some(*value)));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 8, max_shrink_iters: 200, ..ProptestConfig::default() })]

    #[test]
    fn a_map_equals_an_index_map_while_it_grows_and_shrinks(
        rounds in prop::collection::vec(prop::collection::vec(action(), 0..40), THRESHOLDS.len()),
        last_key: u32,
    ) {
        let cluster = Cluster::new(1).expect("the defaults are valid");
        let mut pair = Pair { cluster, model: IndexMap::new(), last_key };

        for (threshold, actions) in THRESHOLDS.into_iter().zip(&rounds) {
            for len in [threshold + 1, threshold.saturating_sub(1), threshold] {
                pair.resize(len);
            }
            pair.assert_equal();

            for action in actions {
                pair.apply(action);
            }
            pair.assert_equal();
        }
    }
}
