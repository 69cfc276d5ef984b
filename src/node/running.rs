//! Creates a node, and runs it.

use alloc::vec::Vec;

use super::Node;
use super::policy::NodePolicy;
use super::step::Trigger;
use crate::config::{Config, ConfigError};
use crate::interface::{Input, Output};
use crate::log::{RestoreError, Stored};
use crate::raft::Raft;
use crate::types::{NodeId, Peer, Ticks};

/// # Create a node
impl Node {
    /// Creates a node without stored state.
    ///
    /// [`Config::incarnation`] must be a new random number, even if the node existed before and has
    /// lost its disk.
    ///
    /// The first [`step`](Node::step) returns a write. The node sends and accepts no messages until
    /// that write is durable.
    ///
    /// # Errors
    ///
    /// If the configuration is invalid.
    pub fn new(config: Config) -> Result<Self, ConfigError> {
        config.validate()?;
        Ok(Self::with_raft(&config, Raft::new(config.clone(), &NodePolicy)))
    }

    /// Restarts a node from its stored state.
    ///
    /// The node first loads its snapshot. When a leader confirms that the later entries are
    /// committed, the node applies them again and emits their events again. [`Status::ready`](crate::operating::Status::ready) is
    /// true when the node has caught up.
    ///
    /// The first [`step`](Node::step) returns a write that replaces the stored file. The node sends
    /// and accepts no messages until that write is durable.
    ///
    /// # Errors
    ///
    /// If the configuration is invalid, or if `stored` is empty, is inconsistent or belongs to
    /// another node. A node whose disk has lost acknowledged entries cannot be restored either:
    /// create it with [`new`](Node::new), as a new incarnation.
    pub fn restore(config: Config, mut stored: Stored) -> Result<Self, RestoreError> {
        stored.needs_image = true;
        Self::resume(config, stored)
    }

    /// Restarts a node like [`restore`](Node::restore), but continues its file instead of replacing
    /// it. So the start needs no disk space for a second file.
    ///
    /// Read `stored` with a [`FileReader`](crate::backup::FileReader). Before you append the first
    /// write:
    ///
    /// 1. Truncate the file to its [valid bytes](crate::backup::Outline::valid_bytes), since a crash
    ///    may have left a part of a write.
    /// 2. Sync the file and its directory, since a killed process may not have done so.
    ///
    /// The first write can still [replace the file](crate::embedding::Write::starts_file), for example after
    /// [`recover`](Node::recover).
    ///
    /// # Errors
    ///
    /// As for [`restore`](Node::restore).
    pub fn resume(config: Config, stored: Stored) -> Result<Self, RestoreError> {
        config.validate().map_err(RestoreError::Config)?;
        let peer = stored.peer().ok_or(RestoreError::Empty)?;
        if peer.id != config.id {
            return Err(RestoreError::WrongNode { stored: peer });
        }
        stored.validate()?;
        let life = stored.life().number().checked_add(1).ok_or(RestoreError::TooManyLives)?;
        // A file that was made from a backup has an incarnation that has not run yet.
        if life > 1 && config.incarnation == peer.incarnation {
            return Err(RestoreError::SameIncarnation);
        }
        let raft = Raft::restore(config.clone(), &NodePolicy, peer, life, stored);
        Ok(Self::with_raft(&config, raft))
    }

    /// Creates the stored state of a new group from one disk of a group that has permanently lost
    /// its majority.
    ///
    /// **This can lose changes.** The new group has exactly the state on the disk:
    ///
    /// - Changes that are not on the disk are lost, even if they were acknowledged.
    /// - Changes that are on the disk take effect, even if they were never committed.
    /// - Operations on a [`RemoteMap`](crate::RemoteMap) whose results are not on the disk are executed again when
    ///   the new group [adopts](crate::RemoteMap::adopt) the map.
    ///
    /// The log and the ids of jobs continue 10¹² later, so that the new group repeats no
    /// id of a lost change. For this, the call applies the whole log, and replaces it by a snapshot.
    ///
    /// To recover a group:
    ///
    /// 1. Stop all nodes of the old group.
    /// 2. Choose the disk whose [`Stored::last`] has the highest term and, if terms are equal, the
    ///    highest index.
    /// 3. Call this method with the content of that disk. `members` must include the disk's node,
    ///    and usually includes no other. It may include new incarnations that are waiting to join.
    /// 4. Start the node with [`restore`](Node::restore) and the returned state.
    /// 5. Erase the other disks. Their nodes can join the new group as new incarnations.
    ///
    /// # Errors
    ///
    /// If `stored` cannot be restored, or if `members` does not include its node or has more than
    /// 63 members.
    pub fn recover(
        stored: Stored,
        members: impl IntoIterator<Item = Peer>,
    ) -> Result<Stored, RestoreError> {
        stored.recover(members).map(crate::backup::continue_later)
    }
}

/// # Run it
impl Node {
    /// Processes an input and returns the outputs to carry out.
    ///
    /// Accepts any input. Invalid input is reported as an [`Event`](crate::events::Event) or a
    /// [`Reply`](crate::embedding::Reply). For every input other than [`Input::Tick`], at most one of the
    /// outputs is an [`Output::Persist`], and it comes first.
    ///
    /// The work of one step is limited. If [`idle_ticks`](Node::idle_ticks) returns 0, continue
    /// with `Input::Tick(Ticks::ZERO)`.
    ///
    /// # Panics
    ///
    /// If an internal invariant is violated, which is always a bug in this library.
    #[must_use]
    pub fn step(&mut self, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        self.step_all([input], &mut outputs);
        outputs
    }

    /// Processes several inputs together, and adds the outputs to carry out to `outputs`.
    ///
    /// This keeps all promises of [`step`](Node::step), and costs much less than as many steps: the
    /// inputs between two ticks cause at most one [`Output::Persist`], and their new log entries are
    /// sent together. Pass everything that has arrived since the last call. If `outputs` is reused,
    /// its memory is, too.
    ///
    /// Start to carry out the outputs in order, before the next call. Writes may finish later.
    pub fn step_all(&mut self, inputs: impl IntoIterator<Item = Input>, outputs: &mut Vec<Output>) {
        let (engine, mut has_accepted) = (self.engine(), false);
        for input in inputs {
            if let Input::Tick(ticks) = input {
                engine.tick(ticks, outputs);
                has_accepted = false;
            } else {
                engine.accept(input);
                has_accepted = true;
            }
        }
        if has_accepted {
            engine.advance(Trigger::OtherInputs, outputs);
        }
    }

    /// Returns the number of ticks until a tick can have an effect.
    ///
    /// The program can sleep for that time, or until there is another input.
    ///
    /// - 0 means that there is work left. Continue with `Input::Tick(Ticks::ZERO)`.
    /// - [`Ticks::FOREVER`] means that ticks have no effect until there is another input.
    #[must_use]
    pub fn idle_ticks(&self) -> Ticks {
        self.0.idle_ticks()
    }

    /// Returns the number of ticks that the node has processed since it was created or restored.
    #[must_use]
    pub fn uptime(&self) -> Ticks {
        self.0.uptime()
    }

    /// Reports that envelopes for the node `to` wait for a slow link, and will arrive.
    ///
    /// `since` is the [`uptime`](Node::uptime) before the step that returned the oldest of them. For
    /// one election timeout, the node does not repeat the entries, commands and events that it has
    /// sent from then on. Report the backlog before each step, as long as the link makes progress.
    ///
    /// Optional, but a transport in which envelopes [overtake](crate::embedding::Envelope::may_overtake) others
    /// sends large values many times without it. A wrong report only delays repetitions. A report does not
    /// count as a response of the peer, so it confirms no lock, read or quorum.
    pub fn report_backlog(&mut self, to: NodeId, since: Ticks) {
        self.engine().raft.on_backlog(to, since.get());
    }

    /// Returns the number of ticks after which this process must stop using its [locks](crate::Lock), unless
    /// the node receives another confirmation.
    ///
    /// Adapters need this to read a lock between two steps, when ticks may have passed that the node
    /// has not received.
    #[must_use]
    pub fn locks_confirmed_for(&self) -> Ticks {
        self.0.locks_confirmed_for()
    }

    /// Stops reporting the [locks](crate::Lock) of this process as held, until the group confirms them again.
    ///
    /// This is [`Input::Resumed`] without a step; the next step emits its events. Adapters call it
    /// before a read if more time has passed than [`locks_confirmed_for`](Node::locks_confirmed_for).
    pub fn suspend_locks(&mut self) {
        self.engine().raft.on_resumed();
    }

    /// Lets a panic in a codec fail one request, instead of the step.
    ///
    /// The node calls codecs to compare types, and to compare stored values with those of conditions.
    /// `guard` must call its argument, and catch a panic with `std::panic::catch_unwind`.
    pub fn guard_codecs(&mut self, guard: fn(&mut dyn FnMut())) {
        self.engine().pending.codec_guard = Some(guard);
    }
}
