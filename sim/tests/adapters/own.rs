//! An adapter with its own code for files, sockets and the clock, in which a test can plant one mistake.
//!
//! A comment such as `// NoSync` marks the line to which the report of that mistake must lead.

#![expect(clippy::wildcard_enum_match_arm, reason = "each place has only some of the mistakes")]

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{ErrorKind, Read, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use hamok::embedding::{Bootstrap, Envelope, Incarnation, Input, Output, Preceding, Stored, Write};
use hamok::{Config, NodeId, Ticks};
use hamok_sim::adapters::fs::{self, File};
use hamok_sim::adapters::net::{TcpListener, TcpStream};
use hamok_sim::adapters::time::{Instant, SystemTime};
use hamok_sim::adapters::{Adapter, Launch, Node, os, process, thread};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    None,
    NoSync,
    NoSyncOfImage,
    NoSyncOfFolder,
    NoSyncOfParent,
    OldHandle,
    NoLock,
    SameIncarnation,
    TickPerFrame,
    TickPerSlowFrame,
    NoResumed,
    NoSleepOfMachine,
    ClockBeforeSockets,
    SleepsWithWork,
    DropsRest,
    RepeatsFailedSync,
    WritesOnce,
    BlockingConnect,
    BlockingRead,
    FoundsWithoutFile,
    ReadsRealDisk,
    EndsAtReset,
    NeverReconnects,
    LimitsFrames,
    ReplacesInPlace,
    IgnoresReadError,
    KeepsTemporaryFile,
    TicksByDate,
    KeepsRestOfOldFrame,
    SpinsOnWrite,
    LocksAfterReading,
    SyncsEmptyParent,
    NoMarks,
    FalseMark,
}

/// Something unusual that is no mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Habit {
    None,
    /// It changes each byte of its file, so that the simulator finds no write.
    Encrypts,
    /// It only changes the writes with large values.
    Compresses,
    DropsWholeFrames,
    FlushesWhenDropped,
    WaitsAndExitsAfterFailure,
    StoresOnlyNotes,
    /// Each step has one input, and the writes of a frame share a sync.
    SharesSyncs,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Variant {
    pub(crate) mistake: Mistake,
    pub(crate) habit: Habit,
    pub(crate) tick: Duration,
}

impl Variant {
    pub(crate) fn with(mistake: Mistake) -> Self {
        Self { mistake, habit: Habit::None, tick: Duration::from_millis(50) }
    }

    pub(crate) fn correct(habit: Habit) -> Self {
        Self { habit, ..Self::with(Mistake::None) }
    }

    pub(crate) fn adapter(self) -> Adapter {
        Adapter::new(move |launch| run(launch, self)).tick(self.tick)
    }

    fn pack(self, bytes: Vec<u8>) -> Vec<u8> {
        match self.habit {
            // Zeros must stay zeros, since a power cut leaves those.
            Habit::Encrypts => bytes.iter().map(|byte| byte.rotate_left(4)).collect(),
            Habit::Compresses => replace(&bytes, RUN, ESCAPE),
            _ => bytes,
        }
    }

    fn unpack(self, bytes: Vec<u8>) -> Vec<u8> {
        if self.habit == Habit::Compresses {
            replace(&bytes, ESCAPE, RUN)
        } else {
            self.pack(bytes)
        }
    }
}

const RUN: &[u8] = &[b'x'; 64];
/// It has the same length, so that a power cut still zeroes whole sectors of the log. Its first byte differs from
/// the others, so that the byte before it never seems to be its beginning.
const ESCAPE: &[u8] = &{
    let mut bytes = [b'y'; 64];
    bytes[0] = b'z';
    bytes
};

fn replace(mut bytes: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut result = Vec::new();
    while let Some((first, rest)) = bytes.split_first() {
        if let Some(after) = bytes.strip_prefix(from) {
            result.extend(to);
            bytes = after;
        } else {
            result.push(*first);
            bytes = rest;
        }
    }
    result
}

pub(crate) fn run(launch: &Launch, variant: Variant) -> Result<()> {
    let mistake = variant.mistake;
    let mut network = Network::listen(launch, variant)?;
    let mut storage = Storage::open(&launch.folder().join("node"), variant)?;
    let mut node = start(launch, &storage)?;
    if mistake == Mistake::LocksAfterReading {
        storage.lock.lock()?;
    }
    let mut clock = Clock {
        variant,
        last_tick: Instant::now(),
        last_step: SystemTime::now(),
        skips_next: false,
    };

    let (mut inputs, mut outputs) = (Vec::new(), Vec::new());
    loop {
        let early = (mistake == Mistake::ClockBeforeSockets).then(|| clock.ticks());
        network.receive(&mut inputs)?;
        let all = early.unwrap_or_else(|| clock.ticks()).into_iter().chain(inputs.drain(..));
        if variant.habit == Habit::SharesSyncs {
            all.for_each(|input| outputs.extend(node.step(input)));
        } else {
            node.step_all(all, &mut outputs); // TickPerFrame TickPerSlowFrame NoResumed NoSleepOfMachine ClockBeforeSockets TicksByDate
        }

        for output in outputs.drain(..) {
            match output {
                Output::Persist(write) => {
                    let result = storage.persist(&write);
                    if result.is_err() && variant.habit == Habit::WaitsAndExitsAfterFailure {
                        thread::sleep(Duration::from_secs(1));
                        process::exit(1);
                    }
                    result?;
                    inputs.push(Input::Persisted(write.id()));
                }
                Output::Send(envelope) => network.send(&envelope),
                Output::Reply(_) | Output::Event(_) | Output::Remote(_) => {}
            }
        }
        storage.sync_shared()?;
        network.flush();

        let has_work = !inputs.is_empty() || node.idle_ticks() == Ticks::ZERO;
        match mistake {
            Mistake::TickPerSlowFrame if !has_work => thread::sleep(variant.tick),
            Mistake::SleepsWithWork if inputs.is_empty() => thread::sleep(variant.tick), // SleepsWithWork
            _ if !has_work => thread::sleep(Duration::from_millis(16)),
            _ => clock.skips_next = true,
        }
    }
}

fn start(launch: &Launch, storage: &Storage) -> Result<Node> {
    let mistake = storage.variant.mistake;
    let peers = (1..=launch.addresses().len() as u64).map(NodeId::new).collect();
    let bootstrap = match mistake {
        Mistake::FoundsWithoutFile if launch.number() == 1 => Bootstrap::Found,
        Mistake::FoundsWithoutFile => Bootstrap::Join { contacts: peers, voter: true },
        _ => Bootstrap::Discover { peers },
    };
    let incarnation = match mistake {
        Mistake::SameIncarnation => Incarnation::new(launch.number()),
        _ => os::incarnation()?,
    };
    let config = Config::latest(launch.id(), incarnation, bootstrap);

    let log = storage.folder.join("log");
    let exists = if mistake == Mistake::ReadsRealDisk { log.exists() } else { fs::exists(&log)? };
    if !exists {
        return Ok(Node::new(config)?); // FoundsWithoutFile ReadsRealDisk
    }
    let bytes = match fs::read(log) {
        Err(_) if mistake == Mistake::IgnoresReadError => {
            return Ok(Node::new(config)?); // IgnoresReadError
        }
        result => result?,
    };
    let stored = Stored::decode(&storage.variant.unpack(bytes))?;
    Ok(Node::restore(config, stored)?) // SameIncarnation NoLock LocksAfterReading
}

struct Clock {
    variant: Variant,
    last_tick: Instant,
    last_step: SystemTime,
    /// Whether the next step belongs to the same frame.
    skips_next: bool,
}

impl Clock {
    fn ticks(&mut self) -> Vec<Input> {
        let Variant { mistake, tick, .. } = self.variant;
        let is_same_frame = std::mem::take(&mut self.skips_next);
        if matches!(mistake, Mistake::TickPerFrame | Mistake::TickPerSlowFrame) {
            return vec![Input::Tick(Ticks::new(u64::from(!is_same_frame)))];
        }

        let now = SystemTime::now();
        if mistake == Mistake::TicksByDate {
            let elapsed = now.duration_since(self.last_step).unwrap_or_default();
            let ticks = (elapsed.as_nanos() / tick.as_nanos()) as u32;
            self.last_step += tick * ticks;
            return with_pause(ticks > 5, ticks);
        }

        let has_slept = now.duration_since(self.last_step).map_or(true, |time| time > tick * 6);
        self.last_step = now;
        let ticks = (self.last_tick.elapsed().as_nanos() / tick.as_nanos()) as u32;
        self.last_tick += tick * ticks;

        let is_pause = match mistake {
            Mistake::NoResumed => false,
            Mistake::NoSleepOfMachine => ticks > 5,
            _ => ticks > 5 || has_slept,
        };
        with_pause(is_pause, ticks)
    }
}

fn with_pause(is_pause: bool, ticks: u32) -> Vec<Input> {
    let tick = Input::Tick(Ticks::new(ticks.min(5).into()));
    if is_pause { vec![Input::Resumed, tick] } else { vec![tick] }
}

struct Storage {
    variant: Variant,
    folder: PathBuf,
    log: Option<File>,
    preceding: Preceding,
    lock: File,
}

impl Storage {
    fn open(folder: &Path, variant: Variant) -> Result<Self> {
        fs::create_dir_all(folder)?; // NoSyncOfParent
        if variant.mistake == Mistake::SyncsEmptyParent {
            File::open(Path::new("data").parent().expect("it is empty"))?; // SyncsEmptyParent
        }
        if variant.mistake != Mistake::NoSyncOfParent {
            File::open(folder.join(".."))?.sync_all()?;
        }

        let lock = File::create(folder.join("lock"))?;
        if !matches!(variant.mistake, Mistake::NoLock | Mistake::LocksAfterReading) {
            lock.try_lock()?;
        }
        Ok(Self {
            variant,
            folder: folder.to_owned(),
            log: None,
            preceding: Preceding::Synced,
            lock,
        })
    }

    fn persist(&mut self, write: &Write) -> Result<()> {
        let mistake = self.variant.mistake;
        let mut bytes = Vec::new();
        match mistake {
            Mistake::NoMarks => bytes.extend(write.clone().into_frames().flatten()),
            Mistake::FalseMark => write.encode_append(Preceding::Synced, &mut bytes),
            _ => write.encode_append(self.preceding, &mut bytes),
        }
        let bytes = self.variant.pack(bytes);
        if self.variant.habit == Habit::StoresOnlyNotes {
            _ = fs::write(self.folder.join("notes"), "hello");
            return Ok(());
        }
        if write.starts_file() {
            return self.replace(&bytes);
        }

        let log = self.log.as_mut().expect("the first write is an image");
        if mistake == Mistake::WritesOnce {
            _ = log.write(&bytes)?; // WritesOnce
        } else {
            log.write_all(&bytes)?; // NoSync NoMarks FalseMark
        }
        match mistake {
            Mistake::NoSync => {}
            Mistake::RepeatsFailedSync => while log.sync_all().is_err() {}, // RepeatsFailedSync
            _ if self.variant.habit == Habit::SharesSyncs => self.preceding = Preceding::Unsynced,
            _ => log.sync_data()?,
        }
        Ok(())
    }

    fn sync_shared(&mut self) -> Result<()> {
        if std::mem::replace(&mut self.preceding, Preceding::Synced) == Preceding::Unsynced {
            self.log.as_ref().expect("it was written").sync_data()?;
        }
        Ok(())
    }

    fn replace(&mut self, bytes: &[u8]) -> Result<()> {
        let mistake = self.variant.mistake;
        let new =
            self.folder.join(if mistake == Mistake::ReplacesInPlace { "log" } else { "log.new" });
        let mut file = match mistake {
            Mistake::KeepsTemporaryFile => File::create_new(&new)?, // KeepsTemporaryFile
            _ => File::create(&new)?,
        };
        file.write_all(bytes)?; // NoSyncOfImage
        if mistake != Mistake::NoSyncOfImage {
            file.sync_all()?;
        }

        fs::rename(new, self.folder.join("log"))?; // NoSyncOfFolder OldHandle
        if mistake != Mistake::NoSyncOfFolder {
            File::open(&self.folder)?.sync_all()?;
        }
        if mistake != Mistake::OldHandle || self.log.is_none() {
            self.log = Some(file);
        }
        Ok(())
    }
}

struct Network {
    mistake: Mistake,
    habit: Habit,
    listener: TcpListener,
    incoming: Vec<(TcpStream, Vec<u8>)>,
    peers: BTreeMap<NodeId, Peer>,
}

struct Peer {
    address: String,
    socket: Option<os::Socket>,
    unsent: Vec<u8>,
    /// Whether any connection to it has taken bytes.
    has_sent: bool,
    /// The unsent bytes of a frame that has begun. Only one habit counts them.
    rest_of_frame: usize,
    connects_at: Instant,
}

impl Network {
    fn listen(launch: &Launch, Variant { mistake, habit, .. }: Variant) -> Result<Self> {
        let listener = TcpListener::bind(launch.address())?;
        listener.set_nonblocking(true)?;
        let peers = (1..).map(NodeId::new).zip(launch.addresses().into_iter().map(Peer::new));
        Ok(Self { mistake, habit, listener, incoming: Vec::new(), peers: peers.collect() })
    }

    fn receive(&mut self, inputs: &mut Vec<Input>) -> Result<()> {
        while let Ok((stream, _)) = self.listener.accept() {
            stream.set_nonblocking(self.mistake != Mistake::BlockingRead)?;
            self.incoming.push((stream, Vec::new()));
        }

        let limit = if self.mistake == Mistake::LimitsFrames { 64 << 10 } else { usize::MAX };
        for (mut stream, mut received) in std::mem::take(&mut self.incoming) {
            let mut is_open = self.read(&mut stream, &mut received)?;
            while let Some(length) =
                received.first_chunk().map(|it| u32::from_le_bytes(*it) as usize)
            {
                is_open &= length <= limit;
                let Some(bytes) = received.get(4..4 + length).filter(|_| length <= limit) else {
                    break;
                };
                inputs.extend(Envelope::decode(bytes).map(Input::Receive));
                received.drain(..4 + length);
            }
            if is_open {
                self.incoming.push((stream, received));
            }
        }
        Ok(())
    }

    /// Returns whether the connection is still open.
    fn read(&self, stream: &mut TcpStream, received: &mut Vec<u8>) -> Result<bool> {
        let mut buffer = [0; 4096];
        loop {
            let result = stream.read(&mut buffer); // BlockingRead EndsAtReset
            match result {
                Ok(0) => return Ok(false),
                Ok(length) => received.extend(&buffer[..length]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(true),
                Err(error) if self.mistake == Mistake::EndsAtReset => return Err(error.into()),
                Err(_) => return Ok(false),
            }
        }
    }

    fn send(&mut self, envelope: &Envelope) {
        let peer = self.peers.get_mut(&envelope.to()).expect("each node has an address");
        if peer.socket.is_none() && peer.connects_at <= Instant::now() {
            peer.socket = peer.connect(self.mistake).ok();
        }
        if peer.socket.is_some() {
            let bytes = envelope.encode();
            peer.unsent.extend((bytes.len() as u32).to_le_bytes());
            peer.unsent.extend(bytes);
        }
    }

    fn flush(&mut self) {
        for peer in self.peers.values_mut() {
            peer.write(self.mistake, self.habit);
            while self.mistake == Mistake::SpinsOnWrite && peer.has_sent && !peer.unsent.is_empty()
            {
                peer.write(self.mistake, self.habit);
            }
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        if self.habit != Habit::FlushesWhenDropped {
            return;
        }

        let deadline = Instant::now() + Duration::from_millis(100);
        while Instant::now() < deadline {
            thread::sleep(Duration::from_millis(1));
        }
        while self.peers.values().any(|peer| !peer.unsent.is_empty()) {
            self.flush();
        }
    }
}

impl Peer {
    fn new(address: String) -> Self {
        Self {
            address,
            socket: None,
            unsent: Vec::new(),
            has_sent: false,
            rest_of_frame: 0,
            connects_at: Instant::now(),
        }
    }

    fn connect(&self, mistake: Mistake) -> Result<os::Socket> {
        if mistake != Mistake::BlockingConnect {
            return Ok(os::Socket::connect(&self.address));
        }
        let timeout = Duration::from_secs(2);
        let stream = TcpStream::connect_timeout(&self.address.parse()?, timeout)?; // BlockingConnect
        Ok(os::Socket::accepted(stream))
    }

    fn write(&mut self, mistake: Mistake, habit: Habit) {
        let Some(socket) = &mut self.socket else { return };
        let result = socket.write(&self.unsent); // DropsRest SpinsOnWrite
        match result {
            Ok(_) if mistake == Mistake::DropsRest => self.unsent.clear(),
            Ok(taken) => {
                if habit == Habit::DropsWholeFrames {
                    self.keep_begun_frame(taken);
                }
                self.unsent.drain(..taken);
                self.has_sent = true;
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(_) if mistake == Mistake::NeverReconnects && self.has_sent => self.unsent.clear(),
            Err(_) => self.on_failed(mistake),
        }
    }

    fn keep_begun_frame(&mut self, taken: usize) {
        let mut end = self.rest_of_frame;
        while end < taken {
            end += 4 + u32::from_le_bytes(*self.unsent[end..].first_chunk().unwrap()) as usize;
        }
        self.unsent.truncate(end);
        self.rest_of_frame = end - taken;
    }

    fn on_failed(&mut self, mistake: Mistake) {
        self.socket = None;
        self.rest_of_frame = 0;
        if mistake != Mistake::KeepsRestOfOldFrame {
            self.unsent.clear();
        }
        self.connects_at = Instant::now() + Duration::from_millis(100);
    }
}
