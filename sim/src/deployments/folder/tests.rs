//! A server without peers on a simulated folder. No other server can replace what its disk loses.

mod gaps;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::Waker;

use hamok::Map;
use hamok::operating::GroupId;
use hamok_server::disk::DiskError;
use hamok_server::{Error, Handle, Input, Output, Pending, Server, Settings};

use super::*;

const TEXTS: Map<u64, String> = Map::new("texts");

struct Machine {
    folder: Folder,
    nanos: Arc<AtomicU64>,
    rng: Rng,
    /// The keys of all calls have this many values, if it is set.
    keys: Option<u64>,
    calls: u64,
    acknowledged: BTreeMap<u64, String>,
    /// The number of the last start that became ready.
    starts: u32,
    recover: Option<GroupId>,
    /// Whether the log is replaced after a few calls. That repairs it.
    has_short_log: bool,
}

/// A server that runs, and its calls.
struct Process {
    server: Server,
    inputs: Vec<Input>,
    handle: Option<Handle>,
    is_ready: bool,
    calls: Vec<Pending<Option<(u64, String)>>>,
}

impl Machine {
    fn new(seed: u64) -> Self {
        let timing = Timing { operation: Duration::from_micros(100), ..Timing::default() };
        Self {
            folder: Folder::new(seed, timing),
            nanos: Arc::default(),
            rng: Draws::new(seed, &[]).rng(Stream::Operation, 0, 0),
            keys: None,
            calls: 0,
            acknowledged: BTreeMap::new(),
            starts: 0,
            recover: None,
            has_short_log: true,
        }
    }

    /// Starts a server that writes all the time, and returns during its file operation with this number.
    fn run(&mut self, operations: u64) -> Result<(), Error> {
        let mut process = self.start();
        self.advance_by(&mut process, operations)
    }

    fn advance_by(&mut self, process: &mut Process, operations: u64) -> Result<(), Error> {
        for _ in 0..operations {
            self.advance(process)?;
        }
        Ok(())
    }

    /// Runs a server until it has acknowledged this many calls, and kills it.
    fn write(&mut self, calls: u64) -> Result<(), Error> {
        let mut process = self.start();
        let end = self.calls + calls;
        while !process.is_ready || self.calls - (process.calls.len() as u64) < end {
            self.advance(&mut process)?;
        }
        self.folder.kill();
        Ok(())
    }

    fn start(&mut self) -> Process {
        let mut settings = Settings::new("a:1");
        settings.has_disk = true;
        settings.recover = self.recover;
        if self.has_short_log {
            settings.configure(|config| config.max_log_entries = 9);
        }

        let random = [(); 32].map(|()| self.rng.raw() as u8);
        let nanos = Arc::clone(&self.nanos);
        let clock = Arc::new(move || Duration::from_nanos(nanos.load(Relaxed)));
        let server = Server::new(settings, random, clock, Waker::noop().clone());
        let server = server.expect("the settings are valid");
        Process { server, inputs: Vec::new(), handle: None, is_ready: false, calls: Vec::new() }
    }

    /// Steps a server until a file operation completes.
    fn advance(&mut self, process: &mut Process) -> Result<(), Error> {
        for _ in 0..1000 {
            let now = Duration::from_nanos(self.nanos.load(Relaxed));
            let mut outputs = Vec::new();
            let wait = process.server.step(&mut process.inputs, &mut outputs);
            for output in outputs {
                if let Output::Disk(job) = output {
                    self.folder.submit(now, job);
                } else if let Output::Started(handle) = output {
                    process.handle = Some(handle);
                } else if let Output::Stopped(result) = output {
                    return result;
                }
            }

            let wait = if self.call(process) { Duration::from_micros(50) } else { wait };
            let due = self.folder.next_time();
            let next = due.map_or(now + wait, |due| due.min(now + wait));
            self.nanos.store(next.as_nanos() as u64, Relaxed);

            let completes = due == Some(next) && self.folder.operation.is_some();
            process.inputs.extend(self.folder.advance(next).into_iter().map(Input::Disk));
            if completes {
                return Ok(());
            }
        }
        panic!("the server does not use its disk");
    }

    /// Checks the data of a server that has become ready. Then keeps three calls pending, and returns
    /// whether one is new.
    fn call(&mut self, process: &mut Process) -> bool {
        let Some(handle) = &process.handle else { return false };
        if !process.is_ready {
            let status = handle.read(hamok::Node::status);
            if !status.ready {
                return false;
            }
            let starts = status.identity.life.number();
            assert!(starts > self.starts, "the number of the start {starts} is used twice");
            self.starts = starts;
            process.is_ready = true;

            for (key, text) in self.acknowledged.iter().filter(|_| self.keys.is_none()) {
                let found = handle.read(|view| view.map(&TEXTS).get(key)).expect("it is a text");
                assert_eq!(found.as_ref(), Some(text), "the acknowledged key {key} is lost");
            }
        }

        for mut call in std::mem::take(&mut process.calls) {
            match call.try_take() {
                Some(written) => self.acknowledged.extend(written),
                None => process.calls.push(call),
            }
        }
        if process.calls.len() == 3 {
            return false;
        }

        self.calls += 1;
        let key = self.calls % self.keys.unwrap_or(u64::MAX);
        let text = "x".repeat(self.rng.magnitude(1, 900) as usize);
        let handle = handle.clone();
        process.calls.push(Pending::new(async move {
            handle.call(TEXTS.set(key, &text)).await.ok().map(|_| (key, text))
        }));
        true
    }

    fn stored(&self) -> hamok::embedding::Stored {
        self.folder.stored().expect("it has a log").expect("the log is valid")
    }

    fn log_bytes(&self) -> usize {
        self.folder.files.bytes(File::Log).expect("it has a log").len()
    }
}

/// After `prepare`, cuts the power at each of the first operations of a start, and checks the next start.
fn cut_power_at_each_operation(seeds: u64, prepare: impl Fn(&mut Machine)) {
    for seed in 0..seeds {
        for operations in 0..OPERATIONS {
            let mut machine = Machine::new(seed * OPERATIONS + operations);
            prepare(&mut machine);
            machine.run(operations).expect("it runs");
            machine.folder.power_cut();
            machine.write(1).expect("it starts after the power cut");
        }
    }
}

/// A start, and at least one replacement of the log after it.
const OPERATIONS: u64 = 36;

fn kill_at_random(machine: &mut Machine) {
    let operations = machine.rng.between(0, 2 * OPERATIONS);
    machine.run(operations).expect("it runs");
    machine.folder.kill();
}

#[test]
fn a_first_start_survives_a_power_cut() {
    cut_power_at_each_operation(4, |_| {});
}

#[test]
fn a_start_after_a_kill_survives_a_power_cut() {
    cut_power_at_each_operation(12, kill_at_random);
}

#[test]
fn a_start_after_a_power_cut_survives_another_one() {
    cut_power_at_each_operation(6, |machine| {
        kill_at_random(machine);
        machine.folder.power_cut();
    });
}

#[test]
fn a_start_after_a_kill_during_a_rename_survives_a_power_cut() {
    for seed in 0..40 {
        let mut machine = Machine::new(seed);
        machine.write(1).expect("it runs");
        let mut process = machine.start();
        while !process.is_ready || machine.folder.operation != Some(Operation::SyncFolder) {
            machine.advance(&mut process).expect("it runs");
        }
        machine.folder.kill();
        machine.write(1).expect("it starts after the kill");
        machine.folder.power_cut();
        machine.write(1).expect("it starts after the power cut");
    }
}

#[test]
fn a_start_after_a_failed_sync_survives_a_power_cut() {
    cut_power_at_each_operation(1, |machine| {
        let mut process = machine.start();
        while machine.acknowledged.is_empty() {
            machine.advance(&mut process).expect("it runs");
        }
        machine.folder.files.faults.fails_sync = true;
        let failed = machine.advance_by(&mut process, OPERATIONS);
        assert!(matches!(failed, Err(Error::Disk(DiskError::File { .. }))), "{failed:?}");
    });
}

#[test]
fn a_start_after_a_full_disk_survives_a_power_cut() {
    cut_power_at_each_operation(3, |machine| {
        machine.folder.set_free_bytes(Some(machine.rng.between(0, 8000)));
        let failed = machine.run(u64::MAX);
        assert!(matches!(failed, Err(Error::Disk(DiskError::File { .. }))), "{failed:?}");
        machine.folder.set_free_bytes(None);
    });
}

#[test]
fn a_recovery_survives_a_power_cut() {
    cut_power_at_each_operation(2, |machine| {
        machine.write(12).expect("it runs");
        machine.recover = machine.stored().group();
    });
}

/// Released servers also replace the log at each start.
#[test]
fn a_start_with_a_log_of_another_user_survives_a_power_cut() {
    cut_power_at_each_operation(2, |machine| {
        kill_at_random(machine);
        machine.folder.files.faults.is_read_only = true;
    });
}

#[test]
fn a_start_needs_no_space_for_a_second_log() {
    let mut machine = Machine::new(1);
    machine.write(300).expect("it runs");
    let before = machine.log_bytes();
    machine.folder.set_free_bytes(Some(before as u64 / 5));
    machine.write(1).expect("it starts");
    assert!(machine.log_bytes() > before);
}

#[test]
fn a_log_remains_short_although_its_server_restarts_after_each_call() {
    let mut machine = Machine { keys: Some(3), ..Machine::new(1) };
    for _ in 0..100 {
        machine.write(1).expect("it runs");
        let entries = machine.stored().entries().len();
        assert!(entries < 40, "{entries} entries after {} starts", machine.starts);
    }
}

#[test]
fn a_server_without_descriptors_appends_and_shortens_its_log_later() {
    let mut machine = Machine::new(1);
    let mut process = machine.start();
    let mut entries_after = |is_out, calls| {
        machine.folder.set_out_of_descriptors(is_out);
        while machine.acknowledged.len() < calls {
            machine.advance(&mut process).expect("it runs");
        }
        machine.stored().start().index.get()
    };
    let starts = [entries_after(false, 1), entries_after(true, 30), entries_after(false, 100)];
    assert!(starts[0] == starts[1] && starts[1] < starts[2], "{starts:?}");
}

#[test]
fn a_server_appends_while_a_file_is_held_and_shortens_its_log_later() {
    for file in [File::Log, File::NewLog] {
        let mut machine = Machine::new(1);
        let mut process = machine.start();
        let mut start_after = |held, calls| {
            machine.folder.set_held(held);
            while machine.acknowledged.len() < calls {
                machine.advance(&mut process).expect("it runs");
            }
            machine.stored().start().index
        };

        let first = start_after(None, 1);
        assert_eq!(start_after(Some(file), 30), first);
        assert!(start_after(None, 100) > first);
    }
}

#[test]
fn a_server_whose_file_is_held_survives_a_power_cut() {
    for file in [File::Log, File::NewLog] {
        cut_power_at_each_operation(1, |machine| {
            machine.write(5).expect("it runs");
            machine.folder.set_held(Some(file));
        });
    }
}

#[test]
fn a_necessary_rename_waits_for_a_reader_for_thirty_seconds() {
    for file in [File::NewId, File::NewLog] {
        let mut machine = Machine::new(1);
        machine.folder.set_held(Some(file));
        let failed = machine.run(4_000).expect_err("the file remains held");
        assert!(failed.to_string().contains("resource busy"), "{failed}");
        assert_eq!(Duration::from_nanos(machine.nanos.load(Relaxed)).as_secs(), 30);

        let mut process = machine.start();
        machine.advance_by(&mut process, 200).expect("it waits");
        assert!(machine.acknowledged.is_empty());

        machine.folder.set_held(None);
        machine.advance_by(&mut process, OPERATIONS).expect("it continues");
        assert!(!machine.acknowledged.is_empty());
    }
}

/// A step in a series of faults. Each but the power cut starts a process, and ends it.
#[derive(Clone, Copy, Debug)]
enum Step {
    Acknowledge,
    FullDisk {
        free: u64,
    },
    /// `sync` counts the syncs of the log in this process, from 1.
    KillBefore {
        sync: u32,
    },
    Fail {
        sync: u32,
    },
    /// The process cannot react to the failure.
    FailAndKill {
        sync: u32,
    },
    PowerCut,
}

impl Machine {
    /// Returns a machine with the same disk and page cache.
    fn fork(&mut self) -> Self {
        let mut fork = Self::new(self.rng.raw());
        fork.folder.files = self.folder.files.clone();
        fork.calls = self.calls;
        fork.acknowledged = self.acknowledged.clone();
        fork.starts = self.starts;
        fork.has_short_log = self.has_short_log;
        fork
    }

    fn perform(&mut self, step: Step) -> Result<(), Error> {
        match step {
            Step::Acknowledge => self.write(1)?,
            Step::FullDisk { free } => {
                self.folder.set_free_bytes(Some(free));
                let process = self.start();
                self.run_until_disk_error(process)?;
                self.folder.set_free_bytes(None);
            }
            Step::KillBefore { sync } => drop(self.run_until_sync(sync)?),
            Step::Fail { sync } => {
                let process = self.run_until_sync(sync)?;
                self.folder.set_failing_sync(true);
                self.run_until_disk_error(process)?;
            }
            Step::FailAndKill { sync } => {
                self.run_until_sync(sync)?;
                self.folder.set_failing_sync(true);
                self.folder.files.perform(&Operation::Sync(File::Log)).expect_err("it fails");
            }
            Step::PowerCut => self.folder.power_cut(),
        }

        self.folder.operation = None;
        self.folder.kill();
        Ok(())
    }

    fn run_until_sync(&mut self, number: u32) -> Result<Process, Error> {
        let mut process = self.start();
        let mut syncs = 0;
        while syncs < number {
            self.advance(&mut process)?;
            if self.folder.operation == Some(Operation::Sync(File::Log)) {
                syncs += 1;
            }
        }
        Ok(process)
    }

    fn run_until_disk_error(&mut self, mut process: Process) -> Result<(), Error> {
        loop {
            match self.advance(&mut process) {
                Err(Error::Disk(DiskError::File { .. })) => return Ok(()),
                result => result?,
            }
        }
    }

    /// Returns a fork that has performed `next`. This machine has performed `before`.
    fn after(&mut self, before: &[Step], next: &[Step]) -> Self {
        let mut fork = self.fork();
        for step in next {
            if let Err(error) = fork.perform(*step) {
                panic!("{before:?}, then {next:?}: {error}");
            }
        }
        fork
    }
}

/// Extends `series` to three steps in all ways. The power fails after each step, at once or after further writes.
fn try_all_series(machine: &mut Machine, series: &mut Vec<Step>, steps: &[Step]) {
    machine.after(series, &[Step::PowerCut, Step::Acknowledge]);
    machine.after(series, &[Step::Acknowledge, Step::PowerCut, Step::Acknowledge]);
    if series.len() == 3 {
        return;
    }

    for step in steps {
        let mut next = machine.after(series, &[*step]);
        series.push(*step);
        try_all_series(&mut next, series, steps);
        series.pop();
    }
}

fn machine_with_long_log() -> Machine {
    let mut machine = Machine { has_short_log: false, ..Machine::new(1) };
    machine.write(1).expect("it runs");
    machine
}

#[test]
fn no_series_of_three_faults_and_a_power_cut_costs_a_log() {
    let mut steps = vec![Step::Acknowledge, Step::PowerCut];
    for free in [20, 900] {
        steps.push(Step::FullDisk { free });
    }
    // A start syncs the inherited records, the removal of a torn end, and then its own records.
    for sync in 1..=4 {
        steps.extend([Step::KillBefore { sync }, Step::Fail { sync }, Step::FailAndKill { sync }]);
    }

    try_all_series(&mut machine_with_long_log(), &mut Vec::new(), &steps);
}

#[test]
fn a_failed_sync_of_inherited_records_leaves_no_gap_before_later_ones() {
    let series = [Step::KillBefore { sync: 3 }, Step::Fail { sync: 1 }, Step::Acknowledge];
    let mut machine = machine_with_long_log().after(&[], &series);
    machine.after(&series, &[Step::PowerCut, Step::Acknowledge]);
}

#[test]
fn a_failed_sync_of_inherited_records_leaves_no_gap_before_a_torn_end() {
    let mut machine = machine_with_long_log();
    for free in (0..2_000).step_by(10) {
        let series =
            [Step::FullDisk { free }, Step::Fail { sync: 1 }, Step::PowerCut, Step::Acknowledge];
        machine.after(&[], &series);
    }
}
