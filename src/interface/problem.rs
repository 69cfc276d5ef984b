//! Problems of a deployment, which an administrator may have to solve.

use alloc::borrow::Cow;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize, Serializer};

use crate::commands::{StallStage, StoreError};
use crate::types::{GroupId, Index, Name, NodeId, OLDEST_RUNNING_VERSION};

/// What is wrong with a node or its deployment. See [`Status::problem`](crate::operating::Status::problem).
///
/// [`Display`](fmt::Display) formats it as one line, which also contains what to do. It is serialized with the
/// [name](ProblemKind::name) of its `kind`, and that line as `text`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    kind: ProblemKind,
    text: Cow<'static, str>,
}

/// How much a [`ProblemKind`] matters.
// Append-only: the position of a variant is its code on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Severity {
    /// It is worth knowing, and causes no alert.
    Notice,
    /// It needs attention soon. The group still counts as healthy.
    Warning,
    /// It needs attention now. The group does not count as healthy.
    Error,
}

/// Declares each kind with its name and severity.
macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident: $name:literal, $severity:ident;)*) => {
        /// The kind of a [`Problem`]. This is the list from which a server's log, its metrics and
        /// `hamok status` come. [The manual](crate::manual::troubleshooting#problems) has the remedies.
        ///
        /// The core node detects `OutOfService`, `Removed`, `SnapshotTooLarge`, `SlowNetwork`, `MessageTooLarge`, `StoreFailing` and `UndecodableJobs`. It also
        /// detects `Waiting` if a majority of the voters does not reply, and `SecondGroup` if that group sends
        /// to it, and `DiskSlow` if its writes are not confirmed. A server detects the rest. A node stops reporting a problem when it has passed.
        ///
        /// [`Status::problem`](crate::operating::Status::problem) only has the kinds up to `MessageTooLarge`, `DiskSlow`, `StoreFailing`, `SlowSteps`, `OutOfService`, `UndecodableJobs`, and
        /// in a lobby those from `WrongVersion` to `LobbyEnded`. The handle of a server or a client adds `ResultsFull` while
        /// its own calls or workers wait for room, and `UpdateConflicts`.
        ///
        /// A server logs and exports its own problems and those of its group. It repeats each line about once a
        /// minute, and logs a notice once. Problems that elections and restarts also cause are only logged when
        /// they last. With `Waiting`, `SlowNetwork` or `MessageTooLarge`, its `ready` continues to wait. With
        /// `SecondGroup`, both groups work, and `ready` succeeds.
        ///
        /// # Problems of the network
        ///
        /// They appear after three to six election timeouts plus a round trip, and disappear at most three
        /// election timeouts after their cause. A node with [`Priority::Low`](crate::embedding::Priority::Low) needs longer
        /// to report a missing leader.
        ///
        /// Only a node that can observe a problem reports it, so check all nodes:
        ///
        /// - While a leader stays in office, only the leader reports `SlowNetwork`.
        /// - A node that has not received its first configuration reports neither `SlowNetwork` nor `Waiting`.
        /// - The sender of a message reports `MessageTooLarge`. It does not report lost events of an emitter,
        ///   but the result of `publish` lists the subscribers that did not answer.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum ProblemKind {
            $($(#[$doc])* $kind,)*
        }

        impl ProblemKind {
            /// All kinds.
            pub const ALL: &[Self] = &[$(Self::$kind),*];

            /// Returns its name in metrics and in JSON, such as `disk_nearly_full`.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                }
            }

            /// Returns how much it matters.
            #[must_use]
            pub const fn severity(self) -> Severity {
                match self {
                    $(Self::$kind => Severity::$severity,)*
                }
            }
        }
    };
}

kinds! {
    /// The node was removed from its group.
    Removed: "removed", Error;
    /// The node cannot receive the state of the group, which exceeds its
    /// [`Config::max_snapshot_bytes`](crate::Config::max_snapshot_bytes).
    SnapshotTooLarge: "snapshot_too_large", Error;
    /// The node waits for other nodes, to found a group, to join one, to elect a leader, or to switch an
    /// [older group](crate::manual::upgrades#older-data) to format version 8. Or a client waits for
    /// a server that responds and accepts its token.
    Waiting: "waiting", Error;
    /// A seed may lead to any node, so founding a group requires the number of nodes.
    UnknownSize: "unknown_size", Error;
    /// Another process has the address of this node.
    SameAddress: "same_address", Error;
    /// Another process runs from a copy of this node's data.
    CopiedData: "copied_data", Error;
    /// The node has no group, and its seeds lead to several groups or to another deployment.
    WrongGroup: "wrong_group", Error;
    /// The node has a group, but a seed belongs to another one, or another one has the id of this
    /// node as a member. Both groups may accept changes.
    ///
    /// A bare node has then usually lost its file, and was started with `Bootstrap::Found`. Start it
    /// without its data and with `Bootstrap::Join`, or remove its id from the other group.
    SecondGroup: "second_group", Error;
    /// The voters that still have their data are not a majority. Or a
    /// [lobby](crate::manual::lobbies#after-a-lost-majority) has had no majority for a lock timeout.
    MajorityLost: "majority_lost", Error;
    /// A round trip to a majority of the voters takes at least
    /// [`Config::election_timeout`](crate::Config::election_timeout), so elections fail. A lobby
    /// reports it from half of that time on.
    ///
    /// Raise the election timeout to several round trips, or use longer ticks.
    SlowNetwork: "slow_network", Error;
    /// All copies of one large message to a node are lost, although heartbeats arrive. The message
    /// is probably too large for the link. The node has sent it at least five times.
    ///
    /// On a stream, such as TCP, check that the adapter keeps the rest of a short write. Otherwise send large envelopes in pieces, or lower `max_message_bytes`, `snapshot_chunk_bytes` and
    /// `max_entry_bytes`. An entry that is already in the log must still cross the link.
    MessageTooLarge: "message_too_large", Error;
    /// The server has no leader.
    NoLeader: "no_leader", Error;
    /// The server has [halted](crate::operating::Status::halted).
    Halted: "halted", Error;
    /// No server with the data of a member replies.
    MemberMissing: "member_missing", Error;
    /// A member replies, but has no leader, is catching up, has halted, or has a disk that hangs.
    MemberNotReady: "member_not_ready", Error;
    /// The voters are changing, or a learner is about to become one.
    MembersChanging: "members_changing", Error;
    /// A server that is no longer a member still runs with the data of the group.
    RemovedServer: "removed_server", Error;
    /// A server of this deployment runs without a group, and has not joined.
    ServerNotJoined: "server_not_joined", Warning;
    /// The group has fewer than three members, and further servers that it expects do not reply.
    TooFewServers: "too_few_servers", Warning;
    /// The state exceeds the `max_snapshot_bytes` of a member, so a new server cannot receive it.
    StateTooLarge: "state_too_large", Error;
    /// The state is at its limit, so calls that add data are refused.
    StateFull: "state_full", Error;
    /// The state has more than two thirds of its limit.
    StateNearLimit: "state_near_limit", Warning;
    /// The limit of the state allows more than a member accepts from a leader.
    StateLimitTooHigh: "state_limit_too_high", Warning;
    /// The state has no limit.
    NoStateLimit: "no_state_limit", Notice;
    /// The disk has too little space for the log to grow and to be shortened.
    DiskNearlyFull: "disk_nearly_full", Error;
    /// Writes to the disk are often slow, or none was confirmed for ten election timeouts.
    DiskSlow: "disk_slow", Warning;
    /// A certificate or an authority expires within 30 days. If it is valid for less than 90 days, the warning begins
    /// when a third of its lifetime is left.
    CertificateExpiring: "certificate_expiring", Warning;
    /// A certificate has expired, or all authorities of the servers or of the operators have.
    CertificateExpired: "certificate_expired", Error;
    /// The lobby uses a version of the game or of this library with which the player cannot play. Or a server lacks a
    /// majority, and refuses members whose release is [too old](crate::manual::upgrades#what-keeps-working).
    WrongVersion: "wrong_version", Error;
    /// All addresses of an invitation refuse the player's key, certificate or protocol.
    Incompatible: "incompatible", Error;
    /// The lobby has no free seat for a new player.
    LobbyFull: "lobby_full", Error;
    /// The lobby admits no new players.
    LobbyClosed: "lobby_closed", Error;
    /// The lobby has ended.
    LobbyEnded: "lobby_ended", Error;
    /// The servers of `hamok serve` accept different tokens of clients.
    TokensDiffer: "tokens_differ", Warning;
    /// The unread results of a user leave no [room](crate::Service#results), so its jobs or results wait.
    ResultsFull: "results_full", Warning;
    /// Within the last minute, [requests](crate::Service#requests) have expired before a worker got them.
    RequestsExpired: "requests_expired", Warning;
    /// The store of a [remote map](crate::RemoteMap) fails or does not respond. The text has its last error, and the remedy for it.
    ///
    /// - A change is *stalled* if it has had no outcome for [`max_remote_retry`](crate::Config::max_remote_retry), and
    ///   at least three election timeouts. All members report the oldest one until it ends.
    /// - A member also reports a read that has failed for a quarter of that time, and stops twice that time later.
    ///
    /// It is a warning, so that it does not hold up the rolling restart that corrects a password.
    StoreFailing: "store_failing", Warning;
    /// This server leads, and its steps keep coming more than half an election timeout late, so the timers of the group run
    /// slowly. It hands over if another voter is on time, unless that one would need its replies for a majority, and they
    /// take a whole election timeout.
    SlowSteps: "slow_steps", Warning;
    /// The node is [out of service](crate::operating::Membership::OutOfService): a write has failed, or its file lacks data that it
    /// has acknowledged. A server stops in both cases.
    OutOfService: "out_of_service", Error;
    /// An [update](crate::manual::rules) of this process keeps losing its conflicts, and pauses between its attempts. The text names
    /// its collection, the cause and the remedy.
    UpdateConflicts: "update_conflicts", Warning;
    /// Jobs wait for a worker that can decode them. Those that have got them could not.
    UndecodableJobs: "undecodable_jobs", Warning;
}

impl ProblemKind {
    /// Whether a lobby refuses the player, so that its calls need not wait. Only for `hamok-app` and `hamok-server`.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_refusal(self) -> bool {
        use ProblemKind::{Incompatible, LobbyClosed, LobbyEnded, LobbyFull, WrongVersion};
        matches!(self, WrongVersion | Incompatible | LobbyFull | LobbyClosed | LobbyEnded)
    }
}

impl Serialize for ProblemKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl Severity {
    /// Returns its name in metrics and in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Notice => "notice",
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

impl Problem {
    /// Creates a problem that the embedder of a node has detected.
    #[must_use]
    pub fn new(kind: ProblemKind, text: impl Into<Cow<'static, str>>) -> Self {
        Self { kind, text: text.into() }
    }

    pub(crate) fn removed() -> Self {
        Self::new(ProblemKind::Removed, REMOVED)
    }

    pub(crate) fn failed_write() -> Self {
        let text = "a write has failed, so this node is out of service; repair the disk, and restart the node from \
                    its file";
        Self::new(ProblemKind::OutOfService, text)
    }

    pub(crate) fn lost_data() -> Self {
        let text = "the file of this node is an old copy or has lost data, so the node is out of service; move the \
                    file aside, and let the node join again as a new incarnation";
        Self::new(ProblemKind::OutOfService, text)
    }

    pub(crate) fn snapshot_too_large(bytes: u64, limit: u64) -> Self {
        let text = format!(
            "the state of the group has {bytes} bytes, but `max_snapshot_bytes` is {limit}; raise \
             that limit and restart this node"
        );
        Self::new(ProblemKind::SnapshotTooLarge, text)
    }

    pub(crate) fn no_majority(silent: impl Iterator<Item = NodeId>) -> Self {
        let silent = silent.map(|id| id.to_string()).collect::<Vec<String>>().join(", ");
        let text = format!(
            "waiting for a majority of the voters: no reply from {silent}; start them or repair the \
             network, or if their data is lost, continue with `Node::recover`; `remove_after` removes \
             members that crash one by one"
        );
        Self::new(ProblemKind::Waiting, text)
    }

    pub(crate) fn old_group(version: u8) -> Self {
        let text = format!(
            "waiting for the group to switch from format version {version} to {OLDEST_RUNNING_VERSION}, before which \
             this node accepts no calls; upgrade all running members, and remove their setting `newest_version`"
        );
        Self::new(ProblemKind::Waiting, text)
    }

    pub(crate) fn slow_network(round_trip: u64, timeout: u64) -> Self {
        let text = format!(
            "a round trip to a majority of the voters takes {round_trip} ticks, but `election_timeout` \
             is {timeout}, so elections fail; on all nodes, raise it to several round trips, or use \
             longer ticks"
        );
        Self::new(ProblemKind::SlowNetwork, text)
    }

    pub(crate) fn second_group(member: NodeId, group: GroupId) -> Self {
        let text = format!(
            "{member} of the other group {group} keeps sending to the id of this node; to join that \
             group, start this node without its data and without `Bootstrap::Found`; to keep both \
             groups, remove this id from the members and contacts of that group"
        );
        Self::new(ProblemKind::SecondGroup, text)
    }

    pub(crate) fn message_too_large(to: NodeId, bytes: u64, settings: &str) -> Self {
        let text = format!(
            "a message of about {bytes} bytes to {to} is lost each time, although heartbeats arrive; \
             on a stream, send the rest of each short write; on a link that limits the size of a message, \
             send large envelopes in pieces, or lower {settings} on all nodes"
        );
        Self::new(ProblemKind::MessageTooLarge, text)
    }

    pub(crate) fn silent_disk() -> Self {
        let text = "no write was confirmed for ten election timeouts; check the disk, and that the host answers each \
                    write once it is durable";
        Self::new(ProblemKind::DiskSlow, text)
    }

    pub(crate) fn stalled_change(
        map: &Name,
        operation: Index,
        error: &StoreError,
        stage: StallStage,
    ) -> Self {
        let advice = error.remedy().unwrap_or(match stage {
            StallStage::InBatch => "check the store; another change of its batch may be the cause",
            StallStage::Alone => {
                "repair the store, or if it will never accept this change, call `give_up` on the map"
            }
            StallStage::GivenUp => "it is given up, and ends once the store has recorded that",
        });
        let text = format!(
            "the changes of {map:?} wait, since the leader cannot execute change {operation}: {error}; {advice}"
        );
        Self::new(ProblemKind::StoreFailing, text)
    }

    pub(crate) fn failing_read(map: &Name, error: &StoreError) -> Self {
        let advice = error.remedy().unwrap_or("check the store");
        let text = format!("a read of {map:?} has recently failed: {error}; {advice}");
        Self::new(ProblemKind::StoreFailing, text)
    }

    /// Returns the kind of the problem.
    #[must_use]
    pub fn kind(&self) -> ProblemKind {
        self.kind
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl core::error::Error for Problem {}

pub(super) const REMOVED: &str = "this node was removed from its group; to add it again, make the \
    call `join(true)` on it, or start it without its data";
