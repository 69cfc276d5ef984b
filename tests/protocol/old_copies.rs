//! A start from an old copy of the file is detected, however the program chooses its numbers.

use hamok::embedding::Incarnation;
use hamok::events::Event;
use hamok::operating::Membership;
use hamok::{Config, Map, Node};

use crate::support::group::{Group, config, join};

const VALUES: Map<u8, u8> = Map::new("values");

#[test]
fn an_old_copy_is_detected_if_the_seed_or_the_incarnation_differs() {
    let choices: [fn(u64) -> (u64, u64); 6] = [
        |random| (random, random),
        |random| (!random, random),
        |random| (random.wrapping_neg(), random),
        |random| (0, random << 32),
        |random| (random << 32, 7),
        |random| (random, random.rotate_left(32)),
    ];
    for (number, choose) in choices.into_iter().enumerate() {
        let mut group = Group::of(3, 1, |_| {});
        let copy = group.files[&2].clone();
        assert!(restart(&mut group, choose(11)), "choice {number}");
        group.files.insert(2, copy);
        assert!(!restart(&mut group, choose(12)), "choice {number}");
    }
}

#[test]
fn a_copy_with_a_shorter_log_is_detected_even_if_both_numbers_are_constant() {
    let mut group = Group::of(3, 1, |_| {});
    let copy = group.files[&2].clone();
    group.call(2, VALUES.set(1, 1)).expect("the group works");
    assert!(restart(&mut group, (0, 7)));
    group.files.insert(2, copy);
    assert!(!restart(&mut group, (0, 7)));
}

#[test]
fn restarts_from_the_current_file_are_no_alarm_even_if_both_numbers_are_constant() {
    let mut group = Group::of(3, 1, |_| {});
    assert!((0..3).all(|_| restart(&mut group, (7, 7))));
    assert!(group.status(2).ready);
}

#[test]
fn no_bit_of_the_mark_follows_a_bit_of_the_seed() {
    let mark = |seed| {
        let node = Node::new(with_numbers((seed, 7))).expect("the configuration is valid");
        node.status().identity.life.mark()
    };
    for bit in 0..64 {
        let changes = (0..32).map(|seed| mark(seed << 7) ^ mark(seed << 7 ^ 1 << bit));
        let (some, all) = changes.fold((0, u32::MAX), |(some, all), it| (some | it, all & it));
        assert_eq!((some, all), (u32::MAX, 0), "bit {bit}");
    }
}

/// Restarts node 2 with a seed and an incarnation. Returns false if its file is reported as outdated.
fn restart(group: &mut Group, numbers: (u64, u64)) -> bool {
    group.start(with_numbers(numbers));
    group.run(30);
    let is_outdated =
        group.events.iter().any(|it| matches!(it, (2, Event::StorageOutdated { .. })));
    assert!(!is_outdated || group.status(2).membership == Membership::OutOfService);
    !is_outdated
}

fn with_numbers((seed, incarnation): (u64, u64)) -> Config {
    let mut config = config(2, join(1));
    (config.seed, config.incarnation) = (seed, Incarnation::new(incarnation));
    config
}
