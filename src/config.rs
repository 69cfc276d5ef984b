//! The configuration of a node.

mod error;
mod limits;

use alloc::vec::Vec;

pub use self::error::ConfigError;
use self::error::MAX_TICKS;
pub use self::limits::{RemoteQueueLimits, SessionLimits};
use crate::types::{
    Bytes, Incarnation, MAX_ENTRY_BYTES, MAX_MEMBERS, MAX_METADATA_BYTES, NodeId,
    OLDEST_RUNNING_VERSION, Ticks, Versions,
};

/// The configuration of a node.
///
/// Create it with [`Config::latest`], then change the fields that need other values. All durations are
/// in ticks. All nodes of a group should use the same durations; different ones are safe, but may
/// cause unnecessary elections.
///
/// [`lock_timeout`](Config::lock_timeout), [`sessions`](Config::sessions) and
/// [`remote_queue`](Config::remote_queue) become part of the replicated state when a node founds a
/// group. Other nodes ignore their own values.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Config {
    /// The id of this node.
    pub id: NodeId,
    /// A fresh random number for each start.
    ///
    /// [`Node::new`](crate::Node::new) uses it as the incarnation of the node.
    /// [`Node::restore`](crate::Node::restore) keeps the stored incarnation. It uses this number to
    /// mark the new [`Life`](crate::embedding::Life), so that peers detect a node that was restored from an old
    /// copy of its disk. With the stored incarnation, the restore [fails](crate::embedding::RestoreError::SameIncarnation).
    pub incarnation: Incarnation,
    /// How the node becomes part of a group when it starts for the first time.
    pub bootstrap: Bootstrap,
    /// The seed of the hash of keys, and of the random number generator. Default 0.
    ///
    /// If untrusted clients choose keys, use a secret random number for each start, as `hamok-tokio`
    /// does. A client that knows the seed can choose keys whose hashes collide, which slows every call
    /// on their collection. The hash is XXH3, which is not cryptographic. Do not use the number of
    /// [`incarnation`](Config::incarnation) as a secret seed: all members see the incarnation.
    ///
    /// The nodes of a group may have different seeds. Results, the order of iteration, snapshots and
    /// digests do not depend on the seed. The generator combines it with the node's identity.
    pub seed: u64,
    /// The minimum time without a message from the leader before a follower starts an election. The
    /// actual timeout is random, and less than twice this value. Default 10.
    pub election_timeout: Ticks,
    /// The interval between heartbeats of a leader. It must be less than `election_timeout`.
    /// Default 2.
    pub heartbeat_interval: Ticks,
    /// The timeout of requests that do not [set their own](crate::embedding::Request::with_timeout). Default
    /// 50.
    pub request_timeout: Ticks,
    /// The maximum size of the log entries in one message. A single larger entry is sent by itself.
    /// At most 16 MiB; default 64 KiB.
    pub max_message_bytes: u64,
    /// The maximum size of unacknowledged log entries per follower, and of its commands that wait at the
    /// leader for earlier ones. Those commands may always have 1 KiB. Default 1 MiB.
    ///
    /// Without faults, the [order of calls](crate::manual::guarantees#order-of-calls) adds nothing to the log. If a
    /// command is lost on its way to the leader, the later calls of its node wait for an election timeout, and the
    /// commands among them may be logged twice. After the first lost or reordered command, the leader sorts that
    /// node's commands, up to this size. Later reordering then delays a call only until the earlier ones have
    /// arrived.
    pub max_inflight_bytes: u64,
    /// The maximum number of unacknowledged messages with log entries per follower. Default 64.
    pub max_inflight_messages: u64,
    /// The maximum size of a command. At most 16 MiB; default 1 MiB.
    ///
    /// Results of external stores are commands, too. A larger result is replaced by
    /// [`RemoteAnswer::TooLarge`](crate::stores::RemoteAnswer::TooLarge).
    pub max_entry_bytes: u64,
    /// The maximum size of entries that are not committed, or not durable on the leader itself. A
    /// leader that reaches it refuses commands. Default 4 MiB.
    pub max_uncommitted_bytes: u64,
    /// The maximum number of pending requests on this node. Default 1,024.
    ///
    /// Requests on remote maps are counted separately, with the same limits for their number and
    /// size. An external store that does not respond therefore blocks no other requests.
    pub max_pending_requests: u64,
    /// The maximum size of names, keys and values in pending requests on this node. A larger
    /// request is accepted if no other is pending. Default 8 MiB.
    ///
    /// Partial results of a call that was split count, too. A call that reaches the limit ends as
    /// [`Outcome::Partial`](crate::embedding::Outcome::Partial).
    pub max_pending_bytes: u64,
    /// The maximum number of published events that one subscriber has not acknowledged, until their timeout.
    /// As many events can wait until this node has caught up. Default 4,096.
    pub max_pending_events: u64,
    /// The maximum size of the names and payloads of those events. A larger event is accepted if no
    /// other is pending. Default 8 MiB.
    pub max_pending_event_bytes: u64,
    /// The maximum number of pending linearizable reads of all nodes on a leader. Default 4,096.
    pub max_pending_reads: u64,
    /// The approximate amount of work per step: bytes of log entries to apply, plus 32 per
    /// resulting change; bytes of a snapshot to take or load; and bytes of operations to send to
    /// external stores. Default 128 KiB.
    ///
    /// The remaining work continues with the next input. Only the removal of all subscriptions of a
    /// node is not divided.
    pub step_budget_bytes: u64,
    /// The size of applied log entries at which the node takes a snapshot. Default 8 MiB.
    ///
    /// The log first has to become as large as the last snapshot. So each entry causes a constant
    /// amount of writing, however large the state is. The log takes up to three times the larger of
    /// this limit and that snapshot, and the file also contains the snapshot. If a node crashes before
    /// an image has replaced its file, it restores a longer log, and keeps it until its next snapshot.
    ///
    /// A node stores its data once, since the live state shares the memory of the latest snapshot. While a new
    /// snapshot is written, data that has changed since the last one is in memory twice. The memory of removed and
    /// replaced data is released when that snapshot is complete. A node also takes a snapshot when half of its data
    /// was removed.
    ///
    /// A running `read`, an export and a backup copy nothing. But until they end, the node keeps the former values
    /// of all entries that change, or that it writes to a new snapshot. Replies and events share no memory, so a
    /// program can keep them.
    pub max_log_bytes: u64,
    /// The number of applied log entries at which the node takes a snapshot, if they are also as
    /// large as the last one. Default 65,536.
    pub max_log_entries: u64,
    /// The size of log entries to keep after a snapshot covers them, so that slightly slower
    /// followers do not need the snapshot. Default 1 MiB.
    pub trailing_log_bytes: u64,
    /// The approximate size of a snapshot chunk. Each message contains one chunk, and each step
    /// writes or loads at least one. At most 16 MiB; default 32 KiB.
    ///
    /// All nodes should use the same value. Otherwise a new leader cannot resume the transfer of a
    /// snapshot that another leader started.
    pub snapshot_chunk_bytes: u64,
    /// The maximum size of a snapshot that the node accepts from a leader. Default 1 GiB.
    pub max_snapshot_bytes: u64,
    /// The first [limit of the state](crate::operating::set_state_limit) of a group that this node founds. By default,
    /// it is three quarters of `max_snapshot_bytes`, unless that is below 100. It has no effect on a group that
    /// exists.
    pub state_limit: Option<u64>,
    /// The nodes that may join the group while this node is the leader. Default
    /// [`Admission::Open`].
    pub admission: Admission,
    /// Data about this node for the other members, such as its address. At most 1 KiB; default
    /// empty.
    ///
    /// It is part of the group's [`Configuration`](crate::operating::Configuration). If it differs after a
    /// restart, the node updates it there.
    ///
    /// With a [table of addresses](crate::manual::bare_core#addresses), a node can join through any member, also with
    /// `Admission::Manual`, and even if a firewall lets only replies through to it. That table has no address for a
    /// founder that has not published its metadata yet, or for a member that `remove_after` has removed.
    pub metadata: Bytes,
    /// The priority of this node in elections. Default [`Priority::Normal`].
    pub priority: Priority,
    /// Whether this node, as a follower, commits its writes by itself. Default `false`.
    ///
    /// A write then takes one round trip to the leader instead of two. That is worthwhile from a round trip
    /// of a few milliseconds on. Servers and lobbies also do it without this setting, once they measure 5 ms.
    ///
    /// It applies where this node and the leader are a majority: with two or three voters, and not during
    /// a change of the members. The leader needs no setting, and the group no format version.
    /// [`Counters::commits_as_follower`](crate::operating::Counters::commits_as_follower) shows the effect.
    ///
    /// All guarantees remain. But the leader applies such a write half a round trip after this node has
    /// acknowledged it:
    ///
    /// - A local read on the leader can miss the write, like one on any other node. So can an event that the
    ///   leader publishes miss a new subscription.
    /// - Linearizable reads, and the start of another node, wait until the leader has committed the write, or until
    ///   this node reports that it has not stored it yet. If this node is silent or has restarted, they wait
    ///   for the disk of a follower. Like writes, they then time out while no such disk works.
    pub follower_commit: bool,
    /// The time after which a leader demotes an unresponsive voter to a learner, until it responds
    /// again. Voters are demoted one at a time. Default `None`, which disables demotion.
    pub demote_after: Option<Ticks>,
    /// The time after which a leader removes an unresponsive member from the group. Members are
    /// removed one at a time, and voters only while there are more than `min_voters`. At least
    /// `election_timeout`; default `None`, which disables removal.
    ///
    /// The group remembers the last 63 members that it removed in this way. When such a member
    /// returns, it joins again by itself in its former role, regardless of `admission`, and its
    /// subscriptions are active again, unless it has restarted. A longer time than `demote_after`
    /// keeps a demoted member in the group for a while, with its metadata and subscriptions. With a
    /// shorter one, no voter is demoted.
    ///
    /// To return, the member must reach one of the members that it has stored, or a contact in its
    /// `bootstrap`. A member that was removed before the last 63 must call [`join`](crate::operating::join). If a
    /// member must not return, also remove it with [`change_members`](crate::operating::change_members).
    pub remove_after: Option<Ticks>,
    /// The minimum number of voters that remain after a demotion by `demote_after` or a removal by
    /// `remove_after`. Default 3.
    pub min_voters: u64,
    /// The latest format version that this node accepts. At least 8; default [`Config::LATEST_VERSION`].
    ///
    /// The group switches to a version once all members respond and accept it, and never switches back. Only the
    /// switch of an [older group](crate::manual::upgrades#older-data) to version 8 ignores silent members. A new group
    /// begins with the version of its founder.
    ///
    /// Numbers above the latest are only for tests of rolling upgrades. Do not keep their data: a later
    /// release gives them another meaning.
    pub newest_version: u8,
    /// The latest format version of a group that this node founds. Only for simulations, in which 1 stands for a
    /// server of release 0.1.6, and permits any `newest_version`.
    #[doc(hidden)]
    pub founding_version: u8,
    /// The version of the types that your program stores in collections. Default 0.
    ///
    /// Increase it if an earlier version of the program could not read the new values. Once all members
    /// support a version and respond, the group changes to it, and never returns to an earlier one.
    /// [`Node::schema_version`](crate::Node::schema_version) returns the group's version. Write values
    /// in its form.
    ///
    /// A node with an earlier version than the group cannot join. If it already is a member, it
    /// [halts](crate::operating::Status::halted).
    pub schema_version: u32,
    /// The time after which a member that does not respond loses its [locks](crate::Lock) and the
    /// entries that it [owns](crate::Map::owned). Fixed when the group is founded. At least twice the
    /// election timeout; default 100.
    ///
    /// Its own node stops reporting its locks as held after half of this time. To keep them during a
    /// change of the leader, use at least 6 times the election timeout.
    pub lock_timeout: Ticks,
    /// Limits for client sessions. Fixed when the group is founded.
    pub sessions: SessionLimits,
    /// Limits for the queue of each remote map. Fixed when the group is founded.
    pub remote_queue: RemoteQueueLimits,
    /// The time before the first retry of a call that an external store did not answer or refused.
    /// It doubles with each further retry. Default 2.
    ///
    /// It is also the time before a leader retries to commit the result of a call after its log was
    /// full.
    pub remote_retry: Ticks,
    /// The maximum time between retries of a call to an external store. Default 100.
    pub max_remote_retry: Ticks,
    /// The maximum number of concurrent calls of this node that change external stores. There is at
    /// most one per remote map. Default 1,024.
    pub max_remote_calls: u64,
    /// Whether the external store of this node executes [batches](crate::stores::RemoteBatch). Default false; `hamok-tokio`
    /// asks its store instead.
    ///
    /// A leader makes batches only while all members have this setting. A batch has
    /// at most about `step_budget_bytes`. With this setting, reads of one step also share their calls.
    pub store_executes_batches: bool,
    /// The maximum number of keys in a command. A bulk call with more keys is split into several
    /// commands and is not atomic. Default 0, which sets no limit.
    pub max_keys: u64,
    /// The maximum number of values in a command, like `max_keys`. Default 0, which sets no limit
    /// except that a command removes at most 1,024 values from a queue.
    pub max_values: u64,
    /// Whether to emit [`Event::Difference`](crate::events::Event::Difference) after a snapshot replaced
    /// the collections. Default `false`.
    pub report_differences: bool,
    /// Whether to emit verbose [events](crate::events::Event). Default `false`.
    pub verbose: bool,
}

/// How a node becomes part of a group when it starts for the first time.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Bootstrap {
    /// Found a group with this node as its only member.
    Found,
    /// Join an existing group. The node retries until it is a member.
    ///
    /// After it was removed, it joins again only by [`join`](crate::operating::join), unless it was removed
    /// because it did not respond. See [`Config::remove_after`].
    Join {
        /// Members of the group. At least one must be reachable.
        contacts: Vec<NodeId>,
        /// Whether to become a voter after catching up. Otherwise the node remains a learner.
        voter: bool,
    },
    /// Found a group together with other new nodes, or join their group if one of them already has
    /// one.
    ///
    /// The node with the lowest id founds the group once *every* listed peer has confirmed that it
    /// has no group. A majority would not be enough: if two nodes of a group of three lost their
    /// disks, they would found a new group and lose the data of the third.
    Discover {
        /// The other nodes. The list may include this node.
        peers: Vec<NodeId>,
    },
}

/// The nodes that a leader admits to the group without a decision by the application.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Admission {
    /// All nodes.
    Open,
    /// Only the listed nodes.
    Only(Vec<NodeId>),
    /// No nodes. The leader emits [`Event::JoinRequested`](crate::events::Event::JoinRequested), and the
    /// application may add the node by [`change_members`](crate::operating::change_members).
    Manual,
}

/// The priority of a node in elections.
///
/// To prevent a node from ever becoming leader, make it a learner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Priority {
    /// The node starts an election after an election timeout.
    Normal,
    /// The node starts an election only after several election timeouts without a leader. As
    /// leader, it transfers leadership as soon as another voter has caught up.
    Low,
}

impl Config {
    /// Returns the time after which a wait for an external store is a problem.
    pub(crate) fn store_patience(&self) -> u64 {
        self.max_remote_retry.get().max(3 * self.election_timeout.get())
    }

    /// The latest format version of this library, for [`newest_version`](Config::newest_version).
    ///
    /// [The manual](crate::manual::upgrades#format-versions) describes when a group switches to it.
    pub const LATEST_VERSION: u8 = 9;

    /// Creates a configuration with default values and the latest format version.
    ///
    /// ```
    /// use hamok::embedding::{Bootstrap, Incarnation};
    /// use hamok::{Config, NodeId};
    ///
    /// let config = Config::latest(NodeId::new(1), Incarnation::new(7), Bootstrap::Found);
    /// assert_eq!(config.newest_version, Config::LATEST_VERSION);
    /// ```
    #[must_use]
    pub fn latest(id: NodeId, incarnation: Incarnation, bootstrap: Bootstrap) -> Self {
        Self {
            id,
            incarnation,
            bootstrap,
            seed: 0,
            election_timeout: Ticks::new(10),
            heartbeat_interval: Ticks::new(2),
            request_timeout: Ticks::new(50),
            max_message_bytes: 64 << 10,
            max_inflight_bytes: 1 << 20,
            max_inflight_messages: 64,
            max_entry_bytes: 1 << 20,
            max_uncommitted_bytes: 4 << 20,
            max_pending_requests: 1024,
            max_pending_bytes: 8 << 20,
            max_pending_events: 4096,
            max_pending_event_bytes: 8 << 20,
            max_pending_reads: 4096,
            step_budget_bytes: 128 << 10,
            max_log_bytes: 8 << 20,
            max_log_entries: 1 << 16,
            trailing_log_bytes: 1 << 20,
            snapshot_chunk_bytes: 32 << 10,
            max_snapshot_bytes: 1 << 30,
            state_limit: None,
            admission: Admission::Open,
            metadata: Bytes::default(),
            priority: Priority::Normal,
            follower_commit: false,
            demote_after: None,
            remove_after: None,
            min_voters: 3,
            newest_version: Self::LATEST_VERSION,
            founding_version: Self::LATEST_VERSION,
            schema_version: 0,
            lock_timeout: DEFAULT_LOCK_TIMEOUT,
            sessions: SessionLimits::default(),
            remote_queue: RemoteQueueLimits::default(),
            remote_retry: Ticks::new(2),
            max_remote_retry: Ticks::new(100),
            max_remote_calls: 1024,
            store_executes_batches: false,
            max_keys: 0,
            max_values: 0,
            report_differences: false,
            verbose: false,
        }
    }

    /// Returns the limit of the state of a group that this node founds.
    #[must_use]
    pub fn first_state_limit(&self) -> u64 {
        self.state_limit.unwrap_or(self.max_snapshot_bytes - self.max_snapshot_bytes.div_ceil(4))
    }

    /// Returns false if `max_snapshot_bytes` is too small for any data. A limit would then only stop its writes.
    pub(crate) fn has_first_limit(&self) -> bool {
        self.state_limit.is_some() || self.max_snapshot_bytes >= 100
    }

    /// Returns the latest versions that the node supports.
    pub(crate) fn versions(&self) -> Versions {
        Versions { format: self.newest_version, schema: self.schema_version }
    }

    pub(crate) fn validate(&self) -> Result<(), ConfigError> {
        let at_least_one = [
            ("election_timeout", self.election_timeout.get()),
            ("heartbeat_interval", self.heartbeat_interval.get()),
            ("request_timeout", self.request_timeout.get()),
            ("max_message_bytes", self.max_message_bytes),
            ("max_inflight_bytes", self.max_inflight_bytes),
            ("max_inflight_messages", self.max_inflight_messages),
            ("max_entry_bytes", self.max_entry_bytes),
            ("max_uncommitted_bytes", self.max_uncommitted_bytes),
            ("max_pending_requests", self.max_pending_requests),
            ("max_pending_bytes", self.max_pending_bytes),
            ("max_pending_events", self.max_pending_events),
            ("max_pending_event_bytes", self.max_pending_event_bytes),
            ("max_pending_reads", self.max_pending_reads),
            ("step_budget_bytes", self.step_budget_bytes),
            ("max_log_bytes", self.max_log_bytes),
            ("max_log_entries", self.max_log_entries),
            ("snapshot_chunk_bytes", self.snapshot_chunk_bytes),
            ("max_snapshot_bytes", self.max_snapshot_bytes),
            ("min_voters", self.min_voters),
            ("founding_version", u64::from(self.founding_version)),
            ("demote_after", self.demote_after.map_or(1, Ticks::get)),
            ("remote_queue.operations", self.remote_queue.operations),
            ("remote_queue.bytes", self.remote_queue.bytes),
            ("remote_retry", self.remote_retry.get()),
            ("max_remote_retry", self.max_remote_retry.get()),
            ("max_remote_calls", self.max_remote_calls),
            ("sessions.window", self.sessions.window),
            ("sessions.lifetime_entries", self.sessions.lifetime_entries),
        ];
        if let Some((field, _)) = at_least_one.into_iter().find(|(_, value)| *value == 0) {
            return Err(ConfigError::Zero { field });
        }
        let oldest = self.founding_version.min(OLDEST_RUNNING_VERSION);
        if self.newest_version < oldest {
            return Err(ConfigError::VersionTooOld { oldest });
        }
        self.validate_times()?;
        self.validate_sizes()?;
        self.validate_bootstrap()
    }

    fn validate_times(&self) -> Result<(), ConfigError> {
        let times = [
            ("election_timeout", self.election_timeout),
            ("request_timeout", self.request_timeout),
            ("demote_after", self.demote_after.unwrap_or_default()),
            ("remove_after", self.remove_after.unwrap_or_default()),
            ("lock_timeout", self.lock_timeout),
            ("remote_retry", self.remote_retry),
            ("max_remote_retry", self.max_remote_retry),
        ];
        if let Some((field, _)) = times.into_iter().find(|(_, ticks)| ticks.get() > MAX_TICKS) {
            return Err(ConfigError::TooLong { field });
        }
        if self.heartbeat_interval >= self.election_timeout {
            return Err(ConfigError::HeartbeatTooLong {
                heartbeat: self.heartbeat_interval,
                election: self.election_timeout,
            });
        }
        if let Some(removal) = self.remove_after.filter(|ticks| *ticks < self.election_timeout) {
            let election = self.election_timeout;
            return Err(ConfigError::RemovalTooEarly { removal, election });
        }
        if self.lock_timeout.get() < 2 * self.election_timeout.get() {
            let (lock, election) = (self.lock_timeout, self.election_timeout);
            return Err(ConfigError::LockTimeoutTooShort { lock, election });
        }
        Ok(())
    }

    fn validate_sizes(&self) -> Result<(), ConfigError> {
        if self.max_entry_bytes > MAX_ENTRY_BYTES {
            return Err(ConfigError::EntryTooLarge { limit: MAX_ENTRY_BYTES });
        }
        if self.max_message_bytes.max(self.snapshot_chunk_bytes) > MAX_ENTRY_BYTES {
            return Err(ConfigError::MessageTooLarge { limit: MAX_ENTRY_BYTES });
        }
        if self.sessions.max_reply_bytes > MAX_ENTRY_BYTES {
            return Err(ConfigError::RepliesTooLarge { limit: MAX_ENTRY_BYTES });
        }
        if self.sessions.max_sessions < 2 {
            return Err(ConfigError::TooFewSessions);
        }
        if self.sessions.window < self.max_pending_requests {
            return Err(ConfigError::WindowTooSmall {
                window: self.sessions.window,
                pending: self.max_pending_requests,
            });
        }
        if self.metadata.len_u64() > MAX_METADATA_BYTES {
            return Err(ConfigError::MetadataTooLong { bytes: self.metadata.len_u64() });
        }
        Ok(())
    }

    fn validate_bootstrap(&self) -> Result<(), ConfigError> {
        let (Bootstrap::Discover { peers: listed } | Bootstrap::Join { contacts: listed, .. }) =
            &self.bootstrap
        else {
            return Ok(());
        };
        // The list need not include this node.
        if listed.len() >= MAX_MEMBERS {
            let listed = listed.len() as u64;
            return Err(ConfigError::TooManyPeers { listed, limit: MAX_MEMBERS as u64 - 1 });
        }
        let joins = matches!(self.bootstrap, Bootstrap::Join { .. });
        if joins && listed.iter().all(|id| *id == self.id) {
            return Err(ConfigError::NoContacts);
        }
        Ok(())
    }
}

/// The default of [`Config::lock_timeout`].
pub(crate) const DEFAULT_LOCK_TIMEOUT: Ticks = Ticks::new(100);

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;

    fn config() -> Config {
        Config::latest(NodeId::new(1), Incarnation::new(1), Bootstrap::Found)
    }

    fn ids(count: u64) -> Vec<NodeId> {
        (1..=count).map(NodeId::new).collect()
    }

    #[test]
    fn invalid_values_are_rejected() {
        type Change = fn(&mut Config);
        let limit = MAX_ENTRY_BYTES;
        let (heartbeat, election) = (Ticks::new(10), Ticks::new(10));
        let cases: [(Change, ConfigError); 18] = [
            (
                |config| config.max_inflight_bytes = 0,
                ConfigError::Zero { field: "max_inflight_bytes" },
            ),
            (
                |config| config.demote_after = Some(Ticks::ZERO),
                ConfigError::Zero { field: "demote_after" },
            ),
            (|config| config.sessions.window = 0, ConfigError::Zero { field: "sessions.window" }),
            (
                |config| config.remote_queue.bytes = 0,
                ConfigError::Zero { field: "remote_queue.bytes" },
            ),
            (
                |config| config.request_timeout = Ticks::new(MAX_TICKS + 1),
                ConfigError::TooLong { field: "request_timeout" },
            ),
            (
                |config| config.heartbeat_interval = config.election_timeout,
                ConfigError::HeartbeatTooLong { heartbeat, election },
            ),
            (
                |config| config.remove_after = Some(Ticks::new(9)),
                ConfigError::RemovalTooEarly { removal: Ticks::new(9), election },
            ),
            (
                |config| config.lock_timeout = Ticks::new(19),
                ConfigError::LockTimeoutTooShort { lock: Ticks::new(19), election },
            ),
            (|config| config.max_entry_bytes += 16 << 20, ConfigError::EntryTooLarge { limit }),
            (|config| config.max_message_bytes = 17 << 20, ConfigError::MessageTooLarge { limit }),
            (
                |config| config.snapshot_chunk_bytes = 17 << 20,
                ConfigError::MessageTooLarge { limit },
            ),
            (
                |config| config.sessions.max_reply_bytes = 17 << 20,
                ConfigError::RepliesTooLarge { limit },
            ),
            (|config| config.sessions.max_sessions = 1, ConfigError::TooFewSessions),
            (
                |config| config.sessions.window = 1_023,
                ConfigError::WindowTooSmall { window: 1_023, pending: 1_024 },
            ),
            (
                |config| config.metadata = Bytes::from(vec![0; 1_025]),
                ConfigError::MetadataTooLong { bytes: 1_025 },
            ),
            (
                |config| config.bootstrap = Bootstrap::Discover { peers: ids(63) },
                ConfigError::TooManyPeers { listed: 63, limit: 62 },
            ),
            (
                |config| config.bootstrap = Bootstrap::Join { contacts: ids(1), voter: true },
                ConfigError::NoContacts,
            ),
            (
                |config| config.bootstrap = Bootstrap::Join { contacts: ids(63), voter: true },
                ConfigError::TooManyPeers { listed: 63, limit: 62 },
            ),
        ];
        assert_eq!(config().validate(), Ok(()));
        for (change, error) in cases {
            let mut config = config();
            change(&mut config);
            assert_eq!(config.validate(), Err(error), "{error}");
        }
    }

    #[test]
    fn values_at_the_limits_are_accepted() {
        let mut config = config();
        config.max_entry_bytes = 16 << 20;
        config.max_message_bytes = 16 << 20;
        config.snapshot_chunk_bytes = 16 << 20;
        config.sessions.max_reply_bytes = 16 << 20;
        config.sessions.max_sessions = 2;
        config.sessions.window = config.max_pending_requests;
        config.request_timeout = Ticks::new(MAX_TICKS);
        config.remove_after = Some(config.election_timeout);
        config.metadata = Bytes::from(vec![0; 1_024]);
        config.bootstrap = Bootstrap::Discover { peers: ids(62) };
        assert_eq!(config.validate(), Ok(()));
    }
}
