//! The [scripted tests](crate::deployments::scripted) that make the same calls as a member and as a client.
//!
//! | file | content |
//! |---|---|
//! | `streams.rs`, `handles.rs` | streams; other ways to make a call |
//! | `further_calls.rs`, `comparisons.rs` | updates with further calls; values of an earlier version |
//! | `untrusted.rs` | the values that a limited client may store |
//! | `hoarding.rs` | a limited user who leaves results in many services |
//! | `crowd.rs`, `lines.rs`, `repeats.rs` | waiters that give up, what they wait for, and updates that change nothing |

mod comparisons;
mod crowd;
mod further_calls;
mod handles;
mod hoarding;
mod lines;
mod repeats;
mod streams;
mod untrusted;

use super::errands::Errand;
use super::scene::User;
use crate::deployments::expectation::Checked;
use crate::setup::Rng;

fn as_each(users: &[User], rng: &mut Rng, program: fn(Errand) -> Checked) -> Checked {
    for &user in users {
        program(Errand { user, rng: rng.fork() })
            .map_err(|error| format!("as {user:?}, {error}"))?;
    }
    Ok(())
}
