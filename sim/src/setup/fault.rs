//! The faults that a run can inject.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::random::Stream;

/// Defines [`Fault`] by a table. Each fault needs a [`Stream`] of the same name.
macro_rules! faults {
    ($($(#[$doc:meta])* $fault:ident: $name:literal, $unit:literal, $rates:expr, $text:literal;)*) => {
        /// A kind of fault. Its rate is given in parts per million of its [unit](Fault::unit).
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[non_exhaustive]
        pub enum Fault {
            $($(#[$doc])* $fault,)*
        }

        impl Fault {
            /// Returns the name on the command line.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$fault => $name,)* }
            }

            /// Returns what the fault does, as a command: "Crash a node".
            #[must_use]
            pub const fn description(self) -> &'static str {
                match self { $(Self::$fault => $text,)* }
            }

            /// Returns what the rate counts: the fault occurs so many times per million of these.
            #[must_use]
            pub const fn unit(self) -> &'static str {
                match self { $(Self::$fault => $unit,)* }
            }

            /// Returns the rates in the profiles `storm` and `radioactive`.
            pub(crate) const fn rates(self) -> (u32, u32) {
                match self { $(Self::$fault => $rates,)* }
            }

            /// Returns the stream that decides whether the fault occurs.
            pub(crate) const fn stream(self) -> Stream {
                match self { $(Self::$fault => Stream::$fault,)* }
            }
        }
    };
}

// The name, the unit, the rates and the description of each fault.
faults! {
    /// A message is lost.
    Drop: "drop", "messages", (20_000, 150_000), "Lose messages";
    /// A message is delivered twice, the second time possibly much later.
    Duplicate: "duplicate", "messages", (10_000, 100_000), "Deliver messages twice";
    /// A message is delayed by up to 30 seconds.
    Delay: "delay", "messages", (3_000, 30_000), "Delay messages by up to 30 s";
    /// A message is truncated or has flipped bits. The receiver must reject it.
    Damage: "damage", "messages", (3_000, 30_000), "Truncate messages or flip bits";
    /// The nodes and clients are split into two sides that cannot communicate.
    Partition: "partition", "seconds", (60_000, 100_000), "Split nodes and clients into two sides";
    /// The leader is cut off from the other nodes, but not from the clients. It keeps accepting
    /// commands that it cannot commit, and sometimes keeps their entries for a while after its return.
    IsolateLeader: "isolate-leader", "seconds", (60_000, 250_000),
        "Cut the leader off from the other nodes";
    /// Some links deliver messages in one direction only.
    OneWay: "one-way", "seconds", (30_000, 80_000), "Cut some links in one direction";
    /// Some pairs of nodes cannot communicate, although other nodes can reach both.
    PartialMesh: "partial-mesh", "seconds", (30_000, 80_000),
        "Cut the links between some pairs of nodes";
    /// The links of a node go down and up many times.
    Flap: "flap", "seconds", (20_000, 60_000), "Cut and restore the links of a node many times";
    /// The links of a node hold messages back, then deliver all of them at once.
    Clog: "clog", "seconds", (20_000, 60_000),
        "Hold back the messages of a node, then deliver all at once";
    /// A client is cut off from some nodes.
    ClientCut: "client-cut", "seconds of each client", (30_000, 80_000),
        "Cut a client off from some nodes";
    /// A node crashes.
    Crash: "crash", "seconds of each node", (25_000, 60_000), "Crash a node";
    /// A node crashes between two outputs of a step that writes and sends, or that emits an event
    /// to the application and sends.
    CrashMidway: "crash-midway", "steps with a write or an emitted event", (2_000, 20_000),
        "Crash a node between two outputs of one step";
    /// A node crashes when it becomes leader.
    CrashLeader: "crash-leader", "elections won", (100_000, 400_000),
        "Crash a node when it becomes leader";
    /// All nodes crash at once.
    CrashAll: "crash-all", "seconds", (5_000, 20_000), "Crash all nodes at once";
    /// A node is asked to [stop](hamok::embedding::stop) and is taken down when it has stopped.
    Stop: "stop", "seconds of each node", (6_000, 20_000), "Stop a node gracefully";
    /// A node is suspended for a while.
    Pause: "pause", "seconds of each node", (15_000, 40_000), "Suspend a node";
    /// A crash leaves a part of the unfinished write on disk.
    TornWrite: "torn-write", "crashes", (300_000, 700_000),
        "Leave a part of the unfinished write on disk";
    /// A disk is slow.
    SlowDisk: "slow-disk", "seconds of each node", (20_000, 80_000), "Slow down a disk";
    /// The disks of all nodes are slow, as if they shared a storage system.
    SlowStorage: "slow-storage", "seconds", (10_000, 40_000), "Slow down all disks at once";
    /// A disk confirms many writes at once, late.
    DiskBurst: "disk-burst", "seconds of each node", (20_000, 80_000),
        "Confirm writes late and many at once";
    /// A node's clock runs at a different rate.
    Drift: "drift", "seconds of each node", (30_000, 150_000), "Change the rate of a clock";
    /// A node's clock stops for a while.
    ClockStall: "clock-stall", "seconds of each node", (10_000, 40_000), "Stop a clock";
    /// A node's clock jumps forward. In an [`Application`](crate::Application), the date of a machine jumps in either direction.
    ClockJump: "clock-jump", "seconds of each node", (10_000, 40_000), "Move a clock forward";
    /// A node crashes, loses its disk, and returns under its id as a new incarnation. Happens only
    /// if the group can continue without that data.
    Wipe: "wipe", "seconds of each node", (6_000, 20_000),
        "Crash a node and erase its disk, if the group can continue";
    /// Members are removed, leave, or become learners: one, or several in one change.
    RemoveNode: "remove-node", "seconds", (50_000, 150_000), "Remove or demote members";
    /// Nodes without a vote ask to join or are added or promoted.
    AddNode: "add-node", "seconds", (100_000, 250_000), "Add a node or give it a vote";
    /// Leadership is transferred to a given member or to any.
    Transfer: "transfer", "seconds", (50_000, 150_000), "Transfer leadership";
    /// A disk write fails. The node is restarted later from what is on disk.
    WriteFails: "write-fails", "writes", (1_000, 4_000), "Fail disk writes";
    /// A call to the external store does not reach it, and the node gets no answer.
    RemoteDown: "remote-down", "external calls", (30_000, 150_000),
        "Lose calls to the external store";
    /// A call to the external store and its answer are slow.
    RemoteSlow: "remote-slow", "external calls", (30_000, 150_000),
        "Delay calls to the external store";
    /// The external store rejects a call permanently.
    RemoteFails: "remote-fails", "external calls", (30_000, 100_000),
        "Let the external store reject calls permanently";
    /// The external store executes a call, and the answer is lost.
    RemoteAnswerLost: "remote-answer-lost", "external calls", (30_000, 150_000),
        "Lose answers of the external store";
    /// A node gets older messages again: after a restart, a compaction or a new term.
    Replay: "replay", "seconds", (50_000, 200_000), "Deliver older messages to a node again";
    /// A copy of a message to a leader is delivered when the receiver leads again in a later term. Only
    /// the latest copies are.
    ReplayToLeader: "replay-to-leader", "messages to a leader", (100_000, 300_000),
        "Deliver messages to a leader again when it leads again";
    /// A leader is cut off from the other nodes while it appends a new configuration.
    IsolateOnChange: "isolate-on-change", "configurations appended by a leader", (100_000, 300_000),
        "Cut off the leader that appends a configuration, or a learner in it";
    /// The holder of a lock is cut off, alone or with the leader, for about as long as the group waits
    /// for it.
    IsolateHolder: "isolate-holder", "locks granted", (600_000, 900_000),
        "Cut off the holder of a lock";
    /// A disk confirms a write again, after later ones.
    RepeatConfirmation: "repeat-confirmation", "writes", (10_000, 50_000),
        "Confirm writes again, after later ones";
    /// A crash loses any sectors of the unfinished writes, and the node must restart from its file.
    LostSectors: "lost-sectors", "crashes", (50_000, 200_000),
        "Lose any sectors of unfinished writes in a crash";
    /// The file of a crashed node has a flipped bit or an erased sector. The node must detect this, and
    /// returns as a new incarnation. Happens only if the group can continue without it.
    BitRot: "bit-rot", "crashes", (50_000, 200_000), "Damage the file of a crashed node";
    /// A message is followed by a forged one from the same sender. Only in the profile `hostile`.
    Forge: "forge", "messages", (0, 0),
        "Forge messages; only panics, limits and repeatability are checked then";
}

impl Fault {
    /// All faults. The order is part of what a seed means: it selects the draw of each rate.
    pub const ALL: [Self; 41] = [
        Self::Drop,
        Self::Duplicate,
        Self::Delay,
        Self::Damage,
        Self::Partition,
        Self::OneWay,
        Self::PartialMesh,
        Self::Flap,
        Self::Clog,
        Self::ClientCut,
        Self::Crash,
        Self::CrashMidway,
        Self::CrashLeader,
        Self::CrashAll,
        Self::Stop,
        Self::Pause,
        Self::TornWrite,
        Self::SlowDisk,
        Self::DiskBurst,
        Self::Drift,
        Self::ClockStall,
        Self::ClockJump,
        Self::IsolateLeader,
        Self::Wipe,
        Self::RemoveNode,
        Self::AddNode,
        Self::Transfer,
        Self::WriteFails,
        Self::Forge,
        Self::RemoteDown,
        Self::RemoteSlow,
        Self::RemoteFails,
        Self::RemoteAnswerLost,
        Self::Replay,
        Self::ReplayToLeader,
        Self::IsolateOnChange,
        Self::IsolateHolder,
        Self::RepeatConfirmation,
        Self::LostSectors,
        Self::BitRot,
        Self::SlowStorage,
    ];

    /// The faults that end the process run of a single node.
    pub(crate) const OF_ONE_PROCESS: [Self; 8] = [
        Self::Crash,
        Self::CrashMidway,
        Self::CrashLeader,
        Self::Stop,
        Self::Wipe,
        Self::WriteFails,
        Self::LostSectors,
        Self::BitRot,
    ];
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
