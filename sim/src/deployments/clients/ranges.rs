//! Clients follow single keys and ranges of one map, which overlap or adjoin.

use hamok::internal::SortedSet;
use hamok::{Ascending, Map, MapRange, Node, ViewError};

use super::actor::Actor;
use super::rules::VIEWS;
use crate::setup::Rng;

type Key = Ascending<u64>;

const TIMELINE: Map<Key, u64> = Map::new("timeline");
/// Their encodings differ in several bytes.
const KEYS: [u64; 5] = [0, 254, 255, 256, u64::MAX - 1];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Key(u64),
    Below(u64),
    From(u64),
    Within(u64, u64),
}

impl Part {
    fn draw(rng: &mut Rng) -> Self {
        let one = *rng.pick(&KEYS);
        let other = *rng.pick(&KEYS);
        *rng.pick(&[Self::Key(one), Self::Below(one), Self::From(one), Self::Within(one, other)])
    }

    fn range(self) -> MapRange<Key, u64> {
        match self {
            Self::Key(key) => TIMELINE.only(Ascending(key)),
            Self::Below(end) => TIMELINE.range(..end),
            Self::From(first) => TIMELINE.range(first..),
            Self::Within(first, last) => TIMELINE.range(first..=last),
        }
    }

    fn contains(self, key: u64) -> bool {
        match self {
            Self::Key(only) => key == only,
            Self::Below(end) => key < end,
            Self::From(first) => key >= first,
            Self::Within(first, last) => (first..=last).contains(&key),
        }
    }
}

/// Changes the map and the follows in turn. Checks that exactly the followed keys are readable.
pub(super) async fn follow(mut actor: Actor) {
    let mut followed = SortedSet::<Part>::new();
    while actor.pause(200, 4_000).await {
        write(&mut actor).await;

        let ends_one = followed.len() as u64 > actor.rng.between(0, 3);
        let part = if ends_one {
            *actor.rng.pick(&Vec::from_iter(followed.clone()))
        } else {
            Part::draw(&mut actor.rng)
        };
        let call = if ends_one { part.range().unfollow() } else { part.range().follow() };

        match actor.node.retry(call).await {
            Ok(()) if ends_one => drop(followed.remove(&part)),
            Ok(()) => drop(followed.insert(part)),
            Err(failure) => actor.require(false, VIEWS, format_args!("{part:?} fails: {failure}")),
        }

        for key in KEYS {
            let read = actor.node.read(|view| view.map(&TIMELINE).get(Ascending(key)));
            let is_right = read.is_ok() == followed.iter().any(|part| part.contains(key));
            actor.require(
                is_right,
                VIEWS,
                format_args!("it follows {followed:?}, and reads {read:?} for {key}"),
            );
        }
    }
}

async fn write(Actor { node, rng, .. }: &mut Actor) {
    let keys = [(); 2].map(|()| Ascending(*rng.pick(&KEYS)));
    match rng.between(0, 11) {
        0 => drop(node.call(TIMELINE.build_index()).await),
        1 => drop(node.call(TIMELINE.clear()).await),
        2 | 3 => drop(node.call(TIMELINE.remove(keys[0])).await),
        _ => drop(node.call(TIMELINE.set_all(keys.map(|key| (key, rng.raw())))).await),
    }
}

/// Checks that a client has the readable entries of a member at the same index, and no others.
pub(super) fn compare(client: &Node, member: &Node) -> Result<(), String> {
    let mut readable = 0;
    for key in KEYS.map(Ascending) {
        let found = client.map(&TIMELINE).get(key);
        if found == Err(ViewError::NotFollowed) {
            continue;
        }

        let expected = member.map(&TIMELINE).get(key);
        if found != expected {
            return Err(format!("the timeline has {found:?} instead of {expected:?} for {key:?}"));
        }
        readable += usize::from(found != Ok(None));
    }

    let len = client.map(&TIMELINE).len();
    if len != readable {
        return Err(format!("its timeline has {len} entries, of which it follows {readable}"));
    }
    Ok(())
}
