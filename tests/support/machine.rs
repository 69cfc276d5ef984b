//! One machine: a node and its disk.

use std::collections::VecDeque;

use hamok::embedding::{
    Incarnation, Input, Output, Peer, Preceding, RestoreError, Stored, Write, WriteId,
};
use hamok::{Config, Node, Ticks};

pub(crate) struct Machine {
    pub(crate) config: Config,
    node: Option<Node>,
    disk: Disk,
    /// The result of a recovery, which the next start uses instead of the disk.
    recovered: Option<Stored>,
    /// A copy of the file.
    backup: Vec<Vec<u8>>,
    /// The number of starts.
    starts: u64,
    speed: Speed,
    /// The number of ticks that have passed on this machine.
    clock: u64,
}

/// When a disk confirms a write.
#[derive(Clone, Copy)]
pub(crate) enum Speed {
    /// At once.
    Fast,
    /// This many ticks after the write was issued.
    Slow(u64),
    /// When the script confirms it.
    Paused,
}

/// The records of a file, and the unconfirmed writes, each with the tick at which it was issued.
#[derive(Default)]
struct Disk {
    file: Vec<Vec<u8>>,
    unconfirmed: VecDeque<(u64, Write)>,
}

impl Machine {
    pub(crate) fn new(config: Config) -> Self {
        Self {
            config,
            node: None,
            disk: Disk::default(),
            recovered: None,
            backup: Vec::new(),
            starts: 0,
            speed: Speed::Fast,
            clock: 0,
        }
    }

    pub(crate) fn node(&self) -> Option<&Node> {
        self.node.as_ref()
    }

    /// Restores the node from its disk, or creates a new one if the disk is empty.
    pub(crate) fn start(&mut self) -> Result<(), RestoreError> {
        assert!(self.node.is_none(), "{} is already running", self.config.id);
        let mut config = self.config.clone();
        self.starts += 1;
        if !self.disk.file.is_empty() {
            // A restart keeps its incarnation, but the number must be a new one.
            config.incarnation = Incarnation::new(config.incarnation.get() + (self.starts << 16));
        }
        let node = if let Some(recovered) = self.recovered.take() {
            Node::restore(config, recovered)?
        } else if self.disk.file.is_empty() {
            Node::new(config).expect("a script's configuration is valid")
        } else {
            Node::restore(config, self.stored())?
        };
        self.node = Some(node);
        Ok(())
    }

    pub(crate) fn end_follower_commit(&mut self) {
        self.node.as_mut().expect("the node runs").set_follower_commit(false);
    }

    /// Stops the node and returns its lost writes. The first `kept` unconfirmed writes reach the
    /// file, and half of the next one if `torn`.
    pub(crate) fn crash(&mut self, kept: usize, torn: bool) -> Vec<Write> {
        assert!(self.node.take().is_some(), "{} is not running", self.config.id);
        assert!(kept <= self.disk.unconfirmed.len(), "fewer than {kept} unconfirmed writes");
        for _ in 0..kept {
            self.disk.perform();
        }
        let lost: Vec<Write> = self.disk.unconfirmed.drain(..).map(|(_, write)| write).collect();
        if let Some(write) = lost.first().filter(|write| torn && !write.starts_file()) {
            let mut bytes = Vec::new();
            write.encode_append(Preceding::Synced, &mut bytes);
            self.disk.file.push(bytes[..bytes.len() / 2].to_vec());
        }
        lost
    }

    /// Erases the disk. The next start is a new incarnation.
    pub(crate) fn wipe(&mut self) {
        assert!(self.node.is_none(), "{} is still running", self.config.id);
        self.disk = Disk::default();
        self.config.incarnation = Incarnation::new(self.config.incarnation.get() + 1);
    }

    /// Copies the file.
    pub(crate) fn back_up(&mut self) {
        self.backup = self.disk.file.clone();
    }

    /// Replaces the file by its copy.
    pub(crate) fn restore_backup(&mut self) {
        assert!(self.node.is_none(), "{} is still running", self.config.id);
        assert!(!self.backup.is_empty(), "there is no copy of the file of {}", self.config.id);
        self.disk.file = self.backup.clone();
    }

    /// Removes the last `count` records from the file, although the disk confirmed them.
    pub(crate) fn lose_records(&mut self, count: usize) {
        assert!(self.node.is_none(), "{} is still running", self.config.id);
        let kept = self.disk.file.len().checked_sub(count);
        self.disk.file.truncate(kept.expect("the file has at least that many records"));
    }

    /// Makes the next start found a new group with these members.
    pub(crate) fn recover(&mut self, members: Vec<Peer>) -> Result<(), RestoreError> {
        assert!(self.node.is_none(), "{} is still running", self.config.id);
        self.recovered = Some(Node::recover(self.stored(), members)?);
        Ok(())
    }

    /// The contents of the disk, as a restart reads them.
    pub(crate) fn stored(&self) -> Stored {
        let file = self.disk.file.concat();
        Stored::decode(&file).expect("a crash leaves a readable file")
    }

    pub(crate) fn set_speed(&mut self, speed: Speed) {
        self.speed = speed;
    }

    /// Runs one step of the node. Returns nothing if the node is not running.
    pub(crate) fn step(&mut self, input: Input) -> Vec<Output> {
        if let Input::Tick(ticks) = &input {
            self.clock += ticks.get();
        }
        let outputs = self.node.as_mut().map_or_else(Vec::new, |node| node.step(input));
        for output in &outputs {
            if let Output::Persist(write) = output {
                self.disk.unconfirmed.push_back((self.clock, write.clone()));
            }
        }
        outputs
    }

    /// The input that the node needs next without any action by the script: a confirmed write, or a
    /// tick to continue remaining work.
    pub(crate) fn next_input(&mut self) -> Option<Input> {
        if let Some(id) = self.confirm_due() {
            return Some(Input::Persisted(id));
        }
        let work_remains = self.node.as_ref()?.idle_ticks() == Ticks::ZERO;
        work_remains.then_some(Input::Tick(Ticks::ZERO))
    }

    /// Confirms the next `count` writes, or all of them.
    pub(crate) fn confirm(&mut self, count: Option<usize>) -> Option<Input> {
        let count = count.unwrap_or(self.disk.unconfirmed.len());
        let last = (0..count).filter_map(|_| self.disk.perform()).last()?;
        Some(Input::Persisted(last))
    }

    /// Fails the next write and discards all later ones.
    pub(crate) fn fail_write(&mut self) -> Input {
        let (_, write) = self.disk.unconfirmed.pop_front().expect("a write is unconfirmed");
        self.disk.unconfirmed.clear();
        Input::PersistFailed(write.id())
    }

    fn confirm_due(&mut self) -> Option<WriteId> {
        let issued = self.disk.unconfirmed.front()?.0;
        match self.speed {
            Speed::Paused => None,
            Speed::Slow(ticks) if self.clock < issued + ticks => None,
            Speed::Slow(_) | Speed::Fast => self.disk.perform(),
        }
    }
}

impl Disk {
    fn perform(&mut self) -> Option<WriteId> {
        let (_, write) = self.unconfirmed.pop_front()?;
        if write.starts_file() {
            self.file.clear();
        }
        let id = write.id();
        self.file.extend(write.into_frames());
        Some(id)
    }
}
