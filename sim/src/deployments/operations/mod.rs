//! What happens to servers apart from faults: a state that fills up, wrong seeds and invitations, and other hosts than a
//! `Server`. Each situation has its own world, and draws its sizes, its order and its times.
//!
//! | file | content |
//! |---|---|
//! | `stage.rs` | the world of one situation |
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
mod stage;

use std::hash::Hasher;

pub(super) use self::stage::OPERATED;
use self::stage::{Situation, Stage};
use super::world::World;
use crate::setup::Rng;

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
