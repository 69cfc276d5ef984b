//! What must hold in a healthy deployment whose store fails: one server makes a burst of changes, and another one
//! follows them.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::codecs::Codec;
use hamok::internal::SortedMap;
use hamok::operating::{Problem, ProblemKind};
use hamok::{Cbor, Collection, Failure, RemoteMap, Ticks, Unknown};
use hamok_app::Missed;

use super::deployment::Deployment;
use super::pid::Pid;
use super::world::World;
use crate::collections::{PLAIN, WITH_ROW};
use crate::observation::Invariant;
use crate::setup::Stream;
use crate::world::{BAD_KEY, KeyFault, OUTAGE, StoreOutage};

const CONTAINED: Invariant =
    Invariant::new("RM", "a fault of the store is explained, and harms no change of another key");

#[derive(Clone, Copy, Debug, PartialEq)]
enum Trouble {
    RefusedKey(KeyFault),
    StoreOutage(StoreOutage),
}

type Far = RemoteMap<u64, u64>;
type Written = Result<Option<u64>, Failure>;

/// Each key below this one gets itself as its value.
const KEYS: u64 = 12;
const REFUSED: u64 = 5;
const UNKNOWN: Written = Err(Failure::Unknown(Unknown::ResultUnavailable));
const PROBLEM_TIME: Duration = Duration::from_secs(15);

impl Deployment<'_> {
    pub(super) fn check_failing_store(&mut self, pid: Pid) {
        let troubles =
            [KeyFault::ALL.map(Trouble::RefusedKey), StoreOutage::ALL.map(Trouble::StoreOutage)];
        let trouble = *self.rng.pick(troubles.as_flattened());
        let map = self.rng.pick(&[Far::new(PLAIN), Far::new(WITH_ROW)]).clone();
        let batch_limit = self.rng.between(1, 4) as usize;
        let other = self.pids()[0];

        let world = &mut *self.world;
        if !world.happens(Stream::RemoteDown, 0, trouble) {
            return;
        }
        world.note(format_args!("the store of {:?} has a fault: {trouble:?}", map.name()));
        world.store.faults.batch_limit = Some(batch_limit);
        match trouble {
            Trouble::StoreOutage(outage) => world.set_store_outage(Some(outage)),
            Trouble::RefusedKey(fault) => {
                let key = <Cbor as Codec<u64>>::encode(&REFUSED).expect("it is a number");
                world.store.faults.refuse(map.name(), &key, fault);
            }
        }

        let results = Rc::new(RefCell::new(SortedMap::new()));
        for key in 0..KEYS {
            let call = map.set(key, key).with_timeout(Ticks::FOREVER);
            let results = Rc::clone(&results);
            world.spawn(pid, async move |node| {
                let result = node.call(call).await;
                results.borrow_mut().insert(key, result);
            });
        }

        if let Trouble::StoreOutage(_) = trouble {
            expect_problem(world, pid, OUTAGE);
            world.set_store_outage(None);
        } else if trouble == Trouble::RefusedKey(KeyFault::Unwritable) {
            expect_problem(world, pid, BAD_KEY);
            give_up(world, other, map.clone());
        }
        world.wait_until("all changes end", |_| results.borrow().len() as u64 == KEYS);
        world.wait_until("the problem ends", |world| store_problem(world, pid).is_none());

        for (key, result) in results.take() {
            let text = format!("with {trouble:?}, the change of key {key} ends as {result:?}");
            world.require(trouble.permits(map.name(), key, &result), CONTAINED, text);
        }
        let stored = world.call(other, async move |node| node.retry(map.read_len()).await);
        let expected = KEYS - u64::from(matches!(trouble, Trouble::RefusedKey(_)));
        world.require(
            stored == Ok(expected),
            CONTAINED,
            format_args!("{stored:?} keys are stored"),
        );
    }
}

impl Trouble {
    fn permits(self, map: &str, key: u64, result: &Written) -> bool {
        match self {
            Self::RefusedKey(KeyFault::Unwritable) if key == REFUSED => *result == UNKNOWN,
            Self::RefusedKey(_) if key == REFUSED => matches!(result, Err(Failure::Store(_))),
            // If the first write arrives late, the retry reads the new value, so the result is unknown.
            Self::StoreOutage(StoreOutage::LateWrites) if map == PLAIN && *result == UNKNOWN => {
                true
            }
            Self::RefusedKey(_) | Self::StoreOutage(_) => *result == Ok(None),
        }
    }
}

fn expect_problem(world: &mut World, pid: Pid, error: &str) {
    let end = world.now() + PROBLEM_TIME;
    world.wait_until("a problem appears", |world| {
        store_problem(world, pid).is_some() || world.now() > end
    });

    let problem = world.status(pid).problem;
    let text = format!("changes wait, with the problem {problem:?}");
    world.require(problem.is_some_and(|it| is_expected(&it, error)), CONTAINED, text);
}

/// A status has one problem, and a split brain is the graver one. Rule HR judges its cause.
fn is_expected(problem: &Problem, error: &str) -> bool {
    problem.kind() == ProblemKind::SecondGroup
        || problem.kind() == ProblemKind::StoreFailing && problem.to_string().contains(error)
}

fn store_problem(world: &World, pid: Pid) -> Option<String> {
    let problem = world.status(pid).problem?;
    (problem.kind() == ProblemKind::StoreFailing).then(|| problem.to_string())
}

/// The next item of a stream must be a gap.
fn give_up(world: &mut World, pid: Pid, map: Far) {
    let (result, item) = world.call(pid, async move |node| {
        let mut changes = node.changes(&map);
        // The problem may appear before the group has recorded that this change fails alone.
        let mut result = node.retry(map.give_up()).await;
        if result == Ok(false) {
            node.sleep(Duration::from_secs(3)).await;
            result = node.retry(map.give_up()).await;
        }
        (result, changes.next().await)
    });
    let is_right = result == Ok(true) && matches!(item, Some(Err(Missed::Restored)));
    world.require(
        is_right,
        CONTAINED,
        format_args!("`give_up` returns {result:?}, and a stream {item:?}"),
    );
}

#[cfg(test)]
mod tests {
    use hamok::stores::StoreError;

    use super::*;

    #[test]
    fn only_a_second_group_may_hide_the_error_of_the_store() {
        let accepts = |kind, text| is_expected(&Problem::new(kind, text), OUTAGE);
        assert!(
            accepts(ProblemKind::StoreFailing, OUTAGE) && accepts(ProblemKind::SecondGroup, "")
        );
        assert!(
            !accepts(ProblemKind::StoreFailing, BAD_KEY) && !accepts(ProblemKind::Waiting, OUTAGE)
        );
    }

    #[test]
    fn only_the_change_of_the_refused_key_may_fail() {
        let failed = Err(Failure::Store(StoreError::new(BAD_KEY)));
        let unreadable = Trouble::RefusedKey(KeyFault::Unreadable);
        assert!(unreadable.permits(PLAIN, REFUSED, &failed));
        assert!(!unreadable.permits(PLAIN, REFUSED + 1, &failed));

        for outage in StoreOutage::ALL.map(Trouble::StoreOutage) {
            assert!(!outage.permits(PLAIN, REFUSED, &failed));
            assert!(!outage.permits(WITH_ROW, REFUSED, &UNKNOWN));
        }
    }
}
