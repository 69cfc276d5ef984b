//! Starts with invalid settings, and with folders that are damaged, foreign or unusable.

use std::io::{self, ErrorKind};

use hamok_server::disk::{File, Operation};
use hamok_server::machine::Machine;
use hamok_server::{Error, Level, Settings};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::stage::ServerStage;
use crate::deployments::folder::Refusal;
use crate::deployments::scripted::runner::tests;
use crate::deployments::spec::{FolderId, Spec};

tests! {
    seeds: 2;
    ServerStage::invalid_settings,
    ServerStage::defective_logs,
    ServerStage::unusable_folders,
    ServerStage::flawed_folders,
}

/// A change of valid settings, and a part of the error that it causes.
type SettingsCase = (fn(&mut Settings), Option<&'static str>);

const OWN: &str = "10.0.0.1:7401";
const OTHER: &str = "10.0.0.2:7401";
const NO_SEEDS: Option<&str> = Some("cannot found a group alone");

/// They apply to a learner at `OWN` with the seed `OTHER`. A learner is refused if it has no other seed than itself.
const LEARNER_CASES: &[SettingsCase] = &[
    (|_| {}, None),
    (|settings| settings.address = "a".repeat(253) + ":1", None),
    (
        |settings| settings.address = "a".repeat(254) + ":1",
        Some("256 bytes exceeds the limit of 255"),
    ),
    (|settings| settings.address = "ada".into(), Some("\"ada:7401\"")),
    (|settings| settings.seeds.push("bob".into()), Some("\"bob:7401\"")),
    (|settings| settings.seeds.push(String::new()), Some("\"server1:7401\"")),
    (|settings| settings.seeds.push(":1".into()), Some("\"server1:7401\"")),
    (|settings| settings.seeds.push("a:1,b:2".into()), Some("\"a:1,b:2\"")),
    (|settings| settings.seeds.push("redis://a:b@c".into()), Some("not shown")),
    (|settings| settings.seeds.push("-----BEGIN".into()), Some("not shown")),
    (|settings| settings.seeds.push("[fe80::1%2]:1".into()), None),
    (|settings| settings.seeds.push(OWN.into()), None),
    (|settings| settings.seeds.clear(), NO_SEEDS),
    (|settings| settings.address = OTHER.into(), NO_SEEDS),
    (|settings| settings.resolves_to = OTHER.parse().ok(), NO_SEEDS),
    (|settings| listen(settings, OTHER, OTHER), NO_SEEDS),
    (|settings| listen(settings, "0.0.0.0:1", "127.0.0.1:1"), NO_SEEDS),
    (|settings| listen(settings, "0.0.0.0:1", "127.0.0.1:2"), None),
    (|settings| listen(settings, "0.0.0.0:7401", OTHER), None),
    (|settings| listen(settings, "127.0.0.1:1", "localhost:1"), NO_SEEDS),
    (|settings| listen(settings, "[::1]:1", "localhost:1"), NO_SEEDS),
    (|settings| listen(settings, OWN, "localhost:7401"), None),
    (Settings::host, NO_SEEDS),
];

/// They apply to a voter without seeds, whose address has no port.
const FOUNDER_CASES: &[SettingsCase] = &[
    (|_| {}, None),
    (|settings| settings.max_servers = Some(1), None),
    (|settings| settings.max_servers = Some(2), NO_SEEDS),
    (Settings::host, Some("\"ada:7401\"")),
];

/// What is wrong with a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Defect {
    FlippedBit,
    HalfOfSnapshot,
    NewerFormat,
    OtherNode,
}

/// What a start must tolerate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flaw {
    MissingId,
    InvalidId,
    ReadOnlyLog,
    TornEnd,
    UnfinishedLog,
    Gap,
}

impl ServerStage {
    fn invalid_settings(&mut self) {
        for case in LEARNER_CASES {
            let mut settings = Spec::new(OWN, &[OTHER.into()]).settings;
            settings.is_voter = false;
            self.try_settings(settings, case);
        }
        for case in FOUNDER_CASES {
            let mut settings = Settings::new("ada");
            settings.is_in_memory = true;
            settings.listens_at = OWN.parse().ok();
            self.try_settings(settings, case);
        }

        let spec = self.single().configure(|config| config.max_log_entries = 0);
        let pid = self.world.launch(spec);
        let error = self.ending(pid);
        self.contains(&error, "max_log_entries");

        // An invitation has the port that the system has chosen.
        let host = self.start(Spec::new(OTHER, &[]).with(|settings| {
            settings.address = "10.0.0.2:0".into();
            settings.host();
        }));
        let invitation =
            self.world.node(host).invitation().map(|invitation| invitation.to_string());
        let expected = format!("hamok:{OTHER}/{}", self.server(host).cluster());
        self.same("the invitation", invitation, Some(expected));
    }

    /// Only a damaged log is set aside, and only if the settings permit it and other servers can replace it.
    fn defective_logs(&mut self) {
        let original = self.used_folder();
        for defect in
            [Defect::FlippedBit, Defect::HalfOfSnapshot, Defect::NewerFormat, Defect::OtherNode]
        {
            for (rejoins, has_seed) in [(false, true), (true, false), (true, true)] {
                let folder = self.world.copy_of(original);
                let reason = self.spoil(folder, defect);
                let mut spec = self.single().folder(folder);
                spec.settings.rejoins_if_damaged = rejoins;
                if has_seed {
                    spec.settings.seeds.push(self.world.address());
                }

                let is_damage = matches!(defect, Defect::FlippedBit | Defect::HalfOfSnapshot);
                if is_damage && rejoins && has_seed {
                    self.set_aside(spec, folder, reason);
                } else {
                    let error = self.refuse(spec, folder, &format!("{}: {reason}", path("log")));
                    self.same(
                        "an error reports damage",
                        matches!(error, Some(Error::Damaged { .. })),
                        is_damage,
                    );
                }
            }
        }
    }

    fn unusable_folders(&mut self) {
        let folder = self.used_folder();
        let other_lobby = format!("{} has the data of another lobby", path("log"));
        let spec = self.single().with(Settings::host);
        self.refuse(spec, folder, &other_lobby);

        let spec = self.single().with(Settings::host);
        let host = self.start(spec);
        let invitation = self.world.node(host).invitation().expect("it hosts a lobby");
        let spec = self.single().with(|settings| settings.join(invitation));
        self.refuse(spec, folder, &other_lobby);

        let error = *self.rng.pick(&[ErrorKind::InvalidData, ErrorKind::ReadOnlyFilesystem]);
        let failing = |applies| Refusal { applies, error };
        let at = |path: &str| format!("{path}: {}", io::Error::from(error));
        let lock = failing(|operation| *operation == Operation::Lock);
        let cases = [
            (failing(|operation| *operation == Operation::CreateFolder), at("data/")),
            (lock, at(&path("lock"))),
            (
                Refusal { error: ErrorKind::WouldBlock, ..lock },
                "another process uses the data folder data/".into(),
            ),
            (
                failing(|operation| matches!(operation, Operation::Read { file: File::Id, .. })),
                at(&path("id")),
            ),
            (
                failing(|operation| matches!(operation, Operation::Read { file: File::Log, .. })),
                at(&path("log")),
            ),
            (failing(|operation| *operation == Operation::Open(File::Log)), at(&path("log"))),
        ];
        for (refusal, text) in cases {
            self.folder(folder).refusal = Some(refusal);
            let spec = self.single();
            self.refuse(spec, folder, &text);
        }
    }

    /// The server keeps its id and its data, and leaves a folder with which it starts again.
    fn flawed_folders(&mut self) {
        let folder = self.used_folder();
        let id = self.file(folder, File::Id);
        let flaws = [
            Flaw::TornEnd,
            Flaw::ReadOnlyLog,
            Flaw::MissingId,
            Flaw::InvalidId,
            Flaw::UnfinishedLog,
            Flaw::Gap,
        ];
        for (key, flaw) in (1..).zip(flaws) {
            self.add_flaw(folder, flaw);
            self.folder(folder).usage = Default::default();
            let spec = self.single().folder(folder);
            let pid = self.start(spec);
            self.same(&format!("keys after {flaw:?}"), self.world.keys(pid), key);
            self.world.write(pid, key);
            self.world.stop(pid);
            self.folder(folder).refusal = None;

            let warnings = self.logged(pid, Level::Warn, "").len();
            self.same(
                &format!("warnings about {flaw:?}"),
                warnings,
                usize::from(matches!(flaw, Flaw::InvalidId | Flaw::Gap)),
            );
            let is_replaced = self.folder(folder).usage.new_log.writes > 0;
            self.same(&format!("a new log after {flaw:?}"), is_replaced, flaw == Flaw::ReadOnlyLog);
            self.same("the stored id", &self.file(folder, File::Id), &id);
            if flaw == Flaw::Gap {
                self.has_files(folder, &["log", "log.damaged", "id"]);
            } else {
                self.has_files(folder, &["log", "id"]);
            }
        }
    }

    pub(super) fn has_files(&mut self, folder: FolderId, expected: &[&str]) {
        let present =
            FILES.into_iter().filter(|file| self.world.folders[folder.0].bytes(*file).is_some());
        let names = Vec::from_iter(present.map(File::name));
        self.same("the files", names.as_slice(), expected);
    }

    fn try_settings(&mut self, mut settings: Settings, (change, expected): &SettingsCase) {
        change(&mut settings);
        let shown = format!("{settings:?}");
        self.contains(&shown, &settings.address);
        self.require(!shown.contains('@'), format_args!("{shown} contains a password"));

        let error = Machine::new(settings, [0; 32]).err().map(|error| error.to_string());
        match (error.as_deref(), *expected) {
            (Some(error), Some(part)) => self.contains(error, part),
            (error, expected) => self.same(&format!("the error of {shown}"), error, expected),
        }
    }

    /// Returns the folder of a server that has stopped. Most of its log is a snapshot.
    fn used_folder(&mut self) -> FolderId {
        let folder = self.world.folder();
        let spec = self.single().folder(folder).configure(|config| config.trailing_log_bytes = 0);
        let pid = self.start(spec);
        self.world.write_bytes(pid, 0, self.rng.between(10_000, 80_000) as usize);
        self.execute(pid, hamok::operating::take_snapshot());
        self.run(500);
        self.world.stop(pid);
        folder
    }

    /// Returns how the text of the error begins.
    fn spoil(&mut self, folder: FolderId, defect: Defect) -> &'static str {
        let mut log = self.file(folder, File::Log).expect("a server has used the folder");
        let middle = log.len() / 2;
        let reason = match defect {
            Defect::FlippedBit => {
                log[self.rng.between(100, middle as u64) as usize] ^= 1 << self.rng.below(8);
                "file damaged at byte"
            }
            Defect::HalfOfSnapshot => {
                log.truncate(middle);
                "incomplete snapshot"
            }
            Defect::NewerFormat => {
                log[0] = 2;
                let checksum = xxh3_64_with_seed(&log[..9], 2).to_le_bytes();
                log[9..13].copy_from_slice(&checksum[..4]);
                "format version 2 at byte 0"
            }
            Defect::OtherNode => {
                self.folder(folder).replace(File::Id, Some(b"7\n".to_vec()));
                "the data belongs to"
            }
        };
        self.folder(folder).replace(File::Log, Some(log));
        reason
    }

    fn add_flaw(&mut self, id: FolderId, flaw: Flaw) {
        let mut log = self.file(id, File::Log).expect("a server has used the folder");
        let folder = &mut self.world.folders[id.0];
        match flaw {
            Flaw::MissingId => folder.replace(File::Id, None),
            Flaw::InvalidId => folder.replace(File::Id, Some(b"seven".to_vec())),
            Flaw::UnfinishedLog => folder.replace(File::NewLog, Some(log)),
            Flaw::ReadOnlyLog => {
                let applies = |operation: &Operation| *operation == Operation::Open(File::Log);
                folder.refusal = Some(Refusal { applies, error: ErrorKind::PermissionDenied });
            }
            Flaw::TornEnd => {
                // The start of the first frame, which has at least 18 bytes.
                log.extend_from_within(..self.rng.between(1, 17) as usize);
                folder.replace(File::Log, Some(log));
            }
            Flaw::Gap => {
                log.resize(log.len() + self.rng.magnitude(13, 9_000) as usize, 0);
                folder.replace(File::Log, Some(log));
            }
        }
    }

    /// The start fails at once, and changes no file.
    fn refuse(&mut self, spec: Spec, folder: FolderId, text: &str) -> Option<Error> {
        let before = FILES.map(|file| self.file(folder, file));
        self.begin();
        let error = self.world.try_start(spec.folder(folder)).err();
        self.contains(&error.as_ref().map(Error::to_string).unwrap_or_default(), text);
        self.within("the time of a refused start", self.elapsed(), ..200);

        let after = FILES.map(|file| self.file(folder, file));
        self.require(
            before == after,
            format_args!("a start has changed its folder, despite {error:?}"),
        );
        error
    }

    fn set_aside(&mut self, spec: Spec, folder: FolderId, reason: &str) {
        let log = self.file(folder, File::Log);
        let pid = self.world.start(spec);
        self.same("the group after damage", self.world.status(pid).group, None);
        self.same("warnings about damage", self.logged(pid, Level::Warn, reason).len(), 1);
        self.require(self.file(folder, File::DamagedLog) == log, "the damaged log was not kept");
        self.world.kill(pid);
    }

    fn file(&self, folder: FolderId, file: File) -> Option<Vec<u8>> {
        self.world.folders[folder.0].bytes(file).map(<[u8]>::to_vec)
    }
}

fn listen(settings: &mut Settings, socket: &str, seed: &str) {
    settings.listens_at = socket.parse().ok();
    settings.seeds = vec![seed.into()];
}

fn path(name: &str) -> String {
    format!("data/{name}")
}

const FILES: [File; 6] =
    [File::Log, File::NewLog, File::DamagedLog, File::LeftLog, File::Id, File::NewId];
