//! A *drill* stages one situation with drawn arguments, and compares results, figures and times with expected ones.
//!
//! Each has its own small world, since the history of a deployment would make exact expectations impossible.

use std::hash::Hasher;

use super::stage::{DRILLS, Stage};
use crate::deployments::world::{Interruption, World};
use crate::setup::{Rng, Stream};
use crate::world::catch_panic;

struct Drill {
    name: &'static str,
    perform: fn(&mut Stage),
}

/// The drills of one run. With these, 200 seeds perform each about seven times.
const DRILLS_PER_RUN: usize = 2;

/// Performs the drills of a seed. They do not depend on the rest of the run, so a smaller run has the same ones.
pub(crate) fn perform_drills(world: &mut World) {
    let mut rng = world.draws.rng(Stream::Plan, 1, 1);
    for _ in 0..DRILLS_PER_RUN {
        let drill = rng.pick(ALL);
        drill.run(world, rng.fork());
    }
}

impl Drill {
    /// The trace of the run gets that of the drill if it fails, or if the run is verbose.
    fn run(&self, world: &mut World, rng: Rng) {
        world.note(format_args!("a drill with other servers: {}", self.name));
        let mut stage = Stage::new(rng);
        stage.world.is_verbose = world.is_verbose;
        let result = catch_panic(|| (self.perform)(&mut stage));

        world.hash.write_u64(stage.world.hash.finish());
        if result.is_err() || world.is_verbose {
            world.trace.push_str(&std::mem::take(&mut stage.world.trace));
        }
        let Err(mut text) = result else { return };
        if let Some(Interruption::Violated(violation)) = stage.world.interruption.take() {
            text = violation.text;
        }
        world.judge(Err(DRILLS.violated(None, format!("in the drill \"{}\": {text}", self.name))));
    }
}

const ALL: &[Drill] = &[
    Drill { name: "bare machine", perform: Stage::bare_machine },
    Drill { name: "stopping machine", perform: Stage::stopping_machine },
    Drill { name: "short outage", perform: Stage::short_outage },
    Drill { name: "long pause", perform: Stage::long_pause },
    Drill { name: "refused dials", perform: Stage::refused_dials },
    Drill { name: "short connections", perform: Stage::short_connections },
    Drill { name: "several targets", perform: Stage::several_targets },
    Drill { name: "displaced member", perform: Stage::displaced_member },
    Drill { name: "outage without streams", perform: Stage::outage_without_streams },
    Drill { name: "hung disk of leader", perform: Stage::hung_disk_of_leader },
    Drill { name: "hung disk of learner", perform: Stage::hung_disk_of_learner },
    Drill { name: "slow disk", perform: Stage::slow_disk },
    Drill { name: "shortened log", perform: Stage::shortened_log },
    Drill { name: "missing descriptors", perform: Stage::missing_descriptors },
    Drill { name: "large log", perform: Stage::large_log },
    Drill { name: "last handle", perform: Stage::last_handle },
    Drill { name: "optional services", perform: Stage::optional_services },
    Drill { name: "panics", perform: Stage::panics },
    Drill { name: "orderly ends", perform: Stage::orderly_ends },
    Drill { name: "replaced handles", perform: Stage::replaced_handles },
    Drill { name: "healthy links", perform: Stage::healthy_links },
    Drill { name: "unused links", perform: Stage::unused_links },
    Drill { name: "narrow link", perform: Stage::narrow_link },
    Drill { name: "wide link", perform: Stage::wide_link },
    Drill { name: "crawling link", perform: Stage::crawling_link },
    Drill { name: "stalled link", perform: Stage::stalled_link },
    Drill { name: "swallowed frames", perform: Stage::swallowed_frames },
    Drill { name: "measurements", perform: Stage::measurements },
    Drill { name: "log of findings", perform: Stage::log_of_findings },
    Drill { name: "missing members", perform: Stage::missing_members },
    Drill { name: "unreachable member", perform: Stage::unreachable_member },
    Drill { name: "leaderless majority", perform: Stage::leaderless_majority },
    Drill { name: "removed server", perform: Stage::removed_server },
    Drill { name: "server outside", perform: Stage::server_outside },
    Drill { name: "changing members", perform: Stage::changing_members },
    Drill { name: "halted member", perform: Stage::halted_member },
    Drill { name: "received stream", perform: Stage::received_stream },
    Drill { name: "damaged frames", perform: Stage::damaged_frames },
    Drill { name: "received plain frames", perform: Stage::received_plain_frames },
    Drill { name: "relay", perform: Stage::relay },
    Drill { name: "wrong acknowledgements", perform: Stage::wrong_acknowledgements },
    Drill { name: "missing acknowledgements", perform: Stage::missing_acknowledgements },
    Drill { name: "full queue", perform: Stage::full_queue },
    Drill { name: "invalid settings", perform: Stage::invalid_settings },
    Drill { name: "defective logs", perform: Stage::defective_logs },
    Drill { name: "unusable folders", perform: Stage::unusable_folders },
    Drill { name: "flawed folders", perform: Stage::flawed_folders },
    Drill { name: "state limits", perform: Stage::state_limits },
    Drill { name: "advice on state", perform: Stage::advice_on_state },
    Drill { name: "operators", perform: Stage::operators },
    Drill { name: "strangers", perform: Stage::strangers },
    Drill { name: "ended competitor", perform: Stage::ended_competitor },
    Drill { name: "foreign seed", perform: Stage::foreign_seed },
    Drill { name: "last messages", perform: Stage::last_messages },
    Drill { name: "faster link", perform: Stage::faster_link },
];
