//! Small programs of one user, each in its own group. Each compares its results with a model.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use hamok::clients::Rights;
use hamok_app::AppNode;

use super::group::{Group, Process, Tuning};
use super::rules::SERVED;
use super::scene::{Plan, User};
use super::{admission, comparisons, further_calls, handles, results, slow_readers, streams};
use super::{untrusted, waits};
use crate::deployments::expectation::Checked;
use crate::deployments::world::World;
use crate::setup::Rng;

/// What an errand gets.
pub(super) struct Errand {
    pub(super) user: User,
    pub(super) rng: Rng,
}

/// The result of a task that runs in a group.
pub(super) struct Running<T>(Rc<RefCell<Option<T>>>);

struct Kind {
    name: &'static str,
    run: fn(Errand) -> Checked,
    users: &'static [User],
    /// The share of the runs that have it, in parts per million.
    rate: u32,
}

const ANY: &[User] = &[User::Member, User::Trusted, User::Limited];
const TRUSTED: &[User] = &[User::Member, User::Trusted];
const CLIENTS: &[User] = &[User::Trusted, User::Limited];

const KINDS: [Kind; 13] = [
    Kind { name: "streams", run: streams::run, users: TRUSTED, rate: 400_000 },
    Kind { name: "handles", run: handles::run, users: TRUSTED, rate: 200_000 },
    Kind { name: "waits", run: waits::run, users: TRUSTED, rate: 400_000 },
    Kind { name: "withdrawals", run: waits::run_withdrawals, users: CLIENTS, rate: 400_000 },
    Kind { name: "further calls", run: further_calls::run, users: TRUSTED, rate: 600_000 },
    Kind { name: "comparisons", run: comparisons::run, users: ANY, rate: 400_000 },
    Kind { name: "untrusted values", run: untrusted::run, users: &[User::Limited], rate: 500_000 },
    Kind { name: "admission", run: admission::run, users: CLIENTS, rate: 200_000 },
    Kind {
        name: "subscriptions",
        run: admission::run_subscriptions,
        users: &[User::Trusted],
        rate: 300_000,
    },
    Kind { name: "slow readers", run: slow_readers::run, users: &[User::Limited], rate: 150_000 },
    Kind { name: "results of one", run: results::run_one, users: &[User::Trusted], rate: 400_000 },
    Kind { name: "results of many", run: results::run_many, users: &[User::Trusted], rate: 80_000 },
    Kind { name: "a huge result", run: results::run_huge, users: &[User::Trusted], rate: 40_000 },
];

/// The time in which a task must end.
const BOUND: Duration = Duration::from_secs(20);

/// Draws some errands of these kinds of users, and judges them.
pub(in crate::deployments) fn run_errands(world: &mut World, rng: &mut Rng, users: &[User]) {
    for kind in KINDS {
        let errand = Errand { user: *rng.pick(users), rng: rng.fork() };
        let user = errand.user;
        if rng.chance(kind.rate)
            && kind.users.contains(&user)
            && let Err(error) = (kind.run)(errand)
        {
            let text = format!("in the errand {:?} of a {user:?} user, {error}", kind.name);
            world.judge(Err(SERVED.violated(None, text)));
        }
    }
}

impl Errand {
    /// Returns a group with ordinary limits.
    pub(super) fn group(&mut self, tuning: Tuning) -> Group {
        let plan = Plan {
            max_pending_requests: 1_024,
            state_limit: 16 << 20,
            has_small_buffers: false,
            round: Duration::from_millis(25),
            ..Plan::draw(&mut self.rng, &[self.user])
        };
        Group::tuned(plan, tuning)
    }

    /// Returns the process of the user. Only a limited one needs these rights.
    pub(super) fn process(&self, group: &mut Group, rights: Rights) -> Process {
        match self.user {
            User::Member => Process::Member(2),
            User::Trusted => group.connect(Rights::trusted("eve")),
            User::Limited => group.connect(rights),
        }
    }

    /// Returns a time between these numbers of milliseconds.
    pub(super) fn time(&mut self, least: u64, most: u64) -> Duration {
        Duration::from_millis(self.rng.between(least, most))
    }
}

impl Group {
    pub(super) fn begin<T: 'static>(
        &mut self,
        process: Process,
        task: impl AsyncFnOnce(AppNode) -> T + 'static,
    ) -> Running<T> {
        let result = Rc::new(RefCell::new(None));
        let slot = Rc::clone(&result);
        self.spawn(process, async move |node| {
            let value = task(node).await;
            slot.replace(Some(value));
        });
        Running(result)
    }

    /// Runs until the task has ended. `what` names it if it does not end.
    pub(super) fn finish<T>(&mut self, what: &str, running: Running<T>) -> Checked<T> {
        self.run_until(BOUND, || running.0.borrow().is_some());
        Ok(running.0.take().ok_or_else(|| format!("{what} has not ended within {BOUND:?}"))?)
    }

    pub(super) fn perform<T: 'static>(
        &mut self,
        process: Process,
        task: impl AsyncFnOnce(AppNode) -> Checked<T> + 'static,
    ) -> Checked<T> {
        let running = self.begin(process, task);
        self.finish("a task", running)?
    }

    pub(super) fn retry<R: 'static>(
        &mut self,
        process: Process,
        call: hamok::Call<R>,
    ) -> Checked<R> {
        self.perform(process, async move |node| Ok(node.retry(call).await?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployments::expectation::first_failure;

    #[test]
    fn each_errand_of_each_user_has_the_results_of_its_model() {
        let mut failures = String::new();
        for kind in KINDS {
            for &user in kind.users {
                let name = format!("{} of {user:?}", kind.name);
                failures.extend(first_failure(&name, |rng| (kind.run)(Errand { user, rng })));
            }
        }
        assert!(failures.is_empty(), "{failures}");
    }
}
