//! Writes the seeds of all targets to `corpus/`.
//!
//! Envelopes and files come from short simulations. Scripts are random bytes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::{fs, io};

use hamok::{NodeId, Output};
use hamok_fuzz::{random, schedule};
use hamok_sim::{Checker, Cluster, Invariant, Step, Violation};

fn main() -> io::Result<()> {
    let collector = Collector::default();
    for seed in 0..RUNS {
        let schedule = schedule::small(seed);
        let checkers: Vec<Box<dyn Checker>> = vec![Box::new(collector.clone())];
        schedule.simulation().run_checked(&mut hamok_sim::Clients::new(), checkers);
    }
    let found = collector.found.take();
    for (kind, envelope) in &found.envelopes {
        write("envelope", kind, envelope)?;
    }
    for (kind, file) in &found.files {
        let damage = random::bytes(0, 8);
        write("stored", &format!("record-{kind}"), &[file.as_slice(), &damage].concat())?;
    }
    for seed in 0..SCRIPTS {
        let name = seed.to_string();
        let run = serde_json::to_vec(&schedule::small(seed))?;
        write("schedule", &name, &run)?;
        for target in ["clients", "collections", "history", "step"] {
            write(target, &name, &random::bytes(seed, SCRIPT_BYTES))?;
        }
    }
    Ok(())
}

fn write(target: &str, name: &str, seed: &[u8]) -> io::Result<()> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target);
    fs::create_dir_all(&folder)?;
    fs::write(folder.join(format!("seed-{name}")), seed)
}

/// Collects the envelopes and files of simulated nodes.
#[derive(Clone, Default)]
struct Collector {
    found: Rc<RefCell<Found>>,
}

#[derive(Default)]
struct Found {
    /// The shortest envelope of each kind.
    envelopes: BTreeMap<&'static str, Vec<u8>>,
    /// The shortest file that contains each kind of record.
    files: BTreeMap<u8, Vec<u8>>,
    /// The current file of each node.
    current: BTreeMap<NodeId, Vec<u8>>,
}

impl Checker for Collector {
    fn invariant(&self) -> Invariant {
        Invariant::new("none", "the collector checks nothing")
    }

    fn on_step(&mut self, _: &Cluster<'_>, step: &Step<'_>) -> Result<(), Violation> {
        let found = &mut *self.found.borrow_mut();
        for output in step.outputs {
            match output {
                Output::Send(envelope) => {
                    keep_shorter(&mut found.envelopes, envelope.kind(), &envelope.encode());
                }
                Output::Persist(write) => {
                    let file = found.current.entry(step.node).or_default();
                    if write.starts_file() {
                        file.clear();
                    }
                    file.extend(write.encode());
                    for frame in write.clone().into_frames() {
                        keep_shorter(&mut found.files, frame[FRAME_HEADER], file);
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}

fn keep_shorter<K: Ord>(found: &mut BTreeMap<K, Vec<u8>>, key: K, bytes: &[u8]) {
    let shortest = found.entry(key).or_insert_with(|| bytes.to_vec());
    if bytes.len() < shortest.len() {
        *shortest = bytes.to_vec();
    }
}

/// The number of simulations. Together they contain every kind of message.
const RUNS: u64 = 40;
/// The number of seeds for each target that executes scripts.
const SCRIPTS: u64 = 6;
const SCRIPT_BYTES: usize = 200;
/// The length of a frame's header. The code of the record comes next.
const FRAME_HEADER: usize = 13;
