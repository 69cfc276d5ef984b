//! Faults beside other hosts than a `Server`, and during the founding of a group. Each situation has its own world, and
//! draws its sizes, its order and its times.
//!
//! | file | content |
//! |---|---|
//! | `stage.rs` | the world of one situation |
//! | `founder.rs` | a founder that is cut off |
//! | `machines.rs`, `bare.rs` | players that are a bare `Machine`, and their adapter |
//! | `pages.rs`, `site.rs` | the pages of a relay, and their adapter |
//! | `own_loop.rs` | one node with a `Ticker` and a `LogFile`, on a disk that loses power |
//! | `scripted/` | tests without faults, on the same stage |

pub(super) mod bare;
mod founder;
mod machines;
mod own_loop;
mod pages;
#[cfg(test)]
mod scripted;
pub(super) mod site;
mod stage;

use std::hash::Hasher;

pub(super) use self::stage::OPERATED;
use self::stage::{Situation, Stage};
use super::world::World;
use crate::setup::Rng;

const SITUATIONS: [(&str, Situation); 4] = [
    ("a lost founder", founder::cut_off),
    ("bare machines", machines::play),
    ("pages", pages::visit),
    ("own loop", own_loop::run),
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
