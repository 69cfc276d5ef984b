//! Restores the folders of three core nodes at random points of runs with crashes, torn writes and partitions.
//!
//! `HAMOK_SEEDS` sets the number of runs.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::process::Command;
use std::time::Instant;
use std::{env, fs, thread};

use fastrand::Rng;
use hamok::backup::FileReader;
use hamok::embedding::{
    Bootstrap, Envelope, Incarnation, Input, Outcome, Output, Preceding, RequestId, Stored, Write,
};
use hamok::events::{Diagnostic, Event};
use hamok::operating::{EntryId, Index};
use hamok::{Config, Node, NodeId, Queue, Ticks};
use hamok_tokio::admin::{Backup, Restoration};

use crate::support::*;

const NUMBERS: Queue<u64> = Queue::new("numbers");

struct Machine {
    node: Node,
    disk: Vec<u8>,
    writes: VecDeque<Write>,
}

struct Run {
    random: Rng,
    machines: Vec<Machine>,
    network: Vec<Envelope>,
    cut_off: NodeId,
    committed: BTreeMap<Index, EntryId>,
    acknowledged: BTreeMap<Index, u64>,
    truncations: u64,
}

fn config(id: NodeId) -> Config {
    let mut config = Config::latest(
        id,
        Incarnation::new(1),
        Bootstrap::Discover { peers: (0..3).map(NodeId::new).collect() },
    );
    (config.max_log_entries, config.trailing_log_bytes, config.verbose) = (30, 0, true);
    config.snapshot_chunk_bytes = 256;
    config
}

impl Run {
    fn new(seed: u64) -> Self {
        let node = |id| Node::new(config(NodeId::new(id))).expect("it is valid");
        Self {
            random: Rng::with_seed(seed),
            machines: (0..3)
                .map(|id| Machine { node: node(id), disk: Vec::new(), writes: VecDeque::new() })
                .collect(),
            network: Vec::new(),
            cut_off: NodeId::new(3),
            committed: BTreeMap::new(),
            acknowledged: BTreeMap::new(),
            truncations: 0,
        }
    }

    fn advance(&mut self, number: u64) -> Result {
        let at = self.random.usize(..3);
        match self.random.u32(..1000) {
            0 if !self.machines[at].disk.is_empty() => {
                let disk = self.after_crash(at);
                let mut config = config(NodeId::new(at as u64));
                config.incarnation = Incarnation::new(2);
                let node = Node::restore(config, Stored::decode(&disk)?)?;
                self.machines[at] = Machine { node, disk, writes: VecDeque::new() };
            }
            1..4 => self.cut_off = NodeId::new(self.random.u64(..5)),
            4..40 => self.step(
                at,
                Input::Request(RequestId::new(number), NUMBERS.push(number).into_parts()?.0),
            ),
            40..200 => self.step(at, Input::Tick(Ticks::new(1))),
            200..400 => {
                let Machine { disk, writes, .. } = &mut self.machines[at];
                let Some(write) = writes.pop_front() else { return Ok(()) };
                disk.truncate(if write.starts_file() { 0 } else { disk.len() });
                write.encode_append(Preceding::Synced, disk);
                self.truncations += u64::from(write.to_string().contains("truncate"));
                self.step(at, Input::Persisted(write.id()));
            }
            _ if self.network.is_empty() => {}
            _ => {
                let envelope = self.network.swap_remove(self.random.usize(..self.network.len()));
                self.step(envelope.to().get() as usize, Input::Receive(envelope));
            }
        }
        Ok(())
    }

    fn step(&mut self, at: usize, input: Input) {
        for output in self.machines[at].node.step(input) {
            match output {
                Output::Persist(write) => self.machines[at].writes.push_back(write),
                Output::Send(it) if ![it.to(), NodeId::new(at as u64)].contains(&self.cut_off) => {
                    self.network.push(it)
                }
                Output::Event(Event::Diagnostic(Diagnostic::Applied { entry, .. })) => {
                    _ = self.committed.insert(entry.index, entry)
                }
                Output::Reply(reply) => {
                    if let Outcome::Done { index, .. } = reply.outcome() {
                        self.acknowledged.insert(*index, reply.id().get());
                    }
                }
                Output::Send(_) | Output::Event(_) | Output::Remote(_) => {}
            }
        }
    }

    /// Returns a disk with a part of its next append.
    fn after_crash(&mut self, at: usize) -> Vec<u8> {
        let Machine { disk, writes, .. } = &self.machines[at];
        let mut next = Vec::new();
        if let Some(append) = writes.front().filter(|it| !it.starts_file()) {
            append.encode_append(Preceding::Synced, &mut next);
        }
        [disk, &next[..self.random.usize(..=next.len())]].concat()
    }

    /// Returns the acknowledged numbers that a disk has, in their order.
    fn expected(&self, stored: &Stored) -> Vec<u64> {
        let has = |index| {
            index <= stored.start().index
                || stored.entry(index).is_some_and(|it| it.id() == self.committed[&index])
        };
        self.acknowledged.iter().filter(|(index, _)| has(**index)).map(|it| *it.1).collect()
    }
}

/// Starts the first node of a new group, and checks that it has these numbers once, in this order.
fn check(folder: &Path, expected: &[u64]) -> Result {
    let stored = Stored::decode(&fs::read(folder.join("log"))?)?;
    let mut node = Node::restore(config(stored.peer().ok_or("empty")?.id), stored)?;
    let mut inputs: Vec<_> = (0..5).map(|_| Input::Tick(Ticks::new(1))).collect();
    while let Some(input) = inputs.pop() {
        for output in node.step(input) {
            if let Output::Persist(write) = output {
                inputs.push(Input::Persisted(write.id()));
            }
        }
    }
    let found = node.queue(&NUMBERS).iter().flatten().filter(|it| expected.contains(it));
    assert_eq!((node.status().ready, &*found.collect::<Vec<_>>()), (true, expected));
    Ok(())
}

/// Both readers agree after each piece, and with the decoder of whole files.
fn read_in_pieces(disk: &[u8], size: usize) -> Result<Stored> {
    let (mut all, mut outline) = (FileReader::new(), FileReader::without_data());
    for piece in disk.chunks(size) {
        all.push(piece).and(outline.push(piece))?;
        assert_eq!(all.outline(), outline.outline());
    }
    let stored = Stored::decode(disk)?;
    assert_eq!(all.into_stored().as_ref(), Some(&stored));
    Ok(stored)
}

#[test]
fn each_folder_restores_everything_acknowledged_that_it_has_stored() -> Result {
    let (mut numbers, mut snapshots, mut truncations) = (0, 0, 0);
    for seed in 0..env::var("HAMOK_SEEDS").map_or(Ok(12), |it| it.parse())? {
        println!("seed {seed}");
        let mut run = Run::new(seed);
        for number in 1..5000 {
            run.advance(number)?;
            let is_checked = run.random.u32(..600) == 0;
            for at in (0..3).filter(|_| is_checked) {
                let (root, disk, mut file) = (TempDir::new()?, run.after_crash(at), Vec::new());
                let stored = read_in_pieces(&disk, run.random.usize(1..40))?;
                fs::write(root.path().join("log"), disk)?;
                let saved = Backup::of_folder(&root)?.write_to(&mut file);
                assert_eq!(saved.map_or(EntryId::ZERO, |it| it.outline.last), stored.last());
                if stored.last() != EntryId::ZERO {
                    check(
                        &Restoration::read(&*file)?.replace(&root)?.folder,
                        &run.expected(&stored),
                    )?;
                    numbers += run.expected(&stored).len();
                    snapshots += u32::from(stored.snapshot().is_some());
                }
            }
        }
        truncations += run.truncations;
    }
    println!("{numbers} numbers, {snapshots} snapshots, {truncations} truncations");
    assert!(numbers > 1000 && snapshots > 10 && truncations > 0);
    Ok(())
}

#[test]
fn killed_commands_can_be_repeated_and_any_two_folders_recover_everything() -> Result {
    let mut durations = BTreeMap::new();
    for seed in 0..env::var("HAMOK_SEEDS").map_or(Ok(12), |it| it.parse())? {
        println!("seed {seed}");
        let (mut run, root) = (Run::new(seed), TempDir::new()?);
        (1..run.random.u64(3000..5000)).try_for_each(|number| run.advance(number))?;
        for at in 0..2 {
            fs::create_dir(root.path().join(at.to_string()))?;
            fs::write(root.path().join(format!("{at}/log")), run.after_crash(at))?;
        }
        let all: Vec<u64> = run.acknowledged.values().copied().collect();
        let mut kill_and_repeat = |line: &str| -> Result<Value> {
            let duration: &mut std::time::Duration =
                durations.entry(line[..6].to_owned()).or_default();
            let mut child = spawn(Command::new(HAMOK).current_dir(&root).args(line.split(' ')))?;
            thread::sleep(duration.mul_f64(run.random.f64()));
            child.kill().and(child.wait())?;
            for complete in
                ["file", "new/log"].into_iter().filter(|it| root.path().join(it).exists())
            {
                hamok(&root, &format!("inspect {complete}")).ends(0, "No damage");
            }
            let begun = Instant::now();
            let result = hamok(&root, line).ends(0, "").json();
            *duration = begun.elapsed();
            Ok(result)
        };
        let recovered = kill_and_repeat("recover 0 1 --yes --json")?;
        let folder = recovered["folder"].as_str().ok_or("no folder")?;
        check(&root.path().join(folder), &all)?;
        kill_and_repeat(&format!("backup {folder} file --yes --json"))?;
        kill_and_repeat("restore file new --json")?;
        check(&root.path().join("new"), &all)?;
    }
    Ok(())
}
