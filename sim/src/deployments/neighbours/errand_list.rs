//! Which errands a run draws, and for which users.

use super::errands::Errand;
use super::rules::SERVED;
use super::scene::User;
use super::{admission, results, revocation, slow_readers, waits};
use crate::deployments::expectation::Checked;
use crate::deployments::world::World;
use crate::setup::Rng;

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

const KINDS: [Kind; 10] = [
    Kind { name: "waits", run: waits::run, users: TRUSTED, rate: 400_000 },
    Kind { name: "withdrawals", run: waits::run_withdrawals, users: CLIENTS, rate: 400_000 },
    Kind { name: "dropped waits", run: waits::run_dropped, users: ANY, rate: 200_000 },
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
    Kind { name: "revocation", run: revocation::run, users: CLIENTS, rate: 150_000 },
];

/// Draws some errands of these kinds of users, and judges them.
pub(crate) fn run_errands(world: &mut World, rng: &mut Rng, users: &[User]) {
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
