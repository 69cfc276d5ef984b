//! The [scripted tests](crate::deployments::scripted) of what operators and players see without a fault.
//!
//! | file | content |
//! |---|---|
//! | `findings.rs` | a finding appears with its cause, and ends with it |
//! | `seeds.rs` | a server joins the group of its deployment, and no other one |
//! | `invitations.rs`, `requests.rs` | the texts that players paste; the requests of load balancers and browsers |
//! | `frames.rs` | what a game sees in one frame |

mod findings;
mod frames;
mod invitations;
mod requests;
mod seeds;

use super::stage::Stage;
use crate::deployments::scripted::runner;
use crate::setup::Rng;

impl runner::Stage for Stage {
    fn perform(rng: Rng, script: impl FnOnce(&mut Self)) {
        script(&mut Self::new(rng));
    }
}
