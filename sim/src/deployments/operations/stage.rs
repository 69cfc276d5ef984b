//! The world of one situation.

use std::time::Duration;

use hamok::Call;

use crate::deployments::expectation::Checked;
use crate::deployments::pid::Pid;
use crate::deployments::spec::Spec;
use crate::deployments::world::World;
use crate::observation::{Invariant, Violation};
use crate::setup::Rng;
use crate::world::catch_panic;

pub(crate) const OPERATED: Invariant = Invariant::new(
    "OP",
    "founders, bare machines, pages and a loop with a `LogFile` lose no write and no result to a fault",
);

pub(super) struct Stage {
    pub(super) world: World,
    pub(super) rng: Rng,
}

pub(super) type Situation = fn(&mut Stage) -> Checked;

impl Stage {
    pub(super) fn new(mut rng: Rng) -> Self {
        Self { world: World::new(rng.raw()), rng }
    }

    /// The rules of all servers apply, too. Those for each step do not run beside a bare `Machine` or a relay.
    pub(super) fn play(&mut self, situation: Situation) -> Result<(), Violation> {
        let ending = catch_panic(|| {
            if let Err(error) = situation(self) {
                self.world.fail(OPERATED.violated(None, error.to_string()));
            }
        });
        self.world.verdict(ending).violation().cloned().map_or(Ok(()), Err)
    }

    /// Describes a server at a new address.
    pub(super) fn server(&mut self, seeds: &[String]) -> Spec {
        Spec::new(&self.world.address(), seeds)
    }

    pub(super) fn address_of(&self, pid: Pid) -> String {
        self.world.processes[pid.0].address.clone()
    }

    pub(super) fn retry<R: 'static>(&mut self, pid: Pid, call: Call<R>) -> Checked<R> {
        Ok(self.world.call(pid, async |node| node.retry(call).await)?)
    }

    /// Lets a time between these numbers of milliseconds pass.
    pub(super) fn pass(&mut self, least: u64, most: u64) {
        let time = self.rng.between(least, most);
        self.world.run_for(Duration::from_millis(time));
    }
}
