//! Checks that a call on one thing, and idle time, cost about the same beside ten times as many of them.
//!
//! This program starts a copy of itself in callgrind. The copy creates all things, and only then lets
//! callgrind count, since that slows it down.
//!
//! `things.rs` has the things and their calls, which run in `group.rs` and wait with `signal.rs`. `callgrind.rs`
//! counts.

mod callgrind;
mod group;
mod signal;
mod things;

use std::collections::VecDeque;
use std::error::Error;
use std::time::Duration;

use clap::{Args, ValueEnum};

use self::group::{Program, Side};
use self::things::{Kind, Thing};

/// What is measured.
#[derive(Debug, Args)]
pub(crate) struct Selection {
    /// The kinds of things. By default, all.
    #[arg(value_enum)]
    kinds: Vec<Kind>,
    /// The smaller number of things. The larger one is ten times that.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(50..))]
    count: u64,
    /// Keep the profile of each measurement in this folder, for `callgrind_annotate`.
    #[arg(long)]
    profiles: Option<String>,
    /// This is the copy that runs in callgrind.
    #[arg(long, hide = true)]
    is_counted: bool,
}

/// Things of one kind in their own group, from the oldest to the newest.
struct Population<T> {
    things: VecDeque<T>,
    created: u64,
    program: Program,
}

/// A [`Population`] of any kind.
trait Measured {
    /// Performs the [`ACTIONS`] several times, and lets callgrind count each.
    fn measure(&mut self);
}

const SIDES: [Side; 2] = [Side::Member, Side::Client];
const ACTIONS: [&str; 4] = ["create", "call", "drop", "idle"];
/// The position of that action. Its samples follow those of the others, which alternate.
const IDLE: usize = 3;
/// It includes each poll of the application layer.
const IDLE_TIME: Duration = Duration::from_secs(1);
/// By then, each waiter has checked once whether its own task has the lock.
const WARM_UP: Duration = Duration::from_secs(3);
/// The median of these omits the rare call that enlarges a table or meets a tick.
const SAMPLES: usize = 3;
const MAX_RATIO: f64 = 1.5;

impl Selection {
    /// Prints the instructions, and returns an error if they grow too much.
    pub(crate) fn run(mut self) -> Result<(), Box<dyn Error>> {
        if self.kinds.is_empty() {
            self.kinds = Kind::value_variants().to_vec();
        }
        if self.is_counted {
            return self.measure();
        }

        let counts = callgrind::run_copy("--is-counted", self.profiles.as_deref())?;
        let mut populations = counts.chunks(SAMPLES * ACTIONS.len());
        let mut is_exceeded = false;
        println!("{:<30} {:>9} {:>9} {:>6}", "beside", self.count, 10 * self.count, "ratio");

        for kind in &self.kinds {
            for side in SIDES {
                let few = populations.next().ok_or("a count is missing")?;
                let many = populations.next().ok_or("a count is missing")?;
                is_exceeded |= report(*kind, side, few, many);
            }
        }

        if is_exceeded {
            return Err(format!(
                "an action costs over {MAX_RATIO} times as much beside more things"
            )
            .into());
        }
        Ok(())
    }

    fn measure(&self) -> Result<(), Box<dyn Error>> {
        let mut populations = Vec::new();
        for kind in &self.kinds {
            for side in SIDES {
                populations.push(kind.populate(side, self.count));
                populations.push(kind.populate(side, 10 * self.count));
            }
        }

        callgrind::start()?;
        for population in &mut populations {
            population.measure();
        }

        // To drop them in callgrind would take longer than all measurements.
        std::mem::forget(populations);
        Ok(())
    }
}

/// Prints a line for each action. Returns whether one exceeds the limit.
fn report(kind: Kind, side: Side, few: &[callgrind::Count], many: &[callgrind::Count]) -> bool {
    let name = format!("{kind:?} {side:?}");
    let mut is_exceeded = false;
    for (position, action) in ACTIONS.iter().enumerate() {
        let (few, many) = (median(few, position), median(many, position));
        let ratio = many.instructions as f64 / few.instructions as f64;
        print!(
            "{name:<23} {action:<6} {:>9} {:>9} {ratio:>6.2}",
            few.instructions, many.instructions
        );

        // Each client is a process, which pings its member. A client polls for the results beyond its 256 long reads, and
        // the pauses of those polls still grow at this time. A gateway checks its subscription to each emitter once per second.
        let may_grow = position == IDLE
            && matches!(
                (kind, side),
                (Kind::Clients, _) | (Kind::Results | Kind::Listeners, Side::Client)
            );
        if ratio > MAX_RATIO && !may_grow {
            is_exceeded = true;
            print!("  too much; profile {}", many.profile);
        }
        println!();
    }
    is_exceeded
}

fn median(counts: &[callgrind::Count], action: usize) -> callgrind::Count {
    let (calls, idle) = counts.split_at(SAMPLES * IDLE);
    let mut samples: Vec<_> = match action {
        IDLE => idle.iter().collect(),
        _ => calls.iter().skip(action).step_by(IDLE).collect(),
    };
    samples.sort_by_key(|count| count.instructions);
    *samples[samples.len() / 2]
}

impl<T: Thing + 'static> Population<T> {
    fn boxed(side: Side, count: u64) -> Box<dyn Measured> {
        let mut program = Program::new(side);
        T::prepare(&mut program);

        let mut population = Self { things: VecDeque::new(), created: 0, program };
        for _ in 0..count {
            population.create();
        }
        Box::new(population)
    }

    fn create(&mut self) {
        self.things.push_back(T::create(&mut self.program, self.created));
        self.created += 1;
        self.program.settle();
    }

    fn measure_calls(&mut self) {
        callgrind::count(&mut || self.create());

        // A search from either end takes long for the one in the middle.
        let middle = self.things.len() / 2;
        let (program, things) = (&mut self.program, &mut self.things);
        callgrind::count(&mut || {
            things[middle].call(program);
            program.settle();
        });

        let mut dropped = things.remove(middle);
        callgrind::count(&mut || {
            dropped.take().expect("it is dropped once").remove(program);
            program.settle();
        });
    }
}

impl<T: Thing + 'static> Measured for Population<T> {
    fn measure(&mut self) {
        for _ in 0..SAMPLES {
            self.measure_calls();
        }

        // Time passes last, so that no call meets a timer.
        self.program.idle(WARM_UP);
        for _ in 0..SAMPLES {
            callgrind::count(&mut || self.program.idle(IDLE_TIME));
        }
    }
}
