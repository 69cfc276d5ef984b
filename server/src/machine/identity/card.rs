//! How a server describes itself in a handshake.

use std::fmt;

use hamok::embedding::{Incarnation, Peer};
use hamok::internal::SortedSet;
use hamok::operating::GroupId;
use hamok::{Config, NodeId};
use serde::{Deserialize, Serialize};

use super::history::{History, LastEntry};
use crate::address::NO_ADDRESS;
use crate::machine::finding::Finding;

/// The description of a server. Its encoding is fixed, since all versions exchange it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Card {
    /// Its seat.
    pub(crate) id: NodeId,
    /// The address at which it accepts connections.
    pub(crate) address: String,
    pub(crate) has_group: bool,
    /// The addresses of the members of its group.
    pub(crate) members: Vec<(NodeId, String)>,
    /// Follows at the end of the frame.
    #[serde(skip)]
    pub(crate) profile: Profile,
}

/// The process, data and group of a server. Further fields must follow at the end of the frame.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Profile {
    /// A random number for each start.
    pub(crate) process: u64,
    /// The id of the process in its operating system, for messages.
    pub(crate) pid: u32,
    /// False while it checks whether another process has its seat or address.
    pub(crate) is_running: bool,
    pub(crate) data: Option<Incarnation>,
    /// How often its data was started before.
    pub(crate) starts: u32,
    /// Whether its data contains its current address.
    pub(crate) is_at_stored_address: bool,
    pub(crate) has_disk: bool,
    pub(crate) group: Option<GroupId>,
    pub(crate) has_leader: bool,
    pub(crate) has_lost_majority: bool,
    /// The [`fingerprint`]s of its seeds.
    pub(crate) seeds: SortedSet<u64>,
    /// The servers with which it would found a group.
    pub(crate) founders: SortedSet<NodeId>,
    /// The addresses of servers that have recently connected, and may not be members.
    pub(crate) contacts: Vec<String>,
    /// Whether other members have a disk.
    pub(crate) disks: Vec<(NodeId, bool)>,
    /// In a reply: another process that runs in the seat of the receiver.
    pub(crate) rival: Option<String>,
    /// In a reply. Follows at the end of the frame.
    #[serde(skip)]
    pub(crate) progress: Option<Progress>,
    /// Only in a lobby: its last entry, which ranks it in a recovery. A player that not all others reach sends a
    /// lower one. Follows after the progress.
    #[serde(skip)]
    pub(crate) last_entry: Option<LastEntry>,
    /// In a reply. Follows after the last entry.
    #[serde(skip)]
    pub(crate) condition: Option<Condition>,
    /// What it advertises to clients. Follows after the condition.
    #[serde(skip)]
    pub(crate) client_address: Option<String>,
    /// In the reply of a player: the members that it has reached at their addresses, and to which no trunk
    /// leads now. Follows after the address for clients.
    #[serde(skip)]
    pub(crate) vacated: Vec<NodeId>,
    /// In a reply of `hamok serve`: the digest of its tokens. Follows after `vacated`.
    #[serde(skip)]
    pub(crate) token_digest: Option<u32>,
    /// In a lobby: the recoveries that have led to its group. Follows after the digest.
    #[serde(skip)]
    pub(crate) cuts: Vec<Cut>,
    /// In a lobby: the last entry of its log. Unlike `last_entry`, it is never lowered. Follows after the cuts.
    #[serde(skip)]
    pub(crate) log_end: Option<LastEntry>,
    /// In a reply. Follows after `log_end`.
    #[serde(skip)]
    pub(crate) release: Option<Release>,
    /// In the reply of a player with a group. Follows after the release.
    #[serde(skip)]
    pub(crate) history: Option<Box<History>>,
}

/// The release of hamok that a server runs.
// Sent to members and operators, so its fields are fixed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Release {
    /// Its number, such as `0.1.5`.
    pub name: String,
    /// The [newest format version](hamok::Config::newest_version) to which the server lets its group switch.
    pub newest_version: u8,
}

/// Where a recovery has left a group: the end of the most recent log of a survivor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Cut {
    pub(crate) group: GroupId,
    pub(crate) end: LastEntry,
}

/// How far a server follows its group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The last entry that is durable and applied.
    pub(crate) index: u64,
    pub(crate) is_ready: bool,
}

/// What a server has found out about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Condition {
    pub(crate) max_snapshot_bytes: u64,
    pub(crate) findings: Vec<Finding>,
    /// `None` if it has no port for clients.
    pub(crate) clients: Option<u64>,
}

impl Release {
    pub(crate) fn own(config: &Config) -> Self {
        Self { name: env!("CARGO_PKG_VERSION").into(), newest_version: config.newest_version }
    }
}

impl Profile {
    pub(crate) fn is_in_lobby(&self) -> bool {
        self.last_entry.is_some()
    }
}

impl Card {
    /// Whether it has the seat and the data of a member.
    pub(crate) fn is_of(&self, peer: Peer) -> bool {
        self.id == peer.id && self.profile.data == Some(peer.incarnation)
    }

    pub(crate) fn group(&self) -> Option<GroupId> {
        self.profile.group
    }

    pub(crate) fn process(&self) -> u64 {
        self.profile.process
    }

    pub(crate) fn is_same_process(&self, other: &Self) -> bool {
        self.process() == other.process()
    }

    pub(crate) fn is_running(&self) -> bool {
        self.profile.is_running
    }

    pub(crate) fn has_member(&self, id: NodeId) -> bool {
        self.address_of(id).is_some()
    }

    /// Returns the address of a member of its group.
    pub(crate) fn address_of(&self, id: NodeId) -> Option<&str> {
        let (_, address) = self.members.iter().find(|(member, _)| *member == id)?;
        Some(address)
    }

    /// Returns another process that runs in the seat of the server that has received this card.
    pub(crate) fn rival(&self) -> Option<&str> {
        self.profile.rival.as_deref()
    }

    /// Whether both have a group, and not the same one.
    pub(crate) fn is_foreign_to(&self, other: &Self) -> bool {
        self.has_group && other.has_group && self.group() != other.group()
    }

    pub(crate) fn is_in_group_of(&self, other: &Self) -> bool {
        self.has_group && other.has_group && !self.is_foreign_to(other)
    }

    pub(crate) fn condition(&self) -> Option<&Condition> {
        self.profile.condition.as_ref()
    }

    pub(crate) fn history(&self) -> Option<&History> {
        self.profile.history.as_deref()
    }

    pub(crate) fn is_in_lobby(&self) -> bool {
        self.profile.is_in_lobby()
    }

    /// Whether both list the same seeds, and are therefore meant to be in one group. For a lobby, its random
    /// cluster name shows that.
    pub(crate) fn has_seeds_of(&self, other: &Self) -> bool {
        if self.is_in_lobby() && other.is_in_lobby() {
            return true;
        }

        !self.profile.seeds.is_empty() && self.profile.seeds == other.profile.seeds
    }

    /// Whether it has the seeds of `other`, or is in a group that knows two of them. Seeds change over time,
    /// but one common address may have been reused.
    pub(crate) fn is_deployed_with(&self, other: &Self) -> bool {
        if self.has_seeds_of(other) {
            return true;
        }

        let knows = |seed: &&u64| {
            self.profile.seeds.contains(seed)
                || self.members.iter().any(|(_, address)| fingerprint(address) == **seed)
        };
        self.has_group && other.profile.seeds.iter().filter(knows).count() >= 2
    }

    /// Returns its address for messages, or its id if it has none.
    pub(crate) fn name(&self) -> String {
        if self.address == NO_ADDRESS { self.id.to_string() } else { self.address.clone() }
    }

    /// Returns the same for a member of its group.
    pub(crate) fn name_of(&self, id: NodeId) -> String {
        let address = self.address_of(id).filter(|address| *address != NO_ADDRESS);
        address.map_or_else(|| id.to_string(), str::to_owned)
    }

    /// Returns the name of its group, for messages.
    pub(crate) fn group_name(&self) -> String {
        match self.group() {
            Some(group) => format!("group {group}"),
            None => format!("the group of {}", self.address),
        }
    }
}

impl fmt::Display for Card {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "process {} at {}", self.profile.pid, self.name())
    }
}

/// Returns a short form of an address.
pub(crate) fn fingerprint(address: &str) -> u64 {
    fnv1a(address.as_bytes())
}

/// Returns the FNV-1a hash with 64 bits. Any change of one byte changes it.
pub(crate) fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::testing::card;

    /// Servers compare them, and programs list them as ids, so they must never change.
    #[test]
    fn fingerprints_are_stable() {
        assert_eq!(fingerprint("127.0.0.1:7401"), 13_008_077_879_441_217_524);
    }

    #[test]
    fn each_relation_of_two_cards_follows_its_table() {
        let check = |relation: fn(&Card, &Card) -> bool, table: &[(&str, &str, bool)]| {
            for (one, other, expected) in table {
                assert_eq!(relation(&card(one), &card(other)), *expected, "{one} and {other}");
            }
        };

        check(Card::is_same_process, &[("a", "b process=1", true), ("a", "a process=9", false)]);
        check(
            Card::is_foreign_to,
            &[
                ("a group=1", "b group=2", true),
                ("a group=1", "b group=1", false),
                ("a group=1", "b", false),
                ("a", "b group=1", false),
            ],
        );
        check(
            Card::is_in_group_of,
            &[
                ("a group=1", "b group=1", true),
                ("a group=1", "b group=2", false),
                ("a", "b group=1", false),
                ("a group=1", "b", false),
            ],
        );
        check(
            Card::has_seeds_of,
            &[
                ("a seeds=ab", "b seeds=ab", true),
                ("a seeds=ab", "b seeds=abc", false),
                ("a", "b", false),
                ("a lobby=1", "b lobby=2", true),
                ("a lobby=1", "b", false),
            ],
        );
        check(
            Card::is_deployed_with,
            &[
                ("a seeds=n", "b seeds=n", true),
                ("a group=1 seeds=c members=d", "b seeds=bcd", true),
                ("a seeds=c members=d", "b seeds=bcd", false),
                ("a group=1 seeds=c members=a", "b seeds=bcd", false),
            ],
        );
    }

    #[test]
    fn messages_name_a_process_and_its_group() {
        assert_eq!(card("a").to_string(), "process 0 at a");
        assert_eq!(card("a group=7").group_name(), format!("group {}", GroupId::new(7)));
    }
}
