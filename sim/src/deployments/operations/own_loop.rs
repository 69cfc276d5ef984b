//! The loop of the manual: a `Node`, a `Ticker` and a `LogFile`. Its process ends in any way, and its disk fails.

use std::io::ErrorKind;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use hamok::embedding::{
    Bootstrap, Incarnation, Input, Outcome, Output, Request, RequestId, Ticker,
};
use hamok::internal::SortedMap;
use hamok::{Config, Map, Node, NodeId, Ticks};
use hamok_server::Error;
use hamok_server::disk::Operation;
use hamok_server::internal::LogFile;

use super::stage::Stage;
use crate::deployments::expectation::{Checked, require, same};
use crate::deployments::folder::{Folder, Timing};
use crate::setup::{Rng, request_of};

const FILES: Map<u64, Vec<u8>> = Map::new("files");
const TICK: Duration = Duration::from_millis(50);

/// The folder, which outlasts the processes.
struct Disk {
    folder: Folder,
    /// After this number of further operations, all fail with that error.
    failure: Option<(u64, ErrorKind)>,
}

struct Process {
    node: Node,
    ticker: Ticker,
    log: LogFile,
    now: Duration,
    inputs: Vec<Input>,
}

pub(super) fn run(stage: &mut Stage) -> Checked {
    let mut rng = stage.rng.fork();
    let folder = Folder::new(rng.raw(), Timing::default());
    let disk = Arc::new(Mutex::new(Disk { folder, failure: None }));
    let mut acknowledged = SortedMap::new();
    let mut key = 0;

    for _ in 0..4 {
        let mut process = Process::start(&disk, &mut rng)?;
        require(process.execute(0, request_of(hamok::sync()))?, "a restarted node does not work")?;
        for (key, value) in &acknowledged {
            let found = process.node.map(&FILES).get(key)?;
            same(format_args!("the acknowledged entry {key}"), found.as_ref(), Some(value))?;
        }

        let error = *rng.pick(&[ErrorKind::Other, ErrorKind::StorageFull]);
        lock(&disk).failure = rng.chance(600_000).then(|| (rng.between(0, 20), error));
        for _ in 0..6 {
            // A sector of zeros looks like one that the disk has lost.
            let value = vec![*rng.pick(&[0, 1]); rng.magnitude(1, 3_000) as usize];
            key += 1;
            match process.execute(key, request_of(FILES.set(key, &value))) {
                Ok(true) => _ = acknowledged.insert(key, value),
                Ok(false) => return Err("an only voter does not complete a write".into()),
                Err(error) => {
                    require(
                        lock(&disk).failure.is_some(),
                        format_args!("without a fault: {error}"),
                    )?;
                    break;
                }
            }
        }

        drop(process);
        let mut disk = lock(&disk);
        disk.failure = None;
        if rng.chance(500_000) { disk.folder.power_cut() } else { disk.folder.kill() }
    }
    check_repeated_write(&disk, &mut rng)?;
    check_idle_sleep(&disk, &mut rng)
}

/// A loop with a bug passes a write twice. The file must refuse that, and stay readable for the next process.
fn check_repeated_write(disk: &Arc<Mutex<Disk>>, rng: &mut Rng) -> Checked {
    let mut process = Process::start(disk, rng)?;
    require(process.execute(0, request_of(hamok::sync()))?, "a restarted node does not work")?;

    for output in process.node.step(Input::Request(RequestId::new(1), request_of(FILES.delete(0))))
    {
        if let Output::Persist(write) = output {
            process.log.persist(write.clone())?;
            return require(process.log.persist(write).is_err(), "a write is confirmed twice");
        }
    }
    Err("a change causes no write".into())
}

/// A loop that sleeps as long as the ticker permits still ends an entry in time.
fn check_idle_sleep(disk: &Arc<Mutex<Disk>>, rng: &mut Rng) -> Checked {
    let mut process = Process::start(disk, rng)?;
    let ticks = rng.between(20, 200);
    let call = FILES.expires_after(Ticks::new(ticks)).set(0, Vec::new());
    require(process.execute(0, request_of(call))?, "an entry is not written")?;

    let written_at = process.now;
    let due = TICK * ticks as u32;
    for _ in 0..2 * ticks {
        if process.node.map(&FILES).contains_key(0)? {
            process.step()?;
        }
    }
    let lasted = process.now - written_at;
    let is_in_time = (due - TICK..due + 20 * TICK).contains(&lasted);
    require(is_in_time, format_args!("an entry for {due:?} has lasted {lasted:?}"))
}

impl Process {
    fn start(disk: &Arc<Mutex<Disk>>, rng: &mut Rng) -> Checked<Self> {
        let mut config =
            Config::latest(NodeId::new(1), Incarnation::new(rng.raw()), Bootstrap::Found);
        config.max_log_entries = *rng.pick(&[5, 1_000]);
        let ticker = Ticker::new(&config, TICK);

        let disk = Arc::clone(disk);
        let perform = Box::new(move |operation: &Operation| lock(&disk).perform(operation));
        let (log, node) = LogFile::open_with("data".as_ref(), config, perform)?;
        Ok(Self { node, ticker, log, now: Duration::ZERO, inputs: Vec::new() })
    }

    /// Returns whether the request has succeeded.
    fn execute(&mut self, id: u64, request: Request) -> Result<bool, Error> {
        self.inputs.push(Input::Request(RequestId::new(id), request));
        for _ in 0..200 {
            if let Some(outcome) = self.step()? {
                return Ok(matches!(outcome, Outcome::Done { .. }));
            }
        }
        Ok(false)
    }

    /// Sleeps unless it has an input, and makes one step. Returns the outcome of a request.
    fn step(&mut self) -> Result<Option<Outcome>, Error> {
        if self.inputs.is_empty() {
            self.now += self.ticker.sleep_time(self.now, &self.node);
        }
        self.ticker.add_ticks(self.now, &self.node, &mut self.inputs);
        let mut outputs = Vec::new();
        self.node.step_all(self.inputs.drain(..), &mut outputs);

        let mut outcome = None;
        for output in outputs {
            match output {
                Output::Persist(write) => self.inputs.push(self.log.persist(write)?),
                Output::Reply(reply) => outcome = Some(reply.outcome().clone()),
                Output::Send(_) | Output::Event(_) | Output::Remote(_) => {}
            }
        }
        Ok(outcome)
    }
}

impl Disk {
    fn perform(&mut self, operation: &Operation) -> std::io::Result<hamok_server::disk::Reply> {
        match &mut self.failure {
            Some((0, error)) => return Err((*error).into()),
            Some((left, _)) => *left -= 1,
            None => {}
        }
        self.folder.perform(operation)
    }
}

fn lock(disk: &Mutex<Disk>) -> MutexGuard<'_, Disk> {
    disk.lock().expect("a panic ends the run")
}
