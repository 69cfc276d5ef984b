//! Disks that hang, are slow or lack resources, and the work that a server gives to its disk.

use std::io::ErrorKind;
use std::time::Duration;

use hamok::Config;
use hamok::operating::ProblemKind;
use hamok_server::disk::{File, Operation};
use hamok_server::{Command, Input, Level};

use super::stage::ServerStage;
use crate::deployments::folder::Refusal;
use crate::deployments::pid::Pid;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::FolderId;
use crate::deployments::workload::VALUES;

tests! {
    seeds: 2;
    ServerStage::hung_disk_of_leader,
    ServerStage::hung_disk_of_learner,
    ServerStage::slow_disk,
    ServerStage::shortened_log,
    ServerStage::missing_descriptors,
    ServerStage::large_log,
}

const MIB: u64 = 1 << 20;

impl ServerStage {
    /// A leader warns after five seconds, and stops after a minute. It waits five more for its folder.
    fn hung_disk_of_leader(&mut self) {
        let folder = self.world.folder();
        let pid = self.start_with(folder, |_| {});
        self.hang(pid, folder);
        self.world.set_disk_hung(folder, false);
        self.hang(pid, folder);

        self.run_until(59_000);
        let error = self.ending(pid);
        self.contains(&error, "log: timed out");
        self.within("the stop after a hung disk", self.elapsed(), 65_000..65_500);
    }

    /// Another member keeps running, and the leader reports it.
    fn hung_disk_of_learner(&mut self) {
        let spec = self.single();
        let leader = self.start(spec);
        let folder = self.world.folder();
        let spec = self.learner_of(leader).folder(folder);
        let learner = self.start(spec);
        self.hang(learner, folder);

        self.run_until(76_000);
        let text = format!("{} answers, but is not ready", self.address(learner));
        self.finds(leader, &[(ProblemKind::MemberNotReady, &text), (ProblemKind::DiskSlow, "")]);
        self.once(
            "the line about an unready member",
            &self.warned(leader, ProblemKind::MemberNotReady),
            65_000..75_000,
        );

        self.world.set_disk_hung(folder, false);
        self.run(20_000);
        self.finds(leader, &[]);
    }

    /// A disk is slow if a write took over 250 ms in 8 of the last 16 seconds.
    fn slow_disk(&mut self) {
        let folder = self.world.folder();
        let spec = self.single().folder(folder).steps_per_second(100);
        let pid = self.start(spec);
        let tolerable = self.rng.between(100, 200);
        let slow = self.rng.between(270, 450);

        self.write_slowly(pid, folder, tolerable, 10);
        self.write_slowly(pid, folder, slow, 6);
        self.finds(pid, &[]);
        self.write_slowly(pid, folder, slow, 4);
        self.finds(pid, &[(ProblemKind::DiskSlow, "transfer its leadership")]);
        self.write_slowly(pid, folder, slow, 8);
        self.finds(pid, &[(ProblemKind::DiskSlow, "over 250ms in 16 of the last 16 seconds")]);

        self.run(12_000);
        self.finds(pid, &[]);
        let wait = self.server(pid).disk_wait();
        self.same("the wait for an idle disk", wait, Duration::ZERO);

        // The writes that arrive during a sync share the next one.
        self.folder(folder).usage = Default::default();
        for key in 0..20 {
            self.submit(pid, key, 10);
            self.run(10);
        }
        self.world.write(pid, 0);
        let syncs = self.folder(folder).usage.log.syncs;
        self.within("syncs for a burst", syncs as u64, 2..=3);
    }

    /// The log stays short. During a shortage it grows and remains valid, and any other error stops the server.
    fn shortened_log(&mut self) {
        let folder = self.world.folder();
        let pid = self.start_with(folder, short_log);
        let size = self.overwrite_value(pid, folder);
        self.within("the size of a log", size, 1_000..30_000);
        self.same("warnings of a healthy disk", self.logged(pid, Level::Warn, ""), vec![]);

        let shortage = *self.rng.pick(&[
            ErrorKind::StorageFull,
            ErrorKind::QuotaExceeded,
            ErrorKind::OutOfMemory,
        ]);
        let writes_log = |operation: &Operation| {
            matches!(operation, Operation::WriteAt { file: File::NewLog, .. })
        };
        let renames = |operation: &Operation| matches!(operation, Operation::Rename { .. });
        for refusal in [
            Refusal { applies: renames, error: ErrorKind::ResourceBusy },
            Refusal { applies: creates_log, error: ErrorKind::ResourceBusy },
            Refusal { applies: creates_log, error: shortage },
            Refusal { applies: creates_log, error: ErrorKind::WouldBlock },
            Refusal { applies: writes_log, error: shortage },
        ] {
            self.begin();
            self.folder(folder).refusal = Some(refusal);
            self.overwrite_value(pid, folder);
            self.within(
                "warnings about a shortage",
                self.logged(pid, Level::Warn, "cannot shorten").len() as u64,
                1..10,
            );
        }
        self.folder(folder).refusal = None;
        let size = self.overwrite_value(pid, folder);
        self.within("the size of a log", size, 1_000..30_000);

        self.folder(folder).refusal =
            Some(Refusal { applies: creates_log, error: ErrorKind::InvalidData });
        for _ in 0..50 {
            self.submit(pid, 0, 1_000);
        }
        let error = self.ending(pid);
        self.contains(&error, "log: invalid data");
    }

    /// The first write waits for a descriptor, unless the server stops. It waits for nothing else.
    fn missing_descriptors(&mut self) {
        for stops in [false, true] {
            let folder = self.world.folder();
            let pid = self.launch_without_log(folder, ErrorKind::WouldBlock);
            self.run(2_000);
            self.once(
                "the warning about descriptors",
                &self.logged(pid, Level::Warn, "ulimit -n"),
                ..200,
            );

            self.begin();
            if stops {
                self.world.pass(pid, Input::Command(Command::Stop));
                self.ending(pid);
            } else {
                self.folder(folder).refusal = None;
                self.world.write(pid, 0);
            }
            self.within("the end of the wait for a descriptor", self.elapsed(), ..1_500);
        }

        let folder = self.world.folder();
        let pid = self.launch_without_log(folder, ErrorKind::StorageFull);
        self.ending(pid);
        self.within("the stop after a full disk", self.elapsed(), ..300);
    }

    /// At most 4 MiB are not synced, and a start writes them again. The log is replaced in parts, between other writes.
    fn large_log(&mut self) {
        let configure = |config: &mut Config| {
            config.max_entry_bytes = 8 * MIB;
            config.max_uncommitted_bytes = 8 * MIB;
            config.trailing_log_bytes = 0;
        };
        let folder = self.world.folder();
        let pid = self.start_with(folder, configure);
        let bytes = self.rng.between(5 * MIB + 1_000, 6 * MIB - 9_000) as usize;
        self.world.write_bytes(pid, 0, bytes);
        let usage = std::mem::take(&mut self.folder(folder).usage);
        self.within(
            "the most unsynced bytes",
            usage.log.largest_part as u64,
            4 * MIB - 4_096..=4 * MIB,
        );
        self.same("the end of a part within its page", usage.log.end_of_largest_part % 4_096, 0);

        self.world.kill(pid);
        let pid = self.start_with(folder, configure);
        let usage = std::mem::take(&mut self.folder(folder).usage);
        self.within(
            "the bytes that a start writes again",
            usage.overwritten as u64,
            4 * MIB..=5 * MIB,
        );
        self.within("the reads of a start", usage.reads as u64, 6..10);

        self.world.write_bytes(pid, 0, 0);
        for key in 1..=60 {
            self.world.write_bytes(pid, key, 40_000);
        }
        self.folder(folder).set_slowness(Duration::from_millis(20));
        self.execute(pid, hamok::operating::take_snapshot());
        for key in 61..=80 {
            self.world.write_bytes(pid, key, 9_000);
        }
        self.run(1_000);
        let usage = std::mem::take(&mut self.folder(folder).usage);
        self.within("a part of a new log", usage.new_log.largest_part as u64, MIB..MIB + 200_000);
        self.within("the writes of a new log", usage.new_log.writes as u64, 20..200);
        self.same("warnings of a healthy disk", self.logged(pid, Level::Warn, ""), vec![]);

        self.world.cut_power(pid, Duration::ZERO);
        let pid = self.start_with(folder, configure);
        let values = self.world.node(pid).read(|node| node.map(&VALUES).keys().count());
        self.same("values after a replacement", values, 81);
        self.within("the size of a replaced log", self.log_size(folder), 2_580_000..2_700_000);
    }

    fn start_with(&mut self, folder: FolderId, configure: fn(&mut Config)) -> Pid {
        let spec = self.single().folder(folder).configure(configure);
        self.start(spec)
    }

    fn launch_without_log(&mut self, folder: FolderId, error: ErrorKind) -> Pid {
        self.begin();
        self.folder(folder).refusal = Some(Refusal { applies: creates_log, error });
        let spec = self.single().folder(folder);
        self.world.launch(spec)
    }

    /// Lets a disk hang, and watches the first seconds.
    fn hang(&mut self, pid: Pid, folder: FolderId) {
        self.settle();
        let awaits_disk = self.server(pid).awaits_disk();
        self.require(!awaits_disk, "an idle server awaits its disk");

        self.world.set_disk_hung(folder, true);
        let id = self.id(pid);
        self.submit(pid, 0, 10);
        for time in [4_800, 5_200, 8_000] {
            self.run_until(time);
            self.submit(pid, 0, 10);
            let server = self.server(pid);
            let is_ready =
                server.members().iter().any(|member| member.peer.id == id && member.is_ready);
            let awaits_disk = server.awaits_disk();
            let wait = server.disk_wait().as_millis() as u64;

            self.same("readiness with a hung disk", is_ready, time < 5_000);
            self.require(awaits_disk, "a server does not await its hung disk");
            self.within("the wait for a hung disk", wait, time - 2_200..=time);
        }
        self.once(
            "the warning about a hung disk",
            &self.logged(pid, Level::Warn, "does not respond"),
            5_000..5_100,
        );
    }

    fn write_slowly(&mut self, pid: Pid, folder: FolderId, sync: u64, seconds: u64) {
        self.folder(folder).set_slowness(Duration::from_millis(sync));
        for _ in 0..2 * seconds {
            self.submit(pid, 0, 10);
            self.run(500);
        }
        let wait = self.server(pid).disk_wait().as_millis() as u64;
        self.within("the wait for a slow disk", wait, sync..sync + 40);
    }

    /// Writes 50 KB to one key, and returns the size of the log.
    fn overwrite_value(&mut self, pid: Pid, folder: FolderId) -> u64 {
        for _ in 0..50 {
            self.world.write_bytes(pid, 0, 1_000);
        }
        self.run(500);
        self.has_files(folder, &["log", "id"]);
        self.log_size(folder)
    }

    fn log_size(&self, folder: FolderId) -> u64 {
        self.world.folders[folder.0].bytes(File::Log).map_or(0, |log| log.len() as u64)
    }
}

fn short_log(config: &mut Config) {
    config.max_log_entries = 15;
    config.trailing_log_bytes = 0;
}

fn creates_log(operation: &Operation) -> bool {
    *operation == Operation::Create(File::NewLog)
}
