//! What identifies a server, and what happens when two claim the same.
//!
//! | term | what it is | lasts |
//! |---|---|---|
//! | *address* | where other servers connect: the argument of [`Node::builder`] | until the process ends; any server may have it next |
//! | *seat* | a place in the group: a random [`NodeId`](crate::NodeId) | while the server is a member |
//! | *data* | the log and votes of a seat: a random [`Incarnation`](hamok::embedding::Incarnation) and the id of the group | as long as the data folder, or as the process if there is none |
//! | *process* | one run of a server: a random number | from [`start`] until the node stops |
//!
//! Each connection begins with all four, the cluster name and the list of seeds. A server recognises
//! itself only by its process. It never exchanges messages with a server of another group.
//!
//! A server asks its seeds and the members who they are before it sends its first message. It asks
//! again every five seconds, and every second while it has no leader.
//!
//! # Conflicts
//!
//! | claim | who wins | the other one |
//! |---|---|---|
//! | two processes advertise one address | the one that runs | [`start`] fails with `SameAddress` |
//! | two processes have copies of one data folder | the one that runs; it keeps its locks | [`start`] fails with `CopiedData` |
//! | the same, and both are starting | the data that was started more often, then the process at the stored address | the same |
//! | the same, and the copy reached no server at its start | the one that the members still reach | keeps running, is refused by the members, and reports `CopiedData` |
//! | a server without data has the address of a silent member | the new server replaces the member | joins again by itself if it returns with its data, at any address |
//! | a server joins while a member without a disk is silent | the same | the same |
//! | a server of another group has the former address of a member | neither is affected | if that address is a seed, the members report `SecondGroup` |
//! | a server of another group has the same seeds, or two of them as seeds or members | neither | all members of both groups report `SecondGroup` |
//! | a restored folder starts for the first time, and a seed has another group | the other group | [`start`] fails with `SecondGroup` |
//! | the seeds of a server without a group lead to two groups | neither | the server joins none and reports `WrongGroup` |
//!
//! To *report* a [`Problem`](hamok::operating::Problem) means to log one line with the way out, to repeat it at
//! least once a minute, and to show it in [`AppNode::status`]. [`AppNode::ready`] returns it if it keeps
//! the server from becoming ready. The node keeps running, since it may have the last copy of the
//! data, and continues when the cause is removed.
//!
//! A process that nobody reaches within a second cannot be distinguished from one that has ended. A
//! copy of its folder then counts as a move, and takes its seat. The original's locks are then released
//! without the usual delay, and acknowledged changes that the copy lacks have one replica fewer. If the
//! members detect that the copy is outdated, the copy stops with `DataLost`. In a group of one, the
//! original and the copy both accept changes. The [manual](hamok::manual::group#if-a-folder-was-copied)
//! has the remedy.
//!
//! # Founding
//!
//! A server without data joins the group of its seeds. It founds one only if it finds none:
//!
//! | seeds | founders |
//! |---|---|
//! | none, or only the server's own address | this server alone |
//! | one address for each server | all of them, once they run |
//! | a name that leads to any or to several servers | more than half of [`max_servers`]; without it, the server reports `UnknownSize` |
//!
//! The seeds may have lost their data while other members run. So each founder first listens for two
//! election timeouts and 250 ms, which is 1.25 seconds by default. Running members connect within that
//! time. All founders then publish the same list of founders. Two groups therefore need two sets of servers
//! that do not reach each other. A member counts as cut off if the seeds cannot connect to it, and its own seeds
//! contain only one of them.
//!
//! If a founder fails or is cut off before its first message arrives, a majority of [`max_servers`] founds the group
//! without it. That founder has no data, and joins their group as a new incarnation once it reaches them. Its handles
//! and pending calls continue. The servers may report `SecondGroup` for a few seconds.
//!
//! # Joining
//!
//! A server that has lost its data may reach another deployment at the address of a seed. It refuses to join that
//! group in three cases:
//!
//! - The group has another cluster name.
//! - Another seed of the server belongs to a different group.
//! - The group's list of seeds contradicts the server's list.
//!
//! Otherwise it joins. With equal cluster names, that can happen if the other group has no seeds, or if the server has
//! only that one seed.
//!
//! A server that has begun to join a group does not found one with its seeds, even after a restart with the same
//! folder. It reports that it waits for that group. If the group is lost, the server can still join a recovered one.
//! To begin again without any data, stop all servers and empty their folders.
//!
//! [`Node::builder`]: crate::Node::builder
//! [`AppNode::status`]: crate::AppNode::status
//! [`AppNode::ready`]: crate::AppNode::ready
//! [`start`]: crate::Builder::start
//! [`max_servers`]: crate::Builder::max_servers
