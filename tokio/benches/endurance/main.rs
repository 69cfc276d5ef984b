//! Kills servers while clients use them, or lets them run for a long time.
//!
//! ```text
//! cargo bench -p hamok-tokio --bench endurance -- --kills 300 --history /tmp/history.jsonl
//! cargo bench -p hamok-tokio --bench endurance -- --minutes 60
//! cargo bench -p hamok-tokio --bench endurance -- --minutes 5 --rate 0
//! cargo run --release -p hamok-sim -- check /tmp/history.jsonl
//! ```
//!
//! Three processes sync their files on this machine. The program fails if an acknowledged write is
//! lost, if a process ends by itself, or if it does not reply. At the end, all processes are killed
//! and started again, and each must have all data.
//!
//! Random processes are killed at random moments, every other time the leader. After every tenth
//! kill, all processes are suspended for up to five seconds. The program prints for how long the
//! group then acknowledged no write. `hamok-sim check` checks that the recorded calls are
//! linearizable.
//!
//! With `--minutes`, there are no such faults, and the program prints what each process uses. With
//! `--rate 0`, the processes are idle.

mod clients;
mod faults;
mod history;
mod monitor;
#[path = "../../tests/processes/node.rs"]
mod node;
#[path = "../../tests/support/ports.rs"]
mod ports;
#[path = "../../tests/processes/processes.rs"]
#[expect(dead_code, reason = "the tests use more of it")]
mod processes;
#[path = "../servers/usage.rs"]
mod usage;

use std::error::Error;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::clients::Load;
use crate::history::History;
use crate::monitor::Monitor;
use crate::processes::{Processes, wait_until};

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// The unit of all durations in the nodes. This is the default.
const TICK: Duration = Duration::from_millis(50);

struct Arguments {
    kills: usize,
    minutes: u64,
    /// The calls per second.
    rate: u32,
    history: Option<PathBuf>,
}

fn main() -> Result<()> {
    node::run_if_started();
    let arguments = Arguments::parse()?;
    let history = History::create(arguments.history.as_deref())?;
    let load = Load::new(Processes::start(Default::default()), history);
    wait_until_ready(&load.nodes);
    let clients = load.run(arguments.rate, || match arguments.minutes {
        0 => faults::run(&load, arguments.kills),
        minutes => watch(&load, Duration::from_secs(60 * minutes)),
    })?;
    (0..3).for_each(|node| load.nodes.kill(node));
    (0..3).for_each(|node| load.nodes.spawn(node));
    wait_until_ready(&load.nodes);
    for mut client in clients {
        (0..3).for_each(|node| client.check(node));
    }
    load.nodes.wait_until_all_are_equal();
    println!("no acknowledged write is lost");
    Ok(())
}

impl Arguments {
    fn parse() -> Result<Self> {
        let mut parsed = Self { kills: 10, minutes: 0, rate: 500, history: None };
        let mut arguments = std::env::args().skip(1);
        while let Some(name) = arguments.next() {
            // Cargo adds this one.
            if name == "--bench" {
                continue;
            }
            let value = arguments.next().ok_or_else(|| format!("{name} needs a value"))?;
            match &*name {
                "--kills" => parsed.kills = value.parse()?,
                "--minutes" => parsed.minutes = value.parse()?,
                "--rate" => parsed.rate = value.parse()?,
                "--history" => parsed.history = Some(value.into()),
                _ => return Err(format!("unknown argument {name}").into()),
            }
        }
        Ok(parsed)
    }
}

/// Only observes the nodes.
fn watch(load: &Load, duration: Duration) -> Result<()> {
    let mut monitor = Monitor::new();
    let end = Instant::now() + duration;
    while Instant::now() < end {
        sleep(Duration::from_millis(100));
        monitor.update(&load.nodes, load.take_acknowledged()?.len())?;
    }
    Ok(())
}

/// Waits until all nodes can read the latest data.
fn wait_until_ready(nodes: &Processes) {
    let is_ready = |node| nodes.ask(node, "READ any").is_some_and(|reply| reply == "NONE");
    wait_until("all nodes are ready", || (0..3).all(is_ready));
}
