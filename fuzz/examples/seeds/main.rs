//! Writes the seeds of all targets to `corpus/`.
//!
//! Envelopes, files and the long scripts of `step` and `clients` come from simulations, and the bytes
//! of connections from real servers. The other scripts are random bytes.

mod clients;
mod step;
mod timeline;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::rc::Rc;
use std::{fs, io};

use arbitrary::Unstructured;
use hamok::embedding::Output;
use hamok::{Jobs, Lock, Map, NodeId, Queue};
use hamok_fuzz::admin::{Decoder, backup_of};
use hamok_fuzz::{connection, random, schedule};
use hamok_server::FOR_OPERATORS;
use hamok_sim::Violation;
use hamok_sim::workloads::{Checker, Cluster, Invariant, Step};

use crate::timeline::Timeline;

fn main() -> Result<(), Box<dyn Error>> {
    let collector = Collector::default();
    for seed in 0..RUNS {
        let schedule = schedule::small(seed);
        let checkers: Vec<Box<dyn Checker>> = vec![Box::new(collector.clone())];
        schedule.simulation().run_checked(&mut hamok_sim::workloads::Clients::new(), checkers);
    }
    let found = collector.found.take();
    for (kind, envelope) in &found.envelopes {
        write("envelope", kind, envelope)?;
    }
    for (kind, file) in &found.files {
        let damage = random::bytes(0, 8);
        write("stored", &format!("record-{kind}"), &[file.as_slice(), &damage].concat())?;
        write_for_admin(Decoder::FileInBackup, &format!("record-{kind}"), &[file, &damage])?;
    }
    for seed in 0..SCRIPTS {
        let name = seed.to_string();
        let run = serde_json::to_vec(&schedule::small(seed))?;
        write("schedule", &name, &run)?;
        for target in ["clients", "collections", "history", "machine", "step"] {
            write(target, &name, &random::bytes(seed, SCRIPT_BYTES))?;
        }
    }
    for (name, input) in connection::seeds() {
        write("connection", &name, &input)?;
    }
    write_simulated_scripts()?;
    write_backups()?;
    write_frames_of_operators()?;

    let invitation = b"hamok:192.0.2.1:7401,[::1]:7401,\n a%20b%C3%A9/5f0c83a1d4e6b792";
    write_for_admin(Decoder::Invitation, "invitation", &[invitation])?;
    write_foreign_inputs()?;
    Ok(())
}

fn write_simulated_scripts() -> Result<(), Box<dyn Error>> {
    for seed in 0..SIMULATED_SCRIPTS {
        let timeline = Timeline::record(seed);
        let name = format!("run-{seed}");
        let choices = random::bytes(seed, CHOICES);
        // Short scripts run faster, and mutations can extend them.
        let quarters = 1 + seed as usize % 4;

        let length = hamok_fuzz::step::MAX_ACTIONS * quarters / 4;
        let mut input = step::input(&timeline, length, &mut Unstructured::new(&choices))?;
        write("step", &name, &input)?;
        input[2] |= hamok_fuzz::step::GENUINE;
        write("step", &format!("genuine-{seed}"), &input)?;

        let length = hamok_fuzz::clients::MAX_ACTIONS * quarters / 4;
        let input = clients::input(&timeline, length, &mut Unstructured::new(&choices))?;
        write("clients", &name, &input)?;
    }
    Ok(())
}

fn write_backups() -> Result<(), Box<dyn Error>> {
    let mut cluster = hamok::Cluster::new(1)?;
    cluster.call_on(1, Map::<u8, u8>::new("map").set(1, 2))?;
    cluster.call_on(1, Queue::<u8>::new("queue").push(3))?;
    cluster.call_on(1, Jobs::<u8>::new("jobs").push(4))?;
    cluster.call_on(1, Lock::<u8>::new("lock").acquire(5))?;

    let image = cluster.node(1).image().ok_or("the node has no data")?;
    let file: Vec<u8> = image.frames().flatten().collect();
    write_for_admin(Decoder::Backup, "backup", &[&backup_of(&file, 256)])?;
    write_for_admin(Decoder::FileInBackup, "image", &[&file, &random::bytes(0, 8)])?;
    Ok(())
}

/// The types of the frames are private, so these are their encodings.
fn write_frames_of_operators() -> io::Result<()> {
    let frames: [(&str, &[u8]); 5] = [
        ("request-status", b"\x01\x05hamok\x00"),
        ("request-change", b"\x00\x02\x07\x01"),
        ("request-clear", b"\x00\x05\x03map"),
        ("rejection", b"\x01\x02\x05hamok"),
        // One member, which leads. The later fields are missing, as in the reply of an older server.
        ("status", b"\x00\x05hamok\x01\x09\x01\x07\x02\x08\x05\x00\x01\x07\x01\x03a:1\x01\x00"),
    ];
    for (name, frame) in frames {
        write_for_admin(Decoder::Operator, name, &[FOR_OPERATORS, frame])?;
    }
    Ok(())
}

fn write_foreign_inputs() -> io::Result<()> {
    let upgrade = b"GET / HTTP/1.1\r\nUpgrade: websocket\r\n\
        Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: a\r\n\r\n";
    write_for_admin(Decoder::Http, "upgrade", &[upgrade])?;

    // {"C": {"1": {"A": [1, 2, 3.0, 4]}, "2": {"B": {"bytes": h'05', "unit": null}}}}
    let numbers = b"\xa1\x61C\xa2\x611\xa1\x61A\x84\x01\x02\xf9\x42\x00\x04";
    let fields = b"\x612\xa1\x61B\xa2\x65bytes\x41\x05\x64unit\xf6";
    write_for_admin(Decoder::Value, "value", &[numbers, fields])
}

fn write_for_admin(decoder: Decoder, name: &str, parts: &[&[u8]]) -> io::Result<()> {
    write("admin", name, &[vec![decoder as u8], parts.concat()].concat())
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
                    write.encode_append(hamok::embedding::Preceding::Synced, file);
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
/// The number of random seeds for each target that executes scripts.
const SCRIPTS: u64 = 6;
const SCRIPT_BYTES: usize = 200;
/// The number of simulations that become scripts.
const SIMULATED_SCRIPTS: u64 = 16;
/// The number of random bytes for the calls of such a script.
const CHOICES: usize = 10_000;
/// The length of a frame's header. The code of the record comes next.
const FRAME_HEADER: usize = 13;
