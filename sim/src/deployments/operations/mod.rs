//! What happens to servers apart from faults: a state that fills up, wrong seeds and invitations, and other hosts than a
//! `Server`. Each situation has its own world, and draws its sizes, its order and its times.
//!
//! | file | content |
//! |---|---|
//! | `findings.rs` | a finding appears with its cause, and ends with it |
//! | `joining.rs` | a server joins the group of its deployment, and no other one |
//! | `invitations.rs`, `requests.rs` | the texts that players paste; the requests of load balancers and browsers |
//! | `frames.rs` | what a game sees in one frame |
//! | `machines.rs`, `bare.rs` | players that are a bare `Machine`, and their adapter |
//! | `pages.rs`, `site.rs` | the pages of a relay, and their adapter |

pub(super) mod bare;
mod findings;
mod frames;
mod invitations;
mod joining;
mod machines;
mod pages;
mod requests;
pub(super) mod site;

use std::hash::Hasher;
use std::time::Duration;

use hamok::Call;

use super::expectation::Checked;
use super::pid::Pid;
use super::spec::Spec;
use super::world::World;
use crate::observation::{Invariant, Violation};
use crate::setup::Rng;
use crate::world::catch_panic;

pub(super) const OPERATED: Invariant = Invariant::new(
    "OP",
    "servers and players report the true cause of a mistake, and work once it has ended",
);

struct Stage {
    world: World,
    rng: Rng,
}

type Situation = fn(&mut Stage) -> Checked;

const SITUATIONS: [(&str, Situation); 10] = [
    ("a growing state", findings::grow_state),
    ("full results", findings::fill_results),
    ("odd servers", findings::add_odd_servers),
    ("wrong seeds", joining::use_wrong_seeds),
    ("a lost founder", joining::cut_off_founder),
    ("invitations", invitations::paste),
    ("requests", requests::receive),
    ("frames", frames::play),
    ("bare machines", machines::play),
    ("pages", pages::visit),
];

/// Draws one situation, and judges it.
pub(super) fn run(world: &mut World, rng: &mut Rng) {
    let (name, situation) = *rng.pick(&SITUATIONS);
    let mut stage = Stage::new(rng.fork());
    stage.world.audit.unchecked.clone_from(&world.audit.unchecked);

    let verdict = stage.play(situation);
    world.hash.write_u64(stage.world.hash.finish());

    if let Err(violation) = verdict {
        world.note(format_args!("the situation {name:?} has this trace:\n{}", stage.world.trace));
        // A violation panics, and a world that is dropped during a panic prints its trace.
        drop(stage);

        let text = format!("in the situation {name:?}, {}", violation.text);
        world.judge(Err(violation.invariant.violated(None, text)));
    }
}

impl Stage {
    fn new(mut rng: Rng) -> Self {
        Self { world: World::new(rng.raw()), rng }
    }

    /// The rules of all servers apply, too. Those for each step do not run beside a bare `Machine` or a relay.
    fn play(&mut self, situation: Situation) -> Result<(), Violation> {
        let ending = catch_panic(|| {
            if let Err(error) = situation(self) {
                self.world.fail(OPERATED.violated(None, error.to_string()));
            }
        });
        self.world.verdict(ending).violation().cloned().map_or(Ok(()), Err)
    }

    /// Describes a server at a new address.
    fn server(&mut self, seeds: &[String]) -> Spec {
        Spec::new(&self.world.address(), seeds)
    }

    fn address_of(&self, pid: Pid) -> String {
        self.world.processes[pid.0].address.clone()
    }

    fn retry<R: 'static>(&mut self, pid: Pid, call: Call<R>) -> Checked<R> {
        Ok(self.world.call(pid, async |node| node.retry(call).await)?)
    }

    /// Lets a time between these numbers of milliseconds pass.
    fn pass(&mut self, least: u64, most: u64) {
        let time = self.rng.between(least, most);
        self.world.run_for(Duration::from_millis(time));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployments::expectation::first_failure;
    use crate::setup::{Draws, Stream};

    #[test]
    fn each_situation_ends_as_its_user_expects() {
        let mut failures = String::new();
        for (name, situation) in SITUATIONS {
            failures.extend(first_failure(name, |rng| {
                let mut stage = Stage::new(rng);
                let played = stage.play(situation);
                Ok(played.map_err(|violation| format!("{violation}\n{}", stage.world.trace))?)
            }));
        }
        assert!(failures.is_empty(), "{failures}");
    }

    #[test]
    fn a_failed_expectation_and_a_wait_without_an_end_are_violations() {
        let code_of = |situation| {
            let mut stage = Stage::new(Draws::new(0, &[]).rng(Stream::Script, 0, 0));
            stage.play(situation).err().map(|violation| violation.invariant.code)
        };

        assert_eq!(code_of(|_| Err("it differs".into())), Some("OP"));
        let waits: Situation = |stage| {
            stage.world.wait_until("never", |_| false);
            Ok(())
        };
        assert_eq!(code_of(waits), Some("LV"));
    }
}
